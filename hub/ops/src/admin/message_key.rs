//! Hands the key of private messages to a backup, takes it from one, and decrypts placeholders when a lost key is found.

use std::time::Duration;

use loop_atomjump::{
    encryption::{MessageKey, has_recipient},
    traces::without_traces,
    unreadable::{ciphertext_in, has_other_readers, original},
};
use loop_hub_consensus::log::ProposeError;
use loop_hub_fleet::integrity::Checker;
use loop_proto::{
    ids::{ForumId, PeerId},
    uploads::UploadName,
    v1::{self, command::Body, extension::Command},
};
use loop_raft_store::machine::{HubState, tombstones::UserTombstone};
use tokio::time::timeout;
use tonic::Status;

use super::{
    changes::{caught_up, forum_id, fresh},
    checks::if_readable,
    context::AdminContext,
    reminders,
};
use crate::agreement::TRIED_FOR;

/// A request decrypts at most so many messages, because each takes a round of Raft.
const DECRYPTED_MAX: u64 = 32;
/// The last page of a forum waits so long for the status to stop naming that forum.
const REVIEWED_WITHIN: Duration = Duration::from_secs(5);

/// Returns the server's key. That needs no leader, because a backup may be made without a majority.
pub(super) async fn exchange(
    cx: &AdminContext,
    request: v1::MessageKeyRequest,
) -> Result<v1::MessageKeyReply, Status> {
    caught_up(cx).await;
    let own = || cx.log.read(|state| state.message_key().cloned());
    if !request.adopt.is_empty() {
        let offered = parse(&request.adopt)?;
        if own().is_some_and(|own| own.as_bytes() != offered.as_bytes()) {
            propose(cx, Command::AdoptMessageKey(request.adopt.clone())).await?;
        }
        let mut keys = request.former_keys;
        keys.push(request.adopt);
        let is_new = |key: &MessageKey| own().is_some_and(|own| own.namesake(key).is_none());
        keys.retain(|key| MessageKey::from_bytes(key).is_some_and(|key| is_new(&key)));
        if !keys.is_empty() {
            propose(cx, Command::AddFormerKeys(v1::AddFormerKeys { keys })).await?;
        }
    }
    let mut keys = own().into_iter().flat_map(|key| key.all()).map(|key| key.as_bytes().to_vec().into());
    Ok(v1::MessageKeyReply { key: keys.next().unwrap_or_default(), former_keys: keys.collect() })
}

async fn propose(cx: &AdminContext, command: Command) -> Result<(), Status> {
    cx.log.propose(command, TRIED_FOR).await.map_err(|error| Status::unavailable(error.to_string()))?;
    fresh(cx).await
}

/// Replaces the placeholders in one page of a forum with their originals.
pub(super) async fn decrypt(
    cx: &AdminContext,
    request: v1::DecryptRequest,
) -> Result<v1::DecryptReply, Status> {
    let keys: Vec<_> = request.keys.iter().map(|key| parse(key)).collect::<Result<_, _>>()?;
    let forum = forum_id(request.forum_id)?;
    fresh(cx).await?;
    let found = cx
        .log
        .read(|state| state.forum(forum).map(|forum| (Vec::from_iter(forum.serving()), forum.newest_record)));
    let Some((serving, read_at)) = found else { return Ok(v1::DecryptReply::default()) };

    let mut checker = Checker::new(&cx.log, &cx.mesh, forum);
    for peer in serving {
        let Some((rows, through)) = if_readable(checker.intact_page(peer, request.after).await)? else {
            continue;
        };
        let next = if through == u32::MAX { 0 } else { through };
        let mut reply = v1::DecryptReply { next, ..Default::default() };
        for row in rows.iter().filter(|row| ciphertext_in(row).is_some()) {
            let revision = original(&keys, row)
                .and_then(|message| cx.log.read(|state| revision(state, peer, row, message, read_at)));
            let Some(revision) = revision else {
                reply.unreadable += 1;
                continue;
            };
            // Without a fingerprint, each change makes the rest of the page outdated.
            let is_last = revision.read_at != 0;
            match cx.log.propose(Body::ReviseMessage(Box::new(revision)), TRIED_FOR).await {
                Ok(()) => reply.decrypted += 1,
                // The message has just been changed, or the log is full. hubctl asks again.
                Err(error @ ProposeError::Rejected(_)) => {
                    return Err(Status::resource_exhausted(error.to_string()));
                }
                Err(error) => return Err(Status::unavailable(error.to_string())),
            }
            if is_last || reply.decrypted == DECRYPTED_MAX {
                reply.next = row.id;
                break;
            }
        }
        if reply.next == 0 {
            // A large forum may take longer than hubctl waits. Then the review ends in the background.
            let cx = cx.clone();
            let review = tokio::spawn(async move { reminders::review_unreadable(&cx, forum).await });
            let _ = timeout(REVIEWED_WITHIN, review).await;
        }
        return Ok(reply);
    }
    Ok(v1::DecryptReply { is_unreachable: true, ..Default::default() })
}

/// The command that replaces a placeholder. Erasures have not reached its ciphertext, so they are repeated here.
fn revision(
    state: &HubState,
    sender: PeerId,
    placeholder: &v1::MessageStored,
    message: v1::MessageStored,
    read_at: u64,
) -> Option<v1::ReviseMessage> {
    let forum = state.forum(ForumId::new(placeholder.forum_id)?)?;
    let is_erased = |user| state.tombstones().of_user(user) == Some(UserTombstone::Everything);
    let is_deleted = |id| state.tombstones().has_message(forum.key, id);
    let message = without_traces(&message, is_erased, is_deleted).unwrap_or(message);

    let known =
        state.known_messages(forum.id).filter(|known| known.reaches((message.shouted_at_s, message.id)));
    // A volunteer could have made up the placeholder, to get a ciphertext published or sent to itself.
    let would_be_public = !has_recipient(&message) && state.is_open_to_all(forum);
    let bound = ciphertext_in(placeholder)?;
    let is_moved = has_other_readers(placeholder)
        || bound.forum_id != forum.id.get()
        || bound.shouted_at_s != placeholder.shouted_at_s;
    if would_be_public || is_moved && known.is_none() && !state.is_trusted(sender) {
        return None;
    }
    Some(v1::ReviseMessage {
        read_at: if known.is_some() { 0 } else { read_at },
        fingerprint: known.map_or(0, |known| known.fingerprint(placeholder).hash),
        uploads: UploadName::all_in(&message.text).into_iter().map(UploadName::to_wire).collect(),
        is_edit: false,
        message: Some(message),
    })
}

fn parse(key: &[u8]) -> Result<MessageKey, Status> {
    MessageKey::from_bytes(key).ok_or_else(|| Status::invalid_argument("a key has 32 bytes"))
}
