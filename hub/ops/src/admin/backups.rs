//! What a backup asks of the hubs beside copies and accounts: sessions, tombstones, and a note that it was made.

use loop_proto::v1::{self, backup_step::Step};
use loop_raft_store::machine::{HubState, level, sessions::PORTIONS};
use tokio::task::yield_now;
use tonic::Status;

use super::{changes::fresh, context::AdminContext};
use crate::agreement::TRIED_FOR;

/// A page ends with the portion that brings it to this many sessions.
const PAGE_SESSIONS: usize = 10_000;
/// A page must fit into one piece of an import.
const PAGE_TOMBSTONES: usize = 2500;

/// Positions and the passwords of forums that a session has given stay out: a backup needs neither.
pub(super) async fn sessions(cx: &AdminContext, first: u32) -> v1::ListSessionsReply {
    let listed = |session: &v1::SessionRecord| v1::SessionRecord {
        id: session.id.clone(),
        user_id: session.user_id,
        created_at_s: session.created_at_s,
        name: session.name.clone(),
        email: session.email.clone(),
        ..Default::default()
    };
    let mut sessions = Vec::new();
    for portion in first..PORTIONS as u32 {
        if sessions.len() >= PAGE_SESSIONS {
            return v1::ListSessionsReply { sessions, next_portion: portion };
        }
        cx.log.read(|state| sessions.extend(state.live_sessions(portion as usize).map(listed)));
        yield_now().await;
    }
    v1::ListSessionsReply { sessions, next_portion: 0 }
}

pub(super) fn tombstones(cx: &AdminContext, after: Option<v1::Tombstone>) -> v1::TombstonePage {
    let tombstones = cx.log.read(|state| state.tombstones().after(after).take(PAGE_TOMBSTONES).collect());
    v1::TombstonePage { tombstones }
}

pub(super) async fn note(cx: &AdminContext) -> Result<v1::NoteBackupReply, Status> {
    if cx.log.read(HubState::level) >= level::RESTORES {
        let noted = cx.log.propose(Step::Verified(v1::NoteBackupRequest {}), TRIED_FOR).await;
        noted.map_err(|error| Status::unavailable(error.to_string()))?;
        // The next status of this hub must show it.
        fresh(cx).await?;
    }
    Ok(v1::NoteBackupReply {})
}
