//! Which peers hold which forum: where new ones go, and what is to be moved. Decides only; the log makes it so.

pub mod balance;
mod choose;
mod drains;
pub mod liveness;
mod policy;

pub use choose::{Placement, takes_forums};
pub use drains::stuck_drains;
pub use policy::policy;
