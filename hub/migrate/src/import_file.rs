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
use loop_atomjump::{
    encryption::MessageKey,
    import::{self, Raised},
};
use loop_proto::{
    digest::Digester,
    ids::{ForumId, ForumKey},
    import_file::{ImportWriter, ROWS_BYTES_MAX},
    v1::{self, fact::Kind as Row, import_part::Kind as Part},
};
use loop_raft_store::machine::EncryptedRows;

use crate::{
    history::{FIRST_FORUM, ForumRows, History},
    peer_data::PeerData,
};

/// So many sessions fit into one piece of the file, also with the longest names.
const SESSIONS_PER_PART: usize = 100;

/// Hubs remember an unfinished message for a day, too.
const DRAFT_AGE_S: u64 = 24 * 60 * 60;

/// The address of private messages that reach nobody.
const NOBODY: &str = "0.0.0.0";

/// A forum in the file.
pub struct Forum {
    /// Its id in the old group.
    pub id: u32,
    pub key: ForumKey,
    /// The digests of its rows as peers compute them, for each choice of rows that the hubs may encrypt.
    pub digests: [[u8; 32]; 3],
    /// Its unfinished messages, hidden. They are not in the file, because hubs remove them after a while.
    pub drafts: Vec<v1::MessageStored>,
}

/// What the file contains.
#[derive(Default)]
pub struct Contents {
    pub head: v1::ImportHead,
    pub forums: Vec<Forum>,
    messages: usize,
    sessions: usize,
    peers: usize,
    /// Messages that were dated in the future.
    redated: usize,
    /// Forums whose older messages were given up.
    lost: Vec<u32>,
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { forums, messages, sessions, peers, redated, lost, .. } = self;
        write!(f, "Migrated and verified. Forums: {}, messages: {messages}, ", forums.len())?;
        write!(f, "sessions: {sessions}, peers: {peers}.")?;
        if *redated > 0 {
            write!(
                f,
                " {redated} messages were dated in the future, and now have the time of the migration."
            )?;
        }
        if !lost.is_empty() {
            write!(f, " Older messages are lost in {}.", listed(lost))?;
        }
        Ok(())
    }
}

fn listed(forums: &[u32]) -> String {
    forums.iter().map(|id| format!("f{id}")).collect::<Vec<_>>().join(", ")
}

