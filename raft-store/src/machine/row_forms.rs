//! Tracks in which forms, plain or encrypted, a forum's rows have gone to its peers.
//!
//! It notes only what was sent. Whether plain rows must be encrypted follows from the forum's present settings, so the commands that
//! change a password, a confinement or a peer's trust need not know of encryption.

use loop_atomjump::encryption::has_recipient;
use loop_proto::v1;

/// Which of a forum's rows are encrypted. Each variant includes the ones before it. Snapshots store the numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum EncryptedRows {
    /// All rows are plain.
    #[default]
    None = 0,
    /// Rows with a recipient are encrypted.
    WithRecipient = 1,
    /// All rows are encrypted.
    All = 2,
}

impl EncryptedRows {
    /// Returns whether this row is one of them.
    pub fn covers(self, row: &v1::MessageStored) -> bool {
        self >= Self::narrowest_with(row)
    }

    pub(super) fn from_number(number: u32) -> Option<Self> {
        [Self::None, Self::WithRecipient, Self::All].into_iter().find(|rows| *rows as u32 == number)
    }

    fn narrowest_with(row: &v1::MessageStored) -> Self {
        if has_recipient(row) { Self::WithRecipient } else { Self::All }
    }
}

/// The forms of one forum's rows. A record id of 0 means that there is no such record, or that its rows have been encrypted since.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct RowForms {
    /// The newest record with a plain row that has a recipient.
    pub plain_with_recipient: u64,
    /// The newest record with a plain row that has none.
    pub plain_without_recipient: u64,
    /// The newest record with a row or a request that stayed plain because the forum was confined.
    pub plain_while_confined: u64,
    /// Which rows have ever been encrypted.
    pub encrypted: EncryptedRows,
}

impl RowForms {
    /// Notes that a record has this row in plain.
    pub fn note_plain(&mut self, row: &v1::MessageStored, record: u64) {
        if has_recipient(row) {
            self.plain_with_recipient = record;
        } else {
            self.plain_without_recipient = record;
        }
    }

    /// Notes that peers get this row encrypted.
    pub fn note_encrypted(&mut self, row: &v1::MessageStored) {
        self.encrypted = self.encrypted.max(EncryptedRows::narrowest_with(row));
    }

    /// Notes that those of `rows` which were plain at record `as_of` have been stored again, encrypted.
    pub fn note_rewritten(&mut self, rows: EncryptedRows, as_of: u64) {
        for (newest, needed) in [
            (&mut self.plain_with_recipient, EncryptedRows::WithRecipient),
            (&mut self.plain_without_recipient, EncryptedRows::All),
            (&mut self.plain_while_confined, EncryptedRows::WithRecipient),
        ] {
            if rows >= needed && *newest <= as_of {
                *newest = 0;
            }
        }
    }

    /// Returns whether peers may have some of these rows in plain.
    pub fn has_plain(&self, rows: EncryptedRows) -> bool {
        let has_addressed = self.plain_with_recipient != 0 || self.plain_while_confined != 0;
        match rows {
            EncryptedRows::None => false,
            EncryptedRows::WithRecipient => has_addressed,
            EncryptedRows::All => has_addressed || self.plain_without_recipient != 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        EncryptedRows::{All, WithRecipient},
        RowForms,
    };

    #[test]
    fn a_pass_clears_only_the_rows_that_it_has_seen() {
        for (rows, as_of, left) in [
            (All, 7, [false, false]),
            (All, 6, [false, true]),
            (All, 4, [true, true]),
            (WithRecipient, 7, [false, true]),
        ] {
            let mut forms =
                RowForms { plain_with_recipient: 5, plain_without_recipient: 7, ..RowForms::default() };
            forms.note_rewritten(rows, as_of);
            assert_eq!([WithRecipient, All].map(|rows| forms.has_plain(rows)), left, "{rows:?} at {as_of}");
        }
    }
}
