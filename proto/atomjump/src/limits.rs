//! Refuses what people send that could not be kept as it is. Every way in asks here, so all have the same limits.

use loop_proto::{php_params::Params, v1::Endpoint};

use crate::{
    endpoints::shout::{MESSAGE_CHARS_KEPT, NAME_CHARS_MAX, given_name},
    new_rows::TITLE_CHARS_MAX,
    normalize,
};

/// Longest password, bytes.
pub const PASSWORD_BYTES_MAX: usize = 1024;

/// What is wrong with a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FieldError {
    /// It is above its limit.
    #[error("the {field} has {length} {unit}, and the limit is {limit}")]
    TooLong {
        /// What people call it.
        field: &'static str,
        /// How long it is.
        length: usize,
        /// Characters or bytes.
        unit: &'static str,
        /// How long it may be.
        limit: usize,
    },
    /// Few mail servers take such an address.
    #[error("an e-mail address can have only ASCII characters before its @")]
    Address,
}

/// Checks the text of a new or an edited message.
pub(crate) fn check_message(text: &str) -> Result<(), FieldError> {
    check_chars("message", text, MESSAGE_CHARS_KEPT)
}

/// Checks the name of an author.
pub(crate) fn check_name(name: &str) -> Result<(), FieldError> {
    check_chars("name", name, NAME_CHARS_MAX)
}

fn check_chars(field: &'static str, text: &str, limit: usize) -> Result<(), FieldError> {
    within(field, text.chars().count(), "characters", limit)
}

fn within(field: &'static str, length: usize, unit: &'static str, limit: usize) -> Result<(), FieldError> {
    if length <= limit { Ok(()) } else { Err(FieldError::TooLong { field, length, unit, limit }) }
}

/// Checks the fields that a request to this endpoint would have stored.
pub fn check_fields(endpoint: Endpoint, params: &Params) -> Result<(), FieldError> {
    let text = |name| params.text(name).unwrap_or_default();
    match endpoint {
        Endpoint::Shout => {
            check_name(&given_name(params))?;
            // What is being typed is not stored.
            let is_typing = params.get("typing") == Some(b"on");
            if is_typing { Ok(()) } else { check_message(&text("message")) }
        }
        Endpoint::Confirm => {
            check_name(&text("your-name-opt"))?;
            check_chars("title", &text("setforumtitle"), TITLE_CHARS_MAX)?;
            for name in ["newpd", "setforumpassword"] {
                within("password", text(name).len(), "bytes", PASSWORD_BYTES_MAX)?;
            }
            check_address(&text("email-opt"))
        }
        _ => Ok(()),
    }
}

/// Checks the e-mail address with which somebody logs in.
pub fn check_address(typed: &str) -> Result<(), FieldError> {
    let is_unicode = typed.split_once('@').is_some_and(|(name, _)| !name.is_ascii());
    if is_unicode && normalize::address(typed).is_none() { Err(FieldError::Address) } else { Ok(()) }
}
