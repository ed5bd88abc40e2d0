//! A site's inbox: held messages, reports, and private messages to its staff.

use std::{
    cmp::Reverse,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use data_encoding::HEXLOWER;
use futures::{StreamExt, stream};
use loop_atomjump::{
    Message, display_name, name_with_mark,
    post::{Addressing, Post, Recipient},
};
use loop_hub_gateway::{
    CallError, Client, SessionKind, SiteError, Target,
    write::{Action, Write},
};
use loop_proto::{
    ids::{ForumKey, MessageId, RequestId},
    sites::Scope,
    v1,
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Kind, SiteRole, Sites, Value},
};
use tokio::time::Instant;

use super::context::{Context, Reply, page};
use crate::{
    access::Grant,
    calls::{Committed, Origin},
    describe::Known,
    inbox_items::{KINDS, arrival, item_id, item_key},
};

/// Texts that have not come by then are listed as unavailable.
pub(super) const TEXTS_WITHIN: Duration = Duration::from_secs(3);
pub(super) const TEXTS_AT_ONCE: usize = 8;
const NO_ITEM: SiteError = SiteError::NotFound("this item is no longer in the inbox");

/// How many items a site's inbox has.
pub(super) fn count(state: &HubState, site: Scope) -> u32 {
    u32::try_from(KINDS.iter().map(|(kind, _)| state.sites().usage(site, *kind).0).sum::<u64>())
        .unwrap_or(u32::MAX)
}

/// The items for a user, each with its time and the name of its kind.
pub(super) fn items(
    sites: &Sites,
    (site, user): (Scope, Option<u32>),
    with_conversations: bool,
) -> Vec<(u64, &'static str, Arc<Entry>)> {
    let is_in_conversation = |entry: &Entry| {
        let Value::Private(item) = &entry.value else { return false };
        let found =
            ForumKey::from_bytes(&item.forum_key).and_then(|key| sites.conversation(site, item.user_id, key));
        found.is_some_and(|conversation| conversation.message_ids.contains(&item.message_id))
    };
    let mut entries = Vec::new();
    for (kind, name) in KINDS {
        let wanted =
            sites.of_kind(site, kind).filter(|entry| with_conversations || !is_in_conversation(entry));
        entries.extend(wanted.filter_map(|entry| Some((arrival(entry, user)?, name, entry.clone()))));
    }
    entries
}

pub(super) async fn list(cx: &Context<'_>, asked: v1::ListPage, with_conversations: bool) -> Reply {
    let ((scope, _), user) = (cx.require_site(SiteRole::Moderator)?, cx.user());
    let mut entries = items(&cx.read(|state| state.sites().clone()), (scope, user), with_conversations);
    entries.sort_by_key(|(at_s, _, entry)| Reverse((*at_s, entry.key.id)));
    let (entries, more) = page(entries, asked);
    let until = cx.deadline.min(Instant::now() + TEXTS_WITHIN);
    let items: Vec<_> =
        entries.into_iter().map(|(at_s, kind, entry)| item(cx, (at_s, kind, entry), until)).collect();
    Ok(v1::SiteReply {
        inbox: stream::iter(items).buffered(TEXTS_AT_ONCE).collect().await,
        more,
        ..Default::default()
    })
}

