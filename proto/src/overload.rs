//! The one place in which a hub counts what it refuses or drops for lack of resources.
//!
//! Only something that all clients share counts as a resource. A client that has reached its own rate limit or its own share, or that reads
//! too slowly, is no problem of the server. Counting takes no lock and no clock: the hub's health check notices when a total grows.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

/// Declares each resource once, with its label in the metrics.
macro_rules! resources {
    ($($(#[$doc:meta])* $name:ident = $label:literal,)*) => {
        /// Something that a hub can run out of.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Resource {
            $($(#[$doc])* $name,)*
        }

        impl Resource {
            /// All resources.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns its label in the metrics.
            pub const fn label(self) -> &'static str {
                match self {
                    $(Self::$name => $label,)*
                }
            }
        }
    };
}

resources! {
    /// Connections and event streams of browsers and programs.
    Connections = "connections",
    /// Connections of peers.
    PeerConnections = "peer_connections",
    /// Connections of operators and other hubs.
    InternalConnections = "internal_connections",
    /// The operating system's files and buffers, without which no connection is accepted.
    Sockets = "sockets",
    /// Requests that are being answered.
    Requests = "requests",
    /// Memory for the bodies of requests, and for responses that clients have not read yet.
    Buffers = "buffers",
    /// The memory budget of the whole process.
    Memory = "memory",
    /// Writes that wait for the log or for a peer.
    Writes = "writes",
    /// Passwords that wait to be checked.
    Logins = "logins",
    /// Uploaded images that are being scaled and stored.
    Uploads = "uploads",
    /// Files that are being fetched from peers.
    Files = "files",
    /// Searches and downloads that read a forum's history from peers.
    History = "history",
    /// Sessions of Socket.IO clients.
    RealtimeSessions = "realtime_sessions",
    /// Socket.IO messages on their way.
    RealtimeMessages = "realtime_messages",
    /// Connections of academics' devices.
    DeviceConnections = "device_connections",
    /// Entries in the directory of papers.
    DevicePapers = "device_papers",
    /// Memory for what the hub relays between devices.
    DeviceRelay = "device_relay",
    /// Mails that wait to be sent.
    Mail = "mail",
}

/// The refusals of one hub since it started. Clones count together. It is no static, because a simulation runs many hubs in one process.
#[derive(Clone, Debug, Default)]
pub struct Refusals(Arc<[RefusalCounter; Resource::ALL.len()]>);

impl Refusals {
    /// Counts one refusal.
    pub fn count(&self, resource: Resource) {
        self.add(resource, 1);
    }

    /// Counts several refusals.
    pub fn add(&self, resource: Resource, refused: u64) {
        self.0[resource as usize].0.fetch_add(refused, Ordering::Relaxed);
    }

    /// Returns how often this resource has been lacking.
    pub fn total(&self, resource: Resource) -> u64 {
        self.0[resource as usize].0.load(Ordering::Relaxed)
    }

    /// Returns the counter of one resource, for a queue or pool that does not know what it is used for.
    pub fn of(&self, resource: Resource) -> RefusalCounter {
        self.0[resource as usize].clone()
    }
}

/// Counts the refusals for one resource. Nobody reads the default one.
#[derive(Clone, Debug, Default)]
pub struct RefusalCounter(Arc<AtomicU64>);

impl RefusalCounter {
    /// Counts one refusal.
    pub fn count(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}
