//! One entry of the task log, typed beside its wire bytes.
//!
//! Owns the encoding of [`v1::Record`], made once when a record is appended: the feed of every hub sends these bytes
//! as they are. Never knows who reads them. Private rows may be encrypted in these bytes, but are plain in the typed body.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use loop_atomjump::encryption::{MessageKey, is_encrypted};
use loop_proto::{
    ids::{ForumId, HubTime, TaskId},
    v1,
};
use prost::Message;

mod body;
mod encode;

use super::replica::Joining;
pub use body::{Assignment, BadRecord, FactsBody, RecordBody, TaskBody};
use encode::encode;

/// What a record costs in memory besides its encoded bytes: allocations, typed body, its places in the indexes.
pub(super) const RECORD_OVERHEAD_BYTES: u64 = 256;

/// One entry of the task log.
#[derive(Clone)]
pub struct Record {
    /// Its place in the log.
    pub id: TaskId,
    /// When it was committed, by the leader's clock.
    pub at: HubTime,
    /// The forum whose stream it is on; `None`: the directory, which every peer follows.
    pub forum: Option<ForumId>,
    /// What it says.
    pub body: RecordBody,
    /// The record as a [`v1::Record`]; what peers are sent.
    pub encoded: Bytes,
}

impl Record {
    /// Makes a record and its bytes. What the body shares with the command's buffer is copied into these bytes, so
    /// that a record never keeps a whole network frame alive.
    pub(super) fn new(id: TaskId, at: HubTime, forum: Option<ForumId>, mut body: RecordBody) -> Arc<Self> {
        let encoded = encode(id, at, forum, &mut body);
        Arc::new(Self { id, at, forum, body, encoded })
    }

    /// Reads a record's bytes again, checking every id.
    pub(super) fn decode(encoded: Bytes) -> Result<Arc<Self>, BadRecord> {
        let wire = v1::Record::decode(encoded.clone()).map_err(|_| BadRecord)?;
        let forum = ForumId::new(wire.forum_id);
        let body = match wire.body.ok_or(BadRecord)? {
            v1::record::Body::Task(task) => RecordBody::Task(TaskBody::read(task)?),
            v1::record::Body::Facts(facts) => RecordBody::Facts(FactsBody::read(facts)?),
            v1::record::Body::Assignment(assignment) => RecordBody::Assignment(Assignment::read(assignment)?),
            v1::record::Body::Audit(_) => RecordBody::Audit,
            v1::record::Body::Closed(closed) => {
                let forum = ForumId::new(closed.forum_id).ok_or(BadRecord)?;
                RecordBody::Closed { forum, forced: closed.forced }
            }
        };
        let is_of_directory = match body {
            RecordBody::Facts(_) => forum.is_none(),
            RecordBody::Closed { .. } => true,
            RecordBody::Task(_) | RecordBody::Assignment(_) | RecordBody::Audit => false,
        };
        if forum.is_none() != is_of_directory {
            return Err(BadRecord);
        }
        let id = TaskId::new(wire.id).ok_or(BadRecord)?;
        Ok(Arc::new(Self { id, at: HubTime(wire.at_ms), forum, body, encoded }))
    }

    /// The task, if this record is one.
    pub fn task(&self) -> Option<&TaskBody> {
        match &self.body {
            RecordBody::Task(task) => Some(task),
            RecordBody::Facts(_)
            | RecordBody::Assignment(_)
            | RecordBody::Audit
            | RecordBody::Closed { .. } => None,
        }
    }

    /// The facts, if this record holds some.
    pub fn facts(&self) -> Option<&FactsBody> {
        match &self.body {
            RecordBody::Facts(facts) => Some(facts),
            RecordBody::Task(_)
            | RecordBody::Assignment(_)
            | RecordBody::Audit
            | RecordBody::Closed { .. } => None,
        }
    }

    /// Returns the encoded [`v1::Facts`] as peers get them, with private rows encrypted.
    pub fn facts_for_peers(&self) -> Option<Bytes> {
        if !self.has_ciphertext() {
            return self.facts().map(|body| body.facts.clone());
        }
        match v1::Record::decode(self.encoded.clone()).ok()?.body? {
            v1::record::Body::Facts(wire) => Some(wire.facts),
            _ => None,
        }
    }

    /// Returns whether peers get other facts than the body has. Otherwise the body's facts are a slice of the record's bytes.
    pub(super) fn has_ciphertext(&self) -> bool {
        self.facts().is_some_and(|body| {
            !body.facts.is_empty() && !self.encoded.as_ptr_range().contains(&body.facts.as_ptr())
        })
    }

