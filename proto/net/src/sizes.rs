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

/// The memory of this process. Linux tells it in pages, 4 KiB each on the machines this runs on; elsewhere it is unknown.
pub fn resident_bytes() -> Option<u64> {
    const PAGE_BYTES: u64 = 4096;
    let statm = std::fs::read_to_string("/proc/self/statm").ok()?;
    Some(statm.split_ascii_whitespace().nth(1)?.parse::<u64>().ok()?.saturating_mul(PAGE_BYTES))
}
