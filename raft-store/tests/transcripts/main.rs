//! What the hubs agree on, told as stories: each command, its outcome, what happened. `UPDATE_EXPECT=1` rewrites the
//! transcripts; commit them only when you know why they changed.

mod accounts;
mod aside;
mod bounds;
mod closing;
mod content;
mod copies;
mod digest;
mod edits;
mod encryption;
#[path = "../executor/mod.rs"]
mod executor;
mod failover;
mod gaps;
mod import;
mod interruptions;
mod invitations;
mod join_codes;
mod open_messages;
mod refusals;
mod renewals;
mod replicas;
mod retention;
mod rewriting;
mod sessions;
mod settings;
mod story;
mod upgrade;
mod uploads;
mod withdrawals;
mod writes;
