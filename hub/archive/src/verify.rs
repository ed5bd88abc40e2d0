//! Compares a rebuilt anchor's folder with what the state says that it must have.

use std::{collections::BTreeMap, path::Path};

use loop_atomjump::encryption::decrypt;
use loop_peer_store::embedded::Salvage;
use loop_proto::{ids::ForumId, v1::fact::Kind};
use loop_raft_store::machine::{EditedTexts, HubState, KnownMessages, Salvaged};

use crate::{error::Error, selection::files_of};

/// What the comparison has found.
#[derive(Debug, Default)]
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
    let mut verified = Verified::default();
    let mut tallies = BTreeMap::new();
    let mut edits = BTreeMap::new();
    for forum in
        state.forums().filter(|forum| state.archives_forum(forum) || salvaged.forums.contains(&forum.id))
    {
        if !salvaged.forums.contains(&forum.id) {
            verified.damaged.insert(forum.id, 0);
        }
        let known = state.known_messages(forum.id);
        tallies.extend(known.map(|known| (forum.id, Tally { unmatched: known.count(), known })));
        edits.insert(forum.id, EditedTexts::of(state, forum));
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
            let Some(forum) = ForumId::new(row.forum_id) else { return Ok(()) };
            // Hubs do not show a text from before an edit, so that message is lost although it has no fingerprint.
            if edits.get(&forum).is_some_and(|edits| edits.is_superseded(&row)) {
                *verified.damaged.entry(forum).or_default() += 1;
            }
            if let Some(Tally { known, unmatched }) = tallies.get_mut(&forum) {
                let found = known.fingerprint(&row);
                *unmatched -= usize::from(known.between(found.place(), None).next() == Some(&found));
            }
        }
        Ok::<_, Error>(())
    })?;

    for (forum, tally) in tallies.into_iter().filter(|(_, tally)| tally.unmatched > 0) {
        *verified.damaged.entry(forum).or_default() += tally.unmatched;
    }
    let missing = files_of(state, |file| state.archives_file(file) && !salvaged.files.contains(&file.hash));
    verified.missing_files = missing.map(|(path, _)| path).collect();
    Ok(verified)
}

#[cfg(test)]
mod tests {
    use loop_peer_store::embedded::Rebuild;
    use loop_proto::v1::{self, command::Body, outcome};
    use loop_raft_store::machine::{Bounds, apply_command, level};

    use super::*;

    const FORUM: u32 = 178;

    fn whisper(id: u32, text: &str) -> Kind {
        Kind::MessageStored(v1::MessageStored {
            id,
            forum_id: FORUM,
            active: true,
            status: v1::MessageStatus::Final.into(),
            text: text.into(),
            html: format!("{text} <em title='Edited'>(edited)</em>"),
            whisper_to_address: "192.0.2.1".into(),
            ..Default::default()
        })
    }

    /// Returns a state whose only forum has these rows, and too many of them to keep their fingerprints.
    fn state_without_fingerprints(rows: &[Kind]) -> HubState {
        let rows = rows.iter().map(|row| v1::Fact { kind: Some(row.clone()) }).collect();
        let forum = v1::OpenForum { key: vec![7; 16].into(), replicas: vec![1], ..Default::default() };
        let commands = [
            Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }),
            Body::RegisterPeer(v1::RegisterPeer { secret_hash: vec![1; 32].into(), ..Default::default() }),
            Body::OpenForum(forum),
            Body::StoreRows(v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 }),
        ];
        let bounds = Bounds { fingerprints_max: 2, message_id_first: 10_000, ..Bounds::STANDARD };
        let mut state = HubState::new(bounds);
        for (number, body) in (1..).zip(commands) {
            let command = v1::Command { request_id: vec![number; 16].into(), at_ms: 1, body: Some(body) };
            let kind = apply_command(&mut state, command).outcome.kind;
            assert!(!matches!(kind, Some(outcome::Kind::Rejection(_))), "{kind:?}");
        }
        state
    }

    #[test]
    fn a_text_from_before_an_edit_is_reported_although_its_message_has_no_fingerprint() {
        let forum = ForumId::new(FORUM).unwrap();
        let state = state_without_fingerprints(&[1, 2, 3].map(|id| whisper(id, "new")));
        let mut salvaged = Salvaged::default();
        salvaged.forums.insert(forum);

        for (archived_text, expected) in [("new", None), ("old", Some(&1))] {
            let anchor = tempfile::tempdir().unwrap();
            let database = Rebuild::begin(anchor.path()).unwrap();
            database.add(Kind::ForumStored(v1::ForumStored { id: FORUM, ..Default::default() })).unwrap();
            for row in [whisper(1, archived_text), whisper(2, "new"), whisper(3, "new")] {
                database.add(row).unwrap();
            }
            database.finish(state.newest()).unwrap();

            let verified = verify(&state, &salvaged, anchor.path()).unwrap();
            assert_eq!(verified.damaged.get(&forum), expected, "{archived_text}");
        }
    }
}
