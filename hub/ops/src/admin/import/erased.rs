//! What a group knows of the ids in a backup: where they are here, and which of them it has deleted since.
//!
//! The ids in a backup of this group are ours. Those of another group get a place at their first restore, which is noted, and keep it.
//! Earlier releases gave them a new place each time. So a row may have had several ids here, and a tombstone under any of them counts.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    slice,
};

use loop_atomjump::{
    import::{Raised, Renumbering},
    normalize, traces,
};
use loop_proto::{
    content::ContentHash,
    ids::{ForumId, ForumKey},
    sites::Scope,
    uploads::UploadName,
    v1::{self, fact::Kind as Row},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Kind, Value},
    tombstones::{Tombstones, UserTombstone, of_customer, of_forum},
};

/// What was deleted, by the ids of one backup. A repeated move counts as a backup here. Of any other import, nothing was.
#[derive(Default)]
pub(super) struct Erased {
    tombstones: Tombstones,
    /// The backup is of this group, or names none and may be.
    pub is_own: bool,
    /// It is of this group for certain, so its ids stay as they are.
    pub keeps_ids: bool,
    /// Where its ids are here. Empty: they have no place yet, or the group is too old to note it.
    pub places: Vec<Raised>,
    /// The notes of those places.
    pub notes: Vec<v1::Restoration>,
    /// The id of the backup's group.
    source: u64,
    /// The highest id of a message in the backup.
    message_last: u32,
    /// Earlier restores in their order: whether each was of this group, or else of the same one as this backup; and its new ids.
    restores: Vec<(bool, Raised)>,
}

/// The notes of all restores, the earliest first.
pub(super) fn restorations(state: &HubState) -> impl Iterator<Item = v1::Restoration> {
    let entries = state.sites().of_kind(Scope::GROUP, Kind::Restoration);
    entries.filter_map(|entry| if let Value::Restoration(of) = &entry.value { Some(**of) } else { None })
}

impl Erased {
    /// For the import in `import`, into the group with the id `own`.
    pub fn of(state: &HubState, own: u64, import: &v1::ImportState) -> Self {
        if let Some(moving) = &import.moving {
            return Self::of_move(state, moving, &import.joined);
        }
        let Some((source, scrub)) = import.backup_of.zip(state.scrub()) else { return Self::default() };
        let had = import.had.unwrap_or_default();
        let last = had.message_last;
        // The backups of release 6f0cca18 name no group. One of ours has only ids from before the upgrade.
        let is_own = |group, last: u32| {
            if group == 0 { u64::from(last) < scrub.first_message_id } else { group == own }
        };
        let is_of_source =
            |of: &v1::Restoration| of.group_id == source && (source != 0 || of.message_last == last);
        let restores = restorations(state).filter_map(|of| {
            let was_own = is_own(of.group_id, of.message_last);
            (was_own || is_of_source(&of)).then(|| (was_own, Raised::from(&of)))
        });
        let keeps_ids = source != 0 && source == own;
        let places = match keeps_ids {
            true => vec![Raised { had, ..Raised::default() }],
            false => restorations(state).filter(is_of_source).map(|of| Raised::from(&of)).collect(),
        };
        Self {
            tombstones: state.tombstones().clone(),
            is_own: is_own(source, last),
            keeps_ids,
            places,
            notes: restorations(state).filter(is_of_source).collect(),
            source,
            message_last: last,
            restores: restores.collect(),
        }
    }

    fn of_move(state: &HubState, moving: &v1::Moving, joined: &[v1::ImportJoined]) -> Self {
        let places: Vec<Raised> = moving.places.iter().map(Raised::from).collect();
        // A user who has been merged with an account here is erased with that account.
        let joined = joined.iter().map(|who| (who.user_id, who.joins_user_id)).collect();
        let merged = Raised { joined, ..Raised::default() };
        let restores = places.iter().cloned().chain([merged]).map(|raised| (false, raised)).collect();
        Self { tombstones: state.tombstones().clone(), places, restores, ..Self::default() }
    }

