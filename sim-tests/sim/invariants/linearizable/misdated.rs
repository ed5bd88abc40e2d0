//! Tracks the messages that may stand too high on a page, because they were dated by clocks that were ahead.
//!
//! Once the log's time is set back, new messages get earlier dates than these, until the leader has corrected them
//! (`docs/design/consensus.md`, "Time"). The scenario `wrong-clocks` checks that it does.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::v1::{self, fact::Kind, record::Body};

use crate::invariants::{Shown, facts_of};

#[derive(Default)]
pub(super) struct Misdated {
    /// The second of the newest record.
    now_s: u64,
    /// The second with which each message is dated.
    dates: BTreeMap<u64, u64>,
    /// The messages that await their correction, each with the latest second at which it can have been written.
    ahead: BTreeMap<u64, u64>,
    /// The corrected messages, each with the end of the first read after its correction. Records have no place in the history.
    corrected: BTreeMap<u64, Option<u64>>,
}

impl Misdated {
    pub(super) fn follow(&mut self, record: &v1::Record) {
        let now_s = record.at_ms / 1000;
        if now_s < self.now_s {
            for (id, _) in self.dates.iter().filter(|(_, at_s)| **at_s > now_s) {
                let latest_s = self.ahead.entry(*id).or_insert(now_s);
                *latest_s = now_s.min(*latest_s);
            }
        }
        self.now_s = now_s;

        if let Some(Body::Task(v1::Task { message_id: Some(id), .. })) = &record.body {
            self.dates.insert(u64::from(*id), now_s);
        }
        for fact in facts_of(record) {
            let Kind::MessageStored(row) = fact else { continue };
            let id = u64::from(row.id);
            self.dates.insert(id, row.shouted_at_s);
            if self.ahead.get(&id).is_some_and(|latest_s| row.shouted_at_s <= *latest_s) {
                self.ahead.remove(&id);
                self.corrected.insert(id, None);
            }
        }
    }

    /// Returns the messages that can have had a wrong date while this read was under way.
    pub(super) fn during(&mut self, shown: &Shown) -> BTreeSet<u64> {
        let mut ids: BTreeSet<u64> = self.ahead.keys().copied().collect();
        for (id, corrected_by) in &mut self.corrected {
            if shown.asked <= *corrected_by.get_or_insert(shown.answered) {
                ids.insert(*id);
            }
        }
        ids
    }
}
