//! Compares a rebuilt anchor's folder with what the state says that it must have.

use std::{collections::BTreeMap, path::Path};

use loop_atomjump::encryption::decrypt;
use loop_peer::backend::embedded::Salvage;
use loop_proto::{ids::ForumId, v1::fact::Kind};
use loop_raft_store::machine::{HubState, KnownMessages, Salvaged};

use crate::{error::Error, selection::files_of};

/// What the comparison has found.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Verified {
    /// How many messages the database shows.
    pub messages: u64,
    /// The forums that should be there and are not whole, with the number of messages that are missing or altered.
    pub damaged: BTreeMap<ForumId, usize>,
    /// The paths of the files that should be there and are not.
    pub missing_files: Vec<String>,
}

/// One forum's fingerprints, and how many of them no row has matched yet.
struct Tally {
    known: KnownMessages,
    unmatched: usize,
}

/// Reads the finished database in the folder `anchor` back.
pub fn verify(state: &HubState, salvaged: &Salvaged, anchor: &Path) -> Result<Verified, Error> {
    let (mut verified, mut tallies) = (Verified::default(), BTreeMap::new());
    for forum in
        state.forums().filter(|forum| state.archives_forum(forum) || salvaged.forums.contains(&forum.id))
    {
        if !salvaged.forums.contains(&forum.id) {
            verified.damaged.insert(forum.id, 0);
        }
        let known = state.known_messages(forum.id);
        tallies.extend(known.map(|known| (forum.id, Tally { unmatched: known.count(), known })));
    }

    let database = Salvage::of_folder(anchor);
    if let Some(damage) = &database.damage {
        return Err(Error::Content(format!("the new database is damaged: {damage}")));
    }
    database.each_row(|row| {
        if let Kind::MessageStored(mut row) = row
            && row.active
            && decrypt(state.message_key(), &mut row).is_ok()
        {
            verified.messages += 1;
            if let Some(Tally { known, unmatched }) =
                ForumId::new(row.forum_id).and_then(|id| tallies.get_mut(&id))
            {
                let found = known.fingerprint(&row);
                *unmatched -= usize::from(known.between(found.place(), None).next() == Some(&found));
            }
        }
        Ok::<_, Error>(())
    })?;

    let unmatched = tallies.into_iter().map(|(forum, tally)| (forum, tally.unmatched));
    verified.damaged.extend(unmatched.filter(|(_, count)| *count > 0));
    let missing = files_of(state, |file| state.archives_file(file) && !salvaged.files.contains(&file.hash));
    verified.missing_files = missing.map(|(path, _)| path).collect();
    Ok(verified)
}
