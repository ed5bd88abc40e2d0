//! The set of hubs: how a group forms, who enters and leaves, and each change to its end.

mod disk;
mod entry;
mod folder;
mod format;
mod leader_placement;
mod out;
mod reconfigure;
mod register;
mod settings;

pub use entry::{Membership, transfer_leadership};
pub use folder::OtherHub;
pub use folder::{Folder, Identity, whose};
pub use format::{check_format, claim_format};
pub use out::{check_is_not_out, check_marks, note_outvoted, note_removed_from_group};
pub use reconfigure::{ChangeError, Changes, finish_joint_config, votes};
pub use register::register;
