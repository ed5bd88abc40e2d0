//! The backends that execute AtomJump's requests and keep a peer's rows.
//!
//! Their interface and the embedded backend are in the crate `loop-peer-store`, because `hubctl` reads their files too.

pub mod php;

pub use loop_peer_store::*;
