//! Compares a converted dump with what earlier runs have sent, and writes the difference as the pieces of an import.

use std::{io, path::Path};

use bytes::Bytes;
use data_encoding::HEXLOWER;
use loop_proto::v1::{self, fact::Kind as Row, import_part::Kind as Part};
use serde::{Deserialize, Serialize};

use super::ledger::{ForumMarks, Ledger, Mark, Settings, hex_of};
use crate::import::open;

/// The hubs delete so many messages with one command.
const DELETED_MAX: usize = 500;
/// A dump may change or delete a tenth of the messages, or so many, before the operator is asked whether it is the right one.
const TOUCHED_WITHOUT_WARNING: u64 = 20;

/// What has happened on the old server since the last run. In the first run, everything is new.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Changes {
    /// These count forums. A changed one has another password, title or set of writers.
    pub forums: Counts,
    /// These count messages.
    pub messages: Counts,
    /// These count accounts.
    pub accounts: Counts,
}

/// How many things of one kind are new, changed and deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// So many are new, or may not have arrived in an earlier run.
    pub new: u64,
    /// So many have changed.
    pub changed: u64,
    /// So many are gone.
    pub deleted: u64,
}

impl Changes {
    /// Counts the differences between what earlier runs have sent and a dump.
    pub(super) fn between(before: &Ledger, dump: &Ledger) -> Self {
        let mut changes = Self::default();
        for (user, marks) in &dump.accounts {
            match before.accounts.get(user).filter(|earlier| !earlier.address.may_be_missing()) {
                None => changes.accounts.new += 1,
                Some(earlier) => changes.accounts.changed += u64::from(earlier != marks),
            }
        }
        changes.accounts.deleted =
            before.accounts.keys().filter(|user| !dump.accounts.contains_key(user)).count() as u64;

        for (key, forum) in &dump.forums {
            let earlier = before.forums.get(key);
            match earlier.filter(|earlier| earlier.id != 0) {
                None => changes.forums.new += 1,
                Some(earlier) => changes.forums.changed += u64::from(earlier.settings != forum.settings),
            }
            for (id, mark) in &forum.messages {
                match earlier
                    .and_then(|earlier| earlier.messages.get(id))
                    .filter(|sent| !sent.may_be_missing())
                {
                    None => changes.messages.new += 1,
                    Some(sent) => changes.messages.changed += u64::from(sent != mark),
                }
            }
        }
        for (key, earlier) in &before.forums {
            let was_there = earlier.settings != Settings::default();
            changes.forums.deleted += u64::from(was_there && !dump.forums.contains_key(key));
            changes.messages.deleted += deleted_messages(earlier, dump.forums.get(key)).len() as u64;
        }
        changes
    }

    /// Returns why the dump may be an older one, an incomplete one, or another server's.
    pub(super) fn doubts(&self, before: &Ledger, dump: &Ledger) -> Vec<String> {
        let mut doubts = Vec::new();
        let sent = before.messages() as u64;
        if is_suspicious(self.messages.changed + self.messages.deleted, sent) {
            doubts.push(format!(
                "this dump changes {} and deletes {} of the {sent} messages that earlier runs have brought. It may be incomplete, \
                 read with another time zone or encoding, or another server's, which needs another --work-dir",
                self.messages.changed, self.messages.deleted
            ));
        }
        if dump.newest_message() < before.newest_message() {
            doubts.push(
                "this dump lacks the newest message of the last run. Unless that has been deleted on the old server, the dump is an \
                 older one, and would delete all newer messages here for good"
                    .to_owned(),
            );
        }
        let accounts = before.accounts.len() as u64;
        if is_suspicious(self.accounts.deleted, accounts) {
            doubts.push(format!(
                "this dump lacks {} of the {accounts} accounts that earlier runs have brought",
                self.accounts.deleted
            ));
        }
        doubts
    }
}

/// Returns whether a dump changes or deletes so many of the `sent` rows that it may be the wrong one.
fn is_suspicious(touched: u64, sent: u64) -> bool {
    touched > TOUCHED_WITHOUT_WARNING.max(sent / 10) || sent > 1 && touched == sent
}

fn deleted_messages(earlier: &ForumMarks, now: Option<&ForumMarks>) -> Vec<u32> {
    earlier
        .messages
        .keys()
        .filter(|id| now.is_none_or(|now| !now.messages.contains_key(id)))
        .copied()
        .collect()
}

/// Turns the pieces of a converted dump into those of a move.
pub(super) struct Difference<'a> {
    /// This is what earlier runs have sent.
    pub before: &'a Ledger,
    /// This is the ledger of the converted dump.
    pub dump: &'a Ledger,
}

type Emit<'a> = &'a mut dyn FnMut(Part) -> io::Result<()>;

