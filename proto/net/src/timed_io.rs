//! A connection that ends itself when its client is silent, slow or stuck.
//!
//! hyper's own head time-out also runs while a kept-alive connection is idle, and does not run before the first byte
//! is understood, so that the time-outs are kept here: first byte, idle, request head or HTTP/2 preface, and an answer that is
//! not taken.

use std::{
    any::Any,
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::Notify,
    time::{Instant, Sleep, sleep_until},
};

use crate::io::BoxedConnection;

/// What an HTTP/2 client says first.
pub(crate) const PREFACE: &[u8; 24] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// What an HTTP/2 server says before it is answered, at most: settings, a ping, a window.
const CONTROL_BYTES_MAX: usize = 64;

/// The pieces of a write up to this size are joined. That is cheaper than `writev`, which goes through the kernel's file layer.
const JOINED_BYTES_MAX: usize = 1024;

/// What the connection and the requests on it tell one another.
pub struct Activity {
    began_at: Instant,
    in_flight: AtomicU32,
    heads: AtomicU64,
    /// When a request last began or ended, microseconds after the connection did.
    stepped_us: AtomicU64,
    upgraded: AtomicBool,
    /// An answer waits for the client to take it.
    sends: AtomicBool,
    /// Bytes of answers that the client has not taken.
    untaken: AtomicUsize,
    is_cut: AtomicBool,
    kept: Mutex<Option<UntilClosed>>,
    leaves: Notify,
}

/// Something in the extensions of an answer that is to be dropped when the connection ends, if that goes on as something else than
/// HTTP.
#[derive(Clone)]
pub struct UntilClosed(pub Arc<dyn Any + Send + Sync>);

/// One request being answered; ends when dropped.
pub struct InFlight(Arc<Activity>);

impl Default for Activity {
    fn default() -> Self {
        Self {
            began_at: Instant::now(),
            in_flight: AtomicU32::new(0),
            heads: AtomicU64::new(0),
            stepped_us: AtomicU64::new(0),
            upgraded: AtomicBool::new(false),
            sends: AtomicBool::new(false),
            untaken: AtomicUsize::new(0),
            is_cut: AtomicBool::new(false),
            kept: Mutex::default(),
            leaves: Notify::new(),
        }
    }
}

impl Activity {
    /// From now on something else than HTTP is spoken.
    pub fn upgrade(&self, kept: Option<UntilClosed>) {
        *self.kept.lock() = kept;
        self.upgraded.store(true, Ordering::Relaxed);
    }

    /// A request head is complete.
    pub fn begin(self: &Arc<Self>) -> InFlight {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        self.heads.fetch_add(1, Ordering::Relaxed);
        self.step();
        InFlight(self.clone())
    }

    /// Whether nobody would miss the connection now.
    pub fn is_idle(&self) -> bool {
        self.in_flight.load(Ordering::Relaxed) == 0
            && !self.upgraded.load(Ordering::Relaxed)
            && !self.sends.load(Ordering::Relaxed)
    }

    /// Asks the connection to make room for another.
    pub fn leave(&self) {
        self.leaves.notify_one();
    }

    /// Ends the connection at once, whatever is on its way.
    pub fn cut(&self) {
        self.is_cut.store(true, Ordering::Relaxed);
        self.leaves.notify_one();
    }

    /// Whether it is to end at once.
    pub fn is_cut(&self) -> bool {
        self.is_cut.load(Ordering::Relaxed)
    }

    /// How many bytes of answers the client has not taken.
    pub fn untaken(&self) -> &AtomicUsize {
        &self.untaken
    }

    /// Resolves when it is to make room.
    pub async fn is_to_leave(&self) {
        self.leaves.notified().await;
    }

