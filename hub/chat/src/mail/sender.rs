//! The leading hub's work: finds out what is due, claims one mail after another, and hands them to the mail server.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use futures::future::{BoxFuture, join_all};
use lettre::Message;
use loop_atomjump::Words;
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::{AgreedLog, PROPOSE_WITHIN, ProposeError},
    raft::HubRaftNode,
};
use loop_hub_gateway::CallError;
use loop_net::{
    buckets::{Buckets, Pace},
    io::Io,
};
use loop_proto::{
    ids::{EmailKey, ForumId},
    overload::Resource,
    problems::{Action, Urgency},
    v1::{self, MailKind, command::Body},
};
use loop_raft_store::machine::{
    HubState, level,
    mail::{AskedMail, Told},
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
    due::{Due, delay_forum, time_left},
    health::ServerHealth,
    letters::{About, Letters, Notice},
    news::News,
    postponed::{Announcement, LookedUp, Postponed},
    readers::{ROWS_WITHIN, Readers},
    smtp::{Answer, Conversation},
    test_mail,
};
use crate::{
    accounts::{Links, address},
    config::MailConfig,
    outbox::{self, Outcome},
    windows::Windows,
};

/// How often it is looked what is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// What a new leader gives peers to show up before it asks them who subscribes.
const SETTLE: Duration = Duration::from_secs(3);
/// Other mail waits for the first look-up of a message's subscribers, so a slower forum is postponed.
const FIRST_LOOK_WITHIN: Duration = Duration::from_secs(1);
/// How long a mail server is left alone that cannot be reached: at first, and at most.
const AWAY: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(300));
/// How often a hub asks whether it has claimed a mail.
const CLAIMS_MAX: usize = 3;
/// Mails of one kind to one account: never more than ten in an hour, and five where it goes on.
const PACE: Pace = Pace { burst: 5, every: Duration::from_secs(720) };
/// Accounts whose mails are counted.
const PACES_MAX: usize = 65_536;
/// What digests are called in logs and metrics.
const DIGEST: &str = "digest";

/// A hub that has lost the lead still sends the mails that it has claimed, so every hub has this duty.
const MAIL: Duty = Duty {
    name: "mail",
    about: "hands mail to the mail server",
    runs_on: RunsOn::EveryHub,
    every: CHECK_INTERVAL,
    patience: Duration::from_secs(1800),
    remedy: Action::TestMail,
};

/// What mail is sent with.
pub struct MailerParts {
    /// As the operator wants it.
    pub config: MailConfig,
    /// The links in mails.
    pub links: Arc<Links>,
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

/// Sends mail while this hub leads.
pub struct Mailer {
    config: MailConfig,
    raft: HubRaftNode,
    log: AgreedLog,
    readers: Readers,
    letters: Letters,
    paces: Buckets<(EmailKey, &'static str)>,
    /// Held while a mail is claimed and handed over.
    under_way: Mutex<()>,
    health: parking_lot::Mutex<ServerHealth>,
    shutdown: CancellationToken,
}

/// What one hub has in hand.
struct Desk {
    /// Since when it leads; nothing: it does not.
    leads_since: Option<Instant>,
    /// While it leads.
    news: Option<News>,
    asked: VecDeque<Due>,
    /// When it was looked what was asked for.
    asked_at: Instant,
    notices: VecDeque<Due>,
    postponed: Postponed,
    /// Claimed by this hub, and wanted later.
    again: VecDeque<Due>,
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
                self.mailer.look(&mut self.desk).await;
                if Instant::now() >= self.desk.next_try {
                    self.mailer.work(&mut self.desk).await;
                }
            }
            self.mailer.outcome()
        })
    }
}

