//! The leader's duty: starts a writer for each chosen peer, deletes the copies that must go, and notes their conditions in the log.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::future::BoxFuture;
use loop_archive::{Cipher, Error, RecoveryKey, Store};
use loop_atomjump::Rule;
use loop_hub_consensus::duties::{self, Failure, Work};
use loop_hub_fleet::breaches::{Case, note_breach};
use loop_proto::{
    backoff::Backoff,
    ids::PeerId,
    v1::{self, ArchiveCondition, archive_step::Step},
};
use loop_raft_store::{
    log_store::Sink,
    machine::{HubState, Peer, PeerState},
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    context::ArchiveContext,
    earlier,
    holders::{self, Candidate, Standing},
    link::{Fault, Link},
    writer::{Shared, Tick, Writer, scrubbed_as_of_ms},
};
use crate::{
    agreement::{TRIED_FOR, fresh},
    archive_progress::{ARCHIVE, Progress, TICK},
};

/// The pause after a failure doubles up to this, because an attempt may send much in vain.
const BACKOFF: Backoff = Backoff::new(TICK, Duration::from_secs(900));
/// A copy that cannot be continued waits so long for one of its forums, because peers need some seconds after a restart.
const FORUM_AWAITED_FOR: Duration = Duration::from_secs(30);

const KEY_CHANGED: &str = "the group secret has changed, so run `hubctl archive on` as soon as all hubs have it, and keep the new recovery key";

/// Runs for as long as the hub does, and does nothing while another hub leads. `settings` has this hub's options.
pub fn run(cx: ArchiveContext, work: Sink, settings: v1::ArchiveSettings) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let new_term =
            || Box::new(Term { cx: &cx, work, settings: &settings, supervisor: None }) as Box<dyn Work>;
        duties::run(&ARCHIVE, &cx.log, &cx.raft, &new_term).await;
    })
}

/// One term of leading. It gets a supervisor when there is an archive to write or to delete.
struct Term<'a> {
    cx: &'a ArchiveContext,
    work: Sink,
    settings: &'a v1::ArchiveSettings,
    supervisor: Option<Supervisor>,
}

impl Work for Term<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            if self.supervisor.is_none() {
                self.supervisor = self.new_supervisor().await?;
            }
            let Some(supervisor) = &mut self.supervisor else { return Ok(()) };
            supervisor.step().await?;
            self.cx.health.loss().problem().map_or(Ok(()), |why| Err(Failure::retry(why)))
        })
    }
}

impl Term<'_> {
    async fn new_supervisor(&self) -> Result<Option<Supervisor>, Failure> {
        let cx = self.cx;
        let is_needed = cx.log.read(|state| state.has_archive() || !state.archive().copies.is_empty());
        let Some(secret) = cx.config.group_secret.as_ref().filter(|_| is_needed) else { return Ok(None) };
        fresh(&cx.log).await.map_err(|status| Failure::retry(status.message()))?;

        let noted = cx.log.read(|state| state.archive().copies.clone()).into_iter();
        let noted = noted.filter_map(|copy| Some((PeerId::new(copy.peer_id)?, Progress::new(copy))));
        *cx.health.archive.copies.lock() = noted.collect();

        let key = RecoveryKey::of_group(secret);
        let shared = Shared {
            cx: cx.clone(),
            work: self.work,
            cipher: Arc::new(Cipher::new(&key)),
            settings: self.settings.clone(),
            tick: watch::Sender::new(Tick::now(cx, Vec::new())),
            last_segment: Default::default(),
        };
        Ok(Some(Supervisor { shared: Arc::new(shared), key_id: key.id(), jobs: BTreeMap::new() }))
    }
}

impl Drop for Term<'_> {
    /// From now on, this hub reports the copies as the log has them.
    fn drop(&mut self) {
        self.supervisor = None;
        self.cx.health.archive.copies.lock().clear();
    }
}

/// What is done with a peer's copy.
#[derive(Clone, Copy, PartialEq)]
enum Job {
    /// Within these limits. Others end the pause after a failure.
    Write(v1::PeerLimits),
    Delete,
}

/// Keeps one task for each copy.
struct Supervisor {
    shared: Arc<Shared>,
    key_id: String,
    jobs: BTreeMap<PeerId, (Job, AbortOnDropHandle<()>)>,
}

impl Supervisor {
    async fn step(&mut self) -> Result<(), Failure> {
        let cx = self.shared.cx.clone();
        let wanted = self.plan();
        self.jobs.retain(|peer, (job, task)| wanted.get(peer) == Some(job) && !task.is_finished());
        let written = wanted.iter().filter(|(_, job)| **job != Job::Delete);
        let holder = |peer: &Peer| v1::ArchiveHolder { peer_id: peer.id.get(), name: peer.name.clone() };
        let holders =
            cx.log.read(|state| written.filter_map(|(peer, _)| state.peer(*peer).map(holder)).collect());
        self.shared.tick.send_replace(Tick::now(&cx, holders));

        // A scrub must know of a copy before that has anything.
        if !note_copies(&cx).await {
            return Err(Failure::retry("the log has not taken the list of copies"));
        }
        wanted.into_iter().for_each(|(peer, job)| self.start(peer, job));
        Ok(())
    }

