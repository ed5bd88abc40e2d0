//! Which records of the log concern which of this hub's peers, told as they are applied: a peer's feed reads these, and never goes
//! through everybody else's.

use std::collections::{BTreeMap, VecDeque};

use loop_proto::ids::{ForumId, PeerId};
use loop_raft_store::machine::{Event, HubState};
use parking_lot::Mutex;

/// Records that may be noted for one peer. Who is behind by more goes through the log until it has caught up.
pub const NOTED_MAX: usize = 65_536;

/// What one peer is to be sent.
#[derive(Default)]
pub struct News(Mutex<Noted>);

#[derive(Default)]
struct Noted {
    ids: VecDeque<u64>,
    following: Following,
}

/// Whether what is noted is all there is.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Following {
    /// Nothing is noted.
    #[default]
    No,
    /// From some point on; what is before it, the feed reads itself.
    Begun,
    /// All that comes after what the feed has read.
    Whole,
    /// Nothing will ever be noted again.
    Over,
}

impl News {
    /// From now on everything is noted. The feed reads the log to its end afterwards, so that nothing is missing between the two.
    pub fn begin(&self) {
        let mut noted = self.0.lock();
        if noted.following == Following::No {
            noted.following = Following::Begun;
        }
    }

    /// The feed has read the log to its end since [`Self::begin`].
    pub fn reached_end(&self) {
        let mut noted = self.0.lock();
        if noted.following == Following::Begun {
            noted.following = Following::Whole;
        }
    }

    /// At most so many records above `after` and up to `through`, in order; `None`: they may not all be here.
    pub fn between(&self, after: u64, through: u64, most: usize) -> Option<Vec<u64>> {
        let mut noted = self.0.lock();
        if noted.following != Following::Whole {
            return None;
        }
        while noted.ids.front().is_some_and(|id| *id <= after) {
            noted.ids.pop_front();
        }
        Some(noted.ids.iter().copied().take_while(|id| *id <= through).take(most).collect())
    }

    /// Records that concern the peer, above all that were noted before.
    pub fn note(&self, ids: impl IntoIterator<Item = u64>) {
        let mut noted = self.0.lock();
        if matches!(noted.following, Following::No | Following::Over) {
            return;
        }
        noted.ids.extend(ids);
        if noted.ids.len() > NOTED_MAX {
            *noted = Noted::default();
        }
    }

    /// Something was applied that is not noted.
    pub fn forget(&self) {
        let mut noted = self.0.lock();
        if noted.following != Following::Over {
            *noted = Noted::default();
        }
    }

    /// The connection is found no more by whoever notes something. Its feed may go on for a moment, and would take that for silence.
    pub fn end(&self) {
        *self.0.lock() = Noted { ids: VecDeque::new(), following: Following::Over };
    }

    /// How many are noted.
    pub fn waiting(&self) -> usize {
        self.0.lock().ids.len()
    }
}

/// What was applied at once, by whom it concerns.
#[derive(Debug, Default)]
pub struct Batch {
    /// The newest record; `None`: there is none.
    pub newest: Option<u64>,
    /// Records for every peer.
    pub for_all: Vec<u64>,
    /// Records for single ones.
    pub by_peer: BTreeMap<PeerId, Vec<u64>>,
}

impl Batch {
    /// Of these events, after which the state is `state`. A peer that has had a part in a forum at any moment of the batch is
    /// told of all of the forum's records in it.
    pub fn of(events: &[Event], state: &HubState) -> Self {
        let mut left: BTreeMap<ForumId, Vec<PeerId>> = BTreeMap::new();
        for event in events {
            if let Event::ReplicasChanged { forum, left: gone } = event {
                left.entry(*forum).or_default().extend(gone);
            }
        }
        let mut concerned: BTreeMap<ForumId, Option<Vec<PeerId>>> = BTreeMap::new();
        let mut batch = Self::default();
        for event in events {
            let Event::RecordAppended(record) = event else { continue };
            let id = record.id.get();
            batch.newest = Some(id);
            let peers = record.forum.and_then(|forum| {
                let peers = concerned.entry(forum).or_insert_with(|| {
                    // Of a forum that was closed in the same moment nobody knows any more who held it.
                    let mut peers: Vec<PeerId> =
                        state.forum(forum)?.replicas.iter().map(|r| r.peer).collect();
                    peers.extend(left.remove(&forum).unwrap_or_default());
                    peers.sort_unstable();
                    peers.dedup();
                    Some(peers)
                });
                peers.as_ref()
            });
            match peers {
                Some(peers) => peers.iter().for_each(|peer| batch.by_peer.entry(*peer).or_default().push(id)),
                None => batch.for_all.push(id),
            }
        }
        batch
    }

    /// What concerns one peer, in order.
    pub fn of_peer(&self, peer: PeerId) -> Vec<u64> {
        let own = self.by_peer.get(&peer).into_iter().flatten();
        let mut ids: Vec<u64> = own.chain(&self.for_all).copied().collect();
        ids.sort_unstable();
        ids
    }
}

/// Whether no peer has to act on these events: all their records are rows that the hubs have made themselves.
pub fn can_wait(events: &[Event], state: &HubState) -> bool {
    events.iter().all(|event| {
        let Event::RecordAppended(record) = event else { return true };
        record.facts().is_some_and(|facts| facts.peer.is_none()) || state.is_drafted_task(record)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_noted_counts_once_the_log_was_read_to_its_end_and_never_when_some_of_it_is_lost() {
        let news = News::default();
        news.note([1, 2]);
        assert_eq!((news.waiting(), news.between(0, 9, 9)), (0, None), "nobody reads yet");
        news.begin();
        news.note([3, 4, 7]);
        assert_eq!(news.between(0, 9, 9), None);
        news.reached_end();
        assert_eq!(news.between(3, 6, 9), Some(vec![4]));
        assert_eq!((news.between(3, 7, 1), news.between(7, 9, 9)), (Some(vec![4]), Some(vec![])));
        news.note(8..8 + NOTED_MAX as u64);
        assert!(news.between(7, u64::MAX, 1).is_some());
        news.note([u64::MAX]);
        news.reached_end();
        assert_eq!((news.waiting(), news.between(7, u64::MAX, 1)), (0, None), "there was no room for all");
    }
}