async fn item(
    cx: &Context<'_>,
    (at_s, kind, entry): (u64, &'static str, Arc<Entry>),
    until: Instant,
) -> v1::InboxItem {
    let author = match &entry.value {
        Value::Held(held) => held.user_id,
        Value::Report(reference) | Value::Private(reference) => reference.user_id,
        _ => 0,
    };
    let Known { signed_on, sub, .. } = cx.read(|state| Known::of(state, entry.key.scope, author));
    let item = v1::InboxItem {
        id: item_id(&entry),
        kind: kind.to_owned(),
        at_s,
        signed_on,
        sub,
        ..Default::default()
    };
    let reference = match entry.value.clone() {
        Value::Held(held) => {
            let v1::HeldMessage { forum, user_id, name, text, reason, to_staff, .. } = *held;
            return v1::InboxItem {
                forum,
                user_id,
                author: shown(&name, user_id),
                text,
                reason,
                private: to_staff,
                ..item
            };
        }
        Value::Report(reference) | Value::Private(reference) => reference,
        _ => return item,
    };
    let v1::MessageReference { forum_key, message_id, user_id, reason, .. } = *reference;
    let item = v1::InboxItem { message_id, user_id, reason, state: "deleted".to_owned(), ..item };
    let forum = ForumKey::from_bytes(&forum_key).and_then(|key| {
        cx.read(|state| {
            Some((
                state.sites().forum(entry.key.scope, key)?.name.clone(),
                Grant::of_site(state, entry.key.scope, key)?,
            ))
        })
    });
    let Some((forum, grant)) = forum else { return item };
    match cx.calls.windows.row(grant, message_id, until).await {
        Ok(Some(row)) if row.active && row.author_id.unwrap_or(0) == user_id => {
            let message = Message::from_row(&row);
            let origin = Origin {
                forum: ForumKey::from_bytes(&forum_key),
                client: Ipv4Addr::UNSPECIFIED.into(),
                deadline: until,
            };
            let described = cx.calls.describe(origin, std::slice::from_ref(&row)).await.unwrap_or_default();
            let recipient = described.first().and_then(|described| described.recipient.as_ref());
            v1::InboxItem {
                recipient: recipient.map(name_with_mark).unwrap_or_default(),
                forum,
                author: shown(message.author.shown, user_id),
                text: message.text.to_owned(),
                private: message.is_private(),
                state: String::new(),
                ..item
            }
        }
        Ok(_) => v1::InboxItem { forum, ..item },
        Err(_) => v1::InboxItem { forum, state: "unavailable".to_owned(), ..item },
    }
}

/// Robots share user 0, which is nobody's number.
pub(super) fn shown(name: &str, user: u32) -> String {
    display_name(name, Some(user).filter(|user| *user != 0))
}

fn find(cx: &Context<'_>, scope: Scope, id: &str) -> Result<Arc<Entry>, SiteError> {
    let entry = item_key(scope, id).and_then(|key| cx.read(|state| state.sites().get(&key).cloned()));
    entry.filter(|entry| arrival(entry, cx.user()).is_some()).ok_or(NO_ITEM)
}

fn label(entry: &Entry) -> String {
    match &entry.value {
        Value::Held(held) => {
            format!(
                "held message of {} (user {}) in {}",
                shown(&held.name, held.user_id),
                held.user_id,
                held.forum
            )
        }
        Value::Report(item) => format!("report of message {}", item.message_id),
        _ => "private message".to_owned(),
    }
}

/// The message keeps its request's id, so two moderators who approve it at once publish it once.
pub(super) async fn approve(cx: &Context<'_>, id: &str) -> Reply {
    let (scope, site) = cx.require_site(SiteRole::Moderator)?;
    let entry = find(cx, scope, id)?;
    let Value::Held(held) = &entry.value else {
        return Err(SiteError::Invalid("only held messages are approved".to_owned()));
    };
    let mut write = write_of(held, &site, RequestId(entry.key.id));
    write.msg_id = Some(held.msg_id.clone()).filter(|id| !id.is_empty());
    let key = write.forum.key;
    // Only its heir can write in the forum that a guest has handed over.
    let user_id = cx.read(|state| {
        let own = state.sites().forum(scope, key).filter(|forum| forum.visitor == held.user_id);
        own.map_or(held.user_id, v1::SiteForum::holder)
    });
    if cx.read(|state| state.user_of(&held.session_id)) != Some(user_id) && user_id != 0 {
        // A login, a restore or old age has ended the session. No browser has a session with the new key.
        write.client.session_id = HEXLOWER.encode(&entry.key.id);
        let next_session_id = write.client.session_id.clone();
        let resume = v1::SignInUser { user_id, next_session_id, ..Default::default() };
        cx.sign_in(resume).await?;
    }
    if cx.read(|state| crate::screening::scope_of(state, key, Some(held.forum.as_bytes()))) != Some(scope) {
        return Err(SiteError::Conflict("its forum has left the site".to_owned()));
    }
    let v1::HeldMessage { address, name, sessionless, to_staff, recipient, page, .. } = (**held).clone();
    let sender = v1::Sender {
        scope: scope.to_bytes(),
        address,
        name,
        sessionless,
        to_staff,
        recipient,
        approved: true,
        page,
        ..Default::default()
    };
    match cx.calls.submit_approved(write, &sender, cx.deadline).await {
        Ok(Committed::Answered(_, v1::Receipt { sid_json: Some(_), .. })) | Err(CallError::Pending) => {}
        Ok(_) => return Err(SiteError::Conflict("only the owners write in its forum".to_owned())),
        Err(error) => return Err(error.into()),
    }
    cx.change(scope, 0, cx.event(scope, "approve", label(&entry)), vec![entry.to_wire()]).await?;
    Ok(v1::SiteReply::default())
}

/// Rebuilds the write of a held message.
fn write_of(held: &v1::HeldMessage, site: &v1::SiteRecord, request_id: RequestId) -> Write {
    let mut post = Post::new(&held.name, &held.text);
    post.reply_to = MessageId::new(held.reply_to);
    post.reply_name.clone_from(&held.reply_name);
    // At a desk, the whole forum is private.
    if held.to_staff && !site.desk {
        if held.recipient == 0 {
            post.recipient = Recipient::Staff;
            post.addressing = Addressing::Team(site.owner);
        } else {
            post.recipient = Recipient::User(held.recipient);
        }
    }
    // The facts that only screening needs were not kept.
    let client = Client {
        session_id: held.session_id.clone(),
        session_kind: SessionKind::Named,
        address: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        is_local: false,
        is_foreign: false,
        foreign_origin: None,
        stated_site: None,
        proof: None,
        base_url: held.base_url.clone(),
        payment_page: held.payment_page,
        headers: Vec::new(),
    };
    Write::new(request_id, client, Target::named(&held.forum), Action::Post(post))
}

pub(super) async fn dismiss(cx: &Context<'_>, id: &str) -> Reply {
    let (scope, _) = cx.require_site(SiteRole::Moderator)?;
    let entry = find(cx, scope, id)?;
    cx.change(scope, 0, cx.event(scope, "dismiss", label(&entry)), vec![entry.to_wire()]).await?;
    Ok(v1::SiteReply::default())
}

pub(super) async fn dismiss_held(cx: &Context<'_>) -> Reply {
    let ((scope, _), user) = (cx.require_site(SiteRole::Moderator)?, cx.user());
    let sites = cx.read(|state| state.sites().clone());
    let held = sites.of_kind(scope, Kind::Held).filter(|entry| arrival(entry, user).is_some());
    let held: Vec<_> = held.map(|entry| entry.to_wire()).collect();
    cx.change(scope, 0, cx.event(scope, "dismiss_held", format!("{} messages", held.len())), held).await?;
    Ok(v1::SiteReply::default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_approved_message_to_the_staff_stays_private() {
        for (desk, to_staff, recipient, whisper_to) in [
            (false, false, 0, None),
            (false, true, 0, Some("0.0.0.1:7")),
            (false, true, 8, Some(":8")),
            (true, true, 0, None),
        ] {
            let site = v1::SiteRecord { desk, owner: 7, ..Default::default() };
            let held = v1::HeldMessage { to_staff, recipient, ..Default::default() };
            let (_, form) = write_of(&held, &site, RequestId([0; 16])).encode();
            assert_eq!(form.text("whisper_to").as_deref(), whisper_to);
            assert!(!form.has("whisper_site"), "the forum's subscribers would read it");
        }
    }
}
