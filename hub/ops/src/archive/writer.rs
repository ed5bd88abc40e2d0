//! Keeps one peer's copy current: appends a segment at each tick, and now and then writes a new generation beside that.
//!
//! The head is replaced only when all that it leads to is on the peer's disk, so the copy is usable at every moment.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    io::{self, Write},
    mem::take,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use loop_archive::{Cipher, Error, Generation, Store};
use loop_proto::{
    breakage::Bug,
    v1::{self, ArchiveCondition, archive_call::Kind},
};
use loop_raft_store::{
    log_store::Sink,
    machine::{HubState, level},
};
use prost::Message;
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, sleep_until},
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    capture::Capture,
    context::ArchiveContext,
    earlier,
    former_keys::open_with_former_key,
    items::{self, Coverage, Item, ItemId, Room},
    link::{Fault, Link},
    upload::{Sealed, Upload},
};
use crate::{agreement::fresh, archive_progress::Progress};

/// Segments that the head lists itself. It is sent with each of them.
const PAGE_SEGMENTS: usize = 16;
/// Entries that nobody would miss wait so long, which keeps an idle server quiet.
const IDLE_MS_MAX: u64 = 3_600_000;
/// A generation is replaced when its segments are as large as its base, within these bounds. The upper one limits a replay.
const SEGMENTS_BYTES: (u64, u64) = (16 << 20, 64 << 20);
/// On a small disk that happens earlier, but not before this.
const SEGMENTS_BYTES_MIN: u64 = 256 << 10;
/// A new generation also reads the whole copy back.
const GENERATION_AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// The same if it has a damaged forum, which may have been repaired since.
const DAMAGED_AGE_MAX: Duration = Duration::from_secs(600);
/// New items may hold up a segment for so long. The others follow in later ones.
const ITEMS_WITHIN: Duration = Duration::from_secs(4);
/// What was out of reach is tried again after so long.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// Room grows seldom, and each attempt walks all forums and files.
const ROOM_RETRY_AFTER: Duration = Duration::from_secs(120);
/// An idle copy gets an empty write this often. The peer refuses it if pieces have vanished from its disk.
const PROBE_AFTER: Duration = Duration::from_secs(20);
/// Pieces that are read back from a new generation, beside its table of contents.
const SAMPLES: usize = 4;

const EARLIER_IS_KEPT: &str = ". It keeps an earlier copy of those forums, which erasures do not reach. To give a forum up, remove its \
                               lost peers, and run `hubctl forum accept-loss`";

/// How far all copies are to reach.
#[derive(Clone)]
pub(super) struct Tick {
    position: v1::LogPosition,
    /// When the log ended there.
    taken_at: Instant,
    holders: Vec<v1::ArchiveHolder>,
}

impl Tick {
    pub fn now(cx: &ArchiveContext, holders: Vec<v1::ArchiveHolder>) -> Self {
        Self { position: cx.log.state().position(), taken_at: Instant::now(), holders }
    }
}

/// What the writers of one leader share.
pub(super) struct Shared {
    pub cx: ArchiveContext,
    pub work: Sink,
    pub cipher: Arc<Cipher>,
    pub settings: v1::ArchiveSettings,
    pub tick: watch::Sender<Tick>,
    /// Current copies need the same segment, so it is sealed once. Its key is the range of its entries.
    pub last_segment: Mutex<Option<((u64, u64), Sealed)>>,
}

impl Shared {
    fn capture(&self, link: &Link) -> Capture {
        let upload = Upload::new(link.clone(), self.cipher.clone(), self.work);
        Capture { cx: self.cx.clone(), upload, items: Default::default() }
    }

