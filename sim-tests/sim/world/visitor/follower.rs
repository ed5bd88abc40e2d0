//! Somebody writes, edits and deletes through `/api/v1`, and a reader keeps a list by applying events. The reader's streams break, and
//! go on at other hubs.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    time::{sleep, timeout},
};

use super::site_client::{Client, PAUSE};
use crate::{
    invariants::Invariants,
    world::{World, net::HTTP_PORT},
};

const TRUE: &str = "events keep a list true";
const SECRET: &str = "events keep secrets";
const FORUM: &str = "followed";
const LIST: (&str, &str) = ("GET", "messages?forum=followed&limit=500");
/// Fewer than one page has.
const MESSAGES_MAX: usize = 200;

type List = BTreeMap<u64, Value>;

impl World {
    /// Both come. Returns how often the reader has compared its list with a fresh one.
    pub fn add_follower(&mut self) -> Arc<Mutex<u64>> {
        let compared = Arc::<Mutex<u64>>::default();
        self.sim.client("author", write(self.site_client(307), StdRng::seed_from_u64(self.seed)));
        let follower = Follower {
            client: self.site_client(308),
            invariants: self.invariants.clone(),
            list: List::new(),
            cursor: None,
        };
        self.sim.client("follower", follower.run(StdRng::seed_from_u64(self.seed), compared.clone()));
        compared
    }
}

async fn write(mut client: Client, mut rng: StdRng) -> turmoil::Result {
    let (mut ids, mut number) = (Vec::new(), 0);
    while !client.oracle.is_closing() {
        number += 1;
        let (text, id) = (format!("message {number}"), ids.choose(&mut rng).copied().unwrap_or(1_u64));
        let path = format!("messages/{id}?forum={FORUM}");
        match rng.random_range(0..10) {
            0 | 1 => drop(client.call("author", ("DELETE", &path), "").await),
            2 | 3 => {
                drop(client.call("author", ("PATCH", &path), &json!({ "text": text }).to_string()).await)
            }
            4 => {
                drop(client.call("author", ("POST", "typing"), &json!({ "forum": FORUM }).to_string()).await)
            }
            kind if ids.len() < MESSAGES_MAX => {
                // The author's own user is the one that is surely not the reader's.
                let own = if kind == 5 { client.call("author", ("GET", &path), "").await } else { None };
                let to = own.and_then(|own| own["author"]["id"].as_u64()).unwrap_or(0);
                let post =
                    json!({ "forum": FORUM, "text": text, "idempotency_key": text, "to": to }).to_string();
                ids.extend(
                    client
                        .call("author", ("POST", "messages"), &post)
                        .await
                        .and_then(|sent| sent["id"].as_u64()),
                );
            }
            _ => {}
        }
        sleep(Duration::from_millis(rng.random_range(0..600))).await;
    }
    Ok(())
}

struct Follower {
    client: Client,
    invariants: Invariants,
    list: List,
    /// `None`: it must list the messages.
    cursor: Option<String>,
}

impl Follower {
    async fn run(mut self, mut rng: StdRng, compared: Arc<Mutex<u64>>) -> turmoil::Result {
        while !self.client.oracle.is_closing() {
            if self.cursor.is_none() {
                (self.list, self.cursor) = self.fresh().await?;
            }
            // A stream that fails or outlasts its time is given up, and the next one goes on from the cursor.
            let _ = timeout(Duration::from_millis(rng.random_range(100..4000)), self.follow()).await;
            sleep(PAUSE * rng.random_range(1..20)).await;
            *compared.lock() += u64::from(self.compare().await?);
        }
        Ok(())
    }

    async fn fresh(&mut self) -> turmoil::Result<(List, Option<String>)> {
        let page = self.client.call("reader", LIST, "").await.ok_or("the list is refused")?;
        let messages = page["messages"].as_array().into_iter().flatten();
        Ok((
            messages.filter_map(|message| Some((message["id"].as_u64()?, message.clone()))).collect(),
            page["cursor"].as_str().map(str::to_owned),
        ))
    }

    async fn follow(&mut self) -> std::io::Result<()> {
        let (hub, cursor) = (self.client.next_hub(), self.cursor.clone().unwrap_or_default());
        let mut socket = self.client.net.dial(&format!("{hub}:{HTTP_PORT}")).await?;
        // HTTP/1.0 has no chunks.
        let head = format!(
            "GET /api/v1/events?forum={FORUM} HTTP/1.0\r\nHost: {hub}\r\nloop-session: reader\r\nLast-Event-ID: {cursor}\r\n\r\n"
        );
        socket.write_all(head.as_bytes()).await?;
        let mut lines = BufReader::new(socket).lines();
        while let Some(line) = lines.next_line().await?.filter(|_| self.cursor.is_some()) {
            line.strip_prefix("data: ")
                .and_then(|json| serde_json::from_str(json).ok())
                .inspect(|event| self.apply(event));
        }
        Ok(())
    }

    /// Applies what has happened since the cursor, and says whether that was anything.
    async fn poll(&mut self) -> turmoil::Result<bool> {
        let path = format!("events/poll?forum={FORUM}&cursor={}", self.cursor.as_deref().unwrap_or_default());
        let page = self.client.call("reader", ("GET", &path), "").await.ok_or("the poll is refused")?;
        let events: Vec<_> = page["events"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|event| event["type"] != "typing")
            .collect();
        events.iter().for_each(|event| self.apply(event));
        self.cursor = self.cursor.take().and(page["cursor"].as_str().map(str::to_owned));
        Ok(!events.is_empty())
    }

    fn apply(&mut self, event: &Value) {
        if let Some(id) = event["message"]["id"].as_u64() {
            if event["message"]["private"] == true {
                self.invariants.broken(SECRET, format!("the reader is sent {event}"));
            }
            self.list.insert(id, event["message"].clone());
        }
        for id in event["ids"].as_array().into_iter().flatten().filter_map(Value::as_u64) {
            self.list.remove(&id);
        }
        if let Some(cursor) = event["cursor"].as_str() {
            self.cursor = self.cursor.take().filter(|_| event["type"] != "reset").map(|_| cursor.to_owned());
        }
    }

    /// The lists must be equal if no event comes between the polls around the fresh one. Says whether that was so.
    async fn compare(&mut self) -> turmoil::Result<bool> {
        self.poll().await?;
        let (kept, (fresh, _)) = (self.list.clone(), self.fresh().await?);
        if self.poll().await? || self.cursor.is_none() {
            return Ok(false);
        }
        if let Some(id) = kept.keys().chain(fresh.keys()).find(|id| kept.get(id) != fresh.get(id)) {
            self.invariants.broken(
                TRUE,
                format!("the reader has {:?}, and a fresh list has {:?}", kept.get(id), fresh.get(id)),
            );
        }
        Ok(true)
    }
}
