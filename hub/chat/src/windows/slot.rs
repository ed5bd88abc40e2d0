//! One forum's window, from its first use on.
//!
//! Owns the rule that joins the rows of a replica to the hub's own log: what is applied while the rows are on their way is
//! kept, and goes on top of them. So nothing is missing between the two, and nothing can be put back that came before.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use futures::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use loop_atomjump::{ForumWindow, Row, message_of};
use loop_hub_gateway::CallError;
use loop_proto::{ids::PeerId, v1};
use parking_lot::{Mutex, RwLock, RwLockWriteGuard};
use prost::Message;
use tokio::time::Instant;

use super::{
    check::{Page, make_harmless},
    list::ListPlace,
    searched_rows::SearchedRows,
    view::{Older, Position},
};

/// Most bytes of facts that are kept while a window is on its way; with more, the rows are asked for again.
const KEPT_BYTES_MAX: usize = 4 << 20;

/// Most bytes of messages that are kept from below a window.
const OLDER_BYTES_MAX: usize = 2 << 20;

/// A place for one forum's window.
#[derive(Default)]
pub(super) struct Slot {
    contents: RwLock<Contents>,
    /// What was made last of the window as it is.
    pub list: ListPlace,
    /// What was fetched last from below the window: browsers that show more than it has poll as often as others.
    older: Mutex<Arc<Older>>,
    /// Searches have fetched these rows from below the window. Unlike `older`, they outlast changes of other messages.
    pub searched: Mutex<SearchedRows>,
    /// The page that is under way from below the window, with what it goes on from.
    paging: Mutex<Option<(Arc<Older>, Position, Paging)>>,
    /// Whose rows the window began with; `None`: all of it came with the log.
    pub sent_by: Mutex<Option<PeerId>>,
    /// Whose rows were added below those.
    grown_by: Mutex<BTreeSet<PeerId>>,
    /// Whether these rows may not be all that was written, as far as the hubs know.
    pub is_doubtful: AtomicBool,
    /// Whether a page of the forum was refuted, and no peer had a better one.
    pub lacks_rows: AtomicBool,
    /// When to load the window again. It is set only if no second copy has confirmed its subscribers.
    pub reconfirm_at: OnceLock<Instant>,
    /// The load that is under way: one at a time, however many browsers ask.
    pub loading: Mutex<Option<Loading>>,
    /// The same for all names that are used below the window.
    pub loading_names: Mutex<Option<Loading>>,
}

/// Rows on their way, for all who wait for them.
pub(super) type Loading = Shared<BoxFuture<'static, Result<Installed, CallError>>>;

/// Older messages on their way, for all who wait for them.
pub(super) type Paging = Shared<BoxFuture<'static, Result<Arc<Older>, CallError>>>;

/// Goes on whether or not anybody waits for it, and all who do get the same.
pub(super) fn in_background<T: Clone + Send + Sync + 'static>(
    work: impl Future<Output = Result<T, CallError>> + Send + 'static,
) -> Shared<BoxFuture<'static, Result<T, CallError>>> {
    let task = tokio::spawn(work);
    async move { task.await.unwrap_or(Err(CallError::NoPeer)) }.boxed().shared()
}

#[derive(Default)]
enum Contents {
    #[default]
    Absent,
    /// Its first rows are on their way.
    Loading(Kept),
    Ready(Box<Loaded>),
    /// The table has dropped it: it is followed no more.
    Discarded,
}

/// The records that were applied since rows were asked for.
#[derive(Default)]
struct Kept {
    records: Vec<(u64, Bytes)>,
    bytes: usize,
}

impl Kept {
    /// False: they are too many, and the rows of no use.
    fn push(&mut self, record: u64, facts: &Bytes) -> bool {
        self.bytes += facts.len();
        self.records.push((record, facts.clone()));
        self.bytes <= KEPT_BYTES_MAX
    }
}

/// The messages that are as a replica has sent them, with that replica: the log has not said them since.
pub(super) type Origins = BTreeMap<u32, PeerId>;

/// A window, and how it is known what is in it.
struct Loaded {
    window: ForumWindow,
    sent: Origins,
    /// While more rows are on their way.
    growing: Option<Kept>,
}

impl Loaded {
    /// A window that begins with what a replica has sent, if with anything.
    fn new(window: ForumWindow, sent_by: Option<PeerId>) -> Box<Self> {
        let sent = window.active_before(None).filter_map(|row| Some((row.id, sent_by?))).collect();
        Box::new(Self { window, sent, growing: None })
    }

