//! When a machine is short of disk space: hubs take no new messages then, peers no new forums. One rule for both; pure.

/// The room above a [`level`] is a share of the limit, or of this if the limit is larger.
const SCALE_MAX: u64 = 10 << 30;

/// Bytes of a peer's disk limit that count as so many percent. Watermarks and refusals share this scale, so they keep their order
/// at every limit.
pub fn level(limit: u64, percent: u64) -> u64 {
    limit - limit.min(SCALE_MAX) * 100_u64.saturating_sub(percent) / 100
}

/// Up to here a peer takes images and the archive. The rest of its limit is for messages and published files.
pub fn images_level(limit: u64) -> u64 {
    level(limit, 95)
}

/// Whether a disk with so many `free` bytes is short of space, of which `kept_free` are to stay free; 0: it never is. Once it is, it
/// stays so until there are [`enough`], so that nobody goes to and fro.
pub const fn is_short(free: u64, kept_free: u64, was_short: bool) -> bool {
    let least = if was_short { enough(kept_free) } else { kept_free };
    free < least
}

/// From how many free bytes on a disk that was short of space is so no more.
pub const fn enough(kept_free: u64) -> u64 {
    kept_free.saturating_add(kept_free / 8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_short_below_the_mark_and_until_there_is_some_more_than_that() {
        let mut short = false;
        let seen = [100, 80, 79, 80, 89, 90, 80].map(|free| {
            short = is_short(free, 80, short);
            short
        });
        assert_eq!(seen, [false, false, true, true, true, false, false]);
        assert!(!is_short(0, 0, false) && !is_short(0, 0, true), "nothing is kept free");
    }
}
