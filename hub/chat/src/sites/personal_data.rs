//! What people ask about their own data: an export of it, and its erasure.

use std::time::Duration;

use loop_atomjump::{Message, traces};
use loop_hub_gateway::SiteError;
use loop_proto::{uploads::Variant, v1};
use loop_raft_store::machine::sites::{Entry, SiteRole, Value};
use tokio::time::Instant;

use super::{
    context::{Context, Reply},
    erasure,
    walk::Walk,
};

/// A part of an export ends after so many pages of rows, or after so long.
const PART_PAGES: usize = 8;
const PART_WITHIN: Duration = Duration::from_secs(2);

pub(super) async fn erase(cx: &Context<'_>, asked: v1::EraseSelf) -> Reply {
    // Robots share user 0, and a session that has never written has no user.
    let pending = match cx.user().filter(|user| *user != 0) {
        Some(user) => erasure::begin(cx, user, asked.keep_messages, None).await?,
        None => false,
    };
    Ok(v1::SiteReply { pending, ..Default::default() })
}

pub(super) async fn export(cx: &Context<'_>, from: v1::ExportPosition) -> Reply {
    let mut data = v1::PersonalData::default();
    if let Some((user, visitor)) = cx.user().filter(|user| *user != 0).zip(cx.call.visitor.as_ref()) {
        if from.forum_id == 0 {
            data = profile(cx, user).await;
        }
        data.next = add_forums(cx, (user, visitor.from), from, &mut data.forums).await?;
    }
    Ok(v1::SiteReply { data: Some(data), ..Default::default() })
}

/// What the hubs themselves store.
async fn profile(cx: &Context<'_>, user_id: u32) -> v1::PersonalData {
    let records =
        erasure::pick_entries(cx.calls, |entry| Some((entry.key.scope, record(entry, user_id)?))).await;
    let group = cx.calls.log.group_id();
    cx.read(|state| {
        let account = state.accounts().of_user(user_id);
        let session_name = || state.session(cx.session_id()).map(|session| session.name.clone());
        let named = |(scope, (kind, text)): (_, (&str, String))| {
            let site = state.sites().site(scope).and_then(|site| Some(site.settings.as_ref()?.name.clone()));
            v1::PersonalRecord { site: site.unwrap_or_default(), kind: kind.to_owned(), text }
        };
        let address = |name: loop_proto::uploads::UploadName| {
            format!("{}{}", cx.call.base_url, name.path(Variant::Large))
        };
        v1::PersonalData {
            user_id,
            email: account.map(|account| account.email.clone()).unwrap_or_default(),
            name: account.map(|account| account.name.clone()).or_else(session_name).unwrap_or_default(),
            language: account.map(|account| account.language.clone()).unwrap_or_default(),
            registered_at_s: account.map_or(0, |account| account.opened_at.seconds()),
            images: erasure::images_of(state, group, user_id).into_iter().map(address).collect(),
            sites: records.into_iter().map(named).collect(),
            ..Default::default()
        }
    })
}

/// The kind and the text of an entry that is about a user.
fn record(entry: &Entry, user: u32) -> Option<(&'static str, String)> {
    Some(match &entry.value {
        Value::Site(site) if SiteRole::of(site, user) > SiteRole::Visitor => {
            (SiteRole::of(site, user).name(), String::new())
        }
        Value::Member(member) if member.user_id == user => ("member", member.name.clone()),
        Value::Ban(ban) if ban.user_id == user => ("ban", ban.name.clone()),
        Value::Block(block) if block.blocker == user => ("block", format!("user {}", block.blocked)),
        Value::Identity(identity) if identity.user_id == user => ("sign-on", String::new()),
        Value::Held(held) if held.user_id == user => ("held", held.text.clone()),
        _ => return None,
    })
}

/// Adds what the user has left in forums, as far as one part goes. Returns where the next part begins.
async fn add_forums(
    cx: &Context<'_>,
    (user, client): (u32, std::net::IpAddr),
    from: v1::ExportPosition,
    forums: &mut Vec<v1::PersonalForum>,
) -> Result<Option<v1::ExportPosition>, SiteError> {
    let (until, mut pages) = (Instant::now() + PART_WITHIN, 0);
    let listed = cx.read(|state| state.authors().clone()).forums_of(user);
    for (forum, first) in listed.into_iter().filter(|(forum, _)| forum.get() >= from.forum_id) {
        let mut walk = Walk::new(
            forum,
            if forum.get() == from.forum_id { from.after_message_id.max(first) } else { first },
        );
        let (row, subscribers) = cx.calls.windows.head(forum, cx.deadline).await?;
        let mut part = v1::PersonalForum {
            forum_id: forum.get(),
            subscribed: subscribers.contains(&user),
            ..Default::default()
        };
        // Each part reads at least one page, so that the export comes to its end.
        while !walk.is_over() && (pages == 0 || pages < PART_PAGES && Instant::now() < until) {
            walk.next(cx.calls, client)
                .await?
                .iter()
                .flatten()
                .for_each(|row| add_message(&mut part, row, user));
            pages += 1;
        }
        // An unindexed forum is read for people who may never have been in it.
        if part.subscribed || !part.messages.is_empty() || !part.reactions.is_empty() {
            forums.push(v1::PersonalForum { title: row.map(|row| row.title).unwrap_or_default(), ..part });
        }
        if !walk.is_over() {
            return Ok(Some(v1::ExportPosition { forum_id: forum.get(), after_message_id: walk.after }));
        }
    }
    Ok(None)
}

fn add_message(part: &mut v1::PersonalForum, row: &v1::MessageStored, user: u32) {
    if row.author_id == Some(user) && row.status() == v1::MessageStatus::Final {
        let message = Message::from_row(row);
        part.messages.push(v1::PersonalMessage {
            id: row.id,
            at_s: row.shouted_at_s,
            name: message.author.shown.to_owned(),
            text: message.text.to_owned(),
            private: message.is_private(),
        });
    }
    let own = traces::reactions(row).into_iter().filter(|reaction| reaction.user_ids.contains(&user));
    part.reactions.extend(own.map(|reaction| v1::PersonalMessage {
        id: row.id,
        text: reaction.emoji,
        ..Default::default()
    }));
}
