//! Bots' tokens: what each right allows, by JSON and by gRPC.

use anyhow::{Context, Result};
use loop_proto::v1::{self, forum_service_client::ForumServiceClient};
use loop_sim_tests::{installation::Installation, site::Person};
use serde_json::json;
use tonic::Code;

#[tokio::test(flavor = "multi_thread")]
async fn each_call_takes_its_right() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, dan) =
        (Person::with_account(&hub.url, "Ann", 1).await?, Person::with_account(&hub.url, "Dan", 2).await?);
    let (site, other) =
        (ann.create_site(json!({"allow_floods": true})).await?, dan.create_site(json!({})).await?);
    let (forum, eve) = (format!("{site}/chat"), Person::new(&hub.url, "Eve", 3)?);
    // Reading, writing, following the site, moderating, and owning.
    let people = [
        (dan.create_bot(&other, "Stranger", "moderate").await?, [true, false, false, false, false]),
        (Person::new(&hub.url, "Ben", 4)?, [true, true, false, false, false]),
        (ann.create_bot(&site, "Reader", "read").await?, [true, false, true, false, false]),
        (ann.create_bot(&site, "Writer", "write").await?, [true, true, true, false, false]),
        (ann.create_bot(&site, "Guard", "moderate").await?, [true, true, true, true, false]),
        (ann.clone(), [true; 5]),
    ];
    for (person, [reads, writes, follows, moderates, owns]) in people {
        let message = format!("messages/{}", eve.write(&forum, &format!("for {}", person.name)).await?);
        let act = |action| ("POST site".to_owned(), json!({"site": site, "action": action}).to_string());
        let plain = |line: String| (line, String::new());
        let calls = [
            (plain(format!("GET messages?forum={forum}")), reads),
            (plain(format!("GET search?forum={forum}&q=for")), reads),
            (plain(format!("GET events/poll?forum={forum}")), reads),
            (("POST messages".to_owned(), json!({"forum": forum, "text": person.name}).to_string()), writes),
            (plain(format!("PUT {message}/reactions/👍?forum={forum}")), writes),
            (plain(format!("GET events/poll?site={site}")), follows),
            (act(json!({"list_inbox": {}})), moderates),
            (act(json!({"set_slow_mode": {"seconds": 0}})), moderates),
            (plain(format!("DELETE {message}?forum={forum}")), moderates),
            (act(json!({"create_bot": {"name": "Another", "right": "read"}})), owns),
            (act(json!({"rotate_key": {}})), owns),
        ];
        for ((line, body), is_allowed) in calls {
            let answer = person.api(&line, &body).await?;
            let expected: &[u16] = if is_allowed { &[200, 201] } else { &[403, 404] };
            assert!(expected.contains(&answer.status), "{} does {line} {body}: {answer:?}", person.name);
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bot_has_a_badge_is_no_newcomer_and_ends_with_its_token() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    let site = ann.create_site(json!({"hold_first": true})).await?;
    let (forum, bot) = (format!("{site}/chat"), ann.create_bot(&site, "Tea: Bot", "write").await?);
    let post = json!({"forum": forum, "text": "hello", "name": "Ann"});
    assert_eq!(
        Person::new(&hub.url, "Eve", 2)?
            .api("POST messages", json!({"forum": forum, "text": "hi"}))
            .await?
            .status,
        202
    );
    assert_eq!(bot.api("POST messages", &post).await?.status, 201);

    hub.kill().await?;
    let secret = bot.token.rsplit('_').next().context("no secret")?;
    let found = std::process::Command::new("grep").args(["-rqF", secret]).arg(hub.data_dir()).status()?;
    assert_eq!((found.code(), hub.log().contains(secret)), (Some(1), false), "only its hash is stored");
    hub.start("")?;
    hub.ready().await;

    let mut grpc = ForumServiceClient::connect(hub.url.clone()).await?;
    let mut send = async |text: &str| {
        let mut request = tonic::Request::new(v1::SendMessageRequest {
            forum: forum.clone(),
            text: text.to_owned(),
            ..Default::default()
        });
        request.metadata_mut().insert("authorization", format!("Bearer {}", bot.token).parse().unwrap());
        grpc.send_message(request).await.map(|_| ()).map_err(|status| status.code())
    };
    assert_eq!(send("by gRPC").await, Ok(()));
    let page = ann.call(&format!("GET messages?forum={forum}"), "").await?;
    let author = page["messages"][0]["author"].clone();
    assert_eq!(
        (&author["name"], &author["role"], &page["messages"][1]["author"]),
        (&json!("Tea: Bot"), &json!("bot"), &author)
    );

    ann.act(&site, "", json!({"revoke_bot": {"user_id": author["id"]}})).await?;
    assert_eq!(send("after its end").await, Err(Code::Unauthenticated));
    assert_eq!(bot.api("POST messages", &post).await?.json()["code"], "BAD_TOKEN");
    let page = ann.call(&format!("GET messages?forum={forum}"), "").await?;
    assert_eq!(page["messages"][0]["author"], author, "its messages stay a bot's");
    let shown = ann.act(&site, "", json!({"show_user": {"user_id": author["id"]}})).await?;
    assert_eq!((&shown["user"]["signed_on"], &shown["user"]["sub"]), (&json!(false), &json!("")));
    let private = json!({"forum": forum, "text": "are you there?", "to": author["id"]});
    assert_eq!(ann.api("POST messages", private).await?.status, 404);
    Ok(())
}
