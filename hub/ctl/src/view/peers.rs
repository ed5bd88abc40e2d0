//! The volunteers' machines.

use loop_proto::v1;
use serde::Serialize;

use super::{
    super::table::{Table, Width, clean},
    ForumsView, View, ago, dash, long, size,
};

/// The columns of the list, and the lines of one peer's details.
const COLUMNS: &[&str] = &[
    "PEER", "NAME", "HUB", "STATE", "FORUMS", "PRIMARY", "OWNER", "PRESENT", "PROVEN", "DISK", "JOINING",
    "NETWORK", "BY TOKEN", "LIMITS", "MEMORY", "CURSOR", "BUSY", "REQUESTS", "JOINED",
];

#[derive(Debug, Serialize)]
pub struct PeersView {
    peers: Vec<PeerView>,
}

/// One peer, and the forums that it stores.
#[derive(Debug, Serialize)]
pub struct PeerDetailsView {
    #[serde(flatten)]
    pub peer: PeerView,
    pub stored: ForumsView,
}

view! {
    #[derive(Debug, Serialize)]
    pub struct PeerView from peer: v1::PeerInfo {
        peer: u32 = peer.peer_id,
        name: String,
        owner: String,
        network: String,
        connected_to_hub: Option<u64> = peer.connected_to,
        state: &'static str = peer.state().word(),
        cursor: u64,
        executing: u32,
        forums: u32,
        primaries: u32,
        joining: u32,
        disk_bytes: u64,
        memory_bytes: u64,
        requests: u64,
        requests_per_minute: u64,
        limits: LimitsView = peer.limits.unwrap_or_default().into(),
        registered_at_ms: u64,
        /// Nothing while it is connected.
        away_ms: Option<u64>,
        present_permille: u32,
        proven: bool,
        by_token: bool,
        breaches: u32,
        breach: String,
        suspended_ms: u64,
        /// On the disk that its folder is on; nothing while it is away, or does not tell.
        free_bytes: Option<u64>,
        is_short_of_disk: bool = peer.disk_short,
        copied: bool,
        expired: bool,
        anchor_of_hub: Option<u64> = (peer.anchor_of != 0).then_some(peer.anchor_of),
        /// It gets nothing but the encrypted archive.
        archive_only: bool,
        files: u64,
    }
}

view! {
    /// What a volunteer gives; nothing where there is no limit, or the peer is away.
    #[derive(Debug, Serialize)]
    struct LimitsView from limits: v1::PeerLimits
    where some = |limit: u64| (limit > 0).then_some(limit);
    {
        disk_bytes: Option<u64> = some(limits.disk_bytes),
        memory_bytes: Option<u64> = some(limits.memory_bytes),
        bytes_per_second: Option<u64> = some(limits.bytes_per_second),
        forums: Option<u64> = some(limits.forums.into()),
        forum_bytes: Option<u64> = some(limits.forum_bytes),
    }
}

impl LimitsView {
    fn text(&self) -> String {
        let told = [
            self.disk_bytes.map(|bytes| format!("disk {}", size(bytes))),
            self.memory_bytes.map(|bytes| format!("memory {}", size(bytes))),
            self.bytes_per_second.map(|bytes| format!("{}/s", size(bytes))),
            self.forums.map(|forums| format!("{forums} forums")),
            self.forum_bytes.map(|bytes| format!("a forum {}", size(bytes))),
        ];
        dash(&told.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }
}

impl From<Vec<v1::PeerInfo>> for PeersView {
    fn from(peers: Vec<v1::PeerInfo>) -> Self {
        Self { peers: peers.into_iter().map(PeerView::from).collect() }
    }
}

impl PeerView {
    /// `h2`, or for how long it has been on none.
    fn at(&self) -> String {
        match (self.connected_to_hub, self.away_ms) {
            (Some(hub), _) => format!("h{hub}"),
            (None, Some(ms)) => format!("away {}", long(ms)),
            (None, None) => "away".to_owned(),
        }
    }

    /// What it may do now.
    fn state(&self) -> String {
        match self.suspended_ms {
            0 if self.expired => "expired".to_owned(),
            0 if self.archive_only && self.state == "paused" => "archive".to_owned(),
            0 => self.state.to_owned(),
            ms => format!("suspended, {} more", long(ms.next_multiple_of(1000))),
        }
    }

