//! The report: what this hub knows, put together for whoever asks.

use loop_hub_fleet::placement::{stuck_drain_problem, traffic_limits};
use loop_proto::{ids::ForumId, problems::Kind, v1, words::counted};
use loop_raft_store::machine::PeerState;

use super::{
    admission::refused_at_the_door,
    census::{Census, Sample},
    clock,
    files::FileCensus,
    findings::Report,
    gauges,
    problems::{self, Facts},
    seen::Health,
};
use crate::usage;

fn without_plugins(sample: &Sample) -> Option<String> {
    let named: Vec<String> = sample.forums.iter().map(ToString::to_string).collect();
    let (first, count) = (named.first()?, sample.count);
    let more = if count > named.len() as u64 { ", …" } else { "" };
    Some(format!(
        "no plugin sees the messages of {count} forums ({}{more}), because their primary is no connected peer of --plugin-peers. Such a \
         peer becomes the primary once its copy is confirmed, and `hubctl forum add {first} --to PEER` gives it one",
        named.join(", ")
    ))
}

fn confined(&Census { short_of_trusted: short, confining, .. }: &Census) -> [Option<String>; 2] {
    [
        (short > 0).then(|| {
            format!(
                "too few peers are trusted to keep the usual number of copies of {}: make backups, add a hub with an anchor, or run \
                 `hubctl confine allow PEER`",
                counted(short, "confined forum")
            )
        }),
        (confining > 0).then(|| {
            format!("untrusted peers still hold {}; `hubctl plan` shows why", counted(confining, "confined forum"))
        }),
    ]
}

impl Health {
    /// How well the group serves, as this hub sees it. The gauges say the same from then on.
    pub fn report(&self) -> v1::HealthReport {
        self.diagnose().health
    }

    /// Does the same, and also returns the problems as values.
    pub fn diagnose(&self) -> Report {
        let facts = self.facts();
        gauges::set(self.walked().as_deref(), &facts);
        gauges::set_hubs(&facts, &mut self.gauged.lock());

        let mut report = Report { health: problems::figures(&facts), ..Report::default() };
        report.add(self.anchor_problem());
        self.add_restore(&mut report);
        self.add_gate(&mut report, &facts);
        report.add(problems::problems(&facts));
        report.refuse(refused_at_the_door(&facts, report.health.awaits_restore));
        // Whoever is cut off cannot know which peers and copies the others see.
        if facts.quorum {
            self.add_what_needs_a_leader(&mut report, &facts);
        }
        let quotas = self.log.read(|state| usage::problems(state, &report.diagnosis.problems));
        report.add(quotas);
        report.add(self.memory_warning());
        report.add(self.log_room_warning());
        self.damage.lock().add_to(&mut report);
        report.note(self.encryption_progress().iter().map(|left| format!("encryption: {left}")));
        report.note(self.missing_subscriber_lists());
        self.add_archive(&mut report);
        self.add_reminders(&mut report);
        self.add_refused(&mut report);
        report.add(self.damaged_peer_folders());
        self.add_problems_of_each_hub(&mut report);
        self.add_repaired_files(&mut report);

        let report = report.finish();
        gauges::set_problems(&report.diagnosis, &mut self.gauged_kinds.lock());
        report
    }

    fn add_what_needs_a_leader(&self, report: &mut Report, facts: &Facts) {
        if facts.current {
            report.add_dry_run(self.try_writes());
        }
        report.add(self.drain_problems());
        report.add(self.overdue_erasures());
        self.add_copies(report, facts.peers_connected > 0);
        self.add_storage(report);
        let at_limit = traffic_limits(&mut report.health.notes, &self.log, &self.mesh.presence);
        report.add(at_limit);
        if let Some(clocks) = self.log.clocks() {
            self.log.read(|state| clock::add_to(report, state, clocks));
        }
    }

    pub(super) fn anchor_problem(&self) -> Option<v1::Problem> {
        let text = self.anchor_problem.lock().clone()?;
        Some(Kind::AnchorFailing.problem(text).about(self.config.hub_id))
    }

    fn drain_problems(&self) -> Vec<v1::Problem> {
        let mut problems = Vec::from_iter(stuck_drain_problem(&self.fleet.policy, &self.log, &self.mesh));
        // Files are counted seldom, so a drain may have been cancelled since.
        let mut stuck = self.files.lock().stuck_drains.clone();
        self.log.read(|state| {
            stuck.retain(|(peer, _)| state.peer(*peer).is_some_and(|peer| peer.state == PeerState::Draining))
        });
        for (peer, files) in &stuck {
            let text = format!(
                "the drain of {peer} is stuck: no other peer can take {}; add or start a peer, give one more disk space, \
                 or cancel the drain with `hubctl peer resume {peer}`",
                counted(*files, "file")
            );
            problems.push(Kind::DrainStuck.problem(text).about(peer));
        }
        problems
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
    fn add_copies(&self, report: &mut Report, has_peers: bool) {
        let FileCensus { without_anchor: images, unreachable, lost, .. } = *self.files.lock();
        let forums = self.walked().map_or(0, |walked| walked.census.without_anchor);
        report.health.forums_without_anchor = forums;
        report.health.images_without_anchor = images;
        if unreachable > 0 && has_peers {
            let problem = format!(
                "{unreachable} images or published files cannot be shown, because all their peers are away (`hubctl peers`)"
            );
            report.add([Kind::FilesUnreachable.problem(problem)]);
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
        report.note(notes.into_iter().chain(of_confined).flatten());
    }

    /// The same for whoever may ask at any rate: as it was a moment ago.
    pub fn recent_report(&self) -> v1::HealthReport {
        self.recent_diagnosis().health
    }

    /// Does the same, and also returns the problems as values.
    pub fn recent_diagnosis(&self) -> Report {
        self.last.or(|| self.diagnose())
    }

    /// What is missing, and what to do, where no leader with a majority of hubs answers this one.
    pub fn no_majority(&self) -> Option<String> {
        (!self.log.freshness().has_quorum()).then(|| problems::no_quorum(&self.facts()))
    }
}
