//! Says which people and forums lose something when a server moves, so that its operator can tell them.
//!
//! A *party* is a user or a forum. It is named by its address or title, and by the id that it had on the old server.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use loop_atomjump::import::why_useless;
use loop_proto::{ids::ForumId, v1, words::counted};

use super::{
    super::{EmbeddedBackend, store::Snapshot},
    format::Table,
    people::account,
    values::NOT_UTF8,
};
use crate::BackendError;

const SAME_ADDRESS: &str = "only the login of these accounts, because one with a lower id has the same address, whatever its \
                            case. That one's password applies, and it gets their messages if it is confirmed";
const PHONE: &str = "only the phone numbers of these users";
const BALANCE: &str = "only the balances of these users";
const SMS: &str = "only the SMS to these subscribers";
const GUESTS: &str =
    "only the access of these users to their private messages, because they have no account to log in to";
const DECAY: &str = "only the effect of these forums' decay dates. Nothing is erased until you confirm a date with `hubctl \
                     erase retention --name NAME --confirm-decay`";

/// Something of the file that was not taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftOut {
    /// The forum, if it is a whole one.
    pub forum: Option<ForumId>,
    /// The table, if it is rows of one that is known.
    pub table: Option<&'static str>,
    /// How many rows; of a forum, its messages.
    pub rows: u64,
    /// The line of the first in the file, where that says something.
    pub line: Option<u64>,
    /// Why.
    pub reason: Cow<'static, str>,
    /// The people and forums that lose something by it, such as `ann@example.org (user 7)`.
    pub names: Vec<String>,
}

impl LeftOut {
    /// Says what was left out and why, for an operator.
    pub fn describe(&self) -> String {
        let Self { forum, table, rows, line, reason, names: _ } = self;
        let what = match (forum, table) {
            (Some(forum), _) => format!("{forum} with {}", counted(rows, "message")),
            (None, Some(table)) => format!("{} of {table}", counted(rows, "row")),
            (None, None) => format!("{} for other tables", counted(rows, "statement")),
        };
        let from = line.map(|line| format!(", the first in line {line}")).unwrap_or_default();
        format!("{what}{from}: {reason}")
    }

    /// Whether another export of the same database would have these rows.
    pub fn is_unreadable(&self) -> bool {
        self.reason.contains(NOT_UTF8)
    }
}

/// A user or a forum, by its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Party {
    Forum(u32),
    User(u32),
}

impl Party {
    /// Returns a name such as `ann@example.org (user 7)`, or `user 7` if `rows` have no address or title.
    pub fn name(self, rows: &Snapshot) -> Result<String, BackendError> {
        let (label, id) = match self {
            Self::Forum(id) => (rows.forum(id)?.map(|forum| forum.title), format!("forum {id}")),
            Self::User(id) => {
                let mut address = None;
                rows.each_user(&[id], |user| {
                    address = user.email;
                    Ok::<_, BackendError>(())
                })?;
                (address, format!("user {id}"))
            }
        };
        let label = label.unwrap_or_default().trim().replace(char::is_control, "?");
        Ok(if label.is_empty() { id } else { format!("{label} ({id})") })
    }
}

/// Returns the name of each party.
pub fn names(rows: &Snapshot, parties: impl IntoIterator<Item = Party>) -> Result<Vec<String>, BackendError> {
    parties.into_iter().map(|party| party.name(rows)).collect()
}

