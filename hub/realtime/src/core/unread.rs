//! What clients were sent and have not read: how much waits for each and for all, and who lets it wait.
//!
//! Holds a share of each packet. Once it is the only one, the packet has been read, or is on its way.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use bytes::Bytes;

use super::users::ConnectionId;

/// Bytes that may wait for one client: a dozen of the longest messages, or some thousand short ones.
pub const EACH_BYTES_MAX: usize = 1280 * 1024;

/// What it takes to hold a packet, beside its own bytes: its places here and in Engine.IO's queue, and what they share.
pub(crate) const HOLDING_BYTES: usize = 256;

/// Answers to a client's own events may fill its queue up to this. When a recipient leaves, thousands of errors can be due at once.
pub(crate) const WITH_RESERVE_BYTES_MAX: usize = 4 * EACH_BYTES_MAX;

/// Bytes that may wait for all clients.
pub const ALL_BYTES_MAX: usize = 64 << 20;

/// Who lets something wait for longer may have to make room. Clients ask for the next packet as soon as they have one.
pub const STALE_AFTER: Duration = Duration::from_secs(10);

/// What is unread.
#[derive(Debug, Default)]
pub struct Unread {
    waiting: BTreeMap<ConnectionId, Waiting>,
    bytes: usize,
}

/// What one client has not read, oldest first.
#[derive(Debug, Default)]
struct Waiting {
    packets: VecDeque<(Duration, Bytes)>,
    bytes: usize,
}

impl Waiting {
    /// Forgets what has been read. How many bytes that were.
    fn forget_read(&mut self) -> usize {
        let mut read = 0;
        while let Some((_, packet)) = self.packets.pop_front_if(|(_, packet)| packet.is_unique()) {
            read += cost(&packet);
        }
        self.bytes -= read;
        read
    }

    fn since(&self) -> Option<Duration> {
        self.packets.front().map(|(since, _)| *since)
    }
}

fn cost(packet: &Bytes) -> usize {
    HOLDING_BYTES + packet.len()
}

impl Unread {
    /// Notes a packet for a client, which must be nobody else's. Returns `false` if more than `limit` bytes would wait for that client.
    pub fn add(&mut self, to: ConnectionId, packet: Bytes, now: Duration, limit: usize) -> bool {
        let waiting = self.waiting.entry(to).or_default();
        self.bytes -= waiting.forget_read();
        let cost = cost(&packet);
        if waiting.bytes + cost > limit {
            return false;
        }
        waiting.bytes += cost;
        self.bytes += cost;
        waiting.packets.push_back((now, packet));
        true
    }

    /// Forgets all that has been read.
    pub fn forget_read(&mut self) {
        let bytes = &mut self.bytes;
        self.waiting.retain(|_, waiting| {
            *bytes -= waiting.forget_read();
            !waiting.packets.is_empty()
        });
    }

    /// Forgets what a client has read, and returns how many packets still wait for it.
    pub(crate) fn count_of(&mut self, client: ConnectionId) -> usize {
        let Some(waiting) = self.waiting.get_mut(&client) else { return 0 };
        self.bytes -= waiting.forget_read();
        waiting.packets.len()
    }

    /// Bytes that wait for one client.
    pub(crate) fn bytes_of(&self, client: ConnectionId) -> usize {
        self.waiting.get(&client).map_or(0, |waiting| waiting.bytes)
    }

    /// The length of the next packet for a client.
    pub(crate) fn next_bytes(&self, client: ConnectionId) -> Option<usize> {
        self.waiting.get(&client)?.packets.front().map(|(_, packet)| packet.len())
    }

    /// A client is gone.
    pub fn remove(&mut self, client: ConnectionId) {
        self.bytes -= self.waiting.remove(&client).map_or(0, |waiting| waiting.bytes);
    }

