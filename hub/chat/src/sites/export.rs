//! Gives a site's team many messages, part by part: those of the whole site, or of one conversation.

use std::{collections::BTreeSet, net::Ipv4Addr, time::Duration};

use loop_atomjump::post::is_note;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1,
};
use loop_raft_store::machine::{HubState, sites::SiteRole};
use tokio::time::Instant;

use super::{
    context::{Context, Reply},
    conversations::{self, home_of, site_message},
};
use crate::{
    access::Grant, calls::Origin, describe::name_or_id, erasure::expiry::forums_of, windows::CheckedRow,
};

/// A part ends after so many bytes of messages, or after so long.
const PART_BYTES: usize = 1 << 20;
const PART_WITHIN: Duration = Duration::from_secs(2);

/// Serves `export_site`.
pub(super) async fn site(cx: &Context<'_>, from: v1::ExportPosition) -> Reply {
    let (site, _) = cx.require_site(SiteRole::Owner)?;
    let user = cx.user();
    let forums = forums_of(&cx.read(|state| state.sites().clone()), site);
    part(cx, site, forums, from, |state, key, row| is_exported(state, (site, key), user, row)).await
}

/// Serves `download_conversation`.
pub(super) async fn conversation(cx: &Context<'_>, asked: v1::DownloadConversation) -> Reply {
    let (key, conversation) = conversations::find(cx, &asked.id)?;
    let forums = Vec::from_iter(ForumKey::from_bytes(&conversation.forum_key));
    let is_wanted = |state: &HubState, forum, row: &v1::MessageStored| {
        (asked.with_notes || !is_note(row))
            && home_of(state.sites(), forum, row).is_some_and(|home| home.key == key)
    };
    part(cx, key.scope, forums, asked.from.unwrap_or_default(), is_wanted).await
}

/// Returns the next part of the messages that `is_wanted` picks in these forums of a site.
pub(super) async fn part(
    cx: &Context<'_>,
    site: Scope,
    forums: Vec<ForumKey>,
    from: v1::ExportPosition,
    is_wanted: impl Fn(&HubState, ForumKey, &v1::MessageStored) -> bool,
) -> Reply {
    // A window has a message a moment after the log.
    cx.calls.log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
    let state = cx.read(HubState::holders_only);
    let left: BTreeSet<(ForumId, ForumKey)> = forums
        .into_iter()
        .filter_map(|key| Some((state.forum_by_key(key).filter(|id| id.get() >= from.forum_id)?, key)))
        .collect();
    let client = cx.call.visitor.as_ref().map_or(Ipv4Addr::UNSPECIFIED.into(), |visitor| visitor.from);
    let (mut export, mut bytes, until) = (v1::SiteExport::default(), 0, Instant::now() + PART_WITHIN);
    for (forum, key) in left {
        let name = name_or_id(&state, site, key);
        let Some(grant) = Grant::of_site(&state, site, key) else { continue };
        let after = if forum.get() == from.forum_id { from.after_message_id } else { 0 };
        let mut walk = cx.calls.walk(grant, after).for_client(client, cx.deadline);
        let mut messages = Vec::new();
        let is_full = loop {
            let rows = walk.next().await?.unwrap_or_default();
            bytes += rows.iter().map(|row| row.text.len() + 100).sum::<usize>();
            let mut rows: Vec<_> = rows.into_iter().map(CheckedRow::into_inner).collect();
            cx.read(|state| rows.retain(|row| is_wanted(state, key, row)));
            let people = cx
                .calls
                .people_for(Origin { forum: Some(key), client, deadline: cx.deadline }, &rows)
                .await?;
            cx.read(|state| {
                messages.extend(rows.iter().filter_map(|row| site_message(state, key, row, &people)))
            });
            let is_full = bytes >= PART_BYTES || Instant::now() >= until;
            if is_full || walk.is_over() {
                break is_full;
            }
        };
        export.forums.push(v1::ExportedForum { name, messages });
        if is_full {
            let (forum_id, after_message_id) =
                if walk.is_over() { (forum.get() + 1, 0) } else { (forum.get(), walk.bookmark()?) };
            export.next = Some(v1::ExportPosition { forum_id, after_message_id });
            break;
        }
    }
    Ok(v1::SiteReply { export: Some(export), ..Default::default() })
}

/// What visitors write to one another, or to one moderator, is not the owner's.
fn is_exported(
    state: &HubState,
    (site, forum): (Scope, ForumKey),
    caller: Option<u32>,
    row: &v1::MessageStored,
) -> bool {
    let is_shared = |user| {
        state.sites().conversation(site, user, forum).is_some_and(|one| one.message_ids.contains(&row.id))
    };
    let mut readers = [row.author_id, row.whisper_to_id].into_iter().flatten();
    let is_for_team = row.whisper_to_address.is_empty() || is_note(row) && state.sites().is_desk(site);
    is_for_team || readers.any(|user| Some(user) == caller || is_shared(user))
}
