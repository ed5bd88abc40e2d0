//! Turns the mail queues of sites' outboxes into letters: when one is due, and what its reader may be told.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use lettre::Message;
use loop_atomjump::Words;
use loop_hub_consensus::log::AgreedLog;
use loop_net::buckets::{Buckets, Pace};
use loop_proto::{
    ids::{EmailKey, ForumKey},
    sites::Scope,
    v1::{self, Topic},
};
use loop_raft_store::machine::{
    Exclusion, HubState, Principal,
    sites::{Destination, Entry, Key, Queue, SiteRole, Value},
};
use tokio::time::Instant;

use super::{
    digest::{self, Part, QUOTED_MAX},
    letters::Letters,
};
use crate::{
    accounts::Allows,
    outbox::{self, Subject},
    windows::Windows,
};

const DELAY_S_DEFAULT: u32 = 60;
/// Digests to one address: a minute apart, and six minutes apart when it goes on. What comes in between waits for the next one.
const DIGESTS: [(&str, Pace); 2] = [
    ("minute", Pace { burst: 1, every: Duration::from_secs(60) }),
    ("hour", Pace { burst: 10, every: Duration::from_secs(360) }),
];
/// Anybody can leave a stranger's address, in any number of sites.
const CONFIRMATIONS: [(&str, Pace); 1] =
    [("confirmation", Pace { burst: 3, every: Duration::from_secs(8 * 3600) })];
/// Addresses whose mails are counted.
const PACES_MAX: usize = 65_536;
/// The pause after a mail that the server has not taken doubles from the first of these to the second.
const RETRY: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(12 * 3600));
/// For all messages of a digest, because other mail waits meanwhile. Those that are late are linked without their text.
const TEXTS_WITHIN: Duration = Duration::from_secs(5);

/// A queue as the leader has found it.
struct Timer {
    /// The delay begins anew when this notification has gone.
    oldest: Key,
    since: Instant,
    /// After a mail that the server has not taken: the pause, which then counts in place of the delay.
    pause: Option<Duration>,
}

/// The leader's view of the mail queues. Another leader starts the delays again, and loses nothing.
pub(super) struct Digests {
    log: AgreedLog,
    windows: Arc<Windows>,
    timers: BTreeMap<Queue, Timer>,
    paces: Buckets<(EmailKey, &'static str)>,
}

/// A queue's mail, and what is removed once it is sent.
pub(super) struct Prepared {
    /// `None`: nothing is left to tell.
    pub letter: Option<Message>,
    pub entries: Vec<Arc<Entry>>,
}

/// Whom a queue is for.
struct Recipient {
    site: Scope,
    site_name: String,
    user: u32,
    email: String,
    words: &'static Words,
    topics: v1::Topics,
    is_staff: bool,
}

impl Digests {
    pub fn new(log: AgreedLog, windows: Arc<Windows>) -> Self {
        Self { log, windows, timers: BTreeMap::new(), paces: Buckets::new(PACES_MAX) }
    }

    /// The queues whose time has come, the longest waiting first.
    pub fn due(&mut self) -> Vec<Queue> {
        let (sites, now) = (self.log.read(|state| state.sites().clone()), Instant::now());
        let (mut before, mut due) = (std::mem::take(&mut self.timers), Vec::new());
        for (queue, _) in sites.queues() {
            let support = sites.site(queue.site).and_then(|site| site.support.as_ref());
            let delay_s = match queue.to {
                Destination::Mail(_) => {
                    support.map(|one| one.mail_delay_s).filter(|s| *s > 0).unwrap_or(DELAY_S_DEFAULT)
                }
                Destination::Confirmation(_) => 0,
                _ => continue,
            };
            let Some(oldest) = sites.queued(queue).next().map(|entry| entry.key) else { continue };
            let timer = before.remove(&queue).filter(|timer| timer.oldest == oldest);
            let timer = timer.unwrap_or(Timer { oldest, since: now, pause: None });
            let due_at = timer.since + timer.pause.unwrap_or(Duration::from_secs(delay_s.into()));
            due.extend((due_at <= now && self.is_ready(queue)).then_some((due_at, queue)));
            self.timers.insert(queue, timer);
        }
        due.sort_unstable();
        due.into_iter().map(|(_, queue)| queue).collect()
    }

