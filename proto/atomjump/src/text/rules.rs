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

impl Rules {
    /// The newest ones' number.
    pub const NEWEST: u32 = 2;

    /// Those of that number; of a number that this version does not know, the newest it does.
    pub const fn of_number(number: u32) -> Self {
        match number {
            0 => Self::WithoutTags,
            1 => Self::AsTyped,
            _ => Self::Complete,
        }
    }

    /// These rules, and then those by which peers of earlier versions execute the same request.
    pub(crate) fn and_earlier(self) -> impl Iterator<Item = Self> {
        [Self::Complete, Self::AsTyped, Self::WithoutTags].into_iter().skip_while(move |rules| *rules != self)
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
