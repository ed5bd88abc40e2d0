//! Converts the requests of the JSON API and of gRPC that change a forum into a [`Write`], and submits it.
//!
//! A retry may reach a hub of another release, so the way in which a request id is derived must never change.

use data_encoding::HEXLOWER;
use loop_atomjump::post::{Post, Recipient};
use loop_proto::{
    ids::{ForumKey, MessageId, RequestId},
    session::SessionSecret,
    v1::{self, BotRight},
};
use sha2::{Digest, Sha256};
use tonic::{Request, Status};

use super::{
    asked::{self, Caller, check_size, forum_name, message_id},
    messages::answered,
    service::ForumRpc,
    status,
};
use crate::{
    gateway::{
        CallError, FINGERPRINT_MARK, PostWarning, Sent,
        write::{Action, Target, Write},
    },
    request_id::{self, Commit},
};

/// The most characters in the key of a post. A receipt would not keep more.
const KEY_CHARS_MAX: usize = 64;

impl ForumRpc {
    /// Serves `SendMessage`, whose post must come back exactly as it was typed.
    pub(crate) async fn send(
        &self,
        request: &Request<v1::SendMessageRequest>,
    ) -> Result<(v1::SendMessageReply, Option<PostWarning>), Status> {
        let asked = request.get_ref();
        let caller = self.caller(request, Some(BotRight::Write)).await?;
        let key = &asked.idempotency_key;
        if key.chars().count() > KEY_CHARS_MAX {
            return Err(status::too_long(format!("idempotency_key has at most {KEY_CHARS_MAX} characters")));
        }
        check_size(&asked.page_url)?;
        check_size(&asked.general)?;
        let forum = Target { general: asked.general.clone().into(), ..caller.target(&asked.forum)? };
        let post = exact_post(asked)?;

        let session = caller.session(&*self.env);
        let client = caller.as_writer(&session);
        let msg_id = if key.is_empty() { String::new() } else { fingerprint(&post) };
        // A proof of work is for one message. Without a key of the sender's, the proof's seed keeps it from being used again.
        let seed = client.proof.as_deref().and_then(|proof| Some(proof.split_once('.')?.0));
        let key = if key.is_empty() { seed.unwrap_or_default() } else { key };
        let id = if key.is_empty() {
            request_id::unique(&*self.env)
        } else if session.given {
            keyed_id(session.secret(), forum.key, key, &post)
        } else {
            // Each attempt gets a new session, so a retry is recognised by everything else that it says.
            let sender = format!("{} {:?} {}", client.address, post.recipient, post.name);
            keyed_id(SessionSecret::new(&sender), forum.key, key, &post)
        };
        let write = Write {
            is_strict: true,
            msg_id: Some(msg_id),
            page_url: Some(asked.page_url.clone()),
            ..Write::new(id, client, forum, Action::Post(post))
        };

        let (sent, warning) = self.submit_post(request, write).await?;
        let session = (!session.given).then(|| session.secret().expose().to_owned());
        let reply = match sent {
            Sent::Published(id) => v1::SendMessageReply { id: id.get(), held: false, session },
            _ => v1::SendMessageReply { id: 0, held: true, session },
        };
        Ok((reply, warning))
    }

    /// Serves `Post` and `Reply`, which follow AtomJump's rules. `original` has the id and the author of the message replied to.
    pub(super) async fn post_leniently<T: Sync>(
        &self,
        request: &Request<T>,
        asked: &v1::PostRequest,
        original: Option<(MessageId, &str)>,
    ) -> Result<(v1::PostReply, Option<PostWarning>), Status> {
        let caller = self.writer(request).await?;
        let key = &asked.request_id;
        if !(1..=KEY_CHARS_MAX).contains(&key.chars().count()) {
            return Err(Status::invalid_argument(format!(
                "request_id must have 1 to {KEY_CHARS_MAX} characters: by it a message is recognised that is sent again"
            )));
        }
        let forum = caller.target(&asked.forum)?;
        let mut post = Post::new(&asked.author, &asked.text);
        post.recipient = recipient(asked.whisper_to);
        if let Some((id, author)) = original {
            check_size(author)?;
            post.reply_to = Some(id);
            author.clone_into(&mut post.reply_name);
        }
        check_post(&post)?;

        // Where an operator gives only a forum's key, released hubs derive the id as if its hex digits were the name.
        let hashed_forum =
            if forum.name.is_some() { forum.key } else { ForumKey::of_name(forum.key.to_hex().as_bytes()) };
        let session = caller.session(&*self.env);
        let id = keyed_id(session.secret(), hashed_forum, key, &post);
        let mut write = Write::new(id, caller.as_writer(&session), forum, Action::Post(post));
        write.msg_id = Some(key.clone());

        let (sent, warning) = self.submit_post(request, write).await?;
        let id = sent.published().map_err(|error| status::refused(&error))?;
        Ok((v1::PostReply { id: id.get() }, warning))
    }

