//! Decrypts the messages that an import brings from a peer, and keeps a placeholder for each that the hubs have no key for.

use loop_atomjump::{
    encryption::{MARKER, decrypt},
    unreadable::{ciphertext_in, has_other_readers, is_ciphertext, placeholder},
};
use loop_proto::v1::{self, fact::Kind as Row};
use tonic::Status;

use super::{
    super::changes::fresh,
    piece::{Import, LeftOut, both},
};

const KEPT: &str = "they are damaged, or were encrypted with another key. They are kept, and `hubctl decrypt` with the old server's \
                    `message.key` brings their texts back";
const NOT_KEPT: &str = "their ciphertexts are too long to be kept, name other users, or were dropped by a loop-peer before 0.4.0. \
                        Keep the peer's folder, and export it with this version and --people";

impl Import<'_> {
    /// Takes rows that may be encrypted. A ciphertext is bound to its old ids, so it is decrypted before anything else.
    pub async fn peers_rows(&mut self, mut part: v1::ImportRows) -> Result<LeftOut, Status> {
        let forum = self.state.forum_id;
        let is_backup = self.state.backup_of.is_some();
        let may_be_forged = |row: &v1::MessageStored| !is_backup && has_other_readers(row);
        let is_marked = |row: &v1::Fact| matches!(&row.kind, Some(Row::MessageStored(row)) if row.text == MARKER || may_be_forged(row));
        if forum == 0 || !part.rows.iter().any(is_marked) {
            return self.rows(part).await;
        }
        // The server may have just adopted a backup's key.
        fresh(self.cx).await?;
        let key = self.cx.log.read(|state| state.message_key().cloned());

        let mut kept = 0;
        let mut not_kept = 0;
        for fact in &mut part.rows {
            let Some(Row::MessageStored(row)) = &mut fact.kind else { continue };
            if may_be_forged(row) || is_ciphertext(row) && decrypt(key.as_ref(), row).is_err() {
                *row = placeholder(std::mem::take(row));
                if ciphertext_in(row).is_some() { kept += 1 } else { not_kept += 1 }
            } else if !is_backup && row.text == MARKER && row.html == MARKER {
                // An earlier loop-peer takes the envelope for harmful markup, and replaces it with the text.
                not_kept += 1;
            }
        }

        let left_out = self.rows(part).await?;
        self.totals().messages_left_out += kept + not_kept;
        let remark = |count: u64, why: &str| {
            (count > 0).then(|| format!("the texts of {count} messages of f{forum}: {why}"))
        };
        Ok(both(left_out, both(remark(kept, KEPT), remark(not_kept, NOT_KEPT))))
    }
}
