//! Takes back messages that a recovery has lost, and that a peer has saved in its folder `forgotten`.
//!
//! They are merged like a backup of this server. They keep their ids, which the recovery has skipped, so tombstones apply to them and a
//! repetition adds nothing. Nobody can verify them, so they never replace a message, and never change a forum that exists.

use std::collections::BTreeSet;

use loop_atomjump::{
    anonymize,
    encryption::{decrypt, has_recipient, is_encrypted},
    import::{is_shown, sanitized},
    unreadable::ciphertext_in,
};
use loop_proto::{
    ids::{ForumId, ForumKey, PeerId},
    sites::Scope,
    v1::{self, backup_step::Step, fact::Kind as Row},
};
use loop_raft_store::machine::{
    Forum, HubState, ID_JUMP_MIN,
    tombstones::{UserTombstone, of_forum},
};
use tokio::task::spawn_blocking;
use tonic::Status;

use super::{
    super::{changes::fresh, context::AdminContext},
    piece::{Import, LeftOut, both},
};

/// Where a saved forum's messages go.
enum Destination {
    Existing(ForumId),
    /// The recovery has lost the whole forum.
    New,
    /// The forum was deleted on purpose.
    Deleted,
    Withheld(String),
}

/// A saved forum, and the recovery that has lost its messages.
#[derive(Clone)]
struct Saved {
    /// Its epoch is 0 if this server does not know it.
    recovery: v1::Recovery,
    key: ForumKey,
    row: v1::ForumStored,
    request: v1::ReclaimRequest,
}

pub(super) async fn take(
    cx: &AdminContext,
    mut request: v1::ReclaimRequest,
) -> Result<v1::ImportReply, Status> {
    fresh(cx).await?;
    let (state, _) = cx.log.state().copy();
    let messages = std::mem::take(&mut request.messages);
    let saved = Saved::new(&state, request).ok_or_else(|| Status::invalid_argument("no forum is named"))?;

    let mut import = Import { cx, state: own_backup(cx, &state), opened: None, notes: Vec::new() };
    let left_out = if saved.recovery.epoch == 0 {
        let lacking = messages.iter().filter(|row| is_shown(row) && saved.is_lacking(&state, row));
        import.withhold(
            lacking.count(),
            saved.row.id,
            "they were saved for a recovery that this server does not know",
        )
    } else {
        import.reclaim(state, saved, messages).await?
    };
    Ok(v1::ImportReply {
        totals: import.state.totals,
        left_out: left_out.unwrap_or_default(),
        forum: import.opened,
        notes: import.notes,
        ..Default::default()
    })
}

/// Whether the server lacks one of the messages in a saved forum's summary, and has not removed it on purpose.
pub(in crate::admin) fn lacks_saved_messages(state: &HubState, summary: &v1::ReclaimRequest) -> bool {
    Saved::new(state, summary.clone()).is_some_and(|saved| {
        !matches!(saved.destination(state), Destination::Deleted)
            && summary.messages.iter().any(|row| saved.is_lacking(state, row))
    })
}

/// The state in which a backup of this server is merged, with all ids that have been given out.
fn own_backup(cx: &AdminContext, state: &HubState) -> v1::ImportState {
    let last = |next: u64| u32::try_from(next - 1).unwrap_or(u32::MAX);
    let had = v1::ImportHead {
        message_first: 1,
        message_last: last(state.ids().message),
        user_first: 1,
        user_last: last(state.ids().user),
    };
    v1::ImportState {
        backup_of: Some(cx.log.group_id()),
        had: Some(had),
        has_end: true,
        is_repeated: true,
        merge: Some(v1::ImportMerge::default()),
        ..Default::default()
    }
}

