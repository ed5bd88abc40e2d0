//! One peer's stream on this hub: how far the peer is, what it says of itself, and what it was asked and has not answered.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use loop_net::rtt::{self, RTT_MAX, RttEstimator};
use loop_net::{
    direct_reads::DirectReads,
    queue::{Gone, Queue},
    signed::KEY_BYTES,
};
use loop_proto::{ids::PeerId, time::millis, v1};
use metrics::counter;
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, oneshot, watch},
    time::{Instant, sleep},
};

use super::{
    archive_only,
    aside::Aside,
    missing_files::MissingFiles,
    news::News,
    pace::{self, Beat, IDLE_HEARTBEAT, Pace},
    process::Process,
};

/// Kilobytes of records that may wait for a slow peer. Beyond it the peer's feed stands still: it reads the log from where
/// it is, and holds on to nothing that the log has let go.
pub const OUTGOING_KILOBYTES_MAX: u32 = 16 * 1024;

/// More than there are kinds of leftovers.
const LEFTOVERS_MAX: usize = 8;
/// Requests for rows one peer may have been sent and not answered: every browser of every hub waits for one at a time.
pub(super) const UNANSWERED_MAX: usize = 8192 * 5;

/// How long records that nobody waits for are held back, so that those of many posts share one write.
const HELD_BACK_FOR: Duration = Duration::from_millis(50);

/// Forums whose progress one heartbeat of a peer may tell.
pub(super) const SEEDING_MAX: usize = 16;

/// What this hub has for one of its peers, and the peer has not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backlog {
    /// Bytes that wait on its stream, by the kilobyte.
    pub bytes: u64,
    /// The last record that is among them, or was before.
    pub sent: u64,
    /// Requests for rows that it has not answered.
    pub requests: u32,
    /// Its stream takes nothing more until it has taken some of that.
    pub is_full: bool,
}

/// One peer's stream on this hub.
pub struct PeerConnection {
    /// Who it is.
    pub peer: PeerId,
    /// Tells connections of the same peer apart: the newer one wins.
    pub serial: u64,
    /// Tells processes of the same peer apart; 0: it does not say.
    run_id: u64,
    /// By what its word is known; empty: it signs nothing.
    key: Bytes,
    /// No plugin takes messages out of sight there.
    pub hides_nothing: bool,
    /// The peer has stated that it can do these things.
    pub capabilities: BTreeSet<v1::Capability>,
    /// It was asked for another secret, and has not answered.
    renews: AtomicBool,
    is_archive_only: AtomicBool,
    /// It runs in this hub.
    pub(crate) is_anchor: AtomicBool,
    since: Instant,
    /// When it last said something, milliseconds from `since` on.
    heard_ms: AtomicU64,
    pub(super) outgoing: Queue<v1::HubToPeer>,
    unanswered: Mutex<BTreeMap<u64, oneshot::Sender<v1::RowsReply>>>,
    next_request: AtomicU64,
    cursor: AtomicU64,
    /// The last record it can have: it came with it, or was sent it on this stream.
    sent: AtomicU64,
    latency_us: AtomicU32,
    rtt: Mutex<RttEstimator>,
    /// Held while a heartbeat that changes it is queued, so that the peer hears the changes in their order.
    pace: Mutex<Pace>,
    /// What its volunteer has asked, until that is taken up.
    review_request: Mutex<Option<v1::ReviewRequest>>,
    review_requested: Notify,
    pub(super) limits: v1::PeerLimits,
    /// Where it is connected from; `None`: that says nothing.
    pub(super) place: Option<IpAddr>,
    status: Mutex<Option<v1::PeerStatus>>,
    pub(crate) missing_files: Mutex<MissingFiles>,
    /// What is done for its forums beside its stream.
    pub aside: Aside,
    /// Records that concern it.
    pub news: News,
    /// Wakes its feed: there may be something to send.
    pub wake: Notify,
    /// The same after [`HELD_BACK_FOR`].
    wake_later: Notify,
    /// The newest record that a read has needed it to have.
    fence: AtomicU64,
    /// Set when it has been greeted.
    greeted: watch::Sender<bool>,
    /// Set when the stream must end.
    pub gone: watch::Sender<bool>,
}

