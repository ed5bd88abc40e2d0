//! A conversation with a reply, an edit and reactions, and a check that every way of reading shows it.

use anyhow::{Context, Result, ensure};
use loop_proto::v1::{self, forum_service_client::ForumServiceClient};
use tonic::{Request, transport::Channel};

use crate::{client::Visitor, expect::unique};

/// A gRPC client with a session of its own, in one forum.
#[derive(Clone)]
pub struct Speaker {
    client: ForumServiceClient<Channel>,
    forum: String,
    /// Also good for HTTP.
    pub session: String,
}

impl Speaker {
    /// Opens a session at a hub.
    pub async fn arrive(hub: &str, forum: &str) -> Result<Self> {
        let mut client = ForumServiceClient::connect(hub.to_owned()).await?;
        let session = client.open_session(v1::OpenSessionRequest {}).await?.into_inner().session;
        Ok(Self { client, forum: forum.to_owned(), session })
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.metadata_mut().insert("loop-session", self.session.parse().expect("a session is ASCII"));
        request
    }

    fn message(&self, author: &str, text: &str) -> v1::PostRequest {
        let (forum, author, text) = (self.forum.clone(), author.to_owned(), text.to_owned());
        v1::PostRequest { forum, request_id: unique(""), text, author, whisper_to: 0 }
    }

    /// Returns the message's id. `whisper_to` is 0 for a public one.
    pub async fn post(&self, author: &str, text: &str, whisper_to: u32) -> tonic::Result<u32> {
        let request = self.request(v1::PostRequest { whisper_to, ..self.message(author, text) });
        Ok(self.client.clone().post(request).await?.into_inner().id)
    }

    /// Returns the reply's id.
    pub async fn reply(&self, author: &str, text: &str, (reply_to, name): (u32, &str)) -> tonic::Result<u32> {
        let reply_name = name.to_owned();
        let request =
            self.request(v1::ReplyRequest { post: Some(self.message(author, text)), reply_to, reply_name });
        Ok(self.client.clone().reply(request).await?.into_inner().id)
    }

    /// Replaces a message's text.
    pub async fn edit(&self, id: u32, text: &str) -> tonic::Result<()> {
        let request = self.request(v1::EditRequest { forum: self.forum.clone(), id, text: text.to_owned() });
        self.client.clone().edit(request).await.map(drop)
    }

    /// Adds a reaction, or removes it.
    pub async fn react(&self, id: u32, emoji: &str, remove: bool) -> tonic::Result<()> {
        let react = v1::ReactRequest { forum: self.forum.clone(), id, emoji: emoji.to_owned(), remove };
        self.client.clone().react(self.request(react)).await.map(drop)
    }

    /// The newest 100 messages, newest first.
    pub async fn read(&self) -> tonic::Result<Vec<v1::ForumMessage>> {
        let request = self.request(v1::ReadRequest { forum: self.forum.clone(), limit: 100, before_id: 0 });
        Ok(self.client.clone().read(request).await?.into_inner().messages)
    }

    /// What happens from now on.
    pub async fn watch(&self) -> tonic::Result<tonic::Streaming<v1::WatchEvent>> {
        let request = self.request(v1::WatchRequest { forum: self.forum.clone(), ..Default::default() });
        Ok(self.client.clone().watch(request).await?.into_inner())
    }
}

/// Ann writes and corrects a question, Ben answers, and both react, each through a hub of their own.
pub async fn converse([first, second]: [&str; 2], forum: &str) -> Result<()> {
    let (ann, ben) = (Speaker::arrive(first, forum).await?, Speaker::arrive(second, forum).await?);
    let question = ann.post("Ann", "tea at fuor?", 0).await?;
    tokio::try_join!(ben.react(question, "👍", false), ann.react(question, "👍", false))?;
    ben.reply("Ben", "yes", (question, "")).await?;
    tokio::try_join!(ann.edit(question, "**tea** at <4>?"), ben.react(question, "🎉", false))?;
    Ok(ben.react(question, "🎉", true).await?)
}

/// Fails unless programs and AtomJump's own pages are shown what [`converse`] has left.
pub async fn check_conversation(hub: &str, forum: &str) -> Result<()> {
    let read = Speaker::arrive(hub, forum).await?.read().await?;
    let [answer, question] = read.as_slice() else { anyhow::bail!("{read:?}") };
    ensure!(answer.text == "yes" && answer.reply_to == question.id && !answer.edited, "{answer:?}");
    ensure!(question.text == "**tea** at <4>?" && question.edited, "{question:?}");
    let mut users = question.reactions.first().context("no reaction")?.user_ids.clone();
    users.sort_by_key(|&user| user != question.author_id);
    ensure!(question.reactions.len() == 1 && users == [question.author_id, answer.author_id], "{read:?}");

    let listed = Visitor::arrive(hub, forum).await?.messages(hub, 25).await?;
    let shows = |at: usize, words: &str| listed[at].1.contains(&format!(">{words}</em>"));
    ensure!(
        shows(0, &format!("(↩ #{})", question.id)) && shows(1, "(edited)") && shows(1, "👍 2"),
        "{listed:?}"
    );
    Ok(())
}
