//! The ledger of direct messages that are under way. It decides what a sender is told, and when a sender must wait.
//!
//! A message has one *leg* for each place to which it was handed: a connection of its recipient, or another hub. It counts towards its
//! sender's *window* until each leg has ended or has turned out to be slow. So a burst moves at the pace of the hubs and of a recipient
//! who keeps reading, and a recipient who falls behind does not stop the sender's messages to others.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use super::{receipt::Fate, unread::HOLDING_BYTES, users::ConnectionId};

/// Messages that one hub keeps track of. One more ends the oldest as unconfirmed, so that slow recipients cannot keep new ones out.
pub const MESSAGES_MAX: usize = 65_536;

/// A sender's window: about 800 short messages, and a fifth of a recipient's queue.
const WINDOW_BYTES: usize = 256 * 1024;

/// While all windows together hold this much, each shrinks. So a hundred bursts at once still fit into one recipient's queue.
const BUSY_BYTES: usize = 3 * WINDOW_BYTES;
const BUSY_WINDOW_BYTES: usize = 4 * 1024;

/// A client that lets a message wait this long is slow, until it has caught up.
const SLOW_AFTER: Duration = Duration::from_millis(500);

/// No message holds its window for longer, so that a hub that hangs does not stop the sender's messages to others.
const HOLDS_WINDOW_FOR: Duration = Duration::from_secs(1);

/// Ids begin above this. A hub of 1.0.0 would send only one receipt for a message with a lower id.
const IDS_ABOVE: u64 = 1 << 62;

/// How long a message may wait for a silent hub or keep a callback waiting. Callbacks are promised within ten seconds.
const ANSWER_WITHIN: Duration = Duration::from_secs(9);

/// How long any other message may wait for a slow recipient. One who reads nothing misses a ping sooner.
const TAKEN_WITHIN: Duration = Duration::from_secs(60);

/// A place to which a message was handed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Leg {
    Client(ConnectionId),
    /// Another client of the sender. It sets the pace until it is slow, and has no part in the fate.
    Copy(ConnectionId),
    Hub(u64),
}

/// A message that sets out. `T` says who is told of it.
pub struct Departure<'a, T> {
    pub reply_to: T,
    /// The connection in whose window it counts. A message from another hub counts at that hub.
    pub sender: Option<ConnectionId>,
    pub bytes: usize,
    pub has_callback: bool,
    /// Whether its recipient is connected anywhere.
    pub is_online: bool,
    /// The recipient's connections that have it in their queue, each with the number of its packet there.
    pub clients: &'a [(ConnectionId, u64)],
    /// The same for the sender's other connections.
    pub copies: &'a [(ConnectionId, u64)],
    /// The hubs and servers of the mesh to which it goes.
    pub hubs: &'a [u64],
    /// Those of them that get it only for the sender's other clients.
    pub copy_hubs: &'a [u64],
}

/// What the gateway has to act on.
#[derive(Debug, PartialEq, Eq)]
pub enum Notice<T> {
    /// A message's fate is known. This comes once for each message.
    Ended(T, Fate),
    /// A message waits for a slow recipient.
    Delayed(T),
    /// A sender's window has more room.
    Room(ConnectionId),
}

struct Entry<T> {
    /// This is taken when the fate is told.
    reply_to: Option<T>,
    /// The sender and the bytes in its window, until they are released.
    window: Option<(ConnectionId, usize)>,
    /// The legs that have not ended, and whether each is slow.
    legs: Vec<(Leg, bool)>,
    copy_hubs: Vec<u64>,
    /// The best result of a leg so far.
    fate: Fate,
    since: Duration,
    has_callback: bool,
    is_delayed: bool,
}

/// The messages that wait for one client, oldest first.
#[derive(Default)]
struct Backlog {
    messages: VecDeque<Queued>,
    is_slow: bool,
}

struct Queued {
    id: u64,
    leg: Leg,
    packet: u64,
    since: Duration,
}

