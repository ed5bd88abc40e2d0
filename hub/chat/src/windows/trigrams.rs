//! Bloom filters of the trigrams in many texts, which tell the texts that may have certain words.
//!
//! The filters are bit-sliced: one machine word holds the same bit of 64 filters. A query therefore reads a few words for 64 texts.

/// A text of 300 characters sets about an eighth of them, and one of 2,000 characters a third.
const BITS: usize = 4096;
/// So many filters share a block.
const BLOCK_FILTERS: usize = 64;

/// Returns the two bits of each trigram in a normalised text. A trigram is three bytes, so one Chinese character is a trigram too.
fn bits_of(text: &str) -> impl Iterator<Item = usize> {
    let trigrams = text.split_whitespace().flat_map(|word| word.as_bytes().windows(3));
    trigrams.flat_map(|bytes| {
        let number = u32::from_le_bytes([bytes[0], bytes[1], bytes[2], 0]);
        // The high bits of each product depend on all three bytes.
        [0x9e37_79b9_u32, 0x85eb_ca6b]
            .map(|factor| (number.wrapping_mul(factor) >> (u32::BITS - BITS.ilog2())) as usize)
    })
}

/// The filter of one text.
pub(super) struct Filter(Box<[bool; BITS]>);

impl Filter {
    pub fn empty() -> Self {
        Self(Box::new([false; BITS]))
    }

    /// Returns the filter of an unknown text, which passes every query.
    pub fn full() -> Self {
        Self(Box::new([true; BITS]))
    }

    pub fn add(&mut self, normalized: &str) {
        for bit in bits_of(normalized) {
            self.0[bit] = true;
        }
    }
}

/// Numbered filters.
#[derive(Default)]
pub(super) struct Filters {
    blocks: Vec<Vec<u64>>,
}

impl Filters {
    /// Returns the memory that so many filters take.
    pub const fn bytes_for(count: usize) -> usize {
        count.next_multiple_of(BLOCK_FILTERS) * BITS / 8
    }

    /// Makes room for at least so many filters. New ones are full.
    pub fn grow_to(&mut self, count: usize) {
        while self.blocks.len() * BLOCK_FILTERS < count {
            self.blocks.push(vec![u64::MAX; BITS]);
        }
    }

    pub fn set(&mut self, number: usize, filter: &Filter) {
        let mask = 1_u64 << (number % BLOCK_FILTERS);
        for (word, is_set) in self.blocks[number / BLOCK_FILTERS].iter_mut().zip(filter.0.iter()) {
            *word = if *is_set { *word | mask } else { *word & !mask };
        }
    }

    /// Returns the numbers of the filters that may have all words of a normalised query.
    pub fn passing(&self, query: &str) -> Vec<usize> {
        let bits: Vec<usize> = bits_of(query).collect();
        let mut numbers = Vec::new();
        for (at, block) in self.blocks.iter().enumerate() {
            let mut passing = bits.iter().fold(u64::MAX, |passing, bit| passing & block[*bit]);
            while passing != 0 {
                numbers.push(at * BLOCK_FILTERS + passing.trailing_zeros() as usize);
                passing &= passing - 1;
            }
        }
        numbers
    }
}
