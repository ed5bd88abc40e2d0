//! What became of a backup that was restored.

use loop_backup::{Compared, RestoreReport};

use super::View;
use crate::table::Width;

impl View for RestoreReport {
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
        files.extend(imported.notes.iter().map(|note| format!("note      {note}\n")));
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
        let advice = "note      if somebody else has this backup, run `hubctl rotate`, also if you have done so before";
        files += &width.wrap(advice, "note      ".len());
        format!("{}{files}took      {took_s} s\n{compared}", imported.text_within(now_ms, width))
    }
}

#[cfg(test)]
mod tests {
    use loop_backup::ImportReport;
    use loop_proto::v1;

    use super::*;

    #[test]
    fn a_forum_that_was_there_already_is_not_said_to_be_restored() {
        let text = |forums_left_out: u64| {
            let mut imported = ImportReport::default();
            let totals =
                v1::ImportTotals { forums: 2 - forums_left_out, forums_left_out, ..Default::default() };
            imported.add(totals, String::new(), 9);
            let compared =
                Some(Compared { forums: 2, differing: vec![], accounts_differ: false, files_differing: 0 });
            RestoreReport {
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
