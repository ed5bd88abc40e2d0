//! How a running peer stands with the hubs, and what it takes of the disk and of the line: told in a file of its data folder, where
//! `loop-peer status` finds it. Owns that file.
//!
//! Never knows whether the peer that has written it still runs.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures::future::BoxFuture;
use loop_net::io::{BoxedConnection, Io};
use loop_proto::{time::millis, v1};
use parking_lot::Mutex;
use prost::Message;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::{
    contribution::{Contribution, FILE, Request},
    limits::Limits,
    said::PAUSED,
    traffic::{DAY_MS, Meter},
};

/// How often the file is written while nothing but numbers change.
const WRITTEN_EVERY: Duration = Duration::from_secs(60);
/// It is also written after one part in so many of the monthly limit, so that a crash forgets little of that.
const UNWRITTEN_PART: u64 = 100;
/// How often a paused peer looks at the calendar. The machine may sleep, or its clock be set.
const PAUSE_CHECK: Duration = Duration::from_secs(10);

/// How a peer stood when it said so last.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Standing {
    /// The hub it is connected to.
    pub hub: Option<String>,
    /// Since when it is, or since when it is to none, Unix time in milliseconds.
    pub since_ms: u64,
    /// What was in its way last, if it is connected to none.
    pub trouble: Option<String>,
    /// Bytes of forums and files on its disk.
    pub kept_bytes: u64,
    /// The day of the next two, by UTC, in days since 1970.
    pub day: u64,
    /// Bytes that came from hubs on that day.
    pub received: u64,
    /// Bytes that went to them.
    pub sent: u64,
}

impl Standing {
    /// What the last peer of the data folder `dir` has said.
    pub fn load(dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.join(FILE)).ok()?).ok()
    }

    /// Bytes received and sent on the day of this moment, Unix time in milliseconds.
    pub fn traffic(&self, now_ms: u64) -> (u64, u64) {
        if self.day == now_ms / DAY_MS { (self.received, self.sent) } else { (0, 0) }
    }
}

/// Says how the peer of this process stands.
pub struct Teller {
    dir: PathBuf,
    clock: Io,
    meter: Arc<Meter>,
    now: Mutex<Told>,
}

/// The content of the file.
#[derive(Serialize)]
struct Told {
    #[serde(flatten)]
    standing: Standing,
    #[serde(flatten)]
    given: Contribution,
    #[serde(skip)]
    written_at: Instant,
}

impl Teller {
    /// Begins to tell of a peer in the data folder `dir`. `monthly_bytes` is its limit of traffic, or 0 if it has none.
    pub fn new(dir: &Path, clock: &Io, monthly_bytes: u64) -> Self {
        let before = Standing::load(dir).unwrap_or_default();
        let standing = Standing { hub: None, since_ms: clock.now_ms(), trouble: None, ..before };
        let mut given = Contribution::load(dir);
        given.traffic.limit = monthly_bytes;
        // It was meant for an earlier process, which may have been another peer.
        Request::Leave.take(dir);
        let now = Mutex::new(Told { standing, given, written_at: Instant::now() });
        let teller = Self { dir: dir.to_owned(), clock: clock.clone(), meter: Arc::default(), now };
        teller.save();
        teller
    }

