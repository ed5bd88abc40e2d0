//! The `error` event, which tells a client why its packet was not delivered.

use super::{
    message::{DEPTH_MAX, FIELDS_MAX, MESSAGE_BYTES_MAX},
    name::NAME_BYTES_MAX,
    packet::event_in,
    receipt::Refusal,
    rejection::Rejection,
    users::CONNECTIONS_MAX,
};

/// The packet for a client in `namespace`.
pub fn error_event(rejection: Rejection, namespace: &str) -> String {
    event_in(namespace, "error", &Refusal::from(rejection).json())
}

impl From<Rejection> for Refusal {
    fn from(rejection: Rejection) -> Self {
        let (code, text, limit) = match rejection {
            Rejection::MessageTooLong => {
                ("message_too_long", "bytes of JSON in a message", Some(MESSAGE_BYTES_MAX))
            }
            Rejection::TooDeep => ("message_too_deep", "levels of nesting in a message", Some(DEPTH_MAX)),
            Rejection::TooManyFields => ("too_many_fields", "fields in a message", Some(FIELDS_MAX)),
            Rejection::NameTooLong => ("name_too_long", "bytes of UTF-8 in a name", Some(NAME_BYTES_MAX)),
            Rejection::TooManyConnections => {
                ("too_many_connections", "connections with one name", Some(CONNECTIONS_MAX))
            }
            Rejection::InvalidMessage => {
                ("invalid_message", "a message must be an object with from and to", None)
            }
            Rejection::InvalidName => ("invalid_name", "a name must be a non-empty string or a number", None),
            Rejection::Binary => {
                ("binary_unsupported", "binary attachments are not supported: send Base64 text", None)
            }
        };
        limit.map_or_else(|| Self::new(code, text), |limit| Self::above(code, limit, text))
    }
}