    async fn seal_entries(&self, after: v1::LogPosition, through: u64) -> Result<Sealed, Fault> {
        let (range, mut last) = ((after.index, through), self.last_segment.lock().await);
        if let Some((_, sealed)) = last.as_ref().filter(|(of, _)| *of == range) {
            return Ok(sealed.clone());
        }
        let commands = self.cx.log.state().commands_between(&after, through).ok_or(Fault::TooSlow)?;
        let cipher = self.cipher.clone();
        let seal = move || {
            Sealed::new(&cipher, |out| out.write_all(&v1::ArchiveEntries { commands }.encode_to_vec()))
        };
        Ok(last.insert((range, self.work.run(seal).await??)).1.clone())
    }

    /// Returns whether none of a generation's pieces is missing. Otherwise the copy stops counting.
    async fn is_complete(&self, link: &Link, found: Option<&Generation>, head: &[u8]) -> Result<bool, Error> {
        if let Some(generation) = found
            && generation.pieces.is_subset(&link.list(false).await?)
        {
            return Ok(true);
        }
        // After a change of the group secret, the former key still opens the copy.
        if !matches!(self.cipher.open_head(head), Err(Error::WrongKey)) {
            self.cx.health.archive.update(link.peer, Progress::note_unusable);
        }
        Ok(false)
    }
}

/// The newest scrub whose deletions have left no trace in this state.
pub(super) fn scrubbed_as_of_ms(state: &HubState) -> u64 {
    state.scrub().filter(|scrub| scrub.redacted).map_or(0, |scrub| scrub.as_of_ms)
}

/// Whether a head has writes that the history of this state, which is at Raft entry `index`, does not have.
fn is_forgotten(head: &v1::ArchiveHead, state: &HubState, index: u64) -> bool {
    let ends = state.archive().recoveries.iter().map(|recovery| (recovery.from_epoch, recovery.from_index));
    let end = ends.chain([(state.archive_epoch(), index)]).find(|(epoch, _)| *epoch == head.epoch);
    end.is_none_or(|(_, index)| head.position.unwrap_or_default().written_index > index)
}

/// What is known of the generation that this writer has written and read back.
struct Written {
    at: Instant,
    bytes: u64,
    scrubbed_as_of_ms: u64,
    /// A recovery waits longer for the peers of a larger group.
    hubs: usize,
}

/// An item that a copy lacks.
#[derive(Clone, Copy)]
struct Missing {
    is_optional: bool,
    tried_at: Option<Instant>,
    has_room: bool,
}

impl Missing {
    fn is_due(&self) -> bool {
        let pause = if self.has_room { RETRY_AFTER } else { ROOM_RETRY_AFTER };
        self.tried_at.is_none_or(|at| at.elapsed() >= pause)
    }
}

/// One copy, from its opening to the first fault.
pub(super) struct Writer {
    shared: Arc<Shared>,
    link: Link,
    tick: watch::Receiver<Tick>,
    capture: Capture,
    /// `None`: the peer has no head that can be continued.
    head: Option<v1::ArchiveHead>,
    /// This is the peer's head if it cannot be continued, followed by the earlier ones that it lists.
    outdated: Vec<v1::ArchiveHead>,
    /// The first generation no longer waits for the forums that only the outdated one has.
    has_waited: bool,
    /// Where the segments end.
    position: v1::LogPosition,
    /// They have all that was written before this, however long it took to send them.
    synced_at: Instant,
    /// The segments that follow the base that is being written.
    next_segments: Option<Vec<v1::ArchiveSegment>>,
    written: Option<Written>,
    coverage: Arc<Coverage>,
    /// The items that it lacked at `position`.
    missing: BTreeMap<ItemId, Missing>,
    damaged_forums: usize,
    /// Why the last item that was out of reach is missing.
    item_failure: String,
    /// Why a new generation is put off.
    generation_failure: String,
    last_answer: v1::ArchiveAnswer,
    answered_at: Instant,
}