impl Import<'_> {
    async fn reclaim(
        &mut self,
        state: HubState,
        saved: Saved,
        messages: Vec<v1::MessageStored>,
    ) -> Result<LeftOut, Status> {
        let destination = saved.destination_of(&state, &messages);
        let sifting = saved.clone();
        // This looks through the fingerprints of all forums.
        let sifted = spawn_blocking(move || sifting.sift(&state, messages)).await;
        let Sifted { messages, lacking, impossible, unreadable, has_removed } =
            sifted.map_err(|error| Status::unavailable(error.to_string()))?;
        let refused = self.withhold(
            impossible,
            saved.row.id,
            "their ids may be in use here, or the hubs cannot tell that the lost server wrote and kept them",
        );
        let why = "they are damaged, or were encrypted with another key. They stay in the peer's folder";
        let refused = both(refused, self.withhold(unreadable, saved.row.id, why));
        if has_removed {
            self.notes.push(format!(
                "messages of f{} stay out that were deleted, or whose authors were erased or banned",
                saved.row.id
            ));
        }

        let erased = self.erased();
        let mut rows: Vec<_> =
            messages.into_iter().map(|row| v1::Fact { kind: Some(Row::MessageStored(row)) }).collect();
        rows.retain_mut(|row| !erased.leaves_out(Some(saved.key), row));
        match destination {
            _ if rows.is_empty() => return Ok(refused),
            Destination::Existing(forum) => self.state.forum_id = forum.get(),
            Destination::New => self.reopen(&saved).await?,
            Destination::Deleted => {
                self.notes.push(format!("f{} has been deleted, so its messages stay out", saved.row.id));
                return Ok(refused);
            }
            Destination::Withheld(why) => {
                return Ok(both(self.withhold(lacking, saved.row.id, &why), refused));
            }
        }
        let left_out = self.rows(v1::ImportRows { forum_key: saved.key.0.to_vec().into(), rows }).await?;
        Ok(both(left_out, refused))
    }

    fn withhold(&mut self, messages: usize, forum: u32, why: &str) -> LeftOut {
        self.totals().messages_left_out += messages as u64;
        (messages > 0).then(|| format!("messages of f{forum}: {why}"))
    }

    /// Opens a forum that the recovery has lost. Peers know neither sites nor passwords, so it is closed to strangers.
    async fn reopen(&mut self, saved: &Saved) -> Result<(), Status> {
        let is_closed = !saved.request.is_public;
        let confinement =
            v1::ConfinementRecord { confined: is_closed, members_only: is_closed, by_operator: false };
        self.begin(saved.key, saved.row.clone(), None, confinement).await?;
        fresh(self.cx).await?;
        let id = self.state.forum_id;
        if is_closed && !self.cx.log.read(|state| state.confinement_of(saved.key, None).members_only) {
            return Err(Status::aborted(format!("a visitor has just opened f{id}: run this again")));
        }

        let note = |id| v1::Tombstone { forum: of_forum(saved.notes_key()), id, keep_messages: false };
        let tombstones = vec![note(saved.row.id), note(id)];
        self.propose(Step::Tombstones(v1::TombstonePage { tombstones }), None).await?;
        if is_closed {
            self.notes.push(format!(
                "f{id} may have been private, so it is closed. `hubctl confine forum f{id} --off` opens it to everybody, and \
                 `hubctl forum owner f{id} EMAIL` to one person"
            ));
        }
        Ok(())
    }
}

/// The messages of one request that may be merged.
#[derive(Default)]
struct Sifted {
    messages: Vec<v1::MessageStored>,
    /// How many of them the forum has no fingerprint of.
    lacking: usize,
    /// How many others were refused for their ids or their size.
    impossible: usize,
    /// How many others do not decrypt. They get no placeholder, because another peer may have saved them intact.
    unreadable: usize,
    /// Whether others stay out on purpose.
    has_removed: bool,
}

impl Saved {
    fn new(state: &HubState, mut request: v1::ReclaimRequest) -> Option<Self> {
        let forum = request.forum.take()?;
        let is_meant =
            |one: &&v1::Recovery| one.epoch == request.epoch && one.last_record < one.resumed_record;
        let recovery = state.archive().recoveries.iter().find(is_meant).copied().unwrap_or_default();
        Some(Self { recovery, key: ForumKey::from_bytes(&forum.key)?, row: forum.row?, request })
    }

    /// Whether a message that the server does not have was removed on purpose, or would be.
    fn is_removed(&self, state: &HubState, row: &v1::MessageStored) -> bool {
        let scope = state.sites().of_forum(self.key).unwrap_or(Scope::of_forum(self.key));
        let is_unwanted = |user| {
            let is_erased =
                state.tombstones().of_user(user).is_some_and(|extent| extent != UserTombstone::Account);
            is_erased || state.is_banned(scope, user, state.now())
        };
        row.id <= self.recovery.last_message
            || state.tombstones().covers(self.key, row.id, row.shouted_at_s)
            || row.author_id.is_some_and(is_unwanted)
    }

    fn is_lacking(&self, state: &HubState, row: &v1::MessageStored) -> bool {
        let known = state.forum_by_key(self.key).and_then(|forum| state.known_messages(forum));
        !self.is_removed(state, row)
            && known.is_none_or(|known| known.with_ids(row.id..=row.id).next().is_none())
    }

