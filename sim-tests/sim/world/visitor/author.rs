//! An author who posts, changes and reads when a scenario says so. Each call lets time pass until it is answered.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use rand::RngExt;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{
    photographer::{SESSION, exchange, upload},
    site_client::Client,
};
use crate::{
    images::noise,
    world::{Failure, World},
};

const WRITTEN_WITHIN: Duration = Duration::from_secs(60);
const READ_WITHIN: Duration = Duration::from_secs(4);

/// What a reader sees of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Form {
    /// What it says.
    pub text: String,
    /// Whether it has a reaction.
    pub is_liked: bool,
}

/// The messages of a forum, by id.
pub type Page = BTreeMap<u64, Form>;

/// A call of `/api/v1` that changes something.
pub struct Write {
    session: &'static str,
    method: &'static str,
    path: String,
    body: String,
}

impl Write {
    /// Posts a message. No other post may have the same text.
    pub fn post(forum: &str, text: &str) -> Self {
        let key: String = text.chars().rev().filter(char::is_ascii_alphanumeric).take(32).collect();
        let body = json!({"forum": forum, "text": text, "idempotency_key": key}).to_string();
        Self { session: SESSION, method: "POST", path: "messages".into(), body }
    }

    /// Gives a message a `new` form, which differs in either its text or its reaction. `None` deletes it.
    pub fn change(forum: &str, id: u64, old: &Form, new: Option<&Form>) -> Self {
        const LIKE: &str = "/reactions/%F0%9F%91%8D";
        let (method, part, body) = match new {
            None => ("DELETE", "", String::new()),
            Some(new) if new.text != old.text => ("PATCH", "", json!({"text": new.text}).to_string()),
            Some(new) if new.is_liked => ("PUT", LIKE, String::new()),
            Some(_) => ("DELETE", LIKE, String::new()),
        };
        Self { session: SESSION, method, path: format!("messages/{id}{part}?forum={forum}"), body }
    }

    /// Makes it the call of another session than the author's.
    pub fn by(self, session: &'static str) -> Self {
        Self { session, ..self }
    }
}

impl World {
    /// Sends all writes at once, and returns their answers.
    pub fn write_all(&mut self, writes: Vec<Write>) -> Result<Vec<Value>, Failure> {
        let answers =
            self.call_all(writes, |mut client, Write { session, method, path, body }| async move {
                let answer = client.call(session, (method, &path), &body).await;
                answer.ok_or_else(|| Failure(format!("the author is served: {method} {path} is refused")))
            })?;
        answers.into_iter().collect()
    }

    /// Uploads so many images, and returns their paths.
    pub fn upload_images(&mut self, count: u64) -> Result<Vec<String>, Failure> {
        let images = (0..count).map(|number| noise(number).expect("an image fits into memory")).collect();
        self.call_all(images, |mut client, image| async move { upload(&mut client, &image).await })
    }

    /// Reads forums. One that is not served has no page.
    pub fn read_forums(&mut self, forums: &[&'static str]) -> Result<Vec<Option<Page>>, Failure> {
        self.call_all(forums.to_vec(), |mut client, forum| async move {
            let path = format!("messages?forum={forum}&limit=500");
            let page = timeout(READ_WITHIN, client.call("reader", ("GET", &path), "")).await.ok()??;
            page["messages"].as_array()?.iter().map(read_message).collect()
        })
    }

    /// Counts the images of which a size is not served.
    pub fn count_missing_images(&mut self, paths: &[String]) -> Result<usize, Failure> {
        let served = self.call_all(paths.to_vec(), |mut client, path| async move {
            for size in [path.replace(".jpg", "_HI.jpg"), path] {
                timeout(READ_WITHIN, exchange(&mut client, &format!("GET {size}"), &[])).await.ok()??;
            }
            Some(())
        })?;
        Ok(served.into_iter().filter(Option::is_none).count())
    }

    /// Makes one call for each input, all at once.
    fn call_all<I, F>(
        &mut self,
        inputs: Vec<I>,
        call: impl Fn(Client, I) -> F,
    ) -> Result<Vec<F::Output>, Failure>
    where
        F: Future + 'static,
    {
        let calls: Vec<F> = inputs.into_iter().map(|input| call(self.site_client(309), input)).collect();
        let answers = Arc::new(Mutex::new(None));
        let shared = Arc::clone(&answers);
        self.sim.client(format!("author-{:x}", self.rng.random::<u64>()), async move {
            let all = join_all(calls).await;
            *shared.lock() = Some(all);
            Ok(())
        });

        self.run_until("the author is served", WRITTEN_WITHIN, |_| {
            answers.lock().as_ref().map(drop).ok_or_else(|| "a call is open".into())
        })?;
        Ok(answers.lock().take().unwrap_or_default())
    }
}

fn read_message(message: &Value) -> Option<(u64, Form)> {
    let text = message["text"].as_str()?.to_owned();
    let is_liked = !message["reactions"].as_array()?.is_empty();
    Some((message["id"].as_u64()?, Form { text, is_liked }))
}
