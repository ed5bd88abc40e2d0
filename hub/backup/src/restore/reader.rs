//! Reads a backup as the pieces that hubs take, with one piece of messages in memory at a time.
//!
//! The forums are read twice: the hubs must set all ids apart before the first row, and nothing is sent of a backup that cannot be read.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io,
    marker::PhantomData,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use data_encoding::HEXLOWER_PERMISSIVE;
use loop_admin::AdminError;
use loop_atomjump::{SUBSCRIPTIONS_MAX, import, unreadable::is_ciphertext};
use loop_peer_store::embedded::read_checkpoint_with_users;
use loop_proto::{
    ids::ForumKey,
    import_file::PEOPLE,
    sites::Scope,
    uploads::UploadName,
    v1::{self, fact::Kind as Row, import_part::Kind as Part, site_entry::Value},
};
use prost::Message;

use super::{
    later::{ForumAccess, Side},
    newer::Newer,
};
use crate::{
    folder::{self, NextIds, SESSIONS, TOMBSTONES, verify},
    import::{batch::Batch, open},
    progress::Progress,
};

/// The address of a private message that nobody receives.
const NOBODY: &str = "0.0.0.0";

/// A value in its protobuf form, in which a user or a session takes a fraction of the memory.
struct Encoded<T>(Box<[u8]>, PhantomData<T>);

impl<T: Message + Default> Encoded<T> {
    fn new(value: &T) -> Self {
        Self(value.encode_to_vec().into(), PhantomData)
    }

    fn decode(&self) -> T {
        T::decode(&*self.0).expect("these bytes were encoded from the same type")
    }
}

/// What the first reading has found of a forum.
struct Forum {
    file: PathBuf,
    key: Bytes,
    row: v1::ForumStored,
    messages: u64,
    subscriptions: Vec<v1::SubscriptionStored>,
}

/// A backup whose checksums are right, and whose forums can be read.
#[derive(Default)]
pub struct BackupReader {
    /// The ids in it.
    pub head: v1::ImportHead,
    /// The id of the group that it is of.
    pub group: Option<u64>,
    /// When it was made; 0: it has no tombstones, so it does not say what was deleted until then.
    pub made_at_ms: u64,
    /// The bounds that differ from a new group's.
    pub bounds: BTreeMap<String, u64>,
    /// These are the cluster's options that the operator had set.
    pub options: crate::options::SavedOptions,
    /// What it lacks, or has and no hub can take.
    pub lacks: Vec<String>,
    /// Its `message.key` is missing or damaged.
    pub has_lost_key: bool,
    /// What the pieces cannot say of forums and accounts.
    pub details: v1::Details,
    /// These are the times of the messages that show an image, in seconds, by their ids.
    pub image_dates: BTreeMap<u32, u64>,
    /// Accounts first, and then sites, sessions and tombstones.
    people: Vec<Encoded<v1::ImportPart>>,
    /// These users have an account.
    accounts: BTreeSet<u32>,
    site_ids: BTreeSet<Bytes>,
    owners: BTreeMap<Bytes, u32>,
    passwords: BTreeMap<Bytes, String>,
    /// By scope, and the site of each forum that is in one.
    confinements: BTreeMap<Bytes, v1::ConfinementRecord>,
    sites: BTreeMap<Bytes, Bytes>,
    desks: BTreeSet<Bytes>,
    /// Of all forums, also of those with nothing in them.
    access: BTreeMap<Bytes, ForumAccess>,
    users: BTreeMap<u32, Encoded<v1::UserStored>>,
    /// Their ids need a place too, or an earlier backup could bring them back under others.
    erased_users: Vec<u32>,
    forums: BTreeMap<u32, Forum>,
}

/// Where the pieces go.
type Emit<'a> = &'a mut dyn FnMut(Part) -> io::Result<()>;

