//! The operator's view of a running group: `hubctl`.
//!
//! Owns the questions, the tables and JSON they come back as, and the exit codes. Asks any hub: none has to lead.
//! Whatever it changes, the hubs decide. Sends a forum's name to read and write in it, else only its hash; never shows one, nor a token.
//!
//! `args` defines the command line, `commands` carries it out, and `view` turns the results into text or JSON.

mod amount;
mod args;
mod commands;
mod names;
mod table;
mod view;

pub use args::Args;
pub use commands::{Environment, run};
pub use table::Width;
