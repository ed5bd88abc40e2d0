//! Sends the event `gap` to the clients that may have missed a message from another hub.

use loop_proto::v1;

use super::{Realtime, Roster};
use crate::core::{
    missed::Names,
    name::UserName,
    packet::{DEFAULT, event_in},
    receipt::Refusal,
    site::{self, NAMESPACE, Person},
    users::{ConnectionId, Users},
};

const ROSTERS: [Roster; 2] = [Roster::Open, Roster::Sites];

impl Realtime {
    /// Notes that there is no link to a hub. Until it has listed its users, they may miss any message of this hub's clients.
    pub fn note_unlinked(&self, hub: u64) {
        let mut state = self.state.lock();
        for roster in ROSTERS {
            state.missed[roster as usize].unlinked(hub);
        }
    }

    /// Forgets what a hub has missed, because it has left the group.
    pub fn forget_hub(&self, hub: u64) {
        let mut state = self.state.lock();
        for roster in ROSTERS {
            state.missed[roster as usize].forget(hub);
        }
    }

    /// Deals with the messages that a broken link may have lost, in either direction.
    ///
    /// Where a user has a client on another hub too, senders are told of no failure.
    pub(super) fn warn_of_broken_link(&self, hub: u64) {
        self.note_unlinked(hub);
        for roster in ROSTERS {
            let mut state = self.state.lock();
            let shared = state.roster(roster).shared_by(hub);
            state.missed[roster as usize].note_loss(hub, shared);
            drop(state);
            self.warn_of_gap(roster, Users::also_elsewhere);
        }
    }

    /// Returns whose messages a hub has missed since the last call.
    pub fn take_missed(&self, hub: u64) -> Option<v1::RealtimeMissed> {
        let mut state = self.state.lock();
        let taken = ROSTERS.map(|roster| state.missed[roster as usize].take(hub));
        drop(state);
        if taken.iter().all(Option::is_none) {
            return None;
        }
        let everybody = taken.contains(&Some(Names::Everybody));
        let [users, site_users] = taken.map(|names| match names {
            Some(Names::These(names)) => names.iter().map(|name| name.as_str().to_owned()).collect(),
            Some(Names::Everybody) | None => Vec::new(),
        });
        Some(v1::RealtimeMissed { users, site_users, everybody })
    }

    /// Warns the clients of the users whose messages another hub could not pass on.
    pub fn missed_from_hub(&self, missed: &v1::RealtimeMissed) {
        if missed.everybody {
            for roster in ROSTERS {
                self.warn_of_gap(roster, |users| users.identified().collect());
            }
            return;
        }
        let names = missed.users.iter().filter_map(|name| UserName::new(name));
        self.warn_of_gap(Roster::Open, |users| connections(users, names));

        // A site's user can be connected under several names.
        let people = missed.site_users.iter().filter_map(|key| Person::of_key(UserName::new(key)?));
        self.warn_of_gap(Roster::Sites, |members| {
            connections(members, people.flat_map(|person| site::keys(members, person.site, Some(person.id))))
        });
    }

    fn warn_of_gap(&self, roster: Roster, choose: impl FnOnce(&Users) -> Vec<ConnectionId>) {
        let namespace = match roster {
            Roster::Open => DEFAULT,
            Roster::Sites => NAMESPACE,
        };
        let reason = Refusal::new("hub_lost", "a hub cannot be reached, so this client may miss messages");
        let event = event_in(namespace, "gap", &reason.json());
        let mut state = self.state.lock();
        let clients = choose(state.roster(roster));
        self.tell_all(state, &clients, &event);
    }
}

fn connections(users: &Users, names: impl Iterator<Item = UserName>) -> Vec<ConnectionId> {
    names.flat_map(|name| users.here(&name)).copied().collect()
}
