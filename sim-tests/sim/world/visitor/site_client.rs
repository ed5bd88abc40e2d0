//! A client for stories with several people in one script. Each request goes to the next hub.

use std::time::Duration;

use serde_json::Value;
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
    net: Net,
    hubs: Roster,
    turn: usize,
}

impl World {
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
        let body = request.to_string();
        let rest = format!("loop-session: {session}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        serde_json::from_str(&self.until_served("POST /site", &rest).await.1).unwrap_or_default()
    }

    /// Through the next hub. The head and body of an answer with status 200.
    pub async fn attempt(&mut self, request: &str, rest: &str) -> Option<(String, String)> {
        let hubs = self.hubs.names();
        self.turn += 1;
        let (status, head, body) =
            timeout(PATIENCE, exchange(&self.net, &hubs[self.turn % hubs.len()], request, rest))
                .await
                .ok()?
                .ok()?;
        (status == 200).then_some((head, body))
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
