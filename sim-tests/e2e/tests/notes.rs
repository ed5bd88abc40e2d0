//! A desk's team writes notes in a conversation, and no way leads one to the customer.

use anyhow::{Context, Result};
use loop_sim_tests::site::Person;
use serde_json::{Value, json};

use crate::{
    customers::Shop,
    desks::{all_told, conversations},
    erasure::files_with,
};

const NOTE: &str = "Lane note-quince";

#[tokio::test(flavor = "multi_thread")]
async fn a_note_reaches_the_team_and_never_the_customer() -> Result<()> {
    let shop = Shop::open().await?;
    let Shop { hub, owner, site, forum, sink } = &shop;
    let mona = Person::with_account(&hub.url, "Mona", 2).await?;
    owner.invite(site, &mona).await?;
    let bot = owner.create_bot(site, "Bridge", "write").await?;
    let ann = shop.guest("Ann", 3)?;
    let conversation = shop.ask(&ann, "Where is my parcel?").await?;
    let own = conversation["forum"].as_str().context("no forum")?;
    shop.leave_address(&ann, json!({"email": "ann@home.example"})).await?;
    let mut anns = ann.follow(&format!("forum={forum}")).await?;
    let mut monas = mona.follow(&format!("forum={own}")).await?;
    let mut bots = bot.follow(&format!("site={site}")).await?;

    // A colleague reads it, changes nothing of the inbox by it, and answers it with another note.
    let id = shop.note(&conversation, NOTE).await?;
    let seen = monas.next(&["added"]).await?["message"].take();
    assert_eq!(json!([seen["text"], seen["note"], seen["private"]]), json!([NOTE, true, true]));
    mona.call(&format!("PUT messages/{id}/reactions/👍?forum={own}"), "").await?;
    owner
        .call(&format!("PATCH messages/{id}?forum={own}"), json!({"text": format!("{NOTE} edited")}))
        .await?;
    mona.call("POST messages", json!({"forum": own, "text": format!("{NOTE} reply"), "reply_to": id}))
        .await?;
    let as_form = [("whisper_to", "site"), ("whisper_site", "site")];
    mona.say(own, NOTE, &[&as_form[..], &[("typing", "on")]].concat()).await?;
    mona.say(own, &format!("{NOTE} by form"), &[&as_form[..], &[("msg_id", "2")]].concat()).await?;
    assert_eq!(conversations(owner, site).await?[0]["answered"], false);
    let found = owner.act(site, "", json!({"search_conversations": {"q": "note-quince"}})).await?;
    assert_eq!(found["conversations"][0]["id"], conversation["id"]);

    // An answer that quotes it is the first thing that she and a bot hear.
    let answer =
        json!({"forum": own, "text": "It left on Monday", "reply_to": id, "to": conversation["user_id"]});
    owner.call("POST messages", answer).await?;
    let heard = loop {
        let event = anns.next(&["added", "changed", "typing"]).await?;
        if event["type"] != "typing" || event["typing"].is_array() {
            break event;
        }
    };
    assert_eq!(heard["message"]["text"], "It left on Monday");
    assert_eq!(bots.next(&["added", "changed"]).await?["message"]["text"], "It left on Monday");
    assert!(!sink.mail_with("ann@home.example", "It left on Monday").await.contains("quince"));

    let id = id.as_u64().context("no id")?;
    assert!(all_told(owner, own, id).await?.contains(&format!("{NOTE} by form")));
    for name in [forum, own] {
        assert!(!all_told(&ann, name, id).await?.contains("quince"));
    }
    assert_eq!(ann.call(&format!("GET counts?forum={forum}"), "").await?["counts"][0]["count"], 2);
    for line in
        [format!("PUT messages/{id}/reactions/👍?forum={own}"), format!("DELETE messages/{id}?forum={own}")]
    {
        assert_eq!(ann.api(&line, "").await?.status, 404, "{line}");
    }
    assert!(!ann.act("", "", json!({"export_data": {}})).await?.to_string().contains("quince"));

    // The team gets notes in a copy only if it asks for them.
    let has_note =
        async |action: Value| anyhow::Ok(mona.act(site, "", action).await?.to_string().contains(NOTE));
    let id = &conversation["id"];
    assert!(!has_note(json!({"export_customer": {"id": id}})).await?);
    assert!(!has_note(json!({"download_conversation": {"id": id}})).await?);
    assert!(has_note(json!({"download_conversation": {"id": id, "with_notes": true}})).await?);

    let folder = tempfile::tempdir()?;
    let out = folder.path().join("out");
    hub.done(&format!("move-out {} --with-private", out.display())).await?;
    assert!(!files_with(&out, b"It left on Monday").is_empty());
    assert!(files_with(&out, b"quince").is_empty());

    // She cannot pass her own words off as a note.
    ann.say(forum, "forged", &[("whisper_to", "0.0.0.2"), ("whisper_site", "0.0.0.2")]).await?;
    let newest = owner.call(&format!("GET messages?forum={own}"), "").await?["messages"][0].take();
    assert_eq!(json!([newest["text"], newest["note"]]), json!(["forged", null]));
    Ok(())
}