    /// Higher message ids are another history's, or in use again.
    fn last_skipped(&self) -> u32 {
        self.recovery.last_message.saturating_add(ID_JUMP_MIN as u32)
    }

    /// Whether the hubs have the hash of every message since the recovery, and so know which of the higher ids are free.
    fn knows_later_ids(&self, state: &HubState) -> bool {
        let recovered_at = (self.recovery.epoch / 1000, 0);
        let is_known =
            |forum: &Forum| state.known_messages(forum.id).is_some_and(|known| known.reaches(recovered_at));
        state.forums().filter(|forum| forum.newest_facts > self.recovery.resumed_record).all(is_known)
    }

    /// Tombstones under this key note the old and the new id of a reopened forum. They outlast it, so it is reopened only once.
    fn notes_key(&self) -> ForumKey {
        ForumKey(u128::from(of_forum(self.key) ^ self.recovery.epoch).to_be_bytes())
    }

    /// A ciphertext without a recipient proves that the forum was closed to strangers, whatever the peer says about its password.
    fn destination_of(&self, state: &HubState, messages: &[v1::MessageStored]) -> Destination {
        let was_closed = |row: &v1::MessageStored| {
            is_encrypted(row) && !has_recipient(row) && is_shown(row) && self.is_lacking(state, row)
        };
        let is_open = |id| state.forum(id).is_some_and(|forum| state.is_open_to_all(forum));
        match self.destination(state) {
            Destination::Existing(id)
                if !self.request.is_public && is_open(id) && messages.iter().any(was_closed) =>
            {
                Destination::Withheld(format!(
                    "they were written while the forum was closed to strangers. Close it again. If everybody may see them, add `--public f{}`",
                    self.row.id
                ))
            }
            destination => destination,
        }
    }

    /// Decrypts a message, and returns whether that worked. Hubs have encrypted every placeholder that a volunteer has, so one in plain
    /// could give another message's ciphertext a new recipient.
    fn decrypt(&self, state: &HubState, row: &mut v1::MessageStored) -> bool {
        if !is_encrypted(row) {
            return ciphertext_in(row).is_none();
        }
        row.forum_id == self.row.id && decrypt(state.message_key(), row).is_ok()
    }

    fn destination(&self, state: &HubState) -> Destination {
        let v1::ReclaimRequest { first_message, has_same_password, is_public, peer_id, .. } = self.request;
        let is_noted = |forum: u32| state.tombstones().has_message(self.notes_key(), forum);
        let here = state.forum_by_key(self.key).and_then(|id| state.forum(id));
        if let Some(reopened) = here.filter(|here| is_noted(here.id.get())) {
            return Destination::Existing(reopened.id);
        }

        let was_here =
            has_same_password || first_message <= self.recovery.last_message || is_noted(self.row.id);
        // A rejected history ran beside this one, so its forums can be older than the loss without ever having been here.
        let is_older =
            self.row.owner_since_s < self.recovery.at_ms / 1000 && first_message <= self.last_skipped();
        if is_older && !was_here && here.is_none_or(|here| here.id.get() != self.row.id) {
            let why = "the forum is older than the loss and no longer exists, so it was either deleted or imported in the lost time";
            return Destination::Withheld(why.to_owned());
        }
        let Some(here) = here else { return if was_here { Destination::Deleted } else { Destination::New } };

        let is_same = here.id.get() == self.row.id;
        let confinement = state.confinement_of(self.key, None);
        let is_untrusted = PeerId::new(peer_id).is_some_and(|peer| !state.is_trusted(peer));
        let doubt = match is_same {
            // A forum that was deleted and opened again has a higher id. A lower one is the original, which a rejected history reopened.
            false if was_here && here.id.get() > self.row.id => return Destination::Deleted,
            _ if confinement.confined && is_untrusted => {
                let why = "the forum is confined, and this peer is not trusted. If you believe it, name a copy of its folder with --folder";
                return Destination::Withheld(why.to_owned());
            }
            _ if is_public => return Destination::Existing(here.id),
            true if has_same_password || confinement.members_only => {
                return Destination::Existing(here.id);
            }
            true => "they may have been written behind a password that is lost. Let the owner set a new one"
                .to_owned(),
            false => format!("they may have been private, and {} has the forum's name now", here.id),
        };
        Destination::Withheld(format!(
            "{doubt}. If its readers may see them, add `--public f{}`",
            self.row.id
        ))
    }

