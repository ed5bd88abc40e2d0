//! All forums of a folder in one file, from which a group of hubs takes them over.
//!
//! Gone through twice: numbers come first in the file, so that the hubs set them apart before the first row.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, BufWriter},
    path::Path,
};

use bytes::Bytes;
use data_encoding::HEXLOWER_PERMISSIVE;
use loop_atomjump::{
    SUBSCRIPTIONS_MAX,
    encryption::{MessageKey, has_recipient},
    image_addresses, import,
    new_rows::TITLE_CHARS_MAX,
    unreadable::{decrypt_with, is_ciphertext},
};
use loop_proto::{
    ids::{ForumId, ForumKey},
    import_file::{ImportWriter, LOST_PASSWORD, ROWS_BYTES_MAX},
    v1::{self, fact::Kind, import_part::Kind as Part},
};
use prost::Message;

use super::{
    super::{EmbeddedBackend, store::Snapshot},
    export::{failed, open},
    format::Table,
    losses::{LeftOut, Losses, Party},
    people::{Access, People, account},
};
use crate::{BackendError, Progress};

/// What a row takes in a piece besides its own bytes, and what it may grow by when all its numbers get more digits; at most.
const ROW_HEAD_BYTES: usize = 40;

/// Why the end of a forum's text is left out.
const CUT: &str = "only the end of their title or subscribers' domain, which is longer than hubs allow";

/// Why one of two forums is left out.
const NAMESAKE: &str = "another forum of the dump has their name, and is taken instead";

/// Why a forum is closed.
const LOCKED: &str = "only their password, if they have one: it is not known here, so they are closed. `hubctl forum owner` \
                      names an owner, who can open them";

/// Why a message stays encrypted.
const ENCRYPTED: &str = "only their plain text, because no key here decrypts it. They are in the file, and hubs need their key to \
                         show them. --people takes it from the `message.key` of that backup";

/// Why some subscribers get no mail.
const NO_ACCOUNT: &str = "only the mail to these subscribers, who have no account: they never confirmed an address or chose a \
                          password. Ask them to make an account, and to subscribe again";
const UNCONFIRMED: &str = "only the mail to these subscribers, who never confirmed their address. Ask them to log in and to subscribe \
                           again, and they get a link to confirm it";

/// Why somebody cannot log in yet.
const NO_PASSWORD: &str = "only a password for these accounts, which had none. Their owners need \"Forgot your password?\", or one from \
                           `hubctl account reset EMAIL`";

/// What came into a file for hubs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ForHubs {
    /// How many forums.
    pub forums: u64,
    /// How many messages are in them.
    pub messages: u64,
    /// How many users they concern.
    pub users: u64,
    /// How many of those can log in.
    pub accounts: u64,
    /// What is not in it.
    pub left_out: Vec<LeftOut>,
}

impl EmbeddedBackend {
    /// Writes all forums of this folder anew to `file`, readable by its owner only, for `hubctl import`; with what else is known of `people`.
    /// On failure it is removed. Only for a peer that is not running.
    pub fn export_for_hubs(
        &self,
        people: People,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
    ) -> Result<ForHubs, BackendError> {
        let whole = self.whole_forums()?;
        let rows = self.store.snapshot()?;
        let contents = Contents::of(&rows, whole, people)?;
        let written = open(file).map_err(|error| failed(file, &error)).and_then(|out| {
            let parts = ImportWriter::new(BufWriter::new(out)).map_err(|error| failed(file, &error))?;
            let out =
                Out { file, parts, bytes: 0, progress, key: Bytes::new(), rows: Vec::new(), rows_bytes: 0 };
            contents.write(&rows, out)
        });
        if written.is_err() {
            let _ = fs::remove_file(file);
        }
        self.store.noticed(written)
    }
}

/// What will be in the file.
#[derive(Default)]
struct Contents {
    /// Each with its owner; 0: it is nobody's.
    forums: Vec<(v1::ImportForum, u32)>,
    /// Those that are in no row.
    accounts: Vec<v1::ImportAccount>,
    sites: Vec<v1::SiteEntries>,
    /// Whom these name. Some have written nowhere.
    site_users: BTreeSet<u32>,
    /// The forums that their sites close to strangers.
    closed: BTreeSet<ForumKey>,
    keys: Vec<MessageKey>,
    is_move: bool,
    /// This says to how many forums each user subscribes.
    subscriptions: BTreeMap<u32, u64>,
    messages: u64,
    /// The lowest and the highest number of a message.
    numbers: Option<(u32, u32)>,
    /// Whoever is named in a row of theirs, or has an account; ascending.
    users: BTreeSet<u32>,
    /// What they were called in their last message, with its number.
    names: BTreeMap<u32, (u32, String)>,
    left_out: Losses,
}