impl Writer {
    /// Takes over a copy. A head that this server cannot have written is set aside, and never overwritten.
    pub async fn open(
        shared: Arc<Shared>,
        link: Link,
        has_had_copy: bool,
        has_waited: bool,
    ) -> Result<Self, Fault> {
        let (log, last_answer) = (&shared.cx.log, link.call(Kind::Open(true)).await?);
        fresh(&shared.cx.log).await?;
        let mut is_damaged = false;
        shared.cx.health.archive.update(link.peer, |progress| {
            progress.copy.bytes = last_answer.bytes;
            is_damaged = take(&mut progress.is_damaged);
        });
        let (end, synced_at) = (log.state().position(), Instant::now());
        match shared.cipher.open_head(&last_answer.data) {
            Ok(head) if log.read(|state| is_forgotten(&head, state, end.index)) => {
                let forked_at_ms =
                    log.read(|state| state.archive().recoveries.last().map(|recovery| recovery.at_ms));
                shared.capture(&link).upload.flush(Some(&v1::ArchiveHead { forked_at_ms, ..head })).await?;
                link.call(Kind::SetAside(true)).await?;
            }
            Ok(_) | Err(Error::Empty) => {}
            Err(_) => {
                // The log may not know of a copy that was written just before a rotation. Set aside, it would outlast the rotation.
                let (config, sealed) = (shared.cx.config.clone(), last_answer.data.clone());
                let is_replaceable =
                    match shared.work.run(move || open_with_former_key(&config, &sealed)).await? {
                        Some(head) => !log.read(|state| is_forgotten(&head, state, end.index)),
                        None => has_had_copy || is_damaged,
                    };
                if !is_replaceable {
                    link.call(Kind::SetAside(true)).await?;
                }
            }
        }

        let found = link.generation(&shared.cipher).await?;
        let is_whole = shared.is_complete(&link, found.as_ref(), &last_answer.data).await? && !is_damaged;
        let can_continue = |head: &v1::ArchiveHead| {
            let position = head.position.unwrap_or_default();
            is_whole
                && head.epoch == log.read(HubState::archive_epoch)
                && log.state().commands_between(&position, position.index).is_some()
        };
        let (continued, outdated) = match found {
            Some(generation) if can_continue(&generation.head) => (Some(generation), Vec::new()),
            Some(generation) => (None, earlier::with_earlier(generation.head)),
            None => (None, Vec::new()),
        };
        Ok(Self {
            tick: shared.tick.subscribe(),
            capture: shared.capture(&link),
            position: continued.as_ref().and_then(|generation| generation.head.position).unwrap_or(end),
            coverage: Arc::new(continued.as_ref().map_or(Coverage::NONE, Coverage::of)),
            damaged_forums: continued.as_ref().map_or(0, count_damaged),
            head: continued.map(|generation| generation.head),
            outdated,
            has_waited,
            next_segments: None,
            written: None,
            missing: BTreeMap::new(),
            item_failure: String::new(),
            generation_failure: String::new(),
            synced_at,
            last_answer,
            answered_at: Instant::now(),
            shared,
            link,
        })
    }

    /// Begins with a new generation, which replaces whatever the peer has lost meanwhile.
    pub async fn run(mut self) -> Result<Infallible, Fault> {
        loop {
            let mut not_before = Instant::now();
            match self.write_generation().await {
                Err(Fault::Source(why) | Fault::ForumAtRisk(why)) if self.head.is_some() => {
                    // Such an attempt may take long, and must leave the hub most of its time.
                    not_before = Instant::now() + RETRY_AFTER.max(not_before.elapsed() * 10);
                    (self.next_segments, self.generation_failure) = (None, why);
                }
                written => written?,
            }
            while Instant::now() < not_before || !self.is_generation_due() {
                self.next_tick().await;
                self.follow().await?;
            }
        }
    }

    async fn next_tick(&mut self) {
        self.tick.changed().await.expect("the writer keeps the sender alive");
    }

