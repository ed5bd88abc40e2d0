//! Rows that hubs ask for: wait for their fence, then answer beside the feed. Owns their bounds.
//!
//! A read waits in a task of its own, and is done where waiting is allowed: not all rows are in memory, and a disk may be slow. Never
//! delays the feed, never knows who may see which row.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use loop_net::{
    direct_reads::{self, DirectRead},
    signed::{self, Signer, Start},
};
use loop_proto::{uploads::is_picture, v1};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    task::JoinSet,
    time::Instant,
};

use super::{
    begun_files::BegunFiles,
    content::Content,
    decode::{self, Read, Wanted},
    departures::Departures,
    finding::find,
    matching::Filters,
    outbox::Outbox,
    space::Space,
};
use crate::{
    backend::{Backend, BackendError, ForumPage, Names},
    io::Blocking,
    replica::Replica,
};

/// Reads waiting or running at once.
const READS_MAX: usize = 1024;
/// Kilobytes of requests among them.
const READ_KILOBYTES_MAX: usize = 64 * 1024;
/// Longest wait for a fence.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Answers that are made at once, or wait for a slow line: each may have a megabyte of rows.
const PAGES_MAX: usize = 64;
/// The same of files: each may be 8 MiB.
const FILES_MAX: usize = 4;
/// The same of searches: the rest of the processor is for everybody else.
const SEARCHES_MAX: usize = 2;

/// What every read needs.
pub struct Reader {
    backend: Arc<dyn Backend>,
    departures: Arc<Departures>,
    content: Content,
    pub(super) filters: Arc<Filters>,
    page_turns: Semaphore,
    file_turns: Semaphore,
    search_turns: Semaphore,
    space: Arc<Space>,
    blocking: Blocking,
    signer: Arc<Signer>,
    broken: mpsc::Sender<String>,
    answered: AtomicU64,
    served_bytes: AtomicU64,
}

impl Reader {
    /// `broken` is told when the backend cannot go on.
    pub fn new(
        backend: Arc<dyn Backend>,
        departures: Arc<Departures>,
        content: Content,
        space: Arc<Space>,
        blocking: Blocking,
        signer: Arc<Signer>,
        broken: mpsc::Sender<String>,
    ) -> Self {
        let [page_turns, file_turns, search_turns] = [PAGES_MAX, FILES_MAX, SEARCHES_MAX].map(Semaphore::new);
        Self {
            backend,
            departures,
            content,
            filters: Arc::default(),
            page_turns,
            file_turns,
            search_turns,
            space,
            blocking,
            signer,
            broken,
            answered: AtomicU64::new(0),
            served_bytes: AtomicU64::new(0),
        }
    }

