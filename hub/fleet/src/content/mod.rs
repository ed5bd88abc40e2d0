//! Published files and uploaded pictures on their way between this hub and peers: fetched for browsers, handed out when they come.
//!
//! Which path has which hash is agreed; who really has the bytes is not, so peers are asked, and what they send is
//! nobody's to see before its size and SHA-256 are right.

mod check;
mod copies;
mod encryption;
mod fetch;
mod give;
mod missing;
mod moves;
mod parts;
mod piece_size;
mod report_quota;
mod returned;

pub use copies::{COPIES_MIN, file_at, files_held, short_of_copies};
pub use encryption::StoredForm;
pub use give::Upload;
pub(crate) use give::image_room;
pub use parts::{Content, hash_of};
