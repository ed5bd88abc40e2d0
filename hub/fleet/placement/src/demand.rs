//! How recently and how often a forum or a file was used.

/// What was used within this time is in use, milliseconds.
const IN_USE_MS: u64 = 3_600_000;
/// So many uses in different seconds make a demand. One look by a crawler does not.
const USES_MIN: u8 = 3;
/// So many make a forum popular. One visitor who opens it, writes and reads the answer already causes several.
const POPULAR_USES_MIN: u8 = 20;
/// A forum stays popular for a day, so that it does not leave its anchor every night, milliseconds.
const POPULAR_MS: u64 = 24 * 3_600_000;

/// The uses of one forum or file. The default: none is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Demand {
    /// First, so that the least recently used is the least.
    last_ms: u64,
    /// Uses since it was last idle.
    uses: u8,
    popular_until_ms: u64,
}

impl Demand {
    /// It was used in the second up to `now_ms`, on any clock that does not fall.
    pub fn note(&mut self, now_ms: u64) {
        self.uses = if self.is_in_use(now_ms) { self.uses.saturating_add(1) } else { 1 };
        self.last_ms = now_ms;
        if self.uses >= POPULAR_USES_MIN {
            self.popular_until_ms = now_ms.saturating_add(POPULAR_MS);
        }
    }

    /// Whether an anchor keeps a file for as long as it can.
    pub fn is_in_use(self, now_ms: u64) -> bool {
        self.uses > 0 && now_ms.saturating_sub(self.last_ms) < IN_USE_MS
    }

    /// Whether an anchor takes a file back.
    pub fn is_wanted(self, now_ms: u64) -> bool {
        self.is_in_use(now_ms) && self.uses >= USES_MIN
    }

    /// Returns whether it was used a lot at some time in the last day.
    pub(crate) fn is_popular(self, now_ms: u64) -> bool {
        now_ms < self.popular_until_ms
    }

    /// Returns whether an anchor keeps a forum for as long as it can.
    pub(crate) fn keeps_forum(self, now_ms: u64) -> bool {
        self.is_in_use(now_ms) || self.is_popular(now_ms)
    }

    /// Returns whether an anchor takes a forum back, even if quiet ones have to leave for it.
    pub(crate) fn recalls_forum(self, now_ms: u64) -> bool {
        self.is_in_use(now_ms) && self.uses >= POPULAR_USES_MIN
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