    /// Serves `SetTyping`. Returns the id of the notice, or 0 if nobody is shown one.
    pub(super) async fn typing(&self, request: &Request<v1::SetTypingRequest>) -> Result<u32, Status> {
        let asked = request.get_ref();
        if asked.stop {
            let write = self.change(request, &asked.forum, asked.typing_id, Action::StopTyping).await?;
            return self.submit(request, write).await.map(|_| 0);
        }
        let caller = self.writer(request).await?;
        let forum = caller.target(&asked.forum)?;
        // What is being typed is never sent.
        let mut post = Post::new(&asked.name, ".");
        post.is_typing = true;
        post.typing_id = MessageId::new(asked.typing_id);
        check_post(&post)?;

        let write = self.unkeyed(&caller, forum, Action::Post(post));
        Ok(match self.submit(request, write).await? {
            Sent::Published(id) => id.get(),
            _ => 0,
        })
    }

    /// Makes the write that does `action` to the existing message `id`.
    pub(super) async fn change<T: Sync>(
        &self,
        request: &Request<T>,
        forum: &str,
        id: u32,
        action: impl FnOnce(MessageId) -> Action + Send,
    ) -> Result<Write, Status> {
        let caller = self.writer(request).await?;
        let action = action(message_id(id)?);
        Ok(self.unkeyed(&caller, Target::named(forum_name(forum)?), action))
    }

    /// Makes a strict write with a random request id.
    fn unkeyed(&self, caller: &Caller, forum: Target, action: Action) -> Write {
        let client = caller.as_writer(&caller.session(&*self.env));
        Write { is_strict: true, ..Write::new(request_id::unique(&*self.env), client, forum, action) }
    }

    /// Submits a write, and waits for as long as its request allows.
    pub(super) async fn submit<T: Sync>(&self, request: &Request<T>, write: Write) -> Result<Sent, Status> {
        let within = asked::within(request.metadata(), self.write_within);
        answered(within, CallError::Indeterminate, self.forums.submit(write, within)).await
    }

    async fn submit_post<T: Sync>(
        &self,
        request: &Request<T>,
        write: Write,
    ) -> Result<(Sent, Option<PostWarning>), Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let warning = self.forums.post_warning(&write, within);
        let sent = self.submit(request, write).await?;
        Ok((sent, warning.await))
    }
}

/// Reads the post of `SendMessage`, and refuses it if storing it would alter it.
fn exact_post(asked: &v1::SendMessageRequest) -> Result<Post, Status> {
    let mut post = Post::new(&asked.name, &asked.text);
    post.reply_to = MessageId::new(asked.reply_to);
    post.typing_id = MessageId::new(asked.typing_id);
    post.recipient = match (asked.to, asked.to_staff) {
        (user, false) => recipient(user),
        (0, true) => Recipient::Staff,
        _ => return Err(Status::invalid_argument("give `to` or `to_staff`, not both")),
    };
    // A name that is too long would also be altered, but its length is the more helpful reason.
    check_post(&post)?;
    post.check().map_err(|error| Status::invalid_argument(error.to_string()))?;
    Ok(post)
}

fn check_post(post: &Post) -> Result<(), Status> {
    if post.says_nothing() {
        return Err(Status::invalid_argument("there is nothing to be seen in text"));
    }
    post.check_lengths().map_err(|error| status::of_field(&error))
}

fn keyed_id(session: SessionSecret<'_>, forum: ForumKey, key: &str, post: &Post) -> RequestId {
    request_id::of_commit(&Commit {
        session,
        forum,
        msg_id: key.as_bytes(),
        text: post.text.as_bytes(),
        page: None,
    })
}

/// Hashes those parts of a post that its request id does not cover. The typing notice is left out, because it may have been
/// created between two attempts.
fn fingerprint(post: &Post) -> String {
    let recipient = match post.recipient {
        Recipient::User(user) => user.to_string(),
        recipient => (recipient == Recipient::Staff).to_string(),
    };
    let hash =
        Sha256::digest(format!("{recipient} {} {}", post.reply_to.map_or(0, MessageId::get), post.name));
    format!("{FINGERPRINT_MARK}{}", HEXLOWER.encode(&hash[..6]))
}

const fn recipient(user: u32) -> Recipient {
    if user == 0 { Recipient::Everybody } else { Recipient::User(user) }
}
