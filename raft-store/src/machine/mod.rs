//! What the hubs agree on: a pure function from committed commands to records, ids and answers.
//!
//! Owns every rule about forums, tasks, sessions, peers and ids. Never waits, reads a clock, draws a random number,
//! opens a socket, logs, or depends on the order of an unordered map: the same commands give the same state and the
//! same bytes on every hub.

mod access;
pub mod accounts;
mod admission;
mod answered;
mod archive;
pub mod aside;
pub mod attendance;
pub mod authors;
pub mod backup_fates;
pub mod bounds;
mod claims;
mod clock;
pub mod command;
mod confinement;
pub mod content;
mod decide;
pub mod deletions;
mod derived_conversations;
mod desks;
mod drafts;
mod edits;
mod encryption;
mod erasure;
pub mod event;
mod evolve;
mod exposure;
pub mod fingerprints;
pub mod forum;
mod forum_index;
pub mod gap;
pub mod heirs;
mod history;
mod hosting;
pub mod image_counts;
mod invariants;
mod inventory;
pub mod invitations;
pub mod join_codes;
mod judge;
mod jumps;
pub mod last_said;
pub mod level;
mod list_totals;
pub mod mail;
pub mod occupancy;
mod old_plaintext;
mod open_messages;
mod outbox;
mod overrule;
mod owners;
mod packed;
pub mod peers;
mod private_posts;
mod proposals;
mod queue;
pub mod receipts;
mod recent_changes;
pub mod record;
mod recovery;
pub mod redaction;
mod reminders;
pub mod replica;
mod resumption;
mod roles;
mod row_forms;
mod secrets;
mod session_table;
pub mod sessions;
pub mod settable;
mod shared;
pub mod sign_on;
pub mod sites;
pub mod snapshot;
pub mod state;
mod subscribers;
pub mod tasks;
pub mod tombstones;
mod unreadable;
mod upgrades;
pub mod uploads;
mod verification;

use bytes::Buf;
use loop_proto::{ids::HubTime, v1};

pub use access::{Exclusion, Principal};
pub use accounts::{Account, Accounts};
pub use aside::Aside;
pub use attendance::Attendance;
pub use bounds::Bounds;
pub use claims::Claim;
pub use command::{Command, Stamped, Unreadable};
pub use content::{ContentFile, Manifest};
pub use decide::dry_run::Limit;
pub use drafts::DraftBasis;
pub use edits::EditedTexts;
pub use event::Event;
pub use fingerprints::{Fingerprint, KnownMessages};
pub use forum::{Access, Forum};
pub use forum_index::Holdings;
pub use gap::{Donor, Gap};
pub use history::needed_level;
pub use hosting::Hosting;
pub use inventory::PersonalData;
pub use invitations::{Invitation, InvitationStatus};
pub use join_codes::JoinCodes;
pub use judge::changed_by_plugins;
pub use judge::{judge, repeats};
pub use jumps::Clock;
pub use mail::Mail;
pub use occupancy::Occupancy;
pub use old_plaintext::OldPlaintext;
pub use outbox::{Mailbox, Readers};
pub use overrule::overrule_forum_row;
pub use peers::{Breach, Peer, PeerState, Unwanted};
pub use record::{Assignment, FactsBody, Record, RecordBody, TaskBody};
pub use reminders::Reminders;
pub use replica::{JoinStage, Joining, Replica, ReplicaRole, ReplicaState};
pub use resumption::{ID_JUMP_MIN, Salvaged};
pub use row_forms::EncryptedRows;
pub use sessions::{SessionKey, Visitor};
pub use state::{HubState, NextIds};
pub use subscribers::update_subscribers;
pub use uploads::{Upload, Uploads};
pub use verification::Verification;

/// The result of one command.
#[derive(Clone, Debug)]
pub struct Applied {
    /// The answer to whoever proposed it.
    pub outcome: v1::Outcome,
    /// What changed, in order; empty for a rejection that found nothing due.
    pub events: Vec<Event>,
}

