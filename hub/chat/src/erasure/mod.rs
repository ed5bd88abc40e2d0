//! Jobs that delete: a person's messages, a user, or what has expired; and the inventory that says what there is to delete.
//!
//! Who may begin one is the business of `sites`.

pub(crate) mod customers;
pub(crate) mod duties;
pub(crate) mod expiry;
mod image_counts;
pub(crate) mod inventory;
pub(crate) mod purge;
mod redating;
pub(crate) mod rows;
pub(crate) mod sweep;
pub(crate) mod users;
