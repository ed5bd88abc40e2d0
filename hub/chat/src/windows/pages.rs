//! The JSON of the API's pages that were made last, which the readers of a busy forum share.
//!
//! A page is quick to make again, and a window is not. So pages have a small room of their own, and no window is trimmed for one.

use std::{
    collections::VecDeque,
    sync::{Arc, Weak},
};

use bytes::Bytes;
use parking_lot::Mutex;

/// About a hundred usual pages. Each entry of the log outdates all of them, so more would rarely be read again.
const BYTES_MAX: usize = 1 << 20;

/// What a page depends on. It has roles, names and images, which any entry of the log may change.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct PageKey {
    pub applied_index: u64,
    pub limit: usize,
    /// The messages that the reader may see. They are selected anew for each request, so nobody gets a page with any others.
    pub message_ids: Vec<u32>,
}

/// A page's JSON, and what it was made from.
pub(super) struct KeptPage {
    pub key: PageKey,
    pub json: Bytes,
}

/// Owns the pages. A window only points at its own, and forgets them when it changes.
#[derive(Default)]
pub(crate) struct RecentPages(Mutex<Queue>);

#[derive(Default)]
struct Queue {
    pages: VecDeque<Arc<KeptPage>>,
    bytes: usize,
}

impl RecentPages {
    /// Keeps a copy of a page, which has no spare capacity, until newer ones need its room.
    pub(super) fn keep(&self, key: PageKey, json: &[u8]) -> Weak<KeptPage> {
        if json.len() > BYTES_MAX {
            return Weak::new();
        }
        let page = Arc::new(KeptPage { key, json: Bytes::copy_from_slice(json) });
        let kept = Arc::downgrade(&page);

        let mut queue = self.0.lock();
        queue.bytes += json.len();
        queue.pages.push_back(page);
        while queue.bytes > BYTES_MAX {
            queue.bytes -= queue.pages.pop_front().map_or(0, |oldest| oldest.json.len());
        }
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_pages_give_way_and_one_above_the_limit_is_not_kept() {
        let recent = RecentPages::default();
        let keep = |bytes| recent.keep(PageKey::default(), &vec![0; bytes]);
        let halves = [BYTES_MAX / 2; 3].map(keep);
        assert!(keep(BYTES_MAX + 1).upgrade().is_none());
        assert_eq!(halves.map(|page| page.upgrade().is_some()), [false, true, true]);
    }
}
