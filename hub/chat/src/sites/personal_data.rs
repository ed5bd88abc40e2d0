//! What people ask about their own data: an export of it, and its erasure.

use std::time::Duration;

use loop_atomjump::{display_name, name_with_mark, traces};
use loop_hub_gateway::SiteError;
use loop_proto::{ids::EmailKey, sites::Scope, v1};
use loop_raft_store::machine::{HubState, PersonalData};
use tokio::{task::yield_now, time::Instant};

use super::{
    context::{Context, Reply},
    takedown::begin_erasure,
};
use crate::{
    access::Grant,
    calls::Origin,
    erasure::{
        inventory,
        sweep::{self, PORTION},
        users::{self, Written},
    },
};

/// A part of an export ends after so many pages of rows, or after so long.
const PART_PAGES: usize = 8;
const PART_WITHIN: Duration = Duration::from_secs(2);

pub(super) async fn erase(cx: &Context<'_>, asked: v1::EraseSelf) -> Reply {
    // Robots share user 0, and a session that has never written has no user.
    match cx.user().filter(|user| *user != 0) {
        Some(user) => begin_erasure(cx, user, asked.keep_messages, None).await,
        None => Ok(v1::SiteReply::default()),
    }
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
    let mut data = v1::PersonalData::default();
    let of_no_site =
        |kind: &str, text| v1::PersonalRecord { site: String::new(), kind: kind.to_owned(), text };
    let shown = |name: &str| display_name(name, Some(user_id));
    let account = cx.read(|state| state.accounts().of_user(user_id).cloned());
    for record in cx.read(HubState::inventory) {
        match record {
            PersonalData::Entries => {
                data.sites = entries(cx, user_id).await.into_iter().map(|(_, record)| record).collect();
            }
            PersonalData::Mail => cx.read(|state| {
                let key = account.as_ref().map(|account| EmailKey::of(&account.email));
                let own = state.mail().asked().filter(|(_, asked)| Some(asked.mail.account) == key);
                data.sites.extend(
                    own.map(|(_, asked)| of_no_site("mail", asked.mail.kind.as_str_name().to_owned())),
                );
            }),
            PersonalData::Sessions => {
                let keys = sweep::sessions_of(&cx.calls.log, user_id);
                cx.read(|state| {
                    let sessions = keys.iter().filter_map(|key| state.session(key));
                    data.sites.extend(sessions.map(|session| of_no_site("session", shown(&session.name))));
                    data.name = state
                        .session(cx.session_id())
                        .map(|session| shown(&session.name))
                        .unwrap_or_default();
                });
            }
            PersonalData::Account => {
                let Some(account) = account.clone() else { continue };
                data.registered_at_s = account.opened_at.seconds();
                (data.email, data.name, data.language) =
                    (account.email, shown(&account.name), account.language);
            }
            PersonalData::Images => {
                let group = cx.calls.log.group_id();
                let names = cx.read(|state| users::images_of(state, group, user_id));
                data.images =
                    names.iter().map(|name| format!("{}{}", cx.call.base_url, name.best_path())).collect();
            }
            PersonalData::Typing => cx.read(|state| {
                data.sites.extend(
                    state.unfinished_of(user_id).map(|(forum, _)| of_no_site("typing", forum.to_string())),
                );
            }),
            PersonalData::User => data.user_id = user_id,
            // They follow, part by part.
            _ => {}
        }
    }
    data
}

/// Returns the entries that are about a user, each with its scope.
pub(super) async fn entries(cx: &Context<'_>, user: u32) -> Vec<(Scope, v1::PersonalRecord)> {
    let (mut records, mut after) = (Vec::new(), None);
    loop {
        let end = cx.read(|state| {
            let mut end = None;
            for entry in state.sites().after(after).take(PORTION) {
                end = Some(entry.key);
                let mut selves =
                    [user].into_iter().chain(inventory::guests_outside_desks(state, entry, user));
                let described = selves.find_map(|user| inventory::describe(state, entry, user));
                let Some((kind, text)) = described else { continue };
                let site = state
                    .sites()
                    .site(entry.key.scope)
                    .and_then(|site| Some(site.settings.as_ref()?.name.clone()));
                let record =
                    v1::PersonalRecord { site: site.unwrap_or_default(), kind: kind.to_owned(), text };
                records.push((entry.key.scope, record));
            }
            end
        });
        if end.is_none() {
            return records;
        }
        after = end;
        yield_now().await;
    }
}

/// Adds what the user has left in forums, as far as one part goes. Returns where the next part begins.
async fn add_forums(
    cx: &Context<'_>,
    (user, client): (u32, std::net::IpAddr),
    from: v1::ExportPosition,
    forums: &mut Vec<v1::PersonalForum>,
) -> Result<Option<v1::ExportPosition>, SiteError> {
    let (until, mut pages) = (Instant::now() + PART_WITHIN, 0);
    let listed = users::written_in(cx.calls, user).await;
    // What a guest has handed over is their heir's, and no longer for whoever has their session.
    let is_theirs = |one: &Written| one.forum.get() >= from.forum_id && !one.is_handed_over;
    for Written { forum, key, after: first, guests, .. } in listed.into_iter().filter(is_theirs) {
        let after = if forum.get() == from.forum_id { from.after_message_id.max(first) } else { first };
        let mut walk = cx.calls.walk(Grant::of_hub(forum), after).for_client(client, cx.deadline);
        let (row, subscribers) = cx.calls.windows.head(forum, cx.deadline).await?;
        let mut part = v1::PersonalForum {
            forum_id: forum.get(),
            subscribed: subscribers.contains(&user),
            ..Default::default()
        };
        // Each part reads at least one page, so that the export comes to its end.
        while !walk.is_over() && (pages == 0 || pages < PART_PAGES && Instant::now() < until) {
            let mut own = Vec::new();
            for row in walk.next().await?.into_iter().flatten() {
                for user in guests.iter().copied().chain([user]) {
                    add_reactions(&mut part, &row, user);
                    if row.author_id == Some(user) && row.status() == v1::MessageStatus::Final {
                        own.push(v1::MessageStored::clone(&row));
                    }
                }
            }
            let origin = Origin { forum: Some(key), client, deadline: cx.deadline };
            part.messages.extend(cx.calls.describe(origin, &own).await?.into_iter().map(exported));
            pages += 1;
        }
        // An unindexed forum is read for people who may never have been in it.
        if part.subscribed || !part.messages.is_empty() || !part.reactions.is_empty() {
            forums.push(v1::PersonalForum { title: row.map(|row| row.title).unwrap_or_default(), ..part });
        }
        if !walk.is_over() {
            return Ok(Some(v1::ExportPosition {
                forum_id: forum.get(),
                after_message_id: walk.bookmark()?,
            }));
        }
    }
    Ok(None)
}

fn exported(message: v1::ChatMessage) -> v1::PersonalMessage {
    v1::PersonalMessage {
        id: message.id,
        at_s: message.at,
        name: message.author.as_ref().map(name_with_mark).unwrap_or_default(),
        private: message.private,
        to: message.to(),
        recipient: message.recipient.as_ref().map(name_with_mark).unwrap_or_default(),
        to_staff: message.to_staff(),
        text: message.text,
    }
}

fn add_reactions(part: &mut v1::PersonalForum, row: &v1::MessageStored, user: u32) {
    let own = traces::reactions(row).into_iter().filter(|reaction| reaction.user_ids.contains(&user));
    part.reactions.extend(own.map(|reaction| v1::PersonalMessage {
        id: row.id,
        text: reaction.emoji,
        ..Default::default()
    }));
}
