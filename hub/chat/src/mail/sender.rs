//! The leader's duty that hands the mails of the outbox to the mail server, one after another.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use futures::future::{BoxFuture, join};
use lettre::Message;
use loop_atomjump::Words;
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::{AgreedLog, PROPOSE_WITHIN},
    raft::HubRaftNode,
};
use loop_hub_gateway::CallError;
use loop_net::{buckets::Buckets, io::Io};
use loop_proto::{
    backoff::Backoff,
    ids::EmailKey,
    overload::Resource,
    problems::{Action, Urgency},
    sites::Scope,
    v1::MailKind,
};
use loop_raft_store::machine::{
    HubState,
    mail::AskedMail,
    sites::{Destination, Queue},
};
use metrics::counter;
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{
    digests::{Digests, Prepared},
    health::ServerHealth,
    letters::{About, Letters, Notice},
    notices,
    readers::Readers,
    retries::{FOR_FORUM, FOR_MAIL, Retries},
    smtp::{Answer, Conversation},
    test_mail,
    waiting::{self, CROWDED_FROM, PACE, Ticket, UNADDRESSED, Waiting, note},
};
use crate::{
    accounts::address,
    config::MailConfig,
    outbox::{self, Outcome},
    settings::Mailing,
    windows::Windows,
};

/// How often it is looked what is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// What a new leader gives peers to show up before it asks them who subscribes.
const SETTLE: Duration = Duration::from_secs(3);
/// One pass sends or gives up at most so many notices, so that digests get their turn.
const NOTICES_PER_PASS: usize = 256;
/// A mail server that cannot be reached is left alone for so long.
const AWAY: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(300));
/// A mail server that takes a text and then says nothing has probably delivered it. So it gets the same mail only so often.
const UNCONFIRMED_MAX: u32 = 3;
/// Accounts whose mails are counted.
const PACES_MAX: usize = 65_536;
/// What digests are called in logs and metrics.
const DIGEST: &str = "digest";

/// Only the leader sends the outbox. Every hub has the duty all the same, because each can send a test mail and report its result.
const MAIL: Duty = Duty {
    name: "mail",
    about: "hands mail to the mail server",
    runs_on: RunsOn::EveryHub,
    every: CHECK_INTERVAL,
    patience: Duration::from_secs(1800),
    remedy: Action::TestMail,
};

/// What mail is sent with, whatever the settings are.
#[derive(Clone)]
pub struct MailerParts {
    /// Whether this hub leads.
    pub raft: HubRaftNode,
    /// What is agreed.
    pub log: AgreedLog,
    /// Forums' rows.
    pub windows: Arc<Windows>,
    /// Chance.
    pub io: Io,
    /// Ends it.
    pub shutdown: CancellationToken,
}

/// Sends mail with one set of settings, while this hub leads.
pub(super) struct Mailer {
    pub config: MailConfig,
    raft: HubRaftNode,
    log: AgreedLog,
    readers: Readers,
    letters: Letters,
    paces: Buckets<(EmailKey, &'static str)>,
    /// Held while a mail is handed over and taken out of the outbox.
    under_way: Mutex<()>,
    health: parking_lot::Mutex<ServerHealth>,
    shutdown: CancellationToken,
}

/// The timers of one hub. Another leader starts them again, and loses nothing.
struct Desk {
    /// Since when it leads; nothing: it does not.
    leads_since: Option<Instant>,
    retries: Retries<Ticket>,
    /// The notices about these forums do not wait for their peers one after another.
    silent_forums: Retries<Scope>,
    /// The mail server has refused these notices with a visitor's words, so they go without them.
    plain: BTreeSet<Ticket>,
    /// This counts how often the mail server has taken a mail's text without confirming it.
    unconfirmed: BTreeMap<Ticket, u32>,
    digests: Digests,
    /// When the mail server is tried next.
    next_try: Instant,
    /// For how long it is left alone if that fails.
    away: Duration,
}

/// The work of the duty [`MAIL`].
struct Shift<'a> {
    mailer: &'a Mailer,
    desk: Desk,
}

impl Work for Shift<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            if !self.mailer.shutdown.is_cancelled() {
                self.mailer.follow_lead(&mut self.desk);
                if Instant::now() >= self.desk.next_try {
                    self.mailer.give_up_stale(&self.desk).await;
                    self.mailer.work(&mut self.desk).await;
                }
            }
            self.mailer.outcome()
        })
    }
}

