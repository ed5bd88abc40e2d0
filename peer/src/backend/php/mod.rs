//! The backend for volunteers who run AtomJump's own PHP: it executes writes, in addition to the peer's own
//! code.
//!
//! The replicated rows are in the SQLite of the embedded backend, which does everything except for these
//! executions. AtomJump's tables could not hold them: these have no emoji, store local times that occur twice
//! each autumn, and contain what the PHP has written before the hubs have agreed. They follow the log
//! (`follower.rs`), and the PHP works on them.
//!
//! `atomjump::execute` prepares the answer to a task, because hubs accept no other text and markup. If
//! something changes, the PHP is asked to do the same (`order.rs`), with the task's ids and time
//! (`setup.rs`), and runs its plugins, notifications and mails. If a plugin hides the message, the answer
//! says so. If plugins change its text (`texts.rs`), the answer has that text beside the message. Does not know hubs or epochs.

mod answered;
mod check;
mod configure;
mod database;
mod desk;
mod fastcgi;
mod filled;
mod follower;
mod order;
mod plugins;
mod request;
mod rows;
mod setup;
mod tables;
mod task;
mod texts;

use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

use bytes::Bytes;
use loop_atomjump::find::Sought;
use loop_proto::{
    ids::{ForumId, TaskId},
    v1::{self, MessageStatus, fact::Kind},
};
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use super::{
    AppliedRecord, Backend, BackendError, Digest, Executed, ForumPage, InstallError, Joining, Names,
    Progress, Scope, Work, embedded::EmbeddedBackend,
};
use crate::php_place::{DatabaseUrl, PhpPlace};
use answered::Answered;
pub use check::check;
pub use configure::{configure, outdated};
pub use database::{Database, Trouble};
use desk::Desk;
pub use desk::PATIENCE;
pub use filled::note_whether_filled;
pub(crate) use filled::{is_of_other_tables, note_filled};
use follower::{Follower, Step};
use order::Order;
use plugins::Plugins;
pub use setup::{install, uninstall};
use tables::Tables;
use task::Outcome;

/// Said to whoever asks meanwhile.
const AT_IT: BackendError = BackendError::Unavailable("the PHP is at it");

/// AtomJump's PHP over MySQL or MariaDB, with the embedded backend's rows.
pub struct PhpBackend {
    store: Arc<EmbeddedBackend>,
    desk: Desk,
    /// `None`: nobody but this peer asks the PHP for anything.
    plugins: Option<Plugins>,
    follower: Follower,
    /// The changed text of each forum's latest task waits here until its answer is made.
    texts: Mutex<BTreeMap<ForumId, String>>,
}

impl PhpBackend {
    /// Within a runtime; `dir` is the peer's folder. Refuses a database that was not set up; one that cannot be reached is waited for. For
    /// the PHP each task waits with so much `patience`. `serves_plugins`: browsers may ask scripts of its plugins.
    pub async fn start(
        dir: &Path,
        store: Arc<EmbeddedBackend>,
        php: &PhpPlace,
        database: &DatabaseUrl,
        patience: Duration,
        serves_plugins: bool,
    ) -> Result<Arc<Self>, Trouble> {
        let database = Arc::new(Database::new(database.clone()));
        match is_installed(&database).await {
            Ok(true) => {}
            Ok(false) => {
                return Err(Trouble(format!(
                    "{} is not set up for this peer: run `loop-peer php install` once",
                    database.url.place
                )));
            }
            Err(trouble) => tracing::warn!(%trouble, "beginning without the PHP"),
        }
        let follower = Follower::start(Answered::within(dir), Arc::clone(&store), Arc::clone(&database));
        let plugins = serves_plugins.then(|| Plugins::new(php.clone(), Arc::clone(&database)));
        let desk = Desk::new(php.clone(), database, patience);
        Ok(Arc::new(Self { store, desk, plugins, follower, texts: Mutex::default() }))
    }

    /// After the end, lets what was applied get into AtomJump's tables.
    pub async fn finish(&self) {
        self.follower.finish().await;
    }
}

