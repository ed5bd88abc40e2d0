//! `de.php`: hides the message its author stopped typing, or deletes one.
//!
//! Unlike the PHP, touches only messages of the named forum, only for their author and the forum's owner, and none that was sent by the time
//! somebody says that its author has stopped typing. Subscribers, whom AtomJump calls owners too, are not meant: whoever has a forum's
//! password may subscribe to it.

use loop_proto::{
    breakage::Bug,
    ids::MessageId,
    v1::{self, fact::Kind},
};

use super::{Answer, HTML};
use crate::{
    request::{Request, message_id},
    view::{Viewer, WriteView},
};

/// The message that is to go. Without a forum's name AtomJump does nothing.
pub fn named(request: &Request) -> Option<MessageId> {
    request.params.non_empty("passcode")?;
    message_id(request.params.get("mid"))
}

/// Whether its author has only stopped typing it. Pages say so again until they are answered, also once they have sent the message.
pub fn only_typed(request: &Request) -> bool {
    request.params.has("just_typing")
}

/// What the request changes.
pub fn facts<V: WriteView>(
    request: &Request,
    viewer: &Viewer<'_>,
    view: &V,
) -> Result<Vec<v1::Fact>, V::Error> {
    let Some(id) = named(request) else { return Ok(Vec::new()) };
    let Some(row) = view.message(id.get())? else { return Ok(Vec::new()) };
    let is_own = viewer.is_author(&row.message);
    if !is_own && !request.moderates {
        return Ok(Vec::new());
    }
    let is_typed = row.message.status() == v1::MessageStatus::Typing;
    let forum_id = row.message.forum_id;
    // What somebody else is still typing is only out of sight: they go on with it, and lose nothing.
    let kind = if !only_typed(request) && (is_own || !is_typed) {
        Kind::MessageRemoved(v1::MessageRemoved { id: id.get(), forum_id })
    } else if row.message.active && (is_typed || Bug::FinishedHidden.is_on()) {
        Kind::MessageHidden(v1::MessageHidden { id: id.get(), forum_id, finished: false })
    } else {
        return Ok(Vec::new());
    };
    Ok(vec![v1::Fact { kind: Some(kind) }])
}

/// The answer, the same whatever happened. Without a callback AtomJump prints nothing.
pub fn answer(request: &Request) -> Answer {
    if request.has_callback() { Answer::jsonp(HTML, b"\"\"".to_vec()) } else { Answer::empty() }
}
