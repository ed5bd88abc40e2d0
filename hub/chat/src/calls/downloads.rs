//! Downloads under way: how many there may be at once, and how new a message may be that is in one. Never knows what is in them.

use std::{net::IpAddr, sync::Arc, time::Duration};

use loop_net::places::{Place, Places};
use loop_proto::overload::{Refusals, Resource};

/// Downloads at once: each has its messages in memory, and keeps replicas busy.
const DOWNLOADS_MAX: usize = 4;
/// And those for one address.
const OF_ONE_ADDRESS_MAX: usize = 2;

/// The downloads of this hub.
pub struct Downloads {
    places: Arc<Places>,
    delay: Duration,
}

impl Downloads {
    /// Messages of the last `delay` are in none of them.
    pub fn new(delay: Duration) -> Self {
        Self::counting(delay, &Refusals::default())
    }

    /// The same, and counts the downloads that find all places taken.
    #[doc(hidden)]
    pub fn counting(delay: Duration, refusals: &Refusals) -> Self {
        let places = Places::counting(DOWNLOADS_MAX, OF_ONE_ADDRESS_MAX, refusals.of(Resource::History));
        Self { places, delay }
    }

    /// A place for one more, for as long as it is held; none if all are taken, or all that address may have.
    pub(super) fn begin(&self, from: IpAddr) -> Option<Place> {
        self.places.take(from)
    }

    /// How old a message must be, seconds.
    pub(super) fn delay_s(&self) -> u64 {
        self.delay.as_secs()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_too_many_is_told_so_and_whoever_ends_makes_room() {
        let downloads = Downloads::new(Duration::ZERO);
        let [eve, ann, here] = [[192, 0, 2, 1], [192, 0, 2, 2], [127, 0, 0, 1]].map(IpAddr::from);
        let eves: Vec<_> = (0..100).map_while(|_| downloads.begin(eve)).collect();
        assert_eq!(eves.len(), OF_ONE_ADDRESS_MAX);
        let _anns = downloads.begin(ann).unwrap();
        let others: Vec<_> = (0..100).map_while(|_| downloads.begin(here)).collect();
        assert_eq!(eves.len() + others.len() + 1, DOWNLOADS_MAX);
        drop(eves);
        assert!(downloads.begin(ann).is_some());
    }
}