    fn is_generation_due(&self) -> bool {
        let Some(written) = &self.written else { return true };
        let given = Some(self.link.limits().disk_bytes).filter(|bytes| *bytes > 0).unwrap_or(u64::MAX);
        let room = self.last_answer.room.min(given / 8).max(SEGMENTS_BYTES_MIN);
        let age_max = if self.damaged_forums > 0 { DAMAGED_AGE_MAX } else { GENERATION_AGE_MAX };
        self.capture.upload.sent_bytes > written.bytes.clamp(SEGMENTS_BYTES.0, SEGMENTS_BYTES.1).min(room)
            || self.shared.cx.log.read(scrubbed_as_of_ms) > written.scrubbed_as_of_ms
            || written.at.elapsed() > age_max
            || written.hubs != self.shared.cx.mesh.group.all().len()
            || self.has_earlier() && self.damaged_forums == 0 && self.missing_forums().next().is_none()
    }

    fn has_earlier(&self) -> bool {
        self.head.as_ref().is_some_and(|head| !head.earlier.is_empty())
    }

    fn missing_forums(&self) -> impl Iterator<Item = u32> {
        self.missing.keys().filter_map(|item| match item {
            ItemId::Rows(forum) => Some(*forum),
            ItemId::File(_) => None,
        })
    }

    /// Brings the copy up to the last tick.
    async fn follow(&mut self) -> Result<(), Fault> {
        let (Tick { position, taken_at, holders }, cx) = (self.tick.borrow().clone(), &self.shared.cx);
        if cx.health.archive.copies.lock().get(&self.link.peer).is_some_and(|progress| progress.is_damaged) {
            return Err(Fault::Damaged);
        }
        let awaited = position.written_index.max(cx.health.archive.awaited_index.load(Ordering::Relaxed));
        let is_due =
            awaited > self.position.index || self.head.as_ref().is_some_and(|head| head.holders != holders);
        // Time alone can make a file due, when its volunteers stay away.
        let may_lack = cx.log.state().placed_index() > self.position.index
            || position.index > self.position.index
                && position.at_ms / IDLE_MS_MAX != self.position.at_ms / IDLE_MS_MAX;
        if may_lack || self.missing.values().any(|missing| self.is_wanted_now(missing)) {
            self.append_with_items().await?;
        } else if is_due && position.index >= self.position.index {
            self.append(position, taken_at).await?;
        } else if self.answered_at.elapsed() >= PROBE_AFTER {
            self.last_answer = self.capture.upload.flush(None).await?;
            self.answered_at = Instant::now();
        }
        self.synced_at = self.synced_at.max(taken_at);
        self.report(position.at_ms);
        Ok(())
    }

    /// Appends all that is applied, with the items that it needs, and returns the state there.
    async fn append_with_items(&mut self) -> Result<HubState, Fault> {
        let until = Instant::now() + ITEMS_WITHIN;
        let room = Room::of(&self.last_answer);
        let taken_before = self.capture.upload.taken_bytes();
        loop {
            let ((state, position), taken_at) =
                (self.shared.cx.log.state().copy_with_position(), Instant::now());
            let mut items = self.find_missing(self.coverage.clone(), state.clone()).await?;
            self.note_missing(&items);
            items.retain(|item| self.is_wanted_now(&self.missing[&item.id()]));
            items.sort_by_key(|item| (item.is_optional, self.missing[&item.id()].tried_at));

            // Rows are of a later position, and what is out of reach may have been deleted since.
            let mut needs_later_state = false;
            for item in items {
                if !room.admits(&item, self.capture.upload.taken_bytes() - taken_before) {
                    self.note_attempt(item.id(), false);
                } else if Instant::now() < until {
                    needs_later_state |= matches!(item.id(), ItemId::Rows(_));
                    needs_later_state |= !self.add(item, until).await?;
                }
            }
            if !needs_later_state && position.index >= self.position.index {
                self.append(position, taken_at).await?;
                return Ok(state);
            }
        }
    }

