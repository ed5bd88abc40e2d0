//! The result of a write. Owns what every receipt has; never knows what a request means.

use loop_proto::v1::{self, fact::Kind};

use crate::{call::Call, text};

/// Longest `msg_id` that is kept, characters. Honest ones count a page's messages.
const LID_CHARS_MAX: usize = 64;

/// What a write changed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Executed {
    /// Rows of the forum.
    pub facts: Vec<v1::Fact>,
    /// What of its session.
    pub session: Option<v1::SessionChange>,
    /// What the writer, and a re-send, will be told.
    pub receipt: v1::Receipt,
}

/// Which message a fact is about, if it is about one.
pub fn message_of(fact: &v1::Fact) -> Option<u32> {
    match fact.kind.as_ref()? {
        Kind::MessageStored(row) => Some(row.id),
        Kind::MessageRemoved(row) => Some(row.id),
        Kind::MessageHidden(row) => Some(row.id),
        Kind::SubscriptionStored(_) | Kind::ForumStored(_) | Kind::ForumChanged(_) | Kind::UserStored(_) => {
            None
        }
    }
}

/// `msg_id`, given back as it came.
pub(crate) fn lid(call: &Call) -> Option<String> {
    call.request.params.text("msg_id").map(|lid| text::cut(&lid, LID_CHARS_MAX).to_owned())
}

/// A receipt that says nothing but how it went.
pub(crate) fn status(status: u32) -> v1::Receipt {
    v1::Receipt { status, ..Default::default() }
}
