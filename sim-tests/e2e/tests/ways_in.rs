//! Every route and every gRPC method, with who may use it. One that is in no table here fails the test.

use std::{collections::BTreeSet, fs};

use anyhow::{Context, Result};
use loop_proto::v1;
use loop_sim_tests::{
    client::client,
    installation::{Installation, PATIENCE},
    site::Person,
    source::{files, repository},
};
use serde::de::DeserializeOwned;
use serde_json::json;
use tonic::{Code, Status, body::Body, codegen::http, transport::Endpoint};
use tower::ServiceExt;

use self::Effect::{Changes, Shows};
use crate::access::{create_club, sign_on};

/// What a way does for a member, and for nobody else.
#[derive(Clone, Copy)]
enum Effect {
    Shows(&'static str),
    Changes,
}

const TEXT: Effect = Shows("is brewing");

/// Each with its query or body. `{id}` is a message of the caller's.
#[rustfmt::skip]
const ROUTES: &[(&str, &str, Effect)] = &[
    ("GET /messages",                          "",                                          TEXT),
    ("GET /messages/{id}",                     "",                                          TEXT),
    ("GET /search",                            "q=oolong",                                  TEXT),
    ("GET /counts",                            "",                                          Shows("last_at")),
    ("GET /events",                            "cursor=0",                                  TEXT),
    ("GET /events/poll",                       "cursor=0",                                  TEXT),
    ("POST /messages",                         r#"{"text": "hi"}"#,                         Changes),
    ("POST /typing",                           "{}",                                        Changes),
    ("PATCH /messages/{id}",                   r#"{"text": "hi"}"#,                         Changes),
    ("DELETE /messages/{id}",                  "",                                          Changes),
    ("PUT /messages/{id}/reactions/{emoji}",   "",                                          Changes),
    ("DELETE /messages/{id}/reactions/{emoji}", "",                                         Changes),
    ("search-chat.php",                        "records=9",                                 TEXT),
    ("download.php",                           "format=csv",                                TEXT),
    ("/download",                              "format=json",                               TEXT),
    ("/search",                                "q=oolong",                                  TEXT),
    ("/watch",                                 "records=99",                                TEXT),
    ("/unread",                                "at=1&after=1",                              Shows(r#""count":1"#)),
    ("index.php",                              "action=ssshout&cs=21633478&message=hi",     Changes),
    ("de.php",                                 "mid={id}",                                  Changes),
    ("/revise",                                "mid={id}&message=hi",                       Changes),
];

type Encode = fn(&str) -> Result<Vec<u8>>;

#[rustfmt::skip]
const METHODS: &[(&str, Encode, &str, Effect)] = &[
    ("ForumService/Read",           encode::<v1::ReadRequest>,           r#"{"forum": "{forum}"}"#,                                  TEXT),
    ("ForumService/Watch",          encode::<v1::WatchRequest>,          r#"{"forum": "{forum}", "after": {"second": 1}}"#,          TEXT),
    ("ForumService/ListMessages",   encode::<v1::ListMessagesRequest>,   r#"{"forum": "{forum}"}"#,                                  TEXT),
    ("ForumService/GetMessage",     encode::<v1::MessageLocator>,        r#"{"forum": "{forum}", "id": {id}}"#,                      TEXT),
    ("ForumService/SearchMessages", encode::<v1::SearchMessagesRequest>, r#"{"forum": "{forum}", "q": "oolong"}"#,                   TEXT),
    ("ForumService/CountMessages",  encode::<v1::CountMessagesRequest>,  r#"{"forum": ["{forum}"]}"#,                                Shows("\x10\x02")),
    ("EventService/Follow",         encode::<v1::EventsRequest>,         r#"{"forum": "{forum}", "cursor": "0"}"#,                   TEXT),
    ("EventService/Poll",           encode::<v1::EventsRequest>,         r#"{"forum": "{forum}", "cursor": "0"}"#,                   TEXT),
    ("ForumService/Post",           encode::<v1::PostRequest>,           r#"{"forum": "{forum}", "text": "hi", "request_id": "1"}"#, Changes),
    ("ForumService/Reply",          encode::<v1::ReplyRequest>,          r#"{"post": {"forum": "{forum}", "text": "hi", "request_id": "2"}, "reply_to": {id}}"#, Changes),
    ("ForumService/SendMessage",    encode::<v1::SendMessageRequest>,    r#"{"forum": "{forum}", "text": "hi"}"#,                    Changes),
    ("ForumService/SetTyping",      encode::<v1::SetTypingRequest>,      r#"{"forum": "{forum}"}"#,                                  Changes),
    ("ForumService/Edit",           encode::<v1::EditRequest>,           r#"{"forum": "{forum}", "id": {id}, "text": "hi"}"#,        Changes),
    ("ForumService/React",          encode::<v1::ReactRequest>,          r#"{"forum": "{forum}", "id": {id}, "emoji": "🎉"}"#,       Changes),
    ("ForumService/Hide",           encode::<v1::HideRequest>,           r#"{"forum": "{forum}", "id": {id}}"#,                      Changes),
    ("ForumService/DeleteMessage",  encode::<v1::MessageLocator>,        r#"{"forum": "{forum}", "id": {id}}"#,                      Changes),
];

/// For everybody: these have no message of a forum. `site_roles.rs` has the table of the sites' actions.
const PUBLIC: &str = "POST /sessions, POST /login, POST /images, POST /documents, POST /site, ForumService/OpenSession, ForumService/LogIn, SiteService/Call, \
    GET /settings, PATCH /settings, GET /appearance, SiteService/GetSettings, SiteService/UpdateSettings, SiteService/GetAppearance, \
    POST /logout, GET /me, POST /password-reset, ForumService/LogOut, ForumService/WhoAmI, ForumService/RequestPasswordReset, \
    /, /embed, /hubs.json, /healthz, /readyz, /site, /sites, /chat-privacy, /session, /realtime.html, /multi.html, /assist, /assist/names, \
    search-secure.php, logged-status.php, single-msg-buttons.php, feedback.php, typing-cron.php, p2p-payment.php, init-sessions.php, \
    check-status.php, upload-photo.php, image-exists.php, missing-image.php, confirm.php, logout.php, clear-pass.php, clear-pass-phone.php, \
    link.php, unsubscribe.php, /assist/savings";

/// One credential admits to all methods of each: the admin token, a hub's certificate, a join code, or a peer's secret.
const GUARDED_SERVICES: [&str; 5] =
    ["AdminService", "RaftService", "HubService", "EnrolmentService", "PeerService"];

/// A request of gRPC-Web.
fn encode<T: DeserializeOwned + prost::Message>(json: &str) -> Result<Vec<u8>> {
    let message = serde_json::from_str::<T>(json)?.encode_to_vec();
    Ok([&[0], &u32::try_from(message.len())?.to_be_bytes()[..], &message].concat())
}

/// Sends one request, and returns its answer. A stream is read up to its first message or list.
async fn send(person: &Person, name: &str, forum: &str, id: u64) -> Result<String> {
    let fill =
        |text: &str| text.replace("{id}", &id.to_string()).replace("{forum}", forum).replace("{emoji}", "👍");
    let (hub, more) =
        (&person.hub, fill(ROUTES.iter().find(|route| route.0 == name).map_or("", |route| route.1)));
    let script =
        format!("{hub}/{}?passcode={forum}&ses={}&{more}", name.trim_start_matches('/'), person.session);
    let request = match (METHODS.iter().find(|method| method.0 == name), fill(name).split_once(' ')) {
        (Some((_, encode, json, _)), _) => client(PATIENCE)
            .post(format!("{hub}/loop.p2p.v1.{name}"))
            .header("content-type", "application/grpc-web+proto")
            .body(encode(&fill(json))?),
        (_, Some(("GET", path))) => client(PATIENCE).get(format!("{hub}/api/v1{path}?forum={forum}&{more}")),
        (_, Some((method, path))) => {
            client(PATIENCE).request(method.parse()?, format!("{hub}/api/v1{path}?forum={forum}")).body(more)
        }
        _ if name == "/revise" => client(PATIENCE).post(script),
        _ => client(PATIENCE).get(script),
    };
    let (mut answer, mut text) =
        (request.header("loop-session", &person.session).send().await?, String::new());
    let is_stream = ["GET /events", "/watch", "ForumService/Watch", "EventService/Follow"].contains(&name);
    while !(is_stream && (text.contains("is brewing") || text.contains("data: {")))
        && let Some(chunk) = answer.chunk().await?
    {
        text += &String::from_utf8_lossy(&chunk);
    }
    Ok(text)
}

fn ways() -> impl Iterator<Item = (&'static str, Effect)> {
    ROUTES.iter().map(|route| (route.0, route.2)).chain(METHODS.iter().map(|method| (method.0, method.3)))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_way_serves_a_member_and_neither_a_former_one_nor_a_stranger() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (owner, stranger) =
        (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Eve", 2)?);
    let club = create_club(&owner).await?;
    let (bob, sam) = (sign_on(&hub.url, &club, "Bob").await?, sign_on(&hub.url, &club, "Sam").await?);
    let mut forums = Vec::new();
    for (name, effect) in ways() {
        let forum = format!("{}/{}", club.0, forums.len());
        let (sams, bobs) =
            (sam.write(&forum, "oolong is brewing").await?, bob.write(&forum, "oolong is brewing").await?);
        for (person, id) in [(&bob, bobs), (&sam, sams)].into_iter().filter(|_| name.starts_with("DELETE")) {
            send(person, "PUT /messages/{id}/reactions/{emoji}", &forum, id).await?;
        }
        forums.push((
            name,
            effect,
            forum,
            [(&stranger, bobs, false), (&bob, bobs, false), (&sam, sams, true)],
        ));
    }
    owner.act(&club.0, "", json!({"remove_member": {"sub": "Bob"}})).await?;

    for (name, effect, forum, people) in &forums {
        for (person, id, is_member) in *people {
            let (before, answer) = (owner.read(forum).await?, send(person, name, forum, id).await?);
            let is_served = match effect {
                Shows(words) => answer.contains(words),
                Changes => owner.read(forum).await? != before,
            };
            assert_eq!(is_served, is_member, "{name} by {}: {answer:?}", person.name);
        }
    }
    for name in PUBLIC.split(", ") {
        assert!(!send(&stranger, name, &forums[0].2, 0).await?.contains("is brewing"), "{name}");
    }
    Ok(())
}

/// The paths that a file matches on: the strings before each `=>`.
fn paths_in(file: &str) -> Result<Vec<String>> {
    let source = fs::read_to_string(repository().join(file))?;
    let arms =
        source.lines().take_while(|line| *line != "#[cfg(test)]").filter_map(|line| line.split_once("=>"));
    let strings = arms.flat_map(|(pattern, _)| pattern.split('"').skip(1).step_by(2));
    Ok(strings.filter(|path| path.starts_with('/') || path.ends_with(".php")).map(str::to_owned).collect())
}

/// Every gRPC method, as `Service/Method`.
fn methods() -> Result<Vec<String>> {
    let (mut service, mut methods) = (String::new(), Vec::new());
    for file in files(&repository().join("proto/loop"), &[".proto"])? {
        for line in fs::read_to_string(file)?.lines() {
            match line.trim().split([' ', '(']).collect::<Vec<_>>()[..] {
                ["service", name, ..] => name.clone_into(&mut service),
                ["rpc", name, ..] => methods.push(format!("{service}/{name}")),
                _ => {}
            }
        }
    }
    Ok(methods)
}

/// The status of a call without credentials.
async fn status_at(url: &str, method: &str) -> Result<Option<Code>> {
    let request = http::Request::post(format!("/loop.p2p.v1.{method}"))
        .header("content-type", "application/grpc")
        .body(Body::empty())?;
    let answer = Endpoint::new(url.to_owned())?.connect().await?.oneshot(request).await?;
    Ok(Status::from_header_map(answer.headers()).map(|status| status.code()))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_and_method_has_its_roles() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (guarded, mut offered): (BTreeSet<_>, _) = methods()?
        .into_iter()
        .partition(|method| GUARDED_SERVICES.iter().any(|service| method.starts_with(service)));
    offered.extend(paths_in("hub/edge/src/route.rs")?);
    let openapi = Person::new(&hub.url, "Eve", 1)?.get("openapi.json", &[]).await?.json();
    for (path, operations) in openapi["paths"].as_object().context("no paths")? {
        let methods = operations.as_object().context("no operations")?.keys();
        offered.extend(
            methods.map(|method| format!("{} {}", method.to_uppercase(), path.trim_start_matches("/api/v1"))),
        );
    }
    let listed: BTreeSet<String> =
        ways().map(|(name, _)| name).chain(PUBLIC.split(", ")).map(str::to_owned).collect();
    assert_eq!(
        Vec::from_iter(offered.symmetric_difference(&listed)),
        [""; 0],
        "say in this file who may use these"
    );

    let operators = format!("http://{}", hub.flag("--ops-listen").context("no port")?);
    for method in guarded {
        assert_eq!(status_at(&hub.url, &method).await?, Some(Code::Unimplemented), "{method}");
        let status = status_at(&operators, &method).await?;
        assert!(matches!(status, Some(Code::Unauthenticated | Code::Unimplemented)), "{method}: {status:?}");
    }
    for path in paths_in("hub/edge/src/dashboard/mod.rs")?.iter().filter(|path| path.starts_with("/api/")) {
        for method in [http::Method::GET, http::Method::POST] {
            let status =
                client(PATIENCE).request(method, format!("{operators}{path}")).send().await?.status();
            assert!([401, 403].contains(&status.as_u16()), "{path}: {status}");
        }
    }
    Ok(())
}
