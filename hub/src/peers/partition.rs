//! Sends peers away from a hub that is cut off from others.
//!
//! A hub reaches a peer only through the hub that the peer is connected to. So a forum whose peers stay behind a broken link cannot be
//! served, although a majority of hubs commits.

use std::{ops::Range, time::Duration};

use tokio::time::sleep;

use super::context::PeersContext;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// When peers are sent away, counted from the loss of the majority. Before, an election may end the trouble. A peer that is still here
/// afterwards has found no better hub, and a backup without a majority needs it.
const WITHOUT_MAJORITY: Range<Duration> = Duration::from_secs(2)..Duration::from_secs(10);

/// Checks in a row that must miss a link to a replicating hub. A link that comes back by itself does so sooner.
const CHECKS_WITHOUT_LINK: u32 = 4;

/// Resolves, with the reason, when a peer should look for another hub.
pub(super) async fn wait_until_cut_off(cx: &PeersContext) -> &'static str {
    let (freshness, group) = (cx.log.freshness(), &cx.mesh.group);
    let mut checks_without_link = 0;
    loop {
        sleep(CHECK_INTERVAL).await;
        let lost_for = freshness.led_ago().and_then(|ago| ago.checked_sub(freshness.patience()));
        if lost_for.is_some_and(|lost_for| WITHOUT_MAJORITY.contains(&lost_for)) {
            return "this hub does not reach a majority of hubs: try another one";
        }
        // The leader reaches all of these, so there is a hub to go to.
        let misses_link =
            group.topology.unlinked_followers(group.own_id()).into_iter().any(|hub| group.votes(hub));
        checks_without_link = if misses_link { checks_without_link + 1 } else { 0 };
        if checks_without_link == CHECKS_WITHOUT_LINK {
            return "this hub does not reach all hubs that work: try another one";
        }
    }
}
