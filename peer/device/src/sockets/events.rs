//! What p2p-academics' clients ask (`electron/main.js` there), and what they are answered.

use loop_device_proto::core::{Paper, PaperHash};
use serde::Deserialize;
use serde_json::json;

use super::{
    oaep::PublicKey,
    packet::{PLACEHOLDER, answer},
    sessions::Told,
};
use crate::{answers::Answers, profile::Profile};

/// Largest paper for a client, which has all of it in memory at once. Devices give one another larger ones.
const PAPER_BYTES_MAX: u64 = 100 << 20;

/// An answer that belongs to no question yet.
pub enum Answer {
    /// JSON.
    Json(&'static str),
    /// Bytes.
    Bytes(Vec<u8>),
    /// A paper.
    Paper(Paper),
}

impl Answer {
    /// The answer to the question with this number.
    pub fn to(self, number: u32) -> Told {
        let packet = |argument: &str, binaries| format!("4{}", answer(number, argument, binaries));
        match self {
            Self::Json(json) => Told::Packet(packet(json, 0)),
            Self::Bytes(bytes) => Told::WithBytes(packet(PLACEHOLDER, 1), bytes),
            Self::Paper(paper) => {
                let found = format!("{{\"status\":\"ok\",\"buffer\":{PLACEHOLDER}}}");
                Told::WithPaper(packet(&found, 1), paper)
            }
        }
    }
}

/// Does what an event asks for. `argument` is JSON, and `bytes` came behind it. `None`: nobody knows this event.
pub async fn hear(answers: &Answers, event: &str, argument: &str, bytes: Option<Vec<u8>>) -> Option<Answer> {
    let fail = Answer::Json("{\"status\":\"fail\"}");
    // The session may have begun before the device joined.
    if answers.hubs.circle().is_closed() {
        return Some(fail);
    }
    match event {
        "request-resource" => {
            let paper = resource(answers, argument).await;
            Some(paper.map_or(Answer::Json("{\"status\":\"fail\",\"fileBuffer\":null}"), Answer::Paper))
        }
        "request-user-profile" => Some(profile(answers, argument).map_or(fail, Answer::Bytes)),
        // What devices send one another: sealed for this one by whoever has signed it.
        "receive-message" => match bytes {
            Some(sealed) => Some(answers.answer(&sealed).await.map_or(fail, Answer::Bytes)),
            None => Some(fail),
        },
        _ => None,
    }
}

async fn resource(answers: &Answers, argument: &str) -> Option<Paper> {
    #[derive(Deserialize)]
    struct Wanted {
        fileid: PaperHash,
    }
    let Wanted { fileid } = serde_json::from_str(argument).ok()?;
    let paper = answers.library.paper(&fileid).ok()?.filter(|paper| paper.size <= PAPER_BYTES_MAX)?;
    // One whose file is gone is noticed here.
    answers.library.chunk(&fileid, 0).await?;
    Some(paper)
}

/// The owner's profile, for whoever has the key.
fn profile(answers: &Answers, argument: &str) -> Option<Vec<u8>> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Asks {
        public_key: String,
    }
    let Asks { public_key } = serde_json::from_str(argument).ok()?;
    let (key, profile) = (PublicKey::read(&public_key)?, Profile::read(&answers.store).ok()?);
    let domains = profile.topics.as_str().split(',').map(str::trim).filter(|domain| !domain.is_empty());
    let mut domains: Vec<&str> = domains.collect();
    loop {
        let (name, email) = (&profile.name, &profile.contact.email);
        let told = json!({ "name": name, "email": email, "knowledgeDomains": domains });
        let told = json!({ "status": "ok", "profile": told }).to_string();
        if let Some(sealed) = key.seal(told.as_bytes()) {
            return Some(sealed);
        }
        // As many as there is room for.
        domains.pop()?;
    }
}
