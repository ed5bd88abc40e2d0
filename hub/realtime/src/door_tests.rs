//! The gateway as clients that poll see it, without a socket.

use std::{
    collections::BTreeSet,
    net::Ipv4Addr,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use loop_proto::{
    overload::{Refusals, Resource},
    sites::Scope,
};
use serde_json::Value;
use tokio::task::yield_now;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::{
    ChangedSites, Forward, Passed, Refusal, Roster, Seat, Seats, Settings, SiteRules,
    core::storm::messages::answer, forward::NoOtherHub,
};

fn door(sessions_max: usize) -> Door {
    running(Realtime::new(Settings::new(1, 1, sessions_max), Arc::new(NoOtherHub)))
}

fn running(realtime: Arc<Realtime>) -> Door {
    tokio::spawn(realtime.clone().take_care(CancellationToken::new()));
    Door::new(realtime)
}

/// Hands over another hub's message on a link that loses all receipts.
fn hear_without_receipt(door: &Door, message: &v1::RealtimeMessage) {
    door.realtime.message_from_hub(message, &tokio::sync::mpsc::unbounded_channel().0);
}

/// The way to the one other hub there is.
#[derive(Default)]
struct OtherHub(OnceLock<Door>);

impl Forward for OtherHub {
    fn forward(&self, _: u64, message: v1::RealtimeMessage) -> bool {
        self.0.get().map(|door| hear_without_receipt(door, &message)).is_some()
    }

    fn forward_in_site(&self, _: u64, _: v1::RealtimeSiteMessage) -> bool {
        false
    }

    fn is_linked(&self, _: u64) -> bool {
        false
    }

    fn storm(&self, _: u64, news: v1::StormNews) -> Result<(), v1::StormNews> {
        let Some(door) = self.0.get() else { return Err(news) };
        door.realtime.heard_storm(news);
        Ok(())
    }

    fn poll(&self, _: u64, request: v1::PassPollRequest) -> Passed<'_> {
        Box::pin(async move { Some(self.0.get()?.poll(request).await) })
    }
}

/// Hubs 1 and 2, with storms.
fn two_hubs() -> [Door; 2] {
    let ways: [Arc<OtherHub>; 2] = Default::default();
    let hub = |number: u64, way: &Arc<OtherHub>| {
        let storm: crate::Clock = Arc::new(|| 1_000);
        let settings = Settings { storm: Some(storm), ..Settings::new(number, 1, 16) };
        running(Realtime::new(settings, way.clone()))
    };
    let [one, two] = [hub(1, &ways[0]), hub(2, &ways[1])];
    assert!(ways[0].0.set(two.clone()).is_ok() && ways[1].0.set(one.clone()).is_ok());
    [one, two]
}

/// One request and the text of its answer.
async fn ask(door: &Door, method: Method, query: &str, body: String) -> (StatusCode, String) {
    let uri = format!("http://hub/socket.io/?transport=polling&{query}");
    let request = Request::builder().method(method).uri(uri).body(Full::<Bytes>::from(body)).unwrap();
    let (head, body) = door.answer(request, Some(Ipv4Addr::LOCALHOST.into())).await.into_parts();
    let text = body.collect().await.unwrap().to_bytes();
    (head.status, String::from_utf8(text.to_vec()).unwrap())
}

/// A client 3.x or 4.x that polls, in the default namespace.
struct Polling<'a> {
    door: &'a Door,
    session: String,
}

impl<'a> Polling<'a> {
    async fn open(door: &'a Door) -> Self {
        let (status, opened) = ask(door, Method::GET, "EIO=4", String::new()).await;
        assert_eq!(status, StatusCode::OK);
        let id = opened.split('"').nth(3).unwrap();
        let client = Self { door, session: format!("EIO=4&sid={id}") };
        client.say("40").await;
        client
    }

    async fn named(door: &'a Door, name: &str) -> Self {
        let client = Self::open(door).await;
        client.say(&format!("42[\"identify\",\"{name}\"]")).await;
        client
    }

