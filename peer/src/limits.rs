//! What a volunteer gives, and sizes as people write them. Owns the caps; never knows what is counted against them.

use std::{fmt, str::FromStr};

use loop_proto::v1;
use serde::{Deserialize, Deserializer, de};

use crate::quiet_hours::QuietHours;

/// Least part of a disk that stays free unless the volunteer says otherwise, one in so many, and the most of it.
const KEPT_FREE_PART: u64 = 20;
const KEPT_FREE_MAX: u64 = 512 << 20;

/// Least bytes a second for copies that are of any use. A piece has a quarter of a megabyte, and hubs give a copy up that stands still for
/// a minute; some copies may travel at once.
pub const BYTES_PER_SECOND_MIN: u64 = 16 << 10;

/// What this machine gives. 0: no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// Disk space of the data folder, bytes.
    pub disk_bytes: u64,
    /// Memory, bytes; the hubs place forums by it, nothing is refused for it here.
    pub memory_bytes: u64,
    /// Bytes per second of copies, both ways together.
    pub bytes_per_second: u64,
    /// When copies travel as slowly as is of any use.
    pub quiet_hours: Option<QuietHours>,
    /// Forums held, those on their way included.
    pub forums: u32,
    /// One forum's copy, bytes.
    pub forum_bytes: u64,
    /// What is to stay free of the disk, whoever fills it, bytes; `None`: as much as is usual.
    pub free_bytes: Option<u64>,
}

impl Limits {
    /// How many bytes are to stay free of a disk of so many.
    pub fn kept_free(&self, disk_bytes: u64) -> u64 {
        self.free_bytes.unwrap_or_else(|| (disk_bytes / KEPT_FREE_PART).min(KEPT_FREE_MAX))
    }

    /// Bytes per second of copies at this moment, in Unix time; 0: no limit.
    pub fn bytes_per_second_at(&self, unix_s: u64) -> u64 {
        let is_quiet = self.quiet_hours.is_some_and(|hours| hours.have(unix_s));
        if is_quiet { BYTES_PER_SECOND_MIN } else { self.bytes_per_second }
    }

    /// Why one more forum cannot be taken by one that holds `forums` others and `disk_bytes`; `None`: it can.
    pub fn refuse_forum(&self, forums: usize, disk_bytes: u64) -> Option<v1::RejectReason> {
        let forums = u32::try_from(forums).unwrap_or(u32::MAX);
        if self.forums > 0 && forums >= self.forums {
            Some(v1::RejectReason::ForumsMax)
        } else if self.disk_bytes > 0 && disk_bytes >= self.disk_bytes {
            Some(v1::RejectReason::DiskFull)
        } else {
            None
        }
    }

    /// Why a copy of `bytes` cannot be taken beside `disk_bytes`; `None`: it can. A copy is there twice until it is
    /// installed: as a file and as rows.
    pub fn refuse_copy(&self, bytes: u64, disk_bytes: u64) -> Option<v1::RejectReason> {
        let needed = disk_bytes.saturating_add(bytes.saturating_mul(2));
        if self.forum_bytes > 0 && bytes > self.forum_bytes {
            Some(v1::RejectReason::ForumTooLarge)
        } else if self.disk_bytes > 0 && needed > self.disk_bytes {
            Some(v1::RejectReason::DiskFull)
        } else {
            None
        }
    }
}

impl From<Limits> for v1::PeerLimits {
    fn from(limits: Limits) -> Self {
        Self {
            disk_bytes: limits.disk_bytes,
            memory_bytes: limits.memory_bytes,
            bytes_per_second: limits.bytes_per_second,
            forums: limits.forums,
            forum_bytes: limits.forum_bytes,
        }
    }
}

/// Bytes, written as `4096`, `64K`, `512M`, `10G` or `2T`; the letters mean powers of 1024.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size(pub u64);

