//! The visitors, who make the requests of the chat page (`hub/web/chat/state/`), and what they measure in a step.
//!
//! Writers keep to a schedule, and each message names the moment when it was due. So a hub that stalls cannot slow its own load down, and
//! the wait behind an earlier message counts as delay.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    rc::Rc,
    time::Duration,
};

use futures::{StreamExt, future::join_all, stream};
use hdrhistogram::Histogram;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use rustix::time::{ClockId, clock_gettime};
use serde_json::json;
use tokio::{
    task::spawn_local,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use super::{
    browser::{Browser, Target},
    judgement::{Step, Trouble},
    options::Options,
    site::Site,
};
use crate::{machine, progress::Progress};

/// Few enough for the connections that a hub keeps free of streams.
const ARRIVE_AT_ONCE: usize = 16;
/// Both ends of a connection with TLS, with room to spare: the storm must not make the kernel kill the hub.
const BYTES_PER_CONNECTION: u64 = 128 << 10;

/// How long before its message a typing notice is sent.
const TYPING: Duration = Duration::from_secs(1);
/// While so many others type, the page sends no notice.
const TYPING_MAX: u32 = 4;
/// A delivery is lost if it has not come this long after the step's last message and the limit of delay.
const GRACE: Duration = Duration::from_secs(5);
/// How often the generator checks that it is on time.
const TICK: Duration = Duration::from_millis(20);

/// Begins each measured message. The microsecond at which it was due follows.
const MARK: &str = "Storm ";

/// What the visitors note during a step.
struct Tally {
    /// Messages count their time from here.
    epoch: Instant,
    /// Messages that were due earlier belong to an earlier step.
    since: Duration,
    delays_us: Histogram<u64>,
    trouble: Option<Trouble>,
}

impl Tally {
    fn note(&mut self, trouble: Trouble) {
        self.trouble = self.trouble.take().max(Some(trouble));
    }

    fn deliver(&mut self, due: Duration) {
        if due >= self.since {
            self.delays_us.saturating_record(self.epoch.elapsed().saturating_sub(due).as_micros() as u64);
        }
    }
}

struct Writer {
    browser: Browser,
    forum: String,
}

impl Writer {
    async fn post(&mut self, text: &str, key: u128, typing_id: u64) -> Result<(), Trouble> {
        let body = json!({"text": text, "idempotency_key": key.to_string(), "typing_id": typing_id});
        self.browser.call(&format!("messages?forum={}", self.forum), Some(body)).await.map(drop)
    }

    async fn announce(&mut self) -> Result<u64, Trouble> {
        let answer = self.browser.call(&format!("typing?forum={}", self.forum), Some(json!({}))).await?;
        Ok(answer["typing_id"].as_u64().unwrap_or(0))
    }
}

/// All visitors so far, by their numbers. They leave when it is dropped.
pub(super) struct Crowd<'a> {
    options: &'a Options,
    target: Rc<Target>,
    site: Site,
    stop: CancellationToken,
    writers: BTreeMap<u32, Writer>,
    watchers: BTreeMap<u32, AbortOnDropHandle<()>>,
    tally: Rc<RefCell<Tally>>,
}

impl<'a> Crowd<'a> {
    pub fn new(options: &'a Options, target: Rc<Target>, site: Site, stop: CancellationToken) -> Self {
        let day_us = 86_400_000_000;
        let delays_us = Histogram::new_with_max(day_us, 3).expect("these bounds are valid");
        let tally = Tally { epoch: Instant::now(), since: Duration::ZERO, delays_us, trouble: None };
        let (writers, watchers) = (BTreeMap::new(), BTreeMap::new());
        Self { options, target, site, stop, writers, watchers, tally: Rc::new(RefCell::new(tally)) }
    }

    /// How many messages a step with so many visitors writes at most. Each new writer says hello.
    pub fn messages_for(&self, visitors: u32) -> u64 {
        let writers = self.options.writers(visitors).count() as u64;
        writers * u64::from(self.options.rounds() + 1) - self.writers.len() as u64
    }

