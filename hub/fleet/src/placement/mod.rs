//! Which peers hold which forum: where new ones go, and what is to be moved. Decides only; the log makes it so.

mod choose;
pub(crate) mod dependents;
pub(crate) mod drains;
pub(crate) mod file_loss;
pub(crate) mod file_moves;
pub(crate) mod full;
pub mod loss;

pub use choose::{Placement, takes_forums};
pub use dependents::traffic_limits;
pub use drains::{FileDrains, stuck_drain_problem};
pub use full::is_out_of_room;
pub use loop_hub_placement::{balance, demand, liveness, space};
