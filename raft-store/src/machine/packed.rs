//! A sorted map that takes little more memory than its entries. Its copies share what has not changed, as in `shared`.
//!
//! The nodes of `imbl` have a fixed size and are half empty. So the entries are in blocks that grow with them, and only the blocks are in
//! such a tree.

use std::sync::Arc;

use imbl::OrdMap;

/// Most bytes of a block. A change moves half of them, and after a snapshot has begun it copies all.
const BLOCK_BYTES: usize = 3072;

/// The map.
#[derive(Clone)]
pub(super) struct PackedMap<K: Ord, V> {
    /// None is empty. A block's key is at most that of its first entry, and above all entries of the block before it.
    blocks: OrdMap<K, Arc<Vec<(K, V)>>>,
    len: usize,
}

impl<K: Ord, V> Default for PackedMap<K, V> {
    fn default() -> Self {
        Self { blocks: OrdMap::new(), len: 0 }
    }
}

/// How the entries are cut into blocks does not matter.
impl<K: Ord + Copy, V: Clone + PartialEq> PartialEq for PackedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K: Ord + Copy, V: Clone> PackedMap<K, V> {
    const BLOCK_MAX: usize = BLOCK_BYTES / size_of::<(K, V)>();
    /// Entries by which a block grows.
    const GROWTH: usize = Self::BLOCK_MAX.div_ceil(12);

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        let (_, block) = self.blocks.get_prev(key)?;
        Some(&block[position(block, key).ok()?].1)
    }

    /// The value it replaces, if there was one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let Some((_, block)) = self.blocks.get_prev_mut(&key) else {
            // The first block begins here from now on.
            let first = self.blocks.get_min().map(|(first, _)| *first);
            let block = first.and_then(|first| self.blocks.remove(&first)).unwrap_or_default();
            self.blocks.insert(key, block);
            return self.insert(key, value);
        };
        let block = Arc::make_mut(block);
        let at = match position(block, &key) {
            Ok(at) => return Some(std::mem::replace(&mut block[at].1, value)),
            Err(at) => at,
        };
        if block.len() == block.capacity() {
            block.reserve_exact(Self::GROWTH.min(block.len()).max(1));
        }
        block.insert(at, (key, value));
        self.len += 1;
        if block.len() > Self::BLOCK_MAX {
            let rest = block.split_off(block.len() / 2);
            // Allocators do not move what shrinks by half.
            *block = block.to_vec();
            self.blocks.insert(rest[0].0, Arc::new(rest));
        }
        None
    }

    pub fn remove(&mut self, key: &K) -> Option<V> {
        let (&first, block) = self.blocks.get_prev_mut(key)?;
        let at = position(block, key).ok()?;
        let block = Arc::make_mut(block);
        let (_, value) = block.remove(at);
        self.len -= 1;
        if block.is_empty() {
            self.blocks.remove(&first);
        } else if block.capacity() > block.len() + 2 * Self::GROWTH {
            *block = block.to_vec();
        }
        Some(value)
    }

    /// All entries, ascending.
    pub fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.blocks.values().flat_map(|block| block.iter())
    }

    /// The entries from this key on, ascending.
    pub fn iter_from(&self, key: K) -> impl Iterator<Item = &(K, V)> {
        let first = self.blocks.get_prev(&key).map_or(key, |(first, _)| *first);
        self.blocks
            .range(first..)
            .flat_map(move |(_, block)| &block[block.partition_point(|entry| entry.0 < key)..])
    }
}

fn position<K: Ord, V>(block: &[(K, V)], key: &K) -> Result<usize, usize> {
    block.binary_search_by(|entry| entry.0.cmp(key))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn a_map_is_a_map_and_its_copies_stay_as_they_were(
            runs in prop::collection::vec((0..2000_u32, 0..700_u32, 1..4_usize, any::<Option<u8>>()), 1..10),
        ) {
            let (mut map, mut plain, mut copies) = (PackedMap::default(), BTreeMap::new(), Vec::new());
            for (first, count, step, value) in runs {
                for key in (first..first + count).step_by(step) {
                    match value {
                        Some(value) => prop_assert_eq!(map.insert(key, [value; 60]), plain.insert(key, [value; 60])),
                        None => prop_assert_eq!(map.remove(&key), plain.remove(&key)),
                    }
                }
                copies.push((map.clone(), plain.clone()));
            }
            for (map, plain) in copies {
                prop_assert_eq!(map.len(), plain.len());
                prop_assert!(map.iter().copied().eq(plain.clone()));
                prop_assert!((0..2700).all(|key| map.get(&key) == plain.get(&key)));
                for key in (0..2700).step_by(97) {
                    prop_assert!(map.iter_from(key).map(|(key, value)| (key, value)).eq(plain.range(key..)));
                }
            }
        }
    }

    #[test]
    fn blocks_have_at_most_a_sixth_more_room_than_entries_in_whichever_order_these_come() {
        for factor in [1, u32::MAX, 0x9e37_79b9] {
            let mut map = PackedMap::default();
            for number in 0..50_000_u32 {
                map.insert(number.wrapping_mul(factor), ());
            }
            let room: usize = map.blocks.values().map(|block| block.capacity()).sum();
            assert!(room <= 50_000 * 7 / 6 && map.blocks.len() < 140, "{room} in {}", map.blocks.len());
        }
    }
}