/// Makes the series of failed mails exist. An alert uses them, and Prometheus does not count the first value of a series as an increase.
pub(super) fn register_counters() {
    for kind in waiting::KINDS.into_iter().chain([DIGEST]) {
        counter!("loop_mails_total", "kind" => kind, "outcome" => "refused").increment(0);
        counter!("loop_mails_total", "kind" => kind, "outcome" => "given_up").increment(0);
    }
}

impl Mailer {
    /// Nothing is sent before [`Self::run`].
    pub(super) fn new(Mailing { config, links }: Mailing, parts: MailerParts) -> Arc<Self> {
        let MailerParts { raft, log, windows, io, shutdown } = parts;
        let public_url = links.public_url().to_owned();
        Arc::new(Self {
            raft,
            readers: Readers { log: log.clone(), windows, public_url },
            letters: Letters { from: config.from.clone(), links, io },
            config,
            log,
            paces: Buckets::new(PACES_MAX),
            under_way: Mutex::new(()),
            health: parking_lot::Mutex::default(),
            shutdown,
        })
    }

    /// Runs until `outdated` resolves and no mail is being handed over. It sends nothing after the shutdown.
    pub async fn run(&self, outdated: impl Future<Output = ()>) {
        let new_shift = || {
            let digests = Digests::new(self.log.clone(), self.readers.windows.clone());
            Box::new(Shift { mailer: self, desk: Desk::new(Instant::now(), digests) }) as Box<dyn Work>
        };
        let sending = duties::run(&MAIL, &self.log, &self.raft, &new_shift);
        let ended = async {
            outdated.await;
            drop(self.under_way.lock().await);
        };
        tokio::select! {
            biased;
            () = ended => {}
            _ = join(sending, notices::run(&self.readers, &self.raft, &self.letters.io)) => {}
        }
        self.log.duties().forget(&MAIL);
        self.log.duties().forget(&notices::NOTICES);
    }

    /// After the shutdown, waits for a mail that is being handed over.
    pub async fn ended(&self, within: Duration) {
        // It is given up with the process.
        let _ = timeout(within, self.under_way.lock()).await;
    }

    /// Hands a test mail to the mail server. An error is a sentence for the operator.
    pub async fn send_test(&self, to: &str) -> Result<(), String> {
        let letter = test_mail::write(&self.letters, to, self.log.now())?;
        let sent = test_mail::send(&self.config, &letter).await;
        match &sent {
            Ok(()) => self.health.lock().delivered(EmailKey::of(to), Instant::now()),
            Err(why) => self.health.lock().test_failed(why.clone(), Instant::now()),
        }
        self.log.duties().report(&MAIL, self.outcome());
        sent
    }

    /// What operators are told while the mail server cannot be reached, or takes no mail.
    fn problem(&self) -> Option<String> {
        self.health.lock().problem(Instant::now())
    }

    fn outcome(&self) -> Result<(), Failure> {
        if let Some(sentence) = self.problem() {
            return Err(Failure::alarm(Urgency::Urgent, sentence));
        }
        let failed_test = self.health.lock().failed_test(Instant::now());
        failed_test.map_or(Ok(()), |sentence| Err(Failure::alarm(Urgency::NotUrgent, sentence)))
    }

    fn is_sender(&self) -> bool {
        self.raft.is_leader() && !self.log.read(|state| state.sites().backups().is_drill)
    }

    /// Notes whether this hub leads, and forgets the timers of the mails that have left the outbox.
    fn follow_lead(&self, desk: &mut Desk) {
        if self.is_sender() {
            desk.leads_since.get_or_insert_with(Instant::now);
        } else {
            desk.leads_since = None;
            // This hub makes no further attempt, so it would never learn that the server works again.
            self.health.lock().forget_failures();
        }
        self.log.read(|state| {
            desk.retries.retain(|ticket| ticket.is_in(state));
            desk.plain.retain(|ticket| ticket.is_in(state));
            desk.unconfirmed.retain(|ticket, _| ticket.is_in(state));
            desk.silent_forums.retain(|forum| waiting::has_notices(state, *forum));
        });
    }