    fn plan(&self) -> BTreeMap<PeerId, Job> {
        let cx = &self.shared.cx;
        let (chosen, state) = (enlist(cx), cx.log.read(HubState::holders_only));
        let mut jobs = BTreeMap::new();
        let copies = cx.health.archive.copies.lock().clone();
        for (peer, Progress { copy, is_damaged, .. }) in copies {
            let Some(at) = cx.mesh.presence.find(peer) else {
                continue;
            };
            let has_former_key =
                state.secrets().former_archives.iter().any(|former| former.peer_id == peer.get());
            let is_outdated = copy.scrubbed_as_of_ms < scrubbed_as_of_ms(&state)
                || has_former_key
                || is_damaged
                || !state.peer(peer).is_some_and(Peer::stays);
            if !chosen.contains(&peer) {
                let must_go = !state.has_archive() || is_outdated && cx.health.can_spare_archive_of(peer);
                jobs.extend(must_go.then_some((peer, Job::Delete)));
            } else if state.archive().key_id == self.key_id {
                jobs.insert(peer, Job::Write(at.limits()));
            } else {
                note_failure(cx, peer, Some(ArchiveCondition::Behind), KEY_CHANGED.to_owned());
            }
        }
        jobs
    }

    fn start(&mut self, peer: PeerId, job: Job) {
        let shared = self.shared.clone();
        let work = async move {
            if job != Job::Delete {
                return keep_writing(shared, peer).await;
            }
            if Link::new(&shared.cx, peer).clear().await.is_ok() {
                shared.cx.health.archive.copies.lock().remove(&peer);
            }
        };
        self.jobs.entry(peer).or_insert_with(|| (job, AbortOnDropHandle::new(tokio::spawn(work))));
    }
}

/// The peers that the archive is to be written to now.
pub fn chosen(cx: &ArchiveContext) -> BTreeSet<PeerId> {
    let (copies, connected) = (cx.health.archive_copies(), cx.mesh.presence.everyone());
    let standing = |peer: PeerId| match copies.iter().find(|copy| copy.peer_id == peer.get()) {
        None => Standing::New,
        Some(copy) if copy.condition() == ArchiveCondition::Current => Standing::Written,
        Some(copy) if !copy.failure.is_empty() && copy.lacking == 0 => Standing::Failing,
        Some(copy) if copy.condition() == ArchiveCondition::Spare => Standing::HasOlderCopy,
        Some(_) => Standing::Written,
    };
    let mut chosen = holders::choose(cx.log.read(|state| {
        let peers = connected
            .iter()
            .filter(|_| state.has_archive())
            .filter_map(|(peer, _)| state.peer(*peer))
            .filter(|peer| peer.anchor_of.is_none() && peer.stays());
        let candidate = |peer: &Peer| Candidate {
            peer: peer.id,
            owner: peer.owner.clone(),
            is_archive_only: state.is_archive_only(peer.id),
            standing: standing(peer.id),
        };
        peers.map(candidate).collect()
    }));

    // A recovery may depend on a peer that is being drained. Its copy must not grow old while it waits for a successor.
    let with_copy = || copies.iter().filter_map(|copy| Some((PeerId::new(copy.peer_id)?, copy)));
    let has_successor = with_copy()
        .any(|(peer, copy)| chosen.contains(&peer) && copy.condition() == ArchiveCondition::Current);
    let is_draining = |peer: PeerId| {
        let drains = |known: &Peer| known.state == PeerState::Draining;
        cx.log.read(|state| state.has_archive() && state.peer(peer).is_some_and(drains))
            && connected.iter().any(|(other, _)| *other == peer)
    };
    let leaving =
        with_copy().filter(|(peer, copy)| copy.at_ms > 0 && is_draining(*peer)).map(|(peer, _)| peer);
    chosen.extend(leaving.filter(|peer| !has_successor || cx.health.needs_copy_of(*peer)));
    chosen
}

/// What is known of a peer that has been sent nothing.
pub fn new_copy(cx: &ArchiveContext, peer: PeerId) -> v1::ArchiveCopy {
    let (condition, scrubbed_as_of_ms) = (ArchiveCondition::Starting.into(), cx.log.read(scrubbed_as_of_ms));
    v1::ArchiveCopy { peer_id: peer.get(), condition, scrubbed_as_of_ms, ..Default::default() }
}

