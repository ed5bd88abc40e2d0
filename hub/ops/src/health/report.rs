//! The report: what this hub knows, put together for whoever asks.

use std::{collections::BTreeSet, time::Duration};

use loop_hub_consensus::group::is_off;
use loop_hub_fleet::placement::{add_traffic_limits, balance::PeerLoad, stuck_drains, takes_forums};
use loop_proto::{
    breakage::{self, Breakage},
    ids::{ForumId, PeerId},
    v1,
    words::counted,
};
use loop_raft_store::machine::{HubState, Peer, PeerState, bounds::LOG_BUDGETS_FOR_WORK};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

use super::{
    census::{Census, Sample, add_some},
    clock,
    files::FileCensus,
    gauges,
    problems::{self, Ailing, Copies, Disks, Facts, NamedPeer},
    progress::TASK_OVERDUE,
    seen::{Health, Walked},
    urgent,
};
use crate::usage;

/// Overdue tasks that one report looks at. Forums whose peers are all away may have many.
const OVERDUE_TASKS_MAX: usize = 1024;

fn without_plugins(sample: &Sample) -> Option<String> {
    let named: Vec<String> = sample.forums.iter().map(ToString::to_string).collect();
    let (first, count) = (named.first()?, sample.count);
    let more = if count > named.len() as u64 { ", …" } else { "" };
    Some(format!(
        "no plugin sees the messages of {count} forums ({}{more}), because no peer of --plugin-peers that is connected holds them: \
         `hubctl forum add {first} --to PEER` pins one to such a peer",
        named.join(", ")
    ))
}

fn confined(&Census { short_of_trusted: short, confining, .. }: &Census) -> [Option<String>; 2] {
    [
        (short > 0).then(|| {
            format!(
                "{short} confined forums have fewer copies than others, because too few peers are trusted: back them up, add a hub with \
                 an anchor, or run `hubctl confine allow PEER`"
            )
        }),
        (confining > 0).then(|| {
            format!("{confining} confined forums are still on untrusted peers; `hubctl plan` shows what they wait for")
        }),
    ]
}

impl Health {
    /// How well the group serves, as this hub sees it. The gauges say the same from then on.
    pub fn report(&self) -> v1::HealthReport {
        let facts = self.facts();
        gauges::set(self.walked().as_deref(), &facts);
        gauges::set_hubs(&facts, &mut self.gauged.lock());
        let mut report = problems::report(&facts);
        self.add_problems_of_each_hub(&mut report);
        let mut warnings = if report.quorum { self.drain_problems() } else { Vec::new() };
        warnings.extend(self.log.read(usage::warnings));
        warnings.extend(self.memory_warning());
        warnings.extend(self.log_room_warning());
        warnings.extend(report.quorum.then(|| self.overdue_erasures()).flatten());
        report.not_urgent += warnings.len() as u64;
        report.problems.extend(warnings);
        // Whoever is cut off cannot know which copies others see.
        if report.quorum {
            self.add_copies(&mut report, facts.peers_connected > 0);
            self.add_storage(&mut report);
            add_traffic_limits(&mut report, &self.log, &self.mesh.presence);
        }
        if let Some(clocks) = self.log.clocks().filter(|_| report.quorum) {
            self.log.read(|state| clock::add_to(&mut report, state, clocks));
        }
        self.damage.lock().add_to(&mut report);
        report.notes.extend(self.encryption_progress().iter().map(|left| format!("encryption: {left}")));
        report.notes.extend(self.missing_subscriber_lists());
        self.add_archive(&mut report);
        self.add_backups(&mut report);
        self.add_refused(&mut report);
        report.problems.splice(..0, self.anchor_problem.lock().clone());
        gauges::set_problems(&report);
        report
    }

    /// `hubctl peer drain --watch` recognises these problems by their first words.
    fn drain_problems(&self) -> Vec<String> {
        let mut problems = Vec::from_iter(stuck_drains(&self.fleet.policy, &self.log, &self.mesh));
        for (peer, files) in &self.files.lock().stuck_drains {
            problems.push(format!(
                "the drain of {peer} is stuck: no other peer can take {}; add or start a peer, give one more disk space, \
                 or cancel the drain with `hubctl peer resume {peer}`",
                counted(*files, "file")
            ));
        }
        problems
    }