impl Mailer {
    /// Nothing is sent before [`Self::run`].
    pub fn new(parts: MailerParts) -> Arc<Self> {
        let MailerParts { config, links, raft, log, windows, io, shutdown } = parts;
        let public_url = links.public_url().to_owned();
        // An alert uses these, and Prometheus does not count the first value of a series as an increase.
        for kind in About::KINDS.into_iter().chain([DIGEST]) {
            counter!("loop_mails_total", "kind" => kind, "outcome" => "refused").increment(0);
            counter!("loop_mails_total", "kind" => kind, "outcome" => "given_up").increment(0);
        }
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

    /// Runs for as long as the hub does, and sends nothing after the shutdown.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let new_shift = || {
                let digests = Digests::new(self.log.clone(), self.readers.windows.clone());
                Box::new(Shift { mailer: &self, desk: Desk::new(Instant::now(), digests) }) as Box<dyn Work>
            };
            duties::run(&MAIL, &self.log, &self.raft, &new_shift).await;
        })
    }

    /// After the shutdown, waits for a mail that is being handed over.
    pub async fn ended(&self, within: Duration) {
        // It is given up with the process.
        let _ = timeout(within, self.under_way.lock()).await;
    }

    /// Hands a test mail to the mail server. An error is a sentence for the operator.
    #[doc(hidden)]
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
    pub fn problem(&self) -> Option<String> {
        self.health.lock().problem(Instant::now())
    }

    fn outcome(&self) -> Result<(), Failure> {
        if let Some(sentence) = self.problem() {
            return Err(Failure::alarm(Urgency::Urgent, sentence));
        }
        let failed_test = self.health.lock().failed_test(Instant::now());
        failed_test.map_or(Ok(()), |sentence| Err(Failure::alarm(Urgency::NotUrgent, sentence)))
    }

    /// Finds out what is due.
    async fn look(&self, desk: &mut Desk) {
        self.look_for_asked(desk);
        if desk.leads_since.is_none_or(|since| since.elapsed() < SETTLE) {
            return;
        }
        let told = |state: &HubState| (state.level() >= level::MAIL).then(|| state.mail().told());
        let Some(told) = self.log.read(told) else { return };
        if desk.notices.is_empty() {
            let again = |messages| look_up(self.readers.clone(), messages, ROWS_WITHIN);
            let found = desk.postponed.retry(Instant::now(), again);
            self.announce(desk, found, told);
        }

        let now = Instant::now();
        // Most forums have no subscribers: then the next messages are looked at.
        while desk.notices.is_empty() && now.elapsed() < CHECK_INTERVAL {
            let news = desk.news.get_or_insert_with(|| self.log.read(News::new));
            let mut said = news.hear(&self.log).await;
            if said.is_empty() {
                return;
            }
            // Of those before it all are told.
            said.retain(|said| said.record >= told.record);
            let messages = said.into_iter().map(|said| {
                let until = now + time_left(said.at, self.log.now());
                Announcement { said: Arc::new(said), told, until }
            });
            let found = look_up(self.readers.clone(), messages.collect(), FIRST_LOOK_WITHIN).await;
            for (message, _) in found.iter().filter(|(_, readers)| readers.is_none()) {
                tracing::info!(forum = %message.said.forum, "mails to subscribers wait for their forum's peers");
            }
            self.announce(desk, found, told);
        }
    }

    /// Queues the mails about these messages, or postpones them. The mails up to `claimed` can no longer be claimed.
    fn announce(&self, desk: &mut Desk, found: LookedUp, claimed: Told) {
        let now = Instant::now();
        for (message, readers) in found {
            let Some(readers) = readers else {
                if let Some(lost) = desk.postponed.add(message, now) {
                    self.give_up("message", Some(lost.said.forum), lost.until);
                }
                continue;
            };
            for (notice, to, about) in readers.into_iter().filter(|(notice, ..)| *notice > message.told) {
                let claim = v1::ClaimMail { asked: 0, record_id: notice.record, user_id: notice.user };
                let due = Due::new(to, About::Message(about), claim, now, message.until);
                if notice > claimed {
                    desk.notices.push_back(due);
                } else if self.is_within_pace(&due) {
                    // This hub has claimed a later mail meanwhile, so no other hub will send this one.
                    desk.notices.push_back(Due { claim: None, ..due });
                }
            }
        }
    }

    /// Counts a mail towards its recipient's rate limit.
    fn is_within_pace(&self, due: &Due) -> bool {
        let is_allowed = self.paces.take(1, &[((due.to, due.about.kind()), PACE)]).is_ok();
        if !is_allowed {
            note(due.about.kind(), "too_many", "");
        }
        is_allowed
    }

    /// Finds out what was asked for. A hub that leads no more is left with what it has claimed.
    fn look_for_asked(&self, desk: &mut Desk) {
        let now = Instant::now();
        desk.asked.clear();
        desk.asked_at = now;
        self.letters.links.set_level(self.log.read(HubState::level));
        if !self.raft.is_leader() || self.log.read(|state| state.sites().backups().is_drill) {
            (desk.leads_since, desk.news) = (None, None);
            desk.notices.clear();
            desk.postponed = Postponed::default();
            if desk.again.is_empty() {
                // This hub makes no further attempt, so it would never learn that the server works again.
                self.health.lock().forget_failures();
            }
            return;
        }
        desk.leads_since = desk.leads_since.or(Some(now));
        self.log.read(|state| {
            desk.asked.extend(state.mail().asked().map(|(number, asked)| {
                let until = now + time_left(asked.asked_at, state.elapsed_time());
                let claim = v1::ClaimMail { asked: number, ..Default::default() };
                Due::new(asked.mail.account, about(asked), claim, now, until)
            }));
        });
    }

    /// The next mail. Whoever asks for one while thousands of subscribers are told does not wait for these.
    fn next(&self, desk: &mut Desk, with_notices: bool) -> Option<Due> {
        if desk.asked_at.elapsed() >= CHECK_INTERVAL {
            self.look_for_asked(desk);
        }
        desk.next(Instant::now(), with_notices)
    }

    /// Sends what is due. Nothing is claimed before the mail server is reached.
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
        loop {
            // Whoever has asked for a mail is served first, and subscribers are served last.
            let due = self.next(desk, queues.is_empty());
            // Another site's digest may have used up what its address may get.
            let is_ready = |queue: &Queue| desk.leads_since.is_some() && desk.digests.is_ready(*queue);
            let queue =
                due.is_none().then(|| std::iter::from_fn(|| queues.pop_front()).find(is_ready)).flatten();
            if due.is_none() && queue.is_none() {
                break;
            }
            let mut conversation = match open.take() {
                Some(conversation) => conversation,
                None => match self.begin(desk).await {
                    Some(conversation) => conversation,
                    None => return due.into_iter().for_each(|due| desk.put_back(due)),
                },
            };
            let _under_way = self.under_way.lock().await;
            let goes_on = match (due, queue) {
                _ if self.shutdown.is_cancelled() => return,
                (Some(due), _) => self.send(due, &mut conversation, desk).await,
                (_, Some(queue)) => self.send_digest(queue, &mut conversation, &mut desk.digests).await,
                (None, None) => break,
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
                desk.away = AWAY.0;
                Some(conversation)
            }
            Err(why) => {
                tracing::warn!(why, again_in_s = desk.away.as_secs(), "the mail server cannot be reached");
                desk.next_try = Instant::now() + desk.away;
                desk.away = (desk.away * 2).min(AWAY.1);
                self.health.lock().unreachable = Some(why);
                None
            }
        }
    }

    /// Claims a mail and hands it over. Whether the conversation goes on.
    async fn send(&self, mut due: Due, conversation: &mut Conversation, desk: &mut Desk) -> bool {
        let kind = due.about.kind();
        if let Some(claim) = due.claim.take()
            && !(self.claim(claim).await && self.is_within_pace(&due))
        {
            return true;
        }
        if Instant::now() >= due.until {
            self.give_up(kind, due.forum(), due.until);
            return true;
        }
        let quotes = matches!(due.about, About::Message(_)) && !due.is_plain;
        let outcome = match self.letter(&due).await {
            Ok(Some(letter)) => self.hand_over(conversation, &letter, kind, quotes).await,
            Ok(None) => {
                note(kind, "too_late", "");
                return true;
            }
            Err(_) => {
                delay_forum(&mut desk.again, due.forum(), Instant::now());
                self.try_later(due, desk);
                return true;
            }
        };
        match outcome {
            Some(Outcome::Refused) if quotes => desk.again.push_front(Due { is_plain: true, ..due }),
            Some(Outcome::NotNow(_)) => self.try_later(due, desk),
            _ => {}
        }
        outcome == Some(Outcome::Delivered)
    }

    /// Keeps a claimed mail for another attempt.
    fn try_later(&self, due: Due, desk: &mut Desk) {
        if let Some(lost) = due.queue_again(&mut desk.again, Instant::now(), self.letters.io.random_id()[0]) {
            self.give_up(lost.about.kind(), lost.forum(), lost.until);
        }
    }

    /// Counts and logs a mail that will never be sent. Before `until`, that happens only for lack of room.
    fn give_up(&self, kind: &'static str, forum: Option<ForumId>, until: Instant) {
        let why = if Instant::now() < until {
            self.log.refusals().count(Resource::Mail);
            "too many mails wait"
        } else {
            "it has waited for over a day"
        };
        counter!("loop_mails_total", "kind" => kind, "outcome" => "given_up").increment(1);
        tracing::warn!(kind, forum = forum.map(tracing::field::display), why, "a mail was given up");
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
        // A leader that is cut off would not know what has been read or erased since.
        if self.log.fresh(self.log.deadline(PROPOSE_WITHIN)).await.is_err() {
            return true;
        }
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
    async fn letter(&self, due: &Due) -> Result<Option<Message>, CallError> {
        let account = self.log.read(|state| {
            let mut account = state.accounts().by_key(&due.to)?.clone();
            if let About::NewAddress(_) = due.about {
                let change = address::waiting(state).find(|change| change.user_id == account.user)?;
                account.email.clone_from(&change.email);
            }
            Some(account)
        });
        let Some(account) = account else { return Ok(None) };
        let about = match &due.about {
            About::Message(notice) => {
                let Some(notice) = self.readers.again(notice, account.user).await? else { return Ok(None) };
                About::Message(Arc::new(Notice { text: notice.text.filter(|_| !due.is_plain), ..notice }))
            }
            asked => asked.clone(),
        };
        Ok(self.letters.write(&about, &account, self.log.now()))
    }

    /// Whether this hub sends the mail, and nobody else ever will.
    async fn claim(&self, claim: v1::ClaimMail) -> bool {
        let request = self.log.new_request();
        for _ in 0..CLAIMS_MAX {
            match self.log.propose_as(request, Body::ClaimMail(claim), PROPOSE_WITHIN).await {
                Ok(()) => return true,
                Err(ProposeError::Rejected(_) | ProposeError::Closed) => return false,
                // Asked again, it is told the same.
                Err(ProposeError::NoLeader | ProposeError::Indeterminate) => {}
            }
        }
        // Unless it was claimed without a word, the next leader finds it.
        false
    }
}

