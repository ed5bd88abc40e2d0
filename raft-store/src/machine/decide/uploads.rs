//! Uploaded pictures: whose each is, whether there is room for it, and which of them messages name.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{
    ids::{ForumId, ForumKey, MessageId},
    sites::Scope,
    uploads::{UploadName, Variant},
    v1::{self, RejectionCode, outcome::Kind},
};

use super::{
    super::{
        evolve::Change,
        level,
        sites::{Entry, Key, Kind as EntryKind, Value},
        state::HubState,
        uploads::{
            StoreUpload, Upload, UploadLimit, UploadStep,
            eviction::{BYTES_OF_ACCOUNT_MAX, BYTES_OF_VISITOR_MAX},
        },
    },
    decision::{Decided, Decision, check_room_for_work, known_forum, known_peer, rejection, untrusted},
    session::BegunSession,
};

/// A proposal that is sent again finds its picture there: nobody else has that number.
pub(super) fn store(state: &HubState, command: StoreUpload) -> Decided {
    let StoreUpload { session, number, is_document, small, large } = command;
    for peer in small.holders.iter().chain(&large.holders) {
        known_peer(state, *peer)?;
    }
    check_room_for_work(state)?;
    if state.is_blocked(small.served_hash()) || state.is_blocked(large.served_hash()) {
        return Err(rejection(RejectionCode::BreaksRules, 0, 0));
    }
    let session = BegunSession::find(state, session)?;
    let user = session.record.user_id;
    let name = UploadName { user, number, is_document };
    let answer = Kind::UploadStored(v1::UploadStored { user_id: user });
    if state.uploads.get(name, Variant::Small).is_some() {
        return Ok(Decision::unchanged(answer));
    }
    let now = state.elapsed_time();
    let going: BTreeSet<UploadName> = if state.level >= level::PREVIEW_2 {
        state
            .check_upload(Some(&session.record), small.served_size() + large.served_size())
            .map_err(reached)?;
        BTreeSet::new()
    } else {
        let is_visitor = session.record.email.is_empty();
        let bytes_max = if is_visitor { BYTES_OF_VISITOR_MAX } else { BYTES_OF_ACCOUNT_MAX };
        state.uploads.evicted_by_bytes(user, small.size + large.size, bytes_max, now)
    };
    let upload = Upload {
        small,
        large,
        stored_at: now,
        forums: BTreeSet::new(),
        messages: BTreeMap::new(),
        is_pinned: false,
        is_withheld: state.level >= level::RELEASE_0_2,
    };
    check_holders(state, &upload)?;
    let steps = going.into_iter().map(UploadStep::Removed).chain([UploadStep::Stored(name, upload)]);
    let changes = session.changes(state).into_iter().chain(steps.map(Change::UploadStepped));
    Ok(Decision { answer, changes: changes.collect() })
}

/// The pictures that a message names from the moment it is in the log: so they go with it, whenever it is deleted.
pub(super) fn named_by(
    state: &HubState,
    message: MessageId,
    forum: ForumId,
    names: &BTreeSet<UploadName>,
) -> Vec<Change> {
    if state.level < level::PREVIEW_1 {
        return Vec::new();
    }
    let steps = names
        .iter()
        .filter_map(|name| state.uploads.named_by(*name, message, forum, state.level >= level::RELEASE_0_2));
    let is_known =
        |step: &UploadStep| state.level >= level::PREVIEW_2 || !matches!(step, UploadStep::Pinned(_));
    steps.filter(is_known).map(Change::UploadStepped).collect()
}

/// Ends the hold that these entries, which leave a site's inbox, have on their authors' own pictures. Anybody can write the address of
/// another's picture, so a discarded message must not take that away.
pub(super) fn release_held(state: &HubState, scope: Scope, removed: &[Key]) -> Vec<Change> {
    let pictures_of = |entry: &Entry| {
        let Value::Held(held) = &entry.value else { return Vec::new() };
        let forum = state.forum_by_key(ForumKey::of_name(held.forum.as_bytes()));
        let own = UploadName::all_in(&held.text).into_iter().filter(|name| name.user == held.user_id);
        own.filter_map(|name| Some((name, forum?))).collect()
    };
    let leaving =
        removed.iter().filter(|_| state.level >= level::RELEASE_0_2).filter_map(|key| state.sites.get(key));
    let mut released: BTreeSet<_> = leaving.flat_map(|entry| pictures_of(entry)).collect();
    released.retain(|(name, forum)| state.uploads.can_be_released(*name, *forum));
    if !released.is_empty() {
        let waiting =
            state.sites.of_kind(scope, EntryKind::Held).filter(|entry| !removed.contains(&entry.key));
        waiting.flat_map(|entry| pictures_of(entry)).for_each(|kept| _ = released.remove(&kept));
    }
    released
        .into_iter()
        .map(|(name, forum)| Change::UploadStepped(UploadStep::Released(name, forum)))
        .collect()
}

