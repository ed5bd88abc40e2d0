//! A site's owner and a troll behind one client: the troll fills a forum, is banned with all their messages, and keeps trying.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::exchange;
use crate::{
    client::{Commit, poll, query, rows, shout, sid, unwrap_jsonp},
    world::{World, hosts::Roster, net::Net, oracle::Oracle},
};

const NAME: &str = "troll";
/// More than a hub's window, so that the deletion needs a peer.
const MESSAGES: u64 = 300;
const PATIENCE: Duration = Duration::from_secs(12);
const PAUSE: Duration = Duration::from_millis(100);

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

struct Client {
    net: Net,
    hubs: Roster,
    oracle: Oracle,
    stage: Arc<Mutex<Stage>>,
    turn: usize,
}

impl World {
    /// The troll comes.
    pub fn add_troll(&mut self) -> Arc<Mutex<Stage>> {
        let (net, stage) = (Net::new(303, self.trace.clone()), Arc::new(Mutex::new(Stage::Writing)));
        let client = Client {
            net,
            hubs: self.roster.clone(),
            oracle: self.oracle.clone(),
            stage: stage.clone(),
            turn: 0,
        };
        self.sim.client(NAME, client.run());
        stage
    }
}

impl Client {
    async fn run(mut self) -> turmoil::Result {
        let log_in = "GET /confirm.php?ses=owner&email-opt=ann@example.org&pd=correct-horse";
        let head = self.until_served(log_in, "\r\n").await.0;
        let owner = head
            .lines()
            .find_map(|line| line.strip_prefix("loop-session: "))
            .ok_or("no new session")?
            .to_owned();
        let made = self.site(&owner, json!({"action": {"create": {"name": "Tea"}}})).await;
        let site = made["sites"][0]["id"].as_str().ok_or("no site")?.to_owned();
        self.site(
            &owner,
            json!({"site": site, "action": {"configure": {"name": "Tea", "allow_floods": true}}}),
        )
        .await;
        let forum = format!("{site}/chat");
        for (number, session) in
            (1..=MESSAGES + 1).zip(std::iter::once("bystander").chain(std::iter::repeat(NAME)))
        {
            self.until_served(&post(&forum, session, number), "\r\n").await;
        }
        let own = self.until_served(&format!("GET /session?ses={NAME}"), "\r\n").await.1;
        let user = serde_json::from_str::<Value>(&own)?["user"].clone();
        *self.stage.lock() = Stage::Written;
        while *self.stage.lock() < Stage::Seen {
            sleep(PAUSE).await;
        }
        self.site(&owner, json!({"site": site, "action": {"ban": {"user_id": user, "address": true, "delete_messages": true}}})).await;
        *self.stage.lock() = Stage::Banned;

        for number in MESSAGES + 2.. {
            let session = if number % 2 == 0 { NAME.to_owned() } else { format!("new{number}") };
            let answer = self.attempt(&post(&forum, &session, number), "\r\n").await;
            if answer.and_then(|(_, body)| sid(&unwrap_jsonp(&body, "c")?)).is_some() {
                self.oracle.wronged(NAME, "a banned visitor has written".to_owned());
            }
            if self.oracle.is_closing() {
                break;
            }
            sleep(PAUSE).await;
        }
        let read = format!("GET /search-chat.php?callback=c&{}", query(&poll(&forum, "reader", 500)));
        let left = rows(&unwrap_jsonp(&self.until_served(&read, "\r\n").await.1, "c").ok_or("no list")?)
            .ok_or("no rows")?
            .len();
        if left != 1 {
            self.oracle.wronged(
                NAME,
                format!("a troll's messages are left, or the bystander's is gone: {left} in all"),
            );
        }
        Ok(())
    }

    async fn site(&mut self, session: &str, request: Value) -> Value {
        let body = request.to_string();
        let rest = format!("loop-session: {session}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        serde_json::from_str(&self.until_served("POST /site", &rest).await.1).unwrap_or_default()
    }

    /// Through the next hub. The head and body of an answer with status 200.
    async fn attempt(&mut self, request: &str, rest: &str) -> Option<(String, String)> {
        let hubs = self.hubs.names();
        self.turn += 1;
        let (status, head, body) =
            timeout(PATIENCE, exchange(&self.net, &hubs[self.turn % hubs.len()], request, rest))
                .await
                .ok()?
                .ok()?;
        (status == 200).then_some((head, body))
    }

    async fn until_served(&mut self, request: &str, rest: &str) -> (String, String) {
        loop {
            match self.attempt(request, rest).await {
                Some(answer) => return answer,
                None => sleep(PAUSE).await,
            }
        }
    }
}

fn post(forum: &str, session: &str, number: u64) -> String {
    format!(
        "GET /index.php?callback=c&{}",
        query(&shout(forum, session, &Commit::new(number, &format!("n{number}")), "off"))
    )
}
