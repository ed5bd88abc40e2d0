//! Converts the requests of the JSON API and of gRPC that change a forum into a [`Write`], and submits it.

use loop_atomjump::post::{Post, Recipient};
use loop_proto::{
    ids::{ForumKey, MessageId},
    session::SessionSecret,
    v1::{self, BotRight},
};
use tonic::{Request, Status};

use super::{
    asked::{self, Caller, check_size, forum_name, message_id},
    keys::KeyedPost,
    service::ForumRpc,
    status,
};
use crate::{
    ask::in_time,
    gateway::{
        Asker, CallError, Query, Read, Sent, Target,
        write::{Action, V1Identity, Write},
    },
    request_id,
};

/// The most characters in the key of a post. A receipt would not keep more.
const KEY_CHARS_MAX: usize = 64;

impl ForumRpc {
    /// Serves `SendMessage`, whose post must come back exactly as it was typed.
    pub(crate) async fn send(
        &self,
        request: &Request<v1::SendMessageRequest>,
    ) -> Result<v1::SendMessageReply, Status> {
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
        let client = caller.in_session(&session);
        let mut write = Write {
            is_strict: true,
            msg_id: Some(String::new()),
            page_url: Some(asked.page_url.clone()),
            ..Write::new(request_id::unique(&*self.env), client, forum, Action::Post(post))
        };
        let has_key = apply_key(&mut write, session.given.then(|| session.secret()), key);

        let sent = self.submit(request, write).await?;
        // Only the attempt that has written the message has stored its session. Any other session is not the author's.
        let mut is_authors = !session.given;
        if is_authors && has_key {
            let asker = Asker { client: caller.in_session(&session), forum: None };
            is_authors = self.ask(request, Read { asker, query: Query::HasSession }).await.unwrap_or(true);
        }
        let session = is_authors.then(|| session.secret().expose().to_owned());
        Ok(match sent {
            Sent::Published(id) => v1::SendMessageReply { id: id.get(), held: false, session },
            _ => v1::SendMessageReply { id: 0, held: true, session },
        })
    }

    /// Serves `Post` and `Reply`, which follow AtomJump's rules. `original` has the id and the author of the message replied to.
    pub(super) async fn post_leniently<T: Sync>(
        &self,
        request: &Request<T>,
        asked: &v1::PostRequest,
        original: Option<(MessageId, &str)>,
    ) -> Result<v1::PostReply, Status> {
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

        let session = caller.session(&*self.env);
        let keyed = KeyedPost { sender: session.secret(), key, forum: forum.key, post: &post };
        // Where an operator gives only a forum's key, hubs of version 1 derive the id as if its hex digits were the name.
        let v1_forum =
            if forum.name.is_some() { forum.key } else { ForumKey::of_name(forum.key.to_hex().as_bytes()) };
        let v1_id = KeyedPost { forum: v1_forum, ..keyed }.id_with_text();
        let id = keyed.request_id();
        let write = Write {
            msg_id: Some(keyed.fingerprint()),
            v1_identity: Some(V1Identity { request_id: v1_id, msg_id: key.clone() }),
            ..Write::new(id, caller.in_session(&session), forum, Action::Post(post))
        };

        let id = self.submit(request, write).await?.published().map_err(|error| status::refused(&error))?;
        Ok(v1::PostReply { id: id.get() })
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
        let client = caller.in_session(&caller.session(&*self.env));
        Write { is_strict: true, ..Write::new(request_id::unique(&*self.env), client, forum, action) }
    }

    /// Submits a write, and waits for as long as its request allows.
    pub(super) async fn submit<T: Sync>(&self, request: &Request<T>, write: Write) -> Result<Sent, Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let sent = in_time(self.forums.write(write, within), within, CallError::Indeterminate).await;
        sent.map_err(|error| status::of_message(&error))
    }
}

/// Makes the retries of a `SendMessage` recognisable, and returns whether they are. `session` is the one that the caller has named.
fn apply_key(write: &mut Write, session: Option<SessionSecret<'_>>, key: &str) -> bool {
    let Action::Post(post) = &write.action else { return false };
    // Without a session, each attempt gets a new one. The sender's address then stands in for it.
    let address = write.client.address;
    let described = session.is_none().then(|| format!("{address} {:?} {}", post.recipient, post.name));
    let sender = session.unwrap_or_else(|| SessionSecret::new(described.as_deref().unwrap_or_default()));
    let keyed = KeyedPost { sender, key, forum: write.forum.key, post };

    if key.is_empty() {
        // A proof of work is for one message, so its seed serves as a key.
        let seed = write.client.proof.as_deref().and_then(|proof| Some(proof.split_once('.')?.0));
        let Some(key) = seed.filter(|seed| !seed.is_empty()) else { return false };
        write.request_id = KeyedPost { key, ..keyed }.id_with_text();
        return true;
    }

    write.v1_identity = Some(V1Identity { request_id: keyed.id_with_text(), msg_id: keyed.v1_fingerprint() });
    // No session id has a blank.
    let address = format!("address {address}");
    let keyed = KeyedPost { sender: session.unwrap_or_else(|| SessionSecret::new(&address)), ..keyed };
    write.request_id = keyed.request_id();
    write.msg_id = Some(keyed.fingerprint());
    true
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

const fn recipient(user: u32) -> Recipient {
    if user == 0 { Recipient::Everybody } else { Recipient::User(user) }
}