/// Chooses the peers, and lists them among the copies.
fn enlist(cx: &ArchiveContext) -> BTreeSet<PeerId> {
    let chosen = chosen(cx);
    let mut copies = cx.health.archive.copies.lock();
    // A removed peer's copy no longer counts. It stays listed, so that a scrub reaches it if the peer is taken back.
    for (peer, Progress { copy, .. }) in copies.iter_mut() {
        if cx.log.read(|state| state.is_removed(*peer)) {
            (copy.at_ms, copy.verified_index) = (0, 0);
            copy.set_condition(ArchiveCondition::Away);
        }
    }
    for peer in &chosen {
        copies.entry(*peer).or_insert_with(|| Progress::new(new_copy(cx, *peer)));
    }
    copies.iter_mut().for_each(|(peer, progress)| progress.is_chosen = chosen.contains(peer));
    chosen
}

/// Returns whether the log has the copies as they are, apart from figures that change all the time.
async fn note_copies(cx: &ArchiveContext) -> bool {
    let has_any = !cx.health.archive.copies.lock().is_empty();
    let mut copies = if has_any { cx.health.archive_copies() } else { Vec::new() };
    copies.iter_mut().for_each(|copy| copy.verified_index = 0);
    let gist = |copy: &v1::ArchiveCopy| {
        (
            copy.peer_id,
            copy.condition,
            copy.scrubbed_as_of_ms,
            copy.at_ms > 0,
            copy.bytes > 0,
            copy.lacking > 0,
            copy.failure.is_empty(),
        )
    };
    let has_new_key = |former: &v1::FormerArchive| {
        let mut current = copies.iter().filter(|copy| copy.condition() == ArchiveCondition::Current);
        current.any(|copy| copy.peer_id == former.peer_id && copy.at_ms > former.since_ms)
    };
    cx.log.read(|state| {
        state.archive().copies.iter().map(gist).eq(copies.iter().map(gist))
            && !state.secrets().former_archives.iter().any(has_new_key)
    }) || cx.log.propose(Step::Copies(v1::ArchiveCopies { copies }), TRIED_FOR).await.is_ok()
}

fn note_failure(cx: &ArchiveContext, peer: PeerId, condition: Option<ArchiveCondition>, failure: String) {
    cx.health.archive.update(peer, |Progress { copy, .. }| {
        (copy.failure, copy.verified_index) = (failure, 0);
        copy.set_condition(condition.unwrap_or(copy.condition()));
    });
}

async fn keep_writing(shared: Arc<Shared>, peer: PeerId) {
    let cx = &shared.cx;
    let mut pause = Duration::ZERO;
    let mut blocked_at: Option<Instant> = None;
    let known = || {
        cx.health.archive.copies.lock().get(&peer).map(|progress| progress.copy.clone()).unwrap_or_default()
    };
    loop {
        let link = Link::new(cx, peer);
        let has_waited = blocked_at.is_some_and(|at| at.elapsed() >= FORUM_AWAITED_FOR);
        let writer = Writer::open(shared.clone(), link.clone(), known().at_ms > 0, has_waited);
        let Err(fault) = async { writer.await?.run().await }.await;
        tracing::warn!(%peer, %fault, "cannot write the archive");
        pause = if known().verified_index > 0 { BACKOFF.first } else { BACKOFF.next(pause) };

        let condition = match fault {
            Fault::NoRoom => Some(ArchiveCondition::NoRoom),
            // A peer or a hub that restarts is back before its copy counts as behind.
            Fault::Copy(Error::Unreachable(_)) | Fault::Source(_) => None,
            _ => Some(ArchiveCondition::Behind),
        };
        note_failure(cx, peer, condition, fault.to_string());
        blocked_at = matches!(fault, Fault::ForumAtRisk(_)).then(|| blocked_at.unwrap_or_else(Instant::now));
        match fault {
            Fault::ForumAtRisk(_) => pause = pause.min(FORUM_AWAITED_FOR / 3),
            Fault::Damaged => {
                cx.health.archive.update(peer, Progress::note_damaged);
                pause = TICK;
            }
            // If that fails, the next attempt meets the same.
            Fault::NoRoom => drop(make_room(&shared, &link).await),
            Fault::Copy(Error::WrongPiece(_)) => {
                note_breach(&cx.log, &cx.mesh.evidence, Case::of(peer, Rule::Content)).await
            }
            _ => {}
        }
        sleep(pause).await;
    }
}

/// Deletes the unfinished generation. The old one goes too if another peer has a current copy, because one alone may fit.
async fn make_room(shared: &Shared, link: &Link) -> Result<(), Error> {
    if !shared.cx.health.can_spare_archive_of(link.peer) {
        if let Some(generation) = link.generation(&shared.cipher).await? {
            return earlier::delete_others(link, &shared.cipher, &generation).await;
        }
        // The former key still opens this one.
        if let Err(Error::WrongKey) = shared.cipher.open_head(&link.fetch(None).await?) {
            return Ok(());
        }
    }
    link.clear().await?;
    note_empty(&shared.cx, link.peer);
    Ok(())
}

fn note_empty(cx: &ArchiveContext, peer: PeerId) {
    let empty = new_copy(cx, peer);
    cx.health.archive.update(peer, |Progress { copy, .. }| {
        *copy = v1::ArchiveCopy { condition: copy.condition, failure: copy.failure.clone(), ..empty };
    });
}
