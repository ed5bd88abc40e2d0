//! Decides when which forum is rewritten or gets its list of subscribers, and notes in the log which forums and which volunteers are done.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::future::BoxFuture;
use loop_hub_consensus::duties::{self, Duty, RunsOn, Work};
use loop_proto::{
    backoff::Backoff,
    ids::{ForumId, PeerId},
    problems::Action,
    v1::{self, extension::Command},
};
use loop_raft_store::machine::{
    Forum, HubState,
    command::REWRITTEN_MAX,
    redaction::{self, REDACTIONS_MAX},
};
use tokio::time::{Instant, sleep};

use super::{
    context::{PassContext, Unfinished},
    forum, subscribers, users,
};
use crate::{agreement::fresh, health::WALK_PAUSE_FACTOR};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Each attempt has peers send whole copies, so the wait doubles after each failure.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(3600));
/// A forum that has just been confined usually leaves the volunteers within this time, and then need not be encrypted.
const MOVES_WITHIN: Duration = Duration::from_secs(60);
/// Releasing forums takes a walk through the whole log, so those of this long are released together.
const RELEASE_EVERY: Duration = Duration::from_secs(10);

/// One large forum from a slow volunteer can take hours.
const PATIENCE: Duration = Duration::from_secs(6 * 3600);

/// A failed attempt.
struct Failure {
    why: String,
    at: Instant,
    wait: Duration,
    /// The peers that were connected. If another one comes, the wait is cut short.
    sources: Vec<PeerId>,
}

/// What a leader remembers between two rounds. Each map has at most one entry for each forum.
#[derive(Default)]
struct Pass {
    /// `None` stands for the table of users.
    failures: BTreeMap<Option<ForumId>, Failure>,
    confined_since: BTreeMap<ForumId, Instant>,
}

const ENCRYPTION: Duty = Duty {
    name: "encryption",
    about: "encrypts older private messages",
    runs_on: RunsOn::Leader,
    every: CHECK_INTERVAL,
    patience: PATIENCE,
    remedy: Action::CheckPeers,
};

const SUBSCRIBERS: Duty = Duty {
    name: "subscribers",
    about: "reads the subscribers of older forums",
    runs_on: RunsOn::Leader,
    every: CHECK_INTERVAL,
    patience: PATIENCE,
    remedy: Action::CheckPeers,
};

/// Runs for as long as the hub does.
pub(crate) async fn run(cx: PassContext) {
    let encryption = || Box::new(Encryption(&cx, Pass::default())) as Box<dyn Work>;
    let subscribers = || Box::new(Subscribers(&cx, Pass::default())) as Box<dyn Work>;
    // These are two duties, so that a slow copy which is read for its subscribers holds up no encryption and no scrub.
    tokio::join!(
        duties::run(&ENCRYPTION, &cx.log, &cx.raft, &encryption),
        duties::run(&SUBSCRIBERS, &cx.log, &cx.raft, &subscribers),
    );
}

struct Encryption<'a>(&'a PassContext, Pass);

impl Work for Encryption<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), duties::Failure>> {
        let Self(cx, pass) = self;
        Box::pin(async {
            if cx.health.forums_to_encrypt() > 0 || cx.log.read(HubState::has_old_plaintext) {
                pass.round(cx).await.map_err(duties::Failure::retry)?;
            } else {
                *pass = Pass::default();
            }
            pass.outcome()
        })
    }
}

struct Subscribers<'a>(&'a PassContext, Pass);

impl Work for Subscribers<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), duties::Failure>> {
        let Self(cx, pass) = self;
        Box::pin(async {
            if cx.health.forums_without_subscriber_list() > 0 {
                pass.adopt_lists(cx).await.map_err(duties::Failure::retry)?;
            } else {
                *pass = Pass::default();
            }
            pass.outcome()
        })
    }
}

