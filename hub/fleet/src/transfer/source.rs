//! Who may have a copy, and from whom.

use std::cmp::Reverse;

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::ids::{ForumId, HubTime, PeerId};
use loop_raft_store::machine::{HubState, Replica};
use tokio::time::Instant;
use tonic::Status;

use super::{check::Wanted, parts::Transfer};
use crate::mesh::presence::PeerLocation;

/// Peers asked in turn for one copy.
const SOURCES_MAX: usize = 3;
/// For how long a newcomer finds the same peer first, milliseconds: as long as a peer keeps the copy that it made, so that who was interrupted
/// goes on with it.
const TURN_MS: u64 = 600_000;

/// A peer, and where it is connected.
pub(super) type Source = (PeerId, PeerLocation);

/// Peers that can give `caller` what it wants, the best first.
pub(super) async fn choose(
    transfer: &Transfer,
    caller: PeerId,
    wanted: &Wanted,
) -> Result<Vec<Source>, Status> {
    let mut sources = match ForumId::new(wanted.forum_id) {
        None => directory(transfer, caller),
        Some(forum) => of_forum(transfer, caller, forum, wanted.invitation_id).await?,
    };
    sources.truncate(SOURCES_MAX);
    Ok(sources)
}

/// Any peer that gets records, and has everything up to the trim point, has all users.
pub(super) fn with_users(transfer: &Transfer) -> Vec<Source> {
    let mut sources = transfer.mesh.presence.everyone();
    transfer.log.read(|state| {
        sources.retain(|(peer, at)| at.cursor() >= state.trimmed_through() && !state.is_archive_only(*peer));
    });
    sources
}

fn directory(transfer: &Transfer, caller: PeerId) -> Vec<Source> {
    let mut sources = with_users(transfer);
    sources.retain(|(peer, _)| *peer != caller);
    begin_elsewhere(&mut sources, caller, transfer.log.now());
    sources
}

/// Every newcomer begins with another peer, and after a while with the next one: whoever gives garbage, or a little at a time, keeps few
/// out, and none for long.
fn begin_elsewhere<T>(sources: &mut [T], caller: PeerId, now: HubTime) {
    if !sources.is_empty() {
        let turn = u64::from(caller.get()) + now.0 / TURN_MS;
        sources.rotate_left((turn % sources.len() as u64) as usize);
    }
}

/// Peers that can give an operator a forum's copy, and the record that it must contain; `None`: there is no such forum. A copy that was
/// never compared with another one comes last: it may be anything. Of the others, trusted peers are first, and then who has least to do.
pub(super) fn to_keep(transfer: &Transfer, forum: ForumId) -> Option<(u64, Vec<Source>)> {
    let (through, serving, compared) = transfer.log.read(|state| {
        let forum = state.forum(forum)?;
        let is_compared = |peer: &PeerId| forum.replica(*peer).is_some_and(Replica::is_confirmed);
        let serving: Vec<PeerId> = forum.serving().collect();
        let compared: Vec<PeerId> = serving.iter().copied().filter(is_compared).collect();
        Some((forum.newest_facts, serving, compared))
    })?;
    let mut sources = transfer.mesh.presence.find_all(serving);
    // A backup that has got a bad copy asks again, and must then get another peer's.
    let cases = transfer.mesh.evidence.cases();
    let suspected_at = |peer: PeerId| {
        cases.iter().find(|seen| (seen.case.peer, seen.case.forum) == (peer, forum.get())).map(|seen| seen.at)
    };
    let is_trusted = |peer| transfer.log.read(|state| state.is_trusted(peer));
    sources.sort_by_cached_key(|(peer, at)| {
        (suspected_at(*peer), !compared.contains(peer), !is_trusted(*peer), at.load(), *peer)
    });
    Some((through, sources))
}

async fn of_forum(
    transfer: &Transfer,
    caller: PeerId,
    forum: ForumId,
    invitation_id: u64,
) -> Result<Vec<Source>, Status> {
    // The peer may have been invited through another hub that is ahead of this one.
    let found = transfer
        .log
        .find(Instant::now() + PROPOSE_WITHIN, |state| givers(state, caller, forum, invitation_id))
        .await
        .map_err(|stale| Status::unavailable(stale.to_string()))?;
    let (first, serving) = found.ok_or_else(|| {
        Status::failed_precondition("no invitation of this id is open for this peer and forum")
    })?;
    let mut sources = transfer.mesh.presence.find_all(serving);
    sources.sort_by_key(|(peer, at)| (*peer != first, Reverse(at.cursor()), *peer));
    Ok(sources)
}

/// The invitation's source and everybody who serves the forum; `None` without that invitation.
fn givers(
    state: &HubState,
    caller: PeerId,
    forum: ForumId,
    invitation_id: u64,
) -> Option<(PeerId, Vec<PeerId>)> {
    let forum = state.forum(forum)?;
    let joining = forum.replica(caller).and_then(Replica::joining)?;
    (joining.invitation.get() == invitation_id).then(|| (joining.source, forum.serving().collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_gives_nothing_of_use_is_asked_first_by_some_newcomers_only_and_not_for_long() {
        let first = |caller, now_ms| {
            let mut sources = ["liar", "ann", "bob"];
            begin_elsewhere(&mut sources, PeerId::new(caller).unwrap(), HubTime(now_ms));
            sources[0]
        };
        let of_newcomers: Vec<&str> = (10..16).map(|caller| first(caller, 0)).collect();
        assert_eq!(of_newcomers.iter().filter(|source| **source == "liar").count(), 2);
        let over_time: Vec<&str> = (0..3).map(|turn| first(10, turn * TURN_MS)).collect();
        assert_eq!(over_time.iter().filter(|source| **source == "liar").count(), 1);
        assert_eq!(first(10, 0), first(10, TURN_MS - 1), "it goes on with the copy that it began");
        begin_elsewhere::<u8>(&mut [], PeerId::new(10).unwrap(), HubTime(0));
    }
}
