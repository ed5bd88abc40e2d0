//! Begins and ends the problems that the replicated state remembers for the status.

use loop_atomjump::unreadable::ciphertext_in;
use loop_hub_fleet::integrity::Checker;
use loop_proto::{
    ids::{ForumId, PeerId},
    problems::Kind,
    v1::{self, extension::Command},
};
use loop_raft_store::machine::HubState;
use tonic::Status;

use super::{
    changes::{fresh, propose},
    context::AdminContext,
    refusal::Asked,
};

/// Ends a problem that the operator has decided to live with.
pub(super) async fn accept(cx: &AdminContext, kind: &str) -> Result<v1::AcceptProblemReply, Status> {
    let command = match Kind::of_label(kind) {
        Some(Kind::UnreadableMessages) => v1::Remind { accepts_unreadable: true, ..Default::default() },
        Some(Kind::BackupOverdue) => v1::Remind { accepts_no_backups: true, ..Default::default() },
        Some(Kind::MoveUnfinished) => v1::Remind { is_moving_in: Some(false), ..Default::default() },
        _ => {
            return Err(Status::invalid_argument(
                "only unreadable_messages, backup_overdue and move_unfinished can be accepted",
            ));
        }
    };
    remind(cx, command).await?;
    tracing::warn!(kind, "an operator has accepted a problem");
    Ok(v1::AcceptProblemReply {})
}

/// Has the status report an unfinished move, or ends that report.
pub(super) async fn note_move(cx: &AdminContext, is_moving_in: bool) -> Result<(), Status> {
    fresh(cx).await?;
    if cx.log.read(|state| state.reminders().is_moving_in) == is_moving_in {
        return Ok(());
    }
    remind(cx, v1::Remind { is_moving_in: Some(is_moving_in), ..Default::default() }).await
}

/// Has the status report that a forum has messages which cannot be decrypted.
pub(super) async fn note_unreadable(cx: &AdminContext, forum: ForumId) -> Result<(), Status> {
    if cx.log.read(|state| is_listed(state, forum)) {
        return Ok(());
    }
    remind(cx, v1::Remind { unreadable_forum: forum.get(), ..Default::default() }).await
}

/// Ends that report if an intact copy of the forum no longer has such a message.
pub(super) async fn review_unreadable(cx: &AdminContext, forum: ForumId) -> Result<(), Status> {
    if !cx.log.read(|state| is_listed(state, forum)) {
        return Ok(());
    }
    fresh(cx).await?;
    let serving: Vec<PeerId> =
        cx.log.read(|state| state.forum(forum).map(|forum| forum.serving().collect())).unwrap_or_default();
    for peer in serving {
        match has_placeholder(cx, forum, peer).await {
            Some(true) => break,
            Some(false) => {
                return remind(cx, v1::Remind { readable_forum: forum.get(), ..Default::default() }).await;
            }
            None => {}
        }
    }
    Ok(())
}

/// Returns `None` if the peer's copy cannot be read, or is not intact.
async fn has_placeholder(cx: &AdminContext, forum: ForumId, peer: PeerId) -> Option<bool> {
    let mut checker = Checker::new(&cx.log, &cx.mesh, forum);
    let mut after = 0;
    while after != u32::MAX {
        let (rows, through) = checker.intact_page(peer, after).await.ok()?;
        if rows.iter().any(|row| row.active && ciphertext_in(row).is_some()) {
            return Some(true);
        }
        after = through;
    }
    Some(false)
}

fn is_listed(state: &HubState, forum: ForumId) -> bool {
    state.reminders().unreadable_forums.contains(&forum)
}

async fn remind(cx: &AdminContext, command: v1::Remind) -> Result<(), Status> {
    propose(cx, cx.log.new_request(), Command::Remind(command), Asked::Account, None).await?;
    // The next status of this hub must show it.
    fresh(cx).await
}
