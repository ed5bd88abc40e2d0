//! A browser of AtomJump without a screen: arrives, posts, polls, checks every answer.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, value::RawValue};

use super::{http::Connection, system::unique};

/// The literal AtomJump's form carries; without it nothing is stored.
const CS: &str = "21633478";

/// One visitor of one forum.
pub struct Visitor {
    connection: Connection,
    forum: String,
    session: String,
    /// jQuery's token of the page.
    page: String,
    mark: String,
    posted: u64,
    name: String,
    /// The message that it is typing.
    unfinished: Option<u64>,
}

impl Visitor {
    /// Comes to `forum` through the hub at `http` (`host:port`) and takes the session it is given.
    pub async fn arrive(http: &str, forum: &str) -> Result<Self> {
        let mark = unique("w");
        let digits: String = mark.bytes().map(|byte| char::from(b'0' + byte % 10)).collect();
        let mut visitor = Self {
            connection: Connection::to(http),
            forum: forum.to_owned(),
            session: String::new(),
            page: format!("jQuery1110{digits}"),
            mark,
            posted: 0,
            name: String::new(),
            unfinished: None,
        };
        let answer = visitor.poll(25).await?;
        let session = answer["ses"].as_str().filter(|session| !session.is_empty());
        visitor.session = session.context("no session was given")?.to_owned();
        Ok(visitor)
    }

    /// The same visitor once more, not connected until it [turns to](Self::turn_to) a server.
    pub fn twin(&self) -> Self {
        let [forum, session, page, mark, name] =
            [&self.forum, &self.session, &self.page, &self.mark, &self.name].map(String::clone);
        Self { connection: Connection::to(""), forum, session, page, mark, name, ..*self }
    }

    /// Writes under this name from now on.
    pub fn set_name(&mut self, name: &str) {
        self.name = name.to_owned();
    }

    /// The session it was given.
    pub fn session(&self) -> &str {
        &self.session
    }

    /// The same visitor at another address.
    pub fn comes_from(&mut self, address: &str) {
        self.connection.comes_from(address);
    }

    /// The same visitor in another forum.
    pub fn enter(&mut self, forum: &str) {
        self.forum = forum.to_owned();
    }

    /// Keeps no connection until there is something to ask.
    pub fn hang_up(&mut self) {
        self.connection.close();
    }

    /// Asks the hub at `http` from now on.
    pub fn turn_to(&mut self, http: &str) {
        self.connection = Connection::to(http);
    }

    /// Posts a message unlike any other; its id.
    pub async fn post(&mut self) -> Result<u64> {
        self.posted += 1;
        self.post_again().await
    }

    /// Sends the last message once more, as browsers do that had no answer; its id.
    pub async fn post_again(&mut self) -> Result<u64> {
        let id = self.shout(self.posted, "off").await?;
        self.unfinished = None;
        Ok(id)
    }

    /// Tells that it has begun to type its next message.
    pub async fn start_typing(&mut self) -> Result<()> {
        self.unfinished = Some(self.shout(self.posted + 1, "on").await?);
        Ok(())
    }

    /// Deletes one of its messages.
    pub async fn delete(&mut self, id: u64) -> Result<()> {
        let Self { forum, session, page, .. } = self;
        let path = format!("/de.php?callback={page}_{id}&mid={id}&passcode={forum}&ses={session}&_={id}");
        self.get(&path).await.map(drop)
    }

    async fn shout(&mut self, number: u64, typing: &str) -> Result<u64> {
        let Self { forum, session, page, mark, name, .. } = &*self;
        let unfinished = self.unfinished.map(|id| id.to_string()).unwrap_or_default();
        let path = format!(
            "/index.php?callback={page}_{number}&action=ssshout&lat=&lon=&whisper_to=&whisper_site=&your_name={name}\
             &passcode={forum}&remoteapp=true&units=mi&short_code=&public_to=&volume=1.00&ses={session}&cs={CS}\
             &typing={typing}&shout_id={unfinished}&msg_id={number}\
             &message=Message+{number}+of+{mark}%2C+as+long+as+people+write&email=&phone=&_={number}"
        );
        let (status, body) = self.connection.get(&path).await?;
        ensure!(status.is_success(), "status {status}");
        // The list is checked but not built: the generator shares the machine with the hubs.
        let answer: BTreeMap<&str, &RawValue> =
            serde_json::from_slice(inside(body, &self.page, number)?).context("the answer is not JSON")?;
        let sid = answer.get("sid").and_then(|sid| sid.get().trim_matches('"').parse().ok());
        // A message that was being typed keeps its id, and AtomJump does not repeat it.
        let kept = self.unfinished.filter(|_| answer.get("sid").is_some_and(|sid| sid.get() == "\"\""));
        sid.or(kept).filter(|sid| *sid > 0).context("a commit's answer has no sid")
    }

    /// The body of a successful answer.
    pub async fn get(&mut self, path: &str) -> Result<&[u8]> {
        let (status, body) = self.connection.get(path).await?;
        ensure!(status.is_success(), "status {status}");
        Ok(body)
    }

    /// The part of the last message's text that no other message has.
    pub fn last_label(&self) -> String {
        format!("{} of {}", self.posted, self.mark)
    }

    /// The ids and labels of up to `records` messages: the newest ones, or those before this id.
    pub async fn labels_before(&mut self, before: Option<u64>, records: u32) -> Result<Vec<(u64, String)>> {
        let before = before.map(|id| format!("&before={id}")).unwrap_or_default();
        let answer = self.ask(&(self.poll_path(records) + &before), 0).await?;
        let parse = |row: &Value| {
            let (_, text) = row["text"].as_str()?.split_once("Message ")?;
            Some((row["id"].as_str()?.parse().ok()?, text.split_once(',')?.0.to_owned()))
        };
        let rows = answer["res"].as_array().context("a poll's answer has no list")?;
        rows.iter().map(|row| parse(row).context("a message that no visitor has written")).collect()
    }

    /// The path of a poll for `records` messages.
    pub fn poll_path(&self, records: u32) -> String {
        let Self { forum, session, page, .. } = self;
        format!(
            "/search-chat.php?callback={page}_0&lat=&lon=&passcode={forum}&units=mi&volume=1&records={records}\
             &whisper_site=&ses={session}&sessionId={session}&lang=en&_=1"
        )
    }

    /// Polls once and reads the answer.
    pub async fn poll(&mut self, records: u32) -> Result<Value> {
        let path = self.poll_path(records);
        self.ask(&path, 0).await
    }

    /// Polls once and looks at the frame of the answer only: the bytes of its JSON.
    pub async fn poll_unread(&mut self, path: &str) -> Result<usize> {
        let (status, body) = self.connection.get(path).await?;
        ensure!(status.is_success(), "status {status}");
        Ok(inside(body, &self.page, 0)?.len())
    }

    async fn ask(&mut self, path: &str, number: u64) -> Result<Value> {
        let (status, body) = self.connection.get(path).await?;
        ensure!(status.is_success(), "status {status}");
        serde_json::from_slice(inside(body, &self.page, number)?).context("the answer is not JSON")
    }
}

/// What the callback is called with.
pub fn inside<'a>(body: &'a [u8], page: &str, number: u64) -> Result<&'a [u8]> {
    let callback = format!("{page}_{number}(");
    let json = body.strip_prefix(callback.as_bytes()).and_then(|rest| rest.strip_suffix(b")"));
    json.context("the answer is not the JSONP that was asked for")
}
