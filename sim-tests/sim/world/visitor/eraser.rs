//! Somebody who writes and later has all of it erased, and a reader who keeps looking for it by every way and through every hub.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::json;
use tokio::time::sleep;

use super::site_client::{Client, PAUSE, post, read};
use crate::world::World;

const FORUM: &str = "ajps_erasure";
/// The messages that will be erased begin with this.
pub const ERASED: &str = "regretful";
const KEPT: &str = "bystander";
const MESSAGES: u64 = 10;

/// How far the story is. The client and the scenario take turns to advance it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Both write.
    Writing,
    /// They have.
    Written,
    /// One of them may ask for the erasure.
    Regretted,
    /// The hubs have said that it is under way, as they do if they are far apart.
    Pending,
    /// It is done. The other goes on writing.
    Erased,
    /// From now on there is only reading.
    Reading,
}

impl World {
    /// They come.
    pub fn add_eraser(&mut self) -> Arc<Mutex<Stage>> {
        let stage = Arc::new(Mutex::new(Stage::Writing));
        self.sim.client("eraser", run(self.site_client(304), stage.clone()));
        stage
    }
}

async fn run(mut client: Client, stage: Arc<Mutex<Stage>>) -> turmoil::Result {
    for number in 1..=MESSAGES {
        for session in [KEPT, ERASED] {
            client.until_served(&post(FORUM, session, number), "\r\n").await;
        }
    }
    *stage.lock() = Stage::Written;
    while *stage.lock() < Stage::Regretted {
        sleep(PAUSE).await;
    }
    let reply = client.site(ERASED, json!({"action": {"erase_self": {}}})).await;
    let is_pending = reply["pending"].as_bool().expect("the erasure is accepted");
    *stage.lock() = if is_pending { Stage::Pending } else { Stage::Erased };
    while *stage.lock() < Stage::Erased {
        sleep(PAUSE).await;
    }

    let download = format!("GET /download.php?uniqueFeedbackId={FORUM}&format=json");
    for number in (MESSAGES + 1..).take_while(|_| *stage.lock() < Stage::Reading) {
        client.until_served(&post(FORUM, KEPT, number), "\r\n").await;
        sleep(PAUSE).await;
    }
    while !client.oracle.is_closing() {
        for request in [&read(FORUM), &download] {
            if let Some((_, shown)) = client.attempt(request, "\r\n").await {
                client.oracle.shown_after_erasure(request, shown.contains(ERASED));
            }
        }
        sleep(PAUSE).await;
    }
    let shown = client.until_served(&download, "\r\n").await.1;
    client.oracle.shown_after_erasure(&download, shown.contains(ERASED));
    if !(1..=MESSAGES).all(|number| shown.contains(&format!("{KEPT}-{number}\""))) {
        client.oracle.wronged(KEPT, "an erasure has taken somebody else's message".to_owned());
    }
    Ok(())
}
