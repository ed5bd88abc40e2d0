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

/// Whether a message that repeats another one is to be stored.
pub fn keeps_repetitions(call: &Call) -> bool {
    call.endpoint == Endpoint::Shout && call.request.rules == Rules::Complete
}

/// The message as the request's rules have it, with its receipt's `sid`; `None`: `fact`, which conforms, stays as it is. `was_said`
/// tells whether a message has just been said; `group` is the forum's group user.
pub fn complete(
    call: &Call,
    session: Session<'_>,
    fact: &Kind,
    group: Option<u32>,
    was_said: impl Fn(&v1::MessageStored) -> bool,
) -> Option<(v1::MessageStored, Option<String>)> {
    let own = Draft::of(call, session);
    if !keeps_repetitions(call) || own.is_typing() {
        return None;
    }
    let message = match fact {
        Kind::MessageStored(stored) => {
            with_text(call, session, stored).filter(|message| message != stored)?
        }
        // The message that it repeats shows the mark by which its author is told from others of that name.
        Kind::MessageHidden(hidden) if hidden.finished && !shout::says_nothing(&call.request.params) => {
            let id = MessageId::new(hidden.id)?;
            shout::markers().map(|marker| own.message(id, group, &marker)).find(was_said)?
        }
        _ => return None,
    };
    Some((message, own.sid_json(false)))
}

fn with_text(call: &Call, session: Session<'_>, stored: &v1::MessageStored) -> Option<v1::MessageStored> {
    let id = MessageId::new(stored.id)?;
    call.request.rules.and_earlier().find_map(|rules| {
        let draft = Draft::by(rules, call, session).with_requested_text();
        let marker = shout::markers().find(|marker| is_by(&stored.text, &draft.visible_name(marker)))?;
        let v1::MessageStored { text, html, .. } = draft.message(id, None, &marker);
        Some(v1::MessageStored { text, html, ..stored.clone() })
    })
}