impl PeerConnection {
    /// A connection from `place` that writes to `outgoing`, of a peer that has said `hello` and has everything up to `cursor`.
    pub fn new(
        peer: PeerId,
        serial: u64,
        hello: &v1::Hello,
        cursor: u64,
        place: Option<IpAddr>,
        outgoing: Queue<v1::HubToPeer>,
    ) -> Arc<Self> {
        let is_key = hello.key.len() == KEY_BYTES;
        Arc::new(Self {
            peer,
            serial,
            run_id: hello.run_id,
            key: if is_key { hello.key.clone() } else { Bytes::new() },
            hides_nothing: hello.hides_nothing,
            capabilities: hello.capabilities().collect(),
            renews: AtomicBool::new(false),
            is_archive_only: AtomicBool::new(false),
            is_anchor: AtomicBool::new(false),
            since: Instant::now(),
            heard_ms: AtomicU64::new(0),
            outgoing,
            unanswered: Mutex::default(),
            next_request: AtomicU64::new(1),
            cursor: AtomicU64::new(cursor),
            sent: AtomicU64::new(cursor),
            latency_us: AtomicU32::new(0),
            rtt: Mutex::default(),
            pace: Mutex::new(Pace::new(Instant::now())),
            review_request: Mutex::default(),
            review_requested: Notify::new(),
            limits: hello.limits.unwrap_or_default(),
            place,
            status: Mutex::default(),
            missing_files: Mutex::default(),
            aside: Aside::default(),
            news: News::default(),
            wake: Notify::new(),
            wake_later: Notify::new(),
            fence: AtomicU64::new(0),
            greeted: watch::Sender::new(false),
            gone: watch::Sender::new(false),
        })
    }

    /// The last record the peer has on disk, as it last said.
    pub fn cursor(&self) -> u64 {
        self.cursor.load(Ordering::Relaxed)
    }

    /// Takes note of the peer's cursor, which never falls while it is connected, and is never above what it was sent.
    pub fn advance_cursor(&self, cursor: u64) {
        self.cursor.fetch_max(cursor.min(self.sent.load(Ordering::Relaxed)), Ordering::Relaxed);
    }

    /// Everything up to this record is about to be sent.
    pub fn sends(&self, through: u64) {
        self.sent.fetch_max(through, Ordering::Relaxed);
    }

    /// Wakes its feed for records that can wait. They do not for an anchor, which most reads ask, nor if a read needs them.
    pub(super) fn wake_soon(&self) {
        let is_awaited = self.fence.load(Ordering::Relaxed) > self.sent.load(Ordering::Relaxed);
        let is_urgent = is_awaited || self.is_anchor.load(Ordering::Relaxed);
        if is_urgent { &self.wake } else { &self.wake_later }.notify_one();
    }

    /// Waits until its feed should look for records.
    pub(crate) async fn woken(&self) {
        let later = async {
            self.wake_later.notified().await;
            sleep(HELD_BACK_FOR).await;
        };
        tokio::select! {
            biased;
            () = self.wake.notified() => {}
            () = later => {}
        }
    }

    /// It says something in this moment.
    pub fn speaks(&self) {
        self.heard_ms.store(millis(self.since.elapsed()), Ordering::Relaxed);
    }

    pub(super) fn process(&self) -> Process {
        let connected = self.since.elapsed();
        let heard = Duration::from_millis(self.heard_ms.load(Ordering::Relaxed));
        Process { run_id: self.run_id, connected, silent: connected.saturating_sub(heard) }
    }

