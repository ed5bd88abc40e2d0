//! Keeps AtomJump's tables as the hubs have agreed, so that the PHP finds the forums as they are.
//!
//! What is applied is written there a little later, with the position in the log in the same transaction. Where something is missing,
//! after a crash or because the database was away for long, all forums are copied anew from the peer's own rows. So nothing that
//! matters is only there. Never knows the PHP.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use loop_proto::{
    ids::{ForumId, TaskId},
    v1::{self, fact::Kind},
};
use mysql_async::{Conn, prelude::Queryable};
use parking_lot::Mutex;
use tokio::{
    sync::mpsc,
    task::{JoinHandle, spawn_blocking},
    time::{sleep, timeout},
};

use super::{
    super::{
        AppliedRecord, Backend, BackendError,
        embedded::{Decoded, EmbeddedBackend},
    },
    answered::Answered,
    database::{Database, Statement, Trouble, write},
    rows, setup,
};

/// Steps that wait for the database at most. If there are more, all forums are copied anew.
const STEPS_MAX: usize = 256;
/// From one transaction to the next: nobody waits for it, and what comes meanwhile is written together.
const COMMIT_INTERVAL: Duration = Duration::from_millis(20);
/// Between two attempts to reach the database.
const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// How long the end waits for what is still to be written.
const END_WITHIN: Duration = Duration::from_secs(1);
/// How long the rebuilding of the tables is waited for.
const SCRUB_WITHIN: Duration = Duration::from_secs(3600);
/// Messages copied at once.
const MESSAGES: usize = 500;
/// Sessions of tasks that nobody has ended. PHP's own have no such sign in their ids.
const GIVEN_UP: &str =
    "DELETE FROM php_session WHERE session_id LIKE '%-%' AND last_updated < NOW() - INTERVAL 1 HOUR";

/// What has changed in the peer's own rows.
pub enum Step {
    /// Nothing: it is looked whether the tables are those of the hubs.
    Begin,
    /// Facts were applied, and the log through this record with them.
    Facts(Vec<AppliedRecord>, u64),
    /// The forum's rows are others, once what is queued for the disk is there.
    Copy(ForumId),
    /// The forum is gone.
    Remove(ForumId),
    /// The tables are to be rebuilt, which frees their files of deleted rows. The sender is told when they are.
    Scrub(std::sync::mpsc::Sender<()>),
}

/// Tells what has changed; never waits.
pub struct Follower {
    answered: Answered,
    steps: Mutex<Option<mpsc::Sender<Step>>>,
    lacks_some: Arc<AtomicBool>,
    work: Mutex<Option<JoinHandle<()>>>,
}

impl Follower {
    /// Begins to follow. Within a runtime.
    pub fn start(answered: Answered, store: Arc<EmbeddedBackend>, database: Arc<Database>) -> Self {
        let (sender, steps) = mpsc::channel(STEPS_MAX);
        let lacks_some = Arc::<AtomicBool>::default();
        let (known, lacks) = (answered.clone(), Arc::clone(&lacks_some));
        let following = Following { answered: known, store, database, steps, lacks_some: lacks };
        let work = tokio::spawn(following.run());
        let (steps, work) = (Mutex::new(Some(sender)), Mutex::new(Some(work)));
        let follower = Self { answered, steps, lacks_some, work };
        follower.tell(Step::Begin);
        follower
    }

    /// Keeps which mails may go, in case this process is killed before [`Self::tell`] has come to anything.
    pub fn note(&self, records: &[AppliedRecord]) {
        for task in own(records) {
            if let Err(error) = self.answered.note(task) {
                tracing::debug!(%error, "a mail of the PHP is lost if this peer is killed now");
            }
        }
    }

    /// Passes a step on.
    pub fn tell(&self, step: Step) {
        let steps = self.steps.lock();
        if let Some(steps) = &*steps
            && steps.try_send(step).is_err()
        {
            self.lacks_some.store(true, Ordering::Relaxed);
        }
    }

    /// Has the tables rebuilt after all that was told, and blocks until then.
    pub fn scrub(&self) -> Result<(), BackendError> {
        let (done, rebuilt) = std::sync::mpsc::channel();
        if let Some(steps) = &*self.steps.lock() {
            // A full queue drops the sender, which ends the wait.
            let _ = steps.try_send(Step::Scrub(done));
        }
        rebuilt
            .recv_timeout(SCRUB_WITHIN)
            .map_err(|_| BackendError::Unavailable("AtomJump's tables were not rebuilt"))
    }

    /// Everything may have changed.
    pub fn tell_all(&self) {
        self.lacks_some.store(true, Ordering::Relaxed);
        self.tell(Step::Begin);
    }

    /// There are no further steps.
    pub fn close(&self) {
        self.steps.lock().take();
    }

    /// After [`Self::close`], lets what was told come to its end.
    pub async fn finish(&self) {
        let work = self.work.lock().take();
        if let Some(mut work) = work
            && timeout(END_WITHIN, &mut work).await.is_err()
        {
            // What is not written by then is copied at the next start, which may be in this very process.
            work.abort();
        }
    }
}

