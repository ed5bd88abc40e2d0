//! One request, from head to answer. Owns the order of things; the parts know the rules.

mod circle_page;
mod join;
mod sharing;
mod typed;

use std::{io, net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::stream::{BoxStream, StreamExt};
use http::{Method, Request, StatusCode, header::UPGRADE, request::Parts};
use hyper::body::{Body, Incoming};
use loop_atomjump::Answer as Made;
use loop_net::{buckets::Buckets, callers::FromThisMachine, forwarded};
use loop_proto::{ids::ForumKey, overload::Resource, v1::Endpoint};
use tokio::{sync::SemaphorePermit, time::Instant};
use tokio_util::sync::CancellationToken;

use super::{
    account_forms,
    answer::{self, Answer},
    answer_body::AnswerBody,
    appearance::PageLook,
    ask::{self, in_time},
    assets, assist, base_url,
    body::{Bodies, Form, waits_for_continue},
    config::HttpConfig,
    conversation,
    environment::Environment,
    forms, mail_links, measure,
    mount::Mounts,
    moved_images::NewOrigin,
    pages, payment, plugins,
    programs::{self, ForumRpc, Services},
    readiness,
    route::{self, RequestPath, Route},
    sender,
    shim::{self, Call, Door, Head, Parsed, Refusal, ReplyContext, Rules},
    sites,
    slots::{Slots, Wanted},
    statics::{Public, Statics},
    uploads::{self, Uploads},
    watching::{self, Watching},
    write_forms,
};
use crate::gateway::{
    Asker, CallError, Change, Downloaded, FromReply, Gateway, Identified, MessageError, Query, Read, Script,
    ScriptOutput,
};

/// Everything a request needs.
pub struct Edge {
    config: HttpConfig,
    rules: Rules,
    gateway: Arc<dyn Gateway>,
    mounts: Mounts,
    env: Arc<dyn Environment>,
    statics: Arc<Statics>,
    bodies: Bodies,
    uploads: Uploads,
    slots: Slots,
    watching: Watching,
    followers: programs::Followers,
    services: Services,
    answers: measure::Answers,
    join_checks: Buckets<IpAddr>,
}

/// Addresses whose checks of invitations are counted.
const JOIN_ADDRESSES_MAX: usize = 65_536;

/// An answer, and what is noted about it.
struct Answered {
    answer: Answer,
    label: &'static str,
    forum: Option<ForumKey>,
    /// The body nobody read.
    unread: Option<Incoming>,
}

impl Edge {
    /// Fails if the operator's folder of files cannot be opened.
    pub fn new(
        config: HttpConfig,
        gateway: Arc<dyn Gateway>,
        mounts: Mounts,
        env: Arc<dyn Environment>,
        shutdown: CancellationToken,
    ) -> io::Result<Self> {
        let rules = Rules {
            url_bytes_max: config.url_bytes_max,
            trusted_proxies: config.trusted_proxies.clone(),
            offers: config.offers.clone(),
        };
        let refusals = env.refusals();
        let statics = Statics::new(&config, gateway.clone(), mounts.assist.is_some(), refusals.clone())?;
        let watching = Watching::new(config.lasting_max, refusals.of(Resource::Connections), shutdown);
        let rpc = ForumRpc::among(watching.clone(), gateway.clone(), env.clone(), &config);
        Ok(Self {
            services: Services::new(rpc),
            rules,
            statics: Arc::new(statics),
            bodies: Bodies::new(
                config.form_bytes_max,
                config.form_bytes_total_max,
                config.body_timeout,
                &refusals,
            ),
            uploads: Uploads::new(&config, gateway.clone(), refusals.clone()),
            slots: Slots::new(config.requests_max, refusals),
            watching,
            followers: programs::Followers::default(),
            answers: measure::Answers::default(),
            join_checks: Buckets::new(JOIN_ADDRESSES_MAX),
            config,
            gateway,
            mounts,
            env,
        })
    }

    /// Answers one request.
    pub async fn answer(&self, mut request: Request<Incoming>) -> Answer {
        let began = Instant::now();
        let _held = self.answers.begin();
        if !self.config.offers.is_public && forwarded::is_from_this_machine(&request) {
            request.extensions_mut().insert(FromThisMachine);
        }
        let is_of_page = programs::web::is_call(&request);
        if is_of_page || programs::is_call(&request) {
            let answer = self.program(request).await;
            self.answers.note("forum_service", programs::status::class(&answer), None, began.elapsed());
            let answer = if is_of_page { programs::web::to_page(answer) } else { answer };
            return answer::dated(answer, self.env.unix_seconds());
        }
        // Others, such as curl, ask whether they may go on with HTTP/2.
        let upgrades =
            request.headers().get(UPGRADE).is_some_and(|to| to.as_bytes().eq_ignore_ascii_case(b"websocket"));
        if let Some(page) = circle_page::answer(&request).filter(|_| !self.gateway.awaits_restore()) {
            return self.lasting("devices", self.sender(&request), page);
        }
        if let Some((mount, label)) = self.mounts.at(request.uri().path(), upgrades) {
            let from = self.sender(&request);
            let must_wait =
                label != "metrics" && request.method() != Method::OPTIONS && self.gateway.awaits_restore();
            let admitted = if must_wait { Err(readiness::RESTORING) } else { mount.admits(from) };
            let answer = match admitted {
                Ok(()) => mount.answer(request, from).await.map(AnswerBody::from),
                Err(error) => answer::unserved(&error),
            };
            return self.lasting(label, from, answer);
        }
        // During a restore, `dispatch` refuses it.
        if route::is_assist(request.uri().path())
            && self.mounts.assist.is_some()
            && !self.gateway.awaits_restore()
        {
            let from = self.sender(&request);
            return self.lasting(route::label(Route::Assist), from, self.introduce(request).await);
        }
        let (parts, body) = request.into_parts();
        let Answered { answer, label, forum, unread } = if route::is_api(parts.uri.path()) {
            let mut unread = Some(body);
            simple(self.api(&parts, &mut unread).await, "api", unread)
        } else {
            self.dispatch(&parts, body).await
        };
        let (status, mut answer) = (answer.status().as_u16(), watching::outlasting(&parts, answer));
        let by_https = base_url::is_https(&parts, &self.config.trusted_proxies);
        answer::guard_cookies(&mut answer, by_https);
        if let Some(hsts) = self.config.offers.hsts.filter(|_| by_https && base_url::is_of_one_host(&parts)) {
            answer::insist_on_https(&mut answer, hsts);
        }
        if let Some(body) = unread.filter(|body| !body.is_end_stream() && !waits_for_continue(&parts.headers))
        {
            self.bodies.discard(body).await;
        }
        self.answers.note(label, status, forum, began.elapsed());
        answer::finish(answer, parts.method == Method::HEAD, self.env.unix_seconds())
    }

    fn sender(&self, request: &Request<Incoming>) -> IpAddr {
        sender::address(request.headers(), request.extensions(), &self.config.trusted_proxies)
    }

    /// The answer of a service that may go on with its connection as something else than HTTP.
    fn lasting(&self, label: &'static str, from: IpAddr, mut answer: Answer) -> Answer {
        if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
            match self.watching.enter_for_good(from) {
                Some(place) => drop(answer.extensions_mut().insert(place)),
                None => answer = answer::crowded(),
            }
        }
        measure::counted(label, answer.status().as_u16());
        answer::dated(answer, self.env.unix_seconds())
    }

    async fn dispatch(&self, parts: &Parts, body: Incoming) -> Answered {
        if self.gateway.awaits_restore() && readiness::waits_for_restore(parts) {
            return simple(answer::unserved(&readiness::RESTORING), "refused", Some(body));
        }
        if parts.method == Method::OPTIONS {
            let path = parts.uri.path();
            let of_all_sites = match programs::web::is_path(path) {
                true => Some(programs::web::SENT),
                false => {
                    route::is_for_all_sites(RequestPath::of(path).route(false)).then_some("last-event-id")
                }
            };
            return simple(answer::methods(of_all_sites), "options", Some(body));
        }
        let head = match shim::head(parts, &self.rules) {
            Ok(head) => head,
            Err(refusal) => return simple(answer::refused(refusal), "refused", Some(body)),
        };
        if self.config.offers.mails && mail_links::is_one(head.route, parts) {
            return self.follow(parts, &head, body).await;
        }
        let (label, hubs) = (route::label(head.route), || self.gateway.hub_http_addrs());
        let answer = match head.route {
            Route::Peer(endpoint) => return self.scripted(parts, &head, endpoint, body).await,
            Route::Watch => self.watch(parts, &head).await,
            Route::Search => self.search(parts, &head).await,
            Route::Unread => self.unread(parts, &head).await,
            Route::Revise => return self.revise(parts, &head, body).await,
            Route::Upload => return self.upload(parts, &head, body).await,
            Route::Plugin if self.config.offers.plugins => return self.plugin(parts, &head, body).await,
            Route::ImageExists => uploads::exists(parts),
            Route::MissingImage => uploads::missing(),
            Route::File => self.file_or_invitation(parts, &head).await,
            Route::Front if self.gateway.hosting(head.is_local).is_sites_only => pages::plain_front(),
            Route::Front => pages::front(&self.config, &head.base_url, &hubs()),
            Route::Site => return self.site(parts, &head, body).await,
            Route::Join => return self.join(parts, &head, body).await,
            Route::EmbedPage if self.offers_forum(parts, &head) => pages::embed(&head.base_url, &hubs()),
            Route::SitesPage | Route::EmbedPage => {
                pages::sites(&head.base_url, &hubs(), mail_links::language(parts))
            }
            Route::PrivacyPage => pages::privacy(self.gateway.exposure(), parts.uri.query()),
            Route::Hubs => pages::hubs(&head.base_url, &hubs()),
            Route::AssistNames if self.mounts.assist.is_some() => self.names(parts, &head).await,
            Route::AssistSavings => self.savings(parts),
            Route::RealtimePage if self.mounts.has_realtime() => pages::realtime(&head.base_url, &hubs()),
            Route::MultiPage if self.mounts.has_realtime() => pages::multi(hubs().len()),
            Route::RealtimePage | Route::MultiPage => answer::no_such_script(),
            Route::Running => pages::running(&head.base_url, self.env.unix_seconds()),
            Route::InitSessions => self.init_sessions(parts),
            Route::CheckStatus => self.check_status(),
            Route::Feedback => answer::redirect("index.php"),
            Route::TypingCron => answer::with_body(StatusCode::OK, answer::HTML, ""),
            Route::Payment => payment::answer(self.config.offers.payment_url.as_deref(), shim::query(parts)),
            Route::Health => answer::sentence(StatusCode::OK, "alive"),
            Route::Ready => readiness::status(&self.gateway.health()),
            Route::Link => answer::sends_no_mail(),
            Route::NoSuchScript
            | Route::Plugin
            | Route::Unsubscribe
            | Route::Realtime
            | Route::Assist
            | Route::AssistNames => answer::no_such_script(),
        };
        simple(answer, label, Some(body))
    }

    /// Returns whether `/embed` hands out the snippet of a forum outside sites. It does so only if that snippet would work.
    fn offers_forum(&self, parts: &Parts, head: &Head<'_>) -> bool {
        let hosting = self.gateway.hosting(head.is_local);
        let is_wanted = parts.uri.query() == Some("forum") || !hosting.has_sites;
        is_wanted && !hosting.is_sites_only
    }

    fn check_status(&self) -> Answer {
        if !self.gateway.health().ready {
            return answer::unserved_without_text(&CallError::NoPeer);
        }
        let mut answer = answer::with_body(StatusCode::OK, answer::HTML, "");
        answer::session_headers(answer.headers_mut());
        answer
    }

    async fn site(&self, parts: &Parts, head: &Head<'_>, body: Incoming) -> Answered {
        let label = route::label(head.route);
        let read = self.bodies.read(body, head.from, waits_for_continue(&parts.headers)).await;
        let answer = match (read, self.slots.take(Wanted::Change)) {
            (Ok(json), Some(_slot)) => {
                sites::answer(
                    &*self.gateway,
                    (parts, head, &json.bytes),
                    &*self.env,
                    self.config.write_within,
                )
                .await
            }
            (Ok(_), None) => answer::crowded(),
            (Err(error), _) => answer::body_refused(error),
        };
        simple(answer, label, None)
    }

    async fn file(&self, parts: &Parts, head: &Head<'_>) -> Answer {
        let Some(_slot) = self.slots.take(Wanted::File) else { return answer::crowded() };
        let answer = self.statics.answer(parts, head, &self.config).await;
        let is_public = answer.extensions().get::<Public>().is_some();
        assist::show_to_sites(answer, parts, self.mounts.assist.as_deref().filter(|_| is_public))
    }

    async fn names(&self, parts: &Parts, head: &Head<'_>) -> Answer {
        let known = (&self.statics, &*self.gateway);
        let Some(_slot) = self.slots.take(Wanted::File) else { return answer::crowded() };
        let answer = assist::names(parts, head.from, known, &self.config).await;
        assist::show_to_sites(answer, parts, self.mounts.assist.as_deref())
    }

    /// One of AtomJump's scripts.
    async fn scripted(&self, parts: &Parts, head: &Head<'_>, endpoint: Endpoint, body: Incoming) -> Answered {
        let label = route::label(head.route);
        let mut unread = Some(body);
        let (form, _slot) = match self.asked(parts, head, &mut unread, Wanted::of(endpoint)).await {
            Ok(asked) => asked,
            Err(answer) => return simple(answer, label, unread),
        };
        match shim::decode(parts, head, endpoint, form.bytes.clone(), &*self.env) {
            Ok(Parsed::Call(call)) => {
                let label = route::label(Route::Peer(call.reply.endpoint));
                let forum = call.asker.forum_key();
                let is_page = call.reply.endpoint == Endpoint::ChatPage;
                let origins = is_page
                    .then(|| self.gateway.framing_origins(call.asker.forum_name().unwrap_or_default()));
                if let Some(refusal) =
                    origins.as_ref().and_then(|origins| sites::refuse_widget(&call, origins))
                {
                    return simple(refusal, label, unread);
                }
                let mut answer = self.call(*call).await;
                if let Some(origins) = origins {
                    sites::limit_framing(&mut answer, &origins);
                    answer = assets::compress_first_visit(answer, parts).await;
                }
                Answered { answer, label, forum, unread }
            }
            Ok(Parsed::Nothing(call)) => {
                simple(answer::nothing_removed(&call.reply, self.env.unix_seconds()), label, unread)
            }
            Ok(Parsed::Running) => {
                simple(pages::running(&head.base_url, self.env.unix_seconds()), "running", unread)
            }
            Err(refusal) => simple(answer::refused(refusal), label, unread),
        }
    }

    /// A script of an AtomJump plugin, as a volunteer's own server has it.
    async fn plugin(&self, parts: &Parts, head: &Head<'_>, body: Incoming) -> Answered {
        let label = route::label(head.route);
        let mut unread = Some(body);
        let (form, _slot) = match self.asked(parts, head, &mut unread, Wanted::Look).await {
            Ok(asked) => asked,
            Err(answer) => return simple(answer, label, unread),
        };
        let parsed = shim::decode(parts, head, Endpoint::Unspecified, form.bytes.clone(), &*self.env);
        let Call { asker, script, reply, .. } = match parsed {
            Ok(Parsed::Call(call)) => *call,
            Ok(Parsed::Nothing(_) | Parsed::Running) => {
                return simple(answer::no_such_script(), label, unread);
            }
            Err(refusal) => return simple(answer::refused(refusal), label, unread),
        };
        let path = head.place.decoded.as_deref().unwrap_or_default().trim_start_matches('/');
        let output = ScriptOutput::Plugin(path.to_owned());
        let said = self.read_script(asker, script, output, self.config.write_within).await;
        let answer = match said {
            Ok(said) => plugins::answer(&reply.callback, said),
            Err(error) => answer::unserved(&error),
        };
        simple(answer, label, unread)
    }

    /// A forum that somebody watches.
    async fn watch(&self, parts: &Parts, head: &Head<'_>) -> Answer {
        let Some(place) = self.watching.enter(head.from) else { return answer::crowded() };
        let Call { asker, script, reply, .. } = match self.reader(parts, head) {
            Ok(reader) => reader,
            Err(refusal) => return answer::refused(refusal),
        };
        let output = ScriptOutput::Changes(watching::through(&parts.headers));
        match self
            .read_script::<BoxStream<'static, Change>>(asker, script, output, self.config.read_within)
            .await
        {
            Ok(mut changes) => {
                if self.mounts.assist.is_some() {
                    let gateway = self.gateway.clone();
                    changes =
                        changes.map(move |change| assist::change_with_hashes(change, &*gateway)).boxed();
                }
                if let Some(origin) = NewOrigin::of(&head.base_url, &*self.gateway) {
                    let gateway = self.gateway.clone();
                    changes = changes.map(move |change| origin.change(change, &*gateway)).boxed();
                }
                answer::watched(&reply, watching::events(changes, place), self.env.unix_seconds())
            }
            Err(error) => answer::unserved(&error),
        }
    }

    /// What somebody looks for in a forum.
    async fn search(&self, parts: &Parts, head: &Head<'_>) -> Answer {
        let Some(_slot) = self.slots.take(Wanted::Look) else { return answer::crowded() };
        let Call { asker, script, reply, .. } = match self.reader(parts, head) {
            Ok(reader) => reader,
            Err(refusal) => return answer::refused(refusal),
        };
        let mut found =
            self.read_script(asker, script, ScriptOutput::Search, self.config.search_within).await;
        if let Some(origin) = NewOrigin::of(&head.base_url, &*self.gateway) {
            found = found.map(|made| origin.answer(made, &reply.named, &*self.gateway));
        }
        let mut answer = self.told(&reply, found);
        answer::show_to_all_sites(answer.headers_mut());
        answer
    }

    async fn unread(&self, parts: &Parts, head: &Head<'_>) -> Answer {
        let mut answer = match (self.slots.take(Wanted::Look), self.reader(parts, head)) {
            (Some(_slot), Ok(reader)) => {
                conversation::unread(&*self.gateway, reader, self.config.read_within).await
            }
            (None, _) => answer::crowded(),
            (_, Err(refusal)) => answer::refused(refusal),
        };
        answer::show_to_all_sites(answer.headers_mut());
        answer
    }

    async fn revise(&self, parts: &Parts, head: &Head<'_>, body: Incoming) -> Answered {
        let (label, mut unread) = (route::label(head.route), Some(body));
        let (form, _slot) = match self.asked(parts, head, &mut unread, Wanted::Change).await {
            Ok(asked) => asked,
            Err(answer) => return simple(answer, label, unread),
        };
        let answer = match shim::decode(parts, head, Endpoint::HideMessage, form.bytes.clone(), &*self.env) {
            Ok(Parsed::Call(call)) if parts.method == Method::POST => {
                conversation::revise(&*self.gateway, &call, self.config.write_within).await
            }
            Ok(_) => conversation::incomplete(),
            Err(refusal) => answer::refused(refusal),
        };
        simple(answer, label, unread)
    }

    /// Who wants to read which forum, where it is no script of AtomJump's that answers.
    fn reader(&self, parts: &Parts, head: &Head<'_>) -> Result<Call, Refusal> {
        if parts.method != Method::GET {
            return Err(Refusal::Method);
        }
        match shim::decode(parts, head, Endpoint::SearchChat, Bytes::new(), &*self.env)? {
            Parsed::Call(call) if call.asker.forum.is_some() => Ok(*call),
            _ => Err(Refusal::NoForum),
        }
    }

    /// What was sent, and a slot for its answer. In this order: whoever sends slowly keeps no place from others.
    #[expect(clippy::result_large_err, reason = "the error is the response itself")]
    async fn asked(
        &self,
        parts: &Parts,
        head: &Head<'_>,
        unread: &mut Option<Incoming>,
        wanted: Wanted,
    ) -> Result<(Form, SemaphorePermit<'_>), Answer> {
        let form = self.form(parts, head, unread).await?;
        Ok((form, self.slots.take(wanted).ok_or_else(answer::crowded)?))
    }

    #[expect(clippy::result_large_err, reason = "the error is the response itself")]
    async fn form(
        &self,
        parts: &Parts,
        head: &Head<'_>,
        unread: &mut Option<Incoming>,
    ) -> Result<Form, Answer> {
        let is_sent = |body: &mut Incoming| parts.method == Method::POST && !body.is_end_stream();
        let Some(body) = unread.take_if(is_sent) else { return Ok(Form::empty()) };
        let kind = forms::Kind::of(&parts.headers);
        if kind == forms::Kind::Other {
            *unread = Some(body);
            return Ok(Form::empty());
        }
        let read = self.bodies.read(body, head.from, waits_for_continue(&parts.headers));
        let form = read.await.map_err(answer::body_refused)?;
        let forms::Kind::Parts(boundary) = kind else { return Ok(form) };
        let pairs = forms::pairs(&boundary, form.bytes.clone()).await;
        self.bodies.rewritten(form, pairs).map_err(answer::body_refused)
    }

    /// Makes the read of one of AtomJump's routes. `T` is the type of reply that `output` names.
    async fn read_script<T: FromReply>(
        &self,
        asker: Asker,
        script: Script,
        output: ScriptOutput,
        within: Duration,
    ) -> Result<T, CallError> {
        let read = Read { asker, query: Query::Script(script, output) };
        ask::read(&*self.gateway, read, within).await.map_err(MessageError::into_call_error)
    }

    async fn call(&self, call: Call) -> Answer {
        let origin = NewOrigin::of(&call.asker.client.base_url, &*self.gateway);
        let look = self.look_of_page(&call);
        let mut told = match call.door {
            Door::Read => {
                self.read_script(call.asker, call.script, ScriptOutput::Rendered, self.config.read_within)
                    .await
            }
            Door::Write => {
                let write = match write_forms::decode(&call) {
                    Ok(write) => write,
                    Err(refusal) => return answer::refused(refusal),
                };
                let stops_typing = shim::stops_typing(&call.script);
                let within = self.config.write_within;
                let shown = self.gateway.write_and_show(write, call.script, within);
                match in_time(shown, within, CallError::Indeterminate).await {
                    // AtomJump's page asks for this again at once, and for ever, until it is told that it is done. The notice lapses.
                    Err(CallError::TooFast(_)) if stops_typing => {
                        return answer::nothing_removed(&call.reply, self.env.unix_seconds());
                    }
                    told => told,
                }
            }
            Door::Account => return Box::pin(self.account(call)).await,
            Door::Download => return Box::pin(self.download(call)).await,
        };
        let reply = &call.reply;
        if let Some(origin) = origin {
            told = told.map(|made| origin.answer(made, &reply.named, &*self.gateway));
        }
        if let Some(look) = look {
            told = told.map(|page| look.apply(page.naming(&reply.named)));
        }
        self.told(reply, told)
    }

    async fn download(&self, call: Call) -> Answer {
        let reply = &call.reply;
        match self
            .read_script(call.asker, call.script, ScriptOutput::Download, self.config.download_within)
            .await
        {
            Ok(Downloaded::Whole(made)) => self.told(reply, Ok(made)),
            Ok(Downloaded::Streamed { content_type, parts }) => {
                let head = Made { status: 200, content_type, ..Made::default() };
                self.told(reply, Ok(head)).map(|_| AnswerBody::file(parts))
            }
            Err(error) => self.told(reply, Err(error)),
        }
    }

    /// Returns the appearance of the site whose chat page is asked for.
    fn look_of_page(&self, call: &Call) -> Option<PageLook> {
        let name = call.asker.forum_name().filter(|_| call.script.endpoint == Endpoint::ChatPage)?;
        Some(PageLook::new(self.gateway.appearance(name, true)?, &call.script.params))
    }

    /// A call after which the session may go on under another id.
    async fn account(&self, call: Call) -> Answer {
        let reply = call.reply;
        let next = reply.session.next(&*self.env);
        let (request, wording) = account_forms::decode(call.asker, &call.script, next.key());
        let Identified { reply: outcome, goes_on_as_next } =
            ask::account(&*self.gateway, request, self.config.write_within).await;
        let answer = outcome.map(|outcome| wording.answer(outcome));
        if !goes_on_as_next || !reply.may_go_on {
            return self.told(&reply, answer);
        }
        let before = reply.session;
        let reply = ReplyContext { named: next.secret().expose().to_owned(), session: next, ..reply };
        let mut told = self.told(&reply, answer);
        answer::tell_next_session(&mut told, &before, &reply.session);
        told
    }

    fn told(&self, reply: &ReplyContext, answer: Result<Made, CallError>) -> Answer {
        let now = self.env.unix_seconds();
        match answer {
            Ok(made) => {
                let made = match reply.names_pictures && made.jsonp {
                    true => assist::answer_with_hashes(made.naming(&reply.named), &*self.gateway),
                    false => made,
                };
                let made = match reply.endpoint {
                    Endpoint::ChatPage => {
                        assets::link_versions(made.naming(&reply.named), self.mounts.assist.is_some())
                    }
                    _ => made,
                };
                let mut answer = answer::of_call(reply, made, now);
                if self.mounts.assist.is_some() {
                    answer::assisted(reply, &mut answer);
                }
                answer
            }
            Err(error) => {
                let mut answer = answer::unserved(&error);
                if matches!(error, CallError::Pending | CallError::Indeterminate) {
                    answer::keep_session(&mut answer, reply, now);
                }
                answer
            }
        }
    }

    fn init_sessions(&self, parts: &Parts) -> Answer {
        match shim::session(parts, Door::Read, &*self.env) {
            Ok(session) => pages::init_sessions(&session, self.env.unix_seconds()),
            Err(refusal) => answer::refused(refusal),
        }
    }

    /// A link out of a mail.
    async fn follow(&self, parts: &Parts, head: &Head<'_>, body: Incoming) -> Answered {
        let label = route::label(Route::Link);
        let mut unread = Some(body);
        let (form, _slot) = match self.asked(parts, head, &mut unread, Wanted::Change).await {
            Ok(asked) => asked,
            Err(answer) => return simple(answer, label, unread),
        };
        let link = match mail_links::followed(parts, &form.bytes, head.from) {
            Ok(link) => link,
            Err(refusal) => return simple(answer::refused(refusal), label, unread),
        };
        let (within, token) = (self.config.write_within, link.token.clone());
        let followed = self.gateway.follow_link(link, within);
        let answer = match in_time(followed, within, CallError::Indeterminate).await {
            Ok(outcome) => mail_links::page(parts, outcome, || self.gateway.link_back(&token)),
            Err(error) => answer::unserved(&error),
        };
        simple(answer, label, unread)
    }

    /// A picture that somebody sends.
    async fn upload(&self, parts: &Parts, head: &Head<'_>, body: Incoming) -> Answered {
        let label = route::label(head.route);
        let session = match shim::session(parts, Door::Write, &*self.env) {
            Ok(session) => session,
            Err(refusal) => return simple(answer::refused(refusal), label, Some(body)),
        };
        let mut unread = Some(body);
        let answer = self.uploads.answer(parts, head, &session, &mut unread).await;
        simple(uploads::with_cookie(answer, &session, self.env.unix_seconds()), label, unread)
    }
}

fn simple(answer: Answer, label: &'static str, unread: Option<Incoming>) -> Answered {
    Answered { answer, label, forum: None, unread }
}
