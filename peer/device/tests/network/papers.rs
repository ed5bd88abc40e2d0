//! Papers: found, copied, served on, and noticed when they are gone.

use reqwest::Method;
use serde_json::{Value, json};

use crate::support::{Device, Directory, until};

/// Several pieces of it travel.
pub fn talk() -> Vec<u8> {
    (0..700_000_u32).map(|n| n.wrapping_mul(n).to_be_bytes()[2]).collect()
}

// Shows p2p-academics 17, 18, 19, 21, 44, 48.
#[tokio::test(flavor = "multi_thread")]
async fn a_paper_outlives_its_contributor_and_a_hub_and_a_holder_who_lost_it_is_struck_off() {
    let (first, second) = (Directory::start().await, Directory::start().await);
    let hubs = [&first, &second];
    // Nobody can dial Bob: what he asks and answers goes through a hub.
    let (mut ann, bob) = tokio::join!(
        Device::start("Ann", &hubs, &[]),
        Device::start("Bob", &hubs, &["--advertise", "127.0.0.1:1"])
    );
    let hash = ann.uploads("rivers.mp4", talk()).await;
    let summary = "Where sand goes.";
    let described =
        json!({ "title": "On rivers", "author": "Ann Lee", "keywords": "water", "abstract": summary });
    ann.does(Method::PUT, &format!("papers/{hash}"), described).await;
    let found = until("the title", async || {
        let found = bob.finds(&hash, true, 1).await;
        (found["paper"]["title"] == "On rivers").then_some(found)
    })
    .await;
    assert_eq!(found["paper"]["abstract"], summary);
    assert!(bob.fetches(&hash).await == talk());

    first.fall();
    ann.stop();
    until("her departure", async || (bob.sees().await == 0).then_some(())).await;
    let carol = Device::start("Carol", &hubs, &[]).await;
    let found = carol.finds(&hash, true, 1).await;
    assert_eq!((&found["paper"]["title"], &found["holders"][0]), (&json!("On rivers"), &json!(bob.id)));
    assert!(carol.fetches(&hash).await == talk());

    bob.loses_its_papers();
    let dave = Device::start("Dave", &hubs, &[]).await;
    dave.finds(&hash, true, 2).await;
    assert!(dave.fetches(&hash).await == talk());
    let left = dave.finds(&hash, true, 1).await;
    assert_eq!(left["holders"][0], json!(carol.id));
    assert!(bob.file(&hash).await.is_none());
}

// Shows p2p-academics 02, 13, 14, 15, 22, 23, 42, 45, 46, 47, 48.
#[tokio::test(flavor = "multi_thread")]
async fn a_paper_is_greyed_while_who_has_it_is_away_and_gone_when_they_delete_it() {
    let mut hub = Directory::start().await;
    let hubs = [&hub];
    let (mut ann, bob) = tokio::join!(Device::start("Ann", &hubs, &[]), Device::start("Bob", &hubs, &[]));
    let hash = ann.uploads("a.pdf", include_bytes!("flow.pdf").to_vec()).await;
    let long = ann.uploads("a.mp4", talk()).await;
    bob.finds(&hash, true, 1).await;
    bob.finds(&long, true, 1).await;
    assert_eq!(bob.looks_for("").await.len(), 2);
    let told = ann.tells_an_original_client(&hub).await;
    let mut both = [&hash, &long];
    both.sort_unstable();
    assert_eq!((&told["found"], &told["overWebSocket"]), (&json!(both), &json!(both)));
    ann.does(Method::DELETE, &format!("papers/{long}"), Value::Null).await;
    assert_eq!(told["missing"], json!({ "status": "fail", "fileBuffer": null }));
    let profile = json!({ "name": "Ann", "email": "Ann@example.org", "knowledgeDomains": ["rivers"] });
    assert_eq!(told["told"], json!({ "status": "ok", "profile": profile }));
    // Bob writes down what he sees once a second, and that shows only when Ann is gone. If he was held up, she comes again.
    for attempt in 1.. {
        tokio::time::sleep(std::time::Duration::from_millis(1500) * attempt).await;
        ann.kill();
        let is_remembered = until("her absence", async || {
            let listed = bob.looks_for("").await;
            let paper = listed.iter().find(|listed| listed["paper"]["hash"] == hash.as_str());
            paper.is_none_or(|paper| paper["available"] == false).then_some(paper.is_some())
        });
        if is_remembered.await {
            break;
        }
        assert!(attempt < 5, "Bob does not remember her paper");
        ann.begin().await;
        bob.finds(&hash, true, 1).await;
    }
    let away = bob.finds(&hash, false, 0).await;
    let described = ["title", "author", "keywords"].map(|what| &away["paper"][what]);
    assert_eq!(described, ["Flow", "Ann Lee", "water"]);
    let (status, _) = bob.asks(Method::GET, &format!("people/{}", ann.id), Value::Null).await;
    assert_eq!(status.as_u16(), 502);
    ann.begin().await;
    bob.finds(&hash, true, 1).await;
    let contact = bob.does(Method::GET, &format!("people/{}", ann.id), Value::Null).await;
    assert_eq!(contact["email"], "Ann@example.org");
    for (query, count) in [("flow+ann", 1), ("water", 1), ("flow+carol", 0)] {
        assert_eq!(bob.looks_for(query).await.len(), count, "{query}");
    }
    // What she adds while no hub is there waits on her disk, and is listed once.
    hub.fall();
    let added = ann.uploads("mud.txt", b"Where mud goes.".to_vec()).await;
    ann.kill();
    hub.rise().await;
    ann.begin().await;
    bob.finds(&added, true, 1).await;
    bob.finds(&hash, true, 1).await;
    for paper in [&hash, &added] {
        ann.does(Method::DELETE, &format!("papers/{paper}"), Value::Null).await;
    }
    until("their end", async || bob.looks_for("").await.is_empty().then_some(())).await;
}
