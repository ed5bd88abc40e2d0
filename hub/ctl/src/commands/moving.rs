//! The commands for operators who come from AtomJump: `move-in`, `move-out`, `adopt-images` and `plugin-texts`.

use std::{
    collections::BTreeSet,
    fs,
    io::{Read, Write},
    path::Path,
};

use loop_admin::AdminError;
use loop_backup::{ImageFiles, MoveIn, MoveOut, SiteWishes, adopt_images, belong_to_an_import, unreadable};
use loop_peer_store::embedded::ImportOptions;
use loop_proto::uploads::{UploadName, without_mount};

use super::{environment::Run, folder::Found};
use crate::{
    args::moving::{MoveInArgs, MoveOutArgs, Switch},
    view::{PluginTextsView, View, progress},
};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn move_in(&mut self, args: &MoveInArgs) -> Result<(), AdminError> {
        let options = ImportOptions {
            zone: args.time_zone,
            database: args.database.clone(),
            encoding: args.encoding,
            repair_text: args.repair_text,
            ..ImportOptions::default()
        };
        let job = MoveIn {
            dump: &args.dump,
            images: args.images.as_deref(),
            options,
            site: SiteWishes {
                site: args.site.clone(),
                owner: args.owner.clone(),
                websites: args.websites.clone(),
                prefixes: args.prefixes.clone(),
            },
            is_dry: args.dry_run,
            accepts_warnings: args.accept_warnings,
            work_dir: &args.work_dir,
            progress: progress::in_percent(self.is_watched()),
        };
        let report = job.run(&self.admin).await?;
        self.print(&report)?;
        report.problem().map_or(Ok(()), |why| Err(AdminError::Unequal(why)))
    }

    pub(super) async fn move_out(&mut self, args: &MoveOutArgs) -> Result<(), AdminError> {
        let job = MoveOut {
            dir: &args.dir,
            with_private: args.with_private,
            zone: args.time_zone,
            now_ms: self.env.now_ms,
            progress: progress::in_items(self.is_watched()),
        };
        let report = job.run(&self.admin).await?;
        self.print(&report)?;
        if report.lacks.is_empty() { Ok(()) } else { Err(AdminError::Unfinished(report.lacks.join("; "))) }
    }

    pub(super) async fn adopt_images(&mut self, dir: Option<&Path>) -> Result<(), AdminError> {
        if let Some(dir) = dir {
            fs::read_dir(dir).map_err(|error| unreadable(dir, &error))?;
        }
        let files = dir.map_or(ImageFiles::Published, ImageFiles::Folder);
        let report = adopt_images(&self.admin, files, progress::in_items(self.is_watched())).await?;
        self.print(&report)?;
        report.problem().map_or(Ok(()), |why| Err(AdminError::Unequal(why)))
    }

    pub(super) async fn plugin_texts(&mut self, switch: Option<Switch>) -> Result<(), AdminError> {
        let reply = self.admin.plugin_texts(switch.map(|switch| switch == Switch::On)).await?;
        self.print(&PluginTextsView::from(reply))
    }

    /// Adopts the images of an imported server among these files, and returns the other files.
    ///
    /// A published file goes to any volunteer, and outlasts every erasure. An image of a message must do neither. That also holds for
    /// an image that no message shows, because its message may have been deleted.
    pub(super) async fn without_imported_images(
        &mut self,
        found: Vec<Found>,
        dry_run: bool,
    ) -> Result<Vec<Found>, AdminError> {
        let files: Vec<&Path> =
            found.iter().filter(|one| is_imported_image(one)).map(|one| &*one.file).collect();
        let count = files.len();
        if count == 0 {
            return Ok(found);
        }
        let progress = progress::in_items(self.is_watched());
        if !belong_to_an_import(&self.admin, &files, progress).await? {
            return Err(AdminError::Impossible(format!(
                "nothing was published, because {count} files look like images of an AtomJump server, which may be private. Import its \
                 messages first, and then run `hubctl adopt-images DIR`. If everybody may see these files, give them other names"
            )));
        }

        writeln!(
            self.env.err,
            "{count} files are images of an AtomJump server, so they are not published. Those that a message shows become uploads."
        )?;
        let (images, others): (Vec<_>, Vec<_>) = found.into_iter().partition(is_imported_image);
        let folders: BTreeSet<_> = images.iter().filter_map(|image| image.file.parent()).collect();
        for dir in folders.into_iter().filter(|_| !dry_run) {
            let report = adopt_images(&self.admin, ImageFiles::Folder(dir), progress).await?;
            write!(self.env.err, "{}", report.text(self.env.now_ms))?;
            if let Some(why) = report.problem().filter(|_| !report.too_large.is_empty()) {
                return Err(AdminError::Unequal(why));
            }
        }
        Ok(others)
    }
}

fn is_imported_image(file: &Found) -> bool {
    without_mount(&file.path).and_then(UploadName::of_path).is_some_and(|(name, _)| name.is_imported())
}
