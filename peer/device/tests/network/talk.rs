//! Conversations: nothing is lost or doubled, whoever falls.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use crate::support::{Device, Directory, node, until};

// Shows p2p-academics 24, 35, 36.
#[tokio::test(flavor = "multi_thread")]
async fn what_was_said_to_somebody_away_arrives_once_though_its_author_was_killed() {
    let hub = Directory::start().await;
    let hubs = [&hub];
    let passphrase = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&passphrase, "an old riverbed\n").unwrap();
    let locked = ["--passphrase-file", passphrase.path().to_str().unwrap()];
    // Nobody can dial Bob: he is told everything through the hub.
    let (mut ann, mut bob) = tokio::join!(
        Device::start("Ann", &hubs, &locked),
        Device::start("Bob", &hubs, &["--advertise", "127.0.0.1:1"])
    );
    let chat = ann.does(Method::PUT, &format!("chats/{}", bob.id), Value::Null).await;
    let chat = chat["id"].as_str().unwrap().to_owned();
    ann.says(&chat, "1").await;
    assert_eq!(bob.hears(&chat, 1).await, ["1"]);
    bob.kill();
    ann.says(&chat, "the sand moves").await;
    ann.says(&chat, "3").await;
    assert!(ann.heard(&chat).await.ends_with(&[("the sand moves".into(), false), ("3".into(), false)]));
    ann.kill();
    // Whoever steals her machine now reads nothing of it.
    assert!(ann.shows("SQLite"));
    for secret in ["the sand moves", "Ann@example.org", "rivers", &bob.id] {
        assert!(!ann.shows(secret), "{secret}");
    }
    tokio::join!(ann.begin(), bob.begin());
    assert_eq!(bob.hears(&chat, 3).await, ["1", "the sand moves", "3"]);
    bob.says(&chat, "4").await;
    assert_eq!(ann.hears(&chat, 4).await, ["1", "the sand moves", "3", "4"]);
}

// Shows p2p-academics 25, 27, 30, 33, 34, 35, 37.
#[tokio::test(flavor = "multi_thread")]
async fn a_room_goes_on_when_its_host_is_killed_and_only_its_creator_deletes_it() {
    let hub = Directory::start().await;
    let hubs = [&hub];
    let (mut ann, bob, carol) = tokio::join!(
        Device::start("Ann", &hubs, &[]),
        Device::start("Bob", &hubs, &[]),
        Device::start("Carol", &hubs, &[])
    );
    let room = json!({ "name": "Rivers", "members": [bob.id, carol.id] });
    let room = ann.does(Method::POST, "rooms", room).await["id"].as_str().unwrap().to_owned();
    let made = until("the room", async || bob.room(&room).await).await;
    assert_eq!([&made["creator"], &made["term"]["host"]], [&ann.id; 2]);
    until("the room", async || carol.room(&room).await).await;
    for n in 0..20 {
        if n == 10 {
            ann.kill();
        }
        bob.says(&room, &format!("b{n}")).await;
        carol.says(&room, &format!("c{n}")).await;
    }
    let of = |heard: &[String], author: char| -> Vec<String> {
        heard.iter().filter(|text| text.starts_with(author)).cloned().collect()
    };
    let said = |author: char| (0..20).map(|n| format!("{author}{n}")).collect::<Vec<_>>();
    for device in [&bob, &carol] {
        let heard = device.hears(&room, 40).await;
        assert_eq!((of(&heard, 'b'), of(&heard, 'c'), heard.len()), (said('b'), said('c'), 40));
    }
    let term = |room: Option<Value>| room.map(|mut room| room["term"].take());
    let at_bob = until("a new host", async || {
        let (at_bob, at_carol) = (term(bob.room(&room).await), term(carol.room(&room).await));
        (at_bob == at_carol && at_bob.as_ref()?["host"] != ann.id).then_some(at_bob)
    })
    .await;

    ann.begin().await;
    let heard = ann.hears(&room, 40).await;
    assert_eq!((of(&heard, 'b'), of(&heard, 'c'), heard.len()), (said('b'), said('c'), 40));
    assert_eq!(term(ann.room(&room).await), at_bob, "she is a member now");

    let bob_hosts = at_bob.is_some_and(|term| term["host"] == bob.id);
    let (host, member) = if bob_hosts { (&bob, &carol) } else { (&carol, &bob) };
    for _ in 0..2 {
        member.does(Method::POST, &format!("rooms/{room}/leave"), Value::Null).await;
    }
    let left = json!([member.id]);
    until("the departure", async || host.room(&room).await.filter(|room| room["left"] == left)).await;
    host.says(&room, "among us").await;
    let delete = format!("rooms/{room}");
    assert_eq!(host.asks(Method::DELETE, &delete, Value::Null).await.0, StatusCode::CONFLICT);
    ann.hears(&room, 42).await;
    ann.does(Method::DELETE, &delete, Value::Null).await;
    until("the end", async || host.room(&room).await.filter(|room| room["deleted"] == true)).await;
    assert_eq!(host.heard(&room).await.len(), 43, "what was said stays");
    assert_eq!(member.heard(&room).await.len(), 41, "and nothing was said to whoever had left");
}

#[tokio::test(flavor = "multi_thread")]
async fn members_talk_without_host_or_majority_and_after_a_restore_and_all_get_one_history() {
    let hub = Directory::start().await;
    let hubs = [&hub];
    let (mut ann, mut bob, mut carol) = tokio::join!(
        Device::start("Ann", &hubs, &[]),
        Device::start("Bob", &hubs, &[]),
        Device::start("Carol", &hubs, &[])
    );
    // Two of the five never come.
    let room = json!({ "name": "Lab", "members": [bob.id, carol.id, "ab".repeat(32), "cd".repeat(32)] });
    let room = ann.does(Method::POST, "rooms", room).await["id"].as_str().unwrap().to_owned();
    ann.says(&room, "hello").await;
    tokio::join!(bob.hears(&room, 1), carol.hears(&room, 1));
    ann.kill();
    bob.kill();
    let copy = bob.copy();
    bob.begin().await;
    bob.says(&room, "after the copy").await;
    carol.hears(&room, 2).await;

    bob.kill();
    carol.kill();
    bob.restore(&copy);
    bob.begin().await;
    bob.says(&room, "restored").await;
    assert_eq!(bob.heard(&room).await[1..], [("restored".into(), false)]);
    tokio::join!(ann.begin(), carol.begin());
    for device in [&ann, &bob, &carol] {
        assert_eq!(device.hears(&room, 3).await, ["hello", "after the copy", "restored"], "{}", device.name);
    }
}

// Shows p2p-academics 22, 39, 46.
#[tokio::test(flavor = "multi_thread")]
async fn two_people_share_a_paper_and_talk_on_the_pages_of_their_devices() {
    let hub = Directory::start().await;
    let hubs = [&hub];
    let (ann, bob, mut carol) = tokio::join!(
        Device::start("Ann", &hubs, &[]),
        Device::start("Bob", &hubs, &[]),
        Device::start("Carol", &hubs, &[])
    );
    let mud = carol.uploads("mud.txt", b"Where mud goes.".to_vec()).await;
    bob.finds(&mud, true, 1).await;
    let goes = async {
        // Long enough for Bob to have written down what he saw. The story takes longer, and waits for this.
        tokio::time::sleep(std::time::Duration::from_secs(4)).await;
        carol.kill();
    };
    let pages = [ann.address(), bob.address()];
    let pages = pages.each_ref().map(String::as_str);
    tokio::join!(node("page.mjs", &pages), goes);
}
