//! Searches of long forums with encrypted messages, on a peer that stores what it is sent and notes what it is asked.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::Path,
    sync::Arc,
};

use loop_atomjump::find::Sought;
use loop_hub::{config::Options, environment::Environment};
use loop_net::io::Io;
use loop_proto::v1::{self, fact, record, rows_request::Kind};
use parking_lot::Mutex;
use prost::Message;
use serde_json::Value;

use crate::{
    health::ctl,
    lone_hub::{Answers, LoneHub, Volunteer, eventually, exchange},
    search::{IMPORTED_LOGIN, IMPORTED_USER, import_with, message},
};

const IDS: Range<u32> = 3000..8400;
const STRANGER: &str = "xyz";

#[derive(Default)]
struct Replica {
    rows: BTreeMap<u32, v1::MessageStored>,
    queries: BTreeSet<String>,
}

impl Replica {
    fn store(&mut self, batch: v1::RecordBatch) {
        for encoded in batch.records {
            let Some(record::Body::Facts(body)) = v1::Record::decode(encoded).unwrap().body else { continue };
            for fact in v1::Facts::decode(body.facts).unwrap().facts {
                if let Some(fact::Kind::MessageStored(row)) = fact.kind {
                    self.rows.insert(row.id, row);
                }
            }
        }
    }

    fn answer(&mut self, kind: Kind) -> Option<v1::RowsReply> {
        let Kind::Forum(asked) = kind else { return None };
        let sought = Sought::read(&asked.containing);
        // It sends one row at a time unless it searches, so the hub soon stops reading by itself.
        let limit = if sought.is_some() { asked.limit as usize } else { 1 };
        self.queries.insert(asked.containing);

        let older = self.rows.range(..asked.before.map_or(u32::MAX, |before| before.id)).rev();
        let found =
            older.map(|(_, row)| row).filter(|row| sought.as_ref().is_none_or(|sought| sought.is_in(row)));
        let messages: Vec<_> = found.take(limit).cloned().collect();
        let complete = messages.len() < limit;
        let forum =
            asked.before.is_none().then(|| v1::ForumStored { id: asked.forum_id, ..Default::default() });
        Some(v1::RowsReply { as_of: u64::MAX, forum, messages, complete, ..Default::default() })
    }
}

fn private(row: v1::MessageStored) -> v1::MessageStored {
    v1::MessageStored {
        author_address: "192.97.98.99".into(),
        whisper_to_address: "192.98.98.98".into(),
        whisper_to_id: Some(IMPORTED_USER),
        ..row
    }
}

async fn start(
    dir: &Path,
    message: fn(u32, u32) -> v1::MessageStored,
) -> (LoneHub, Volunteer, Arc<Mutex<Replica>>) {
    // The mock does not connect again, so no stall of the machine may look like its silence.
    let options = Options { peer_heartbeat_ms: Some(30_000), ..Options::default() };
    let hub = LoneHub::start_with(options, dir, Environment::new(Io::system())).await;
    let replica = Arc::<Mutex<Replica>>::default();
    let answering = replica.clone();
    let answers: Answers = Arc::new(move |kind| answering.lock().answer(kind));
    let storing = replica.clone();
    let hello = v1::Hello::current();
    let volunteer =
        Volunteer::join_as(&hub, "vera", hello, answers, Box::new(move |batch| storing.lock().store(batch)))
            .await;

    import_with(&hub, "ajps_old", IDS, message).await;
    eventually(|| async {
        let count = replica.lock().rows.len();
        if count == IDS.len() { Ok(()) } else { Err(format!("the peer has {count} rows")) }
    })
    .await;
    (hub, volunteer, replica)
}