    /// Lets more visitors in, and measures. After `stop` it only waits for the requests that are on their way.
    pub async fn step(&mut self, visitors: u32) -> Step {
        self.watchers.retain(|_, watcher| !watcher.is_finished());
        self.tally.borrow_mut().trouble = self.lack_of_room(visitors).map(Trouble::Generator);
        self.admit(visitors).await;

        let mut step = Step { visitors, arrived: self.watchers.len() as u32, ..Step::default() };
        if step.arrived == visitors {
            self.measure(&mut step).await;
        }
        Step { trouble: self.tally.borrow_mut().trouble.take(), ..step }
    }

    fn lack_of_room(&self, visitors: u32) -> Option<String> {
        let (needed, allowed) =
            (visitors as usize + self.options.writers(visitors).count(), machine::connections_max());
        if needed > allowed {
            return Some(format!(
                "it may open {allowed} connections, and needs {needed}; raise `ulimit -Hn`"
            ));
        }
        let bytes = (needed - self.watchers.len() - self.writers.len()) as u64 * BYTES_PER_CONNECTION;
        let free = machine::free_memory().ok().filter(|free| *free < bytes)?;
        Some(format!("its machine has only {} MiB of free memory; run it on another one", free >> 20))
    }

    /// Writers come first, because their first messages open the forums.
    async fn admit(&mut self, visitors: u32) {
        let new = self.options.writers(visitors).filter(|number| !self.writers.contains_key(number));
        let writers = self.arrive("writers", new.collect(), |number| self.writer(number)).await;
        self.writers.extend(writers);
        let new = (0..visitors).filter(|number| !self.watchers.contains_key(number));
        let watchers = self.arrive("watchers", new.collect(), |number| self.watcher(number)).await;
        self.watchers.extend(watchers);
    }

    /// Nobody sets out after the first failure.
    async fn arrive<T, F: Future<Output = Result<T, Trouble>>>(
        &self,
        who: &str,
        numbers: Vec<u32>,
        one: impl Fn(u32) -> F,
    ) -> Vec<(u32, T)> {
        let (mut progress, all) = (Progress::new(&format!("{who} arrive")), numbers.len() as u64);
        let goes_on = |_: &u32| !self.stop.is_cancelled() && self.tally.borrow().trouble.is_none();
        let one = &one;
        let arrivals =
            numbers.into_iter().take_while(goes_on).map(|number| async move { (number, one(number).await) });
        let (mut arrivals, mut arrived) =
            (stream::iter(arrivals).buffer_unordered(ARRIVE_AT_ONCE), Vec::new());
        while let Some((number, result)) = arrivals.next().await {
            match result {
                Ok(visitor) => arrived.push((number, visitor)),
                Err(trouble) => self.tally.borrow_mut().note(trouble),
            }
            progress.set(arrived.len() as u64, all);
        }
        arrived
    }

    fn forum(&self, number: u32) -> String {
        format!("{}/chat-{}", self.site.id, number / self.options.chat_size)
    }

    async fn writer(&self, number: u32) -> Result<Writer, Trouble> {
        let (mut browser, forum) = (Browser::new(&self.target, number, &self.site.id), self.forum(number));
        let sign_in =
            json!({"action": {"sign_in": {"token": self.site.token(&format!("Visitor {number}"))}}});
        browser.call(&format!("site?forum={forum}"), Some(sign_in)).await?;
        let mut writer = Writer { browser, forum };
        writer.post("Hello", 0, 0).await?;
        Ok(writer)
    }

    async fn watcher(&self, number: u32) -> Result<AbortOnDropHandle<()>, Trouble> {
        let (mut browser, forum) = (Browser::new(&self.target, number, &self.site.id), self.forum(number));
        browser.call(&format!("site?forum={forum}"), Some(json!({"action": {"status": {}}}))).await?;
        let list = browser.call(&format!("messages?forum={forum}&limit=26"), None).await?;
        let cursor = list["cursor"].as_str().unwrap_or_default();
        let events =
            browser.open(&format!("events?forum={forum}&cursor={cursor}&seat={}", number + 1)).await?;
        let tally = self.tally.clone();
        Ok(AbortOnDropHandle::new(spawn_local(async move {
            watch(events, &tally).await;
            tally.borrow_mut().note(Trouble::Unserved("a stream has ended".to_owned()));
            drop(browser);
        })))
    }

