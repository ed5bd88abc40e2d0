//! Keeps the tables to what this hub has applied, for as long as it runs: connects, makes them anew from the state, follows,
//! and begins again when something goes wrong.
//!
//! Nothing of the hub ever waits for it.

use std::{sync::Arc, time::Duration};

use loop_proto::backoff::Backoff;
use loop_raft_store::{adapter::StateReader, machine::HubState};
use metrics::counter;
use tokio::{
    sync::{mpsc, oneshot},
    task::spawn_blocking,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::sync::CancellationToken;

use super::{
    database::{Database, Found, Mark},
    expected::Expected,
    extent::Extent,
    inbox::{Inbox, Missed},
    live::Live,
    portion::Portion,
    rows::TABLES,
    status::{Phase, Status},
    trouble::Trouble,
    verify::{self, Verified},
    window::{Net, Window},
};
use crate::config::ProjectionConfig;

/// Rows of one batch, before the step of the log that reaches it.
const BATCH_ROWS: usize = 8192;
/// How long something waits for more to come before a batch is written. A batch has its price, however small it is; and a task that was
/// answered meanwhile is one row, written once.
const GATHER: Duration = Duration::from_millis(40);
/// How often a writer says that it is alive, and looks whether the tables are, and how much they hold.
const BEAT: Duration = Duration::from_secs(5);
/// Pauses between attempts.
const PAUSE: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(15));
/// How often a comparison begins again because the tables were made anew meanwhile.
const VERIFY_TRIES: usize = 3;
/// Between two looks at whether the last step of the log has come.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// What operators ask the writer for.
pub enum Order {
    /// Make the tables anew.
    Rebuild(oneshot::Sender<Result<Mark, Trouble>>),
    /// Compare them with the state.
    Verify(oneshot::Sender<Result<Verified, Trouble>>),
}

/// The one that writes.
pub struct Writer {
    /// Where.
    pub config: ProjectionConfig,
    /// This hub's number.
    pub hub: u64,
    /// A name that no other process has.
    pub name: [u8; 16],
    /// What was applied.
    pub inbox: Arc<Inbox>,
    /// The state, to begin with.
    pub state: StateReader,
    /// Where it tells how far it is.
    pub status: Arc<Status>,
    /// Where it tells which records the tables name.
    pub extent: Arc<Extent>,
    /// What this hub is asked to show.
    pub live: Arc<Live>,
    /// What it is asked.
    pub orders: mpsc::Receiver<Order>,
    /// Ends it.
    pub shutdown: CancellationToken,
    /// What the tables are, as long as they can be gone on with.
    pub following: Option<Following>,
    /// How long it waits before it makes tables anew that could not follow; rises until they can.
    pub patience: Duration,
}

/// Tables that are of some moment, and what is to be written next.
pub struct Following {
    window: Window,
    /// The tables are of this moment, for certain.
    written: Mark,
    /// What leads from there to `next`; empty: nothing.
    net: Net,
    next: Mark,
}

impl Writer {
    /// Runs until shutdown.
    pub async fn run(mut self) {
        let mut pause = PAUSE.first;
        // Whoever asked for tables made anew while there was no database.
        let mut asked = None;
        loop {
            let tried = self.session(&mut asked, &mut pause).await;
            let Err(trouble) = tried else { return };
            if self.status.enter(Phase::Down(trouble.to_string())) {
                tracing::warn!(place = %self.config.place, %trouble, "the projection is down");
            }
            if let Some(asked) = asked.take() {
                // Whoever asked may have gone.
                let _ = asked.send(Err(trouble.clone()));
            }
            tokio::select! {
                biased;
                () = self.shutdown.cancelled() => return,
                order = self.orders.recv() => match order {
                    Some(Order::Rebuild(answer)) => asked = Some(answer),
                    Some(Order::Verify(answer)) => drop(answer.send(Err(trouble))),
                    None => return,
                },
                () = sleep(pause) => pause = PAUSE.next(pause),
            }
        }
    }

