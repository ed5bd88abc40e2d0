//! Decides which rows are encrypted for peers, and encrypts each record as it joins the log.
//!
//! Only a record's bytes for peers change. Its typed body stays plain, so nothing else in a hub has to decrypt the log.
//! `docs/design/encryption.md` explains the design.

use std::sync::Arc;

use loop_atomjump::encryption::{MessageKey, is_blank, is_encrypted};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, PeerId, RequestId},
    v1::{self, fact::Kind},
};

use super::{
    aside,
    content::ContentFile,
    forum::Forum,
    old_plaintext::OldPlaintext,
    record::Record,
    replica::Replica,
    row_forms::{EncryptedRows, RowForms},
    state::HubState,
};

impl HubState {
    /// Returns the key of private messages. A cluster has one from [`super::level::RELEASE_0_4`] on.
    pub const fn message_key(&self) -> Option<&MessageKey> {
        self.message_key.as_ref()
    }

    /// Returns whether every visitor may read a forum: it has no password, is not for members only, and is not at a desk.
    pub fn is_open_to_all(&self, forum: &Forum) -> bool {
        let is_at_desk = self.sites.has_desks()
            && self.sites.of_forum(forum.key).is_some_and(|site| self.sites.is_desk(site));
        !is_at_desk && !forum.is_private() && !self.confinement_of(forum.key, None).members_only
    }

    /// Returns which rows of a forum would be encrypted if they were stored now.
    pub fn rows_to_encrypt(&self, forum: &Forum) -> EncryptedRows {
        if self.message_key.is_none() || self.is_confined(forum) && !self.is_exposed(forum) {
            EncryptedRows::None
        } else if self.is_open_to_all(forum) {
            EncryptedRows::WithRecipient
        } else {
            EncryptedRows::All
        }
    }

    /// Returns which rows of a forum its peers may hold as ciphertext, whatever its settings are now.
    pub const fn rows_ever_encrypted(&self, forum: &Forum) -> EncryptedRows {
        forum.occupancy.forms.encrypted
    }

    /// Returns whether a forum's peers may hold plain rows that would be encrypted now.
    pub fn needs_encryption(&self, forum: &Forum) -> bool {
        forum.occupancy.forms.has_plain(self.rows_to_encrypt(forum))
    }

    /// Returns whether untrusted peers must wait for a copy of a forum until its rows are encrypted.
    ///
    /// Rows that were given to volunteers in plain do not hold up the replacement of a lost copy.
    pub fn is_withheld_until_encrypted(&self, forum: &Forum) -> bool {
        self.needs_encryption(forum)
            && (forum.occupancy.forms.plain_while_confined != 0 || !self.is_exposed(forum))
            && !Bug::PlainCopyReleased.is_on()
    }

    /// Returns what volunteers must still remove from their files.
    pub const fn old_plaintext(&self) -> &OldPlaintext {
        &self.old_plaintext
    }

    /// Returns whether the leader waits for a volunteer to be rid of old rows. That is so from the moment of the upgrade.
    pub fn has_old_plaintext(&self) -> bool {
        self.old_plaintext.has_old_users || !self.old_plaintext.peers.is_empty()
    }

    /// Returns whether any forum, retained record or image depends on the key. It scans all of them.
    pub fn has_ciphertext(&self) -> bool {
        self.forums().any(|forum| self.rows_ever_encrypted(forum) != EncryptedRows::None)
            || self.records_after(0).any(|record| record.has_ciphertext())
            || self.uploads.iter().flat_map(|(_, image)| image.files()).any(ContentFile::is_encrypted)
    }
}

/// Gives the cluster its key, and notes that everything written so far is plain.
///
/// `proposal` is the id of the command that raises the level. The leader draws it from a cryptographic generator, and only hubs see it.
pub(super) fn begin(state: &mut HubState, proposal: RequestId) {
    state.message_key = Some(MessageKey::from_seed(&proposal.0));

    let was_written_in = |forum: &&Forum| {
        forum.tasks_appended > 0 || forum.occupancy.finished_ever > 0 || forum.occupancy.has_any()
    };
    let all_plain = |forum: &Forum| {
        let newest = forum.newest_record;
        let is_confined = state.rows_to_encrypt(forum) == EncryptedRows::None;
        let forms = RowForms {
            plain_with_recipient: newest,
            plain_without_recipient: newest,
            plain_while_confined: if is_confined { newest } else { 0 },
            encrypted: EncryptedRows::None,
        };
        (forum.id, forms)
    };
    let written: Vec<_> = state.forums().filter(was_written_in).map(all_plain).collect();

    let now = state.elapsed_time();
    for (forum, forms) in written {
        state.forums.change(forum, now, |forum| forum.occupancy.forms = forms);
    }
}

