//! Refusals as `application/problem+json` (RFC 9457), with the reason that gRPC gives as their `code`.

use http::{
    HeaderValue, Method, StatusCode,
    header::{ALLOW, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE},
};
use loop_proto::credentials::CHALLENGE;
use serde_json::json;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use crate::{
    answer::{self, Answer},
    body::BodyError,
    gateway::{AccessRefusal, CallError},
    programs::status,
    shim::Refusal,
};

pub const MEDIA_TYPE: &str = "application/problem+json";

/// The statuses that a route may answer with, and what they mean.
pub const STATUSES: [(StatusCode, &str); 13] = [
    (StatusCode::BAD_REQUEST, "A field is missing, unknown or malformed: INVALID_ARGUMENT."),
    (
        StatusCode::UNAUTHORIZED,
        "It needs a session, the session has ended, or the password or token is wrong: UNAUTHENTICATED, SESSION_ENDED, BAD_TOKEN.",
    ),
    (
        StatusCode::FORBIDDEN,
        "The caller may not do this: PERMISSION_DENIED, FORUM_PASSWORD, READ_ONLY, NOT_AUTHOR, NOT_OF_TEAM, TOKEN_RIGHT, HIDDEN, BANNED, CLOSED, and other rules of a site.",
    ),
    (StatusCode::NOT_FOUND, "What it names does not exist for the caller: NOT_FOUND."),
    (StatusCode::REQUEST_TIMEOUT, "The body did not arrive in time: TOO_SLOW."),
    (StatusCode::CONFLICT, "It cannot be done as things are: FAILED_PRECONDITION, NO_STAFF, NO_VISITOR."),
    (StatusCode::PAYLOAD_TOO_LARGE, "The body or a field is above its limit: TOO_LONG."),
    (StatusCode::URI_TOO_LONG, "The URL is above its limit: URL_TOO_LONG."),
    (StatusCode::UNPROCESSABLE_ENTITY, "The idempotency key is that of another request: KEY_REUSED."),
    (
        StatusCode::PRECONDITION_REQUIRED,
        "Only if loop-proof was sent: solve the challenge in loop-challenge. PROOF_OF_WORK.",
    ),
    (
        StatusCode::TOO_MANY_REQUESTS,
        "A limit is reached; wait for Retry-After: TOO_FAST, TOO_MANY_TRIES, SLOW_MODE, INBOX_FULL.",
    ),
    (
        StatusCode::SERVICE_UNAVAILABLE,
        "Nothing was done; try again, on any hub: OVERLOADED, NO_LEADER, NO_PEER, FULL, DISK_FULL, NO_STORAGE, UPGRADING, NOT_NOW.",
    ),
    (
        StatusCode::GATEWAY_TIMEOUT,
        "It may have been done; repeat it with the same idempotency key: PENDING, INDETERMINATE, TIMEOUT.",
    ),
];

/// The answer to a refused call.
pub fn of(refused: &Status) -> Answer {
    let (status, name) = match refused.code() {
        Code::InvalidArgument => (StatusCode::BAD_REQUEST, "INVALID_ARGUMENT"),
        Code::Unauthenticated => (StatusCode::UNAUTHORIZED, "UNAUTHENTICATED"),
        Code::PermissionDenied => (StatusCode::FORBIDDEN, "PERMISSION_DENIED"),
        Code::NotFound => (StatusCode::NOT_FOUND, "NOT_FOUND"),
        Code::FailedPrecondition => (StatusCode::CONFLICT, "FAILED_PRECONDITION"),
        Code::ResourceExhausted => (StatusCode::TOO_MANY_REQUESTS, "RESOURCE_EXHAUSTED"),
        _ => (StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE"),
    };
    let code = refused.get_details_error_info().map_or_else(|| name.to_owned(), |info| info.reason);
    // HTTP tells more cases apart than gRPC does.
    let status = match code.as_str() {
        "NOT_AUTHOR" | "HELD" => StatusCode::FORBIDDEN,
        "TOO_SLOW" => StatusCode::REQUEST_TIMEOUT,
        "TOO_LONG" => StatusCode::PAYLOAD_TOO_LARGE,
        "URL_TOO_LONG" => StatusCode::URI_TOO_LONG,
        "PROOF_OF_WORK" => StatusCode::PRECONDITION_REQUIRED,
        "OVERLOADED" | "FULL" => StatusCode::SERVICE_UNAVAILABLE,
        "PENDING" | "INDETERMINATE" | "TIMEOUT" => StatusCode::GATEWAY_TIMEOUT,
        reason => AccessRefusal::of_reason(reason).map_or(status, |refusal| refusal.statuses().0),
    };
    let mut answer = problem(status, &code, refused.message());
    let (told, headers) = (refused.metadata().as_ref(), answer.headers_mut());
    let retry_ms = told.get(status::RETRY).and_then(|ms| ms.to_str().ok()?.parse::<u64>().ok());
    headers.extend(retry_ms.map(|ms| (RETRY_AFTER, HeaderValue::from(ms / 1000))));
    if let Some(challenge) = told.get(CHALLENGE) {
        headers.insert(CHALLENGE, challenge.clone());
    }
    if status == StatusCode::UNAUTHORIZED {
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    answer
}

/// The answer to a method that the path does not have.
pub fn wrong_method(allowed: &[&Method]) -> Answer {
    let allowed = allowed.iter().map(|method| method.as_str()).collect::<Vec<_>>().join(", ");
    let mut answer =
        problem(StatusCode::METHOD_NOT_ALLOWED, "METHOD_NOT_ALLOWED", &format!("this route takes {allowed}"));
    answer.headers_mut().extend(allowed.parse().ok().map(|allowed| (ALLOW, allowed)));
    answer
}

pub fn of_head(refusal: Refusal) -> Status {
    match refusal {
        Refusal::UrlTooLong(_) => {
            status::told(Code::InvalidArgument, refusal.to_string(), "URL_TOO_LONG", None)
        }
        _ => Status::invalid_argument(refusal.to_string()),
    }
}

pub fn of_body(error: BodyError) -> Status {
    match error {
        BodyError::TooLong(_) => status::too_long(error),
        BodyError::TooSlow => status::told(Code::InvalidArgument, error.to_string(), "TOO_SLOW", None),
        BodyError::Crowded => status::unserved(&CallError::Overloaded),
        BodyError::Broken => Status::invalid_argument(error.to_string()),
    }
}

fn problem(status: StatusCode, code: &str, detail: &str) -> Answer {
    let body = json!({ "title": status.canonical_reason(), "status": status.as_u16(), "code": code, "detail": detail });
    let mut answer = answer::json(status, body.to_string());
    answer.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    answer
}
