//! What a forum's serving copies lack, and what it means to give that up.

use loop_proto::v1;
use serde::Serialize;

use super::{super::table::Width, View, ago, peers};

#[derive(Debug, Serialize)]
pub struct GapView {
    since_ms: u64,
    /// Messages. Nothing: the hubs could not count them.
    missing: Option<u64>,
    /// Peers whose copies may have some of them.
    donors: Vec<u32>,
}

impl From<v1::ForumGap> for GapView {
    fn from(gap: v1::ForumGap) -> Self {
        Self { since_ms: gap.since_ms, missing: gap.missing, donors: gap.donors }
    }
}

impl GapView {
    /// `3 messages`.
    pub(super) fn messages(&self) -> String {
        match self.missing {
            Some(0) => "possible changes of settings".to_owned(),
            Some(1) => "1 message".to_owned(),
            Some(many) => format!("{many} messages"),
            None => "an unknown number of messages".to_owned(),
        }
    }

    pub(super) fn is_donor(&self, peer: u32) -> bool {
        self.donors.contains(&peer)
    }

    /// Lines for `forum show`.
    pub(super) fn text(&self, forum: u32, now_ms: u64) -> String {
        let next = match self.donors.is_empty() {
            true => "No peer is known to have them".to_owned(),
            false if self.missing.is_none() => {
                format!(
                    "Those that the hubs can verify are restored from {} when connected",
                    peers(&self.donors)
                )
            }
            false => format!("They are restored from {} when connected", peers(&self.donors)),
        };
        let (messages, since) = (self.messages(), ago(self.since_ms, now_ms));
        let line = format!(
            "LACKS     {messages}, noticed {since}. {next}; `hubctl forum accept-loss f{forum}` gives them up"
        );
        Width::USUAL.wrap(&line, 10)
    }

    /// What giving it up would mean.
    pub fn warning(&self, forum: u32) -> String {
        let copies = match self.donors.is_empty() {
            true => "No peer is known to have them.".to_owned(),
            false => format!("What {} may have of them is overwritten or deleted.", peers(&self.donors)),
        };
        format!("f{forum} goes on without {} for ever. {copies}", self.messages())
    }
}

/// An operator has given up what a forum lacked.
#[derive(Debug, Serialize)]
pub struct LossAccepted {
    pub forum: u32,
    /// Nothing: it lacked nothing.
    pub gap: Option<GapView>,
}

impl View for LossAccepted {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        match &self.gap {
            Some(gap) => format!("f{} goes on without {}\n", self.forum, gap.messages()),
            None => format!("f{} lacks nothing, so nothing was changed\n", self.forum),
        }
    }
}
