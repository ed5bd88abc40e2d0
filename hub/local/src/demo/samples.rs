//! Adds the samples to a new system: a forum, a support desk with a question, and the archive.
//!
//! Each step first looks whether its result exists, so the next run can complete an interrupted one.

use std::time::Duration;

use loop_net::private_file;
use loop_proto::v1::{self, archive_request, site_request};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::{
    folder::{Record, SampleFolder},
    hubs::{Failure, Hubs},
};

/// The name of the sample forum.
pub const FORUM: &str = "sample-forum";

/// The peer that stands for the operator's own machine. Only it stores the desk, so volunteers cannot read that.
pub const TRUSTED_PEER: &str = "peer-1";

const TEAM_EMAIL: &str = "sample-team@example.org";
const DESK_NAME: &str = "Sample desk";
const QUESTION: &str = "Hello! This is a sample question: are you open on Saturdays?";

/// The first copy of the archive takes a second or two. If it takes longer than this, the page shows it arrive.
const ARCHIVE_WITHIN: Duration = Duration::from_secs(10);
const ASK_EVERY: Duration = Duration::from_millis(200);

/// The authors and texts of the sample forum. Each author writes once.
const MESSAGES: [(&str, &str); 3] = [
    ("Sample host", "Welcome! This is a real chat, and it runs on your machine."),
    ("Sample visitor", "Where are these messages stored?"),
    (
        "Sample volunteer",
        "On **volunteers' machines**. Write one yourself, and find its copies in the picture.",
    ),
];

/// What there is of the samples in this run.
pub struct Samples {
    pub desk: Option<Desk>,
    /// Says what was added, or else why the desk is missing.
    pub note: Option<String>,
}

/// The sample support desk.
pub struct Desk {
    record: Record,
    /// With this pass, a browser's chat continues the sample customer's conversation.
    pub pass: String,
}

impl Desk {
    /// Returns the desk's site id.
    pub fn id(&self) -> &str {
        &self.record.desk
    }

    /// Returns a new session of the desk's owner.
    pub async fn log_in(&self, hubs: &Hubs) -> Result<String, Failure> {
        log_in(hubs, &self.record).await
    }

    /// Returns the fragment with which `/sites` opens the newest open conversation, or else the desk's inbox.
    pub async fn inbox_place(&self, hubs: &Hubs, team_session: &str) -> Result<String, Failure> {
        let reply = site_action(hubs, team_session, self.id(), json!({ "list_conversations": {} })).await?;
        let conversation = reply["conversations"][0]["id"].as_str().unwrap_or_default();
        Ok(format!("{}/{conversation}", self.id()))
    }

    /// Posts the sample question once more.
    pub async fn ask_again(&self, hubs: &Hubs) -> Result<(), Failure> {
        ask(hubs, &self.record).await
    }

    /// Tells whether the newest message that the customer can read is the team's.
    pub async fn is_answered(&self, hubs: &Hubs) -> Result<bool, Failure> {
        let messages = conversation(hubs, &self.record).await?;
        let newest = messages.iter().max_by_key(|message| message["id"].as_u64());
        Ok(newest.is_some_and(|message| message["author"]["role"].is_string()))
    }
}

/// Completes the samples of a marked folder, and opens the desk for the page at `origin`. A failure becomes a note.
pub async fn prepare(hubs: &Hubs, folder: Option<SampleFolder>, origin: &str) -> Samples {
    let missing = |note: String| Samples { desk: None, note: Some(note) };
    let Some(mut folder) = folder else {
        let advice = "For the whole tour, use a new one: `make run ARGS=\"--data-dir /tmp/loop-demo\"`";
        return missing(format!("This data folder was in use before, so it gets no samples. {advice}"));
    };

    let mut note = None;
    if !folder.record.is_complete {
        if let Err(why) = add_all(hubs, &mut folder).await {
            return missing(format!("Samples are missing: {why}. The next run tries again."));
        }
        let _ = timeout(ARCHIVE_WITHIN, await_archive(hubs)).await;
        let key_file = folder.key_file();
        note = Some(format!(
            "Added a sample forum, a sample desk and the archive, whose key is in {}",
            key_file.display()
        ));
    }

    match open_desk(hubs, &mut folder, origin).await {
        Ok(desk) => Samples { desk: Some(desk), note },
        Err(why) => missing(format!("The sample desk is not available: {why}.")),
    }
}

async fn add_all(hubs: &Hubs, folder: &mut SampleFolder) -> Result<(), Failure> {
    let peers = hubs.admin.peers().await?;
    let trusted = peers.iter().find(|peer| peer.name == TRUSTED_PEER && peer.connected_to.is_some());
    let peer_id = trusted.ok_or("they need a running peer, as with `--peers 4`")?.peer_id;

    let archive = hubs.admin.archive(archive_request::Action::Enable(true)).await?;
    private_file::replace(&folder.key_file(), format!("{}\n", archive.recovery_key).as_bytes())?;

    add_forum(hubs).await?;

    let entrust = site_request::Action::EntrustPeer(v1::EntrustPeer { peer_id, remove: false });
    hubs.admin.site(v1::SiteRequest { action: Some(entrust), ..Default::default() }).await?;
    add_desk(hubs, folder).await?;

    folder.record.is_complete = true;
    Ok(folder.save()?)
}