impl BackupReader {
    /// Reads the backup in `dir`, without what `newer` backups say has been revoked.
    pub fn open(dir: &Path, newer: &Newer, progress: Progress) -> Result<Self, AdminError> {
        let (contents, names) = verify(dir, progress)?;
        let (group, bounds, lacks) = (contents.group, contents.bounds, contents.lacks);
        let made_at_ms = if names.contains(TOMBSTONES) { contents.begun_at_ms } else { 0 };
        let mut details = folder::read_details(dir)?;
        if !newer.pass_key.is_empty() {
            details.pass_key = newer.pass_key.clone();
        }
        let mut backup = Self {
            group,
            made_at_ms,
            bounds,
            options: contents.options,
            lacks,
            has_lost_key: contents.has_lost_key,
            details,
            ..Self::default()
        };
        for file in [PEOPLE, SESSIONS, TOMBSTONES].into_iter().filter(|file| names.contains(*file)) {
            let file = dir.join(file);
            backup.read_people(&file, newer).map_err(|error| folder::unreadable(&file, &error))?;
        }
        let files: Vec<_> =
            names.iter().filter(|name| name.ends_with(".sql")).map(|name| dir.join(name)).collect();
        let done = progress("reading forums", files.len() as u64);
        let (mut messages, mut recipients) = (BTreeSet::new(), BTreeSet::new());
        for file in &files {
            done.add(1);
            backup.read_forum(file, newer, &mut messages, &mut recipients).map_err(|error| {
                AdminError::Impossible(format!(
                    "cannot read {}: {error}. Nothing was restored",
                    file.display()
                ))
            })?;
        }
        drop(done);
        backup.add_restrictions(newer);
        // Visitors can whisper to any number, and a high one must not use up the ids here.
        let NextIds { next_message, next_user, .. } = contents.ids;
        recipients.retain(|user| *user != 0 && (next_user == 0 || u64::from(*user) < next_user));
        // The id of a deleted message or of a user without rows is not given out again. Only a group's id tells whose ids they are.
        let span = |first: Option<&u32>, last: Option<&u32>, next: u64| {
            let given = u32::try_from(next.saturating_sub(1)).ok().filter(|_| group.is_some()).unwrap_or(0);
            first.zip(last).map_or((0, 0), |(first, last)| (*first, given.max(*last)))
        };
        recipients.extend(backup.users.keys().chain(&backup.erased_users));
        let (message_first, message_last) = span(messages.first(), messages.last(), next_message);
        let (user_first, user_last) = span(recipients.first(), recipients.last(), next_user);
        backup.head = v1::ImportHead { message_first, message_last, user_first, user_last };
        Ok(backup)
    }

    fn read_people(&mut self, file: &Path, newer: &Newer) -> io::Result<()> {
        let (mut parts, mut key) = (open(file)?, Bytes::new());
        while let Some(mut part) = parts.next_kind()? {
            newer.revoke(&mut part);
            let users: Vec<u32> = match &mut part {
                Part::Account(account) => {
                    self.accounts.insert(account.user_id);
                    vec![account.user_id]
                }
                Part::Sites(sites) => {
                    sites.entries.iter_mut().for_each(|entry| self.note_site(entry, newer));
                    sites.entries.iter().for_each(|entry| self.note_confinement(entry));
                    sites.entries.iter_mut().flat_map(v1::SiteEntry::users_mut).map(|id| *id).collect()
                }
                Part::Visitors(visitors) => visitors.sessions.iter().map(|session| session.user_id).collect(),
                Part::Tombstones(page) => {
                    self.erased_users
                        .extend(page.tombstones.iter().filter(|one| one.forum == 0).map(|one| one.id));
                    Vec::new()
                }
                Part::Forum(forum) => {
                    key = forum.key.clone();
                    self.passwords
                        .extend(forum.row.take().and_then(|row| Some((key.clone(), row.password_hash?))));
                    continue;
                }
                Part::Owner(owner) => {
                    self.owners.insert(key.clone(), *owner);
                    self.add_user(*owner);
                    continue;
                }
                _ => continue,
            };
            users.into_iter().for_each(|user| self.add_user(user));
            self.people.push(Encoded::new(&v1::ImportPart { kind: Some(part) }));
        }
        Ok(())
    }

    /// A site that has been transferred since goes to its new owner, if this backup has their account.
    fn note_site(&mut self, entry: &mut v1::SiteEntry, newer: &Newer) {
        let Some(Value::Site(site)) = &mut entry.value else { return };
        self.site_ids.insert(entry.scope.clone());
        match newer.owner_of_site(&entry.scope).filter(|owner| *owner != site.owner) {
            Some(owner) if self.accounts.contains(&owner) => site.owner = owner,
            Some(_) => self.lacks.push(format!(
                "the site {} has its former owner again, because this backup lacks the account of the new one: run `hubctl site \
                 transfer`",
                String::from_utf8_lossy(&entry.scope)
            )),
            None => {}
        }
    }

    /// Adds the later restrictions that concern this backup's sites, forums and users.
    fn add_restrictions(&mut self, newer: &Newer) {
        let mut batch = Batch::default();
        let mut pages = Vec::new();
        for entry in &newer.restrictions {
            let scope = &entry.scope;
            let has_scope = *scope == Scope::GROUP.0[..]
                || self.site_ids.contains(scope)
                || self.access.get(scope).is_some_and(|forum| newer.has_forum(forum.id));
            let has_user = match &entry.value {
                Some(Value::Ban(ban)) => self.users.contains_key(&ban.user_id),
                Some(Value::Contact(contact)) => self.users.contains_key(&contact.user_id),
                _ => true,
            };
            if has_scope && has_user {
                self.note_confinement(entry);
                pages.extend(batch.add(entry.clone()));
            }
        }
        let parts =
            pages.into_iter().chain(batch.take()).map(|entries| Part::Sites(v1::SiteEntries { entries }));
        self.people.extend(parts.map(|part| Encoded::new(&v1::ImportPart { kind: Some(part) })));
    }

