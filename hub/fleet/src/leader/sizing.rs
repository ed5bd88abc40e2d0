//! Asks peers how large their forums are, while some peer is short of space. Every hub does so: each reports where the data is, and may
//! lead next.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, rows_request::Kind},
};
use loop_raft_store::machine::{Forum, HubState};
use tokio::{
    task::coop::consume_budget,
    time::{Instant, sleep, timeout},
};

use super::context::LeaderContext;
use crate::placement::space::{Space, Watermark};

const EVERY: Duration = Duration::from_secs(1);
/// A pause of so many times its length follows each round, up to [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(20);
/// Forums that one peer is asked about in a round.
const ASKED_MAX: usize = 256;
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
/// A forum is measured again when it has grown by one part in so many.
const GROWTH: u64 = 16;
/// Or when it has changed, and this time has passed.
const STALE_AFTER: Duration = Duration::from_secs(600);
/// What a message is taken to need where no peer says it.
const MESSAGE_BYTES: u64 = 1000;

#[derive(Clone, Copy)]
struct Measured {
    bytes: u64,
    messages: u64,
    record: u64,
    at: Instant,
    is_guess: bool,
}

impl Measured {
    fn new(forum: &Forum, bytes: Option<u64>) -> Self {
        let messages = forum.occupancy.finished_ever;
        let (is_guess, bytes) = (bytes.is_none(), bytes.unwrap_or_else(|| guessed_size(forum)));
        Self { bytes, messages, record: forum.newest_facts, at: Instant::now(), is_guess }
    }

    fn is_stale(&self, forum: &Forum) -> bool {
        forum.occupancy.finished_ever > self.messages + self.messages / GROWTH
            || (self.is_guess || forum.newest_facts != self.record) && self.at.elapsed() >= STALE_AFTER
    }
}

/// Bytes of a forum that no peer has measured.
pub fn guessed_size(forum: &Forum) -> u64 {
    forum.occupancy.finished_ever.saturating_mul(MESSAGE_BYTES)
}

/// The disks of the connected peers.
pub(super) fn spaces(cx: &LeaderContext, state: &HubState) -> BTreeMap<PeerId, Space> {
    let everyone = cx.mesh.presence.everyone().into_iter();
    everyone.filter_map(|(peer, at)| Some((peer, at.space(state.peer(peer)?.is_anchor())?))).collect()
}

/// Never ends.
pub(super) async fn run(cx: &LeaderContext) {
    let mut measured = BTreeMap::new();
    loop {
        cx.log.next_tick(EVERY).await;
        let spaces = cx.log.read(|state| spaces(cx, state));
        // Where each peer could take the largest database twice, no decision depends on a size.
        let largest = spaces.values().map(|space| space.used - space.files).max().unwrap_or(0);
        if measured.is_empty()
            && spaces.values().all(|space| space.fits(largest.saturating_mul(2), Watermark::Fill))
        {
            continue;
        }
        let state = cx.log.read(HubState::holders_only);
        // A peer measures what is on its disk, and the newest rows take a moment to get there.
        sleep(EVERY / 2).await;
        let began_at = Instant::now();
        measured = measure(cx, state, &measured).await;
        cx.mesh.traffic.set_sizes(measured.iter().map(|(forum, size)| (*forum, size.bytes)).collect());
        sleep((began_at.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
    }
}

async fn measure(
    cx: &LeaderContext,
    state: HubState,
    before: &BTreeMap<ForumId, Measured>,
) -> BTreeMap<ForumId, Measured> {
    let (mut measured, mut due) = (BTreeMap::new(), BTreeMap::<PeerId, Vec<&Forum>>::new());
    for forum in state.forums() {
        consume_budget().await;
        let known = before.get(&forum.id);
        measured.extend(known.map(|known| (forum.id, *known)));
        if known.is_none_or(|known| known.is_stale(forum)) {
            let holders = cx.mesh.presence.find_all(forum.serving()).into_iter();
            let best = holders.max_by_key(|(peer, at)| {
                (at.can(v1::Capability::Eviction), state.is_trusted(*peer), at.cursor())
            });
            if let Some(asked) =
                best.map(|(peer, _)| due.entry(peer).or_default()).filter(|asked| asked.len() < ASKED_MAX)
            {
                asked.push(forum);
            }
        }
    }
    let answers = join_all(due.iter().map(|(peer, forums)| ask(cx, *peer, forums))).await;
    for (forums, sizes) in due.values().zip(answers) {
        for (at, forum) in forums.iter().enumerate() {
            let bytes = sizes.as_ref().and_then(|sizes| sizes.get(at).copied());
            measured.insert(forum.id, Measured::new(forum, bytes));
        }
    }
    measured
}

async fn ask(cx: &LeaderContext, peer: PeerId, forums: &[&Forum]) -> Option<Vec<u64>> {
    let at = cx.mesh.presence.find(peer).filter(|at| at.can(v1::Capability::Eviction))?;
    let forum_ids = forums.iter().map(|forum| forum.id.get()).collect();
    let fence = forums.iter().map(|forum| forum.newest_facts).max()?;
    let request = v1::RowsRequest {
        kind: Some(Kind::Sizes(v1::ForumSizes { forum_ids })),
        fence,
        ..Default::default()
    };
    Some(timeout(ANSWERED_WITHIN, cx.mesh.ask_rows(peer, &at, request)).await.ok()??.forum_bytes)
}
