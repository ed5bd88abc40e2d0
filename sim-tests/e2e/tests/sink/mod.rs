//! A real mail server and a receiver of webhooks, in `sink.py`.

use anyhow::{Context, Result, ensure};
use loop_local::free_ports;
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::{PASSWORD, Person},
};
use serde_json::Value;
use tokio::process::{Child, Command};

use crate::programs::python;

pub struct Sink {
    pub url: String,
    smtp_port: u16,
    _process: Child,
}

impl Sink {
    pub async fn start() -> Result<Self> {
        let ports = free_ports(2, &[])?;
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/tests/sink/sink.py");
        let process = Command::new(python()?)
            .arg(script)
            .args(ports.iter().map(u16::to_string))
            .kill_on_drop(true)
            .spawn()?;
        let sink =
            Self { url: format!("http://127.0.0.1:{}", ports[1]), smtp_port: ports[0], _process: process };
        eventually("listening", PATIENCE, || sink.mails_to("")).await;
        Ok(sink)
    }

    /// A standalone server that mails here, and may call here.
    pub async fn hub(&self) -> Result<Installation> {
        self.hub_with("").await
    }

    pub fn mail_flags(&self) -> String {
        format!("--smtp-url smtp://127.0.0.1:{} --mail-from chat@example.org", self.smtp_port)
    }

    pub async fn hub_with(&self, flags: &str) -> Result<Installation> {
        let mut hub = Installation::hub()?;
        let mail = self.mail_flags();
        let usual = format!("--standalone {mail} --public-url {} --webhook-networks 127.0.0.1", hub.url);
        hub.start(format!("{usual} {flags}").trim())?;
        hub.ready().await;
        Ok(hub)
    }

    pub async fn mails_to(&self, address: &str) -> Result<Vec<Value>> {
        let all: Vec<Value> =
            client(PATIENCE).get(format!("{}/mails", self.url)).send().await?.json().await?;
        Ok(all.into_iter().filter(|mail| mail["to"][0] == address).collect())
    }

    /// Waits for a mail with these words, and returns the text of the newest one.
    pub async fn mail_with(&self, address: &str, words: &str) -> String {
        eventually(&format!("mailed {words:?}"), PATIENCE, || async {
            let mails = self.mails_to(address).await?;
            let texts = mails.iter().filter_map(|mail| mail["text"].as_str());
            texts
                .rev()
                .find(|text| text.contains(words))
                .map(str::to_owned)
                .with_context(|| format!("{mails:#?}"))
        })
        .await
    }

    /// Presses the button behind the link to this script in a mail. The page of an account's link also asks for its password.
    pub async fn follow(&self, address: &str, script: &str) -> Result<()> {
        let mail = self.mail_with(address, script).await;
        let answer =
            client(PATIENCE).post(link_in(&mail, script)?).form(&[("password", PASSWORD)]).send().await?;
        ensure!(answer.status() == 200, "{mail}: {answer:?}");
        Ok(())
    }

    /// Somebody with an account whose address is confirmed.
    pub async fn confirmed(&self, hub: &Installation, name: &str, address: u16) -> Result<Person> {
        let person = Person::with_account(&hub.url, name, address).await?;
        self.follow(&person.email(), "link.php").await?;
        Ok(person)
    }

    /// All requests to a webhook so far. Fails unless each has a valid signature.
    pub async fn events(&self, webhook: &Value) -> Result<Vec<Value>> {
        let [url, secret] =
            ["url", "secret"].map(|field| webhook[field].as_str().unwrap_or_default().to_owned());
        Ok(client(PATIENCE).put(url).body(secret).send().await?.json().await?)
    }

    /// Has the mail server put off every mail, or no longer.
    pub async fn greylist(&self, is_on: bool) -> Result<()> {
        let body = if is_on { "on" } else { "off" };
        client(PATIENCE).put(format!("{}/greylist", self.url)).body(body).send().await?;
        Ok(())
    }

    pub async fn answer_with(&self, status: u16) -> Result<()> {
        client(PATIENCE).put(format!("{}/status", self.url)).body(status.to_string()).send().await?;
        Ok(())
    }
}

/// The first line of a mail that is a link with these words.
pub fn link_in<'a>(mail: &'a str, words: &str) -> Result<&'a str> {
    mail.lines()
        .find(|line| line.starts_with("http") && line.contains(words))
        .with_context(|| format!("{words}: {mail}"))
}
