//! What operators use: health reports, the doctor, the admin API, the archive's writer, size gauges and certificate renewal.

pub mod acme;
pub mod admin;
mod agreement;
mod archive;
mod archive_progress;
mod batch;
mod copy_verifier;
pub mod doctor;
mod encryption;
mod forum_copy;
pub mod health;
mod private_rows;
pub mod sizes;
mod usage;
