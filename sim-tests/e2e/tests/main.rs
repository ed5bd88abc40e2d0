//! Whole systems: the programs as they ship, as processes of their own, with real signals, browsers and databases.
//!
//! Starting one costs more than most stories: those that do not disturb one another are told in one system, one after the other.

mod absence;
mod accounts;
mod alerts;
mod all_peers_away;
mod anonymous;
mod api;
mod backups;
mod balance;
mod bots;
mod browser;
mod clock;
mod closing;
mod confinement;
mod conversations;
mod damage;
mod distance;
mod downloads;
mod erasure;
mod events;
mod gaps;
mod group_secret;
mod guests;
mod guides;
mod hostile;
mod hostile_connections;
mod hostile_peer;
mod integrity;
mod inventory;
mod kill;
mod last_hub;
mod local;
mod machines;
#[path = "../../../hub/tests/mariadb/mod.rs"]
mod mariadb;
mod membership;
mod migration;
mod model;
mod moderation;
mod nowhere;
mod operator;
mod ordinary_text;
mod own_server;
mod packet_loss;
mod plugin_peers;
mod programs;
mod projection;
mod realtime;
mod recovery;
mod releases;
mod restores;
mod secrets;
mod site_roles;
mod sites;
mod staff;
mod standalone;
mod static_files;
mod traces;
mod truth;
mod uploads;
mod users;
mod visitors;
mod watching;

use loop_sim_tests::part;
