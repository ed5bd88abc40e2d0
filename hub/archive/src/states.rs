//! Replays only the state of a generation, without its rows and files. That is enough to compare copies before one is chosen.

use std::{collections::BTreeSet, io::Read};

use loop_proto::{content::ContentHash, v1};
use loop_raft_store::machine::{self, HubState, level, snapshot};
use prost::Message;

use crate::{
    blob::{BlobReader, pieces_of},
    cipher::Cipher,
    error::Error,
    generation::Generation,
    store::Folder,
};

impl Generation {
    /// The pieces that [`Self::replay_state`] reads.
    #[doc(hidden)]
    pub fn state_pieces(&self) -> BTreeSet<ContentHash> {
        let entries = self.segments.iter().flat_map(|segment| pieces_of(segment.entries.as_ref()));
        entries.chain(pieces_of(self.base.snapshot.as_ref())).collect()
    }

    /// Returns the state at the head's position. `watch` sees the state at each Raft index.
    #[doc(hidden)]
    pub fn replay_state(
        &self,
        cipher: &Cipher,
        folder: &Folder,
        watch: &mut dyn FnMut(&HubState, u64),
    ) -> Result<HubState, Error> {
        let size = self.base.snapshot.as_ref().map_or(0, |blob| blob.size);
        let mut reader = BlobReader::new(cipher, folder, self.base.snapshot.as_ref());
        let mut state = snapshot::read(&mut reader, size, level::KNOWN).map_err(Error::content)?;
        let mut index = self.base.index;
        watch(&state, index);

        for segment in &self.segments {
            let mut bytes = Vec::new();
            BlobReader::new(cipher, folder, segment.entries.as_ref()).read_to_end(&mut bytes)?;
            for command in v1::ArchiveEntries::decode(&bytes[..]).map_err(Error::content)?.commands {
                if !command.is_empty() && machine::apply_bytes(&mut state, command, level::KNOWN).is_err() {
                    return Err(Error::content("it was written by a newer version"));
                }
                index += 1;
                watch(&state, index);
            }
        }
        Ok(state)
    }
}
