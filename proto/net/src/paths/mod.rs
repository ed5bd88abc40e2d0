//! Finds the ordinary reasons why a file or folder cannot be used: permissions, a disk that is read-only or not mounted, and a
//! mistyped name.
//!
//! To the code that reads a store, these all look like missing or damaged data. So every program rules them out here, before it
//! advises anybody to recover, rejoin or delete. Nothing in this module changes a file.

mod data_folder;
mod named_file;
mod obstacle;
#[cfg(test)]
mod tests;

pub use data_folder::{DEVICE, DataFolder, HUB, PEER};
pub use named_file::{explain, open, read};
pub use obstacle::{Need, Obstacle};
