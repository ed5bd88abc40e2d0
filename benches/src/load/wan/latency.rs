//! Latency of posts, reads and pushes on an idle system, at the leader and at a follower. It injects no faults.

use std::time::Duration;

use anyhow::{Context, Result};
use tokio::{
    sync::watch,
    task::{JoinHandle, spawn_blocking},
    time::{Instant, timeout},
};

use super::ledger::{Author, Ledger};
use crate::load::{
    Figures, Summary, at_once,
    system::System,
    watchers::{Sights, Watcher, follow},
};

/// A post is faster if its forum's primary peer is connected to the leader, so samples come from several forums.
const FORUMS: usize = 6;
const READ_MESSAGES: u32 = 25;
const PUSH_TIMEOUT: Duration = Duration::from_secs(30);

/// What clients of one hub see.
pub struct Latencies {
    pub post: Summary,
    pub read: Summary,
    /// From sending a post at the other hub until a watcher at this hub has it.
    pub push: Summary,
}

/// An author and a watcher for each forum, all at one hub.
struct HubClients {
    authors: Vec<Author>,
    sights: watch::Receiver<Sights>,
    watching: JoinHandle<Result<()>>,
    post: Figures,
    read: Figures,
    push: Figures,
}

impl HubClients {
    async fn connect(hub: &str, forums: &[String]) -> Result<Self> {
        let authors = Author::arrive(&[hub.to_owned()], forums, forums.len()).await?;
        let watchers = forums.iter().map(|forum| {
            let (hub, forum) = (hub.to_owned(), forum.clone());
            async move { Watcher::begin(&hub, &forum).await }
        });
        let watchers = at_once::run(FORUMS, watchers).await?;
        let (seen, sights) = watch::channel(Sights::new());
        let watching = spawn_blocking(move || follow(watchers, &seen));
        let [post, read, push] = std::array::from_fn(|_| Figures::default());
        Ok(Self { authors, sights, watching, post, read, push })
    }

    /// Posts here, waits for the push at `other`, and then reads here.
    async fn sample(&mut self, forum: usize, other: &mut Self) -> Result<()> {
        let author = &mut self.authors[forum];
        let sent = Instant::now();
        let id = author.post().await.context("a post")?;
        self.post.answered(sent);

        let pushed = timeout(PUSH_TIMEOUT, other.sights.wait_for(|sights| sights.contains_key(&id)));
        let pushed_at = pushed.await.context("a post was not pushed")??[&id][0];
        other.push.took(pushed_at.saturating_duration_since(sent));

        let sent = Instant::now();
        author.visitor.poll(READ_MESSAGES).await.context("a read")?;
        self.read.answered(sent);
        Ok(())
    }

    async fn finish(self, took: Duration, ledger: &mut Ledger) -> Result<Latencies> {
        ledger.record(self.authors);
        drop(self.sights);
        self.watching.await??;
        let [post, read, push] = [self.post, self.read, self.push].map(|figures| figures.summary(took));
        Ok(Latencies { post, read, push })
    }
}

/// Takes samples one at a time. Returns those of the leader, then those of a follower.
pub async fn measure(system: &System, samples: usize, ledger: &mut Ledger) -> Result<[Latencies; 2]> {
    let forums = ledger.open_forums(system, FORUMS).await?;
    let leader = system.leader().await?;
    let follower = system.hubs.iter().find(|hub| hub.id != leader.id).context("no follower")?;
    let mut leader = HubClients::connect(&leader.http, &forums).await?;
    let mut follower = HubClients::connect(&follower.http, &forums).await?;
    let began = Instant::now();
    for sample in 0..samples {
        leader.sample(sample % FORUMS, &mut follower).await?;
        follower.sample(sample % FORUMS, &mut leader).await?;
    }
    let took = began.elapsed();
    Ok([leader.finish(took, ledger).await?, follower.finish(took, ledger).await?])
}
