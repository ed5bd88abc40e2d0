//! Reads the forums that a peer has saved in its folder `forgotten`, for `hubctl archive reclaim` and for the hubs' status.
//!
//! hubctl asks for them as it asks for pieces of the archive, under reserved names that no SHA-256 will have. So hubs pass the questions
//! on unchanged.

use std::{
    collections::{BTreeSet, VecDeque},
    fmt,
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER_PERMISSIVE;
use loop_atomjump::import::is_shown;
use loop_proto::{
    archive,
    ids::ForumKey,
    v1::{self, fact::Kind as Row},
};
use prost::Message;

use crate::embedded::read_checkpoint;

/// The extension of an empty file that stands for a forum for which there was no room.
pub const LEFT_OUT: &str = "no-room";
/// The extension of an empty file beside a saved forum. It says that the recovery has lost neither the forum nor a change of its password.
pub const SAME_PASSWORD: &str = "same-password";
/// With a [`Part`]'s numbers, a name has the 32 bytes of a hash.
const PREFIX: &[u8; 12] = b"forgotten 1\n";
/// An answer is no longer than a piece of the archive.
pub const PART_BYTES: u64 = 128 << 10;
/// A summary names so many of a forum's newest messages. They are taken back last, so they show whether the work is done.
pub const SUMMARY_MESSAGES: usize = 100;
/// In place of an offset, this asks for a forum's summary or an archive's head.
const SUMMARY: u64 = u64::MAX;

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
    /// Checks the whole of its SQL. Returns the request that takes it back, with only the ids, times and authors of its newest messages.
    pub fn summarize(self, sql: impl Read) -> io::Result<v1::ReclaimRequest> {
        let Self { epoch, forum, has_same_password } = self;
        let mut request = v1::ReclaimRequest { epoch, has_same_password, ..Default::default() };
        let mut newest = VecDeque::new();
        for row in read_checkpoint(sql, forum) {
            match row? {
                Row::ForumStored(row) => {
                    let key = HEXLOWER_PERMISSIVE.decode(row.passcode.as_bytes()).ok();
                    let key = key.filter(|key| ForumKey::from_bytes(key).is_some());
                    request.forum = key.map(|key| v1::ImportForum { key: key.into(), row: Some(row) });
                }
                Row::MessageStored(row) => {
                    if request.first_message == 0 {
                        request.first_message = row.id;
                    }
                    if is_shown(&row) {
                        let v1::MessageStored { id, shouted_at_s, author_id, .. } = row;
                        newest.push_front(v1::MessageStored {
                            id,
                            shouted_at_s,
                            author_id,
                            ..Default::default()
                        });
                        newest.truncate(SUMMARY_MESSAGES);
                    }
                }
                _ => {}
            }
        }
        if request.forum.is_none() {
            return Err(io::Error::other("it names no forum"));
        }
        request.messages = newest.into();
        Ok(request)
    }
}

/// A line of the list of what the folder has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Entry {
    /// An archive was set aside under this number.
    Archive(u64),
    /// A forum's messages were saved.
    Forum(SavedForum),
    /// There was no room for the messages of the forum with this id.
    LeftOut(u32),
    /// Images or published files were saved.
    Files,
    /// The list is complete.
    End,
}

impl Entry {
    /// Reads a line of the list.
    pub fn parse(line: &str) -> Option<Self> {
        Some(match line.split(' ').collect::<Vec<_>>()[..] {
            ["archive", number] => Self::Archive(number.parse().ok()?),
            ["forum", epoch, forum, has_same_password] => Self::Forum(SavedForum {
                epoch: epoch.parse().ok()?,
                forum: forum.parse().ok()?,
                has_same_password: has_same_password.parse().ok()?,
            }),
            ["left-out", forum] => Self::LeftOut(forum.parse().ok()?),
            ["files"] => Self::Files,
            ["end"] => Self::End,
            _ => return None,
        })
    }

    fn of_file(path: &Path) -> Option<Self> {
        let folder = path.parent()?.file_name()?.to_str()?;
        if let Some(number) = folder.strip_prefix("archive-") {
            return number.parse().ok().map(Self::Archive);
        }
        let epoch = folder.strip_prefix("recovery-")?.parse().ok()?;
        let name = path.file_name()?.to_str()?;
        if name.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Some(Self::Files);
        }

        let (forum, extension) = name.strip_prefix('f')?.split_once('.')?;
        let forum = forum.parse().ok()?;
        let has_same_password = path.with_extension(SAME_PASSWORD).exists();
        match extension {
            "sql" => Some(Self::Forum(SavedForum { epoch, forum, has_same_password })),
            LEFT_OUT if !path.with_extension("sql").exists() => Some(Self::LeftOut(forum)),
            _ => None,
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Archive(number) => write!(f, "archive {number}"),
            Self::Forum(one) => write!(f, "forum {} {} {}", one.epoch, one.forum, one.has_same_password),
            Self::LeftOut(forum) => write!(f, "left-out {forum}"),
            Self::Files => write!(f, "files"),
            Self::End => write!(f, "end"),
        }
    }
}

/// Some bytes of a saved forum's SQL. Forum 0 is the list, with a line for each [`Entry`].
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
    /// Asks for the encoded result of [`SavedForum::summarize`].
    pub const fn summary(saved: SavedForum) -> Self {
        Self { epoch: saved.epoch, forum: saved.forum, offset: SUMMARY }
    }

    /// Asks for the head of an archive that was set aside.
    pub const fn head(number: u64) -> Self {
        Self { epoch: number, forum: 0, offset: SUMMARY }
    }

    /// The name under which a peer is asked for it.
    pub fn name(self) -> Vec<u8> {
        [&PREFIX[..], &self.epoch.to_be_bytes(), &self.forum.to_be_bytes(), &self.offset.to_be_bytes()]
            .concat()
    }

    /// Reads the name of a part. It returns `None` for any other name.
    pub fn of_name(name: &[u8]) -> Option<Self> {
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
        let Self { epoch, forum, offset } = self;
        let sql = forgotten.join(format!("recovery-{epoch}/f{forum}.sql"));
        match (forum, offset) {
            (0, SUMMARY) => {
                let head =
                    forgotten.join(format!("archive-{epoch}")).join(archive::FOLDER).join(archive::HEAD_FILE);
                if head.exists() { fs::read(head) } else { Ok(Vec::new()) }
            }
            (0, _) => self.cut_from(io::Cursor::new(list(forgotten)?)),
            (_, SUMMARY) => {
                let saved = SavedForum {
                    epoch,
                    forum,
                    has_same_password: sql.with_extension(SAME_PASSWORD).exists(),
                };
                Ok(saved.summarize(File::open(sql)?)?.encode_to_vec())
            }
            _ => self.cut_from(File::open(sql)?),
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
    let mut saved = BTreeSet::from([Entry::End]);
    for folder in entries(forgotten)? {
        saved.extend(entries(&folder)?.iter().filter_map(|file| Entry::of_file(file)));
    }
    Ok(saved.iter().map(|entry| entry.to_string() + "\n").collect())
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}