struct Following {
    answered: Answered,
    store: Arc<EmbeddedBackend>,
    database: Arc<Database>,
    steps: mpsc::Receiver<Step>,
    /// The tables lack something that no step brings.
    lacks_some: Arc<AtomicBool>,
}

impl Following {
    async fn run(mut self) {
        let mut due = Vec::new();
        while self.steps.recv_many(&mut due, STEPS_MAX).await > 0 {
            let mut is_told = false;
            // Writing a step once more is as good.
            while let Err(trouble) = self.take(&due).await {
                if !std::mem::replace(&mut is_told, true) {
                    tracing::warn!(%trouble, "AtomJump's tables are not kept up with the hubs for now");
                }
                sleep(AGAIN_AFTER).await;
            }
            if is_told {
                tracing::info!("AtomJump's tables are kept up with the hubs again");
            }
            due.clear();
            sleep(COMMIT_INTERVAL).await;
        }
    }

    async fn take(&mut self, steps: &[Step]) -> Result<(), Trouble> {
        let mut conn = self.database.take().await?;
        let begins = steps.iter().any(|step| matches!(step, Step::Begin));
        if begins {
            setup::complete(&mut conn).await?;
            conn.query_drop(GIVEN_UP).await?;
            if !self.is_current(&mut conn).await? {
                self.lacks_some.store(true, Ordering::Relaxed);
            }
        }
        let mut mails: Vec<Statement> = steps.iter().flat_map(agreed).collect();
        if !mails.is_empty() {
            mails.push(rows::forget_agreed());
        }
        if self.lacks_some.swap(false, Ordering::Relaxed) {
            // What was told so far is in the rows that are copied; it must not go on top of them. Which mails may go is in no row.
            while let Ok(step) = self.steps.try_recv() {
                mails.extend(agreed(&step));
            }
            let copied = self.copy_all(&mut conn, mails).await;
            self.lacks_some.fetch_or(copied.is_err(), Ordering::Relaxed);
            copied?;
        } else {
            self.write(&mut conn, mails, steps).await?;
        }
        for step in steps {
            if let Step::Scrub(done) = step {
                rebuild(&mut conn, done).await?;
            }
        }
        self.database.give_back(conn);
        Ok(())
    }

    /// Whether the tables have all that the peer's own rows have. They may have more: the hubs send it again. What they have beside a
    /// new folder is another peer's.
    async fn is_current(&self, conn: &mut Conn) -> Result<bool, Trouble> {
        let there: Option<u64> = conn.query_first("SELECT int_cursor FROM loop_peer").await?;
        let here = self.store.durable_cursor();
        Ok(here > 0 && there >= Some(here))
    }

    /// Does the steps, after these statements.
    async fn write(
        &self,
        conn: &mut Conn,
        mut statements: Vec<Statement>,
        steps: &[Step],
    ) -> Result<(), Trouble> {
        let awaited = self.awaited(steps)?;
        for step in steps {
            match step {
                Step::Begin | Step::Scrub(_) => {}
                Step::Facts(records, through) => {
                    let comes_with_copy = |record: &AppliedRecord| {
                        record.staged && record.forum.is_some_and(|forum| awaited.contains(&forum))
                    };
                    for record in records.iter().filter(|record| !comes_with_copy(record)) {
                        let facts = Decoded::of(record.clone())?.facts;
                        statements
                            .extend(facts.iter().filter_map(|fact| fact.kind.as_ref()).flat_map(rows::of));
                    }
                    statements.push(rows::cursor(*through));
                }
                Step::Copy(forum) => {
                    write(conn, std::mem::take(&mut statements)).await?;
                    self.flush().await?;
                    self.copy(conn, *forum).await?;
                }
                Step::Remove(forum) => {
                    statements.push(rows::remove_task(forum.get()));
                    statements.extend(rows::remove_forum(forum.get()));
                }
            }
        }
        write(conn, statements).await
    }

    /// Forums whose copies are still on their way, if records of such are among the steps. A record does not say so: a copy is here a
    /// little before whoever reads the log hears of it.
    fn awaited(&self, steps: &[Step]) -> Result<BTreeSet<ForumId>, Trouble> {
        let has_staged = |step: &Step| match step {
            Step::Facts(records, _) => records.iter().any(|record| record.staged),
            Step::Begin | Step::Copy(_) | Step::Remove(_) | Step::Scrub(_) => false,
        };
        if !steps.iter().any(has_staged) {
            return Ok(BTreeSet::new());
        }
        Ok(self.store.unfinished_forums()?)
    }

    /// Waits for the peer's own disk, which may be full for long.
    async fn flush(&self) -> Result<(), Trouble> {
        let store = Arc::clone(&self.store);
        let flushed = spawn_blocking(move || store.flush()).await;
        flushed.map_err(|_| Trouble("the peer is ending".to_owned()))??;
        Ok(())
    }

