//! Questions of a backup that hubs of earlier releases do not know.

use std::time::Duration;

use bytes::Bytes;
use loop_proto::v1;
use tonic::{Code, Response, Status};

use super::{
    admin::{Admin, Client},
    error::AdminError,
};

/// A hub may have to ask several peers for a page, and then changes its messages one by one.
const DECRYPTED_WITHIN: Duration = Duration::from_secs(90);

impl Admin {
    /// All sessions by their keys; `None`: the hub is of a release that does not list them.
    pub async fn sessions(&self) -> Result<Option<Vec<v1::SessionRecord>>, AdminError> {
        let (mut sessions, mut portion) = (Vec::new(), 0);
        loop {
            let Some(page) = self.sessions_from(portion).await? else { return Ok(None) };
            sessions.extend(page.sessions);
            portion = page.next_portion;
            if portion == 0 {
                return Ok(Some(sessions));
            }
        }
    }

    /// Returns one page of those sessions. The first begins with portion 0.
    pub async fn sessions_from(&self, portion: u32) -> Result<Option<v1::ListSessionsReply>, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.list_sessions(request).await) };
        self.ask(v1::ListSessionsRequest { portion }, ask).await
    }

    /// What was deleted and erased. A hub of an earlier release lists nothing.
    pub async fn tombstones(&self) -> Result<Vec<v1::TombstonePage>, AdminError> {
        let mut pages: Vec<v1::TombstonePage> = Vec::new();
        loop {
            let after = pages.last().and_then(|page| page.tombstones.last().copied());
            let ask = |mut hub: Client, request| async move { if_known(hub.list_tombstones(request).await) };
            match self.ask(v1::ListTombstonesRequest { after }, ask).await? {
                Some(page) if !page.tombstones.is_empty() => pages.push(page),
                _ => return Ok(pages),
            }
        }
    }

    /// Those images of a backup's piece that the hubs would take; `None`: the hub is of a release that does not say.
    pub async fn select_images(
        &self,
        piece: v1::ImportRequest,
    ) -> Result<Option<v1::RestoreUploads>, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.select_images(request).await) };
        self.ask(piece, ask).await
    }

    /// The key of private messages, or no bytes if the hubs have none. A new server first takes `adopt`, unless that is empty.
    pub async fn exchange_message_key(&self, adopt: &[u8]) -> Result<Bytes, AdminError> {
        Ok(self.exchange(adopt, Vec::new()).await?.key)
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
        let ask = |mut hub: Client, request| async move { if_known(hub.exchange_message_key(request).await) };
        let reply = self
            .ask(v1::MessageKeyRequest { adopt: Bytes::copy_from_slice(adopt), former_keys }, ask)
            .await?;
        Ok(reply.unwrap_or_default())
    }

    /// Decrypts those messages in one page of a forum that a recovery or an import had no key for.
    pub async fn decrypt_messages(
        &self,
        request: v1::DecryptRequest,
    ) -> Result<v1::DecryptReply, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.decrypt_messages(request).await) };
        let reply = self.waiting(self.within.saturating_add(DECRYPTED_WITHIN)).ask(request, ask).await?;
        reply.ok_or_else(|| AdminError::Impossible("this hub cannot decrypt messages: upgrade it".to_owned()))
    }

    /// Tells the hubs that a verified backup has just been finished.
    pub async fn note_backup(&self) -> Result<(), AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.note_backup(request).await) };
        self.ask(v1::NoteBackupRequest {}, ask).await.map(drop)
    }
}

pub(super) fn if_known<T>(answer: Result<Response<T>, Status>) -> Result<Response<Option<T>>, Status> {
    match answer {
        Err(status) if status.code() == Code::Unimplemented => Ok(Response::new(None)),
        answer => Ok(answer?.map(Some)),
    }
}

/// Fails if the hub did not know the question.
pub(super) fn known<T>(answer: Option<T>) -> Result<T, AdminError> {
    answer.ok_or_else(|| {
        AdminError::Impossible("this hub is of a release that cannot do this: upgrade it".to_owned())
    })
}
