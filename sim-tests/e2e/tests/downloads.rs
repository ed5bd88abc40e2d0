//! People take their messages with them.

use std::time::Duration;

use anyhow::Result;
use futures::future::try_join_all;
use loop_sim_tests::{
    client::{Commit, Visitor, client, query},
    expect::unique,
    installation::Installation,
    site::Person,
    system::System,
};
use serde_json::Value;

const WITHIN: Duration = Duration::from_secs(30);
const MESSAGES: u64 = 25;

/// Ann writes and whispers to Ben, whose address is `to_ben`; he and a stranger download the forum through other hubs.
///
/// Another story has started the system.
pub async fn messages_are_taken_away(system: &System, ann: &str, ben: &str, to_ben: &str) -> Result<()> {
    let forum = unique("ajps_taken_");
    let [ann, ben] = [ann, ben].map(|session| Visitor::with_session(&forum, session));
    for number in 1..=MESSAGES {
        ann.commit(&system.hub(0), &Commit::new(number, &format!("number {number}."))).await?;
    }
    let whisper = Commit { whisper_to: to_ben, ..Commit::new(MESSAGES + 1, "only for Ben") };
    ann.commit(&system.hub(0), &whisper).await?;
    let stranger = Visitor::arrive(&system.hub(1), &forum).await?;

    let all = json(&system.hub(2), &stranger, "0").await?;
    let texts: Vec<&str> = all.iter().filter_map(|message| message["text"].as_str()).collect();
    let are_in_order = (1..).zip(&texts).all(|(number, text)| text.ends_with(&format!(": number {number}.")));
    assert!(texts.len() == 25 && are_in_order, "{texts:?}");
    let tenth = all[9]["id"].as_str().expect("an id is text");
    assert_eq!(json(&system.hub(0), &stranger, tenth).await?, all[10..]);
    let bens = json(&system.hub(2), &ben, "0").await?;
    assert_eq!((bens.len(), &bens[25]["private"]), (26, &Value::Bool(true)), "{bens:?}");

    let csv = String::from_utf8(download(&system.hub(2), &stranger, "0", "csv").await?)?;
    assert_eq!(csv.lines().count(), 26, "{csv}");
    assert!(csv.contains(";\"number 25.\";") && !csv.contains("only for Ben"), "{csv}");
    assert!(download(&system.hub(2), &stranger, "0", "excel").await?.starts_with(b"PK"));
    assert_eq!(download(&system.hub(2), &stranger, "0", "avg").await?, b"0");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_has_more_messages_than_one_batch() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let mut ids = Vec::new();
    for _ in 0..67 {
        ids.extend(try_join_all([(); 30].map(|()| ann.write("tea", "hello"))).await?);
    }
    ids.sort_unstable();

    let reader = Visitor::with_session("tea", &ann.session);
    let csv = String::from_utf8(download(&hub.url, &reader, "0", "csv").await?)?;
    let listed: Vec<u64> =
        csv.lines().skip(1).filter_map(|line| line.split(';').next()?.parse().ok()).collect();
    assert_eq!((listed.len(), listed), (2010, ids));
    // A ZIP file ends with a record of 22 bytes, which is written only after the last batch.
    let spreadsheet = download(&hub.url, &reader, "0", "excel").await?;
    assert!(spreadsheet[spreadsheet.len() - 22..].starts_with(b"PK\x05\x06"));
    Ok(())
}

/// The messages above an id. There are no more than fit.
async fn json(hub: &str, visitor: &Visitor, from_id: &str) -> Result<Vec<Value>> {
    let answer: Value = serde_json::from_slice(&download(hub, visitor, from_id, "json").await?)?;
    assert_eq!((answer["ses"].as_str(), &answer["more"]), (Some(visitor.session()), &Value::Bool(false)));
    Ok(answer["res"].as_array().cloned().unwrap_or_default())
}

async fn download(hub: &str, visitor: &Visitor, from_id: &str, format: &str) -> Result<Vec<u8>> {
    let parameters = [
        ("uniqueFeedbackId", visitor.forum()),
        ("ses", visitor.session()),
        ("from_id", from_id),
        ("format", format),
    ];
    let url = format!("{hub}/download.php?{}", query(&parameters));
    let answer = client(WITHIN).get(url).send().await?;
    assert_eq!(answer.status().as_u16(), 200);
    Ok(answer.bytes().await?.to_vec())
}
