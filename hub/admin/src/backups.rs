//! Questions of a backup that hubs of earlier releases do not know.

use loop_proto::v1;
use tonic::{Code, Response, Status};

use super::{
    admin::{Admin, Client},
    error::AdminError,
};

impl Admin {
    /// All sessions by their keys; `None`: the hub is of a release that does not list them.
    pub async fn sessions(&self) -> Result<Option<Vec<v1::SessionRecord>>, AdminError> {
        let (mut sessions, mut portion) = (Vec::new(), 0);
        loop {
            let ask = |mut hub: Client, request| async move { if_known(hub.list_sessions(request).await) };
            let Some(page) = self.ask(v1::ListSessionsRequest { portion }, ask).await? else {
                return Ok(None);
            };
            sessions.extend(page.sessions);
            portion = page.next_portion;
            if portion == 0 {
                return Ok(Some(sessions));
            }
        }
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
    #[doc(hidden)]
    pub async fn select_images(
        &self,
        piece: v1::ImportRequest,
    ) -> Result<Option<v1::RestoreUploads>, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.select_images(request).await) };
        self.ask(piece, ask).await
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
