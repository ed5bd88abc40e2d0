//! The hub's options as they are typed; `hub/src/config` validates them. A crate, so that their derived parsers are not
//! compiled again with each change in a wing.

mod classic;
pub mod cluster;
pub mod error;
pub mod options;
