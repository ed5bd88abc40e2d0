//! A *ledger* says what a move has sent to the hubs, so that its next run sends only what has changed on the old server.
//!
//! It has no text of a message and no address. It has a *mark* for each value instead, which is a short hash.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
};

use loop_atomjump::new_rows;
use loop_proto::{
    ids::ForumKey,
    v1::{self, fact::Kind as Row, import_part::Kind as Part},
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::import::open;

/// The hash of a value. Its lowest bit is set if the hubs have the row for certain, which they may not after an interruption.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark(u32);

impl Mark {
    /// The hubs have the row, with its former value or with a newer one.
    const EITHER: Self = Self(1);

    fn of(value: &impl Serialize) -> Self {
        let hash = Sha256::digest(serde_json::to_vec(value).expect("texts and numbers are valid JSON"));
        Self(u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]) | 1)
    }

    /// Returns whether the row may not have arrived.
    pub const fn may_be_missing(self) -> bool {
        self.0 & 1 == 0
    }

    /// Returns whether the hubs may have another value than `newer`.
    pub const fn differs_from(self, newer: Self) -> bool {
        self.0 | 1 != newer.0 | 1
    }

    /// Returns the mark that holds while `self` is on its way to replace `before`.
    fn in_flight(self, before: Option<Self>) -> Self {
        match before {
            None => Self(self.0 & !1),
            Some(before) if before.differs_from(self) => Self(before.0 & Self::EITHER.0),
            Some(before) => before,
        }
    }
}

/// The marks of rows, by the ids that they have on the old server.
pub type Marks = BTreeMap<u32, Mark>;

fn marks_in_flight(before: &mut Marks, after: &Marks) {
    for (id, mark) in after {
        before.insert(*id, mark.in_flight(before.get(id).copied()));
    }
}

/// The marks of one account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountMarks {
    pub address: Mark,
    pub password: Mark,
    pub is_confirmed: Mark,
}

/// The marks of a forum's own row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub password: Mark,
    pub title: Mark,
    pub writers: Mark,
    pub group_user: Mark,
}

/// The marks of one forum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForumMarks {
    /// This is its id here. It is 0 until a run has brought the forum and has finished.
    pub id: u32,
    /// The move has put it into the site. If it has left since, it stays outside.
    pub has_joined: bool,
    pub settings: Settings,
    pub subscribers: Marks,
    pub messages: Marks,
}

/// All that a dump has, or all that the hubs have got from the dumps of one server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Ledger {
    pub users: BTreeSet<u32>,
    pub accounts: BTreeMap<u32, AccountMarks>,
    /// The forums are listed by their keys, in hex.
    pub forums: BTreeMap<String, ForumMarks>,
}

/// Returns the key of a forum as a ledger has it.
pub fn hex_of(key: &[u8]) -> String {
    ForumKey::from_bytes(key).map(ForumKey::to_hex).unwrap_or_default()
}

impl Ledger {
    /// Reads a converted dump.
    pub fn of_file(file: &Path) -> io::Result<Self> {
        let mut ledger = Self::default();
        let mut parts = open(file)?;
        while let Some(part) = parts.next_kind()? {
            ledger.add(part);
        }
        Ok(ledger)
    }

    fn add(&mut self, part: Part) {
        match part {
            Part::Account(account) => {
                let marks = AccountMarks {
                    address: Mark::of(&account.email),
                    password: Mark::of(&(account.user_id, &account.password_hash)),
                    is_confirmed: Mark::of(&account.confirmed),
                };
                self.accounts.insert(account.user_id, marks);
            }
            Part::Forum(v1::ImportForum { key, row: Some(row) }) => {
                self.forums.entry(hex_of(&key)).or_default().settings = Settings {
                    password: Mark::of(&(row.id, &row.password_hash)),
                    title: Mark::of(&(&row.title, &row.subscribers_limit)),
                    writers: Mark::of(&new_rows::is_read_only(&row)),
                    group_user: Mark::of(&row.group_user_id),
                };
            }
            Part::Rows(rows) => {
                let key = hex_of(&rows.forum_key);
                rows.rows.into_iter().filter_map(|row| row.kind).for_each(|row| self.add_row(&key, row));
            }
            _ => {}
        }
    }

    fn add_row(&mut self, key: &str, row: Row) {
        match (row, self.forums.get_mut(key)) {
            (Row::UserStored(user), _) => _ = self.users.insert(user.id),
            (Row::SubscriptionStored(row), Some(forum)) => {
                forum.subscribers.insert(row.user_id, Mark::of(&row.active));
            }
            (Row::MessageStored(row), Some(forum)) => {
                let shown = (&row.text, &row.html, row.shouted_at_s, row.author_id, row.whisper_to_id);
                forum.messages.insert(row.id, Mark::of(&shown));
            }
            _ => {}
        }
    }

