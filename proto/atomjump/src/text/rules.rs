//! The rules by which what people write becomes text and markup.
//!
//! They stand in each request. What a set of rules makes of a message never changes: a volunteer's machine executes what a hub of another
//! version checks.

use super::strip::{self, Piece};

/// A set of rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rules {
    /// As in AtomJump: tags are taken out, but for `<i>`.
    WithoutTags,
    /// A message is shown as it was typed, and nobody's name is invisible.
    AsTyped,
    /// As typed, and never cut. Links keep their scheme, and saying the same again is another message.
    Complete,
}

/// Which addresses become links under [`Rules::Complete`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addresses {
    /// Those that linkify finds.
    Ascii,
    /// Also those whose top-level domain is in another script, and with the star that ends a query.
    International,
}

/// All that a request's number says: its rules, and which addresses become links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edition {
    pub rules: Rules,
    pub addresses: Addresses,
}

impl Edition {
    pub const fn of_number(number: u32) -> Self {
        let addresses = if number < 3 { Addresses::Ascii } else { Addresses::International };
        Self { rules: Rules::of_number(number), addresses }
    }
}

impl From<Rules> for Edition {
    /// The newest edition of these rules.
    fn from(rules: Rules) -> Self {
        Self::of_number(match rules {
            Rules::WithoutTags => 0,
            Rules::AsTyped => 1,
            Rules::Complete => Rules::NEWEST,
        })
    }
}

impl Rules {
    /// The newest ones' number.
    pub const NEWEST: u32 = 3;

    /// Those of that number, apart from its links; of a number that this version does not know, the newest it does.
    pub const fn of_number(number: u32) -> Self {
        match number {
            0 => Self::WithoutTags,
            1 => Self::AsTyped,
            _ => Self::Complete,
        }
    }

    /// The text of a message.
    pub(super) fn plain(self, message: &str) -> String {
        match self {
            Self::WithoutTags => strip::plain(message),
            Self::AsTyped | Self::Complete => message.to_owned(),
        }
    }

    /// What its markup is made of.
    pub(super) fn pieces(self, message: &str) -> Vec<Piece> {
        match self {
            Self::WithoutTags => strip::pieces(message),
            Self::AsTyped | Self::Complete => vec![Piece::Text(message.to_owned())],
        }
    }
}