    /// Takes out the mails that have waited too long, and the links that take the room of new ones.
    async fn give_up_stale(&self, desk: &Desk) {
        if desk.leads_since.is_none() {
            return;
        }
        let outdated: Vec<_> = self.log.read(|state| {
            let all = waiting::links(state).chain(waiting::notices(state));
            all.filter(|mail| mail.is_outdated(state)).take(NOTICES_PER_PASS).collect()
        });
        for mail in outdated {
            self.give_up(&mail, "it has waited for over a day").await;
        }

        let crowding: Vec<_> = self.log.read(|state| {
            let links = waiting::links(state);
            let excess = links.len().saturating_sub(CROWDED_FROM);
            let is_stuck =
                |mail: &Waiting| desk.retries.was_tried(&mail.ticket()) || !self.has_allowance(state, mail);
            links.filter(is_stuck).take(excess).collect()
        });
        for mail in crowding {
            self.log.refusals().count(Resource::Mail);
            self.give_up(&mail, "too many mails wait").await;
        }
    }

    async fn give_up(&self, mail: &Waiting, why: &str) {
        if mail.remove(&self.log).await.is_ok() {
            counter!("loop_mails_total", "kind" => mail.kind(), "outcome" => "given_up").increment(1);
            tracing::warn!(kind = mail.kind(), why, "a mail was given up");
        }
    }

    /// Returns whether the rate limit of its recipient allows a mail now.
    fn has_allowance(&self, state: &HubState, mail: &Waiting) -> bool {
        mail.account(state).is_none_or(|to| self.paces.look(1, &[((to, mail.kind()), PACE)]).is_ok())
    }

    /// Counts a mail towards that limit, and returns whether it is within it.
    fn take_allowance(&self, mail: &Waiting) -> bool {
        let to = self.log.read(|state| mail.account(state));
        to.is_none_or(|to| self.paces.take(1, &[((to, mail.kind()), PACE)]).is_ok())
    }

    /// Returns the oldest link that may be sent now. One above the rate limit waits, because somebody has asked for it.
    fn next_link(&self, desk: &Desk) -> Option<Waiting> {
        let now = Instant::now();
        self.log.read(|state| {
            waiting::links(state).find(|mail| {
                let is_allowed = desk.retries.was_tried(&mail.ticket()) || self.has_allowance(state, mail);
                is_allowed && desk.is_due(mail, now)
            })
        })
    }

    fn due_notices(&self, desk: &Desk) -> VecDeque<Waiting> {
        let now = Instant::now();
        self.log.read(|state| {
            let addressed =
                waiting::notices(state).filter(|mail| !matches!(mail, Waiting::Notice(UNADDRESSED, _)));
            addressed.filter(|mail| desk.is_due(mail, now)).take(NOTICES_PER_PASS).collect()
        })
    }

    /// Sends what is due.
    async fn work(&self, desk: &mut Desk) {
        let mut open = None;
        // Tried without a mail as well, so that operators are not told of it for longer than it lasts.
        if self.health.lock().unreachable.is_some() {
            open = self.begin(desk).await;
            if open.is_none() {
                return;
            }
        }
        let is_settled = desk.leads_since.is_some_and(|since| since.elapsed() >= SETTLE);
        let mut queues = VecDeque::from(if is_settled { desk.digests.due() } else { Vec::new() });
        let mut notices = if is_settled { self.due_notices(desk) } else { VecDeque::new() };
        while self.is_sender() {
            // Whoever has asked for a mail is served first, and subscribers are served last.
            let next = self.next_link(desk).map(Next::Single);
            let next = next.or_else(|| {
                // Another site's digest may have used up what its address may get.
                let ready =
                    std::iter::from_fn(|| queues.pop_front()).find(|queue| desk.digests.is_ready(*queue));
                ready.map(Next::Digest)
            });
            let next = next.or_else(|| {
                let due =
                    std::iter::from_fn(|| notices.pop_front()).find(|mail| desk.is_due(mail, Instant::now()));
                due.map(Next::Single)
            });
            let Some(next) = next else { break };

            let mut conversation = match open.take() {
                Some(conversation) => conversation,
                None => match self.begin(desk).await {
                    Some(conversation) => conversation,
                    None => return,
                },
            };
            let _under_way = self.under_way.lock().await;
            // A leader that is cut off would not know what has been sent, read or erased since.
            if self.shutdown.is_cancelled()
                || self.log.fresh(self.log.deadline(PROPOSE_WITHIN)).await.is_err()
            {
                return;
            }
            let goes_on = match next {
                Next::Single(mail) => self.send(&mail, &mut conversation, desk).await,
                Next::Digest(queue) => self.send_digest(queue, &mut conversation, &mut desk.digests).await,
            };
            open = goes_on.then_some(conversation);
            self.log.duties().report(&MAIL, self.outcome());
        }
        if let Some(conversation) = open {
            conversation.end().await;
        }
    }