/// Counts rows by table and reason, and notes whose they are.
#[derive(Default)]
pub struct Losses(BTreeMap<(Table, &'static str), (u64, BTreeSet<Party>)>);

impl Losses {
    /// Notes that `parties` lose so many rows, or a part of them. No rows are no loss.
    pub fn add(
        &mut self,
        table: Table,
        reason: &'static str,
        rows: u64,
        parties: impl IntoIterator<Item = Party>,
    ) {
        if rows > 0 {
            let (count, known) = self.0.entry((table, reason)).or_default();
            *count += rows;
            known.extend(parties);
        }
    }

    /// Notes that one party loses one row, or a part of it.
    pub fn add_one(&mut self, table: Table, reason: &'static str, party: Party) {
        self.add(table, reason, 1, [party]);
    }

    /// Returns the losses with the names that `snapshot` has for their parties.
    pub fn named(self, snapshot: &Snapshot) -> Result<Vec<LeftOut>, BackendError> {
        let mut named = Vec::new();
        for ((table, reason), (rows, parties)) in self.0 {
            let names = names(snapshot, parties)?;
            let table = Some(table.name());
            named.push(LeftOut { forum: None, table, rows, line: None, reason: reason.into(), names });
        }
        Ok(named)
    }
}

impl EmbeddedBackend {
    /// Returns what stops applying when hubs take over an imported dump, although [`Self::export_for_hubs`] writes its rows.
    pub fn lapses(&self) -> Result<Vec<LeftOut>, BackendError> {
        let rows = self.store.snapshot()?;
        let mut losses = Losses::default();
        let with_account = note_users(&rows, &mut losses)?;
        let mut in_private = BTreeSet::new();
        for id in rows.forum_ids()? {
            let Some(forum) = rows.forum(id)? else { continue };
            if forum.decays_at_s.is_some_and(|at_s| at_s > 0) {
                losses.add_one(Table::Forum, DECAY, Party::Forum(id));
            }
            for subscription in rows.subscriptions(id)?.iter().filter(|row| row.active && row.sms) {
                losses.add_one(Table::Subscription, SMS, Party::User(subscription.user_id));
            }
            rows.each_message(id, |message| {
                in_private.extend(private_readers(&message, &forum));
                Ok::<_, BackendError>(())
            })?;
        }
        for guest in in_private.difference(&with_account) {
            losses.add_one(Table::User, GUESTS, Party::User(*guest));
        }
        losses.named(&rows)
    }
}

/// Notes what users lose of their own rows, and returns the users who have an account.
fn note_users(rows: &Snapshot, losses: &mut Losses) -> Result<BTreeSet<u32>, BackendError> {
    let mut with_account = BTreeSet::new();
    let mut addresses = BTreeSet::new();
    rows.each_user(&rows.user_ids()?, |user| {
        let party = Party::User(user.id);
        if let Some(Ok(account)) = account(&user) {
            with_account.insert(user.id);
            if !addresses.insert(account.email) {
                losses.add_one(Table::User, SAME_ADDRESS, party);
            }
        }
        if has_phone(&user) {
            losses.add_one(Table::User, PHONE, party);
        }
        if has_balance(&user) {
            losses.add_one(Table::User, BALANCE, party);
        }
        Ok::<_, BackendError>(())
    })?;
    Ok(with_account)
}

/// Returns the author and the recipient of a private message. The forum's group stands for its owners, and is no person.
fn private_readers(message: &v1::MessageStored, forum: &v1::ForumStored) -> Vec<u32> {
    if message.whisper_to_address.is_empty() || why_useless(message).is_some() {
        return Vec::new();
    }
    let readers = [message.author_id, message.whisper_to_id].into_iter().flatten();
    readers.filter(|id| *id > 0 && Some(*id) != forum.group_user_id).collect()
}

/// Returns whether a user has an address, a phone number or a balance. Most rows are only those of passing visitors.
pub fn has_something_to_lose(user: &v1::UserStored) -> bool {
    account(user).is_some() || has_phone(user) || has_balance(user)
}

fn has_phone(user: &v1::UserStored) -> bool {
    !user.phone.trim().is_empty()
}

fn has_balance(user: &v1::UserStored) -> bool {
    user.balance.bytes().any(|byte| matches!(byte, b'1'..=b'9'))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use crate::{
        Backend,
        embedded::{EmbeddedBackend, EmbeddedConfig, People},
        zone::Zone,
    };

    /// Users 1, 4, 7 and 8 have no part in any forum.
    const DUMP: &str = "\
        INSERT INTO tbl_user (int_user_id, var_email, enm_confirmed, var_phone, dec_balance) VALUES
          (1, 'BOB@example.org', 'confirmed', '', '0.000'), (2, 'Bob@example.org', 'confirmed', '0123', '0.000'),
          (3, 'bob@example.org', 'confirmed', '', '2.500'), (4, 'quiet@example.org', 'confirmed', '', '0.000'),
          (5, NULL, 'unconfirmed', '', '0.000'), (6, 'odd@example.org', 'perhaps', '', '0.000'),
          (7, NULL, 'unconfirmed', '', '0.000'), (8, 'mentioned@example.org', 'unconfirmed', '', '0.000');
        INSERT INTO tbl_layer (int_layer_id, passcode, var_title, date_to_decay) VALUES
          (1, '00000000000000000000000000000001', 'Tea', '2030-01-01 00:00:00'),
          (2, '00000000000000000000000000000002', 'Empty', NULL);
        INSERT INTO tbl_layer_subscription (int_layer_id, int_user_id, enm_active, enm_sms) VALUES
          (1, 2, 'active', 'send'), (1, 5, 'active', 'none');
        INSERT INTO tbl_ssshout (int_ssshout_id, int_layer_id, int_author_id, var_whisper_to, int_whisper_to_id) VALUES
          (1, 1, 2, '', NULL), (2, 1, 3, '192.1.1.1', 5), (3, 9, 2, '', NULL);\n\
        -- Dump completed on 2026-11-21 03:49:23\n";

    #[test]
    fn an_account_without_messages_comes_over_and_whoever_loses_something_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let dump = dir.path().join("server.sql");
        fs::write(&dump, DUMP).unwrap();
        let backend = EmbeddedBackend::open(EmbeddedConfig::new(dir.path().join("data"))).unwrap();
        let read = backend.import(&dump, Zone::default(), &()).unwrap();
        let file = dir.path().join("moving.loop");
        let written = backend.export_for_hubs(People::default(), &file, &|_| {}).unwrap();
        assert_eq!(written.accounts, 3, "users 2, 3 and 4");

        let all = [read.left_out, written.left_out, backend.lapses().unwrap()].concat();
        let cases = [
            ("enm_confirmed is none of", "user 6"),
            ("no row of their forum", "forum 9"),
            ("a subscription of these users", "mentioned@example.org (user 8)"),
            ("another account has their address", "BOB@example.org (user 1)"),
            ("there is nothing in them", "Empty (forum 2)"),
            ("who have no account", "user 5"),
            ("a lower id has the same address", "bob@example.org (user 3)"),
            ("phone numbers", "Bob@example.org (user 2)"),
            ("balances", "bob@example.org (user 3)"),
            ("SMS", "Bob@example.org (user 2)"),
            ("their private messages", "user 5"),
            ("decay dates", "Tea (forum 1)"),
        ];
        for (reason, name) in cases {
            let left = all.iter().find(|left| left.reason.contains(reason));
            assert_eq!(left.map(|left| left.names.join(", ")).as_deref(), Some(name), "{reason}: {all:?}");
        }
        backend.close();
    }
}
