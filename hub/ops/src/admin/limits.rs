//! Whom this hub holds back at the moment: clients, and peers with what waits for them. Of a session only how its key begins is told, which
//! opens nothing.

use std::{cmp::Reverse, net::IpAddr};

use loop_hub_fleet::{
    mesh::{connection::Backlog, presence::Presence},
    peers::Allowance,
};
use loop_hub_gateway::chat_admin::{HeldBack, Who};
use loop_net::{buckets::Held, callers::NETWORK_BITS};
use loop_proto::{
    ids::ForumId,
    time::millis,
    v1::{self, held_back_info},
};
use loop_raft_store::machine::HubState;

use super::{context::AdminContext, page::page};

/// So many characters of a session's key tell it from others.
const KEY_SHOWN: usize = 8;

pub(super) fn list(cx: &AdminContext, request: &v1::ListHeldBackRequest) -> v1::ListHeldBackReply {
    let (limit, mut all) = (page(request.limit, 100), cx.chat.held_back());
    let mut peers = peers(&cx.mesh.presence, &cx.allowance, cx.log.read(HubState::newest));
    let more = all.len().max(peers.len()) > limit;
    all.truncate(limit);
    peers.truncate(limit);
    let held = cx.log.read(|state| all.into_iter().map(|one| info(state, one)).collect());
    v1::ListHeldBackReply { hub_id: cx.config.hub_id.get(), held, more, peers }
}

/// Peers whose streams are full, and those that were refused something lately; `newest`: the log's newest record.
fn peers(presence: &Presence, allowance: &Allowance, newest: u64) -> Vec<v1::HeldPeerInfo> {
    let mut refused = allowance.refused();
    let mut held = Vec::new();
    for connection in presence.all_here() {
        let refused = refused.remove(&connection.peer).unwrap_or(0);
        let Backlog { bytes, sent, requests, is_full } = connection.backlog();
        if is_full || refused > 0 {
            let (peer_id, records) = (connection.peer.get(), newest.saturating_sub(sent));
            held.push(v1::HeldPeerInfo { peer_id, bytes, records, requests: requests.into(), refused });
        }
    }
    // For those that are not connected here nothing waits.
    let others = refused.into_iter();
    held.extend(others.map(|(peer, refused)| v1::HeldPeerInfo {
        peer_id: peer.get(),
        refused,
        ..Default::default()
    }));
    held.sort_by_key(|peer| Reverse((peer.bytes, peer.refused)));
    held
}

fn info(state: &HubState, one: HeldBack) -> v1::HeldBackInfo {
    let HeldBack { held: Held { who, refused, lasting }, limit, per_minute } = one;
    let who = match who {
        Who::Session(key) => held_back_info::Who::Session(key.chars().take(KEY_SHOWN).collect()),
        Who::Address(network @ IpAddr::V6(_)) => {
            held_back_info::Who::Address(format!("{network}/{NETWORK_BITS}"))
        }
        Who::Address(address) => held_back_info::Who::Address(address.to_string()),
        Who::Forum(key) => held_back_info::Who::ForumId(state.forum_by_key(key).map_or(0, ForumId::get)),
    };
    v1::HeldBackInfo { who: Some(who), limit: limit.to_owned(), per_minute, refused, for_ms: millis(lasting) }
}

#[cfg(test)]
mod tests {
    use loop_net::queue::Queue;
    use loop_proto::{ids::PeerId, v1::hub_to_peer::Kind};

    use super::*;
    use loop_hub_fleet::mesh::connection::PeerConnection;

    #[tokio::test(start_paused = true)]
    async fn peers_are_held_back_that_take_too_little_or_come_too_often_and_what_waits_is_told() {
        let (presence, allowance) = (Presence::default(), Allowance::default());
        let [slow, quick, eve] = [1, 2, 3].map(|id| PeerId::new(id).unwrap());
        let mut streams = Vec::new();
        for (peer, bytes) in [(slow, 9000), (quick, 1000)] {
            let (tx, stream) = Queue::new(8, 4);
            let connection =
                PeerConnection::new(peer, presence.next_serial(), &v1::Hello::default(), 40, None, tx);
            presence.register(connection.clone());
            connection.sends(50);
            let records = v1::RecordBatch { records: vec![vec![0; bytes].into()], through: 50 };
            connection.send(Kind::Records(records)).await.unwrap();
            streams.push(stream);
        }
        assert_eq!((0..121).filter(|_| allowance.connects(eve).is_err()).count(), 1);
        let held = |peer_id| v1::HeldPeerInfo { peer_id, ..Default::default() };
        assert_eq!(
            peers(&presence, &allowance, 60),
            [
                v1::HeldPeerInfo { bytes: 4096, records: 10, ..held(1) },
                v1::HeldPeerInfo { refused: 1, ..held(3) }
            ]
        );
    }
}
