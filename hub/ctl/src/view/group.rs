//! The group of hubs, and the numbers it gives next.

use loop_admin::AdminError;
use loop_backup::NextIds;
use loop_proto::v1;
use serde::Serialize;

use super::{
    View, health::HealthView, memory::MemoryView, overview::three_answers, size, storage::StorageView,
};
use crate::table::{Table, Width};

view! {
    #[derive(Debug, Serialize)]
    pub struct StatusView from reply: v1::StatusReply {
        /// The three answers, as text.
        #[serde(skip)]
        overview: String = String::new(),
        answered_by: u64 = reply.hub_id,
        version: String,
        /// Who leads, in words.
        #[serde(skip)]
        leads: String = leads(&reply),
        leader: Option<u64>,
        term: u64,
        applied_index: u64,
        newest_task: u64,
        trimmed_through: u64,
        open_tasks: u64,
        forums: u64,
        peers: u64,
        connected_peers: u64,
        sessions: u64,
        /// What came with this feature level may be used.
        feature_level: u32 = reply.level,
        hubs: Vec<HubView> = reply.hubs.iter().map(|info| HubView::new(info.clone(), &reply)).collect(),
        /// Every hub sends this.
        health: Option<HealthView> = reply.health.map(HealthView::from),
        /// The same.
        memory: Option<MemoryView> = reply.memory.map(MemoryView::from),
        /// The same.
        storage: Option<StorageView> = reply.storage.map(StorageView::from),
    }
}

#[derive(Debug, Serialize)]
struct HubView {
    hub: u64,
    role: &'static str,
    /// By the hub that answers.
    reachable: bool,
    grpc: String,
    http: String,
    matched_index: Option<u64>,
    /// Entries that it lacks.
    lag: Option<u64>,
    /// Whether the leader's entries reach its disk now.
    replicating: Option<bool>,
    /// From the hub that answers.
    rtt_us: Option<u32>,
    /// Nothing of a hub that is not reached, as of the next two.
    version: Option<String>,
    knows_feature_level: Option<u32>,
    /// Against the clock of the hub that answers.
    clock_ahead_ms: Option<i64>,
    /// On the disk that its data is on.
    free_bytes: Option<u64>,
    /// That is too little: it takes no new messages.
    is_short_of_disk: bool,
}

impl HubView {
    fn new(info: v1::HubInfo, reply: &v1::StatusReply) -> Self {
        let (role, lag) = (reply.role(&info), reply.lag(&info));
        let node = info.node.unwrap_or_default();
        Self {
            hub: node.node_id,
            role,
            reachable: info.reachable,
            grpc: node.grpc_addr,
            http: node.http_addr,
            matched_index: info.matched_index,
            lag,
            replicating: info.replicating,
            rtt_us: info.rtt_us,
            version: Some(info.version).filter(|version| !version.is_empty()),
            knows_feature_level: Some(info.level).filter(|level| *level > 0),
            clock_ahead_ms: info.ahead_ms,
            free_bytes: info.free_bytes,
            is_short_of_disk: info.disk_short,
        }
    }

    fn lag_cell(&self) -> String {
        let lag = self.lag.map_or_else(|| "-".to_owned(), |lag| lag.to_string());
        if self.replicating == Some(false) { format!("{lag} STALLED") } else { lag }
    }
}

/// A round trip in milliseconds, with a decimal where hubs are next to each other.
pub fn round_trip(rtt_us: u32) -> String {
    format!("{:.*} ms", usize::from(rtt_us < 10_000), f64::from(rtt_us) / 1000.0)
}

impl StatusView {
    /// Shows the status with its problems. The text begins with the three answers if the reply has them.
    pub fn diagnosed(reply: v1::DiagnoseReply) -> Self {
        let mut view = Self::from(reply.status.unwrap_or_default());
        view.health = view.health.map(|health| health.with(reply.diagnosis.unwrap_or_default()));
        if let Some(memory) = &mut view.memory {
            memory.counted_bytes = reply.counted_memory_bytes;
        }
        if let Some(overview) = &reply.overview {
            view.overview = three_answers(overview);
            view.health.iter_mut().for_each(HealthView::drop_note_on_loss);
        }
        view
    }

    /// Why this does not serve as it should, in short; `None`: it does.
    pub fn unwell(&self) -> Option<AdminError> {
        self.health.as_ref().and_then(HealthView::unwell)
    }

    /// What the group can bear. Whoever has one or two hubs on purpose is told so, and not that something is wrong.
    fn bears(&self) -> String {
        let voters = self.hubs.iter().filter(|hub| hub.role != "observer").count();
        let at_best = voters.saturating_sub(1) / 2;
        let may_fail =
            self.health.as_ref().and_then(|health| health.may_fail).map_or(at_best, |hubs| hubs as usize);
        match may_fail {
            0 if at_best > 0 => format!("{voters} with a vote: none may fail now"),
            0 => format!(
                "{voters} with a vote: if one fails, nothing can be read or written; of three, one may fail"
            ),
            spare => format!("{voters} with a vote: {spare} may fail"),
        }
    }

