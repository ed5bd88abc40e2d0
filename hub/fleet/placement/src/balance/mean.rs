//! The mean of a count over peers.

/// A mean that is compared without rounding.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mean {
    pub sum: usize,
    pub of: usize,
}

impl Mean {
    /// Whether `count` lies more than half above it, one not counted: further up than standing well apart is worth.
    pub fn is_exceeded_by_half(self, count: usize) -> bool {
        count.saturating_sub(1) * self.of * 2 > self.sum * 3
    }

    /// Whether `count` lies more than a tenth above it.
    pub fn is_exceeded_by_tenth(self, count: usize) -> bool {
        count * self.of * 10 > self.sum * 11
    }

    /// Whether `count` lies more than a tenth below it.
    pub fn is_missed_by_tenth(self, count: usize) -> bool {
        count * self.of * 10 < self.sum * 9
    }
}
