//! The leader's background pass that stores old rows again, so that peers get them encrypted and anonymized.
//!
//! It runs after an upgrade, when a confinement ends, and when a forum on volunteers becomes private. It keeps no bookmark: the state says
//! which forums are left, and their copies show which rows are. So a new leader goes on where the last one stopped.
//!
//! It also gives each forum from before the upgrade the hubs' list of its subscribers.

mod context;
mod forum;
mod schedule;
mod subscribers;
mod survey;
mod users;
mod verdict;

pub(crate) use context::PassContext;
pub(crate) use schedule::run;
