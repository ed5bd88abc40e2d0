//! What status says of the archive, and what the loss of the hubs' machines would cost.

use loop_atomjump::dates;
use loop_proto::{
    ids::PeerId,
    v1::{self, ArchiveCondition},
};
use loop_raft_store::machine::HubState;
use metrics::gauge;

use super::seen::Health;

/// What the sentences are made of.
#[derive(Default)]
struct Facts {
    is_on: bool,
    copies: Vec<v1::ArchiveCopy>,
    hubs: usize,
    has_volunteers: bool,
    /// 0: there is no verified backup.
    backup_at_ms: u64,
}

fn date(at_ms: u64) -> String {
    dates::sql(at_ms / 1000) + " UTC"
}

impl Facts {
    fn with(&self, condition: ArchiveCondition) -> Option<String> {
        let those = self.copies.iter().filter(|copy| copy.condition() == condition);
        let names: Vec<String> = those.map(|copy| format!("p{}", copy.peer_id)).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }

    fn newest(&self) -> Option<&v1::ArchiveCopy> {
        self.copies.iter().filter(|copy| self.is_on && copy.at_ms > 0).max_by_key(|copy| copy.at_ms)
    }

    fn cost_of_loss(&self) -> String {
        let subject = match self.hubs {
            0 | 1 => "losing this machine".to_owned(),
            hubs => format!("losing all {hubs} hubs"),
        };
        if let Some(peers) = self.with(ArchiveCondition::Current).filter(|_| self.is_on) {
            return format!("{subject} would cost the last few seconds: the archive is current on {peers}");
        }
        if let Some(&v1::ArchiveCopy { peer_id, at_ms, lacking, .. }) = self.newest() {
            let more = if lacking > 0 { format!(", and {lacking} forums or files") } else { String::new() };
            return format!(
                "{subject} would cost all since {}, where the archive on p{peer_id} ends{more}",
                date(at_ms)
            );
        }
        let lacking =
            if self.is_on { "no peer has the archive yet, and there is" } else { "there is no archive and" };
        let cost = match self.backup_at_ms {
            0 if self.has_volunteers => {
                format!("all accounts, sites, confined forums and images: {lacking} no backup")
            }
            0 => format!("everything: {lacking} no backup"),
            at_ms => format!(
                "all since the backup of {}, and that too unless it is on another machine",
                date(at_ms)
            ),
        };
        format!("{subject} would cost {cost}")
    }

    fn problem(&self) -> Option<String> {
        let is_first_start = self.newest().is_none() && self.with(ArchiveCondition::Starting).is_some();
        if !self.is_on || is_first_start {
            return None;
        }
        if self.with(ArchiveCondition::Current).is_some() {
            let mut current = self.copies.iter().filter(|copy| copy.condition() == ArchiveCondition::Current);
            let v1::ArchiveCopy { peer_id, failure, .. } = current.find(|copy| !copy.failure.is_empty())?;
            return Some(format!(
                "the archive on p{peer_id} cannot be renewed, so erasures do not reach it: {failure}"
            ));
        }
        let is_written = |copy: &&v1::ArchiveCopy| {
            matches!(copy.condition(), ArchiveCondition::Behind | ArchiveCondition::Starting)
        };
        Some(match (self.copies.iter().find(is_written), self.with(ArchiveCondition::NoRoom)) {
            (Some(v1::ArchiveCopy { peer_id, failure, .. }), _) => {
                let cause = if failure.is_empty() { "it is still being sent" } else { failure };
                format!("the archive on p{peer_id} is behind: {cause}. `hubctl archive status` shows all copies")
            }
            (None, Some(peers)) => format!("the archive does not fit on {peers}: raise --max-disk there, or add a machine with `hubctl invite --archive-only`"),
            (None, None) if self.copies.is_empty() && !self.has_volunteers => {
                "no peer keeps the archive yet: invite a volunteer, or add a machine with `hubctl invite --archive-only`".to_owned()
            }
            (None, None) if self.copies.is_empty() => {
                "no peer keeps the archive yet: if this lasts, start a peer of version 0.3.0 or later".to_owned()
            }
            (None, None) => "the archive is behind, because no peer of version 0.3.0 or later is connected to keep it: start one, or add a \
                             machine with `hubctl invite --archive-only`".to_owned(),
        })
    }
}

impl Health {
    /// All copies: as they are now if this hub leads, and else as the log has them.
    pub(crate) fn archive_copies(&self) -> Vec<v1::ArchiveCopy> {
        let own = self.archive.copies.lock().clone();
        if own.is_empty() {
            return self.log.read(|state| state.archive().copies.clone());
        }
        own.iter().map(|(peer, progress)| progress.judged(self.mesh.presence.find(*peer).is_some())).collect()
    }