    /// From one connection to its end; ends well with the hub only.
    async fn session(&mut self, asked: &mut Option<Sender>, pause: &mut Duration) -> Result<(), Trouble> {
        let (mut database, found) = tokio::select! {
            biased;
            () = self.shutdown.cancelled() => return Ok(()),
            opened = Database::open(&self.config, self.hub, self.name) => opened?,
        };
        self.status.set_fills_binary_log(database.fills_binary_log);
        let goes_on =
            asked.is_none() && self.following.as_ref().is_some_and(|following| following.goes_on(found));
        if goes_on {
            if let Err(trouble) = self.flush(&mut database).await {
                // What is refused again is not tried for ever: a full table takes up a larger limit only when it is made anew.
                self.following = None;
                return Err(trouble);
            }
            database.remove_live().await?;
            self.live.forget_written();
        } else {
            self.rebuild(&mut database).await?;
        }
        if let Some(asked) = asked.take() {
            let _ = asked.send(Ok(self.written()));
        }
        *pause = PAUSE.first;
        self.status.enter(Phase::Following);
        let Mark { applied, newest, .. } = self.written();
        tracing::info!(place = %self.config.place, applied, newest, "the projection is written");
        self.follow(database).await
    }

    async fn follow(&mut self, mut database: Database) -> Result<(), Trouble> {
        // What came while the tables were made.
        self.write_what_came(&mut database, u64::MAX).await?;
        // Rows of reads come and go without a word on the mark, so its beat must not wait for a silence.
        let mut beats_at = Instant::now() + BEAT;
        loop {
            tokio::select! {
                biased;
                () = self.shutdown.cancelled() => {
                    database.close().await;
                    return Ok(());
                }
                order = self.orders.recv() => match order {
                    Some(order) => self.obey(order, &mut database).await?,
                    None => return Ok(()),
                },
                () = sleep_until(beats_at) => {
                    database.beat().await?;
                    self.status.measured(database.size().await?);
                    beats_at = Instant::now() + BEAT;
                }
                () = self.live.due() => self.write_live(&mut database).await?,
                () = self.inbox.due(GATHER) => self.write_what_came(&mut database, u64::MAX).await?,
            }
        }
    }

    async fn write_live(&self, database: &mut Database) -> Result<(), Trouble> {
        let net = self.state.read(|state| self.live.changes(|key| state.forum_by_key(key)));
        database.write_live(&net).await
    }

    /// An order that fails is answered with why, and ends the connection.
    async fn obey(&mut self, order: Order, database: &mut Database) -> Result<(), Trouble> {
        match order {
            Order::Rebuild(answer) => {
                let made = self.rebuild(database).await.map(|()| self.written());
                let _ = answer.send(made.clone());
                made?;
            }
            Order::Verify(answer) => {
                let verified = self.verify(database).await;
                let failed = verified.as_ref().err().cloned();
                let _ = answer.send(verified);
                failed.map_or(Ok(()), Err)?;
            }
        }
        Ok(())
    }

    fn written(&self) -> Mark {
        self.following.as_ref().map_or_else(Mark::default, |following| following.written)
    }

    /// All rows of the state of this moment. What is applied meanwhile waits in the inbox.
    async fn rebuild(&mut self, database: &mut Database) -> Result<(), Trouble> {
        self.status.enter(Phase::Rebuilding);
        self.extent.forget();
        self.following = None;
        self.inbox.open();
        let (state, applied) = self.state.copy();
        database.clear().await?;
        self.live.forget_written();
        let newest = state.newest();
        let (expected, window) = self.expected(state).await?;
        let mut rows = 0;
        for table in TABLES {
            rows += database.fill(table, expected.rows(table)).await?;
        }
        let mark = Mark { applied, newest, after: window.after() };
        database.set_mark(mark).await?;
        self.extent.made(self.name, mark, window.tails().clone());
        self.following = Some(Following { window, written: mark, net: Net::default(), next: mark });
        self.status.rebuilt(mark, rows);
        self.status.enter(Phase::Following);
        counter!("loop_projection_rebuilds_total").increment(1);
        counter!("loop_projection_rows_total").increment(rows as u64);
        self.status.measured(database.size().await?);
        Ok(())
    }