    async fn say(&self, packets: &str) -> StatusCode {
        ask(self.door, Method::POST, &self.session, packets.into()).await.0
    }

    async fn hear(&self) -> (StatusCode, String) {
        ask(self.door, Method::GET, &self.session, String::new()).await
    }

    /// The rest of the next packet that begins so.
    async fn next(&self, head: &str) -> String {
        loop {
            let (status, heard) = self.hear().await;
            assert_eq!(status, StatusCode::OK, "{heard}");
            if let Some(rest) = heard.split('\u{1e}').find_map(|packet| packet.strip_prefix(head)) {
                return rest.to_owned();
            }
        }
    }

    /// One that has entered the storms, and its id there.
    async fn storming(door: &'a Door) -> (Self, String) {
        let client = Self::open(door).await;
        client.say("40/storm,").await;
        let id = client.next("40/storm,{\"sid\":\"").await;
        (client, id.trim_end_matches("\"}").to_owned())
    }

    /// The argument of the next such event in the storms.
    async fn event(&self, name: &str) -> String {
        let rest = self.next(&format!("42/storm,[\"{name}\",")).await;
        rest.strip_suffix(']').unwrap().to_owned()
    }

    /// Says something in the storms.
    async fn emit(&self, event: &str, argument: &str) {
        self.say(&format!("42/storm,[\"{event}\",{argument}]")).await;
    }
}

#[test]
fn clients_are_told_an_id_that_leads_to_their_hub_and_the_limit_that_holds_for_them() {
    let said = "0{\"sid\":\"x\",\"upgrades\":[],\"maxPayload\":67108864}";
    let told = "0{\"sid\":\"x.7\",\"upgrades\":[],\"maxPayload\":131072}";
    assert_eq!(as_told(said.as_bytes(), 7, 131_072).as_deref(), Some(told));
    // Clients 1.x and 2.x count this packet's characters.
    let counted = |packet: &str| format!("{}:{packet}", packet.len());
    assert_eq!(as_told(counted(said).as_bytes(), 7, 131_072), Some(counted(told)));
    for other in ["", "2", "1:2", "0{}", "0{\"sid\":\"x"] {
        assert_eq!(as_told(other.as_bytes(), 7, 1), None, "{other}");
    }
}

#[tokio::test]
async fn a_polling_request_that_comes_to_another_hub_is_answered_by_the_one_that_has_the_session() {
    let [one, two] = two_hubs();
    let anna = Polling::named(&one, "Anna").await;
    let elsewhere = Polling { door: &two, session: anna.session.clone() };
    elsewhere.say("42[\"im\",{\"from\":\"Anna\",\"to\":\"Anna\",\"text\":\"a note\"}]").await;
    assert!(elsewhere.next("42[\"im\",").await.contains("a note"));
    assert_eq!(elsewhere.say("garbage").await, StatusCode::BAD_REQUEST);
    assert_eq!(anna.hear().await.0, StatusCode::BAD_REQUEST, "it has ended there");
    let alone = door(4);
    let nobody = Polling { door: &alone, session: "EIO=4&sid=AAAAAAAAAAAAAAAA.2".into() };
    assert_eq!(nobody.hear().await.0, StatusCode::SERVICE_UNAVAILABLE, "that hub cannot be reached");
}