    /// The feature level, and who keeps the group from a newer one.
    fn features(&self) -> String {
        let known = |hub: &HubView| hub.knows_feature_level.unwrap_or(0);
        let newest = self.hubs.iter().map(known).max().unwrap_or(0);
        let behind: Vec<String> = self
            .hubs
            .iter()
            .filter(|hub| known(hub) < newest)
            .map(|hub| match &hub.version {
                Some(version) => format!("h{} runs version {version}", hub.hub),
                None => format!("h{} is not reached", hub.hub),
            })
            .collect();
        if newest <= self.feature_level || behind.is_empty() {
            return format!("level {}", self.feature_level);
        }
        format!("level {}; level {newest} when all hubs know it: {}", self.feature_level, behind.join(", "))
    }
}

/// Who leads, as far as that is certain.
pub fn leads(status: &v1::StatusReply) -> String {
    let term = status.term;
    match status.leader {
        Some(leader) if status.leads().is_some() => format!("h{leader} leads in term {term}"),
        Some(leader) if status.hubs.len() == 1 => {
            format!("h{leader} is the only hub, and it has stalled (term {term})")
        }
        Some(leader) => format!("NO MAJORITY of hubs answers; h{leader} led last, in term {term}"),
        None => format!("no hub leads (term {term}): writes wait until a majority of hubs is back"),
    }
}

fn hub_table(hubs: &[HubView], width: Width) -> String {
    let mut table = Table::new(&["HUB", "ROLE", "REACHED", "GRPC", "HTTP", "RTT", "LAG", "FREE", "MATCHED"]);
    for hub in hubs {
        let matched = hub.matched_index.map_or_else(|| "-".to_owned(), |index| index.to_string());
        table.row(vec![
            format!("h{}", hub.hub),
            hub.role.to_owned(),
            if hub.reachable { "yes" } else { "NO" }.to_owned(),
            hub.grpc.clone(),
            hub.http.clone(),
            hub.rtt_us.map_or_else(|| "-".to_owned(), round_trip),
            hub.lag_cell(),
            hub.free_bytes.map_or_else(|| "-".to_owned(), size),
            matched,
        ]);
    }
    table.names(&["GRPC", "HTTP"]).extras(&["FREE", "MATCHED"]).render_within(width)
}

/// The members of the group, without its health.
#[derive(Debug, Serialize)]
pub struct HubsView {
    hubs: Vec<HubView>,
}

impl From<v1::StatusReply> for HubsView {
    fn from(reply: v1::StatusReply) -> Self {
        Self { hubs: StatusView::from(reply).hubs }
    }
}

impl View for HubsView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        hub_table(&self.hubs, width)
    }
}

impl View for StatusView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let health = self.health.as_ref().map(HealthView::text).unwrap_or_default();
        let backup = self.health.as_ref().and_then(|health| health.backup_age_ms);
        format!(
            "{}answered by h{} (version {}, applied through {})\n{}\n{health}\n{}\n\
             {}\
             peers     {} of {} connected\nforums    {}\nsessions  {}\n\
             tasks     newest t{}, {} open, trimmed through t{}\n{}{}{}{}",
            self.overview,
            self.answered_by,
            self.version,
            self.applied_index,
            self.leads,
            hub_table(&self.hubs, width),
            width.wrap(&format!("hubs      {}", self.bears()), 10),
            self.connected_peers,
            self.peers,
            self.forums,
            self.sessions,
            self.newest_task,
            self.open_tasks,
            self.trimmed_through,
            self.storage.as_ref().map(|storage| width.wrap(&storage.line(), 10)).unwrap_or_default(),
            self.memory.as_ref().map(|memory| width.wrap(&memory.line(), 10)).unwrap_or_default(),
            backup
                .map(|age_ms| format!("backup    last verified {} ago\n", super::shape::long(age_ms)))
                .unwrap_or_default(),
            width.wrap(&format!("features  {}", self.features()), 10),
        )
    }
}