    /// Whether a user of the backup has not been restored to the end yet.
    pub fn is_new_user(&self, user: u32) -> bool {
        self.notes.iter().any(|of| of.is_unfinished && (of.user_first..=of.user_last).contains(&user))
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

    /// The ranges of ids that the backup's messages have had here.
    pub fn message_ranges(&self) -> impl Iterator<Item = RangeInclusive<u32>> {
        let restored = self.restores.iter().map(|(_, Raised { had, messages, .. })| {
            had.message_first.saturating_add(*messages)..=had.message_last.saturating_add(*messages)
        });
        self.is_own.then_some(0..=self.message_last).into_iter().chain(restored).filter(|ids| !ids.is_empty())
    }

    /// Whether the fingerprints of a forum here have one of those ids.
    pub fn has_history(&self, state: &HubState, forum: ForumId) -> bool {
        state
            .known_messages(forum)
            .is_some_and(|known| self.message_ranges().any(|ids| known.with_ids(ids).next().is_some()))
    }

    /// The ids that a message of the backup has had here.
    pub fn message_ids(&self, id: u32) -> BTreeSet<u32> {
        self.ids(id, |raised, id| Renumbering::new(slice::from_ref(raised)).message(id))
    }

    /// Each way in which messages of the backup may have been renumbered here, with the accounts that are `joined` now or without.
    pub fn renumberings(&self, joined: &BTreeMap<u32, u32>) -> Vec<Vec<Raised>> {
        let earlier = self.restores.iter().map(|(_, raised)| vec![raised.clone()]);
        let mut all: Vec<Vec<Raised>> = std::iter::once(self.places.clone()).chain(earlier).collect();
        all.retain(|ranges| !ranges.is_empty());
        if self.is_own && !self.keeps_ids {
            let had = v1::ImportHead {
                message_first: 1,
                message_last: u32::MAX,
                user_first: 1,
                user_last: u32::MAX,
            };
            all.push(vec![Raised { had, ..Raised::default() }]);
        }
        all.dedup();
        all.iter_mut().for_each(|ranges| ranges[0].keeps_sessions = true);
        for at in 0..if joined.is_empty() { 0 } else { all.len() } {
            all.push(all[at].clone());
            all[at][0].joined.clone_from(joined);
        }
        all
    }

    /// Whether a forum of the backup is this one here. Ids of forums are never used twice.
    pub fn is_same_forum(&self, of_backup: u32, here: ForumId) -> bool {
        self.is_own && of_backup == here.get()
    }

    fn has_message(&self, forum: ForumKey, id: u32) -> bool {
        self.covers(forum, id, u64::MAX)
    }

    fn covers(&self, forum: ForumKey, id: u32, at_s: u64) -> bool {
        self.message_ids(id).into_iter().any(|id| self.tombstones.covers(forum, id, at_s))
            || self.source != 0
                && self
                    .tombstones
                    .has_message(ForumKey(u128::from(self.at_source(of_forum(forum))).to_be_bytes()), id)
    }

    /// Stands for a forum in tombstones that keep the ids of the backup's group. So these need neither a forum nor an id here.
    pub const fn at_source(&self, forum: u64) -> u64 {
        forum ^ self.source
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

    /// Whether a site has erased a user of the backup since that was made. [`Scope::GROUP`] stands for any site.
    pub fn has_customer(&self, site: Scope, user: u32) -> bool {
        let mark = |user| of_forum(of_customer(site, user));
        let is_erased_here = |user| {
            self.message_ids(self.message_last)
                .into_iter()
                .any(|last| self.tombstones.has_any_after(mark(user), last))
        };
        self.ids(user, Raised::user).into_iter().any(is_erased_here)
            || self.source != 0
                && self.tombstones.has_any_after(self.at_source(mark(user)), self.message_last)
    }

    /// Whether a row stays out. Of one that comes, the traces of erased users go.
    pub fn leaves_out(&self, forum: Option<ForumKey>, row: &mut v1::Fact) -> bool {
        match (&mut row.kind, forum) {
            _ if self.tombstones.is_empty() => false,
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
            .flat_map(|file| [&file.sha256, &file.plain_sha256])
            .filter_map(|sha256| ContentHash::from_bytes(sha256));
        // A restore that asks which images to send gives the time of their message, which may have expired.
        let at_s = if image.stored_at_ms == 0 { u64::MAX } else { image.stored_at_ms / 1000 };
        let is_deleted = |message: &v1::NamingMessage| {
            forum.is_some_and(|forum| self.covers(forum, message.message_id, at_s))
        };
        hashes.any(|hash| state.is_blocked(hash))
            || image.name.is_some_and(|name| {
                !UploadName::of_wire(&name).is_imported() && self.has_all_of(name.user_id)
            })
            || image.forums.is_empty() && !image.messages.is_empty() && image.messages.iter().all(is_deleted)
    }

    /// Whether an entry of a site stays out. A ban outlasts an erasure, but not the name in it. An event may name anybody.
    pub fn has_entry(&self, state: &HubState, entry: &mut v1::SiteEntry) -> bool {
        let site = Scope::from_bytes(&entry.scope).filter(|scope| *scope != Scope::GROUP);
        let is_gone =
            |user| self.of_user(user).is_some() || site.is_some_and(|site| self.has_customer(site, user));
        let is_about = entry.users_mut().into_iter().any(|user| is_gone(*user));
        match &mut entry.value {
            Some(Value::Event(event)) => {
                let is_unknown = |text: &str| {
                    normalize::address(text).is_some_and(|email| state.accounts().get(&email).is_none())
                };
                let user = |text: &str| text.rsplit_once("(user ")?.1.split_once(')')?.0.parse().ok();
                let is_erased = |text: &str| is_unknown(text) || user(text).is_some_and(is_gone);
                return is_erased(&event.actor) || is_erased(&event.detail);
            }
            Some(Value::Block(block)) => {
                return is_gone(block.blocker) || self.of_user(block.blocked).is_some();
            }
            Some(Value::Ban(ban)) if is_about => ban.name.clear(),
            Some(
                Value::Site(_) | Value::Forum(_) | Value::FormerSite(_) | Value::Purge(_) | Value::Erasure(_),
            ) => {}
            _ => return is_about,
        }
        false
    }
}
