//! Load tests: how many chat visitors fit on a hub ([`visitors`]), and up to a million Socket.IO clients on one machine.
//!
//! For the latter it owns a server that speaks Socket.IO over WebSockets only and costs next to nothing for a client that is silent, clients and a
//! monitor for it, and the processes that all of them need. What is poked, what comes of it, and who gets a message, is
//! `loop_realtime::core`.

mod chat;
pub mod clients;
mod frames;
mod handshake;
mod link;
mod machine;
pub mod monitor;
mod progress;
pub mod report;
pub mod server;
mod socket;
pub mod swarm;
pub mod talk;
pub mod users;
pub mod visitors;
pub mod worker;