/// Applies one committed command: decides, changes `state`, then does what time and bounds make due.
pub fn apply(state: &mut HubState, stamped: Stamped) -> Applied {
    clock::advance(state, stamped.at);
    let is_tick = matches!(stamped.command, Command::NotePresence(_));
    let decided = decide::decide(state, stamped);
    carry_out(state, decided, is_tick)
}

fn carry_out(state: &mut HubState, decided: decide::Decided, is_tick: bool) -> Applied {
    let mut events = Vec::new();
    let kind = match decided {
        Ok(decision) => {
            for change in decision.changes {
                evolve::evolve(state, change, &mut events);
            }
            decision.answer
        }
        Err(rejection) => v1::outcome::Kind::Rejection(rejection),
    };
    if let Some(upkeep) = decide::upkeep(state, is_tick) {
        evolve::upkeep(state, upkeep, &mut events);
    }
    Applied { outcome: v1::Outcome { kind: Some(kind) }, events }
}

/// Applies a command as the log holds it. One that cannot be read, or comes before its level, is refused by every hub alike
/// and changes nothing.
pub fn apply_command(state: &mut HubState, command: v1::Command) -> Applied {
    if let Some(no) = check_level(state.level(), &command) {
        return Applied { outcome: no, events: Vec::new() };
    }
    apply_at_any_level(state, command)
}

/// Applies a command without asking whether the state has reached its level. Hubs never do that, but tests build old states so.
pub fn apply_at_any_level(state: &mut HubState, command: v1::Command) -> Applied {
    if let Some(extension) = command.body.as_ref().and_then(v1::extension::Command::from_body) {
        clock::advance(state, HubTime(command.at_ms));
        let decided = decide::extension::decide(state, extension);
        return carry_out(state, decided, false);
    }
    match Stamped::try_from(command) {
        Ok(stamped) => apply(state, stamped),
        Err(_) => Applied { outcome: malformed(), events: Vec::new() },
    }
}

/// Bytes that are no command this version knows. Leaders do not let such into the log: in the log, a newer hub put it
/// there. Passed over it would make this hub's state another than that hub's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the log holds a command of a newer release: install the version that the other hubs run and start this hub again; \
     nothing is lost"
)]
pub struct UnknownCommand;

/// Reads an encoded [`v1::Command`] for a hub that knows feature levels up to `known`.
pub fn read_command(command: impl Buf, known: u32) -> Result<v1::Command, UnknownCommand> {
    let command = <v1::Command as prost::Message>::decode(command).map_err(|_| UnknownCommand)?;
    let level = match command.body.as_ref().ok_or(UnknownCommand)? {
        v1::command::Body::RaiseLevel(raise) => raise.level,
        body => needed_level(body),
    };
    if level <= known { Ok(command) } else { Err(UnknownCommand) }
}

/// Applies an encoded [`v1::Command`], as [`read_command`] and [`apply_command`] do.
pub fn apply_bytes(state: &mut HubState, command: impl Buf, known: u32) -> Result<Applied, UnknownCommand> {
    Ok(apply_command(state, read_command(command, known)?))
}

/// The no to a command that needs a newer feature level than the group's, `level`. Leaders do not let such into the log: a hub that
/// does not know it would stop.
pub fn check_level(level: u32, command: &v1::Command) -> Option<v1::Outcome> {
    let needed = needed_level(command.body.as_ref()?);
    let no =
        v1::Rejection { code: v1::RejectionCode::Level.into(), held: needed.into(), current: level.into() };
    (needed > level).then_some(v1::Outcome { kind: Some(v1::outcome::Kind::Rejection(no)) })
}

/// What is answered to whoever proposes what no hub can apply.
pub fn malformed() -> v1::Outcome {
    let rejection = v1::Rejection { code: v1::RejectionCode::Malformed.into(), held: 0, current: 0 };
    v1::Outcome { kind: Some(v1::outcome::Kind::Rejection(rejection)) }
}
