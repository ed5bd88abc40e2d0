//! The newest roster, with the notices that lead to it from the one before.
//!
//! Comparing two rosters goes through all members of the circle. So it is done once for a change, and not once for each connected device.

use std::sync::Arc;

use crate::circle::{Notice, Roster};

#[derive(Clone, Default)]
pub(crate) struct RosterUpdate {
    pub roster: Arc<Roster>,
    previous: Arc<Roster>,
    /// These are for the open directory and for the circle.
    notices: [Arc<Vec<Notice>>; 2],
}

impl RosterUpdate {
    pub fn advance(&mut self, roster: Arc<Roster>) {
        self.notices = [false, true].map(|is_circle| Arc::new(roster.notices_since(&self.roster, is_circle)));
        self.previous = std::mem::replace(&mut self.roster, roster);
    }

    /// Returns the notices for a device that was last told of the roster `known`.
    pub fn notices_since(&self, known: &Arc<Roster>, is_circle: bool) -> Arc<Vec<Notice>> {
        if Arc::ptr_eq(known, &self.previous) {
            self.notices[usize::from(is_circle)].clone()
        } else {
            Arc::new(self.roster.notices_since(known, is_circle))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::{DeviceId, Line};

    #[test]
    fn devices_that_keep_up_share_one_comparison() {
        let mut update = RosterUpdate::default();
        let rosters = [1, 2, 3].map(|member| {
            let mut roster = Roster::clone(&update.roster);
            roster.devices.entry(DeviceId([member; 32])).or_default().name = Some(Line::fit("Ann"));
            update.advance(Arc::new(roster));
            update.roster.clone()
        });

        let notices = update.notices_since(&rosters[1], true);
        assert_eq!(notices.len(), 1);
        assert!(Arc::ptr_eq(&notices, &update.notices_since(&rosters[1], true)));
        assert_eq!(update.notices_since(&rosters[0], true).len(), 2, "it has missed a change");
        assert!(update.notices_since(&rosters[1], false).is_empty(), "strangers are not told of members");
    }
}