    /// Everything that was applied while rows were on their way goes on top of them, also what they hold already: it ends in the
    /// same, and nothing rests on what a replica says of its position.
    fn catch_up(&mut self, kept: Kept) {
        kept.records.iter().for_each(|(record, facts)| self.apply(*record, facts, |_| ()));
    }

    /// Calls `changed` with the id of each message that the facts store, hide or remove.
    fn apply(&mut self, record: u64, facts: &Bytes, changed: impl Fn(u32)) {
        // What is in the log was read and checked before it was committed. What a message says was looked at by the hub that proposed it,
        // whichever version that runs, and browsers take it as it is: so it is looked at once more.
        let Ok(facts) = v1::Facts::decode(facts.clone()) else { return };
        for mut fact in facts.facts {
            if let Some(v1::fact::Kind::MessageStored(message)) = &mut fact.kind {
                make_harmless(message);
                self.sent.remove(&message.id);
            }
            if let Some(id) = message_of(&fact) {
                changed(id);
            }
            self.window.apply(&fact, record);
        }
    }
}

/// What became of loaded rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Installed {
    /// The window is ready.
    Ready,
    /// It was dropped, or too much has happened meanwhile.
    Lost,
}

impl Slot {
    /// The contents, to be changed: no list of them holds any more, and nothing that was fetched from below them.
    fn change(&self) -> RwLockWriteGuard<'_, Contents> {
        let contents = self.change_messages();
        self.list.clear();
        *self.searched.lock() = SearchedRows::default();
        contents
    }

    /// The same for a caller who names the messages that change. The JSON of the others stays.
    fn change_messages(&self) -> RwLockWriteGuard<'_, Contents> {
        let contents = self.contents.write();
        self.list.clear_lists();
        *self.older.lock() = Arc::default();
        contents
    }

    /// Drops what was fetched from below the window, and the finding that it lacks rows.
    pub fn forget_older(&self) {
        let _contents = self.change();
        self.lacks_rows.store(false, Ordering::Relaxed);
    }

    /// What was fetched from below the window since it changed last.
    pub fn older(&self) -> Arc<Older> {
        self.older.lock().clone()
    }

    /// Keeps what was fetched from below the window, unless something has changed since `before` was here.
    pub fn keep_older(&self, before: &Arc<Older>, fetched: &Arc<Older>) {
        let is_small = fetched.bytes() <= OLDER_BYTES_MAX;
        let mut older = self.older.lock();
        if is_small && Arc::ptr_eq(&older, before) {
            *older = fetched.clone();
        }
    }

    /// The page below this place that goes on from these older messages: the one that is under way, or a new one. Since it was begun nothing
    /// has changed in the forum for whoever begins with the same ones.
    pub fn paging(&self, older: &Arc<Older>, place: Position, begin: impl FnOnce() -> Paging) -> Paging {
        let mut paging = self.paging.lock();
        match &*paging {
            Some((of, from, page)) if Arc::ptr_eq(of, older) && *from == place => page.clone(),
            _ => {
                let page = begin();
                *paging = Some((older.clone(), place, page.clone()));
                page
            }
        }
    }

    /// The page that goes on from these is over.
    pub fn end_paging(&self, older: &Arc<Older>) {
        self.paging.lock().take_if(|(of, ..)| Arc::ptr_eq(of, older));
    }

    /// A window of a forum that has just been opened: all of it will come with the log.
    pub fn of_new_forum(&self, capacity: usize) {
        let rows = loop_atomjump::Rows { is_complete: true, ..loop_atomjump::Rows::default() };
        *self.change() = Contents::Ready(Loaded::new(ForumWindow::new(rows, capacity), None));
    }

    /// Looks at the window, if it is ready.
    pub fn read<T>(&self, look: impl FnOnce(&ForumWindow) -> T) -> Option<T> {
        self.read_with_origins(|window, _| look(window))
    }

    /// A message, if the window has it, and the replica on whose word alone it is there.
    pub fn message(&self, id: u32) -> Option<(Arc<Row>, Option<PeerId>)> {
        self.read_with_origins(|window, sent| Some((window.message(id, false)??, sent.get(&id).copied())))?
    }

    /// Looks at the window, if it is ready, and at which of its messages are only a replica's word.
    pub fn read_with_origins<T>(&self, look: impl FnOnce(&ForumWindow, &Origins) -> T) -> Option<T> {
        match &*self.contents.read() {
            Contents::Ready(loaded) => Some(look(&loaded.window, &loaded.sent)),
            Contents::Absent | Contents::Loading { .. } | Contents::Discarded => None,
        }
    }

    /// Whether this peer has sent any of its rows.
    pub fn has_rows_of(&self, peer: PeerId) -> bool {
        *self.sent_by.lock() == Some(peer) || self.grown_by.lock().contains(&peer)
    }

    /// Whether no peer has sent any of them.
    pub fn is_from_log(&self) -> bool {
        self.sent_by.lock().is_none() && self.grown_by.lock().is_empty()
    }

    /// Changes what the window knows of older names, if it is ready. No reader is shown these.
    pub fn change_names<T>(&self, change: impl FnOnce(&mut ForumWindow) -> T) -> Option<T> {
        match &mut *self.contents.write() {
            Contents::Ready(loaded) => Some(change(&mut loaded.window)),
            Contents::Absent | Contents::Loading { .. } | Contents::Discarded => None,
        }
    }

    /// Rows are asked for: from here on what is applied is kept. False if this place was dropped.
    pub fn begin(&self) -> bool {
        let mut contents = self.change();
        if matches!(*contents, Contents::Discarded) {
            return false;
        }
        *contents = Contents::Loading(Kept::default());
        true
    }

    /// The same for rows below a window that stays in use. Returns its floor and its count of messages.
    pub fn begin_growth(&self) -> Option<(Position, usize)> {
        let Contents::Ready(loaded) = &mut *self.contents.write() else { return None };
        let (floor, _) = loaded.window.below()?;
        loaded.growing = Some(Kept::default());
        Some((floor, loaded.window.message_count()))
    }

    /// No rows are on their way any more.
    pub fn give_up(&self) {
        let contents = &mut *self.contents.write();
        match contents {
            Contents::Loading(_) => *contents = Contents::Absent,
            Contents::Ready(loaded) => loaded.growing = None,
            Contents::Absent | Contents::Discarded => {}
        }
    }

    /// The rows below `floor` are here.
    pub fn grow(&self, floor: Position, peer: PeerId, page: Page) -> Installed {
        let Contents::Ready(loaded) = &mut *self.change() else { return Installed::Lost };
        let Some(kept) = loaded.growing.take() else { return Installed::Lost };
        let ids = page.messages.iter().map(|row| row.id);
        let new: Vec<u32> = ids.filter(|id| loaded.window.message(*id, false).is_none()).collect();
        if !loaded.window.extend_below(floor, page.messages, page.is_complete) {
            return Installed::Lost;
        }
        // A list of all names that is on its way would miss what happens to these rows.
        loaded.window.load_names_singly();
        self.grown_by.lock().insert(peer);
        loaded.sent.extend(new.into_iter().map(|id| (id, peer)));
        loaded.catch_up(kept);
        Installed::Ready
    }

    /// Trims the window to the first of these counts of messages that is below its own, and returns what it costs then. `None`: there
    /// is nothing to trim.
    pub fn trim(&self, counts: &[usize]) -> Option<usize> {
        let Contents::Ready(loaded) = &mut *self.change() else { return None };
        let Loaded { window, sent, .. } = &mut **loaded;
        window.trim(*counts.iter().find(|count| **count < window.message_count())?);
        sent.retain(|id, _| window.message(*id, false).is_some());
        Some(window.bytes())
    }

    /// The first rows are here, from the peer in [`Self::sent_by`].
    pub fn install(&self, window: ForumWindow) -> Installed {
        let mut contents = self.change();
        let (next, installed) = match std::mem::take(&mut *contents) {
            Contents::Loading(kept) => {
                let mut loaded = Loaded::new(window, *self.sent_by.lock());
                loaded.catch_up(kept);
                (Contents::Ready(loaded), Installed::Ready)
            }
            // The log has made one of the forum's very beginning meanwhile, which is as good.
            Contents::Ready(made) => (Contents::Ready(made), Installed::Ready),
            // Only the table gives this place up: in the same place rows can be asked for once more.
            other => (other, Installed::Lost),
        };
        *contents = next;
        installed
    }

    /// A record of this forum was applied. Returns what the window costs now, if that has changed.
    pub fn apply(&self, record: u64, facts: &Bytes) -> Option<usize> {
        let mut contents = self.change_messages();
        match &mut *contents {
            Contents::Ready(loaded) => {
                loaded.apply(record, facts, |id| {
                    self.list.forget_json(id);
                    self.searched.lock().forget(id);
                });
                loaded.growing.take_if(|kept| !kept.push(record, facts));
                return Some(loaded.window.bytes() + self.bytes_beside_window());
            }
            Contents::Loading(kept) => {
                if !kept.push(record, facts) {
                    *contents = Contents::Absent;
                }
            }
            Contents::Absent | Contents::Discarded => {}
        }
        None
    }

    /// Is followed no more.
    pub fn discard(&self) {
        *self.change() = Contents::Discarded;
    }

    /// What its window costs, what was made of it, and what was fetched from below it.
    pub fn bytes(&self) -> usize {
        self.read(ForumWindow::bytes).unwrap_or(0) + self.bytes_beside_window()
    }

    fn bytes_beside_window(&self) -> usize {
        let searched = self.searched.lock().bytes();
        searched + self.list.bytes() + self.older().bytes()
    }
}