/// Notes that the background pass has encrypted these rows of a forum, as they were at record `as_of`.
pub(super) fn finish_pass(state: &mut HubState, forum: ForumId, rows: EncryptedRows, as_of: u64) {
    let now = state.elapsed_time();
    state.forums.change(forum, now, |forum| forum.occupancy.forms.note_rewritten(rows, as_of));
}

/// Returns what is left to do if the volunteers among `peers` need a scrub that has not begun yet.
pub(super) fn with_scrub_of(state: &HubState, peers: impl Iterator<Item = PeerId>) -> OldPlaintext {
    let newest_scrub_ms = state.scrub().map_or(0, |scrub| scrub.as_of_ms);
    let mut left = state.old_plaintext.clone();
    left.rewritten_at_ms = state.monotonic_time().0.max(newest_scrub_ms + 1);
    left.peers.extend(peers.filter(|peer| !state.is_trusted(*peer) && !state.is_removed(*peer)));
    left
}

/// Notes that a forum is about to leave all its peers but those in `staying`.
///
/// If the background pass has not finished it, its plain rows remain in the free pages of their databases. So a scrub that has
/// begun earlier must not end the wait for those volunteers.
pub(super) fn note_dropped_copies(state: &mut HubState, forum: ForumId, staying: &[Replica]) {
    if state.old_plaintext.peers.is_empty() {
        return;
    }
    let Some(forum) = state.forum(forum).filter(|forum| state.needs_encryption(forum)) else { return };

    let stays = |peer: PeerId| staying.iter().any(|replica| replica.peer == peer);
    let holders = forum.replicas.iter().map(|replica| replica.peer);
    let leaving: Vec<PeerId> = holders.filter(|peer| !stays(*peer) && !state.is_trusted(*peer)).collect();
    if !leaving.is_empty() {
        state.old_plaintext = with_scrub_of(state, leaving.into_iter());
    }
}

/// Encrypts the private rows of a record that is about to join the log. `facts` are those of its body.
///
/// Returns the forms of its forum's rows after this record, or `None` if it has no forum or the cluster has no key.
pub(super) fn encrypt_record(
    state: &HubState,
    record: &mut Arc<Record>,
    facts: &[v1::Fact],
) -> Option<RowForms> {
    let key = state.message_key()?;
    let forum = state.forum(record.forum?)?;
    let mut rows = state.rows_to_encrypt(forum);
    let mut forms = forum.occupancy.forms;

    if rows == EncryptedRows::None && (record.task().is_some() || messages(facts).next().is_some()) {
        forms.plain_while_confined = record.id.get();
    }
    // Commands carry plain rows. If one does not, the body must still be what a hub reads from a snapshot.
    if messages(facts).any(is_encrypted) {
        *record = Arc::clone(record).with_plain_body(Some(key));
    }
    if messages(facts).any(|row| rows.covers(row)) && !Bug::PrivateRowsPlain.is_on() {
        let encrypted = record.with_encrypted_rows(key, |row| rows.covers(row) && !is_blank(row));
        // Only thousands of plain rows that were kept aside can outgrow a message to a peer. They are left to the background pass.
        if encrypted.bytes() <= aside::SAID_AGAIN_BYTES_MAX {
            *record = encrypted;
        } else {
            rows = EncryptedRows::None;
        }
    }

    for row in messages(facts) {
        if rows.covers(row) || is_encrypted(row) {
            forms.note_encrypted(row);
        } else {
            forms.note_plain(row, record.id.get());
        }
    }
    Some(forms)
}

/// Returns the rows that these facts store, except for blank ones.
fn messages(facts: &[v1::Fact]) -> impl Iterator<Item = &v1::MessageStored> {
    facts.iter().filter_map(|fact| match &fact.kind {
        Some(Kind::MessageStored(row)) if !is_blank(row) => Some(row),
        _ => None,
    })
}
