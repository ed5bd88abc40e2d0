//! Answers an operator's three questions: is it working, what would a loss cost, and what should I do next?
//!
//! The dashboard and `hubctl status` both begin with these answers.

use loop_hub_fleet::placement::loss::Protection;
use loop_proto::{
    peer_downloads::{FOLDER, PeerDownload},
    problems::{Kind, refusals_in_words},
    v1,
};
use loop_raft_store::machine::{HubState, PeerState};

use super::context::AdminContext;
use crate::health::Report;

/// How far the server is set up.
#[derive(Clone, Copy, Default)]
struct Progress {
    sites: u64,
    has_archive: bool,
    volunteers: u64,
    is_safe: bool,
    is_beside_hubs: bool,
    needs_offline_volunteers: bool,
}

pub(super) fn overview(cx: &AdminContext, report: &Report) -> v1::OverviewReply {
    let health = &report.health;
    let volunteers: Vec<_> = cx.log.read(|state| {
        let others = state.peers().filter(|peer| !peer.is_anchor() && peer.state != PeerState::Removed);
        others.map(|peer| peer.id).collect()
    });
    let connected = volunteers.iter().filter(|peer| cx.mesh.presence.find(**peer).is_some());
    let loss = cx.health.loss();
    // A hub without a quorum knows only what the leader noted last.
    let is_complete = loss.protection().is_safe() && health.quorum;
    let is_beside_hubs = is_complete && !loss.after_loss_of_machines().protection().is_safe();
    let when =
        if health.quorum { "Right now" } else { "This hub cannot tell without a leader. When it last knew" };
    let progress = Progress {
        sites: cx.log.read(|state| state.sites().all().len() as u64),
        has_archive: cx.log.read(HubState::has_archive),
        volunteers: volunteers.len() as u64,
        is_safe: is_complete,
        is_beside_hubs,
        needs_offline_volunteers: loss.protection() == Protection::Uncertain,
    };

    let (state, working) = working(report);
    let (next_step, next) = next_step(report, progress);
    v1::OverviewReply {
        state: state.to_owned(),
        working,
        is_safe: is_complete,
        is_beside_hubs,
        new_server: cx.health.new_server().unwrap_or_default(),
        loss: format!("{when}, {}.", loss.cost()),
        next_step: next_step.to_owned(),
        next,
        sites: progress.sites,
        volunteers: progress.volunteers,
        volunteers_connected: connected.count() as u64,
        volunteers_read: cx.log.read(HubState::exposure).notice(),
        has_downloads: cx.chat.has_bundled_peer() || cx.log.read(has_published_peer),
        public_url: cx.chat.public_url().unwrap_or_default().to_owned(),
        encryption: cx.health.encryption_progress(),
        overloads: cx.health.overloads().into_iter().map(|overload| overload.text).collect(),
    }
}

fn has_published_peer(state: &HubState) -> bool {
    let paths = state.manifest().after(FOLDER).map(|(path, _)| path);
    paths
        .take_while(|path| path.starts_with(FOLDER))
        .any(|path| PeerDownload::published_at(path).is_some_and(|file| file.has_peer()))
}

fn working(report: &Report) -> (&'static str, String) {
    let v1::Diagnosis { problems, refused, .. } = &report.diagnosis;
    let cannot: String =
        refusals_in_words(refused).iter().map(|clause| format!(" Visitors cannot {clause}.")).collect();
    if !report.health.ready {
        return ("down", format!("No. This hub cannot serve visitors now.{cannot}"));
    }
    if problems
        .iter()
        .any(|problem| problem.is(Kind::Overload) && problem.is_urgent() && problem.reported_by == 0)
    {
        return ("warning", format!("Partly. This hub was overloaded within the last minute.{cannot}"));
    }
    if !refused.is_empty() {
        return ("warning", format!("Partly.{cannot}"));
    }
    match problems.len() {
        0 => ("ok", "Yes. Visitors can read and write.".to_owned()),
        1 => ("warning", "Yes, but one problem needs your attention.".to_owned()),
        problems => ("warning", format!("Yes, but {problems} problems need your attention.")),
    }
}