/// A share of a slot.
pub(super) type SharedSlot = Arc<Slot>;

#[cfg(test)]
mod tests {
    use loop_atomjump::{Call, Changed, Given, Session, Shown, render, render_change};
    use loop_proto::{
        ids::{ForumId, HubTime},
        v1::{Endpoint, fact::Kind},
    };
    use proptest::{collection::vec, prelude::ProptestConfig};

    use super::{
        super::view::{Fetched, HubView},
        *,
    };

    fn stored(id: u32) -> Bytes {
        let message = v1::MessageStored { id, forum_id: 7, active: true, ..Default::default() };
        encoded(Kind::MessageStored(message))
    }

    fn encoded(kind: Kind) -> Bytes {
        v1::Facts { facts: vec![v1::Fact { kind: Some(kind) }] }.encode_to_vec().into()
    }

    fn window(ids: &[u32]) -> ForumWindow {
        let messages = ids.iter().map(|id| v1::MessageStored { id: *id, active: true, ..Default::default() });
        let rows =
            loop_atomjump::Rows { messages: messages.collect(), is_complete: true, ..Default::default() };
        ForumWindow::new(rows, 100)
    }

    fn shown(slot: &Slot) -> Vec<u32> {
        let viewer = loop_atomjump::Viewer::new(None, "");
        let mut ids = Vec::new();
        slot.read(|window| window.newest(&viewer, false, 100, &mut |row| ids.push(row.message.id))).unwrap();
        ids
    }

