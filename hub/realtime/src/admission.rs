//! What the hub decides about clients: whether they are served, and how much they may send. The gateway does not know why.

use std::net::IpAddr;

/// The operator's rules for clients. Servers of the mesh are exempt.
pub trait Admission: Send + Sync {
    /// Whether clients are served now. If not, those that are connected are disconnected.
    fn is_open(&self) -> bool;

    /// Counts a message from this address, and returns whether it is within the rate limit.
    fn takes_message(&self, from: IpAddr) -> bool;
}
