//! Reads what has been erased and revoked since a backup, from the newer backups of the same server that lie beside it.
//!
//! A restore of the older backup then brings back its content, but lets nobody in who has been shut out since.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    time::SystemTime,
};

use bytes::Bytes;
use loop_admin::AdminError;
use loop_atomjump::encryption::MessageKey;
use loop_peer_store::message_keys;
use loop_proto::{
    import_file::{LOST_PASSWORD, PEOPLE},
    sites::Scope,
    v1::{self, import_part::Kind as Part, site_entry::Value},
};
use sha2::{Digest, Sha256};

use super::unsubscribed::Unsubscribed;
use crate::{
    folder::{
        CONTENTS, DETAILS, SESSIONS, SUMS, TOMBSTONES, read_details, source::Source, summary::Summary,
        unreadable, verify_only,
    },
    import::open,
    progress::Counter,
};

/// An entry of the table of sites is known by its scope, its kind and its id.
type EntryKey = (Bytes, Grant, Bytes);

/// The kinds of entries that let somebody in, or have them mailed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Grant {
    Invitation,
    AddressChange,
    Push,
    LinkKey,
    Contact,
}

/// What the newer backups know. Without any, it changes nothing.
#[derive(Default)]
pub struct Newer {
    /// This is the name of the newest backup that could be read.
    pub name: Option<String>,
    /// This says why a still newer backup could not be read.
    pub unread: Option<String>,
    pub tombstones: Vec<v1::TombstonePage>,
    /// These entries shut somebody or something out: bans, confinements, retentions, blocked images, and choices about mail.
    pub restrictions: Vec<v1::SiteEntry>,
    pub unsubscribed: Unsubscribed,
    /// A rotation replaces these two, and the older backup may be the one that has leaked.
    pub message_keys: Vec<MessageKey>,
    pub pass_key: Bytes,
    /// These are the hashes of the sessions that still exist, unless the backup lists none.
    sessions: Option<BTreeSet<u128>>,
    accounts: BTreeMap<u32, v1::ImportAccount>,
    forum_ids: BTreeSet<u32>,
    passwords: BTreeMap<Bytes, String>,
    owners: BTreeMap<Bytes, u32>,
    /// Each site is as the last backup that has it says, because it may have been removed by mistake.
    sites: BTreeMap<Bytes, v1::SiteRecord>,
    /// These sites have a retention among the restrictions, which replaces the older one.
    retaining: BTreeSet<Bytes>,
    grants: BTreeMap<EntryKey, v1::SiteEntry>,
}

impl Newer {
    pub fn beside(source: &Source) -> Self {
        let mut newer = Self::default();
        let Ok(own) = Summary::read(&source.dir) else { return newer };
        let is_newer = |other: &Summary| {
            own.group.is_some() && other.group == own.group && other.age_order() > own.age_order()
        };
        let summary_of =
            |path: &Path| Summary::read(&Source::open_only(path, |name| name == CONTENTS).ok()?.dir).ok();
        let mut found = Vec::new();
        for path in source.neighbours() {
            match summary_of(&path) {
                Some(summary) if is_newer(&summary) => found.push((Reverse(summary.age_order()), path)),
                Some(_) => {}
                // Only the file's date is left to say how old it is.
                None if written_at(&path) > written_at(&source.named) => newer.note_unread(&path),
                None => {}
            }
        }
        found.sort();
        if let Ok((contents, _)) = verify_only(&source.dir, |_, _| Counter::new(drop), |_| false) {
            newer.unsubscribed = Unsubscribed::since(contents.forums);
        }

        for (_, path) in found {
            match newer.read(&path) {
                Ok(()) => _ = newer.name.get_or_insert(name_of(&path)),
                Err(_) if newer.name.is_some() => {}
                Err(_) => newer.note_unread(&path),
            }
        }
        newer
    }

    fn note_unread(&mut self, path: &Path) {
        let name = name_of(path);
        self.unread.get_or_insert(format!(
            "the erasures and revocations of the newer backup {name}, because it is damaged: repeat them"
        ));
    }

