//! How much clients may ask of this hub: in one session, from one address, in one forum.
//!
//! Soft state of this hub alone: each hub counts for itself. Owns what a call costs and who pays for it; never knows what is said.

use std::{cmp::Reverse, net::IpAddr, time::Duration};

use loop_atomjump::records;
use loop_hub_gateway::{
    AccountAction, AccountRequest, Asker, CallError, Query, Read, ScriptOutput, SiteVisitor, Span,
    chat_admin::{HeldBack, Who},
    write::{self, Write},
};
use loop_net::{
    buckets::{Buckets, Held, Pace, seconds},
    callers::counted,
};
use loop_proto::{
    ids::ForumKey,
    php_params::Params,
    v1::{self, site_request::Action},
};

use crate::{
    config::{LimitsConfig, PerMinute},
    windows::LOADED_MESSAGES,
};

const MINUTE: Duration = Duration::from_secs(60);
/// Buckets for messages, and as many for reads.
const BUCKETS_MAX: usize = 65_536;
/// What a new message costs. Everything else that changes something costs one: that its author goes on, or has stopped; its last words;
/// its removal.
const MESSAGE: u32 = 4;
/// What a call costs, in reads, for which volunteers' machines are asked: older messages take some hundred kilobytes of somebody's line, and
/// a search in all of a forum more than a megabyte.
const OF_PEERS: u32 = 10;
/// Fetching so many older messages from a peer costs about as much as a read.
const ROWS_FOR_A_READ: usize = 50;
/// Trying so many sites for a browser's resumed sessions costs about as much as a read.
const SITES_FOR_A_READ: usize = 32;
/// A longer page may need more than a hub keeps of a forum.
const CHEAP_PAGE_MAX: usize = 100;

/// Everybody's buckets.
pub struct Limits {
    messages: Limited,
    reads: Limited,
}

/// Those for one kind of calls.
struct Limited {
    per_minute: PerMinute,
    /// What one costs.
    each: u32,
    /// The options for a session, an address and a forum.
    options: [&'static str; 3],
    buckets: Buckets<Who>,
}

impl Limits {
    /// As the operator wants it.
    pub fn new(config: LimitsConfig) -> Self {
        let limited = |per_minute, each, options| Limited {
            per_minute,
            each,
            options,
            buckets: Buckets::new(BUCKETS_MAX),
        };
        let of_messages = ["session-messages-per-min", "address-messages-per-min", "forum-messages-per-min"];
        let of_reads = ["session-reads-per-min", "address-reads-per-min", "forum-reads-per-min"];
        Self {
            messages: limited(config.messages, MESSAGE, of_messages),
            reads: limited(config.reads, 1, of_reads),
        }
    }

    /// Takes the cost of a write from the buckets of its session, its address and its forum, or refuses it.
    pub fn charge(&self, write: &Write) -> Result<(), CallError> {
        let client = &write.client;
        let take = |limited: &Limited, tokens| {
            let payers = limited.payers(&client.session_id, counted(client.address), Some(write.forum.key));
            limited.take_of(tokens, payers)
        };
        if matches!(write.action, write::Action::Revise(..)) {
            // A revision writes the whole message again, which a peer may have to send first.
            take(&self.messages, MESSAGE)?;
            return take(&self.reads, OF_PEERS);
        }
        take(&self.messages, if write.creates_message() { MESSAGE } else { 1 })
    }

    /// Takes the cost of a read, or refuses it. `is_far_behind` says that it follows a forum from far back in the log.
    pub fn charge_read(&self, Read { asker, query }: &Read, is_far_behind: bool) -> Result<(), CallError> {
        let asks_peers = match query {
            // The first is part of a post, and the second is charged only if it needs more than a look at the state.
            Query::HasSession | Query::IsUser { .. } => return Ok(()),
            // Its cost depends on the cache, and `charge_counts` takes it.
            Query::Counts(_) => return Ok(()),
            Query::Identity | Query::Unread { .. } => false,
            Query::Page(span, limit) | Query::PageAsJson(span, limit) => {
                *span != Span::Newest || *limit > CHEAP_PAGE_MAX
            }
            Query::Latest(before, _) => before.is_some(),
            Query::Events { .. } | Query::Follow(_) => is_far_behind,
            Query::Script(script, ScriptOutput::Rendered | ScriptOutput::Changes(_)) => {
                is_long(&script.params)
            }
            Query::Message(_) | Query::Search(_) | Query::Script(..) => true,
        };
        if asks_peers { self.read_of_peers(asker) } else { self.read(asker) }
    }