/// In the unit that fits, to three digits or so.
impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units: [(&str, u32); 3] = [("GB", 30), ("MB", 20), ("KB", 10)];
        let Some((unit, shift)) = units.into_iter().find(|(_, shift)| self.0 >> shift > 0) else {
            return write!(f, "{} bytes", self.0);
        };
        let tenths = (u128::from(self.0) * 10 + (1 << (shift - 1))) >> shift;
        match tenths {
            ..1000 => write!(f, "{}.{} {unit}", tenths / 10, tenths % 10),
            _ => write!(f, "{} {unit}", tenths / 10),
        }
    }
}

/// A text that is no size.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a size; write a whole number with or without K, M, G or T, for example 10G")]
pub struct NotASize(String);

impl FromStr for Size {
    type Err = NotASize;

    fn from_str(text: &str) -> Result<Self, NotASize> {
        loop_net::settings::parse_bytes(text)
            .map(Self)
            .ok_or_else(|| NotASize(text.chars().take(40).collect()))
    }
}

impl<'de> Deserialize<'de> for Size {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Written {
            Bytes(u64),
            Text(String),
        }
        match Written::deserialize(deserializer) {
            Ok(Written::Bytes(bytes)) => Ok(Self(bytes)),
            Ok(Written::Text(text)) => text.parse().map_err(de::Error::custom),
            Err(_) => Err(de::Error::custom(NotASize("…".to_owned()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_as_people_write_them() {
        for (text, bytes) in [
            ("0", 0),
            ("4096", 4096),
            ("64K", 64 << 10),
            ("512 m", 512 << 20),
            ("10G", 10 << 30),
            ("10GiB", 10 << 30),
            ("2T", 2 << 40),
            ("7B", 7),
        ] {
            assert_eq!(text.parse(), Ok(Size(bytes)), "{text}");
        }
        for text in ["", "G", "ten", "-1", "+1", "1.5G", "10X", "10GG", "99999999999T", "1 000", "K10"] {
            assert!(text.parse::<Size>().is_err(), "{text}");
        }
    }

    #[test]
    fn sizes_are_written_as_people_say_them() {
        for (bytes, said) in [
            (0, "0 bytes"),
            (1023, "1023 bytes"),
            (1 << 10, "1.0 KB"),
            ((100 << 10) - 52, "99.9 KB"),
            (100 << 10, "100 KB"),
            (3 << 19, "1.5 MB"),
            (10 << 30, "10.0 GB"),
            (u64::MAX, "17179869184 GB"),
        ] {
            assert_eq!(Size(bytes).to_string(), said);
        }
    }

    #[test]
    fn copies_hardly_take_any_of_the_line_in_quiet_hours() {
        let quiet_hours = "18:00-23:00".parse().ok();
        let limits = Limits { bytes_per_second: 2 << 20, quiet_hours, ..Limits::default() };
        let at = |hour: u64| limits.bytes_per_second_at(3600 * hour);
        assert_eq!((at(17), at(18), at(23)), (2 << 20, BYTES_PER_SECOND_MIN, 2 << 20));
        assert_eq!(Limits::default().bytes_per_second_at(0), 0, "there is no limit");
    }

    #[test]
    fn each_cap_has_its_reason_and_none_is_no_limit() {
        let none = Limits::default();
        assert_eq!(
            (none.refuse_forum(1 << 30, u64::MAX), none.refuse_copy(u64::MAX, u64::MAX)),
            (None, None)
        );
        let limits = Limits { disk_bytes: 100, forums: 2, forum_bytes: 40, ..none };
        assert_eq!(limits.refuse_forum(1, 99), None);
        assert_eq!(limits.refuse_forum(2, 0), Some(v1::RejectReason::ForumsMax));
        assert_eq!(limits.refuse_forum(0, 100), Some(v1::RejectReason::DiskFull));
        assert_eq!(limits.refuse_copy(40, 20), None);
        assert_eq!(limits.refuse_copy(41, 0), Some(v1::RejectReason::ForumTooLarge));
        assert_eq!(limits.refuse_copy(40, 21), Some(v1::RejectReason::DiskFull));
    }
}
