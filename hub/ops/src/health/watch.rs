//! What is done all the time so that the truth is known when somebody asks for it: the probe of the group, the walks over
//! the forums, and telling gRPC's health service.

use std::{sync::Arc, time::Duration};

use loop_hub_fleet::{
    leader::guessed_size,
    placement::{
        FileDrains, is_out_of_room,
        liveness::{self, Wanted},
    },
};
use loop_net::seldom::Seldom;
use loop_proto::{
    ids::{ForumId, PeerId},
    v1::peer_service_server::PeerServiceServer,
};
use loop_raft_store::machine::{Forum, HubState};
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::sync::CancellationToken;
use tonic::server::NamedService;
use tonic_health::{ServingStatus, server::HealthReporter};

use super::{
    census::Census,
    files::{FileCensus, Holders},
    own_problems::Sharing,
    problems,
    seen::Health,
};

/// How often gRPC's health service is told.
const TELL_EVERY: Duration = Duration::from_millis(200);
/// How often the group is checked for problems to log.
const LOG_EVERY: Duration = Duration::from_millis(400);
/// A status that waits for the end of a stall looks so often.
const STALL_LOOK_EVERY: Duration = Duration::from_millis(50);
/// How often all forums are looked at.
const WALK_EVERY: Duration = Duration::from_secs(1);
/// The same when somebody has come or gone: many come and go at once when a hub falls.
const WALK_AGAIN: Duration = Duration::from_millis(200);
/// A walk is paid for by a pause of so many times its length: a fiftieth of a processor at most.
pub const PAUSE_FACTOR: u32 = 50;
/// Forums looked at in one go while the state is locked for reading: less than a millisecond's worth.
pub const PORTION: usize = 1024;

impl Health {
    /// Runs until shutdown.
    pub async fn run(&self, shutdown: CancellationToken) {
        let all = async {
            tokio::join!(
                self.probe(),
                self.measure_progress(),
                self.log_problems(),
                self.walk_often(),
                self.walk_files()
            )
        };
        tokio::select! {
            biased;
            () = shutdown.cancelled() => {}
            _ = all => {}
        }
    }

    /// Makes sure that somebody asks the leader for a read index every so often. While clients read, nobody else need to;
    /// all that wait at a hub share one round trip.
    async fn probe(&self) {
        let every = self.config.election.0;
        loop {
            let due_in =
                self.log.freshness().current_ago().map_or(Duration::ZERO, |ago| every.saturating_sub(ago));
            if !due_in.is_zero() {
                sleep(due_in).await;
                continue;
            }
            let (asked_at, within) = (Instant::now(), self.log.freshness().patience());
            // Without a leader it waits for one: the answer comes as soon as there is one again.
            let answer = match self.log.freshness().is_current() {
                true => self.log.fresh_soon(asked_at + within).await,
                // Until it is known that all is well again, load balancers send nobody here.
                false => self.log.fresh(asked_at + within).await,
            };
            if answer.is_err() {
                sleep_until(asked_at + every).await;
            }
        }
    }

    /// Waits while there are urgent problems that have only just begun.
    pub(crate) async fn wait_out_stall(&self) {
        let is_troubled = problems::of_group(&self.facts()).is_some();
        let Some(until) = self.stalls.lock().observe(is_troubled, Instant::now()) else { return };
        while Instant::now() < until
            && problems::problems(&self.facts()).iter().any(|problem| problem.is_urgent())
        {
            sleep(STALL_LOOK_EVERY).await;
        }
    }

    /// Returns when this hub has caught up with the cluster's log.
    pub(crate) async fn wait_until_current(&self) {
        while !self.log.freshness().is_current() {
            sleep(STALL_LOOK_EVERY).await;
        }
    }

