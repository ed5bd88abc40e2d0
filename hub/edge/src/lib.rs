//! The HTTP edge: AtomJump's URLs in, its answers out, static files; forums for programs, over gRPC; health, metrics and a page for
//! operators.
//!
//! Owns HTTP syntax, sessions in and out of requests, JSONP, time-outs and bounds towards clients. Never knows what a
//! task, a record or an epoch is: behind the [`Gateway`](gateway::Gateway) that is the cluster's business.
//! The rule which forum a request belongs to is written down in `shim.rs`.

mod account_forms;
mod answer;
mod answer_body;
mod api;
mod appearance;
mod ask;
mod assets;
mod assist;
mod base_url;
mod body;
mod config;
mod conversation;
mod dashboard;
mod dates;
mod environment;
mod file_cache;
mod files;
mod forms;
mod gate;
mod icons;
mod jsonp;
mod mail_links;
mod measure;
mod mount;
mod moved_images;
mod operators;
mod pages;
mod payment;
mod plugins;
pub mod ports;
mod programs;
#[cfg(test)]
mod proxy_tests;
mod ranges;
mod readiness;
mod request_id;
mod route;
mod sender;
mod server;
mod service;
mod session;
mod shim;
mod sites;
mod slots;
mod static_dir;
mod statics;
mod uploads;
mod watching;
mod write_forms;

pub use answer_body::AnswerBody;
pub use assets::prepare_assets;
pub use config::{HttpConfig, Offers};
pub use dashboard::{Dashboard, Desk, NoOperator};
pub use dates::header as date_header;
pub use environment::Environment;
pub use gate::Gate;
pub use loop_hub_gateway as gateway;
pub use loop_proto::session::key_of as session_key;
pub use mount::{Introduces, Mount, Mounts, Newcomer};
pub use operators::{Operators, Probes};
pub use programs::{ForumRpc, ForumServer, accept_forum_key, is_call as is_grpc};
pub use sender::address as sender_address;
pub use server::{limits, serve};
pub use statics::is_hubs_own;
