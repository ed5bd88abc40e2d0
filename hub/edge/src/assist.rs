//! What a hub does for browsers that pass files to one another: it tells what each file hashes to, and lets only its own pages
//! and those on a site's origins take part.

use std::{net::IpAddr, sync::Arc};

use bytes::Bytes;
use http::{
    HeaderValue, StatusCode,
    header::{ACCESS_CONTROL_ALLOW_ORIGIN, COOKIE, ORIGIN, VARY},
    request::Parts,
};
use loop_atomjump::{Answer as Made, end_with_pictures, name_pictures};
use loop_proto::{
    content::ContentHash,
    credentials::SESSION,
    ids::is_session_id,
    session::key_of,
    sites::{allows_origin, may_embed},
    uploads::{UploadName, Variant},
    v1::Endpoint,
};
use serde_json::{Map, Value, json};

use super::{
    answer::{self, Answer},
    config::HttpConfig,
    environment::Environment,
    mount::{Introduces, Newcomer},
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
pub fn newcomer(
    parts: &Parts,
    rules: &Rules,
    env: &dyn Environment,
    gateway: &dyn Gateway,
) -> Result<Newcomer, Refusal> {
    let head = shim::head(parts, rules)?;
    // Any page may open a WebSocket, and the browser adds the cookies that belong here. What is no browser names no page.
    let foreign = parts.headers.get(ORIGIN).filter(|page| !sender::is_own(page, &head.base_url));
    let mut believed = parts.clone();
    if foreign.is_some() {
        believed.headers.remove(COOKIE);
    }

    let Parsed::Call(call) = shim::decode(&believed, &head, Endpoint::SearchChat, Bytes::new(), env)? else {
        return Err(Refusal::NoForum);
    };
    if let Some(page) = foreign {
        // A site without a list lets every page frame its chat, but a frame does not give readers' addresses to that page.
        let listed = gateway.framing_origins(call.asker.forum_name().unwrap_or_default());
        if listed.is_empty() || !is_allowed(page, |origin| allows_origin(&listed, origin)) {
            return Err(Refusal::Foreign);
        }
    }
    let forum = call.asker.forum.ok_or(Refusal::NoForum)?;
    Ok(Newcomer { session_id: call.asker.client.session_id, forum, address: head.from })
}

fn is_allowed(origin: &HeaderValue, is_listed: impl Fn(&str) -> bool) -> bool {
    origin.to_str().is_ok_and(|origin| may_embed(origin, is_listed))
}

/// Lets pages on any site's origins read an answer that is the same for everybody: its request names no site. `None`: it stays as it is.
pub fn show_to_sites(mut answer: Answer, request: &Parts, mount: Option<&dyn Introduces>) -> Answer {
    let Some(mount) = mount else { return answer };
    let origin = request.headers.get(ORIGIN).filter(|page| is_allowed(page, |one| mount.is_site_origin(one)));
    let headers = answer.headers_mut();
    headers.extend(origin.map(|origin| (ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone())));
    headers.append(VARY, HeaderValue::from_static("origin"));
    answer
}

/// Answers `assist/savings?passcode=…` with `{"hub":1,"readers":2,"seconds":3}`, or with `{}` before the first report. The
/// owner's session is in a header, as in the API, so that no proxy logs it.
pub fn savings(mount: &dyn Introduces, request: &Parts, asker: Newcomer) -> Answer {
    let session = request.headers.get(SESSION).and_then(|id| id.to_str().ok());
    let session_id = session.filter(|id| is_session_id(id.as_bytes())).map(key_of).unwrap_or_default();
    let asker = Newcomer { session_id, ..asker };
    match mount.admits(&asker).map(|()| mount.savings(&asker)) {
        Ok(Some(savings)) => answer::json(StatusCode::OK, savings.to_string()),
        Ok(None) => answer::sentence(StatusCode::FORBIDDEN, "only the owner of this forum sees its savings"),
        Err(error) => answer::unserved(&error),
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
