//! What is left of the disk that the data folder is on, and whether that is too little for more forums and files. Never knows what has
//! filled it.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use loop_net::disk;

use crate::{
    config::Config,
    io::{DiskSpace, Io, LookAtDisk},
    limits::Limits,
};

/// The disk.
pub struct Space {
    folder: PathBuf,
    disk: Arc<LookAtDisk>,
    /// What the volunteer gives.
    pub limits: Limits,
    is_short: AtomicBool,
}

impl Space {
    /// Of this configuration's data folder.
    pub fn new(config: &Config, io: &Io) -> Self {
        let (folder, disk) = (config.data_dir.clone(), Arc::clone(&io.disk_space));
        Self { folder, disk, limits: config.limits, is_short: AtomicBool::new(false) }
    }

    /// Bytes that are free now; `None`: unknown. Says so when they have become too few, and when they are enough again.
    pub fn look(&self) -> Option<u64> {
        let DiskSpace { total, free } = (self.disk)(&self.folder)?;
        let kept_free = self.limits.kept_free(total);
        let is_short =
            disk::is_short(&self.folder, free, kept_free, self.is_short(), "more forums and files");
        self.is_short.store(is_short, Ordering::Relaxed);
        Some(free)
    }

    /// Whether they were too few when it was looked last.
    pub fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }

    /// Whether so many bytes more leave free what is to stay free.
    pub fn has_room_for(&self, bytes: u64) -> bool {
        let is_left = |DiskSpace { total, free }| free.saturating_sub(bytes) >= self.limits.kept_free(total);
        !self.is_short() && (self.disk)(&self.folder).is_none_or(is_left)
    }

    /// How many bytes may be added to the `used` ones.
    pub fn room(&self, used: u64) -> u64 {
        let given = if self.limits.disk_bytes == 0 { u64::MAX } else { self.limits.disk_bytes };
        let left = |DiskSpace { total, free }| free.saturating_sub(self.limits.kept_free(total));
        let left = if self.is_short() { 0 } else { (self.disk)(&self.folder).map_or(u64::MAX, left) };
        left.min(given.saturating_sub(used))
    }

    /// Whether there are so many bytes at all.
    pub fn fits(&self, bytes: u64) -> bool {
        (self.disk)(&self.folder).is_none_or(|disk| disk.free >= bytes)
    }
}

#[cfg(test)]
mod tests {
    use std::{path::Path, sync::atomic::AtomicU64};

    use super::*;
    use crate::config::Flags;

    #[test]
    fn a_nearly_full_disk_takes_nothing_more_and_what_would_not_fit_is_not_begun() {
        const GIB: u64 = 1 << 30;
        let left = Arc::new(AtomicU64::new(10 * GIB));
        let seen = Arc::clone(&left);
        let disk_space: Arc<LookAtDisk> = Arc::new(move |_: &Path| {
            Some(DiskSpace { total: 100 * GIB, free: seen.load(Ordering::Relaxed) })
        });
        let config = Config::read(Flags::default(), "x").unwrap();
        let space = Space::new(&config, &Io { disk_space, ..Io::real() });
        assert_eq!((space.look(), space.is_short()), (Some(10 * GIB), false));
        assert!(space.has_room_for(9 * GIB) && !space.has_room_for(10 * GIB));
        left.store(GIB / 4, Ordering::Relaxed);
        space.look();
        assert!(space.is_short() && !space.has_room_for(0));
        assert!(space.fits(GIB / 4) && !space.fits(GIB));
        left.store(GIB, Ordering::Relaxed);
        space.look();
        assert!(!space.is_short());
    }
}
