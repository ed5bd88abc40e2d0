//! The conversations in a site's inbox, which its staff share.

use futures::{StreamExt, stream};
use loop_atomjump::{
    Message, People, State, name_with_mark,
    post::{is_note, is_to_team},
};
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Key, Kind, SiteRole, Sites, Value},
};
use tokio::time::Instant;

use super::{
    context::{Context, Reply, page},
    inbox::{self, TEXTS_AT_ONCE, TEXTS_WITHIN},
};
use crate::{
    access::Grant,
    describe::{Describer, Known},
    inbox_items::conversation_id,
};

const NO_CONVERSATION: SiteError = SiteError::NotFound("the site has no such conversation");

pub(super) fn at(sites: &Sites, key: &Key) -> Option<v1::Conversation> {
    let Value::Conversation(conversation) = &sites.get(key)?.value else { return None };
    Some((**conversation).clone())
}

pub(super) fn find(cx: &Context<'_>, id: &str) -> Result<(Key, v1::Conversation), SiteError> {
    let (site, _) = cx.require_site(SiteRole::Moderator)?;
    let key =
        Key::new(site, Kind::Conversation, u128::from_str_radix(id.trim(), 16).map_err(|_| NO_CONVERSATION)?);
    Ok((key, cx.read(|state| at(state.sites(), &key)).ok_or(NO_CONVERSATION)?))
}

pub(super) async fn list(cx: &Context<'_>, asked: v1::ListConversations) -> Reply {
    let ((site, _), sites) = (cx.require_site(SiteRole::Moderator)?, cx.read(|state| state.sites().clone()));
    let (keys, more) = page(sites.conversations(site, asked.done), v1::ListPage { offset: asked.offset });
    let until = cx.deadline.min(Instant::now() + TEXTS_WITHIN);
    let infos: Vec<_> =
        keys.into_iter().filter_map(|key| Some(info(cx, key, at(&sites, &key)?, until))).collect();
    let counts = counts(&sites, site, cx.user());
    let conversations = stream::iter(infos).buffered(TEXTS_AT_ONCE).collect().await;
    Ok(v1::SiteReply { conversations, more, counts: Some(counts), ..Default::default() })
}

/// What waits in a site for one of its staff.
pub(super) fn counts(sites: &Sites, site: Scope, user: Option<u32>) -> v1::InboxCounts {
    let (unanswered, newest_question_id) = sites.unanswered(site);
    v1::InboxCounts {
        open: sites.conversation_count(site, false),
        done: sites.conversation_count(site, true),
        moderation: inbox::items(sites, (site, user), false).len() as u32,
        unanswered,
        newest_question_id,
    }
}

pub(super) async fn info(
    cx: &Context<'_>,
    key: Key,
    conversation: v1::Conversation,
    until: Instant,
) -> v1::ConversationInfo {
    let site = key.scope;
    let question =
        message(cx, site, &conversation, conversation.question_id, until).await.unwrap_or_default();
    let last_message_id = conversation.message_ids.last().copied().unwrap_or(0);
    cx.read(|state| {
        let user_id = state.sites().holder(site, &conversation);
        let Known { signed_on, sub, email } = Known::of(state, site, user_id);
        let forum =
            ForumKey::from_bytes(&conversation.forum_key).and_then(|key| state.sites().forum(site, key));
        let known =
            || inbox::shown(state.sites().member(site, user_id).map_or("", |member| &member.name), user_id);
        let mail = cx.mail_status(state, site, Some(user_id));
        v1::ConversationInfo {
            id: conversation_id(&key),
            forum: forum.map(|forum| forum.name.clone()).unwrap_or_default(),
            user_id,
            // The name that a guest has typed must not stand beside their heir's mark.
            name: if question.user_id == user_id { question.name } else { known() },
            answered: conversation.is_answered(),
            guest_id: if conversation.user_id == user_id { 0 } else { conversation.user_id },
            page: conversation.page,
            at_s: conversation.at_s,
            done: conversation.is_done,
            last_message_id,
            text: question.text,
            gets_mail: mail.available
                && mail.confirmed
                && !mail.refused
                && mail.topics.is_some_and(|topics| topics.replies),
            mail_refused: mail.refused,
            signed_on,
            sub,
            email,
            found_message_id: 0,
        }
    })
}

/// One message of a conversation; `None`: it is deleted, or its forum has left the site.
async fn message(
    cx: &Context<'_>,
    site: Scope,
    conversation: &v1::Conversation,
    id: u32,
    until: Instant,
) -> Option<v1::SiteMessage> {
    let key = ForumKey::from_bytes(&conversation.forum_key)?;
    let (grant, is_pending) = cx.read(|state| {
        let grant = Grant::of_site(state, site, key)?;
        Some((grant, state.is_pending(grant.forum(), id)))
    })?;
    let found =
        if is_pending { Err(CallError::Pending) } else { cx.calls.windows.row(grant, id, until).await };
    match found {
        Ok(row) => row.and_then(|row| cx.read(|state| site_message(state, key, &row, &People::default()))),
        Err(_) => Some(v1::SiteMessage { id, unavailable: true, ..Default::default() }),
    }
}

