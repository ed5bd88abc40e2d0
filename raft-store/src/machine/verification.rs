//! The one comparison of a peer's rows with the fingerprints, for reads, checks of copies, backups and rebuilds.

use std::collections::{BTreeMap, BTreeSet};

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

    /// Compares each of these rows.
    pub fn verify_all(&self, rows: &[v1::MessageStored]) -> Vec<Verification> {
        let at_its_place = |row: &v1::MessageStored| self.at((row.shouted_at_s, row.id));
        // The others are looked up by id, so that a wrong date cannot take a row out of the fingerprints' reach.
        let misplaced = self.by_ids(rows.iter().filter(|row| at_its_place(row).is_none()).map(|row| row.id));
        let expected =
            |row: &v1::MessageStored| at_its_place(row).or_else(|| misplaced.get(&row.id).copied());
        rows.iter().map(|row| self.verify(row, expected(row))).collect()
    }

    /// Finds the fingerprints of these ids. It goes through all that stand between them.
    fn by_ids(&self, ids: impl Iterator<Item = u32>) -> BTreeMap<u32, &Fingerprint> {
        let ids: BTreeSet<u32> = ids.collect();
        let Some((first, last)) = ids.first().zip(ids.last()) else { return BTreeMap::new() };
        let wanted = self.with_ids(*first..=*last).filter(|known| ids.contains(&known.id));
        wanted.map(|known| (known.id, known)).collect()
    }
}
