//! The acknowledgement mark: how far the log has ever been acknowledged, and which vote, kept beside the log.
//!
//! Why: an engine that finds damage at the end of its log cannot tell it from a write the power cut short, and
//! drops it. If that tail had been acknowledged, dropping it silently could undo a commit, or let this hub vote twice
//! in a term. The mark is written after each sync of the log, without a sync of its own, so it never promises more than
//! the log holds; when it reaches the disk (by itself within seconds, at once if only the process died), a log that
//! lacks something is noticed.

use std::{io, sync::Arc};

use loop_proto::v1;

use super::{
    disk::{self, Dir, File, read_exact_at},
    error::{Corruption, LogError},
};

pub(super) const NAME: &str = "acknowledged";
const NEW_NAME: &str = "acknowledged.new";
const MAGIC: [u8; 4] = *b"ACK2";
/// Magic, index, vote, checksum: within one disk sector, so a torn mark is not to be feared.
const SIZE: usize = 4 + 8 + 17 + 4;

/// What was acknowledged.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Acknowledged {
    /// Entries before this one.
    pub next: u64,
    /// The newest vote.
    pub vote: Option<v1::RaftVote>,
}

/// The open mark.
pub(crate) struct Mark {
    file: Arc<dyn File>,
    at: Acknowledged,
}

impl Mark {
    /// Opens or makes the mark of a log that holds `found`; an error if more has been acknowledged.
    pub fn open(dir: &dyn Dir, found: Acknowledged) -> Result<Self, LogError> {
        let io = |what| LogError::io(dir.path(), what);
        let exists = dir.list().map_err(io("list the directory"))?.iter().any(|name| name == NAME);
        if !exists {
            let file = dir.create(NAME).map_err(io("create the acknowledgement mark"))?;
            file.write_at(&encode(found), 0).map_err(io("write the acknowledgement mark"))?;
            file.sync_all().map_err(io("sync the acknowledgement mark"))?;
            dir.sync().map_err(io("sync the directory"))?;
            return Ok(Self { file, at: found });
        }
        let file = dir.open(NAME).map_err(io("open the acknowledgement mark"))?;
        let acknowledged = match read(&*file) {
            Ok(acknowledged) => acknowledged,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => None,
            Err(error) => return Err(io("read the acknowledgement mark")(error)),
        };
        if let Some((index, place, what)) = acknowledged.and_then(|acknowledged| lacks(found, acknowledged)) {
            let dir = dir.path().to_owned();
            return Err(LogError::Corrupt(Corruption { dir, index, place: place.into(), what }));
        }
        let mut mark = Self { file, at: found };
        mark.write(found).map_err(io("write the acknowledgement mark"))?;
        Ok(mark)
    }

    /// Returns what has been acknowledged so far.
    pub const fn acknowledged(&self) -> Acknowledged {
        self.at
    }

    /// Returns whether the next start would find this mark.
    pub fn is_intact(&self, dir: &dyn Dir) -> bool {
        disk::is_named(dir, NAME, &*self.file) && read(&*self.file).is_ok_and(|found| found == Some(self.at))
    }

    /// Puts a new file in the place of the mark's.
    pub fn rewrite(&mut self, dir: &dyn Dir) -> io::Result<()> {
        self.file = disk::replace(dir, NEW_NAME, NAME, |file| file.write_at(&encode(self.at), 0))?;
        Ok(())
    }

    /// Notes that this much is synced.
    pub fn raise(&mut self, synced: Acknowledged) -> io::Result<()> {
        let at = Acknowledged { next: synced.next.max(self.at.next), vote: synced.vote };
        if at == self.at { Ok(()) } else { self.write(at) }
    }

    /// To be called before entries from `next` on are given up: a mark above a log that was cut on purpose would
    /// be a false alarm.
    pub fn lower(&mut self, next: u64) -> io::Result<()> {
        if next >= self.at.next {
            return Ok(());
        }
        self.write(Acknowledged { next, ..self.at })?;
        self.file.sync_data()
    }

    fn write(&mut self, at: Acknowledged) -> io::Result<()> {
        self.at = at;
        self.file.write_at(&encode(at), 0)
    }
}

/// What a log that holds `found` has lost of what was `acknowledged`: the entry, the place, and in words.
pub(super) fn lacks(
    found: Acknowledged,
    acknowledged: Acknowledged,
) -> Option<(Option<u64>, &'static str, String)> {
    // Votes only ever grow in this order.
    let order = |vote: &v1::RaftVote| (vote.term, vote.node_id, vote.committed);
    if found.next < acknowledged.next {
        let what =
            format!("entries {} to {} were acknowledged and are missing", found.next, acknowledged.next - 1);
        return Some((Some(found.next), "end of the log", what));
    }
    let vote = acknowledged.vote.filter(|vote| found.vote.as_ref().map(order) < Some(order(vote)))?;
    Some((None, "vote", format!("that of term {} was acknowledged and is missing", vote.term)))
}

