//! Merges what hubs and peers of format 1 have into one import file, and computes the digests that the new peers must report.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    fs::OpenOptions,
    io::{BufWriter, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use data_encoding::HEXLOWER_PERMISSIVE;
use loop_atomjump::import::{self, Raised};
use loop_proto::{
    ids::{ForumId, ForumKey},
    import_file::{ImportWriter, ROWS_BYTES_MAX},
    v1::{self, fact::Kind as Row, import_part::Kind as Part},
};
use prost::Message;
use sha2::{Digest, Sha256};

use crate::{
    history::{FIRST_FORUM, ForumRows, History},
    peer_data::PeerData,
};

/// So many sessions fit into one piece of the file, also with the longest names.
const SESSIONS_PER_PART: usize = 100;

/// The address of private messages that reach nobody.
const NOBODY: &str = "0.0.0.0";

/// A forum in the file.
pub struct Forum {
    /// Its id in the old group.
    pub id: u32,
    pub key: ForumKey,
    /// The digest of its rows, as peers compute it.
    pub digest: [u8; 32],
}

/// What the file contains.
#[derive(Default)]
pub struct Contents {
    pub forums: Vec<Forum>,
    messages: usize,
    sessions: usize,
    peers: usize,
    unfinished: usize,
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { forums, messages, sessions, peers, unfinished } = self;
        write!(f, "Migrated and verified: {} forums, {messages} messages, ", forums.len())?;
        write!(f, "{sessions} sessions, {peers} peers.")?;
        if *unfinished > 0 {
            write!(f, " Left out: {unfinished} \"typing\" notices of messages that were never sent.")?;
        }
        Ok(())
    }
}

/// Writes the file. The same folders always give the same bytes, so that an interrupted import continues.
pub fn write(path: &Path, history: &History, peers: &[PeerData]) -> Result<Contents> {
    let sources = Sources::choose(history, peers)?;
    let mut users = history.users.clone();
    for peer in peers {
        users.extend(peer.users()?.into_iter().map(|user| (user.id, user)));
    }
    let head = sources.head(&users)?;
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    let mut out = Writer { parts: ImportWriter::new(BufWriter::new(file))? };
    out.part(Part::MigrationHead(head))?;
    out.rows(&Bytes::new(), users.into_values().map(|user| Row::UserStored(import::user(user))))?;
    let sessions: Vec<v1::ImportSession> = history.sessions.values().cloned().collect();
    for sessions in sessions.chunks(SESSIONS_PER_PART) {
        out.part(Part::Sessions(v1::ImportSessions { sessions: sessions.to_vec() }))?;
    }
    let mut contents =
        Contents { sessions: sessions.len(), peers: history.peers.len(), ..Contents::default() };
    let mut next = FIRST_FORUM;
    for id in sources.forums() {
        let rows = sources.rows(id)?;
        // Hubs number forums as they are opened. An empty forum fills each gap, and is closed after a day.
        for unused in next..id {
            let key = ForumKey::of_name(format!("unused id {unused} of format 1").as_bytes());
            let row = Some(v1::ForumStored {
                id: unused,
                access: v1::ForumAccess::Public.into(),
                ..Default::default()
            });
            out.part(Part::Forum(v1::ImportForum { key: Bytes::copy_from_slice(&key.0), row }))?;
        }
        next = next.max(id + 1);
        out.forum(rows, head, &mut contents).with_context(|| format!("forum f{id}"))?;
    }
    out.parts.end()?;
    Ok(contents)
}

/// Where the rows of each forum come from.
struct Sources<'a> {
    history: &'a History,
    /// The newest copy of each forum that any peer has.
    copies: BTreeMap<u32, &'a PeerData>,
}

impl<'a> Sources<'a> {
    /// Fails if a forum would lack messages.
    fn choose(history: &'a History, peers: &'a [PeerData]) -> Result<Self> {
        let mut by_cursor: Vec<&PeerData> = peers.iter().collect();
        by_cursor.sort_by_key(|peer| peer.cursor);
        let mut copies = BTreeMap::new();
        for peer in by_cursor {
            copies.extend(peer.forums()?.into_iter().map(|forum| (forum, peer)));
        }
        let lacking = history
            .trimmed
            .iter()
            .filter(|(forum, needed)| copies.get(*forum).is_none_or(|peer| peer.cursor < **needed));
        let lacking: Vec<String> = lacking.map(|(forum, _)| format!("f{forum}")).collect();
        ensure!(
            lacking.is_empty(),
            "the hubs have forgotten the older messages of {} forums, and none of the peers' folders has all of these: {}{}. \
             Add the folders of more peers",
            lacking.len(),
            lacking[..lacking.len().min(20)].join(", "),
            if lacking.len() > 20 { ", …" } else { "" }
        );
        Ok(Self { history, copies })
    }

