//! Posts texts, and checks that every way of reading returns them as typed.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use loop_atomjump::MESSAGE_CHARS_KEPT;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::Value;

use crate::client::{Commit, Visitor, client, query, sid};

const WITHIN: Duration = Duration::from_secs(30);
const AUTHOR: &str = "Zoë";

/// What has a meaning in HTML, SQL, JSON, CSV or a URL, and what takes several bytes.
const PIECES: &str = "tea| |\n|\r\n|\t|'|\"|\\|\\n|%20|+|&|&amp;|&copy|<|>|<b>|</i>|<!--|;|,|=1+1|-- |/*|é|e\u{301}|ß|İ|世界|😀|\u{202e}|\
    \u{2028}|\u{1a}|http://x.example/?a=1&copy=2 |(https://a.example/x) |report.pdf ";

/// Texts of all lengths up to the limit, the same for the same seed. Each ends in a word that no other one has.
pub fn random_texts(seed: u64, count: usize) -> Vec<String> {
    let (mut rng, pieces) = (StdRng::seed_from_u64(seed), PIECES.split('|').collect::<Vec<_>>());
    let text = |number| {
        let last = format!(" end{number}of{seed}x");
        let longest = MESSAGE_CHARS_KEPT - last.len();
        let length = if number % 2 == 0 { longest } else { rng.random_range(0..longest) };
        // Every fourth text repeats one piece, which makes the largest rows.
        let only = pieces.choose(&mut rng).filter(|_| number % 4 == 0);
        let chosen = std::iter::from_fn(|| only.or_else(|| pieces.choose(&mut rng)));
        chosen.flat_map(|piece| piece.chars()).take(length).collect::<String>() + &last
    };
    (0..count).map(text).collect()
}

/// Posts these in turn, and returns their ids.
pub async fn post_all(hub: &str, forum: &str, texts: &[String]) -> Result<Vec<u64>> {
    let (visitor, mut ids) = (Visitor::arrive(hub, forum).await?, Vec::new());
    for (number, text) in (1..).zip(texts) {
        let answer = visitor.commit(hub, &Commit { your_name: AUTHOR, ..Commit::new(number, text) }).await?;
        ids.push(sid(&answer).with_context(|| format!("message {number} was not stored"))?);
    }
    Ok(ids)
}

/// Fails unless list, download and search show these texts, and no others.
pub async fn check_all(hub: &str, forum: &str, texts: &[String]) -> Result<()> {
    let typed: Vec<String> = texts.iter().map(|text| format!("{AUTHOR}: {text}")).collect();
    let listed = Visitor::arrive(hub, forum).await?.messages(hub, 200).await?;
    same("list", listed.iter().rev().map(|(_, html)| visible(html)), &typed)?;
    same("download", get(hub, "download.php", &[("uniqueFeedbackId", forum)]).await?.into_iter(), &typed)?;
    for text in &typed {
        let word = text.rsplit(' ').next().unwrap_or_default();
        let found = search(hub, forum, word).await?;
        ensure!(found.contains(text), "a search for {word} finds {found:?}");
    }
    Ok(())
}

/// The messages that a search finds, as people see them.
pub async fn search(hub: &str, forum: &str, words: &str) -> Result<Vec<String>> {
    let found = get(hub, "api/search", &[("passcode", forum), ("q", words)]).await?;
    Ok(found.iter().map(|html| visible(html)).collect())
}

fn same(way: &str, shown: impl ExactSizeIterator<Item = String>, typed: &[String]) -> Result<()> {
    ensure!(shown.len() == typed.len(), "the {way} has {} of {} messages", shown.len(), typed.len());
    for (shown, typed) in shown.zip(typed) {
        ensure!(shown == *typed, "the {way} has\n{shown:?}\nfor\n{typed:?}");
    }
    Ok(())
}

async fn get(hub: &str, path: &str, parameters: &[(&str, &str)]) -> Result<Vec<String>> {
    let answer = client(WITHIN).get(format!("{hub}/{path}?{}", query(parameters))).send().await?;
    let answer: Value = serde_json::from_slice(&answer.error_for_status()?.bytes().await?)?;
    let text = |message: &Value| message["text"].as_str().map(str::to_owned);
    Ok(answer["res"].as_array().context("no list")?.iter().filter_map(text).collect())
}

/// The text of a message's markup, in which links are the only elements.
fn visible(html: &str) -> String {
    let html = html.replacen(":&nbsp;", ": ", 1).replace("</a>", "");
    let mut parts = html.split("<a ");
    let first = parts.next().unwrap_or_default();
    let text: String =
        [first].into_iter().chain(parts.filter_map(|part| Some(part.split_once('>')?.1))).collect();
    let references = [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#039;", "'"), ("&amp;", "&")];
    references.iter().fold(text, |text, (reference, character)| text.replace(reference, character))
}
