//! The notes on sites that a hub keeps in its anchor's folder, for a recovery without the log.
//!
//! A peer's database has a forum's messages, but neither its name nor its site. The notes say who may read those messages. They are
//! rewritten whole, so what is erased from the state leaves them too. The key of private messages is written with them, into a file of
//! its own.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::Path,
    sync::Arc,
    time::Duration,
};

use loop_atomjump::encryption::MessageKey;
use loop_hub_consensus::log::AgreedLog;
use loop_net::{private_file, seldom::Seldom};
use loop_peer::message_keys;
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Key, Kind, Sites, Value},
};
use parking_lot::Mutex;
use prost::Message;
use sha2::{Digest, Sha256};
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

const FILE: &str = "sites";
/// The kinds of entries that are noted, in an order in which a state takes them.
pub const KINDS: [Kind; 11] = [
    Kind::Site,
    Kind::Policy,
    Kind::Forum,
    Kind::Identity,
    Kind::Ban,
    Kind::Retention,
    Kind::Restoration,
    Kind::Confinement,
    Kind::DeviceInvitation,
    Kind::Device,
    Kind::Paper,
];
/// Less than the time between two commits of a busy anchor.
const PAUSE: Duration = Duration::from_millis(50);
/// Added after a write for each forum, entry and session of the state, so that a large hub spends a small share of its time on this.
const PAUSE_PER_ITEM: Duration = Duration::from_micros(100);
/// Sessions that are looked up while the state is locked.
const GUESTS_AT_ONCE: usize = 1024;

/// A point in a group's history. Changes of sites make no records, so the time decides between two points with the same one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// This is the newest record.
    pub record: u64,
    /// This is the log's time, on the scale that never falls.
    pub at_ms: u64,
}

impl Moment {
    /// Returns the point that a state has reached.
    pub fn of(state: &HubState) -> Self {
        Self { record: state.newest(), at_ms: state.monotonic_time().0 }
    }
}

/// What one state says about access to forums.
#[derive(Clone, Default)]
pub struct SiteNotes {
    /// This is the id of the group.
    pub group: u64,
    /// The state had reached this point.
    pub moment: Moment,
    /// No entry names this user or a later one.
    pub next_user: u64,
    /// All forums, also those outside sites. The notes say nothing about any other.
    pub forums: BTreeSet<ForumKey>,
    /// These are the entries of sites that the notes keep.
    pub entries: BTreeMap<Key, Arc<Entry>>,
    /// These are the extras of the sites.
    pub extras: Vec<v1::ExtrasOfSite>,
    /// The owners of forums that have left a private site, by hexadecimal key. Nobody else can enter those.
    pub heirs: BTreeMap<String, u32>,
    /// The sessions of desks' guests, who have no other way back into their conversations.
    pub guests: Vec<v1::SessionRecord>,
    /// What the anchor lacks may have been evicted to another peer.
    pub has_other_peers: bool,
}

/// The file, which ends with the SHA-256 of this.
#[derive(Message)]
#[prost(skip_debug)]
struct Wire {
    #[prost(fixed64, tag = "1")]
    group: u64,
    #[prost(uint64, tag = "2")]
    record: u64,
    #[prost(uint64, tag = "3")]
    at_ms: u64,
    #[prost(uint64, tag = "4")]
    next_user: u64,
    #[prost(bytes, tag = "5")]
    forum_keys: Vec<u8>,
    #[prost(message, repeated, tag = "6")]
    entries: Vec<v1::SiteEntry>,
    #[prost(message, repeated, tag = "7")]
    guests: Vec<v1::SessionRecord>,
    #[prost(btree_map = "string, uint32", tag = "8")]
    heirs: BTreeMap<String, u32>,
    #[prost(bool, tag = "9")]
    has_other_peers: bool,
    #[prost(message, repeated, tag = "10")]
    extras: Vec<v1::ExtrasOfSite>,
}

/// Whether more than one peer has ever been able to get forums and files.
pub fn has_other_peers(state: &HubState) -> bool {
    state.peers().filter(|peer| !state.is_archive_only(peer.id)).nth(1).is_some()
}

/// Whether notes have this entry. A forum's `Restoration` names its former site, but the group's belong to one history of ids.
pub fn is_noted(key: &Key) -> bool {
    KINDS.contains(&key.kind) && (key.kind, key.scope) != (Kind::Restoration, Scope::GROUP)
}

/// An entry as it is written. The file follows an erasure only after a pause, so it has no names or ids of visitors.
pub fn written(entry: &Entry) -> v1::SiteEntry {
    let mut wire = entry.to_wire();
    match &mut wire.value {
        Some(Value::Ban(ban)) => ban.name.clear(),
        Some(Value::Identity(identity)) => identity.sub.clear(),
        _ => {}
    }
    wire
}