    /// Returns the number of its messages.
    pub fn messages(&self) -> usize {
        self.forums.values().map(|forum| forum.messages.len()).sum()
    }

    /// Returns the highest id of a message.
    pub fn newest_message(&self) -> Option<u32> {
        self.forums.values().filter_map(|forum| forum.messages.keys().next_back()).max().copied()
    }

    /// Takes over all that `before` has and this dump lacks, so that nothing counts as deleted.
    pub fn keep_all_of(&mut self, before: &Self) {
        for (user, marks) in &before.accounts {
            self.accounts.entry(*user).or_insert(*marks);
        }
        for (key, earlier) in &before.forums {
            let forum = self.forums.entry(key.clone()).or_insert_with(|| earlier.clone());
            for (own, kept) in
                [(&mut forum.messages, &earlier.messages), (&mut forum.subscribers, &earlier.subscribers)]
            {
                for (id, mark) in kept {
                    own.entry(*id).or_insert(*mark);
                }
            }
        }
    }

    /// Notes that a run begins to send `dump`. Whenever that run is interrupted, the ledger then says no more than is certain.
    pub fn begin(&mut self, dump: &Self) {
        for (user, after) in &dump.accounts {
            let before = self.accounts.get(user).copied();
            let marks = AccountMarks {
                address: after.address.in_flight(before.map(|marks| marks.address)),
                password: after.password.in_flight(before.map(|marks| marks.password)),
                is_confirmed: after.is_confirmed.in_flight(before.map(|marks| marks.is_confirmed)),
            };
            self.accounts.insert(*user, marks);
        }
        for (key, after) in &dump.forums {
            let before = self.forums.get(key).map(|forum| forum.settings);
            let forum = self.forums.entry(key.clone()).or_default();
            forum.settings = Settings {
                password: after.settings.password.in_flight(before.map(|marks| marks.password)),
                title: after.settings.title.in_flight(before.map(|marks| marks.title)),
                writers: after.settings.writers.in_flight(before.map(|marks| marks.writers)),
                group_user: after.settings.group_user.in_flight(before.map(|marks| marks.group_user)),
            };
            marks_in_flight(&mut forum.subscribers, &after.subscribers);
            marks_in_flight(&mut forum.messages, &after.messages);
        }
    }

    /// Notes that a run has sent all of `dump`. What the hubs have `refused` stays uncertain, so the next run sends it again.
    pub fn finish(&mut self, mut dump: Self, refused: &Refused, ids_here: &BTreeMap<String, u32>) {
        for user in &refused.accounts {
            dump.accounts.extend(self.accounts.get(user).map(|marks| (*user, *marks)));
        }
        for (key, forum) in &mut dump.forums {
            let before = self.forums.remove(key).unwrap_or_default();
            if refused.forums.contains(key) {
                *forum = before;
                continue;
            }
            // A forum that has been closed here is opened again only for new messages. Any other namesake is somebody else's.
            let may_be_opened = before.id == 0 || before.messages.values().any(|mark| mark.may_be_missing());
            forum.id = ids_here.get(key).copied().filter(|_| may_be_opened).unwrap_or(before.id);
            forum.has_joined = before.has_joined && before.id == forum.id;
        }
        dump.forums.retain(|key, forum| forum.id != 0 || refused.forums.contains(key));
        // A forum that is gone from the old server stays here, and may come back there.
        for (key, ForumMarks { id, has_joined, .. }) in std::mem::take(&mut self.forums) {
            dump.forums
                .extend((id != 0).then(|| (key, ForumMarks { id, has_joined, ..ForumMarks::default() })));
        }
        dump.users.append(&mut self.users);
        *self = dump;
    }
}

/// What the hubs have left out of a run.
#[derive(Default)]
pub struct Refused {
    /// These are the keys of forums, in hex.
    pub forums: BTreeSet<String>,
    /// These are the users of accounts.
    pub accounts: BTreeSet<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_in_flight_has_the_next_run_send_whatever_may_not_have_arrived() {
        let [old, new] = ["old", "new"].map(|text| Mark::of(&text));
        let is_sent = |mark: Mark, next: Mark| (mark.may_be_missing(), mark.differs_from(next));

        assert_eq!(is_sent(old.in_flight(Some(old)), old), (false, false), "it was not sent at all");
        assert_eq!(is_sent(new.in_flight(None), new), (true, false), "it is new");
        assert_eq!(is_sent(new.in_flight(Some(old)), new), (false, true), "it has changed");
        assert_eq!(is_sent(new.in_flight(Some(old)), old), (false, true), "it has changed back");
        assert_eq!(
            is_sent(new.in_flight(Some(old.in_flight(None))), new),
            (true, true),
            "two runs were interrupted"
        );
    }
}
