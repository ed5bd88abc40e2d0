//! What a restore has brought back, and what a drill has found.

use serde::Serialize;

use crate::import::report::ImportReport;

/// What `hubctl restore` shows.
#[derive(Debug, Serialize)]
pub struct RestoreReport {
    /// What the hubs have taken.
    #[serde(flatten)]
    pub imported: ImportReport,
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

impl RestoreReport {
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
