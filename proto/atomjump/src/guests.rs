//! The guests whose messages a user has inherited. Those messages keep their author, and count as that user's.

use std::sync::Arc;

/// A set of users' ids. A clone costs a pointer, and the empty set allocates nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Guests(Option<Arc<[u32]>>);

impl Guests {
    /// The empty set.
    pub const NONE: Self = Self(None);

    /// Returns the ids in ascending order.
    pub fn ids(&self) -> &[u32] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Returns whether this user is one of them.
    pub fn contains(&self, user: u32) -> bool {
        self.ids().binary_search(&user).is_ok()
    }
}

impl FromIterator<u32> for Guests {
    fn from_iter<I: IntoIterator<Item = u32>>(users: I) -> Self {
        let mut ids = Vec::from_iter(users);
        ids.sort_unstable();
        ids.dedup();
        Self((!ids.is_empty()).then(|| ids.into()))
    }
}