    /// The buckets from which a queue's mail takes a token; `None`: it waits for its address to be confirmed.
    fn buckets(&self, queue: Queue) -> Option<Vec<((EmailKey, &'static str), Pace)>> {
        let (user, paces) = match queue.to {
            Destination::Mail(user) => (user, &DIGESTS[..]),
            Destination::Confirmation(user) => (user, &CONFIRMATIONS[..]),
            _ => return None,
        };
        self.log.read(|state| match state.mailbox(queue.site, user) {
            Some(mailbox) if !mailbox.is_confirmed && matches!(queue.to, Destination::Mail(_)) => None,
            Some(mailbox) => {
                Some(paces.iter().map(|(name, pace)| ((person(mailbox.email), *name), *pace)).collect())
            }
            None => Some(Vec::new()),
        })
    }

    pub fn is_ready(&self, queue: Queue) -> bool {
        self.buckets(queue).is_some_and(|buckets| self.paces.look(1, &buckets).is_ok())
    }

    /// Notes that a queue's mail was handed to the server, which may not have taken it.
    pub fn handed_over(&mut self, queue: Queue) {
        // It was ready a moment ago.
        let _ = self.paces.take(1, &self.buckets(queue).unwrap_or_default());
        // Once its notifications are removed, the timer goes too.
        if let Some(timer) = self.timers.get_mut(&queue) {
            timer.since = Instant::now();
            timer.pause = Some(timer.pause.map_or(RETRY.0, |pause| (pause * 2).min(RETRY.1)));
        }
    }

    pub async fn prepare(&self, queue: Queue, letters: &Letters) -> Prepared {
        let (entries, recipient): (Vec<_>, _) =
            self.log.read(|state| (state.sites().queued(queue).cloned().collect(), recipient(state, queue)));
        let letter = match (recipient.filter(|_| !entries.is_empty()), queue.to) {
            (Some(to), Destination::Confirmation(_)) => self.confirmation(&to, letters),
            (Some(to), _) => self.digest(&to, &entries, letters).await,
            (None, _) => None,
        };
        Prepared { letter, entries }
    }

    fn link(&self, to: &Recipient, allows: Allows, letters: &Letters) -> String {
        letters.links.make(allows, EmailKey(to.site.0), &to.email, self.log.now())
    }

    /// It has no visitor's words, for the address may be a stranger's.
    fn confirmation(&self, to: &Recipient, letters: &Letters) -> Option<Message> {
        let asked = to.words.say_of("mail-contact-text", &to.site_name);
        let text =
            [&asked, &self.link(to, Allows::ConfirmContact(to.user), letters), to.words.say("mail-ignore")];
        letters.form(&to.email, to.words.say("mail-address"), &text, None, self.log.now())
    }

    async fn digest(&self, to: &Recipient, entries: &[Arc<Entry>], letters: &Letters) -> Option<Message> {
        let mut wanted: Vec<&v1::Notification> = entries
            .iter()
            .filter_map(|entry| if let Value::Notification(one) = &entry.value { Some(&**one) } else { None })
            .filter(|one| to.topics.has(one.topic()))
            .collect();
        // A busy chat must not push a question out of the quoted messages.
        wanted.sort_by_key(|one| one.topic() == Topic::Public);
        let (mut quoted, mut counted, until) = (Vec::new(), Vec::new(), Instant::now() + TEXTS_WITHIN);
        for notification in wanted {
            if notification.topic() == Topic::Overflow || quoted.len() == QUOTED_MAX {
                counted.push(notification);
            } else if let Some(subject) = self.subject(to, notification, until).await {
                quoted.push((notification, subject));
            }
        }
        // Last, because something may have been erased while the others were loaded.
        self.log.read(|state| {
            let stands = |one: &v1::Notification| outbox::stands(state, to.site, one);
            quoted.retain(|(one, _)| stands(one));
            counted.retain(|one| one.topic() == Topic::Overflow || stands(one));
        });
        let more = counted.iter().map(|one| one.count.max(1)).sum();
        let part = |(_, subject)| Part { link: self.link_to(to, &subject, letters), subject };
        let parts: Vec<_> = quoted.into_iter().map(part).collect();
        if parts.is_empty() && more == 0 {
            return None;
        }
        let mut text = digest::paragraphs(to.words, &parts, more);
        if more > 0 && to.is_staff {
            text.push(format!("{}/sites#{}", letters.links.public_url(), to.site.site_id()));
        }
        let end = self.link(to, Allows::LeaveSite(to.user), letters);
        text.push(format!("{}\n{end}", to.words.say("mail-digest-end")));
        let text: Vec<&str> = text.iter().map(String::as_str).collect();
        letters.form(
            &to.email,
            &to.words.say_of("mail-message", &to.site_name),
            &text,
            Some(&end),
            self.log.now(),
        )
    }

    /// What this person may be told of it now; `None`: nothing.
    async fn subject(
        &self,
        to: &Recipient,
        notification: &v1::Notification,
        until: Instant,
    ) -> Option<Subject> {
        let mut subject = outbox::look_up((&self.log, &self.windows), to.site, notification, until).await?;
        if subject.topic == Topic::Private && subject.conversation.as_ref().is_some_and(|one| one.is_done) {
            return None;
        }
        if subject.topic != Topic::Reply {
            return Some(subject);
        }
        let key = ForumKey::of_name(subject.forum.as_bytes());
        let now = self.log.now();
        let (forum, access) = self
            .log
            .read(|state| (state.forum_by_key(key), state.access(Principal::User(to.user), key, None, now)));
        let forum = forum.filter(|_| matches!(access, Ok(_) | Err(Exclusion::Password)))?;
        // A mention in a private message reaches only its recipient.
        let is_for_others =
            subject.message.as_ref().is_some_and(|one| one.private && one.to != Some(to.user));
        // Whoever has unsubscribed from a forum has asked for no more mail about it.
        let has_unsubscribed = self.windows.read_head(Some(forum), until, |view| {
            Ok(view.window.is_some_and(|window| {
                window.subscriptions().any(|row| row.user_id == to.user && !row.active)
            }))
        });
        if is_for_others || has_unsubscribed.await.unwrap_or(false) {
            return None;
        }
        subject.message.take_if(|_| access.is_err());
        Some(subject)
    }

    fn link_to(&self, to: &Recipient, subject: &Subject, letters: &Letters) -> String {
        if to.is_staff {
            return subject.link_for_team(letters.links.public_url(), to.site);
        }
        let (reader, place) = ((to.site, to.user), (&*subject.forum, subject.message_id));
        let now = self.log.now();
        self.log.read(|state| letters.links.to_chat(state, reader, &to.email, place, now))
    }
}

fn recipient(state: &HubState, queue: Queue) -> Option<Recipient> {
    let (Destination::Mail(user) | Destination::Confirmation(user)) = queue.to else { return None };
    let (site, record) = (queue.site, state.sites().site(queue.site)?);
    // The address may have changed since the queue became due.
    let is_digest = matches!(queue.to, Destination::Mail(_));
    let mailbox = state.mailbox(site, user).filter(|mailbox| mailbox.is_confirmed == is_digest)?;
    Some(Recipient {
        site,
        site_name: record.settings.as_ref()?.name.clone(),
        user,
        email: mailbox.email.to_owned(),
        words: Words::or_english(mailbox.language),
        topics: state.mail_topics(site, user)?,
        is_staff: SiteRole::of(record, user) > SiteRole::Visitor,
    })
}

/// The same for spellings of an address that large providers deliver to one mailbox.
fn person(email: &str) -> EmailKey {
    let (name, domain) = email.rsplit_once('@').unwrap_or((email, ""));
    let name = name.split('+').next().unwrap_or_default().replace('.', "");
    EmailKey::of(&format!("{name}@{domain}").to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_and_dots_give_no_new_allowance() {
        assert!(person("A.nn+shop@example.org") == person("ann@example.org"));
        assert!(person("ann@example.org") != person("ann@example.com"));
    }
}
