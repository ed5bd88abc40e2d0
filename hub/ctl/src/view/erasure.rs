//! Erasures, scrubs and retention. Their JSON is that of `sites.proto`.

use std::time::{Duration, UNIX_EPOCH};

use loop_proto::{sites::Remaining, v1, words::counted};
use serde::Serialize;

use super::{
    super::table::{Width, clean},
    View,
};

/// What was erased, or would be.
#[derive(Serialize)]
pub struct ErasedView {
    #[serde(flatten)]
    report: v1::ErasureReport,
    dry_run: bool,
    pending: bool,
    pending_reason: String,
}

impl ErasedView {
    /// Of the hubs' reply.
    pub fn new(reply: v1::SiteReply, dry_run: bool) -> Self {
        Self {
            report: reply.erased.unwrap_or_default(),
            dry_run,
            pending: reply.pending,
            pending_reason: reply.pending_reason,
        }
    }

    /// What it is, as the object of a sentence.
    pub fn summary(&self) -> String {
        let report = &self.report;
        let count = |number: u32, what: &str| (number > 0).then(|| counted(number, what));
        let at_least = if report.at_least { "at least " } else { "" };
        let messages = count(report.messages, "message").zip(count(report.forums, "forum"));
        let parts = [
            (!report.account.is_empty()).then(|| format!("the account {}", report.account)),
            count(report.sessions, "session"),
            messages.map(|(messages, forums)| format!("{at_least}{messages} in {forums}")),
            (report.at_least && report.messages == 0).then(|| "an unknown number of messages".to_owned()),
            count(report.images, "image"),
            count(report.inbox_items, "inbox item"),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        let rest = if report.user_id == 0 { "nothing" } else { "what is left" };
        let what = if parts.is_empty() { rest.to_owned() } else { parts.join(", ") };
        let whose = if report.user_id == 0 { String::new() } else { format!(" of user u{}", report.user_id) };
        let excerpt =
            if report.excerpt.is_empty() { String::new() } else { format!(": \"{}\"", report.excerpt) };
        clean(&format!("{what}{whose}{excerpt}"))
    }
}

impl View for ErasedView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        const BYTES: &str = "The bytes leave all files with the next scrub; `hubctl erase wait` has that done now. Backups keep them until they are deleted, \
             which takes the hubs' daily ones a week by default.";
        let cached = if self.report.images > 0 {
            "Browsers that have shown an image may keep it in their cache for a day.\n"
        } else {
            ""
        };
        let text = match (self.dry_run, self.pending) {
            (true, _) => format!("Would erase {}.\n", self.summary()),
            (false, true) => {
                let why = if self.pending_reason.is_empty() {
                    String::new()
                } else {
                    format!(" ({})", clean(&self.pending_reason))
                };
                format!(
                    "Erasing {}. It is not finished{why}; the hubs go on by themselves.\n{BYTES}\n",
                    self.summary()
                )
            }
            (false, false) => format!("Erased {}.\n{BYTES}\n{cached}", self.summary()),
        };
        let others =
            Vec::from_iter(self.report.other_user_ids.iter().map(|user| format!("u{user}"))).join(", ");
        if others.is_empty() {
            return text;
        }
        format!("{text}These visitors have left the same address, and need an erasure each: {others}.\n")
    }
}

/// How far a scrub has come.
#[derive(Serialize)]
pub struct ScrubView(pub v1::ScrubProgress);

impl ScrubView {
    /// Why it is not finished.
    pub fn problem(&self) -> Option<String> {
        let late = [&self.0.hubs[..], &self.0.peers].concat();
        if !late.is_empty() {
            return Some(format!(
                "still waiting for {}: each goes on by itself, and its log says what it waits for",
                clean(&late.join(", "))
            ));
        }
        if !self.0.stores.is_empty() {
            return Some(format!(
                "what was deleted may remain where no scrub reaches: {}",
                clean(&self.0.stores.join("; "))
            ));
        }
        (self.0.deletions > 0).then(|| {
            format!(
                "deletions of messages or images are not finished ({} left), as when a forum's peers are away (`hubctl status`). \
                 The hubs go on by themselves",
                self.0.deletions
            )
        })
    }
}

impl View for ScrubView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let done = self
            .problem()
            .is_none()
            .then(|| "Every hub and every connected peer that can has erased what was deleted. Backups keep what they have.\n".to_owned());
        let lists = [
            ("Away; they erase when they return", &self.0.away),
            (
                "They keep an old database or forum, which only their volunteer can delete",
                &self.0.with_leftovers,
            ),
        ];
        let lists = lists.into_iter().filter(|(_, peers)| !peers.is_empty());
        let images = (self.0.uncountable_images > 0).then(|| {
            format!(
                "Images that stay although their last message may be gone: {}. A restore is under way, or their forum has a gap, \
                 no peer, or unverified messages on volunteers' machines. `hubctl erase image` erases one anyway.\n",
                self.0.uncountable_images
            )
        });
        done.into_iter()
            .chain(images)
            .chain(lists.map(|(what, peers)| format!("{what}: {}\n", clean(&peers.join(", ")))))
            .collect()
    }
}

/// For how long a site or a forum keeps messages.
#[derive(Serialize)]
pub struct RetentionView(pub v1::RetentionInfo);

impl RetentionView {
    /// What holds.
    pub fn sentences(&self) -> Vec<String> {
        let v1::Retention { seconds, decays_at_s } = self.0.retention.unwrap_or_default();
        let date = |at_s: u64| httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(at_s));
        let is_sites = self.0.site_seconds != 0 && !(1..self.0.site_seconds).contains(&seconds);
        let (seconds, why) =
            if is_sites { (self.0.site_seconds, ", as the site has set") } else { (seconds, "") };
        let age =
            Remaining((seconds != 0).then_some(seconds.into())).to_string().replace("another ", "") + why;
        let proposed_s = self.0.proposed_decay_s;
        let sentences = [
            (seconds != 0 || decays_at_s == 0).then(|| format!("Messages are kept {age}.")),
            (decays_at_s != 0).then(|| format!("Messages from before {} are erased at that time.", date(decays_at_s))),
            (proposed_s != 0 && proposed_s != decays_at_s)
                .then(|| format!("The forum's first visitor has asked that it decays at {}; --confirm-decay has that done.", date(proposed_s))),
        ];
        sentences.into_iter().flatten().collect()
    }
}

impl View for RetentionView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        self.sentences().join("\n") + "\n"
    }
}
