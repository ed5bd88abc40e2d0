//! What became of a server that was imported.

use std::path::{Path, PathBuf};

use loop_proto::v1;
use serde::Serialize;

use super::{
    super::table::{Width, clean},
    View, dash,
};

/// What `hubctl import` shows.
#[derive(Debug, Default, Serialize)]
pub struct ImportedView {
    /// Unset: all of it had been taken before.
    imported: Option<Totals>,
    /// Forums that were taken this time.
    forums: Vec<Taken>,
    /// What was left out this time, and why.
    left_out: Vec<String>,
    /// What else the operator must know.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// The file that says that all of it had been taken before.
    #[serde(skip_serializing_if = "Option::is_none")]
    taken_by: Option<PathBuf>,
}

/// A forum, as it is known here.
#[derive(Debug, Serialize)]
struct Taken {
    forum: u32,
    title: String,
}

/// Since the file's beginning.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
struct Totals {
    forums: u64,
    messages: u64,
    users: u64,
    accounts: u64,
    forums_left_out: u64,
    accounts_left_out: u64,
    messages_left_out: u64,
    sessions: u64,
    sites: u64,
    conversations: u64,
}

impl ImportedView {
    /// Whether something was left out that has not been erased.
    pub(crate) fn is_incomplete(&self) -> bool {
        self.imported.as_ref().is_some_and(|totals| {
            totals.forums_left_out + totals.accounts_left_out + totals.messages_left_out > 0
        })
    }

    /// Says that all had been taken before, if this run has neither added nor left out anything.
    pub(crate) fn note_if_nothing_was_missing(&mut self) {
        self.imported.take_if(|totals| *totals == Totals::default());
    }

    pub(crate) fn add_notes(&mut self, notes: impl Iterator<Item = String>) {
        self.notes.extend(notes);
    }

    pub(crate) fn notes(&self) -> &[String] {
        &self.notes
    }

    /// How many forums this run has opened.
    pub(crate) fn forums_opened(&self) -> Option<u64> {
        self.imported.as_ref().map(|totals| totals.forums)
    }

    /// How many forums the group had already.
    pub fn forums_left_out(&self) -> u64 {
        self.imported.as_ref().map_or(0, |totals| totals.forums_left_out)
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

    /// For whoever has nothing to do with each of them: those of a backup have their owners.
    pub fn without_forums(self) -> Self {
        Self { forums: Vec::new(), ..self }
    }
}

impl View for ImportedView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let Some(totals) = &self.imported else {
            let Some(progress) = self.taken_by.as_deref().map(Path::display) else {
                return "nothing is added: this group has all of it already\n".to_owned();
            };
            let text = format!(
                "nothing is imported: this group has taken all of it before, says {progress}. To get back forums that were deleted since, \
                 delete that file and run this again; forums with messages stay as they are"
            );
            return width.wrap(&text, 0);
        };
        let rows = [
            ("forums", totals.forums),
            ("messages", totals.messages),
            ("users", totals.users),
            ("accounts", totals.accounts),
        ];
        let mut text: String = rows.iter().map(|(what, count)| format!("{what:<10}{count}\n")).collect();
        text.extend((totals.sessions > 0).then(|| format!("sessions  {}\n", totals.sessions)));
        text.extend((totals.sites > 0).then(|| format!("sites     {}\n", totals.sites)));
        text.extend(
            (totals.conversations > 0).then(|| format!("inboxes   {} conversations\n", totals.conversations)),
        );
        text.extend(
            self.forums.iter().map(|Taken { forum, title }| format!("f{forum}  {}\n", dash(&clean(title)))),
        );
        // Those of an attempt that broke off before have been taken, too.
        let more = totals.forums.saturating_sub(self.forums.len() as u64);
        let has_more = more > 0 && !self.forums.is_empty();
        if has_more {
            text.push_str(&format!("and {more} more\n"));
        }
        if has_more || self.forums.iter().any(|forum| forum.title.is_empty()) {
            text.push_str("`hubctl forum show --name NAME` shows which forum has that name\n");
        }
        text.extend(self.left_out.iter().map(|what| format!("left out: {what}\n")));
        let Totals { forums_left_out: forums, accounts_left_out: accounts, .. } = totals;
        if forums + accounts > self.left_out.len() as u64 {
            text.push_str(&format!("left out in all: {forums} forums, {accounts} accounts\n"));
        }
        let messages = totals.messages_left_out;
        text.extend((messages > 0).then(|| format!("left out of other forums: {messages} messages\n")));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_wants_deleted_forums_back_from_a_file_that_was_taken_is_told_how() {
        let text = ImportedView::was_taken("bk/for-hubs.loop.progress".into()).text(0).replace('\n', " ");
        assert!(text.contains("says bk/for-hubs.loop.progress. To get back forums"), "{text}");
        assert!(text.contains("delete that file and run this again"), "{text}");
    }

    #[test]
    fn forums_are_told_with_their_new_ids_and_whatever_there_is_more_of_is_counted() {
        let mut view = ImportedView::default();
        let totals = v1::ImportTotals { forums: 3, messages: 30, accounts_left_out: 2, ..Default::default() };
        view.add(totals, "one".into(), 1);
        view.add(totals, "two".into(), 1);
        view.add(totals, String::new(), 1);
        let forum = |forum_id, title: &str| Some(v1::ImportedForum { forum_id, title: title.into() });
        for taken in [None, forum(12, "Tea house"), forum(13, ""), forum(14, "one too many")] {
            view.add_forum(taken, 2);
        }
        let text = view.text(0);
        assert!(text.starts_with("forums    3\nmessages  30\n"), "{text}");
        assert!(
            text.contains("\nf12  Tea house\nf13  -\nand 1 more\n`hubctl forum show --name NAME`"),
            "{text}"
        );
        assert!(text.ends_with("left out: one\nleft out in all: 0 forums, 2 accounts\n"), "{text}");
    }
}
