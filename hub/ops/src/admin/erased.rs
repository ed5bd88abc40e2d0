//! Keeps out of a restored backup what this group has deleted since.
//!
//! A restore gives messages and users new ids, so each one is noted. A row of a backup has then had several ids here, and a tombstone
//! under any of them counts.

use std::{collections::BTreeSet, ops::RangeInclusive};

use loop_atomjump::{import::Raised, normalize, traces};
use loop_proto::{
    content::ContentHash,
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1::{self, fact::Kind as Row},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Kind, Value},
    tombstones::{Tombstones, UserTombstone},
};

/// What was deleted, by the ids of one backup. Of an import that is no backup, nothing was.
#[derive(Default)]
pub(super) struct Erased {
    tombstones: Tombstones,
    /// The backup is of this group, so its ids were ours.
    pub is_own: bool,
    /// The highest id of a message in the backup.
    message_last: u32,
    /// Earlier restores in their order: whether each was of this group, or else of the same one as this backup; and its new ids.
    restores: Vec<(bool, Raised)>,
}

/// The entry that notes a restore.
pub(super) fn restoration(group_id: u64, raised: &Raised) -> v1::Restoration {
    let v1::ImportHead { message_first, message_last, user_first, user_last, .. } = raised.had;
    let (messages_raised, users_raised, users_raised_below) =
        (raised.messages, raised.users, raised.users_below);
    v1::Restoration {
        group_id,
        message_first,
        message_last,
        messages_raised,
        user_first,
        user_last,
        users_raised,
        users_raised_below,
    }
}

impl Erased {
    /// For the import in `import`, into the group with the id `own`.
    pub fn of(state: &HubState, own: u64, import: &v1::ImportState) -> Self {
        let Some((source, scrub)) = import.backup_of.zip(state.scrub()) else { return Self::default() };
        let last = import.had.unwrap_or_default().message_last;
        // The backups of release 6f0cca18 name no group. One of ours has only ids from before the upgrade.
        let is_own = |group, last: u32| {
            if group == 0 { u64::from(last) < scrub.first_message_id } else { group == own }
        };
        let restores = state.sites().of_kind(Scope::GROUP, Kind::Restoration).filter_map(|entry| {
            let Value::Restoration(of) = &entry.value else { return None };
            let v1::Restoration { message_first, message_last, user_first, user_last, .. } = **of;
            let had = v1::ImportHead { message_first, message_last, user_first, user_last };
            let (messages, users, users_below) = (of.messages_raised, of.users_raised, of.users_raised_below);
            let was_own = is_own(of.group_id, message_last);
            let is_related = was_own || of.group_id == source && (source != 0 || message_last == last);
            is_related.then(|| (was_own, Raised { messages, users, users_below, had, ..Raised::default() }))
        });
        Self {
            tombstones: state.tombstones().clone(),
            is_own: is_own(source, last),
            message_last: last,
            restores: restores.collect(),
        }
    }

    /// The ids that something of the backup has had here.
    fn ids(&self, id: u32, raise: impl Fn(&Raised, u32) -> Option<u32>) -> BTreeSet<u32> {
        let mut ids = BTreeSet::from_iter(self.is_own.then_some(id));
        for (was_own, raised) in &self.restores {
            let before = if *was_own { Vec::from_iter(ids.iter().copied()) } else { vec![id] };
            ids.extend(before.into_iter().filter_map(|id| raise(raised, id)));
        }
        ids
    }

    /// The same, where earlier restores have joined the accounts that `current` joins. They did not record that.
    pub fn joined(mut self, current: &Raised) -> Self {
        self.restores.iter_mut().for_each(|(_, raised)| raised.joined.clone_from(&current.joined));
        self
    }

    /// The ranges of ids that the backup's messages have had here.
    pub fn message_ranges(&self) -> impl Iterator<Item = RangeInclusive<u32>> {
        let restored = self.restores.iter().map(|(_, Raised { had, messages, .. })| {
            had.message_first.saturating_add(*messages)..=had.message_last.saturating_add(*messages)
        });
        self.is_own.then_some(0..=self.message_last).into_iter().chain(restored).filter(|ids| !ids.is_empty())
    }

