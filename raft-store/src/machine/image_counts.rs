//! Images that are kept for a whole forum, because it is not known which of its messages show them: those of early releases, of held
//! messages, and of more messages than are noted. The leader reads such forums, and says what it has found.

use std::collections::BTreeSet;

use loop_proto::{
    ids::{ForumId, MessageId},
    uploads::UploadName,
    v1,
};

use super::{
    evolve::Change,
    forum::Forum,
    level,
    sites::{Kind, Value},
    state::HubState,
    uploads::{MESSAGES_MAX, Upload, UploadStep},
};

/// So many messages of one image are worth reporting: one more than are noted.
pub const FOUND_MAX: usize = MESSAGES_MAX + 1;
/// A restore that has brought no image for so long, and has not ended, is taken to be abandoned.
const RESTORE_MS: u64 = 86_400_000;

impl HubState {
    /// The images that can be counted now, each with the forums in which to look; `None`: in all.
    pub fn uncounted_images(&self) -> impl Iterator<Item = (UploadName, Option<&BTreeSet<ForumId>>)> {
        let is_due = self.level >= level::RELEASE_0_2 && !self.is_restoring_images();
        let held = self.held_images(self.uploads.uncounted().map(|(_, upload)| upload));
        let mut are_all_reliable = None;
        self.uploads.uncounted().take_while(move |_| is_due).filter_map(move |(name, upload)| {
            let is_countable = match upload.is_pinned {
                true => *are_all_reliable
                    .get_or_insert_with(|| self.forums().all(|forum| self.is_reliable(forum))),
                false => {
                    upload.forums.iter().filter_map(|id| self.forum(*id)).all(|forum| self.is_reliable(forum))
                }
            };
            (is_countable && !held.contains(&name))
                .then(|| (name, (!upload.is_pinned).then_some(&upload.forums)))
        })
    }

    /// How many images stay for now, although perhaps no message shows them.
    pub fn uncountable_images(&self) -> usize {
        let held = self.held_images(self.uploads.uncounted().map(|(_, upload)| upload));
        self.uploads.uncounted().filter(|(name, _)| !held.contains(name)).count()
            - self.uncounted_images().count()
    }

    /// Whether a restore may have brought an image, and not yet its messages.
    fn is_restoring_images(&self) -> bool {
        let at_ms = self.sites.backups().images_restored_at_ms;
        at_ms != 0 && self.elapsed_time().0 < at_ms + RESTORE_MS
    }

    /// Whether a forum can be read now so that no lying peer can leave a message out, which would cost its image.
    fn is_reliable(&self, forum: &Forum) -> bool {
        let is_anchor = |peer| self.peer(peer).is_some_and(|peer| peer.anchor_of.is_some());
        let is_verified = self.known_messages(forum.id).is_some_and(|known| known.is_complete());
        forum.gap.is_none() && !self.is_deserted(forum) && (is_verified || forum.serving().all(is_anchor))
    }

    /// The images of the held messages of all sites in whose forums these are kept.
    fn held_images<'a>(&self, uploads: impl Iterator<Item = &'a Upload>) -> BTreeSet<UploadName> {
        let forums = uploads.flat_map(|upload| &upload.forums);
        let sites: BTreeSet<_> = forums.filter_map(|id| self.sites.of_forum(self.forum(*id)?.key)).collect();
        let texts =
            sites.into_iter().flat_map(|site| self.sites.of_kind(site, Kind::Held)).filter_map(|entry| {
                if let Value::Held(held) = &entry.value { Some(held.text.as_str()) } else { None }
            });
        texts.flat_map(UploadName::all_in).collect()
    }
}

/// Notes the messages that were found. If these are all, the image goes with the last of them.
pub(super) fn decide(state: &HubState, command: &v1::CountImages) -> Vec<Change> {
    if state.is_restoring_images() {
        return Vec::new();
    }
    let counted = command.images.iter().filter_map(|count| {
        let name = UploadName::of_wire(count.name.as_ref()?);
        Some((name, state.uploads.upload(name).filter(|upload| upload.is_uncounted())?, &count.messages))
    });
    let held = state.held_images(counted.clone().map(|(_, upload, _)| upload));
    let mut changes = Vec::new();
    for (name, upload, found) in counted.filter(|(name, ..)| !held.contains(name)) {
        let (mut upload, mut is_complete) = (upload.clone(), found.len() < FOUND_MAX);
        for (message, forum) in found.iter().filter_map(|found| if_shown(state, found)) {
            if upload.messages.len() < MESSAGES_MAX {
                upload.messages.insert(message, forum);
            }
            is_complete &= upload.messages.contains_key(&message);
        }
        if is_complete {
            (upload.forums, upload.is_pinned) = (BTreeSet::new(), false);
        }
        let is_orphan = is_complete && upload.messages.is_empty();
        changes.push(Change::UploadStepped(if is_orphan {
            UploadStep::Removed(name)
        } else {
            UploadStep::Stored(name, upload)
        }));
    }
    changes
}

/// The message, unless it has been deleted since it was read.
pub(super) fn if_shown(state: &HubState, found: &v1::NamingMessage) -> Option<(MessageId, ForumId)> {
    let (id, forum) = (found.message_id, state.forum(ForumId::new(found.forum_id)?)?);
    let known = state.known_messages(forum.id).filter(|known| known.is_complete());
    let is_deleted = state.tombstones.has_message(forum.key, id)
        || known.is_some_and(|known| known.with_ids(id..=id).next().is_none());
    (!is_deleted).then_some((MessageId::new(id)?, forum.id))
}