    /// Takes the cost of a request about an account, or refuses it.
    pub fn charge_account(&self, request: &AccountRequest) -> Result<(), CallError> {
        match request.action {
            AccountAction::Standing => self.read(&request.asker),
            _ => self.messages.take(1, &request.asker),
        }
    }

    /// Takes the cost of a read that this hub answers from its memory.
    pub fn read(&self, asker: &Asker) -> Result<(), CallError> {
        self.reads.take(1, asker)
    }

    /// Takes the cost of a read for which peers are asked, such as a search, a download, or a page of older messages.
    pub fn read_of_peers(&self, asker: &Asker) -> Result<(), CallError> {
        self.reads.take(OF_PEERS, asker)
    }

    /// Takes the cost of older messages that were fetched for a client from its address. Nobody knows beforehand how many a request needs.
    /// So that request goes on, and the next one waits if the address has spent too much.
    pub fn charge_rows(&self, from: IpAddr, rows: usize) {
        self.overdraw_reads(from, rows / ROWS_FOR_A_READ);
    }

    /// Takes the cost of trying so many sites for a browser's resumed sessions from its address. It refuses only an address that is
    /// overdrawn already, so a logout is possible even if it costs more than a burst.
    pub fn charge_sites(&self, from: IpAddr, sites: usize) -> Result<(), CallError> {
        let reads = sites / SITES_FOR_A_READ;
        if reads > 0 {
            self.reads.take_of(0, self.reads.payers("", counted(from), None))?;
            self.overdraw_reads(from, reads);
        }
        Ok(())
    }

    fn overdraw_reads(&self, from: IpAddr, reads: usize) {
        let tokens = u32::try_from(reads).unwrap_or(u32::MAX);
        for (who, pace) in self.reads.payers("", counted(from), None) {
            self.reads.buckets.overdraw(tokens, (&who, pace));
        }
    }

    /// Takes the cost of a request for counts. Each `uncached` forum has to be loaded, which costs as much as its list would.
    pub fn charge_counts(&self, asker: &Asker, uncached: usize) -> Result<(), CallError> {
        self.reads.take(OF_PEERS.saturating_add(u32::try_from(uncached).unwrap_or(u32::MAX)), asker)
    }

    /// Whether somebody from this address may look for others who read a forum: that costs as much as reading it.
    pub fn meet(&self, session_id: &str, from: Option<IpAddr>, forum: ForumKey) -> Result<(), CallError> {
        self.reads.take_of(1, self.reads.payers(session_id, from, Some(forum)))
    }

    /// Whether somebody from this address may ask for what is in no forum.
    pub fn look_up(&self, from: IpAddr) -> Result<(), CallError> {
        self.reads.take_of(OF_PEERS, self.reads.payers("", counted(from), None))
    }

    /// Whether somebody from this address may send a message that is in no forum.
    pub fn direct_message(&self, from: IpAddr) -> Result<(), CallError> {
        self.messages.take_of(MESSAGE, self.messages.payers("", counted(from), None))
    }

