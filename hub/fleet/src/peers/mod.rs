//! The hub's side of a peer's working life: joining, the work stream, the fallback poll.
//!
//! Everything a peer says is checked here, once, before it can become a proposal. Never chooses placement.

mod allowance;
mod answers;
mod catch_up;
mod context;
mod copies;
mod facts;
mod feed;
mod full_resync;
mod guard;
mod joining;
mod kept_files;
mod lines;
mod mount;
mod open_tasks;
mod outgoing;
mod partition;
mod plugin_texts;
mod reports;
mod reviews;
mod scrub_orders;
mod service;
mod turn;
mod work;

pub use allowance::Allowance;
pub use context::PeersContext;
pub use facts::record_facts;
pub use guard::ASKS_WITHIN;
pub(crate) use kept_files::kept_in;
pub use mount::mount;