    /// Takes the peer's heartbeat. Of a list longer than an honest peer sends only the beginning is kept.
    pub fn on_status(&self, mut status: v1::PeerStatus) {
        self.advance_cursor(status.cursor);
        self.rtt.lock().record_echo(std::mem::take(&mut status.echo_us));
        status.cursor = self.cursor();
        status.seeding.truncate(SEEDING_MAX);
        status.leftovers.truncate(LEFTOVERS_MAX);
        *self.status.lock() = Some(status);
    }

    /// The newest scrub that it has carried out; `None` before its first status.
    pub fn scrubbed_as_of_ms(&self) -> Option<u64> {
        Some(self.status.lock().as_ref()?.scrubbed_as_of_ms)
    }

    /// The time stamp for a heartbeat, which the peer echoes in its next status.
    pub fn stamp(&self) -> u64 {
        self.rtt.lock().stamp()
    }

    /// The shortest recent round trip, up to [`RTT_MAX`]. It is `None` before the first echo.
    pub fn rtt(&self) -> Option<Duration> {
        self.rtt.lock().min().map(|rtt| rtt.min(RTT_MAX))
    }

    /// It has work, which ends an idle time.
    pub(crate) fn keep_awake(&self) {
        let mut pace = self.pace.lock();
        if pace.work(Instant::now(), || self.rtt.lock().current().unwrap_or_default()) {
            let (sent_us, rtt_us) = (self.stamp(), self.rtt().map_or(0, rtt::to_wire));
            // Ahead of the work, which may take seconds on a slow line. A stream that is full or gone ends anyway.
            let _ = self.queue_heartbeat(v1::HubHeartbeat { sent_us, rtt_us, ..Default::default() });
        }
    }

    /// What is due at a tick of the usual `heartbeat`. An anchor is never idle, because its heartbeats cost nobody anything.
    pub(crate) fn beat(&self, heartbeat: Duration) -> Beat {
        let may_idle = !self.is_anchor.load(Ordering::Relaxed);
        if may_idle { self.pace.lock().beat(Instant::now(), heartbeat) } else { Beat::Busy }
    }

    /// Sends a heartbeat, which tells the peer if it is idle.
    pub(crate) async fn send_heartbeat(
        &self,
        beat: v1::HubHeartbeat,
        heartbeat: Duration,
    ) -> Result<(), Gone> {
        if self.outgoing.is_full() {
            self.keep_awake();
        }
        if self.beat(heartbeat) != Beat::Busy {
            let (mut pace, now) = (self.pace.lock(), Instant::now());
            // Work may have come since the lock was last held.
            if pace.beat(now, heartbeat) != Beat::Busy {
                pace.told_idle(now);
                let idle_ms = u32::try_from(IDLE_HEARTBEAT.as_millis()).unwrap_or(u32::MAX);
                return self.queue_heartbeat(v1::HubHeartbeat { idle_ms, ..beat });
            }
        }
        self.send(v1::hub_to_peer::Kind::Heartbeat(beat)).await
    }

    fn queue_heartbeat(&self, beat: v1::HubHeartbeat) -> Result<(), Gone> {
        self.outgoing.try_send_small(v1::HubToPeer { kind: Some(v1::hub_to_peer::Kind::Heartbeat(beat)) })
    }

    /// When its silence begins to count, if it was last heard at `heard_at`.
    pub(crate) fn silent_from(&self, heard_at: Instant, heartbeat: Duration) -> Instant {
        self.pace.lock().silent_from(heard_at, heartbeat)
    }

    /// Its volunteer asks. This replaces a request that still waits, but not its wish to leave.
    pub(crate) fn request_review(&self, request: v1::ReviewRequest) {
        let mut waiting = self.review_request.lock();
        let leave = request.leave || waiting.is_some_and(|earlier| earlier.leave);
        *waiting = Some(v1::ReviewRequest { leave, ..request });
        self.review_requested.notify_one();
    }

    /// Waits until its volunteer asks.
    pub(crate) async fn next_review_request(&self) -> v1::ReviewRequest {
        loop {
            self.review_requested.notified().await;
            if let Some(request) = self.review_request.lock().take() {
                return request;
            }
        }
    }

