//! What visitors and operators see of a hub that is close to its memory budget.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use loop_hub::{config::Options, environment::Environment};
use loop_net::io::Io;

use crate::{
    health::ctl,
    lone_hub::{LoneHub, eventually, hello},
};

const FORUM: &str = "ajps_memory";

/// Waits until `hubctl status` has these words, and returns all that it says.
async fn status_with(hub: &LoneHub, words: &str) -> String {
    eventually(|| async {
        let (_, status) = ctl(hub, "status --json").await;
        if status.contains(words) { Ok(status) } else { Err(status) }
    })
    .await
}

async fn post_eventually(hub: &LoneHub, number: u32) {
    eventually(|| async {
        let (status, answer) = hub.get(&hello(FORUM, number)).await;
        if status == 200 { Ok(()) } else { Err(answer) }
    })
    .await;
}

async fn count_messages(hub: &LoneHub) -> usize {
    let (status, list) = hub.get(&format!("/search-chat.php?passcode={FORUM}")).await;
    assert_eq!(status, 200, "{list}");
    list.matches("hello").count()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_at_its_budget_refuses_only_new_messages_and_says_so_until_it_has_memory() {
    let folder = tempfile::tempdir().unwrap();
    let resident_mib = Arc::new(AtomicU64::new(820));
    let measured = resident_mib.clone();
    let env = Environment::new(Io::system())
        .with_resident_bytes(Arc::new(move || Some(measured.load(Ordering::Relaxed) << 20)));
    let options = Options { memory_mib: Some(1000), anchor: Some(true), ..Options::default() };
    let hub = LoneHub::start_with(options, folder.path(), env).await;
    status_with(&hub, "h1 is short of memory, so it caches fewer messages").await;
    post_eventually(&hub, 1).await;

    resident_mib.store(960, Ordering::Relaxed);
    let status = status_with(&hub, "it takes no new messages").await;
    assert!(status.contains("a higher --memory-mib"), "{status}");
    let (code, answer) = hub.get(&hello(FORUM, 2)).await;
    assert!(code == 503 && answer.contains("short of memory"), "{code} {answer}");
    status_with(&hub, "writers were told to wait once").await;

    assert_eq!(hub.get(&hello(FORUM, 1)).await.0, 200, "a retry learns its outcome");
    assert_eq!(count_messages(&hub).await, 1);
    let deletion = format!("/de.php?passcode={FORUM}&ses=session{:020}&mid=2867", 1);
    assert_eq!(hub.get(&deletion).await.0, 200);
    assert_eq!(count_messages(&hub).await, 0);

    resident_mib.store(500, Ordering::Relaxed);
    post_eventually(&hub, 2).await;
    assert!(!ctl(&hub, "status --json").await.1.contains("short of memory"));
    hub.stop().await;
}
