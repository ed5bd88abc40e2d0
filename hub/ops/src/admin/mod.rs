//! For operators: what hubctl and their browsers ask, and how a new hub enters the group.
//!
//! Any hub answers from what it has applied; only the leader knows how far the others are and what it plans. What
//! changes something goes through the proposer like every other command; a committed no becomes a sentence that says
//! what to do next. Never sends a forum's name or a session id.

mod accounts;
mod adoption;
mod anchors;
mod archive;
mod backups;
mod bounds;
mod changes;
mod check_schedule;
mod checks;
mod clock;
mod configuration;
mod content;
mod context;
mod copies;
mod desk;
mod device_registry;
mod devices;
mod diagnosis;
mod enrolment;
mod evidence;
mod guard;
mod hosting;
mod hub_files;
mod import;
mod invitations;
mod join_codes;
mod limits;
mod lists;
mod login_links;
mod logins;
mod members;
mod message_key;
mod open_choice;
mod overview;
mod page;
mod pass_on;
mod peer_folders;
mod people;
mod plan;
mod plugin_texts;
mod preflight;
mod projection;
mod realtime;
mod refusal;
mod reminders;
mod rotation;
mod service;
mod setup;
mod sites;
mod verify;

pub use hosting::choose_at_start;
mod waits_for;

pub use archive::run_archive;
pub use archive::watch_newer_data;
pub use check_schedule::run_checks;
pub use check_schedule::run_encryption;
pub use context::AdminContext;
pub use desk::desk;
pub use device_registry::DeviceRegistry;
pub use enrolment::Enrolment;
pub use guard::{Guard, Refused};
pub use join_codes::hubs_in_join_code;
pub use service::mount;
