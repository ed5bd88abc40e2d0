//! The protocol between academics' devices and the hubs' directory: its messages, identifiers and address rules.

pub mod addresses;
pub mod circle;
pub mod core;
pub mod wire;
