//! Reads the forums that a peer has saved in its folder `forgotten`, for `hubctl archive reclaim`.
//!
//! hubctl asks for them as it asks for pieces of the archive, under reserved names that no SHA-256 will have. So hubs pass the questions
//! on unchanged, and a peer of an earlier version answers that it has no such piece.

use std::{
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

/// The extension of an empty file beside a saved forum. It says that the recovery has lost neither the forum nor a change of its password.
pub(crate) const SAME_PASSWORD: &str = "same-password";
/// With a [`Part`]'s numbers, a name has the 32 bytes of a hash.
const PREFIX: &[u8; 12] = b"forgotten 1\n";
/// An answer is no longer than a piece of the archive.
const PART_BYTES: u64 = 128 << 10;

/// The messages of one forum that one recovery has lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SavedForum {
    /// The recovery's epoch.
    pub epoch: u64,
    /// The id that the forum had.
    pub forum: u32,
    /// Whether the recovered server knew the forum, and its latest password if it had one.
    pub has_same_password: bool,
}

impl SavedForum {
    /// Reads a line of the list.
    pub fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        Some(Self {
            epoch: words.next()?.parse().ok()?,
            forum: words.next()?.parse().ok()?,
            has_same_password: words.next()?.parse().ok()?,
        })
    }

    fn of_file(path: &Path) -> Option<Self> {
        let epoch = path.parent()?.file_name()?.to_str()?.strip_prefix("recovery-")?;
        let forum = path.file_name()?.to_str()?.strip_prefix('f')?.strip_suffix(".sql")?;
        Some(Self {
            epoch: epoch.parse().ok()?,
            forum: forum.parse().ok()?,
            has_same_password: path.with_extension(SAME_PASSWORD).exists(),
        })
    }
}

/// Some bytes of a saved forum's SQL. Forum 0 is the list of all saved forums, with a line for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Part {
    /// As in [`SavedForum`].
    pub epoch: u64,
    /// As in [`SavedForum`].
    pub forum: u32,
    /// Where the bytes begin.
    pub offset: u64,
}

impl Part {
    /// The name under which a peer is asked for it.
    pub fn name(self) -> Vec<u8> {
        [&PREFIX[..], &self.epoch.to_be_bytes(), &self.forum.to_be_bytes(), &self.offset.to_be_bytes()]
            .concat()
    }

    pub(crate) fn of_name(name: &[u8]) -> Option<Self> {
        let (epoch, rest) = name.strip_prefix(PREFIX)?.split_first_chunk()?;
        let (forum, offset) = rest.split_first_chunk()?;
        Some(Self {
            epoch: u64::from_be_bytes(*epoch),
            forum: u32::from_be_bytes(*forum),
            offset: u64::from_be_bytes(offset.try_into().ok()?),
        })
    }

    /// Reads it from the folder `forgotten`. It is empty at the end.
    pub fn read(self, forgotten: &Path) -> io::Result<Vec<u8>> {
        match self.forum {
            0 => self.cut_from(io::Cursor::new(list(forgotten)?)),
            forum => {
                self.cut_from(File::open(forgotten.join(format!("recovery-{}/f{forum}.sql", self.epoch)))?)
            }
        }
    }

    fn cut_from(self, mut whole: impl Read + Seek) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        whole.seek(SeekFrom::Start(self.offset))?;
        whole.take(PART_BYTES).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

fn list(forgotten: &Path) -> io::Result<String> {
    let mut saved = Vec::new();
    for folder in entries(forgotten)? {
        saved.extend(entries(&folder)?.iter().filter_map(|file| SavedForum::of_file(file)));
    }
    saved.sort_unstable();
    let line = |one: SavedForum| format!("{} {} {}\n", one.epoch, one.forum, one.has_same_password);
    Ok(saved.into_iter().map(line).collect())
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}