    async fn find_missing(&self, coverage: Arc<Coverage>, state: HubState) -> io::Result<Vec<Item>> {
        let with_optional = state.is_archive_only(self.link.peer);
        let sizes = self.shared.cx.mesh.traffic.sizes();
        self.shared.work.run(move || coverage.missing(&state, with_optional, &sizes)).await
    }

    /// Replaces the list of missing items, and keeps what is known of earlier attempts.
    fn note_missing(&mut self, items: &[Item]) {
        let entry = |item: &Item| {
            let untried = Missing { is_optional: item.is_optional, tried_at: None, has_room: true };
            let known = self.missing.get(&item.id()).filter(|known| known.is_optional == item.is_optional);
            (item.id(), known.copied().unwrap_or(untried))
        };
        self.missing = items.iter().map(entry).collect();
    }

    /// While a base is being written, it alone spends the room for optional items.
    fn is_wanted_now(&self, missing: &Missing) -> bool {
        missing.is_due() && (!missing.is_optional || self.next_segments.is_none())
    }

    fn note_attempt(&mut self, item: ItemId, has_room: bool) {
        if let Some(missing) = self.missing.get_mut(&item) {
            missing.tried_at = Some(Instant::now());
            missing.has_room = has_room;
        }
    }

    /// Returns whether the item was within reach. If it takes longer than `until`, the segments go on without it.
    async fn add(&mut self, item: Item, until: Instant) -> Result<bool, Fault> {
        let (id, mut capture) = (item.id(), self.shared.capture(&self.link));
        let mut sending = AbortOnDropHandle::new(tokio::spawn(async move {
            let added = capture.add(&item).await;
            (capture, added)
        }));
        let (capture, added) = loop {
            tokio::select! {
                biased;
                sent = &mut sending => break sent.map_err(io::Error::other)?,
                () = async { sleep_until(until).await; self.next_tick().await } => {
                    // Rows that were added a moment ago may be later than the tick.
                    self.append(self.shared.cx.log.state().position(), Instant::now()).await?;
                    self.report(self.position.at_ms);
                }
            }
        };
        self.capture.merge(capture).await?;

        match added {
            Ok(()) => {
                self.missing.remove(&id);
                Arc::make_mut(&mut self.coverage).items.insert(id);
                Ok(true)
            }
            Err(Fault::Source(why)) => {
                self.note_attempt(id, true);
                self.item_failure = why;
                Ok(false)
            }
            Err(fault) => Err(fault),
        }
    }

    /// Writes a segment that ends at `position`, where the log ended at `taken_at`, and the head.
    async fn append(&mut self, position: v1::LogPosition, taken_at: Instant) -> Result<(), Fault> {
        let items = take(&mut self.capture.items);
        if position.index > self.position.index || items.encoded_len() > 0 {
            self.damaged_forums += items.rows.iter().filter(|rows| rows.is_damaged).count();
            let entries = self.shared.seal_entries(self.position, position.index).await?;
            let entries = Some(self.capture.upload.sealed(entries).await?);
            let items =
                if items.encoded_len() > 0 { Some(self.capture.upload.message(items).await?) } else { None };
            let segment = v1::ArchiveSegment { entries, items };
            self.next_segments.iter_mut().for_each(|next| next.push(segment.clone()));
            self.list_segment(segment).await?;
            self.position = position;
        }
        if let Some(head) = &mut self.head {
            (head.position, head.holders) = (Some(self.position), self.tick.borrow().holders.clone());
        }
        self.last_answer = self.capture.upload.flush(self.head.as_ref()).await?;
        self.answered_at = Instant::now();
        self.synced_at = taken_at;
        Ok(())
    }

    async fn list_segment(&mut self, segment: v1::ArchiveSegment) -> Result<(), Fault> {
        let Some(head) = &mut self.head else { return Ok(()) };
        let page = head.segments.get_or_insert_default();
        if page.segments.len() >= PAGE_SEGMENTS {
            page.earlier = Some(self.capture.upload.message(take(page)).await?);
        }
        page.segments.push(segment);
        Ok(())
    }

