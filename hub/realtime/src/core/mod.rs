//! What presence and direct messages are, purely: no waiting, clock, chance, sockets or output. What the hub says to clients and
//! to other hubs follows from what it was told, in its order.

pub mod ascii;
pub mod changes;
pub mod classic;
pub mod double_utf8;
pub mod error_event;
pub(crate) mod ledger;
pub mod list;
pub mod message;
pub(crate) mod missed;
pub mod name;
pub mod pace;
pub mod packed;
pub mod packet;
pub mod payload;
pub mod query;
pub(crate) mod receipt;
pub mod rejection;
pub mod remote;
pub(crate) mod site;
pub mod storm;
pub mod unread;
pub mod users;
