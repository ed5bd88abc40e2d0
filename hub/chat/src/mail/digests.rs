//! Turns the mail queues of sites' outboxes into letters: when one is due, and what its reader may be told.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use data_encoding::HEXLOWER;
use lettre::Message;
use loop_atomjump::Words;
use loop_hub_consensus::log::AgreedLog;
use loop_net::buckets::{Buckets, Pace};
use loop_proto::{
    backoff::Backoff,
    ids::EmailKey,
    sites::Scope,
    v1::{self, Topic},
};
use loop_raft_store::machine::{
    HubState, Mailbox,
    sites::{Destination, Entry, Key, Queue, SiteRole, Value},
};
use sha2::{Digest, Sha256};
use tokio::time::Instant;
use url::Url;

use super::{
    digest::{self, Part, QUOTED_MAX},
    letters::{Headers, Letters},
};
use crate::{
    accounts::Allows,
    outbox::{self, Subject},
    webhooks,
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
/// Mails to an owner about failed webhooks.
const ALERTS: [(&str, Pace); 1] = [("alert", Pace { burst: 5, every: Duration::from_secs(3600) })];
/// Addresses whose mails are counted.
const PACES_MAX: usize = 65_536;
/// These pauses follow a mail that the server has not taken.
const RETRY: Backoff = Backoff::new(Duration::from_secs(60), Duration::from_secs(3600));
/// For all messages of a digest, because other mail waits meanwhile. Those that are late are linked without their text.
const TEXTS_WITHIN: Duration = Duration::from_secs(5);

/// A queue as the leader has found it.
struct Timer {
    /// The delay begins anew when this notification has gone.
    oldest: Key,
    since: Instant,
    /// After a mail that the server has not taken: the pause, which then counts in place of the delay.
    pause: Option<Duration>,
    failures: u32,
    /// The server has refused the mail with visitors' words, so the next one has only links.
    is_plain: bool,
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
    /// Whether it may have visitors' words.
    pub quotes: bool,
    /// Its reader's user, and their address.
    pub to: Option<(u32, String)>,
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
    /// The site's address for replies, once it is confirmed.
    reply_to: Option<String>,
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
                Destination::Confirmation(_) | Destination::Alert(_) => 0,
                _ => continue,
            };
            let Some(oldest) = sites.queued(queue).next().map(|entry| entry.key) else { continue };
            let timer = before.remove(&queue).filter(|timer| timer.oldest == oldest);
            let timer =
                timer.unwrap_or(Timer { oldest, since: now, pause: None, failures: 0, is_plain: false });
            let due_at = timer.since + timer.pause.unwrap_or(Duration::from_secs(delay_s.into()));
            due.extend((due_at <= now && self.is_ready(queue)).then_some((due_at, queue)));
            self.timers.insert(queue, timer);
        }
        due.sort_unstable();
        due.into_iter().map(|(_, queue)| queue).collect()
    }

    /// The buckets from which a queue's mail takes a token; `None`: it waits for its address to be confirmed.
    fn buckets(&self, queue: Queue) -> Option<Vec<((EmailKey, &'static str), Pace)>> {
        let paces = match queue.to {
            Destination::Mail(_) => &DIGESTS[..],
            Destination::Confirmation(_) => &CONFIRMATIONS[..],
            Destination::Alert(_) => &ALERTS[..],
            _ => return None,
        };
        self.log.read(|state| match reader(state, queue).and_then(|user| state.mailbox(queue.site, user)) {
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
    pub fn handed_over(&mut self, queue: Queue, random: u8) {
        // It was ready a moment ago.
        let _ = self.paces.take(1, &self.buckets(queue).unwrap_or_default());
        // Once its notifications are removed, the timer goes too.
        if let Some(timer) = self.timers.get_mut(&queue) {
            (timer.since, timer.failures, timer.is_plain) =
                (Instant::now(), timer.failures.saturating_add(1), false);
            timer.pause = Some(outbox::jittered(RETRY.after(timer.failures), random));
        }
    }

    /// Has a queue's mail sent again at once without visitors' words, so that one text which a filter dislikes holds back no other.
    pub fn leave_out_quotes(&mut self, queue: Queue) {
        self.timers.entry(queue).and_modify(|timer| timer.is_plain = true);
    }

    /// The entry that tells a user and the team that an address does not exist; `None`: they have another one by now.
    pub fn refusal(&self, site: Scope, (user_id, email): (u32, String)) -> Option<Entry> {
        self.log.read(|state| {
            let has_it = state.mailbox(site, user_id).is_some_and(|mailbox| mailbox.email == email);
            let before = state.sites().contact(site, user_id).cloned().unwrap_or_default();
            let entry = Entry::of(
                site,
                Value::Contact(v1::Contact { user_id, refused: Mailbox::mark(&email), ..before }),
            );
            let expires_at_s = state.sites().get(&entry.key).map(|before| before.expires_at_s);
            let has_room = expires_at_s.is_some() || state.has_room_in(site, entry.key.kind, entry.bytes());
            (has_it && has_room).then(|| entry.until(expires_at_s.unwrap_or(0)))
        })
    }

    pub async fn prepare(&self, queue: Queue, letters: &Letters) -> Prepared {
        let (entries, recipient): (Vec<_>, _) =
            self.log.read(|state| (state.sites().queued(queue).cloned().collect(), recipient(state, queue)));
        let is_plain = self.timers.get(&queue).is_some_and(|timer| timer.is_plain);
        let quotes = matches!(queue.to, Destination::Mail(_)) && !is_plain;
        let letter = match (recipient.as_ref().filter(|_| !entries.is_empty()), queue.to) {
            (Some(to), Destination::Confirmation(_)) => self.confirmation(to, letters),
            (Some(to), Destination::Alert(webhook)) => self.alert(to, webhook, letters),
            (Some(to), _) => self.digest(to, &entries, quotes, letters).await,
            (None, _) => None,
        };
        Prepared { letter, entries, quotes, to: recipient.map(|to| (to.user, to.email)) }
    }

    fn link(&self, to: &Recipient, allows: Allows, letters: &Letters) -> String {
        letters.links.make(allows, EmailKey(to.site.0), &to.email, self.log.now())
    }

    /// It has no visitor's words, for the address may be a stranger's.
    fn confirmation(&self, to: &Recipient, letters: &Letters) -> Option<Message> {
        let asked = if to.user == Mailbox::OF_SITE { "mail-reply-to-text" } else { "mail-contact-text" };
        let asked = to.words.say_of(asked, &to.site_name);
        let text =
            [&asked, &self.link(to, Allows::ConfirmContact(to.user), letters), to.words.say("mail-ignore")];
        let headers = Headers { sender: Some(&to.site_name), ..Default::default() };
        letters.form(&to.email, to.words.say("mail-address"), &text, headers, self.log.now())
    }

    /// Tells an owner how a webhook stands now; `None`: they have dealt with it.
    fn alert(&self, to: &Recipient, webhook: u32, letters: &Letters) -> Option<Message> {
        let (hook, failed) = self.log.read(|state| {
            let hook = state.sites().site(to.site)?.webhooks.iter().find(|hook| hook.id == webhook)?;
            Some((
                hook.clone(),
                state.sites().queue_length(Queue { site: to.site, to: Destination::Failed(webhook) }),
            ))
        })?;
        // The path of a Slack address is its password.
        let host = Url::parse(&hook.url).ok()?.host_str()?.to_owned();
        let now_s = self.log.now().seconds();
        let stalls_at_s = self.log.read(|state| webhooks::stalls_at_s(state.sites(), to.site, webhook));
        let is_stalled = !hook.is_off && stalls_at_s.is_some_and(|at_s| at_s <= now_s);
        let news = [
            ("mail-webhook-off", hook.is_off),
            ("mail-webhook-stalled", is_stalled),
            ("mail-webhook-failed", failed > 0),
        ];
        let news: Vec<_> =
            news.iter().filter(|(_, is_so)| *is_so).map(|(name, _)| to.words.say_of(name, &host)).collect();
        if news.is_empty() {
            return None;
        }
        let link = format!("{}/sites#{}", letters.links.public_url(), to.site.site_id());
        let text: Vec<&str> = news.iter().chain([&link]).map(String::as_str).collect();
        let subject = to.words.say_of("mail-webhook", &to.site_name);
        letters.form(&to.email, &subject, &text, Headers::default(), self.log.now())
    }

    async fn digest(
        &self,
        to: &Recipient,
        entries: &[Arc<Entry>],
        quotes: bool,
        letters: &Letters,
    ) -> Option<Message> {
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
            } else if let Some(mut subject) =
                outbox::look_up_for((&self.log, &self.windows), (to.site, to.user), notification, until).await
            {
                if !quotes {
                    (subject.message, subject.reason) = Default::default();
                }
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
        // The team's reply would reach the site's address, and not the visitor.
        let reply_to = to.reply_to.as_deref().filter(|_| !to.is_staff);
        text.extend(reply_to.is_none().then(|| to.words.say("mail-no-reply").to_owned()));
        let end = self.link(to, Allows::LeaveSite(to.user), letters);
        text.push(format!("{}\n{end}", to.words.say("mail-digest-end")));
        let text: Vec<&str> = text.iter().map(String::as_str).collect();
        let thread = thread((to.site, to.user), parts.iter().map(|part| &part.subject), to.is_staff);
        let headers =
            Headers { sender: Some(&to.site_name), reply_to, thread: Some(&thread), unsubscribe: Some(&end) };
        letters.form(
            &to.email,
            &to.words.say_of("mail-message", &to.site_name),
            &text,
            headers,
            self.log.now(),
        )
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

/// The user who gets a queue's mail.
fn reader(state: &HubState, queue: Queue) -> Option<u32> {
    match queue.to {
        Destination::Mail(user) | Destination::Confirmation(user) => Some(user),
        Destination::Alert(_) => state.owner_of(queue.site),
        _ => None,
    }
}

fn recipient(state: &HubState, queue: Queue) -> Option<Recipient> {
    let (site, record, user) = (queue.site, state.sites().site(queue.site)?, reader(state, queue)?);
    // The address may have changed since the queue became due.
    let is_confirmed = !matches!(queue.to, Destination::Confirmation(_));
    let mailbox =
        state.mailbox(site, user).filter(|one| one.is_confirmed == is_confirmed && !one.is_refused)?;
    // Mails about the site itself go also where it mails no messages.
    let is_about_site = user == Mailbox::OF_SITE || matches!(queue.to, Destination::Alert(_));
    let reply_to = state.mailbox(site, Mailbox::OF_SITE).filter(|one| one.is_confirmed);
    Some(Recipient {
        site,
        site_name: record.settings.as_ref()?.name.clone(),
        user,
        email: mailbox.email.to_owned(),
        words: Words::or_english(mailbox.language),
        topics: state.mail_topics(site, user).or(is_about_site.then(v1::Topics::default))?,
        is_staff: SiteRole::of(record, user) > SiteRole::Visitor,
        reply_to: reply_to.map(|one| one.email.to_owned()),
    })
}

/// A reader's thread for a digest: that of its one conversation or forum, or else the site's. It is a hash, because a forum's name is a secret.
fn thread<'a>(
    (site, user): (Scope, u32),
    subjects: impl Iterator<Item = &'a Subject>,
    is_staff: bool,
) -> String {
    // A visitor has one conversation in a forum, and the team has many.
    let name = |subject: &'a Subject| {
        subject.conversation.as_ref().filter(|_| is_staff).map_or(&subject.forum, |one| &one.id)
    };
    let names: BTreeSet<_> = subjects.map(name).collect();
    let only = names.first().filter(|_| names.len() == 1).map_or("", |name| name.as_str());
    HEXLOWER.encode(
        &Sha256::new().chain_update(site.0).chain_update(user.to_be_bytes()).chain_update(only).finalize()
            [..16],
    )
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
    fn each_conversation_has_one_thread() {
        let said = |forum: &str, id: &str| Subject {
            forum: forum.to_owned(),
            conversation: Some(outbox::ConversationState { id: id.to_owned(), is_done: false }),
            ..Default::default()
        };
        let of =
            |subjects: &[&Subject], is_staff| thread((Scope([1; 16]), 7), subjects.iter().copied(), is_staff);
        let (ann, ben, other) =
            (&said("chat", "ann"), &said("chat", "ben"), &said("shop", "ann in the shop"));
        assert_eq!(of(&[ann], true), of(&[ann, ann], true));
        assert_ne!(of(&[ann], true), of(&[ben], true));
        assert_eq!(of(&[ann, ben], true), of(&[ben, other], true));
        assert_ne!(of(&[ann], false), of(&[other], false));
        assert_ne!(of(&[ann], false), thread((Scope([1; 16]), 8), [ben].into_iter(), false));
    }

    #[test]
    fn tags_and_dots_give_no_new_allowance() {
        assert!(person("A.nn+shop@example.org") == person("ann@example.org"));
        assert!(person("ann@example.org") != person("ann@example.com"));
    }
}
