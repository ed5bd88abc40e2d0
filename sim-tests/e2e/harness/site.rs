//! A client of a site by HTTP, with a session and a loopback address of its own.

use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use reqwest::header::HeaderMap;
use serde_json::{Value, json};

use crate::{expect::unique, installation::PATIENCE};

/// That of every account.
pub const PASSWORD: &str = "correct horse";

/// What a hub has answered.
#[derive(Debug)]
pub struct Response {
    /// Its status.
    pub status: u16,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its body.
    pub body: String,
}

impl Response {
    /// A header's value; empty if there is none.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Its JSON, also inside AtomJump's envelope.
    pub fn json(&self) -> Value {
        serde_json::from_str(self.body.trim().trim_start_matches('(').trim_end_matches(')'))
            .unwrap_or_default()
    }

    /// For a message: `shown`, `HELD`, or the reason of its refusal.
    pub fn verdict(&self) -> &str {
        match self.status {
            200 if self.json()["sid"].is_number() => "shown",
            202 => "HELD",
            _ => self.header("loop-reason"),
        }
    }
}

/// The server-sent events of `/api/v1/events`.
pub struct EventStream {
    answer: reqwest::Response,
    unread: Vec<u8>,
}

impl EventStream {
    /// The next event of one of these types. Others are skipped.
    pub async fn next(&mut self, types: &[&str]) -> Result<Value> {
        loop {
            let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') else {
                self.unread.extend(self.answer.chunk().await?.context("the stream has ended")?);
                continue;
            };
            let line: Vec<u8> = self.unread.drain(..=end).collect();
            let event: Value =
                line.strip_prefix(b"data: ").map(serde_json::from_slice).transpose()?.unwrap_or_default();
            if types.iter().any(|kind| event["type"] == *kind) {
                return Ok(event);
            }
        }
    }
}

/// Returns the site or forum, and the token, of the invitation whose `link` is in an answer.
pub fn invitation_in(answer: &Value) -> Result<(&str, &str)> {
    let end = answer["link"].as_str().and_then(|link| link.split_once("/sites#join="));
    end.and_then(|(_, end)| end.split_once('.')).with_context(|| format!("no link in {answer}"))
}

/// One person.
#[derive(Clone)]
pub struct Person {
    /// The hub that they use.
    pub hub: String,
    /// Their session; empty: they keep none.
    pub session: String,
    /// What they call themselves.
    pub name: String,
    /// A bot's token, which `/api/v1` takes in place of the session; empty: they are no bot.
    pub token: String,
    client: reqwest::Client,
}

impl Person {
    /// A visitor at `127.1.0.0` plus this number.
    pub fn new(hub: &str, name: &str, address: u16) -> Result<Self> {
        let [high, low] = address.to_be_bytes();
        let client = reqwest::Client::builder()
            .no_proxy()
            .timeout(PATIENCE)
            .local_address(Some(Ipv4Addr::new(127, 1, high, low).into()))
            .build()?;
        let session = unique("s").chars().filter(char::is_ascii_alphanumeric).rev().take(32).collect();
        Ok(Self { hub: hub.to_owned(), session, name: name.to_owned(), token: String::new(), client })
    }

    /// The same, logged in to the account `NAME@example.org`.
    pub async fn with_account(hub: &str, name: &str, address: u16) -> Result<Self> {
        let mut person = Self::new(hub, name, address)?;
        person.log_in(&person.email()).await?;
        Ok(person)
    }

    /// Logs in to an account with [`PASSWORD`], or makes it.
    pub async fn log_in(&mut self, email: &str) -> Result<()> {
        let answer = self.form("confirm.php", &[("email-opt", email), ("pd", PASSWORD)], &[]).await?;
        ensure!(!answer.header("loop-session").is_empty(), "{answer:?}");
        answer.header("loop-session").clone_into(&mut self.session);
        Ok(())
    }

    /// Their account's address.
    pub fn email(&self) -> String {
        format!("{}@example.org", self.name.to_lowercase())
    }

