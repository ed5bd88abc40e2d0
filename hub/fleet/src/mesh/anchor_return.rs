//! Waits for this hub's anchor while it connects again.
//!
//! If the process stalls for a second, hub and anchor each take the other for silent, and part. The anchor is back in a moment, so the
//! requests that have queued up in the stall need not fail.

use std::time::Duration;

use loop_proto::ids::PeerId;
use tokio::time::{Instant, timeout_at};

use super::presence::Presence;

/// An anchor that is away for longer has a fault of its own, and nobody waits for it.
const BACK_WITHIN: Duration = Duration::from_secs(3);

impl Presence {
    /// Returns what `look` finds among the connected peers. If that is empty or false, it looks again when the anchor is back.
    pub(crate) async fn look_by<T: Default + PartialEq>(&self, deadline: Instant, look: impl Fn() -> T) -> T {
        let found = look();
        if found == T::default() && self.await_anchor(|_| true, deadline).await { look() } else { found }
    }

    /// Whether a second attempt is worthwhile: the anchor `is_wanted`, has left a moment ago, and is back by the deadline.
    pub(super) async fn await_anchor(&self, is_wanted: impl Fn(PeerId) -> bool, deadline: Instant) -> bool {
        let left = *self.anchor_left.lock();
        let Some((anchor, left_at)) =
            left.filter(|(anchor, at)| at.elapsed() < BACK_WITHIN && is_wanted(*anchor))
        else {
            return false;
        };
        let mut changes = self.follow_all();
        while self.find(anchor).is_none() {
            if timeout_at(deadline.min(left_at + BACK_WITHIN), changes.changed()).await.is_err() {
                return false;
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use loop_hub_gateway::CallError;
    use loop_net::io::Io;
    use loop_proto::v1;
    use tokio::time::sleep;

    use super::{
        super::{
            rows::{Holders, PeerRows},
            test_util::{connect, lone_mesh},
        },
        *,
    };

    #[tokio::test(start_paused = true)]
    async fn a_reader_waits_for_the_own_anchor_for_a_moment_and_for_no_other_peer() {
        let soon = BACK_WITHIN / 2;
        for (is_anchor, away, expected) in [
            (true, soon, Ok(())),
            (true, 2 * BACK_WITHIN, Err(CallError::NoPeer)),
            (false, soon, Err(CallError::NoPeer)),
        ] {
            let mesh = lone_mesh();
            let come = || connect(&mesh, 1, |_| Some(v1::RowsReply::default()));
            let peer = come();
            let connection = mesh.presence.here(peer).unwrap();
            connection.is_anchor.store(is_anchor, Ordering::Relaxed);
            mesh.presence.unregister(&connection);

            let (rows, request) = (PeerRows::new(mesh.clone(), Io::system()), v1::RowsRequest::default());
            let deadline = Instant::now() + 3 * BACK_WITHIN;
            let asked = rows.ask(&request, Holders::Of(vec![peer]), deadline, |_| Ok(()));
            let looked = mesh.presence.look_by(deadline, || mesh.presence.count() > 0);
            let (answer, has_peers, _) = tokio::join!(asked, looked, async {
                sleep(away).await;
                come()
            });
            assert_eq!(has_peers, expected.is_ok(), "{is_anchor} {away:?}");
            assert_eq!(answer.map(drop), expected, "{is_anchor} {away:?}");
        }
    }
}