    /// Reads answered since the process began.
    pub fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }

    /// Bytes of messages, files and the archive that were given since the last call.
    pub fn take_served_bytes(&self) -> u64 {
        self.served_bytes.swap(0, Ordering::Relaxed)
    }

    /// Published files on this machine.
    pub fn content(&self) -> &Content {
        &self.content
    }

    /// Kinds of reads wait apart, so that slow ones keep no page waiting.
    const fn turns_for(&self, wanted: &Wanted) -> &Semaphore {
        match wanted {
            Wanted::Forum { .. } | Wanted::ById { .. } | Wanted::User(_) => &self.page_turns,
            // A write waits for it, and it is short.
            Wanted::Names { which: Names::Like(_), .. } => &self.page_turns,
            Wanted::Found { .. } | Wanted::Matching { .. } | Wanted::Names { .. } => &self.search_turns,
            _ => &self.file_turns,
        }
    }

    /// Answers with what is applied, which is at least everything up to `as_of`.
    async fn answer(&self, read: Read, as_of: u64, departed: u64, begun: &Arc<BegunFiles>, outbox: &Outbox) {
        if let Wanted::Plugin(call) = read.wanted {
            return self.answer_plugin(read.id, call, outbox).await;
        }
        if let Wanted::IndexCheck(forum) = read.wanted {
            // It takes no turn, because it may last for minutes, and reads must not wait for it.
            let id = read.id;
            let reply = move |index_damaged| v1::RowsReply { id, index_damaged, ..Default::default() };
            let found = self.look(move |backend| backend.repair_index(forum).map(reply)).await;
            return self.reply(id, self.unless_broken(found), outbox).await;
        }
        // Held until the answer has left: it is in memory for so long.
        let Ok(_turn) = self.turns_for(&read.wanted).acquire().await else { return };
        if !is_for_rows(&read.wanted) {
            return self.answer_content(read.id, read.wanted, begun, outbox).await;
        }
        let id = read.id;
        let found = self.find_rows(read, as_of, departed).await;
        self.reply(id, found, outbox).await;
    }

    /// Answers a read for rows that has come beside the stream. Without an answer, the hub asks on the stream.
    async fn answer_directly(
        &self,
        read: Read,
        as_of: u64,
        departed: u64,
        reply: oneshot::Sender<v1::RowsReply>,
    ) {
        let Ok(_turn) = self.turns_for(&read.wanted).acquire().await else { return };
        if let Some(found) = self.find_rows(read, as_of, departed).await {
            self.count(&found);
            // The hub may have stopped waiting.
            let _ = reply.send(found);
        }
    }

    /// Returns `None` if the rows cannot be read now, or if some have left this peer meanwhile.
    async fn find_rows(&self, read: Read, as_of: u64, departed: u64) -> Option<v1::RowsReply> {
        let signs = match read.wanted {
            Wanted::Forum { forum, before, ref extras, .. } if !extras.unsigned => {
                Some((forum, Start::Newest(before)))
            }
            Wanted::ById { forum, after, .. } => Some((forum, Start::Above(after))),
            _ => None,
        };
        let found = match read.wanted {
            Wanted::Forum { forum, before, limit, extras } => {
                let read = move |backend: &dyn Backend| {
                    extras.add_names(backend, forum, page_reply(backend.forum_rows(forum, before, limit)?))
                };
                self.look(read).await
            }
            Wanted::ById { forum, after, limit, .. } => {
                self.look(move |backend| backend.forum_rows_by_id(forum, after, limit).map(page_reply)).await
            }
            Wanted::Found { forum, before, sought, limit } => {
                let read = move |backend: &dyn Backend| {
                    let page = |before, limit| backend.search_candidates(forum, &sought, before, limit);
                    find(&sought, before, limit, page).map(page_reply)
                };
                self.look(read).await
            }
            Wanted::Matching { forums, sought } => {
                let filters = Arc::clone(&self.filters);
                let read = move |backend: &dyn Backend| {
                    let rows = |forum, limit| backend.forum_rows(forum, None, limit);
                    let matching_forums = filters.matching(&forums, &sought, rows)?;
                    Ok(v1::RowsReply { matching_forums, ..Default::default() })
                };
                self.look(read).await
            }
            Wanted::Names { forum, before, which } => {
                self.look(move |backend| backend.older_names(forum, before, &which).map(names_reply)).await
            }
            Wanted::User(id) => {
                let reply = |user| v1::RowsReply { user, ..Default::default() };
                self.look(move |backend| backend.user(id).map(reply)).await
            }
            _ => return None,
        };
        // Rows that went meanwhile would be missing from the answer.
        let found = self.unless_broken(found).filter(|_| self.departures.so_far() == departed);
        found.map(|found| {
            let mut reply = v1::RowsReply { id: read.id, as_of, ..found };
            let said = signs.map(|(forum, from)| signed::page(forum.get(), from, &reply));
            reply.signed = said.map(|said| self.signer.sign(&said));
            reply
        })
    }

    /// Counts an answer for the peer's status.
    fn count(&self, found: &v1::RowsReply) {
        let rows: usize = found.messages.iter().map(prost::Message::encoded_len).sum();
        let files = found.content.len() + found.archive.as_ref().map_or(0, |archive| archive.data.len());
        self.served_bytes.fetch_add((rows + files) as u64, Ordering::Relaxed);
        self.answered.fetch_add(1, Ordering::Relaxed);
    }

    /// Says what was found, or that there is nothing to say.
    async fn reply(&self, id: u64, found: Option<v1::RowsReply>, outbox: &Outbox) {
        if let Some(found) = &found {
            self.count(found);
        }
        // A closed outbox means the connection is gone, and with it whoever asked.
        let _ = outbox.send(v1::peer_to_hub::Kind::Rows(found.unwrap_or_else(|| refused(id)))).await;
    }

    /// Reads rows; `None`: the process is ending.
    async fn look(
        &self,
        read: impl FnOnce(&dyn Backend) -> Result<v1::RowsReply, BackendError> + Send + 'static,
    ) -> Result<Option<v1::RowsReply>, BackendError> {
        let backend = Arc::clone(&self.backend);
        self.blocking.run(move || read(&*backend)).await.transpose()
    }

    /// Files are no rows: no position of the log says anything about them.
    async fn answer_content(&self, id: u64, wanted: Wanted, begun: &Arc<BegunFiles>, outbox: &Outbox) {
        let content = self.content.clone();
        let found = match wanted {
            Wanted::Archive(call) => return self.answer_archive(id, call, outbox).await,
            Wanted::Part(part) => {
                let begun = Arc::clone(begun);
                let bytes = self.blocking.run(move || content.part(&part, &begun)).await.flatten();
                bytes.map(|content| v1::RowsReply { id, content, ..Default::default() })
            }
            Wanted::Release { hashes, mark, delete } => {
                let done = self.blocking.run(move || content.store.release(hashes, mark, delete)).await;
                done.and_then(Result::ok).map(|()| v1::RowsReply { id, ..Default::default() })
            }
            Wanted::Sizes(forums) => {
                let sizes = self.look(move |backend| {
                    let sizes: Result<_, _> =
                        forums.into_iter().map(|forum| backend.forum_bytes(forum)).collect();
                    Ok(v1::RowsReply { id, forum_bytes: sizes?, ..Default::default() })
                });
                self.unless_broken(sizes.await)
            }
            Wanted::Keep(piece) => {
                let space = Arc::clone(&self.space);
                let keep = move || {
                    let fits =
                        content.store.counts(piece.hash) || space.takes(piece.size, is_picture(&piece.path));
                    fits.then(|| content.keep(&piece))?
                };
                let kept = self.blocking.run(keep).await.flatten();
                kept.map(|kept| v1::RowsReply { id, kept, ..Default::default() })
            }
            _ => None,
        };
        self.reply(id, found, outbox).await;
    }

    /// Carries out a call to the archive, and answers it.
    pub async fn answer_archive(&self, id: u64, call: v1::ArchiveCall, outbox: &Outbox) {
        let (archive, room) = (self.content.archive.clone(), self.space.archive_room());
        let answer = self.blocking.run(move || archive.answer(call, room)).await.flatten();
        let reply =
            answer.map(|answer| v1::RowsReply { id, archive: Some(answer.into()), ..Default::default() });
        self.reply(id, reply, outbox).await;
    }

    /// What scripts of the volunteer's own say is of no position of the log either.
    async fn answer_plugin(&self, id: u64, call: v1::PluginCall, outbox: &Outbox) {
        let said = self.backend.ask_plugin(call).await.ok();
        let reply = said.map(|said| v1::RowsReply { id, said, ..Default::default() });
        self.reply(id, reply, outbox).await;
    }

    fn unless_broken(&self, found: Result<Option<v1::RowsReply>, BackendError>) -> Option<v1::RowsReply> {
        match found {
            Ok(reply) => reply,
            Err(BackendError::Unavailable(why)) => {
                tracing::debug!(why, "cannot answer a read now");
                None
            }
            Err(error @ (BackendError::Fatal(_) | BackendError::Damaged(_))) => {
                // One word is enough: the process ends by it.
                let _ = self.broken.try_send(error.to_string());
                None
            }
        }
    }
}

