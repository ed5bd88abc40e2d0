//! The links and notices in the outbox: how they are found, how long they wait, and how they are taken out.

use std::{sync::Arc, time::Duration};

use loop_hub_consensus::log::{AgreedLog, PROPOSE_WITHIN, ProposeError};
use loop_net::buckets::Pace;
use loop_proto::{
    ids::{EmailKey, HubTime},
    sites::Scope,
    v1::{self, MailKind, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    mail::{ASKED_MAX, AskedMail},
    sites::{Destination, Entry, Key, Kind, Value},
};
use metrics::counter;

use crate::outbox;

/// This outlasts a provider's daily quota and a volunteer's night. A link's lifetime begins only when its mail leaves.
pub(super) const USEFUL_FOR_MS: u64 = 25 * 3_600_000;
/// From this length on, links that the mail server keeps refusing make room for new ones.
pub(super) const CROWDED_FROM: usize = ASKED_MAX / 4 * 3;
/// Mails of one kind to one account: never more than ten in an hour, and five where it goes on.
pub(super) const PACE: Pace = Pace { burst: 5, every: Duration::from_secs(720) };
/// A notice for this user stands for all recipients of its message, until the leader has looked them up.
pub(super) const UNADDRESSED: u32 = 0;

/// What the kinds of mail are called in logs and metrics. Digests are not counted here.
pub(super) const KINDS: [&str; 3] = [PASSWORD, ADDRESS, MESSAGE];
const PASSWORD: &str = "password";
const ADDRESS: &str = "address";
pub(super) const MESSAGE: &str = "message";

/// A mail in the outbox.
#[derive(Clone)]
pub(super) enum Waiting {
    /// Somebody has asked for a link. The number is its place in the list of such mails.
    Link(u64, AskedMail),
    /// This user is told of a message.
    Notice(u32, Arc<Entry>),
}

/// The identity of a [`Waiting`] mail.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Ticket {
    Link(u64),
    Notice(Key),
}

/// Returns the links, the oldest first.
pub(super) fn links(state: &HubState) -> impl ExactSizeIterator<Item = Waiting> {
    state.mail().asked().map(|(number, asked)| Waiting::Link(number, asked.clone()))
}

/// Returns the notices, forum by forum.
pub(super) fn notices(state: &HubState) -> impl Iterator<Item = Waiting> {
    let queues = state.sites().queues().filter_map(|(queue, _)| match queue.to {
        Destination::Subscriber(user) => Some((user, queue)),
        _ => None,
    });
    queues.flat_map(|(user, queue)| {
        state.sites().queued(queue).map(move |entry| Waiting::Notice(user, entry.clone()))
    })
}

/// Returns whether anything waits in the outbox of this forum.
pub(super) fn has_notices(state: &HubState, forum: Scope) -> bool {
    state.sites().usage(forum, Kind::Notification).0 > 0
}

impl Ticket {
    pub fn is_in(self, state: &HubState) -> bool {
        match self {
            Self::Link(number) => state.mail().is_waiting(number),
            Self::Notice(key) => state.sites().get(&key).is_some(),
        }
    }
}

impl Waiting {
    pub fn ticket(&self) -> Ticket {
        match self {
            Self::Link(number, _) => Ticket::Link(*number),
            Self::Notice(_, entry) => Ticket::Notice(entry.key),
        }
    }

    /// Returns one of [`KINDS`].
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Link(_, asked) if matches!(asked.mail.kind, MailKind::Address | MailKind::NewAddress) => {
                ADDRESS
            }
            Self::Link(..) => PASSWORD,
            Self::Notice(..) => MESSAGE,
        }
    }

    /// Returns the forum that a notice is about.
    pub fn forum(&self) -> Option<Scope> {
        let Self::Notice(_, entry) = self else { return None };
        Some(entry.key.scope)
    }

    /// Returns the account that gets the mail, if it still exists.
    pub fn account(&self, state: &HubState) -> Option<EmailKey> {
        match self {
            Self::Link(_, asked) => Some(asked.mail.account),
            Self::Notice(user, _) => {
                state.accounts().of_user(*user).map(|account| EmailKey::of(&account.email))
            }
        }
    }

    /// Returns whether it has waited for longer than it is useful. A jump of the clock does not count.
    pub fn is_outdated(&self, state: &HubState) -> bool {
        let is_over = |since: HubTime, now: HubTime| now.0.saturating_sub(since.0) >= USEFUL_FOR_MS;
        match self {
            Self::Link(_, asked) => is_over(asked.asked_at, state.elapsed_time()),
            Self::Notice(_, entry) => match &entry.value {
                Value::Notification(notice) => is_over(HubTime(notice.at_s * 1000), state.confirmed_time()),
                _ => true,
            },
        }
    }

    /// Takes it out of the outbox.
    pub async fn remove(&self, log: &AgreedLog) -> Result<(), ProposeError> {
        match self {
            Self::Notice(_, entry) => {
                outbox::remove(log, entry.key.scope, std::slice::from_ref(entry), Vec::new()).await
            }
            Self::Link(number, _) => {
                let removal = v1::ClaimMail { asked: *number, ..Default::default() };
                match log.propose(Body::ClaimMail(removal), PROPOSE_WITHIN).await {
                    // An erasure or a new request for the same link has removed it already.
                    Err(ProposeError::Rejected(_)) => Ok(()),
                    removed => removed,
                }
            }
        }
    }
}

/// Counts and logs what has become of a mail. `why` is the mail server's answer, if it has not taken the mail.
pub(super) fn note(kind: &'static str, outcome: &'static str, why: &str) {
    counter!("loop_mails_total", "kind" => kind, "outcome" => outcome).increment(1);
    tracing::info!(kind, outcome, why, "a mail was due");
}