pub(super) fn encode(at: Acknowledged) -> [u8; SIZE] {
    let mut bytes = [0; SIZE];
    bytes[..4].copy_from_slice(&MAGIC);
    bytes[4..12].copy_from_slice(&at.next.to_be_bytes());
    if let Some(vote) = at.vote {
        bytes[12] = 1 + u8::from(vote.committed);
        bytes[13..21].copy_from_slice(&vote.term.to_be_bytes());
        bytes[21..29].copy_from_slice(&vote.node_id.to_be_bytes());
    }
    let crc = crc32fast::hash(&bytes[..29]);
    bytes[29..].copy_from_slice(&crc.to_be_bytes());
    bytes
}

/// The stored mark; `None` if the bytes are not one.
fn read(file: &dyn File) -> io::Result<Option<Acknowledged>> {
    let mut bytes = [0; SIZE];
    read_exact_at(file, &mut bytes, 0)?;
    Ok(decode(&bytes))
}

pub(super) fn decode(bytes: &[u8]) -> Option<Acknowledged> {
    let bytes = *bytes.first_chunk::<SIZE>()?;
    let number = |at: usize| {
        let mut number = [0; 8];
        number.copy_from_slice(&bytes[at..at + 8]);
        u64::from_be_bytes(number)
    };
    let vote = v1::RaftVote { term: number(13), node_id: number(21), committed: bytes[12] == 2 };
    let at = Acknowledged { next: number(4), vote: (bytes[12] != 0).then_some(vote) };
    (encode(at) == bytes).then_some(at)
}

#[cfg(test)]
mod tests {
    use super::{super::disk::RealDir, *};

    fn entries(next: u64) -> Acknowledged {
        Acknowledged { next, vote: None }
    }

    fn refusal(dir: &dyn Dir, found: Acknowledged) -> String {
        match Mark::open(dir, found) {
            Err(error) => error.to_string(),
            Ok(_) => panic!("opened a log that has lost something"),
        }
    }

    #[test]
    fn a_log_shorter_than_its_mark_is_refused_and_the_first_missing_entry_named() {
        let temp = tempfile::tempdir().unwrap();
        let dir = RealDir::open(temp.path()).unwrap();
        Mark::open(&dir, entries(0)).unwrap().raise(entries(10)).unwrap();
        let message = refusal(&dir, entries(7));
        assert!(message.contains("at entry 7") && message.contains("7 to 9"), "{message}");
        assert!(Mark::open(&dir, entries(10)).is_ok());
    }

    #[test]
    fn a_log_with_an_older_vote_than_its_mark_is_refused() {
        let temp = tempfile::tempdir().unwrap();
        let dir = RealDir::open(temp.path()).unwrap();
        let voted = |term, node_id, committed| Acknowledged {
            next: 3,
            vote: Some(v1::RaftVote { term, node_id, committed }),
        };
        Mark::open(&dir, entries(3)).unwrap().raise(voted(5, 2, true)).unwrap();
        for older in [entries(3), voted(4, 3, true), voted(5, 1, true), voted(5, 2, false)] {
            let message = refusal(&dir, older);
            assert!(message.contains("(vote)") && message.contains("term 5"), "{message}");
        }
        assert!(Mark::open(&dir, voted(5, 2, true)).is_ok());
        assert!(Mark::open(&dir, voted(6, 1, false)).is_ok(), "written, and the mark was not any more");
    }

    #[test]
    fn a_log_cut_on_purpose_is_no_loss() {
        let temp = tempfile::tempdir().unwrap();
        let dir = RealDir::open(temp.path()).unwrap();
        let mut mark = Mark::open(&dir, entries(0)).unwrap();
        mark.raise(entries(10)).unwrap();
        mark.lower(4).unwrap();
        mark.raise(entries(3)).unwrap();
        assert!(Mark::open(&dir, entries(3)).is_err());
        assert!(Mark::open(&dir, entries(4)).is_ok());
    }

    #[test]
    fn an_unreadable_mark_says_nothing() {
        let temp = tempfile::tempdir().unwrap();
        let dir = RealDir::open(temp.path()).unwrap();
        drop(Mark::open(&dir, entries(5)).unwrap());
        dir.open(NAME).unwrap().write_at(b"x", 6).unwrap();
        assert!(Mark::open(&dir, entries(0)).is_ok());
        dir.open(NAME).unwrap().set_size(3).unwrap();
        assert!(Mark::open(&dir, entries(0)).is_ok());
    }
}
