//! A queue whose copies share what has not changed since, as in `shared`. Never knows what is in it.

use std::{collections::VecDeque, sync::Arc};

/// Entries of one chunk. A first chunk is freed when its last entry leaves: at most this many stay a little longer.
const CHUNK: usize = 256;

/// Entries in order, with positions from 0.
#[derive(Clone)]
pub(super) struct SharedQueue<T> {
    // All chunks but the last are full.
    chunks: VecDeque<Arc<Vec<T>>>,
    /// Entries of the first chunk that have left.
    left: usize,
    len: usize,
}

impl<T> Default for SharedQueue<T> {
    fn default() -> Self {
        Self { chunks: VecDeque::new(), left: 0, len: 0 }
    }
}

impl<T: Clone> SharedQueue<T> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn get(&self, at: usize) -> Option<&T> {
        if at >= self.len {
            return None;
        }
        let at = at + self.left;
        self.chunks.get(at / CHUNK)?.get(at % CHUNK)
    }

    pub fn get_mut(&mut self, at: usize) -> Option<&mut T> {
        self.get(at)?;
        let at = at + self.left;
        Arc::make_mut(self.chunks.get_mut(at / CHUNK)?).get_mut(at % CHUNK)
    }

    pub fn push(&mut self, entry: T) {
        if self.chunks.back().is_none_or(|chunk| chunk.len() == CHUNK) {
            self.chunks.push_back(Arc::new(Vec::with_capacity(CHUNK)));
        }
        if let Some(chunk) = self.chunks.back_mut() {
            Arc::make_mut(chunk).push(entry);
            self.len += 1;
        }
    }

    /// Lets the first entry go, if there is one.
    pub fn drop_first(&mut self) {
        if self.len == 0 {
            return;
        }
        self.left += 1;
        self.len -= 1;
        if self.left == CHUNK {
            self.chunks.pop_front();
            self.left = 0;
        }
    }

    /// Entries from a position on; none if it lies behind the last.
    pub fn iter_from(&self, at: usize) -> Iter<'_, T> {
        Iter { queue: self, at: at.min(self.len) }
    }
}

/// Equal entries in equal positions; how they are cut into chunks does not matter.
impl<T: Clone + PartialEq> PartialEq for SharedQueue<T> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter_from(0).eq(other.iter_from(0))
    }
}

/// Entries in order.
#[derive(Clone)]
pub(super) struct Iter<'a, T> {
    queue: &'a SharedQueue<T>,
    at: usize,
}

impl<'a, T: Clone> Iterator for Iter<'a, T> {
    type Item = &'a T;

    fn next(&mut self) -> Option<Self::Item> {
        let entry = self.queue.get(self.at)?;
        self.at += 1;
        Some(entry)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let left = self.queue.len - self.at;
        (left, Some(left))
    }
}

impl<T: Clone> ExactSizeIterator for Iter<'_, T> {}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_queue_is_a_queue_and_its_copy_stays_as_it_was(
            steps in prop::collection::vec((0..600usize, 0..600usize), 1..6),
        ) {
            let (mut queue, mut plain) = (SharedQueue::default(), VecDeque::new());
            let mut copies = Vec::new();
            let mut next = 0;
            for (pushed, dropped) in steps {
                for _ in 0..pushed {
                    next += 1;
                    queue.push(next);
                    plain.push_back(next);
                }
                copies.push((queue.clone(), plain.clone()));
                for _ in 0..dropped {
                    queue.drop_first();
                    plain.pop_front();
                }
                copies.push((queue.clone(), plain.clone()));
            }
            for (queue, plain) in copies {
                prop_assert_eq!(queue.len(), plain.len());
                prop_assert!(queue.iter_from(0).eq(plain.iter()));
                let middle = plain.len() / 2;
                prop_assert_eq!(queue.iter_from(middle).len(), plain.len() - middle);
                prop_assert_eq!(queue.get(middle), plain.get(middle));
                prop_assert_eq!(queue.iter_from(plain.len() + 1).len(), 0);
            }
        }
    }
}
