//! A client that does all it can to make drafts stale: it shares sessions, names and messages with others like it, and sends through any
//! hub. It checks nothing itself, and repeats nothing; the invariants judge the log.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};
use tokio::time::{sleep, timeout};

use super::get;
use crate::{
    client::{self, Commit, query, sid, unwrap_jsonp},
    world::{hosts::Roster, net::Net, oracle::Oracle},
};

/// Its forum, which the oracle does not know.
const CONTESTED_FORUM: &str = "contested";
const NAMES: [&str; 3] = ["Ann", "ANN", "Bob"];
/// Sessions that are in use at a time, and messages that may still be changed.
const RECENT: usize = 5;
const PATIENCE: Duration = Duration::from_secs(5);

/// The newest sessions, and the newest messages with their authors' sessions.
#[derive(Default)]
pub struct Contested {
    sessions: Vec<String>,
    messages: Vec<(String, u64)>,
    sent: u64,
}

/// One of the clients that share `contested`.
pub struct Contender {
    /// Its way to the network.
    pub net: Net,
    /// The hubs' host names.
    pub hubs: Roster,
    /// Tells when the run ends.
    pub oracle: Oracle,
    /// What all contenders use.
    pub contested: Arc<Mutex<Contested>>,
    /// Decides what it does.
    pub rng: StdRng,
}

impl Contender {
    /// Writes until the run ends.
    pub async fn stay(mut self) -> turmoil::Result {
        while !self.oracle.is_closing() {
            let (script, session, parameters) = self.next_request();
            let hub = self.hubs.names().choose(&mut self.rng).cloned().unwrap_or_default();
            let path = format!("/{script}?callback=c&{}", query(&parameters));
            if let Ok(Ok((200, body))) = timeout(PATIENCE, get(&self.net, &hub, &path)).await
                && let Some(answer) = unwrap_jsonp(&body, "c")
            {
                let mut contested = self.contested.lock();
                match (answer["ses"].as_str(), sid(&answer)) {
                    (Some(minted), _) if session.is_empty() => contested.sessions.push(minted.to_owned()),
                    (_, Some(id)) => contested.messages.push((session, id)),
                    _ => {}
                }
            }
            sleep(Duration::from_millis(self.rng.random_range(1..40))).await;
        }
        Ok(())
    }

    fn next_request(&mut self) -> (&'static str, String, Vec<(&'static str, String)>) {
        let (rng, mut contested) = (&mut self.rng, self.contested.lock());
        contested.sent += 1;
        let session = recent(&contested.sessions).choose(rng).filter(|_| rng.random_ratio(9, 10));
        let Some(session) = session.cloned() else {
            return ("search-chat.php", String::new(), client::poll(CONTESTED_FORUM, "", 1));
        };
        let (session, named) = match recent(&contested.messages).choose(rng).filter(|_| rng.random()) {
            Some((author, id)) => (author.clone(), Some(*id)),
            None => (session, None),
        };
        if let Some(id) = named.filter(|_| rng.random()) {
            let parameters = client::hide(CONTESTED_FORUM, &session, id, rng.random_ratio(1, 4));
            return ("de.php", session, parameters);
        }
        let commit = Commit { shout_id: named, ..Commit::new(contested.sent, "hello") };
        let mut parameters =
            client::shout(CONTESTED_FORUM, &session, &commit, if rng.random() { "on" } else { "off" });
        parameters.retain(|(name, _)| *name != "your_name");
        // Without a name, the session's last one counts.
        let name = NAMES.choose(rng).filter(|_| rng.random_ratio(2, 3));
        parameters.extend(name.map(|name| ("your_name", (*name).to_owned())));
        ("index.php", session, parameters)
    }
}

fn recent<T>(all: &[T]) -> &[T] {
    &all[all.len().saturating_sub(RECENT)..]
}
