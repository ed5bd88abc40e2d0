//! What the recovery of a damaged standalone server needs of the state beyond commands and ordinary reads.

use loop_proto::{ids::MessageId, v1};

use super::{open_messages::OpenMessage, state::HubState};

impl HubState {
    /// Drops all retained records, and gives the next one an id above `through`.
    ///
    /// Only for a stopped hub that is alone and has lost the end of its log. Peers and backups remember the ids of the lost records,
    /// so these must not be used again.
    pub fn skip_records(&mut self, through: u64) {
        self.tasks.skip(through);
        self.durable_watermark = self.newest();
    }

    /// A blank, hidden row for each unfinished message. A copy without such a row could not answer the task that finishes the message.
    pub fn blank_unfinished_rows(&self) -> impl Iterator<Item = v1::MessageStored> {
        self.open_messages.iter().map(|(message, open)| self.blank_row(message, open))
    }

    pub(super) fn blank_row(&self, message: MessageId, open: &OpenMessage) -> v1::MessageStored {
        loop_atomjump::restored(v1::MessageStored {
            id: message.get(),
            forum_id: open.forum.get(),
            shouted_at_s: self.now.seconds(),
            status: v1::MessageStatus::Typing.into(),
            author_id: open.author,
            author_address: open.address.clone(),
            ..Default::default()
        })
    }
}
