//! Reads who has unsubscribed from a forum since a backup. Only the forums' own files in the newer backups say that.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    path::Path,
};

use loop_atomjump::SUBSCRIPTIONS_MAX;
use loop_peer_store::embedded::read_checkpoint_with_users;
use loop_proto::v1::{self, fact::Kind as Row};

use crate::folder::{Kept, hash_of, source::Source};

/// The ended subscriptions of each forum, from the newest backup that has an intact copy of it.
#[derive(Default)]
pub struct Unsubscribed {
    /// No newer backup has told about these forums yet. Each has the hash of its file in the older backup.
    pending: BTreeMap<u32, String>,
    ended: BTreeMap<u32, Vec<v1::SubscriptionStored>>,
    /// The newest copy of each of these forums could not be read.
    unread: BTreeSet<u32>,
}

impl Unsubscribed {
    /// Begins with the forums of the older backup.
    pub fn since(older: Vec<Kept>) -> Self {
        let pending = older.into_iter().map(|kept| (kept.forum, kept.sha256)).collect();
        Self { pending, ..Self::default() }
    }

    /// Adds the `forums` of a newer backup. The newest backup comes first.
    pub fn read(&mut self, backup: &Path, forums: &[Kept]) {
        let mut changed = Vec::new();
        for kept in forums {
            match self.pending.get(&kept.forum) {
                Some(sha256) if *sha256 == kept.sha256 => _ = self.pending.remove(&kept.forum),
                Some(_) => changed.push(kept),
                None => {}
            }
        }
        if changed.is_empty() {
            return;
        }

        let is_forum = |name: &str| Path::new(name).extension().is_some_and(|end| end == "sql");
        let source = Source::open_only(backup, is_forum).ok();
        for kept in changed {
            if let Some(ended) = source.as_ref().and_then(|source| read_ended(&source.dir, kept)) {
                self.pending.remove(&kept.forum);
                self.ended.insert(kept.forum, ended);
            } else {
                self.unread.insert(kept.forum);
            }
        }
    }

    /// Returns whether somebody may have unsubscribed from this forum without being listed here.
    pub fn is_uncertain(&self, forum: u32) -> bool {
        self.unread.contains(&forum)
    }

    /// Ends the subscriptions among a forum's `rows`. Those of the `accounts` who had none get an ended one, which stops other mail too.
    pub fn apply(&self, forum: u32, rows: &mut Vec<v1::SubscriptionStored>, accounts: &BTreeSet<u32>) {
        let Some(ended) = self.ended.get(&forum) else { return };
        let mut by_user: BTreeMap<u32, _> = rows.iter().map(|row| (row.user_id, *row)).collect();
        for row in ended {
            let can_be_added = accounts.contains(&row.user_id) && by_user.len() < SUBSCRIPTIONS_MAX;
            if can_be_added || by_user.contains_key(&row.user_id) {
                by_user.insert(row.user_id, *row);
            }
        }
        *rows = by_user.into_values().collect();
    }
}

/// Returns the ended subscriptions in a forum's file, or `None` if that is damaged.
fn read_ended(backup: &Path, kept: &Kept) -> Option<Vec<v1::SubscriptionStored>> {
    let path = backup.join(&kept.file);
    if hash_of(&path).ok()? != kept.sha256 {
        return None;
    }
    let mut ended = Vec::new();
    for row in read_checkpoint_with_users(File::open(path).ok()?) {
        match row.ok()? {
            Row::SubscriptionStored(row) if !row.active => ended.push(row),
            // The messages come last.
            Row::MessageStored(_) => break,
            _ => {}
        }
    }
    Some(ended)
}
