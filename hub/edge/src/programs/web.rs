//! gRPC for pages (gRPC-Web): the same calls, as a browser lets a script send and read them, by any version of HTTP. What gRPC says in
//! trailers, which no script is shown, is the last part of the body. Pages of all sites may call: what they are is said in metadata, never
//! by cookies.

use bytes::Bytes;
use http::{
    HeaderMap, HeaderValue, Method, Request,
    header::{ACCESS_CONTROL_EXPOSE_HEADERS, CONTENT_TYPE},
};

use crate::answer::{self, Answer};

/// What pages may send beside a message.
pub const SENT: &str = "authorization, content-type, grpc-timeout, idempotency-key, loop-proof, loop-session, loop-site, x-grpc-web, x-user-agent";
/// What they may read beside the answer: an answer without a message has its status among the headers.
const READ: HeaderValue = HeaderValue::from_static(
    "grpc-status, grpc-message, grpc-status-details-bin, grpc-retry-pushback-ms, loop-challenge",
);

const PATH: &str = "/loop.p2p.v1.ForumService/";
/// Where the calls about sites are made.
pub const SITES_PATH: &str = "/loop.p2p.v1.SiteService/";
/// Where events are followed.
pub const EVENTS_PATH: &str = "/loop.p2p.v1.EventService/";
const KIND: HeaderValue = HeaderValue::from_static("application/grpc-web+proto");
/// The first byte of a part that is no message.
const TRAILERS: u8 = 0x80;

/// Whether calls are made there.
pub fn is_path(path: &str) -> bool {
    [PATH, SITES_PATH, EVENTS_PATH].iter().any(|service| path.starts_with(service))
}

/// Whether a page makes one.
pub fn is_call<B>(request: &Request<B>) -> bool {
    let is_one = |kind: &HeaderValue| {
        matches!(kind.as_bytes(), b"application/grpc-web" | b"application/grpc-web+proto")
    };
    request.method() == Method::POST
        && is_path(request.uri().path())
        && request.headers().get(CONTENT_TYPE).is_some_and(is_one)
}

/// An answer of gRPC's, as a page can read it.
pub fn to_page(answer: Answer) -> Answer {
    let mut answer = answer.map(|body| body.with_trailers_last(last_part));
    let headers = answer.headers_mut();
    headers.insert(CONTENT_TYPE, KIND);
    headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, READ);
    answer::show_to_all_sites(headers);
    answer
}

fn last_part(trailers: &HeaderMap) -> Bytes {
    let mut lines = Vec::new();
    for (name, value) in trailers {
        for piece in [name.as_str().as_bytes(), b":", value.as_bytes(), b"\r\n"] {
            lines.extend_from_slice(piece);
        }
    }
    let length = u32::try_from(lines.len()).unwrap_or(u32::MAX);
    [&[TRAILERS][..], &length.to_be_bytes()[..], &lines[..]].concat().into()
}