#[tokio::test]
async fn a_storm_goes_over_all_hubs() {
    let [one, two] = two_hubs();
    let shutdown = CancellationToken::new();
    for door in [&one, &two] {
        tokio::spawn(door.realtime.clone().storm(shutdown.clone()));
    }
    let ((here, _), (there, id)) = (Polling::storming(&one).await, Polling::storming(&two).await);
    let (monitor, _) = Polling::storming(&one).await;
    // As over their links.
    for (of, hub, to) in [(&one, 1, &two), (&two, 2, &one)] {
        let (clients, _) = of.realtime.storms().unwrap().news(None);
        to.realtime.storms().unwrap().heard_clients(hub, clients);
    }
    monitor.emit("initiatePoke", "{\"type\":\"broadcast\"}").await;
    for client in [&here, &there] {
        let back = answer(&client.event("poke").await, 0).unwrap();
        client.emit("pokeBack", &back).await;
    }
    let status: Value = serde_json::from_str(&monitor.event("status").await).unwrap();
    let delays: Vec<&Value> = status["broadcast"].as_array().unwrap().iter().map(|pair| &pair[0]).collect();
    assert_eq!(delays, [-1_000, -1_000], "{status}");
    let known = one.realtime.storms().unwrap().report();
    assert_eq!(known.hubs.iter().map(|hub| (hub.hub_id, hub.clients)).collect::<Vec<_>>(), [(1, 1), (2, 1)]);

    one.realtime.lost(2);
    monitor.emit("initiatePoke", &format!("{{\"type\":\"unicast\",\"destId\":\"{id}\"}}")).await;
    assert!(monitor.event("status").await.contains("unknown_client"));
    shutdown.cancel();
}

#[tokio::test]
async fn a_follower_gets_the_list_once_and_then_who_comes_and_goes() {
    let door = door(8);
    let shutdown = CancellationToken::new();
    tokio::spawn(door.realtime.clone().tell_lists(shutdown.clone()));
    let (anna, others) = (Polling::open(&door).await, Polling::named(&door, "Carl").await);
    anna.say("42[\"follow_users\"]\u{1e}42[\"identify\",\"Anna\"]").await;
    assert_eq!(anna.next("42[\"users\",").await, "{\"list\":[\"Anna\",\"Carl\"]}]");
    let billy = Polling::named(&door, "Billy").await;
    assert_eq!(anna.next("42[\"users_changed\",").await, "{\"came\":[\"Billy\"],\"went\":[]}]");
    billy.say("41").await;
    assert_eq!(anna.next("42[\"users_changed\",").await, "{\"came\":[],\"went\":[\"Billy\"]}]");
    assert_eq!(others.next("42[\"update_client\",").await, "{\"list\":[\"Anna\",\"Carl\"]}]");
    shutdown.cancel();
}

#[tokio::test]
async fn a_request_with_very_many_packets_leaves_others_their_turn() {
    let door = door(16);
    let turns = Arc::new(AtomicU64::new(0));
    let others = tokio::spawn({
        let turns = turns.clone();
        async move {
            loop {
                turns.fetch_add(1, Ordering::Relaxed);
                yield_now().await;
            }
        }
    });
    // A ping, as often as it fits into one request.
    for (engine, ping) in [("EIO=3", "1:2"), ("EIO=4", "2\u{1e}")] {
        let (_, opened) = ask(&door, Method::GET, engine, String::new()).await;
        let id = opened.split('"').nth(3).unwrap();
        let before = turns.load(Ordering::Relaxed);
        let pings = ping.repeat(128 * 1024 / ping.len());
        let answer = ask(&door, Method::POST, &format!("{engine}&sid={id}"), pings).await;
        assert_eq!(answer, (StatusCode::OK, "ok".into()), "{engine}");
        let meanwhile = turns.load(Ordering::Relaxed) - before;
        assert!(meanwhile > 100, "{engine}: others had {meanwhile} turns");
    }
    others.abort();
}

#[test]
fn a_session_keeps_of_its_first_request_only_what_engine_io_reads() {
    let long = "x".repeat(8_000);
    let request = Request::builder()
        .uri(format!("/socket.io/{long}?a={long}&EIO=4={long}&transport=polling={long}&b64={long}&b={long}"))
        .header(CONTENT_TYPE, &long)
        .header(SEC_WEBSOCKET_KEY, &long)
        .header("cookie", &long);
    let (parts, ()) = request.body(()).unwrap().into_parts();
    let kept = bare(&parts, Query::read(parts.uri.query().unwrap()), ()).unwrap();
    let headers: usize = kept.headers().values().map(HeaderValue::len).sum();
    assert!(kept.uri().to_string().len() + headers < 200, "{kept:?}");
}

