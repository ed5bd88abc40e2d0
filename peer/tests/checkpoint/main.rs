//! A peer's rows on disk and as files: a power cut leaves them whole, a stock MariaDB loads checkpoints and gives them back, the program
//! writes and reads them, and volunteers who mean harm make them.

mod crash;
mod dump_files;
mod dump_fixture;
mod dump_syntax;
mod dump_tools;
mod forum;
mod hostile;
#[path = "../../../hub/tests/mariadb/mod.rs"]
mod mariadb;
#[path = "../../../raft-store/tests/power_cut/mod.rs"]
mod power_cut;
mod program;
mod stock;
