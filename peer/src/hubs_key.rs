//! By which key this peer knows its hubs: the one behind its join token or, once hubs have shown that another has followed that,
//! the other one. Owns the file that keeps both, because a peer that has joined needs no token.
//!
//! Never dials.

use std::path::Path;

use loop_net::{private_file, tls::GroupKey};

use crate::identity::IdentityError;

const FILE: &str = "hubs-key";

/// The key of a group of hubs, as it was and as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HubsKey {
    /// As it was handed out.
    pub given: GroupKey,
    /// As hubs have shown it last.
    pub now: GroupKey,
}

impl HubsKey {
    /// What is known in the data folder `dir`, where `given` is what was handed out with the token, if it was. A token from
    /// somebody goes before what is kept, unless it is the old one.
    pub fn known(dir: &Path, given: Option<GroupKey>) -> Option<Self> {
        let kept = Self::load(dir);
        match given {
            Some(given) if kept.is_none_or(|kept| kept.given != given) => Some(Self { given, now: given }),
            _ => kept,
        }
    }

    /// Returns whether the peer in `dir` has known its hubs by another key so far.
    pub(crate) fn is_news(self, dir: &Path) -> bool {
        Self::load(dir).is_some_and(|kept| kept.now != self.now)
    }

    fn load(dir: &Path) -> Option<Self> {
        let text = private_file::read(&dir.join(FILE)).ok()??;
        let (given, now) = text.trim().split_once(' ')?;
        Some(Self { given: given.parse().ok()?, now: now.parse().ok()? })
    }

    /// Keeps it in `dir`; on disk when this returns.
    pub fn keep(self, dir: &Path) -> Result<(), IdentityError> {
        if Self::load(dir) == Some(self) {
            return Ok(());
        }
        let path = dir.join(FILE);
        let text = format!("{} {}\n", self.given, self.now);
        private_file::replace(&path, text.as_bytes()).map_err(IdentityError::at(&path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hubs_are_known_without_a_token_and_by_a_new_one() {
        let dir = tempfile::tempdir().unwrap();
        let [old, next, other] = [b"old".as_slice(), b"next", b"other"].map(GroupKey::of);
        assert_eq!(HubsKey::known(dir.path(), None), None);
        let first = HubsKey::known(dir.path(), Some(old)).unwrap();
        first.keep(dir.path()).unwrap();
        assert_eq!(HubsKey::known(dir.path(), None), Some(first));

        HubsKey { now: next, ..first }.keep(dir.path()).unwrap();
        let now = |given| HubsKey::known(dir.path(), given).map(|key| key.now);
        assert_eq!(now(None), Some(next));
        assert_eq!(now(Some(old)), Some(next), "the configuration still has the token of the first start");
        assert_eq!(now(Some(other)), Some(other), "somebody was given a new one");
    }
}
