//! Sites for operators: their requests, and the table's way into a backup and out of it.

use std::time::Duration;

use loop_atomjump::import::Raised;
use loop_proto::{
    ids::ForumKey,
    import_file::ROWS_BYTES_MAX,
    v1::{self, site_entry::Value},
};
use loop_raft_store::machine::{HubState, command::SITE_BATCH_MAX, sites::Entry};
use tokio::time::Instant;
use tonic::Status;

use super::{changes::fresh, context::AdminContext};

/// Less than hubctl waits for one hub.
const SERVED_WITHIN: Duration = Duration::from_secs(10);

pub(super) async fn manage(cx: &AdminContext, request: v1::SiteRequest) -> Result<v1::SiteReply, Status> {
    if let Some(v1::site_request::Action::Scrub(asked)) = request.action {
        return Ok(v1::SiteReply { scrub: Some(scrub(cx, asked).await?), ..Default::default() });
    }
    let served = cx.chat.site(request, Instant::now() + SERVED_WITHIN).await;
    served.map_err(|error| Status::new(error.code(), error.to_string()))
}

async fn scrub(cx: &AdminContext, asked: v1::ScrubRequest) -> Result<v1::ScrubProgress, Status> {
    if asked.begin && cx.log.read(|state| state.scrub().is_some()) {
        let begin = v1::erasure_step::Step::Begin(v1::BeginScrub { urgent: true });
        cx.log
            .propose(begin, SERVED_WITHIN / 2)
            .await
            .map_err(|error| Status::unavailable(error.to_string()))?;
    }
    fresh(cx).await?;
    let newest_ms = cx.log.read(|state| Some(state.scrub()?.as_of_ms));
    let newest_ms = newest_ms
        .ok_or_else(|| Status::failed_precondition("files are scrubbed once all hubs run this version"))?;
    Ok(cx.health.scrub_progress(if asked.as_of_ms == 0 { newest_ms } else { asked.as_of_ms }))
}

/// As many entries as fit into one piece of a backup. It needs no leader, because a backup may be made without a majority.
pub(super) fn entries(cx: &AdminContext, request: v1::ListSiteEntriesRequest) -> v1::SiteEntries {
    let after = request.after.and_then(Entry::from_wire).map(|entry| entry.key);
    let mut bytes = 0;
    let has_room = |entry: &&std::sync::Arc<Entry>| {
        let before = bytes;
        bytes += entry.bytes();
        before == 0 || bytes <= ROWS_BYTES_MAX as u64
    };
    let entries = cx.log.read(|state| {
        state
            .sites()
            .after(after)
            .take(SITE_BATCH_MAX)
            .take_while(has_room)
            .map(|entry| entry.to_wire())
            .collect()
    });
    v1::SiteEntries { entries }
}

/// The commands that restore entries of a backup, with the ids that users and messages have here. What the group has stays as it is.
pub(super) fn restore(
    state: &HubState,
    raised: &Raised,
    entries: Vec<v1::SiteEntry>,
) -> Vec<v1::ChangeSites> {
    let mut changes: Vec<v1::ChangeSites> = Vec::new();
    for entry in entries.into_iter().filter_map(|entry| Entry::from_wire(renumbered(entry, raised)?)) {
        let (sites, scope) = (state.sites(), entry.key.scope);
        let is_open = |id| state.forum_by_key(ForumKey(id)).is_some();
        let has_site =
            sites.site(scope).is_some() || changes.last().is_some_and(|change| change.scope == scope.0[..]);
        let is_wanted = match &entry.value {
            // A new group has a default one.
            Value::Policy(_) => sites.all().len() == 0,
            _ if sites.get(&entry.key).is_some() => false,
            Value::Site(_) | Value::Erasure(_) => true,
            Value::DeletedFile(_) => entry.expires_at_s == 0,
            // A backup leaves out forums with nothing in them.
            Value::Forum(_) => {
                has_site && is_open(entry.key.id) && sites.of_forum(ForumKey(entry.key.id)).is_none()
            }
            Value::Identity(identity) => has_site && sites.of_identity(identity.user_id).is_none(),
            _ => has_site || is_open(scope.0),
        };
        match changes.last_mut().filter(|change| change.scope == scope.0[..]) {
            _ if !is_wanted => {}
            Some(change) => change.store.push(entry.to_wire()),
            None => changes.push(v1::ChangeSites {
                scope: scope.to_bytes(),
                store: vec![entry.to_wire()],
                ..Default::default()
            }),
        }
    }
    changes
}

fn renumbered(mut entry: v1::SiteEntry, raised: &Raised) -> Option<v1::SiteEntry> {
    for user in entry.users_mut().into_iter().filter(|user| **user != 0) {
        *user = raised.user(*user)?;
    }
    // A later message was written while the backup was made, and its id may be another one's here.
    let last = raised.had.message_last;
    let message = |id: u32| if (1..=last).contains(&id) { id.saturating_add(raised.messages) } else { 0 };
    match entry.value.as_mut()? {
        Value::Forum(forum) => forum.pinned_message_id = message(forum.pinned_message_id),
        Value::Held(held) => held.reply_to = message(held.reply_to),
        Value::Report(item) | Value::Private(item) => {
            item.message_id = Some(message(item.message_id)).filter(|id| *id != 0)?
        }
        Value::Erasure(erasure) => erasure.through_record = 0,
        Value::Purge(purge) => {
            purge.before_message_id =
                purge.before_message_id.min(last.saturating_add(1)).saturating_add(raised.messages);
            purge.through_record = 0;
        }
        _ => {}
    }
    Some(entry)
}
