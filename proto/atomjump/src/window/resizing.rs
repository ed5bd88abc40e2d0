//! Moves a window's floor, so that it has as many messages as its readers need and as there is room for.

use loop_proto::v1;

use super::{ForumWindow, Key};
use crate::{name_holders::OlderNames, view::Row};

impl ForumWindow {
    /// How many committed messages it has, hidden ones too.
    pub fn message_count(&self) -> usize {
        self.messages.len()
    }

    /// Keeps only the newest `count` messages, but at least one. The names that it knows stay known.
    pub fn trim(&mut self, count: usize) {
        while self.messages.len() > count.max(1) {
            self.evict(self.below_through);
        }
    }

    /// Adds the messages that stand directly below `floor`, newest first. Returns false, and takes none, if the floor has moved.
    ///
    /// Whatever was applied since they were read must then be applied again.
    pub fn extend_below(&mut self, floor: Key, messages: Vec<v1::MessageStored>, is_complete: bool) -> bool {
        if self.floor != Some(floor) {
            return false;
        }
        let lowest = messages.last().map_or(floor, |last| (last.shouted_at_s, last.id));
        for message in messages {
            // One that is here has moved up since.
            if !self.times.contains_key(&message.id) {
                self.insert(Row::new(message));
            }
        }
        self.floor = (!is_complete).then_some(lowest);
        self.names_epoch += 1;
        if is_complete {
            self.old_names = OlderNames::default().into();
        }
        true
    }
}
