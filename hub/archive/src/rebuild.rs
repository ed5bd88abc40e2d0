//! Replays a generation into a state, and writes the rows and files of an anchor for it.
//!
//! The state machine applies its own snapshot and entries, so a new table of the state needs no code here.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{DirBuilder, File, OpenOptions},
    io::{self, BufReader, BufWriter, Seek, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::Path,
};

use bytes::Bytes;
use loop_peer_store::embedded::Rebuild;
use loop_proto::{content::ContentHash, ids::ForumId, v1};
use loop_raft_store::machine::{Event, HubState, Salvaged, snapshot};
use prost::Message;
use sha2::{Digest, Sha256};

use crate::{
    blob::{BlobReader, read_frame, write_frame},
    cipher::Cipher,
    error::Error,
    generation::{Generation, Lender},
    selection::select,
    store::Folder,
};

/// What a generation has given.
pub struct Rebuilt {
    /// The state at the head's position.
    pub state: HubState,
    /// The anchor's database, which the caller finishes.
    pub database: Rebuild,
    /// What the anchor's folder has.
    pub salvaged: Salvaged,
}

/// The facts of a replayed record. They wait in a file, because only the last state says which forums the anchor gets.
#[derive(Message)]
struct Spooled {
    #[prost(uint64)]
    record: u64,
    #[prost(uint32, optional)]
    forum: Option<u32>,
    #[prost(bytes = "bytes")]
    facts: Bytes,
}

/// A generation whose pieces are all in a folder.
struct Reader<'a> {
    generation: &'a Generation,
    cipher: &'a Cipher,
    folder: &'a Folder,
}

impl Generation {
    /// Rebuilds from the pieces in `folder`, with `anchor` as the anchor's new folder. What volunteers have too fills it up
    /// to `room` bytes. `watch` sees the state at each Raft index.
    pub fn rebuild(
        &self,
        cipher: &Cipher,
        folder: &Folder,
        anchor: &Path,
        room: u64,
        watch: &mut dyn FnMut(&HubState, u64),
    ) -> Result<Rebuilt, Error> {
        let (reader, database) = (Reader { generation: self, cipher, folder }, Rebuild::begin(anchor)?);
        let mut spool = tempfile::tempfile_in(anchor)?;
        let state = reader.replay(&spool, watch)?;
        let salvaged = select(self, &state, &bytes_by_forum(&mut spool)?, room);

        spool.rewind()?;
        reader.write_rows(&salvaged.forums, spool, &database)?;
        for forum in salvaged.forums.iter().filter_map(|forum| state.forum(*forum)) {
            database.note_password(
                forum.id.get(),
                if forum.access.passwords == 0 { 0 } else { state.newest() },
            )?;
        }
        reader.write_files(&salvaged.files, &anchor.join("content"))?;
        Ok(Rebuilt { state, database, salvaged })
    }
}

impl Reader<'_> {
    fn blob(&self, blob: Option<&v1::Blob>) -> BlobReader<'_> {
        BlobReader::new(self.cipher, self.folder, blob)
    }

    fn replay(&self, spool: &File, watch: &mut dyn FnMut(&HubState, u64)) -> Result<HubState, Error> {
        let mut spool = BufWriter::new(spool);
        let mut keep = |record: Option<Spooled>| {
            record.map_or(Ok(()), |record| write_frame(&mut spool, &record.encode_to_vec()))
        };
        for Lender { generation, forums } in &self.generation.lenders {
            let is_lent = |one: &Spooled| {
                one.forum.and_then(|forum| forums.get(&forum)).is_some_and(|last| one.record <= *last)
            };
            let mut on_event = |event| keep(spooled(event).filter(is_lent));
            generation.replay(self.cipher, self.folder, &mut |_, _| {}, &mut on_event)?;
        }
        let state =
            self.generation.replay(self.cipher, self.folder, watch, &mut |event| keep(spooled(event)))?;
        spool.flush()?;
        Ok(state)
    }

    fn write_rows(&self, forums: &BTreeSet<ForumId>, spool: File, database: &Rebuild) -> Result<(), Error> {
        let is_wanted = |id: u32| ForumId::new(id).is_none_or(|forum| forums.contains(&forum));
        for rows in self.generation.rows.values().filter(|rows| is_wanted(rows.forum_id)) {
            let mut facts = BufReader::new(self.blob(rows.facts.as_ref()));
            while let Some(v1::Fact { kind }) = read_frame(&mut facts)? {
                database.add(kind.ok_or_else(|| Error::content("it has a row of a newer version"))?)?;
            }
        }

        let mut spool = BufReader::new(spool);
        while let Some(Spooled { record, forum, facts }) = read_frame(&mut spool)? {
            let id = forum.unwrap_or(0);
            if is_wanted(id) && self.generation.rows.get(&id).is_none_or(|rows| rows.cursor < record) {
                database.apply(record, forum, &facts)?;
            }
        }
        Ok(())
    }

    fn write_files(&self, wanted: &BTreeSet<ContentHash>, dir: &Path) -> Result<(), Error> {
        DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        for (hash, archived) in self.generation.files.iter().filter(|(hash, _)| wanted.contains(hash)) {
            let mut out = OpenOptions::new()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(dir.join(hash.to_string()))?;
            io::copy(&mut self.blob(archived.content.as_ref()), &mut out)?;
        }
        Ok(())
    }
}

fn bytes_by_forum(spool: &mut File) -> Result<BTreeMap<u32, u64>, Error> {
    spool.rewind()?;
    let (mut spool, mut bytes) = (BufReader::new(spool), BTreeMap::new());
    while let Some(Spooled { forum, facts, .. }) = read_frame(&mut spool)? {
        *bytes.entry(forum.unwrap_or(0)).or_default() += facts.len() as u64;
    }
    Ok(bytes)
}

fn spooled(event: Event) -> Option<Spooled> {
    let Event::RecordAppended(record) = event else { return None };
    let facts = record.facts_for_peers()?;
    Some(Spooled { record: record.id.get(), forum: record.forum.map(ForumId::get), facts })
}

/// What a state at this Raft index is compared by.
pub fn mark_of(state: &HubState, index: u64) -> v1::StateMark {
    struct Hasher(Sha256);

    impl Write for Hasher {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.update(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    let mut hasher = Hasher(Sha256::new());
    snapshot::write(state, &mut hasher).expect("a hash takes all bytes");
    v1::StateMark { index, sha256: hasher.0.finalize().to_vec().into() }
}