impl SiteNotes {
    /// Takes the notes of a state.
    pub fn of(state: &HubState, group: u64) -> Self {
        let noted = state.sites().after(None).filter(|entry| is_noted(&entry.key));
        let entries: BTreeMap<_, _> = noted.map(|entry| (entry.key, entry.clone())).collect();

        let visitor = |entry: &Arc<Entry>| match &entry.value {
            Value::Forum(forum) if state.sites().of_identity(forum.holder()).is_none() => {
                Some(forum.holder())
            }
            _ => None,
        };
        let visitors: BTreeSet<u32> = entries.values().filter_map(visitor).collect();
        let guests = visitors
            .into_iter()
            .flat_map(|visitor| state.sessions_of_user(visitor))
            .filter(|session| session.email.is_empty() && state.is_live(session))
            .map(|session| v1::SessionRecord {
                id: session.id.clone(),
                user_id: session.user_id,
                ..Default::default()
            })
            .collect();

        let is_closed =
            |key| state.sites().confinement(Scope::of_forum(key)).is_some_and(|own| own.members_only);
        let closed = state.forums().filter(|forum| is_closed(forum.key));
        let heirs = closed.filter_map(|forum| Some((forum.key.to_hex(), forum.access.owner?))).collect();

        let forums = state.forums().map(|forum| forum.key).collect();
        let (moment, next_user) = (Moment::of(state), state.ids().user);
        Self {
            group,
            moment,
            next_user,
            forums,
            entries,
            guests,
            heirs,
            extras: state.sites().extras().to_wire(None).collect(),
            has_other_peers: has_other_peers(state),
        }
    }

    /// Reads the notes in a peer's folder; `None`: it has none, or they are damaged.
    pub fn load(dir: &Path) -> Option<Self> {
        let bytes = fs::read(dir.join(FILE)).ok()?;
        let (body, _) =
            bytes.split_last_chunk::<32>().filter(|(body, sum)| Sha256::digest(body)[..] == sum[..])?;
        let Wire {
            group,
            record,
            at_ms,
            next_user,
            forum_keys,
            entries,
            guests,
            heirs,
            has_other_peers,
            extras,
        } = Wire::decode(body).ok()?;
        let keyed = |wire| Entry::from_wire(wire).map(|entry| (entry.key, entry));
        let entries = entries.into_iter().map(keyed).collect::<Option<_>>()?;
        let forums = forum_keys.chunks(16).map(ForumKey::from_bytes).collect::<Option<_>>()?;
        Some(Self {
            group,
            moment: Moment { record, at_ms },
            next_user,
            forums,
            entries,
            guests,
            heirs,
            has_other_peers,
            extras,
        })
    }

    /// Replaces the notes in the anchor's folder.
    pub fn store(self, dir: &Path) -> io::Result<()> {
        let Self {
            group,
            moment: Moment { record, at_ms },
            next_user,
            forums,
            entries,
            guests,
            heirs,
            has_other_peers,
            extras,
        } = self;
        let forum_keys = forums.into_iter().flat_map(|key| key.0).collect();
        let mut bytes = Wire {
            group,
            record,
            at_ms,
            next_user,
            forum_keys,
            entries: Vec::new(),
            guests,
            heirs,
            has_other_peers,
            extras,
        }
        .encode_to_vec();
        // Protobuf merges messages that follow one another, so only one entry is copied at a time.
        for entry in entries.into_values() {
            Wire { entries: vec![written(&entry)], ..Wire::default() }.encode(&mut bytes)?;
        }
        bytes.extend(Sha256::digest(&bytes));
        private_file::replace(&dir.join(FILE), &bytes)
    }
}

/// As much of a state as shows whether its notes differ from those of another.
struct Seen {
    group: u64,
    next_forum: u64,
    forums: usize,
    has_other_peers: bool,
    sites: Sites,
    message_key: Option<MessageKey>,
}

impl Seen {
    fn of(state: &HubState, group: u64) -> Self {
        let (next_forum, forums) = (state.ids().forum, state.counts().forums);
        Self {
            group,
            next_forum,
            forums,
            has_other_peers: has_other_peers(state),
            sites: state.sites().clone(),
            message_key: state.message_key().cloned(),
        }
    }

    fn differs_from(&self, earlier: &Self) -> bool {
        self.group != earlier.group
            || self.next_forum != earlier.next_forum
            || self.forums != earlier.forums
            || self.has_other_peers != earlier.has_other_peers
            || self.message_key != earlier.message_key
            || self.sites.changed_since(&earlier.sites).any(|key| is_noted(&key))
    }
}

/// Writes the state's key of private messages into the anchor's folder.
pub fn store_key(state: &HubState, dir: &Path) -> io::Result<()> {
    state.message_key().map_or(Ok(()), |key| message_keys::remember(dir, key))
}