    async fn measure(&mut self, step: &mut Step) {
        let (options, tally, stop) = (self.options, &*self.tally, &self.stop);
        let (rounds, pause) = (options.rounds(), options.pause());
        let audiences = self.writers.keys().map(|number| u64::from(options.audience(*number, step.visitors)));
        step.expected = audiences.sum::<u64>() * u64::from(rounds);
        step.messages = self.writers.len() as u64 * u64::from(rounds);

        let (began, used_before, epoch) = (Instant::now(), processor_time(), tally.borrow().epoch);
        let length = TYPING + pause * rounds;
        let end = began + length + Duration::from_millis(options.delay_ms.into()) + GRACE;
        tally.borrow_mut().since = began - epoch;
        tally.borrow_mut().delays_us.reset();

        let typists = vec![Cell::new(0); step.visitors.div_ceil(options.chat_size) as usize];
        let writing = self.writers.iter_mut().map(|(number, writer)| {
            let offset =
                Duration::from_micros(self.target.io.random_below(pause.as_micros() as usize) as u64);
            let schedule = (0..rounds).map(move |round| began + TYPING + offset + pause * round);
            let schedule = schedule.take_while(move |_| Instant::now() < end);
            write(writer, schedule, &typists[(number / options.chat_size) as usize], tally, stop)
        });
        let waiting = async {
            let mut progress = Progress::new(&format!("{} visitors, deliveries", step.visitors));
            let delivered = || tally.borrow().delays_us.len();
            while delivered() < step.expected && Instant::now() < end && !stop.is_cancelled() {
                let asleep = Instant::now();
                sleep(TICK).await;
                step.lag_ms = step.lag_ms.max(asleep.elapsed().saturating_sub(TICK).as_secs_f64() * 1000.0);
                progress.set(delivered(), step.expected);
            }
            // The idle wait for lost deliveries must not hide that the generator was busy.
            step.busy = (processor_time() - used_before).div_duration_f64(began.elapsed().min(length));
            let delays_us = &tally.borrow().delays_us;
            step.delivered = delays_us.len();
            [step.median_ms, step.p99_ms] =
                [0.5, 0.99].map(|at| delays_us.value_at_quantile(at) as f64 / 1000.0);
        };
        tokio::join!(join_all(writing), waiting);
    }
}

/// A message that is refused is not sent again, so it counts as lost.
async fn write(
    writer: &mut Writer,
    schedule: impl Iterator<Item = Instant>,
    typists: &Cell<u32>,
    tally: &RefCell<Tally>,
    stop: &CancellationToken,
) {
    let note = |trouble| tally.borrow_mut().note(trouble);
    for due in schedule {
        if stop.run_until_cancelled(sleep_until(due - TYPING)).await.is_none() {
            return;
        }
        let is_shown = typists.replace(typists.get() + 1) < TYPING_MAX;
        let typing_id = if is_shown { writer.announce().await.map_err(note).unwrap_or(0) } else { 0 };
        sleep_until(due).await;

        let due_us = (due - tally.borrow().epoch).as_micros();
        let text = format!("{MARK}{due_us} is a message of a load test, about as long as people write.");
        writer.post(&text, due_us, typing_id).await.unwrap_or_else(note);
        typists.set(typists.get() - 1);
    }
}

/// Reads events until they end. They are not parsed, which would cost the generator as much as they cost the hub.
async fn watch(mut events: Incoming, tally: &RefCell<Tally>) {
    let mut rest = Vec::new();
    while let Some(Ok(frame)) = events.frame().await {
        rest.extend_from_slice(&frame.into_data().unwrap_or_default());
        let whole = rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        for due in String::from_utf8_lossy(&rest[..whole]).lines().filter_map(due_of) {
            tally.borrow_mut().deliver(due);
        }
        rest.drain(..whole);
    }
}

/// When the message was due that this line of a stream adds.
fn due_of(line: &str) -> Option<Duration> {
    let (_, text) = line.strip_prefix(r#"data: {"type":"added""#)?.split_once(MARK)?;
    Some(Duration::from_micros(text.split(' ').next()?.parse().ok()?))
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default()
}
