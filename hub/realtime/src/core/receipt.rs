//! What a client is told of its event: whether its message was delivered, or why the event was refused.

use serde::Serialize;
use serde_json::{Value, json};

use super::{
    ascii::to_ascii,
    name::UserName,
    packet::{event_in, head},
    users::ConnectionId,
};

/// Where the answer to an event goes.
#[derive(Clone, Copy)]
pub(crate) struct Asker {
    pub id: ConnectionId,
    pub namespace: &'static str,
    /// The number of its callback, if it has one.
    pub callback: Option<u64>,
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

    /// The argument of the callback of a refused event.
    pub(crate) fn outcome(&self) -> String {
        self.json().replacen('{', r#"{"delivered":false,"#, 1)
    }

    /// The argument of an `error` event about a message for this user.
    pub(crate) fn about(&self, to: &UserName) -> Value {
        let mut error = json!(self);
        error["to"] = to.as_str().into();
        error
    }

    /// The packet that a client sees as `connect_error`.
    pub(crate) fn connect_error(&self, namespace: &str) -> String {
        format!("{}{}", head('4', namespace), serde_json::json!({"message": self.message, "data": self}))
    }
}

/// What has become of a message, from worst to best. A message that went to several places has the best of their results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fate {
    /// The recipient is connected nowhere.
    Offline,
    /// No connection of the recipient has taken it, and none will.
    Unreachable,
    /// It was sent, and nobody has said that it arrived.
    Unconfirmed,
    /// A server of node-multi-server-chat has read it. These do not say whether their client has.
    PassedOn,
    /// A connection of the recipient has taken it.
    Delivered,
}

impl Fate {
    /// Why the message does not count as delivered.
    pub fn refusal(self) -> Option<Refusal> {
        match self {
            Self::Offline => Some(Refusal::offline()),
            Self::Unreachable => {
                let why = "the recipient has just left or reads too slowly, or their hub cannot be reached";
                Some(Refusal::new("unreachable", why))
            }
            Self::Unconfirmed | Self::PassedOn => {
                Some(Refusal::new("unconfirmed", "the message was sent, and may or may not arrive"))
            }
            Self::Delivered => None,
        }
    }

    /// The packet for the sender. A sender without a callback hears only of failures.
    pub fn packet(self, asker: Asker, to: &UserName) -> Option<String> {
        let Some(number) = asker.callback else {
            let error = self.refusal().filter(|_| self != Self::PassedOn)?.about(to);
            return Some(to_ascii(&event_in(asker.namespace, "error", &error.to_string())));
        };
        let outcome = match self.refusal() {
            None => r#"{"delivered":true}"#.to_owned(),
            Some(refusal) if self <= Self::Unreachable => refusal.outcome(),
            Some(doubt) => doubt.json().replacen('{', r#"{"delivered":null,"#, 1),
        };
        Some(callback_packet(asker.namespace, number, &outcome))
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
