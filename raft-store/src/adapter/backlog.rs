//! The newest applied entries, for the archive.
//!
//! The Raft log cannot supply them, because a scrub or a snapshot purges it at any moment. Every hub keeps them, so that a new leader
//! goes on where the last one stopped.

use std::collections::VecDeque;

use bytes::Bytes;
use loop_proto::v1::{self, command::Body};

use crate::machine::HubState;

/// Several seconds at full speed. A peer that falls further behind needs a new generation.
const BYTES_MAX: usize = 24 << 20;
/// So much stays however old it is, because an idle server archives its entries only now and then.
const BYTES_MIN: usize = 1 << 20;
const AGE_MS_MAX: u64 = 60_000;
const ENTRY_OVERHEAD: usize = 64;

/// What an entry means to the archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// Nobody would miss it.
    Idle,
    Write,
    /// A write that may also change which forums and files belong in the archive.
    Placement,
}

impl Effect {
    pub fn of(command: &v1::Command) -> Self {
        use v1::{archive_step::Step::Copies, backup_step::Step::Archive};
        let Some(body) = &command.body else { return Self::Idle };
        match body {
            Body::NotePresence(_) => Self::Idle,
            Body::BackupStep(step)
                if matches!(step.step, Some(Archive(v1::ArchiveStep { step: Some(Copies(_)) }))) =>
            {
                Self::Idle
            }
            Body::StoreUpload(_)
            | Body::RestoreUploads(_)
            | Body::PublishContent(_)
            | Body::HoldContent(_)
            | Body::CutOver(_)
            | Body::RemoveReplica(_)
            | Body::RestartReplica(_)
            | Body::ReinstateReplica(_)
            | Body::SetPeerState(_)
            | Body::TrustPeer(_) => Self::Placement,
            _ => Self::Write,
        }
    }
}

struct Entry {
    /// The log's time before it.
    before_ms: u64,
    command: Bytes,
}

/// The entries up to `end`, without gaps.
#[derive(Default)]
pub(super) struct Backlog {
    entries: VecDeque<Entry>,
    bytes: usize,
    pub end: v1::LogPosition,
    /// The last entry with [`Effect::Placement`].
    pub placed_index: u64,
}

impl Backlog {
    /// An empty one behind a state of which nothing else is known.
    pub fn after(index: u64, at_ms: u64) -> Self {
        let end = v1::LogPosition { index, at_ms, written_index: index, written_at_ms: at_ms };
        Self { end, placed_index: index, ..Self::default() }
    }

    /// Takes the entry that has just led to `state`.
    pub fn follow(&mut self, state: &HubState, index: u64, command: Bytes, effect: Effect) {
        if state.has_archive() {
            self.push(state.now().0, command, effect);
            debug_assert_eq!(self.end.index, index);
        } else {
            *self = Self::after(index, state.now().0);
        }
    }

    fn push(&mut self, at_ms: u64, command: Bytes, effect: Effect) {
        self.bytes += command.len() + ENTRY_OVERHEAD;
        self.entries.push_back(Entry { before_ms: self.end.at_ms, command });
        (self.end.index, self.end.at_ms) = (self.end.index + 1, at_ms);
        if effect != Effect::Idle {
            (self.end.written_index, self.end.written_at_ms) = (self.end.index, at_ms);
        }
        if effect == Effect::Placement {
            self.placed_index = self.end.index;
        }

        // An entry's own time is noted in the next one.
        while let Some(second) = self.entries.get(1) {
            let is_old = at_ms.saturating_sub(second.before_ms) > AGE_MS_MAX;
            if self.bytes <= if is_old { BYTES_MIN } else { BYTES_MAX } {
                break;
            }
            self.bytes -= self.entries.pop_front().map_or(0, |first| first.command.len() + ENTRY_OVERHEAD);
        }
    }

    pub fn between(&self, after: &v1::LogPosition, through: u64) -> Option<Vec<Bytes>> {
        let offset =
            |index: u64| self.entries.len().checked_sub(self.end.index.checked_sub(index)?.try_into().ok()?);
        let (first, end) = (offset(after.index)?, offset(through)?);
        let at_ms = self.entries.get(first).map_or(self.end.at_ms, |entry| entry.before_ms);
        (at_ms == after.at_ms && first <= end)
            .then(|| self.entries.range(first..end).map(|entry| entry.command.clone()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64, at_ms: u64) -> v1::LogPosition {
        v1::LogPosition { index, at_ms, ..Default::default() }
    }

    #[test]
    fn only_a_position_of_this_history_is_continued() {
        let mut backlog = Backlog::after(10, 100);
        backlog.push(110, "a".into(), Effect::Write);
        backlog.push(120, "b".into(), Effect::Idle);
        for (after, through, expected) in [
            (at(10, 100), 12, Some("ab")),
            (at(10, 100), 11, Some("a")),
            (at(12, 120), 12, Some("")),
            (at(11, 111), 12, None),
            (at(9, 90), 12, None),
            (at(13, 130), 13, None),
            (at(12, 120), 11, None),
        ] {
            let found = backlog.between(&after, through).map(|commands| commands.concat());
            assert_eq!(found.as_deref(), expected.map(str::as_bytes), "{after:?}");
        }
        assert_eq!((backlog.end.written_index, backlog.end.written_at_ms), (11, 110));
    }

    #[test]
    fn a_burst_is_bounded_and_goes_when_it_is_old() {
        let (mut backlog, large) = (Backlog::after(0, 0), Bytes::from(vec![0; 1 << 18]));
        (0..200).for_each(|_| backlog.push(1, large.clone(), Effect::Write));
        assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&backlog.bytes));
        backlog.push(AGE_MS_MAX + 2, Bytes::new(), Effect::Idle);
        assert!(backlog.bytes <= BYTES_MIN && backlog.between(&at(200, 1), 201).is_some());
    }
}
