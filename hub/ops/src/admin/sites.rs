//! Sites for operators: their requests, and the table's way into a backup.

use std::time::Duration;

use loop_proto::{import_file::ROWS_BYTES_MAX, v1};
use loop_raft_store::machine::{
    command::SITE_BATCH_MAX,
    sites::{Entry, Kind},
};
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
            // It is of this group alone, and an earlier hubctl could not name it as the end of a page.
            .filter(|entry| entry.key.kind != Kind::Backups)
            .take(SITE_BATCH_MAX)
            .take_while(has_room)
            .map(|entry| entry.to_wire())
            .collect()
    });
    v1::SiteEntries { entries }
}