    /// Warns of overload and of what is wrong between the hubs, since nobody may be asking for a report.
    async fn log_problems(&self) {
        // Whether the group committed at the last look that found a problem, and what was logged of that.
        let mut trouble: Option<(bool, Seldom)> = None;
        let mut has_warned = false;
        let mut sharing = Sharing::default();
        loop {
            self.log.next_tick(LOG_EVERY).await;
            self.log_overload();
            self.share_own_problems(&mut sharing);

            let facts = self.facts();
            let problem = problems::of_group(&facts);
            self.stalls.lock().observe(problem.is_some(), Instant::now());
            let Some(problem) = problem.filter(|_| !facts.voters.is_empty()) else {
                if std::mem::take(&mut has_warned) {
                    tracing::info!("the group commits, and all hubs replicate");
                }
                trouble = None;
                continue;
            };
            match trouble.as_mut().filter(|(was_committing, _)| *was_committing == facts.is_committing()) {
                Some((_, logged)) => {
                    if logged.is_due(&problem) {
                        tracing::warn!("{problem}");
                        has_warned = true;
                    }
                }
                // It is logged if the next look finds it too: a quick election or a restart is no news.
                None => trouble = Some((facts.is_committing(), Seldom::default())),
            }
        }
    }

    /// Looks at all forums once a second, and soon after a peer has come or gone.
    async fn walk_often(&self) {
        let mut peers = self.mesh.presence.follow_all();
        loop {
            let walked_at = Instant::now();
            let busy = self.walk().await;
            let pause = busy * PAUSE_FACTOR;
            let next = walked_at + pause.max(WALK_EVERY);
            tokio::select! {
                () = sleep_until(next) => {}
                () = changed(&mut peers) => sleep_until(walked_at + pause.max(WALK_AGAIN)).await,
            }
        }
    }

    /// Looks at all forums once; how much processor time it took. Others have their turn after each portion, so the forums are
    /// seen at slightly different moments, which is as good: each is judged by itself.
    async fn walk(&self) -> Duration {
        let (mut census, mut busy, mut after) = (Census::default(), Duration::ZERO, 0);
        loop {
            let began_at = Instant::now();
            let last = self.portion(&mut census, after);
            busy += began_at.elapsed();
            match last {
                Some(last) => after = last.get(),
                None => break,
            }
            tokio::task::yield_now().await;
        }
        self.has_walked(census, self.fleet.peer_grace);
        busy
    }

    /// Counts some forums in; the last of them, if there may be more.
    fn portion(&self, census: &mut Census, after: u32) -> Option<ForumId> {
        let cursors = self.mesh.presence.cursors();
        let cursor = |peer: PeerId| cursors.get(&peer).copied();
        let (sizes, full) = (self.mesh.traffic.sizes(), self.full_peers());
        let beside_hubs = self.log.read(|state| self.mesh.presence.peers_beside_hubs(state));
        let without_database = self.log.read(|state| self.mesh.presence.without_database(state));
        let seen: Vec<(ForumId, bool)> = self.log.read(|state| {
            let replicas = self.fleet.policy.replicas_in(state);
            let copies = Wanted::new(state, replicas);
            let anchors: Vec<PeerId> =
                state.peers().filter(|peer| peer.is_anchor()).map(|peer| peer.id).collect();
            let look = |forum: &Forum| {
                let live: Vec<PeerId> = liveness::live(forum, cursor).collect();
                let is_anchored = anchors.is_empty() || live.iter().any(|peer| anchors.contains(peer));
                census.without_anchor += u64::from(!is_anchored);
                let bytes = || sizes.get(&forum.id).copied().unwrap_or_else(|| guessed_size(forum));
                if !forum.serving().any(|peer| anchors.contains(&peer)) {
                    census.volunteer_only_bytes = census.volunteer_only_bytes.saturating_add(bytes());
                }
                let is_elsewhere = |peer: &PeerId| !anchors.contains(peer) && !beside_hubs.contains(peer);
                let has_copy = |peer: &PeerId| !without_database.contains(peer) && !state.is_removed(*peer);
                if forum.serving().any(|peer| is_elsewhere(&peer) && has_copy(&peer)) {
                    census.copies.elsewhere += 1;
                } else if !state.is_confined(forum) {
                    census.copies.only_with_hubs += 1;
                }
                census.unarchived.count_forum(state, forum, !live.is_empty());
                if !live.is_empty() && !live.iter().any(is_elsewhere) && !state.archives_forum(forum) {
                    census.unarchived.beside_hubs += 1;
                }
                if state.has_backlog(forum) {
                    census.backlogged.add(forum.id);
                }
                if live.is_empty() {
                    census.unreachable_bytes = census.unreachable_bytes.saturating_add(bytes());
                }
                if live.iter().any(|peer| full.contains(peer)) {
                    census.out_of_room +=
                        u64::from(is_out_of_room(state, forum, &self.mesh.presence, &self.fleet.policy));
                }
                let plugins = &self.fleet.plugin_peers;
                // Only the primary's plugins see a message.
                let has_plugins = plugins.contains(&forum.primary) && live.contains(&forum.primary);
                if !plugins.is_empty() && !has_plugins {
                    census.without_plugins.add(forum.id);
                }
                let wanted = copies.of(state, forum);
                census.short_of_trusted += u64::from(wanted < liveness::wanted(forum, replicas));
                census.confining += u64::from(state.is_confined(forum) && state.is_exposed(forum));
                if state.needs_encryption(forum) {
                    census.unencrypted.add(forum.id);
                }
                if state.needs_subscriber_list(forum) {
                    census.without_subscriber_list.add(forum.id);
                }
                (forum.id, census.count(forum, &live, wanted, |peer| cursor(peer).is_some()))
            };
            state.forums_after(after).take(PORTION).map(look).collect()
        });
        let (mut below, now) = (self.below.lock(), Instant::now());
        seen.iter().for_each(|(forum, is_below)| below.note(*forum, *is_below, now));
        seen.last().map(|(last, _)| *last).filter(|_| seen.len() == PORTION)
    }

