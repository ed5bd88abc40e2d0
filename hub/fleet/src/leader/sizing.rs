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
use crate::{
    mesh::presence::PeerLocation,
    placement::space::{Space, Watermark},
};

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
    /// Neither a trusted peer nor several others have said it.
    is_doubtful: bool,
}

impl Measured {
    fn is_stale(&self, forum: &Forum) -> bool {
        forum.occupancy.finished_ever > self.messages + self.messages / GROWTH
            || (self.is_doubtful || forum.newest_facts != self.record) && self.at.elapsed() >= STALE_AFTER
    }
}

/// What a walk over all forums has depended on. Another one finds nothing new while this stays the same.
#[derive(PartialEq, Eq)]
struct Inputs {
    newest: u64,
    peers: Vec<PeerId>,
}

/// The median of the peers' answers, so that one liar decides nothing. What was `assumed` before breaks a tie.
fn agreed_size(mut answers: Vec<u64>, assumed: u64) -> u64 {
    if answers.len().is_multiple_of(2) {
        answers.push(assumed);
    }
    answers.sort_unstable();
    answers[answers.len() / 2]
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

/// The same without the room that the plan keeps free for forums.
pub(super) fn reserved_spaces(cx: &LeaderContext, state: &HubState) -> BTreeMap<PeerId, Space> {
    let mut spaces = spaces(cx, state);
    for (peer, reservation) in cx.plan.reservations.lock().iter() {
        spaces.entry(*peer).and_modify(|space| *space = space.reserving(*reservation));
    }
    spaces
}

/// Never ends.
pub(super) async fn run(cx: &LeaderContext) {
    let mut measured = BTreeMap::new();
    let mut walked: Option<(Inputs, Instant)> = None;
    loop {
        cx.log.next_tick(EVERY).await;
        let (spaces, newest) = cx.log.read(|state| (spaces(cx, state), state.newest()));
        // Where each peer could take the largest database twice, no decision depends on a size.
        let largest = spaces.values().map(|space| space.used - space.files).max().unwrap_or(0);
        if spaces.values().all(|space| space.fits(largest.saturating_mul(2), Watermark::Fill)) {
            if !measured.is_empty() {
                (measured, walked) = (BTreeMap::new(), None);
                cx.mesh.traffic.set_sizes(BTreeMap::new());
            }
            continue;
        }
        let inputs = Inputs { newest, peers: spaces.into_keys().collect() };
        if walked.as_ref().is_some_and(|(before, at)| *before == inputs && at.elapsed() < STALE_AFTER) {
            continue;
        }

        let state = cx.log.read(HubState::holders_only);
        // A peer measures what is on its disk, and the newest rows take a moment to get there.
        sleep(EVERY / 2).await;
        let began_at = Instant::now();
        let is_complete;
        (measured, is_complete) = measure(cx, state, &measured).await;
        walked = is_complete.then_some((inputs, began_at));
        cx.mesh.traffic.set_sizes(measured.iter().map(|(forum, size)| (*forum, size.bytes)).collect());
        sleep((began_at.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
    }
}

/// Also returns whether all forums that were due have had their turn.
async fn measure(
    cx: &LeaderContext,
    state: HubState,
    before: &BTreeMap<ForumId, Measured>,
) -> (BTreeMap<ForumId, Measured>, bool) {
    let (mut measured, mut due) = (BTreeMap::new(), BTreeMap::<PeerId, Vec<&Forum>>::new());
    let mut is_complete = true;
    for forum in state.forums() {
        consume_budget().await;
        let known = before.get(&forum.id);
        measured.extend(known.map(|known| (forum.id, *known)));
        if known.is_some_and(|known| !known.is_stale(forum)) {
            continue;
        }
        let peers = whom_to_ask(&state, cx.mesh.presence.find_all(forum.serving()));
        if peers.iter().any(|peer| due.get(peer).is_some_and(|asked| asked.len() >= ASKED_MAX)) {
            is_complete = false;
            continue;
        }
        for peer in peers {
            due.entry(peer).or_default().push(forum);
        }
    }

    let replies = join_all(due.iter().map(|(peer, forums)| ask(cx, *peer, forums))).await;
    let mut answered = BTreeMap::<ForumId, (&Forum, bool, Vec<u64>)>::new();
    for ((peer, forums), sizes) in due.iter().zip(replies) {
        for (at, forum) in forums.iter().copied().enumerate() {
            let (.., answers) =
                answered.entry(forum.id).or_insert((forum, state.is_trusted(*peer), Vec::new()));
            answers.extend(sizes.as_ref().and_then(|sizes| sizes.get(at)));
        }
    }
    for (forum, is_trusted, answers) in answered.into_values() {
        let is_doubtful = answers.len() < if is_trusted { 1 } else { 2 };
        let known = before.get(&forum.id).filter(|known| !known.is_doubtful);
        let bytes = agreed_size(answers, known.map_or_else(|| guessed_size(forum), |known| known.bytes));
        let (messages, record) = (forum.occupancy.finished_ever, forum.newest_facts);
        measured.insert(forum.id, Measured { bytes, messages, record, at: Instant::now(), is_doubtful });
    }
    (measured, is_complete)
}

/// One trusted holder, or else all.
fn whom_to_ask(state: &HubState, holders: Vec<(PeerId, PeerLocation)>) -> Vec<PeerId> {
    let trusted = holders.iter().find(|(peer, _)| state.is_trusted(*peer));
    match trusted {
        Some((peer, _)) => vec![*peer],
        None => holders.into_iter().map(|(peer, _)| peer).collect(),
    }
}

async fn ask(cx: &LeaderContext, peer: PeerId, forums: &[&Forum]) -> Option<Vec<u64>> {
    let at = cx.mesh.presence.find(peer)?;
    let forum_ids = forums.iter().map(|forum| forum.id.get()).collect();
    let fence = forums.iter().map(|forum| forum.newest_facts).max()?;
    let request = v1::RowsRequest {
        kind: Some(Kind::Sizes(v1::ForumSizes { forum_ids })),
        fence,
        ..Default::default()
    };
    Some(timeout(ANSWERED_WITHIN, cx.mesh.ask_rows(peer, &at, request)).await.ok()??.forum_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_liar_does_not_decide_a_size() {
        for (answers, agreed) in [
            (&[][..], 70),
            (&[100], 100),
            (&[100, 0, 110], 100),
            (&[100, u64::MAX, 110], 110),
            (&[0, 100], 70),
            (&[u64::MAX, 100], 100),
        ] {
            assert_eq!(agreed_size(answers.to_vec(), 70), agreed, "{answers:?}");
        }
    }
}