/// Whether a read is answered from the database, as of a position in the log.
const fn is_for_rows(wanted: &Wanted) -> bool {
    matches!(
        wanted,
        Wanted::Forum { .. }
            | Wanted::ById { .. }
            | Wanted::Found { .. }
            | Wanted::Matching { .. }
            | Wanted::Names { .. }
            | Wanted::User(_)
    )
}

/// Whether this peer serves the forums that a read is about.
fn has_forums(wanted: &Wanted, replica: &Replica) -> bool {
    match *wanted {
        Wanted::ById { forum, even_if_outdated: true, .. } if replica.has_outdated(forum) => true,
        Wanted::Forum { forum, .. }
        | Wanted::ById { forum, .. }
        | Wanted::Found { forum, .. }
        | Wanted::Names { forum, .. } => replica.epoch_of(forum).is_some(),
        Wanted::Matching { ref forums, .. } => {
            forums.iter().all(|(forum, _)| replica.epoch_of(*forum).is_some())
        }
        _ => true,
    }
}

fn page_reply(page: ForumPage) -> v1::RowsReply {
    let ForumPage { forum, subscriptions, messages, complete } = page;
    v1::RowsReply { forum, subscriptions, messages, complete, ..Default::default() }
}

fn names_reply(names: Option<Vec<v1::NameHolder>>) -> v1::RowsReply {
    v1::RowsReply { too_many_names: names.is_none(), names: names.unwrap_or_default(), ..Default::default() }
}

