//! Loads the names that are used below a window while records keep coming: all at once, or in a large forum each by itself.

use loop_proto::v1;

use super::{ForumWindow, Key};
use crate::name_holders::{Coverage, OlderNames, parts};

/// A question for the older holders of one name.
#[derive(Clone, Debug)]
pub struct NameQuery {
    /// The name.
    pub name: String,
    /// The time and the id below which messages count.
    pub before: Key,
    epoch: u64,
}

impl ForumWindow {
    /// Whether [`Self::expect_older_names`] has nothing to load.
    pub fn knows_names(&self) -> bool {
        self.floor.is_none() || self.old_names.get().is_some_and(|older| older.coverage != Coverage::Loading)
    }

    /// Whether [`Self::authors_named`] has all holders of this name in memory.
    pub fn knows_name(&self, name: &str) -> bool {
        self.floor.is_none() || self.old_names.get().is_some_and(|older| older.knows(name))
    }

    /// Begins to load the names below the floor. Returns that floor, or `None` if they are known.
    pub fn expect_older_names(&mut self) -> Option<Key> {
        let floor = self.floor.filter(|_| !self.knows_names())?;
        let mut older = OlderNames::default();
        older.coverage = Coverage::Loading;
        self.old_names = older.into();
        Some(floor)
    }

    /// Ends what [`Self::expect_older_names`] began. The names stay unknown if their messages have changed meanwhile.
    pub fn take_older_names(&mut self, loaded: &[v1::NameHolder]) {
        if let Some(older) = self.older_names_for(Coverage::Loading, loaded) {
            older.take_all(loaded.iter().map(parts));
        }
    }

    /// Ends it too, where there are too many names: from here on, [`Self::query_name`] loads each by itself.
    pub fn load_names_singly(&mut self) {
        if let Some(older) = self.older_names_for(Coverage::Loading, &[]) {
            older.coverage = Coverage::ByName;
        }
    }

    /// What to ask for this name; `None`: it is known, or names are not loaded singly.
    pub fn query_name(&self, name: &str) -> Option<NameQuery> {
        let before = self.floor.filter(|_| self.knows_names() && !self.knows_name(name))?;
        Some(NameQuery { name: name.to_owned(), before, epoch: self.names_epoch })
    }

    /// The same in any window: one that lacks older names loads them singly from here on.
    pub fn begin_name(&mut self, name: &str) -> Option<NameQuery> {
        if self.expect_older_names().is_some() {
            self.load_names_singly();
        }
        self.query_name(name)
    }

    /// Takes the answer. The name stays unknown if older messages have changed meanwhile.
    pub fn take_name(&mut self, query: &NameQuery, loaded: &[v1::NameHolder]) {
        if query.epoch == self.names_epoch
            && let Some(older) = self.older_names_for(Coverage::ByName, loaded)
            && !older.take_one(&query.name, loaded)
        {
            self.forget_older_names();
        }
    }

    /// The older names, if they have this coverage and none of these messages has moved up into the window.
    fn older_names_for(&mut self, coverage: Coverage, loaded: &[v1::NameHolder]) -> Option<&mut OlderNames> {
        let has_moved_up = loaded.iter().any(|holder| self.times.contains_key(&holder.first_message));
        self.old_names.get_mut().filter(|older| older.coverage == coverage && !has_moved_up)
    }

    /// A forum that has too many names stays one, so those need not be counted again.
    pub(super) fn forget_older_names(&mut self) {
        self.names_epoch += 1;
        if self.old_names.take().is_some_and(|older| older.coverage == Coverage::ByName) {
            self.expect_older_names();
            self.load_names_singly();
        }
    }
}
