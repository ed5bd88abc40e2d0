//! Uses the tables as an index of the log: the records of some streams are one range scan of
//! `tbl_layer_record`, whose key is stream and record. Peers that were away for long wait for the answer. So
//! the time limit is short, and after a failure the database is not asked for a while.
//!
//! The answer is always the same as from reading the log, in the same order, whatever the database returns:
//! - *Nothing is missing.* Each row names the `previous` record on its stream. An answer counts only if its
//!   rows form a chain without gaps on each stream, from the beginning of the question to the newest record
//!   that this process has written into the tables (`extent.rs`).
//! - *Nothing is added.* Each record must be on that stream in the state. The peer is sent the state's
//!   records, never a row.
//! - *Nothing changes meanwhile.* Rows that are not completely written are not requested, and deletions are
//!   announced before. If these cause a gap, or if the tables were rebuilt or have another writer, the answer
//!   is ignored, but the database is not considered faulty.
//!
//! This relies on `previous`, which only this process writes. Somebody with the database's password could
//! forge it, but would then also have the hub's settings.

use std::{sync::Arc, time::Duration};

use loop_hub_consensus::log::{Found, Stretch};
use loop_proto::backoff::Backoff;
use loop_raft_store::adapter::StateReader;
use metrics::counter;
use mysql_async::{Row, from_row_opt, prelude::Queryable};
use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

use super::{
    database::{connect, hex},
    extent::{Extent, Flaw, Link, Named},
    rows::Table,
    schema::MARK,
    status::Status,
    trouble::Trouble,
};
use crate::config::ProjectionConfig;

/// Longest wait for an answer: a peer waits with it.
const QUERY_TIMEOUT: Duration = Duration::from_millis(50);
/// The database is not asked for so long after it has failed.
const REST: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(600));
/// Questions at once; whoever comes then goes through the log.
const AT_ONCE: usize = 4;
/// Most forums of one question.
const FORUMS_MAX: usize = 256;
/// Most records that the tables may have of them. Whoever is sent more does not notice what going through the log costs beside that.
const RECORDS_MAX: u64 = 8 * 1024;
/// Records looked up in one go while the state is locked for reading.
const LOOK_UP_MAX: usize = 1024;

/// Asks the database.
pub struct TableIndex {
    config: ProjectionConfig,
    state: StateReader,
    extent: Arc<Extent>,
    status: Arc<Status>,
    /// Longest wait for an answer.
    pub(super) within: Duration,
    turns: Semaphore,
    habit: Mutex<Habit>,
}

/// Whether the database is asked.
struct Habit {
    rests_until: Option<Instant>,
    next_rest: Duration,
    /// What was told last of it; `None`: nothing yet.
    told: Option<bool>,
}

/// Why it does not answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Declined {
    /// The tables lack the beginning of that stretch, or are not to be relied on.
    NotThere,
    /// It is about so many forums or records that the log is gone through as soon.
    TooMuch,
    /// Others are asking.
    Busy,
    /// It has failed lately.
    Resting,
    /// It has failed now.
    Failed,
    /// The answer was wrong.
    Wrong,
}

/// The result of checking an answer.
enum Answer {
    Whole(Vec<u64>),
    /// What was asked for is not in the tables any more.
    Gone,
    Wrong(Flaw),
}

impl TableIndex {
    /// What a stretch begins with, unless the tables cannot say it now.
    pub async fn next(&self, asked: &Stretch) -> Result<Found, Declined> {
        if self.habit.lock().rests_until.is_some_and(|until| Instant::now() < until) {
            return Err(Declined::Resting);
        }
        if asked.forums.len() > FORUMS_MAX {
            return Err(Declined::TooMuch);
        }
        let named = self.extent.named(asked).ok_or(Declined::NotThere)?;
        if named.tails.iter().map(|(_, tail)| tail.records).sum::<u64>() > RECORDS_MAX {
            return Err(Declined::TooMuch);
        }
        let through = named.newest.min(asked.through);
        if named.tails.is_empty() {
            return Ok(Found { ids: Vec::new(), through });
        }
        let _turn = self.turns.try_acquire().map_err(|_| Declined::Busy)?;
        let answer = timeout(self.within, self.ask(&named)).await.unwrap_or_else(|_| {
            let ms = self.within.as_millis();
            Err(Trouble(format!("the database has not answered within {ms} ms")))
        });
        let mut ids = self.judge(answer)?;
        ids.truncate(ids.partition_point(|id| *id <= through));
        Ok(Found { ids, through })
    }

