//! A site whose messages and bans last for an hour, which is longer than any run. Its owner keeps writing and counting, and a banned
//! visitor keeps trying.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::site_client::{Client, post, read};
use crate::{
    client::{sid, unwrap_jsonp},
    invariants::Invariants,
    world::World,
};

const EARLY: &str = "nothing expires early";
const HOUR_S: u32 = 3600;
const PAUSE: Duration = Duration::from_millis(500);

/// What the scenario and the site's owner tell one another.
#[derive(Default)]
pub struct Keeper {
    /// The owner writes no more.
    pub is_paused: bool,
    /// The hour is over by a confirmed time.
    pub may_expire: bool,
    /// The ids and dates of the messages that were shown last, the newest first.
    pub shown: Vec<(u64, u64)>,
    /// The banned visitor has written.
    pub is_unbanned: bool,
}

impl World {
    /// The owner comes.
    pub fn add_keeper(&mut self) -> Arc<Mutex<Keeper>> {
        let keeper = Arc::<Mutex<Keeper>>::default();
        self.sim.client("keeper", run(self.site_client(305), self.invariants.clone(), keeper.clone()));
        keeper
    }
}

async fn run(mut client: Client, invariants: Invariants, keeper: Arc<Mutex<Keeper>>) -> turmoil::Result {
    let (owner, site) = client.open_site().await?;
    let forum = format!("{site}/chat");
    client.until_served(&post(&forum, "banned", 0), "\r\n").await;
    let user = serde_json::from_str::<Value>(
        &client.until_served("GET /session?ses=banned", "\r\n").await.1,
    )?["user"]
        .clone();
    for action in
        [json!({"set_retention": {"seconds": HOUR_S}}), json!({"ban": {"user_id": user, "seconds": HOUR_S}})]
    {
        client.site(&owner, json!({"site": site, "action": action})).await;
    }

    let (mut written, mut tries) = (1, 0);
    while !client.oracle.is_closing() {
        if !keeper.lock().is_paused {
            client.until_served(&post(&forum, "writer", written), "\r\n").await;
            written += 1;
        }
        tries += 1;
        let answer = client.attempt(&post(&forum, "banned", tries), "\r\n").await;
        let is_unbanned = answer.and_then(|(_, body)| sid(&unwrap_jsonp(&body, "c")?)).is_some();
        let list = client.until_served(&format!("{}&dated=1", read(&forum)), "\r\n").await.1;
        let list = unwrap_jsonp(&list, "c").ok_or("no list")?;
        let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
        let shown = list["res"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|row| number(&row["id"]).zip(number(&row["at"])));
        let shown = shown.collect::<Option<Vec<_>>>().ok_or("no ids or no dates")?;
        {
            let mut keeper = keeper.lock();
            if !keeper.may_expire && (is_unbanned || (shown.len() as u64) < written) {
                invariants.broken(
                    EARLY,
                    format!(
                        "{} of {written} messages are left; the ban has ended: {is_unbanned}",
                        shown.len()
                    ),
                );
            }
            (keeper.shown, keeper.is_unbanned) = (shown, keeper.is_unbanned || is_unbanned);
        }
        sleep(PAUSE).await;
    }
    Ok(())
}
