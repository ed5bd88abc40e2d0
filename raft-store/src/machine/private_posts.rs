//! Which posts are private, and what the task log keeps of their requests.
//!
//! A post is private if its row is encrypted for peers. Peers get the request of every open task, so such a post enters the log
//! only together with a hub's draft. The state machine decides this, because the hub that proposes a post may be behind.

use bytes::Bytes;
use loop_atomjump::{encryption, names_recipient};
use loop_proto::{
    php_params::{self, Limits, Params},
    v1::{self, fact::Kind},
};
use prost::Message;

use super::{command::AppendTask, forum::Forum, row_forms::EncryptedRows, state::HubState};

/// The fields that stay in a private post's request. A mail about the post takes its link and its language from them.
const KEPT_FIELDS: [&[u8]; 3] = [b"passcode", b"uniqueFeedbackId", b"lang"];

impl HubState {
    /// Returns whether a message or a typing notice in this forum must be kept from peers.
    pub fn is_private_post(&self, forum: &Forum, has_recipient: bool) -> bool {
        match self.rows_to_encrypt(forum) {
            EncryptedRows::None => false,
            EncryptedRows::WithRecipient => has_recipient,
            EncryptedRows::All => true,
        }
    }

    /// Returns whether a task is a private post. If a hub has `drafted` its row, the request need not be parsed.
    pub(super) fn is_private_task(&self, task: &AppendTask, drafted: Option<&Kind>) -> bool {
        let Some(forum) = self.forum(task.forum) else { return false };
        if let Some(Kind::MessageStored(row)) = drafted {
            return self.is_private_post(forum, encryption::has_recipient(row));
        }
        if self.rows_to_encrypt(forum) == EncryptedRows::None {
            return false;
        }
        form_of_post(&task.request).is_some_and(|form| self.is_private_post(forum, names_recipient(&form)))
    }
}

/// Returns the fields of a request, if it is a post.
pub(super) fn form_of_post(request: &Bytes) -> Option<Params> {
    let request = v1::ClientRequest::decode(request.clone()).ok()?;
    if request.endpoint() != v1::Endpoint::Shout {
        return None;
    }
    // A peer would refuse to execute an oversized form, but it could still read it.
    let unlimited = Limits { params_max: usize::MAX, value_bytes_max: usize::MAX };
    Params::parse(&request.query, &request.form, unlimited).ok()
}

/// Returns a request with only its forum and its language. Old peers may execute it, but it has no checksum, so it writes nothing.
pub(super) fn without_content(request: &Bytes) -> Bytes {
    let request = v1::ClientRequest::decode(request.clone()).unwrap_or_default();
    let keep =
        |fields: &[u8]| Bytes::from(php_params::without(fields, |name, _| !KEPT_FIELDS.contains(&name)));
    let kept = v1::ClientRequest {
        endpoint: request.endpoint,
        query: keep(&request.query),
        form: keep(&request.form),
        headers: request.headers,
        ..Default::default()
    };
    kept.encode_to_vec().into()
}