/// Waits until a peer has the archive, because the hubs report a problem until then.
async fn await_archive(hubs: &Hubs) {
    while let Some(summary) = hubs.read_dashboard("/api/summary", None).await {
        let mut copies = summary["archive"]["copies"].as_array().into_iter().flatten();
        if copies.any(|copy| copy["condition"] == "current") {
            return;
        }
        sleep(ASK_EVERY).await;
    }
}

async fn add_forum(hubs: &Hubs) -> Result<(), Failure> {
    let present = read(hubs, FORUM, "").await?;
    for (name, text) in MESSAGES {
        if !present.iter().any(|message| message["text"] == text) {
            let message = json!({ "forum": FORUM, "name": name, "text": text });
            hubs.call("messages", "", Some(message)).await?;
        }
    }
    Ok(())
}

async fn add_desk(hubs: &Hubs, folder: &mut SampleFolder) -> Result<(), Failure> {
    let team = log_in(hubs, &folder.record).await?;
    let mut reply = site_action(hubs, &team, "", json!({ "list_sites": {} })).await?;
    if reply["sites"][0].is_null() {
        let desk = json!({ "name": DESK_NAME, "desk": true, "confinement": { "confined": true } });
        reply = site_action(hubs, &team, "", json!({ "create": desk })).await?;
    }
    folder.record.desk = text_at(&reply, "/sites/0/id")?;

    if folder.record.customer_session.is_empty() {
        folder.record.customer_session = open_session(hubs).await?;
    }
    folder.save()?;

    if conversation(hubs, &folder.record).await?.is_empty() {
        ask(hubs, &folder.record).await?;
    }
    Ok(())
}

/// Lets the page show the desk's chat, and fetches the customer's pass. Origins that the user has added are kept.
async fn open_desk(hubs: &Hubs, folder: &mut SampleFolder, origin: &str) -> Result<Desk, Failure> {
    let record = folder.record.clone();
    if record.page_origin != origin {
        let team = log_in(hubs, &record).await?;
        let shown = site_action(hubs, &team, &record.desk, json!({ "show": {} })).await?;
        let mut origins = shown["sites"][0]["settings"]["origins"].as_array().cloned().unwrap_or_default();
        origins.retain(|other| *other != record.page_origin && *other != origin);
        origins.push(origin.into());

        let change = json!({ "change_settings": { "origins": { "values": origins } } });
        site_action(hubs, &team, &record.desk, change).await?;
        folder.record.page_origin = origin.to_owned();
        folder.save()?;
    }

    let request = json!({ "forum": desk_forum(&record), "action": { "status": {} } });
    let reply = hubs.call("site", &record.customer_session, Some(request)).await?;
    Ok(Desk { pass: text_at(&reply, "/status/desk/pass")?, record })
}

async fn open_session(hubs: &Hubs) -> Result<String, Failure> {
    let reply = hubs.call("sessions", "", Some(json!({}))).await?;
    text_at(&reply, "/session")
}

/// Logs in as the desk's owner. The first login creates the account.
async fn log_in(hubs: &Hubs, record: &Record) -> Result<String, Failure> {
    let credentials = json!({ "email": TEAM_EMAIL, "password": record.team_password });
    let guest = open_session(hubs).await?;
    let reply = hubs.call("login", &guest, Some(credentials)).await?;
    text_at(&reply, "/session")
}

async fn ask(hubs: &Hubs, record: &Record) -> Result<(), Failure> {
    let message = json!({ "forum": desk_forum(record), "name": "Sample customer", "text": QUESTION });
    hubs.call("messages", &record.customer_session, Some(message)).await.map(drop)
}

async fn conversation(hubs: &Hubs, record: &Record) -> Result<Vec<Value>, Failure> {
    read(hubs, &desk_forum(record), &record.customer_session).await
}

async fn read(hubs: &Hubs, forum: &str, session: &str) -> Result<Vec<Value>, Failure> {
    let reply = hubs.call(&format!("messages?forum={forum}"), session, None).await?;
    Ok(reply["messages"].as_array().cloned().unwrap_or_default())
}

async fn site_action(hubs: &Hubs, session: &str, site: &str, action: Value) -> Result<Value, Failure> {
    hubs.call("site", session, Some(json!({ "site": site, "action": action }))).await
}

/// Any forum name in a desk leads a visitor to their own conversation.
fn desk_forum(record: &Record) -> String {
    format!("{}/chat", record.desk)
}

fn text_at(reply: &Value, pointer: &str) -> Result<String, Failure> {
    let text = reply.pointer(pointer).and_then(Value::as_str).filter(|text| !text.is_empty());
    Ok(text.ok_or_else(|| format!("the hub's answer lacks {pointer}"))?.to_owned())
}