/// The messages under way, by ids that grow with time.
pub struct Ledger<T> {
    entries: BTreeMap<u64, Entry<T>>,
    last_id: u64,
    backlogs: BTreeMap<ConnectionId, Backlog>,
    windows: BTreeMap<ConnectionId, usize>,
    all_windows: usize,
    notices: VecDeque<Notice<T>>,
}

impl<T> Default for Ledger<T> {
    fn default() -> Self {
        Self {
            entries: BTreeMap::new(),
            last_id: IDS_ABOVE,
            backlogs: BTreeMap::new(),
            windows: BTreeMap::new(),
            all_windows: 0,
            notices: VecDeque::new(),
        }
    }
}

impl<T: Clone> Ledger<T> {
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// Whether one more message would end another that is not just waiting for a slow recipient.
    pub fn is_overloaded(&self) -> bool {
        self.entries.len() >= MESSAGES_MAX
            && self.entries.values().next().is_some_and(|oldest| !oldest.is_delayed)
    }

    pub fn next_notice(&mut self) -> Option<Notice<T>> {
        self.notices.pop_front()
    }

    /// Whether a sender must wait. If so, a [`Notice::Room`] will follow.
    pub fn is_window_full(&self, sender: ConnectionId) -> bool {
        let limit = if self.all_windows < BUSY_BYTES { WINDOW_BYTES } else { BUSY_WINDOW_BYTES };
        self.windows.get(&sender).is_some_and(|bytes| *bytes >= limit)
    }

    /// Enters a message, and returns its id, which is never 0.
    pub fn add(&mut self, message: Departure<'_, T>, now: Duration) -> u64 {
        if self.entries.len() >= MESSAGES_MAX
            && let Some(oldest) = self.entries.keys().next().copied()
        {
            self.give_up(oldest);
        }
        self.last_id += 1;
        let id = self.last_id;

        let mut legs: Vec<(Leg, bool)> = message.hubs.iter().map(|hub| (Leg::Hub(*hub), false)).collect();
        for &(client, packet) in message.clients {
            let backlog = self.backlogs.entry(client).or_default();
            backlog.messages.push_back(Queued { id, leg: Leg::Client(client), packet, since: now });
            legs.push((Leg::Client(client), backlog.is_slow));
        }
        for &(client, packet) in message.copies {
            let backlog = self.backlogs.entry(client).or_default();
            backlog.messages.push_back(Queued { id, leg: Leg::Copy(client), packet, since: now });
            legs.extend((!backlog.is_slow).then_some((Leg::Copy(client), false)));
        }

        let window = message.sender.map(|sender| (sender, message.bytes + HOLDING_BYTES));
        if let Some((sender, bytes)) = window {
            *self.windows.entry(sender).or_default() += bytes;
            self.all_windows += bytes;
        }

        let is_moving = legs.iter().any(|(_, is_slow)| !is_slow);
        let entry = Entry {
            reply_to: Some(message.reply_to),
            window,
            legs,
            copy_hubs: message.copy_hubs.to_vec(),
            fate: if message.is_online { Fate::Unreachable } else { Fate::Offline },
            since: now,
            has_callback: message.has_callback,
            is_delayed: false,
        };
        self.entries.insert(id, entry);
        if !is_moving {
            self.update(id, |_| {});
        }
        id
    }

    /// A client has taken its packets up to this number.
    pub fn taken(&mut self, client: ConnectionId, through: u64) {
        let Some(mut backlog) = self.backlogs.remove(&client) else { return };
        while let Some(queued) = backlog.messages.pop_front_if(|queued| queued.packet <= through) {
            self.report(queued.id, queued.leg, Some(Fate::Delivered));
        }
        if !backlog.messages.is_empty() {
            self.backlogs.insert(client, backlog);
        }
    }

    /// A client is gone. Its connection may still have written some of its queue while it closed.
    pub fn client_left(&mut self, client: ConnectionId) {
        for queued in self.backlogs.remove(&client).unwrap_or_default().messages {
            self.report(queued.id, queued.leg, Some(Fate::Unconfirmed));
        }
    }

