//! Reading a form without being filled up: by one client, by all together, or for ever.

use std::{net::IpAddr, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use http::{HeaderMap, header::EXPECT};
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use loop_net::places::{Place, Places, SHARE};
use loop_proto::overload::{Refusals, Resource};
use tokio::time::{Instant, timeout_at};

/// Bytes of a too long body that are read and thrown away so that the client gets to read why.
const DISCARD_BYTES_MAX: u64 = 32 * 1024 * 1024;

/// How long that may take. A client that sends slower finds its connection closed.
const DISCARD_TIME_MAX: Duration = Duration::from_secs(2);

/// Whoever has sent so many bytes has a second more for the rest: a picture may take minutes on a slow line, but whoever sends nothing
/// is not waited for.
const BYTES_PER_S: usize = 64 * 1024;

/// Bodies on their way at once, and those from one address: whoever sends slowly keeps nobody else from sending.
const COMING_MAX: usize = 4096;
const COMING_FROM_ONE_MAX: usize = 256;

/// A body, and its share of the memory all bodies have together.
pub struct Form {
    /// The bytes.
    pub bytes: Bytes,
    /// Given back with the form.
    share: Option<Place>,
}

impl Form {
    /// No body.
    pub fn empty() -> Self {
        Self { bytes: Bytes::new(), share: None }
    }
}

/// Why a body was not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BodyError {
    /// 413.
    #[error("the body is longer than {0} bytes")]
    TooLong(usize),
    /// 408.
    #[error("the body did not arrive in time")]
    TooSlow,
    /// 503.
    #[error("too many bodies at once")]
    Crowded,
    /// 400; mostly nobody is there to read it.
    #[error("the body is malformed or ended early")]
    Broken,
}

/// Bounds of bodies.
pub struct Bodies {
    bytes_max: usize,
    within: Duration,
    shares: Arc<Places>,
    coming: Arc<Places>,
}

impl Bodies {
    /// One body is at most `bytes_max` long and takes at most `within`, or longer as far as it has come; all together are
    /// `bytes_total_max` long.
    pub fn new(bytes_max: usize, bytes_total_max: usize, within: Duration, refusals: &Refusals) -> Self {
        let total = bytes_total_max.max(bytes_max);
        // Always enough for one.
        let shares = Places::counting(total, bytes_max.max(total / SHARE), refusals.of(Resource::Buffers));
        let coming = Places::counting(COMING_MAX, COMING_FROM_ONE_MAX, refusals.of(Resource::Requests));
        Self { bytes_max, within, shares, coming }
    }

    /// Reads a whole body that comes `from` there. `may_refuse_early`: the client waits for `100 Continue` before it sends one.
    pub async fn read(
        &self,
        mut body: Incoming,
        from: IpAddr,
        may_refuse_early: bool,
    ) -> Result<Form, BodyError> {
        let _coming = self.coming.take(from).ok_or(BodyError::Crowded)?;
        let announced = body.size_hint().lower();
        if announced > self.bytes_max as u64 {
            if !may_refuse_early {
                self.discard(body).await;
            }
            return Err(BodyError::TooLong(self.bytes_max));
        }
        let collected = self.collect(&mut body, from).await;
        if matches!(collected, Err(BodyError::TooLong(_))) {
            self.discard(body).await;
        }
        collected
    }

    async fn collect(&self, body: &mut Incoming, from: IpAddr) -> Result<Form, BodyError> {
        let began = Instant::now();
        let mut bytes = BytesMut::new();
        let mut share: Option<Place> = None;
        loop {
            let more = Duration::from_secs((bytes.len() / BYTES_PER_S) as u64);
            let next = timeout_at(began + self.within + more, body.frame()).await;
            let Some(frame) = next.map_err(|_| BodyError::TooSlow)? else { break };
            let Ok(data) = frame.map_err(|_| BodyError::Broken)?.into_data() else { continue };
            if bytes.len() + data.len() > self.bytes_max {
                return Err(BodyError::TooLong(self.bytes_max));
            }
            let wanted = u32::try_from(data.len()).map_err(|_| BodyError::TooLong(self.bytes_max))?;
            let has_room = match &mut share {
                Some(share) => share.grow(wanted),
                None => {
                    share = self.shares.take_many(from, wanted);
                    share.is_some()
                }
            };
            if !has_room {
                return Err(BodyError::Crowded);
            }
            bytes.extend_from_slice(&data);
        }
        Ok(Form { bytes: bytes.freeze(), share })
    }

    /// The form with other `bytes`, which may take no more than those of any body, and have their share, too.
    pub fn rewritten(&self, mut form: Form, bytes: Bytes) -> Result<Form, BodyError> {
        if bytes.len() > self.bytes_max {
            return Err(BodyError::TooLong(self.bytes_max));
        }
        let more = u32::try_from(bytes.len().saturating_sub(form.bytes.len()));
        let more = more.map_err(|_| BodyError::TooLong(self.bytes_max))?;
        // What has no share has no bytes, and nothing can be made of it.
        if form.share.as_mut().is_some_and(|share| !share.grow(more)) {
            return Err(BodyError::Crowded);
        }
        Ok(Form { bytes, ..form })
    }

    /// Reads on without keeping anything, within bounds: a client that is still sending when the connection closes
    /// is told "reset" and never reads the answer.
    pub async fn discard(&self, mut body: Incoming) {
        let drain = async {
            let mut left = DISCARD_BYTES_MAX;
            while let Some(Ok(frame)) = body.frame().await {
                let length = frame.data_ref().map_or(0, |data| data.len() as u64);
                left = match left.checked_sub(length) {
                    Some(left) => left,
                    None => return,
                };
            }
        };
        // Whether it ended or was given up makes no difference: the answer is the same.
        let _ = tokio::time::timeout(DISCARD_TIME_MAX, drain).await;
    }
}

/// Whether a client sends its body only if it is told to.
pub fn waits_for_continue(headers: &HeaderMap) -> bool {
    headers.get(EXPECT).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_sends_much_leaves_room_for_others() {
        let bodies = Bodies::new(10, 100, Duration::ZERO, &Refusals::default());
        let [eve, ann] = [1, 2].map(|last| IpAddr::from([192, 0, 2, last]));
        let eves: Vec<_> = (0..100).map_while(|_| bodies.shares.take_many(eve, 10)).collect();
        assert_eq!(eves.len(), 2);
        assert!(bodies.shares.take_many(ann, 10).is_some());
        let few = Bodies::new(10, 20, Duration::ZERO, &Refusals::default());
        assert!(few.shares.take_many(eve, 10).is_some(), "one fits");
    }

    #[test]
    fn whoever_sends_slowly_keeps_others_from_nothing_and_a_proxy_on_this_machine_is_many() {
        let coming = Bodies::new(1, 1, Duration::ZERO, &Refusals::default()).coming;
        let eve = IpAddr::from([192, 0, 2, 1]);
        let mut slow: Vec<_> = (0..1000).map_while(|_| coming.take(eve)).collect();
        assert_eq!(slow.len(), COMING_FROM_ONE_MAX);
        assert!(coming.take(IpAddr::from([192, 0, 2, 2])).is_some());
        let here = IpAddr::from([127, 0, 0, 1]);
        let all_left = || (0..=COMING_MAX).map_while(|_| coming.take(here)).collect::<Vec<_>>();
        let many = all_left();
        assert_eq!(many.len(), COMING_MAX - COMING_FROM_ONE_MAX);
        drop(many);
        slow.pop();
        drop(coming.take(eve).expect("one has come"));
        drop(slow);
        assert_eq!(all_left().len(), COMING_MAX, "all have come");
    }
}
