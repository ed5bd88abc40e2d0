//! Somebody who writes, changes and deletes private messages, and checks that their recipient reads what was written.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IteratorRandom};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::site_client::{Client, PAUSE};
use crate::{
    invariants::Invariants,
    world::{World, derive, leaks::MARKER},
};

const RULE: &str = "private messages are read as written";
const SHARED_FORUM: &str = "whispered";
const RECIPIENT: &str = "recipient";
/// All whisperers use these names, and change between them. That puts concurrent drafts out of date.
const NAMES: [&str; 2] = ["Ann", "Bob"];
/// With so many actions of each whisperer, a forum's messages still fit into one page.
const ACTIONS_MAX: u32 = 80;
/// How many actions a confined forum gets before its confinement ends.
const CONFINED_ACTIONS: u32 = 8;

impl World {
    /// So many whisperers come to one forum that everybody may read.
    pub fn add_whisperers(&mut self, count: u64) {
        self.private_forums.lock().push(SHARED_FORUM.to_owned());
        for number in 0..count {
            let mut whisperer = self.whisperer(number);
            self.sim.client(whisperer.session.clone(), async move {
                whisperer.meet_recipient().await?;
                whisperer.stay().await
            });
        }
    }

    /// A whisperer comes to a confined site, whose owner soon ends the confinement. The flag is set just before that.
    pub fn add_confined_whisperer(&mut self) -> Arc<Mutex<bool>> {
        let mut whisperer = self.whisperer(9);
        let forums = Arc::clone(&self.private_forums);
        let is_ending = Arc::new(Mutex::new(false));
        let flag = Arc::clone(&is_ending);
        self.sim.client(whisperer.session.clone(), async move {
            let (owner, site) = whisperer.client.open_site().await?;
            let confine = |is_on| json!({"site": site, "action": {"set_confinement": {"confined": is_on}}});
            whisperer.client.site(&owner, confine(true)).await;
            whisperer.forum = format!("{site}/chat");
            forums.lock().push(whisperer.forum.clone());

            whisperer.meet_recipient().await?;
            for _ in 0..CONFINED_ACTIONS {
                whisperer.act().await;
            }

            *is_ending.lock() = true;
            whisperer.client.site(&owner, confine(false)).await;
            whisperer.stay().await
        });
        flag
    }

    fn whisperer(&self, number: u64) -> Whisperer {
        Whisperer {
            client: self.site_client(320 + number),
            other_tab: self.site_client(330 + number),
            invariants: self.invariants.clone(),
            rng: StdRng::seed_from_u64(derive(self.seed, "whisperer", number)),
            session: format!("whisperer{number}"),
            forum: SHARED_FORUM.to_owned(),
            recipient: 0,
            actions: 0,
            written: BTreeMap::new(),
        }
    }
}

struct Whisperer {
    client: Client,
    /// Sends a public post of the same session at the same moment.
    other_tab: Client,
    invariants: Invariants,
    rng: StdRng,
    session: String,
    forum: String,
    /// The recipient's user.
    recipient: u64,
    actions: u32,
    /// The texts that each acknowledged message may have. An edit that was refused may have succeeded in an earlier attempt.
    written: BTreeMap<u64, Vec<String>>,
}

impl Whisperer {
    /// The recipient writes in public, and so gets a user.
    async fn meet_recipient(&mut self) -> turmoil::Result {
        let post = json!({"forum": self.forum, "text": "hello", "idempotency_key": self.session});
        let sent = self.client.call(RECIPIENT, ("POST", "messages"), &post.to_string()).await;
        let path = format!("messages/{}?forum={}", sent.ok_or("the greeting is refused")?["id"], self.forum);
        let message = self.client.call(RECIPIENT, ("GET", &path), "").await.unwrap_or_default();
        self.recipient = message["author"]["id"].as_u64().ok_or("the greeting has no author")?;
        Ok(())
    }

