//! How recently and how often a forum or a file was used.

/// What was used within this time is in use, milliseconds.
const IN_USE_MS: u64 = 3_600_000;
/// So many uses in different seconds make a demand. One look by a crawler does not.
const USES_MIN: u8 = 3;

/// The uses of one forum or file. The default: none is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Demand {
    /// First, so that the least recently used is the least.
    last_ms: u64,
    /// Uses since it was last idle.
    uses: u8,
}

impl Demand {
    /// It was used in the second up to `now_ms`, on any clock that does not fall.
    pub fn note(&mut self, now_ms: u64) {
        let uses = if self.is_in_use(now_ms) { self.uses.saturating_add(1) } else { 1 };
        *self = Self { last_ms: now_ms, uses };
    }

    /// Whether an anchor keeps it for as long as it can.
    pub fn is_in_use(self, now_ms: u64) -> bool {
        self.uses > 0 && now_ms.saturating_sub(self.last_ms) < IN_USE_MS
    }

    /// Whether an anchor takes it back.
    pub fn is_wanted(self, now_ms: u64) -> bool {
        self.is_in_use(now_ms) && self.uses >= USES_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_use_makes_a_demand() {
        let mut demand = Demand::default();
        assert!(!demand.is_in_use(0));
        for (now_ms, is_wanted) in [(0, false), (1000, false), (2000, true), (2000 + IN_USE_MS, false)] {
            demand.note(now_ms);
            assert_eq!((demand.is_in_use(now_ms), demand.is_wanted(now_ms)), (true, is_wanted));
        }
    }
}
