//! Finds out which requests of visitors would fail, by a dry run of the functions that admit real ones.
//!
//! Placement and the choice of an image's holders say whether a peer would take the data. The state machine says whether the log would
//! take the command. Neither changes anything, so the state may also be a copy in which an operator's order is already carried out.

use std::{collections::BTreeMap, sync::Arc};

use loop_hub_fleet::{content::Content, placement::Placement};
use loop_proto::{
    breakage::Bug,
    problems::{Action, Extent, Kind, Request},
    sites::Scope,
    v1,
};
use loop_raft_store::machine::{
    HubState, Limit, PeerState,
    sites::{self, Sites},
};
use tokio::time::Instant;

use super::{
    findings::{Refusals, WRITES, add_refusal},
    problems::{Facts, NO_ROOM, NamedPeer},
    seen::{Choosers, Health},
};

/// Each file of a small image has about this size. `storage.rs` reports when only large ones find no room.
const SMALL_IMAGE_BYTES: u64 = 4 << 10;
/// A look at all sites is followed by a pause of so many times its length.
const PAUSE_FACTOR: u32 = 100;

/// Why a request would fail.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    Limit(Limit),
    NoPeer,
    NoPeerTakesData,
    NoTrustedPeer,
}

impl Health {
    /// Has the status ask these for where new forums and images would go.
    pub fn watch_admission(&self, placement: Arc<Placement>, content: Arc<Content>) {
        self.choosers.get_or_init(|| Choosers { placement, content });
    }

    /// Tries each kind of write in the hub's own state.
    pub(super) fn try_writes(&self) -> Refusals {
        let sites = self.sample_sites();
        self.log.read(|state| self.try_writes_in(state, &sites))
    }

    /// Returns the requests that work now, and would fail in another state.
    pub(crate) fn newly_refused(&self, changed: &HubState) -> Vec<v1::RefusedRequest> {
        let before = self.try_writes().refused;
        let mut after = self.try_writes_in(changed, &self.sample_sites()).refused;
        after.retain(|new| {
            !before.iter().any(|old| old.request == new.request && (new.is_partial || !old.is_partial))
        });
        after
    }

    fn try_writes_in(&self, state: &HubState, sites: &[Scope]) -> Refusals {
        let mut found = Refusals::default();
        let Some(choosers) = self.choosers.get() else { return found };
        let post = ask_log(state.try_post());
        let new_forum = |site: Option<Scope>| post.and_then(|()| self.try_new_forum(choosers, state, site));
        let post_in = |site: &Scope| post.and_then(|()| ask_log(state.try_held_post(*site)));
        let is_desk = |site: &&Scope| state.sites().is_desk(**site);
        let conversation =
            |desk: &Scope| new_forum(Some(*desk)).and_then(|()| ask_log(state.try_conversation(*desk)));
        let image = self.try_image(choosers, state);
        let other_sites = sites.iter().filter(|site| !is_desk(site)).copied().map(Some);

        for (request, outcomes) in [
            (Request::Post, [post].into_iter().chain(sites.iter().map(post_in)).collect()),
            (Request::NewForum, [None].into_iter().chain(other_sites).map(new_forum).collect()),
            (Request::Conversation, sites.iter().filter(is_desk).map(conversation).collect()),
            (Request::Image, vec![image]),
        ] {
            let extent = if outcomes.iter().all(Result::is_err) { Extent::All } else { Extent::Partial };
            for obstacle in outcomes.into_iter().filter_map(Result::err) {
                let problem = self.explain(obstacle, state);
                let kind = Kind::of_label(&problem.kind).unwrap_or(Kind::Other);
                add_refusal(&mut found.refused, request.refused(extent, kind));
                if !found.problems.contains(&problem) {
                    found.problems.push(problem);
                }
            }
        }
        found
    }

    fn try_new_forum(
        &self,
        choosers: &Choosers,
        state: &HubState,
        site: Option<Scope>,
    ) -> Result<(), Obstacle> {
        let is_confined = site.is_some_and(|site| state.confines_new_forums(site))
            && !Bug::StatusIgnoresConfinement.is_on();
        let replicas = choosers.placement.try_choose(state, is_confined);
        if replicas.is_empty() {
            return Err(self.lack_of_peers(is_confined));
        }
        ask_log(state.try_new_forum(replicas, site.filter(|_| !Bug::StatusIgnoresConfinement.is_on())))
    }

    fn try_image(&self, choosers: &Choosers, state: &HubState) -> Result<(), Obstacle> {
        let is_false_alarm =
            Bug::StatusCriesWolf.is_on() && state.peers().any(|peer| peer.state == PeerState::Paused);
        if !choosers.content.would_take_image(state, SMALL_IMAGE_BYTES) || is_false_alarm {
            return Err(self.lack_of_peers(state.needs_trusted_peer(None)));
        }
        ask_log(state.try_image(SMALL_IMAGE_BYTES))
    }

    fn lack_of_peers(&self, needs_trusted: bool) -> Obstacle {
        match (self.mesh.presence.count(), needs_trusted) {
            (0, _) => Obstacle::NoPeer,
            (_, true) => Obstacle::NoTrustedPeer,
            (_, false) => Obstacle::NoPeerTakesData,
        }
    }