    /// Returns this record with the chosen rows encrypted in its bytes for peers.
    pub(super) fn with_encrypted_rows(
        self: &Arc<Self>,
        key: &MessageKey,
        is_private: impl Fn(&v1::MessageStored) -> bool,
    ) -> Arc<Self> {
        let encrypted = self.changed_facts(|row| {
            let is_due = is_private(row) && !is_encrypted(row);
            if is_due {
                key.encrypt(row);
            }
            is_due
        });
        let Some((plain, encrypted)) = self.facts().zip(encrypted) else { return Arc::clone(self) };

        let encoded = encode(self.id, self.at, self.forum, &mut RecordBody::Facts(encrypted));
        // A slice would keep the former bytes alive.
        let body =
            RecordBody::Facts(FactsBody { facts: Bytes::copy_from_slice(&plain.facts), ..plain.clone() });
        Arc::new(Self { id: self.id, at: self.at, forum: self.forum, body, encoded })
    }

    /// Decrypts the body of a record that was made from bytes for peers. A row that does not decrypt stays as it is.
    pub(super) fn with_plain_body(self: Arc<Self>, key: Option<&MessageKey>) -> Arc<Self> {
        let plain =
            key.and_then(|key| self.changed_facts(|row| is_encrypted(row) && key.decrypt(row).is_ok()));
        match plain {
            Some(plain) => Arc::new(Self { body: RecordBody::Facts(plain), ..Arc::unwrap_or_clone(self) }),
            None => self,
        }
    }

    /// Applies `change` to each row that peers get. Returns the resulting facts if it reports a change of any row.
    fn changed_facts(&self, change: impl Fn(&mut v1::MessageStored) -> bool) -> Option<FactsBody> {
        let body = self.facts()?;
        let mut facts = v1::Facts::decode(self.facts_for_peers()?).ok()?;
        let mut is_changed = false;
        for fact in &mut facts.facts {
            if let Some(v1::fact::Kind::MessageStored(row)) = &mut fact.kind {
                is_changed |= change(row);
            }
        }
        is_changed.then(|| FactsBody { facts: facts.encode_to_vec().into(), ..body.clone() })
    }

    /// What it costs in memory, bytes.
    pub fn bytes(&self) -> u64 {
        let plain_copy = self.facts().filter(|_| self.has_ciphertext()).map_or(0, |body| body.facts.len());
        (self.encoded.len() + plain_copy) as u64 + RECORD_OVERHEAD_BYTES
    }
}

/// The bytes say everything.
impl PartialEq for Record {
    fn eq(&self, other: &Self) -> bool {
        self.encoded == other.encoded
    }
}

