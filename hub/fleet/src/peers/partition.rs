//! Sends peers away from a hub that is cut off from others.
//!
//! A hub reaches a peer only through the hub that the peer is connected to. So a forum whose peers stay behind a broken link cannot be
//! served, although a majority of hubs commits.

use std::time::Duration;

use loop_proto::ids::PeerId;

use super::context::PeersContext;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Checks in a row that must find this hub cut off. An election, or a link that comes back by itself, takes less.
const FAILED_CHECKS: u32 = 4;

/// Resolves, with the reason, when `peer` should look for another hub.
pub(super) async fn wait_until_cut_off(cx: &PeersContext, peer: PeerId) -> &'static str {
    let mut failed_checks = 0;
    loop {
        cx.log.next_tick(CHECK_INTERVAL).await;
        let Some(why) = why_cut_off(cx) else {
            failed_checks = 0;
            continue;
        };
        failed_checks += 1;
        // A backup without a majority needs the peers of this hub, and none of the others is better then.
        let (copies_passing, _) = cx.transfer.relays.held();
        if failed_checks >= FAILED_CHECKS && copies_passing == 0 && cx.allowance.redirects(peer) {
            return why;
        }
    }
}

fn why_cut_off(cx: &PeersContext) -> Option<&'static str> {
    if !cx.log.freshness().has_quorum() {
        return Some("this hub does not reach a majority of hubs: try another one");
    }
    // The leader reaches all of these, so there is a hub to go to.
    let group = &cx.mesh.group;
    let misses_link =
        group.topology.unlinked_followers(group.own_id()).into_iter().any(|hub| group.votes(hub));
    misses_link.then_some("this hub does not reach all hubs that work: try another one")
}