    async fn write_generation(&mut self) -> Result<(), Fault> {
        // A segment ends exactly at the snapshot, so that nothing from before a scrub gets into the new generation.
        let state;
        (state, self.position) = match self.head {
            Some(_) => (self.append_with_items().await?, self.position),
            None => self.shared.cx.log.state().copy_with_position(),
        };
        let (epoch, scrubbed_as_of_ms) = (state.archive_epoch(), scrubbed_as_of_ms(&state));
        let hubs = self.shared.cx.mesh.group.all().len();
        let mut writing = self.begin_base(state, hubs).await?;
        let base = loop {
            tokio::select! {
                biased;
                base = &mut writing => break base.map_err(io::Error::other)??,
                () = self.next_tick() => self.follow().await?,
            }
        };

        let earlier = self.head.take().map_or_else(|| take(&mut self.outdated), |head| head.earlier);
        self.head = Some(v1::ArchiveHead { epoch, base: Some(base), earlier, ..Default::default() });
        for segment in self.next_segments.take().unwrap_or_default() {
            if !Bug::ArchiveSkipsEntries.is_on() {
                self.list_segment(segment).await?;
            }
        }
        self.read_back().await?;
        self.generation_failure.clear();
        self.append_with_items().await?;

        let mut generation = self.load().await?;
        self.drop_unneeded_earlier(&mut generation).await?;
        earlier::delete_others(&self.link, &self.shared.cipher, &generation).await?;
        self.last_answer = self.capture.upload.flush(None).await?;
        self.capture.upload.sent_bytes = 0;
        self.written =
            Some(Written { at: Instant::now(), bytes: self.last_answer.bytes, scrubbed_as_of_ms, hubs });
        self.report(self.position.at_ms);
        Ok(())
    }

    /// Takes the earlier generations out of the head, unless they have a forum that this one lacks.
    async fn drop_unneeded_earlier(&mut self, generation: &mut Generation) -> Result<(), Fault> {
        let damaged = generation.rows.values().filter(|rows| rows.is_damaged).map(|rows| rows.forum_id);
        let lacking: Vec<u32> = damaged.chain(self.missing_forums()).collect();
        let needed =
            earlier::needed(&self.link, &self.shared.cipher, &generation.head.earlier, &lacking).await?;
        if needed.len() < generation.head.earlier.len() {
            generation.head.earlier = needed;
            self.head = Some(generation.head.clone());
            self.capture.upload.flush(self.head.as_ref()).await?;
        }
        Ok(())
    }

    /// The base is written by a task of its own, so that the segments go on however long it takes.
    async fn begin_base(
        &mut self,
        state: HubState,
        hubs: usize,
    ) -> Result<AbortOnDropHandle<Result<v1::Blob, Fault>>, Fault> {
        let items = self.find_missing(Arc::new(Coverage::NONE), state.clone()).await?;
        // From here on, only what both generations have counts as covered.
        let in_both = items.iter().map(Item::id).filter(|item| !self.missing.contains_key(item));
        self.coverage = Arc::new(Coverage { items: in_both.collect(), next_forum: state.ids().forum });
        self.next_segments = Some(Vec::new());

        let room = Room::of(&self.last_answer);
        let (shared, link, index) = (self.shared.clone(), self.link.clone(), self.position.index);
        let is_continued = self.head.is_some();
        // A leader of release 1.0.0 would delete the pieces of an earlier generation.
        let may_keep = self.shared.cx.log.read(HubState::level) >= level::RELEASE_2_0;
        let keeps_previous = !is_continued && self.has_waited && may_keep;
        Ok(AbortOnDropHandle::new(tokio::spawn(async move {
            let mut capture = shared.capture(&link);
            let previous = link.generation(&shared.cipher).await?;
            capture.upload.known = link.list(true).await?;
            let is_intact =
                previous.as_ref().is_some_and(|previous| previous.pieces.is_subset(&capture.upload.known));
            if is_continued && !is_intact {
                return Err(Fault::Damaged);
            }
            if Bug::ArchiveDeletedEarly.is_on() {
                link.retain(&Default::default(), &Default::default()).await?;
                capture.upload.known.clear();
            }

            let (group_id, hubs) = (shared.cx.log.group_id(), u32::try_from(hubs).unwrap_or(u32::MAX));
            let settings = v1::ArchiveSettings { group_id, hubs, ..shared.settings.clone() };
            capture.base((state, index), items, settings, previous, room, keeps_previous).await
        })))
    }