    /// Requests for rows it has been sent and has not answered.
    pub fn executing(&self) -> u32 {
        u32::try_from(self.unanswered.lock().len()).unwrap_or(u32::MAX)
    }

    /// What it has not taken.
    pub fn backlog(&self) -> Backlog {
        Backlog {
            bytes: self.outgoing.kilobytes_waiting() as u64 * 1024,
            sent: self.sent.load(Ordering::Relaxed),
            requests: self.executing(),
            is_full: self.outgoing.is_full(),
        }
    }

    /// Sends, waiting while the stream is full. An error: the stream is gone.
    pub async fn send(&self, kind: v1::hub_to_peer::Kind) -> Result<(), Gone> {
        let Some(kind) = self.admit(kind) else { return Ok(()) };
        self.outgoing.send(v1::HubToPeer { kind: Some(kind) }).await
    }

    /// Sends if there is room at once.
    pub fn try_send(&self, kind: v1::hub_to_peer::Kind) -> Result<(), Gone> {
        self.outgoing.try_send_small(v1::HubToPeer { kind: Some(self.admit(kind).ok_or(Gone)?) })
    }

    /// From here on it is sent nothing that it could read.
    pub(crate) fn restrict_to_archive(&self) {
        self.is_archive_only.store(true, Ordering::Relaxed);
    }

    /// What it may get of a message. It is woken if that is work.
    fn admit(&self, kind: v1::hub_to_peer::Kind) -> Option<v1::hub_to_peer::Kind> {
        let kind =
            if self.is_archive_only.load(Ordering::Relaxed) { archive_only::filter(kind)? } else { kind };
        if pace::is_work(&kind) {
            self.keep_awake();
        }
        Some(kind)
    }

    /// It has been greeted, and told which forums it holds.
    pub fn was_greeted(&self) {
        self.greeted.send_replace(true);
    }

    /// Waits until it has been greeted, or is gone. It is here before that, and parts from a hub that begins with anything else.
    pub async fn greeted(&self) {
        if *self.greeted.borrow() {
            return;
        }
        let (mut greeted, mut gone) = (self.greeted.subscribe(), self.gone.subscribe());
        tokio::select! {
            biased;
            _ = greeted.wait_for(|greeted| *greeted) => {}
            _ = gone.wait_for(|gone| *gone) => {}
        }
    }

    /// Asks for rows and waits for the reply.
    pub async fn rows(self: &Arc<Self>, request: v1::RowsRequest) -> Result<v1::RowsReply, Gone> {
        self.greeted().await;
        self.ask_rows(request)?.reply().await
    }

    /// Asks the hub's own anchor for a page, beside the stream. Returns `None` if the stream must be used.
    pub(super) async fn rows_directly(
        self: &Arc<Self>,
        shortcut: &DirectReads,
        request: &mut v1::RowsRequest,
    ) -> Option<v1::RowsReply> {
        let is_page = matches!(request.kind, Some(v1::rows_request::Kind::Forum(_)));
        if !is_page || !self.is_anchor.load(Ordering::Relaxed) {
            return None;
        }
        // The read counts towards the peer's load, and fails when the connection ends, as one on the stream does.
        let pending = self.register(request).ok()?;
        let mut reply = tokio::select! {
            biased;
            reply = shortcut.ask(self.run_id, request) => reply?,
            _ = pending.reply() => return None,
        };
        self.add_key(&mut reply);
        counter!("loop_rows_direct_total").increment(1);
        Some(reply)
    }

    /// Gives a request its id, and counts it as unanswered.
    fn register(self: &Arc<Self>, request: &mut v1::RowsRequest) -> Result<PendingRows, Gone> {
        let id = self.next_request.fetch_add(1, Ordering::Relaxed);
        request.id = id;
        // Signing a page and checking that would cost as much as reading it.
        if let Some(v1::rows_request::Kind::Forum(rows)) = &mut request.kind {
            rows.unsigned = self.is_anchor.load(Ordering::Relaxed);
        }
        let (tx, reply) = oneshot::channel();
        self.unanswered.lock().insert(id, tx);
        let pending = PendingRows { connection: self.clone(), id, reply };
        // Whoever still holds a connection that has ended must not wait on it: its requests have failed already.
        if *self.gone.borrow() { Err(Gone) } else { Ok(pending) }
    }