    async fn begin(&self, desk: &mut Desk) -> Option<Conversation> {
        match Conversation::begin(&self.config.server, self.config.from.email.domain()).await {
            Ok(conversation) => {
                self.health.lock().unreachable = None;
                desk.away = AWAY.first;
                Some(conversation)
            }
            Err(why) => {
                tracing::warn!(why, again_in_s = desk.away.as_secs(), "the mail server cannot be reached");
                desk.next_try = Instant::now() + desk.away;
                desk.away = AWAY.next(desk.away);
                self.health.lock().unreachable = Some(why);
                None
            }
        }
    }

    /// Hands over a link or a notice, and takes it out of the outbox if that is final. Returns whether the conversation goes on.
    async fn send(&self, mail: &Waiting, conversation: &mut Conversation, desk: &mut Desk) -> bool {
        let ticket = mail.ticket();
        if !self.log.read(|state| ticket.is_in(state)) {
            return true;
        }
        let quotes = mail.forum().is_some() && !desk.plain.contains(&ticket);
        let random = self.letters.io.random_id()[0];
        let Ok(letter) = self.letter(mail, quotes).await else {
            let forum = mail.forum().expect("only a notice needs a forum");
            desk.silent_forums.pause(forum, Instant::now(), random);
            return true;
        };

        let is_retry = desk.retries.was_tried(&ticket);
        // The pause also keeps a mail from being sent again at once if its removal fails.
        desk.retries.pause(ticket, Instant::now(), random);
        let mut goes_on = true;
        match letter {
            None => note(mail.kind(), "too_late", ""),
            Some(_) if !is_retry && !self.take_allowance(mail) => note(mail.kind(), "too_many", ""),
            Some(letter) => match self.hand_over(conversation, &letter, mail.kind(), quotes).await {
                Some(Outcome::Delivered) => {}
                Some(Outcome::Gone) => goes_on = false,
                Some(Outcome::Refused) if quotes => {
                    desk.plain.insert(ticket);
                    desk.retries.end_pause(&ticket, Instant::now());
                    return false;
                }
                // A refused one waits for the operator.
                Some(Outcome::Refused | Outcome::NotNow(_)) => return false,
                None => {
                    let attempts = desk.unconfirmed.entry(ticket).or_default();
                    *attempts += 1;
                    if *attempts >= UNCONFIRMED_MAX {
                        self.give_up(
                            mail,
                            "the mail server has taken its text several times, and never confirmed it",
                        )
                        .await;
                    }
                    return false;
                }
            },
        }
        if let Err(error) = mail.remove(&self.log).await {
            tracing::warn!(%error, "a mail may be sent a second time");
        }
        goes_on
    }

    /// Hands over a mail, and counts the outcome; `None`: that is not known. `quotes`: it may have visitors' words.
    ///
    /// Operators are told only of what they can mend: neither a wrong address, nor a visitor's text that a filter dislikes.
    async fn hand_over(
        &self,
        conversation: &mut Conversation,
        letter: &Message,
        kind: &'static str,
        quotes: bool,
    ) -> Option<Outcome> {
        let answer = conversation.hand_over(letter).await;
        let to = EmailKey::of(&letter.envelope().to().iter().map(ToString::to_string).collect::<String>());
        let now = Instant::now();
        let mut health = self.health.lock();
        let Some(Answer { mut outcome, why }) = answer else {
            note(kind, "unknown", "");
            health.postponed(to, "it does not confirm a mail's text", now);
            return None;
        };

        if outcome == Outcome::Gone {
            outcome = health.judge_unknown_address(kind == DIGEST, now);
        }
        match outcome {
            Outcome::Delivered => {
                note(kind, "sent", "");
                health.delivered(to, now);
            }
            Outcome::NotNow(_) => {
                note(kind, "wanted_later", &why);
                health.postponed(to, &why, now);
            }
            Outcome::Gone => note(kind, "no_such_address", &why),
            Outcome::Refused if quotes => note(kind, "refused_with_quotes", &why),
            Outcome::Refused => {
                note(kind, "refused", &why);
                health.refused(why, now);
            }
        }
        Some(outcome)
    }