/// Writes the key and the notes, and returns the ids of the noted sessions. An error in one file does not hold up the other.
fn store_files(state: &HubState, group: u64, dir: &Path) -> io::Result<Vec<String>> {
    let key_stored = store_key(state, dir);
    let notes = SiteNotes::of(state, group);
    let guests = notes.guests.iter().map(|guest| guest.id.clone()).collect();
    notes.store(dir)?;
    key_stored?;
    Ok(guests)
}

/// Writes the key and the notes again if a recovery could not read them, and returns whether it has done so.
pub fn repair(log: &AgreedLog, dir: &Path, writing: &Mutex<()>) -> io::Result<bool> {
    let _turn = writing.lock();
    let keys = log.read(|state| state.message_key().map(MessageKey::all)).unwrap_or_default();
    if SiteNotes::load(dir).is_some() && message_keys::of_folder(dir)?.starts_with(&keys) {
        return Ok(false);
    }
    store_files(&log.read(HubState::clone), log.group_id(), dir).map(|_| true)
}

/// Keeps the notes in `dir` up to date, for the last time after `stop`. Whoever writes them holds `writing`.
pub async fn keep(log: &AgreedLog, dir: &Path, writing: &Arc<Mutex<()>>, stop: &CancellationToken) {
    let (mut noted, mut guests, mut logged) = (None, Vec::<String>::new(), Seldom::default());
    loop {
        let (is_last, index, group) = (stop.is_cancelled(), log.state().applied_index(), log.group_id());
        let seen = log.read(|state| Seen::of(state, group));
        // A recovery must not bring back the session of a guest who has logged out, or was erased.
        let is_due = noted.as_ref().is_none_or(|noted| seen.differs_from(noted))
            || guests
                .chunks(GUESTS_AT_ONCE)
                .any(|ids| log.read(|state| ids.iter().any(|id| state.session(id).is_none())));
        noted = Some(seen);

        let mut pause = PAUSE + PAUSE_PER_ITEM * guests.len() as u32;
        if is_due {
            let (state, dir) = (log.read(HubState::clone), dir.to_owned());
            let counts = state.counts();
            pause += PAUSE_PER_ITEM * (counts.forums + counts.sessions + state.sites().len()) as u32;
            let writing = writing.clone();
            let stored = spawn_blocking(move || {
                let _turn = writing.lock();
                store_files(&state, group, &dir)
            });
            match stored.await.map_err(io::Error::other).flatten() {
                Ok(stored) => guests = stored,
                Err(error) => {
                    noted = None;
                    if logged.is_due(&error.to_string()) {
                        tracing::warn!(%error, "cannot write the file `sites` or `message.key` in the anchor's folder, which a recovery needs");
                    }
                }
            }
        }
        if is_last {
            return;
        }
        stop.run_until_cancelled(futures::future::join(sleep(pause), log.state().wait_applied(index + 1)))
            .await;
    }
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::{bounds::Bounds, level};

    use super::*;
    use crate::commands::apply;

    #[test]
    fn an_unusable_file_is_reported_and_the_other_is_written() {
        let mut state = HubState::new(Bounds::default());
        let raise = v1::RaiseLevel { level: level::RELEASE_0_4 };
        apply(&mut state, v1::command::Body::RaiseLevel(raise)).unwrap();

        for (unusable, other) in [(message_keys::FILE, FILE), (FILE, message_keys::FILE)] {
            let dir = tempfile::tempdir().unwrap();
            // Not even root can read or replace a folder as if it were a file.
            fs::create_dir(dir.path().join(unusable)).unwrap();
            assert!(store_files(&state, 7, dir.path()).is_err(), "{unusable}");
            assert!(dir.path().join(other).is_file(), "{other}");
        }
    }

    #[test]
    fn notes_come_back_without_names_and_never_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let ban = |name: &str| {
            let ban = v1::SiteBan { user_id: 7, name: name.to_owned(), ..Default::default() };
            let entry = Entry::of(Scope::new_site([1; 16]), Value::Ban(ban));
            BTreeMap::from([(entry.key, Arc::new(entry))])
        };
        let (moment, forums) = (Moment { record: 3, at_ms: 4 }, BTreeSet::from([ForumKey([5; 16])]));
        let notes = SiteNotes { moment, forums: forums.clone(), entries: ban("Troll"), ..Default::default() };
        notes.store(dir.path()).unwrap();
        let read = SiteNotes::load(dir.path()).unwrap();
        assert!(read.moment == moment && read.forums == forums && read.entries == ban(""));

        let whole = fs::read(dir.path().join(FILE)).unwrap();
        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            for damaged in [&flipped[..], &whole[..at]] {
                fs::write(dir.path().join(FILE), damaged).unwrap();
                assert!(SiteNotes::load(dir.path()).is_none(), "{at}");
            }
        }
    }
}