    /// Asks for rows. The receiver fails when the connection ends.
    fn ask_rows(self: &Arc<Self>, mut request: v1::RowsRequest) -> Result<PendingRows, Gone> {
        let pending = self.register(&mut request)?;
        if request.fence > self.sent.load(Ordering::Relaxed) {
            self.fence.fetch_max(request.fence, Ordering::Relaxed);
            self.wake.notify_one();
        }
        self.try_send(v1::hub_to_peer::Kind::Rows(request))?;
        Ok(pending)
    }

    /// Puts the peer's key to what it has signed, and to what it should have. It returns nothing if the peer has stated no key.
    pub fn with_key(&self, signed: Option<v1::Signature>) -> Option<v1::Signature> {
        let signature = signed.unwrap_or_default().signature;
        (!self.key.is_empty()).then(|| v1::Signature { signature, key: self.key.clone() })
    }

    /// It is asked for another secret.
    pub fn asks_to_renew(&self) {
        self.renews.store(true, Ordering::Relaxed);
    }

    /// Whether it was, and has not answered: it is listened to once each time, so that nobody fills the log with secrets.
    pub fn may_renew(&self) -> bool {
        self.renews.swap(false, Ordering::Relaxed)
    }

    /// The rows a peer was asked for; those that nobody waits for any more are dropped.
    pub fn replied(&self, mut reply: v1::RowsReply) {
        self.add_key(&mut reply);
        if let Some(tx) = self.unanswered.lock().remove(&reply.id) {
            let _ = tx.send(reply);
        }
    }

    /// Only an anchor may leave its rows unsigned.
    fn add_key(&self, reply: &mut v1::RowsReply) {
        if reply.signed.is_some() || !self.is_anchor.load(Ordering::Relaxed) {
            reply.signed = self.with_key(reply.signed.take());
        }
    }

    /// Takes a measured answer into the moving average of its latency.
    pub fn record_latency(&self, micros: u32) {
        let old = self.latency_us();
        let new = if old == 0 { micros } else { old - old / 8 + micros / 8 };
        self.latency_us.store(new, Ordering::Relaxed);
    }

    /// How long its answers take on average, microseconds; 0: there was none yet.
    pub(super) fn latency_us(&self) -> u32 {
        self.latency_us.load(Ordering::Relaxed)
    }

    /// Its last heartbeat; `None` before the first.
    pub(crate) fn status(&self) -> Option<v1::PeerStatus> {
        self.status.lock().clone()
    }

    /// It has ended: what it was asked and has not answered fails.
    pub(super) fn fail_unanswered(&self) {
        self.unanswered.lock().clear();
    }

    /// As the other hubs are told of it.
    pub(super) fn present(&self) -> v1::PresentPeer {
        let Process { run_id, connected, silent } = self.process();
        v1::PresentPeer {
            peer_id: self.peer.get(),
            cursor: self.cursor(),
            executing: self.executing(),
            latency_us: self.latency_us(),
            limits: Some(self.limits),
            status: self.status(),
            run_id,
            connected_ms: millis(connected),
            silent_ms: millis(silent),
            capabilities: self.capabilities.iter().copied().map(i32::from).collect(),
            hides_nothing: self.hides_nothing,
            rtt_us: self.rtt().map_or(0, rtt::to_wire),
            place: self.place.map(|place| place.to_string()).unwrap_or_default(),
        }
    }
}

/// Rows on their way. Dropping it forgets the request.
struct PendingRows {
    connection: Arc<PeerConnection>,
    id: u64,
    reply: oneshot::Receiver<v1::RowsReply>,
}