    fn step(&self) {
        let since = u64::try_from(self.began_at.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.stepped_us.store(since, Ordering::Relaxed);
    }

    fn stepped_at(&self) -> Instant {
        self.began_at + Duration::from_micros(self.stepped_us.load(Ordering::Relaxed))
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.step();
        self.0.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

/// How long a client may take.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// Before the first byte.
    pub first: Duration,
    /// Without a request.
    pub idle: Duration,
    /// From the first byte of a request head, or of the HTTP/2 preface, to its last.
    pub head: Duration,
    /// Without taking a byte of the answer.
    pub write: Duration,
}

/// The connection.
pub struct TimedIo {
    io: BoxedConnection,
    activity: Arc<Activity>,
    patience: Patience,
    active_at: Instant,
    /// When the head being received began, and how many heads there had been.
    head: Option<(Instant, u64)>,
    /// How much of the HTTP/2 preface was seen; `None` once the bytes were something else.
    preface: Option<usize>,
    /// Bytes that came over HTTP/2, and that went out, since the last that were part of an answer.
    traded: (usize, usize),
    read_timer: Pin<Box<Sleep>>,
    write_timer: Option<Pin<Box<Sleep>>>,
    /// Given back when the connection is closed, by whoever had it last.
    _kept: Box<dyn Any + Send>,
}

impl TimedIo {
    /// Watches over `io` from now on, and keeps `kept` for as long as it is open: a connection that is upgraded outlives its
    /// HTTP.
    pub fn new(
        io: BoxedConnection,
        activity: Arc<Activity>,
        patience: Patience,
        kept: impl Any + Send,
    ) -> Self {
        let now = Instant::now();
        Self {
            io,
            activity,
            patience,
            active_at: now,
            head: None,
            preface: Some(0),
            traded: (0, 0),
            read_timer: Box::pin(sleep_until(now + patience.first)),
            write_timer: None,
            _kept: Box::new(kept),
        }
    }

    fn received(&mut self, bytes: &[u8]) {
        if self.speaks_http2() {
            // Frames without a request are normal there, and keep nobody connected. Heads are bounded by hyper.
            self.traded.0 = self.traded.0.saturating_add(bytes.len());
            return;
        }
        let now = Instant::now();
        self.active_at = now;
        if let Some(seen) = self.preface.filter(|seen| *seen < PREFACE.len()) {
            let expected = &PREFACE[seen..(seen + bytes.len()).min(PREFACE.len())];
            self.preface = bytes.starts_with(expected).then_some(seen + expected.len());
        }
        if self.speaks_http2() || self.activity.upgraded.load(Ordering::Relaxed) {
            self.head = None;
            return;
        }
        let heads = self.activity.heads.load(Ordering::Relaxed);
        let fresh = self.head.is_none_or(|(_, before)| before != heads);
        if fresh && self.activity.in_flight.load(Ordering::Relaxed) == 0 {
            self.head = Some((now, heads));
        }
    }

    fn speaks_http2(&self) -> bool {
        self.preface == Some(PREFACE.len())
    }

    /// When to stop waiting for the client's next byte; `None` while it waits for us.
    fn read_deadline(&self) -> Option<Instant> {
        if self.activity.in_flight.load(Ordering::Relaxed) > 0 {
            return None;
        }
        let heads = self.activity.heads.load(Ordering::Relaxed);
        Some(match self.head {
            Some((since, before)) if before == heads => since + self.patience.head,
            _ if self.preface == Some(0) => self.active_at + self.patience.first,
            _ => self.active_at.max(self.activity.stepped_at()) + self.patience.idle,
        })
    }

    fn poll_read_deadline(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        loop {
            // While a request is in flight the timer still runs, to look again: the request may end without a read.
            let now = Instant::now();
            let deadline = self.read_deadline().unwrap_or(now + self.patience.idle);
            if deadline <= now {
                return Poll::Ready(io::Error::new(io::ErrorKind::TimedOut, "the client is silent"));
            }
            if deadline < self.read_timer.deadline() || self.read_timer.is_elapsed() {
                self.read_timer.as_mut().reset(deadline);
            }
            ready!(self.read_timer.as_mut().poll(cx));
        }
    }

    fn poll_write_deadline(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        let deadline = Instant::now() + self.patience.write;
        let timer = self.write_timer.get_or_insert_with(|| Box::pin(sleep_until(deadline)));
        ready!(timer.as_mut().poll(cx));
        Poll::Ready(io::Error::new(io::ErrorKind::TimedOut, "the client does not take its answer"))
    }

    fn wrote(&mut self, cx: &mut Context<'_>, result: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        match result {
            Poll::Ready(done) => {
                self.write_timer = None;
                self.traded.1 = self.traded.1.saturating_add(*done.as_ref().unwrap_or(&0));
                let (came, went) = self.traded;
                // Acknowledgements are never longer than what they acknowledge, so what is longer is part of an answer.
                if !self.speaks_http2() || went > came.saturating_add(CONTROL_BYTES_MAX) {
                    (self.active_at, self.traded) = (Instant::now(), (0, 0));
                }
                Poll::Ready(done)
            }
            Poll::Pending => {
                self.activity.sends.store(true, Ordering::Relaxed);
                self.poll_write_deadline(cx).map(Err)
            }
        }
    }
}

impl AsyncRead for TimedIo {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buf.filled().len();
        match Pin::new(&mut this.io).poll_read(cx, buf) {
            Poll::Ready(Ok(())) => {
                if buf.filled().len() > before {
                    this.received(&buf.filled()[before..]);
                }
                Poll::Ready(Ok(()))
            }
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => this.poll_read_deadline(cx).map(Err),
        }
    }
}