    /// Makes all forums what they are in the peer's own rows, after these statements.
    async fn copy_all(&self, conn: &mut Conn, mut first: Vec<Statement>) -> Result<(), Trouble> {
        // Which forums there are is read from the disk.
        self.flush().await?;
        let through = self.store.durable_cursor();
        let forums = self.store.forums_on_disk()?;
        tracing::info!(forums = forums.len(), "writing the forums of this peer into AtomJump's tables");
        // Of some no step tells: there were too many, or a process before this one was killed.
        first.extend(self.answered.through(through).into_iter().map(rows::agreed));
        // If it breaks off, it begins anew.
        first.push(rows::cursor(0));
        write(conn, first).await?;
        let there: Vec<u32> = conn.query("SELECT int_layer_id FROM tbl_layer").await?;
        let here: BTreeSet<u32> = forums.iter().map(|forum| forum.get()).collect();
        let is_gone = |id: &u32| !here.contains(id);
        let gone = there.into_iter().filter(is_gone).flat_map(rows::remove_forum).collect();
        write(conn, gone).await?;
        self.renew_users(conn).await?;
        for forum in forums {
            self.copy(conn, forum).await?;
        }
        write(conn, vec![rows::cursor(through)]).await
    }

    /// Replaces every user that came from the hubs. One who was erased meanwhile is in no forum, so no forum's copy would.
    async fn renew_users(&self, conn: &mut Conn) -> Result<(), Trouble> {
        let there: Vec<u32> = conn.query("SELECT int_user_id FROM tbl_user WHERE int_user_id >= 414").await?;
        for ids in there.chunks(MESSAGES) {
            let removed = ids
                .iter()
                .map(|id| rows::statement("DELETE FROM tbl_user WHERE int_user_id = ?", vec![id.into()]));
            let statements = removed.chain(self.users(ids.iter().copied())?).collect();
            write(conn, statements).await?;
        }
        Ok(())
    }

    /// Makes the forum what is to be seen of it in the peer's own rows, with the users it concerns.
    async fn copy(&self, conn: &mut Conn, forum: ForumId) -> Result<(), Trouble> {
        write(conn, rows::remove_forum(forum.get())).await?;
        let head = self.store.forum_rows(forum, None, 1)?;
        let subscribers = head.subscriptions.iter().map(|subscription| subscription.user_id);
        let group = head.forum.as_ref().and_then(|forum| forum.group_user_id);
        let mut statements = self.users(subscribers.chain(group))?;
        statements.extend(head.forum.into_iter().map(Kind::ForumStored).flat_map(|kind| rows::of(&kind)));
        let subscriptions = head.subscriptions.into_iter().map(Kind::SubscriptionStored);
        statements.extend(subscriptions.flat_map(|kind| rows::of(&kind)));
        let mut after = 0;
        loop {
            let page = self.store.forum_rows_by_id(forum, after, MESSAGES)?;
            let people = |message: &v1::MessageStored| [message.author_id, message.whisper_to_id];
            statements.extend(self.users(page.messages.iter().flat_map(people).flatten())?);
            let last = page.messages.last().map(|message| message.id);
            let messages = page.messages.into_iter().map(Kind::MessageStored);
            statements.extend(messages.flat_map(|kind| rows::of(&kind)));
            write(conn, std::mem::take(&mut statements)).await?;
            match last {
                Some(last) if !page.complete => after = last,
                _ => return Ok(()),
            }
        }
    }

    fn users(&self, ids: impl Iterator<Item = u32>) -> Result<Vec<Statement>, Trouble> {
        let mut statements = Vec::new();
        for id in ids.collect::<BTreeSet<_>>() {
            let user = self.store.user(id)?;
            statements.extend(user.into_iter().map(Kind::UserStored).flat_map(|kind| rows::of(&kind)));
        }
        Ok(statements)
    }
}

/// A table that cannot be rebuilt must not keep the tables from following the log, so only `done` goes without its answer.
async fn rebuild(conn: &mut Conn, done: &std::sync::mpsc::Sender<()>) -> Result<(), Trouble> {
    conn.query_drop(GIVEN_UP).await?;
    let reports: Vec<(String, String, String, String)> = conn.query(setup::REBUILD).await?;
    match reports.iter().find(|(_, _, kind, _)| kind.eq_ignore_ascii_case("error")) {
        Some((table, _, _, error)) => {
            tracing::warn!(table, error, "a table of AtomJump keeps the bytes of deleted rows")
        }
        None => drop(done.send(())),
    }
    Ok(())
}

/// Lets the PHP's mails go about what the hubs have taken of this peer's answers.
fn agreed(step: &Step) -> Vec<Statement> {
    let Step::Facts(records, _) = step else { return Vec::new() };
    own(records).map(rows::agreed).collect()
}

/// The tasks of which the hubs have taken this peer's answers.
fn own(records: &[AppliedRecord]) -> impl Iterator<Item = TaskId> {
    records.iter().filter(|record| record.is_own).filter_map(|record| record.closes)
}
