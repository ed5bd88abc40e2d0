//! Replays the snapshot and the log of a generation. That needs neither its rows nor its files.

use std::{
    collections::BTreeSet,
    io::{self, Read},
};

use loop_proto::{content::ContentHash, v1};
use loop_raft_store::machine::{self, Event, HubState, level, snapshot};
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
    pub fn state_pieces(&self) -> BTreeSet<ContentHash> {
        let entries = self.segments.iter().flat_map(|segment| pieces_of(segment.entries.as_ref()));
        entries.chain(pieces_of(self.base.snapshot.as_ref())).collect()
    }

    /// Returns the state at the head's position.
    pub fn replay_state(&self, cipher: &Cipher, folder: &Folder) -> Result<HubState, Error> {
        self.replay(cipher, folder, &mut |_, _| {}, &mut |_| Ok(()))
    }

    /// Does the same, while `watch` sees the state at each Raft index, and `on_event` sees what the entries cause.
    pub(crate) fn replay(
        &self,
        cipher: &Cipher,
        folder: &Folder,
        watch: &mut dyn FnMut(&HubState, u64),
        on_event: &mut dyn FnMut(Event) -> io::Result<()>,
    ) -> Result<HubState, Error> {
        let size = self.base.snapshot.as_ref().map_or(0, |blob| blob.size);
        let mut reader = BlobReader::new(cipher, folder, self.base.snapshot.as_ref());
        let mut state = snapshot::read(&mut reader, size, level::KNOWN).map_err(Error::content)?;
        let mut index = self.base.index;
        watch(&state, index);

        for segment in &self.segments {
            let mut bytes = Vec::new();
            BlobReader::new(cipher, folder, segment.entries.as_ref()).read_to_end(&mut bytes)?;
            // From a slice, so that what the state keeps of a command does not keep its whole segment.
            for command in v1::ArchiveEntries::decode(&bytes[..]).map_err(Error::content)?.commands {
                if !command.is_empty() {
                    let applied = machine::apply_bytes(&mut state, command, level::KNOWN)
                        .map_err(|_| Error::content("it was written by a newer version"))?;
                    applied.events.into_iter().try_for_each(&mut *on_event)?;
                }
                index += 1;
                watch(&state, index);
            }
        }

        let end = self.head.position.unwrap_or_default();
        if (index, state.now().0) != (end.index, end.at_ms) {
            return Err(Error::Content(format!(
                "its entries end at {index}, and its head says {}",
                end.index
            )));
        }
        Ok(state)
    }
}
