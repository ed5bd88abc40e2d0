//! A site's owner and a troll behind one client: the troll fills a forum, is banned with all their messages, and keeps trying.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::site_client::{Client, PAUSE, post, read};
use crate::{
    client::{rows, sid, unwrap_jsonp},
    world::World,
};

const NAME: &str = "troll";
/// More than a hub's window, so that the deletion needs a peer.
const MESSAGES: u64 = 300;

/// How far the story is. The scenario sets every second stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// The site is made, and the troll writes.
    Writing,
    /// The forum is full.
    Written,
    /// The owner may strike.
    Seen,
    /// The ban is acknowledged.
    Banned,
}

impl World {
    /// The troll comes.
    pub fn add_troll(&mut self) -> Arc<Mutex<Stage>> {
        let stage = Arc::new(Mutex::new(Stage::Writing));
        self.sim.client(NAME, run(self.site_client(303), stage.clone()));
        stage
    }
}

async fn run(mut client: Client, stage: Arc<Mutex<Stage>>) -> turmoil::Result {
    let (owner, site) = client.open_site().await?;
    let forum = format!("{site}/chat");
    for (number, session) in
        (1..=MESSAGES + 1).zip(std::iter::once("bystander").chain(std::iter::repeat(NAME)))
    {
        client.until_served(&post(&forum, session, number), "\r\n").await;
    }
    let own = client.until_served(&format!("GET /session?ses={NAME}"), "\r\n").await.1;
    let user = serde_json::from_str::<Value>(&own)?["user"].clone();
    *stage.lock() = Stage::Written;
    while *stage.lock() < Stage::Seen {
        sleep(PAUSE).await;
    }
    client.site(&owner, json!({"site": site, "action": {"ban": {"user_id": user, "address": true, "delete_messages": true}}})).await;
    *stage.lock() = Stage::Banned;

    for number in MESSAGES + 2.. {
        let session = if number % 2 == 0 { NAME.to_owned() } else { format!("new{number}") };
        let answer = client.attempt(&post(&forum, &session, number), "\r\n").await;
        if answer.and_then(|(_, body)| sid(&unwrap_jsonp(&body, "c")?)).is_some() {
            client.oracle.wronged(NAME, "a banned visitor has written".to_owned());
        }
        if client.oracle.is_closing() {
            break;
        }
        sleep(PAUSE).await;
    }
    let read = read(&forum);
    let left = rows(&unwrap_jsonp(&client.until_served(&read, "\r\n").await.1, "c").ok_or("no list")?)
        .ok_or("no rows")?
        .len();
    if left != 1 {
        client
            .oracle
            .wronged(NAME, format!("a troll's messages are left, or the bystander's is gone: {left} in all"));
    }
    Ok(())
}