async fn is_installed(database: &Database) -> Result<bool, Trouble> {
    let mut conn = database.take().await?;
    let is_installed = Tables::look(&mut conn).await?.is_installed;
    database.give_back(conn);
    Ok(is_installed)
}

/// Where the PHP, or a plugin of it, has taken out of sight what its author had begun to type, the answer says so, as of a message that
/// repeats another one. Of a new message the hubs take no such word, nor of a peer that their operator has not named, unless it is alone.
fn with_outcome(mut executed: Executed, work: &Work, outcome: &Outcome) -> Executed {
    let hidden = match (outcome, executed.facts.first().and_then(|fact| fact.kind.as_ref())) {
        (Outcome::Hidden, Some(Kind::MessageStored(row)))
            if row.status() == MessageStatus::Final
                && work.given.open_message.is_some_and(|open| open.get() == row.id) =>
        {
            v1::MessageHidden { id: row.id, forum_id: row.forum_id, finished: true }
        }
        _ => return executed,
    };
    executed.facts = vec![v1::Fact { kind: Some(Kind::MessageHidden(hidden)) }];
    executed.receipt.sid_json = Some("false".to_owned());
    executed
}

impl Backend for PhpBackend {
    fn durable_cursor(&self) -> u64 {
        self.store.durable_cursor()
    }

    fn durable_changed(&self) -> watch::Receiver<u64> {
        self.store.durable_changed()
    }

    fn apply(&self, records: Vec<AppliedRecord>, through: u64) -> Result<(), BackendError> {
        // First: what the peer's own rows have does not come again.
        self.follower.note(&records);
        self.store.apply(records.clone(), through)?;
        self.follower.tell(Step::Facts(records, through));
        Ok(())
    }

    fn is_saturated(&self) -> bool {
        self.store.is_saturated()
    }

    /// `Unavailable` while the PHP is at it: whoever asks comes again soon.
    fn execute(&self, task: TaskId, work: &Work) -> Result<Executed, BackendError> {
        if self.is_executing(work.forum, task) {
            return Err(AT_IT);
        }
        let draft = self.store.draft(task, work)?;
        let outcome = match Order::of(task, work, &draft) {
            Some(order) => self.desk.outcome(order).ok_or(AT_IT)?,
            None => Outcome::Nothing,
        };
        let executed = with_outcome(draft.executed, work, &outcome);
        self.store.hold(work.forum, task, &executed.facts)?;
        if let Outcome::Changed(text) = outcome {
            self.texts.lock().insert(work.forum, text);
        }
        Ok(executed)
    }

    fn is_at_hand(&self, forum: ForumId) -> bool {
        self.store.is_at_hand(forum)
    }

    fn is_executing(&self, forum: ForumId, task: TaskId) -> bool {
        self.desk.is_at(forum, task)
    }

    fn forget_pending(&self, forum: ForumId) {
        self.desk.forget(forum);
        self.store.forget_pending(forum);
    }

    fn forum_rows(
        &self,
        forum: ForumId,
        before: Option<(u64, u32)>,
        limit: usize,
    ) -> Result<ForumPage, BackendError> {
        self.store.forum_rows(forum, before, limit)
    }

    fn search_candidates(
        &self,
        forum: ForumId,
        sought: &Sought,
        before: Option<(u64, u32)>,
        limit: usize,
    ) -> Result<ForumPage, BackendError> {
        self.store.search_candidates(forum, sought, before, limit)
    }

    fn forum_rows_by_id(&self, forum: ForumId, after: u32, limit: usize) -> Result<ForumPage, BackendError> {
        self.store.forum_rows_by_id(forum, after, limit)
    }

    fn older_names(
        &self,
        forum: ForumId,
        before: (u64, u32),
        which: &Names,
    ) -> Result<Option<Vec<v1::NameHolder>>, BackendError> {
        self.store.older_names(forum, before, which)
    }

