//! The operators' page at `/` of their port: how hubs, peers and forums do, for browsers, the set-up, buttons for orders, and erasures.
//!
//! Owns paths, pages and who gets them. What is told comes from the [`Desk`], as hubctl is told it, and orders go there.

mod charts;
mod door;
mod events;
mod newest;
mod orders;
mod recorder;
mod setup;
mod view;

use std::{
    collections::BTreeMap,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{
    FutureExt, StreamExt,
    future::{BoxFuture, join_all, ready},
};
use http::{
    HeaderValue, Method, Request, StatusCode,
    header::{AUTHORIZATION, RETRY_AFTER, SET_COOKIE},
    request::Parts,
};
use hyper::body::Incoming;
use loop_atomjump::escape::attr;
use loop_net::{admin_token::SCHEME, places::Places, proxies::TrustedProxies, secret::Secret, tls::GroupKey};
use loop_proto::{
    ids::ForumKey,
    php_params::{Limits, Params},
    v1,
};
use metrics_exporter_prometheus::PrometheusHandle;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use self::{door::Door, newest::Newest, orders::Order, recorder::Recorder};
pub use crate::gateway::desk::{Desk, NoOperator};
use crate::{
    answer::{self, Answer},
    answer_body::AnswerBody,
    assets, base_url,
    body::{Bodies, waits_for_continue},
    environment::Environment,
    gateway::setup::{Backups, LinkError, Login},
    sender,
    shim::{self, Refusal},
};

/// A form with a token or a forum's name, or an order with as many steps of a plan as are shown.
const FORM_BYTES_MAX: usize = 8192;
/// All that are on their way.
const FORMS_BYTES_MAX: usize = 16 * FORM_BYTES_MAX;
const FORM_WITHIN: Duration = Duration::from_secs(10);
/// Pages that are sent what happens; one more asks again and again.
const OPEN_PAGES_MAX: usize = 32;
/// Forums on one page.
const FORUMS_PAGE: u32 = 50;

const PAGE: &str = include_str!("../../../web/dashboard/page.html");
const LOGIN: &str = include_str!("../../../web/dashboard/login.html");
const LOGIN_SCRIPT: &[u8] = include_bytes!("../../../web/dashboard/login.js");
const STYLE: &[u8] = concat!(
    include_str!("../../../web/dashboard/theme.css"),
    include_str!("../../../web/dashboard/frame.css"),
    include_str!("../../../web/dashboard/style.css"),
    include_str!("../../../web/dashboard/picture.css"),
)
.as_bytes();
/// One script, so that no browser runs parts of two versions.
static SCRIPT: LazyLock<String> =
    LazyLock::new(|| loop_hub_linker::link(assets::MODULES, &["dashboard/script.js"]));
const FAVICON: &[u8] = include_bytes!("../../../web/favicon.svg");

/// The pages run a script of ours, ask this hub alone, and are nobody's to show in a frame.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
     form-action 'self'; frame-ancestors 'none'",
);

const LOG_IN: &str = "log in at / first, or show the hubs' admin token (authorization: Bearer …)";
const WRONG_TOKEN: &str = "This is not the hubs’ admin token.";

/// Serves the page and what it asks.
pub struct Dashboard {
    desk: Arc<dyn Desk>,
    env: Arc<dyn Environment>,
    proxies: TrustedProxies,
    door: Door,
    newest: Arc<Newest>,
    recorder: Arc<Recorder>,
    /// For pages that stay open.
    places: Arc<Places>,
    bodies: Bodies,
    backups: Option<Arc<dyn Backups>>,
    /// With this beginning, a command reaches this hub from any folder of its machine.
    hubctl: String,
    /// The last download was of a verified backup, and no browser has said yet that it has all of it.
    has_unconfirmed_backup: AtomicBool,
    down: CancellationToken,
}

impl Dashboard {
    /// Of what `desk` tells. `proxies` are believed for whom they ask. `token`: what operators show.
    /// Pages that stay open are sent what happens until `down`.
    pub fn new(
        desk: Arc<dyn Desk>,
        env: Arc<dyn Environment>,
        proxies: TrustedProxies,
        token: Secret,
        down: CancellationToken,
    ) -> Self {
        let bodies = Bodies::new(FORM_BYTES_MAX, FORMS_BYTES_MAX, FORM_WITHIN, &env.refusals());
        let door = Door::new(token);
        let places = Places::new(OPEN_PAGES_MAX, OPEN_PAGES_MAX);
        let recorder = Arc::new(Recorder::default());
        let newest = Arc::new(Newest::new(recorder.clone()));
        Self {
            desk,
            env,
            proxies,
            door,
            newest,
            recorder,
            places,
            bodies,
            backups: None,
            hubctl: "hubctl".to_owned(),
            has_unconfirmed_backup: AtomicBool::new(false),
            down,
        }
    }

