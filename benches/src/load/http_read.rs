//! Workload `http-read`: polls (`search-chat.php?records=25`) of one forum of 60 messages, as open pop-ups make them.

use anyhow::{Context, Result, ensure};

use super::{
    Figures, Pace, Span,
    clients::{self, Client},
    http_write::Through,
    system::{System, unique},
    visitor::Visitor,
};

/// Messages in the forum.
const MESSAGES: usize = 60;

/// Messages asked for.
const RECORDS: u32 = 25;

struct Reader {
    visitor: Visitor,
    path: String,
    /// The size of a full answer. "3 seconds ago" makes it vary a little.
    bytes: usize,
}

impl Client for Reader {
    async fn call(&mut self) -> Result<(), String> {
        let bytes = self.visitor.poll_unread(&self.path).await.map_err(|error| format!("{error:#}"))?;
        if bytes * 10 < self.bytes * 9 {
            return Err(format!("an answer of {bytes} bytes where the first had {}", self.bytes));
        }
        Ok(())
    }
}

/// Readers that have seen the forum once, each on a connection that is kept alive.
pub struct Readers(Vec<Reader>);

/// Fills a forum, and lets so many arrive in it.
pub async fn arrive(system: &System, through: Through, readers: usize) -> Result<Readers> {
    let hubs: Vec<_> = (0..system.hubs.len()).map(|at| through.address(system, at).to_owned()).collect();
    arrive_at(&hubs, readers).await
}

/// The same at hubs with these HTTP addresses, each in turn.
pub async fn arrive_at(hubs: &[String], readers: usize) -> Result<Readers> {
    let forum = unique("load-forum-");
    let mut author = Visitor::arrive(&hubs[0], &forum).await.context("the author's arrival")?;
    for _ in 0..MESSAGES {
        author.post().await.context("filling the forum")?;
    }
    let mut clients = Vec::with_capacity(readers);
    for hub in hubs.iter().cycle().take(readers) {
        let mut visitor = Visitor::arrive(hub, &forum).await?;
        let answer = visitor.poll(RECORDS).await?;
        let rows = answer["res"].as_array().map_or(0, Vec::len);
        // AtomJump shows one more than it is asked for.
        ensure!(rows == RECORDS as usize + 1, "a poll for {RECORDS} messages brought {rows}");
        let path = visitor.poll_path(RECORDS);
        let bytes = visitor.poll_unread(&path).await?;
        clients.push(Reader { visitor, path, bytes });
    }
    Ok(Readers(clients))
}

impl Readers {
    /// The answer that the first reader gets, and as many readers who all send its request.
    pub async fn twins(&mut self) -> Result<(Vec<u8>, Self)> {
        let count = self.0.len();
        let Reader { visitor, path, bytes } = self.0.first_mut().context("no reader")?;
        let answer = visitor.get(path).await?.to_vec();
        let twin = |_| Reader { visitor: visitor.twin(), path: path.clone(), bytes: *bytes };
        Ok((answer, Self((0..count).map(twin).collect())))
    }

    /// The same readers at another server.
    pub fn at(mut self, http: &str) -> Self {
        self.0.iter_mut().for_each(|reader| reader.visitor.turn_to(http));
        self
    }

    /// Lets them read; the time begins now.
    pub async fn read(self, pace: Pace, span: Span) -> Result<Figures> {
        Ok(clients::run(self.0, pace, span).await.1)
    }
}