    fn people(&self) -> impl Iterator<Item = Part> {
        self.people.iter().filter_map(|part| part.decode().kind)
    }

    fn note_confinement(&mut self, entry: &v1::SiteEntry) {
        match &entry.value {
            Some(Value::Confinement(record)) => {
                let known = self.confinements.entry(entry.scope.clone()).or_insert(*record);
                *known = known.or(*record);
            }
            Some(Value::Site(site)) if site.desk => _ = self.desks.insert(entry.scope.clone()),
            Some(Value::Forum(_)) => _ = self.sites.insert(entry.id.clone(), entry.scope.clone()),
            _ => {}
        }
    }

    /// Peers need a row of each user, also of one who has written nowhere.
    fn add_user(&mut self, id: u32) {
        if id != 0 {
            self.users
                .entry(id)
                .or_insert_with(|| Encoded::new(&v1::UserStored { id, alerts: true, ..Default::default() }));
        }
    }

    fn read_forum(
        &mut self,
        file: &Path,
        newer: &Newer,
        all: &mut BTreeSet<u32>,
        recipients: &mut BTreeSet<u32>,
    ) -> io::Result<()> {
        let (mut own, mut ids, mut subscriptions) = (None, Vec::new(), Vec::new());
        for row in read_checkpoint_with_users(File::open(file)?) {
            match row? {
                Row::ForumStored(row) => own = Some(import::forum(row)),
                Row::SubscriptionStored(row) => subscriptions.push(row),
                Row::UserStored(row) if row.id != 0 => drop(self.users.insert(row.id, Encoded::new(&row))),
                Row::MessageStored(row) if import::is_shown(&row) => {
                    self.add_user(row.author_id.unwrap_or(0));
                    recipients.extend(row.whisper_to_id);
                    if !UploadName::all_in(&row.text).is_empty() {
                        self.image_dates.insert(row.id, row.shouted_at_s);
                    }
                    ids.push(row.id);
                }
                _ => {}
            }
        }
        let key = own.as_ref().and_then(|row| HEXLOWER_PERMISSIVE.decode(row.passcode.as_bytes()).ok());
        let key = key.filter(|key| ForumKey::from_bytes(key).is_some()).map(Bytes::from);
        let name = file.file_name().unwrap_or_default().display();
        let Some((mut row, key)) = own.zip(key) else {
            self.lacks.push(format!("{name} is left out, because it does not say which forum it is"));
            return Ok(());
        };
        if ids.iter().any(|id| all.contains(id)) {
            self.lacks.push(format!(
                "{name} is left out, because one of its messages has the id of another forum's"
            ));
            return Ok(());
        }
        if subscriptions.len() > SUBSCRIPTIONS_MAX {
            self.lacks
                .push(format!("only the first {SUBSCRIPTIONS_MAX} subscriptions of {name} are restored"));
            subscriptions.truncate(SUBSCRIPTIONS_MAX);
        }
        newer.unsubscribed.apply(row.id, &mut subscriptions, &self.accounts);
        if newer.unsubscribed.is_uncertain(row.id) && subscriptions.iter().any(|row| row.active) {
            self.lacks.push(format!(
                "people who have unsubscribed from f{} may get its mail again, because a newer backup's copy of it cannot be read",
                row.id
            ));
        }
        subscriptions
            .iter()
            .map(|row| row.user_id)
            .chain(row.group_user_id)
            .for_each(|user| self.add_user(user));
        let (later_password, later_owner) = newer.access_of_forum(row.id, &key);
        row.password_hash = later_password.or(self.passwords.remove(&key)).or(row.password_hash);
        match later_owner {
            Some(owner) if self.accounts.contains(&owner) => _ = self.owners.insert(key.clone(), owner),
            // The former owner has given the forum to somebody whom this backup does not know.
            Some(owner) if self.owners.get(&key) != Some(&owner) => _ = self.owners.remove(&key),
            _ => {}
        }
        let (owner, has_password) =
            (self.owners.get(&key).copied().unwrap_or(0), row.password_hash.is_some());
        self.access.insert(key.clone(), ForumAccess { id: row.id, owner, has_password });
        let messages = ids.len() as u64;
        all.extend(ids);
        // Whoever writes in any other forum opens it anew.
        let is_moved_in = || self.details.forums.iter().any(|forum| forum.is_moved_in && forum.key == key);
        if messages > 0 || !subscriptions.is_empty() || row.password_hash.is_some() || is_moved_in() {
            self.forums.insert(row.id, Forum { file: file.to_owned(), key, row, messages, subscriptions });
        }
        Ok(())
    }

