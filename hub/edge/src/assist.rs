//! What a hub does for browsers that pass files to one another: it tells what each file hashes to, and lets no page of another site
//! introduce whoever looks at it.

use std::{net::IpAddr, sync::Arc};

use bytes::Bytes;
use http::{StatusCode, header::ORIGIN, request::Parts};
use loop_atomjump::{Answer as Made, end_with_pictures, name_pictures};
use loop_net::callers::counted;
use loop_proto::{
    content::ContentHash,
    uploads::{UploadName, Variant},
    v1::Endpoint,
};
use serde_json::{Map, Value, json};

use super::{
    answer::{self, Answer},
    config::HttpConfig,
    environment::Environment,
    mount::Newcomer,
    sender,
    shim::{self, Parsed, Refusal, Rules},
    static_dir,
    statics::Statics,
};
use crate::gateway::{Change, Gateway};

/// Most files that are named in one answer.
const NAMED_MAX: usize = 32;

/// Most bytes of files that are named by SHA-224 in one answer: each of them is read for that.
const READ_MAX: u64 = 8 << 20;

/// Who wants to be introduced to readers of which forum. Parameters are those of `search-chat.php`.
pub fn newcomer(parts: &Parts, rules: &Rules, env: &dyn Environment) -> Result<Newcomer, Refusal> {
    let head = shim::head(parts, rules)?;
    // Any page may open a WebSocket, and the browser adds the cookies that belong here. What is no browser names no page.
    if parts.headers.get(ORIGIN).is_some_and(|page| !sender::is_own(page, &head.base_url)) {
        return Err(Refusal::Foreign);
    }
    match shim::parse(parts, &head, Endpoint::SearchChat, Bytes::new(), env)? {
        Parsed::Call(call) => {
            let forum = call.call.forum.ok_or(Refusal::NoForum)?;
            Ok(Newcomer { session_id: call.call.request.session_id, forum, from: counted(head.from) })
        }
        Parsed::Nothing(_) | Parsed::Running => Err(Refusal::NoForum),
    }
}

/// Answers `assist/names?paths=/a.jpg,/b.jpg` with `{"/a.jpg":{"hash":"…","size":1}}`. What is not there is left out. Whoever knows a
/// picture's address may see it, and so may know its hash. With `hash=sha224` that is the one of fugitive's plan, by which its clients check.
pub async fn names(
    parts: &Parts,
    from: IpAddr,
    (statics, gateway): (&Arc<Statics>, &dyn Gateway),
    config: &HttpConfig,
) -> Answer {
    let params = match shim::query(parts) {
        Ok(params) => params,
        Err(too_much) => return answer::refused(too_much.into()),
    };
    let paths = params.text("paths").unwrap_or_default();
    let by_sha224 = params.text("hash").is_some_and(|hash| hash == "sha224");
    let (mut named, mut has_asked, mut unread) = (Map::new(), false, READ_MAX);
    for path in paths.split(',').filter(|path| static_dir::is_clean(path)).take(NAMED_MAX) {
        let mut found = gateway.published(path);
        // Another hub may have taken it a moment ago. Once that was asked for one, it is known of all.
        if found.is_none() && !has_asked && UploadName::of_path(path).is_some() {
            has_asked = true;
            found = match gateway.uploaded(path, config.read_within).await {
                Ok(found) => found,
                Err(error) => return answer::unserved(&error),
            };
        }
        let found =
            found.filter(|_| !UploadName::of_path(path).is_some_and(|(name, _)| gateway.is_restricted(name)));
        let Some(file) = found.filter(|file| !by_sha224 || file.size <= unread) else { continue };
        let hash = match by_sha224 {
            true => statics.sha224(&file, from, config.content_within).await,
            false => Ok(file.hash.to_string()),
        };
        match hash {
            Ok(hash) => drop(named.insert(path.to_owned(), json!({ "hash": hash, "size": file.size }))),
            Err(error) => return answer::unserved(&error),
        }
        unread = unread.saturating_sub(file.size);
    }
    answer::json(StatusCode::OK, Value::from(named).to_string())
}

/// What somebody who watches a forum is told, with what the pictures in it hash to: so nobody has to ask for that.
pub fn change_with_hashes(mut change: Change, gateway: &dyn Gateway) -> Change {
    // All watchers share the list's bytes: it is copied only if there is something to add.
    if let Change::List { json, .. } = &mut change
        && let Some(end) = end_with_pictures(json, |name| known(name, gateway))
    {
        *json = [&json[..json.len() - 1], end.as_bytes()].concat().into();
    }
    change
}

/// The same for an answer of AtomJump's scripts that is whole.
pub fn answer_with_hashes(mut made: Made, gateway: &dyn Gateway) -> Made {
    name_pictures(&mut made.body, |name| known(name, gateway));
    made
}

/// A picture as messages show it.
fn known(name: UploadName, gateway: &dyn Gateway) -> Option<(ContentHash, u64)> {
    gateway
        .published(&name.path(Variant::Small))
        .filter(|_| !gateway.is_restricted(name))
        .map(|file| (file.hash, file.size))
}