    /// Whether a request about a site may be served. Those that store something for a visitor cost as much as a message.
    pub fn site(&self, request: &v1::SiteRequest, visitor: &SiteVisitor) -> Result<(), CallError> {
        let (limited, tokens) = match request.action {
            Some(Action::Report(_) | Action::Block(_) | Action::Create(_) | Action::AddModerator(_)) => {
                (&self.messages, MESSAGE)
            }
            Some(Action::EraseSelf(_) | Action::InviteModerator(_) | Action::AcceptInvitation(_)) => {
                (&self.messages, MESSAGE)
            }
            Some(Action::LeaveAddress(_) | Action::CreateWebhook(_) | Action::TestWebhook(_)) => {
                (&self.messages, MESSAGE)
            }
            Some(Action::ClaimForum(_) | Action::SetForumPassword(_) | Action::AddSubscriber(_)) => {
                (&self.messages, MESSAGE)
            }
            Some(Action::SignIn(_) | Action::Resume(_)) => (&self.messages, 1),
            Some(
                Action::ListInbox(_)
                | Action::ListForums(_)
                | Action::ListMembers(_)
                | Action::DeleteMessages(_)
                | Action::ExportData(_)
                | Action::ExportSite(_)
                | Action::DownloadConversation(_)
                | Action::ExportCustomer(_)
                | Action::EraseCustomer(_)
                | Action::ListConversations(_)
                | Action::SearchConversations(_)
                | Action::ListModeration(_)
                | Action::ShowConversation(_)
                | Action::PreviewRetention(_)
                | Action::ShowConfinement(_)
                | Action::SetConfinement(_)
                | Action::TryText(_),
            ) => (&self.reads, OF_PEERS),
            _ => (&self.reads, 1),
        };
        limited.take_of(tokens, limited.payers(&visitor.session_id, counted(visitor.from), None))
    }

    /// Returns whether a request for a site's settings may be served. A new logo costs as much as a message.
    pub fn settings(&self, change: &v1::Settings, visitor: &SiteVisitor) -> Result<(), CallError> {
        let (limited, tokens) =
            if change.logo().is_empty() { (&self.reads, 1) } else { (&self.messages, MESSAGE) };
        limited.take_of(tokens, limited.payers(&visitor.session_id, counted(visitor.from), None))
    }

    /// Who is held back, and was refused most often, first.
    pub fn held_back(&self) -> Vec<HeldBack> {
        let mut all: Vec<HeldBack> =
            [&self.messages, &self.reads].into_iter().flat_map(Limited::held_back).collect();
        all.sort_by_key(|one| Reverse(one.held.refused));
        all
    }

    /// How many buckets are kept, each with the most there may be.
    pub fn held(&self) -> [(&'static str, (usize, usize)); 2] {
        [("message_limits", self.messages.buckets.kept()), ("read_limits", self.reads.buckets.kept())]
    }
}

/// Whether one of AtomJump's pages asks for a longer list than what this hub has of a forum, or for an older part of it.
fn is_long(params: &Params) -> bool {
    let is_longer = usize::try_from(records(params)).is_ok_and(|records| records > LOADED_MESSAGES);
    is_longer || params.non_empty("before").is_some()
}

impl Limited {
    fn take(&self, tokens: u32, asker: &Asker) -> Result<(), CallError> {
        self.take_of(
            tokens,
            self.payers(&asker.client.session_id, counted(asker.client.address), asker.forum_key()),
        )
    }

    /// Who pays for a session's request from an address, if it can be counted, to a forum.
    fn payers(&self, session_id: &str, from: Option<IpAddr>, forum: Option<ForumKey>) -> Vec<(Who, Pace)> {
        let PerMinute { session, address, forum: of_forum } = self.per_minute;
        // Robots have no session.
        let session = self.pace(session).filter(|_| !session_id.is_empty());
        let of = [
            session.map(|pace| (Who::Session(session_id.to_owned()), pace)),
            from.map(Who::Address).zip(self.pace(address)),
            forum.map(Who::Forum).zip(self.pace(of_forum)),
        ];
        of.into_iter().flatten().collect()
    }

    fn take_of(&self, tokens: u32, of: Vec<(Who, Pace)>) -> Result<(), CallError> {
        if of.is_empty() {
            return Ok(());
        }
        // Where an operator allows little, what costs more takes all there is.
        let tokens = of.iter().fold(tokens, |tokens, (_, pace)| tokens.min(pace.burst));
        self.buckets.take(tokens, &of).map_err(|wait| CallError::TooFast(seconds(wait)))
    }

