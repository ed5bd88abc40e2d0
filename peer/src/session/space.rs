//! What the data folder takes, what is left of its limit and of the disk, and whether that is too little for more forums and files.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering},
    },
    time::Duration,
};

use loop_net::disk;
use loop_proto::disk_space::images_level;
use rustix::io::Errno;
use tokio::time::{Instant, sleep};

use super::content::Content;
use crate::{
    backend::Backend,
    config::Config,
    folder_size::{bytes_of, entries},
    io::{Blocking, DiskSpace, Io, LookAtDisk},
    limits::Limits,
};

/// The database's log may keep one part in so many of the limit, and so may its free pages.
const SLACK: u64 = 40;
/// With more free space than this, SQLite's own checkpoints keep the log small enough.
const TIGHT_BYTES: u64 = 64 << 20;
/// The backend, the content store and the archive count their own files, and copies in transit are gone soon.
const NOT_WALKED: [&str; 6] = [
    "loop.sqlite3",
    "loop.sqlite3-wal",
    "loop.sqlite3-shm",
    "content",
    loop_proto::archive::FOLDER,
    "checkpoints",
];
/// Smaller files beside the database are the peer's identity and settings.
const COUNTED_FROM: u64 = 64 << 10;
const WALK_EVERY: Duration = Duration::from_secs(2);
/// A pause of so many times its length follows each walk.
const PAUSE_FACTOR: u32 = 100;
/// A trial write wakes the disk, so it is rarer than a walk.
const TRY_WRITES_EVERY: Duration = Duration::from_secs(30);

/// The disk.
pub struct Space {
    folder: PathBuf,
    disk: Arc<LookAtDisk>,
    /// What the volunteer gives.
    pub limits: Limits,
    is_short: AtomicBool,
    write_errno: AtomicI32,
    backend: Arc<dyn Backend>,
    files: Content,
    /// Bytes of all else in the folder, as of the last walk.
    other_bytes: AtomicU64,
}

impl Space {
    /// Of this configuration's data folder.
    pub fn new(config: &Config, io: &Io, backend: Arc<dyn Backend>, files: Content) -> Self {
        let (folder, disk) = (config.data_dir.clone(), Arc::clone(&io.disk_space));
        Self {
            folder,
            disk,
            limits: config.limits,
            is_short: AtomicBool::new(false),
            write_errno: AtomicI32::new(0),
            backend,
            files,
            other_bytes: AtomicU64::new(0),
        }
    }

    /// Measures the folder again and again, and keeps the database's slack within the limit. Never ends.
    pub async fn watch(self: Arc<Self>, blocking: Blocking) {
        let mut tried_at = Instant::now();
        loop {
            if self.write_errno() != 0 || tried_at.elapsed() >= TRY_WRITES_EVERY {
                let space = Arc::clone(&self);
                blocking.run(move || space.try_writes()).await;
                tried_at = Instant::now();
            }
            let (space, began_at) = (Arc::clone(&self), Instant::now());
            blocking
                .run(move || space.other_bytes.store(other_bytes(&space.folder), Ordering::Relaxed))
                .await;
            let pause = WALK_EVERY.max(began_at.elapsed() * PAUSE_FACTOR);
            let space = Arc::clone(&self);
            blocking.run(move || space.limit_slack()).await;
            sleep(pause).await;
        }
    }

    /// Tries to write into each folder, and logs when that begins or ceases to fail.
    fn try_writes(&self) {
        let folders = ["", "content", loop_proto::archive::FOLDER].map(|name| self.folder.join(name));
        let failure = folders.iter().find_map(|folder| Some((folder, disk::try_write(folder).err()?)));
        let errno = failure
            .as_ref()
            .map_or(0, |(_, error)| Errno::from_io_error(error).unwrap_or(Errno::IO).raw_os_error());
        if self.write_errno.swap(errno, Ordering::Relaxed) == errno {
            return;
        }
        if let Some((folder, error)) = failure {
            tracing::warn!("writes to {} fail: {}", folder.display(), disk::describe_failure(&error));
        } else {
            tracing::info!("writes to the data folder work again");
        }
    }

