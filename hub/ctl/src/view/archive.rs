//! The archive on peers: its key, its copies, and the result of a drill.

use loop_admin::AdminError;
use loop_proto::v1;
use serde::Serialize;

use super::{
    super::table::{Width, clean},
    View, ago, peers, size,
};

view! {
    /// What `hubctl archive on` shows.
    #[derive(Serialize)]
    pub struct RecoveryKeyView from reply: v1::ArchiveReply {
        recovery_key: String,
        /// Who keeps a copy, or is about to.
        peers: Vec<u32> = reply.copies.iter().map(|copy| copy.peer_id).collect(),
    }
}

impl View for RecoveryKeyView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let keep = "Keep it away from this machine, on paper or in a password manager. Without it, the archive is useless. With it, \
                    anybody can read all of this server's data.";
        let next = if self.peers.is_empty() {
            "No peer keeps the archive yet: `hubctl invite --archive-only --owner NAME` admits a machine for it."
        } else {
            "`hubctl archive wait` ends when the peers have it, and `hubctl archive drill --key-file FILE` tests your copy of the key."
        };
        let [keep, next] = [keep, next].map(|text| width.wrap(text, 0));
        format!("The archive is on. This is the recovery key:\n\n{}\n\n{keep}{next}", self.recovery_key)
    }
}

/// What `hubctl archive status` shows.
#[derive(Debug, Serialize)]
pub struct ArchiveView {
    on: bool,
    cost_of_loss: String,
    copies: Vec<CopyView>,
}

#[derive(Debug, Serialize)]
struct CopyView {
    peer: u32,
    name: String,
    condition: &'static str,
    /// It has all up to this time.
    at_ms: Option<u64>,
    bytes: u64,
    failure: Option<String>,
}

impl ArchiveView {
    pub fn new(reply: v1::ArchiveReply, peers: &[v1::PeerInfo]) -> Self {
        let copy = |copy: v1::ArchiveCopy| CopyView {
            peer: copy.peer_id,
            name: peers
                .iter()
                .find(|peer| peer.peer_id == copy.peer_id)
                .map(|peer| peer.name.clone())
                .unwrap_or_default(),
            condition: copy.condition().word(),
            at_ms: Some(copy.at_ms).filter(|at_ms| *at_ms > 0),
            bytes: copy.bytes,
            failure: Some(copy.failure).filter(|failure| !failure.is_empty()),
        };
        Self {
            on: !reply.key_id.is_empty(),
            cost_of_loss: reply.cost_of_loss,
            copies: reply.copies.into_iter().map(copy).collect(),
        }
    }
}

impl View for ArchiveView {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        let line = |CopyView { peer, name, condition, at_ms, bytes, failure }: &CopyView| {
            let age = at_ms
                .filter(|_| *condition != "current")
                .map(|at_ms| format!(", as of {}", ago(at_ms, now_ms)));
            let failure = failure.as_ref().map(|failure| format!(": {}", clean(failure)));
            let [age, failure] = [age, failure].map(Option::unwrap_or_default);
            width.wrap(&format!("p{peer} ({}): {condition}, {}{age}{failure}", clean(name), size(*bytes)), 2)
        };
        let (state, copies) =
            (if self.on { "on" } else { "off" }, self.copies.iter().map(line).collect::<String>());
        format!("the archive is {state}\n{copies}{}", width.wrap(&self.cost_of_loss, 0))
    }
}

/// What `hubctl archive drill` shows.
#[derive(Debug, Default, Serialize)]
pub struct DrillView {
    pub copies: Vec<DrilledCopy>,
}

/// What one peer's copy has given.
#[derive(Debug, Default, Serialize)]
pub struct DrilledCopy {
    pub peer: u32,
    pub at_ms: u64,
    pub accounts: usize,
    pub forums: usize,
    pub messages: u64,
    pub files: usize,
    /// `None`: it equals the server.
    pub fault: Option<String>,
}

impl DrillView {
    /// Why the drill has not passed.
    pub fn failure(&self) -> Option<AdminError> {
        if self.copies.is_empty() {
            return Some(AdminError::Unfinished("no peer with a current copy is connected".to_owned()));
        }
        let bad: Vec<u32> =
            self.copies.iter().filter(|copy| copy.fault.is_some()).map(|copy| copy.peer).collect();
        (!bad.is_empty()).then(|| {
            AdminError::Unequal(format!(
                "the copy on {} would not bring the server back: `hubctl erase wait` writes all copies anew",
                peers(&bad)
            ))
        })
    }
}

impl View for DrillView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let line = |DrilledCopy { peer, accounts, forums, messages, files, fault, .. }: &DrilledCopy| {
            match fault {
                Some(fault) => format!("p{peer}: FAILED: {fault}"),
                None => format!(
                    "p{peer}: equal to the server, with {accounts} accounts, {forums} forums, {messages} messages and {files} files"
                ),
            }
        };
        self.copies.iter().map(|copy| width.wrap(&line(copy), 2)).collect()
    }
}

/// What `hubctl archive discard` shows.
#[derive(Debug, Serialize)]
pub struct DiscardedView {
    pub peers: Vec<u32>,
}

impl View for DiscardedView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        if self.peers.is_empty() {
            "no connected peer keeps such data\n".to_owned()
        } else {
            format!("deleted on {}\n", peers(&self.peers))
        }
    }
}
