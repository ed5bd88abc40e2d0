//! The harness for end-to-end tests: starts real processes, acts as their users, and inspects their data.

pub mod anonymous;
pub mod browser;
pub mod bystander;
pub mod churn;
pub mod conversation;
pub mod copies;
pub mod described;
pub mod drill;
pub mod guest;
pub mod hostile;
pub mod hubctl;
pub mod images;
pub mod installation;
pub mod kill_story;
pub mod operator;
pub mod oracle;
pub mod raw_http;
pub mod resources;
pub mod site;
pub mod statements;
pub mod stories;
pub mod system;
pub mod texts;
pub mod watch;
pub mod wire;
pub mod writers;