#[tokio::test]
async fn one_address_has_so_many_sessions_and_may_begin_others_when_these_have_ended() {
    let taken = Arc::new(());
    let seats: Seats = Arc::new({
        let taken = taken.clone();
        // This one, its own, and two sessions'.
        move |_| (Arc::strong_count(&taken) < 4).then(|| Seat(taken.clone()))
    });
    let settings = Settings { seats, ..Settings::new(1, 1, 16) };
    let door = Door::new(Realtime::new(settings, Arc::new(NoOtherHub)));
    let (anna, _billy) = (Polling::named(&door, "Anna").await, Polling::named(&door, "Billy").await);
    for _ in 0..3 {
        let (status, _) = ask(&door, Method::GET, "EIO=4", String::new()).await;
        assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    }
    anna.say("1").await;
    while ask(&door, Method::GET, "EIO=4", String::new()).await.0 != StatusCode::OK {
        yield_now().await;
    }
}

#[tokio::test]
async fn whoever_says_no_name_takes_nobody_the_place() {
    let door = door(4);
    let anna = Polling::named(&door, "Anna").await;
    let silent = Polling::open(&door).await;
    for _ in 0..10 {
        Polling::open(&door).await;
    }
    let billy = Polling::named(&door, "Billy").await;
    assert_eq!(silent.hear().await.0, StatusCode::BAD_REQUEST, "the oldest of them is gone");
    for client in [anna, billy] {
        assert_eq!(client.hear().await.0, StatusCode::OK);
    }
}

