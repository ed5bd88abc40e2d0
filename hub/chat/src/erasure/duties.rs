//! What the leader does for deletions: finishes those that other hubs have begun, enforces retention, corrects dates in the
//! future, counts images, and indexes old forums.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::future::BoxFuture;
use loop_atomjump::traces;
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::PROPOSE_WITHIN,
    raft::HubRaftNode,
};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, ForumKey},
    problems::Action,
    v1::{self, erasure_step::Step},
};
use loop_raft_store::machine::{
    command::ADDED_AUTHORS_MAX,
    sites::{Entry, Key, Value},
};
use tokio::time::Instant;

use super::{expiry::Expiry, image_counts, purge, redating::Redating, users};
use crate::{access::Grant, calls::Calls};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Until then, the hub that has begun a deletion is still at it.
const RESUME_AFTER_S: u64 = 4;
/// One deletion may have to read many large forums from slow volunteers.
const PATIENCE: Duration = Duration::from_secs(6 * 3600);
/// Work that can wait pauses for so many times as long as it has taken, but for at most [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// Old forums that are indexed between two pauses.
const INDEXED_AT_ONCE: usize = 64;

const ERASURE: Duty = Duty {
    name: "erasure",
    about: "finishes erasures and bulk deletions",
    runs_on: RunsOn::Leader,
    every: CHECK_INTERVAL,
    patience: PATIENCE,
    remedy: Action::CheckErasures,
};

const RETENTION: Duty = Duty {
    name: "retention",
    about: "deletes expired messages",
    runs_on: RunsOn::Leader,
    every: CHECK_INTERVAL,
    patience: PATIENCE,
    remedy: Action::CheckErasures,
};

/// Runs for as long as the hub does.
pub(crate) async fn run(calls: &Calls, raft: &HubRaftNode) {
    let erasure = || Box::new(Erasure { calls, progress: BTreeMap::new() }) as Box<dyn Work>;
    let retention = || Box::new(Retention::new(calls)) as Box<dyn Work>;
    tokio::join!(
        duties::run(&ERASURE, &calls.log, raft, &erasure),
        duties::run(&RETENTION, &calls.log, raft, &retention),
    );
}

struct Erasure<'a> {
    calls: &'a Calls,
    /// For each deletion, the forums that it is through with.
    progress: BTreeMap<Key, BTreeSet<ForumKey>>,
}

impl Work for Erasure<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.resume())
    }
}

impl Erasure<'_> {
    async fn resume(&mut self) -> Result<(), Failure> {
        if Bug::PurgeNotResumed.is_on() {
            return Ok(());
        }
        let calls = self.calls;
        let now_s = calls.log.now().seconds();
        let is_due = |entry: &Entry| match entry.value {
            Value::Purge(v1::Purge { at_s, .. }) | Value::Erasure(v1::UserErasure { at_s, .. }) => {
                at_s + RESUME_AFTER_S <= now_s
            }
            _ => false,
        };
        let sites = calls.log.read(|state| state.sites().clone());
        self.progress.retain(|key, _| sites.get(key).is_some_and(|entry| is_due(entry)));
        let due: Vec<_> = sites.purges().filter(|entry| is_due(entry)).cloned().collect();
        drop(sites);

        let mut outcome = Ok(());
        for entry in due {
            let done = self.progress.entry(entry.key).or_default();
            let result = match &entry.value {
                Value::Erasure(job) => users::run(calls, job, done).await,
                _ => purge::run(calls, &entry, done).await,
            };
            if let Err(error) = result {
                outcome = Err(Failure::retry(error));
            }
            calls.log.duties().note_progress(&ERASURE);
        }
        outcome
    }
}

/// Expiry needs correct dates, and an erasure needs the counts of images and the index of authors. So this duty also keeps those.
struct Retention<'a> {
    calls: &'a Calls,
    expiry: Expiry,
    redating: Redating,
    indexed_through: Option<ForumId>,
    pause: Duration,
}

impl Work for Retention<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.maintain())
    }

    fn pause(&self) -> Option<Duration> {
        Some(self.pause)
    }
}

impl<'a> Retention<'a> {
    fn new(calls: &'a Calls) -> Self {
        Self {
            calls,
            expiry: Expiry::default(),
            redating: Redating::default(),
            indexed_through: None,
            pause: CHECK_INTERVAL,
        }
    }

    async fn maintain(&mut self) -> Result<(), Failure> {
        let calls = self.calls;
        let begun = Instant::now();
        self.redating.pass(calls).await;
        let expired = self.expiry.enforce(calls).await;
        if let Err(error) = image_counts::pass(calls).await {
            tracing::debug!(%error, "some images are not counted before the next pass");
        }
        let backlog: Vec<ForumId> = calls
            .log
            .read(|state| state.authors().backlog(self.indexed_through).take(INDEXED_AT_ONCE).collect());
        for forum in &backlog {
            index_authors(calls, *forum).await;
        }
        self.indexed_through = backlog.last().copied();
        self.pause = (begun.elapsed() * PAUSE_FACTOR).clamp(CHECK_INTERVAL, PAUSE_MAX);
        expired
    }
}

/// Reads a forum that is older than the index of authors. `None`: it stays unindexed for now.
async fn index_authors(calls: &Calls, forum: ForumId) -> Option<()> {
    let is_whole = calls.log.read(|state| state.forum(forum).is_some_and(|forum| forum.gap.is_none()));
    (is_whole && !calls.placement.is_deserted(forum)).then_some(())?;
    let (_, subscribers) = calls.windows.head(forum, calls.log.deadline(PROPOSE_WITHIN)).await.ok()?;
    let mut first: BTreeMap<u32, u32> = subscribers.into_iter().map(|user| (user, u32::MAX)).collect();
    let mut walk = calls.walk(Grant::of_hub(forum), 0);
    while let Some(rows) = walk.next().await.ok()? {
        for row in &rows {
            for user in traces::participants(row) {
                first.entry(user).and_modify(|id| *id = row.id.min(*id)).or_insert(row.id);
            }
        }
    }
    let mut authors: Vec<_> = first
        .into_iter()
        .map(|(user_id, first_message_id)| v1::ForumAuthor { user_id, first_message_id })
        .collect();
    loop {
        let add = authors.split_off(authors.len().saturating_sub(ADDED_AUTHORS_MAX));
        let remove = authors.is_empty().then_some(0);
        calls
            .log
            .propose(Step::Authors(v1::ChangeAuthors { forum_id: forum.get(), add, remove }), PROPOSE_WITHIN)
            .await
            .ok()?;
        if authors.is_empty() {
            return Some(());
        }
    }
}