    /// Returns whether some forums or files fail, although the hub as a whole may be ready.
    pub(crate) fn fails_some_requests(&self) -> bool {
        let has_unreachable_files = self.files.lock().unreachable > 0;
        let has_full_forums = self.walked().is_some_and(|walked| walked.census.out_of_room > 0);
        has_unreachable_files || has_full_forums || self.stalled().count > 0
    }

    /// Reports this about the hub's anchor from now on.
    pub fn set_anchor_problem(&self, problem: Option<String>) {
        *self.anchor_problem.lock() = problem;
    }

    /// Reports that these forums lack messages and that these files are lost, until a check finds them.
    pub fn note_lost(&self, forums: &[ForumId], paths: &[String]) {
        let (mut damage, lost) = (self.damage.lock(), v1::ForumCheck { lost: 1, ..Default::default() });
        forums.iter().for_each(|forum| damage.note_forum(*forum, &lost));
        paths.iter().for_each(|path| damage.note_file(path, true, 0));
    }

    /// The forums, and the paths of the files, that are reported as damaged.
    pub fn unrepaired(&self) -> (Vec<ForumId>, Vec<String>) {
        self.damage.lock().unrepaired()
    }

    /// Adds what is known of files and anchors.
    fn add_copies(&self, report: &mut v1::HealthReport, has_peers: bool) {
        let FileCensus { without_anchor: images, unreachable, lost, .. } = *self.files.lock();
        let forums = self.walked().map_or(0, |walked| walked.census.without_anchor);
        (report.forums_without_anchor, report.images_without_anchor) = (forums, images);
        if unreachable > 0 && has_peers {
            let problem = format!(
                "{unreachable} images or published files cannot be shown, because all their peers are away (`hubctl peers`)"
            );
            urgent::add(report, [problem]);
        }
        let notes = [
            (forums + images > 0).then(|| {
                format!(
                    "{forums} forums and {images} images or files have no copy on an anchor that is connected, so they depend on \
                     volunteers. Anchors get copies while they have room (--anchor-disk-mib)"
                )
            }),
            self.walked().and_then(|walked| without_plugins(&walked.census.without_plugins)),
            (lost > 0).then(|| format!("{lost} images or published files were only on peers that are removed: `hubctl peer resume` brings those back")),
        ];
        let of_confined = self.walked().map(|walked| confined(&walked.census)).unwrap_or_default();
        report.notes = notes.into_iter().chain(of_confined).flatten().collect();
    }

    /// The same for whoever may ask at any rate: as it was a moment ago.
    pub fn recent_report(&self) -> v1::HealthReport {
        self.last.or(|| self.report())
    }

    /// What is missing, and what to do, where no leader with a majority of hubs answers this one.
    pub fn no_majority(&self) -> Option<String> {
        (!self.log.freshness().has_quorum()).then(|| problems::no_quorum(&self.facts()))
    }

    pub(super) fn facts(&self) -> Facts {
        let freshness = self.log.freshness();
        let (leader, voters) = {
            let metrics = self.raft.server_metrics();
            let metrics = metrics.borrow_watched();
            let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
            (metrics.current_leader, voters)
        };
        let walked = self.walked();
        // Archive-only peers serve nothing.
        let mut present = self.mesh.presence.everyone();
        self.log.read(|state| present.retain(|(peer, _)| !state.is_archive_only(*peer)));
        let (peers, copies, log_ms, has_room, recognised_ms, takes_forums) = self.log.read(|state| {
            let joined = state
                .peers()
                .filter(|peer| peer.state != PeerState::Removed && !state.is_archive_only(peer.id))
                .count();
            let copies = walked.map(|walked| copies(&walked, state));
            let takes_forums = present.iter().any(|(peer, at)| {
                let held = state.holdings(*peer).replicas;
                state.peer(*peer).is_some_and(|peer| takes_forums(peer, &PeerLoad::told(at), held))
            });
            (joined as u64, copies, state.now().0, has_room(state), state.recognised_for_ms(), takes_forums)
        });
        let mut clocks_off = self.mesh.group.clocks(log_ms);
        clocks_off.retain(|(_, ahead_ms)| is_off(*ahead_ms));
        clocks_off.sort_unstable();
        let topology = &self.mesh.group.topology;
        let facts = Facts {
            own: self.mesh.group.own_id(),
            voters: voters.into_iter().map(|id| (id, self.mesh.group.reaches(id))).collect(),
            strangers: self.mesh.group.others.strangers(),
            leader,
            replication: leader.and_then(|leader| topology.replication(leader)),
            links: topology.matrix(self.mesh.group.own_id()),
            quorum: freshness.has_quorum(),
            led_ago: freshness.led_ago(),
            current: freshness.is_current(),
            has_room,
            recognised: recognised_ms.map(Duration::from_millis),
            disks: self.disks(),
            peers_connected: present.len() as u64,
            takes_forums,
            peers,
            has_only_anchor: self.log.read(has_only_anchor),
            copies,
            stalled: self.stalled(),
            grace: self.fleet.peer_grace,
            clocks_off,
        };
        match breakage::is_on(Breakage::HealthByPing) {
            true => Facts { replication: None, stalled: Ailing::default(), ..facts },
            false => facts,
        }
    }

