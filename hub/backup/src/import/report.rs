//! What the hubs have taken of an import, and what they have left out.

use std::path::PathBuf;

use loop_proto::v1;
use serde::{Deserialize, Serialize};

/// Most remarks on what was left out that are shown, and most forums.
pub const REMARKS_MAX: usize = 1000;

/// What `hubctl import` shows.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ImportReport {
    /// Unset: all of it had been taken before.
    pub imported: Option<Totals>,
    /// Forums that were taken this time.
    pub forums: Vec<Taken>,
    /// What was left out this time, and why.
    pub left_out: Vec<String>,
    /// What else the operator must know.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The file that says that all of it had been taken before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub taken_by: Option<PathBuf>,
}

/// A forum, as it is known here.
#[derive(Debug, Serialize, Deserialize)]
pub struct Taken {
    /// This is its id here.
    pub forum: u32,
    /// This is its title.
    pub title: String,
}

/// Since the file's beginning.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// So many forums were taken.
    pub forums: u64,
    /// So many messages were taken.
    pub messages: u64,
    /// So many users were taken.
    pub users: u64,
    /// So many accounts were taken.
    pub accounts: u64,
    /// So many forums were left out.
    pub forums_left_out: u64,
    /// So many accounts were left out.
    pub accounts_left_out: u64,
    /// So many messages were left out of the forums that were taken.
    pub messages_left_out: u64,
    /// So many sessions were taken.
    pub sessions: u64,
    /// So many sites were taken.
    pub sites: u64,
    /// So many conversations were taken.
    pub conversations: u64,
}

impl ImportReport {
    /// Whether something was left out that has not been erased.
    pub fn is_incomplete(&self) -> bool {
        self.imported.as_ref().is_some_and(|totals| {
            totals.forums_left_out + totals.accounts_left_out + totals.messages_left_out > 0
        })
    }

    /// Says that all had been taken before, if this run has neither added nor left out anything.
    pub fn note_if_nothing_was_missing(&mut self) {
        self.imported.take_if(|totals| *totals == Totals::default());
    }

    /// How many forums this run has opened.
    pub fn forums_opened(&self) -> Option<u64> {
        self.imported.as_ref().map(|totals| totals.forums)
    }

    /// Nothing was handed over, because of what this file says.
    pub fn was_taken(progress: PathBuf) -> Self {
        Self { taken_by: Some(progress), ..Self::default() }
    }

    /// Another piece was taken. `left_out`: empty for nothing; of these at most `remarks` are kept.
    pub fn add(&mut self, totals: v1::ImportTotals, left_out: String, remarks: usize) {
        self.imported = Some(Totals {
            forums: totals.forums,
            messages: totals.messages,
            users: totals.users,
            accounts: totals.accounts,
            forums_left_out: totals.forums_left_out,
            accounts_left_out: totals.accounts_left_out,
            messages_left_out: totals.messages_left_out,
            sessions: totals.sessions,
            sites: totals.sites,
            conversations: totals.conversations,
        });
        if !left_out.is_empty() && self.left_out.len() < remarks {
            self.left_out.push(left_out);
        }
    }

    /// A forum was taken, perhaps. At most `forums` are kept.
    pub fn add_forum(&mut self, forum: Option<v1::ImportedForum>, forums: usize) {
        if let Some(v1::ImportedForum { forum_id: forum, title }) =
            forum.filter(|_| self.forums.len() < forums)
        {
            self.forums.push(Taken { forum, title });
        }
    }
}
