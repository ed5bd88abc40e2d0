//! The folder of a hub's daily backups: lists them, adds one, and deletes the oldest.
//!
//! Each backup is named after its time, as in `2027-01-05T030000Z`. It has the suffix `.incomplete` while it is made, and keeps that if
//! it lacks something. Anything with another name is the operator's, and is left alone.

mod rules;
#[cfg(test)]
mod tests;

use std::{
    fs::{self, DirBuilder, File},
    io::{
        self,
        ErrorKind::{InvalidData, NotFound, UnexpectedEof},
    },
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

use loop_admin::{Admin, AdminError};
use loop_atomjump::dates;
use loop_net::disk;

pub use self::rules::{Daily, is_due};
use crate::{
    folder::{SUMS, summary::Summary, verify},
    make::{
        room::{ANCHOR_ROOM_MAX, OwnHub, back_up_within},
        unwritable,
    },
    progress::log_progress,
    sizes::unshared_bytes,
};

const INCOMPLETE: &str = ".incomplete";
/// Each `0` stands for a digit.
const NAME_PATTERN: &str = "0000-00-00T000000Z";
/// A daily backup leaves at least so much of its disk free.
const RESERVE_BYTES: u64 = 1 << 30;
/// It also leaves the hub so much room to write in, before that stops taking messages.
const MARGIN_BYTES: u64 = 512 << 20;
/// Old backups are not given up for less room than this, unless that is all that is lacking.
const WORTHWHILE_BYTES: u64 = 128 << 20;

/// Why there is no new complete backup.
#[derive(Debug)]
pub enum NotMade {
    /// The backup would leave less than this free.
    NoRoom {
        /// So much must stay free.
        reserve_bytes: u64,
    },
    /// The folder cannot be written.
    Unwritable(AdminError),
    /// The hubs or the peers have not given everything.
    Failed(AdminError),
}

impl From<AdminError> for NotMade {
    fn from(error: AdminError) -> Self {
        if matches!(error, AdminError::Usage(_)) { Self::Unwritable(error) } else { Self::Failed(error) }
    }
}

/// The folder of daily backups.
pub struct DailyFolder {
    dir: PathBuf,
    /// This is the last list. A finished backup does not change, so its summary is read only once.
    known: Mutex<Vec<Daily>>,
    /// Whoever adds or deletes backups holds this.
    turn: tokio::sync::Mutex<()>,
}

impl DailyFolder {
    /// Reads and creates nothing yet.
    pub const fn new(dir: PathBuf) -> Self {
        Self { dir, known: Mutex::new(Vec::new()), turn: tokio::sync::Mutex::const_new(()) }
    }

    /// Returns the folder that has the backups.
    pub fn path(&self) -> &Path {
        &self.dir
    }

    /// Lists the finished backups, the newest first. A folder that cannot be read has none.
    pub fn list(&self) -> Vec<Daily> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let read = |name: String| {
            if let Some(daily) = known.iter().find(|daily| daily.name == name) {
                return Some(daily.clone());
            }
            let summary = Summary::read(&self.dir.join(&name)).ok()?;
            Some(Daily { is_complete: !name.ends_with(INCOMPLETE), name, summary })
        };
        let mut all: Vec<Daily> =
            self.names().filter(|name| self.is_finished(name)).filter_map(read).collect();
        all.sort_by_key(|daily| std::cmp::Reverse(daily.summary.age_order()));
        known.clone_from(&all);
        all
    }

    /// Lists the backups of this group, the newest first.
    pub fn list_own(&self, group: u64) -> Vec<Daily> {
        self.list().into_iter().filter(|daily| !daily.is_foreign(group)).collect()
    }

    /// Returns the newest backup of this group whose files are all intact. An incomplete one counts, because it has all accounts.
    pub fn newest_intact(&self, group: u64) -> Option<PathBuf> {
        let mut dirs = self.list_own(group).into_iter().map(|daily| self.dir.join(daily.name));
        dirs.find(|dir| verify(dir, log_progress).is_ok())
    }

    /// Makes a backup of `group`, and then deletes its outdated ones. Returns the name of the new one.
    pub async fn add(&self, hub: &OwnHub, group: u64, keep: usize, now_ms: u64) -> Result<String, NotMade> {
        let cannot_write = |error: io::Error| unwritable(&self.dir, &error);
        let admin = hub.connect()?;
        let _turn = self.turn.lock().await;
        DirBuilder::new().recursive(true).mode(0o700).create(&self.dir).map_err(cannot_write)?;
        let lock = File::open(&self.dir).map_err(cannot_write)?;
        if matches!(lock.try_lock(), Err(fs::TryLockError::WouldBlock)) {
            let why = "another hub makes a backup in the same folder: give each hub its own --backup-dir";
            return Err(NotMade::Failed(AdminError::Impossible(why.to_owned())));
        }
        self.remove_broken_off().map_err(cannot_write)?;

        let reserve_bytes = reserve_bytes(hub, hub.anchor_room_bytes(&self.dir));
        let needed_bytes = reserve_bytes.saturating_add(self.estimate_bytes(&admin, group).await?);
        let mut name = self.unused_name(now_ms);
        let attempt = self.dir.join(format!("{name}{INCOMPLETE}"));
        let report = loop {
            let free_bytes = disk::free(&self.dir).map_err(cannot_write)?;
            if free_bytes >= needed_bytes {
                // That was an estimate, and a forum that has changed is saved whole again, so the disk is watched meanwhile.
                let made = back_up_within(&admin, &attempt, now_ms, reserve_bytes).await;
                self.remove_broken_off().map_err(cannot_write)?;
                if let Some(report) = made? {
                    break report;
                }
            }
            let lacking_bytes = needed_bytes.saturating_sub(free_bytes).saturating_add(WORTHWHILE_BYTES);
            if !self.free_up(group, lacking_bytes).map_err(cannot_write)? {
                return Err(NotMade::NoRoom { reserve_bytes });
            }
        };

        let lack = report.problem();
        if lack.is_some() {
            name += INCOMPLETE;
        } else {
            // The new name must be on disk before an older backup goes.
            fs::rename(&attempt, self.dir.join(&name))
                .and_then(|()| lock.sync_all())
                .map_err(cannot_write)?;
        }
        self.remove_outdated(group, &name, keep).map_err(cannot_write)?;
        if report.verified {
            admin.note_backup().await?;
        }
        lack.map_or(Ok(name), |why| Err(NotMade::Failed(AdminError::Unfinished(why))))
    }

    /// Deletes the oldest backups of `group` if the hub needs their room, because its data has grown since they were made.
    pub fn give_way(&self, hub: &OwnHub, group: u64) -> io::Result<()> {
        // A backup that is being made watches the disk itself.
        let Ok(_turn) = self.turn.try_lock() else { return Ok(()) };
        // The folder does not exist before the first backup.
        let Ok(free_bytes) = disk::free(&self.dir) else { return Ok(()) };
        // This spares most hubs the measuring of their anchor.
        if free_bytes >= reserve_bytes(hub, ANCHOR_ROOM_MAX) {
            return Ok(());
        }
        let reserve_bytes = reserve_bytes(hub, hub.anchor_room_bytes(&self.dir));
        if free_bytes < reserve_bytes {
            self.free_up(group, reserve_bytes - free_bytes)?;
        }
        Ok(())
    }

    /// Deletes the oldest expendable backups until they have freed `lacking_bytes`. Returns whether it has deleted any.
    fn free_up(&self, group: u64, lacking_bytes: u64) -> io::Result<bool> {
        let own = self.list_own(group);
        let dirs: Vec<PathBuf> =
            rules::expendable(&own).iter().map(|daily| self.dir.join(&daily.name)).collect();
        // If something else fills the disk, the loss of a week of small backups helps nobody.
        if dirs.is_empty() || unshared_bytes(dirs.clone()) < lacking_bytes.min(WORTHWHILE_BYTES) {
            return Ok(false);
        }
        let mut freed_bytes = 0;
        for dir in dirs {
            freed_bytes += unshared_bytes(vec![dir.clone()]);
            fs::remove_dir_all(&dir)?;
            tracing::warn!(backup = %dir.display(), "a daily backup is deleted early, because its disk is short of room");
            if freed_bytes >= lacking_bytes {
                break;
            }
        }
        Ok(true)
    }

    /// A first backup is about as large as one anchor and all that only volunteers have. A later one shares the unchanged files.
    async fn estimate_bytes(&self, admin: &Admin, group: u64) -> Result<u64, AdminError> {
        if !self.list_own(group).is_empty() {
            return Ok(0);
        }
        let status = admin.status().await?;
        let storage = status.storage.unwrap_or_default();
        Ok(storage.anchor_bytes / status.hubs.len().max(1) as u64 + storage.volunteer_only_bytes)
    }

    fn names(&self) -> impl Iterator<Item = String> {
        let entries = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().into_string().ok()).filter(|name| is_daily_name(name))
    }

    fn is_finished(&self, name: &str) -> bool {
        self.dir.join(name).join(SUMS).exists()
    }

    fn unused_name(&self, now_ms: u64) -> String {
        let used: Vec<String> = self.names().collect();
        let mut names =
            (now_ms / 1000..).map(|at_s| dates::sql(at_s).replace(' ', "T").replace(':', "") + "Z");
        names.find(|name| !used.iter().any(|used| used.starts_with(name))).expect("the seconds do not end")
    }

    /// A backup that has broken off is of no use.
    fn remove_broken_off(&self) -> io::Result<()> {
        let mut broken = self.names().filter(|name| name.ends_with(INCOMPLETE) && !self.is_finished(name));
        broken.try_for_each(|name| fs::remove_dir_all(self.dir.join(name)))
    }

    /// A server that has begun anew by accident must not displace the backups of the real one, so only those of `group` go.
    fn remove_outdated(&self, group: u64, new: &str, keep: usize) -> io::Result<()> {
        let own = self.list_own(group);
        let Some(new) = own.iter().find(|daily| daily.name == new) else { return Ok(()) };
        let outdated = rules::outdated(&own, new, keep).into_iter().map(|daily| daily.name.clone());

        // A backup that has lost its checksums or its contents is in no list, and would keep erased data for ever.
        let listed = self.list();
        let has_foreign = listed.len() > own.len();
        let is_own = |name: &str| match Summary::read(&self.dir.join(name)) {
            Ok(summary) => summary.group == Some(group),
            Err(error) => !has_foreign && matches!(error.kind(), NotFound | InvalidData | UnexpectedEof),
        };
        let oldest_kept = rules::first_kept(&own, new, keep);
        let damaged = self.names().filter(|name| {
            new.is_complete
                && oldest_kept.is_some_and(|kept| *name < kept.name)
                && listed.iter().all(|daily| daily.name != *name)
                && is_own(name)
        });
        outdated.chain(damaged).try_for_each(|name| fs::remove_dir_all(self.dir.join(name)))
    }
}

/// Returns how much of their disk the daily backups leave free.
fn reserve_bytes(hub: &OwnHub, anchor_room_bytes: u64) -> u64 {
    hub.min_free_bytes.saturating_add(MARGIN_BYTES + anchor_room_bytes).max(RESERVE_BYTES)
}

fn is_daily_name(name: &str) -> bool {
    let time = name.strip_suffix(INCOMPLETE).unwrap_or(name);
    time.chars().map(|letter| if letter.is_ascii_digit() { '0' } else { letter }).eq(NAME_PATTERN.chars())
}
