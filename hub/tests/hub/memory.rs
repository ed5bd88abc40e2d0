//! What visitors and operators see of a hub that is close to its memory budget.

use std::sync::{
    Arc,
    atomic::{AtomicU32, AtomicU64, Ordering},
};

use futures::future::join_all;
use loop_hub::{
    config::Options,
    environment::{Environment, MemoryUse},
};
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

/// Sends ten new posts to another forum at once, and returns how many were refused for lack of memory.
async fn refused_of_ten(hub: &LoneHub) -> usize {
    static NEXT: AtomicU32 = AtomicU32::new(100);
    let post = |_| async { hub.get(&hello("ajps_crowd", NEXT.fetch_add(1, Ordering::Relaxed))).await };
    let answers = join_all((0..10).map(post)).await;
    answers.iter().filter(|(status, answer)| *status == 503 && answer.contains("short of memory")).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_that_is_short_of_memory_slows_only_new_messages_and_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let heap_mib = Arc::new(AtomicU64::new(1500));
    let measured = heap_mib.clone();
    let meter = move || {
        let heap_bytes = measured.load(Ordering::Relaxed) << 20;
        Some(MemoryUse { heap_bytes, program_bytes: 0, limit_bytes: 2000 << 20 })
    };
    let env = Environment::new(Io::system()).with_memory_meter(Arc::new(meter));
    // All posts come from one IP address, so a rate limit would answer before the memory does.
    let options = Options {
        memory_mib: Some(1000),
        anchor: Some(true),
        session_messages_per_min: Some(0),
        address_messages_per_min: Some(0),
        forum_messages_per_min: Some(0),
        ..Options::default()
    };
    let hub = LoneHub::start_with(options, folder.path(), env).await;
    status_with(&hub, "h1 is short of memory, so each hub takes only 100 writes").await;
    post_eventually(&hub, 1).await;
    assert_eq!(refused_of_ten(&hub).await, 0, "a hub above its budget still serves a usual load");

    heap_mib.store(1950, Ordering::Relaxed);
    let status = status_with(&hub, "it takes only 5 writes").await;
    assert!(status.contains("a higher --memory-mib"), "{status}");
    eventually(|| async {
        if refused_of_ten(&hub).await > 0 { Ok(()) } else { Err("no post was refused".to_owned()) }
    })
    .await;
    status_with(&hub, "writers were told to wait").await;

    assert_eq!(count_messages(&hub).await, 1);
    for _ in 0..3 {
        assert_eq!(hub.get(&hello(FORUM, 1)).await.0, 200, "a retry learns its outcome");
    }
    post_eventually(&hub, 2).await;
    let deletion = format!("/de.php?passcode={FORUM}&ses=session{:020}&mid=2867", 1);
    assert_eq!(hub.get(&deletion).await.0, 200);
    assert_eq!(count_messages(&hub).await, 1);

    heap_mib.store(500, Ordering::Relaxed);
    eventually(|| async {
        let (_, status) = ctl(&hub, "status --json").await;
        if status.contains("short of memory") { Err(status) } else { Ok(()) }
    })
    .await;
    assert_eq!(refused_of_ten(&hub).await, 0);
    hub.stop().await;
}
