//! Whoever watches a forum: how many may, and what browsers are sent of it, as server-sent events.

use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt};
use http::{
    HeaderMap, Method,
    header::{ACCEPT, RETRY_AFTER},
    request::Parts,
};
use loop_net::{
    places::{self, Places},
    timed_io::UntilClosed,
};
use loop_proto::{overload::RefusalCounter, v1};
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use super::{
    answer::{self, Answer},
    measure::Held,
};
use crate::gateway::{Change, Events, SharedEvent};

/// Without a change for so long, a sign of life is sent: less than the minute after which common proxies drop what is silent.
pub const BEAT_EVERY: Duration = Duration::from_secs(15);

/// How long a browser waits at least before it comes back, milliseconds.
const BACK_AFTER_MS: u64 = 1000;

/// Those of a hub that is started again come back one after the other, within so many milliseconds.
const BACK_WITHIN_MS: u64 = 2000;

/// By how much each of them waits longer than the one before. It has no factor in common with the former, so that all are far apart.
const BACK_STEP_MS: u64 = 1237;

/// That of browsers: a comment, which they skip.
const BEAT: &[u8] = b":\n\n";

/// The browsers and programs that watch. Whoever else keeps a connection has a place among them.
#[derive(Clone)]
pub struct Watching {
    places: Arc<Places>,
    entered: Arc<AtomicU64>,
    shutdown: CancellationToken,
}

/// The place of one of them.
pub struct Place {
    /// How many have entered before.
    number: u64,
    shutdown: CancellationToken,
    _held: Held,
    _place: places::Place,
}

impl Watching {
    /// At most `most` browsers, each until `shutdown`. A school's that find no place poll.
    pub fn new(most: usize, refusals: RefusalCounter, shutdown: CancellationToken) -> Self {
        let places = Places::counting(most, most.div_ceil(places::SHARE), refusals);
        Self { places, entered: Arc::default(), shutdown }
    }

    /// A place for one more who comes `from` there; none if all are taken, or all that address may have.
    pub fn enter(&self, from: IpAddr) -> Option<Place> {
        let place = self.places.take(from)?;
        let number = self.entered.fetch_add(1, Ordering::Relaxed);
        Some(Place { number, shutdown: self.shutdown.clone(), _held: Held::watcher(), _place: place })
    }

    /// The same for a connection that is no HTTP any more, until it ends.
    pub fn enter_for_good(&self, from: IpAddr) -> Option<UntilClosed> {
        Some(UntilClosed(Arc::new(self.places.take(from)?)))
    }
}

impl Place {
    /// Resolves when the hub goes down.
    pub fn over(&self) -> WaitForCancellationFutureOwned {
        // Each poll locks the token, and a stream polls it twice for each event. With one token, all watchers would contend for that lock.
        self.shutdown.child_token().cancelled_owned()
    }
}

/// Through which record the browser says it has been told everything: what it sends by itself when it comes back.
pub fn through(headers: &HeaderMap) -> Option<u64> {
    std::str::from_utf8(headers.get("last-event-id")?.as_bytes()).ok()?.parse().ok()
}

/// Any status but 200 ends an `EventSource` for good. So "not now" is told to one as a stream that says when to come back, and ends.
pub fn outlasting(parts: &Parts, refusal: Answer) -> Answer {
    let is_event_source = || {
        parts.method == Method::GET
            && parts.headers.get(ACCEPT).is_some_and(|accepted| accepted == "text/event-stream")
            && matches!(parts.uri.path().rsplit('/').next(), Some("events" | "watch"))
    };
    if !matches!(refusal.status().as_u16(), 429 | 503 | 504) || !is_event_source() {
        return refusal;
    }
    let seconds = refusal.headers().get(RETRY_AFTER).and_then(|seconds| seconds.to_str().ok()?.parse().ok());
    let pause_ms = seconds.map_or(BACK_AFTER_MS, |seconds: u64| seconds.saturating_mul(1000));
    let text = format!(": {}\nretry: {pause_ms}\n\n", refusal.status());
    let mut answer = answer::event_stream(stream::iter([text.into()]).boxed());
    answer::show_to_all_sites(answer.headers_mut());
    answer
}

/// The changes as a browser reads them, until they end or the hub does.
pub fn events(changes: BoxStream<'static, Change>, place: Place) -> BoxStream<'static, Bytes> {
    let beginning = stream::iter([beginning(place.number)]);
    let over = place.over();
    let following = stream::unfold((changes, place), |(mut changes, place)| async move {
        let bytes = match timeout(BEAT_EVERY, changes.next()).await {
            Ok(change) => event(&change?),
            Err(_) => Bytes::from_static(BEAT),
        };
        Some((bytes, (changes, place)))
    });
    beginning.chain(following.take_until(over)).boxed()
}

/// The same for typed events. Those that wait go out in one write. After an error the client comes back, and is told the reason then.
pub fn typed_events(events: Events, place: Place) -> BoxStream<'static, Bytes> {
    let (beginning, over) = (stream::iter([beginning(place.number)]), place.over());
    let following = events.filter_map(move |batch| {
        let _held = &place;
        std::future::ready(batch.ok().map(|batch| joined(&batch)))
    });
    beginning.chain(following.take_until(over)).boxed()
}

