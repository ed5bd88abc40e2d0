//! What has happened in a group, by one look at it or by two. Pure.

use std::time::{Duration, UNIX_EPOCH};

use loop_proto::{
    cluster_changes::{Change, HubChange, PeerChange, Snapshot, is_under_way},
    time::LAST_SECOND,
    v1::{self, PeerState},
};
use serde::Serialize;

use super::{
    super::{names::Names, table::Width},
    View,
    migrations::{ended, named_way},
    some,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EventView {
    at_ms: u64,
    what: &'static str,
    /// Whom it concerns, as orders name them: `h1`, `p3`, `f12`. Nothing: the group.
    of: Option<String>,
    text: String,
}

/// The oldest first.
#[derive(Debug, Serialize)]
pub struct EventsView {
    pub events: Vec<EventView>,
}

/// Below what was before.
const BACK_AGAIN: &str = "\nWho was away and came back is not listed; --follow tells that as it happens\n";

/// What it is, whom it concerns, and the sentence.
type Happened = (&'static str, Option<String>, String);

/// A group as hubs tell of it at one moment.
pub struct Scene {
    cluster: Snapshot,
    names: Names,
}

impl EventView {
    fn new(at_ms: u64, (what, of, text): Happened) -> Self {
        Self { at_ms, what, of, text }
    }

    /// Something that concerns the group.
    pub fn of_group(at_ms: u64, what: &'static str, text: &str) -> Self {
        Self { at_ms, what, of: None, text: text.to_owned() }
    }

    /// With its time, by UTC.
    pub fn line(&self, width: Width) -> String {
        let seconds = (self.at_ms / 1000).min(LAST_SECOND);
        let date = httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(seconds));
        // Of `Sat, 21 Nov 2026 03:49:23 GMT` neither the day of the week nor the year.
        width.wrap(&format!("{}{}  {}", &date[5..12], &date[17..], self.text), 21)
    }
}

impl Scene {
    /// What hubs have answered.
    pub fn new(status: v1::StatusReply, peers: Vec<v1::PeerInfo>, moves: Vec<v1::InvitationInfo>) -> Self {
        Self { cluster: Snapshot::new(status, peers.clone(), moves), names: Names::new(peers) }
    }

    /// What is known of what was before: who has joined, since when who is away, how moves have ended, and which hubs are not
    /// reached now. The newest `limit`.
    pub fn history(&self, limit: usize, now_ms: u64) -> Vec<EventView> {
        let known = self.cluster.peers.values().filter(|peer| peer.state() != PeerState::Removed);
        let joined = known.clone().map(|peer| {
            EventView::new(peer.registered_at_ms, self.peer("peer-joined", peer.peer_id, "has joined"))
        });
        let away = known.filter_map(|peer| {
            let since_ms = now_ms.saturating_sub(peer.away_ms?);
            Some(EventView::new(since_ms, self.peer("peer-away", peer.peer_id, "went away")))
        });
        let over = self.cluster.moves.values().filter(|info| !is_under_way(info));
        let over = over.map(|info| EventView::new(info.changed_at_ms, self.ended(info)));
        let unreached = self.cluster.status.hubs.iter().filter(|hub| !hub.reachable).filter_map(|info| {
            let id = info.node.as_ref()?.node_id;
            Some(EventView::new(now_ms, hub("hub-lost", id, "is not reached; since when is not known")))
        });
        let mut events: Vec<EventView> = joined.chain(away).chain(over).chain(unreached).collect();
        events.sort_by_key(|event| event.at_ms);
        events.drain(..events.len().saturating_sub(limit));
        events
    }

    /// What has happened since the look `before`, as of now.
    pub fn since(&self, before: &Self, at_ms: u64) -> Vec<EventView> {
        let changes = self.cluster.changes_since(&before.cluster);
        changes.iter().map(|change| EventView::new(at_ms, self.describe(change))).collect()
    }

    fn describe(&self, change: &Change<'_>) -> Happened {
        let reporter = self.cluster.status.hub_id;
        match *change {
            Change::Leader(Some(leader)) => hub("leader", leader, "leads"),
            Change::Leader(None) => ("no-leader", None, "no hub leads".to_owned()),
            Change::NotServing(why) => hub(
                "not-serving",
                reporter,
                &format!("does not serve: {}", why.unwrap_or("see `hubctl status`")),
            ),
            Change::Serving => hub("serving", reporter, "serves"),
            Change::ForumsLost(count) => {
                ("forums-lost", None, format!("forums without a live copy: {count}"))
            }
            Change::ForumsBack => ("forums-back", None, "every forum has a live copy again".to_owned()),
            Change::GapsOpened(count) => {
                ("gaps-opened", None, format!("forums that may lack messages: {count}"))
            }
            Change::GapsClosed => ("gaps-closed", None, "no forum has a gap any more".to_owned()),
            Change::Hub(id, HubChange::Joined) => hub("hub-joined", id, "has joined the group"),
            Change::Hub(id, HubChange::Lost) => hub("hub-lost", id, "is not reached"),
            Change::Hub(id, HubChange::Back) => hub("hub-back", id, "is reached again"),
            Change::Hub(id, HubChange::Left) => hub("hub-left", id, "has left the group"),
            Change::Peer(id, PeerChange::Joined) => self.peer("peer-joined", id, "has joined"),
            Change::Peer(id, PeerChange::Away) => self.peer("peer-away", id, "went away"),
            Change::Peer(id, PeerChange::Back { hub }) => {
                self.peer("peer-back", id, &format!("is connected to h{hub}"))
            }
            // An archive-only peer is stored as paused while it is in service, so that it gets no forums.
            Change::Peer(id, PeerChange::State(PeerState::Paused))
                if self.names.get(id).is_some_and(|info| info.archive_only) =>
            {
                self.peer("peer-state", id, "is in service again")
            }
            Change::Peer(id, PeerChange::State(state)) => {
                self.peer("peer-state", id, &format!("is {}", state.word()))
            }
            Change::Peer(id, PeerChange::Suspended { breach }) => {
                self.peer("peer-suspended", id, &format!("was suspended for {breach}"))
            }
            Change::MoveBegun(info) => {
                let way = named_way(some(info.replaces), info.target, &self.names);
                (
                    "move-begun",
                    Some(format!("f{}", info.forum_id)),
                    format!("f{}  {way}  begun", info.forum_id),
                )
            }
            Change::MoveEnded(info) => self.ended(info),
        }
    }

    fn ended(&self, info: &v1::InvitationInfo) -> Happened {
        let text = ended(info, &self.names).trim_end().to_owned();
        ("move-ended", Some(format!("f{}", info.forum_id)), text)
    }

    fn peer(&self, what: &'static str, id: u32, does: &str) -> Happened {
        (what, Some(format!("p{id}")), format!("{} {does}", self.names.with_id(id)))
    }
}

fn hub(what: &'static str, id: u64, does: &str) -> Happened {
    (what, Some(format!("h{id}")), format!("h{id} {does}"))
}

impl View for EventsView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        if self.events.is_empty() {
            return "nothing is known to have happened\n".to_owned();
        }
        let lines: String = self.events.iter().map(|event| event.line(width)).collect();
        lines + BACK_AGAIN
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::InvitationStatus;

    use super::*;

    fn peer(peer_id: u32, connected_to: Option<u64>) -> v1::PeerInfo {
        let away_ms = connected_to.is_none().then_some(60_000);
        let state = PeerState::Active.into();
        let name = if peer_id == 3 { "attic".to_owned() } else { String::new() };
        v1::PeerInfo {
            peer_id,
            name,
            connected_to,
            away_ms,
            state,
            registered_at_ms: 1000,
            ..Default::default()
        }
    }

    fn moving(status: InvitationStatus) -> v1::InvitationInfo {
        v1::InvitationInfo {
            invitation_id: 77,
            forum_id: 12,
            target: 3,
            replaces: 2,
            status: status.into(),
            changed_at_ms: 50_000,
            ..Default::default()
        }
    }

    fn scene(leader: Option<u64>, reached: &[(u64, bool)]) -> Scene {
        let hub = |(node_id, reachable): &(u64, bool)| v1::HubInfo {
            node: Some(v1::HubNode { node_id: *node_id, ..Default::default() }),
            reachable: *reachable,
            ..Default::default()
        };
        let is_led = leader.is_some();
        let health = v1::HealthReport { ready: is_led, quorum: is_led, ..Default::default() };
        let hubs = reached.iter().map(hub).collect();
        let status = v1::StatusReply { hub_id: 1, leader, hubs, health: Some(health), ..Default::default() };
        Scene::new(status, vec![peer(2, Some(1)), peer(3, Some(1))], vec![])
    }

    fn told(events: &[EventView]) -> Vec<(&str, &str)> {
        events.iter().map(|event| (event.what, event.text.as_str())).collect()
    }

    #[test]
    fn a_new_gap_is_told_and_the_end_of_the_last_one_by_a_hub_that_can_know() {
        let with = |gaps, leader| {
            let mut scene = scene(leader, &[(1, true)]);
            scene.cluster.status.health.as_mut().unwrap().forums_with_gap = gaps;
            scene
        };
        let of_gaps = |before, now, leader| -> Vec<&str> {
            let events = with(now, leader).since(&with(before, leader), 5);
            events.iter().map(|event| event.what).filter(|what| what.starts_with("gaps")).collect()
        };
        assert_eq!(of_gaps(1, 2, Some(1)), ["gaps-opened"]);
        assert_eq!(of_gaps(2, 0, Some(1)), ["gaps-closed"]);
        assert!(of_gaps(2, 1, Some(1)).is_empty() && of_gaps(2, 0, None).is_empty());
    }

    #[test]
    fn what_differs_between_two_looks_has_happened() {
        let before = scene(Some(2), &[(1, true), (2, true), (3, false)]);
        assert!(before.since(&scene(Some(2), &[(1, true), (2, true), (3, false)]), 5).is_empty());
        let mut now = scene(None, &[(1, true), (2, false), (4, true)]);
        now.cluster.peers.insert(3, v1::PeerInfo { state: PeerState::Draining.into(), ..peer(3, None) });
        now.cluster.peers.insert(4, peer(4, Some(1)));
        now.cluster.moves.insert(77, moving(InvitationStatus::Waiting));
        assert_eq!(
            told(&now.since(&before, 5)),
            [
                ("no-leader", "no hub leads"),
                ("not-serving", "h1 does not serve: see `hubctl status`"),
                ("hub-lost", "h2 is not reached"),
                ("hub-joined", "h4 has joined the group"),
                ("hub-left", "h3 has left the group"),
                ("peer-away", "p3 attic went away"),
                ("peer-state", "p3 attic is draining"),
                ("peer-joined", "p4 has joined"),
                ("move-begun", "f12  p2 → p3 attic  begun"),
            ]
        );
        let mut then = scene(Some(1), &[(1, true), (2, true), (4, true)]);
        then.cluster.moves.insert(77, moving(InvitationStatus::Completed));
        then.cluster.status.health.as_mut().unwrap().forums_without_live_copy = 3;
        let events = then.since(&now, 7000);
        assert_eq!(
            events[0],
            EventView { of: Some("h1".into()), ..EventView::of_group(7000, "leader", "h1 leads") }
        );
        assert!(told(&events).contains(&("forums-lost", "forums without a live copy: 3")), "{events:?}");
        let mut alone = scene(Some(1), &[(1, true), (2, false), (4, false)]);
        alone.cluster.status.health.as_mut().unwrap().quorum = false;
        assert_eq!(told(&alone.since(&then, 8))[0], ("no-leader", "no hub leads"), "it led last");
        // Who is cut off from the others says nothing of their peers.
        let cut_off = now.since(&then, 9);
        assert!(!told(&cut_off).iter().any(|(what, _)| what.starts_with("forums")), "{cut_off:?}");
        assert!(told(&events).contains(&("move-ended", "f12  p2 → p3 attic  completed")), "{events:?}");
        assert!(told(&events).contains(&("peer-back", "p3 attic is connected to h1")), "{events:?}");
    }

    #[test]
    fn what_was_before_is_told_as_far_as_hubs_still_know_it() {
        let mut scene = scene(Some(1), &[(1, true), (2, false)]);
        scene.cluster.peers.insert(3, peer(3, None));
        scene.cluster.moves.insert(77, moving(InvitationStatus::Timeout));
        let now_ms = 1_795_232_963_000;
        scene.cluster.moves.get_mut(&77).unwrap().changed_at_ms = now_ms - 120_000;
        let events = scene.history(3, now_ms);
        assert_eq!(
            told(&events),
            [
                ("move-ended", "f12  p2 → p3 attic  timeout"),
                ("peer-away", "p3 attic went away"),
                ("hub-lost", "h2 is not reached; since when is not known"),
            ]
        );
        let text = EventsView { events }.text(0);
        assert!(text.contains(" GMT  p3 attic went away\n") && text.contains("--follow"), "{text}");
        assert_eq!(scene.history(9, now_ms).len(), 5);
    }

    #[test]
    fn a_time_is_a_day_and_a_time_of_day() {
        let event = EventView::of_group(1_795_232_963_000, "leader", "h1 leads");
        assert_eq!(event.line(Width::USUAL), "21 Nov 03:49:23 GMT  h1 leads\n");
        EventView::of_group(u64::MAX, "leader", "").line(Width::USUAL);
    }
}