    #[test]
    fn what_is_applied_while_rows_are_on_their_way_goes_on_top_and_what_they_hold_already_does_not() {
        let slot = Slot::default();
        assert!(slot.begin());
        let removed = encoded(Kind::MessageRemoved(v1::MessageRemoved { id: 2, forum_id: 7 }));
        // The rows come from after record 11, which removed message 2.
        slot.apply(10, &stored(2));
        slot.apply(11, &removed);
        slot.apply(12, &stored(3));
        assert_eq!(slot.install(window(&[1])), Installed::Ready);
        assert_eq!(shown(&slot), [3, 1]);
        slot.apply(13, &stored(4));
        assert_eq!(shown(&slot), [4, 3, 1]);
    }

    #[test]
    fn it_is_known_which_messages_are_a_replicas_word_alone() {
        let slot = Slot::default();
        let is_sent = |id| slot.message(id).map(|(_, sender)| sender.is_some());
        *slot.sent_by.lock() = PeerId::new(1);
        assert_eq!(is_sent(1), None);
        assert!(slot.begin());
        slot.apply(10, &stored(2));
        slot.install(window(&[1, 2, 3]));
        assert_eq!([1, 2, 3, 4].map(is_sent), [Some(true), Some(false), Some(true), None]);
        slot.apply(11, &stored(3));
        slot.apply(12, &stored(4));
        slot.apply(13, &encoded(Kind::MessageHidden(v1::MessageHidden { id: 1, ..Default::default() })));
        assert_eq!([1, 3, 4].map(is_sent), [Some(true), Some(false), Some(false)]);
        let new = Slot::default();
        new.of_new_forum(100);
        new.apply(1, &stored(1));
        assert_eq!(new.message(1).map(|(_, sender)| sender), Some(None), "all of it came with the log");
    }

