//! The leader's duty that puts notices into the outbox. A *notice* tells one person of one message, outside a site's digests.
//!
//! It takes two steps, because the recipients are in the forum's rows, whose peers may be asleep. First, a message gets one notice
//! without a recipient, which needs no peer. Then that notice is replaced by one for each recipient.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use futures::future::{BoxFuture, join_all};
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::{PROPOSE_WITHIN, ProposeError},
    raft::HubRaftNode,
};
use loop_net::io::Io;
use loop_proto::{
    problems::Action,
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    command::SITE_BATCH_MAX,
    mail::Told,
    sites::{Destination, Entry, Queue, Value},
};
use tokio::time::Instant;

use super::{
    news::{News, Said},
    readers::{Readers, may_tell_anybody},
    retries::{FOR_FORUM, Retries},
    waiting::{MESSAGE, PACE, UNADDRESSED, note},
};
use crate::outbox;

/// So many forums are asked for their subscribers at once.
const ASKED_AT_ONCE: usize = 32;

pub(super) const NOTICES: Duty = Duty {
    name: "notices",
    about: "finds out who is mailed about a message",
    runs_on: RunsOn::Leader,
    every: Duration::from_secs(1),
    patience: Duration::from_secs(600),
    remedy: Action::CheckDuties,
};

/// Runs the duty until the future is dropped.
pub(super) async fn run(readers: &Readers, raft: &HubRaftNode, io: &Io) {
    let new_term = || {
        let silent_forums = Retries::new(FOR_FORUM);
        Box::new(Term { readers, io, news: None, unstored: VecDeque::new(), silent_forums }) as Box<dyn Work>
    };
    duties::run(&NOTICES, &readers.log, raft, &new_term).await;
}

/// The work of one leader. Another leader finds the same messages in the log.
struct Term<'a> {
    readers: &'a Readers,
    io: &'a Io,
    news: Option<News>,
    /// These have been read from the log, and are not in the outbox yet.
    unstored: VecDeque<Said>,
    silent_forums: Retries<Scope>,
}

impl Work for Term<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            if self.readers.log.read(|state| state.sites().backups().is_drill) {
                return Ok(());
            }
            let stored = self.store_news().await;
            let addressed = self.address_notices().await;
            stored.and(addressed).map_err(|error| {
                Failure::retry(format!("mail to subscribers cannot enter the outbox: {error}"))
            })
        })
    }
}

impl Term<'_> {
    /// Gives each new message a notice without a recipient, and then notes in the log how far that is done.
    async fn store_news(&mut self) -> Result<(), ProposeError> {
        let log = &self.readers.log;
        let told = log.read(|state| state.mail().told());
        let news = self.news.get_or_insert_with(|| log.read(News::new));
        let began = Instant::now();
        let mut through = told;
        while began.elapsed() < NOTICES.every {
            if self.unstored.is_empty() {
                self.unstored = news.hear(log).await.into();
            }
            let Some(said) = self.unstored.front() else { break };
            let done = Told { record: said.record, user: u32::MAX };
            if done > told {
                // A leader up to release 0.4.0 may have stopped in the middle of this message's recipients.
                let after_user = if said.record == told.record { told.user } else { 0 };
                if let Some(notice) = log.read(|state| unaddressed(state, said, after_user)) {
                    outbox::remove(log, notice.key.scope, &[], vec![notice]).await?;
                }
                through = done;
            }
            self.unstored.pop_front();
        }

        if through == told {
            return Ok(());
        }
        let claim = v1::ClaimMail { asked: 0, record_id: through.record, user_id: through.user };
        log.propose(Body::ClaimMail(claim), PROPOSE_WITHIN).await
    }

    /// Looks up the recipients of the notices that have none.
    async fn address_notices(&mut self) -> Result<(), ProposeError> {
        let began = Instant::now();
        while began.elapsed() < NOTICES.every {
            let due = self.due_notices();
            if due.is_empty() {
                break;
            }
            let found = join_all(due.iter().map(|notice| self.readers.of(notice))).await;
            for (notice, users) in due.into_iter().zip(found) {
                let forum = notice.key.scope;
                match users {
                    Ok(users) => self.replace(notice, users).await?,
                    Err(_) if self.silent_forums.is_due(&forum, Instant::now()) => {
                        if !self.silent_forums.was_tried(&forum) {
                            tracing::info!("mails to subscribers wait for their forum's peers");
                        }
                        self.silent_forums.pause(forum, Instant::now(), self.io.random_id()[0]);
                    }
                    Err(_) => {}
                }
            }
        }
        Ok(())
    }

    /// Returns notices without a recipient whose forums may be asked now.
    fn due_notices(&mut self) -> Vec<Arc<Entry>> {
        let now = Instant::now();
        self.readers.log.read(|state| {
            let queue = |forum: &Scope| Queue { site: *forum, to: Destination::Subscriber(UNADDRESSED) };
            self.silent_forums.retain(|forum| state.sites().queue_length(queue(forum)) > 0);
            let queues = state.sites().queues().map(|(queue, _)| queue);
            let due =
                queues.filter(|one| *one == queue(&one.site) && self.silent_forums.is_due(&one.site, now));
            due.flat_map(|queue| state.sites().queued(queue).cloned()).take(ASKED_AT_ONCE).collect()
        })
    }

    /// Replaces a notice by one for each of these users, who are in ascending order.
    ///
    /// That may take several commands. Each notes the last user in the `count` of the notice, so that nobody gets it twice.
    async fn replace(&self, notice: Arc<Entry>, mut users: Vec<u32>) -> Result<(), ProposeError> {
        let Value::Notification(about) = &notice.value else { return Ok(()) };
        let log = &self.readers.log;
        let copy_for = |user, count| {
            let about = v1::Notification { count, ..(**about).clone() };
            log.read(|state| state.moved_to(Destination::Subscriber(user), notice.key, about))
        };
        users.retain(|user| *user > about.count);
        // The rate limit would drop further mails anyway. So the outbox stays small while the mail server is away.
        users.retain(|user| {
            let queue = Queue { site: notice.key.scope, to: Destination::Subscriber(*user) };
            let has_room = log.read(|state| state.sites().queue_length(queue)) < PACE.burst;
            if !has_room {
                note(MESSAGE, "too_many", "");
            }
            has_room
        });

        let mut batches = users.chunks(SITE_BATCH_MAX - 1).peekable();
        loop {
            let batch = batches.next().unwrap_or_default();
            let mut store: Vec<_> = batch.iter().map(|user| copy_for(*user, 0)).collect();
            let Some(last_user) = batch.last().filter(|_| batches.peek().is_some()) else {
                return outbox::remove(log, notice.key.scope, std::slice::from_ref(&notice), store).await;
            };
            store.push(copy_for(UNADDRESSED, *last_user));
            outbox::remove(log, notice.key.scope, &[], store).await?;
        }
    }
}

/// Makes the first notice of a message, unless the hubs know by themselves that nobody is told of it.
fn unaddressed(state: &HubState, said: &Said, after_user: u32) -> Option<Entry> {
    let forum = state.forum(said.forum).filter(|forum| may_tell_anybody(state, forum, said.to))?;
    let about = v1::Notification {
        forum_key: forum.key.0.to_vec().into(),
        message_id: said.message_id,
        author: said.author,
        at_s: said.at.seconds(),
        count: after_user,
        ..Default::default()
    };
    let queue = Queue { site: Scope::of_forum(forum.key), to: Destination::Subscriber(UNADDRESSED) };
    Some(state.queued_at(queue, said.task.get(), about))
}