    /// Notes what has become of a message at a hub. A first `None` means that the recipient is slow, and a second that the hub has given up.
    pub fn hub_reports(&mut self, hub: u64, id: u64, fate: Option<Fate>) {
        self.report(id, Leg::Hub(hub), fate);
    }

    /// The link to a hub is broken, so no report will come for what was sent over it.
    pub fn link_broke(&mut self, hub: u64) {
        let ids: Vec<u64> = self.entries.keys().copied().collect();
        for id in ids {
            self.report(id, Leg::Hub(hub), Some(Fate::Unconfirmed));
        }
    }

    /// Finds the clients that have become slow, and ends the messages that are overdue.
    pub fn check(&mut self, now: Duration) {
        let mut delayed = Vec::new();
        for backlog in self.backlogs.values_mut() {
            let is_behind = backlog.messages.front().is_some_and(|oldest| now >= oldest.since + SLOW_AFTER);
            if is_behind && !backlog.is_slow {
                backlog.is_slow = true;
                delayed.extend(backlog.messages.iter().map(|queued| (queued.id, queued.leg)));
            }
        }
        for (id, leg) in delayed {
            self.report(id, leg, None);
        }

        let late = self.entries.values_mut().take_while(|entry| now >= entry.since + HOLDS_WINDOW_FOR);
        let windows: Vec<_> = late.filter_map(|entry| entry.window.take()).collect();
        for (sender, bytes) in windows {
            self.release(sender, bytes);
        }

        let may_wait =
            |entry: &Entry<T>| entry.is_delayed && !entry.has_callback && now < entry.since + TAKEN_WITHIN;
        let old = self.entries.iter().take_while(|(_, entry)| now >= entry.since + ANSWER_WITHIN);
        let overdue: Vec<u64> = old.filter(|(_, entry)| !may_wait(entry)).map(|(id, _)| *id).collect();
        for id in overdue {
            self.give_up(id);
        }
    }

    fn give_up(&mut self, id: u64) {
        self.update(id, |entry| {
            entry.legs.clear();
            entry.fate = entry.fate.max(Fate::Unconfirmed);
        });
    }

    fn report(&mut self, id: u64, leg: Leg, fate: Option<Fate>) {
        self.update(id, |entry| {
            let Some(at) = entry.legs.iter().position(|(open, _)| *open == leg) else { return };
            let (_, was_slow) = entry.legs.swap_remove(at);
            let is_copy = matches!(leg, Leg::Hub(hub) if entry.copy_hubs.contains(&hub));
            match fate {
                _ if matches!(leg, Leg::Copy(_)) => {}
                None if !was_slow => entry.legs.push((leg, true)),
                // This says nothing about the recipient.
                Some(Fate::Unreachable | Fate::PassedOn) if is_copy => {}
                _ => entry.fate = entry.fate.max(fate.unwrap_or(Fate::Unconfirmed)),
            }
        });
    }

    /// Changes a message, unless it has ended, and draws the consequences.
    fn update(&mut self, id: u64, change: impl FnOnce(&mut Entry<T>)) {
        let Some(entry) = self.entries.get_mut(&id) else { return };
        change(entry);

        let has_ended = entry.legs.is_empty();
        if (has_ended || entry.fate == Fate::Delivered)
            && let Some(reply_to) = entry.reply_to.take()
        {
            self.notices.push_back(Notice::Ended(reply_to, entry.fate));
        }
        if entry.legs.iter().any(|(_, is_slow)| !is_slow) {
            return;
        }

        let window = entry.window.take();
        if has_ended {
            self.entries.remove(&id);
        } else if !entry.is_delayed {
            entry.is_delayed = true;
            self.notices.extend(entry.reply_to.clone().map(Notice::Delayed));
        }
        if let Some((sender, bytes)) = window {
            self.release(sender, bytes);
        }
    }