    fn explain(&self, obstacle: Obstacle, state: &HubState) -> v1::Problem {
        let with_resume = |problem: v1::Problem, needs_trusted: bool| {
            let mut resting =
                state.peers().filter(|peer| matches!(peer.state, PeerState::Paused | PeerState::Draining));
            let would_help = resting.find(|peer| {
                (peer.is_trusted() || !needs_trusted)
                    && !state.is_archive_only(peer.id)
                    && self.mesh.presence.find(peer.id).is_some()
            });
            let Some(peer) = would_help else { return problem };
            let name = NamedPeer(peer.id, peer.name.clone());
            let doing = if peer.state == PeerState::Paused { "paused" } else { "being emptied" };
            let others = if needs_trusted { "trusted peer" } else { "peer" };
            let text = format!(
                "{name} is {doing}, and no other {others} takes new data: `hubctl peer resume {}` ends that",
                peer.id
            );
            v1::Problem { text, ..problem }.about(peer.id).ended_by_resuming(peer.id)
        };
        match obstacle {
            Obstacle::NoPeer => Kind::NoPeer.problem("no peer is connected: start one (`hubctl peers`)"),
            Obstacle::NoPeerTakesData => {
                with_resume(Kind::NoPeerTakesData.problem(NO_PEER_TAKES_DATA), false)
            }
            Obstacle::NoTrustedPeer => with_resume(Kind::NoTrustedPeer.problem(NO_TRUSTED_PEER), true),
            Obstacle::Limit(Limit::Log) => Kind::LogFull.problem(NO_ROOM),
            Obstacle::Limit(Limit::Ids) => Kind::IdsUsedUp.problem(NO_IDS),
            Obstacle::Limit(Limit::Quota(name)) => crate::usage::full_quota(name),
            // A site's id begins the names of its forums, so it is a secret.
            Obstacle::Limit(Limit::OfSite(what)) => {
                let text = format!(
                    "a site has as many {what} as a site can have, so it takes no more: its owner must remove some (`hubctl site list`)"
                );
                Kind::QuotaFull.problem(text).about(what).with_remedy(Action::CheckLimits, "hubctl site list")
            }
            Obstacle::Limit(Limit::Other(code)) => Kind::Other.problem(format!(
                "the log would reject a visitor's request with {code:?}: please report this as a bug"
            )),
        }
    }

    fn sample_sites(&self) -> Vec<Scope> {
        let mut sample = self.sample_sites.lock();
        let began_at = Instant::now();
        if sample.kept_until.is_none_or(|until| until <= began_at) {
            sample.sites = largest_and_smallest(&self.log.read(|state| state.sites().clone()));
            sample.kept_until = Some(began_at + began_at.elapsed() * PAUSE_FACTOR);
        }
        sample.sites.clone()
    }
}

const NO_PEER_TAKES_DATA: &str = "no peer takes new forums or images: those that are connected are paused, are being emptied, keep only \
                                  the archive, or have no room left (`hubctl peers`). Let one take data again, or start another one";
const NO_TRUSTED_PEER: &str = "new images and confined forums, such as a desk's conversations, begin on a trusted peer, and none takes \
                               them: the anchors and the peers of `hubctl confine allow` are paused, being emptied, away or full \
                               (`hubctl peers`)";
const NO_IDS: &str = "no ids are left for new messages, users or forums, and AtomJump has no larger ones (`hubctl ids`): set up a new \
                      server";

fn ask_log(outcome: Result<(), Limit>) -> Result<(), Obstacle> {
    if Bug::StatusIgnoresQuotas.is_on() { Ok(()) } else { outcome.map_err(Obstacle::Limit) }
}

/// Returns the few sites that stand for all. Whether a site has room depends on its sort and its size, so the extremes of each sort do.
fn largest_and_smallest(all: &Sites) -> Vec<Scope> {
    let mut extremes = BTreeMap::new();
    for site in all.all() {
        let sort = (all.is_desk(site), all.confinement(site).is_some_and(|record| record.confined));
        let (forums, _) = all.usage(site, sites::Kind::Forum);
        let [smallest, largest] = extremes.entry(sort).or_insert([(forums, site); 2]);
        *smallest = (forums, site).min(*smallest);
        *largest = (forums, site).max(*largest);
    }
    let mut sample: Vec<Scope> = extremes.into_values().flatten().map(|(_, site)| site).collect();
    sample.extend(all.all().max_by_key(|site| all.usage(*site, sites::Kind::Held)));
    sample.sort_unstable();
    sample.dedup();
    sample
}

/// Returns the requests that fail before any peer or rule is asked. Real requests check the same facts first.
pub(super) fn refused_at_the_door(facts: &Facts, awaits_restore: bool) -> Vec<v1::RefusedRequest> {
    let (requests, kind): (&[Request], Kind) = if awaits_restore {
        (&Request::ALL, Kind::AwaitsRestore)
    } else if !facts.quorum {
        (&Request::ALL, Kind::NoMajority)
    } else if !facts.is_committing() {
        (&WRITES, Kind::CannotCommit)
    } else if !facts.current {
        (&Request::ALL, Kind::CatchingUp)
    } else if facts.disks.shortage.is_some() {
        (&WRITES, Kind::DiskFull)
    } else if !facts.has_room {
        (&WRITES, Kind::LogFull)
    } else {
        return Vec::new();
    };
    requests.iter().map(|request| request.refused(Extent::All, kind)).collect()
}
