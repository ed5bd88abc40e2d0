//! How close the hubs are to their memory budgets, and how many writes this hub takes because of that.
//!
//! Every hub stores every write, so a hub that is short of memory slows the writers of all hubs. No hub ever stops them: a measurement
//! includes gaps that the allocator could fill again, and a server whose state has outgrown its budget must go on working.

use std::time::Duration;

use parking_lot::Mutex;

use crate::environment::MemoryUse;

/// A hub that slows its writers takes so many writes for each measurement, which makes 100 a second.
const SLOW_WRITES: u32 = 20;
/// It saves up unused ones to this number, so that a short burst is not refused.
const SLOW_BURST: u32 = 200;

/// The pages of a release build count up to this size. A debug build has several times as many.
const PROGRAM_BYTES_MAX: u64 = 48 << 20;
/// They also count only up to one part in so many of the budget, or they would crowd a small one.
const PROGRAM_PARTS: u64 = 5;
/// The program needs about this much of its pages to run at a useful speed.
const PROGRAM_BYTES_MIN: u64 = 16 << 20;

/// Caches shrink from this percentage of the budget on.
const SHRINK_PERCENT: u64 = 80;
/// They grow again below this one. The gap is wider than what they give up, or they would shrink and grow in turns.
const REGROW_PERCENT: u64 = 66;
/// Writers are slowed from this percentage of the budget on. The rest is for a snapshot and a compaction of the log.
const SLOW_PERCENT: u64 = 90;
/// Writes trickle from this percentage of the kernel's limit on.
const TRICKLE_PERCENT: u64 = 95;

/// What a hub does to stay within its memory budget. Each step includes the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    /// The hub has enough memory.
    #[default]
    None,
    /// The hub keeps less of what peers can supply again.
    ShrinkCaches,
    /// All hubs take fewer writes, and keep a shorter task log.
    SlowWrites,
    /// The kernel is about to end the process, so the hub takes only one write for each measurement.
    TrickleWrites,
}

impl Pressure {
    /// Returns the pressure that follows this one after a measurement.
    #[must_use]
    pub fn next(self, used: MemoryUse, budget_bytes: u64) -> Self {
        let of_budget = percent(used.counted_bytes(budget_bytes), budget_bytes);
        let of_limit = percent(used.heap_bytes + PROGRAM_BYTES_MIN, used.limit_bytes);
        let shrinks_from = if self == Self::None { SHRINK_PERCENT } else { REGROW_PERCENT };

        if of_limit >= TRICKLE_PERCENT {
            Self::TrickleWrites
        } else if of_budget >= SLOW_PERCENT {
            Self::SlowWrites
        } else if of_budget >= shrinks_from {
            Self::ShrinkCaches
        } else {
            Self::None
        }
    }
}

impl MemoryUse {
    /// Returns the bytes that count against a budget of this size.
    pub fn counted_bytes(self, budget_bytes: u64) -> u64 {
        self.heap_bytes + self.program_bytes.min(PROGRAM_BYTES_MAX).min(budget_bytes / PROGRAM_PARTS)
    }
}

fn percent(part: u64, whole: u64) -> u64 {
    part.saturating_mul(100).checked_div(whole).unwrap_or(0)
}

/// The pressure on this hub and on the others, as of the last measurement.
#[derive(Default)]
pub struct MemoryPressure(Mutex<Measured>);

#[derive(Default)]
struct Measured {
    own: Pressure,
    /// How many more writes this hub takes. `None` means that there is no limit.
    allowance: Option<u32>,
}

impl MemoryPressure {
    /// The time between two calls of [`Self::update`]. Under full load, a hub grows by a few megabytes at most in this time.
    pub const MEASURE_EVERY: Duration = Duration::from_millis(200);

    /// Notes a measurement, and whether another hub has asked for fewer writes.
    pub fn update(&self, own: Pressure, is_other_short: bool) {
        let mut measured = self.0.lock();
        let refilled = measured.allowance.map_or(SLOW_BURST, |left| (left + SLOW_WRITES).min(SLOW_BURST));
        let allowance = match own {
            Pressure::TrickleWrites => Some(1),
            Pressure::SlowWrites => Some(refilled),
            Pressure::None | Pressure::ShrinkCaches => is_other_short.then_some(refilled),
        };
        *measured = Measured { own, allowance };
    }

    /// Returns the pressure on this hub.
    pub fn pressure(&self) -> Pressure {
        self.0.lock().own
    }

    /// Returns whether any hub is so short of memory that writers are slowed.
    pub fn is_short_anywhere(&self) -> bool {
        self.0.lock().allowance.is_some()
    }

    /// Returns whether this hub takes one more write now.
    pub(crate) fn admit(&self) -> bool {
        let mut measured = self.0.lock();
        let allowance = measured.allowance;
        measured.allowance = allowance.map(|left| left.saturating_sub(1));
        allowance != Some(0)
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Pressure::{ShrinkCaches, SlowWrites, TrickleWrites},
        *,
    };

    #[test]
    fn the_pressure_follows_the_memory_that_the_kernel_cannot_take_back() {
        for (case, before, mib, expected) in [
            ("there is room", Pressure::None, [159, 45, 256, 512], Pressure::None),
            ("80 % are used", Pressure::None, [160, 45, 256, 512], ShrinkCaches),
            ("90 % are used", ShrinkCaches, [186, 45, 256, 512], SlowWrites),
            ("a little was freed", SlowWrites, [185, 45, 256, 512], ShrinkCaches),
            ("the caches have shrunk", ShrinkCaches, [130, 45, 256, 512], ShrinkCaches),
            ("much was freed", TrickleWrites, [120, 45, 256, 512], Pressure::None),
            ("the program is a debug build", Pressure::None, [340, 400, 512, 512], Pressure::None),
            ("the budget is the smallest", Pressure::None, [75, 45, 128, 128], Pressure::None),
            ("the state has outgrown the budget", SlowWrites, [400, 45, 128, 512], SlowWrites),
            ("the kernel's limit is near", SlowWrites, [228, 5, 256, 256], TrickleWrites),
        ] {
            let [heap_bytes, program_bytes, budget_bytes, limit_bytes] = mib.map(|mib: u64| mib << 20);
            let used = MemoryUse { heap_bytes, program_bytes, limit_bytes };
            assert_eq!(before.next(used, budget_bytes), expected, "{case}");
        }
    }

    #[test]
    fn writers_are_slowed_after_a_burst_but_never_stopped() {
        let memory = MemoryPressure::default();
        for (own, is_other_short, expected) in [
            (ShrinkCaches, false, 1000),
            (SlowWrites, false, 200),
            (SlowWrites, false, 20),
            (Pressure::None, true, 20),
            (TrickleWrites, true, 1),
            (TrickleWrites, false, 1),
            (Pressure::None, false, 1000),
        ] {
            memory.update(own, is_other_short);
            let admitted = (0..1000).filter(|_| memory.admit()).count();
            assert_eq!(admitted, expected, "{own:?}, {is_other_short}");
        }
    }
}
