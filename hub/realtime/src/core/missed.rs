//! Remembers whose messages this hub could not pass on to another hub, until that hub can be told.
//!
//! A message counts as delivered once any client of its recipient has it. So a client on the other hub learns of its loss only from here.

use std::collections::{BTreeMap, BTreeSet};

use super::name::UserName;

/// With more names than this, all clients of the other hub are warned.
pub const NAMES_MAX: usize = 4096;

/// The users of one roster who may have missed a message on one hub.
#[derive(Debug, PartialEq, Eq)]
pub enum Names {
    These(BTreeSet<UserName>),
    Everybody,
}

/// What the other hubs have missed of one roster's messages.
#[derive(Debug, Default)]
pub struct Missed {
    /// This hub has no current list of these hubs' users, so any of its messages may concern them.
    unheard: BTreeSet<u64>,
    names: BTreeMap<u64, Names>,
}

impl Missed {
    /// Notes that there is no link to a hub.
    pub fn unlinked(&mut self, hub: u64) {
        self.unheard.insert(hub);
    }

    /// Notes that a hub has listed its users, so that messages find them again.
    pub fn heard(&mut self, hub: u64) {
        self.unheard.remove(&hub);
    }

    /// Forgets a hub that has left the group.
    pub fn forget(&mut self, hub: u64) {
        self.unheard.remove(&hub);
        self.names.remove(&hub);
    }

    /// Notes a client's message between these users, for each hub that is unheard.
    pub fn note_message(&mut self, users: [&UserName; 2]) {
        for hub in &self.unheard {
            add(&mut self.names, *hub, users.map(UserName::clone));
        }
    }

    /// Notes that messages of these users have not reached a hub.
    pub fn note_loss(&mut self, hub: u64, users: impl IntoIterator<Item = UserName>) {
        add(&mut self.names, hub, users);
    }

    /// Returns what a hub has yet to be told, and forgets it.
    pub fn take(&mut self, hub: u64) -> Option<Names> {
        self.names.remove(&hub)
    }
}

fn add(all: &mut BTreeMap<u64, Names>, hub: u64, users: impl IntoIterator<Item = UserName>) {
    for user in users {
        match all.entry(hub).or_insert_with(|| Names::These(BTreeSet::new())) {
            Names::These(names) if names.len() < NAMES_MAX => drop(names.insert(user)),
            Names::These(names) if names.contains(&user) => {}
            names => return *names = Names::Everybody,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_kept_for_a_hub_that_has_left() {
        let anna = UserName::new("Anna").unwrap();
        let mut missed = Missed::default();
        missed.unlinked(2);
        missed.note_message([&anna, &anna]);
        missed.forget(2);
        missed.note_message([&anna, &anna]);
        assert_eq!(missed.take(2), None);
    }

    #[test]
    fn too_many_names_stand_for_everybody() {
        let names = |count: usize| (0..count).filter_map(|number| UserName::new(&number.to_string()));
        let mut missed = Missed::default();
        missed.note_loss(2, names(NAMES_MAX).chain(names(1)));
        missed.note_loss(3, names(NAMES_MAX + 1));
        assert_eq!(missed.take(2), Some(Names::These(names(NAMES_MAX).collect())));
        assert_eq!([missed.take(3), missed.take(3)], [Some(Names::Everybody), None]);
    }
}