    /// What it said that cannot be.
    fn broke(&self) -> Option<String> {
        let times = match self.breaches {
            0 => return None,
            1 => "once".to_owned(),
            times => format!("{times} times"),
        };
        let owner = if self.owner.is_empty() { String::new() } else { format!(" of {}", self.owner) };
        let (peer, name, breach) = (self.peer, &self.name, &self.breach);
        Some(format!("p{peer} {name}{owner} was suspended {times}, last for {breach}"))
    }

    /// That it gets nothing more, if its disk is nearly full or refuses writes.
    fn lacks_disk(&self) -> Option<String> {
        self.is_short_of_disk.then(|| {
            let (peer, name, left) = (self.peer, &self.name, size(self.free_bytes.unwrap_or(0)));
            format!(
                "p{peer} {name} gets no more forums and files: its disk, with {left} left, is nearly full or refuses writes. \
                 `hubctl status` reports a disk that refuses writes"
            )
        })
    }

    /// That there are two machines of it.
    fn copy(&self) -> Option<String> {
        let (peer, name) = (self.peer, &self.name);
        self.copied.then(|| {
            format!(
                "p{peer} {name} has come from a second machine, with a copy of its folder, and was refused there: \
                 `loop-peer reset-identity` on that machine makes it a new peer"
            )
        })
    }

    /// That it is not let in any more by itself.
    fn lapsed(&self) -> Option<String> {
        let (peer, name) = (self.peer, &self.name);
        self.expired.then(|| {
            format!(
                "p{peer} {name} was away for more than a month, so its secret is good no more: `hubctl peer resume p{peer}` takes it back"
            )
        })
    }

    /// How much of the time it is there, as far as the hubs know.
    fn present(&self) -> String {
        match self.present_permille {
            0 => "-".to_owned(),
            permille => format!("{} %", permille / 10),
        }
    }

    /// One cell for each of [`COLUMNS`].
    fn cells(&self, now_ms: u64) -> Vec<String> {
        let there = |text: String| if self.connected_to_hub.is_some() { text } else { "-".to_owned() };
        let yes = |is_so: bool| if is_so { "yes" } else { "no" }.to_owned();
        vec![
            format!("p{}", self.peer),
            self.name.clone(),
            self.at(),
            self.state(),
            self.forums.to_string(),
            self.primaries.to_string(),
            dash(&self.owner),
            self.present(),
            yes(self.proven),
            there(size(self.disk_bytes)),
            self.joining.to_string(),
            dash(&self.network),
            yes(self.by_token),
            self.limits.text(),
            there(size(self.memory_bytes)),
            format!("t{}", self.cursor),
            self.executing.to_string(),
            there(self.requests.to_string()),
            ago(self.registered_at_ms, now_ms),
        ]
    }

    fn warnings(&self) -> String {
        let warnings = [self.lacks_disk(), self.broke(), self.copy(), self.lapsed()];
        warnings.iter().flatten().map(|line| clean(line) + "\n").collect()
    }
}

impl View for PeerDetailsView {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        let line = |(label, cell): (&&str, String)| format!("{:<10}{}\n", label.to_lowercase(), clean(&cell));
        let details: String = COLUMNS.iter().zip(self.peer.cells(now_ms)).map(line).collect();
        format!("{details}{}\n{}", self.peer.warnings(), self.stored.text_within(now_ms, width))
    }
}