impl View for NextIds {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let used = match self.message_limit {
            0 => String::new(),
            // u128: the product of two numbers near 2^64 would not fit.
            limit => {
                let percent = u128::from(self.next_message) * 100 / u128::from(limit);
                format!("   {percent} % of {limit}")
            }
        };
        format!(
            "next message  m{}{used}\nnext task     t{}\nnext user     u{}\nnext forum    f{}\n",
            self.next_message, self.next_task, self.next_user, self.next_forum
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_without_a_leader_says_what_that_means() {
        let text = StatusView::from(v1::StatusReply { hub_id: 2, ..Default::default() }).text(0);
        assert!(text.contains("answered by h2") && text.contains("no hub leads"), "{text}");
    }

    #[test]
    fn a_leader_that_reaches_no_majority_is_not_said_to_lead_and_hubs_that_do_not_answer_are_marked() {
        let health = |quorum| Some(v1::HealthReport { ready: quorum, quorum, ..Default::default() });
        let hubs = [(1, true), (2, false)].map(|(node_id, reachable)| v1::HubInfo {
            node: Some(v1::HubNode { node_id, ..Default::default() }),
            reachable,
            ..Default::default()
        });
        let status = |quorum| {
            let (leader, health) = (Some(2), health(quorum));
            StatusView::from(v1::StatusReply { leader, health, hubs: hubs.to_vec(), ..Default::default() })
        };
        let (led, lost) = (status(true), status(false));
        assert_eq!((led.hubs[1].role, lost.hubs[1].role), ("leader", "observer"));
        assert!(led.text(0).contains("h2 leads") && led.unwell().is_none(), "{}", led.text(0));
        assert!(
            lost.text(0).contains("NO MAJORITY") && lost.text(0).contains("h2 led last"),
            "{}",
            lost.text(0)
        );
        assert!(lost.unwell().is_some());
        let text = led.text(0);
        let reached: Vec<&str> = text
            .lines()
            .filter(|line| line.starts_with('h') && line.contains("observer") || line.contains("leader "))
            .filter_map(|line| line.split_whitespace().nth(2))
            .collect();
        assert_eq!(reached, ["yes", "NO"], "{text}");
        let json = serde_json::to_value(&lost).unwrap();
        assert_eq!(
            (&json["health"]["quorum"], &json["hubs"][1]["reachable"]),
            (&false.into(), &false.into())
        );
    }

    #[test]
    fn a_group_is_told_how_many_hubs_may_fail_also_if_it_has_few_on_purpose() {
        let of = |voters: u64| {
            let hub = |node_id| v1::HubInfo {
                node: Some(v1::HubNode { node_id, ..Default::default() }),
                voter: node_id <= voters,
                ..Default::default()
            };
            StatusView::from(v1::StatusReply { hubs: (1..=6).map(hub).collect(), ..Default::default() })
                .text(0)
        };
        for few in [1, 2] {
            let text = of(few);
            assert!(text.contains(&format!("{few} with a vote: if one fails, nothing can be")), "{text}");
        }
        assert!(of(4).contains("4 with a vote: 1 may fail") && of(5).contains("5 with a vote: 2 may fail"));
    }

    #[test]
    fn whoever_keeps_the_group_from_a_newer_feature_level_is_named() {
        let hub = |node_id, version: &str, level| v1::HubInfo {
            node: Some(v1::HubNode { node_id, ..Default::default() }),
            version: version.into(),
            level,
            ..Default::default()
        };
        let text =
            |hubs, level| StatusView::from(v1::StatusReply { hubs, level, ..Default::default() }).text(0);
        let mixed = text(vec![hub(1, "0.3.0", 3), hub(2, "0.2.0", 2), hub(3, "", 0)], 2);
        let words: Vec<&str> = mixed.split_whitespace().collect();
        let told =
            "features level 2; level 3 when all hubs know it: h2 runs version 0.2.0, h3 is not reached";
        assert!(words.join(" ").ends_with(told), "{mixed}");
        assert!(text(vec![hub(1, "0.3.0", 3), hub(3, "", 0)], 3).contains("features  level 3\n"));
    }

    #[test]
    fn status_shows_round_trip_and_lag_and_counts_only_replicating_hubs() {
        let hub = |node_id, rtt_us, matched_index, replicating| v1::HubInfo {
            node: Some(v1::HubNode { node_id, ..Default::default() }),
            voter: true,
            reachable: true,
            rtt_us,
            matched_index: Some(matched_index),
            replicating: Some(replicating),
            ..Default::default()
        };
        let hubs = vec![hub(1, None, 90, true), hub(2, Some(420), 90, true), hub(3, Some(80_300), 50, false)];
        let health = Some(v1::HealthReport { quorum: true, may_fail: Some(0), ..Default::default() });
        let text =
            StatusView::from(v1::StatusReply { leader: Some(1), hubs, health, ..Default::default() }).text(0);
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in
            ["h2 voter yes 0.4 ms 0 ", "h3 voter yes 80 ms 40 STALLED", "3 with a vote: none may fail now"]
        {
            assert!(words.contains(part), "{text}");
        }
    }

    #[test]
    fn the_leader_is_marked() {
        let node = |node_id| Some(v1::HubNode { node_id, ..Default::default() });
        let hubs = vec![
            v1::HubInfo {
                node: node(1),
                voter: true,
                matched_index: None,
                reachable: true,
                ..Default::default()
            },
            v1::HubInfo {
                node: node(2),
                voter: true,
                matched_index: Some(7),
                reachable: true,
                ..Default::default()
            },
            v1::HubInfo {
                node: node(3),
                voter: false,
                matched_index: Some(0),
                reachable: true,
                ..Default::default()
            },
        ];
        let view = StatusView::from(v1::StatusReply { leader: Some(2), hubs, ..Default::default() });
        let roles: Vec<&str> = view.hubs.iter().map(|hub| hub.role).collect();
        assert_eq!(roles, ["voter", "leader", "observer"]);
    }

    #[test]
    fn the_share_of_message_ids_used_is_shown_and_cannot_overflow() {
        let ids =
            v1::IdsReply { next_message_id: u64::MAX, message_id_limit: u64::MAX, ..Default::default() };
        assert!(NextIds::from(ids).text(0).contains("100 % of"));
        assert!(NextIds::from(v1::IdsReply::default()).text(0).contains("next message  m0\n"));
    }
}
