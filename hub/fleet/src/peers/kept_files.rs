//! Tells a peer which published files and shared images it is counted on for. It deletes the others, and reports those that it lacks.
//!
//! Every message is complete for the hashes that it covers, so a list that breaks off never makes a peer delete what is needed.

use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
    time::Duration,
};

use loop_hub_consensus::log::{AgreedLog, PROPOSE_WITHIN};
use loop_proto::{
    content::ContentHash,
    ids::PeerId,
    v1::{self, hub_to_peer::Kind},
};
use loop_raft_store::machine::HubState;
use tokio::{
    task::yield_now,
    time::{Instant, sleep},
};

use super::context::PeersContext;
use crate::mesh::connection::PeerConnection;

/// How often the list is sent.
const TOLD_EVERY: Duration = Duration::from_secs(3600);
/// A list that could not be sent is tried again so soon, because a peer that has just started needs it to notice a loss.
const RETRY_AFTER: Duration = Duration::from_secs(20);
/// While neither the list nor the peer's files change, only two of so many are sent: with 10,000 files, they would take more traffic
/// than the heartbeats. It takes two, because the first may have come while the peer still spared a file.
const UNCHANGED_CYCLE: u32 = 7 * 24;
/// A peer spares what has come within the last hour, so a list must not be nearly that old when it arrives.
const STALE_AFTER: Duration = Duration::from_secs(1800);
/// Hashes of one page, about 140 KB.
const PAGE: usize = 4096;
/// Leaves the line to messages between two pages.
const PAGE_PAUSE: Duration = Duration::from_millis(100);

/// Runs until the connection ends.
pub(super) async fn tell(cx: PeersContext, connection: Arc<PeerConnection>) {
    let mut gone = connection.gone.subscribe();
    let mut has_told = false;
    let (mut last_seen, mut unchanged) = (None, 0);
    loop {
        let mut pause = TOLD_EVERY;
        // A group without files has nothing to tell, unless it had some.
        let has_files = |state: &HubState| !state.manifest().is_empty() || !state.uploads().is_empty();
        if has_told || cx.log.read(has_files) {
            let seen = Some(summary(&cx, &connection).await);
            unchanged = if last_seen == seen { (unchanged + 1) % UNCHANGED_CYCLE } else { 0 };
            let is_known = unchanged >= 2 || tell_once(&cx, &connection).await;
            last_seen = seen.filter(|_| is_known);
            has_told |= is_known;
            if !is_known {
                pause = RETRY_AFTER;
            }
        }
        tokio::select! {
            biased;
            _ = gone.wait_for(|gone| *gone) => return,
            () = sleep(pause) => {}
        }
    }
}

/// Changes when the list does, or what the peer has on its disk.
async fn summary(cx: &PeersContext, connection: &PeerConnection) -> u64 {
    let mut hasher = DefaultHasher::new();
    kept_in(&cx.log, connection.peer).await.iter().for_each(|file| file.0.hash(&mut hasher));
    connection.status().map(|status| status.disk_bytes).hash(&mut hasher);
    hasher.finish()
}

/// Whether all was told. A hub that may not know of everything says nothing.
pub(super) async fn tell_once(cx: &PeersContext, connection: &PeerConnection) -> bool {
    let begun = Instant::now();
    if cx.log.fresh(begun + PROPOSE_WITHIN).await.is_err() {
        return false;
    }
    let kept = kept_in(&cx.log, connection.peer).await;
    for (at, message) in messages(&kept).enumerate() {
        if at > 0 {
            sleep(PAGE_PAUSE).await;
        }
        if begun.elapsed() > STALE_AFTER || connection.send(message).await.is_err() {
            return false;
        }
    }
    true
}

/// Ascending. There may be millions, so they are collected without the state's lock, and with pauses.
pub(crate) async fn kept_in(log: &AgreedLog, peer: PeerId) -> Vec<ContentHash> {
    let (published, images) = log.read(|state| (state.manifest().clone(), state.uploads().clone()));
    let mut kept = BTreeSet::new();
    for (count, file) in (1_usize..).zip(published.held_by(peer).chain(images.held_by(peer))) {
        kept.insert(file.hash);
        if count.is_multiple_of(PAGE) {
            yield_now().await;
        }
    }
    kept.into_iter().collect()
}

/// Returns the pages of the list. An empty list has one page too.
fn messages(kept: &[ContentHash]) -> impl Iterator<Item = Kind> {
    let wire = |hashes: &[ContentHash]| hashes.iter().map(|hash| hash.to_bytes()).collect();
    let edge =
        move |at: usize| kept.get(at).filter(|_| at > 0).map(|hash| hash.to_bytes()).unwrap_or_default();
    let page = move |from: usize| {
        let sha256 = wire(&kept[from..kept.len().min(from + PAGE)]);
        Kind::ContentKeptPage(v1::ContentKeptPage { sha256, first: edge(from), end: edge(from + PAGE) })
    };
    (0..kept.len().max(1)).step_by(PAGE).map(page)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashes(count: usize) -> Vec<ContentHash> {
        let hash = |number: usize| ContentHash(std::array::from_fn(|at| number.to_be_bytes()[at % 8]));
        (1..=count).map(hash).collect()
    }

    #[test]
    fn pages_cover_all_hashes_without_a_gap() {
        for count in [0, 1, PAGE, PAGE + 1, 60_000] {
            let kept = hashes(count);
            let page = |message| match message {
                Kind::ContentKeptPage(page) => page,
                other => panic!("{other:?}"),
            };
            let pages: Vec<_> = messages(&kept).map(page).collect();
            assert!(pages[0].first.is_empty() && pages[pages.len() - 1].end.is_empty());
            assert!(
                pages.windows(2).all(|two| two[0].end == two[1].first && two[1].first == two[1].sha256[0])
            );
            assert!(
                pages
                    .iter()
                    .flat_map(|page| &page.sha256)
                    .map(|hash| &hash[..])
                    .eq(kept.iter().map(|hash| &hash.0[..]))
            );
        }
    }
}
