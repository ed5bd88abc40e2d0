//! Who may be connected to a port: so many in all, so many from one address. Where all places are taken, whoever has been idle
//! for longest makes room. Where too much waits to be read, whoever has most of it goes.
//!
//! Never knows what is said on a connection.

use std::{
    collections::{BTreeMap, VecDeque},
    net::IpAddr,
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use loop_proto::overload::RefusalCounter;
use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use crate::{callers::counted, timed_io::Activity};

/// Connections looked at for an idle one when somebody needs a place; the next who needs one looks at the others.
const LOOKED_AT_MAX: usize = 64;

/// Of what lasts, or takes much, one address has this part at most, so that nobody alone keeps all others out.
pub const SHARE: usize = 4;

/// How long somebody waits for a place that another is asked to leave.
const ROOM_WITHIN: Duration = Duration::from_secs(1);

/// The places of one port.
pub struct Places {
    all: Arc<Semaphore>,
    max: usize,
    of_one_max: usize,
    taken: Mutex<Taken>,
    refusals: RefusalCounter,
}

#[derive(Default)]
struct Taken {
    by_address: BTreeMap<IpAddr, usize>,
    /// Open connections, about in the order in which they came; some have gone.
    line: VecDeque<Weak<Activity>>,
}

/// One place, or as many as something takes; given back when dropped.
pub struct Place {
    permit: OwnedSemaphorePermit,
    share: Share,
}

impl Place {
    /// Takes so many more for the same address. `false`: there are not as many, or it has all it may have.
    pub fn grow(&mut self, more: u32) -> bool {
        if !self.share.grow(more) {
            return false;
        }
        let all = self.share.places.all.clone();
        let Ok(permit) = all.try_acquire_many_owned(more) else {
            self.share.places.refusals.count();
            self.share.shrink(more);
            return false;
        };
        self.permit.merge(permit);
        true
    }
}

/// How many of them an address has taken with one place.
struct Share {
    places: Arc<Places>,
    address: Option<IpAddr>,
    count: u32,
}

impl Share {
    fn grow(&mut self, more: u32) -> bool {
        if let Some(address) = self.address {
            let by_address = &mut self.places.taken.lock().by_address;
            let count = by_address.get(&address).copied().unwrap_or(0) + more as usize;
            if count > self.places.of_one_max {
                return false;
            }
            by_address.insert(address, count);
        }
        self.count += more;
        true
    }

    fn shrink(&mut self, fewer: u32) {
        self.count -= fewer;
        let Some(address) = self.address else { return };
        let by_address = &mut self.places.taken.lock().by_address;
        let Some(count) = by_address.get_mut(&address) else { return };
        *count -= fewer as usize;
        if *count == 0 {
            by_address.remove(&address);
        }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.shrink(self.count);
    }
}

impl Places {
    /// So many places, and so many of them for one address.
    pub fn new(max: usize, of_one_max: usize) -> Arc<Self> {
        Self::counting(max, of_one_max, RefusalCounter::default())
    }

    /// The same, and counts how often all places were taken. An address that has used up its own share is not counted.
    pub fn counting(max: usize, of_one_max: usize, refusals: RefusalCounter) -> Arc<Self> {
        let max = max.min(Semaphore::MAX_PERMITS);
        Arc::new(Self {
            all: Arc::new(Semaphore::new(max)),
            max,
            of_one_max,
            taken: Mutex::default(),
            refusals,
        })
    }

    pub(crate) fn are_all_taken(&self) -> bool {
        self.all.available_permits() == 0
    }

    /// A place for a connection from `from`, if one is free and that address has not all it may have.
    pub fn take(self: &Arc<Self>, from: IpAddr) -> Option<Place> {
        self.take_many(from, 1)
    }

    /// The same for something that takes so many places.
    pub fn take_many(self: &Arc<Self>, from: IpAddr, many: u32) -> Option<Place> {
        let share = self.share(from, many)?;
        let permit =
            self.all.clone().try_acquire_many_owned(many).inspect_err(|_| self.refusals.count()).ok()?;
        Some(Place { permit, share })
    }

    /// The same where none is free: waits a moment for one that is idle to leave.
    pub async fn take_from_the_idle(self: &Arc<Self>, from: IpAddr) -> Option<Place> {
        let share = self.share(from, 1)?;
        if !self.make_room() {
            return None;
        }
        let permit = timeout(ROOM_WITHIN, self.all.clone().acquire_owned()).await.ok()?.ok()?;
        Some(Place { permit, share })
    }

    /// A connection that has taken its place.
    pub fn seat(&self, activity: &Arc<Activity>) {
        let line = &mut self.taken.lock().line;
        if line.len() >= self.max.saturating_mul(2) {
            line.retain(|known| known.strong_count() > 0);
        }
        line.push_back(Arc::downgrade(activity));
    }

    /// Ends the connection whose client has most to take. Whether there is one.
    pub fn cut_the_slowest(&self) -> bool {
        let untaken = |activity: &Arc<Activity>| activity.untaken().load(Ordering::Relaxed);
        let taken = self.taken.lock();
        let there = taken.line.iter().filter_map(Weak::upgrade).filter(|activity| !activity.is_cut());
        let slowest = there.max_by_key(untaken).filter(|slowest| untaken(slowest) > 0);
        if let Some(slowest) = &slowest {
            slowest.cut();
        }
        slowest.is_some()
    }

    fn share(self: &Arc<Self>, from: IpAddr, many: u32) -> Option<Share> {
        let mut share = Share { places: self.clone(), address: counted(from), count: 0 };
        share.grow(many).then_some(share)
    }

    /// Asks the first idle connection to leave. Whether there was one.
    fn make_room(&self) -> bool {
        let line = &mut self.taken.lock().line;
        // Each that has gone is met once, so only those that are there are counted.
        let mut left = LOOKED_AT_MAX.min(line.len());
        while left > 0
            && let Some(first) = line.pop_front()
        {
            let Some(activity) = first.upgrade() else { continue };
            if activity.is_idle() {
                activity.leave();
                return true;
            }
            line.push_back(first);
            left -= 1;
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::overload::{Refusals, Resource};

    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn one_address_has_its_share_and_a_proxy_on_this_machine_is_many() {
        let places = Places::new(5, 2);
        let first = places.take(ip("2001:db8::1")).unwrap();
        let _second = places.take(ip("2001:db8::2")).unwrap();
        assert!(places.take(ip("2001:db8::3")).is_none(), "one household");
        drop(first);
        let _third = places.take(ip("2001:db8::3")).unwrap();
        let _other = places.take(ip("192.0.2.1")).unwrap();
        let _here = [places.take(ip("127.0.0.1")).unwrap(), places.take(ip("::1")).unwrap()];
        assert!(places.take(ip("192.0.2.2")).is_none(), "there are five");
        assert_eq!(places.taken.lock().by_address.len(), 2, "who has nothing leaves no trace");
    }

    #[test]
    fn a_full_pool_counts_as_overload_and_a_used_up_share_does_not() {
        let refusals = Refusals::default();
        let places = Places::counting(3, 2, refusals.of(Resource::Buffers));
        let mut greedy = places.take_many(ip("192.0.2.1"), 2).unwrap();
        assert!(places.take(ip("192.0.2.1")).is_none() && !greedy.grow(1));
        assert_eq!(refusals.total(Resource::Buffers), 0);

        let mut last = places.take(ip("192.0.2.2")).unwrap();
        assert!(places.take(ip("192.0.2.3")).is_none() && !last.grow(1));
        assert_eq!(refusals.total(Resource::Buffers), 2);
    }

    #[test]
    fn what_takes_many_places_grows_as_far_as_there_are_some_for_its_address() {
        let places = Places::new(10, 6);
        let mut first = places.take_many(ip("192.0.2.1"), 3).unwrap();
        assert!(!first.grow(4) && first.grow(3) && !first.grow(1), "it may have six");
        assert!(places.take(ip("192.0.2.1")).is_none());
        let mut second = places.take_many(ip("192.0.2.2"), 2).unwrap();
        assert!(!second.grow(3) && second.grow(2), "there are ten");
        drop(first);
        assert!(second.grow(2) && places.take_many(ip("127.0.0.1"), 4).is_some());
        drop(second);
        assert!(places.taken.lock().by_address.is_empty());
        assert!(places.take_many(ip("127.0.0.1"), 10).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn who_is_idle_for_longest_makes_room_and_who_is_served_stays() {
        let places = Places::new(3, 3);
        let came = [(); 3].map(|()| (Arc::new(Activity::default()), places.take(ip("::1"))));
        came.iter().for_each(|(activity, _)| places.seat(activity));
        let [(served, _first), (idle, place), (last, _last)] = came;
        let _served = served.begin();
        let left = tokio::spawn(async move {
            idle.is_to_leave().await;
            drop(place);
        });
        assert!(places.take(ip("192.0.2.2")).is_none());
        let _taken = places.take_from_the_idle(ip("192.0.2.2")).await.unwrap();
        left.await.unwrap();
        let _served = last.begin();
        assert!(places.take_from_the_idle(ip("192.0.2.2")).await.is_none(), "nobody is idle");
    }
}