    /// Adds a backup that is older than those before it. Its forums' files may be damaged.
    fn read(&mut self, path: &Path) -> Result<(), AdminError> {
        let is_small = |name: &str| {
            [SUMS, CONTENTS, PEOPLE, SESSIONS, TOMBSTONES, DETAILS, message_keys::FILE].contains(&name)
        };
        let source = Source::open_only(path, is_small)?;
        let dir = &source.dir;
        let (contents, names) = verify_only(dir, |_, _| Counter::new(drop), is_small)?;
        let is_newest = self.name.is_none();
        if is_newest {
            let missing = contents.missing.iter().map(|missing| missing.forum);
            self.forum_ids = contents.forums.iter().map(|kept| kept.forum).chain(missing).collect();
            self.sessions = names.contains(SESSIONS).then(BTreeSet::new);
            self.pass_key = read_details(dir)?.pass_key;
            if !contents.has_lost_key {
                self.message_keys = message_keys::of_folder(dir)?;
            }
        }

        let settled: BTreeSet<Bytes> = self.sites.keys().cloned().collect();
        let files: &[&str] = if is_newest { &[PEOPLE, SESSIONS, TOMBSTONES] } else { &[PEOPLE] };
        for file in files.iter().filter(|file| names.contains(**file)).map(|file| dir.join(file)) {
            self.read_parts(&file, is_newest, &settled).map_err(|error| unreadable(&file, &error))?;
        }
        self.unsubscribed.read(path, &contents.forums);
        Ok(())
    }

    /// Reads one file. It skips the entries of the `settled` sites, because a newer backup has given those already.
    fn read_parts(&mut self, file: &Path, is_newest: bool, settled: &BTreeSet<Bytes>) -> io::Result<()> {
        let mut parts = open(file)?;
        let mut forum = Bytes::new();
        while let Some(part) = parts.next_kind()? {
            match part {
                Part::Sites(page) => {
                    let open = page.entries.into_iter().filter(|entry| !settled.contains(&entry.scope));
                    open.for_each(|entry| self.add_entry(entry, is_newest));
                }
                _ if !is_newest => {}
                Part::Account(account) => _ = self.accounts.insert(account.user_id, account),
                Part::Visitors(page) => {
                    self.sessions.get_or_insert_default().extend(page.sessions.iter().map(hash_of_session));
                }
                Part::Tombstones(page) => self.tombstones.push(page),
                Part::Forum(v1::ImportForum { key, row }) => {
                    forum = key;
                    let password = row.and_then(|row| row.password_hash).filter(|hash| hash != LOST_PASSWORD);
                    self.passwords.extend(password.map(|password| (forum.clone(), password)));
                }
                Part::Owner(owner) => _ = self.owners.insert(forum.clone(), owner),
                _ => {}
            }
        }
        Ok(())
    }

    /// A site's own record is the first of its entries.
    fn add_entry(&mut self, entry: v1::SiteEntry, is_newest: bool) {
        if let Some(Value::Site(site)) = &entry.value {
            self.sites.insert(entry.scope.clone(), (**site).clone());
        }
        let is_of_site = self.sites.contains_key(&entry.scope);
        if !is_newest && !is_of_site {
            return;
        }
        if let Some(key) = grant_key(&entry) {
            // The older backup has no entry of a user who has switched their mail off only since then.
            if matches!(&entry.value, Some(Value::Contact(contact)) if contact.topics.is_some()) {
                self.restrictions.push(entry.clone());
            }
            self.grants.insert(key, entry);
            return;
        }
        let is_restriction = match &entry.value {
            Some(Value::Ban(_)) => true,
            // Expired messages have no tombstones in a backup, so only this deletes them again.
            Some(Value::Retention(_)) => {
                self.retaining.extend(is_of_site.then(|| entry.scope.clone()));
                true
            }
            Some(Value::Device(device)) => device.is_banned,
            Some(Value::DeletedFile(_)) => entry.expires_at_s == 0,
            // A removed site leaves a record that keeps its names closed.
            Some(Value::Confinement(record)) => {
                let is_of_removed_site = !is_of_site && Scope::of_site(&entry.scope).is_some();
                (record.confined || record.members_only) && !is_of_removed_site
            }
            _ => false,
        };
        if is_restriction {
            self.restrictions.push(entry);
        }
    }

