//! The load driver's parts: due times, clients, workloads, what comes out of them.
//!
//! It measures from outside, through the doors that browsers, peers and hubs use. Never judges a figure, and never knows how the parts
//! inside are made, but for the state that `snapshot` has a hub begin with.

pub mod against;
mod at_once;
mod clients;
pub mod cpu;
pub mod crowd;
mod door;
pub mod drafts;
pub mod erasure;
mod etcd;
#[path = "../../../peer/src/backend/php/fastcgi.rs"]
mod fastcgi;
pub mod feed;
mod figures;
pub mod gap;
mod grpc;
pub mod hot;
mod http;
mod http_read;
mod http_write;
mod link;
#[path = "../../../hub/tests/mariadb/mod.rs"]
pub(crate) mod mariadb;
pub mod meet;
pub mod migrate;
mod nats;
mod node;
pub mod observers;
pub mod overload;
mod peer;
pub mod php;
pub mod projection;
mod proposals;
pub mod reads;
pub mod report;
mod schedule;
mod small;
pub mod snapshot;
mod stop;
pub mod suite;
pub mod system;
mod visibility;
mod visitor;
pub mod wan;
pub mod watch;
mod watchers;

pub use figures::{Figures, Summary};
pub use schedule::{Pace, Schedule, Span, seconds};
