//! What operators use: health reports, the doctor, the admin API, size gauges and certificate renewal.

pub mod acme;
pub mod admin;
mod archive_progress;
pub mod doctor;
pub mod health;
pub mod sizes;
mod usage;
