//! The row of a message that hubs take from one copy of a forum to repair others. Never knows whether it is what was written.

use loop_proto::v1;

use crate::{endpoints::shout::DEFAULT_PLACE, peano};

/// A message with nothing left of its sender's word but what [`loop_proto::shown`] covers, which hubs can verify. Its place, which nobody
/// is shown, is the default one.
pub fn restored(message: v1::MessageStored) -> v1::MessageStored {
    let is_typing = message.status() == v1::MessageStatus::Typing;
    let row = v1::MessageStored {
        status: if is_typing { v1::MessageStatus::Typing } else { v1::MessageStatus::Final }.into(),
        author_id: message.author_id.filter(|id| *id != 0),
        whisper_to_id: message.whisper_to_id.filter(|id| *id != 0),
        sentiment: None,
        ..message
    };
    peano::placed(row, DEFAULT_PLACE)
}
