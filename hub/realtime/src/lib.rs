//! The realtime gateway: Socket.IO clients of all generations, who of them is there, and messages between them, over all hubs.
//!
//! Owns what clients are told (`core`, purely), their sessions, and the door at `/socket.io/`. Never knows how hubs reach one
//! another: what they are to be told is asked for, and what they say is handed in. Nothing here is kept.

mod admission;
mod classic;
mod clients;
pub mod core;
mod door;
mod forward;
mod gateway;
mod lines;
mod measure;
mod packets;
mod reply_to;
mod sessions;
mod settings;
mod storms;
mod throttle;
mod ways;

pub use admission::{Admission, ChangedSites, OpenTo, SiteRules};
pub use classic::keep as keep_classic_link;
pub use door::Door;
pub use forward::{Forward, Passed};
pub use gateway::{Realtime, Roster};
pub use settings::{ClassicServer, Clock, Seat, Seats, Settings};
pub use storms::Storms;

pub use crate::core::receipt::Refusal;