    /// `io`, whose connections are counted. It makes none while the monthly traffic is spent.
    pub fn counting(&self, io: Io) -> Io {
        let (meter, plain) = (Arc::clone(&self.meter), io.clone());
        io.with_dial(Arc::new(move |authority: String| {
            let (meter, plain) = (Arc::clone(&meter), plain.clone());
            let dialled: BoxFuture<'static, std::io::Result<BoxedConnection>> = Box::pin(async move {
                if meter.is_spent() {
                    return Err(std::io::Error::other(format!("{PAUSED} at the limit of --max-traffic")));
                }
                Ok(meter.on(plain.dial(authority).await?))
            });
            dialled
        }))
    }

    /// It is connected to this hub.
    pub fn connected(&self, hub: &str) {
        let mut now = self.now.lock();
        self.count(&mut now);
        now.standing.hub = Some(hub.to_owned());
        now.standing.since_ms = self.clock.now_ms();
        now.standing.trouble = None;
        self.write(&mut now);
    }

    /// It is connected to no hub, because of this.
    pub fn parted(&self, why: &str) {
        let mut now = self.now.lock();
        if now.standing.hub.is_some() {
            self.count(&mut now);
            (now.standing.hub, now.standing.since_ms) = (None, self.clock.now_ms());
        } else if now.standing.trouble.as_deref() == Some(why) && !self.is_write_due(&now) {
            return;
        }
        now.standing.trouble = Some(why.to_owned());
        self.write(&mut now);
    }

    /// It has so many bytes on its disk. To be said often.
    pub fn keeps(&self, bytes: u64) {
        let mut now = self.now.lock();
        now.standing.kept_bytes = bytes;
        if self.is_write_due(&now) {
            self.write(&mut now);
        }
    }

    /// Changes the totals. The next write has them.
    pub(crate) fn note(&self, change: impl FnOnce(&mut Contribution)) {
        change(&mut self.now.lock().given);
    }

    /// Writes down this run's limits, because `status` may be called without its options.
    pub(crate) fn note_limits(&self, limits: &Limits, file_bytes_max: u64) {
        self.note(|given| {
            given.max_disk_bytes = Some(limits.disk_bytes);
            given.min_free_bytes = limits.free_bytes;
            given.max_file_bytes = Some(file_bytes_max);
        });
        self.save();
    }

    /// What `status` or `leave` wants the hub to be asked.
    pub(crate) fn take_request(&self) -> Option<v1::ReviewRequest> {
        let [review, leave] = [Request::Review, Request::Leave].map(|request| request.take(&self.dir));
        (review || leave).then(|| v1::ReviewRequest { asked_at_ms: self.clock.now_ms(), leave })
    }

    /// The hub has answered.
    pub(crate) fn reviewed(&self, review: v1::Review) {
        self.note(|given| given.review = Some(review.encode_to_vec()));
        self.save();
    }

    /// Whether the monthly traffic is spent.
    pub(crate) fn must_pause(&self) -> bool {
        self.meter.is_spent()
    }

    /// As in `PeerStatus`.
    pub(crate) fn pauses_until_ms(&self) -> u64 {
        let mut traffic = self.now.lock().given.traffic;
        traffic.bytes += self.meter.uncounted();
        if traffic.is_nearly_spent() { traffic.ends_at_ms } else { 0 }
    }

    /// Returns when there is traffic left.
    pub(crate) async fn pause(&self) {
        self.save();
        let traffic = self.now.lock().given.traffic;
        let Some(why) = traffic.warning().filter(|_| traffic.is_spent()) else { return };
        tracing::warn!("{why}. To go on sooner, raise the limit and restart this peer");
        self.parted(&why);
        while self.now.lock().given.traffic.at(self.clock.now_ms()).is_spent() {
            sleep(PAUSE_CHECK).await;
        }
        tracing::info!("a new month has begun: the pause is over");
        self.now.lock().standing.trouble = None;
        self.save();
    }

    /// Writes the file now.
    pub(crate) fn save(&self) {
        self.write(&mut self.now.lock());
    }

    fn is_write_due(&self, now: &Told) -> bool {
        let limit = now.given.traffic.limit;
        now.written_at.elapsed() >= WRITTEN_EVERY
            || limit > 0 && self.meter.uncounted() > limit / UNWRITTEN_PART
    }

    /// Adds the time and the bytes since the last call to the totals.
    fn count(&self, Told { standing, given, written_at }: &mut Told) {
        let (now_ms, [received, sent]) = (self.clock.now_ms(), self.meter.take());
        if standing.day != now_ms / DAY_MS {
            (standing.day, standing.received, standing.sent) = (now_ms / DAY_MS, 0, 0);
        }
        standing.received = standing.received.saturating_add(received);
        standing.sent = standing.sent.saturating_add(sent);
        if standing.hub.is_some() {
            given.online_ms = given.online_ms.saturating_add(millis(written_at.elapsed()));
        }
        *written_at = Instant::now();

        let before = given.traffic.at(now_ms);
        given.traffic = before;
        given.traffic.bytes = before.bytes.saturating_add(received + sent);
        self.meter.allow(given.traffic);
        if !before.is_nearly_spent()
            && !given.traffic.is_spent()
            && let Some(warning) = given.traffic.warning()
        {
            tracing::warn!("{warning}");
        }
    }

    fn write(&self, now: &mut Told) {
        self.count(now);
        let path = self.dir.join(FILE);
        let beside = path.with_extension("new");
        let text = serde_json::to_vec(now).unwrap_or_default();
        // Whoever asks then learns what was before. The peer does without.
        let _ = fs::write(&beside, text).and_then(|()| fs::rename(&beside, &path));
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn who_asks_learns_of_the_hub_the_trouble_and_what_has_passed_today() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(Standing::load(dir.path()), None);
        let (far, near) = duplex(64);
        let near = Mutex::new(Some(near));
        let outside = Io::system().with_dial(Arc::new(move |_: String| {
            let near = near.lock().take().map(|near| Box::new(near) as BoxedConnection);
            let dialled: BoxFuture<'static, std::io::Result<BoxedConnection>> =
                Box::pin(async move { near.ok_or_else(|| std::io::Error::other("nobody is there")) });
            dialled
        }));
        let teller = Teller::new(dir.path(), &outside, 0);
        let counted = teller.counting(outside.clone());
        let (mut near, mut far) = (counted.dial("hub:1".into()).await.unwrap(), far);
        near.write_all(b"hello").await.unwrap();
        far.write_all(b"hi").await.unwrap();
        near.read_exact(&mut [0; 2]).await.unwrap();

        teller.keeps(7);
        teller.connected("hub:1");
        let told = Standing::load(dir.path()).unwrap();
        assert_eq!((told.hub.as_deref(), told.kept_bytes, &told.trouble), (Some("hub:1"), 7, &None));
        let today_ms = told.day * DAY_MS;
        assert_eq!((told.traffic(today_ms), told.traffic(today_ms + DAY_MS)), ((2, 5), (0, 0)));

        teller.parted("it has gone");
        let told = Standing::load(dir.path()).unwrap();
        assert_eq!((told.hub, told.trouble.as_deref()), (None, Some("it has gone")));
        Teller::new(dir.path(), &outside, 0);
        let next = Standing::load(dir.path()).unwrap();
        assert_eq!((next.trouble, next.received, next.sent), (None, 2, 5), "the process after it");
    }

    #[tokio::test(start_paused = true)]
    async fn only_connected_time_counts_and_a_restart_keeps_it() {
        let (dir, minute) = (tempfile::tempdir().unwrap(), Duration::from_secs(60));
        for _ in 0..2 {
            let teller = Teller::new(dir.path(), &Io::system(), 0);
            sleep(minute).await;
            teller.connected("hub:1");
            sleep(minute * 2).await;
            teller.parted("it has gone");
            sleep(minute).await;
            teller.save();
        }
        assert_eq!(Contribution::load(dir.path()).online_ms, millis(minute * 4));
    }
}
