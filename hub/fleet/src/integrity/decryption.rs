//! Decrypts the rows that a peer sends, and tells which of them no hub has given to it in that form. Pure.

use loop_atomjump::encryption::{self, MessageKey};
use loop_proto::v1;
use loop_raft_store::machine::{EditedTexts, EncryptedRows, Forum, HubState};

/// The form in which a peer has sent a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowForm {
    /// It was plaintext, and may be.
    Plain,
    /// It was ciphertext, and is decrypted now.
    Encrypted,
    /// It is ciphertext that was altered, belongs to another row, or was replaced by an edit. It is still encrypted.
    Undecryptable,
    /// It was plaintext, although all such rows of its forum are encrypted.
    UnexpectedPlain,
}

/// Decrypts rows of one forum.
#[derive(Default)]
pub struct RowDecryptor {
    key: Option<MessageKey>,
    /// No up-to-date copy has these rows in plaintext.
    always_encrypted: EncryptedRows,
    edited: EditedTexts,
}

impl RowDecryptor {
    /// Call this before the rows are requested, so that the peer has applied all that `state` has.
    pub fn new(state: &HubState, forum: &Forum) -> Self {
        let always_encrypted =
            if state.needs_encryption(forum) { EncryptedRows::None } else { state.rows_to_encrypt(forum) };
        Self { key: state.message_key().cloned(), always_encrypted, edited: EditedTexts::of(state, forum) }
    }

    /// Decrypts a row in place, if that is needed and possible.
    pub fn decrypt(&self, row: &mut v1::MessageStored) -> RowForm {
        if encryption::is_encrypted(row) {
            let key = self.key.as_ref().and_then(|key| key.of_row(row));
            let decrypted = encryption::decrypt(key, row);
            if let Some(key) = key
                && decrypted.is_ok()
                && self.edited.is_superseded(row)
            {
                key.encrypt(row);
                return RowForm::Undecryptable;
            }
            return decrypted.map_or(RowForm::Undecryptable, |()| RowForm::Encrypted);
        }
        // A typing notice without any text is never encrypted.
        let is_blank = row.status() == v1::MessageStatus::Typing && encryption::is_blank(row);
        if self.always_encrypted.covers(row) && !is_blank { RowForm::UnexpectedPlain } else { RowForm::Plain }
    }
}