impl View for PeersView {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        if self.peers.is_empty() {
            return "no peer has joined yet; `hubctl invite --owner NAME` makes a join code for one\n"
                .to_owned();
        }
        let mut table = Table::new(COLUMNS).names(&["NAME", "OWNER"]).extras(&[
            "PRESENT", "PROVEN", "DISK", "JOINING", "NETWORK", "BY TOKEN", "LIMITS", "MEMORY", "CURSOR",
            "BUSY", "REQUESTS", "JOINED",
        ]);
        for peer in &self.peers {
            table.row(peer.cells(now_ms));
        }
        table.render_within(width) + &self.peers.iter().map(PeerView::warnings).collect::<String>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_that_said_what_cannot_be_is_named_with_its_owner_and_what_it_said() {
        let liar = v1::PeerInfo {
            peer_id: 3,
            name: "attic".into(),
            owner: "mallory".into(),
            breaches: 2,
            breach: "an answer with a row of another forum".into(),
            suspended_ms: 53_001,
            ..Default::default()
        };
        let text = PeersView::from(vec![liar.clone()]).text(0);
        assert!(text.contains("suspended, 54 s more"), "{text}");
        let told =
            "p3 attic of mallory was suspended 2 times, last for an answer with a row of another forum\n";
        assert!(text.ends_with(told), "{text}");
        let backwards = v1::PeerInfo { name: "\u{202e}attic".into(), ..liar };
        let text = PeersView::from(vec![backwards]).text(0);
        assert!(text.contains("\np3 ?attic of mallory") && !text.contains('\u{202e}'), "{text}");
    }

    #[test]
    fn a_peer_whose_disk_is_nearly_full_is_said_to_get_nothing_more() {
        let full = v1::PeerInfo {
            peer_id: 3,
            name: "attic".into(),
            free_bytes: Some(3 << 20),
            disk_short: true,
            ..Default::default()
        };
        let text = PeersView::from(vec![full]).text(0);
        assert!(
            text.contains("p3 attic gets no more forums and files: its disk, with 3.0 MiB left"),
            "{text}"
        );
    }

    #[test]
    fn a_peer_with_a_copy_on_another_machine_is_named_with_what_to_do_there() {
        let twice = v1::PeerInfo { peer_id: 3, name: "attic".into(), copied: true, ..Default::default() };
        let text = PeersView::from(vec![twice]).text(0);
        assert!(text.contains("\np3 attic has come from a second machine"), "{text}");
        assert!(text.contains("`loop-peer reset-identity`"), "{text}");
    }

    #[test]
    fn a_peer_that_was_away_for_too_long_is_named_with_what_takes_it_back() {
        let old = v1::PeerInfo { peer_id: 3, name: "attic".into(), expired: true, ..Default::default() };
        let text = PeersView::from(vec![old]).text(0);
        assert!(text.contains("expired") && text.contains("`hubctl peer resume p3` takes it back"), "{text}");
    }

    #[test]
    fn a_peer_that_is_away_is_listed_as_away() {
        let away = v1::PeerInfo { peer_id: 3, name: "attic".into(), ..Default::default() };
        let text = PeersView::from(vec![away]).text(0);
        assert!(text.contains("p3") && text.contains("attic") && text.contains("away"), "{text}");
    }

    #[test]
    fn how_long_a_peer_has_been_away_and_how_often_it_is_there_is_shown() {
        let away = v1::PeerInfo {
            peer_id: 3,
            away_ms: Some(3 * 3_600_000),
            present_permille: 421,
            proven: true,
            ..Default::default()
        };
        let text = PeersView::from(vec![away]).text(0);
        assert!(text.contains("away 3 h") && text.contains("42 %") && text.contains("yes"), "{text}");
    }

    #[test]
    fn a_peer_is_shown_with_its_state_and_what_its_volunteer_gives() {
        let limits = v1::PeerLimits { disk_bytes: 10 << 30, forums: 50, ..Default::default() };
        let peer = v1::PeerInfo {
            peer_id: 3,
            connected_to: Some(2),
            state: v1::PeerState::Draining.into(),
            limits: Some(limits),
            disk_bytes: 3 << 20,
            by_token: true,
            ..Default::default()
        };
        let view = PeersView::from(vec![peer]);
        let text = view.text_within(0, Width::WIDE);
        for part in ["draining", "3.0 MiB", "disk 10.0 GiB, 50 forums"] {
            assert!(text.contains(part), "{part:?} in {text}");
        }
        let json = serde_json::to_value(&view).unwrap();
        assert_eq!(
            (&json["peers"][0]["state"], &json["peers"][0]["by_token"]),
            (&"draining".into(), &true.into())
        );
        assert_eq!(json["peers"][0]["limits"]["forums"], 50);
        assert!(json["peers"][0]["limits"]["memory_bytes"].is_null(), "no limit is not a limit of 0");
    }
}
