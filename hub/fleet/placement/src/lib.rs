//! The rules that decide which peers store which forum. Pure: functions from the agreed state and the load to a plan.
//!
//! The fleet measures the load and carries the plan out.

pub mod balance;
pub mod demand;
pub mod liveness;
pub mod space;
