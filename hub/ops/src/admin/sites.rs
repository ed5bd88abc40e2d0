//! Sites for operators: their requests, and the table's way into a backup.

use std::{sync::Arc, time::Duration};

use loop_proto::{import_file::ROWS_BYTES_MAX, sites::Scope, v1};
use loop_raft_store::machine::{
    HubState,
    backup_fates::{self, Fate},
    command::SITE_BATCH_MAX,
    level,
    sites::{Destination, Entry, Kind, Value},
};
use tokio::time::Instant;
use tonic::Status;

use super::{changes::fresh, context::AdminContext, open_choice};

/// Less than hubctl waits for one hub.
const SERVED_WITHIN: Duration = Duration::from_secs(10);

pub(super) async fn manage(cx: &AdminContext, request: v1::SiteRequest) -> Result<v1::SiteReply, Status> {
    if let Some(v1::site_request::Action::Scrub(asked)) = request.action {
        return Ok(v1::SiteReply { scrub: Some(scrub(cx, asked).await?), ..Default::default() });
    }
    if let Some(v1::site_request::Action::SetPolicy(policy)) = &request.action {
        open_choice::record_before(cx, policy).await?;
    }
    let served = cx.chat.site(request, Instant::now() + SERVED_WITHIN).await;
    served.map_err(|error| Status::new(error.code(), error.to_string()))
}

pub(super) async fn settings(
    cx: &AdminContext,
    request: v1::UpdateSettingsRequest,
) -> Result<v1::Settings, Status> {
    let served = cx.chat.settings(request, Instant::now() + SERVED_WITHIN).await;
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
    let mut progress = cx.health.scrub_progress(if asked.as_of_ms == 0 { newest_ms } else { asked.as_of_ms });
    progress.stores.extend(cx.health.stores_of_recoveries());
    cx.log.read(|state| {
        progress.deletions += state.uncounted_images().count() as u32;
        progress.uncountable_images = state.uncountable_images() as u32;
    });
    Ok(progress)
}

/// As many entries as fit into one piece of a backup. It needs no leader, because a backup may be made without a majority.
pub(super) fn entries(
    cx: &AdminContext,
    request: v1::ListSiteEntriesRequest,
) -> Result<v1::SiteEntries, Status> {
    // The hubctl of release 1.0.0 does not know these entries.
    let has_inheritances = |state: &HubState| state.sites().usage(Scope::GROUP, Kind::Inheritance).0 > 0;
    if request.level < level::RELEASE_2_0 && cx.log.read(has_inheritances) {
        return Err(Status::failed_precondition(
            "guests here have logged in, and a backup by this hubctl would take their messages from them: use the hubctl of the hubs' version",
        ));
    }

    let after = request.after.and_then(Entry::from_wire).map(|entry| entry.key);
    let mut bytes = 0;
    let has_room = |entry: &&Arc<Entry>| {
        let before = bytes;
        bytes += entry.bytes();
        before == 0 || bytes <= ROWS_BYTES_MAX as u64
    };
    // The group's own keys follow from its secret, and are not in the table. They come first, because the next page begins behind the last entry.
    let keys = cx.chat.link_keys().into_iter().filter(|_| after.is_none()).filter_map(|key| {
        let (id, key) = (*key.first_chunk()?, v1::LinkKey { public_key: key.into(), retired_at_s: 0 });
        Some(Arc::new(Entry::new(Scope::GROUP, id, Value::LinkKey(key))))
    });
    let keys: Vec<_> = keys.collect();
    let entries = cx.log.read(|state| {
        keys.iter()
            .chain(state.sites().after(after))
            .filter(|entry| !matches!(backup_fates::of_entry(&entry.value), Fate::LeftOut(_)))
            .take(SITE_BATCH_MAX)
            .take_while(has_room)
            .map(|entry| entry.to_wire())
            .collect()
    });
    Ok(v1::SiteEntries { entries })
}

pub(super) fn outbox(cx: &AdminContext, state: &HubState) -> v1::OutboxStatus {
    let mut status = v1::OutboxStatus {
        sends_mail: cx.chat.sends_mail(),
        for_mail: state.mail().asked().len() as u64,
        ..Default::default()
    };
    for (queue, length) in state.sites().queues() {
        match queue.to {
            Destination::Webhook(_) | Destination::Test(_) => status.for_webhooks += u64::from(length),
            Destination::Mail(_)
            | Destination::Confirmation(_)
            | Destination::Alert(_)
            | Destination::Subscriber(_) => status.for_mail += u64::from(length),
            _ => {}
        }
    }
    status
}
