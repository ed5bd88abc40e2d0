//! Jumps of the log's time.
//!
//! The log's time follows the hubs' clocks, so that dates are right whenever those are. But after a jump nobody knows whether the hubs
//! were off or their clocks are wrong. So what cannot be undone counts only the time that the hubs have seen pass, until an operator
//! confirms the jump. If the clocks come back instead, the log's time is set back with them.

use loop_proto::{breakage::Bug, ids::HubTime};

use super::{
    jumps::{Clock, Jump, STEP_MAX_MS, StepBack},
    level,
    state::HubState,
};

/// For so long after a jump, clocks that fall back are taken to undo it. Later, the jump was more likely a downtime, and they are wrong.
const UNDONE_WITHIN_MS: u64 = 24 * 3_600_000;
/// A step back remembers at most this many unfinished messages, the newest ones. Others can get the step's date once they are sent.
const UNFINISHED_MAX: usize = 1024;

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

    /// Returns the date that a message must get if its date `at_s` comes from clocks that were ahead.
    ///
    /// A message is no later than any step back that followed it. The answer must not depend on when the leader gets to the message,
    /// because otherwise messages would change places for good.
    pub fn corrected_date(&self, message: u32, at_s: u64) -> Option<u64> {
        let later_steps = self.clock.steps_back.iter().filter(|step| step.follows(message));
        if let Some(latest_s) = later_steps.map(|step| step.to_s).min() {
            return (at_s > latest_s).then_some(latest_s);
        }
        // Steps before `level::RELEASE_0_4` are not remembered, so only a date in the future gives a message away.
        let is_ahead = self.clock.set_back_ms > 0 && at_s > self.now.seconds();
        is_ahead.then_some(self.clock.set_back_to.seconds())
    }

    /// Returns the second up to which no message has a [`Self::corrected_date`].
    pub fn dates_stand_through(&self) -> u64 {
        self.clock.steps_back.iter().map(|step| step.to_s).fold(self.now.seconds(), u64::min)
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
    if step_ms > STEP_MAX_MS && state.level >= level::RELEASE_0_2 && !Bug::JumpBelieved.is_on() {
        state.clock.jump(at, step_ms);
    }
    state.now = if Bug::TimeFalls.is_on() { at } else { state.now.max(at) };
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
            if state.level >= level::RELEASE_0_4 {
                let unfinished = unfinished_messages(state);
                state.clock.remember(StepBack {
                    next_message: state.next_message,
                    to_s: to.seconds(),
                    unfinished,
                });
            }
        }
        ClockChange::Confirmed => state.clock.jumps.clear(),
    }
}

/// Returns the sorted ids of the messages that are being typed. It leaves out those that a waiting task may finish with its own date.
fn unfinished_messages(state: &HubState) -> Vec<u32> {
    let open = &state.open_messages;
    let mut ids: Vec<u32> =
        open.iter().filter(|(id, _)| !open.is_awaited(*id)).map(|(id, _)| id.get()).collect();
    ids.sort_unstable();
    ids[ids.len().saturating_sub(UNFINISHED_MAX)..].to_vec()
}

#[cfg(test)]
mod tests {
    use loop_proto::ids::{ForumId, MessageId};

    use super::{
        super::{Bounds, jumps::JUMPS_MAX, open_messages::OpenMessage},
        *,
    };

    const HOUR: u64 = 3_600_000;
    const START: u64 = 500_000 * HOUR;

    fn state() -> HubState {
        let mut state = HubState::new(Bounds::default());
        advance(&mut state, HubTime(START));
        state.level = level::RELEASE_0_2;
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
    fn corrected_dates_keep_the_order_of_writing_however_late_they_are_given() {
        let second = |hour: u64| HubTime(START + hour * HOUR).seconds();
        // These are the hours with which messages 1 to 6 are dated. The time is set back after the third and the fifth.
        let written = [0, 2, 9, 2, 9, 4];
        // The older level must go on deciding as it was released.
        let cases = [(level::RELEASE_0_4, [0, 1, 1, 2, 3, 4]), (level::RELEASE_0_3, [0, 2, 3, 2, 3, 4])];
        for (level, expected) in cases {
            let mut state = state();
            state.level = level;
            for (next_message, hour) in [(4, 1), (6, 3)] {
                step(&mut state, 10 * HOUR);
                state.next_message = next_message;
                evolve(&mut state, ClockChange::SetBack(HubTime(START + hour * HOUR)));
            }
            pass(&mut state, 2);

            for ((id, hour), expected) in (1..).zip(written).zip(expected) {
                let corrected = state.corrected_date(id, second(hour));
                assert_eq!(corrected, (hour != expected).then_some(second(expected)), "message {id}");
                assert!(corrected.is_none() || second(hour) > state.dates_stand_through());
            }
        }
    }

    #[test]
    fn a_message_that_is_sent_after_a_step_back_keeps_its_date() {
        let mut state = state();
        state.level = level::RELEASE_0_4;
        step(&mut state, 10 * HOUR);
        let forum = ForumId::new(7).unwrap();
        let typed = OpenMessage { forum, author: None, address: String::new(), at: state.elapsed_time() };
        state.open_messages.put(MessageId::new(2).unwrap(), typed);
        state.next_message = 3;
        let to = HubTime(START + HOUR);
        evolve(&mut state, ClockChange::SetBack(to));
        pass(&mut state, 1);

        let corrected = [1, 2].map(|id| state.corrected_date(id, to.seconds() + 300));
        assert_eq!(corrected, [Some(to.seconds()), None]);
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
