//! How much memory this process may take, and the share of each cache and buffer.

use std::{
    fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use loop_hub_consensus::environment::{MemoryMeter, MemoryUse};
use loop_net::sizes::process_sizes;

use super::error::{ConfigError, invalid};

pub(super) const MIB: u64 = 1 << 20;

/// With less, the program and the smallest caches leave no room for the state.
const BUDGET_MIB_MIN: u64 = 128;
/// From here on every share but the windows' is at its maximum.
const BUDGET_MIB_AMPLE: u64 = 4096;
/// The limit is read again after so many measurements, which is about every two seconds.
const LIMIT_READ_EVERY: u64 = 10;

/// The memory that a hub may take. Each share is a limit of its own, which is seldom reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryBudget {
    mib: u64,
    /// If the limit of the process is raised while it runs, the budget follows up to this.
    ceiling_mib: u64,
}

impl MemoryBudget {
    pub(super) fn read(mib: Option<u64>) -> Result<Self, ConfigError> {
        match mib.unwrap_or(BUDGET_MIB_AMPLE) {
            mib @ BUDGET_MIB_MIN.. => Ok(Self { mib, ceiling_mib: mib }),
            mib => {
                invalid(format!("--memory-mib {mib} is too little: a hub needs at least {BUDGET_MIB_MIN}"))
            }
        }
    }

    /// The MiB that this process may take, or the least that a hub starts with.
    pub fn default_mib() -> u64 {
        (memory_limit() / MIB).max(BUDGET_MIB_MIN)
    }

    /// Returns what measures the memory of this process.
    pub fn meter() -> Arc<MemoryMeter> {
        let measurements = AtomicU64::new(0);
        let limit = AtomicU64::new(memory_limit());
        Arc::new(move || {
            // A container's limit can change while it runs.
            if measurements.fetch_add(1, Ordering::Relaxed).is_multiple_of(LIMIT_READ_EVERY) {
                limit.store(memory_limit(), Ordering::Relaxed);
            }
            let limit_bytes = limit.load(Ordering::Relaxed);
            let [heap, program] = process_sizes(["RssAnon:", "RssFile:"])?;
            Some(MemoryUse { heap_bytes: heap?, program_bytes: program?, limit_bytes })
        })
    }

    /// Lets the budget grow with the limit of the process, up to `--memory-mib` if that is set.
    #[must_use]
    pub fn growing_to(self, asked_mib: Option<u64>) -> Self {
        Self { ceiling_mib: asked_mib.unwrap_or(u64::MAX), ..self }
    }

    /// Returns the budget in bytes under this limit of the process. The shares keep the sizes that they had at the start.
    pub(crate) fn bytes_under(self, limit_bytes: u64) -> u64 {
        (limit_bytes / MIB).clamp(BUDGET_MIB_MIN, self.ceiling_mib.max(BUDGET_MIB_MIN)) * MIB
    }

    /// All of it.
    pub const fn bytes(self) -> u64 {
        self.mib.saturating_mul(MIB)
    }

    /// One in `parts` of it, but no more than is useful.
    fn share(self, parts: u64, useful_mib: u64) -> usize {
        usize::try_from((self.mib / parts).min(useful_mib) * MIB).unwrap_or(usize::MAX)
    }

    pub(super) fn windows(self) -> usize {
        self.share(8, u64::MAX / MIB)
    }

    /// For each of: published files, form bodies, uploads, relayed messages of devices, and the anchor's forums.
    pub(crate) fn cache(self) -> usize {
        self.share(16, 64)
    }

    /// Returns the share for the newest entries of the Raft log.
    pub(crate) fn log_cache(self) -> usize {
        self.share(128, 8)
    }

    /// For answers that slow browsers have not taken yet.
    pub(crate) fn untaken_answers(self) -> usize {
        self.share(4, 512)
    }
}

/// The machine's memory in bytes, or the lowest limit of the process's control groups.
pub fn memory_limit() -> u64 {
    // A sandbox may hide `/proc/meminfo`.
    let machine = rustix::system::sysinfo();
    #[allow(clippy::useless_conversion, reason = "the field has 32 bits on some machines")]
    let total = u64::from(machine.totalram) * u64::from(machine.mem_unit);
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let shown = mem_total(&fs::read_to_string("/proc/meminfo").unwrap_or_default());
    cgroup_limits(Path::new("/sys/fs/cgroup"), &groups).into_iter().chain(shown).fold(total, u64::min)
}

/// Returns the bytes of `MemTotal` in the text of `/proc/meminfo`. LXC shows a container's limit only there.
fn mem_total(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

/// `groups` has the lines of `/proc/self/cgroup`. A group without a limit has `max` in its file.
fn cgroup_limits(root: &Path, groups: &str) -> Vec<u64> {
    let mut limits = Vec::new();
    for line in groups.lines() {
        let (root, files, group): (_, &[&str], _) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            // Above `memory.high` a process is not killed, but it crawls.
            [_, "", group] => (root.to_owned(), &["memory.max", "memory.high"], group),
            [_, "memory", group] => (root.join("memory"), &["memory.limit_in_bytes"], group),
            _ => continue,
        };
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let limit =
                |file| fs::read_to_string(root.join(group).join(file)).ok()?.trim().parse::<u64>().ok();
            limits.extend(files.iter().filter_map(limit));
        }
    }
    limits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_budget_follows_the_limit_as_far_as_the_operator_allows() {
        let at_start = MemoryBudget::read(Some(256)).unwrap();
        for (asked, limit, expected) in
            [(None, 2048, 2048), (None, 200, 200), (Some(512), 2048, 512), (Some(512), 64, 128)]
        {
            assert_eq!(
                at_start.growing_to(asked).bytes_under(limit * MIB),
                expected * MIB,
                "{asked:?}, {limit}"
            );
        }
        assert_eq!(mem_total("MemTotal:         524288 kB\nMemFree: 1 kB\n"), Some(512 * MIB));
        assert_eq!(mem_total(""), None);
    }

    #[test]
    fn shares_follow_the_budget_until_more_is_of_no_use() {
        let shares = |mib| {
            let budget = MemoryBudget::read(mib).unwrap();
            [budget.windows(), budget.cache(), budget.untaken_answers()].map(|bytes| bytes >> 20)
        };
        assert_eq!([shares(Some(128)), shares(Some(512))], [[16, 8, 32], [64, 32, 128]]);
        assert_eq!([shares(None), shares(Some(65_536))], [[512, 64, 512], [8192, 64, 512]]);
        assert_eq!(shares(Some(u64::MAX))[1..], [64, 512]);
        assert!(MemoryBudget::read(Some(127)).unwrap_err().to_string().contains("at least 128"));
    }

    #[test]
    fn this_process_can_be_measured() {
        let used = MemoryBudget::meter()().unwrap();
        assert!((64 << 10..used.limit_bytes).contains(&used.heap_bytes), "{used:?}");
    }

    #[test]
    fn the_limits_of_a_group_and_of_those_above_it_count_in_both_versions() {
        let root = tempfile::tempdir().unwrap();
        let files = [
            ("a/b/memory.max", "max\n"),
            ("a/b/memory.high", "300\n"),
            ("a/memory.max", "500\n"),
            ("memory/memory.limit_in_bytes", "700\n"),
        ];
        for (file, limit) in files {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, limit).unwrap();
        }
        assert_eq!(cgroup_limits(root.path(), "0::/a/b\n"), [300, 500]);
        assert_eq!(cgroup_limits(root.path(), "3:cpu:/a\n2:memory:/container\n"), [700]);
        assert!(cgroup_limits(root.path(), "").is_empty());
    }
}
