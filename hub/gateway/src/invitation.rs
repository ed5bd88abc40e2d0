//! What the invitation page shows to whoever has a join code.

use loop_proto::{peer_downloads::PeerDownload, v1::JoinCodeState};

/// The code in the link to an invitation page.
pub enum InvitationCode {
    /// This is the hash of a peer's join code.
    Peer([u8; 32]),
    /// This code invites to the circle of devices.
    Device(String),
}

/// A join code as its holder may see it.
#[derive(Debug, Default)]
pub struct Invitation {
    /// Whether it still admits a machine; unspecified if the hubs do not know it.
    pub state: JoinCodeState,
    /// Whose machines it admits.
    pub owner: String,
    /// When it expires, in Unix milliseconds.
    pub expires_at_ms: u64,
    /// Whether its machines get nothing but the encrypted archive.
    pub is_archive_only: bool,
    /// The notice of what volunteers can read. It is empty in an invitation for a device.
    pub volunteers_read: String,
    /// Where peers dial the hubs, with commas between the addresses.
    pub hubs: String,
    /// The programs that this hub offers. Of two of a kind, the first counts.
    pub downloads: Vec<PeerDownload>,
}
