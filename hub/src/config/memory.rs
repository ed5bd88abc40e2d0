//! How much memory this process may take.

use std::{fs, path::Path};

/// The machine's memory in bytes, or the lowest limit of the process's control groups.
pub fn memory_limit() -> u64 {
    // The packages' sandbox hides `/proc/meminfo`.
    let machine = rustix::system::sysinfo();
    #[allow(clippy::useless_conversion, reason = "the field has 32 bits on some machines")]
    let total = u64::from(machine.totalram) * u64::from(machine.mem_unit);
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    cgroup_limits(Path::new("/sys/fs/cgroup"), &groups).into_iter().fold(total, u64::min)
}

/// `groups` has the lines of `/proc/self/cgroup`. A group without a limit has `max` in its file.
fn cgroup_limits(root: &Path, groups: &str) -> Vec<u64> {
    let mut limits = Vec::new();
    for line in groups.lines() {
        let (root, file, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => (root.to_owned(), "memory.max", group),
            [_, "memory", group] => (root.join("memory"), "memory.limit_in_bytes", group),
            _ => continue,
        };
        let limit =
            |group: &Path| fs::read_to_string(root.join(group).join(file)).ok()?.trim().parse::<u64>().ok();
        limits.extend(Path::new(group.trim_start_matches('/')).ancestors().filter_map(limit));
    }
    limits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_of_a_group_and_of_those_above_it_count_in_both_versions() {
        let root = tempfile::tempdir().unwrap();
        let files = [
            ("a/b/memory.max", "max\n"),
            ("a/memory.max", "500\n"),
            ("memory/memory.limit_in_bytes", "700\n"),
        ];
        for (file, limit) in files {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, limit).unwrap();
        }
        assert_eq!(cgroup_limits(root.path(), "0::/a/b\n"), [500]);
        assert_eq!(cgroup_limits(root.path(), "3:cpu:/a\n2:memory:/container\n"), [700]);
        assert!(cgroup_limits(root.path(), "").is_empty());
    }
}
