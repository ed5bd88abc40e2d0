//! Downloads under way: how many there may be at once. Never knows what is in them.

use std::{net::IpAddr, sync::Arc};

use loop_net::places::{Place, Places};
use loop_proto::overload::{Refusals, Resource};

/// Downloads at once: each has its messages in memory, and keeps replicas busy.
const DOWNLOADS_MAX: usize = 4;
/// And those for one address.
const OF_ONE_ADDRESS_MAX: usize = 2;

/// The downloads of this hub.
pub struct Downloads {
    places: Arc<Places>,
}

impl Downloads {
    /// Counts the downloads that find all places taken.
    pub fn new(refusals: &Refusals) -> Self {
        Self { places: Places::counting(DOWNLOADS_MAX, OF_ONE_ADDRESS_MAX, refusals.of(Resource::History)) }
    }

    /// A place for one more, for as long as it is held; none if all are taken, or all that address may have.
    pub(super) fn begin(&self, from: IpAddr) -> Option<Place> {
        self.places.take(from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_too_many_is_told_so_and_whoever_ends_makes_room() {
        let downloads = Downloads::new(&Refusals::default());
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