    /// How many messages it has.
    pub fn messages(&self) -> u64 {
        self.forums.values().map(|forum| forum.messages).sum()
    }

    /// What hubs must know of a forum before its rows.
    pub fn summary(&self, forum: &v1::ImportForum) -> v1::BackupForum {
        let found = forum.row.as_ref().and_then(|row| self.forums.get(&row.id));
        let owner = self.owners.get(&forum.key).copied().unwrap_or(0);
        // Sites come after their forums, whose rows must reach neither volunteers nor strangers meanwhile.
        let site = self.sites.get(&forum.key);
        let scopes = [Some(&forum.key), site].into_iter().flatten();
        let closed = v1::ConfinementRecord { members_only: true, ..Default::default() };
        let at_desk = site.filter(|site| self.desks.contains(*site)).map(|_| closed);
        v1::BackupForum {
            owner,
            is_empty: found.is_some_and(|forum| forum.messages == 0),
            is_intact: false,
            site: site.cloned().unwrap_or_default(),
            confinement: scopes
                .filter_map(|scope| self.confinements.get(scope).copied())
                .chain(at_desk)
                .reduce(v1::ConfinementRecord::or),
            passwords_confine: self
                .confinements
                .get(&Scope::GROUP.to_bytes())
                .is_some_and(|record| record.confined),
        }
    }

    /// What is compared with a server that has had an earlier backup.
    pub fn side(&self) -> Side {
        let mut side = Side {
            forums: self.access.clone(),
            erased: self.erased_users.clone(),
            made_at_ms: self.made_at_ms,
            ..Side::default()
        };
        for part in self.people() {
            match part {
                Part::Account(account) => _ = side.accounts.insert(account.email, account.user_id),
                Part::Sites(sites) => side.entries.extend(sites.entries),
                Part::Visitors(part) => {
                    side.sessions.extend(part.sessions.into_iter().map(|one| (one.id, one.user_id)))
                }
                _ => {}
            }
        }
        side
    }

    /// Whether it has such an entry of the table of sites.
    pub fn has_entry(&self, is_wanted: impl Fn(&Value) -> bool) -> bool {
        let has = |sites: &v1::SiteEntries| {
            sites.entries.iter().filter_map(|entry| entry.value.as_ref()).any(&is_wanted)
        };
        self.people().any(|part| matches!(&part, Part::Sites(sites) if has(sites)))
    }

    /// All pieces after the head, in the order in which hubs take them. Returns how many messages are too long for that.
    pub fn read(&self, emit: Emit<'_>) -> io::Result<u64> {
        let users = self.users.values().map(|user| Ok(Row::UserStored(import::user(user.decode()))));
        emit_rows(&Bytes::new(), users, emit)?;
        let is_account = |part: &Part| matches!(part, Part::Account(_));
        self.people().filter(is_account).try_for_each(&mut *emit)?;
        let mut too_long = 0;
        for Forum { file, key, row, subscriptions, .. } in self.forums.values() {
            emit(Part::Forum(v1::ImportForum { key: key.clone(), row: Some(row.clone()) }))?;
            emit_rows(key, subscriptions.iter().map(|row| Ok(Row::SubscriptionStored(*row))), emit)?;
            let messages = read_checkpoint_with_users(File::open(file)?).filter_map(|row| match row {
                Ok(Row::MessageStored(row)) if import::is_shown(&row) => {
                    let row = self.addressed(row);
                    // Only a damaged copy has a ciphertext. The hubs keep it, and report it.
                    let taken = if is_ciphertext(&row) { Ok(row) } else { import::sanitized(row) };
                    too_long += u64::from(taken.is_err());
                    Some(Ok(Row::MessageStored(taken.ok()?)))
                }
                other => other.err().map(Err),
            });
            emit_rows(key, messages, emit)?;
            self.owners.get(key).map_or(Ok(()), |owner| emit(Part::Owner(*owner)))?;
        }
        self.people().filter(|part| !is_account(part)).try_for_each(emit)?;
        Ok(too_long)
    }

    /// A private message to a user who never existed stays its author's alone.
    fn addressed(&self, row: v1::MessageStored) -> v1::MessageStored {
        match row.whisper_to_id.is_some_and(|user| user > self.head.user_last) {
            true => v1::MessageStored { whisper_to_id: None, whisper_to_address: NOBODY.to_owned(), ..row },
            false => row,
        }
    }
}

fn emit_rows(key: &Bytes, rows: impl Iterator<Item = io::Result<Row>>, emit: Emit<'_>) -> io::Result<()> {
    let mut batch = Batch::default();
    let mut send = |rows| emit(Part::Rows(v1::ImportRows { forum_key: key.clone(), rows }));
    for row in rows {
        batch.add(v1::Fact { kind: Some(row?) }).map_or(Ok(()), &mut send)?;
    }
    batch.take().map_or(Ok(()), send)
}
