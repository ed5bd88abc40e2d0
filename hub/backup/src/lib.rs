//! Copies a running server into a folder, and merges such a copy into a server. Both work through the operators' API.
//!
//! `folder` defines a backup on disk, and `make` writes one. `daily` keeps a hub's own backups. `import` hands data to the hubs in pieces. `restore` reads a
//! backup and imports it. `moving` brings an AtomJump server in, and writes one out. Each job tells a [`Progress`] callback how far it is, and returns a report for the caller to show.
//!
//! The crate is internal: `hubctl`, `loop-hub` and `loop-migrate` use it.

mod check;
mod daily;
mod decrypt;
mod download;
mod finished;
mod folder;
mod import;
mod make;
mod moving;
mod options;
mod progress;
mod restore;
mod sizes;

pub use check::{BadCopy, CheckReport, DamagedFolder, LostMessages, check_with_peers};
pub use daily::{Daily, DailyFolder, NotMade, is_due};
pub use decrypt::{DecryptReport, decrypt};
pub use download::{Download, Packed};
pub use finished::{Backup, ForumFile};
pub use folder::{NextIds, Verification, hash_of, summary::Summary, unreadable};
pub use import::{
    REMARKS_MAX, import, patiently,
    report::{ImportReport, Taken, Totals},
};
pub use make::{
    NewBackup,
    report::{BackupReport, FilesKept},
    room::{OwnHub, room_for_anchor},
};
pub use moving::{
    changes::{Changes, Counts},
    images::{AdoptionReport, ImageFiles, adopt_images, belong_to_an_import},
    move_in::{MoveIn, MoveInReport},
    move_out::{MoveOut, MoveOutReport},
    site::{MovedSite, SiteWishes},
};
pub use options::LOST_PASSWORD;
pub use progress::{Counter, Progress, log_progress};
pub use restore::{
    Restore,
    report::{Compared, RestoreReport},
};
