//! Answers an operator's three questions: is it working, what would a loss cost, and what should I do next?
//!
//! The dashboard and `hubctl status` both begin with these answers.

use loop_hub_fleet::placement::loss::Protection;
use loop_proto::{
    peer_downloads::{FOLDER, PeerDownload},
    v1,
};
use loop_raft_store::machine::{HubState, PeerState};

use super::context::AdminContext;

/// How far the server is set up.
#[derive(Clone, Copy, Default)]
struct Progress {
    sites: u64,
    has_archive: bool,
    volunteers: u64,
    is_safe: bool,
    needs_offline_volunteers: bool,
}

pub(super) fn overview(cx: &AdminContext, health: &v1::HealthReport) -> v1::OverviewReply {
    let volunteers: Vec<_> = cx.log.read(|state| {
        let others = state.peers().filter(|peer| !peer.is_anchor() && peer.state != PeerState::Removed);
        others.map(|peer| peer.id).collect()
    });
    let connected = volunteers.iter().filter(|peer| cx.mesh.presence.find(**peer).is_some());
    let loss = cx.health.loss();
    // A hub without a quorum knows only what the leader noted last.
    let is_safe = loss.protection().is_safe() && health.quorum;
    let when =
        if health.quorum { "Right now" } else { "This hub cannot tell without a leader. When it last knew" };
    let progress = Progress {
        sites: cx.log.read(|state| state.sites().all().len() as u64),
        has_archive: cx.log.read(HubState::has_archive),
        volunteers: volunteers.len() as u64,
        is_safe,
        needs_offline_volunteers: loss.protection() == Protection::Uncertain,
    };

    let overloads = cx.health.overloads();
    let (state, working) = match health.ready && overloads.iter().any(|overload| overload.is_urgent) {
        true => ("warning", "Partly. This hub was overloaded within the last minute.".to_owned()),
        false => working(health, cx.health.fails_some_requests()),
    };
    let (next_step, next) = next_step(health, progress);
    v1::OverviewReply {
        state: state.to_owned(),
        working,
        is_safe,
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
        overloads: overloads.into_iter().map(|overload| overload.text).collect(),
    }
}

fn has_published_peer(state: &HubState) -> bool {
    let paths = state.manifest().after(FOLDER).map(|(path, _)| path);
    paths
        .take_while(|path| path.starts_with(FOLDER))
        .any(|path| PeerDownload::published_at(path).is_some_and(|file| file.has_peer()))
}

fn working(health: &v1::HealthReport, fails_some_requests: bool) -> (&'static str, String) {
    if !health.ready {
        return ("down", "No. This hub cannot serve visitors now.".to_owned());
    }
    if fails_some_requests || health.forums_without_live_copy > 0 {
        return ("warning", "Partly. Some forums or images cannot be read or written.".to_owned());
    }
    match health.problems.len() {
        0 => ("ok", "Yes. Visitors can read and write.".to_owned()),
        1 => ("warning", "Yes, but one problem needs your attention.".to_owned()),
        problems => ("warning", format!("Yes, but {problems} problems need your attention.")),
    }
}

fn next_step(health: &v1::HealthReport, progress: Progress) -> (&'static str, String) {
    // An archive without a peer is reported as a problem, but it is also the usual state halfway through the set-up.
    let awaits_peer = progress.has_archive && progress.volunteers == 0;
    let expected_problems = usize::from(awaits_peer && health.ready);
    if health.problems.len() > expected_problems {
        return ("fix", format!("Fix this first: {}.", health.problems[0].trim_end_matches('.')));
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
    } else if !progress.is_safe {
        ("wait", "Wait until the archive is complete.")
    } else {
        ("none", "Nothing needs your attention.")
    };
    (step, sentence.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn health(ready: bool, problems: usize) -> v1::HealthReport {
        v1::HealthReport { ready, problems: vec!["a problem".to_owned(); problems], ..Default::default() }
    }

    #[test]
    fn a_server_that_refuses_some_requests_works_only_partly() {
        assert!(working(&health(true, 1), false).1.starts_with("Yes"));
        assert!(working(&health(true, 1), true).1.starts_with("Partly"));
    }

    #[test]
    fn problems_come_first_and_then_the_steps_of_the_set_up() {
        let new = Progress::default();
        let with_site = Progress { sites: 1, ..new };
        let with_archive = Progress { has_archive: true, ..with_site };
        let with_peer = Progress { volunteers: 1, ..with_archive };
        let complete = Progress { is_safe: true, ..with_peer };
        let without_sites = v1::HealthReport { forums: 3, ..health(true, 0) };

        for (health, progress, state, step) in [
            (health(true, 0), new, "ok", "site"),
            (without_sites, new, "ok", "archive"),
            (health(true, 0), with_site, "ok", "archive"),
            (health(true, 1), with_archive, "warning", "volunteer"),
            (health(true, 2), with_archive, "warning", "fix"),
            (health(false, 1), with_archive, "down", "fix"),
            (health(true, 0), with_peer, "ok", "wait"),
            (health(true, 0), complete, "ok", "none"),
            (health(true, 1), complete, "warning", "fix"),
            (health(false, 0), complete, "down", "fix"),
        ] {
            assert_eq!(working(&health, false).0, state, "{health:?}");
            assert_eq!(next_step(&health, progress).0, step, "{health:?}");
        }
    }
}