    /// If too much waits for all together: clients without which it would be a quarter less, those that have let something wait
    /// for the longest.
    pub fn slowest(&mut self) -> Vec<ConnectionId> {
        if self.bytes <= ALL_BYTES_MAX {
            return Vec::new();
        }
        self.forget_read();
        let mut by_age: Vec<_> = self.waiting.iter().map(|(id, w)| (w.since(), *id, w.bytes)).collect();
        by_age.sort_unstable();
        let mut left = self.bytes;
        let too_much = |(_, _, bytes): &(_, _, usize)| {
            let is_too_much = left > ALL_BYTES_MAX / 4 * 3;
            left -= *bytes;
            is_too_much
        };
        by_age.into_iter().take_while(too_much).map(|(_, id, _)| id).collect()
    }

    /// Clients that have let something wait for too long.
    pub fn stale(&self, now: Duration) -> Vec<ConnectionId> {
        let is_stale = |waiting: &Waiting| waiting.since().is_some_and(|since| now >= since + STALE_AFTER);
        self.waiting.iter().filter(|(_, waiting)| is_stale(waiting)).map(|(id, _)| *id).collect()
    }

    /// Bytes that wait for all clients.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: fn(u64) -> Duration = Duration::from_secs;

    /// Sends a packet that costs so many bytes; who reads it drops it.
    fn send(unread: &mut Unread, to: u64, bytes: usize, at: u64) -> Option<Bytes> {
        let packet = Bytes::from(vec![0; bytes - HOLDING_BYTES]);
        unread.add(ConnectionId(to), packet.clone(), AT(at), EACH_BYTES_MAX).then_some(packet)
    }

    #[test]
    fn what_has_been_read_counts_no_more() {
        let mut unread = Unread::default();
        let first = send(&mut unread, 1, EACH_BYTES_MAX / 2, 0);
        let second = send(&mut unread, 1, EACH_BYTES_MAX / 2, 0);
        assert!(first.is_some() && second.is_some() && send(&mut unread, 1, 300, 0).is_none());
        assert!(send(&mut unread, 2, EACH_BYTES_MAX, 0).is_some(), "each has its own room");
        drop(first);
        let third = send(&mut unread, 1, 1000, 0);
        assert!(third.is_some());
        unread.forget_read();
        assert_eq!(unread.bytes(), EACH_BYTES_MAX / 2 + 1000, "the second client has read all");
        unread.remove(ConnectionId(1));
        unread.remove(ConnectionId(2));
        assert_eq!(unread.bytes(), 0);
    }

    #[test]
    fn who_lets_it_wait_for_the_longest_makes_room_for_all() {
        let mut unread = Unread::default();
        let (clients, much) = (64, ALL_BYTES_MAX / 64);
        let mut kept: Vec<_> = (0..clients).map(|to| send(&mut unread, to, much, to)).collect();
        assert_eq!((unread.bytes(), unread.slowest()), (ALL_BYTES_MAX, vec![]));
        // The first one reads.
        kept[0] = None;
        for (to, bytes) in [(0, 300), (clients, much), (clients + 1, much)] {
            kept.push(send(&mut unread, to, bytes, clients));
        }
        let slowest = unread.slowest();
        assert_eq!(slowest.first(), Some(&ConnectionId(1)));
        slowest.into_iter().for_each(|client| unread.remove(client));
        assert!(unread.bytes() <= ALL_BYTES_MAX / 4 * 3 && unread.bytes() > ALL_BYTES_MAX / 2);
    }

    #[test]
    fn who_reads_is_not_stale() {
        let mut unread = Unread::default();
        let (_old, read) = (send(&mut unread, 1, 300, 0), send(&mut unread, 2, 300, 0));
        let _new = send(&mut unread, 3, 300, 5);
        drop(read);
        unread.forget_read();
        assert_eq!(unread.stale(AT(9)), []);
        assert_eq!(unread.stale(AT(12)), [ConnectionId(1)]);
    }
}
