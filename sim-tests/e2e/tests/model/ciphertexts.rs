//! Lets the search for erased texts see through the encryption of private messages.

use std::{collections::BTreeSet, fs};

use anyhow::{Result, ensure};
use loop_atomjump::{encryption::is_encrypted, unreadable::decrypt_with};
use loop_peer::{backend::embedded::Salvage, message_keys};
use loop_proto::v1::fact::Kind as Row;
use loop_sim_tests::installation::Installation;

use crate::erasure::files_with;

const ENVELOPE: &[u8] = b"<encrypted 1 ";
/// So many bytes of an envelope reach well into its nonce, and so tell it from all others.
const PREFIX_BYTES: usize = 48;

/// The plaintext of all ciphertexts in the files of a scrubbed server and its volunteer.
///
/// A ciphertext can be decrypted only with its row. So one that belongs to no row is an error: it is what an erasure has left behind.
pub fn decrypt_all(hub: &Installation, volunteer: Option<&Installation>) -> Result<String> {
    let anchor = hub.data_dir().join("anchor");
    let keys = message_keys::of_folder(&anchor)?;
    let volunteer = volunteer.map(Installation::data_dir);

    let mut plaintext = String::new();
    let mut of_rows = BTreeSet::new();
    for folder in volunteer.iter().chain([&anchor]) {
        Salvage::of_folder(folder).each_row(|row| {
            if let Row::MessageStored(mut row) = row
                && is_encrypted(&row)
            {
                of_rows.insert(row.html.as_bytes()[..PREFIX_BYTES].to_vec());
                decrypt_with(&keys, &mut row)?;
                plaintext.extend([row.text, row.html]);
            }
            anyhow::Ok(())
        })?;
    }

    for file in volunteer.into_iter().chain([hub.data_dir()]).flat_map(|folder| files_with(&folder, ENVELOPE))
    {
        // A running peer may have just deleted it.
        let bytes = fs::read(&file).unwrap_or_default();
        for prefix in
            memchr::memmem::find_iter(&bytes, ENVELOPE).filter_map(|at| bytes.get(at..at + PREFIX_BYTES))
        {
            ensure!(
                of_rows.contains(prefix),
                "{} has the ciphertext of no row: {}",
                file.display(),
                prefix.escape_ascii()
            );
        }
    }
    Ok(plaintext)
}