fn joined(batch: &[Arc<SharedEvent>]) -> Bytes {
    match batch {
        [only] => only.encoded(typed_event).clone(),
        all => all.iter().map(|one| &one.encoded(typed_event)[..]).collect::<Vec<_>>().concat().into(),
    }
}

fn typed_event(event: &v1::ForumEvent) -> Bytes {
    let id = event.cursor.as_ref().map(|cursor| format!("id: {cursor}\n")).unwrap_or_default();
    let json = serde_json::to_string(event).expect("it has only plain values");
    format!("{id}data: {json}\n\n").into()
}

/// The first thing a browser is sent: how many milliseconds it waits before it comes back.
fn beginning(number: u64) -> Bytes {
    let more = number.wrapping_mul(BACK_STEP_MS) % BACK_WITHIN_MS;
    format!("retry: {}\n\n", BACK_AFTER_MS + more).into()
}

fn event(change: &Change) -> Bytes {
    let (through, json) = match change {
        Change::List { through, json } => (through, json),
        Change::Company(browsers) => return format!("event: company\ndata: {browsers}\n\n").into(),
    };
    let id = through.to_string();
    let mut bytes = Vec::with_capacity(json.len() + id.len() + 16);
    for part in [b"id: ", id.as_bytes(), b"\ndata: ", json, b"\n\n"] {
        bytes.extend_from_slice(part);
    }
    bytes.into()
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use futures::FutureExt;

    use super::*;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn change(through: u64) -> Change {
        Change::List { through, json: Bytes::from_static(b"{}") }
    }

    fn watching(most: usize) -> (Watching, CancellationToken) {
        let shutdown = CancellationToken::new();
        (Watching::new(most, RefusalCounter::default(), shutdown.clone()), shutdown)
    }

    #[tokio::test(start_paused = true)]
    async fn changes_are_events_with_their_number_and_silence_is_broken_by_comments() {
        let (watching, _shutdown) = watching(1);
        let changes = stream::iter([change(7), Change::Company(2)]).chain(stream::pending()).boxed();
        let mut events = events(changes, watching.enter(HERE).unwrap());
        assert_eq!(events.next().await.unwrap(), "retry: 1000\n\n");
        assert_eq!(events.next().await.unwrap(), "id: 7\ndata: {}\n\n");
        assert_eq!(events.next().await.unwrap(), "event: company\ndata: 2\n\n");
        assert!(events.next().now_or_never().is_none());
        assert_eq!(events.next().await.unwrap(), ":\n\n");
    }

    #[tokio::test]
    async fn there_are_so_many_places_and_the_end_of_the_hub_or_of_what_it_knows_is_the_end() {
        let (watching, shutdown) = watching(1);
        let mut ended = events(stream::empty().boxed(), watching.enter(HERE).unwrap());
        assert!(watching.enter(HERE).is_none());
        assert!(ended.next().await.is_some() && ended.next().await.is_none());
        drop(ended);
        let mut stopped = events(stream::pending().boxed(), watching.enter(HERE).unwrap());
        assert!(stopped.next().await.is_some());
        shutdown.cancel();
        assert!(stopped.next().await.is_none());
    }

    #[test]
    fn nobody_alone_takes_all_places_and_a_proxy_on_this_machine_speaks_for_many() {
        let (watching, _shutdown) = watching(8);
        let [eve, ann] = [1, 2].map(|last| IpAddr::from([192, 0, 2, last]));
        let (watches, socket) = (watching.enter(eve), watching.enter_for_good(eve));
        assert!(watches.is_some() && socket.is_some());
        assert!(watching.enter(eve).is_none() && watching.enter_for_good(eve).is_none());
        assert!(watching.enter(ann).is_some());
        drop(socket);
        assert!(watching.enter(eve).is_some());
        let others: Vec<Place> = (0..8).map_while(|_| watching.enter(HERE)).collect();
        assert_eq!(others.len(), 7);
    }

    #[test]
    fn browsers_of_a_hub_that_is_started_again_do_not_come_back_at_the_same_moment() {
        let mut pauses: Vec<u64> = (0..BACK_WITHIN_MS)
            .map(|number| {
                let text = String::from_utf8(beginning(number).to_vec()).unwrap();
                text.trim_end().strip_prefix("retry: ").unwrap().parse().unwrap()
            })
            .collect();
        pauses.sort_unstable();
        assert_eq!(pauses, (1000..3000).collect::<Vec<_>>());
    }

    #[test]
    fn a_browser_that_comes_back_says_where_it_was() {
        let said = |value: &'static str| {
            through(&HeaderMap::from_iter([("last-event-id".parse().unwrap(), value.parse().unwrap())]))
        };
        assert_eq!(
            (said("7"), said("x"), said("-1"), through(&HeaderMap::new())),
            (Some(7), None, None, None)
        );
    }
}