    fn forums(&self) -> BTreeSet<u32> {
        self.history.forums.keys().chain(self.copies.keys()).copied().collect()
    }

    fn rows(&self, forum: u32) -> Result<ForumRows> {
        let mut rows = self.copies.get(&forum).map(|peer| peer.rows(forum)).transpose()?.unwrap_or_default();
        rows.merge(self.history.forums.get(&forum).cloned().unwrap_or_default());
        Ok(rows)
    }

    /// The highest ids that were given out.
    fn head(&self, users: &BTreeMap<u32, v1::UserStored>) -> Result<v1::ImportHead> {
        let mut message_last = u32::try_from(self.history.last_message).unwrap_or(u32::MAX);
        let of_sessions = self.history.sessions.values().map(|session| session.user_id);
        let mut user_last = users.keys().copied().chain(of_sessions).max().unwrap_or(0);
        for forum in self.forums() {
            let rows = self.rows(forum)?;
            message_last = rows.messages.keys().copied().fold(message_last, u32::max);
            let authors = rows.messages.values().filter_map(|message| message.author_id);
            let group = rows.row.as_ref().and_then(|row| row.group_user_id);
            user_last =
                authors.chain(rows.subscriptions.keys().copied()).chain(group).fold(user_last, u32::max);
        }
        Ok(v1::ImportHead { message_first: 1, message_last, user_first: 1, user_last })
    }
}

struct Writer<W> {
    parts: ImportWriter<W>,
}

impl<W: Write> Writer<W> {
    fn part(&mut self, kind: Part) -> Result<()> {
        self.parts.part(&v1::ImportPart { kind: Some(kind) }).context("cannot write into the work folder")?;
        Ok(())
    }

    /// Writes rows of the forum with this key, or users.
    fn rows(&mut self, forum_key: &Bytes, rows: impl IntoIterator<Item = Row>) -> Result<()> {
        let mut part = v1::ImportRows { forum_key: forum_key.clone(), rows: Vec::new() };
        let mut bytes = 0;
        for row in rows {
            let fact = v1::Fact { kind: Some(row) };
            let length = prost::encoding::message::encoded_len(2, &fact);
            if bytes + length > ROWS_BYTES_MAX {
                self.part(Part::Rows(part.clone()))?;
                (part.rows, bytes) = (Vec::new(), 0);
            }
            part.rows.push(fact);
            bytes += length;
        }
        if part.rows.is_empty() { Ok(()) } else { self.part(Part::Rows(part)) }
    }

    fn forum(&mut self, rows: ForumRows, head: v1::ImportHead, contents: &mut Contents) -> Result<()> {
        let row = rows.row.context("it has messages, but no row with its name")?;
        let key = HEXLOWER_PERMISSIVE.decode(row.passcode.as_bytes()).ok();
        let key = key.and_then(|key| ForumKey::from_bytes(&key)).context("its name is damaged")?;
        let (id, key_bytes) = (row.id, Bytes::copy_from_slice(&key.0));
        self.part(Part::Forum(v1::ImportForum { key: key_bytes.clone(), row: Some(row.clone()) }))?;

        let (shown, others): (Vec<_>, Vec<_>) = rows.messages.into_values().partition(import::is_shown);
        contents.messages += shown.len();
        contents.unfinished += others.iter().filter(|message| message.active).count();
        let messages = shown
            .into_iter()
            .map(|message| Row::MessageStored(with_known_recipient(message, head.user_last)));
        let subscriptions = rows.subscriptions.into_values().map(Row::SubscriptionStored);
        // Hubs make markup harmless, so the digest is that of the rows as they will store them.
        let as_stored = Raised { had: head, keeps_sessions: true, ..Raised::default() };
        let all = [Row::ForumStored(row)].into_iter().chain(subscriptions).chain(messages);
        let all: Option<Vec<Row>> = all.map(|row| as_stored.row(row, ForumId::new(id), u64::MAX)).collect();
        let all = all.context("one of its rows is damaged")?;
        contents.forums.push(Forum { id, key, digest: digest(&all) });
        self.rows(&key_bytes, all.into_iter().skip(1))
    }
}

/// A browser can name any number as the recipient. One that nobody has yet would be given to a stranger.
fn with_known_recipient(message: v1::MessageStored, last_user: u32) -> v1::MessageStored {
    if message.whisper_to_id.is_none_or(|user| user <= last_user) {
        return message;
    }
    v1::MessageStored { whisper_to_id: None, whisper_to_address: NOBODY.to_owned(), ..message }
}

/// The digest that `CheckpointHeader` defines.
fn digest(rows: &[Row]) -> [u8; 32] {
    let mut sha = Sha256::new();
    for row in rows {
        let encoded = v1::Fact { kind: Some(row.clone()) }.encode_to_vec();
        sha.update((encoded.len() as u32).to_be_bytes());
        sha.update(encoded);
    }
    sha.finalize().into()
}