fn next_step(report: &Report, progress: Progress) -> (&'static str, String) {
    let health = &report.health;
    // An archive without a peer is reported as a problem, but it is also the usual state halfway through the set-up.
    let awaits_peer = progress.has_archive && progress.volunteers == 0;
    let is_expected = |problem: &v1::Problem| awaits_peer && problem.is(Kind::ArchiveBehind);
    if let Some(first) = report.diagnosis.problems.iter().find(|problem| !is_expected(problem)) {
        return ("fix", format!("Fix this first: {}.", first.text.trim_end_matches('.')));
    }

    let (step, sentence) = if !health.ready {
        ("fix", "Wait until this hub has caught up.")
    } else if awaits_peer {
        ("volunteer", "Invite a volunteer, or add a machine of your own, to keep the archive.")
    } else if progress.sites == 0 && health.forums <= 1 && !progress.has_archive {
        // The one forum may be the front page's. A server with more is in use, and may need no sites.
        ("site", "Create a site, and put its chat on your pages.")
    } else if !progress.has_archive {
        ("archive", "Turn on the archive, so that a lost server can be recovered.")
    } else if progress.needs_offline_volunteers {
        ("volunteer", "Add a machine that keeps only the archive. It also gets what volunteers hold.")
    } else if progress.is_beside_hubs {
        ("volunteer", "Add a peer on another machine, so that the archive outlives this one.")
    } else if !progress.is_safe {
        ("wait", "Wait until the archive is complete.")
    } else {
        ("none", "Nothing needs your attention.")
    };
    (step, sentence.to_owned())
}

#[cfg(test)]
mod tests {
    use loop_proto::problems::{Extent, Request};

    use super::*;

    /// The first problem is that of an archive without a peer.
    fn health(ready: bool, problems: usize) -> Report {
        let kinds = [Kind::ArchiveBehind, Kind::LastCopy].into_iter().take(problems);
        let problems = kinds.map(|kind| kind.problem("a problem")).collect();
        Report {
            health: v1::HealthReport { ready, ..Default::default() },
            diagnosis: v1::Diagnosis { problems, ..Default::default() },
        }
    }

    #[test]
    fn a_server_that_refuses_some_requests_says_which_and_why() {
        let mut report = health(true, 1);
        assert!(working(&report).1.starts_with("Yes"));
        report.diagnosis.refused.push(Request::Image.refused(Extent::All, Kind::QuotaFull));
        assert_eq!(working(&report).1, "Partly. Visitors cannot share an image, because a quota is used up.");
    }

    #[test]
    fn problems_come_first_and_then_the_steps_of_the_set_up() {
        let new = Progress::default();
        let with_site = Progress { sites: 1, ..new };
        let with_archive = Progress { has_archive: true, ..with_site };
        let with_peer = Progress { volunteers: 1, ..with_archive };
        let complete = Progress { is_safe: true, ..with_peer };
        let mut without_sites = health(true, 0);
        without_sites.health.forums = 3;

        for (health, progress, state, step) in [
            (health(true, 0), new, "ok", "site"),
            (without_sites, new, "ok", "archive"),
            (health(true, 0), with_site, "ok", "archive"),
            (health(true, 1), with_archive, "warning", "volunteer"),
            (health(true, 2), with_archive, "warning", "fix"),
            (health(false, 1), with_archive, "down", "fix"),
            (health(true, 0), with_peer, "ok", "wait"),
            (health(true, 0), complete, "ok", "none"),
            (health(true, 0), Progress { is_beside_hubs: true, ..complete }, "ok", "volunteer"),
            (health(true, 1), complete, "warning", "fix"),
            (health(false, 0), complete, "down", "fix"),
        ] {
            assert_eq!(working(&health).0, state, "{health:?}");
            assert_eq!(next_step(&health, progress).0, step, "{health:?}");
        }
    }
}
