//! What only the leading hub does: moves primaries away from peers that do not answer, brings migrations to their end,
//! has new copies compared, tells the log who comes and goes, closes forums in which there is nothing,
//! repairs forums whose serving copies lack messages, has files copied that too few peers have, trims the log.
//!
//! Holds nothing that a new leader could not find out by itself. Only decisions are proposed.

mod arbitration;
mod attendance;
mod balancing;
mod board;
mod clock;
mod closing;
mod confirming;
mod context;
mod duties;
mod evicting;
mod kept;
mod migrations;
mod plugin_primaries;
mod repair;
mod scrubbing;
mod sizing;
mod spreading;
mod takeover;
mod trim;
mod watch;

pub use balancing::PAUSE_FACTOR as PLAN_PAUSE_FACTOR;
pub use board::{PlanBoard, Planned};
pub use confirming::take_away;
pub use context::LeaderContext;
pub use duties::run;
pub use kept::{Position, durable_watermark};
pub use sizing::guessed_size;
pub use takeover::LOOKED_AT_MAX as TAKEOVER_FORUMS_MAX;
pub use trim::PORTION as TRIM_PORTION;