    /// What the tables are to be of this state: worked out where nothing else of the hub waits for a processor.
    async fn expected(&self, state: HubState) -> Result<(Expected, Window), Trouble> {
        let records = self.config.records;
        let made = spawn_blocking(move || Expected::of(state, records)).await;
        made.map_err(|_| Trouble("this hub stops".to_owned()))
    }

    /// Writes what has come, up to entry `through` of Raft's log. Where something was let go, all is made anew. What comes meanwhile is the
    /// next batch's, unless it is much already.
    async fn write_what_came(&mut self, database: &mut Database, through: u64) -> Result<(), Trouble> {
        loop {
            let portions = match self.inbox.take(through, BATCH_ROWS) {
                Ok(portions) => portions,
                Err(Missed) => {
                    self.begin_again(database).await?;
                    continue;
                }
            };
            let is_all = portions.iter().map(Portion::len).sum::<usize>() < BATCH_ROWS;
            if let Some(following) = &mut self.following {
                portions.into_iter().for_each(|portion| following.take(portion));
            }
            self.flush(database).await?;
            self.inbox.wrote();
            if is_all {
                self.patience = Duration::ZERO;
                return Ok(());
            }
        }
    }

    /// Something was let go. A database that never keeps up is given ever more time between two attempts.
    async fn begin_again(&mut self, database: &mut Database) -> Result<(), Trouble> {
        tracing::warn!(place = %self.config.place, "rows came faster than the database takes them: they are made anew");
        tokio::select! {
            biased;
            () = self.shutdown.cancelled() => return Err(Trouble("this hub stops".to_owned())),
            () = sleep(self.patience) => {}
        }
        self.patience = PAUSE.next(self.patience);
        self.rebuild(database).await
    }

    async fn flush(&mut self, database: &mut Database) -> Result<(), Trouble> {
        let Some(following) = self.following.as_mut().filter(|following| following.next != following.written)
        else {
            return Ok(());
        };
        self.extent.leaving(following.next.after);
        database.write(&following.net, following.next).await?;
        let net = std::mem::take(&mut following.net);
        let rows = net.len();
        following.written = following.next;
        self.extent.wrote(following.written, following.window.changed_tails(&net));
        self.status.wrote(following.written, rows);
        counter!("loop_projection_batches_total").increment(1);
        counter!("loop_projection_rows_total").increment(rows as u64);
        Ok(())
    }

    /// Brings the tables to the state of this moment exactly, and compares them with it.
    async fn verify(&mut self, database: &mut Database) -> Result<Verified, Trouble> {
        for _ in 0..VERIFY_TRIES {
            let (state, applied) = self.state.copy();
            while self.written().applied < applied {
                self.write_what_came(database, applied).await?;
                // The step is in the state and on its way to the inbox.
                sleep(POLL_INTERVAL).await;
            }
            if self.written().applied == applied {
                let (expected, _) = self.expected(state).await?;
                let verified = verify::compare(database, &expected, self.written()).await?;
                if verified.differing > 0 {
                    self.extent.forget();
                    self.status.wrong(format!("{} rows differ from what was applied", verified.differing));
                }
                return Ok(verified);
            }
        }
        Err(Trouble("the tables were made anew while they were compared: ask again".to_owned()))
    }
}

/// Answers whoever asked for tables made anew.
type Sender = oneshot::Sender<Result<Mark, Trouble>>;

impl Following {
    /// Whether tables that were found are these. The last batch may have been written whole, and nobody was told.
    fn goes_on(&self, found: Found) -> bool {
        matches!(found, Found::Own(at) if at == self.written.applied || at == self.next.applied)
    }

    fn take(&mut self, portion: Portion) {
        if portion.applied <= self.next.applied {
            // The tables were made of a state that had it.
            return;
        }
        for step in portion.steps {
            self.window.take(step, &mut self.net);
        }
        for row in portion.rows {
            self.net.put(row);
        }
        self.window.slide(portion.newest, portion.trimmed_through, &mut self.net);
        self.next = Mark { applied: portion.applied, newest: portion.newest, after: self.window.after() };
    }
}