/// Returns the forums that are wanted, and how long the search took.
async fn find_forums(
    cx: &PassContext,
    is_wanted: fn(&HubState, &Forum) -> bool,
) -> Result<(BTreeSet<ForumId>, Duration), Unfinished> {
    let state = cx.log.read(HubState::holders_only);
    let find = move || {
        let begun = Instant::now();
        let found = state.forums().filter(|forum| is_wanted(&state, forum));
        let found: BTreeSet<ForumId> = found.map(|forum| forum.id).collect();
        (found, begun.elapsed())
    };
    Ok(cx.work.run(find).await?)
}

impl Pass {
    async fn round(&mut self, cx: &PassContext) -> Result<(), Unfinished> {
        fresh(&cx.log).await?;
        if cx.log.read(|state| state.old_plaintext().has_old_users) {
            let sources = cx.connected(cx.log.read(users::holders));
            if self.is_due(None, &sources)
                && let Err(why) = users::rewrite(cx, &sources).await
            {
                tracing::info!(%why, "the table of users keeps imported IP addresses for now");
                self.note_failure(None, sources, &why);
            }
        }

        let (left, busy) = find_forums(cx, HubState::needs_encryption).await?;
        let has_old_users = cx.log.read(|state| state.old_plaintext().has_old_users);
        self.failures.retain(|id, _| id.map_or(has_old_users, |id| left.contains(&id)));
        self.confined_since.retain(|id, _| left.contains(id));

        if left.is_empty() {
            note_scrubbed(cx).await?;
        } else {
            self.rewrite_all(cx, &left).await?;
        }
        sleep(busy * WALK_PAUSE_FACTOR).await;
        Ok(())
    }

    async fn rewrite_all(&mut self, cx: &PassContext, forums: &BTreeSet<ForumId>) -> Result<(), Unfinished> {
        let mut slow = BTreeSet::new();
        let mut rewritten = Vec::new();
        let mut released_at = Instant::now();
        for &id in forums {
            if !cx.raft.is_leader() {
                return Ok(());
            }
            tokio::task::coop::consume_budget().await;
            if self.may_still_move(cx, id) {
                continue;
            }
            let Some(sources) = self.sources_if_due(cx, id) else { continue };
            match forum::rewrite(cx, id, &sources, &mut slow).await {
                Ok(done) => rewritten.push(done),
                Err(why) => {
                    tracing::info!(forum = %id, %why, "a forum keeps unencrypted messages for now");
                    self.note_failure(Some(id), sources, &why);
                }
            }
            cx.log.duties().note_progress(&ENCRYPTION);
            if released_at.elapsed() >= RELEASE_EVERY {
                release(cx, std::mem::take(&mut rewritten)).await?;
                released_at = Instant::now();
            }
        }
        release(cx, rewritten).await
    }

    /// Gives older forums their lists of subscribers. It leaves out those that need encryption, because that tries the same.
    async fn adopt_lists(&mut self, cx: &PassContext) -> Result<(), Unfinished> {
        let is_left = |state: &HubState, forum: &Forum| {
            state.needs_subscriber_list(forum) && !state.needs_encryption(forum)
        };
        let (left, busy) = find_forums(cx, is_left).await?;
        self.failures.retain(|id, _| id.is_some_and(|id| left.contains(&id)));

        let mut slow = BTreeSet::new();
        for id in left {
            if !cx.raft.is_leader() {
                return Ok(());
            }
            tokio::task::coop::consume_budget().await;
            let Some(sources) = self.sources_if_due(cx, id) else { continue };
            if let Err(why) = subscribers::read_and_adopt(cx, id, &sources, &mut slow).await {
                tracing::info!(forum = %id, %why, "a forum stays without a list of subscribers for now");
                self.note_failure(Some(id), sources, &why);
            } else {
                tracing::info!(forum = %id, "an older forum has got its list of subscribers");
                self.failures.remove(&Some(id));
            }
            cx.log.duties().note_progress(&SUBSCRIBERS);
        }
        sleep(busy * WALK_PAUSE_FACTOR).await;
        Ok(())
    }

    /// Returns whether a confined forum still gets time to leave the volunteers.
    fn may_still_move(&mut self, cx: &PassContext, id: ForumId) -> bool {
        let is_confined = cx.read(id, HubState::is_confined).unwrap_or(false);
        is_confined && self.confined_since.entry(id).or_insert_with(Instant::now).elapsed() < MOVES_WITHIN
    }