    /// Acts until the run ends. It does not end before the recipient has read all messages.
    async fn stay(mut self) -> turmoil::Result {
        while !self.client.oracle.is_closing() {
            if self.actions < ACTIONS_MAX {
                self.act().await;
            }
            sleep(Duration::from_millis(self.rng.random_range(1..1000))).await;
        }
        while !self.read("messages?limit=500").await {
            sleep(PAUSE).await;
        }
        Ok(())
    }

    async fn act(&mut self) {
        self.actions += 1;
        let Some(id) = self.written.keys().copied().choose(&mut self.rng) else {
            return self.post(json!({"to": self.recipient})).await;
        };
        let path = format!("messages/{id}?forum={}", self.forum);
        match self.rng.random_range(0..10) {
            // A reply is as private as its original.
            0 => self.post(json!({"reply_to": id})).await,
            1 => {
                let typing = json!({"forum": self.forum}).to_string();
                let notice = self.client.call(&self.session, ("POST", "typing"), &typing).await;
                let typing_id = notice.and_then(|notice| notice["typing_id"].as_u64()).unwrap_or(0);
                self.post(json!({"to": self.recipient, "typing_id": typing_id})).await;
            }
            2 => self.edit(id, &path).await,
            3 => {
                let like = format!("messages/{id}/reactions/%F0%9F%91%8D?forum={}", self.forum);
                self.client.call(RECIPIENT, ("PUT", &like), "").await;
            }
            4 => {
                self.written.remove(&id);
                self.client.call(&self.session, ("DELETE", &path), "").await;
            }
            5 => _ = self.read("messages?limit=500").await,
            6 => _ = self.read(&format!("search?q={MARKER}")).await,
            _ => self.post(json!({"to": self.recipient})).await,
        }
    }

    /// Sends a private message with these fields, and at the same moment a public one under the other name.
    async fn post(&mut self, mut post: Value) {
        let key = format!("{}n{}", self.session, self.actions);
        let text = format!("{MARKER} {key}");
        let name = self.rng.random_range(0..NAMES.len());
        post["forum"] = json!(self.forum);
        post["text"] = json!(text);
        post["name"] = json!(NAMES[name]);
        post["idempotency_key"] = json!(key);
        let private = post.to_string();
        let public = json!({"forum": self.forum, "text": key, "name": NAMES[1 - name], "idempotency_key": format!("{key}p")});
        let public = public.to_string();

        let (sent, _) = futures::join!(
            self.client.call(&self.session, ("POST", "messages"), &private),
            self.other_tab.call(&self.session, ("POST", "messages"), &public),
        );
        match sent.and_then(|sent| sent["id"].as_u64()) {
            Some(id) => _ = self.written.insert(id, vec![text]),
            None => self.invariants.broken(RULE, format!("{private} is refused")),
        }
    }

    /// All edits of a message have the same text, because an attempt that was given up may still arrive after the next edit.
    async fn edit(&mut self, id: u64, path: &str) {
        let text = format!("{MARKER} edited {id}");
        let body = json!({"text": text}).to_string();
        let is_acknowledged = self.client.call(&self.session, ("PATCH", path), &body).await.is_some();
        let texts = self.written.entry(id).or_default();
        if is_acknowledged {
            texts.clear();
        }
        texts.push(text);
    }

    /// Has the recipient list or search messages, and checks their texts. Returns whether all that were written are there.
    async fn read(&mut self, route: &str) -> bool {
        let path = format!("{route}&forum={}", self.forum);
        let page = self.client.call(RECIPIENT, ("GET", &path), "").await.unwrap_or_default();
        let mut found = 0;
        for message in page["messages"].as_array().into_iter().flatten() {
            let Some(texts) = message["id"].as_u64().and_then(|id| self.written.get(&id)) else { continue };
            found += 1;
            if message["private"] != true || !texts.iter().any(|text| message["text"] == *text) {
                self.invariants.broken(RULE, format!("{texts:?} is shown as {message}"));
            }
        }
        found == self.written.len()
    }
}
