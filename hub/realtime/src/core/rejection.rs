//! The reasons for which a client's packet is not delivered.

use serde_json::value::RawValue;

use super::name::NAME_BYTES_MAX;

/// Why a packet was not delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The message's JSON is too long.
    MessageTooLong,
    /// The message's objects and arrays are nested too deeply.
    TooDeep,
    /// The message has too many fields.
    TooManyFields,
    /// The message is not an object.
    InvalidMessage,
    /// A user's name is too long.
    NameTooLong,
    /// A user's name is missing, empty or of another type.
    InvalidName,
    /// The name has too many connections on this hub.
    TooManyConnections,
    /// The event has a binary attachment.
    Binary,
}

impl Rejection {
    /// The reason why `json` is not a user's name.
    pub fn of_name(json: Option<&RawValue>) -> Self {
        match json.and_then(|json| serde_json::from_str::<String>(json.get()).ok()) {
            Some(name) if name.len() > NAME_BYTES_MAX => Self::NameTooLong,
            _ => Self::InvalidName,
        }
    }
}
