//! What a client's callback is told: whether its message was delivered, or why its event was refused.

use std::time::Duration;

use serde::Serialize;

use super::{ascii::to_ascii, packet::head, users::ConnectionId};

/// Callbacks that may wait on one hub. Beyond that a message is still sent, and is not confirmed.
pub(crate) const AWAITED_MAX: usize = 16_384;

/// Where the answer to an event goes.
#[derive(Clone, Copy)]
pub(crate) struct Asker {
    pub id: ConnectionId,
    pub namespace: &'static str,
    /// The number of its callback, if it has one.
    pub callback: Option<u64>,
}

/// Where a message has gone.
#[derive(Default)]
pub(crate) struct Handed {
    /// Whether its recipient is connected anywhere.
    pub is_online: bool,
    /// The recipient's connections in whose queue it is, and since when.
    pub here: Vec<ConnectionId>,
    pub at: Duration,
    /// Hubs that were asked for a receipt.
    pub hubs: usize,
    /// Whether a server of the original has it. These send no receipts.
    pub is_untraceable: bool,
}

/// Why a client may not do something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Refusal {
    code: String,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    limit: Option<usize>,
}

impl Refusal {
    const UNAVAILABLE: &str = "unavailable";

    /// `code` is for programs, and `message` for people.
    pub fn new(code: &str, message: impl ToString) -> Self {
        Self { code: code.to_owned(), message: message.to_string(), limit: None }
    }

    /// This hub cannot decide now. A later attempt, or one at another hub, may succeed.
    pub fn unavailable(message: impl ToString) -> Self {
        Self::new(Self::UNAVAILABLE, message)
    }

    /// The recipient has no connection that would get a message.
    pub fn offline() -> Self {
        Self::new("offline", "the recipient is not connected")
    }

    pub(crate) fn above(code: &str, limit: usize, what: &str) -> Self {
        Self { limit: Some(limit), ..Self::new(code, format!("the limit is {limit} {what}")) }
    }

    pub(crate) fn is_temporary(&self) -> bool {
        self.code == Self::UNAVAILABLE
    }

    /// The argument of an `error` event.
    pub(crate) fn json(&self) -> String {
        // Strings and numbers are always JSON.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// The packet that a client sees as `connect_error`.
    pub(crate) fn connect_error(&self, namespace: &str) -> String {
        format!("{}{}", head('4', namespace), serde_json::json!({"message": self.message, "data": self}))
    }
}

/// What has become of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// A connection of the recipient has taken it.
    Delivered,
    /// None has, and none will.
    Refused(Refusal),
    /// It was sent, and nobody has said that it arrived.
    Unconfirmed,
}

impl Outcome {
    /// The argument of the callback.
    pub fn json(&self) -> String {
        let unconfirmed = || Refusal::new("unconfirmed", "the message was sent, and may or may not arrive");
        let (delivered, why) = match self {
            Self::Delivered => return r#"{"delivered":true}"#.to_owned(),
            Self::Refused(refusal) => ("false", refusal.json()),
            Self::Unconfirmed => ("null", unconfirmed().json()),
        };
        why.replacen('{', &format!("{{\"delivered\":{delivered},"), 1)
    }
}

/// The number by which a client finds the callback of this event, if it has one.
pub(crate) fn callback_number(packet: &str) -> Option<u64> {
    let rest = match packet.split_at_checked(1)? {
        ("2", rest) => rest,
        ("5", rest) => rest.split_once('-')?.1,
        _ => return None,
    };
    let rest = if rest.starts_with('/') { rest.split_once(',')?.1 } else { rest };
    rest.split_once('[')?.0.parse().ok()
}

/// The packet that calls it with this JSON.
pub(crate) fn callback_packet(namespace: &str, number: u64, argument: &str) -> String {
    to_ascii(&format!("{}{number}[{argument}]", head('3', namespace)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_event_with_a_number_has_a_callback() {
        for (packet, number) in [
            ("20[\"im\",{}]", Some(0)),
            ("2/site,17[\"im\",[1]]", Some(17)),
            ("51-3[\"im\",{}]", Some(3)),
            ("51-/site,4[\"im\",{}]", Some(4)),
            ("2[\"im\",\"5[\"]", None),
            ("2/site,[\"im\"]", None),
            ("299999999999999999999[\"im\"]", None),
            ("37[]", None),
            ("é", None),
            ("", None),
        ] {
            assert_eq!(callback_number(packet), number, "{packet}");
        }
    }
}