    /// The connected peers that keep what a recovery has lost, or another server's archive.
    pub(crate) fn peers_with_forgotten_data(&self) -> Vec<PeerId> {
        let has_some =
            |status: v1::PeerStatus| status.leftovers().any(|kind| kind == v1::Leftover::Forgotten);
        let connected = self.mesh.presence.everyone().into_iter();
        connected.filter(|(_, at)| at.status().is_some_and(has_some)).map(|(peer, _)| peer).collect()
    }

    fn archive_facts(&self) -> Facts {
        Facts {
            is_on: self.log.read(HubState::has_archive),
            copies: self.archive_copies(),
            hubs: self.mesh.group.all().len(),
            has_volunteers: self.log.read(HubState::has_volunteers),
            backup_at_ms: self.log.read(|state| state.sites().backups().verified_at_ms),
        }
    }

    /// Returns whether a loss would cost only the last few seconds, and the cost in words.
    pub(crate) fn loss_summary(&self) -> (bool, String) {
        let facts = self.archive_facts();
        (facts.is_on && facts.with(ArchiveCondition::Current).is_some(), facts.cost_of_loss())
    }

    pub(super) fn add_archive(&self, report: &mut v1::HealthReport) {
        let facts = self.archive_facts();
        report.cost_of_loss = facts.cost_of_loss();
        if !facts.is_on {
            report.cost_of_loss += ". `hubctl archive on` keeps an encrypted archive on peers";
        }
        report.notes.push(report.cost_of_loss.clone());

        let problem = facts.problem();
        gauge!("loop_archive_behind").set(f64::from(problem.is_some()));
        let cramped = facts.with(ArchiveCondition::NoRoom).filter(|_| problem.is_none());
        report.notes.extend(cramped.map(|peers| format!("the archive does not fit on {peers}")));
        let urgent = report.problems.len() - report.not_urgent as usize;
        report.problems.splice(urgent..urgent, problem);

        let keepers: Vec<String> = self.peers_with_forgotten_data().iter().map(ToString::to_string).collect();
        if !keepers.is_empty() {
            report.notes.push(format!(
                "data that this server has lost is in the folder `forgotten` of {}. Erasures do not reach it: `hubctl archive discard` deletes it",
                keepers.join(", ")
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use ArchiveCondition::{Away, Behind, Current, NoRoom, Starting};

    use super::*;

    fn on(copies: &[(ArchiveCondition, u64)]) -> Facts {
        let copy = |(peer_id, &(condition, at_ms)): (u32, &(ArchiveCondition, u64))| v1::ArchiveCopy {
            peer_id,
            condition: condition.into(),
            at_ms,
            ..Default::default()
        };
        Facts { is_on: true, copies: (2..).zip(copies).map(copy).collect(), ..Facts::default() }
    }

    #[test]
    fn a_failure_is_a_problem_also_if_the_copy_is_current() {
        let mut facts = on(&[(Current, 1), (Behind, 1)]);
        facts.copies[1].failure = "too slow".into();
        assert_eq!(facts.problem(), None);
        facts.copies[0].failure = "f178 is damaged".into();
        assert!(facts.problem().unwrap().ends_with("f178 is damaged"));
    }

    #[test]
    fn the_cost_follows_the_best_copy_and_only_a_current_one_is_no_problem() {
        for (facts, cost, problem) in [
            (Facts::default(), "this machine would cost everything", None),
            (
                Facts { has_volunteers: true, hubs: 3, ..Facts::default() },
                "all 3 hubs would cost all accounts",
                None,
            ),
            (Facts { backup_at_ms: 1000, ..Facts::default() }, "backup of 1970-01-01 00:00:01", None),
            (Facts { is_on: false, ..on(&[(Current, 1)]) }, "everything", None),
            (on(&[]), "everything", Some("no peer")),
            (on(&[(Starting, 0)]), "everything", None),
            (on(&[(NoRoom, 0)]), "everything", Some("does not fit on p2")),
            (on(&[(NoRoom, 0), (Current, 1)]), "few seconds", None),
            (on(&[(Away, 5000), (Behind, 1000)]), "since 1970-01-01 00:00:05", Some("p3 is behind")),
            (on(&[(Away, 5000), (Starting, 0)]), "on p2 ends", Some("p3 is behind")),
        ] {
            assert!(facts.cost_of_loss().contains(cost), "{}", facts.cost_of_loss());
            assert_eq!(facts.problem().is_some(), problem.is_some(), "{cost}");
            assert!(facts.problem().unwrap_or_default().contains(problem.unwrap_or_default()), "{cost}");
        }
    }
}
