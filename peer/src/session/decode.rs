//! The one reader of what a hub sends: wire messages in, typed ones out. Nothing here panics on any input.
//! Never knows what is done with it.

use std::{collections::BTreeSet, ops::Bound, sync::Arc};

use bytes::Bytes;
use loop_atomjump::find::Sought;
use loop_proto::{
    content::{self, ContentHash, FILE_BYTES_MAX, KEPT_MAX, PIECE_BYTES_MAX},
    ids::{ForumEpoch, ForumId, HubTime, MessageId, PeerId, RequestId, TaskId, is_session_id},
    plugins, v1,
};
use prost::Message;

use super::first_page::Extras;
use crate::{
    backend::{Given, Names, Work},
    replica::{
        Assignment, Entry, EntryBody, Facts, ForumSnapshot, Joining, OPEN_TASK_BYTES_MAX, OPEN_TASKS_MAX,
        OpenTask, Refusal, Stage,
    },
};

/// Replicas an assignment may name; the design's most is 4.
const REPLICAS_MAX: usize = 64;
/// Messages of one answer, whatever is asked for.
const PAGE_MESSAGES_MAX: u32 = 1000;

/// What a hub may not send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed message from the hub: {0}")]
pub struct Malformed(pub &'static str);

/// A question for rows, as the peer works on it.
#[derive(Debug)]
pub struct Read {
    /// The hub's name for it.
    pub id: u64,
    /// Answer only after this position is applied.
    pub fence: u64,
    /// What is asked for.
    pub wanted: Wanted,
}

/// Which rows.
#[derive(Debug, PartialEq)]
pub enum Wanted {
    /// A forum's messages.
    Forum {
        /// Which forum.
        forum: ForumId,
        /// Only those older than this time and id.
        before: Option<(u64, u32)>,
        /// At most so many.
        limit: usize,
        /// What else is wanted with them.
        extras: Extras,
    },
    /// A forum's messages, by id.
    ById {
        /// Which forum.
        forum: ForumId,
        /// Only those of higher ids.
        after: u32,
        /// At most so many.
        limit: usize,
        /// Also from a copy that is outdated.
        even_if_outdated: bool,
    },
    /// A check of the search index against a forum's messages.
    IndexCheck(ForumId),
    /// The sizes of forums.
    Sizes(Vec<ForumId>),
    /// A step in the deletion of files that have moved.
    Release { hashes: Vec<ContentHash>, mark: u64, delete: bool },
    /// Those of a forum's messages that somebody searches for.
    Found {
        /// Which forum.
        forum: ForumId,
        /// Only those older than this time and id.
        before: Option<(u64, u32)>,
        /// What they must have.
        sought: Sought,
        /// At most so many.
        limit: usize,
    },
    /// Which of these forums, each with its newest record, have a message that somebody searches for.
    Matching { forums: Vec<(ForumId, u64)>, sought: Sought },
    /// Who uses which name in a forum's older messages.
    Names {
        /// Which forum.
        forum: ForumId,
        /// Only in those older than this time and id.
        before: (u64, u32),
        /// Which of them.
        which: Names,
    },
    /// A user.
    User(u32),
    /// Bytes of a published file.
    Part(ContentPart),
    /// Bytes of a published file, to keep.
    Keep(ContentPiece),
    /// What a plugin's script says.
    Plugin(v1::PluginCall),
    /// Something of the archive.
    Archive(v1::ArchiveCall),
    /// Something a newer hub knows and this peer does not.
    Unknown,
}

/// Which bytes of which published file.
#[derive(Debug, PartialEq)]
pub struct ContentPart {
    /// Which file.
    pub hash: ContentHash,
    /// Its size.
    pub size: u64,
    /// From where on; within the file.
    pub offset: u64,
    /// At most so many bytes.
    pub length: usize,
    /// Where it is published.
    pub path: String,
}

/// Bytes of a published file.
#[derive(Debug, PartialEq)]
pub struct ContentPiece {
    /// If the file is here already, it is not released for an hour.
    pub lease: bool,
    /// Which file.
    pub hash: ContentHash,
    /// Its size.
    pub size: u64,
    /// Where they belong.
    pub offset: u64,
    /// The bytes; none at offset 0: a question.
    pub data: Bytes,
    /// Where it is published.
    pub path: String,
}

/// One encoded record.
pub fn record(bytes: &Bytes) -> Result<Entry, Malformed> {
    let record = v1::Record::decode(bytes.clone()).map_err(|_| Malformed("a record cannot be decoded"))?;
    let id = TaskId::new(record.id).ok_or(Malformed("a record has no id"))?;
    let forum = ForumId::new(record.forum_id);
    let body = match record.body.ok_or(Malformed("a record has no body"))? {
        v1::record::Body::Task(task) => {
            let forum = forum.ok_or(Malformed("a task belongs to no forum"))?;
            EntryBody::Task(open_task(forum, HubTime(record.at_ms), task, bytes.len())?)
        }
        v1::record::Body::Facts(facts) => EntryBody::Facts(task_facts(facts)?),
        v1::record::Body::Assignment(assigned) => {
            forum.ok_or(Malformed("an assignment belongs to no forum"))?;
            EntryBody::Assignment(assignment(assigned)?)
        }
        v1::record::Body::Audit(_) => {
            forum.ok_or(Malformed("an audit belongs to no forum"))?;
            EntryBody::Audit
        }
        v1::record::Body::Closed(closed) => {
            let closed_forum = ForumId::new(closed.forum_id).filter(|_| forum.is_none());
            let closed_forum =
                closed_forum.ok_or(Malformed("no forum is closed, or not on the directory"))?;
            EntryBody::Closed { forum: closed_forum, forced: closed.forced }
        }
    };
    Ok(Entry { id, forum, body })
}

/// A batch of records, with `through`.
pub fn batch(batch: &v1::RecordBatch) -> Result<(Vec<Entry>, u64), Malformed> {
    let entries: Result<Vec<Entry>, Malformed> = batch.records.iter().map(record).collect();
    Ok((entries?, batch.through))
}

/// A forum as the hub describes it on connecting.
fn forum_state(state: v1::ForumState) -> Result<ForumSnapshot, Malformed> {
    let forum = ForumId::new(state.forum_id).ok_or(Malformed("a forum state has no forum"))?;
    let assigned = state.assignment.ok_or(Malformed("a forum state has no assignment"))?;
    let mut open = Vec::with_capacity(state.open_tasks.len());
    for bytes in &state.open_tasks {
        let entry = record(bytes)?;
        match entry.body {
            EntryBody::Task(task) if entry.forum == Some(forum) && entry.id.get() <= state.as_of => {
                open.push((entry.id, task));
            }
            _ => return Err(Malformed("an open task is none, or of another forum, or of the future")),
        }
    }
    Ok(ForumSnapshot { forum, assignment: assignment(assigned)?, as_of: state.as_of, open })
}

/// A forum of whose description the first messages have come.
#[derive(Default)]
pub struct Described {
    begun: Option<ForumSnapshot>,
    bytes: usize,
}

impl Described {
    /// Takes the next message. The forum, if it was the last one.
    pub fn take(&mut self, state: v1::ForumState) -> Result<Option<ForumSnapshot>, Malformed> {
        let more = state.more;
        let next = forum_state(state)?;
        self.bytes += next.open.iter().map(|(_, task)| task.size).sum::<usize>();
        let forum = match self.begun.take() {
            None => next,
            Some(begun) if (begun.forum, begun.as_of) != (next.forum, next.as_of) => return Err(BROKEN_OFF),
            Some(mut begun) => {
                begun.open.extend(next.open);
                begun
            }
        };
        if forum.open.len() > OPEN_TASKS_MAX || self.bytes > OPEN_TASK_BYTES_MAX {
            return Err(Malformed("a forum has more open tasks than there can be"));
        }
        if more {
            self.begun = Some(forum);
            return Ok(None);
        }
        self.bytes = 0;
        Ok(Some(forum))
    }

    /// Records may follow only when all was said: by the first ones a peer knows what it does not hold any more, and drops it.
    pub fn check_is_whole(&self) -> Result<(), Malformed> {
        if self.begun.is_some() { Err(BROKEN_OFF) } else { Ok(()) }
    }
}

const BROKEN_OFF: Malformed = Malformed("the description of a forum breaks off");

/// A question for rows.
pub fn read(asked: v1::RowsRequest) -> Result<Read, Malformed> {
    let wanted = match asked.kind {
        Some(v1::rows_request::Kind::Forum(rows)) => forum_rows(rows)?,
        Some(v1::rows_request::Kind::UserId(id)) => Wanted::User(id),
        Some(v1::rows_request::Kind::Content(part)) => {
            let hash = published(&part.sha256, part.size, part.offset, &part.path)?;
            let v1::ContentPart { size, offset, path, length, .. } = part;
            // A request without a length gets the largest piece.
            let length = if length == 0 { PIECE_BYTES_MAX } else { PIECE_BYTES_MAX.min(length as usize) };
            Wanted::Part(ContentPart { hash, size, offset, length, path })
        }
        Some(v1::rows_request::Kind::Keep(piece)) => {
            let hash = published(&piece.sha256, piece.size, piece.offset, &piece.path)?;
            if piece.data.len() > PIECE_BYTES_MAX {
                return Err(Malformed("a piece of a file is too long"));
            }
            let v1::ContentPiece { size, offset, data, path, lease, .. } = piece;
            Wanted::Keep(ContentPiece { hash, size, offset, data, path, lease })
        }
        Some(v1::rows_request::Kind::Names(asked)) => {
            let forum = ForumId::new(asked.forum_id).ok_or(Malformed("names of no forum are asked for"))?;
            let before = asked.before.unwrap_or_default();
            let which = asked.name.map_or(Names::AllIfFew, Names::Like);
            Wanted::Names { forum, before: (before.shouted_at_s, before.id), which }
        }
        Some(v1::rows_request::Kind::IndexCheck(check)) => {
            Wanted::IndexCheck(ForumId::new(check.forum_id).ok_or(Malformed("no forum is to be checked"))?)
        }
        Some(v1::rows_request::Kind::Matching(asked)) => matching(&asked)?,
        Some(v1::rows_request::Kind::Archive(call)) => Wanted::Archive(call),
        Some(v1::rows_request::Kind::Sizes(asked)) => {
            Wanted::Sizes(asked.forum_ids.into_iter().filter_map(ForumId::new).collect())
        }
        Some(v1::rows_request::Kind::Release(v1::ReleaseFiles { sha256, mark, delete })) => {
            let hashes = sha256.iter().filter_map(|hash| ContentHash::from_bytes(hash)).collect();
            Wanted::Release { hashes, mark, delete }
        }
        Some(v1::rows_request::Kind::Plugin(call)) if is_plugin_call(&call) => Wanted::Plugin(call),
        // A check of the folder is no read, and does not come this way.
        Some(v1::rows_request::Kind::Plugin(_) | v1::rows_request::Kind::FolderCheck(_)) | None => {
            Wanted::Unknown
        }
    };
    Ok(Read { id: asked.id, fence: asked.fence, wanted })
}

/// Whether it is for a script that may be asked here. The session's key becomes a part of what AtomJump looks up.
fn is_plugin_call(call: &v1::PluginCall) -> bool {
    let key = call.session_id.as_bytes();
    plugins::is_script(&call.script) && (key.is_empty() || is_session_id(key))
}

fn forum_rows(asked: v1::ForumRows) -> Result<Wanted, Malformed> {
    let forum = ForumId::new(asked.forum_id).ok_or(Malformed("rows of no forum are asked for"))?;
    let limit = asked.limit.min(PAGE_MESSAGES_MAX) as usize;
    let before = asked.before.map(|before| (before.shouted_at_s, before.id));
    Ok(match (asked.after_id, asked.containing.as_str()) {
        (Some(after), _) => Wanted::ById { forum, after, limit, even_if_outdated: asked.even_if_outdated },
        (None, "") => {
            let v1::ForumRows { all_holders, holders_of, unsigned, .. } = asked;
            Wanted::Forum { forum, before, limit, extras: Extras { all_holders, holders_of, unsigned } }
        }
        // A hub of release 1.0.0 may retry a search without normalising it, and would take a normalised answer for a lie.
        (None, text) => match Sought::read(text).filter(|_| asked.normalized) {
            Some(sought) => Wanted::Found { forum, before, sought, limit },
            None => Wanted::Unknown,
        },
    })
}

fn matching(asked: &v1::MatchingForums) -> Result<Wanted, Malformed> {
    const FORUMS_MAX: usize = 4096;
    let version = |forum: &v1::ForumVersion| Some((ForumId::new(forum.forum_id)?, forum.newest_record));
    let forums = asked.forums.iter().map(version).collect::<Option<Vec<_>>>();
    let forums =
        forums.filter(|all| all.len() <= FORUMS_MAX).ok_or(Malformed("these forums cannot be searched"))?;
    Ok(Sought::read(&asked.containing).map_or(Wanted::Unknown, |sought| Wanted::Matching { forums, sought }))
}

fn published(sha256: &[u8], size: u64, offset: u64, path: &str) -> Result<ContentHash, Malformed> {
    let hash = ContentHash::from_bytes(sha256).ok_or(Malformed("a file's hash is none"))?;
    if size > FILE_BYTES_MAX || offset > size {
        return Err(Malformed("a file is too long, or bytes beyond its end are asked for"));
    }
    if content::is_path(path) { Ok(hash) } else { Err(Malformed("a file's path is none")) }
}

/// The files this peer is counted on for, among those whose hashes are in a range.
pub struct KeptFiles {
    /// Their hashes.
    pub hashes: BTreeSet<ContentHash>,
    /// Nothing is said of files outside of it.
    pub range: (Bound<ContentHash>, Bound<ContentHash>),
}

/// One page of them. An empty `first` or `end` leaves the range open there.
pub fn content_kept(page: &v1::ContentKeptPage) -> Result<KeptFiles, Malformed> {
    if page.sha256.len() > KEPT_MAX {
        return Err(Malformed("too many files to keep in one message"));
    }
    let hash = |bytes: &[u8]| ContentHash::from_bytes(bytes).ok_or(Malformed("a file's hash is none"));
    let edge = |bytes: &[u8]| (!bytes.is_empty()).then(|| hash(bytes)).transpose();
    let (first, end) = (edge(&page.first)?, edge(&page.end)?);
    if first.zip(end).is_some_and(|(first, end)| first >= end) {
        return Err(Malformed("a range of files to keep is empty"));
    }
    let range =
        (first.map_or(Bound::Unbounded, Bound::Included), end.map_or(Bound::Unbounded, Bound::Excluded));
    Ok(KeptFiles { hashes: page.sha256.iter().map(|bytes| hash(bytes)).collect::<Result<_, _>>()?, range })
}

/// A verdict: which answer, and what to do about it.
pub fn verdict(verdict: &v1::Verdict) -> Result<(ForumId, TaskId, Refusal), Malformed> {
    let forum = ForumId::new(verdict.forum_id).ok_or(Malformed("a verdict has no forum"))?;
    let task = TaskId::new(verdict.task_id).ok_or(Malformed("a verdict has no task"))?;
    let refusal = match &verdict.rejection {
        None => Refusal::SendAgain,
        Some(rejection) => match rejection.code() {
            // A full hub takes it later; the pause before that grows.
            v1::RejectionCode::OutOfOrder | v1::RejectionCode::Full => Refusal::SendAgain,
            _ => Refusal::FeedKnows,
        },
    };
    Ok((forum, task, refusal))
}

fn open_task(forum: ForumId, at: HubTime, task: v1::Task, size: usize) -> Result<OpenTask, Malformed> {
    if task.session.as_ref().is_some_and(|session| !is_session_id(session.id.as_bytes())) {
        return Err(Malformed("a session's id is none"));
    }
    let id = |raw: Option<u32>| {
        raw.map(|raw| MessageId::new(raw).ok_or(Malformed("a task has message id 0"))).transpose()
    };
    let given = Given { message_id: id(task.message_id)?, open_message: id(task.open_message)? };
    let (id, request) = (RequestId::from_bytes(&task.request_id), request(task.request));
    let work = Work { id, forum, request, session: task.session, given, now: at };
    Ok(OpenTask { work: Arc::new(work), size })
}

fn task_facts(facts: v1::TaskFacts) -> Result<Facts, Malformed> {
    let closes = match facts.task_id {
        Some(raw) => Some(TaskId::new(raw).ok_or(Malformed("facts close task 0"))?),
        None => None,
    };
    Ok(Facts { closes, peer: PeerId::new(facts.peer_id), epoch: ForumEpoch(facts.epoch), rows: facts.facts })
}

fn assignment(assigned: v1::Assignment) -> Result<Assignment, Malformed> {
    let lists = [&assigned.replicas, &assigned.unconfirmed, &assigned.draining, &assigned.outdated];
    let longest = lists.into_iter().map(Vec::len).max();
    if longest.max(Some(assigned.joining.len())) > Some(REPLICAS_MAX) {
        return Err(Malformed("an assignment names too many replicas"));
    }
    Ok(Assignment {
        epoch: ForumEpoch(assigned.epoch),
        primary: PeerId::new(assigned.primary).ok_or(Malformed("an assignment has no primary"))?,
        replicas: peers(&assigned.replicas)?,
        joining: assigned.joining.iter().map(joining).collect::<Result<_, _>>()?,
        draining: peers(&assigned.draining)?,
        unconfirmed: peers(&assigned.unconfirmed)?,
        outdated: peers(&assigned.outdated)?,
    })
}

fn peers(raw: &[u32]) -> Result<Vec<PeerId>, Malformed> {
    let peers: Option<Vec<PeerId>> = raw.iter().map(|raw| PeerId::new(*raw)).collect();
    peers.ok_or(Malformed("an assignment names peer 0"))
}

fn joining(replica: &v1::JoiningReplica) -> Result<(PeerId, Joining), Malformed> {
    let peer = PeerId::new(replica.peer_id).ok_or(Malformed("an assignment names peer 0"))?;
    let invitation = TaskId::new(replica.invitation_id).ok_or(Malformed("an invitation has no id"))?;
    let stage = match replica.stage() {
        v1::JoinStage::Invited => Stage::Invited,
        v1::JoinStage::Seeding => Stage::Seeding,
        v1::JoinStage::CatchingUp => Stage::CatchingUp,
        v1::JoinStage::Unspecified => return Err(Malformed("a joining replica is at no stage")),
    };
    Ok((peer, Joining { invitation, stage }))
}

/// The log agrees on every byte, so one that cannot be read is no hub's lie: it is a request that is refused, as the hubs judge it.
/// To part from this hub would bring the same record again, from every other one.
fn request(bytes: Bytes) -> Option<v1::ClientRequest> {
    v1::ClientRequest::decode(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn encoded(body: v1::record::Body, id: u64, forum_id: u32) -> Bytes {
        v1::Record { id, at_ms: 5, forum_id, body: Some(body) }.encode_to_vec().into()
    }

    #[test]
    fn a_task_becomes_work_with_the_logs_time() {
        let task = v1::Task { message_id: Some(2867), open_message: Some(2866), ..Default::default() };
        let entry = record(&encoded(v1::record::Body::Task(task), 9, 7)).unwrap();
        let EntryBody::Task(task) = entry.body else { panic!("not a task") };
        let Given { message_id, open_message } = task.work.given;
        assert_eq!((message_id, open_message), (MessageId::new(2867), MessageId::new(2866)));
        assert_eq!((task.work.now, task.work.forum.get()), (HubTime(5), 7));
    }

    #[test]
    fn what_a_hub_may_not_send_is_refused() {
        let task = || v1::record::Body::Task(v1::Task::default());
        let nameless = v1::SessionRecord { id: "../x".into(), ..Default::default() };
        let bad_session = v1::Task { session: Some(nameless), ..Default::default() };
        let no_message = v1::Task { open_message: Some(0), ..Default::default() };
        for bytes in [
            Bytes::from_static(b"\xff\xff"),
            Bytes::new(),
            encoded(task(), 0, 7),
            encoded(task(), 9, 0),
            encoded(v1::record::Body::Task(bad_session), 9, 7),
            encoded(v1::record::Body::Task(no_message), 9, 7),
            encoded(v1::record::Body::Assignment(v1::Assignment::default()), 9, 7),
            encoded(v1::record::Body::Closed(v1::ForumClosed { forum_id: 7, forced: true }), 9, 7),
            encoded(v1::record::Body::Closed(v1::ForumClosed::default()), 9, 0),
        ] {
            assert!(record(&bytes).is_err(), "{bytes:?}");
        }
        let assignment =
            Some(v1::Assignment { epoch: 1, primary: 1, replicas: vec![1], ..Default::default() });
        let elsewhere = vec![encoded(task(), 9, 8)];
        let state = v1::ForumState { forum_id: 7, assignment, as_of: 10, open_tasks: elsewhere, more: false };
        assert!(Described::default().take(state).is_err());
        let of_none = v1::rows_request::Kind::Forum(v1::ForumRows::default());
        assert!(read(v1::RowsRequest { kind: Some(of_none), ..Default::default() }).is_err());
    }

    #[test]
    fn a_forum_may_be_described_in_several_messages_and_all_of_them_must_come() {
        let part = |forum_id: u32, task: u64, more| {
            let assignment =
                Some(v1::Assignment { epoch: 1, primary: 1, replicas: vec![1], ..Default::default() });
            let open_tasks = vec![encoded(v1::record::Body::Task(v1::Task::default()), task, forum_id)];
            v1::ForumState { forum_id, assignment, as_of: 10, open_tasks, more }
        };
        let mut described = Described::default();
        for first in [1, 4] {
            assert!(described.take(part(7, first, true)).unwrap().is_none());
            assert!(described.check_is_whole().is_err());
            assert!(described.take(part(7, first + 1, true)).unwrap().is_none());
            let forum = described.take(part(7, first + 2, false)).unwrap().unwrap();
            let open: Vec<u64> = forum.open.iter().map(|(task, _)| task.get()).collect();
            assert_eq!(open, [first, first + 1, first + 2]);
            assert!(described.check_is_whole().is_ok());
        }
        assert!(described.take(part(7, 1, true)).unwrap().is_none());
        assert_eq!(described.take(part(8, 2, false)).unwrap_err(), BROKEN_OFF);
    }

    #[test]
    fn a_request_that_cannot_be_read_is_a_task_all_the_same() {
        let unreadable = v1::Task { request: Bytes::from_static(b"\xff"), ..Default::default() };
        let entry = record(&encoded(v1::record::Body::Task(unreadable), 9, 7)).unwrap();
        let EntryBody::Task(task) = entry.body else { panic!("not a task") };
        assert_eq!(task.work.request, None);
    }

    #[test]
    fn a_question_for_more_than_a_page_is_one_for_a_page() {
        let before = Some(v1::MessagePosition { shouted_at_s: 9, id: 2 });
        let asked = |after_id, containing: &str| {
            let containing = containing.to_owned();
            let rows = v1::ForumRows {
                forum_id: 7,
                before,
                limit: u32::MAX,
                after_id,
                containing,
                normalized: true,
                ..Default::default()
            };
            let kind = Some(v1::rows_request::Kind::Forum(rows));
            read(v1::RowsRequest { id: 1, fence: 5, kind }).unwrap().wanted
        };
        let forum = ForumId::new(7).unwrap();
        let extras = Extras::default();
        assert_eq!(asked(None, ""), Wanted::Forum { forum, before: Some((9, 2)), limit: 1000, extras });
        assert_eq!(
            asked(Some(0), "tea"),
            Wanted::ById { forum, after: 0, limit: 1000, even_if_outdated: false }
        );
        let sought = Sought::read("Tea").unwrap();
        assert_eq!(asked(None, "Tea"), Wanted::Found { forum, before: Some((9, 2)), sought, limit: 1000 });
        // A newer hub may take longer ones.
        assert_eq!(asked(None, &"x".repeat(1000)), Wanted::Unknown);
        assert_eq!(read(v1::RowsRequest::default()).unwrap().wanted, Wanted::Unknown);
    }

    #[test]
    fn of_a_volunteers_own_server_hubs_get_to_scripts_of_plugins_only() {
        let wanted = |script: &str, session_id: &str| {
            let (script, session_id) = (script.to_owned(), session_id.to_owned());
            let call = v1::PluginCall { script, session_id, ..Default::default() };
            let kind = Some(v1::rows_request::Kind::Plugin(call));
            read(v1::RowsRequest { kind, ..Default::default() }).unwrap().wanted
        };
        for session in ["", "e9kabc"] {
            assert!(matches!(wanted("plugins/help/say.php", session), Wanted::Plugin(_)));
        }
        for (script, session) in
            [("copy-image.php", ""), ("plugins/a/../../bck.php", ""), ("plugins/a/b.php", "'--")]
        {
            assert_eq!(wanted(script, session), Wanted::Unknown, "{script}");
        }
    }

    #[test]
    fn verdicts_say_whether_sending_again_can_help() {
        let with = |code: Option<v1::RejectionCode>| v1::Verdict {
            task_id: 1,
            forum_id: 1,
            rejection: code.map(|code| v1::Rejection { code: code.into(), ..Default::default() }),
        };
        let told = |code| verdict(&with(code)).unwrap().2;
        assert_eq!(told(None), Refusal::SendAgain);
        assert_eq!(told(Some(v1::RejectionCode::OutOfOrder)), Refusal::SendAgain);
        assert_eq!(told(Some(v1::RejectionCode::StaleEpoch)), Refusal::FeedKnows);
        assert_eq!(told(Some(v1::RejectionCode::AlreadyAnswered)), Refusal::FeedKnows);
    }

    proptest! {
        #[test]
        fn no_bytes_make_it_panic(bytes: Vec<u8>, id: u64, forum_id: u32) {
            let bytes = Bytes::from(bytes);
            let _ = record(&bytes);
            let task = v1::Task { request: bytes.clone(), ..Default::default() };
            let _ = record(&encoded(v1::record::Body::Task(task), id, forum_id));
            if let Ok(asked) = v1::RowsRequest::decode(bytes) {
                let _ = read(asked);
            }
        }
    }
}
