//! A map whose copies share what has not changed since, and from which all hubs take the same samples.
//!
//! A snapshot starts with a copy of the state, and no command is applied meanwhile. So whatever may have very many entries is in trees of
//! `imbl`: a copy takes a few pointers, and a change then copies a few small nodes. Iteration order depends on the entries alone, so it is
//! the same on every hub.

use std::sync::Arc;

use loop_proto::ids::{ForumKey, MessageId, RequestId};

use super::packed::PackedMap;

/// Parts of a map, all maps alike. Part of the format: hubs of different versions compare what they sample.
pub(super) const PARTS: usize = 1024;

/// Parts that a copy shares, or copies, together.
const SHELF: usize = 32;

/// Most entries of a sample.
const SAMPLE_MAX: usize = 64;

/// A key that says which part it belongs to.
pub(super) trait Keyed: Ord + Copy {
    /// Any number that differs for most keys; the same for equal keys.
    fn spread(&self) -> u64;
}

/// A map of point look-ups.
#[derive(Clone)]
pub(super) struct SharedMap<K: Ord, V> {
    // The parts by number, found without a search. A shelf is made with its first entry.
    shelves: [Option<Shelf<K, V>>; PARTS / SHELF],
    len: usize,
}

type Shelf<K, V> = Arc<[PackedMap<K, V>; SHELF]>;

/// A shelf that has become empty is as good as none.
impl<K: Keyed, V: Clone + PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K: Ord, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { shelves: Default::default(), len: 0 }
    }
}

impl<K: Keyed, V: Clone> SharedMap<K, V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        self.part(part_of(key))?.get(key)
    }

    /// The value it replaces, if there was one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let before = self.part_mut(part_of(&key)).insert(key, value);
        self.len += usize::from(before.is_none());
        before
    }

    pub fn remove(&mut self, key: &K) -> Option<V> {
        // On the way to what is not there, nodes would be copied for nothing.
        self.get(key)?;
        self.len -= 1;
        self.part_mut(part_of(key)).remove(key)
    }

    /// Some entries, others in each round: those of one part, or of a large one as many as may be. After some rounds each entry
    /// had its turn.
    pub fn sample(&self, round: u64) -> impl Iterator<Item = (&K, &V)> {
        let (part, turn) = ((round % PARTS as u64) as usize, (round / PARTS as u64) as usize);
        let len = self.part(part).map_or(0, PackedMap::len);
        let first = turn.wrapping_mul(SAMPLE_MAX) % len.max(1);
        self.of_part(part).skip(first).take(SAMPLE_MAX)
    }

    /// The entries of one part, of [`PARTS`].
    pub fn of_part(&self, part: usize) -> impl Iterator<Item = (&K, &V)> {
        self.part(part).into_iter().flat_map(PackedMap::iter).map(|(key, value)| (key, value))
    }

    /// Returns the entries of one part from this key on, in ascending order.
    pub fn of_part_from(&self, part: usize, first: K) -> impl Iterator<Item = (&K, &V)> {
        let entries = self.part(part).into_iter().flat_map(move |part| part.iter_from(first));
        entries.map(|(key, value)| (key, value))
    }

    /// All entries, part by part.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        let parts = self.shelves.iter().flatten().flat_map(|shelf| shelf.iter());
        parts.filter(|part| part.len() > 0).flat_map(PackedMap::iter).map(|(key, value)| (key, value))
    }

    fn part(&self, part: usize) -> Option<&PackedMap<K, V>> {
        Some(&self.shelves.get(part / SHELF)?.as_ref()?[part % SHELF])
    }

    fn part_mut(&mut self, part: usize) -> &mut PackedMap<K, V> {
        &mut Arc::make_mut(self.shelves[part / SHELF].get_or_insert_default())[part % SHELF]
    }
}

/// Returns the number of the part that holds a key.
pub(super) fn part_of(key: &impl Keyed) -> usize {
    hash(key) as usize % PARTS
}

/// A number whose last bits differ for most keys, too.
pub(super) fn hash(key: &impl Keyed) -> u32 {
    // Fibonacci hashing: the high bits of the product depend on every bit of the number.
    (key.spread().wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32) as u32
}

/// A number that depends on all of these bytes.
pub(super) fn fold(bytes: &[u8]) -> u64 {
    let words = bytes.as_chunks::<8>().0.iter().map(|word| u64::from_le_bytes(*word));
    words.fold(0, |sum: u64, word| sum.wrapping_mul(31).wrapping_add(word))
}

impl Keyed for RequestId {
    fn spread(&self) -> u64 {
        fold(&self.0)
    }
}

impl Keyed for ForumKey {
    fn spread(&self) -> u64 {
        fold(&self.0)
    }
}

impl Keyed for MessageId {
    fn spread(&self) -> u64 {
        self.get().into()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn request(id: u16) -> RequestId {
        let [a, b] = id.to_be_bytes();
        RequestId([a, b, a, b, a, b, a, b, a, b, a, b, a, b, a, b])
    }

    proptest! {
        #[test]
        fn a_map_is_a_map_and_its_copy_stays_as_it_was(
            before in prop::collection::vec((0..200_u16, any::<u8>()), 0..100),
            after in prop::collection::vec((0..200_u16, any::<Option<u8>>()), 0..100),
        ) {
            let (mut map, mut plain) = (SharedMap::default(), BTreeMap::new());
            for (key, value) in before {
                prop_assert_eq!(map.insert(request(key), value), plain.insert(request(key), value));
            }
            let (copy, plain_copy) = (map.clone(), plain.clone());
            for (key, value) in after {
                match value {
                    Some(value) => {
                        prop_assert_eq!(map.insert(request(key), value), plain.insert(request(key), value));
                    }
                    None => prop_assert_eq!(map.remove(&request(key)), plain.remove(&request(key))),
                }
            }
            for (map, plain) in [(map, plain), (copy, plain_copy)] {
                prop_assert_eq!(map.len(), plain.len());
                let entries: BTreeMap<_, _> = map.iter().map(|(key, value)| (*key, *value)).collect();
                prop_assert_eq!(&entries, &plain);
                prop_assert!(plain.iter().all(|(key, value)| map.get(key) == Some(value)));
                let mut again = SharedMap::default();
                for (key, value) in plain {
                    again.insert(key, value);
                }
                prop_assert!(again == map, "it depends on how the entries came");
            }
        }
    }

    /// Hubs of earlier versions take the same entries in the same order.
    #[test]
    fn a_sample_is_of_one_part_by_key_and_goes_on_where_the_one_before_ended() {
        let part_of = |id: &u32| (u64::from(*id).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32) % 1024;
        let parts = [0, 7, 1023];
        let mut ids: Vec<u32> = (1..300_000).filter(|id| parts.contains(&part_of(id))).collect();
        let mut map = SharedMap::default();
        for id in ids.iter().rev() {
            map.insert(MessageId::new(*id).unwrap(), *id);
        }
        ids.sort_by_key(|id| (part_of(id), *id));
        assert!(map.iter().map(|(_, id)| id).eq(&ids));
        let parts = [0, 7, 8, 1023].into_iter();
        for round in parts.flat_map(|part| (0..12_u64).map(move |turn| 1024 * turn + part)) {
            let all: Vec<u32> = ids.iter().copied().filter(|id| part_of(id) == round % 1024).collect();
            let first = (round / 1024 * 64) as usize % all.len().max(1);
            let sample = map.sample(round).map(|(_, id)| *id);
            assert!(sample.eq(all.into_iter().skip(first).take(64)), "round {round}");
        }
    }
}