    /// A third of a minute's worth at once: people come together, and answer one another quickly. `None`: there is no limit.
    fn pace(&self, per_minute: u32) -> Option<Pace> {
        let tokens = per_minute * self.each;
        (tokens > 0).then(|| Pace { burst: (tokens / 3).max(self.each), every: MINUTE / tokens })
    }

    fn held_back(&self) -> Vec<HeldBack> {
        let named = |held: Held<Who>| {
            let [of_session, of_address, of_forum] = self.options;
            let (limit, per_minute) = match &held.who {
                Who::Session(_) => (of_session, self.per_minute.session),
                Who::Address(_) => (of_address, self.per_minute.address),
                Who::Forum(_) => (of_forum, self.per_minute.forum),
            };
            HeldBack { held, limit, per_minute }
        };
        self.buckets.held().into_iter().map(named).collect()
    }
}

#[cfg(test)]
mod tests {
    use loop_atomjump::post::Post;
    use loop_hub_gateway::{Client, Script, SessionKind, Target};
    use loop_proto::ids::RequestId;
    use tokio::time::advance;

    use super::*;

    const HOME: &str = "192.0.2.1";

    fn client(session: &str, from: &str) -> Client {
        Client {
            session_id: session.into(),
            session_kind: SessionKind::Named,
            address: from.parse().unwrap(),
            is_local: false,
            is_foreign: false,
            foreign_origin: None,
            stated_site: None,
            proof: None,
            base_url: String::new(),
            payment_page: false,
            headers: Vec::new(),
        }
    }

    fn post(session: &str, from: &str) -> Write {
        let action = write::Action::Post(Post::new("", "hello"));
        Write::new(RequestId([0; 16]), client(session, from), Target::named("ajps_test"), action)
    }

    fn ann() -> Asker {
        Asker { client: client("ann", HOME), forum: Some(Target::named("ajps_test")) }
    }

    /// How many of so many messages are taken at once, each from this address and by this session.
    fn taken(limits: &Limits, many: usize, from: &str, session: impl Fn(usize) -> String) -> usize {
        (0..many).filter(|at| limits.charge(&post(&session(*at), from)).is_ok()).count()
    }

    #[tokio::test(start_paused = true)]
    async fn one_person_sends_ten_messages_at_once_and_then_one_every_two_seconds() {
        let limits = Limits::new(LimitsConfig::USUAL);
        assert_eq!(taken(&limits, 20, HOME, |_| "ann".into()), 10);
        assert_eq!(limits.charge(&post("ann", HOME)), Err(CallError::TooFast(2)));
        assert_eq!(limits.charge(&post("bob", HOME)), Ok(()));
        advance(Duration::from_secs(2)).await;
        assert_eq!(taken(&limits, 5, HOME, |_| "ann".into()), 1);
        assert_eq!(limits.read(&ann()), Ok(()), "reading is another matter");
    }

    #[tokio::test(start_paused = true)]
    async fn a_school_says_hello_at_once_and_whoever_is_somebody_new_each_time_is_one_address() {
        let limits = Limits::new(LimitsConfig::USUAL);
        assert_eq!(taken(&limits, 200, HOME, |at| format!("pupil{at}")), 200);
        assert_eq!(taken(&limits, 1000, HOME, |at| format!("flood{at}")), 0);
        assert_eq!(taken(&limits, 1, "2001:db8::1", |_| "ann".into()), 1);
        let held = limits.held_back();
        assert_eq!((held.len(), held[0].limit, held[0].per_minute), (1, "address-messages-per-min", 600));
        assert_eq!(held[0].held.refused, 1000);
    }

