//! Counts a window's messages as they come and go, so that no request has to read them for that.

use loop_proto::v1;

/// These are the numbers of a window's committed messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// So many are not hidden. Private messages and typing notices are among them.
    pub active: usize,
    /// So many of those are finished, and for everybody.
    pub public: usize,
}

impl Tally {
    pub(super) fn add(&mut self, message: &v1::MessageStored) {
        self.active += usize::from(message.active);
        self.public += usize::from(is_public(message));
    }

    pub(super) fn remove(&mut self, message: &v1::MessageStored) {
        self.active -= usize::from(message.active);
        self.public -= usize::from(is_public(message));
    }
}

pub(super) fn is_public(message: &v1::MessageStored) -> bool {
    message.active && message.status() != v1::MessageStatus::Typing && message.whisper_to_address.is_empty()
}
