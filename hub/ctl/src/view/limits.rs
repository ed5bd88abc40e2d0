//! Who is held back by a hub: clients by its limits on what they may ask, and peers with what waits for them.

use loop_proto::v1::{self, held_back_info::Who};
use serde::Serialize;

use super::{
    super::table::{Table, Width, clean},
    View, long, more, size,
};

/// What `hubctl limits` shows.
#[derive(Debug, Serialize)]
pub struct LimitsView {
    hub: u64,
    /// What the hub has refused lately for lack of resources.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overloads: Vec<String>,
    held: Vec<HeldView>,
    peers: Vec<HeldPeerView>,
    /// Whether there are more than were asked for.
    more: bool,
}

#[derive(Debug, Serialize)]
struct HeldView {
    address: Option<String>,
    /// How its key begins, which opens nothing.
    session: Option<String>,
    /// 0: one that nobody has opened.
    forum: Option<u32>,
    limit: String,
    per_minute: u32,
    refused: u64,
    for_ms: u64,
}

view! {
    #[derive(Debug, Serialize)]
    struct HeldPeerView from info: v1::HeldPeerInfo {
        peer: u32 = info.peer_id,
        /// That wait on its stream.
        bytes: u64,
        /// Of the log behind those.
        records: u64,
        /// That it has not answered.
        requests: u64,
        refused: u64,
    }
}

impl From<v1::HeldBackInfo> for HeldView {
    fn from(info: v1::HeldBackInfo) -> Self {
        let (mut address, mut session, mut forum) = (None, None, None);
        match info.who {
            Some(Who::Address(of)) => address = Some(of),
            Some(Who::Session(of)) => session = Some(of),
            Some(Who::ForumId(of)) => forum = Some(of),
            None => {}
        }
        let v1::HeldBackInfo { limit, per_minute, refused, for_ms, .. } = info;
        Self { address, session, forum, limit, per_minute, refused, for_ms }
    }
}

impl HeldView {
    fn who(&self) -> String {
        match (&self.address, &self.session, self.forum) {
            (Some(address), ..) => address.clone(),
            (_, Some(session), _) => format!("session {session}…"),
            (.., Some(0)) => "a forum not opened".to_owned(),
            (.., Some(forum)) => format!("forum f{forum}"),
            _ => "-".to_owned(),
        }
    }
}

impl From<v1::ListHeldBackReply> for LimitsView {
    fn from(reply: v1::ListHeldBackReply) -> Self {
        let held = reply.held.into_iter().map(HeldView::from).collect();
        let peers = reply.peers.into_iter().map(HeldPeerView::from).collect();
        Self { hub: reply.hub_id, overloads: Vec::new(), held, peers, more: reply.more }
    }
}

impl LimitsView {
    /// Those that are named.
    pub fn peers(&self) -> Vec<u32> {
        self.peers.iter().map(|held| held.peer).collect()
    }

    fn of_clients(&self, width: Width) -> String {
        if self.held.is_empty() {
            return String::new();
        }
        let mut table = Table::new(&["WHO", "LIMIT", "PER MIN", "REFUSED", "FOR"]).extras(&["PER MIN"]);
        for held in &self.held {
            table.row(vec![
                held.who(),
                held.limit.clone(),
                held.per_minute.to_string(),
                held.refused.to_string(),
                long(held.for_ms),
            ]);
        }
        let next = "LIMIT is the option of loop-hub that sets it. An address that is your proxy's stands for everybody: name it to the hubs \
                    by --trusted-proxies.";
        table.render_within(width) + &width.wrap(next, 0)
    }

    fn of_peers(&self, width: Width) -> String {
        if self.peers.is_empty() {
            return String::new();
        }
        let mut table = Table::new(&["PEER", "BYTES", "RECORDS", "REQUESTS", "REFUSED"]);
        for held in &self.peers {
            table.row(vec![
                format!("p{}", held.peer),
                size(held.bytes),
                held.records.to_string(),
                held.requests.to_string(),
                held.refused.to_string(),
            ]);
        }
        let next = "These peers do not keep up: BYTES wait to be sent, behind them RECORDS of the log (some are for others), and REQUESTS to be \
                    answered. Or they were REFUSED, because they connect or repeat themselves too often.";
        table.render_within(width) + &width.wrap(next, 0)
    }
}

impl View for LimitsView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let hub = self.hub;
        if self.overloads.is_empty() && self.held.is_empty() && self.peers.is_empty() {
            return format!("h{hub} limits nobody now; each hub counts for itself (--hub names another)\n");
        }
        let each = format!("That is h{hub}; each hub counts for itself (--hub names another).");
        let overload = |text: &String| width.wrap(&format!("Overload: {}.", clean(text)), 2);
        let overloads: String = self.overloads.iter().map(overload).collect();
        overloads + &self.of_clients(width) + &self.of_peers(width) + more(self.more) + &width.wrap(&each, 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(who: Who, limit: &str) -> v1::HeldBackInfo {
        let limit = limit.to_owned();
        v1::HeldBackInfo { who: Some(who), limit, per_minute: 600, refused: 1 << 40, for_ms: 90_000 }
    }

    #[test]
    fn whoever_is_held_back_is_told_with_the_limit_on_a_usual_screen() {
        let reply = v1::ListHeldBackReply {
            hub_id: 1,
            held: vec![
                held(Who::Address("2001:db8:1234:5600::/56".into()), "address-messages-per-min"),
                held(Who::Session("e9kp72ql".into()), "session-messages-per-min"),
                held(Who::ForumId(178), "forum-messages-per-min"),
            ],
            ..Default::default()
        };
        let view = LimitsView::from(reply);
        let text = view.text(0);
        for part in
            ["2001:db8:1234:5600::/56  address-messages-per-min", "session e9kp72ql…", "forum f178", "90 s"]
        {
            assert!(text.contains(part), "{part:?} in {text}");
        }
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        let json = serde_json::to_value(&view).unwrap();
        let session = &json["held"][1];
        assert!(session["session"] == "e9kp72ql" && session["forum"].is_null(), "{session}");
        assert!(!text.contains("PEER"), "{text}");
        let nobody = LimitsView::from(v1::ListHeldBackReply { hub_id: 1, ..Default::default() }).text(0);
        assert!(nobody.starts_with("h1 limits nobody now") && nobody.len() <= 81, "{nobody}");
    }

    #[test]
    fn a_peer_is_told_with_what_waits_for_it_on_a_usual_screen() {
        let slow = v1::HeldPeerInfo {
            peer_id: u32::MAX,
            bytes: 16 << 20,
            records: 1 << 45,
            requests: 40_960,
            refused: 1 << 45,
        };
        let view = LimitsView::from(v1::ListHeldBackReply { peers: vec![slow], ..Default::default() });
        let text = view.text(0);
        assert!(text.contains("p4294967295  16.0 MiB  35184372088832     40960"), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 80) && !text.contains("WHO"), "{text}");
        let json = serde_json::to_value(&view).unwrap();
        assert_eq!(json["peers"][0]["bytes"], 16_777_216);
        assert_eq!(view.peers(), [u32::MAX]);
    }
}
