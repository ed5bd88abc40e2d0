//! Places for requests that are being answered. Where there is too much to do files are given up first and then reads, so that people can
//! still say something.

use loop_proto::{
    overload::{Refusals, Resource},
    v1::Endpoint,
};
use tokio::sync::{Semaphore, SemaphorePermit};

/// What somebody wants. The first is given up first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// A file.
    File,
    /// To see something.
    Look,
    /// To say or to change something.
    Change,
}

impl Wanted {
    /// Of one of AtomJump's scripts. `index.php` is there for either.
    pub const fn of(endpoint: Endpoint) -> Self {
        match endpoint {
            Endpoint::SearchChat
            | Endpoint::FastSearchChat
            | Endpoint::ChatPage
            | Endpoint::LoggedStatus
            | Endpoint::MessageButtons
            | Endpoint::Download => Self::Look,
            _ => Self::Change,
        }
    }

    /// Of a program's call, by its path.
    pub fn of_program(path: &str) -> Self {
        match path.rsplit('/').next() {
            Some(
                "Read" | "Watch" | "ListMessages" | "GetMessage" | "SearchMessages" | "CountMessages"
                | "Follow" | "Poll" | "WhoAmI" | "GetSettings" | "GetAppearance",
            ) => Self::Look,
            _ => Self::Change,
        }
    }

    /// How many of all places it leaves to the others.
    const fn leaves(self, places: usize) -> usize {
        match self {
            Self::File => places / 2,
            Self::Look => places / 4,
            Self::Change => 0,
        }
    }
}

/// All places.
pub struct Slots {
    places: usize,
    free: Semaphore,
    refusals: Refusals,
}

impl Slots {
    /// So many.
    pub fn new(places: usize, refusals: Refusals) -> Self {
        let places = places.min(Semaphore::MAX_PERMITS);
        Self { places, free: Semaphore::new(places), refusals }
    }

    /// One of them, until it is dropped; `None`: there is none for this.
    pub fn take(&self, wanted: Wanted) -> Option<SemaphorePermit<'_>> {
        let is_left = self.free.available_permits() > wanted.leaves(self.places);
        let slot = if is_left { self.free.try_acquire().ok() } else { None };
        if slot.is_none() {
            self.refusals.count(Resource::Requests);
        }
        slot
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use super::*;

    fn all(slots: &Slots, wanted: Wanted) -> Vec<SemaphorePermit<'_>> {
        from_fn(|| slots.take(wanted)).collect()
    }

    #[test]
    fn files_are_given_up_first_then_reads_and_what_is_written_last() {
        let slots = Slots::new(8, Refusals::default());
        let files = all(&slots, Wanted::File);
        let looks = all(&slots, Wanted::of(Endpoint::SearchChat));
        let changes = all(&slots, Wanted::of(Endpoint::Index));
        assert_eq!((files.len(), looks.len(), changes.len()), (4, 2, 2));
        assert_eq!(slots.refusals.total(Resource::Requests), 3);
        drop(files);
        assert!(slots.take(Wanted::File).is_none(), "half of all are left to others");
        assert_eq!(all(&slots, Wanted::of_program("/loop.p2p.v1.ForumService/Read")).len(), 2);
        assert_eq!(all(&slots, Wanted::of_program("/loop.p2p.v1.ForumService/Post")).len(), 4);
        assert_eq!(all(&Slots::new(1, Refusals::default()), Wanted::File).len(), 1);
    }
}