    fn user(&self, id: u32) -> Result<Option<v1::UserStored>, BackendError> {
        self.store.user(id)
    }

    fn repair_index(&self, forum: ForumId) -> Result<bool, BackendError> {
        self.store.repair_index(forum)
    }

    fn scrub(&self, through: u64) -> Result<(), BackendError> {
        self.store.scrub(through)?;
        self.follower.scrub()
    }

    fn forum_bytes(&self, forum: ForumId) -> Result<u64, BackendError> {
        self.store.forum_bytes(forum)
    }

    fn set_recovery(&self, recovery: Option<v1::Recovery>) {
        self.store.set_recovery(recovery);
    }

    fn check_disk(&self) -> Result<(), BackendError> {
        self.store.check_disk()
    }

    fn verify(&self, within: std::time::Duration) -> Result<bool, BackendError> {
        self.store.verify(within)
    }

    fn limit_slack(&self, bytes: u64) {
        self.store.limit_slack(bytes);
    }

    fn disk_bytes(&self) -> u64 {
        self.store.disk_bytes()
    }

    fn joining(&self) -> Result<Vec<Joining>, BackendError> {
        self.store.joining()
    }

    fn begin_joining(&self, forum: ForumId, invitation: TaskId) -> Result<(), BackendError> {
        self.store.begin_joining(forum, invitation)
    }

    fn end_joining(&self, forum: ForumId) -> Result<(), BackendError> {
        let was_staging = self.store.is_staging(forum);
        self.store.end_joining(forum)?;
        if was_staging {
            self.follower.tell(Step::Copy(forum));
        }
        Ok(())
    }

    fn drop_forum(&self, forum: ForumId) -> Result<(), BackendError> {
        self.desk.forget(forum);
        self.store.drop_forum(forum)?;
        self.follower.tell(Step::Remove(forum));
        Ok(())
    }

    fn drop_empty_forum(&self, forum: ForumId) -> Result<(), BackendError> {
        self.desk.forget(forum);
        self.store.drop_empty_forum(forum)?;
        self.follower.tell(Step::Remove(forum));
        Ok(())
    }

    fn keep_forum(&self, forum: ForumId) -> Result<(), BackendError> {
        self.desk.forget(forum);
        self.store.keep_forum(forum)
    }

    fn forums_kept(&self) -> Result<Vec<ForumId>, BackendError> {
        self.store.forums_kept()
    }

    fn export(
        &self,
        scope: Scope,
        at_least: u64,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
    ) -> Result<v1::CheckpointHeader, BackendError> {
        self.store.export(scope, at_least, file, progress)
    }

    fn install(
        &self,
        header: &v1::CheckpointHeader,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
        is_cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), InstallError> {
        self.store.install(header, file, progress, is_cancelled)?;
        match ForumId::new(header.forum_id) {
            Some(forum) => self.follower.tell(Step::Copy(forum)),
            None => self.follower.tell_all(),
        }
        Ok(())
    }

    fn warm_up(&self, forum: ForumId) -> Result<(), BackendError> {
        self.store.warm_up(forum)
    }

    fn audit(&self, forum: ForumId) -> Result<oneshot::Receiver<Digest>, BackendError> {
        self.store.audit(forum)
    }

    fn forums_on_disk(&self) -> Result<Vec<ForumId>, BackendError> {
        self.store.forums_on_disk()
    }

    fn may_hide(&self) -> bool {
        true
    }

    fn take_plugin_text(&self, forum: ForumId) -> Option<String> {
        self.texts.lock().remove(&forum)
    }

    fn has_plugins(&self) -> bool {
        self.plugins.is_some()
    }

    fn ask_plugin(&self, call: v1::PluginCall) -> oneshot::Receiver<Option<Bytes>> {
        match &self.plugins {
            Some(plugins) => plugins.ask(call),
            None => oneshot::channel().1,
        }
    }

    fn close(&self) {
        self.desk.close();
        self.follower.close();
        self.store.close();
    }
}

#[cfg(test)]
mod tests;
