//! The messages that `hubctl archive reclaim` has taken back from a peer.

use std::collections::BTreeSet;

use loop_backup::REMARKS_MAX;
use loop_proto::v1;
use serde::Serialize;

use super::View;
use crate::table::{Width, clean};

/// What this run has done.
#[derive(Default, Serialize)]
pub struct ReclaimedView {
    messages: u64,
    /// The forums that were opened again.
    forums: Vec<ReopenedForum>,
    messages_left_out: u64,
    pub left_out: BTreeSet<String>,
    notes: BTreeSet<String>,
}

#[derive(Serialize)]
struct ReopenedForum {
    forum: u32,
    title: String,
}

impl ReclaimedView {
    pub fn add(&mut self, reply: v1::ImportReply) {
        let totals = reply.totals.unwrap_or_default();
        self.messages += totals.messages;
        self.messages_left_out += totals.messages_left_out;
        self.forums.extend(reply.forum.map(|one| ReopenedForum { forum: one.forum_id, title: one.title }));
        if !reply.left_out.is_empty() && self.left_out.len() < REMARKS_MAX {
            self.left_out.insert(reply.left_out);
        }
        if self.notes.len() < REMARKS_MAX {
            self.notes.extend(reply.notes);
        }
    }
}

impl View for ReclaimedView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let mut lines = vec![format!("messages taken back: {}", self.messages)];
        lines.extend(self.forums.iter().map(|one| format!("forum taken back: f{} {}", one.forum, one.title)));
        lines.extend(self.notes.iter().cloned());
        lines.extend(self.left_out.iter().map(|what| format!("left out: {what}")));
        if self.left_out.len().max(self.notes.len()) >= REMARKS_MAX {
            lines.push("further remarks are not shown".to_owned());
        }
        if self.messages_left_out > 0 {
            lines.push(format!("messages left out: {}", self.messages_left_out));
        }
        lines.iter().map(|line| width.wrap(&clean(line), 0)).collect()
    }
}
