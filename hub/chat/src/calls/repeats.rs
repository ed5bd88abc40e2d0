//! What a post is told that has come before, or whose receipt has no message. Pure.

use loop_atomjump::post::{Post, Recipient};
use loop_hub_gateway::{AccessRefusal, FINGERPRINT_MARK, write::Write};
use loop_proto::{ids::MessageId, v1};
use loop_raft_store::machine::{
    HubState,
    sites::{Key, Kind, Value},
};

use crate::screening::scope_of;

/// The message that a post with this `msg_id` has become; `None`: its session may only read.
pub(super) fn written(
    post: &Post,
    msg_id: &str,
    receipt: &v1::Receipt,
) -> Result<Option<MessageId>, AccessRefusal> {
    // AtomJump's pages, earlier hubs and approvals leave no fingerprint.
    let differs =
        |first: &str| first != msg_id && [first, msg_id].iter().all(|id| id.starts_with(FINGERPRINT_MARK));
    match receipt.sid_json.as_deref() {
        _ if receipt.lid.as_deref().is_some_and(differs) => Err(AccessRefusal::KeyReused),
        None => Ok(None),
        Some("false") => Err(AccessRefusal::Hidden),
        // Without an id, the first post has taken the place of a notice that this one does not name.
        Some(_) => post.id_in(receipt).map(Some).ok_or(AccessRefusal::KeyReused),
    }
}

/// Refuses a post that has the request id of a held message, but differs from that message.
pub(super) fn check_held(state: &HubState, write: &Write) -> Result<(), AccessRefusal> {
    let is_same = scope_of(state, write.forum.key, write.opens()).and_then(|scope| {
        let entry = state.sites().get(&Key { scope, kind: Kind::Held, id: write.request_id.0 })?;
        let Value::Held(held) = &entry.value else { return None };
        Some(is_held_as(write.post()?, held, state.sites().is_desk(scope)))
    });
    if is_same == Some(false) { Err(AccessRefusal::KeyReused) } else { Ok(()) }
}

/// Whether a post repeats the held message that has its request id. At a desk, a visitor's recipient does not count.
fn is_held_as(post: &Post, held: &v1::HeldMessage, is_desk: bool) -> bool {
    let has_recipient = match post.recipient {
        Recipient::User(user) => held.recipient == user,
        recipient => held.recipient == 0 && held.to_staff == (recipient == Recipient::Staff),
    };
    held.reply_to == post.reply_to.map_or(0, MessageId::get) && (is_desk || has_recipient)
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
