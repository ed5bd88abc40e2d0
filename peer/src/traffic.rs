//! The monthly limit of traffic: counts the bytes between this peer and the hubs, and says when it has to pause. Months are those of UTC.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll, ready},
};

use jiff::{Timestamp, civil::Date, tz::Offset};
use loop_net::io::BoxedConnection;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::{limits::Size, said::PAUSED};

pub(crate) const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// A clock that shows less, which is before 2025, has not been set yet. Small computers start so.
const CLOCK_IS_SET_MS: u64 = 1_735_689_600_000;
/// What one connection may still carry in each direction at the limit, so that the peer can tell its hub why it goes.
const OVERDRAFT_BYTES: u64 = 256 << 10;

/// The traffic of one month.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MonthlyTraffic {
    /// Received and sent.
    pub bytes: u64,
    /// `--max-traffic`; 0: none.
    pub limit: u64,
    /// When the month ends, Unix time in milliseconds.
    pub ends_at_ms: u64,
}

impl MonthlyTraffic {
    /// This one, or the month that has begun since.
    #[must_use]
    pub fn at(self, now_ms: u64) -> Self {
        let ends_at_ms = next_month_ms(now_ms);
        // A clock that was months ahead must not make a pause last for months. One that steps back over midnight gains nothing.
        let was_ahead = now_ms > CLOCK_IS_SET_MS && self.ends_at_ms > next_month_ms(now_ms + DAY_MS);
        if now_ms >= self.ends_at_ms || was_ahead { Self { bytes: 0, ends_at_ms, ..self } } else { self }
    }

    /// Whether the peer pauses.
    pub const fn is_spent(&self) -> bool {
        self.limit > 0 && self.bytes >= self.limit
    }

    /// Whether nine tenths are used, or more.
    pub const fn is_nearly_spent(&self) -> bool {
        self.limit > 0 && self.bytes >= self.limit - self.limit / 10
    }

    /// Says that the peer pauses, or soon will; `None`: it is far from that.
    pub fn warning(&self) -> Option<String> {
        let (used, limit) = (Size(self.bytes), Size(self.limit));
        let until = date_at(self.ends_at_ms)?;
        if !self.is_spent() {
            let soon = || {
                format!(
                    "{used} of this month's {limit} of traffic (--max-traffic) are used: at the limit, this peer pauses until {until} (UTC)"
                )
            };
            return self.is_nearly_spent().then(soon);
        }
        Some(format!(
            "{PAUSED} until {until} (UTC): this month's {limit} of traffic (--max-traffic) are used"
        ))
    }
}

/// Returns the date in UTC, or `None` beyond the calendar's end.
fn date_at(unix_ms: u64) -> Option<Date> {
    let at = Timestamp::from_millisecond(i64::try_from(unix_ms).ok()?).ok()?;
    Some(Offset::UTC.to_datetime(at).date())
}

fn next_month_ms(now_ms: u64) -> u64 {
    let next = || {
        let first = date_at(now_ms)?.last_of_month().tomorrow().ok()?;
        u64::try_from(Offset::UTC.to_timestamp(first.into()).ok()?.as_millisecond()).ok()
    };
    next().unwrap_or(u64::MAX)
}

/// The bytes of all connections to hubs.
#[derive(Default)]
pub(crate) struct Meter {
    /// Received and sent, and not in the totals yet.
    uncounted: [AtomicU64; 2],
    /// What the limit left when the totals were last made; `u64::MAX`: there is none.
    allowed: AtomicU64,
}

impl Meter {
    /// The bytes received and sent since the last call.
    pub fn take(&self) -> [u64; 2] {
        self.uncounted.each_ref().map(|bytes| bytes.swap(0, Ordering::Relaxed))
    }

    /// The same together, without taking them.
    pub fn uncounted(&self) -> u64 {
        self.uncounted.iter().map(|bytes| bytes.load(Ordering::Relaxed)).sum()
    }