/// Returns a session of the private messages' recipient.
async fn log_in(hub: &LoneHub) -> String {
    let (email, password) = IMPORTED_LOGIN;
    let body = serde_json::json!({"email": email, "password": password}).to_string();
    let request = format!(
        "POST /api/v1/login HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\nloop-session: recipientsownsession\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    );
    let answer = exchange(hub.http, &request).await.unwrap();
    let reply: Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
    assert_eq!(reply["user_id"], IMPORTED_USER, "{answer}");
    reply["session"].as_str().unwrap().to_owned()
}

/// The ids that a search finds, and whether it says that some may be missing.
async fn search(hub: &LoneHub, session: &str, words: &str) -> (Vec<u64>, bool) {
    let page: Value = eventually(|| async {
        let (status, body) = hub.get(&format!("/api/search?passcode=ajps_old&q={words}&ses={session}")).await;
        if status == 200 { Ok(serde_json::from_str(&body).unwrap()) } else { Err(format!("{status} {body}")) }
    })
    .await;
    let ids = page["res"].as_array().unwrap().iter().map(|found| found["id"].as_u64().unwrap());
    (ids.collect(), page["unsearched"] == true)
}

/// Repeats a search that has run out of time, and says so, until it has the expected result.
async fn assert_finds(hub: &LoneHub, session: &str, words: &str, expected: (Vec<u64>, bool)) {
    eventually(|| async {
        let (ids, is_unsearched) = search(hub, session, words).await;
        assert!(ids.iter().all(|id| expected.0.contains(id)), "{words}: {ids:?}");
        let found = (ids, is_unsearched);
        assert!(is_unsearched || found == expected, "{words}: {found:?}");
        if found == expected { Ok(()) } else { Err(format!("{words}: {found:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_private_messages_are_found_and_their_words_reach_no_volunteer() {
    let dir = tempfile::tempdir().unwrap();
    let (hub, _volunteer, replica) = start(dir.path(), |forum, id| {
        let saying = |text: &str| v1::MessageStored { text: text.into(), ..message(forum, id) };
        match id {
            3001 | 3003 => private(saying("Ann: secret rhubarb")),
            3002 | 3004 => saying("Ann: public rhubarb"),
            8399 => private(saying("Ann: recent")),
            _ => message(forum, id),
        }
    })
    .await;

    let reader = log_in(&hub).await;
    assert_finds(&hub, &reader, "secret", (vec![3003, 3001], true)).await;
    assert_finds(&hub, &reader, "recent", (vec![8399], true)).await;
    assert_finds(&hub, &reader, "public", (vec![3004, 3002], true)).await;
    let was_asked = |word: &str| replica.lock().queries.contains(word);
    assert_eq!(["secret", "recent", "public"].map(was_asked), [false, false, true]);

    assert_eq!(ctl(&hub, "confine allow vera").await.0, 0);
    assert_finds(&hub, &reader, "rhubarb", (vec![3004, 3003, 3002, 3001], false)).await;
    assert_finds(&hub, STRANGER, "rhubarb", (vec![3004, 3002], false)).await;
    // The peer finds this word in each envelope.
    assert_finds(&hub, &reader, "crypt", (vec![], false)).await;
    let (_, evidence) = ctl(&hub, "evidence --json").await;
    assert!(!evidence.contains("proven"), "{evidence}");

    let other = replica.lock().rows[&3001].html.clone();
    replica.lock().rows.get_mut(&3003).unwrap().html = other;
    assert_finds(&hub, &reader, "secret", (vec![3001], true)).await;
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_that_cannot_read_all_private_messages_says_so() {
    let dir = tempfile::tempdir().unwrap();
    let (hub, _volunteer, replica) = start(dir.path(), |forum, id| private(message(forum, id))).await;
    let reader = log_in(&hub).await;
    assert_finds(&hub, &reader, "3001", (vec![], true)).await;
    assert!(!replica.lock().queries.contains("3001"), "it may be in a message that was not read");
    assert_eq!(ctl(&hub, "confine allow vera").await.0, 0);

    assert_finds(&hub, &reader, "3001", (vec![], true)).await;
    // Nothing older could change a full page, although the search goes on for the next pages.
    let is_match = |id: &u32| !id.is_multiple_of(100) && id.to_string().contains("73");
    let newest = IDS.rev().filter(is_match).take(20).map(u64::from).collect();
    assert_finds(&hub, &reader, "coffee+73", (newest, false)).await;
    hub.stop().await;
}
