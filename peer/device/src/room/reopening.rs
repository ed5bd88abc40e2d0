//! When a device can reopen a room that a stolen device has emptied or deleted, and who returns with it.
//!
//! Nobody knows when a device was stolen, and its owner may have removed somebody for a good reason. So a ban alone undoes nothing.
//! A reopening undoes only the last removals, between which nothing was said. After that, members can add anybody as usual.

use loop_device_proto::core::DeviceId;

use super::{
    conversation::{CHANGES_TAKEN_MAX, Conversation},
    entry::{Body, Entry},
    roster::{Change, THEFT_MS_MAX},
};

impl Conversation {
    /// The removal or deletion by which a banned device has ended the room for this one, if that can be undone.
    pub fn ended_by(&self, is_banned: impl Fn(&DeviceId) -> bool) -> Option<&Entry> {
        let me = self.hosting().me();
        let roster = self.roster();
        let end = match roster.is_member(&me) {
            true => self.changes().iter().find(|entry| entry.body == Body::Deleted && !roster.is_void(entry)),
            false => roster.removal(self.changes(), &me),
        };
        end.filter(|end| is_banned(&end.author) && self.changes().len() < CHANGES_TAKEN_MAX)
    }

    /// The change that undoes `end`, and the devices that it brings back. `newest` are the last entries of the history.
    pub fn reopening<'a>(
        &self,
        end: &Entry,
        newest: impl IntoIterator<Item = &'a Entry>,
    ) -> (Change, Vec<DeviceId>) {
        let messages = newest.into_iter().filter(|entry| Change::of(&entry.body).is_none());
        let times = messages.map(|message| message.at_ms).filter(|at_ms| *at_ms <= end.at_ms);
        let since_ms = times.fold(end.at_ms.saturating_sub(THEFT_MS_MAX), u64::max);
        let returning = self.roster().removed_by(self.changes(), &end.author, since_ms);
        (Change::Reopen { banned: end.author, since_ms }, returning)
    }
}
