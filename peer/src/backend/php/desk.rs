//! Which tasks the PHP is at, one of each forum at most. Owns how long it is waited for, and that nobody waits while it is away.
//!
//! Never blocks: whoever asks for an outcome comes again, as a peer does for a task it cannot execute yet.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use loop_proto::ids::{ForumId, TaskId};
use parking_lot::Mutex;
use tokio::{
    runtime::Handle,
    sync::{Semaphore, oneshot},
    time::{Instant, sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    database::{self, Database, Trouble},
    order::Order,
    request::{self, Question},
    task::{self, Outcome},
    texts,
};
use crate::php_place::PhpPlace;

/// Requests the PHP is sent at once.
const AT_ONCE: usize = 8;
/// How long a task waits for the PHP. After a second the hubs give the forum to another peer, and the plugins here see no more of it.
pub const PATIENCE: Duration = Duration::from_millis(800);
/// How long the PHP may take to end what it is at, whoever waits for it. It usually has the same limit itself.
const ENDS_WITHIN: Duration = Duration::from_secs(30);
/// One that cannot be asked is asked nothing for so long: people who write must not each wait for it.
const AWAY: Duration = Duration::from_secs(10);
/// Between two attempts.
const AGAIN_AFTER: Duration = Duration::from_millis(100);

/// Where tasks are handed to the PHP.
pub struct Desk {
    server: Arc<Server>,
    runtime: Handle,
    turns: Arc<Semaphore>,
    patience: Duration,
    asked: Mutex<Asked>,
}

#[derive(Default)]
struct Asked {
    /// By forum.
    orders: BTreeMap<u32, Running>,
    /// Forums in which the PHP is still at a message that nobody waits for any more. No more than it is asked at once.
    late: Vec<(u32, AbortOnDropHandle<()>)>,
    /// The PHP could not be asked in time.
    away_until: Option<Instant>,
}

impl Asked {
    /// It is asked nothing for now.
    fn is_away(&self, now: Instant) -> bool {
        self.away_until.is_some_and(|until| now < until)
    }

    /// The forum's order counts no more. Whether the PHP is at it: it ends that, and until then is asked nothing else there. Else it could
    /// give one message the number of another, and would do the same twice.
    fn let_go(&mut self, forum: u32) -> bool {
        let running = self.orders.remove(&forum).filter(|running| running.is_at_it.load(Ordering::Relaxed));
        let is_at_it = running.is_some();
        self.late.extend(running.map(|running| (forum, running.job)));
        is_at_it
    }
}

struct Running {
    task: u64,
    since: Instant,
    outcome: oneshot::Receiver<Outcome>,
    /// The PHP was asked, and has not failed.
    is_at_it: Arc<AtomicBool>,
    /// Ends with this.
    job: AbortOnDropHandle<()>,
}

impl Desk {
    /// Nothing is asked yet. Within a runtime, whose threads do the asking.
    pub fn new(php: PhpPlace, database: Arc<Database>, patience: Duration) -> Self {
        let server =
            Server { php, database, has_trouble: AtomicBool::default(), is_slow: AtomicBool::default() };
        let turns = Arc::new(Semaphore::new(AT_ONCE));
        Self {
            server: Arc::new(server),
            runtime: Handle::current(),
            turns,
            patience,
            asked: Mutex::default(),
        }
    }

    /// Whether the PHP is at the task, and is waited for: until that is over, nobody has to work out an order for [`Self::outcome`].
    pub fn is_at(&self, forum: ForumId, task: TaskId) -> bool {
        let (now, asked) = (Instant::now(), self.asked.lock());
        let running = asked.orders.get(&forum.get()).filter(|running| running.task == task.get());
        let is_waited_for =
            |running: &Running| !running.job.is_finished() && now < running.since + self.patience;
        !asked.is_away(now) && running.is_some_and(is_waited_for)
    }

    /// What came of the order, which is begun if it is new. `None`: nothing yet.
    pub fn outcome(&self, order: Order) -> Option<Outcome> {
        let (now, forum) = (Instant::now(), order.forum.id);
        let mut asked = self.asked.lock();
        let asked = &mut *asked;
        let is_away = asked.is_away(now);
        let running = asked.orders.get_mut(&forum).filter(|running| running.task == order.task);
        let Some(running) = running else {
            asked.let_go(forum);
            asked.late.retain(|(_, job)| !job.is_finished());
            if is_away || asked.late.iter().any(|(late, _)| *late == forum) {
                return Some(Outcome::Nothing);
            }
            asked.orders.insert(forum, self.begin(order, now));
            return None;
        };
        let outcome = running.outcome.try_recv().ok();
        if outcome.is_none() && !is_away && now < running.since + self.patience {
            return None;
        }
        if outcome.is_some() {
            asked.orders.remove(&forum);
        } else if asked.let_go(forum) {
            // People need not wait, and its plugins see the message all the same.
            self.server.note_slowness(self.patience);
        } else if !is_away {
            asked.away_until = Some(now + AWAY);
            self.server.note(Some("it could not be asked in time"));
        }
        Some(outcome.unwrap_or(Outcome::Nothing))
    }

    /// What the PHP is at for the forum counts no more.
    pub fn forget(&self, forum: ForumId) {
        self.asked.lock().let_go(forum.get());
    }

    /// Nothing counts any more.
    pub fn close(&self) {
        *self.asked.lock() = Asked::default();
    }

    fn begin(&self, order: Order, since: Instant) -> Running {
        let (told, outcome) = oneshot::channel();
        let (server, turns, task) = (Arc::clone(&self.server), Arc::clone(&self.turns), order.task);
        let (is_at_it, until) = (Arc::<AtomicBool>::default(), since + self.patience);
        let at_it = Arc::clone(&is_at_it);
        let job = self.runtime.spawn(async move {
            let work = async {
                let _turn = turns.acquire().await.ok()?;
                server.carry_out(&order, &at_it, until).await
            };
            // The database may stand still as well.
            if let Ok(Some(outcome)) = timeout(ENDS_WITHIN * 2, work).await {
                // Whoever asked may have gone before.
                let _ = told.send(outcome);
            }
        });
        Running { task, since, outcome, is_at_it, job: AbortOnDropHandle::new(job) }
    }
}

/// The volunteer's own AtomJump server.
struct Server {
    php: PhpPlace,
    database: Arc<Database>,
    /// As the volunteer was told last.
    has_trouble: AtomicBool,
    /// The volunteer was told.
    is_slow: AtomicBool,
}

impl Server {
    /// A volunteer hears of it when it begins and when it is over, not with each message.
    fn note(&self, trouble: Option<&str>) {
        let had_trouble = self.has_trouble.swap(trouble.is_some(), Ordering::Relaxed);
        match trouble {
            Some(trouble) if !had_trouble => tracing::warn!(
                trouble,
                "the PHP does not do its part: this peer goes on without it, and asks it again later; `loop-peer php check` says \
                 what is wrong"
            ),
            None if had_trouble => tracing::info!("the PHP does its part again"),
            _ => {}
        }
    }

    /// A volunteer hears of it once: it is no trouble, and may come and go with each message.
    fn note_slowness(&self, patience: Duration) {
        if !self.has_trouble.load(Ordering::Relaxed) && !self.is_slow.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                "the PHP takes longer than {} ms for a message, so people are shown it before: what a plugin would hide is seen",
                patience.as_millis()
            );
        }
    }

    /// Tries until it has an outcome, or nobody waits for it any more.
    async fn carry_out(&self, order: &Order, is_at_it: &AtomicBool, until: Instant) -> Option<Outcome> {
        let mut may_ask = true;
        loop {
            match self.attempt(order, &mut may_ask, is_at_it).await {
                Ok(Some(outcome)) => return Some(outcome),
                Ok(None) => {}
                Err(trouble) => self.note(Some(&trouble.0)),
            }
            if Instant::now() >= until {
                return None;
            }
            sleep(AGAIN_AFTER).await;
        }
    }

    /// What has come of the order by now. The PHP is asked for it, but not again while it may still be at it: what it does, it does once.
    async fn attempt(
        &self,
        order: &Order,
        may_ask: &mut bool,
        is_at_it: &AtomicBool,
    ) -> Result<Option<Outcome>, Trouble> {
        let mut conn = self.database.take().await?;
        // An earlier attempt may have gone through, and its result was lost on the way.
        let mut outcome = task::outcome(&mut conn, order).await?;
        if outcome.is_none() && *may_ask {
            database::write(&mut conn, task::begin(order)).await?;
            let question = Question { script: order.script, query: "", form: order.form.clone().into() };
            is_at_it.store(true, Ordering::Relaxed);
            let answer = request::ask(&self.php, &question, ENDS_WITHIN).await;
            is_at_it.store(answer.is_ok(), Ordering::Relaxed);
            *may_ask = !answer.as_ref().is_err_and(|unanswered| unanswered.is_asked);
            outcome = task::outcome(&mut conn, order).await?;
            if outcome.is_none() {
                let status = answer?.status;
                self.note(Some(&format!("it has answered with status {status}, and written nothing")));
                outcome = Some(Outcome::Nothing);
            }
        }
        if matches!(outcome, Some(Outcome::Done | Outcome::Hidden)) {
            self.note(None);
        }
        if let (Some(Outcome::Done), Some(typed)) = (&outcome, &order.typed)
            && let Some(text) = texts::changed(&self.php, &order.session, typed).await
        {
            outcome = Some(Outcome::Changed(text));
        }
        // A session that cannot be ended now goes at the next start.
        let ended = vec![task::end_session(&order.session)];
        if outcome.is_none() || database::write(&mut conn, ended).await.is_ok() {
            self.database.give_back(conn);
        }
        Ok(outcome)
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::*;
    use crate::php_place::{DatabaseUrl, PhpUrl};

    fn order(task: u64, forum: u32) -> Order {
        Order {
            task,
            forum: v1::ForumStored { id: forum, ..Default::default() },
            message: 2867,
            before: None,
            author: 414,
            at_s: 0,
            session: String::new(),
            session_data: String::new(),
            script: "index.php",
            form: String::new(),
            typed: None,
        }
    }

    /// Of a PHP and a database that are not there.
    fn desk(patience: Duration) -> Desk {
        let database = DatabaseUrl::parse("mysql://loop:secret@127.0.0.1:1/atomjump").unwrap();
        let php = PhpPlace::Web(PhpUrl::parse("http://127.0.0.1:1").unwrap());
        Desk::new(php, Arc::new(Database::new(database)), patience)
    }

    #[tokio::test]
    async fn a_task_needs_no_other_order_while_the_php_is_at_it() {
        let desk = desk(ENDS_WITHIN);
        let forum = ForumId::new(178).unwrap();
        let is_at = |task| desk.is_at(forum, TaskId::new(task).unwrap());
        assert!(!is_at(7), "nobody has asked it");
        assert_eq!(desk.outcome(order(7, 178)), None);
        assert!(is_at(7) && !is_at(8));
        desk.forget(forum);
        assert!(!is_at(7));
    }

    #[tokio::test]
    async fn only_the_first_message_waits_for_a_php_that_is_away() {
        let desk = desk(Duration::ZERO);
        assert_eq!(desk.outcome(order(7, 178)), None);
        assert_eq!(desk.outcome(order(7, 178)), Some(Outcome::Nothing));
        assert_eq!(desk.outcome(order(8, 178)), Some(Outcome::Nothing));
        assert_eq!(desk.outcome(order(9, 179)), Some(Outcome::Nothing), "in no forum");
    }
}