    #[test]
    fn rows_that_come_for_a_window_that_was_dropped_are_lost() {
        let slot = Slot::default();
        assert!(slot.begin());
        slot.discard();
        assert_eq!(slot.install(window(&[1])), Installed::Lost);
        assert!(slot.read(|_| ()).is_none() && !slot.begin());
    }

    #[test]
    fn too_much_that_happens_meanwhile_makes_the_rows_useless_and_they_are_asked_for_again() {
        let slot = Slot::default();
        assert!(slot.begin());
        let large = Bytes::from(vec![0; 1 << 20]);
        for record in 1..=5 {
            assert_eq!(slot.apply(record, &large), None);
        }
        assert_eq!(slot.install(window(&[1])), Installed::Lost);
        assert!(slot.begin());
        assert_eq!(slot.install(window(&[2])), Installed::Ready);
        assert_eq!(shown(&slot), [2]);
    }

    #[test]
    fn a_forum_that_is_opened_while_somebody_asks_for_its_rows_has_its_window_from_the_log() {
        let slot = Slot::default();
        assert!(slot.begin());
        slot.of_new_forum(100);
        slot.apply(3, &stored(1));
        assert_eq!(slot.install(window(&[])), Installed::Ready);
        slot.apply(4, &stored(2));
        assert_eq!(shown(&slot), [2, 1]);
    }

    /// One of some readers asks for the newest messages.
    fn asked(reader: usize, session: &str, records: u32, now_s: u64) -> Call {
        let lang = ["lang=en", "lang=de", "lang=xx"][reader % 3];
        let request = v1::ClientRequest {
            endpoint: [Endpoint::SearchChat, Endpoint::FastSearchChat][reader / 2 % 2].into(),
            query: format!("passcode=f&records={records}").into(),
            headers: vec![v1::Header { name: "cookie".into(), value: lang.into() }],
            session_id: session.into(),
            ..Default::default()
        };
        Call::read(&request, ForumId::new(7), Given::default(), HubTime(now_s * 1000)).unwrap()
    }

    /// What they are told from what is kept, and without it; and the same for who watches, and has been sent a list before.
    fn told(slot: &Slot, call: &Call, user_id: u32, before: Option<&Shown>) -> [(Vec<u8>, Changed); 2] {
        let record = v1::SessionRecord { user_id, ..Default::default() };
        let session = Session::of(Some(&record));
        let told = |window: &ForumWindow, list| {
            let view =
                HubView { window: Some(window), fetched: &Fetched::default(), list, is_verified: true };
            let polled = render(call, session, None, &view).unwrap().naming("id").body;
            (polled, render_change(call, session, &view, before).unwrap())
        };
        slot.read(|window| [Some(&slot.list), None].map(|list| told(window, list))).unwrap()
    }

    proptest::proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn what_is_kept_for_the_next_reader_is_byte_for_byte_what_would_be_made_anew(
            steps in vec((0..9_usize, 1..9_u32, 0..4_usize), 1..60),
        ) {
            let slot = Slot::default();
            slot.of_new_forum(100);
            slot.apply(1, &encoded(Kind::ForumStored(v1::ForumStored { id: 7, ..Default::default() })));
            let (mut now_s, mut before) = (100, None);
            for (record, (what, number, passed)) in (2..).zip(steps) {
                now_s += [0, 1, 30, 4000][passed];
                let said = |to: &str| {
                    let (whisper_to_address, shouted_at_s) = (to.to_owned(), now_s);
                    let whisper_to_id = (!to.is_empty()).then_some(414);
                    let message = v1::MessageStored { id: number, active: true, ..Default::default() };
                    Kind::MessageStored(v1::MessageStored { whisper_to_address, whisper_to_id, shouted_at_s, ..message })
                };
                let fact = match what {
                    0 => said(""),
                    1 => said("192.97.98.99"),
                    2 => Kind::MessageRemoved(v1::MessageRemoved { id: number, forum_id: 7 }),
                    reader => {
                        // Only the session `abc` is whispered to; it asks first or last.
                        let sessions = [[("", 0), ("abc", 414)], [("abc", 414), ("", 0)]][reader % 2];
                        let [_, sent] = sessions.map(|(session, user)| {
                            let call = asked(reader, session, number, now_s);
                            let [kept, anew] = told(&slot, &call, user, before.as_ref());
                            assert_eq!(kept, anew);
                            kept.1.0
                        });
                        before = Some(sent);
                        continue;
                    }
                };
                slot.apply(record, &encoded(fact));
            }
        }
    }
}
