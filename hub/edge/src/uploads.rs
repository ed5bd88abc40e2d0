//! Pictures that browsers send: taken out of their forms, and answered as AtomJump does.
//!
//! Owns how many are worked on at once, and what those take of memory that are on their way. What can be a picture is decided behind
//! the gateway.

use std::{convert::Infallible, net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use data_encoding::BASE64;
use futures::stream;
use http::{
    HeaderMap, HeaderValue, Method, StatusCode,
    header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, SET_COOKIE, X_CONTENT_TYPE_OPTIONS},
    request::Parts,
};
use hyper::body::{Body, Incoming};
use loop_net::{
    buckets::{Buckets, Pace, seconds},
    callers::counted,
};
use loop_proto::{
    overload::{Refusals, Resource},
    php_params,
    session::IdempotencyKey,
};
use multer::Multipart;
use serde::Serialize;
use tokio::sync::Semaphore;

use super::{
    answer::{self, Answer},
    ask,
    body::{Bodies, BodyError, Form, waits_for_continue},
    config::HttpConfig,
    session::Session,
    shim::{self, Head},
};
use crate::gateway::{Attachment, CallError, Gateway, UploadError};

/// What is shown in the place of a picture that is not there: a grey one with a crossed-out frame.
const MISSING: &[u8] = include_bytes!("../../web/missing.png");

/// The field in which AtomJump's page sends a picture.
const FIELD: &str = "images";

/// From one address: enough for a party, too few to fill the disks of all volunteers.
const PACE: Pace = Pace { burst: 40, every: Duration::from_secs(60) };
/// Addresses whose pictures are counted.
const ADDRESSES_MAX: usize = 65_536;

/// Takes pictures.
pub struct Uploads {
    bodies: Bodies,
    places: Semaphore,
    refusals: Refusals,
    taken: Buckets<IpAddr>,
    within: Duration,
    gateway: Arc<dyn Gateway>,
}

/// What is told of a picture; the order is AtomJump's.
#[derive(Serialize)]
struct Told<'a> {
    url: Option<&'a str>,
    msg: &'a str,
}

impl Uploads {
    /// As many and as large ones as `config` says.
    pub fn new(config: &HttpConfig, gateway: Arc<dyn Gateway>, refusals: Refusals) -> Self {
        let (each, most) = (config.upload_bytes_max, config.uploads_max);
        Self {
            // As many may come as are worked on meanwhile.
            bodies: Bodies::new(
                each,
                each.saturating_mul(most).saturating_mul(2),
                config.body_timeout,
                &refusals,
            ),
            places: Semaphore::new(most),
            refusals,
            taken: Buckets::new(ADDRESSES_MAX),
            within: config.upload_within,
            gateway,
        }
    }

    /// Answers `upload-photo.php`. The body is left in `unread` if nobody reads it.
    pub async fn answer(
        &self,
        parts: &Parts,
        head: &Head<'_>,
        session: &Session,
        unread: &mut Option<Incoming>,
    ) -> Answer {
        if session.secret().is_empty() {
            return answer::sentence(StatusCode::FORBIDDEN, "robots share no pictures");
        }
        if let Err(error) = self.check_pace(head.from) {
            return answer::unserved(&error);
        }
        let is_sent = |body: &mut Incoming| parts.method == Method::POST && !body.is_end_stream();
        let Some(body) = unread.take_if(is_sent) else { return told(None, "") };
        let form = match self.read(body, parts, head.from).await {
            Ok(form) => form,
            Err(error) => return answer::body_refused(error),
        };
        let sent = picture_in(&parts.headers, form.bytes.clone()).await;
        let Some(sent) = sent else { return told(None, "") };
        match self.store(Attachment::Picture(sent), &session.key(), None, head.from).await {
            Ok(path) => told(Some(&format!("{}{path}", head.base_url)), "The picture has been uploaded."),
            Err(UploadError::Refused(why)) => told(None, &why),
            // AtomJump's widget shows the reason only if it comes with status 200.
            Err(error) if [UploadError::NO_ROOM, UploadError::NO_STORAGE].contains(&error) => {
                told(None, &error.to_string())
            }
            Err(UploadError::Unserved(error)) => answer::unserved(&error),
        }
    }

    /// Refuses an address that has sent too many, before its next one is read.
    pub fn check_pace(&self, from: IpAddr) -> Result<(), CallError> {
        let from = counted(from).map(|from| (from, PACE));
        self.taken.look(1, from.as_slice()).map_err(|wait| CallError::TooFast(seconds(wait)))
    }

    /// Reads a body with a picture. Keep it until that is stored, for it holds the picture's share of memory.
    pub async fn read(&self, body: Incoming, parts: &Parts, from: IpAddr) -> Result<Form, BodyError> {
        self.bodies.read(body, from, waits_for_continue(&parts.headers)).await
    }

    /// Stores an attachment for the session with this key. Returns its path.
    pub async fn store(
        &self,
        sent: Attachment,
        key: &str,
        once: Option<IdempotencyKey>,
        from: IpAddr,
    ) -> Result<String, UploadError> {
        // Only now: whoever sends slowly keeps no place from others.
        let Ok(_place) = self.places.try_acquire() else {
            self.refusals.count(Resource::Uploads);
            return Err(CallError::Overloaded.into());
        };
        // Others may have come from there meanwhile.
        let from = counted(from).map(|from| (from, PACE));
        self.taken.take(1, from.as_slice()).map_err(|wait| CallError::TooFast(seconds(wait)))?;
        let stored = self.gateway.upload(key, sent, once, self.within);
        ask::in_time(stored, self.within, CallError::Timeout).await
    }
}

