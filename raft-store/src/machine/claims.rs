//! Decides who may *claim* a forum outside sites, which means to become its owner by saying so.
//!
//! Writing first makes nobody an owner. A claim is for a forum of one's own, so it works only until somebody else has written.

/// Whether a forum can be claimed, or has been.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Claim {
    /// Nobody can claim it. If it has an owner, the operator has named them, or they have owned it since before claims existed.
    #[default]
    Closed,
    /// Nobody has written in it, so anybody can claim it.
    Open,
    /// Only this user has written in it, and only they can claim it.
    OpenTo(u32),
    /// Its owner has claimed it. That proves nothing about a website that shows the forum.
    Made,
}

impl Claim {
    /// Returns whether this user can claim the forum.
    pub fn is_open_to(self, user: u32) -> bool {
        self == Self::Open || self == Self::OpenTo(user)
    }

    /// Returns whether anybody can still claim the forum.
    pub const fn is_pending(self) -> bool {
        matches!(self, Self::Open | Self::OpenTo(_))
    }

    /// Returns what holds after a write. `writer` is `None` for a robot, and for imported messages.
    pub(super) fn after_write(self, writer: Option<u32>) -> Self {
        match writer {
            _ if !self.is_pending() => self,
            Some(user) if self.is_open_to(user) => Self::OpenTo(user),
            _ => Self::Closed,
        }
    }

    /// Returns its form in a snapshot: the number of the variant, and its user.
    pub(super) const fn to_wire(self) -> (u32, u32) {
        match self {
            Self::Closed => (0, 0),
            Self::Open => (1, 0),
            Self::OpenTo(user) => (2, user),
            Self::Made => (3, 0),
        }
    }

    pub(super) const fn from_wire(variant: u32, user: u32) -> Self {
        match variant {
            1 => Self::Open,
            2 => Self::OpenTo(user),
            3 => Self::Made,
            _ => Self::Closed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Claim::*, *};

    #[test]
    fn a_second_writer_ends_the_chance_of_a_claim() {
        for (before, writer, after) in [
            (Open, Some(7), OpenTo(7)),
            (Open, None, Closed),
            (OpenTo(7), Some(7), OpenTo(7)),
            (OpenTo(7), Some(8), Closed),
            (OpenTo(7), None, Closed),
            (Closed, Some(7), Closed),
            (Made, Some(8), Made),
        ] {
            assert_eq!(before.after_write(writer), after, "{before:?} {writer:?}");
            let (variant, user) = before.to_wire();
            assert_eq!(Claim::from_wire(variant, user), before);
        }
    }
}
