//! The durable log: one store, two engines, damaged and full disks, power cuts, and Raft on top of it.

mod check;
mod crash;
mod damage;
mod disk;
#[path = "../power_cut/mod.rs"]
mod power_cut;
mod raft;
mod store;
mod suite;
mod support;
mod told;