/// Requests, sessions and facts are their owners' secrets, so only the shape is printed.
impl fmt::Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.id)?;
        match self.forum {
            Some(forum) => write!(f, "{forum} ")?,
            None => write!(f, "directory ")?,
        }
        match &self.body {
            RecordBody::Task(task) => {
                write!(f, "task")?;
                task.message_id.map_or(Ok(()), |id| write!(f, " {id}"))?;
                task.session.as_ref().map_or(Ok(()), |s| write!(f, " u{}@{}", s.user_id, s.version))?;
                task.open_message.map_or(Ok(()), |id| write!(f, " goes on with {id}"))
            }
            RecordBody::Facts(facts) => {
                match facts.peer {
                    Some(peer) => write!(f, "facts by {peer} {}", facts.epoch)?,
                    None => write!(f, "facts by the hubs")?,
                }
                facts.task.map_or(Ok(()), |id| write!(f, " closes {id}"))?;
                write!(f, " {}B", facts.facts.len())
            }
            RecordBody::Assignment(a) => {
                write!(f, "assignment {} primary {} replicas {:?}", a.epoch, a.primary, a.replicas)?;
                for joining in &a.joining {
                    let Joining { peer, invitation, source, stage } = joining;
                    write!(f, " joining {peer} {stage:?} by {invitation} from {source}")?;
                }
                let lists =
                    [("draining", &a.draining), ("unconfirmed", &a.unconfirmed), ("outdated", &a.outdated)];
                for (what, peers) in lists {
                    if !peers.is_empty() {
                        write!(f, " {what} {peers:?}")?;
                    }
                }
                Ok(())
            }
            RecordBody::Audit => write!(f, "audit"),
            RecordBody::Closed { forum, forced } => {
                write!(f, "closed {forum}{}", if *forced { " with what was in it" } else { "" })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::ids::{ForumEpoch, MessageId, PeerId, RequestId};

    use super::{super::replica::JoinStage, *};

    const FORUM: ForumId = ForumId::new(178).unwrap();

    fn session(version: u64) -> Arc<v1::SessionRecord> {
        Arc::new(v1::SessionRecord {
            id: "abcdef".into(),
            version,
            user_id: 414,
            created_at_s: 7,
            updated_at_s: 8,
            name: "secret".into(),
            ..Default::default()
        })
    }

    fn bodies() -> Vec<RecordBody> {
        let task = TaskBody {
            request_id: RequestId([3; 16]),
            request: Bytes::from(vec![9; 300]),
            message_id: MessageId::new(2867),
            session: Some(session(5)),
            open_message: MessageId::new(2866),
        };
        let bare = TaskBody {
            request: Bytes::new(),
            message_id: None,
            session: None,
            open_message: None,
            ..task.clone()
        };
        let peer = PeerId::new(200).unwrap();
        let facts = FactsBody {
            task: TaskId::new(1 << 40),
            peer: Some(peer),
            epoch: ForumEpoch(u64::MAX),
            facts: Bytes::from(vec![8; 200]),
            receipt: Some(Arc::new(v1::Receipt { status: 200, sid_json: Some("2867".into()), lid: None })),
        };
        let empty = FactsBody {
            task: None,
            peer: None,
            facts: Bytes::new(),
            receipt: Some(Arc::default()),
            ..facts.clone()
        };
        let joining = Joining {
            peer: PeerId::new(7).unwrap(),
            invitation: TaskId::new(90).unwrap(),
            source: peer,
            stage: JoinStage::Seeding,
        };
        let assignment = Assignment {
            epoch: ForumEpoch(3),
            primary: peer,
            replicas: vec![peer],
            joining: vec![joining],
            draining: vec![PeerId::new(8).unwrap()],
            unconfirmed: vec![peer],
            outdated: vec![PeerId::new(8).unwrap()],
        };
        vec![
            RecordBody::Task(task),
            RecordBody::Task(bare),
            RecordBody::Facts(facts),
            RecordBody::Facts(empty),
            RecordBody::Assignment(assignment),
            RecordBody::Audit,
            RecordBody::Closed { forum: FORUM, forced: false },
            RecordBody::Closed { forum: FORUM, forced: true },
        ]
    }

    fn make(body: RecordBody) -> Arc<Record> {
        let forum = (!matches!(body, RecordBody::Closed { .. })).then_some(FORUM);
        Record::new(TaskId::new(91).unwrap(), HubTime(1_700_000_000_000), forum, body)
    }

    #[test]
    fn a_record_encodes_as_prost_would_and_reads_back() {
        for body in bodies() {
            let record = make(body);
            let wire = v1::Record::decode(record.encoded.clone()).unwrap();
            assert_eq!(wire.encode_to_vec(), record.encoded);
            let forum = record.forum.map_or(0, ForumId::get);
            assert_eq!((wire.id, wire.at_ms, wire.forum_id), (91, 1_700_000_000_000, forum));
            let read = Record::decode(record.encoded.clone()).unwrap();
            assert!(read.body == record.body && read.forum == record.forum && read.at == record.at);
            assert!(!record.has_ciphertext() && !read.has_ciphertext(), "the body shares the record's bytes");
        }
    }

    #[test]
    fn a_body_shares_the_records_own_bytes_and_keeps_nothing_else_alive() {
        let record = make(bodies().remove(0));
        let inside = record.encoded.as_ptr_range();
        assert!(inside.contains(&record.task().unwrap().request.as_ptr()));
    }

    #[test]
    fn a_directory_record_holds_no_task() {
        let [task, _, facts, ..] = &bodies()[..] else { panic!("other bodies") };
        let id = TaskId::new(1).unwrap();
        let task = Record::new(id, HubTime(0), None, task.clone());
        assert_eq!(Record::decode(task.encoded.clone()).unwrap_err(), BadRecord);
        let facts = Record::new(id, HubTime(0), None, facts.clone());
        assert!(Record::decode(facts.encoded.clone()).is_ok());
        assert_eq!(Record::decode(Bytes::from_static(b"\xff")).unwrap_err(), BadRecord);
    }

    #[test]
    fn no_secret_is_printed() {
        for body in bodies() {
            let shown = format!("{:?}", make(body));
            assert!(!shown.contains("abcdef") && !shown.contains("secret"), "{shown}");
        }
    }
}