impl Desk {
    fn new(now: Instant, digests: Digests) -> Self {
        Self {
            digests,
            leads_since: None,
            news: None,
            asked: VecDeque::new(),
            asked_at: now,
            notices: VecDeque::new(),
            postponed: Postponed::default(),
            again: VecDeque::new(),
            next_try: now,
            away: AWAY.0,
        }
    }

    /// Who has asked for a mail waits for it.
    fn next(&mut self, now: Instant, with_notices: bool) -> Option<Due> {
        if let Some(due) = self.asked.pop_front() {
            return Some(due);
        }
        let again = self.again.iter().position(|due| due.from <= now);
        again.and_then(|at| self.again.remove(at)).or_else(|| self.notices.pop_front_if(|_| with_notices))
    }

    /// What was asked for and not claimed is found again where it was.
    fn put_back(&mut self, due: Due) {
        match (&due.claim, &due.about) {
            (None, _) => self.again.push_front(due),
            (Some(_), About::Message(_)) => self.notices.push_front(due),
            (Some(_), About::Password(_) | About::Address(_) | About::NewAddress(_)) => {}
        }
    }
}

async fn look_up(readers: Readers, messages: Vec<Announcement>, within: Duration) -> LookedUp {
    let found = join_all(messages.iter().map(|message| readers.of(&message.said, within))).await;
    messages.into_iter().zip(found.into_iter().map(Result::ok)).collect()
}

fn about(asked: &AskedMail) -> About {
    let language = Words::or_english(&asked.mail.language);
    match asked.mail.kind {
        MailKind::Address => About::Address(language),
        MailKind::NewAddress => About::NewAddress(language),
        MailKind::Password | MailKind::Unspecified => About::Password(language),
    }
}

/// `why`: the mail server's answer, if it has not taken the mail.
fn note(kind: &'static str, outcome: &'static str, why: &str) {
    counter!("loop_mails_total", "kind" => kind, "outcome" => outcome).increment(1);
    tracing::info!(kind, outcome, why, "a mail was due");
}