/// A row as staff read it; `None` unless it is a published message. The team's answers need no `people` to name their recipient.
pub(super) fn site_message(
    state: &HubState,
    forum: ForumKey,
    row: &v1::MessageStored,
    people: &People,
) -> Option<v1::SiteMessage> {
    let message = Some(Message::from_row(row)).filter(|message| message.state == State::Published)?;
    let v1::ChatMessage { author, recipient, to_staff, note, .. } =
        Describer::new(state, Some(forum), people).message(row);
    let author = author?;
    let home = home_of(state.sites(), forum, row);
    let answered =
        home.as_ref().filter(|home| note.is_none() && ![home.guest, home.holder].contains(&author.id));
    let reaction =
        |one: &v1::Reaction| v1::SiteReaction { emoji: one.emoji.clone(), user_ids: one.user_ids.clone() };
    Some(v1::SiteMessage {
        id: message.id,
        at_s: message.at_s,
        user_id: author.id,
        name: name_with_mark(&author),
        role: author.role.clone().unwrap_or_default(),
        text: message.text.to_owned(),
        private: message.is_private(),
        reply_to: message.reply_to().unwrap_or(0),
        edited: message.is_edited,
        reactions: message.reactions.iter().map(reaction).collect(),
        unavailable: false,
        to: answered.map(|home| home.holder).or(row.whisper_to_id.filter(|_| home.is_none())).unwrap_or(0),
        conversation: home.map(|home| conversation_id(&home.key)).unwrap_or_default(),
        signed_on: author.signed_on.is_some(),
        recipient: recipient.as_ref().map(name_with_mark).unwrap_or_default(),
        to_staff: to_staff.is_some(),
        note: note.is_some(),
    })
}

/// The conversation that a message is in.
pub(super) struct Home {
    pub key: Key,
    /// Who has begun it, and whose it is now.
    guest: u32,
    pub holder: u32,
}

pub(super) fn home_of(sites: &Sites, forum: ForumKey, row: &v1::MessageStored) -> Option<Home> {
    let site = sites.of_forum(forum)?;
    let found = if sites.is_desk(site) && (row.whisper_to_address.is_empty() || is_note(row)) {
        sites.conversation(site, sites.forum(site, forum)?.visitor, forum)
    } else {
        let readers = [row.author_id, row.whisper_to_id].into_iter().flatten();
        readers
            .filter_map(|user| sites.conversation(site, user, forum))
            .find(|one| one.message_ids.contains(&row.id) || one.is_truncated && is_to_team(row))
    }?;
    let (guest, holder) = (found.user_id, sites.holder(site, found));
    Some(Home { key: Key::of_conversation(site, guest, forum), guest, holder })
}

pub(super) async fn show(cx: &Context<'_>, asked: v1::ShowConversation) -> Reply {
    let (key, conversation) = find(cx, &asked.id)?;
    // A window has a message a moment after the log.
    cx.calls.log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
    let (ids, more) =
        page(conversation.message_ids.iter().rev().copied(), v1::ListPage { offset: asked.offset });
    let until = cx.deadline.min(Instant::now() + TEXTS_WITHIN);
    let wanted: Vec<_> = ids.into_iter().map(|id| message(cx, key.scope, &conversation, id, until)).collect();
    let found: Vec<_> = stream::iter(wanted).buffered(TEXTS_AT_ONCE).collect().await;
    Ok(v1::SiteReply {
        messages: found.into_iter().flatten().collect(),
        more,
        truncated: conversation.is_truncated,
        conversations: vec![info(cx, key, conversation, until).await],
        ..Default::default()
    })
}

/// A conversation that is done takes its messages out of `list_inbox` too.
pub(super) async fn resolve(cx: &Context<'_>, asked: v1::ResolveConversation) -> Reply {
    let (key, conversation) = find(cx, &asked.id)?;
    if asked.last_message_id != 0 && conversation.message_ids.last() != Some(&asked.last_message_id) {
        return Err(SiteError::Conflict("the conversation has a new message: read it first".to_owned()));
    }
    let items = cx.read(|state| {
        let keys = conversation.message_ids.iter().map(|id| Key::new(key.scope, Kind::Private, (*id).into()));
        keys.filter(|_| asked.done).filter_map(|key| Some(state.sites().get(&key)?.to_wire())).collect()
    });
    let resolved = Value::Conversation(Box::new(v1::Conversation { is_done: asked.done, ..conversation }));
    cx.change(key.scope, 0, [Entry::of(key.scope, resolved)], items).await?;
    Ok(v1::SiteReply::default())
}
