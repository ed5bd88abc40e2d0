//! How much there is of what is kept in memory for others, as hubs and peers tell it.

/// One of the things that are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceUsage {
    /// Its name, as the metrics have it.
    pub what: &'static str,
    /// How much of it there is.
    pub now: u64,
    /// The most there may be.
    pub limit: u64,
}

impl ResourceUsage {
    /// So much of so much.
    pub fn new(what: &'static str, (now, limit): (usize, usize)) -> Self {
        Self { what, now: now as u64, limit: limit as u64 }
    }
}

/// Hears how much a machine keeps.
pub type TellSizes = dyn Fn(&[ResourceUsage]) + Send + Sync;

/// The memory of this process, on Linux; elsewhere it is unknown.
pub fn resident_bytes() -> Option<u64> {
    let [resident] = process_sizes(["VmRSS:"])?;
    resident
}

/// Reads these fields of `/proc/self/status`, in bytes.
pub fn process_sizes<const N: usize>(fields: [&str; N]) -> Option<[Option<u64>; N]> {
    // Not `statm`, which counts pages: on ARM they have 4, 16 or 64 KiB.
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    Some(fields.map(|field| {
        let line = status.lines().find_map(|line| line.strip_prefix(field))?;
        Some(line.split_ascii_whitespace().next()?.parse::<u64>().ok()?.saturating_mul(1024))
    }))
}