    /// Returns the system's error for the last trial write, or 0 if it has succeeded.
    pub fn write_errno(&self) -> i32 {
        self.write_errno.load(Ordering::Relaxed)
    }

    /// A nearly full disk limits the log too, because moving the log into the database takes free space.
    fn limit_slack(&self) {
        let free = (self.disk)(&self.folder).map(|disk| disk.free).filter(|free| *free < TIGHT_BYTES);
        let room = self.given().into_iter().chain(free).min();
        self.backend.limit_slack(room.map_or(u64::MAX, |room| room / SLACK));
    }

    /// Bytes that count against the limit.
    pub fn used(&self) -> u64 {
        self.backend
            .disk_bytes()
            .saturating_add(self.files.bytes())
            .saturating_add(self.other_bytes.load(Ordering::Relaxed))
    }

    /// What `used` bytes may grow to, by the limit and by the disk; `None`: neither is known.
    pub fn limit(&self, used: u64) -> Option<u64> {
        let of_disk = |DiskSpace { total, free }| {
            used.saturating_add(free).saturating_sub(self.limits.kept_free(total))
        };
        (self.disk)(&self.folder).map(of_disk).into_iter().chain(self.given()).min()
    }

    /// Bytes of shared images that fit beside `used` bytes.
    pub fn image_room(&self, used: u64) -> u64 {
        self.room_for_files(used).min(self.files.store.image_room())
    }

    fn room_for_files(&self, used: u64) -> u64 {
        self.given().map_or(u64::MAX, |given| images_level(given).saturating_sub(used))
    }

    /// Whether so many bytes more are within the limit, and leave free what is to stay free.
    pub fn takes(&self, bytes: u64, is_image: bool) -> bool {
        let most = self.given().map(|given| if is_image { images_level(given) } else { given });
        most.is_none_or(|most| self.used().saturating_add(bytes) <= most) && self.has_room_for(bytes)
    }

    fn given(&self) -> Option<u64> {
        Some(self.limits.disk_bytes).filter(|bytes| *bytes > 0)
    }

    /// Bytes that are free now; `None`: unknown. Says so when they have become too few, and when they are enough again.
    pub fn look(&self) -> Option<u64> {
        let DiskSpace { total, free } = (self.disk)(&self.folder)?;
        let kept_free = self.limits.kept_free(total);
        let was_short = self.is_short.load(Ordering::Relaxed);
        let is_short = disk::is_short(&self.folder, free, kept_free, was_short, "more forums and files");
        self.is_short.store(is_short, Ordering::Relaxed);
        Some(free)
    }

    /// Returns whether the disk takes no more forums and files, because too few bytes are free or because writes fail.
    pub fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed) || self.write_errno() != 0
    }

    /// Whether so many bytes more leave free what is to stay free.
    pub fn has_room_for(&self, bytes: u64) -> bool {
        let is_left = |DiskSpace { total, free }| free.saturating_sub(bytes) >= self.limits.kept_free(total);
        !self.is_short() && (self.disk)(&self.folder).is_none_or(is_left)
    }

    /// How many bytes the archive may grow by.
    pub fn archive_room(&self) -> u64 {
        let left = |DiskSpace { total, free }| free.saturating_sub(self.limits.kept_free(total));
        let left = if self.is_short() { 0 } else { (self.disk)(&self.folder).map_or(u64::MAX, left) };
        left.min(self.room_for_files(self.used()))
    }

    /// Whether there are so many bytes at all.
    pub fn fits(&self, bytes: u64) -> bool {
        (self.disk)(&self.folder).is_none_or(|disk| disk.free >= bytes)
    }
}

