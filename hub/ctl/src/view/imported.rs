//! What became of a server that was imported.

use std::path::Path;

use loop_backup::{ImportReport, Taken, Totals};

use super::{View, dash};
use crate::table::{Width, clean};

impl View for ImportReport {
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
    use loop_proto::v1;

    use super::*;

    #[test]
    fn whoever_wants_deleted_forums_back_from_a_file_that_was_taken_is_told_how() {
        let text = ImportReport::was_taken("bk/for-hubs.loop.progress".into()).text(0).replace('\n', " ");
        assert!(text.contains("says bk/for-hubs.loop.progress. To get back forums"), "{text}");
        assert!(text.contains("delete that file and run this again"), "{text}");
    }

    #[test]
    fn forums_are_told_with_their_new_ids_and_whatever_there_is_more_of_is_counted() {
        let mut view = ImportReport::default();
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