impl PendingRows {
    /// Waits for the reply.
    async fn reply(mut self) -> Result<v1::RowsReply, Gone> {
        (&mut self.reply).await.map_err(|_| Gone)
    }
}

impl Drop for PendingRows {
    fn drop(&mut self) {
        self.connection.unanswered.lock().remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, StreamExt};
    use loop_proto::v1::hub_to_peer::Kind;

    use super::{super::presence::Presence, *};

    #[test]
    fn a_peer_has_nothing_that_it_did_not_come_with_and_was_not_sent() {
        let (tx, _) = Queue::new(1, 1);
        let peer = PeerId::new(1).unwrap();
        let connection = PeerConnection::new(peer, 1, &v1::Hello::default(), 10, None, tx);
        let says = |cursor| {
            connection.on_status(v1::PeerStatus { cursor, ..Default::default() });
            (connection.cursor(), connection.present().status.unwrap().cursor)
        };
        assert_eq!(says(1 << 63), (10, 10));
        connection.sends(20);
        assert_eq!(says(15), (15, 15));
        assert_eq!(says(u64::MAX), (20, 20));
        assert_eq!(says(12), (20, 20), "it does not fall");
    }

    #[tokio::test]
    async fn a_connection_that_has_ended_takes_no_reads_that_nobody_would_answer() {
        let presence = Presence::default();
        let peer = PeerId::new(1).unwrap();
        // The stream is still there: whoever has looked the peer up holds on to it.
        let (tx, _stream) = Queue::new(8, 8);
        let connection =
            PeerConnection::new(peer, presence.next_serial(), &v1::Hello::default(), 0, None, tx);
        presence.register(connection.clone());
        let asked_before = connection.ask_rows(v1::RowsRequest::default()).unwrap();
        connection.gone.send_replace(true);
        presence.unregister(&connection);
        assert!(asked_before.reply().await.is_err());
        assert!(connection.ask_rows(v1::RowsRequest::default()).is_err());
        assert_eq!(connection.executing(), 0);
    }

    #[tokio::test]
    async fn a_peer_is_asked_for_nothing_before_it_has_been_greeted() {
        let peer = PeerId::new(1).unwrap();
        let (tx, mut stream) = Queue::new(8, 8);
        let connection = PeerConnection::new(peer, 1, &v1::Hello::default(), 0, None, tx);
        let mut asked = std::pin::pin!(connection.rows(v1::RowsRequest::default()));
        assert!((&mut asked).now_or_never().is_none());
        connection.send(Kind::Welcome(v1::Welcome::default())).await.unwrap();
        connection.was_greeted();
        assert!((&mut asked).now_or_never().is_none());
        let said = [stream.next().await, stream.next().await].map(|said| said.and_then(|said| said.kind));
        match said {
            [Some(Kind::Welcome(_)), Some(Kind::Rows(v1::RowsRequest { id, .. }))] => {
                connection.replied(v1::RowsReply { id, ..Default::default() });
            }
            said => panic!("{said:?}"),
        }
        assert!(asked.await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn records_are_held_back_only_from_volunteers_that_no_read_waits_for() {
        for (is_anchor, fence, is_held_back) in [(false, 10, true), (true, 10, false), (false, 11, false)] {
            let (tx, _stream) = Queue::new(8, 8);
            let connection =
                PeerConnection::new(PeerId::new(1).unwrap(), 1, &v1::Hello::default(), 10, None, tx);
            connection.is_anchor.store(is_anchor, Ordering::Relaxed);
            let _read = connection.ask_rows(v1::RowsRequest { fence, ..Default::default() }).unwrap();
            assert_eq!(
                connection.woken().now_or_never().is_some(),
                fence > 10,
                "a read flushes what is held"
            );

            // The record that the read needs may reach this hub after it.
            let began_at = Instant::now();
            connection.wake_soon();
            connection.woken().await;
            assert_eq!(began_at.elapsed(), if is_held_back { HELD_BACK_FOR } else { Duration::ZERO });
        }
    }
}