impl AsyncWrite for TimedIo {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let result = Pin::new(&mut this.io).poll_write(cx, buf);
        this.wrote(cx, result)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if bufs.iter().map(|piece| piece.len()).sum::<usize>() <= JOINED_BYTES_MAX {
            let mut buffer = [0; JOINED_BYTES_MAX];
            let mut joined = ReadBuf::new(&mut buffer);
            for piece in bufs {
                joined.put_slice(piece);
            }
            return self.poll_write(cx, joined.filled());
        }

        let this = self.get_mut();
        let result = Pin::new(&mut this.io).poll_write_vectored(cx, bufs);
        this.wrote(cx, result)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        match Pin::new(&mut this.io).poll_flush(cx) {
            Poll::Ready(done) => {
                // Nobody flushes before all is written.
                this.activity.sends.store(false, Ordering::Relaxed);
                this.write_timer = None;
                Poll::Ready(done)
            }
            Poll::Pending => {
                // TLS takes what is written before the client does.
                this.activity.sends.store(true, Ordering::Relaxed);
                this.poll_write_deadline(cx).map(Err)
            }
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        match Pin::new(&mut this.io).poll_shutdown(cx) {
            Poll::Ready(done) => Poll::Ready(done),
            Poll::Pending => this.poll_write_deadline(cx).map(Err),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    const PATIENCE: Patience = Patience {
        first: Duration::from_secs(20),
        idle: Duration::from_secs(75),
        head: Duration::from_secs(10),
        write: Duration::from_secs(20),
    };

    fn pair() -> (tokio::io::DuplexStream, TimedIo, Arc<Activity>) {
        let (client, server) = duplex(64);
        let activity = Arc::new(Activity::default());
        (client, TimedIo::new(Box::new(server), activity.clone(), PATIENCE, ()), activity)
    }

    async fn silence(io: &mut TimedIo) -> (Duration, io::ErrorKind) {
        let before = Instant::now();
        let mut buf = [0; 64];
        loop {
            match io.read(&mut buf).await {
                Ok(n) => assert!(n > 0, "the client did not close"),
                Err(error) => return (before.elapsed(), error.kind()),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn who_says_nothing_at_all_is_cut_sooner_than_who_has_asked_something() {
        let (_client, mut io, _) = pair();
        let (after, kind) = silence(&mut io).await;
        assert_eq!(kind, io::ErrorKind::TimedOut);
        assert!((20..22).contains(&after.as_secs()), "{after:?}");

        let (mut client, mut io, activity) = pair();
        client.write_all(b"GET /").await.unwrap();
        assert_eq!(io.read(&mut [0; 64]).await.unwrap(), 5);
        drop(activity.begin());
        let (after, _) = silence(&mut io).await;
        assert!((75..77).contains(&after.as_secs()), "{after:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_trickled_head_is_cut_after_the_head_time() {
        let (mut client, mut io, _) = pair();
        let drip = tokio::spawn(async move {
            while client.write_all(b"G").await.is_ok() {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
        let (after, _) = silence(&mut io).await;
        assert!((10..12).contains(&after.as_secs()), "{after:?}");
        drop(io);
        drip.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn an_http2_client_may_be_idle_after_its_preface_and_gets_no_more_time_for_half_of_it() {
        let (mut client, mut io, _) = pair();
        client.write_all(&PREFACE[..10]).await.unwrap();
        let rest = tokio::spawn(async move {
            tokio::time::sleep(Duration::from_secs(1)).await;
            client.write_all(&PREFACE[10..]).await.unwrap();
            client.write_all(b"settings").await.unwrap();
            client
        });
        let (after, _) = silence(&mut io).await;
        assert!((76..78).contains(&after.as_secs()), "{after:?}");
        drop(rest);

        let (mut client, mut io, _) = pair();
        client.write_all(&PREFACE[..23]).await.unwrap();
        let (after, _) = silence(&mut io).await;
        assert!((10..12).contains(&after.as_secs()), "{after:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn frames_without_a_request_keep_no_http2_connection_and_a_long_answer_does() {
        let (client, mut io, activity) = pair();
        let (mut hears, mut client) = tokio::io::split(client);
        client.write_all(PREFACE).await.unwrap();
        assert_eq!(io.read(&mut [0; 64]).await.unwrap(), PREFACE.len());
        drop(activity.begin());
        tokio::spawn(async move {
            // A ping every 74 seconds.
            while client.write_all(&[0; 17]).await.is_ok() {
                tokio::time::sleep(Duration::from_secs(74)).await;
            }
        });
        tokio::spawn(async move { while hears.read(&mut [0; 64]).await.is_ok_and(|read| read > 0) {} });
        // The rest of an answer goes out over the first minute.
        for _ in 0..4 {
            tokio::time::sleep(Duration::from_secs(15)).await;
            io.write_all(&[0; 1000]).await.unwrap();
        }
        let before = Instant::now();
        while io.read(&mut [0; 64]).await.is_ok() {
            io.write_all(&[0; 17]).await.unwrap();
        }
        assert!((74..77).contains(&before.elapsed().as_secs()), "{:?}", before.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn what_was_upgraded_has_no_heads_and_may_be_silent_for_the_idle_time() {
        let (mut client, mut io, activity) = pair();
        client.write_all(b"GET /").await.unwrap();
        let mut buf = [0; 64];
        assert_eq!(io.read(&mut buf).await.unwrap(), 5);
        let request = activity.begin();
        activity.upgrade(None);
        drop(request);
        client.write_all(b"a frame").await.unwrap();
        let (after, _) = silence(&mut io).await;
        assert!((75..77).contains(&after.as_secs()), "{after:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn while_a_request_is_answered_nobody_is_cut() {
        let (mut client, mut io, activity) = pair();
        client.write_all(b"GET /").await.unwrap();
        let mut buf = [0; 64];
        assert_eq!(io.read(&mut buf).await.unwrap(), 5);
        let request = activity.begin();
        let ends = tokio::spawn(async move {
            tokio::time::sleep(Duration::from_secs(100)).await;
            drop(request);
        });
        let (after, _) = silence(&mut io).await;
        assert!(after >= Duration::from_secs(100), "{after:?}");
        assert!(after <= Duration::from_secs(100 + 76), "{after:?}");
        ends.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn who_is_still_taking_an_answer_is_not_idle() {
        let (mut client, mut io, activity) = pair();
        let taking = tokio::spawn(async move {
            io.write_all(&[0; 1000]).await.unwrap();
            io.flush().await.unwrap();
        });
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(!activity.is_idle());
        client.read_exact(&mut [0; 1000]).await.unwrap();
        taking.await.unwrap();
        assert!(activity.is_idle());
    }

    #[tokio::test]
    async fn a_partial_write_of_pieces_reports_what_was_sent_whether_or_not_they_are_joined() {
        for length in [JOINED_BYTES_MAX, JOINED_BYTES_MAX + 1] {
            let (mut client, mut io, _) = pair();
            let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(length).collect();
            let pieces: Vec<_> = bytes.chunks(10).map(io::IoSlice::new).collect();
            let written = io.write_vectored(&pieces).await.unwrap();
            drop(io);

            let mut received = Vec::new();
            client.read_to_end(&mut received).await.unwrap();
            assert_eq!(written, 64);
            assert_eq!(received, bytes[..written]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_nobody_takes_is_given_up() {
        let (_client, mut io, _) = pair();
        let before = Instant::now();
        let error = io.write_all(&[0; 1000]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert!((20..22).contains(&before.elapsed().as_secs()));
    }
}
