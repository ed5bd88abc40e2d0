//! Stores the due rows of one forum again. The state machine encrypts them, and refuses any that has changed since it was read.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use loop_atomjump::{anonymize, encryption, import};
use loop_hub_consensus::log::ProposeError;
use loop_hub_fleet::integrity::Checker;
use loop_proto::{
    ids::{ForumId, ForumKey, PeerId},
    v1::{self, RejectionCode, extension::Command},
};
use loop_raft_store::machine::{
    EncryptedRows, Fingerprint, Forum, HubState, KnownMessages, Verification, tombstones::Tombstones,
};
use prost::Message;
use tokio::time::sleep;

use super::{
    context::{PassContext, Unfinished},
    subscribers,
    survey::{self, Copies},
    verdict::{self, Found, Statement},
};
use crate::{agreement::fresh, batch::rows_that_fit};

/// Messages that are read together, which is one page of a peer.
const READ_AT_ONCE: usize = 500;
/// The size of one command. Encryption pads each row, and adds a third.
const BATCH_ROWS: usize = 48;
const BATCH_BYTES: u64 = 20 << 10;
/// The time that a peer gets for the writes that were open when the pass began.
const OPEN_TASKS_WITHIN: Duration = Duration::from_secs(1);

/// Returns the command which says that the forum is done. `sources` are its connected copies, and `slow` collects those that waste time.
pub(super) async fn rewrite(
    cx: &PassContext,
    id: ForumId,
    sources: &[PeerId],
    slow: &mut BTreeSet<PeerId>,
) -> Result<v1::ForumEncrypted, Unfinished> {
    let (as_of, rows) = cx.read(id, |state, forum| (state.newest(), state.rows_to_encrypt(forum)))?;
    if rows == EncryptedRows::None {
        // The forum was confined a moment ago, so its rows would be stored in plaintext.
        return Err(Unfinished::Unavailable);
    }
    await_open_tasks(cx, id, as_of).await?;
    let copies = cx.read(id, |state, forum| Copies {
        serving: forum.serving().count(),
        has_volunteers: forum.serving().any(|peer| !state.is_trusted(peer)),
        has_all_fingerprints: state.known_messages(id).is_some_and(|known| known.is_complete()),
    })?;

    let surveys =
        survey::of_copies(cx, id, rows, sources, slow, |survey| survey.speaks_for_all(copies)).await;
    let are_enough = survey::are_enough(&surveys, copies);
    // This saves reading the copies twice. A failure must not hold up the encryption, and the schedule tries again afterwards.
    let _ = subscribers::adopt(cx, id, as_of, &surveys).await;
    let mut due: Vec<u32> = surveys.into_iter().flat_map(|survey| survey.due).collect();
    due.sort_unstable();
    due.dedup();

    let mut sources: Vec<PeerId> = sources.iter().copied().filter(|peer| !slow.contains(peer)).collect();
    let mut left = None;
    for ids in due.chunks(READ_AT_ONCE) {
        left = rewrite_some(cx, id, ids, &mut sources).await?.or(left);
    }
    match left {
        _ if !are_enough => Err(Unfinished::TooFewCopies),
        Some(message) => Err(Unfinished::Message(message)),
        None => Ok(v1::ForumEncrypted { forum_id: id.get(), as_of, all_rows: rows == EncryptedRows::All }),
    }
}

/// An open task from before `as_of` may have a private request, which a new copy would be sent.
async fn await_open_tasks(cx: &PassContext, id: ForumId, as_of: u64) -> Result<(), Unfinished> {
    let has_older =
        |_: &HubState, forum: &Forum| forum.oldest_open_task().is_some_and(|task| task.get() <= as_of);
    if cx.read(id, has_older)? {
        sleep(OPEN_TASKS_WITHIN).await;
    }
    if cx.read(id, has_older)? { Err(Unfinished::OpenTask) } else { Ok(()) }
}

/// What the state knew of some messages just before they were read.
struct Expectation {
    read_at: u64,
    key: ForumKey,
    known: Option<KnownMessages>,
    fingerprints: BTreeMap<u32, Fingerprint>,
    tombstones: Tombstones,
    unfinished: BTreeSet<u32>,
}

impl Expectation {
    /// `ids` are ascending, and at least one.
    fn new(state: &HubState, forum: &Forum, ids: &[u32]) -> Self {
        let known = state.known_messages(forum.id);
        let in_range = known.iter().flat_map(|known| known.with_ids(ids[0]..=ids[ids.len() - 1]));
        let wanted = in_range.filter(|message| ids.binary_search(&message.id).is_ok());
        let fingerprints = wanted.map(|message| (message.id, *message)).collect();

        let mut unfinished = BTreeSet::new();
        if forum.occupancy.unfinished > 0 {
            let own = state.blank_unfinished_rows().filter(|row| row.forum_id == forum.id.get());
            unfinished.extend(own.map(|row| row.id));
        }
        let tombstones = state.tombstones().clone();
        Self { read_at: state.newest(), key: forum.key, known, fingerprints, tombstones, unfinished }
    }