/// "Ask another."
fn refused(id: u64) -> v1::RowsReply {
    v1::RowsReply { id, refused: true, ..Default::default() }
}

struct Parked {
    read: Read,
    until: Instant,
    room: OwnedSemaphorePermit,
}

/// The reads of one connection. Dropping it ends them.
pub struct Reads {
    reader: Arc<Reader>,
    outbox: Outbox,
    begun: Arc<BegunFiles>,
    room: Arc<Semaphore>,
    /// By fence, then by arrival.
    parked: BTreeMap<(u64, u64), Parked>,
    arrivals: u64,
    /// Not later than the first of the parked ones runs out of time.
    wake: Option<Instant>,
    jobs: JoinSet<()>,
    /// Only an anchor gets reads beside its stream.
    direct: Option<mpsc::Receiver<DirectRead>>,
}

impl Reads {
    /// None yet.
    pub fn new(reader: Arc<Reader>, outbox: Outbox) -> Self {
        let (begun, room) = (Arc::default(), Arc::new(Semaphore::new(READ_KILOBYTES_MAX)));
        let (parked, jobs) = (BTreeMap::new(), JoinSet::new());
        Self { reader, outbox, begun, room, parked, arrivals: 0, wake: None, jobs, direct: None }
    }

    /// Also takes the reads that a hub gives its own anchor.
    pub fn with_direct(self, direct: Option<mpsc::Receiver<DirectRead>>) -> Self {
        Self { direct, ..self }
    }

    /// Waits for a read beside the stream. Returns `None` if there can be none.
    pub async fn next_direct(&mut self) -> Option<DirectRead> {
        self.direct.as_mut()?.recv().await
    }

    /// Takes the reads that wait beside the stream.
    pub fn accept_waiting_direct(&mut self, replica: &Replica) {
        for _ in 0..self.waiting_direct() {
            let Some(read) = self.direct.as_mut().and_then(|direct| direct.try_recv().ok()) else { return };
            self.accept_direct(read, replica);
        }
    }

    fn waiting_direct(&self) -> usize {
        self.direct.as_ref().map_or(0, mpsc::Receiver::len)
    }

    /// Reads not answered yet.
    pub fn count(&self) -> usize {
        self.parked.len() + self.jobs.len()
    }

    /// Forgets the reads that are answered, which [`Self::count`] includes until then.
    pub fn reap(&mut self) {
        while self.jobs.try_join_next().is_some() {}
    }

