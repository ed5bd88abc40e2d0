//! What this hub has applied, as rows in its own MySQL or MariaDB database, for queries in SQL.
//!
//! Disposable: the rows may disappear at any moment, as in MEMORY tables when the database restarts. They say
//! to which entry of Raft's log they belong, and are rebuilt from the state. Nothing is decided from them.
//! The hub itself only looks up what peers have missed that were away for long, and can do that without the
//! database, too (`index.rs`). Each hub is the only one that writes into its database. There is also a sample
//! of the reads and files that this hub is answering (`live.rs`).

mod best_index;
pub mod config;
mod database;
mod expected;
mod extent;
mod inbox;
mod index;
mod live;
mod portion;
mod rows;
mod schema;
mod statements;
mod status;
#[cfg(test)]
mod tests;
mod trouble;
mod verify;
mod window;
mod writer;

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use loop_proto::ids::HubId;
use loop_raft_store::adapter::{ApplySink, StateReader};
use metrics::gauge;
use parking_lot::Mutex;
use tokio::{
    sync::{mpsc, oneshot},
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

pub use self::{
    best_index::BestIndex,
    database::{Mark, try_out},
    index::TableIndex,
    live::{Live, Wants},
    status::{Report, Standing},
    trouble::Trouble,
    verify::{Difference, How, Verified},
};
use self::{
    extent::Extent,
    inbox::{Followed, Inbox},
    status::Status,
    writer::{Order, Writer},
};
use crate::config::ProjectionConfig;

/// Orders that may wait.
const ORDERS_MAX: usize = 4;
/// How often metrics are told.
const TELL_EVERY: Duration = Duration::from_secs(1);

/// One hub's projection.
pub struct Projection {
    config: ProjectionConfig,
    hub: HubId,
    inbox: Arc<Inbox>,
    status: Arc<Status>,
    extent: Arc<Extent>,
    live: Arc<Live>,
    orders: mpsc::Sender<Order>,
    /// Until the writer takes it.
    to_obey: Mutex<Option<mpsc::Receiver<Order>>>,
    ended: CancellationToken,
}

impl Projection {
    /// Nothing is written before [`Self::run`].
    pub fn new(config: ProjectionConfig, hub: HubId) -> Arc<Self> {
        let (orders, to_obey) = mpsc::channel(ORDERS_MAX);
        Arc::new(Self {
            config,
            hub,
            inbox: Arc::default(),
            status: Arc::default(),
            extent: Arc::default(),
            live: Arc::default(),
            orders,
            to_obey: Mutex::new(Some(to_obey)),
            ended: CancellationToken::new(),
        })
    }

    /// A sink that reports to `first`, and then to this projection. `state` belongs to the machine that calls it.
    pub fn sink(&self, first: Arc<dyn ApplySink>, state: StateReader) -> Arc<dyn ApplySink> {
        Arc::new(Followed { first, inbox: self.inbox.clone(), state })
    }

    /// The tables as an index of the log in `state`.
    pub fn index(&self, state: StateReader) -> TableIndex {
        TableIndex::new(self.config.clone(), state, self.extent.clone(), self.status.clone())
    }

    /// Where reads and files are noted that this hub is asked for.
    pub fn live(&self) -> Arc<Live> {
        self.live.clone()
    }

    /// Writes until shutdown; `name` is one that no other process has.
    pub fn run(
        self: Arc<Self>,
        state: StateReader,
        name: [u8; 16],
        shutdown: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        // Boxed, so that the writer is compiled in this crate.
        Box::pin(self.write(state, name, shutdown))
    }

    async fn write(self: Arc<Self>, state: StateReader, name: [u8; 16], shutdown: CancellationToken) {
        let Some(orders) = self.to_obey.lock().take() else { return };
        let writer = Writer {
            config: self.config.clone(),
            hub: self.hub.get(),
            name,
            inbox: self.inbox.clone(),
            state: state.clone(),
            status: self.status.clone(),
            extent: self.extent.clone(),
            live: self.live.clone(),
            orders,
            shutdown: shutdown.clone(),
            following: None,
            patience: Duration::ZERO,
        };
        tokio::select! {
            () = writer.run() => {}
            () = self.tell(&state) => {}
        }
        self.ended.cancel();
    }

    async fn tell(&self, state: &StateReader) {
        loop {
            let report = self.report();
            let newest = state.read(|state| state.newest());
            gauge!("loop_projection_lag_records").set(newest.saturating_sub(report.mark.newest) as f64);
            for (standing, name) in Standing::ALL {
                gauge!("loop_projection_state", "state" => name)
                    .set(f64::from(u8::from(report.standing == standing)));
            }
            sleep(TELL_EVERY).await;
        }
    }

    /// Waits for a moment until the database is given up.
    pub async fn ended(&self, within: Duration) {
        // It is given up with the process.
        let _ = timeout(within, self.ended.cancelled()).await;
    }

    /// Where the rows are, without the password.
    pub fn place(&self) -> &str {
        &self.config.place
    }

    /// What it was started with.
    pub const fn config(&self) -> &ProjectionConfig {
        &self.config
    }

    /// What the tables are kept by, as SQL names it.
    pub const fn engine(&self) -> &'static str {
        schema::engine(self.config.engine)
    }

    /// How far it is.
    pub fn report(&self) -> Report {
        self.status.report(self.inbox.waits_since())
    }

    /// What an operator must be told, if anything.
    pub fn problem(&self) -> Option<String> {
        self.report().problem(self.place())
    }

    /// Returns whether the database also writes the rows to its binary log, because its user may not prevent that.
    pub fn fills_binary_log(&self) -> bool {
        self.status.fills_binary_log()
    }

    /// Rows that wait to be written, and how many may.
    pub fn held(&self) -> (usize, usize) {
        self.inbox.held()
    }

    /// Makes the tables anew. Of which moment they are then.
    pub async fn rebuild(&self) -> Result<Mark, Trouble> {
        self.order(Order::Rebuild).await
    }

    /// Compares the tables with the state.
    pub async fn verify(&self) -> Result<Verified, Trouble> {
        self.order(Order::Verify).await
    }

    async fn order<T>(
        &self,
        order: impl FnOnce(oneshot::Sender<Result<T, Trouble>>) -> Order,
    ) -> Result<T, Trouble> {
        let stops = || Trouble("this hub stops".to_owned());
        let (answer, answered) = oneshot::channel();
        self.orders.try_send(order(answer)).map_err(|refused| match refused {
            mpsc::error::TrySendError::Full(_) => {
                Trouble("the projection is asked for much already: ask again".to_owned())
            }
            mpsc::error::TrySendError::Closed(_) => stops(),
        })?;
        answered.await.map_err(|_| stops())?
    }
}
