//! Jumps of the log's time.
//!
//! The log's time follows the hubs' clocks, so that dates are right whenever those are. But after a jump nobody knows whether the hubs
//! were off or their clocks are wrong. So what cannot be undone counts only the time that the hubs have seen pass, until an operator
//! confirms the jump. If the clocks come back instead, the log's time is set back with them.

use loop_proto::{
    breakage::{self, Breakage},
    ids::HubTime,
};

use super::{
    jumps::{Clock, Jump, STEP_MAX_MS},
    level,
    state::HubState,
};

/// For so long after a jump, clocks that fall back are taken to undo it. Later, the jump was more likely a downtime, and they are wrong.
const UNDONE_WITHIN_MS: u64 = 24 * 3_600_000;

impl HubState {
    /// The jumps of the log's time.
    pub const fn clock(&self) -> &Clock {
        &self.clock
    }

    /// The log's time on the scale that never falls. Nothing in the state or on a peer is dated later.
    pub const fn monotonic_time(&self) -> HubTime {
        HubTime(self.now.0.saturating_add(self.clock.set_back_ms))
    }

    /// The time since which the hubs have seen `age_ms` pass.
    pub fn seen_ago(&self, age_ms: u64) -> HubTime {
        let skip = |then: u64, jump: &Jump| {
            if then < jump.end_ms { then.saturating_sub(jump.length_ms) } else { then }
        };
        HubTime(self.clock.jumps.iter().rev().fold(self.now.0.saturating_sub(age_ms), skip))
    }

    /// The log's time without its unconfirmed jumps. A date before it has surely come.
    pub fn confirmed_time(&self) -> HubTime {
        HubTime(self.now.0.saturating_sub(self.clock.unconfirmed_ms()))
    }

    /// Whether clocks that show `now` have come back from a recent jump. Clocks before that are wrong, or were wrong from the start.
    pub fn can_set_back_to(&self, now: HubTime) -> bool {
        let by_ms = self.now.0.saturating_sub(now.0);
        let recent_ms = self.clock.skipped_since(self.seen_ago(UNDONE_WITHIN_MS));
        self.is_ahead_of(now) && by_ms <= recent_ms.saturating_add(STEP_MAX_MS)
    }

    /// Whether clocks that show `now` are further behind the log than drift explains.
    pub const fn is_ahead_of(&self, now: HubTime) -> bool {
        self.now.0.saturating_sub(now.0) > STEP_MAX_MS
    }
}

/// Moves the log's time forward to a leader's stamp. An earlier stamp changes nothing.
pub(super) fn advance(state: &mut HubState, stamp: HubTime) {
    let at = HubTime(stamp.0.saturating_sub(state.clock.set_back_ms));
    let step_ms = at.0.saturating_sub(state.now.0);
    state.skew_ms = state.skew_ms.saturating_add(step_ms.saturating_sub(STEP_MAX_MS));
    if step_ms > STEP_MAX_MS && state.level >= level::CLOCK_JUMPS && !breakage::is_on(Breakage::JumpBelieved)
    {
        state.clock.jump(at, step_ms);
    }
    state.now = if breakage::is_on(Breakage::TimeFalls) { at } else { state.now.max(at) };
}

/// One decided change.
#[derive(Clone, Copy)]
pub(super) enum ClockChange {
    SetBack(HubTime),
    Confirmed,
}

pub(super) fn evolve(state: &mut HubState, change: ClockChange) {
    match change {
        ClockChange::SetBack(to) => {
            let (by_ms, elapsed) = (state.now.0 - to.0, state.elapsed_time());
            assert!(by_ms <= state.skew_ms, "the elapsed time {} would fall", elapsed.0);
            (state.now, state.skew_ms) = (to, state.skew_ms - by_ms);
            state.clock.set_back(to, by_ms);
        }
        ClockChange::Confirmed => state.clock.jumps.clear(),
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Bounds, jumps::JUMPS_MAX},
        *,
    };

    const HOUR: u64 = 3_600_000;
    const START: u64 = 500_000 * HOUR;

    fn state() -> HubState {
        let mut state = HubState::new(Bounds::default());
        advance(&mut state, HubTime(START));
        state.level = level::CLOCK_JUMPS;
        state
    }

    fn step(state: &mut HubState, by_ms: u64) {
        advance(state, HubTime(state.monotonic_time().0 + by_ms));
    }

    fn pass(state: &mut HubState, hours: u64) {
        (0..hours * HOUR / STEP_MAX_MS).for_each(|_| step(state, STEP_MAX_MS));
    }

    #[test]
    fn ages_leave_out_unconfirmed_jumps() {
        let mut state = state();
        pass(&mut state, 5);
        step(&mut state, 100 * HOUR);
        pass(&mut state, 2);
        // The age, and the hour since which it has passed.
        for (age, since) in [(1, 106), (2, 105), (3, 4), (7, 0)] {
            assert_eq!(state.seen_ago(age * HOUR), HubTime(START + since * HOUR), "{age} hours");
        }
        assert_eq!(state.confirmed_time(), HubTime(START + 7 * HOUR));
        evolve(&mut state, ClockChange::Confirmed);
        assert_eq!(state.seen_ago(3 * HOUR), HubTime(START + 104 * HOUR));
    }

    #[test]
    fn a_step_back_leaves_the_downtime_unconfirmed() {
        let mut state = state();
        step(&mut state, 3 * HOUR + 1000 * HOUR);
        pass(&mut state, 1);
        let (right, elapsed, stamp) =
            (HubTime(START + 4 * HOUR), state.elapsed_time(), state.monotonic_time());
        assert!(state.can_set_back_to(right) && !state.can_set_back_to(HubTime(START)));
        evolve(&mut state, ClockChange::SetBack(right));
        assert_eq!((state.clock.unconfirmed_ms(), state.elapsed_time()), (3 * HOUR, elapsed));
        assert_eq!(state.seen_ago(2 * HOUR), HubTime(START - HOUR));
        // A command that was stamped before the step, and is applied after it.
        advance(&mut state, stamp);
        assert_eq!(state.now, right);
    }

    #[test]
    fn an_old_downtime_lets_no_clock_set_the_time_back() {
        let mut state = state();
        step(&mut state, 700 * HOUR);
        let behind = |state: &HubState| state.can_set_back_to(HubTime(state.now.0 - 240 * HOUR));
        pass(&mut state, 23);
        assert!(behind(&state));
        pass(&mut state, 2);
        assert!(!behind(&state));
    }

    #[test]
    fn merged_jumps_never_make_anything_older() {
        let (mut state, mut dates) = (state(), Vec::new());
        for _ in 0..3 * JUMPS_MAX {
            dates.push(state.now);
            pass(&mut state, 1);
            step(&mut state, 23 * HOUR);
        }
        assert_eq!((state.clock.jumps.len(), state.confirmed_time().0), (JUMPS_MAX, START + 192 * HOUR));
        for (age, date) in (1..).zip(dates.into_iter().rev()) {
            assert!(state.seen_ago(age * HOUR) <= date, "{age} hours");
            assert!(state.now.0 - date.0 <= age * HOUR + state.clock.skipped_since(date), "{age} hours");
        }
    }
}
