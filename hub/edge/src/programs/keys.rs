//! Derives from a post's idempotency key how hubs recognise its retries.
//!
//! The *request id* depends only on the sender and the key, so the log takes one post for each key. The *fingerprint* covers what the
//! post says, so a hub can tell a retry from another post. A retry may reach a hub of another release, so none of this may change.

use data_encoding::HEXLOWER;
use loop_atomjump::post::{Post, Recipient};
use loop_proto::{
    ids::{ForumKey, MessageId, RequestId},
    session::{IdempotencyKey, SessionSecret},
};
use sha2::{Digest, Sha256};

use crate::{
    gateway::FINGERPRINT_MARK,
    request_id::{self, Commit},
};

/// A post as its sender has asked for it, before a hub leads it to another forum or recipient.
#[derive(Clone, Copy)]
pub(super) struct KeyedPost<'a> {
    pub sender: SessionSecret<'a>,
    pub key: &'a str,
    pub forum: ForumKey,
    pub post: &'a Post,
}

impl KeyedPost<'_> {
    pub fn request_id(&self) -> RequestId {
        RequestId(self.secret().derive("post", b""))
    }

    /// Volunteers see the fingerprint of a private message. It depends on the sender's secret, so they cannot test guesses against it.
    pub fn fingerprint(&self) -> String {
        let Post { name, text, .. } = self.post;
        let said = format!("{} {} {} {name}{text}", self.forum.to_hex(), self.references(), name.len());
        marked(&self.secret().derive("fingerprint", said.as_bytes()))
    }

    /// Returns a request id that also covers the forum and the text.
    pub fn id_with_text(&self) -> RequestId {
        request_id::of_commit(&Commit {
            session: self.sender,
            forum: self.forum,
            msg_id: self.key.as_bytes(),
            text: self.post.text.as_bytes(),
            page: None,
        })
    }

    /// Returns the fingerprint that hubs of version 1 use with [`Self::id_with_text`].
    pub fn v1_fingerprint(&self) -> String {
        marked(&Sha256::digest(format!("{} {}", self.references(), self.post.name)))
    }

    fn secret(&self) -> IdempotencyKey {
        IdempotencyKey::new(self.sender, self.key.as_bytes())
    }

    /// Names the recipient and the original. The typing notice is left out, because it may have been created between two attempts.
    fn references(&self) -> String {
        let recipient = match self.post.recipient {
            Recipient::User(user) => user.to_string(),
            recipient => (recipient == Recipient::Staff).to_string(),
        };
        format!("{recipient} {}", self.post.reply_to.map_or(0, MessageId::get))
    }
}

fn marked(hash: &[u8]) -> String {
    format!("{FINGERPRINT_MARK}{}", HEXLOWER.encode(&hash[..6]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A hub of version 1.0.0 has logged these values.
    #[test]
    fn a_post_keeps_its_identity_of_version_1() {
        let sender = SessionSecret::new("ann0000000000000000000000a");
        let keyed =
            KeyedPost { sender, key: "4", forum: ForumKey::of_name(b"grpc"), post: &Post::new("", "sent") };
        assert_eq!(HEXLOWER.encode(&keyed.id_with_text().0), "ce4a7796bb4c260c869154957026c44c");
        assert_eq!(keyed.v1_fingerprint(), "~#9028dbbefc31");
    }
}
