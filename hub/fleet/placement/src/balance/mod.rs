//! Which forum should be where: a pure plan from what is agreed and what everybody has to do.
//!
//! Owns the rules and their order. Never proposes, waits or remembers: whatever depends on time comes in with
//! [`Load`], and what was planned before shows in the state as open invitations. The same input gives the same plan.
//!
//! The rules, most urgent first:
//! 1. A replaced copy is taken back where too few live ones are left. A confined forum leaves untrusted peers, and no other
//!    rule touches it meanwhile. A forum with one live copy gets another. A forum that refuses posts leaves its full peers.
//! 2. Replicas on peers that are drained, removed or lost get a successor; forums with too few replicas get more.
//!    Those with the fewest healthy copies come first. Then forums get copies on anchors, until two hold them.
//! 3. A replaced copy is let go once its successor's was confirmed and has been for a while. Forums leave peers that are short of space.
//! 4. A busy forum gets one more replica while there are peers with less to do, then its peers are relieved.
//! 5. A forum with more replicas than it should have loses one, unless it would soon need it again (`sleepers.rs`).
//!    Copies of a forum with a password go from others to owners who are trusted with it.
//! 6. Replicas move from the fullest peers to the emptiest, until all are within a tenth of even; new peers are tried with
//!    additional copies; primaries go to peers that are counted on, then from the fullest to the emptiest.
//!
//! A live complete copy is never taken away while fewer than the wanted number of others are live, confirmed, and on peers
//! that are counted on, except from an untrusted peer, or from a full one whose place nobody can take.
//! Rules 4 and 6 and the removal of surplus copies leave alone what an operator has moved.

mod anchors;
mod blocked;
mod busy;
mod concerned;
mod confined;
mod copies;
mod even;
mod eviction;
#[cfg(test)]
mod eviction_tests;
mod exposed;
mod forecast;
mod forum_view;
#[cfg(test)]
mod habit_tests;
mod habits;
mod heat;
mod home;
mod load;
mod mean;
mod moves;
mod needs;
mod obstacles;
#[cfg(test)]
mod operator_tests;
mod pins;
mod plan;
mod planner;
mod policy;
mod refusals;
mod reservations;
mod room;
#[cfg(test)]
mod safety_tests;
mod sleepers;
mod stalled;
mod standing;
mod step;
#[cfg(test)]
mod tests;
mod view;
#[cfg(any(test, feature = "test-util"))]
pub mod world;

pub use blocked::{Blocked, BlockedForum, Obstacle};
pub use forecast::{Forecast, Move, UndoReason};
pub use heat::Heat;
pub use home::Home;
pub use load::{ForumRate, Load, PeerLoad, Usage};
pub use plan::{Plan, plan, plan_and_reserve, plan_within};
pub use policy::Policy;
pub use refusals::{Fault, Outcomes};
pub use stalled::is_stalled;
pub use standing::Patience;
pub use step::{Action, Step, Why};
