//! Completes what a peer of an earlier version has made of a message.
//!
//! Such a peer cuts long text, makes other links, and hides a message that repeats another one. Text is a pure function of the request,
//! so the hub makes it again before it proposes the answer. All replicas, that peer too, store what the log says.

use loop_proto::{
    ids::MessageId,
    v1::{self, Endpoint, fact::Kind},
};

use crate::{
    call::Call,
    conform::is_by,
    endpoints::shout::{self, Draft},
    session::Session,
    text::Rules,
};

/// What is known about a message that a peer has hidden.
pub struct Repetition<F> {
    /// The peer runs no plugin, so it can only have taken the message for a repetition.
    pub is_certain: bool,
    /// The forum's group user.
    pub group: Option<u32>,
    /// Tells whether a message has just been said.
    pub was_said: F,
}

/// The message as the request's rules have it, with its receipt's `sid`; `None`: `fact`, which conforms, stays as it is.
pub fn complete(
    call: &Call,
    session: Session<'_>,
    fact: &Kind,
    Repetition { is_certain, group, was_said }: Repetition<impl Fn(&v1::MessageStored) -> bool>,
) -> Option<(v1::MessageStored, Option<String>)> {
    let own = Draft::of(call, session);
    if call.endpoint != Endpoint::Shout || call.request.rules != Rules::Complete || own.is_typing() {
        return None;
    }
    let message = match fact {
        Kind::MessageStored(stored) => {
            with_text(call, session, stored).filter(|message| message != stored)?
        }
        // The message that it repeats shows the mark by which its author is told from others of that name.
        Kind::MessageHidden(hidden) if hidden.finished && !shout::says_nothing(&call.request.params) => {
            let id = MessageId::new(hidden.id)?;
            let by = |rules| Draft::by(rules, call, session);
            let is_theirs = |marker: &String| {
                call.request
                    .edition()
                    .and_earlier()
                    .any(|rules| was_said(&by(rules).message(id, group, marker)))
            };
            // The peer compares only the beginnings. Then the last mark is safe, because it passes for nobody else.
            let unknown = || shout::markers().last().filter(|_| is_certain);
            own.message(id, group, &shout::markers().find(is_theirs).or_else(unknown)?)
        }
        _ => return None,
    };
    Some((message, own.sid_json(false)))
}

fn with_text(call: &Call, session: Session<'_>, stored: &v1::MessageStored) -> Option<v1::MessageStored> {
    let id = MessageId::new(stored.id)?;
    call.request.edition().and_earlier().find_map(|rules| {
        let draft = Draft::by(rules, call, session).with_requested_text();
        let marker = shout::markers().find(|marker| is_by(&stored.text, &draft.visible_name(marker)))?;
        let v1::MessageStored { text, html, .. } = draft.message(id, None, &marker);
        Some(v1::MessageStored { text, html, ..stored.clone() })
    })
}