impl Difference<'_> {
    /// Reads the converted dump, and emits what the hubs lack of it.
    pub fn emit(&self, converted: &Path, emit: Emit<'_>) -> io::Result<()> {
        let mut parts = open(converted)?;
        while let Some(part) = parts.next_kind()? {
            match part {
                Part::Head(head) => {
                    emit(Part::MoveHead(head))?;
                    // Their addresses may have passed to new accounts.
                    self.gone_accounts(emit)?;
                }
                Part::Account(account) => self.account(account, emit)?,
                Part::Forum(forum) => self.forum(forum, emit)?,
                Part::Rows(rows) => self.rows(rows, emit)?,
                _ => {}
            }
        }
        for key in self.before.forums.keys().filter(|key| !self.dump.forums.contains_key(*key)) {
            let key = HEXLOWER.decode(key.as_bytes()).map_err(io::Error::other)?.into();
            self.forum(v1::ImportForum { key, row: None }, emit)?;
        }
        Ok(())
    }

    fn gone_accounts(&self, emit: Emit<'_>) -> io::Result<()> {
        for &user_id in self.before.accounts.keys().filter(|user| !self.dump.accounts.contains_key(user)) {
            let account = Some(v1::ImportAccount { user_id, ..Default::default() });
            emit(Part::MovedAccount(v1::MovedAccount { account, is_gone: true, ..Default::default() }))?;
        }
        Ok(())
    }

    fn account(&self, account: v1::ImportAccount, emit: Emit<'_>) -> io::Result<()> {
        let earlier = self.before.accounts.get(&account.user_id);
        let now = self.dump.accounts[&account.user_id];
        if earlier == Some(&now) {
            return Ok(());
        }
        emit(Part::MovedAccount(v1::MovedAccount {
            account: Some(account),
            is_new: earlier.is_none_or(|earlier| earlier.address.may_be_missing()),
            has_new_password: earlier.is_some_and(|earlier| earlier.password.differs_from(now.password)),
            has_new_address: earlier.is_some_and(|earlier| earlier.address.differs_from(now.address)),
            is_gone: false,
        }))
    }

    /// Emits the piece that begins a forum, and what is gone from it.
    fn forum(&self, forum: v1::ImportForum, emit: Emit<'_>) -> io::Result<()> {
        let forum_key = forum.key.clone();
        let key = hex_of(&forum_key);
        let empty = ForumMarks::default();
        let now = self.dump.forums.get(&key).unwrap_or(&empty);
        let mut piece = v1::MovedForum { forum: Some(forum), ..Default::default() };
        let Some(earlier) = self.before.forums.get(&key) else { return emit(Part::MovedForum(piece)) };
        if (earlier.settings, &earlier.subscribers, &earlier.messages)
            == (now.settings, &now.subscribers, &now.messages)
        {
            return Ok(());
        }

        let is_missing = |id| earlier.messages.get(id).is_none_or(|sent: &Mark| sent.may_be_missing());
        piece.forum_id = earlier.id;
        piece.was_sent = true;
        piece.has_new_messages = now.messages.keys().any(is_missing);
        piece.has_new_password = earlier.settings.password.differs_from(now.settings.password);
        piece.has_new_title = earlier.settings.title.differs_from(now.settings.title);
        piece.has_new_writers = earlier.settings.writers.differs_from(now.settings.writers);
        emit(Part::MovedForum(piece))?;
        gone_rows(&forum_key, earlier, now, emit)
    }

    fn rows(&self, part: v1::ImportRows, emit: Emit<'_>) -> io::Result<()> {
        let v1::ImportRows { forum_key, rows } = part;
        let key = hex_of(&forum_key);
        let empty = ForumMarks::default();
        let [earlier, now] = [self.before, self.dump].map(|ledger| ledger.forums.get(&key).unwrap_or(&empty));

        let mut new = Vec::new();
        let mut changed = Vec::new();
        let mut uncertain = Vec::new();
        for row in rows.into_iter().filter_map(|row| row.kind) {
            match row {
                Row::UserStored(user) if self.before.users.contains(&user.id) => {}
                Row::SubscriptionStored(row)
                    if earlier.subscribers.get(&row.user_id) == now.subscribers.get(&row.user_id) => {}
                Row::MessageStored(row) if earlier.messages.contains_key(&row.id) => {
                    let sent = earlier.messages[&row.id];
                    if sent.may_be_missing() {
                        uncertain.push(row);
                    } else if sent != now.messages[&row.id] {
                        changed.push(row);
                    }
                }
                row => new.push(v1::Fact { kind: Some(row) }),
            }
        }

        if !new.is_empty() {
            emit(Part::Rows(v1::ImportRows { forum_key: forum_key.clone(), rows: new }))?;
        }
        for (changed, adds_missing) in [(changed, false), (uncertain, true)] {
            if !changed.is_empty() {
                let forum_key = forum_key.clone();
                emit(Part::MovedMessages(v1::MovedMessages {
                    forum_key,
                    changed,
                    adds_missing,
                    deleted: Vec::new(),
                }))?;
            }
        }
        Ok(())
    }
}

/// Emits the messages and subscriptions that an earlier run has sent, and that the forum has no more.
fn gone_rows(forum_key: &Bytes, earlier: &ForumMarks, now: &ForumMarks, emit: Emit<'_>) -> io::Result<()> {
    for deleted in deleted_messages(earlier, Some(now)).chunks(DELETED_MAX) {
        let forum_key = forum_key.clone();
        let deleted = deleted.to_vec();
        emit(Part::MovedMessages(v1::MovedMessages { forum_key, deleted, ..Default::default() }))?;
    }
    let left = earlier.subscribers.keys().filter(|user| !now.subscribers.contains_key(user));
    let ended = left.map(|&user_id| v1::SubscriptionStored { user_id, active: false, ..Default::default() });
    let rows: Vec<_> = ended.map(|row| v1::Fact { kind: Some(Row::SubscriptionStored(row)) }).collect();
    if rows.is_empty() {
        Ok(())
    } else {
        emit(Part::Rows(v1::ImportRows { forum_key: forum_key.clone(), rows }))
    }
}