    /// Returns a forum's connected copies, if it is to be tried now.
    fn sources_if_due(&self, cx: &PassContext, id: ForumId) -> Option<Vec<PeerId>> {
        let sources = cx.connected(cx.read(id, |_, forum| forum.serving().collect()).ok()?);
        self.is_due(Some(id), &sources).then_some(sources)
    }

    fn is_due(&self, id: Option<ForumId>, sources: &[PeerId]) -> bool {
        let may_succeed = |last: &Failure| {
            last.at.elapsed() >= last.wait || sources.iter().any(|peer| !last.sources.contains(peer))
        };
        !sources.is_empty() && self.failures.get(&id).is_none_or(may_succeed)
    }

    fn note_failure(&mut self, id: Option<ForumId>, sources: Vec<PeerId>, why: &Unfinished) {
        // A peer that has just returned may not have caught up yet, so it gets some quick attempts.
        let last = self.failures.get(&id).filter(|last| last.sources == sources);
        let wait = last.map_or(BACKOFF.first, |last| BACKOFF.next(last.wait));
        self.failures.insert(id, Failure { why: why.to_string(), at: Instant::now(), wait, sources });
    }

    /// A round has failed while anything waits for another attempt.
    fn outcome(&self) -> Result<(), duties::Failure> {
        let Some((id, failure)) = self.failures.first_key_value() else { return Ok(()) };
        let what = id.map_or_else(|| "the table of users".to_owned(), |forum| forum.to_string());
        Err(duties::Failure::retry(format!("{what} is not done, because {}", failure.why)))
    }
}

/// Notes that these forums are done, after which volunteers may get them.
async fn release(cx: &PassContext, forums: Vec<v1::ForumEncrypted>) -> Result<(), Unfinished> {
    let is_withheld = |id: &ForumId| cx.read(*id, HubState::is_withheld_until_encrypted).unwrap_or(true);
    let ids = forums.iter().filter_map(|done| ForumId::new(done.forum_id));
    let withheld: BTreeSet<u32> = ids.filter(is_withheld).map(ForumId::get).collect();

    // A peer can ask for all retained records of a forum that it serves. So their plaintext cannot wait for the next scrub.
    if !withheld.is_empty() {
        fresh(&cx.log).await?;
        let (state, _) = cx.log.state().copy();
        let mut plan = cx.work.run(move || redaction::plan(&state, state.newest())).await?;
        plan.retain(|record| withheld.contains(&record.forum_id));
        for records in plan.rchunks(REDACTIONS_MAX) {
            cx.propose(Command::Redact(v1::RedactRecords {
                records: records.to_vec(),
                ..Default::default()
            }))
            .await?;
        }
    }

    for done in forums {
        cx.propose(Command::ForumEncrypted(done)).await?;
    }
    Ok(())
}

/// Notes which volunteers have scrubbed their files. Call it only while no forum is left, because forums move between peers.
async fn note_scrubbed(cx: &PassContext) -> Result<(), Unfinished> {
    let left = cx.log.read(|state| state.old_plaintext().clone());
    let is_done = |peer: &PeerId| {
        let is_gone = cx.log.read(|state| state.peer(*peer).is_none() || state.is_removed(*peer));
        let status = cx.mesh.presence.find(*peer).and_then(|at| at.status());
        is_gone
            || status.is_some_and(|status| {
                status.scrubbed_as_of_ms >= left.rewritten_at_ms && !status.has_leftovers
            })
    };
    let peer_ids: Vec<u32> =
        left.peers.iter().copied().filter(is_done).take(REWRITTEN_MAX).map(PeerId::get).collect();
    if !peer_ids.is_empty() {
        let scrubbed = v1::PeersScrubbed { peer_ids, rewritten_at_ms: left.rewritten_at_ms };
        cx.propose(Command::PeersScrubbed(scrubbed)).await?;
    }
    Ok(())
}
