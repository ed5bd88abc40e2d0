//! How close the hubs are to their memory budgets, and how many writes this hub takes because of that.
//!
//! Every hub stores every write, so a hub that is short of memory slows the writers of all hubs. But it stops only its own, because one
//! small hub must not halt a cluster.

use parking_lot::Mutex;

/// A hub that slows its writers takes so many writes between two measurements.
const SLOW_WRITES: u32 = 20;

/// What a hub does to stay within its memory budget. Each step includes the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    /// The hub has enough memory.
    #[default]
    None,
    /// The hub keeps less of what peers can supply again.
    ShrinkCaches,
    /// The hub takes only a few writes.
    SlowWrites,
    /// The hub takes no write that adds something.
    StopWrites,
}

/// The percentages of the budget at which each step begins and ends. The first gap is wider than what the caches give up, or they would
/// shrink and grow in turns.
const STEPS: [(Pressure, u64, u64); 3] =
    [(Pressure::ShrinkCaches, 80, 68), (Pressure::SlowWrites, 88, 86), (Pressure::StopWrites, 95, 94)];

impl Pressure {
    /// Returns the pressure that follows this one after a measurement.
    #[must_use]
    pub fn next(self, resident_bytes: u64, budget_bytes: u64) -> Self {
        let percent = resident_bytes.saturating_mul(100) / budget_bytes;
        let reached = STEPS
            .into_iter()
            .rfind(|&(step, begins, ends)| percent >= if self >= step { ends } else { begins });
        reached.map_or(Self::None, |(step, ..)| step)
    }
}

/// The pressure on this hub and on the others, as of the last measurement.
#[derive(Default)]
pub struct MemoryPressure(Mutex<Measured>);

#[derive(Default)]
struct Measured {
    own: Pressure,
    others: Pressure,
    admitted: u32,
}

impl MemoryPressure {
    /// Notes a measurement, and the highest pressure that another hub has reported.
    pub fn update(&self, own: Pressure, others: Pressure) {
        *self.0.lock() = Measured { own, others, admitted: 0 };
    }

    /// Returns the pressure on this hub.
    pub fn pressure(&self) -> Pressure {
        self.0.lock().own
    }

    /// Returns whether any hub is short of memory.
    pub fn is_short_anywhere(&self) -> bool {
        let measured = self.0.lock();
        measured.own.max(measured.others) > Pressure::None
    }

    /// Returns whether this hub takes one more write now.
    pub(crate) fn admit(&self) -> bool {
        let mut measured = self.0.lock();
        if measured.own.max(measured.others) < Pressure::SlowWrites {
            return true;
        }
        let is_admitted = measured.own < Pressure::StopWrites && measured.admitted < SLOW_WRITES;
        measured.admitted += u32::from(is_admitted);
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Pressure::{ShrinkCaches, SlowWrites, StopWrites},
        *,
    };

    #[test]
    fn each_step_ends_below_where_it_began() {
        let mut pressure = Pressure::None;
        for (percent, expected) in [
            (79, Pressure::None),
            (80, ShrinkCaches),
            (87, ShrinkCaches),
            (88, SlowWrites),
            (94, SlowWrites),
            (95, StopWrites),
            (94, StopWrites),
            (86, SlowWrites),
            (68, ShrinkCaches),
            (300, StopWrites),
            (67, Pressure::None),
        ] {
            pressure = pressure.next(percent << 20, 100 << 20);
            assert_eq!(pressure, expected, "{percent} %");
        }
    }

    #[test]
    fn another_hub_slows_the_writers_of_this_one_but_never_stops_them() {
        let memory = MemoryPressure::default();
        for (own, others, expected) in [
            (ShrinkCaches, ShrinkCaches, 100),
            (SlowWrites, Pressure::None, 20),
            (Pressure::None, SlowWrites, 20),
            (Pressure::None, StopWrites, 20),
            (StopWrites, Pressure::None, 0),
        ] {
            memory.update(own, others);
            assert_eq!((0..100).filter(|_| memory.admit()).count(), expected, "{own:?}, {others:?}");
        }
    }
}
