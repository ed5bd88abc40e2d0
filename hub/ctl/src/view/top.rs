//! Which forums and peers have the most to do.

use std::cmp::Reverse;

use loop_proto::v1;
use serde::Serialize;

use super::{
    super::table::{Table, Width},
    View,
    group::leads,
    health::HealthView,
    peers, size,
};

#[derive(Debug, Serialize)]
pub struct TopView {
    /// Who leads, as far as that is certain, in words.
    #[serde(skip)]
    leads: String,
    leader: Option<u64>,
    connected_peers: u64,
    /// Messages that no peer has executed yet.
    open_tasks: u64,
    health: Option<HealthView>,
    /// With the most to do first, as the peers.
    forums: Vec<BusyForum>,
    peers: Vec<BusyPeer>,
}

view! {
    #[derive(Debug, Serialize)]
    struct BusyForum from info: v1::ForumInfo
    where assignment = info.assignment.unwrap_or_default();
    {
        forum: u32 = info.forum_id,
        tasks_per_minute: u64,
        reads_per_minute: u64,
        open_tasks: u64,
        primary: u32 = assignment.primary,
        replicas: Vec<u32> = assignment.replicas,
    }
}

view! {
    #[derive(Debug, Serialize)]
    struct BusyPeer from info: v1::PeerInfo {
        peer: u32 = info.peer_id,
        name: String,
        requests_per_minute: u64,
        executing: u32,
        forums: u32,
        primaries: u32,
        disk_bytes: u64,
        memory_bytes: u64,
    }
}

impl TopView {
    /// Of peers that are connected, and at most `limit` of them.
    pub fn new(
        status: v1::StatusReply,
        forums: Vec<v1::ForumInfo>,
        mut peers: Vec<v1::PeerInfo>,
        limit: usize,
    ) -> Self {
        peers.retain(|peer| peer.connected_to.is_some());
        peers.sort_by_key(|peer| Reverse((peer.requests_per_minute, peer.executing)));
        peers.truncate(limit);
        Self {
            leads: leads(&status),
            leader: status.leader,
            connected_peers: status.connected_peers,
            open_tasks: status.open_tasks,
            health: status.health.map(HealthView::from),
            forums: forums.into_iter().map(BusyForum::from).collect(),
            peers: peers.into_iter().map(BusyPeer::from).collect(),
        }
    }

    /// Adds the problems as values, the refused requests and the duties.
    pub fn with(self, diagnosis: v1::Diagnosis) -> Self {
        Self { health: self.health.map(|health| health.with(diagnosis)), ..self }
    }

    fn head(&self) -> String {
        let health = self.health.as_ref().map(HealthView::text).unwrap_or_default();
        let Self { leads, connected_peers: peers, open_tasks: waiting, .. } = self;
        format!("{leads}\npeers connected: {peers}, messages waiting: {waiting}\n{health}")
    }

    fn forums(&self, width: Width) -> String {
        if self.forums.is_empty() {
            return "no forum has had anything to do lately\n".to_owned();
        }
        let mut table =
            Table::new(&["FORUM", "MESSAGES/MIN", "READS/MIN", "WAITING", "PRIMARY", "COPIES ON"])
                .sentences(&["COPIES ON"]);
        for forum in &self.forums {
            table.row(vec![
                format!("f{}", forum.forum),
                forum.tasks_per_minute.to_string(),
                forum.reads_per_minute.to_string(),
                forum.open_tasks.to_string(),
                format!("p{}", forum.primary),
                peers(&forum.replicas),
            ]);
        }
        table.render_within(width)
    }

    fn peers(&self, width: Width) -> String {
        if self.peers.is_empty() {
            return "no peer is connected\n".to_owned();
        }
        let mut table = Table::new(&[
            "PEER",
            "NAME",
            "REQUESTS/MIN",
            "EXECUTING",
            "FORUMS",
            "PRIMARIES",
            "DISK USED",
            "MEMORY",
        ])
        .names(&["NAME"])
        .extras(&["DISK USED", "MEMORY"]);
        for peer in &self.peers {
            table.row(vec![
                format!("p{}", peer.peer),
                peer.name.clone(),
                peer.requests_per_minute.to_string(),
                peer.executing.to_string(),
                peer.forums.to_string(),
                peer.primaries.to_string(),
                size(peer.disk_bytes),
                size(peer.memory_bytes),
            ]);
        }
        table.render_within(width)
    }
}

impl View for TopView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        format!("{}\n{}\n{}", self.head(), self.forums(width), self.peers(width))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_with_the_most_to_do_come_first_and_those_that_are_away_not_at_all() {
        let peer = |peer_id, requests_per_minute, connected_to| v1::PeerInfo {
            peer_id,
            requests_per_minute,
            connected_to,
            name: format!("peer-{peer_id}"),
            ..Default::default()
        };
        let peers =
            vec![peer(1, 5, Some(1)), peer(2, 600, Some(2)), peer(3, 900, None), peer(4, 60, Some(1))];
        let assignment = v1::Assignment { primary: 2, replicas: vec![2, 4], ..Default::default() };
        let busy = v1::ForumInfo {
            forum_id: 12,
            tasks_per_minute: 7,
            reads_per_minute: 4000,
            assignment: Some(assignment),
            ..Default::default()
        };
        let status = v1::StatusReply { leader: Some(2), connected_peers: 3, ..Default::default() };
        let view = TopView::new(status.clone(), vec![busy], peers, 2);
        let told: Vec<u32> = view.peers.iter().map(|peer| peer.peer).collect();
        assert_eq!(told, [2, 4]);
        let text = view.text(0);
        for part in ["h2 leads in term 0\npeers connected: 3", "f12", "4000", "p2 p4", "peer-2", "600"] {
            assert!(text.contains(part), "{part:?} in {text}");
        }
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        let idle = TopView::new(status, vec![], vec![], 2).text(0);
        assert!(idle.contains("no forum has had") && idle.contains("no peer is connected"), "{idle}");
    }

    #[test]
    fn a_hub_without_a_majority_behind_it_is_not_said_to_lead() {
        let health = Some(v1::HealthReport::default());
        let status = v1::StatusReply { leader: Some(2), health, ..Default::default() };
        let text = TopView::new(status, vec![], vec![], 2).text(0);
        assert!(text.contains("NO MAJORITY") && !text.contains("h2 leads"), "{text}");
    }
}
