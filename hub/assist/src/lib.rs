//! Introduces browsers that look at the same forum, so that they pass pictures to one another; and those that run fugitive's own client.
//!
//! Owns who waits for whom (`core`, purely), the WebSockets by which browsers find one another, and their bounds. Never knows what
//! browsers pass on, nor what their offers say: the hub names each picture by its hash, and browsers check it. Who may read a forum is
//! asked of a [`Gate`]; other hubs are reached by [`Ways`].

pub mod core;
mod door;
mod geo;
mod hall;
mod measure;
mod readers;
mod session;
mod settings;
mod strangers;
mod stun;
mod visitors;

pub use door::Door;
pub use geo::{BadGeoDatabase, GeoDatabase};
pub use hall::{Gate, Hall, Reader, Ways};
pub use settings::{Addresses, BadIceServer, IceServer, Settings, ice_servers};
pub use stun::StunServer;
pub use visitors::Visitors;
