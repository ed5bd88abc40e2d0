//! Keeps a reply as private as the message that it answers.

use loop_atomjump::{
    Audience, Message,
    post::{Recipient, is_note},
};
use loop_hub_gateway::{AccessRefusal, CallError};
use loop_proto::{ids::ForumKey, v1};
use loop_raft_store::machine::{HubState, sites::SiteRole};

/// The message that a post answers.
#[derive(Default)]
pub(crate) enum Original {
    /// The post is no reply, is in the log already, or will be refused.
    #[default]
    Unneeded,
    /// The forum has no such message.
    Missing,
    /// Its audience cannot be learnt.
    Unreadable(CallError),
    /// The post's author may read it.
    Visible(Box<v1::MessageStored>),
    /// It is private to others.
    Hidden(Box<v1::MessageStored>),
}

/// Whether a private message is in a conversation, and a session is of the staff who share that.
pub(crate) fn is_shared_with(
    state: &HubState,
    session_id: &str,
    forum: ForumKey,
    row: &v1::MessageStored,
) -> bool {
    let site = state.sites().of_forum(forum);
    site.filter(|site| state.site_role(*site, session_id) >= SiteRole::Moderator).is_some_and(|site| {
        let mut readers = [row.author_id, row.whisper_to_id].into_iter().flatten();
        readers.any(|user| {
            state.sites().conversation(site, user, forum).is_some_and(|one| one.message_ids.contains(&row.id))
        })
    })
}

/// Whom a reply is for that names no recipient.
pub(crate) fn recipient_of_reply(
    state: &HubState,
    session_id: &str,
    forum: ForumKey,
    original: &Original,
) -> Result<Recipient, CallError> {
    let (site, user) = (state.sites().of_forum(forum), state.user_of(session_id));
    let row = match original {
        Original::Unneeded | Original::Missing => return Ok(Recipient::Everybody),
        // All that a desk's visitor writes stays in their conversation.
        _ if site.is_some_and(|site| state.sites().is_desk(site) && !state.is_of_team(site, session_id)) => {
            return Ok(Recipient::Everybody);
        }
        Original::Unreadable(error) => return Err(error.clone()),
        Original::Visible(row) => row,
        // The team reads visitors' questions in its inbox.
        Original::Hidden(row) if site.is_some_and(|site| state.is_of_team(site, session_id)) => row,
        Original::Hidden(_) => return Err(AccessRefusal::PrivateReply.into()),
    };

    let Message { author, audience, .. } = Message::from_row(row);
    let is_own = author.id.map(|author| state.person_in(forum, author)) == user;
    let mut selves = user.into_iter().flat_map(|user| state.sites().with_guests(user));
    let is_in_conversation_of = |visitor| {
        let answered = site.and_then(|site| state.sites().conversation(site, visitor, forum));
        answered.is_some_and(|one| one.message_ids.contains(&row.id))
    };
    let is_in_own_conversation = selves.any(is_in_conversation_of);
    let recipient = match audience {
        Audience::Everybody => Some(Recipient::Everybody),
        _ if is_in_own_conversation || is_note(row) => Some(Recipient::Staff),
        // Whoever quotes a colleague's answer writes to the same visitor.
        Audience::User(visitor) if !is_own && is_in_conversation_of(visitor) => {
            Some(Recipient::User(visitor))
        }
        _ if !is_own => author.id.map(Recipient::User),
        Audience::Subscribers => Some(Recipient::Staff),
        Audience::User(other) => Some(Recipient::User(other)),
        _ => None,
    };
    Ok(recipient.ok_or(AccessRefusal::PrivateReply)?)
}
