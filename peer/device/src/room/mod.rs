//! Conversations, purely: who takes part, what each device has of it, who hosts it and who does next.
//!
//! A conversation is what each member has said in it: numbered, signed by its author, and never changed. Any two members compare what
//! they have, and give one another what is missing. So nothing arrives twice, whoever passes it on. The host is the member that passes on
//! at once what others say; nobody needs it in order to talk.

mod charter;
mod conversation;
mod election;
mod entry;
mod reopening;
mod roster;
mod state;

pub use charter::{Charter, MEMBERS_MAX, RoomId};
pub(crate) use conversation::{Conversation, Due, Position, Shelf, Told};
pub use election::{asked, successors};
pub(crate) use entry::Print;
pub use entry::{Body, Entry, TEXT_BYTES_MAX};
pub(crate) use roster::{Change, Denied, Standing};
pub use state::{Claim, ENTRIES_UNANSWERED_MAX, Mandate, NotNow, Room, Term};

#[cfg(test)]
mod month;
#[cfg(test)]
mod properties;
#[cfg(test)]
mod world;