    /// The forums with an overdue task, unless their primary is away: then they lack a live copy, or are about to be taken over.
    fn stalled(&self) -> Ailing {
        let due = self.records.lock().older_than(TASK_OVERDUE, Instant::now()).unwrap_or(0);
        let waiting: BTreeSet<_> = self.log.read(|state| {
            let overdue = state.open_tasks().take_while(|task| task.id.get() <= due).take(OVERDUE_TASKS_MAX);
            overdue
                .filter_map(|task| state.forum(task.forum?))
                .map(|forum| (forum.id, forum.primary))
                .collect()
        });
        let mut sample = Sample::default();
        for (forum, primary) in
            waiting.into_iter().filter(|(_, primary)| self.mesh.presence.find(*primary).is_some())
        {
            sample.add(forum);
            add_some(&mut sample.peers, primary);
        }
        self.log.read(|state| ailing(&sample, state))
    }

    fn disks(&self) -> Disks {
        let group = &self.mesh.group;
        let others = group.others.disks().into_iter();
        Disks {
            own: group.disk(),
            kept_free: self.config.min_free_bytes,
            short: others.filter(|(_, disk)| disk.is_short).map(|(hub, _)| hub).collect(),
            shortage: group.shortage(),
        }
    }
}

fn has_only_anchor(state: &HubState) -> bool {
    let mut staying = state.peers().filter(|peer| peer.stays() && !state.is_archive_only(peer.id));
    staying.next().is_some_and(Peer::is_anchor) && staying.next().is_none()
}

/// Whether the machine would take one more request, of whichever forum.
fn has_room(state: &HubState) -> bool {
    let (counts, bounds) = (state.counts(), state.bounds());
    let budgets = |one: u64| one.saturating_mul(LOG_BUDGETS_FOR_WORK);
    (counts.open_tasks as u64) < bounds.open_tasks_max
        && counts.open_tasks_bytes < bounds.open_tasks_bytes_max
        && (counts.records as u64) < budgets(bounds.records_max)
        && counts.records_bytes < budgets(bounds.records_bytes_max)
}

fn copies(walked: &Walked, state: &HubState) -> Copies {
    let census = &walked.census;
    Copies {
        forums: census.forums(),
        with_one: census.with(1),
        dead: ailing(&census.dead, state),
        last: ailing(&census.last, state),
        gaps: ailing(&census.gaps, state),
        overdue: Ailing { count: walked.overdue, forums: walked.overdue_first.clone(), ..Ailing::default() },
    }
}

fn ailing(sample: &Sample, state: &HubState) -> Ailing {
    let name = |peer: &Peer| peer.name.clone();
    let named = |peers: &BTreeSet<PeerId>| {
        let named = |id: &PeerId| NamedPeer(*id, state.peer(*id).map(name).unwrap_or_default());
        peers.iter().map(named).collect()
    };
    Ailing {
        count: sample.count,
        forums: sample.forums.clone(),
        peers: named(&sample.peers),
        behind: named(&sample.behind),
    }
}
