//! The one comparison of a peer's rows with the fingerprints, for reads, checks of copies, backups and rebuilds.

use std::collections::BTreeMap;

use loop_proto::v1;

use super::fingerprints::{Fingerprint, KnownMessages};

/// What the fingerprints say of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verification {
    /// It is what was written.
    Verified,
    /// It is older than all fingerprints of its forum, and may be right.
    Unverifiable,
    /// It differs from what was written, or nothing was written in its place.
    Refuted,
}

impl KnownMessages {
    /// Compares a row with `expected`, which is the fingerprint that has its id.
    pub fn verify(&self, row: &v1::MessageStored, expected: Option<&Fingerprint>) -> Verification {
        match expected {
            Some(expected) if *expected == self.fingerprint(row) => Verification::Verified,
            None if !self.reaches((row.shouted_at_s, row.id)) => Verification::Unverifiable,
            _ => Verification::Refuted,
        }
    }

    /// Compares each of these rows. Fingerprints are found by id, so that a wrong date cannot take a row out of their reach.
    pub fn verify_all(&self, rows: &[v1::MessageStored]) -> Vec<Verification> {
        let mut expected: BTreeMap<u32, Option<&Fingerprint>> =
            rows.iter().map(|row| (row.id, None)).collect();
        let (Some(&first), Some(&last)) = (expected.keys().next(), expected.keys().next_back()) else {
            return Vec::new();
        };
        for known in self.with_ids(first..=last) {
            expected.entry(known.id).and_modify(|found| *found = Some(known));
        }
        rows.iter().map(|row| self.verify(row, expected[&row.id])).collect()
    }
}