/// Writes the file. The same arguments always give the same bytes, so that an interrupted import continues.
pub fn write(
    path: &Path,
    history: &History,
    peers: &[PeerData],
    now_s: u64,
    accepts_loss: bool,
    message_key: Option<MessageKey>,
) -> Result<Contents> {
    let sources = Sources::choose(history, peers)?;
    let lost = sources.incomplete();
    ensure!(
        lost.is_empty() || accepts_loss,
        "the hubs have forgotten the older messages of these forums, and none of the peers' folders has all of them: {}. Add \
         the folders of more peers. If these are gone for good, set LOOP_MIGRATE_ACCEPT_LOSS=true",
        listed(&lost)
    );
    let mut users = history.users.clone();
    for peer in peers {
        users.extend(peer.users()?.into_iter().map(|user| (user.id, user)));
    }
    let head = sources.head(&users)?;
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    let mut out = Writer { parts: ImportWriter::new(BufWriter::new(file))?, now_s, message_key };
    out.part(Part::MigrationHead(head))?;
    out.rows(&Bytes::new(), users.into_values().map(|user| Row::UserStored(import::user(user))))?;
    let sessions: Vec<v1::ImportSession> = history.sessions.values().cloned().collect();
    for sessions in sessions.chunks(SESSIONS_PER_PART) {
        out.part(Part::Sessions(v1::ImportSessions { sessions: sessions.to_vec() }))?;
    }
    let mut contents =
        Contents { head, lost, sessions: sessions.len(), peers: history.peers.len(), ..Contents::default() };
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
        out.forum(rows, &mut contents).with_context(|| format!("forum f{id}"))?;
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
    fn choose(history: &'a History, peers: &'a [PeerData]) -> Result<Self> {
        let mut by_cursor: Vec<&PeerData> = peers.iter().collect();
        by_cursor.sort_by_key(|peer| peer.cursor);
        let mut copies = BTreeMap::new();
        for peer in by_cursor {
            copies.extend(peer.forums()?.into_iter().map(|forum| (forum, peer)));
        }
        Ok(Self { history, copies })
    }

    /// The forums that would lack messages.
    fn incomplete(&self) -> Vec<u32> {
        let trimmed = self.history.trimmed.iter();
        let lacking = trimmed
            .filter(|(id, forum)| self.copies.get(*id).is_none_or(|peer| peer.cursor < forum.cursor_needed));
        lacking.map(|(id, _)| *id).collect()
    }

    fn forums(&self) -> BTreeSet<u32> {
        self.history.forums.keys().chain(self.copies.keys()).copied().collect()
    }

    fn rows(&self, forum: u32) -> Result<ForumRows> {
        let mut rows = self.copies.get(&forum).map(|peer| peer.rows(forum)).transpose()?.unwrap_or_default();
        rows.merge(self.history.forums.get(&forum).cloned().unwrap_or_default());
        // Without any copy, the forum's title is lost too. Its name still finds the newer messages.
        if let Some(trimmed) = self.history.trimmed.get(&forum) {
            let (access, passcode) =
                (v1::ForumAccess::Public.into(), HEXLOWER_PERMISSIVE.encode(&trimmed.key));
            rows.row.get_or_insert(v1::ForumStored { id: forum, access, passcode, ..Default::default() });
        }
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
    /// Hubs take no message that is dated later than this.
    now_s: u64,
    /// The key of the new hubs. It changes only the digests, because the file is plain.
    message_key: Option<MessageKey>,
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

    fn forum(&mut self, rows: ForumRows, contents: &mut Contents) -> Result<()> {
        let head = contents.head;
        let row = rows.row.context("it has messages, but no row with its name")?;
        let key = HEXLOWER_PERMISSIVE.decode(row.passcode.as_bytes()).ok();
        let key = key.and_then(|key| ForumKey::from_bytes(&key)).context("its name is damaged")?;
        let (id, key_bytes) = (row.id, Bytes::copy_from_slice(&key.0));
        self.part(Part::Forum(v1::ImportForum { key: key_bytes.clone(), row: Some(row.clone()) }))?;

        let messages =
            rows.messages.into_values().map(|message| with_known_recipient(message, head.user_last));
        let (shown, others): (Vec<_>, Vec<_>) = messages.partition(import::is_shown);
        contents.messages += shown.len();
        contents.redated += shown.iter().filter(|message| message.shouted_at_s > self.now_s).count();
        let drafts = recent_drafts(others, &shown);
        let messages = shown.into_iter().map(Row::MessageStored);
        let subscriptions = rows.subscriptions.into_values().map(Row::SubscriptionStored);
        // Hubs make markup harmless, so the digest is that of the rows as they will store them.
        let as_stored = Raised { had: head, keeps_sessions: true, ..Raised::default() };
        let all = [Row::ForumStored(row)].into_iter().chain(subscriptions).chain(messages);
        let all: Option<Vec<Row>> = all.map(|row| as_stored.row(row, ForumId::new(id), self.now_s)).collect();
        let all = all.context("one of its rows is damaged")?;
        let choices = [EncryptedRows::None, EncryptedRows::WithRecipient, EncryptedRows::All];
        let digests = choices.map(|encrypted| self.digest(&all, encrypted));
        contents.forums.push(Forum { id, key, digests, drafts });
        self.rows(&key_bytes, all.into_iter().skip(1))
    }

    fn digest(&self, rows: &[Row], encrypted: EncryptedRows) -> [u8; 32] {
        let mut digester = Digester::default();
        for mut row in rows.iter().cloned() {
            if let Row::MessageStored(message) = &mut row
                && let Some(key) = &self.message_key
                && encrypted.covers(message)
            {
                key.encrypt(message);
            }
            digester.add(row);
        }
        digester.finish().sha256
    }
}

/// The unfinished messages that their authors may still send. Format 1 keeps all of them for ever.
fn recent_drafts(mut others: Vec<v1::MessageStored>, shown: &[v1::MessageStored]) -> Vec<v1::MessageStored> {
    let newest_s = shown.iter().chain(&others).map(|message| message.shouted_at_s).max().unwrap_or(0);
    others.retain(|message| {
        message.status() == v1::MessageStatus::Typing && newest_s - message.shouted_at_s <= DRAFT_AGE_S
    });
    others.into_iter().map(|draft| v1::MessageStored { active: false, ..draft }).collect()
}

/// A browser can name any number as the recipient. One that nobody has yet would be given to a stranger.
fn with_known_recipient(message: v1::MessageStored, last_user: u32) -> v1::MessageStored {
    if message.whisper_to_id.is_none_or(|user| user <= last_user) {
        return message;
    }
    v1::MessageStored { whisper_to_id: None, whisper_to_address: NOBODY.to_owned(), ..message }
}
