//! What a post is told that has come before, or whose receipt has no message. Pure.

use loop_atomjump::post::Post;
use loop_hub_gateway::{AccessRefusal, FINGERPRINT_MARK, write::Write};
use loop_proto::{
    ids::{MessageId, RequestId},
    v1,
};
use loop_raft_store::machine::{
    HubState,
    sites::{Key, Kind, Value},
};
use sha2::{Digest, Sha256};

use crate::screening::scope_of;

/// The message that a post with this `msg_id` has become; `None`: its session may only read.
pub(super) fn written(
    post: &Post,
    msg_id: &str,
    receipt: &v1::Receipt,
) -> Result<Option<MessageId>, AccessRefusal> {
    match receipt.sid_json.as_deref() {
        _ if receipt.lid.as_deref().is_some_and(|first| is_other_post(first, msg_id)) => {
            Err(AccessRefusal::KeyReused)
        }
        None => Ok(None),
        Some("false") => Err(AccessRefusal::Hidden),
        // Without an id, the first post has taken the place of a notice that this one does not name.
        Some(_) => post.id_in(receipt).map(Some).ok_or(AccessRefusal::KeyReused),
    }
}

/// Returns whether two `msg_id`s are fingerprints of different posts. AtomJump's pages send no fingerprint.
fn is_other_post(first: &str, second: &str) -> bool {
    first != second && [first, second].iter().all(|id| id.starts_with(FINGERPRINT_MARK))
}

/// Returns the message with this request id that the site of a write holds for approval.
pub(super) fn held<'a>(state: &'a HubState, write: &Write, id: RequestId) -> Option<&'a v1::HeldMessage> {
    let scope = scope_of(state, write.forum.key, write.opens())?;
    let Value::Held(held) = &state.sites().get(&Key { scope, kind: Kind::Held, id: id.0 })?.value else {
        return None;
    };
    Some(held)
}

/// Refuses a post that has the request id of a held message, but differs from that message.
pub(super) fn check_held(state: &HubState, write: &Write) -> Result<(), AccessRefusal> {
    match held(state, write, write.request_id).zip(write.msg_id.as_deref()) {
        Some((held, msg_id)) if is_other_post(&held.msg_id, msg_id) => Err(AccessRefusal::KeyReused),
        _ => Ok(()),
    }
}

/// Returns the request id under which a held message is published.
///
/// Other sites do not see a held message, so its author may have used its key there. The log would take it for a retry of that post.
pub(super) fn id_of_approval(state: &HubState, write: &Write) -> RequestId {
    let first = state.receipt(write.request_id).and_then(|receipt| receipt.lid);
    match first.zip(write.msg_id.as_deref()) {
        Some((first, msg_id)) if is_other_post(&first, msg_id) => {
            let hash = Sha256::new().chain_update(write.request_id.0).chain_update(msg_id).finalize();
            RequestId(*hash.first_chunk().expect("SHA-256 has 32 bytes"))
        }
        _ => write.request_id,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[rustfmt::skip]
    fn every_receipt_gives_a_final_answer() {
        use AccessRefusal::{Hidden, KeyReused};
        for (msg_id, typing_id, lid, sid, expected) in [
            ("~#a", 0, Some("~#a"), Some("7"),     Ok(Some(7))),
            ("~#a", 5, Some("~#a"), Some("\"\""),  Ok(Some(5))),
            ("~#a", 0, Some("key"), Some("7"),     Ok(Some(7))),
            ("key", 0, Some("~#a"), Some("7"),     Ok(Some(7))),
            ("~#a", 0, None,        Some("7"),     Ok(Some(7))),
            ("~#a", 0, Some("~#a"), None,          Ok(None)),
            ("~#a", 5, Some("~#a"), Some("false"), Err(Hidden)),
            ("~#b", 0, Some("~#a"), Some("7"),     Err(KeyReused)),
            ("~#a", 0, Some("~#a"), Some("\"\""),  Err(KeyReused)),
        ] {
            let mut post = Post::new("Ann", "tea");
            post.typing_id = MessageId::new(typing_id);
            let receipt = v1::Receipt { status: 200, sid_json: sid.map(Into::into), lid: lid.map(Into::into) };
            let id = written(&post, msg_id, &receipt).map(|id| id.map(MessageId::get));
            assert_eq!(id, expected, "{msg_id} {receipt:?}");
        }
    }
}