    /// Checks a new generation before its head replaces the old one, and learns what it covers.
    async fn read_back(&mut self) -> Result<(), Fault> {
        self.last_answer = self.capture.upload.flush(None).await?;
        let generation = self.load().await?;
        for _ in 0..SAMPLES {
            let sample =
                generation.pieces.iter().nth(self.shared.cx.io.random_below(generation.pieces.len()));
            self.link.piece(*sample.expect("the index is below the length")).await?;
        }
        (self.coverage, self.damaged_forums) =
            (Arc::new(Coverage::of(&generation)), count_damaged(&generation));
        Ok(())
    }

    async fn load(&self) -> Result<Generation, Error> {
        Generation::load(&self.shared.cipher, self.head.clone().ok_or(Error::Empty)?, &self.link).await
    }

    fn lacks_required(&self) -> bool {
        self.damaged_forums > 0 || self.missing.values().any(|missing| !missing.is_optional)
    }

    /// Explains why the copy is incomplete or cannot be renewed. The text is empty if neither is so.
    fn failure(&self) -> String {
        if self.damaged_forums > 0 {
            return format!(
                "{} forums are damaged on all their peers: run `hubctl check`",
                self.damaged_forums
            );
        }
        let tried = |has_room| {
            let those = self
                .missing
                .iter()
                .filter(|(_, missing)| missing.tried_at.is_some() && missing.has_room == has_room);
            items::describe(those.map(|(item, _)| *item))
        };
        let unreachable = tried(true);
        let too_large = tried(false);
        if !unreachable.is_empty() {
            format!("it lacks {unreachable}, because {}", self.item_failure)
        } else if !too_large.is_empty() && self.generation_failure.is_empty() {
            format!("it has no room for {too_large}: raise --max-disk there")
        } else {
            self.generation_failure.clone()
        }
    }

    /// Says that the copy has all that was written up to this time.
    fn report(&self, at_ms: u64) {
        if self.head.is_none() {
            return;
        }
        self.shared.cx.health.archive.update(self.link.peer, |progress| {
            if progress.is_damaged {
                return;
            }
            let copy = &mut progress.copy;
            (copy.at_ms, copy.bytes) = (at_ms.max(self.position.at_ms), self.last_answer.bytes);
            copy.lacking = u32::try_from(self.missing.len() + self.damaged_forums).unwrap_or(u32::MAX);
            copy.failure = self.failure();
            if self.has_earlier() && !copy.failure.is_empty() {
                copy.failure.push_str(EARLIER_IS_KEPT);
            }
            // An earlier generation still has what was erased since.
            if let Some(written) = self.written.as_ref().filter(|_| !self.has_earlier()) {
                copy.scrubbed_as_of_ms = copy.scrubbed_as_of_ms.max(written.scrubbed_as_of_ms);
            }
            // After a failure, a copy must pass a read-back before it counts again.
            if !self.lacks_required()
                && (self.written.is_some() || copy.condition() == ArchiveCondition::Current)
            {
                copy.verified_index = self.written.as_ref().map_or(0, |_| self.position.index);
                copy.set_condition(ArchiveCondition::Current);
                progress.synced_at = self.synced_at;
            }
        });
    }
}

fn count_damaged(generation: &Generation) -> usize {
    generation.rows.values().filter(|rows| rows.is_damaged).count()
}