#[tokio::test]
async fn a_client_that_finds_no_place_is_counted() {
    let door = door(1);
    let refusals = Refusals::default();
    door.realtime.count_refusals_in(refusals.clone());
    Polling::named(&door, "Anna").await;
    assert_eq!(ask(&door, Method::GET, "EIO=4", String::new()).await.0, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(refusals.total(Resource::RealtimeSessions), 1);
}

#[tokio::test(start_paused = true)]
async fn a_sender_waits_until_it_reads_its_own_copies_and_its_client_that_misses_one_is_disconnected() {
    let door = door(4);
    let anna = Polling::named(&door, "Anna").await;
    let idle = Polling::named(&door, "Anna").await;
    let note = format!(r#"42["im",{{"from":"Anna","to":"Anna","text":"{}"}}]"#, "x".repeat(30_000));
    let mut burst = std::pin::pin!(async {
        for _ in 0..60 {
            assert_eq!(anna.say(&note).await, StatusCode::OK);
        }
    });
    assert!(timeout(Duration::from_secs(5), &mut burst).await.is_err());

    let read = async {
        let mut notes = 0;
        while notes < 60 {
            let (status, heard) = anna.hear().await;
            assert_eq!(status, StatusCode::OK);
            notes += heard.matches("\"im\"").count();
        }
    };
    tokio::join!(burst, read);
    assert_eq!(idle.hear().await.0, StatusCode::BAD_REQUEST);
}

#[tokio::test(start_paused = true)]
async fn what_waits_for_a_client_that_does_not_read_is_bounded_in_bytes() {
    let door = door(4);
    let anna = Polling::named(&door, "Anna").await;
    let billy = Polling::open(&door).await;
    let text = "é".repeat(10_000);
    for at in 0..40 {
        let message =
            format!("42[\"im\",{{\"from\":\"Billy\",\"to\":\"Anna\",\"at\":{at},\"text\":\"{text}\"}}]");
        assert_eq!(billy.say(&message).await, StatusCode::OK);
    }
    // Whoever reads goes on, with what there was room for.
    let mut heard = anna.hear().await.1;
    assert!(heard.contains("\"at\":0,"));
    assert!(!door.realtime.begin_upgrade(ConnectionId(1)), "a WebSocket would miss the next packet");
    billy.say("42[\"im\",{\"from\":\"Billy\",\"to\":\"Anna\",\"text\":\"there again\"}]").await;
    while !heard.contains("there again") {
        let (_, more) = anna.hear().await;
        assert!(more.len() < 200 * 1024, "an answer of {} bytes", more.len());
        heard.push_str(&more);
    }
    let messages = heard.matches("\"at\":").count();
    assert!((10..30).contains(&messages), "{messages} messages waited, {} bytes", heard.len());
    assert_eq!(billy.hear().await.1.matches("unreachable").count(), 40 - messages);
    assert!(door.realtime.begin_upgrade(ConnectionId(1)));
}

#[tokio::test(start_paused = true)]
async fn of_a_thousand_messages_at_once_whoever_reads_gets_each_and_in_order() {
    let door = door(4);
    let (anna, billy) = (Polling::named(&door, "Anna").await, Polling::named(&door, "Billy").await);
    let message = |at: usize| format!("42[\"im\",{{\"from\":\"Billy\",\"to\":\"Anna\",\"text\":\"{at}\"}}]");
    let messages: Vec<String> = (0..1000).map(message).collect();
    assert_eq!(billy.say(&messages.join("\u{1e}")).await, StatusCode::OK);
    for client in [anna, billy] {
        let mut heard = Vec::new();
        while heard.len() < messages.len() {
            let (status, packets) = client.hear().await;
            assert_eq!(status, StatusCode::OK, "{packets}");
            let texts = packets.split('\u{1e}').filter_map(|packet| packet.split_once("\"text\":\""));
            heard.extend(texts.filter_map(|(_, text)| text.split('"').next()?.parse::<usize>().ok()));
        }
        assert!(heard.iter().copied().eq(0..1000), "{heard:?}");
    }
}

#[tokio::test]
async fn one_name_has_a_bounded_number_of_connections() {
    let door = door(200);
    for _ in 0..100 {
        Polling::named(&door, "guest").await;
    }
    let (users, _) = door.realtime.users("", 10);
    assert!(users[0].on[0].connections < 100, "each message to them is sent so many times: {users:?}");
}

#[tokio::test(start_paused = true)]
async fn a_rejected_packet_is_answered_with_an_error_event_that_names_the_limit() {
    let door = door(16);
    let client = Polling::open(&door).await;
    let im = |fields: String| format!(r#"42["im",{{"from":"a","to":"b",{fields}}}]"#);
    let name = "n".repeat(257);
    for (packet, code, limit) in [
        (im(format!(r#""text":"{}""#, "x".repeat(33_000))), "message_too_long", Some(32_768)),
        (im(format!(r#""x":{}{}"#, "[".repeat(5_000), "]".repeat(5_000))), "message_too_deep", Some(32)),
        (im(vec![r#""x":0"#; 255].join(",")), "too_many_fields", Some(256)),
        (im(format!(r#""to":"{name}""#)), "name_too_long", Some(256)),
        (format!(r#"42["identify","{name}"]"#), "name_too_long", Some(256)),
        (r#"42["identify"]"#.to_owned(), "invalid_name", None),
        (r#"42["im","text"]"#.to_owned(), "invalid_message", None),
        ("451-[\"im\",{\"_placeholder\":true,\"num\":0}]\u{1e}bAQID".to_owned(), "binary_unsupported", None),
    ] {
        assert_eq!(client.say(&packet).await, StatusCode::OK, "{code}");
        let error = client.next("42[\"error\",").await;
        let error: Value = serde_json::from_str(error.strip_suffix(']').unwrap()).unwrap();
        assert_eq!((error["code"].as_str(), error["limit"].as_u64()), (Some(code), limit));
    }
    let (status, text) = ask(&door, Method::POST, &client.session, "x".repeat(200_000)).await;
    assert_eq!((status.as_u16(), text.as_str()), (413, "the limit is 131072 bytes in a request"));
}

#[tokio::test(start_paused = true)]
async fn a_message_at_the_limits_is_accepted_from_another_hub() {
    let door = door(16);
    let billy = Polling::named(&door, "Billy").await;
    let head = format!(r#"{{"from":"Anna","to":"Billy",{}"text":""#, r#""x":0,"#.repeat(253));
    let json = format!("{head}{}\"}}", "x".repeat(32_768 - head.len() - 2));
    let json = crate::core::message::Message::parse(&json).unwrap().forwarded_json();
    hear_without_receipt(&door, &v1::RealtimeMessage { json: json.clone(), receipt_id: 0 });
    assert_eq!(billy.next("42[\"im\",").await, json + "]");
}

#[tokio::test(start_paused = true)]
async fn a_callback_says_delivered_only_when_the_recipient_has_fetched_the_message() {
    let [one, two] = two_hubs();
    let anna = Polling::named(&one, "Anna").await;
    let (billy, _elsewhere) = (Polling::named(&one, "Billy").await, Polling::named(&two, "Carl").await);
    let outcome = async |to: &str, fetches: Option<&Polling<'_>>| {
        anna.say(&format!(r#"427["im",{{"from":"Anna","to":"{to}"}}]"#)).await;
        if let Some(recipient) = fetches {
            recipient.next("42[\"im\",").await;
        }
        let told: Value = serde_json::from_str(&anna.next("437").await).unwrap();
        format!("{} {}", told[0]["delivered"], told[0]["code"])
    };
    assert_eq!(outcome("Billy", Some(&billy)).await, "true null");
    assert_eq!(outcome("Billy", None).await, r#"null "unconfirmed""#);
    assert_eq!(outcome("Carl", None).await, r#"false "offline""#);

    // That hub delivers messages, and its receipts are lost.
    assert!(one.realtime.roster_from_hub(
        Roster::Open,
        2,
        two.realtime.roster_news(Roster::Open, None).0.remove(0)
    ));
    assert_eq!(outcome("Carl", None).await, r#"null "unconfirmed""#);
    assert!(one.realtime.held().any(|(what, (held, _))| (what, held) == ("realtime_callbacks", 0)));
}

#[tokio::test(start_paused = true)]
async fn closing_disconnects_clients_and_leaves_the_servers_of_the_mesh() {
    struct Closed;
    impl crate::Admission for Closed {
        fn open_to(&self) -> crate::OpenTo {
            crate::OpenTo::Nobody
        }

        fn takes_message(&self, _: IpAddr) -> bool {
            true
        }
    }
    let door = door(16);
    let anna = Polling::named(&door, "Anna").await;
    door.realtime.admit_by(Arc::new(Closed));
    assert_eq!(anna.hear().await.0, StatusCode::FORBIDDEN);
    let request = Request::get("/socket.io/?transport=polling&EIO=4").body(Full::<Bytes>::default()).unwrap();
    let for_servers = Door::for_servers(door.realtime.clone());
    assert_eq!(for_servers.answer(request, None).await.status(), StatusCode::OK);

    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    let names: Vec<_> = door.realtime.connections(0, 10).0.into_iter().map(|one| one.name).collect();
    assert_eq!(names, [None]);
}

#[tokio::test]
async fn a_lost_hub_is_told_only_to_clients_whose_user_is_on_another_hub_too() {
    let [one, two] = two_hubs();
    let anna = Polling::named(&one, "Anna").await;
    let ben = Polling::named(&one, "Ben").await;
    let _annas_phone = Polling::named(&two, "Anna").await;
    for news in two.realtime.roster_news(Roster::Open, None).0 {
        assert!(one.realtime.roster_from_hub(Roster::Open, 2, news));
    }

    // The sender may be on a third hub, which still reaches Anna's phone.
    one.realtime.lost(3);
    assert!(anna.hear().await.1.contains(r#"42["gap",{"code":"hub_lost""#));
    assert!(!ben.hear().await.1.contains("hub_lost"));
}

#[tokio::test]
async fn a_client_learns_of_the_messages_that_passed_while_its_hub_was_not_linked() {
    let [one, two] = [door(16), door(16)];
    let annas_phone = Polling::named(&two, "Anna").await;
    let carl = Polling::named(&two, "Carl").await;
    one.realtime.note_unlinked(2);
    let _anna = Polling::named(&one, "Anna").await;
    let ben = Polling::named(&one, "Ben").await;
    let message = r#"42["im",{"from":"Ben","to":"Anna","message":"hello"}]"#;
    ben.say(message).await;

    two.realtime.missed_from_hub(&one.realtime.take_missed(2).unwrap());
    assert!(annas_phone.hear().await.1.contains(r#"42["gap",{"code":"hub_lost""#));
    assert!(!carl.hear().await.1.contains("hub_lost"));

    // The link is back, but it takes no message.
    for news in two.realtime.roster_news(Roster::Open, None).0 {
        assert!(one.realtime.roster_from_hub(Roster::Open, 2, news));
    }
    ben.say(r#"42["im",{"from":"Ben","to":"Ben","message":"a note"}]"#).await;
    assert_eq!(one.realtime.take_missed(2), None);
    ben.say(message).await;
    assert_eq!(one.realtime.take_missed(2).unwrap().users, ["Anna", "Ben"]);
}

/// Admits the user whose id is the token, and counts how often it is asked whether somebody may stay.
#[derive(Default)]
struct CountingRules {
    checks: AtomicU64,
    changed: Arc<parking_lot::Mutex<BTreeSet<Scope>>>,
}

impl SiteRules for CountingRules {
    fn has_sites(&self) -> bool {
        true
    }

    fn sign_on<'a>(
        &'a self,
        _: Scope,
        token: &'a str,
        _: Option<&'a str>,
        _: IpAddr,
    ) -> futures::future::BoxFuture<'a, Result<(u32, String), Refusal>> {
        Box::pin(async move { Ok((token.parse().unwrap(), "Ann".to_owned())) })
    }

    fn user_of(&self, _: Scope, _: &str) -> Option<u32> {
        None
    }

    fn key_stamp(&self, _: Scope) -> u64 {
        0
    }

    fn may_stay(&self, _: Scope, _: u32, _: Option<&str>) -> Result<(), Refusal> {
        self.checks.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn follow_changes(&self) -> ChangedSites {
        let changed = self.changed.clone();
        Box::new(move || Some(std::mem::take(&mut *changed.lock())))
    }

    fn may_send(&self, _: Scope, _: u32, _: u32, _: Option<IpAddr>) -> Result<(), Refusal> {
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn a_members_connection_ends_after_a_day() {
    let door = door(64);
    let rules = Arc::new(CountingRules::default());
    door.realtime.serve_sites(Arc::<CountingRules>::downgrade(&rules));
    let (_, opened) = ask(&door, Method::GET, "EIO=4", String::new()).await;
    let client = Polling { door: &door, session: format!("EIO=4&sid={}", opened.split('"').nth(3).unwrap()) };
    client.say(&format!(r#"40/site,{{"site":"{}","token":"1"}}"#, Scope([b'2'; 16]).site_id())).await;

    let begun = tokio::time::Instant::now();
    let hours = || begun.elapsed().as_secs() / 3600;
    while let (StatusCode::OK, heard) = client.hear().await
        && hours() < 25
    {
        if heard.split('\u{1e}').any(|packet| packet == "2") {
            client.say("3").await;
        }
    }
    assert_eq!(hours(), 24);
}

#[tokio::test(start_paused = true)]
async fn a_member_is_checked_once_and_then_only_when_their_site_changes() {
    let door = door(64);
    let rules = Arc::new(CountingRules::default());
    door.realtime.serve_sites(Arc::<CountingRules>::downgrade(&rules));
    let small = Scope([b'2'; 16]);
    let large = Scope([b'3'; 16]);
    for user in 1..=22 {
        let site = if user <= 2 { small } else { large };
        let (_, opened) = ask(&door, Method::GET, "EIO=4", String::new()).await;
        let id = opened.split('"').nth(3).unwrap();
        let client = Polling { door: &door, session: format!("EIO=4&sid={id}") };
        client.say(&format!(r#"40/site,{{"site":"{}","token":"{user}"}}"#, site.site_id())).await;
        client.next("40/site,").await;
    }

    for (changed, checks) in [(None, 22), (None, 0), (Some(small), 2)] {
        rules.changed.lock().extend(changed);
        sleep(Duration::from_secs(3)).await;
        assert_eq!(rules.checks.swap(0, Ordering::Relaxed), checks);
    }
}
