//! Which layouts there are, and why bytes are none that can be read.

/// The layout this version writes. Another one, that this version could not read, is written from a feature level on that
/// says that all hubs can: a leader of a newer version sends snapshots to hubs of this one.
pub const VERSION: u32 = 4;
/// The oldest layout it reads. Those before it do not say whether anything was ever written into a forum.
pub const OLDEST_VERSION: u32 = 4;

/// Why bytes are not a snapshot this version can go on from.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadSnapshot {
    /// Not a snapshot at all.
    #[error("these bytes are not a hub snapshot")]
    Foreign,
    /// Written by another version.
    #[error(
        "snapshot version {found}, this hub reads versions {OLDEST_VERSION} to {VERSION}: install the version that the other \
         hubs run and start this hub again; it was written by {} release",
        if *found > VERSION { "a newer" } else { "an older" }
    )]
    Version {
        /// The version found.
        found: u32,
    },
    /// The group uses what this version does not know.
    #[error(
        "the group uses feature level {found} of a newer release, this version knows levels up to {known}: install the version \
         that the other hubs run and start this hub again; nothing is lost"
    )]
    Level {
        /// The group's.
        found: u32,
        /// The newest that is known here.
        known: u32,
    },
    /// The disk does not give it.
    #[error("the snapshot cannot be read: {0}")]
    Unreadable(String),
    /// Bytes are missing or changed.
    #[error("the snapshot is damaged: its checksum is wrong")]
    Checksum,
    /// A frame cannot be read or does not fit the others.
    #[error("the snapshot is damaged: {0}")]
    Content(&'static str),
}

impl BadSnapshot {
    /// Whether it is whole, and for another version of this program.
    pub const fn is_for_another_version(&self) -> bool {
        matches!(self, Self::Version { .. } | Self::Level { .. })
    }
}