    /// Returns whether the state alone shows that this is no finished, visible message.
    fn is_not_shown(&self, id: u32) -> bool {
        let knows_all = self.known.as_ref().is_some_and(KnownMessages::is_complete);
        self.unfinished.contains(&id) || knows_all && !self.fingerprints.contains_key(&id)
    }

    fn judge(&self, row: v1::MessageStored) -> Found {
        let verify = |known: &KnownMessages| known.verify(&row, self.fingerprints.get(&row.id));
        let verification = self.known.as_ref().map_or(Verification::Unverifiable, verify);
        let accepted = match verification {
            _ if encryption::is_encrypted(&row) || row.encoded_len() > import::plain_bytes_max(&row) => None,
            Verification::Verified => Some(row),
            _ if self.tombstones.covers(self.key, row.id, row.shouted_at_s) => return Found::Nothing,
            Verification::Unverifiable => import::sanitized(row).ok(),
            _ => None,
        };
        let Some(mut row) = accepted else { return Found::Wrong };
        anonymize::message(&mut row);
        Found::Row(Box::new(row))
    }
}

/// Reads and stores these messages. Returns one of those that are left for the next attempt. Peers that do not answer leave `sources`.
async fn rewrite_some(
    cx: &PassContext,
    forum: ForumId,
    ids: &[u32],
    sources: &mut Vec<PeerId>,
) -> Result<Option<u32>, Unfinished> {
    fresh(&cx.log).await?;
    let expected = cx.read(forum, |state, forum| Expectation::new(state, forum, ids))?;
    let mut rewrites = Vec::new();
    let mut undecided: BTreeMap<u32, Vec<Statement>> = BTreeMap::new();
    for &id in ids {
        if expected.is_not_shown(id) {
            rewrites.push(v1::MessageRewrite { id, row: None, fingerprint: None });
        } else {
            undecided.insert(id, Vec::new());
        }
    }

    let mut checker = Checker::new(&cx.log, &cx.mesh, forum);
    for peer in sources.clone() {
        let wanted: BTreeSet<u32> = undecided.keys().copied().collect();
        let mut rows = BTreeMap::new();
        let answer = checker.visit(peer, &wanted, |row| drop(rows.insert(row.id, expected.judge(row)))).await;
        // A copy that has become outdated answers too, with old rows.
        if answer.is_err() || !cx.read(forum, |_, forum| forum.is_served_by(peer))? {
            sources.retain(|other| *other != peer);
            continue;
        }

        let serving = cx.read(forum, |_, forum| forum.serving().count())?;
        let is_trusted = cx.is_trusted(peer);
        undecided.retain(|&id, statements| {
            statements.push(Statement { is_trusted, found: rows.remove(&id).unwrap_or(Found::Nothing) });
            let fingerprint = expected.fingerprints.get(&id).map(|known| known.hash);
            let row = match verdict::decide(statements, fingerprint.is_some(), serving) {
                Some(Found::Row(row)) => Some(*row),
                Some(Found::Nothing) => None,
                Some(Found::Wrong) | None => return true,
            };
            rewrites.push(v1::MessageRewrite { id, row, fingerprint });
            false
        });
    }

    let changed = store(cx, forum, expected.read_at, rewrites).await?;
    Ok(changed.or(undecided.into_keys().next()))
}

/// Proposes the rewrites in batches. A message that somebody has changed meanwhile holds up no other, and is returned.
async fn store(
    cx: &PassContext,
    forum: ForumId,
    read_at: u64,
    mut rewrites: Vec<v1::MessageRewrite>,
) -> Result<Option<u32>, Unfinished> {
    let mut changed = None;
    while !rewrites.is_empty() {
        let count = batch_len(&rewrites);
        let command =
            v1::RewriteMessages { forum_id: forum.get(), read_at, messages: rewrites[..count].to_vec() };
        match cx.propose(Command::RewriteMessages(command)).await {
            Ok(()) => drop(rewrites.drain(..count)),
            Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::NotCaughtUp => {
                let at = rewrites.iter().position(|rewrite| u64::from(rewrite.id) == no.held);
                changed = Some(rewrites.remove(at.ok_or(Unfinished::Unavailable)?).id);
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(changed)
}

/// Returns how many of these go into the next command, which is at least one.
pub(super) fn batch_len(rows: &[impl Message]) -> usize {
    rows_that_fit(rows, BATCH_BYTES).min(BATCH_ROWS)
}