fn other_bytes(folder: &Path) -> u64 {
    // A scrub's second database is gone in a moment, and nothing should move for it.
    let is_counted = |name: &str| !NOT_WALKED.contains(&name) && !name.contains(".scratch");
    let others = entries(folder).filter(|entry| is_counted(&entry.file_name().to_string_lossy()));
    others.map(|entry| bytes_of(&entry)).filter(|bytes| *bytes >= COUNTED_FROM).sum()
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path, sync::atomic::AtomicU64};

    use super::*;
    use crate::{
        backend::embedded::{EmbeddedBackend, EmbeddedConfig, WriteMode},
        config::Flags,
        session::{archive::Archive, content_store::ContentStore},
    };

    #[test]
    fn all_else_in_the_folder_counts_except_copies_in_transit() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["forgotten/1/piece", "damaged-1.sqlite3", "checkpoints/f1-1.part", "loop.sqlite3"] {
            fs::create_dir_all(dir.path().join(name).parent().unwrap()).unwrap();
            fs::write(dir.path().join(name), vec![0; 100_000]).unwrap();
        }
        assert_eq!(other_bytes(dir.path()), 200_000);
    }

    #[test]
    fn a_nearly_full_disk_takes_nothing_more_and_what_would_not_fit_is_not_begun() {
        const GIB: u64 = 1 << 30;
        let left = Arc::new(AtomicU64::new(10 * GIB));
        let seen = Arc::clone(&left);
        let disk_space: Arc<LookAtDisk> = Arc::new(move |_: &Path| {
            Some(DiskSpace { total: 100 * GIB, free: seen.load(Ordering::Relaxed) })
        });
        let config = Config::read(Flags::default(), "x").unwrap();
        let dir = tempfile::tempdir().unwrap();
        let backend = Arc::new(EmbeddedBackend::open(EmbeddedConfig::new(dir.path())).unwrap());
        let files = Content::new(
            ContentStore::open(dir.path(), 0).unwrap(),
            Archive::open(dir.path()).unwrap(),
            None,
        );
        let space = Space::new(&config, &Io { disk_space, ..Io::real() }, backend, files);
        assert_eq!(space.limit(GIB), Some(11 * GIB - GIB / 2), "without a limit, the disk is the limit");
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

    #[test]
    fn a_small_disk_limits_the_log_of_a_peer_without_a_limit() {
        for (free, is_emptied) in [(1 << 30, false), (1 << 20, true)] {
            let dir = tempfile::tempdir().unwrap();
            let stored = EmbeddedConfig { writes: WriteMode::WhenTold, ..EmbeddedConfig::new(dir.path()) };
            let backend = Arc::new(EmbeddedBackend::open(stored).unwrap());
            let store = ContentStore::open(dir.path(), 0).unwrap();
            let files = Content::new(store, Archive::open(dir.path()).unwrap(), None);
            let disk_space: Arc<LookAtDisk> = Arc::new(move |_: &Path| Some(DiskSpace { total: free, free }));
            let config = Config::read(Flags::default(), "x").unwrap();

            Space::new(&config, &Io { disk_space, ..Io::real() }, backend.clone(), files).limit_slack();
            backend.commit_queued().unwrap();
            assert_eq!(fs::metadata(dir.path().join("loop.sqlite3-wal")).unwrap().len() == 0, is_emptied);
        }
    }

    #[test]
    fn images_are_taken_up_to_the_level_that_hubs_expect() {
        for limit in [2 << 20, 1 << 30, 100 << 30, 1 << 40] {
            let flags = Flags { max_disk: Some(crate::limits::Size(limit)), ..Flags::default() };
            let (config, dir) = (Config::read(flags, "x").unwrap(), tempfile::tempdir().unwrap());
            let backend = Arc::new(EmbeddedBackend::open(EmbeddedConfig::new(dir.path())).unwrap());
            let store = ContentStore::open(dir.path(), config.content_bytes).unwrap().within(limit);
            let files = Content::new(store, Archive::open(dir.path()).unwrap(), None);
            let disk_space: Arc<LookAtDisk> = Arc::new(|_: &Path| None);
            let space = Space::new(&config, &Io { disk_space, ..Io::real() }, backend, files);

            let room = images_level(limit) - space.used();
            assert_eq!(space.image_room(space.used()), room, "{limit}");
            assert!(space.takes(room, true) && !space.takes(room + 1, true) && space.takes(room + 1, false));
        }
    }
}
