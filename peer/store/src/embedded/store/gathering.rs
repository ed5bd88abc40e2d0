//! Decides how long a busy anchor *gathers*: how long it waits for more rows before it commits a transaction.
//!
//! Three indexes of the messages' table begin with the forum. A transaction writes a page of each for every forum that it touches, so
//! posts cost less the more of them share one.

use loop_proto::limits::ANCHOR_LAG_RECORDS;

use super::change::Change;

/// So many of the writer's pauses take half a second.
const PAUSES_MAX: u32 = 25;
/// The texts that wait count towards the hub's memory budget.
const TEXT_BYTES_MAX: usize = 1 << 20;

/// What one transaction has gathered.
pub struct Gathering {
    pauses_left: u32,
    text_bytes: usize,
}

impl Gathering {
    pub const fn new(is_allowed: bool) -> Self {
        Self { pauses_left: if is_allowed { PAUSES_MAX } else { 0 }, text_bytes: 0 }
    }

    /// Takes note of changes that have joined the transaction.
    pub fn note(&mut self, changes: &[Change]) {
        for change in changes {
            match change {
                Change::Message(message) => self.text_bytes += message.text.len() + message.html.len(),
                // This forum is moving here. Hubs end a move only when the cursor on disk is close to the log's end.
                Change::Staged { .. } => self.pauses_left = 0,
                _ => {}
            }
        }
    }

    /// Returns whether a transaction with so many records may wait for one more pause, and counts that pause.
    pub const fn take_pause(&mut self, records: u64) -> bool {
        let may_wait =
            self.pauses_left > 0 && self.text_bytes < TEXT_BYTES_MAX && records < ANCHOR_LAG_RECORDS;
        self.pauses_left = self.pauses_left.saturating_sub(1);
        may_wait
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::*;

    #[test]
    fn a_transaction_waits_until_it_reaches_any_limit() {
        let text =
            |bytes| Change::Message(v1::MessageStored { text: "x".repeat(bytes), ..Default::default() });
        let staged = Change::Staged { forum: 178, record: 1, facts: Default::default(), rows: Vec::new() };
        let cases = [
            (true, text(TEXT_BYTES_MAX - 1), ANCHOR_LAG_RECORDS - 1, PAUSES_MAX),
            (false, text(1), 1, 0),
            (true, text(TEXT_BYTES_MAX), 1, 0),
            (true, text(1), ANCHOR_LAG_RECORDS, 0),
            (true, staged, 1, 0),
        ];
        for (case, (is_allowed, change, records, pauses)) in cases.into_iter().enumerate() {
            let mut gathering = Gathering::new(is_allowed);
            gathering.note(&[change]);
            let taken = (0..100).take_while(|_| gathering.take_pause(records)).count();
            assert_eq!(taken, pauses as usize, "case {case}");
        }
    }
}
