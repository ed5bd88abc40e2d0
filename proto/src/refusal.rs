//! Why a call is refused, for programs: what gRPC carries beside the sentence that is for people, in the messages that libraries of all
//! languages know, `google.rpc`'s. Here is as much of these as that needs, with their numbers.

use prost::Message;

/// Whose reasons they are.
const DOMAIN: &str = "loop.p2p.v1";

#[derive(Clone, PartialEq, Message)]
struct Status {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(message, repeated, tag = "3")]
    details: Vec<Any>,
}

#[derive(Clone, PartialEq, Message)]
struct Any {
    #[prost(string, tag = "1")]
    type_url: String,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct ErrorInfo {
    #[prost(string, tag = "1")]
    reason: String,
    #[prost(string, tag = "2")]
    domain: String,
}

#[derive(Clone, PartialEq, Message)]
struct RetryInfo {
    #[prost(message, optional, tag = "1")]
    retry_delay: Option<Delay>,
}

/// `google.protobuf.Duration`.
#[derive(Clone, PartialEq, Message)]
struct Delay {
    #[prost(int64, tag = "1")]
    seconds: i64,
}

impl Any {
    fn of(name: &str, message: &impl Message) -> Self {
        Self { type_url: format!("type.googleapis.com/google.rpc.{name}"), value: message.encode_to_vec() }
    }
}

/// What stands in `grpc-status-details-bin`. `reason`: a word in capitals, which stays the same. `retry_after_s`: when the same call is worth
/// another try, if it is.
pub fn details(code: i32, message: &str, reason: &str, retry_after_s: Option<u64>) -> Vec<u8> {
    let mut details =
        vec![Any::of("ErrorInfo", &ErrorInfo { reason: reason.to_owned(), domain: DOMAIN.to_owned() })];
    if let Some(seconds) = retry_after_s {
        let retry_delay = Some(Delay { seconds: i64::try_from(seconds).unwrap_or(i64::MAX) });
        details.push(Any::of("RetryInfo", &RetryInfo { retry_delay }));
    }
    Status { code, message: message.to_owned(), details }.encode_to_vec()
}

/// The reason in what [`details`] has made.
pub fn reason(details: &[u8]) -> Option<String> {
    let info =
        Status::decode(details).ok()?.details.into_iter().find(|any| any.type_url.ends_with(".ErrorInfo"))?;
    Some(ErrorInfo::decode(info.value.as_slice()).ok()?.reason)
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
        assert_eq!(details(14, "no", "NO_PEER", Some(5)), all);
    }
}