    /// The same person, with these headers on each request, as behind a proxy.
    pub fn sending(&self, headers: &[(&'static str, &str)]) -> Result<Self> {
        let mut all = HeaderMap::new();
        for (name, value) in headers {
            all.insert(*name, value.parse()?);
        }
        let client = reqwest::Client::builder().no_proxy().timeout(PATIENCE).default_headers(all).build()?;
        Ok(Self { client, ..self.clone() })
    }

    /// The same person at another hub.
    pub fn at(&self, hub: &str) -> Self {
        Self { hub: hub.to_owned(), ..self.clone() }
    }

    async fn send(&self, request: reqwest::RequestBuilder) -> Result<Response> {
        let answer = request.send().await?;
        Ok(Response {
            status: answer.status().as_u16(),
            headers: answer.headers().clone(),
            body: answer.text().await?,
        })
    }

    fn api_request(&self, line: &str) -> Result<reqwest::RequestBuilder> {
        let (method, path) = line.split_once(' ').context("no method")?;
        let request = self.client.request(method.parse()?, format!("{}/api/v1/{path}", self.hub));
        Ok(match (self.token.as_str(), self.session.as_str()) {
            ("", "") => request,
            ("", session) => request.header("loop-session", session),
            (token, _) => request.bearer_auth(token),
        })
    }

    /// Calls `/api/v1`. `line` is a method and a path, such as `GET messages?forum=f`.
    pub async fn api(&self, line: &str, body: impl ToString) -> Result<Response> {
        self.send(self.api_request(line)?.body(body.to_string())).await
    }

    /// The same with more headers, and any bytes.
    pub async fn api_with(
        &self,
        line: &str,
        headers: &[(&str, &str)],
        body: impl Into<Vec<u8>>,
    ) -> Result<Response> {
        let request = self.api_request(line)?.body(body.into());
        self.send(headers.iter().fold(request, |request, (name, value)| request.header(*name, *value))).await
    }

    /// The reply to such a call, which must succeed.
    pub async fn call(&self, line: &str, body: impl ToString) -> Result<Value> {
        let answer = self.api(line, body).await?;
        ensure!(answer.status < 300, "{line}: {answer:?}");
        Ok(answer.json())
    }

    /// Writes a message through `/api/v1`, and returns its id.
    pub async fn write(&self, forum: &str, text: &str) -> Result<u64> {
        self.call("POST messages", json!({"forum": forum, "text": text, "name": self.name})).await?["id"]
            .as_u64()
            .context("no id")
    }

    /// Opens a stream of events.
    pub async fn follow(&self, query: &str) -> Result<EventStream> {
        let answer = self.api_request(&format!("GET events?{query}"))?.send().await?;
        ensure!(answer.status() == 200, "{query}: {}", answer.text().await?);
        Ok(EventStream { answer, unread: Vec::new() })
    }

    /// A bot of a site of theirs.
    pub async fn create_bot(&self, site: &str, name: &str, right: &str) -> Result<Self> {
        let made = self.act(site, "", json!({"create_bot": {"name": name, "right": right}})).await?;
        Ok(Self {
            token: made["token"].as_str().context("no token")?.to_owned(),
            session: String::new(),
            name: name.to_owned(),
            ..self.clone()
        })
    }

    /// Posts a form in their session.
    pub async fn form(
        &self,
        path: &str,
        fields: &[(&str, &str)],
        headers: &[(&str, &str)],
    ) -> Result<Response> {
        let request = self
            .client
            .post(format!("{}/{path}", self.hub))
            .form(&[&[("ses", self.session.as_str())], fields].concat());
        self.send(headers.iter().fold(request, |request, (name, value)| request.header(*name, *value))).await
    }

    /// Gets a path in their session.
    pub async fn get(&self, path: &str, fields: &[(&str, &str)]) -> Result<Response> {
        let query = crate::client::query(&[&[("ses", self.session.as_str())], fields].concat());
        self.send(self.client.get(format!("{}/{path}?{query}", self.hub))).await
    }

    /// Sends a message; `more` adds fields, or replaces them.
    pub async fn say(&self, forum: &str, text: &str, more: &[(&str, &str)]) -> Result<Response> {
        self.say_from(forum, text, more, &[]).await
    }

    /// The same with headers, as a page would send them.
    pub async fn say_from(
        &self,
        forum: &str,
        text: &str,
        more: &[(&str, &str)],
        headers: &[(&str, &str)],
    ) -> Result<Response> {
        let fixed = [
            ("action", "ssshout"),
            ("cs", "21633478"),
            ("remoteapp", "true"),
            ("typing", "off"),
            ("msg_id", "1"),
        ];
        let fields = [("passcode", forum), ("message", text), ("your_name", &self.name)];
        self.form("index.php", &[&fixed[..], &fields, more].concat(), headers).await
    }

    /// Sends a message that must be shown, and returns its id.
    pub async fn post(&self, forum: &str, text: &str) -> Result<u64> {
        let answer = self.say(forum, text, &[]).await?;
        answer.json()["sid"].as_u64().with_context(|| format!("{text}: {answer:?}"))
    }

    /// The markup of the newest messages that they see, newest first.
    pub async fn read(&self, forum: &str) -> Result<Vec<String>> {
        let answer = self.get("search-chat.php", &[("passcode", forum), ("records", "999")]).await?;
        let rows = answer.json()["res"].as_array().with_context(|| format!("{answer:?}"))?.clone();
        Ok(rows.iter().map(|row| row["text"].as_str().unwrap_or_default().to_owned()).collect())
    }

    /// Their user.
    pub async fn user(&self) -> Result<u64> {
        self.get("session", &[]).await?.json()["user"].as_u64().context("no user")
    }

    /// Makes a request of `sites.proto`.
    pub async fn ask(&self, site: &str, forum: &str, action: &Value) -> Result<Response> {
        let request = json!({"site": site, "forum": forum, "action": action});
        self.send(
            self.client
                .post(format!("{}/site", self.hub))
                .header("loop-session", &self.session)
                .json(&request),
        )
        .await
    }

    /// The same for one that must succeed.
    pub async fn act(&self, site: &str, forum: &str, action: Value) -> Result<Value> {
        let answer = self.ask(site, forum, &action).await?;
        ensure!(answer.status == 200, "{action}: {answer:?}");
        Ok(answer.json())
    }

    /// Becomes the owner of a forum outside sites in which nobody else has written.
    pub async fn claim(&self, forum: &str) -> Result<()> {
        self.act("", forum, json!({"claim_forum": {}})).await.map(drop)
    }

    /// Makes a site with these settings, and returns its id.
    pub async fn create_site(&self, mut settings: Value) -> Result<String> {
        let made = self.act("", "", json!({"create": {"name": "Tea"}})).await?;
        let site = made["sites"][0]["id"].as_str().context("no id")?.to_owned();
        settings["name"] = "Tea".into();
        self.act(&site, "", json!({"configure": settings})).await?;
        Ok(site)
    }

    /// Has somebody with an account become a moderator of a site of theirs, by an invitation.
    pub async fn invite(&self, site: &str, guest: &Self) -> Result<()> {
        let made = self.act(site, "", json!({"invite_moderator": {}})).await?;
        guest.act(site, "", json!({"accept_invitation": {"token": made["token"]}})).await.map(drop)
    }

    /// Follows the link in what `hubctl` or the dashboard has answered, and so becomes an owner.
    pub async fn accept(&self, answer: &Value) -> Result<()> {
        let (place, token) = invitation_in(answer)?;
        self.act(place, "", json!({"accept_invitation": {"token": token}})).await.map(drop)
    }

    /// A site's inbox, newest first.
    pub async fn inbox(&self, site: &str) -> Result<Vec<Value>> {
        self.act(site, "", json!({"list_inbox": {}})).await?["inbox"].as_array().cloned().context("no inbox")
    }
}
