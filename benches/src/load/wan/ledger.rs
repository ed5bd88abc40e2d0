//! Records every acknowledged post, and checks that its forum has it exactly once. It measures no times.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};

use crate::load::{
    at_once,
    clients::Client,
    gap::{self, Answered},
    system::{System, unique},
    visitor::Visitor,
};

/// Requests in flight while clients arrive and forums are read.
const CONCURRENCY: usize = 128;
/// The most messages that a hub returns for one poll.
const PAGE_MESSAGES: u32 = 500;

/// A visitor that remembers which of its posts were acknowledged.
pub struct Author {
    pub visitor: Visitor,
    forum: String,
    acknowledged: Vec<String>,
}

impl Author {
    /// Connects `count` authors, spread over these hubs and forums.
    pub async fn arrive(hubs: &[String], forums: &[String], count: usize) -> Result<Vec<Self>> {
        let arrivals = (0..count).map(|at| {
            let (hub, forum) = (hubs[at % hubs.len()].clone(), forums[at % forums.len()].clone());
            async move {
                let visitor = Visitor::arrive(&hub, &forum).await.context("a visitor's arrival")?;
                Ok(Self { visitor, forum, acknowledged: Vec::new() })
            }
        });
        at_once::run(CONCURRENCY, arrivals).await
    }

    /// Posts once, and returns the message's id.
    pub async fn post(&mut self) -> Result<u64> {
        let id = self.visitor.post().await?;
        self.acknowledged.push(self.visitor.last_label());
        Ok(id)
    }

    /// Posts, and retries at these hubs until the post is acknowledged.
    pub async fn post_with_retries(&mut self, hubs: &[String], next_hub: &mut usize) -> Result<Answered> {
        let answered = gap::say(&mut self.visitor, hubs, next_hub).await?;
        self.acknowledged.push(self.visitor.last_label());
        Ok(answered)
    }
}

impl Client for Author {
    async fn call(&mut self) -> Result<(), String> {
        self.post().await.map(drop).map_err(|error| format!("{error:#}"))
    }
}

/// The result of comparing the forums with the acknowledged posts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Audit {
    pub acknowledged: usize,
    pub lost: usize,
    pub doubled: usize,
}

impl Audit {
    fn add_forum(&mut self, acknowledged: &[String], stored: &[String]) {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for label in stored {
            *counts.entry(label).or_default() += 1;
        }
        self.acknowledged += acknowledged.len();
        self.lost += acknowledged.iter().filter(|label| !counts.contains_key(label.as_str())).count();
        self.doubled += counts.values().filter(|count| **count > 1).count();
    }
}

/// The labels of all acknowledged posts, by forum.
#[derive(Default)]
pub struct Ledger(BTreeMap<String, Vec<String>>);

impl Ledger {
    /// Takes over what these authors have posted.
    pub fn record(&mut self, authors: impl IntoIterator<Item = Author>) {
        for author in authors {
            self.0.entry(author.forum).or_default().extend(author.acknowledged);
        }
    }

    /// Creates forums with one post each, so that no measured post pays for that.
    pub async fn open_forums(&mut self, system: &System, count: usize) -> Result<Vec<String>> {
        let forums: Vec<String> = (0..count).map(|_| unique("load-wan-")).collect();
        let hubs = [system.leader().await?.http.clone()];
        let posts = Author::arrive(&hubs, &forums, count).await?.into_iter().map(|mut author| {
            let hubs = hubs.clone();
            async move { author.post_with_retries(&hubs, &mut 0).await.map(|_| author) }
        });
        self.record(at_once::run(CONCURRENCY, posts).await?);
        Ok(forums)
    }

    /// Reads every forum from its newest message to its first.
    pub async fn audit(&self, system: &System) -> Result<Audit> {
        let hub = &system.leader().await?.http;
        let reads = self.0.keys().map(|forum| stored_labels(hub.clone(), forum.clone()));
        let stored = at_once::run(CONCURRENCY, reads).await.context("reading the forums back")?;
        let mut audit = Audit::default();
        for (acknowledged, stored) in self.0.values().zip(stored) {
            audit.add_forum(acknowledged, &stored);
        }
        Ok(audit)
    }
}

async fn stored_labels(hub: String, forum: String) -> Result<Vec<String>> {
    let mut reader = Visitor::arrive(&hub, &forum).await?;
    let (mut labels, mut before) = (Vec::new(), None);
    loop {
        let page = reader.labels_before(before, PAGE_MESSAGES).await?;
        let Some(oldest) = page.iter().map(|(id, _)| *id).min() else { return Ok(labels) };
        ensure!(before.is_none_or(|before| oldest < before), "a page repeats newer messages");
        before = Some(oldest);
        labels.extend(page.into_iter().map(|(_, label)| label));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn audit_counts_lost_and_doubled_posts_and_allows_unacknowledged_ones() {
        let labels = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let mut audit = Audit::default();
        audit.add_forum(&labels("a b"), &labels("b a unacknowledged"));
        assert_eq!(audit, Audit { acknowledged: 2, lost: 0, doubled: 0 });
        audit.add_forum(&labels("c d e"), &labels("c c"));
        assert_eq!(audit, Audit { acknowledged: 5, lost: 2, doubled: 1 });
    }
}