impl Contents {
    fn of(rows: &Snapshot, forums: Vec<ForumId>, mut people: People) -> Result<Self, BackendError> {
        let entries = people.sites.iter_mut().flat_map(|part| &mut part.entries);
        let site_users: BTreeSet<u32> =
            entries.flat_map(v1::SiteEntry::users_mut).map(|user| *user).filter(|user| *user != 0).collect();
        let users =
            people.accounts.iter().map(|account| account.user_id).chain(site_users.iter().copied()).collect();
        let mut contents = Self {
            closed: people.closed_forums(),
            keys: people.keys,
            is_move: people.is_move,
            accounts: people.accounts,
            sites: people.sites,
            site_users,
            users,
            ..Self::default()
        };
        // A folder that has followed no hubs was filled from a dump or a backup, which has its passwords.
        let (has_followed_hubs, changed) = (rows.cursor()? > 0, rows.passwords_changed()?);
        let forums = if contents.is_move { contents.without_namesakes(rows, forums)? } else { forums };
        for forum in forums {
            if let Some(row) = rows.forum(forum.get())? {
                let may_have_password = has_followed_hubs && changed.get(&row.id) != Some(&0);
                contents.add(rows, row, &people.forums, may_have_password)?;
            }
        }
        if !has_followed_hubs {
            // An account also comes over if its owner has never written.
            rows.each_user(&rows.user_ids()?, |user| {
                contents.users.extend(account(&user).and_then(Result::ok).map(|account| account.user_id));
                Ok::<_, BackendError>(())
            })?;
        }
        Ok(contents)
    }

    /// Keeps one forum of each name: the first that has messages, or else the first. Two visitors who come at once can open two.
    fn without_namesakes(
        &mut self,
        rows: &Snapshot,
        mut forums: Vec<ForumId>,
    ) -> Result<Vec<ForumId>, BackendError> {
        let mut by_name: BTreeMap<String, Vec<ForumId>> = BTreeMap::new();
        for forum in &forums {
            let Some(row) = rows.forum(forum.get())? else { continue };
            by_name.entry(row.passcode.to_ascii_lowercase()).or_default().push(*forum);
        }
        for namesakes in by_name.into_values().filter(|namesakes| namesakes.len() > 1) {
            let mut ranked = Vec::new();
            for forum in namesakes {
                ranked.push((rows.message_ids(forum.get())?.is_empty(), forum));
            }
            ranked.sort_unstable();
            for (_, left) in &ranked[1..] {
                self.left_out.add_one(Table::Forum, NAMESAKE, Party::Forum(left.get()));
                forums.retain(|forum| forum != left);
            }
        }
        Ok(forums)
    }

    fn add(
        &mut self,
        rows: &Snapshot,
        row: v1::ForumStored,
        known: &BTreeMap<ForumKey, Access>,
        mut may_have_password: bool,
    ) -> Result<(), BackendError> {
        let forum = Party::Forum(row.id);
        let key = HEXLOWER_PERMISSIVE.decode(row.passcode.as_bytes()).ok();
        let Some(key) = key.and_then(|key| ForumKey::from_bytes(&key)) else {
            self.left_out.add_one(
                Table::Forum,
                "their passcode is no MD5, so nobody could find them by their name",
                forum,
            );
            return Ok(());
        };
        let messages = self.messages;
        rows.each_message(row.id, |message| {
            // Such a message was written while strangers could not read the forum.
            may_have_password |=
                is_ciphertext(&message) && !has_recipient(&message) && !self.closed.contains(&key);
            // The author of a deleted or unfinished message loses nothing.
            let author =
                message.author_id.filter(|id| *id > 0 && import::is_shown(&message)).map(Party::User);
            match self.message(message) {
                Ok(message) => self.count(&message),
                Err(reason) => {
                    self.left_out.add(Table::Message, reason, 1, author.into_iter().chain([forum]))
                }
            }
            Ok::<_, BackendError>(())
        })?;
        // Also those of whom no message is taken: they may have accounts.
        self.users.extend(rows.users_of(row.id)?);
        let subscribers = rows.subscriptions(row.id)?;
        let Access { owner, password_hash } = known.get(&key).cloned().unwrap_or_default();
        let title = if self.is_move { import::without_character_references(&row.title) } else { row.title };
        let row = v1::ForumStored { title, ..row };
        let (whole, mut row) = (row.clone(), import::forum(row));
        row.password_hash = password_hash.or(row.password_hash.take());
        let is_empty = self.messages == messages && subscribers.is_empty() && row.password_hash.is_none();
        if is_empty && !self.is_move {
            self.left_out.add_one(
                Table::Forum,
                "there is nothing in them; whoever writes there opens them anew",
                forum,
            );
            return Ok(());
        }
        if may_have_password && row.password_hash.is_none() {
            row.password_hash = Some(LOST_PASSWORD.to_owned());
            self.left_out.add_one(Table::Forum, LOCKED, forum);
        }
        if is_cut(&whole, &row) {
            self.left_out.add_one(Table::Forum, CUT, forum);
        }
        for dropped in subscribers.iter().skip(SUBSCRIPTIONS_MAX) {
            let parties = [forum, Party::User(dropped.user_id)];
            self.left_out.add(Table::Subscription, "their forum has more than it can have", 1, parties);
        }
        for subscription in subscribers.iter().filter(|row| row.active) {
            *self.subscriptions.entry(subscription.user_id).or_default() += 1;
        }
        self.users.insert(owner);
        self.forums.push((v1::ImportForum { key: Bytes::copy_from_slice(&key.0), row: Some(row) }, owner));
        Ok(())
    }

