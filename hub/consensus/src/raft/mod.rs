//! Raft among the hubs, over gRPC. Owns its configuration and its wire; what is agreed on is the machine's.

mod client;
mod node;
mod own_files;
mod role;
mod scrub;
mod service;
mod snapshots;
mod stall;
mod succession;
mod timers;
mod timing;
mod trial_writes;
mod voter_logs;

pub use loop_raft_store::raft_node::HubRaftNode;
pub use node::{Storage, open_log_dir, start};
pub use own_files::{OWN_FILES, RaftFiles};
pub use role::watch_role;
pub use scrub::Scrubber;
pub use service::RaftGrpc;
pub use succession::{Elections, is_majority, succeed};
pub(crate) use timers::may_send_heartbeats;
pub use timers::{elect_on_timeout, send_heartbeats};
pub use timing::RaftTiming;
pub use trial_writes::try_writes;
pub use voter_logs::VoterLogs;
