//! How a snapshot stores the jumps of the log's time, and its steps back.

use loop_proto::ids::HubTime;
use prost::Message;

use super::{
    super::jumps::{Clock, Jump, StepBack},
    error::BadSnapshot,
};

#[derive(Clone, PartialEq, Message)]
pub(super) struct ClockFrame {
    /// The end and the length of each unconfirmed jump, in milliseconds.
    #[prost(uint64, repeated, tag = "1")]
    pub jumps: Vec<u64>,
    #[prost(uint64, tag = "2")]
    pub set_back_ms: u64,
    #[prost(uint64, tag = "3")]
    pub set_back_to_ms: u64,
    #[prost(message, repeated, tag = "4")]
    pub steps_back: Vec<StepBackFrame>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct StepBackFrame {
    #[prost(uint64, tag = "1")]
    pub next_message: u64,
    #[prost(uint64, tag = "2")]
    pub to_s: u64,
    #[prost(uint32, repeated, tag = "3")]
    pub unfinished: Vec<u32>,
}

pub(super) fn frame(clock: &Clock) -> ClockFrame {
    let step = |StepBack { next_message, to_s, unfinished }| StepBackFrame { next_message, to_s, unfinished };
    ClockFrame {
        jumps: clock.jumps.iter().flat_map(|jump| [jump.end_ms, jump.length_ms]).collect(),
        set_back_ms: clock.set_back_ms,
        set_back_to_ms: clock.set_back_to.0,
        steps_back: clock.steps_back.iter().cloned().map(step).collect(),
    }
}

pub(super) fn read(frame: &ClockFrame) -> Result<Clock, BadSnapshot> {
    let (jumps, []) = frame.jumps.as_chunks::<2>() else {
        return Err(BadSnapshot::Content("a jump of the time has no length"));
    };
    let step = |StepBackFrame { next_message, to_s, unfinished }| StepBack { next_message, to_s, unfinished };
    Ok(Clock {
        jumps: jumps.iter().map(|&[end_ms, length_ms]| Jump { end_ms, length_ms }).collect(),
        set_back_ms: frame.set_back_ms,
        set_back_to: HubTime(frame.set_back_to_ms),
        steps_back: frame.steps_back.iter().cloned().map(step).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_back_survive_a_snapshot() {
        let mut clock = Clock::default();
        clock.remember(StepBack { next_message: 7, to_s: 100, unfinished: vec![3, 5] });
        assert_eq!(read(&frame(&clock)).ok(), Some(clock));
    }
}