    /// What waits or runs, and the most that may.
    pub fn held(&self) -> [(&'static str, (usize, usize)); 3] {
        let kilobytes = READ_KILOBYTES_MAX - self.room.available_permits();
        [
            ("reads", (self.count(), READS_MAX)),
            ("read_kilobytes", (kilobytes, READ_KILOBYTES_MAX)),
            ("direct_reads", (self.waiting_direct(), direct_reads::WAITING_MAX)),
        ]
    }

    /// When to call [`Self::expire`].
    pub fn deadline(&self) -> Option<Instant> {
        self.wake
    }

    /// Takes a read of `bytes` on the wire. Gives back a reply if it cannot be answered here.
    pub fn accept(&mut self, read: Read, bytes: usize, replica: &Replica) -> Option<v1::RowsReply> {
        self.reap();
        let kilobytes = u32::try_from(bytes / 1024 + 1).unwrap_or(u32::MAX);
        let room = Arc::clone(&self.room).try_acquire_many_owned(kilobytes);
        let Ok(room) =
            room.map_err(drop).and_then(|room| if self.count() < READS_MAX { Ok(room) } else { Err(()) })
        else {
            return Some(refused(read.id));
        };
        if replica.applied() < read.fence {
            self.arrivals += 1;
            let until = Instant::now() + WAIT_MAX;
            self.wake.get_or_insert(until);
            self.parked.insert((read.fence, self.arrivals), Parked { read, until, room });
            return None;
        }
        self.start(read, room, replica)
    }

    /// Takes a read that has come beside the stream, if it can begin at once.
    ///
    /// It may have overtaken records or the description of its forum. So it is never refused, only declined.
    pub fn accept_direct(&mut self, DirectRead { request, reply }: DirectRead, replica: &Replica) {
        self.reap();
        let Ok(read) = decode::read(request) else { return };
        let is_ready = replica.applied() >= read.fence && has_forums(&read.wanted, replica);
        if !is_ready || self.count() >= READS_MAX {
            return;
        }
        let reader = Arc::clone(&self.reader);
        let as_of = replica.applied();
        let departed = reader.departures.so_far();
        self.jobs.spawn(async move { reader.answer_directly(read, as_of, departed, reply).await });
    }

    /// Starts those whose fence is applied now. Gives back replies for those that cannot be answered here.
    pub fn release(&mut self, replica: &Replica) -> Vec<v1::RowsReply> {
        let mut refused = Vec::new();
        while let Some(first) = self.parked.first_entry() {
            if first.key().0 > replica.applied() {
                break;
            }
            let Parked { read, room, .. } = first.remove();
            refused.extend(self.start(read, room, replica));
        }
        refused
    }

    /// Gives up those that have waited too long, and files of which nobody asks for more.
    pub fn expire(&mut self, now: Instant) -> Vec<v1::RowsReply> {
        self.begun.expire(now);
        let late: Vec<_> =
            self.parked.iter().filter(|(_, parked)| parked.until <= now).map(|(key, _)| *key).collect();
        let refused =
            late.iter().filter_map(|key| self.parked.remove(key)).map(|parked| refused(parked.read.id));
        let refused = refused.collect();
        self.wake = self.parked.values().map(|parked| parked.until).min();
        refused
    }

    fn start(&mut self, read: Read, room: OwnedSemaphorePermit, replica: &Replica) -> Option<v1::RowsReply> {
        if !has_forums(&read.wanted, replica) {
            return Some(refused(read.id));
        }
        let (reader, outbox, begun) =
            (Arc::clone(&self.reader), self.outbox.clone(), Arc::clone(&self.begun));
        // Both before the rows are looked at: what follows may be in them or not.
        let (as_of, departed) = (replica.applied(), reader.departures.so_far());
        self.jobs.spawn(async move {
            let _room = room;
            reader.answer(read, as_of, departed, &begun, &outbox).await;
        });
        None
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use futures::StreamExt;
    use loop_proto::{
        content::ContentHash,
        ids::{ForumId, PeerId},
    };
    use sha2::{Digest, Sha256};
    use tokio::{task::yield_now, time::timeout};

    use super::{
        super::{content_store::ContentStore, decode::ContentPart},
        *,
    };
    use crate::{
        backend::embedded::{EmbeddedBackend, EmbeddedConfig},
        config::{Config, Flags},
        io::Io,
        session::archive::Archive,
    };

    fn reader(dir: &Path, departures: &Arc<Departures>) -> Reader {
        let backend = Arc::new(EmbeddedBackend::open(EmbeddedConfig::new(dir)).unwrap());
        let content = Content::new(ContentStore::open(dir, 100).unwrap(), Archive::open(dir).unwrap(), None);
        Reader::new(
            backend.clone(),
            Arc::clone(departures),
            content.clone(),
            Arc::new(Space::new(
                &Config::read(Flags::default(), "x").unwrap(),
                &Io::real(),
                backend,
                content,
            )),
            Blocking::default(),
            Arc::new(Signer::new(&[7; 32])),
            mpsc::channel(1).0,
        )
    }

    fn read(id: u64) -> Read {
        let forum = ForumId::new(178).unwrap();
        Read {
            id,
            fence: 0,
            wanted: Wanted::Forum { forum, before: None, limit: 10, extras: Default::default() },
        }
    }

    #[tokio::test]
    async fn a_read_during_which_rows_went_is_left_to_another_peer() {
        let dir = tempfile::tempdir().unwrap();
        let departures = Arc::<Departures>::default();
        let reader = reader(dir.path(), &departures);
        let (outbox, stream) = Outbox::new();
        let mut stream = std::pin::pin!(stream);

        let began = departures.so_far();
        let begun = Arc::default();
        reader.answer(read(1), 5, began, &begun, &outbox).await;
        departures.announce();
        reader.answer(read(2), 5, began, &begun, &outbox).await;
        reader.answer(read(3), 5, departures.so_far(), &begun, &outbox).await;
        for answered in [true, false, true] {
            let Some(v1::peer_to_hub::Kind::Rows(reply)) = stream.next().await.unwrap().kind else {
                panic!("a read is answered by a reply");
            };
            assert_eq!((!reply.refused, reply.complete), (answered, answered), "{reply:?}");
        }
    }

    #[tokio::test]
    async fn a_direct_read_is_declined_before_its_fence_and_for_a_forum_that_is_not_here() {
        let dir = tempfile::tempdir().unwrap();
        let mut reads = Reads::new(Arc::new(reader(dir.path(), &Arc::default())), Outbox::new().0);
        let replica = Replica::new(PeerId::new(1).unwrap(), 5, []);
        let user = v1::rows_request::Kind::UserId(1);
        let page =
            v1::rows_request::Kind::Forum(v1::ForumRows { forum_id: 178, limit: 10, ..Default::default() });

        for (fence, kind, as_of) in [(5, user.clone(), Some(5)), (6, user, None), (5, page, None)] {
            let (reply, answer) = oneshot::channel();
            let request = v1::RowsRequest { id: 1, fence, kind: Some(kind) };
            reads.accept_direct(DirectRead { request, reply }, &replica);
            assert_eq!(answer.await.ok().map(|answer| answer.as_of), as_of, "fence {fence}");
        }
    }

    #[tokio::test]
    async fn on_a_slow_line_few_answers_are_made_before_others_have_left() {
        let dir = tempfile::tempdir().unwrap();
        let reader = Arc::new(reader(dir.path(), &Arc::default()));
        let (outbox, stream) = Outbox::new();
        let mut stream = std::pin::pin!(stream);
        // It fills all the room there is on the way out.
        let long = v1::RowsReply { content: vec![0; 64 << 20].into(), ..Default::default() };
        outbox.send(v1::peer_to_hub::Kind::Rows(long)).await.unwrap();
        let mut reads = Reads::new(Arc::clone(&reader), outbox);
        let replica = Replica::new(PeerId::new(1).unwrap(), 0, []);
        for id in 1..=200 {
            let asked = Read { id, fence: 0, wanted: Wanted::User(1) };
            assert_eq!(reads.accept(asked, 0, &replica), None);
        }
        let made = async {
            while reader.page_turns.available_permits() > 0 {
                yield_now().await;
            }
        };
        timeout(Duration::from_secs(20), made).await.expect("more may be made");
        for _ in 0..=200 {
            stream.next().await.unwrap();
        }
        assert_eq!(reader.answered(), 200);
    }

    #[tokio::test]
    async fn a_file_that_was_given_in_part_leaves_memory_with_its_connection() {
        let dir = tempfile::tempdir().unwrap();
        let reader = reader(dir.path(), &Arc::default());
        let hash = ContentHash(Sha256::digest(b"whole").into());
        reader.content.store.put(hash, b"whole".to_vec()).unwrap();
        let (outbox, stream) = Outbox::new();
        let mut stream = std::pin::pin!(stream);
        let mut reads = Reads::new(Arc::new(reader), outbox);
        let part = ContentPart { hash, size: 5, offset: 0, length: 3, path: "/x".into() };
        let asked = Read { id: 1, fence: 0, wanted: Wanted::Part(part) };
        let replica = Replica::new(PeerId::new(1).unwrap(), 0, []);
        assert_eq!(reads.accept(asked, 0, &replica), None);
        stream.next().await.unwrap();
        assert!(reads.begun.get(hash).is_some(), "more of it is asked for in a moment");

        let begun = Arc::downgrade(&reads.begun);
        drop(reads);
        let gone = async {
            while begun.strong_count() > 0 {
                yield_now().await;
            }
        };
        timeout(Duration::from_secs(20), gone).await.expect("it is still there");
    }
}