    /// Asks the database of `config` for what `extent` knows to be there, and holds it against `state`.
    pub fn new(
        config: ProjectionConfig,
        state: StateReader,
        extent: Arc<Extent>,
        status: Arc<Status>,
    ) -> Self {
        let habit = Habit { rests_until: None, next_rest: REST.first, told: None };
        let turns = Semaphore::new(AT_ONCE);
        Self { config, state, extent, status, within: QUERY_TIMEOUT, turns, habit: Mutex::new(habit) }
    }

    async fn ask(&self, named: &Named) -> Result<Answer, Trouble> {
        // Seldom enough for a connection of its own, which ends with the question.
        let mut conn = connect(&self.config).await?;
        let rows: Vec<Row> = conn.query(question(named)).await?;
        let links: Vec<Link> = rows.into_iter().map(link).collect::<Result<_, _>>()?;
        let flaw = match named.whole(&links) {
            Ok(ids) => match self.stranger(&links) {
                Some(link) => Flaw::Stranger(link),
                None => return Ok(Answer::Whole(ids)),
            },
            Err(flaw) => flaw,
        };
        let own = format!("SELECT int_row FROM {MARK} WHERE bin_writer = {}", hex(&named.writer));
        let is_own = !conn.query::<Row, _>(own).await?.is_empty();
        Ok(if is_own && self.extent.refute(named) { Answer::Wrong(flaw) } else { Answer::Gone })
    }

    /// A record that the log does not have where the tables have it.
    fn stranger(&self, links: &[Link]) -> Option<Link> {
        let first = |links: &[Link]| {
            self.state.read(|state| links.iter().find(|link| !link.is_right(state)).copied())
        };
        links.chunks(LOOK_UP_MAX).find_map(first)
    }

    /// Takes what is right, and remembers what is not.
    fn judge(&self, answer: Result<Answer, Trouble>) -> Result<Vec<u64>, Declined> {
        let (outcome, judged) = match answer {
            Ok(Answer::Whole(ids)) => {
                self.habit.lock().next_rest = REST.first;
                self.tell(true, "");
                ("answered", Ok(ids))
            }
            Ok(Answer::Gone) => ("gone", Err(Declined::NotThere)),
            Ok(Answer::Wrong(flaw)) => {
                self.status.wrong(format!("in {}, {flaw}", Table::Record.name()));
                self.tell(false, &flaw.to_string());
                ("wrong", Err(Declined::Wrong))
            }
            Err(trouble) => {
                self.rest();
                self.tell(false, &trouble.to_string());
                ("failed", Err(Declined::Failed))
            }
        };
        counter!("loop_projection_lookups_total", "outcome" => outcome).increment(1);
        judged
    }

    fn rest(&self) {
        let mut habit = self.habit.lock();
        let rest = habit.next_rest;
        habit.rests_until = Some(Instant::now() + rest);
        habit.next_rest = REST.next(rest);
    }

    /// One line whenever it changes.
    fn tell(&self, serves: bool, why: &str) {
        if self.habit.lock().told.replace(serves) == Some(serves) {
            return;
        }
        let place = &self.config.place;
        match serves {
            true => tracing::info!(%place, "what peers have missed is looked up in the projection"),
            false => tracing::warn!(%place, why, "what peers have missed is found without the projection"),
        }
    }
}

/// Everything that the tables have behind the beginning, by stream. Nothing if they are another's by now.
fn question(named: &Named) -> String {
    let streams: Vec<String> = named.tails.iter().map(|(stream, _)| stream.to_string()).collect();
    format!(
        "SELECT int_p2p_layer_id, int_record_id, int_previous_record_id FROM {} WHERE int_p2p_layer_id IN ({}) \
         AND int_record_id > {} AND int_record_id <= {} \
         AND (SELECT bin_writer FROM {MARK} WHERE int_row = 1) = {} \
         ORDER BY int_p2p_layer_id, int_record_id LIMIT {}",
        Table::Record.name(),
        streams.join(", "),
        named.after,
        named.newest,
        hex(&named.writer),
        RECORDS_MAX + 1,
    )
}

fn link(row: Row) -> Result<Link, Trouble> {
    let strange = |_| Trouble(format!("{} has a row that is no numbers", Table::Record.name()));
    let (stream, record, previous) = from_row_opt(row).map_err(strange)?;
    Ok(Link { stream, record, previous })
}
