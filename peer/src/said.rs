//! Words by which others know what this peer has said, in its log or as it ends: the console of the virtual machine shows it to the
//! volunteer. Whatever says one of these has it from here.

pub use loop_peer_store::DISK_FULL;
pub use loop_proto::words::OF_JOIN_CODE;

/// Stands before why it has ended.
pub const ENDED: &str = "loop-peer: ";
/// It has ended because the hubs do not take it.
pub const REFUSED: &str = "does not let this peer join";
/// Another machine has a copy of its folder, or the folder that this is a copy of.
pub const COPIED: &str = "there are two of this peer";
/// It has joined, and the hubs know nothing of that.
pub const UNKNOWN: &str = "the hubs do not know this peer";

/// A hub cannot work with it as it is, for example because it is ahead of that hub's log.
pub(crate) const TURNED_AWAY: &str = "it said no to this peer";

/// It has asked a hub to let it join.
pub const NOT_JOINED: &str = "cannot join";
/// A hub is there, and does not serve it.
pub const NO_STREAM: &str = "no work stream";
/// No hub is there.
pub const NO_CONNECTION: &str = "no connection";
/// Its database is gone, and the rows that it still has open cannot be saved. It begins with one of the [`TROUBLES`].
pub(crate) const NO_DATABASE: &str = "no connection, because the database is gone from the data folder: make that folder writable, and give it room";
/// It has used its monthly traffic.
pub const PAUSED: &str = "paused";
/// What is in its way, if one of these is in what it has said last.
pub const TROUBLES: [&str; 4] = [NOT_JOINED, NO_STREAM, NO_CONNECTION, DISK_FULL];