    /// Lets operators list, make and download backups.
    #[must_use]
    pub fn with_backups(self, backups: Arc<dyn Backups>) -> Self {
        Self { backups: Some(backups), ..self }
    }

    /// Sets how the commands begin that the page shows.
    #[must_use]
    pub fn with_hubctl(self, hubctl: String) -> Self {
        Self { hubctl, ..self }
    }

    /// Returns the task that records events and the charts' samples, also while no page is open.
    pub fn record(&self, metrics: PrometheusHandle) -> BoxFuture<'static, ()> {
        let recording = self.recorder.clone().run(self.desk.clone(), self.env.clone(), metrics);
        self.down.clone().run_until_cancelled_owned(recording).map(drop).boxed()
    }

    /// Answers one request.
    pub async fn answer(&self, request: Request<Incoming>) -> Answer {
        let (parts, body) = request.into_parts();
        if self.door.is_marked(&parts.headers) {
            self.end_logins(&parts).await;
        }
        match parts.method {
            Method::GET | Method::HEAD => self.show(&parts).await,
            Method::POST => {
                let from = sender::address(&parts.headers, &parts.extensions, &self.proxies);
                let waits = waits_for_continue(&parts.headers);
                match self.bodies.read(body, from, waits).await {
                    Ok(form) => self.take(&parts, &form.bytes).await,
                    Err(error) => answer::body_refused(error),
                }
            }
            _ => answer::refused(Refusal::Method),
        }
    }

    async fn show(&self, parts: &Parts) -> Answer {
        let path = parts.uri.path();
        // Whoever is to log in sees these.
        match path {
            "/login" => return login(StatusCode::OK, ""),
            "/login.js" => {
                return assets::asset(path, Bytes::from_static(LOGIN_SCRIPT)).answer(&parts.headers);
            }
            "/style.css" => return assets::asset(path, Bytes::from_static(STYLE)).answer(&parts.headers),
            "/favicon.svg" | "/favicon.ico" => {
                return assets::asset(path, Bytes::from_static(FAVICON)).answer(&parts.headers);
            }
            _ => {}
        }
        if let Some(refusal) = self.refusal(parts) {
            return refusal;
        }
        match path {
            "/" => {
                let html = PAGE.replace("{{logout-mark}}", &self.door.logout_mark());
                page(StatusCode::OK, html.replace("{{hubctl}}", &attr(&self.hubctl)))
            }
            "/script.js" => assets::asset(path, Bytes::from_static(SCRIPT.as_bytes())).answer(&parts.headers),
            "/api/summary" => answer::json(StatusCode::OK, self.newest.get(&*self.desk).await),
            "/api/live" => self.live(parts),
            "/api/history" => answer::json(StatusCode::OK, self.recorder.history(&*self.env)),
            "/api/invitations" => respond(setup::invitations(&*self.desk).await),
            "/api/mail/settings" => respond(setup::mail_settings(&*self.desk).await),
            "/api/hosting" => respond(setup::hosting(&*self.desk)),
            "/api/quotas" => respond(setup::quotas(&*self.desk)),
            "/api/forum" => respond(self.forum_by_id(parts)),
            "/api/backups" => respond(self.daily_backups().await),
            "/api/forums" => self.forums(parts).await,
            "/api/sites" => self.sites(parts).await,
            "/api/titles" => self.titles(parts).await,
            "/api/plan" => match self.desk.plan().await {
                Ok(plan) => answer::json(StatusCode::OK, view::plan(&plan)),
                Err(no) => orders::refused(&no),
            },
            _ => nothing_there(),
        }
    }

    async fn take(&self, parts: &Parts, form: &[u8]) -> Answer {
        let said = Params::parse(b"", form, Limits::default()).unwrap_or_default();
        let path = parts.uri.path();
        match path {
            "/login" => return self.log_in(parts, &said),
            // The logout mark may have ended the login already.
            "/logout" => return self.log_out(parts).await,
            _ => {}
        }
        if let Some(refusal) = self.refusal(parts) {
            return refusal;
        }
        match path {
            "/api/forum" => self.forum(said.get("name").unwrap_or_default()),
            "/api/erasure" => {
                match async { self.desk.erasure(orders::erasure(&parts.headers, form)?).await }.await {
                    Ok(reply) => answer::json(StatusCode::OK, view::json(&reply)),
                    Err(no) => orders::refused(&no),
                }
            }
            "/api/site" | "/api/archive" | "/api/archive/key" | "/api/invite" | "/api/revoke"
            | "/api/mail" | "/api/mail/settings" | "/api/hosting" | "/api/password" | "/api/quota" => {
                let outcome = setup::run_step(&*self.desk, path, &parts.headers, form).await;
                self.newest.forget().await;
                respond(outcome)
            }
            "/api/backup" => self.backup(parts).await.unwrap_or_else(|no| orders::refused(&no)),
            "/api/backup/received" => respond(self.confirm_backup(parts).await),
            "/api/backups" => respond(self.back_up_now(parts).await),
            "/api/peer/preview" => respond(self.preview(parts, form).await),
            "/api/peer" | "/api/plan" | "/api/move" | "/api/reverse" => {
                match Order::read(path, &parts.headers, form) {
                    Ok(order) => self.carry_out(order).await,
                    Err(no) => orders::refused(&no),
                }
            }
            _ => nothing_there(),
        }
    }

    /// The summary as it changes, for a page that stays open.
    fn live(&self, parts: &Parts) -> Answer {
        let from = sender::address(&parts.headers, &parts.extensions, &self.proxies);
        let Some(place) = self.places.take(from) else { return answer::crowded() };
        let desk = self.desk.clone();
        let login = self.logins(parts).first().map(|(login, _)| *login);
        let events = self.newest.clone().follow(self.desk.clone(), place);
        let events = events.take_while(move |_| ready(!login.is_some_and(|login| has_ended(&*desk, login))));
        answer::event_stream(events.take_until(self.down.clone().cancelled_owned()).boxed())
    }

    /// Says what visitors could no longer do after the same order at `/api/peer`.
    async fn preview(&self, parts: &Parts, form: &[u8]) -> Result<Vec<u8>, Status> {
        let (peer, state) = orders::peer_state(&parts.headers, form)?;
        Ok(view::preview(&self.desk.setup().preview_peer_state(peer, state).await))
    }

    fn backups(&self) -> Result<&dyn Backups, Status> {
        self.backups.as_deref().ok_or_else(|| Status::not_found("this hub makes no backups"))
    }

    async fn daily_backups(&self) -> Result<Vec<u8>, Status> {
        Ok(view::daily_backups(&self.backups()?.daily().await?))
    }

    async fn back_up_now(&self, parts: &Parts) -> Result<Vec<u8>, Status> {
        orders::require_json(&parts.headers)?;
        self.backups()?.back_up_now().await?;
        self.newest.forget().await;
        self.daily_backups().await
    }

    async fn backup(&self, parts: &Parts) -> Result<Answer, Status> {
        orders::require_json(&parts.headers)?;
        let file = self.backups()?.download().await?;
        self.has_unconfirmed_backup.store(file.is_verified, Ordering::Relaxed);
        let mut answer = answer::with_body(StatusCode::OK, HeaderValue::from_static("application/x-tar"), "");
        *answer.body_mut() = AnswerBody::coming(file.bytes, file.size);
        Ok(answer)
    }

    /// A backup counts only now, because a proxy or a socket's buffer can take a file that never reaches the browser.
    async fn confirm_backup(&self, parts: &Parts) -> Result<Vec<u8>, Status> {
        orders::require_json(&parts.headers)?;
        if self.has_unconfirmed_backup.swap(false, Ordering::Relaxed) {
            self.desk.setup().note_backup().await?;
            self.newest.forget().await;
        }
        Ok(b"{}".to_vec())
    }

    async fn carry_out(&self, order: Order) -> Answer {
        let taken = match order {
            Order::Peer(peer, state) => self.desk.set_peer_state(peer, state).await.map(|()| 1),
            Order::Plan(steps) => self.desk.carry_out(steps).await,
            Order::Move(request) => self.desk.move_forum(request).await.map(|()| 1),
            Order::Reverse(request) => self.desk.reverse_forum(request).await.map(|()| 1),
        };
        self.newest.forget().await;
        match taken {
            Ok(taken) => answer::json(StatusCode::OK, format!("{{\"taken\":{taken}}}")),
            Err(no) => orders::refused(&no),
        }
    }

    /// Returns the logins of the browser that asks, unless they have ended.
    fn logins(&self, parts: &Parts) -> Vec<(Login, u64)> {
        let all = self.door.logins(&parts.headers, self.env.unix_seconds()).into_iter();
        all.filter(|(login, _)| !has_ended(&*self.desk, *login)).collect()
    }

    /// Why whoever asks is told nothing; `None`: they are an operator.
    fn refusal(&self, parts: &Parts) -> Option<Answer> {
        if !self.door.is_marked(&parts.headers) && !self.logins(parts).is_empty() {
            return None;
        }
        match self.desk.admits(parts) {
            Ok(()) => None,
            Err(NoOperator::TooManyTries(seconds)) => Some(too_many_tries(seconds)),
            Err(NoOperator::Stranger) if parts.uri.path().starts_with("/api/") => {
                Some(answer::sentence(StatusCode::UNAUTHORIZED, LOG_IN))
            }
            Err(NoOperator::Stranger) => Some(login(StatusCode::UNAUTHORIZED, "")),
        }
    }

    fn log_in(&self, parts: &Parts, form: &Params) -> Answer {
        // Else any site's page could have the browser of whoever looks at it use up all tries of that machine.
        if parts.headers.get("sec-fetch-site").is_some_and(|site| site.as_bytes() == b"cross-site") {
            return login(StatusCode::FORBIDDEN, "Another site’s page has sent this: log in here.");
        }
        if let Some(code) = form.text("code").filter(|code| !code.is_empty()) {
            return self.log_in_by_link(parts, &code);
        }
        let typed = form.text("token").unwrap_or_default();
        // It may have been copied with the hubs' key behind it, as hubctl takes it.
        let token = GroupKey::split(typed.trim()).map_or("", |(token, _)| token);
        match self.admits_with(parts, token) {
            Ok(()) => self.let_in(parts),
            Err(NoOperator::TooManyTries(seconds)) => too_many_tries(seconds),
            Err(NoOperator::Stranger) => login(StatusCode::UNAUTHORIZED, WRONG_TOKEN),
        }
    }

    fn log_in_by_link(&self, parts: &Parts, code: &str) -> Answer {
        let reason = match self.desk.setup().redeem_login_link(code) {
            Ok(()) => return self.let_in(parts),
            Err(_) if !self.logins(parts).is_empty() => return go_home([]),
            Err(LinkError::Used) => "This login link has already been used.",
            Err(LinkError::Expired) => "This login link has expired.",
            Err(LinkError::Unknown) => "This login link has expired, or is incomplete.",
        };
        login(StatusCode::UNAUTHORIZED, &format!("{reason} Run <code>hubctl dashboard</code> for a new one."))
    }

    fn let_in(&self, parts: &Parts) -> Answer {
        let now = self.env.unix_seconds();
        let is_secure = base_url::is_https(parts, &self.proxies);
        let login = self.desk.setup().begin_login();
        let mut cookies = self.door.unmark(&parts.headers, now, is_secure);
        cookies.push(self.door.cookie(login, authority(parts), now, is_secure));
        go_home(cookies)
    }

    /// Whether whoever sends this request would be an operator if they showed the token with it, as programs do.
    fn admits_with(&self, parts: &Parts, token: &str) -> Result<(), NoOperator> {
        let Ok(shown) = HeaderValue::from_str(&format!("{SCHEME}{token}")) else {
            return Err(NoOperator::Stranger);
        };
        let mut request = parts.clone();
        request.headers.insert(AUTHORIZATION, shown);
        self.desk.admits(&request)
    }

    async fn end_logins(&self, parts: &Parts) {
        let setup = self.desk.setup();
        join_all(self.logins(parts).into_iter().map(|(login, until_s)| setup.end_login(login, until_s)))
            .await;
    }

    async fn log_out(&self, parts: &Parts) -> Answer {
        self.end_logins(parts).await;
        let now = self.env.unix_seconds();
        go_home(self.door.forget(&parts.headers, now, base_url::is_https(parts, &self.proxies)))
    }

    async fn forums(&self, parts: &Parts) -> Answer {
        let asked = shim::query(parts).unwrap_or_default();
        let number = |name| asked.text(name).and_then(|value| value.parse().ok()).unwrap_or(0);
        let which = v1::ListForumsRequest {
            after: number("after"),
            limit: FORUMS_PAGE,
            peer_id: number("peer"),
            unhealthy: asked.non_empty("unhealthy").is_some(),
            for_backup: false,
            busiest: asked.non_empty("busiest").is_some(),
        };
        answer::json(StatusCode::OK, view::forums(self.desk.forums(which).await))
    }

    async fn sites(&self, parts: &Parts) -> Answer {
        let offset =
            shim::query(parts).unwrap_or_default().text("offset").and_then(|offset| offset.parse().ok());
        let action = Some(v1::site_request::Action::ListSites(v1::ListPage { offset: offset.unwrap_or(0) }));
        match self.desk.erasure(v1::SiteRequest { action, ..Default::default() }).await {
            Ok(found) => answer::json(StatusCode::OK, view::sites(&found)),
            Err(no) => orders::refused(&no),
        }
    }

    async fn titles(&self, parts: &Parts) -> Answer {
        let query = shim::query(parts).unwrap_or_default();
        let ids = query.text("forums").unwrap_or_default().split(',').flat_map(str::parse).collect();
        let named = |found: v1::ForumTitle| format!("{} {}", found.title, found.path).trim_end().to_owned();
        let titles = self.desk.titles(ids).await.into_iter().map(|found| (found.forum_id, named(found)));
        answer::json(StatusCode::OK, view::json(&titles.collect::<BTreeMap<_, _>>()))
    }

    fn forum_by_id(&self, parts: &Parts) -> Result<Vec<u8>, Status> {
        let id = shim::query(parts).unwrap_or_default().text("id").and_then(|id| id.parse().ok());
        let id = id.ok_or_else(|| Status::invalid_argument("`id` must be the number of a forum"))?;
        let forum = self.desk.setup().forum_by_id(id)?;
        Ok(view::forums(v1::ListForumsReply { forums: vec![forum], more: false }))
    }

    /// The forum of this name. It comes in a body, because addresses are written down in many places.
    fn forum(&self, name: &[u8]) -> Answer {
        match self.desk.forum(ForumKey::of_name(name)) {
            Some(found) => {
                let found = v1::ListForumsReply { forums: vec![found], more: false };
                answer::json(StatusCode::OK, view::forums(found))
            }
            None => answer::sentence(StatusCode::NOT_FOUND, "nobody has opened a forum of this name"),
        }
    }
}