    fn release(&mut self, sender: ConnectionId, bytes: usize) {
        let window = self.windows.get_mut(&sender).expect("a window lasts as long as its messages");
        if *window >= BUSY_WINDOW_BYTES {
            self.notices.push_back(Notice::Room(sender));
        }
        *window -= bytes;
        if *window == 0 {
            self.windows.remove(&sender);
        }
        self.all_windows -= bytes;
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use super::*;

    const ANN: ConnectionId = ConnectionId(1);
    const BEN: ConnectionId = ConnectionId(2);

    /// A message that fills Ann's window.
    const MESSAGE: Departure<'static, ()> = Departure {
        reply_to: (),
        sender: Some(ANN),
        bytes: WINDOW_BYTES,
        has_callback: false,
        is_online: true,
        clients: &[],
        copies: &[],
        hubs: &[],
        copy_hubs: &[],
    };

    fn send(ledger: &mut Ledger<()>, clients: &[(ConnectionId, u64)], hubs: &[u64]) -> u64 {
        ledger.add(Departure { clients, hubs, ..MESSAGE }, Duration::ZERO)
    }

    fn fates(ledger: &mut Ledger<()>) -> Vec<Fate> {
        let fate = |notice| if let Notice::Ended((), fate) = notice { Some(fate) } else { None };
        from_fn(|| ledger.next_notice()).filter_map(fate).collect()
    }

    #[test]
    fn a_message_to_two_hubs_is_refused_only_if_both_refuse_it() {
        let yes = Some(Fate::Delivered);
        let no = Some(Fate::Unreachable);
        for (reports, told, must_wait) in [
            (vec![(2, no), (2, no)], None, true),
            (vec![(2, no), (3, no)], no, false),
            (vec![(2, yes)], yes, true),
            (vec![(2, yes), (3, yes)], yes, false),
            (vec![(2, no), (3, None)], None, false),
            (vec![(2, no), (3, None), (3, yes)], yes, false),
            (vec![(2, no), (3, None), (3, None)], Some(Fate::Unconfirmed), false),
        ] {
            let mut ledger = Ledger::default();
            let id = send(&mut ledger, &[], &[2, 3]);
            for &(hub, fate) in &reports {
                ledger.hub_reports(hub, id, fate);
            }
            assert_eq!(fates(&mut ledger), Vec::from_iter(told), "{reports:?}");
            assert_eq!(ledger.is_window_full(ANN), must_wait, "{reports:?}");
        }
    }

    #[test]
    fn a_slow_recipient_frees_the_window_and_its_messages_are_still_followed() {
        let mut ledger = Ledger::default();
        send(&mut ledger, &[(BEN, 1)], &[]);
        assert!(ledger.is_window_full(ANN));
        ledger.check(SLOW_AFTER);
        send(&mut ledger, &[(BEN, 2)], &[]);
        assert!(!ledger.is_window_full(ANN));

        ledger.check(ANSWER_WITHIN);
        ledger.taken(BEN, 1);
        ledger.client_left(BEN);
        assert_eq!(fates(&mut ledger), [Fate::Delivered, Fate::Unconfirmed]);
        assert_eq!((ledger.count(), ledger.all_windows), (0, 0));
    }

    #[test]
    fn the_senders_other_client_sets_the_pace_and_is_no_recipient() {
        let mut ledger = Ledger::default();
        let tab = ConnectionId(3);
        ledger.add(Departure { copies: &[(tab, 1)], is_online: false, ..MESSAGE }, Duration::ZERO);
        assert!(ledger.is_window_full(ANN));
        ledger.taken(tab, 1);
        assert_eq!(fates(&mut ledger), [Fate::Offline]);
    }

    #[test]
    fn a_broken_link_a_silent_hub_and_a_full_ledger_each_tell_the_sender() {
        let mut ledger = Ledger::default();
        for _ in 0..MESSAGES_MAX {
            send(&mut ledger, &[], &[2]);
        }
        send(&mut ledger, &[], &[3]);
        assert_eq!(fates(&mut ledger), [Fate::Unconfirmed]);
        ledger.link_broke(3);
        assert_eq!(fates(&mut ledger), [Fate::Unconfirmed]);
        ledger.check(HOLDS_WINDOW_FOR);
        assert!(!ledger.is_window_full(ANN));
        ledger.check(ANSWER_WITHIN);
        assert_eq!(fates(&mut ledger).len(), MESSAGES_MAX - 1);
    }
}