    /// These are the totals now.
    pub fn allow(&self, month: MonthlyTraffic) {
        let left = if month.limit == 0 { u64::MAX } else { month.limit.saturating_sub(month.bytes) };
        self.allowed.store(left, Ordering::Relaxed);
    }

    pub fn is_spent(&self) -> bool {
        self.uncounted() >= self.allowed.load(Ordering::Relaxed)
    }

    /// `io`, counted.
    pub fn on(self: Arc<Self>, io: BoxedConnection) -> BoxedConnection {
        Box::new(Metered { io, meter: self, overdraft: [0; 2] })
    }
}

/// A connection that stalls when the limit and its overdraft are used. An error would also end the other direction, in which the hub may
/// still have to be told. HTTP/2's ping then ends it.
struct Metered {
    io: BoxedConnection,
    meter: Arc<Meter>,
    overdraft: [u64; 2],
}

const RECEIVED: usize = 0;
const SENT: usize = 1;

impl Metered {
    fn count(&mut self, direction: usize, bytes: usize) {
        if self.meter.is_spent() {
            self.overdraft[direction] += bytes as u64;
        }
        self.meter.uncounted[direction].fetch_add(bytes as u64, Ordering::Relaxed);
    }
}

impl AsyncRead for Metered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.overdraft[RECEIVED] >= OVERDRAFT_BYTES {
            return Poll::Pending;
        }
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.io).poll_read(cx, buf))?;
        self.count(RECEIVED, buf.filled().len() - before);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Metered {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.overdraft[SENT] >= OVERDRAFT_BYTES {
            return Poll::Pending;
        }
        let written = ready!(Pin::new(&mut self.io).poll_write_vectored(cx, parts))?;
        self.count(SENT, written);
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    fn ms(time: &str) -> u64 {
        let time: Timestamp = format!("{time}:00:00Z").parse().unwrap();
        time.as_millisecond().try_into().unwrap()
    }

    #[test]
    fn the_count_begins_anew_with_a_month_and_not_with_a_clock_that_is_unset() {
        let december = MonthlyTraffic { bytes: 7, limit: 7, ends_at_ms: ms("2027-01-01T00") };
        for (now, bytes, ends) in [
            ("2026-12-31T23", 7, "2027-01-01T00"),
            ("2027-01-01T00", 0, "2027-02-01T00"),
            ("2028-02-29T12", 0, "2028-03-01T00"),
            ("1970-01-01T00", 7, "2027-01-01T00"),
            ("2026-11-30T23", 7, "2027-01-01T00"),
            ("2026-06-15T00", 0, "2026-07-01T00"),
        ] {
            assert_eq!(
                december.at(ms(now)),
                MonthlyTraffic { bytes, limit: 7, ends_at_ms: ms(ends) },
                "{now}"
            );
        }
    }

    #[test]
    fn the_warning_comes_at_nine_tenths() {
        let warning =
            |bytes, limit| MonthlyTraffic { bytes, limit, ends_at_ms: ms("2027-01-01T00") }.warning();
        assert_eq!([warning(89, 100), warning(89, 0)], [None, None]);
        assert!(warning(90, 100).unwrap().ends_with("pauses until 2027-01-01 (UTC)"));
        assert!(warning(100, 100).unwrap().ends_with("are used"));
    }

    #[tokio::test]
    async fn a_download_stops_at_the_limit_while_the_hub_can_still_be_told() {
        let (meter, (mut far, near)) = (Arc::new(Meter::default()), duplex(4 << 20));
        meter.allow(MonthlyTraffic { limit: 1 << 20, ..Default::default() });
        let (mut near, mut piece) = (Arc::clone(&meter).on(Box::new(near)), vec![0; 64 << 10]);
        far.write_all(&vec![0; 4 << 20]).await.unwrap();
        while near.read_exact(&mut piece).now_or_never().is_some() {}
        near.write_all(b"bye").await.unwrap();
        assert!(meter.is_spent());
        assert_eq!(meter.take(), [(1 << 20) + OVERDRAFT_BYTES, 3]);
    }
}
