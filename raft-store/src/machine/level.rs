//! Names the feature levels, which say what a cluster may use while its hubs run different releases.
//!
//! A cluster begins at [`FIRST`], and rises to the level of a release that its hubs know. No cluster has been at a level in between.
//! What `apply` does at a level never changes, because old logs and archives are replayed through it. A release that decides otherwise,
//! keeps more, or reads more in a command does so from its own level on. `history.rs` says which level each command needs, and
//! `upgrades.rs` converts the state when the level rises.

use super::settable::Settable;

/// Every cluster begins at this level.
pub const FIRST: u32 = 1;
/// Release 6f0cca18 has brought quotas, accounts, images, mail, join codes, fingerprints of messages, outdated copies and gaps.
pub const PREVIEW_1: u32 = 13;
/// Release eed0c6ca has brought anchors, drafted writes, replies and edits, sites, erasure, and images that no limit evicts.
pub const PREVIEW_2: u32 = 20;
/// Release 0.2.0 has brought the protection against clock jumps, bots, restores of sessions, confined forums, desks and the outbox.
pub const RELEASE_0_2: u32 = 24;
/// Release 0.3.0 has brought the archive, restores of tombstones, heirs of conversations, Web Push and circles of devices.
pub const RELEASE_0_3: u32 = 29;
/// Release 0.4.0 has brought the encryption of private messages, lists of subscribers, and the withdrawal of waiting posts.
pub const RELEASE_0_4: u32 = 30;
/// Release 1.0.0 has brought reminders, moves from and to AtomJump, the rotation of secrets, and the extras of sites.
pub const RELEASE_1_0: u32 = loop_proto::extension::MOVES_LEVEL;
/// Release 2.0.0 brings safe defaults: being first, or naming an address, grants nothing.
pub const RELEASE_2_0: u32 = loop_proto::extension::SAFE_DEFAULTS_LEVEL;

/// This version knows the levels up to this one.
pub const KNOWN: u32 = RELEASE_2_0;
/// Below this level a hub serves nobody. It only replays its log, and raises the level.
pub const OLDEST_SERVED: u32 = RELEASE_1_0;

/// Returns the level from which on hubs know the bound of this number.
pub const fn of_bound(number: u32) -> u32 {
    match number {
        46.. if Settable::is_known(number) => RELEASE_2_0,
        33.. if Settable::is_known(number) => PREVIEW_2,
        _ => PREVIEW_1,
    }
}
