//! What became of a backup that was restored.

use serde::Serialize;

use super::{super::table::Width, ImportedView, View};

/// What `hubctl restore` shows.
#[derive(Debug, Serialize)]
pub struct RestoredView {
    /// What the hubs have taken.
    #[serde(flatten)]
    pub imported: ImportedView,
    /// How many images of the backup the group has now; nothing: it is of a release that saved none.
    pub images: Option<usize>,
    /// The same of published files.
    pub published: Option<usize>,
    /// What the backup said that it lacks.
    pub lacks: Vec<String>,
    /// Bounds and sessions that the hubs have not taken, and why.
    pub refused: Vec<String>,
    /// Damaged messages and files of the group that the backup could not repair.
    pub still_damaged: u64,
    /// How long that took, seconds.
    pub took_s: u64,
    /// Nothing: it was no drill.
    pub compared: Option<Compared>,
}

/// What a drill has found.
#[derive(Debug, Serialize)]
pub struct Compared {
    /// How many forums there are in the backup.
    pub forums: usize,
    /// Those that are not as they were, by their numbers there.
    pub differing: Vec<u32>,
    /// Whether people have other accounts or passwords.
    pub accounts_differ: bool,
    /// How many images and published files are not as they were.
    pub files_differing: usize,
}

impl RestoredView {
    /// What is not as it was, in a sentence with what that means.
    pub fn problem(&self) -> Option<String> {
        let problems = [
            self.drill_problem(),
            (self.imported.is_incomplete() || !self.refused.is_empty()).then(|| "a part of the backup was left out".to_owned()),
            (!self.lacks.is_empty()).then(|| format!("the backup is not whole: {}", self.lacks.join("; "))),
            (self.still_damaged > 0).then(|| {
                format!(
                    "this backup has no good copy of {} damaged messages or files: `hubctl check` lists them. Restore an earlier \
                     backup, or give them up with `hubctl erase`",
                    self.still_damaged
                )
            }),
        ];
        problems.into_iter().flatten().reduce(|all, next| format!("{all}; {next}"))
    }

    fn drill_problem(&self) -> Option<String> {
        let Compared { forums, differing, accounts_differ, files_differing } = self.compared.as_ref()?;
        let some: Vec<String> = differing.iter().take(10).map(|forum| format!("f{forum}")).collect();
        let what = [
            (!some.is_empty())
                .then(|| format!("{} of {forums} forums ({})", differing.len(), some.join(", "))),
            accounts_differ.then(|| "accounts".to_owned()),
            (*files_differing > 0).then(|| format!("{files_differing} images or published files")),
        ];
        let what = what.into_iter().flatten().collect::<Vec<_>>().join(" and ");
        if what.is_empty() {
            return None;
        }
        Some(format!(
            "{what} are not as in the backup. Where people write, or have written before, they cannot be: a drill needs a group \
             of its own"
        ))
    }
}

impl View for RestoredView {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        let Self { imported, took_s, compared, .. } = self;
        let mut files = match self.images.zip(self.published) {
            Some((images, published)) => format!("images    {images}\npublished {published}\n"),
            None => {
                "images    none: the release that made this backup saved no images and no published files\n"
                    .to_owned()
            }
        };
        files.extend(self.refused.iter().map(|what| format!("left out: {what}\n")));
        files.extend(self.lacks.iter().map(|lack| format!("lacking   {lack}\n")));
        files.extend(imported.notes().iter().map(|note| format!("note      {note}\n")));
        let compared = match compared {
            Some(Compared { forums, differing, files_differing, .. }) => {
                let same = forums - differing.len();
                let text =
                    format!("compared  {same} of {forums} forums are as in the backup, message by message\n");
                let text = match self.images.unwrap_or(0) + self.published.unwrap_or(0) {
                    0 => text,
                    files => format!(
                        "{text}          {} of {files} images and files are, by checksum\n",
                        files.saturating_sub(*files_differing)
                    ),
                };
                match imported.forums_opened().map_or(0, |opened| (*forums as u64).saturating_sub(opened)) {
                    0 => text,
                    had => {
                        text + &format!("          not restored, because the group had them before: {had}\n")
                    }
                }
            }
            None => String::new(),
        };
        format!("{}{files}took      {took_s} s\n{compared}", imported.text_within(now_ms, width))
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::*;

    #[test]
    fn a_forum_that_was_there_already_is_not_said_to_be_restored() {
        let text = |forums_left_out: u64| {
            let mut imported = ImportedView::default();
            let totals =
                v1::ImportTotals { forums: 2 - forums_left_out, forums_left_out, ..Default::default() };
            imported.add(totals, String::new(), 9);
            let compared =
                Some(Compared { forums: 2, differing: vec![], accounts_differ: false, files_differing: 0 });
            RestoredView {
                imported,
                images: None,
                published: None,
                lacks: vec![],
                refused: vec![],
                still_damaged: 0,
                took_s: 1,
                compared,
            }
            .text(0)
        };
        assert!(text(0).ends_with("compared  2 of 2 forums are as in the backup, message by message\n"));
        assert!(text(1).ends_with("not restored, because the group had them before: 1\n"), "{}", text(1));
    }
}
