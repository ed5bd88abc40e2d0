//! How clients learn who is there. Those of the original server get the whole list each time, and never wait for an old one: a newer list
//! takes its place. Followers, as our own clients are, get it once, and then who comes and goes, so that a change costs as much with many
//! users as with few.

use std::sync::Arc;

use engineioxide::Str;
use futures::future::join;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{Realtime, Roster};
use crate::{
    core::{
        list::{changes, whole_list},
        pace::interval,
        packet::{DEFAULT, event_in},
        unread::ALL_BYTES_MAX,
        users::ConnectionId,
    },
    lines, measure,
    sessions::Client,
};

/// Followers that are told something before others have their turn, and bytes that then wait for them: a part of what may wait for all.
const AT_ONCE: usize = 1024;
const AT_ONCE_BYTES: usize = ALL_BYTES_MAX / 4;

/// What was told last.
#[derive(Default)]
struct Told {
    /// The list, as JSON.
    list: String,
    /// Which version of it that is.
    list_version: u64,
    /// The version that followers know.
    version: u64,
}

/// Who is told what next.
struct Due {
    /// How many users there are.
    users: usize,
    /// Clients of the original, who get the list.
    clients: Vec<Client>,
    /// Followers that do not know it, and get it as well.
    new: Vec<ConnectionId>,
    /// Followers that know the last one, and get what has changed.
    known: Vec<ConnectionId>,
    /// That, as JSON.
    changes: String,
}

impl Realtime {
    /// A client wants to be told who comes and goes. It begins with all who are there.
    pub(crate) fn follows_users(&self, id: ConnectionId) {
        let mut state = self.state.lock();
        if state.sessions.set_follows(id) && state.users.name(id).is_some() {
            state.unlisted.insert(id);
            self.signals(Roster::Open).list_due.notify_one();
        }
    }

    /// Tells clients when there is something to tell, no more often than that can be afforded, until shutdown.
    pub async fn tell_lists(self: Arc<Self>, shutdown: CancellationToken) {
        let mut told = Told::default();
        let tell = async {
            loop {
                self.signals(Roster::Open).list_due.notified().await;
                let due = self.due(&mut told);
                self.tell_due(due, &told.list).await;
            }
        };
        shutdown.run_until_cancelled(join(tell, self.tell_site_lists())).await;
    }

    /// Whom something is due to, after `told`.
    fn due(&self, told: &mut Told) -> Due {
        let mut state = self.state.lock();
        let unlisted = std::mem::take(&mut state.unlisted);
        let to: Vec<ConnectionId> = match std::mem::take(&mut state.list_for_all) {
            true => state.users.identified().collect(),
            false => unlisted.iter().copied().collect(),
        };
        let follows = |id: &ConnectionId| state.sessions.get(*id).is_some_and(|session| session.follows);
        let (followers, others): (Vec<_>, Vec<_>) = to.into_iter().partition(follows);
        let since = (!followers.is_empty()).then_some(told.version);
        let changed = since.and_then(|since| state.users.came_and_went(since));
        let changes = changed.and_then(|(came, went)| changes(&came, &went));
        // Whoever has heard nothing yet, and everybody if too much has changed at once.
        let hears_all = |id: &ConnectionId| changes.is_none() || unlisted.contains(id);
        let (new, mut known): (Vec<_>, Vec<_>) = followers.into_iter().partition(hears_all);
        let version = state.users.list_version();
        if told.version == version {
            known.clear();
        }
        told.version = version;
        let client = |id| Some(state.sessions.get(id)?.client.clone());
        let clients: Vec<Client> = others.into_iter().filter_map(client).collect();
        // What nobody is told is not made.
        let is_told = !clients.is_empty() || !new.is_empty();
        let list = (is_told && told.list_version != version).then(|| state.users.list());
        let users = state.users.count();
        drop(state);
        measure::users(users);
        if let Some(list) = list {
            let (list, left_out) = whole_list(&list);
            (told.list, told.list_version) = (list, version);
            measure::left_out(left_out);
        }
        Due { users, clients, new, known, changes: changes.unwrap_or_default() }
    }

    /// Ends when the next time can be afforded.
    async fn tell_due(&self, due: Due, list: &str) {
        let Due { users, clients, new, known, changes } = due;
        let lists = clients.len() + new.len();
        if lists > 0 {
            lines::lists();
            measure::lists(lists as u64);
        }
        if !clients.is_empty() {
            let event = Str::from(event_in(DEFAULT, "update_client", list));
            for client in &clients {
                client.emit_volatile(event.clone());
            }
        }
        self.tell_followers(&known, "users_changed", &changes).await;
        self.tell_followers(&new, "users", list).await;
        if lists > 0 {
            sleep(interval(users, list.len(), clients.len())).await;
        }
    }

    /// In their order. Whoever has no room for it would be wrong from then on: such a client is let go, comes again and is told all.
    async fn tell_followers(&self, to: &[ConnectionId], event: &str, argument: &str) {
        if to.is_empty() {
            return;
        }
        let packet = event_in(DEFAULT, event, argument);
        for some in to.chunks((AT_ONCE_BYTES / packet.len()).clamp(1, AT_ONCE)) {
            self.tell_all(self.state.lock(), some, &packet);
            sleep(interval(0, packet.len(), some.len())).await;
        }
    }
}