fn has_ended(desk: &dyn Desk, login: Login) -> bool {
    desk.setup().has_login_ended(login)
}

fn respond(outcome: Result<Vec<u8>, Status>) -> Answer {
    match outcome {
        Ok(json) => answer::json(StatusCode::OK, json),
        Err(refusal) => orders::refused(&refusal),
    }
}

/// By which host and port we were reached.
fn authority(parts: &Parts) -> &str {
    base_url::authority(&parts.uri, &parts.headers).unwrap_or_default()
}

fn page(status: StatusCode, html: impl Into<Bytes>) -> Answer {
    answer::private_page(status, html, POLICY)
}

/// Where the token is asked for. `said`: a sentence of ours.
fn login(status: StatusCode, said: &str) -> Answer {
    page(status, LOGIN.replace("{{said}}", said))
}

/// Nobody is let in from there for a while, whichever token they show.
fn too_many_tries(seconds: u64) -> Answer {
    let said = format!("Too many wrong tokens came from your address: wait {seconds} s.");
    let mut answer = login(StatusCode::TOO_MANY_REQUESTS, &said);
    answer.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
    answer
}

/// Leads to the page. `cookies`: what the browser is to keep, or to keep no longer.
fn go_home(cookies: impl IntoIterator<Item = String>) -> Answer {
    let mut answer = answer::redirect("./");
    for mut cookie in cookies.into_iter().filter_map(|cookie| HeaderValue::from_str(&cookie).ok()) {
        cookie.set_sensitive(true);
        answer.headers_mut().append(SET_COOKIE, cookie);
    }
    answer
}

fn nothing_there() -> Answer {
    answer::sentence(
        StatusCode::NOT_FOUND,
        "there are / for browsers, /healthz, /readyz, /metrics, and gRPC for hubctl",
    )
}
