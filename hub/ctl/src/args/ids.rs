//! Ids as an operator types them: a number, or as tables show it, with a letter before it.

use std::{fmt, str::FromStr};

use loop_proto::ids::{ForumId, typed};

/// A forum's id as an operator types it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForumRef(pub ForumId);

impl FromStr for ForumRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let id = typed(text, 'f').and_then(ForumId::new);
        id.map(Self).ok_or_else(|| {
            "a forum's id is a number from 1 on, as 12 or f12; `hubctl forum show --name NAME` tells that of a \
             name"
                .to_owned()
        })
    }
}

impl fmt::Display for ForumRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// An account as an operator names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccountRef {
    /// By its user.
    User(u32),
    /// By its address.
    Email(String),
}

impl FromStr for AccountRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.contains('@') {
            return Ok(Self::Email(text.to_owned()));
        }
        let user = typed(text, 'u').map(Self::User);
        user.ok_or_else(|| "an account is named by its address, or by its user, as 414 or u414".to_owned())
    }
}

/// A hub's number, as `3` or `h3`.
pub(super) fn hub_id(text: &str) -> Result<u64, String> {
    typed(text, 'h').map(u64::from).ok_or_else(|| "a hub's number is 1 or more, as 3 or h3".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forums_are_named_by_number_or_letter_and_number() {
        for text in ["12", "f12"] {
            assert_eq!(text.parse::<ForumRef>().unwrap().to_string(), "f12");
        }
        for text in ["", "f", "0", "f0", "p12", "-1", "4294967296", "12 "] {
            assert!(text.parse::<ForumRef>().is_err(), "{text:?}");
        }
    }
}