    /// Looks at all files, in portions and without the state's lock, as often as the same share of a processor allows.
    async fn walk_files(&self) {
        loop {
            let connected = self.mesh.presence.cursors().into_keys().collect();
            let beside_hubs = self.log.read(|state| self.mesh.presence.peers_beside_hubs(state));
            let locations = self.mesh.presence.everyone();
            let state = self.log.read(HubState::holders_only);
            let (peers, published, images) = self.log.read(|state| {
                (
                    Holders::new(state, connected, &beside_hubs),
                    state.manifest().clone(),
                    state.uploads().clone(),
                )
            });
            let (mut census, mut busy, mut began_at) =
                (FileCensus::default(), Duration::ZERO, Instant::now());
            let files = published
                .after("")
                .map(|(_, file)| ([file; 2], None))
                .chain(images.after(None).map(|(_, image)| (image.files(), Some(image))));
            let mut drains = self.log.read(|state| FileDrains::new(state, &locations));
            for (count, (files, image)) in (1_usize..).zip(files) {
                drains.count(&state, &files, image);
                census.count(&files, &peers);
                census.count_unarchived(&files, &peers, &state);
                if count.is_multiple_of(PORTION) {
                    busy += began_at.elapsed();
                    tokio::task::yield_now().await;
                    began_at = Instant::now();
                }
            }
            drop((state, published, images, locations));
            *self.files.lock() = FileCensus { stuck_drains: drains.stuck(), is_finished: true, ..census };
            sleep((busy * PAUSE_FACTOR).max(WALK_EVERY)).await;
        }
    }

    /// Keeps gRPC's health service to the truth until shutdown, and says then that nothing is served any more. A peer may connect to a
    /// hub that has none yet, so the service for peers depends on the group alone.
    pub async fn tell(self: Arc<Self>, reporter: HealthReporter, shutdown: CancellationToken) {
        let mut told = None;
        loop {
            let going = shutdown.is_cancelled();
            let facts = self.facts();
            let now = (!going && problems::is_ready(&facts), !going && facts.quorum);
            if told != Some(now) {
                told = Some(now);
                let status = |serves| if serves { ServingStatus::Serving } else { ServingStatus::NotServing };
                reporter.set_service_status("", status(now.0)).await;
                reporter.set_service_status(PeerServiceServer::<()>::NAME, status(now.1)).await;
            }
            if going {
                return;
            }
            tokio::select! {
                () = shutdown.cancelled() => {}
                () = self.log.next_tick(TELL_EVERY) => {}
            }
        }
    }
}

async fn changed(peers: &mut watch::Receiver<u64>) {
    if peers.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}