    /// Takes from a piece of the older backup what has been revoked since.
    pub fn revoke(&self, part: &mut Part) {
        if self.name.is_none() {
            return;
        }
        match part {
            Part::Account(account) => {
                if let Some(later) = self.accounts.get(&account.user_id) {
                    account.email.clone_from(&later.email);
                    account.password_hash.clone_from(&later.password_hash);
                    account.confirmed = later.confirmed;
                }
            }
            Part::Visitors(page) => {
                if let Some(remaining) = &self.sessions {
                    page.sessions.retain(|session| remaining.contains(&hash_of_session(session)));
                }
            }
            Part::Sites(page) => page.entries.retain_mut(|entry| self.still_holds(entry)),
            _ => {}
        }
    }

    /// Returns whether an entry is restored, and brings it up to date.
    fn still_holds(&self, entry: &mut v1::SiteEntry) -> bool {
        let later_site = self.sites.get(&entry.scope);
        if let Some(key) = grant_key(entry) {
            let Some(later) = self.grants.get(&key) else {
                // An address for mail is kept if the newer backups lack its whole site, because its user has not withdrawn it then.
                return key.1 == Grant::Contact && later_site.is_none();
            };
            entry.clone_from(later);
        }
        if let (Some(Value::Site(site)), Some(later)) = (&mut entry.value, later_site) {
            site.moderators.retain(|user| later.moderators.contains(user));
            site.bots.retain(|bot| later.bots.iter().any(|other| other.session_id == bot.session_id));
            site.webhooks = site
                .webhooks
                .iter()
                .filter_map(|hook| later.webhooks.iter().find(|other| other.id == hook.id).cloned())
                .collect();
            site.keys.clone_from(&later.keys);
            site.push_key.clone_from(&later.push_key);
        }
        !(matches!(entry.value, Some(Value::Retention(_))) && self.retaining.contains(&entry.scope))
    }

    /// Returns the owner that a site has got since.
    pub fn owner_of_site(&self, scope: &Bytes) -> Option<u32> {
        self.sites.get(scope).map(|site| site.owner)
    }

    /// Returns whether a forum still exists. One of the same name with another id is somebody else's.
    pub fn has_forum(&self, id: u32) -> bool {
        self.forum_ids.contains(&id)
    }

    /// Returns the password and the owner that a forum has now.
    pub fn access_of_forum(&self, id: u32, key: &Bytes) -> (Option<String>, Option<u32>) {
        if !self.has_forum(id) {
            return (None, None);
        }
        (self.passwords.get(key).cloned(), self.owners.get(key).copied())
    }

    /// Returns the hashes of the images that have been erased.
    pub fn blocked_files(&self) -> impl Iterator<Item = &Bytes> {
        self.restrictions.iter().filter_map(|entry| match &entry.value {
            Some(Value::DeletedFile(file)) => Some(&file.sha256),
            _ => None,
        })
    }
}

fn name_of(backup: &Path) -> String {
    backup.file_name().unwrap_or_default().display().to_string()
}

/// Returns when a backup's folder was finished, or its tar file was saved.
fn written_at(backup: &Path) -> Option<SystemTime> {
    backup.join(SUMS).metadata().or_else(|_| backup.metadata()).and_then(|found| found.modified()).ok()
}

fn grant_key(entry: &v1::SiteEntry) -> Option<EntryKey> {
    let grant = match entry.value.as_ref()? {
        Value::Invitation(_) => Grant::Invitation,
        Value::AddressChange(_) => Grant::AddressChange,
        Value::Push(_) => Grant::Push,
        Value::LinkKey(_) => Grant::LinkKey,
        // The user 0 stands for the site's own address, which is a setting.
        Value::Contact(contact) if contact.user_id != 0 => Grant::Contact,
        _ => return None,
    };
    Some((entry.scope.clone(), grant, entry.id.clone()))
}

/// A session that has logged out or changed its user has another hash. A million of these take little memory.
fn hash_of_session(session: &v1::SessionRecord) -> u128 {
    let hash = Sha256::new()
        .chain_update(&session.id)
        .chain_update(session.user_id.to_be_bytes())
        .chain_update(&session.email)
        .finalize();
    u128::from_be_bytes(std::array::from_fn(|at| hash[at]))
}