/// The answer with the cookie of a session that has just begun.
pub fn with_cookie(mut answer: Answer, session: &Session, unix_seconds: u64) -> Answer {
    if let Some(cookie) = session.cookie(unix_seconds).and_then(|cookie| HeaderValue::from_str(&cookie).ok())
    {
        answer.headers_mut().insert(SET_COOKIE, cookie);
    }
    answer
}

/// As PHP's `json_encode` prints it, with the end of line that AtomJump's script has.
fn told(url: Option<&str>, msg: &str) -> Answer {
    let json = serde_json::to_string(&Told { url, msg }).expect("strings have a JSON form");
    let mut answer = answer::with_body(StatusCode::OK, answer::HTML, json.replace('/', "\\/") + "\n");
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, answer::INERT);
    answer::session_headers(answer.headers_mut());
    answer
}

/// `image-exists.php`, by which servers of AtomJump's ask one another for pictures. Hubs need no such question, and tell nobody which
/// pictures there are.
pub fn exists(parts: &Parts) -> Answer {
    let has_code = shim::query(parts).is_ok_and(|params| params.non_empty("code").is_some());
    answer::with_body(StatusCode::OK, answer::HTML, if has_code { "none" } else { "false" })
}

/// A picture in the place of one that is not there.
pub fn missing() -> Answer {
    let mut answer = answer::with_body(StatusCode::OK, HeaderValue::from_static("image/png"), MISSING);
    answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    answer
}

/// The first picture of a form, whatever it says of its name and type.
pub async fn picture_in(headers: &HeaderMap, form: Bytes) -> Option<Bytes> {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let sent = match multer::parse_boundary(kind) {
        Ok(boundary) => file_in_parts(boundary, form).await?.0,
        Err(_) => in_pairs(&form)?,
    };
    Some(of_data_url(sent))
}

/// Returns what is in the field `images` or `file` of a form in parts, or in a field that holds a file, with that file's name.
pub async fn file_in_parts(boundary: String, form: Bytes) -> Option<(Bytes, Option<String>)> {
    let mut fields = Multipart::new(stream::iter([Ok::<Bytes, Infallible>(form)]), boundary);
    while let Some(mut field) = fields.next_field().await.ok()? {
        let is_picture = field.file_name().is_some()
            || field.name().is_some_and(|name| name.starts_with(FIELD) || name == "file");
        // The whole form is there, so a field comes in one piece.
        let content = field.chunk().await.ok()??;
        if is_picture && !content.is_empty() {
            return Some((content, field.file_name().map(str::to_owned)));
        }
    }
    None
}

/// Of a form in pairs.
fn in_pairs(form: &[u8]) -> Option<Bytes> {
    form.split(|byte| *byte == b'&').find_map(|pair| {
        let at = pair.iter().position(|byte| *byte == b'=')?;
        let is_picture = php_params::decode(&pair[..at]).starts_with(FIELD.as_bytes());
        let content = if is_picture { php_params::decode(&pair[at + 1..]) } else { Vec::new() };
        (!content.is_empty()).then(|| content.into())
    })
}

/// What a data URL holds; anything else as it is. Nothing is in one that is malformed, and nothing is no picture.
pub fn of_data_url(sent: Bytes) -> Bytes {
    if !sent.starts_with(b"data:") {
        return sent;
    }
    let data = sent.iter().position(|byte| *byte == b',').map_or(&[][..], |at| &sent[at + 1..]);
    BASE64.decode(data).unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn picture(kind: &'static str, form: &str) -> Option<Bytes> {
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static(kind))]);
        picture_in(&headers, Bytes::copy_from_slice(form.as_bytes())).await
    }

    fn part(disposition: &str, content: &str) -> String {
        format!("--b\r\nContent-Disposition: form-data; {disposition}\r\n\r\n{content}\r\n")
    }

    #[tokio::test]
    async fn a_picture_is_found_in_every_form_in_which_browsers_send_one() {
        const PARTS: &str = "multipart/form-data; boundary=b";
        let in_a_field = part("name=\"images[]\"", "data:image/jpeg;base64,SlBFRw==");
        let in_a_file = part("name=\"any\"; filename=\"../x.php\"", "JPEG");
        for field in [in_a_field, in_a_file] {
            let form = part("name=\"title\"", "JPG") + &part("name=\"images[]\"", "") + &field + "--b--\r\n";
            assert_eq!(picture(PARTS, &form).await.unwrap(), "JPEG", "{form}");
        }
        let pairs = "a=b&images%5B%5D=data%3Aimage%2Fpng%3Bbase64%2CSlBFRw%3D%3D";
        assert_eq!(picture("application/x-www-form-urlencoded", pairs).await.unwrap(), "JPEG");
    }

    #[tokio::test]
    async fn a_form_without_a_picture_has_none_however_broken_it_is() {
        for form in ["", "--b", "--b--\r\n", "--b\r\n\r\n\r\nx", "images=", "image=x", "images"] {
            for kind in ["multipart/form-data; boundary=b", "multipart/form-data", "text/plain"] {
                assert_eq!(picture(kind, form).await, None, "{kind}: {form}");
            }
        }
        assert_eq!(picture("", "images=data:image/png").await.unwrap(), "");
        assert_eq!(picture("", "images=data:image/png,%%%").await.unwrap(), "");
    }
}
