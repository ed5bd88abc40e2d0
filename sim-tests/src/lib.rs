//! Tests of whole systems, and what they are written with.
//!
//! `sim/` has the deterministic simulation, `e2e/` the tests of real processes, and `src/` what both use.
//! `lint/` has the rules about the repository. Only `tools/`, the programs of long tests, depends on this package.

// An exported RUSTFLAGS replaces .cargo/config.toml without a word, and seeded runs would no longer repeat.
const _: () =
    assert!(cfg!(tokio_unstable), "unset RUSTFLAGS: it hides --cfg tokio_unstable of .cargo/config.toml");

mod children;
pub mod client;
pub mod ended;
pub mod expect;
pub mod part;
pub mod replica;
pub mod watched;

#[path = "../e2e/harness/mod.rs"]
mod harness;
#[path = "../lint/parse/mod.rs"]
mod parse;
#[path = "../sim/mod.rs"]
mod sim;

pub use harness::*;
pub use parse::*;
pub use sim::*;
