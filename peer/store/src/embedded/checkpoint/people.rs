//! What only hubs know of people, as a backup of theirs has it: accounts, whose forums are, sites, and what passwords are compared with.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{self, BufReader},
    path::Path,
};

use loop_atomjump::{email, encryption::MessageKey};
use loop_proto::{
    ids::ForumKey,
    import_file::ImportReader,
    v1::{self, import_part::Kind as Part, site_entry::Value},
};

/// All of it. Does not print.
#[derive(Default)]
pub struct People {
    pub(super) accounts: Vec<v1::ImportAccount>,
    pub(super) forums: BTreeMap<ForumKey, Access>,
    pub(super) sites: Vec<v1::SiteEntries>,
    pub(super) keys: Vec<MessageKey>,
    /// The rows are from the dump of an AtomJump server, and join a site.
    pub(super) is_move: bool,
}

/// Who may do what in a forum.
#[derive(Clone, Default)]
pub(super) struct Access {
    /// A user; 0: it is nobody's.
    pub owner: u32,
    pub password_hash: Option<String>,
}

/// The account of a user who has an address; or why there will be none. Without a password, the address may be one that somebody else has
/// only mentioned: AtomJump keeps those in the same place.
pub(super) fn account(user: &v1::UserStored) -> Option<Result<v1::ImportAccount, &'static str>> {
    let address = user.email.as_deref().filter(|address| !address.trim().is_empty())?;
    let hash = user.password_hash.as_deref().unwrap_or_default();
    if hash.is_empty() && !user.confirmed {
        return Some(Err(
            "the e-mail addresses of these were never confirmed, and have no password; the users are taken without them",
        ));
    }
    let Some(email) = email(address) else {
        return Some(Err("the e-mail addresses of these are none; the users are taken without them"));
    };
    let is_hash = hash.len() == 32 && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    let password_hash = if is_hash { hash.to_owned() } else { String::new() };
    let (user_id, confirmed, name) = (user.id, user.confirmed, String::new());
    Some(Ok(v1::ImportAccount { user_id, email, password_hash, confirmed, name, opened_at_ms: 0 }))
}

impl People {
    /// Returns what a move knows of people, which is nothing beside the dump. Its empty forums come along, because they join a site.
    pub fn of_move() -> Self {
        Self { is_move: true, ..Self::default() }
    }

    /// Reads the file that `hubctl backup` has written beside the forums.
    pub fn read(file: &Path) -> io::Result<Self> {
        let mut parts = ImportReader::new(BufReader::new(File::open(file)?))?;
        let (mut people, mut last) = (Self::default(), None);
        while let Some(part) = parts.next_kind()? {
            match part {
                Part::Account(account) => people.accounts.push(account),
                Part::Forum(forum) => {
                    last = ForumKey::from_bytes(&forum.key);
                    let password_hash = forum.row.and_then(|row| row.password_hash);
                    people.forums.extend(last.map(|key| (key, Access { owner: 0, password_hash })));
                }
                Part::Owner(owner) => {
                    if let Some(forum) = last.and_then(|key| people.forums.get_mut(&key)) {
                        forum.owner = owner;
                    }
                }
                Part::Sites(sites) => people.sites.push(sites),
                Part::Head(_)
                | Part::Rows(_)
                | Part::Images(_)
                | Part::Peer(_)
                | Part::MigrationHead(_)
                | Part::Sessions(_)
                | Part::Visitors(_)
                | Part::Tombstones(_)
                | Part::HasConfined(_)
                | Part::Survey(_)
                | Part::Withdrawal(_)
                | Part::Rejoin(_)
                | Part::MoveHead(_)
                | Part::MovedAccount(_)
                | Part::MovedForum(_)
                | Part::MovedMessages(_)
                | Part::MoveEnd(_)
                | Part::End(_) => {}
            }
        }
        Ok(people)
    }

    /// Adds keys with which their private messages are decrypted.
    pub fn add_keys(&mut self, keys: Vec<MessageKey>) {
        self.keys.extend(keys);
    }

    /// The forums that are at a desk, or only for members.
    pub(super) fn closed_forums(&self) -> BTreeSet<ForumKey> {
        let entries = || self.sites.iter().flat_map(|part| &part.entries);
        let closes = |entry: &&v1::SiteEntry| match &entry.value {
            Some(Value::Confinement(record)) => record.members_only,
            Some(Value::Site(site)) => site.desk,
            _ => false,
        };
        let scopes: BTreeSet<&[u8]> = entries().filter(closes).map(|entry| &entry.scope[..]).collect();
        let in_sites = entries()
            .filter(|entry| matches!(entry.value, Some(Value::Forum(_))) && scopes.contains(&entry.scope[..]))
            .map(|entry| &entry.id[..]);
        // The scope of a forum's own setting is its key.
        in_sites.chain(scopes.iter().copied()).filter_map(ForumKey::from_bytes).collect()
    }
}
