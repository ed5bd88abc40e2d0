//! Searches through a hub as it ships, and lists of what is older, far below what it has in memory, with peers that can search, older
//! ones that cannot, and one that hides what it finds.

use std::{
    fs::File,
    ops::Range,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use data_encoding::HEXLOWER;
use loop_atomjump::find::Sought;
use loop_proto::{
    content::ContentHash,
    ids::ForumKey,
    import_file::ImportWriter,
    v1::{self, MessageStatus, fact, import_part, rows_request::Kind},
};
use loop_raft_store::machine::level;
use sha2::{Digest, Sha224, Sha256};

use crate::{
    health::ctl,
    lone_hub::{Answers, LoneHub, Volunteer, eventually},
};

/// Numbers of messages that an older server had. A new hub begins below them. They are more than a busy hub looks through.
const OLD: Range<u32> = 3000..9000;

/// Each hundredth is about tea.
pub fn message(forum_id: u32, id: u32) -> v1::MessageStored {
    v1::MessageStored {
        id,
        forum_id,
        text: format!("Ann: {} {id}", if id.is_multiple_of(100) { "tea" } else { "coffee" }),
        active: true,
        status: MessageStatus::Final.into(),
        shouted_at_s: id.into(),
        ..Default::default()
    }
}

/// Has the messages of these numbers.
pub fn having(all: Range<u32>, can_search: bool) -> Answers {
    Arc::new(move |kind| {
        let Kind::Forum(asked) = kind else { return None };
        let newest = asked.before.map_or(all.end - 1, |before| before.id - 1);
        let sought = Sought::read(&asked.containing).filter(|_| can_search);
        let is_wanted = |row: &v1::MessageStored| sought.as_ref().is_none_or(|sought| sought.is_in(row));
        let limit = asked.limit as usize;
        let ids: Vec<u32> = match asked.after_id {
            Some(after) => (all.start.max(after + 1)..all.end).collect(),
            None => (all.start..=newest).rev().collect(),
        };
        let messages = ids.into_iter().map(|id| message(asked.forum_id, id));
        let messages: Vec<_> = messages.filter(is_wanted).take(limit).collect();
        let title = "<b>Tea</b>\u{1b}\u{202e} room".to_owned();
        let row = v1::ForumStored { id: asked.forum_id, title, ..Default::default() };
        let is_newest = asked.before.is_none() && asked.after_id.is_none();
        let (forum, complete) = (is_newest.then_some(row), messages.len() < limit);
        Some(v1::RowsReply { as_of: u64::MAX, forum, messages, complete, ..Default::default() })
    })
}

async fn lists_title(hub: &LoneHub, title: &str) {
    eventually(|| async {
        let (_, list) = ctl(hub, "forum list").await;
        if list.contains(&format!("\nf178   {title} ")) { Ok(()) } else { Err(list) }
    })
    .await;
}

// Shows fugitive 25.
#[tokio::test(flavor = "multi_thread")]
async fn what_was_said_long_ago_is_found_and_the_first_page_names_the_second() {
    let dir = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(dir.path()).await;
    let volunteer = Volunteer::join_with(&hub, "finding", having(1..2101, true)).await;
    // The first forum's fingerprints make room for the others', so that the hub cannot verify its rows.
    eventually(|| async {
        let (code, told) = ctl(&hub, "bounds set fingerprints=10000").await;
        if code == 0 { Ok(()) } else { Err(told) }
    })
    .await;
    import(&hub, "ajps_test", 3000..3300).await;
    for first in [4000, 8000, 12_000] {
        import(&hub, &format!("ajps_{first}"), first..first + 3300).await;
    }
    drop(volunteer);
    hub.stop().await;

    for can_search in [true, false] {
        // One that was only just started has nothing of the forum in memory.
        let hub = LoneHub::start(dir.path()).await;
        lists_title(&hub, "-").await;
        let _volunteer = Volunteer::join_with(&hub, "finding", having(1..2101, can_search)).await;
        lists_title(&hub, "Tea? room").await;
        let search = "/api/search?passcode=ajps_test&q=TEA";
        let first = eventually(|| async {
            let (status, body) = hub.get(&format!("{search}&ses=abc")).await;
            if body.contains("\"id\":200,") { Ok(body) } else { Err(format!("{status} {body}")) }
        })
        .await;
        assert_eq!(first.matches("\"id\"").count(), 20, "{first}");
        // Somebody else, who has not asked as often.
        let (_, second) = hub.get(&format!("{search}&ses=xyz&page=2")).await;
        assert!(second.starts_with(r#"{"page":2,"res":[{"id":100,"#), "{second}");
        // What hubs do not know may not be all.
        assert!(second.ends_with(r#""more":false,"unsearched":true}"#), "{second}");
        let (hash, size) = (ContentHash(Sha256::digest(&second).into()), second.len());
        let named = format!(r#""more":true,"unsearched":true,"next":[{{"hash":"{hash}","size":{size}}}]}}"#);
        assert!(first.ends_with(&named), "{first}");
        let (_, first) = hub.get(&format!("{search}&ses=xyz&hash=sha224")).await;
        let named = HEXLOWER.encode(&Sha224::digest(&second));
        assert!(first.ends_with(&format!(r#""next":[{{"hash":"{named}","size":{size}}}]}}"#)), "{first}");
        // What a page shows above its list. The first part begins in the hub's memory, and the second one below it.
        for before in [2000, 1500] {
            let part = format!("/search-chat.php?passcode=ajps_test&records=500&before={before}&ses=older");
            let newest = format!(r#""res":[{{"id":"{}","#, before - 1);
            let list = eventually(|| async {
                let (status, list) = hub.get(&part).await;
                if list.contains(&newest) { Ok(list) } else { Err(format!("{status} {list}")) }
            })
            .await;
            assert_eq!(list.matches("\"id\"").count(), 500, "{list}");
            assert!(list.contains(&format!(r#"{{"id":"{}","#, before - 500)), "{list}");
        }
        hub.stop().await;
    }
}

/// Has those of the older server, at most so many in a page, and says that there is none wherever it is to look for something. `pages`
/// counts those that are asked for whole.
fn hiding(page: usize, pages: Arc<AtomicUsize>) -> Answers {
    Arc::new(move |kind| {
        let Kind::Forum(asked) = kind else { return None };
        let end = asked.before.map_or(OLD.end, |before| before.id);
        let all = (OLD.start..end).rev().filter(|_| asked.containing.is_empty());
        let limit = page.min(asked.limit as usize);
        let messages: Vec<_> = all.take(limit).map(|id| message(asked.forum_id, id)).collect();
        let forum =
            asked.before.is_none().then(|| v1::ForumStored { id: asked.forum_id, ..Default::default() });
        let complete = messages.len() < limit;
        pages.fetch_add(usize::from(asked.containing.is_empty()), Ordering::Relaxed);
        Some(v1::RowsReply { as_of: u64::MAX, forum, messages, complete, ..Default::default() })
    })
}

/// A hub with the messages of the older server, and the only peer, which answers so.
async fn with_old_messages(dir: &Path, answers: Answers) -> (LoneHub, Volunteer) {
    with_messages(dir, OLD, answers).await
}

/// The same with messages of these numbers, whose count is a multiple of 300.
pub async fn with_messages(dir: &Path, ids: Range<u32>, answers: Answers) -> (LoneHub, Volunteer) {
    let hub = LoneHub::start(&dir.join("hub")).await;
    let volunteer = Volunteer::join_with(&hub, "hiding", answers).await;
    import(&hub, "ajps_old", ids).await;
    (hub, volunteer)
}

/// Gives a hub that has a peer a forum with such messages.
pub async fn import(hub: &LoneHub, forum: &str, ids: Range<u32>) {
    import_with(hub, forum, ids, message).await;
}

/// The only user whom imported messages may name.
pub const IMPORTED_USER: u32 = 500;
/// The address and the password of that user's account.
pub const IMPORTED_LOGIN: (&str, &str) = ("ann@example.org", "open sesame");

/// The same with the messages that `message` makes of a forum's id and their own.
pub async fn import_with(
    hub: &LoneHub,
    forum: &str,
    ids: Range<u32>,
    message: fn(u32, u32) -> v1::MessageStored,
) {
    eventually(|| async {
        let (_, status) = ctl(hub, "status").await;
        if status.contains(&format!("level {}\n", level::KNOWN)) { Ok(()) } else { Err(status) }
    })
    .await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("moving.loop");
    let mut writer = ImportWriter::new(File::create(&file).unwrap()).unwrap();
    let mut write = |kind| writer.part(&v1::ImportPart { kind: Some(kind) }).unwrap();
    let (message_first, message_last) = (ids.start, ids.end - 1);
    write(import_part::Kind::Head(v1::ImportHead {
        message_first,
        message_last,
        user_first: IMPORTED_USER,
        user_last: IMPORTED_USER,
    }));
    let (email, password) = IMPORTED_LOGIN;
    write(import_part::Kind::Account(v1::ImportAccount {
        user_id: IMPORTED_USER,
        email: email.to_owned(),
        password_hash: loop_atomjump::options::atomjumps_hash(password),
        ..Default::default()
    }));
    let key = ForumKey::of_name(forum.as_bytes()).0.to_vec();
    let row = Some(v1::ForumStored { id: 7, ..Default::default() });
    write(import_part::Kind::Forum(v1::ImportForum { key: key.clone().into(), row }));
    for first in ids.step_by(300) {
        let stored = |id| v1::Fact { kind: Some(fact::Kind::MessageStored(message(7, id))) };
        let rows = (first..first + 300).map(stored).collect();
        write(import_part::Kind::Rows(v1::ImportRows { forum_key: key.clone().into(), rows }));
    }
    writer.end().unwrap();
    eventually(|| async {
        let (code, told) = ctl(hub, &format!("import {}", file.display())).await;
        if code == 0 { Ok(()) } else { Err(format!("{code} {told}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refuted_rows_of_the_only_peer_are_left_out_and_readers_are_told() {
    let dir = tempfile::tempdir().unwrap();
    let honest = having(3000..3600, true);
    // One row is in the hub's window, and one below it.
    let altering: Answers = Arc::new(move |kind| {
        let mut reply = honest(kind)?;
        let altered = reply.messages.iter_mut().filter(|row| [3100, 3500].contains(&row.id));
        altered.for_each(|row| row.text.push_str(" forged"));
        Some(reply)
    });
    let (hub, volunteer) = with_messages(dir.path(), 3000..3600, altering.clone()).await;
    drop(volunteer);
    hub.stop().await;
    let hub = LoneHub::start(&dir.path().join("hub")).await;
    let _volunteer = Volunteer::join_with(&hub, "hiding", altering).await;
    let has_altered = |body: &str| body.contains(r#""id":3100,"#) || body.contains(r#""id":3500,"#);

    let found = eventually(|| async {
        let (status, body) = hub.get("/api/search?passcode=ajps_old&q=tea&ses=abc").await;
        if body.contains("\"id\":3000,") { Ok(body) } else { Err(format!("{status} {body}")) }
    })
    .await;
    assert_eq!(found.matches("\"id\"").count(), 4, "{found}");
    assert!(!has_altered(&found) && found.contains(r#""unsearched":true"#), "{found}");
    let (_, list) = hub.get("/api/v1/messages?forum=ajps_old&limit=500").await;
    assert!(
        list.contains(r#""id":3499,"#) && !has_altered(&list) && list.contains(r#""incomplete":true"#),
        "{list}"
    );
    let (status, download) = hub.get("/download?uniqueFeedbackId=ajps_old&ses=xyz&format=csv").await;
    assert!(status == 503 && download.contains("missing or damaged"), "{status} {download}");

    // No other copy shows that the peer is at fault, so it goes on.
    let (_, evidence) = ctl(&hub, "evidence --json").await;
    let is_told = evidence.contains("has what the hubs know, so that is left out")
        && evidence.contains("\"proven\": false");
    assert!(is_told && !evidence.contains("\"proven\": true"), "{evidence}");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_hubs_know_is_found_although_the_only_peer_hides_it_from_searches() {
    let dir = tempfile::tempdir().unwrap();
    let (hub, _hiding) = with_old_messages(dir.path(), hiding(usize::MAX, Arc::default())).await;
    // The hub has less than a fifth of the messages in memory.
    let found = eventually(|| async {
        let (status, body) = hub.get("/api/search?passcode=ajps_old&q=tea&page=3&ses=abc").await;
        if body.contains("\"id\":3000,") { Ok(body) } else { Err(format!("{status} {body}")) }
    })
    .await;
    assert!(found.ends_with(r#""more":false,"unsearched":false}"#), "{found}");
    let (_, evidence) = ctl(&hub, "evidence --json").await;
    assert!(!evidence.contains("what the hubs know"), "{evidence}");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_sends_one_message_at_a_time_does_not_keep_a_hub_busy_with_a_search() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Arc::<AtomicUsize>::default();
    let (hub, _slow) = with_old_messages(dir.path(), hiding(1, pages.clone())).await;
    // There are thousands more than the hub has in memory, which are left to the peer, and it says that none of them is about tea.
    let (asked, found) = eventually(|| async {
        pages.store(0, Ordering::Relaxed);
        let (status, body) = hub.get("/api/search?passcode=ajps_old&q=tea&page=2&ses=abc").await;
        let asked = pages.load(Ordering::Relaxed);
        if status == 200 && asked > 1 { Ok((asked, body)) } else { Err(format!("{status} {asked} {body}")) }
    })
    .await;
    assert!(asked < 200, "{asked} pages");
    assert!(found.ends_with(r#""more":false,"unsearched":true}"#), "{found}");
    hub.stop().await;
}

/// Returns a peer with these messages, and its count of questions for older ones.
fn counting(ids: Range<u32>) -> (Answers, Arc<AtomicUsize>) {
    let honest = having(ids, true);
    let asked = Arc::<AtomicUsize>::default();
    let counted = asked.clone();
    let answers: Answers = Arc::new(move |kind| {
        let is_for_older = matches!(&kind, Kind::Forum(rows) if rows.before.is_some());
        counted.fetch_add(usize::from(is_for_older), Ordering::Relaxed);
        honest(kind)
    });
    (answers, asked)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_forum_is_fetched_for_its_first_search_only() {
    let dir = tempfile::tempdir().unwrap();
    let (answers, asked) = counting(3000..5100);
    let (hub, _volunteer) = with_messages(dir.path(), 3000..5100, answers).await;
    let search = async |words: &str| {
        let (status, body) = hub.get(&format!("/api/search?passcode=ajps_old&q={words}&ses=abc")).await;
        let is_whole = body.contains(r#""more":false,"unsearched":false"#);
        if is_whole { Ok(body.matches("\"id\"").count()) } else { Err(format!("{status} {body}")) }
    };

    assert_eq!(eventually(|| search("3000")).await, 1);
    let pages = asked.load(Ordering::Relaxed);
    assert!(pages > 0, "the hub has less than half of the messages in its window");
    assert_eq!(search("T%C3%89A+3").await, Ok(11));
    assert_eq!(search("rhubarb").await, Ok(0));
    assert_eq!(asked.load(Ordering::Relaxed), pages);
    hub.stop().await;
}
