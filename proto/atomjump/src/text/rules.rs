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
    Complete(Addresses),
}

/// Which addresses become links under [`Rules::Complete`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addresses {
    /// Those that linkify finds.
    Ascii,
    /// Also those whose top-level domain is in another script, and with the star that ends a query.
    International,
}

impl Rules {
    /// The newest ones' number.
    pub const NEWEST: u32 = 3;
    /// Hubs apply these to every new message.
    pub const CURRENT: Self = Self::of_number(Self::NEWEST);

    /// Returns the rules of that number, or the newest ones if this version does not know the number.
    pub const fn of_number(number: u32) -> Self {
        match number {
            0 => Self::WithoutTags,
            1 => Self::AsTyped,
            2 => Self::Complete(Addresses::Ascii),
            _ => Self::Complete(Addresses::International),
        }
    }

    /// Returns whether these rules never cut a message.
    pub const fn is_complete(self) -> bool {
        matches!(self, Self::Complete(_))
    }

    /// The text of a message.
    pub(super) fn plain(self, message: &str) -> String {
        match self {
            Self::WithoutTags => strip::plain(message),
            Self::AsTyped | Self::Complete(_) => message.to_owned(),
        }
    }

    /// What its markup is made of.
    pub(super) fn pieces(self, message: &str) -> Vec<Piece> {
        match self {
            Self::WithoutTags => strip::pieces(message),
            Self::AsTyped | Self::Complete(_) => vec![Piece::Text(message.to_owned())],
        }
    }
}