    #[tokio::test(start_paused = true)]
    async fn searches_cost_more_than_reads_and_are_served_where_few_reads_are_allowed() {
        let searches = |session| {
            let reads = PerMinute { session, ..PerMinute::default() };
            let limits = Limits::new(LimitsConfig { reads, ..LimitsConfig::default() });
            (0..1000).filter(|_| limits.read_of_peers(&ann()).is_ok()).count()
        };
        assert_eq!((searches(1200), searches(3)), (40, 1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_list_that_peers_are_asked_for_costs_as_much_as_a_search() {
        let reads = |asked: &str| {
            let limits = Limits::new(LimitsConfig::USUAL);
            let params = Params::parse(format!("records={asked}").as_bytes(), b"", Default::default());
            let script = Script {
                endpoint: v1::Endpoint::SearchChat,
                params: params.unwrap(),
                query: "".into(),
                form: "".into(),
            };
            let read = Read { asker: ann(), query: Query::Script(script, ScriptOutput::Rendered) };
            (0..1000).filter(|_| limits.charge_read(&read, false).is_ok()).count()
        };
        // AtomJump's page asks for 25, and for 500 once somebody wants to see more; ours for what stands before a message.
        assert_eq!(["", "25", "-1", "200", "500", "25&before=7"].map(reads), [400, 400, 400, 400, 40, 40]);
    }

    #[tokio::test(start_paused = true)]
    async fn each_forum_that_has_to_be_loaded_costs_a_read() {
        let requests = |forums| {
            let limits = Limits::new(LimitsConfig::USUAL);
            (0..1000).filter(|_| limits.charge_counts(&ann(), forums).is_ok()).count()
        };
        assert_eq!([0, 10, 100].map(requests), [40, 20, 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_waits_until_it_has_paid_for_its_rows_but_never_for_long() {
        let limits = Limits::new(LimitsConfig::USUAL);
        let fetch = |pages, rows| (0..pages).for_each(|_| limits.charge_rows(HOME.parse().unwrap(), rows));
        fetch(100_000, 20);
        assert_eq!(limits.read(&ann()), Ok(()), "a large desk's short conversations can be exported");

        // A burst has 2,000 full pages, and a second pays for 100 more.
        fetch(2250, 500);
        assert_eq!(limits.read(&ann()), Err(CallError::TooFast(3)));
        assert_eq!(limits.read(&Asker { client: client("ann", "192.0.2.2"), ..ann() }), Ok(()));
        advance(Duration::from_secs(3)).await;
        assert_eq!(limits.read(&ann()), Ok(()));

        fetch(100_000, 500);
        assert_eq!(limits.read(&ann()), Err(CallError::TooFast(21)));
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_pays_for_many_sites_and_is_never_locked_out_by_them() {
        let limits = Limits::new(LimitsConfig::USUAL);
        let home = HOME.parse().unwrap();
        let served = |sites| (0..1000).filter(|_| limits.charge_sites(home, sites).is_ok()).count();
        assert_eq!(served(1000 * SITES_FOR_A_READ), 21, "a burst has 20,000 reads");
        assert_eq!(served(SITES_FOR_A_READ - 1), 1000, "a few sites cost nothing, even in debt");

        advance(MINUTE).await;
        assert_eq!(served(1_000_000 * SITES_FOR_A_READ), 1);
        advance(Duration::from_secs(20)).await;
        assert_eq!(served(1_000_000 * SITES_FOR_A_READ), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_pays_for_whatever_it_asks_for() {
        let (limits, home) = (Limits::new(LimitsConfig::USUAL), HOME.parse().unwrap());
        assert_eq!((0..10_000).filter(|_| limits.look_up(home).is_ok()).count(), 2000);
        assert_eq!(limits.meet("ann", Some(home), ForumKey::of_name(b"x")), Err(CallError::TooFast(1)));
        let other = Some("192.0.2.2".parse().unwrap());
        let meets = |_: &i32| limits.meet("bob", other, ForumKey::of_name(b"x")).is_ok();
        assert_eq!((0..1000).filter(meets).count(), 400, "as many as may be read in a session");
    }

    #[tokio::test(start_paused = true)]
    async fn a_proxy_that_does_not_say_for_whom_it_asks_is_many_and_nothing_is_no_limit() {
        let limits = Limits::new(LimitsConfig::USUAL);
        assert_eq!(taken(&limits, 900, "127.0.0.1", |at| format!("visitor{at}")), 900);
        let none = Limits::new(LimitsConfig::default());
        assert_eq!(taken(&none, 10_000, HOME, |_| "ann".into()), 10_000);
        assert_eq!(none.held().map(|(_, (kept, _))| kept), [0, 0]);
    }
}