    /// Hands over the mail of a site's queue, and then takes its notifications out. Whether the conversation goes on.
    async fn send_digest(
        &self,
        queue: Queue,
        conversation: &mut Conversation,
        digests: &mut Digests,
    ) -> bool {
        let kind = if let Destination::Confirmation(_) = queue.to { "address" } else { DIGEST };
        let Prepared { letter, entries, quotes, to } = digests.prepare(queue, &self.letters).await;
        let mut is_gone = false;
        if let Some(letter) = letter {
            let outcome = self.hand_over(conversation, &letter, kind, quotes).await;
            if outcome == Some(Outcome::Refused) && quotes {
                digests.leave_out_quotes(queue);
                return false;
            }
            digests.handed_over(queue, self.letters.io.random_id()[0]);
            match outcome {
                Some(Outcome::Delivered) => {}
                Some(Outcome::Gone) => is_gone = true,
                // A refused one waits for the operator.
                Some(Outcome::Refused | Outcome::NotNow(_)) | None => return false,
            }
        }
        let refusal = to.filter(|_| is_gone).and_then(|to| digests.refusal(queue.site, to));
        if let Err(error) = outbox::remove(&self.log, queue.site, &entries, Vec::from_iter(refusal)).await {
            tracing::warn!(%error, "a digest may be sent a second time");
        }
        !is_gone
    }

    /// Writes the mail as it must be now, unless nobody is to get it any more. It fails if its forum cannot be loaded.
    async fn letter(&self, mail: &Waiting, quotes: bool) -> Result<Option<Message>, CallError> {
        let about = match mail {
            Waiting::Link(_, asked) => self.log.read(|state| about(state, asked)),
            Waiting::Notice(user, entry) => {
                let Some(notice) = self.readers.notice_for(*user, entry).await? else { return Ok(None) };
                About::Message(Notice { text: notice.text.filter(|_| quotes), ..notice })
            }
        };
        let account = self.log.read(|state| {
            let mut account = state.accounts().by_key(&mail.account(state)?)?.clone();
            if let About::NewAddress(_) = about {
                let change = address::waiting(state).find(|change| change.user_id == account.user)?;
                account.email.clone_from(&change.email);
            }
            Some(account)
        });
        Ok(account.and_then(|account| self.letters.write(&about, &account, self.log.now())))
    }
}

/// What is handed to the mail server next.
enum Next {
    Single(Waiting),
    Digest(Queue),
}

impl Desk {
    fn new(now: Instant, digests: Digests) -> Self {
        Self {
            digests,
            leads_since: None,
            retries: Retries::new(FOR_MAIL),
            silent_forums: Retries::new(FOR_FORUM),
            plain: BTreeSet::new(),
            unconfirmed: BTreeMap::new(),
            next_try: now,
            away: AWAY.first,
        }
    }

    fn is_due(&self, mail: &Waiting, now: Instant) -> bool {
        let may_ask_forum = mail.forum().is_none_or(|forum| self.silent_forums.is_due(&forum, now));
        may_ask_forum && self.retries.is_due(&mail.ticket(), now)
    }
}

fn about(state: &HubState, asked: &AskedMail) -> About {
    let language = Words::or_english(&asked.mail.language);
    let own_site = || {
        let site = state.sites_owned_by(state.accounts().by_key(&asked.mail.account)?.user).next()?;
        Some(state.sites().site(site)?.settings.as_ref()?.name.clone())
    };
    match asked.mail.kind {
        MailKind::Address => own_site().map_or(About::Address(language), |name| About::Owner(language, name)),
        MailKind::NewAddress => About::NewAddress(language),
        MailKind::Password | MailKind::Unspecified => About::Password(language),
    }
}