    fn sift(&self, state: &HubState, messages: Vec<v1::MessageStored>) -> Sifted {
        let (here, elsewhere) = self.ids_in_use(state, &messages);
        let next = state.ids();
        let last_free = if self.knows_later_ids(state) { u32::MAX } else { self.last_skipped() };

        let known = state.forum_by_key(self.key).and_then(|forum| state.known_messages(forum));
        let knows_all = known.is_some_and(|known| known.is_complete());

        let mut sifted = Sifted::default();
        for mut row in messages.into_iter().filter(is_shown) {
            // A message that the forum has is passed on, because it may repair a copy.
            let is_lacking = !here.contains(&row.id);
            if is_lacking && self.is_removed(state, &row) {
                sifted.has_removed = true;
                // Without all hashes, nobody can tell whether an old message was deleted or lost.
                sifted.impossible += usize::from(row.id <= self.recovery.last_message && !knows_all);
                continue;
            }
            if !self.decrypt(state, &mut row) {
                sifted.unreadable += usize::from(is_lacking);
                continue;
            }
            anonymize::message(&mut row);
            let has_free_id =
                row.id <= last_free && u64::from(row.id) < next.message && !elsewhere.contains(&row.id);
            let has_users = u64::from(row.author_id.max(row.whisper_to_id).unwrap_or(0)) < next.user;
            match sanitized(row) {
                Ok(row) if has_free_id && has_users => {
                    sifted.lacking += usize::from(is_lacking);
                    sifted.messages.push(loop_atomjump::restored(row));
                }
                _ => sifted.impossible += 1,
            }
        }
        sifted
    }

    /// Those ids of `messages` that this forum has, and those that other forums have.
    fn ids_in_use(&self, state: &HubState, messages: &[v1::MessageStored]) -> (BTreeSet<u32>, BTreeSet<u32>) {
        let ids: BTreeSet<u32> = messages.iter().map(|row| row.id).collect();
        let mut here = BTreeSet::new();
        let mut elsewhere = BTreeSet::new();
        let Some((&first, &last)) = ids.first().zip(ids.last()) else { return (here, elsewhere) };
        for forum in state.forums() {
            let Some(known) = state.known_messages(forum.id) else { continue };
            let found = if forum.key == self.key { &mut here } else { &mut elsewhere };
            found.extend(known.with_ids(first..=last).map(|one| one.id).filter(|id| ids.contains(id)));
        }
        (here, elsewhere)
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::command::Body;
    use loop_raft_store::machine::{apply_command, bounds::Bounds};

    use super::*;

    #[test]
    fn a_later_forum_shows_that_the_saved_one_was_deleted_and_a_ciphertext_that_it_was_closed() {
        let key = ForumKey([7; 16]);
        let peer =
            v1::RegisterPeer { name: "p".into(), secret_hash: vec![1; 32].into(), ..Default::default() };
        let forum = v1::OpenForum { key: key.0.to_vec().into(), replicas: vec![1], ..Default::default() };
        let mut state = HubState::new(Bounds::default());
        for (number, body) in (1..).zip([Body::RegisterPeer(peer), Body::OpenForum(forum)]) {
            let command = v1::Command { request_id: vec![number; 16].into(), at_ms: 1, body: Some(body) };
            apply_command(&mut state, command);
        }
        let here = state.forum_by_key(key).unwrap().get();

        let destination = |id, is_public| {
            let saved = Saved {
                recovery: v1::Recovery { last_message: 10, ..Default::default() },
                key,
                row: v1::ForumStored { id, ..Default::default() },
                request: v1::ReclaimRequest { first_message: 5, is_public, ..Default::default() },
            };
            saved.destination(&state)
        };
        assert!(matches!(destination(here - 1, true), Destination::Deleted));
        assert!(matches!(destination(here + 1, false), Destination::Withheld(_)));
        assert!(matches!(destination(here + 1, true), Destination::Existing(_)));

        // The peer claims that the forum had no password.
        let saved = Saved {
            recovery: v1::Recovery::default(),
            key,
            row: v1::ForumStored { id: here, ..Default::default() },
            request: v1::ReclaimRequest { has_same_password: true, ..Default::default() },
        };
        let row = v1::MessageStored { id: 11, active: true, text: "psst".into(), ..Default::default() };
        let mut rows = [loop_atomjump::restored(row)];
        assert!(matches!(saved.destination_of(&state, &rows), Destination::Existing(_)));
        loop_atomjump::encryption::MessageKey::new([1; 32]).encrypt(&mut rows[0]);
        assert!(matches!(saved.destination_of(&state, &rows), Destination::Withheld(_)));
    }
}