    /// The message as the file has it, or why it is left out. One that stays encrypted is not changed, so that hubs can decrypt it.
    fn message(&self, mut row: v1::MessageStored) -> Result<v1::MessageStored, &'static str> {
        if is_ciphertext(&row) && decrypt_with(&self.keys, &mut row).is_err() {
            return import::why_useless(&row).map_or(Ok(row), Err);
        }
        if self.is_move {
            row.html = image_addresses::to_absolute(&row);
            row.html = import::without_character_references(&row.html);
            row.author_name = import::without_character_references(&row.author_name);
        }
        import::message(row)
    }

    fn count(&mut self, message: &v1::MessageStored) {
        if is_ciphertext(message) {
            self.left_out.add_one(Table::Message, ENCRYPTED, Party::Forum(message.forum_id));
        }
        self.messages += 1;
        let (first, last) = self.numbers.unwrap_or((message.id, message.id));
        self.numbers = Some((first.min(message.id), last.max(message.id)));
        if let Some(author) = message.author_id.filter(|_| !message.author_name.is_empty()) {
            let named = self.names.entry(author).or_default();
            if message.id > named.0 {
                *named = (message.id, message.author_name.clone());
            }
        }
    }

    /// Notes the people who must do something before they can log in or get mail again.
    fn note_unreachable(&mut self, accounts: &[v1::ImportAccount]) {
        for account in accounts {
            let user = Party::User(account.user_id);
            let subscriptions = self.subscriptions.remove(&account.user_id).unwrap_or(0);
            if !account.confirmed {
                self.left_out.add(Table::Subscription, UNCONFIRMED, subscriptions, [user]);
            }
            if account.password_hash.is_empty() {
                self.left_out.add_one(Table::User, NO_PASSWORD, user);
            }
        }
        for (user, subscriptions) in &self.subscriptions {
            self.left_out.add(Table::Subscription, NO_ACCOUNT, *subscriptions, [Party::User(*user)]);
        }
    }

    fn write(mut self, rows: &Snapshot, mut out: Out<'_>) -> Result<ForHubs, BackendError> {
        self.users.remove(&0);
        let (message_first, message_last) = self.numbers.unwrap_or_default();
        let users: Vec<u32> = std::mem::take(&mut self.users).into_iter().collect();
        let (user_first, user_last) = users.first().copied().zip(users.last().copied()).unwrap_or_default();
        out.part(Part::Head(v1::ImportHead { message_first, message_last, user_first, user_last }))?;
        let mut found =
            ForHubs { forums: self.forums.len() as u64, messages: self.messages, ..ForHubs::default() };
        let mut accounts = std::mem::take(&mut self.accounts);
        let mut without_row: BTreeSet<u32> = accounts.iter().map(|account| account.user_id).collect();
        without_row.append(&mut self.site_users);
        rows.each_user(&users, |user| {
            found.users += 1;
            without_row.remove(&user.id);
            match account(&user) {
                Some(Ok(account)) => accounts.push(account),
                Some(Err(reason)) => self.left_out.add_one(Table::User, reason, Party::User(user.id)),
                None => {}
            }
            out.row(Kind::UserStored(import::user(user)))
        })?;
        // Whoever has an account and has written nowhere.
        for id in without_row {
            found.users += 1;
            let user = v1::UserStored { id, alerts: true, ..Default::default() };
            out.row(Kind::UserStored(import::user(user)))?;
        }
        out.end_rows()?;
        found.accounts = accounts.len() as u64;
        self.note_unreachable(&accounts);
        for mut account in accounts {
            if account.name.is_empty() {
                account.name = self.names.remove(&account.user_id).unwrap_or_default().1;
            }
            out.part(Part::Account(account))?;
        }
        for (forum, owner) in std::mem::take(&mut self.forums) {
            out.key = forum.key.clone();
            let id = forum.row.as_ref().map_or(0, |row| row.id);
            out.part(Part::Forum(forum))?;
            if ForumKey::from_bytes(&out.key).is_some_and(|key| self.closed.contains(&key)) {
                out.part(close_to_strangers(out.key.clone()))?;
            }
            for row in rows.subscriptions(id)?.into_iter().take(SUBSCRIPTIONS_MAX) {
                out.row(Kind::SubscriptionStored(row))?;
            }
            rows.each_message(id, |message| match self.message(message) {
                Ok(message) => out.row(Kind::MessageStored(message)),
                Err(_) => Ok(()),
            })?;
            out.end_rows()?;
            if owner > 0 {
                out.part(Part::Owner(owner))?;
            }
        }
        self.sites.into_iter().try_for_each(|sites| out.part(Part::Sites(sites)))?;
        out.end()?;
        found.left_out = self.left_out.named(rows)?;
        Ok(found)
    }
}

