//! Who is introduced to whom, purely: no waiting, clock, chance, sockets or output. What browsers are told follows from what they
//! have said, in its order, and from the time that is handed in.

pub mod allowance;
pub mod fugitive;
pub mod introductions;
pub mod meeting;
pub mod message;
pub mod moved;
mod msgpack;
pub mod name;
pub(crate) mod savings;
pub mod whereabouts;
