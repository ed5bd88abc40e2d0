//! Why a program is not served, as gRPC says it, and when it is worth another try.

use std::time::Duration;

use http::Response;
use loop_atomjump::{FieldError, RevisionError};
use loop_proto::{credentials::CHALLENGE, sites::Denial};
use tonic::{Code, Status, metadata::MetadataMap};
use tonic_types::{ErrorDetail, ErrorInfo, RetryInfo, StatusExt};

use crate::gateway::{CallError, ForumError, MessageError, SiteError};

/// When to try again, milliseconds. Clients that retry by themselves keep to it.
pub const RETRY: &str = "grpc-retry-pushback-ms";
/// Tells our reasons from those of other services.
const DOMAIN: &str = "loop.p2p.v1";

/// The refusal of a call in a forum.
pub fn refused(error: &ForumError) -> Status {
    let reason = match error {
        ForumError::ShutOut => "FORUM_PASSWORD",
        ForumError::ReadOnly => "READ_ONLY",
        ForumError::Unserved(error) => return unserved(error),
    };
    told(Code::PermissionDenied, error.to_string(), reason, None)
}

/// That of an edit or a reaction.
fn not_revised(error: RevisionError) -> Status {
    let why = error.to_string();
    match error {
        RevisionError::Field(error) => of_field(&error),
        RevisionError::Empty | RevisionError::NoEmoji => Status::invalid_argument(why),
        RevisionError::NotFound => Status::not_found(why),
        RevisionError::NotAuthor => told(Code::FailedPrecondition, why, "NOT_AUTHOR", None),
        RevisionError::Full | RevisionError::Unverified => Status::failed_precondition(why),
    }
}

/// That of a call about a message.
pub fn of_message(error: &MessageError) -> Status {
    let (code, reason) = match error {
        MessageError::Forum(error) => return refused(error),
        MessageError::Revision(error) => return not_revised(*error),
        MessageError::NotAuthor => (Code::PermissionDenied, "NOT_AUTHOR"),
        MessageError::NotFound(_) => return Status::not_found(error.to_string()),
    };
    told(code, error.to_string(), reason, None)
}

/// That of a field.
pub fn of_field(error: &FieldError) -> Status {
    match error {
        FieldError::TooLong { .. } => too_long(error),
        _ => Status::invalid_argument(error.to_string()),
    }
}

/// Something is above its limit.
pub fn too_long(why: impl ToString) -> Status {
    told(Code::InvalidArgument, why.to_string(), "TOO_LONG", None)
}

/// That of any call.
pub fn unserved(error: &CallError) -> Status {
    if let CallError::Denied(denial) = error {
        return denied(denial);
    }
    if let CallError::Refused(refusal) = error {
        let (_, code) = refusal.statuses();
        return told(code, error.to_string(), refusal.reason(), None);
    }
    let is_bound = matches!(error, CallError::Full(_) | CallError::TooManyTries(_) | CallError::TooFast(_));
    let code = if is_bound { Code::ResourceExhausted } else { Code::Unavailable };
    told(code, error.to_string(), error.reason(), Some(error.retry_after_s()))
}

fn denied(denial: &Denial) -> Status {
    let code = match denial {
        Denial::Held | Denial::Pressure(_) => Code::FailedPrecondition,
        Denial::SlowMode(_) | Denial::InboxFull => Code::ResourceExhausted,
        _ => Code::PermissionDenied,
    };
    let mut status = told(code, denial.to_string(), denial.reason(), denial.retry_after_s());
    if let Denial::Pressure(challenge) = denial
        && let Ok(challenge) = challenge.parse()
    {
        status.metadata_mut().insert(CHALLENGE, challenge);
    }
    status
}

/// That of a request about a site.
pub fn of_site(error: &SiteError) -> Status {
    match error {
        SiteError::Unserved(error) => unserved(error),
        error => Status::new(error.code(), error.to_string()),
    }
}

/// Somebody watches already in every place there is.
pub fn crowded() -> Status {
    let why = "this hub has as many streams as it can have: try another one";
    let error = CallError::Overloaded;
    told(Code::ResourceExhausted, why.to_owned(), error.reason(), Some(error.retry_after_s()))
}

/// The hub does not go on with a stream.
pub fn over() -> Status {
    let why = "this hub cannot tell what is said any more: go on with your bookmark or cursor";
    told(Code::Unavailable, why.to_owned(), "STREAM_OVER", Some(1))
}

/// In a sentence for people, and in a word for programs.
pub fn told(code: Code, why: String, reason: &str, retry_after_s: Option<u64>) -> Status {
    let mut details = vec![ErrorDetail::from(ErrorInfo::new(reason, DOMAIN, []))];
    let mut metadata = MetadataMap::new();
    if let Some(seconds) = retry_after_s {
        details.push(RetryInfo::new(Some(Duration::from_secs(seconds))).into());
        metadata.insert(RETRY, (seconds * 1000).into());
    }
    Status::with_error_details_vec_and_metadata(code, why, details, metadata)
}

/// The status of HTTP that an answer would have there, for what is counted: a bound is mostly reached by who is too fast. A stream's is known
/// when it has begun.
pub fn class<B>(answer: &Response<B>) -> u16 {
    match Status::from_header_map(answer.headers()).map(|status| status.code()) {
        None | Some(Code::Ok) => 200,
        Some(Code::Unavailable) => 503,
        Some(Code::ResourceExhausted) => 429,
        Some(_) => 400,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_libraries_read_the_reason_and_when_to_try_again() {
        // As Python writes it.
        let error =
            b"\x0a\x28type.googleapis.com/google.rpc.ErrorInfo\x12\x16\x0a\x07NO_PEER\x12\x0bloop.p2p.v1";
        let retry = b"\x0a\x28type.googleapis.com/google.rpc.RetryInfo\x12\x04\x0a\x02\x08\x05";
        let all = [&b"\x08\x0e\x12\x02no\x1a\x42"[..], error, b"\x1a\x30", retry].concat();
        assert_eq!(told(Code::Unavailable, "no".to_owned(), "NO_PEER", Some(5)).details(), all);
    }
}
