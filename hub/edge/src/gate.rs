//! Holds requests back until the hub may serve them.
//!
//! The *gate* is closed while the cluster's feature level is too low, and then opens for good. So no code behind it asks for an older
//! level. Probes, status and what hubs need to form a cluster pass a closed gate. So does Socket.IO, whose open mode also works on hubs
//! that never form a cluster.

use std::{sync::Arc, time::Duration};

use tokio::{sync::SetOnce, time::timeout};
use tokio_util::sync::CancellationToken;

use super::route;

/// A request waits this long. That is enough for a new cluster to elect its first leader.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// Requests whose paths begin like this never wait.
const ALWAYS_SERVED: [&str; 12] = [
    "/healthz",
    "/readyz",
    "/metrics",
    "/grpc.health.",
    "/grpc.reflection.",
    "/loop.p2p.v1.RaftService/",
    "/loop.p2p.v1.HubService/",
    "/loop.p2p.v1.AdminService/Status",
    "/loop.p2p.v1.AdminService/Overview",
    "/loop.p2p.v1.AdminService/Diagnose",
    "/loop.p2p.v1.AdminService/AddHub",
    "/loop.p2p.v1.AdminService/RemoveHub",
];

/// The dashboard shows the status with these.
const DASHBOARD_STATUS: [&str; 4] =
    ["/api/summary", "/api/live", "/api/history", "/loop.p2p.v1.AdminService/MakeLoginLink"];

/// The gate of one hub. All clones open together, and the default one is open.
#[derive(Clone, Debug)]
pub struct Gate(Arc<SetOnce<()>>);

impl Default for Gate {
    fn default() -> Self {
        Self(Arc::new(SetOnce::new_with(Some(()))))
    }
}

impl Gate {
    /// Returns a gate that is closed.
    pub fn closed() -> Self {
        Self(Arc::new(SetOnce::new()))
    }

    /// Lets all requests through from now on.
    pub fn open(&self) {
        // An error means that it is open already.
        let _ = self.0.set(());
    }

    /// Returns whether requests pass without waiting.
    pub fn is_open(&self) -> bool {
        self.0.initialized()
    }

    /// Returns once the gate is open.
    pub async fn opened(&self) {
        self.0.wait().await;
    }

    /// Returns whether the gate opens in time for a request, and before the hub goes down.
    pub(crate) async fn opens_soon(&self, down: &CancellationToken) -> bool {
        matches!(timeout(WAIT_MAX, down.run_until_cancelled(self.opened())).await, Ok(Some(())))
    }
}

/// Returns whether a request for this path waits at a closed gate.
pub fn waits(path: &str) -> bool {
    !route::is_realtime(path) && !ALWAYS_SERVED.iter().any(|start| path.starts_with(start))
}

/// Returns the same for the operators' port, where the dashboard's page, its login and its status do not wait either.
pub fn operator_waits(path: &str) -> bool {
    let is_call = path.starts_with("/loop.") || path.starts_with("/api/");
    is_call && waits(path) && !DASHBOARD_STATUS.contains(&path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_probes_status_membership_and_socket_io_pass_a_closed_gate() {
        for (path, expected) in [
            ("/readyz", [false, false]),
            ("/loop.p2p.v1.RaftService/Vote", [false, false]),
            ("/loop.p2p.v1.AdminService/Status", [false, false]),
            ("/loop.p2p.v1.AdminService/Import", [true, true]),
            ("/loop.p2p.v1.PeerService/Work", [true, true]),
            ("/socket.io/", [false, false]),
            ("/search-chat.php", [true, false]),
            ("/api/summary", [true, false]),
            ("/api/hosting", [true, true]),
        ] {
            assert_eq!([waits(path), operator_waits(path)], expected, "{path}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_for_a_while_and_passes_when_the_gate_opens() {
        let gate = Gate::closed();
        let down = CancellationToken::new();
        assert!(!gate.opens_soon(&down).await);

        let (passes, ()) = tokio::join!(gate.opens_soon(&down), async { gate.open() });
        assert!(passes && gate.is_open());
    }
}
