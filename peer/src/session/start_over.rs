//! A peer whose cursor lies below what the hubs still have: it gets all users anew, and its forums again by
//! invitation.

use std::{io, sync::Arc};

use anyhow::Context;
use loop_proto::{breakage::Bug, ids::ForumId, v1};
use tokio_util::sync::CancellationToken;

use super::{
    download::{DIRECTORY, Failure},
    parts,
    peer::Peer,
    seeding,
};
use crate::{
    backend::{BackendError, InstallError},
    said::DISK_FULL,
};

/// How an attempt ended.
#[derive(Debug)]
pub enum Attempt {
    /// The cursor is where the hubs' log goes on.
    Done,
    /// To be tried again, at another hub perhaps.
    Failed(String),
    /// The process cannot go on.
    Fatal(String),
}

/// Gets the directory and installs it. Everything fetched so far survives a failure; nothing else is changed by one.
pub(super) async fn attempt(peer: &mut Peer, welcome: &v1::Welcome, shutdown: &CancellationToken) -> Attempt {
    let part = peer.transfer.folder.part(DIRECTORY);
    let header = match peer.transfer.fetch(DIRECTORY, &Arc::default()).await {
        Ok(header) => header,
        Err(Failure::Broken { why, .. }) => return Attempt::Failed(why),
        Err(Failure::Damaged) => return Attempt::Failed("what came is not what was promised".into()),
        Err(Failure::Refused(reason)) => return Attempt::Failed(format!("{reason:?}")),
    };
    if header.cursor < welcome.trimmed_through {
        let _ = part.remove();
        return Attempt::Failed("the copy of the users is older than what the hubs still have".into());
    }
    if let Some(recovery) = welcome.forgotten
        && let Err(error) = keep_forgotten(peer, recovery, &welcome.remembered_forums).await
    {
        return Attempt::Failed(format!("cannot keep what the hubs have forgotten: {error}"));
    }
    let missing_from = peer.backend.durable_cursor() + 1;
    match peer.mark.set(missing_from) {
        Err(error) if error.kind() == io::ErrorKind::StorageFull => {
            return Attempt::Failed(DISK_FULL.into());
        }
        Err(error) => return Attempt::Fatal(format!("{}: {error}", peer.mark.path().display())),
        Ok(()) => {}
    }
    let forums = match leave_everything(peer) {
        Ok(forums) => forums,
        Err(error) => return Attempt::Fatal(error.to_string()),
    };
    // A recovery from a damaged log names no Raft entry. It keeps what happened after its last record, so nothing is undone for it.
    let from_archive = welcome.forgotten.filter(|recovery| recovery.from_index > 0);
    peer.backend.set_recovery(from_archive.filter(|_| !Bug::ChangedMessageLost.is_on()));
    let cursor = header.cursor;
    let installed = seeding::install(&peer.transfer, header, part.clone(), &Arc::default(), shutdown).await;
    let _ = peer.transfer.io.blocking.run(move || part.remove()).await;
    match installed {
        None | Some(Err(InstallError::Cancelled)) => return Attempt::Failed("the process is ending".into()),
        Some(Err(InstallError::Refused { line, reason })) => {
            return Attempt::Failed(format!("the copy of the users was refused: line {line}: {reason}"));
        }
        Some(Err(InstallError::Backend(BackendError::Unavailable(why)))) => {
            return Attempt::Failed(why.to_owned());
        }
        Some(Err(InstallError::Backend(error))) => return Attempt::Fatal(error.to_string()),
        Some(Ok(())) => {}
    }
    if let Err(error) = peer.driver.start_over(&forums) {
        return Attempt::Fatal(error.to_string());
    }
    peer.has_answered = false;
    tracing::warn!(
        cursor,
        missing_from,
        "started over: all users are here; forums that were written to meanwhile come again from other peers"
    );
    Attempt::Done
}

async fn keep_forgotten(peer: &Peer, recovery: v1::Recovery, remembered: &[u32]) -> anyhow::Result<()> {
    let remembered = remembered.iter().copied().collect();
    let (archive, backend) = (peer.reader.content().archive.clone(), peer.backend.clone());
    let space = peer.transfer.space.clone();
    let keep =
        move || archive.forgotten.keep_lost_end(&*backend, &recovery, &remembered, space.archive_room());
    peer.transfer.io.blocking.run(keep).await.context("the process is ending")?
}

/// Stops copies on their way: they miss what the cursor is about to jump over, and the hubs invite anew. What is here of those forums
/// stays all the same, until the hubs have it replaced or dropped. There may be older rows that nobody else has; and a copy that was in
/// place may have come to serve meanwhile.
fn leave_everything(peer: &Peer) -> Result<Vec<ForumId>, BackendError> {
    peer.seeding.stop_all();
    let forums = peer.backend.forums_on_disk()?;
    forums.iter().for_each(|forum| peer.backend.forget_pending(*forum));
    Ok(forums)
}

/// What a process before this one left of copies on their way.
pub fn clean(peer: &Peer) -> io::Result<()> {
    let joining = peer.backend.joining().unwrap_or_default();
    let names = joining.iter().filter(|joining| joining.installed.is_none()).map(|joining| parts::CopyName {
        forum_id: joining.forum.get(),
        invitation_id: joining.invitation.get(),
    });
    let wanted: Vec<_> = names.chain([DIRECTORY]).collect();
    peer.transfer.folder.clean(&wanted)
}
