//! Groups rows or sessions into pieces of the size that hubs take.

use loop_proto::import_file::ROWS_BYTES_MAX;
use prost::Message;

/// What a row takes in a piece besides its own bytes, and what it may grow by when its ids get more digits; at most.
const ROW_HEAD_BYTES: usize = 40;

/// Collects as many items as fit into one piece.
pub struct Batch<T> {
    items: Vec<T>,
    bytes: usize,
}

impl<T> Default for Batch<T> {
    fn default() -> Self {
        Self { items: Vec::new(), bytes: 0 }
    }
}

impl<T: Message> Batch<T> {
    /// Returns the items before this one if it does not fit in with them.
    pub fn add(&mut self, item: T) -> Option<Vec<T>> {
        let bytes = item.encoded_len() + ROW_HEAD_BYTES;
        let full = if self.bytes + bytes > ROWS_BYTES_MAX { self.take() } else { None };
        self.bytes += bytes;
        self.items.push(item);
        full
    }

    /// The items that are left, if there are any.
    pub fn take(&mut self) -> Option<Vec<T>> {
        Some(std::mem::take(self).items).filter(|items| !items.is_empty())
    }
}
