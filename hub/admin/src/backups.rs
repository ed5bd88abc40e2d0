//! The questions of a backup and a restore: sessions, tombstones, images, and the keys of private messages.

use std::time::Duration;

use bytes::Bytes;
use loop_proto::v1;

use super::{
    admin::{Admin, ask},
    error::AdminError,
};

/// A hub may have to ask several peers for a page, and then changes its messages one by one.
const DECRYPTED_WITHIN: Duration = Duration::from_secs(90);

impl Admin {
    /// Returns all sessions, which are known by their keys.
    pub async fn sessions(&self) -> Result<Vec<v1::SessionRecord>, AdminError> {
        let mut sessions = Vec::new();
        let mut portion = 0;
        loop {
            let page = self.sessions_from(portion).await?;
            sessions.extend(page.sessions);
            portion = page.next_portion;
            if portion == 0 {
                return Ok(sessions);
            }
        }
    }

    /// Returns one page of those sessions. The first begins with portion 0.
    pub async fn sessions_from(&self, portion: u32) -> Result<v1::ListSessionsReply, AdminError> {
        ask!(self, list_sessions, v1::ListSessionsRequest { portion })
    }

    /// Returns what was deleted and erased.
    pub async fn tombstones(&self) -> Result<Vec<v1::TombstonePage>, AdminError> {
        let mut pages: Vec<v1::TombstonePage> = Vec::new();
        loop {
            let after = pages.last().and_then(|page| page.tombstones.last().copied());
            let page = ask!(self, list_tombstones, v1::ListTombstonesRequest { after })?;
            if page.tombstones.is_empty() {
                return Ok(pages);
            }
            pages.push(page);
        }
    }

    /// Returns those images of a backup's piece that the hubs would take.
    pub async fn select_images(&self, piece: v1::ImportRequest) -> Result<v1::RestoreUploads, AdminError> {
        ask!(self, select_images, piece)
    }

    /// Returns the key of private messages, and then its former keys. The list is empty if the hubs have none.
    pub async fn message_keys(&self) -> Result<Vec<Bytes>, AdminError> {
        let v1::MessageKeyReply { key, former_keys } = self.exchange(&[], Vec::new()).await?;
        Ok([key].into_iter().chain(former_keys).filter(|key| !key.is_empty()).collect())
    }

    /// Offers a backup's newest key to a new server, which also decrypts with the `former` ones from then on.
    pub async fn offer_message_keys(&self, newest: &[u8], former: Vec<Bytes>) -> Result<(), AdminError> {
        self.exchange(newest, former).await.map(drop)
    }

    async fn exchange(
        &self,
        adopt: &[u8],
        former_keys: Vec<Bytes>,
    ) -> Result<v1::MessageKeyReply, AdminError> {
        let request = v1::MessageKeyRequest { adopt: Bytes::copy_from_slice(adopt), former_keys };
        ask!(self, exchange_message_key, request)
    }

    /// Decrypts those messages in one page of a forum that a recovery or an import had no key for.
    pub async fn decrypt_messages(
        &self,
        request: v1::DecryptRequest,
    ) -> Result<v1::DecryptReply, AdminError> {
        let patient = self.waiting(self.within.saturating_add(DECRYPTED_WITHIN));
        ask!(patient, decrypt_messages, request)
    }

    /// Tells the hubs that a verified backup has just been finished.
    pub async fn note_backup(&self) -> Result<(), AdminError> {
        ask!(self, note_backup, v1::NoteBackupRequest {}).map(drop)
    }
}
