//! A client for stories with several people in one script. Each request goes to the next hub.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::exchange;
use crate::{
    client::{Commit, poll, query, shout},
    world::{World, hosts::Roster, net::Net, oracle::Oracle},
};

const PATIENCE: Duration = Duration::from_secs(12);
pub(super) const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Client {
    pub oracle: Oracle,
    pub net: Net,
    hubs: Roster,
    turn: usize,
}

impl World {
    /// Somebody writes so many messages into a forum that no other visitor knows, and leaves.
    pub fn add_writer(&mut self, messages: u64) {
        let mut client = self.site_client(306);
        self.sim.client("writer", async move {
            for number in 0..messages {
                client.until_served(&post("ajps_quiet", "writer", number), "\r\n").await;
            }
            Ok(())
        });
    }

    pub(super) fn site_client(&self, seed: u64) -> Client {
        Client {
            oracle: self.oracle.clone(),
            net: Net::new(seed, self.trace.clone()),
            hubs: self.roster.clone(),
            turn: 0,
        }
    }
}

impl Client {
    pub async fn site(&mut self, session: &str, request: Value) -> Value {
        let rest = with_body(session, &request.to_string());
        serde_json::from_str(&self.until_served("POST /site", &rest).await.1).unwrap_or_default()
    }

    /// Logs in, and makes a site that takes floods. Returns the owner's session and the site's id.
    pub async fn open_site(&mut self) -> turmoil::Result<(String, String)> {
        let log_in = "GET /confirm.php?ses=owner&email-opt=ann@example.org&pd=correct-horse";
        let head = self.until_served(log_in, "\r\n").await.0;
        let owner =
            head.lines().find_map(|line| line.strip_prefix("loop-session: ")).ok_or("no new session")?;
        let made = self.site(owner, json!({"action": {"create": {"name": "Tea"}}})).await;
        let site = made["sites"][0]["id"].as_str().ok_or("no site")?;
        self.site(
            owner,
            json!({"site": site, "action": {"configure": {"name": "Tea", "allow_floods": true}}}),
        )
        .await;
        Ok((owner.to_owned(), site.to_owned()))
    }

    pub fn next_hub(&mut self) -> String {
        let hubs = self.hubs.names();
        self.turn += 1;
        hubs[self.turn % hubs.len()].clone()
    }

    /// Through the next hub. The head and body of an answer with status 200.
    pub async fn attempt(&mut self, request: &str, rest: &str) -> Option<(String, String)> {
        let hub = self.next_hub();
        let (status, head, body) =
            timeout(PATIENCE, exchange(&self.net, &hub, request, rest)).await.ok()?.ok()?;
        (status == 200).then_some((head, body))
    }

    /// Calls `/api/v1` until a hub gives a final answer. `None`: that is a refusal.
    pub async fn call(&mut self, session: &str, (method, path): (&str, &str), body: &str) -> Option<Value> {
        let request = format!("{method} /api/v1/{path}");
        let rest = with_body(session, body);
        loop {
            let hub = self.next_hub();
            match timeout(PATIENCE, exchange(&self.net, &hub, &request, &rest)).await {
                Ok(Ok((200..300, _, body))) => return serde_json::from_str(&body).ok(),
                Ok(Ok((400..429, ..))) => return None,
                _ => sleep(PAUSE).await,
            }
        }
    }

    pub async fn until_served(&mut self, request: &str, rest: &str) -> (String, String) {
        loop {
            match self.attempt(request, rest).await {
                Some(answer) => return answer,
                None => sleep(PAUSE).await,
            }
        }
    }
}

/// Returns the end of a request's head, and its body.
pub(super) fn with_body(session: &str, body: &str) -> String {
    format!("loop-session: {session}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

/// The message says who has written it: its session's name, and the number.
pub(super) fn post(forum: &str, session: &str, number: u64) -> String {
    format!(
        "GET /index.php?callback=c&{}",
        query(&shout(forum, session, &Commit::new(number, &format!("{session}-{number}")), "off"))
    )
}

pub(super) fn read(forum: &str) -> String {
    format!("GET /search-chat.php?callback=c&{}", query(&poll(forum, "reader", 500)))
}