/// Closes a forum until it joins its site at the file's end. Otherwise hubs would give its messages to volunteers in plain.
fn close_to_strangers(forum_key: Bytes) -> Part {
    let record = v1::ConfinementRecord { members_only: true, ..Default::default() };
    let entry = v1::SiteEntry {
        scope: forum_key,
        id: Bytes::from_static(&[0; 16]),
        value: Some(v1::site_entry::Value::Confinement(record)),
        ..Default::default()
    };
    Part::Sites(v1::SiteEntries { entries: vec![entry] })
}

/// Whether `taken` has less of a text than `whole`, because of a limit.
fn is_cut(whole: &v1::ForumStored, taken: &v1::ForumStored) -> bool {
    let is_title_full = taken.title.chars().count() >= TITLE_CHARS_MAX;
    (is_title_full && taken.title != whole.title) || taken.subscribers_limit != whole.subscribers_limit
}

/// The file in the making.
struct Out<'a> {
    file: &'a Path,
    parts: ImportWriter<BufWriter<File>>,
    bytes: u64,
    progress: &'a (dyn Fn(Progress) + Sync),
    /// The forum whose rows come; empty: users.
    key: Bytes,
    /// Rows for the next piece.
    rows: Vec<v1::Fact>,
    rows_bytes: usize,
}

impl Out<'_> {
    fn row(&mut self, kind: Kind) -> Result<(), BackendError> {
        let row = v1::Fact { kind: Some(kind) };
        let bytes = row.encoded_len() + ROW_HEAD_BYTES;
        if self.rows_bytes + bytes > ROWS_BYTES_MAX {
            self.end_rows()?;
        }
        self.rows_bytes += bytes;
        self.rows.push(row);
        Ok(())
    }

    fn end_rows(&mut self) -> Result<(), BackendError> {
        self.rows_bytes = 0;
        let rows = std::mem::take(&mut self.rows);
        if rows.is_empty() {
            return Ok(());
        }
        let forum_key = self.key.clone();
        self.part(Part::Rows(v1::ImportRows { forum_key, rows }))
    }

    fn part(&mut self, kind: Part) -> Result<(), BackendError> {
        let written = self.parts.part(&v1::ImportPart { kind: Some(kind) });
        self.bytes += written.map_err(|error| failed(self.file, &error))?;
        (self.progress)(Progress { bytes_done: self.bytes, bytes_total: 0 });
        Ok(())
    }

    fn end(self) -> Result<(), BackendError> {
        let end = || -> io::Result<()> {
            let out = self.parts.end()?.into_inner().map_err(io::IntoInnerError::into_error)?;
            out.sync_all()
        };
        end().map_err(|error| failed(self.file, &error))
    }
}
