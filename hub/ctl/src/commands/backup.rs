//! `hubctl backup`, `restore`, `import` and `decrypt`: each runs a job of `loop-backup`, and prints its report.

use std::{
    io::{Read, Write},
    path::Path,
};

use loop_admin::AdminError;
use loop_backup::{NewBackup, Restore, decrypt, import};

use super::environment::Run;
use crate::view::progress;

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn backup(&mut self, dir: &Path, without_majority: bool) -> Result<(), AdminError> {
        let progress = progress::in_items(self.is_watched());
        let backup = NewBackup { dir, without_majority, now_ms: self.env.now_ms, progress };
        let report = backup.run(&self.admin).await?;
        if report.verified && !without_majority {
            // The backup is good all the same. Status then shows the age of the one before, which is the safe side.
            let _ = self.admin.note_backup().await;
        }
        self.print(&report)?;
        report.problem().map_or(Ok(()), |why| Err(AdminError::Unfinished(why)))
    }

    pub(super) async fn restore(&mut self, dir: &Path, drill: bool) -> Result<(), AdminError> {
        let progress = progress::in_items(self.is_watched());
        let restore = Restore { dir, drill, now_ms: self.env.now_ms, progress };
        let report = restore.run(&self.admin).await?;
        self.print(&report)?;
        report.problem().map_or(Ok(()), |why| Err(AdminError::Unequal(why)))
    }

    pub(super) async fn import(&mut self, file: &Path) -> Result<(), AdminError> {
        let report = import(&self.admin, file, progress::in_percent(self.is_watched())).await?;
        self.print(&report)?;
        // An import leaves out single messages for no other reason.
        match report.imported.map_or(0, |totals| totals.messages_left_out) {
            0 => Ok(()),
            unreadable => Err(AdminError::Unequal(format!("{unreadable} private messages cannot be read"))),
        }
    }

    pub(super) async fn decrypt(&mut self, key_file: &Path) -> Result<(), AdminError> {
        let report = decrypt(&self.admin, key_file, progress::in_items(self.is_watched())).await?;
        self.print(&report)?;
        report.problem().map_or(Ok(()), Err)
    }
}