/// Limits of users do not apply: these pictures were acknowledged once.
pub(super) fn restore(state: &HubState, restored: BTreeMap<UploadName, Upload>) -> Decided {
    let new = restored.keys().filter(|name| state.uploads.upload(**name).is_none()).count();
    if (state.uploads.len() + new) as u64 > state.bounds.images_max {
        return Err(reached((UploadLimit::All, state.bounds.images_max)));
    }
    let mut changes = Vec::with_capacity(restored.len());
    // Its messages follow, and until then it must not be taken for one that no message shows.
    if state.level >= level::RELEASE_0_2 && restored.values().any(Upload::is_uncounted) {
        let images_restored_at_ms = state.elapsed_time().0;
        changes
            .push(super::backup::noted(v1::BackupState { images_restored_at_ms, ..state.sites.backups() }));
    }
    for (name, upload) in restored {
        upload
            .files()
            .iter()
            .flat_map(|file| &file.holders)
            .try_for_each(|peer| known_peer(state, *peer).map(drop))?;
        upload.named_in().try_for_each(|forum| known_forum(state, forum).map(drop))?;
        let upload = match state.uploads.upload(name) {
            Some(known) => known.clone().merged(upload),
            None => {
                // Its messages follow, and a public one lets it go to volunteers. They have it already if the backup knew it as public.
                let was_public = state.level >= level::RELEASE_0_3
                    && state.needs_trusted_peer(None)
                    && upload.holders().any(|peer| !state.is_trusted(peer));
                let is_withheld = state.level >= level::RELEASE_0_2 && !was_public;
                let upload = Upload { stored_at: state.elapsed_time(), is_withheld, ..upload };
                check_holders(state, &upload).map(|()| upload)?
            }
        };
        changes.push(Change::UploadStepped(UploadStep::Stored(name, upload)));
    }
    Ok(Decision::done(changes))
}

pub(super) fn check_holders(state: &HubState, upload: &Upload) -> Result<(), v1::Rejection> {
    let other = upload.holders().find(|peer| !state.is_trusted(*peer));
    other.filter(|_| state.needs_trusted_peer(Some(upload))).map_or(Ok(()), |peer| Err(untrusted(peer)))
}

pub(super) fn reached((limit, bound): (UploadLimit, u64)) -> v1::Rejection {
    rejection(RejectionCode::Full, limit as u64, bound)
}

impl HubState {
    /// Returns the uploads that a new text names. A hub of release 1.0.0 would take a document's name for that of a picture.
    pub fn uploads_in(&self, text: &str) -> BTreeSet<UploadName> {
        let mut names = UploadName::all_in(text);
        names.retain(|name| !name.is_document || self.level >= level::RELEASE_2_0);
        names
    }

    /// Whether the user of a session may store a picture of so many bytes; else the limit that refuses it, and its value.
    pub fn check_upload(
        &self,
        session: Option<&v1::SessionRecord>,
        bytes: u64,
    ) -> Result<(), (UploadLimit, u64)> {
        if self.level < level::PREVIEW_2 {
            return Ok(());
        }
        let bounds = &self.bounds;
        let (count, held) = session.map_or((0, 0), |session| self.uploads.usage_of(session.user_id));
        let (of_bytes, bytes_max) = match session.is_some_and(|session| !session.email.is_empty()) {
            true => (UploadLimit::BytesOfAccount, bounds.account_image_bytes_max),
            false => (UploadLimit::BytesOfVisitor, bounds.visitor_image_bytes_max),
        };
        let limits = [
            (UploadLimit::All, self.uploads.len() as u64 + 1, bounds.images_max),
            (UploadLimit::OfUser, count + 1, bounds.user_images_max),
            (of_bytes, held + bytes, bytes_max),
        ];
        limits
            .into_iter()
            .find(|(_, needed, most)| needed > most)
            .map_or(Ok(()), |(limit, _, most)| Err((limit, most)))
    }
}

pub(super) fn keep(state: &HubState, forum: ForumId, names: BTreeSet<UploadName>) -> Decided {
    let forum = known_forum(state, forum)?.id;
    let named = names.into_iter().filter(|name| state.uploads.can_be_named(*name, forum));
    let changes = named.map(|name| Change::UploadStepped(UploadStep::Named(name, forum))).collect();
    Ok(Decision::done(changes))
}