    /// A message of the backup under each of the ids that it has had here.
    pub fn versions(&self, row: &v1::MessageStored, forum: ForumId) -> Vec<v1::MessageStored> {
        let mut versions =
            Vec::from_iter(self.is_own.then(|| v1::MessageStored { forum_id: forum.get(), ..row.clone() }));
        for (was_own, raised) in &self.restores {
            for before in if *was_own { versions.clone() } else { vec![row.clone()] } {
                if let Some(Row::MessageStored(after)) =
                    raised.row(Row::MessageStored(before), Some(forum), u64::MAX)
                {
                    versions.push(after);
                }
            }
        }
        versions
    }

    /// Whether a forum of the backup is this one here. Ids of forums are never used twice.
    pub fn is_same_forum(&self, of_backup: u32, here: ForumId) -> bool {
        self.is_own && of_backup == here.get()
    }

    fn has_message(&self, forum: ForumKey, id: u32) -> bool {
        self.covers(forum, id, u64::MAX)
    }

    fn covers(&self, forum: ForumKey, id: u32, at_s: u64) -> bool {
        let raise = |raised: &Raised, id: u32| {
            (raised.had.message_first..=raised.had.message_last)
                .contains(&id)
                .then(|| id.saturating_add(raised.messages))
        };
        self.ids(id, raise).into_iter().any(|id| self.tombstones.covers(forum, id, at_s))
    }

    /// Whether a user of the backup is this one here.
    pub fn is_same_user(&self, of_backup: u32, here: u32) -> bool {
        self.ids(of_backup, Raised::user).contains(&here)
    }

    pub fn of_user(&self, user: u32) -> Option<UserTombstone> {
        self.ids(user, Raised::user).into_iter().filter_map(|user| self.tombstones.of_user(user)).max()
    }

    fn has_all_of(&self, user: u32) -> bool {
        self.of_user(user) == Some(UserTombstone::Everything)
    }

    /// Whether a row stays out. Of one that comes, the traces of erased users go.
    pub fn leaves_out(&self, forum: Option<ForumKey>, row: &mut v1::Fact) -> bool {
        match (&mut row.kind, forum) {
            (Some(Row::MessageStored(row)), Some(forum)) => {
                if let Some(left) = traces::without_traces(
                    row,
                    |user| self.has_all_of(user),
                    |id| self.has_message(forum, id),
                ) {
                    *row = left;
                }
                self.covers(forum, row.id, row.shouted_at_s)
                    || row.author_id.is_some_and(|user| self.has_all_of(user))
            }
            (Some(Row::SubscriptionStored(row)), _) => self.of_user(row.user_id).is_some(),
            (Some(Row::UserStored(row)), _) => self.of_user(row.id).is_some(),
            _ => false,
        }
    }

    /// Whether an image stays out; `forum` is the one whose messages show it.
    pub fn has_image(&self, state: &HubState, forum: Option<ForumKey>, image: &v1::Upload) -> bool {
        let mut hashes = [&image.small, &image.large]
            .into_iter()
            .flatten()
            .filter_map(|file| ContentHash::from_bytes(&file.sha256));
        let is_deleted = |message: &v1::NamingMessage| {
            forum.is_some_and(|forum| self.has_message(forum, message.message_id))
        };
        hashes.any(|hash| state.is_blocked(hash))
            || image.name.is_some_and(|name| self.has_all_of(name.user_id))
            || image.forums.is_empty() && !image.messages.is_empty() && image.messages.iter().all(is_deleted)
    }

    /// Whether an entry of a site stays out. A ban outlasts an erasure, but not the name in it. An event may name anybody.
    pub fn has_entry(&self, state: &HubState, entry: &mut v1::SiteEntry) -> bool {
        let is_about = entry.users_mut().into_iter().any(|user| self.of_user(*user).is_some());
        match &mut entry.value {
            Some(Value::Event(event)) => {
                let is_gone = |text: &str| {
                    normalize::address(text).is_some_and(|email| state.accounts().get(&email).is_none())
                };
                let user = |text: &str| text.rsplit_once("(user ")?.1.split_once(')')?.0.parse().ok();
                let is_erased =
                    |text: &str| is_gone(text) || user(text).is_some_and(|user| self.of_user(user).is_some());
                return is_erased(&event.actor) || is_erased(&event.detail);
            }
            Some(Value::Ban(ban)) if is_about => ban.name.clear(),
            Some(Value::Site(_) | Value::Purge(_) | Value::Erasure(_)) => {}
            _ => return is_about,
        }
        false
    }
}
