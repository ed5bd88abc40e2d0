//! `hubctl move-in`: converts the dump of an AtomJump server, sends what the hubs lack of it, fills a site, and adopts the images.
//!
//! The converted files have private messages and password hashes, and are deleted as soon as they have served.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, BufWriter},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::SystemTime,
};

use loop_admin::{Admin, AdminError};
use loop_net::private_file;
use loop_peer_store::embedded::ImportOptions;
use loop_proto::{
    import_file::ImportWriter,
    v1::{self, import_part::Kind as Part},
};
use prost::Message;
use serde::Serialize;
use tokio::task::spawn_blocking;

use super::{
    changes::{Changes, Difference},
    convert::{Findings, convert},
    images::{AdoptionReport, ImageFiles, adopt_images},
    journal::{Journal, Sent},
    ledger::{Ledger, Refused, hex_of},
    losses::full_list,
    site::{MovedSite, SiteWishes},
    survey::{Survey, forum_ids, survey},
};
use crate::{
    folder::unreadable,
    import::{group, hand_over, import_from, place_of, report::ImportReport, state::State},
    make::unwritable,
    progress::Progress,
};

/// A run is planned in this folder, so that a dry run leaves the files of an interrupted one alone.
const SCRATCH: &str = "converting";
/// This has the pieces that are on their way to the hubs.
const PIECES: &str = "moving.loop";
/// An import notes here how many of those pieces the hubs have.
const IMPORT_PROGRESS: &str = "moving.loop.progress";
/// This has the names of all who lose something, if they are too many to print.
const LOSSES: &str = "losses.txt";

/// What is to be done.
pub struct MoveIn<'a> {
    /// This is a file, a folder or an archive with the old server's SQL.
    pub dump: &'a Path,
    /// This is the old server's folder `images/im`.
    pub images: Option<&'a Path>,
    /// These say how the dump is read.
    pub options: ImportOptions,
    /// These say which site gets the forums.
    pub site: SiteWishes,
    /// The operator has read the warnings about the dump, and wants it imported all the same.
    pub accepts_warnings: bool,
    /// The run only reports what it would do.
    pub is_dry: bool,
    /// The journal and the converted files are kept here.
    pub work_dir: &'a Path,
    /// The callback that hears of each long step.
    pub progress: Progress,
}

/// What `hubctl move-in` shows.
#[derive(Debug, Default, Serialize)]
pub struct MoveInReport {
    /// Nothing has changed, and the report says what a real run would do.
    pub dry_run: bool,
    /// This is what has happened on the old server since the run before.
    pub changes: Changes,
    /// This is what the hubs have taken. Of a dry run, it has only what they would leave out.
    pub rows: ImportReport,
    /// An earlier run has imported the rows of this dump, so this one has only repeated its report.
    pub imported_earlier: bool,
    /// This is what the conversion has left out or doubted.
    #[serde(flatten)]
    pub findings: Findings,
    /// This is unset if the forums join no site.
    pub site: Option<MovedSite>,
    /// This is unset if no folder of images was named.
    pub images: Option<AdoptionReport>,
    /// Messages may show images that have not come over yet.
    pub awaits_images: bool,
    /// This file has all names of `findings.losses`. There is none if the report prints them all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub losses_file: Option<PathBuf>,
}

impl MoveInReport {
    /// Returns why the result needs the operator's attention.
    pub fn problem(&self) -> Option<String> {
        if self.rows.is_incomplete() || self.site.as_ref().is_some_and(|site| !site.left_out.is_empty()) {
            let verb = if self.dry_run { "would leave" } else { "have left" };
            return Some(format!(
                "the hubs {verb} out forums, accounts or messages: the report says which, and why"
            ));
        }
        self.images.as_ref().and_then(AdoptionReport::problem)
    }
}

/// A run whose pieces are in the scratch folder, and have not been sent.
struct Plan {
    /// The hubs have this once they have taken the pieces.
    dump: Ledger,
    changes: Changes,
    findings: Findings,
    survey: Survey,
}

impl MoveIn<'_> {
    /// Does the steps that are left.
    pub async fn run(&self, admin: &Admin) -> Result<MoveInReport, AdminError> {
        let source = self.source()?;
        if let Some(dir) = self.images {
            fs::read_dir(dir).map_err(|error| unreadable(dir, &error))?;
        }
        let group = group(admin).await?;
        let made = DirBuilder::new().recursive(true).mode(0o700).create(self.work_dir);
        made.map_err(|error| unwritable(self.work_dir, &error))?;

        let report = self.run_in_folder(admin, source, group).await;
        self.remove_scratch()?;
        let mut report = report?;
        report.losses_file = self.write_losses(&report.findings)?;
        Ok(report)
    }

    async fn run_in_folder(
        &self,
        admin: &Admin,
        source: String,
        group: u64,
    ) -> Result<MoveInReport, AdminError> {
        let mut journal = Journal::read(self.work_dir)?;
        let is_imported = journal.imported_into == Some(group);
        let mut sent = match journal.sent.take().filter(|sent| sent.group == group) {
            Some(sent) => sent,
            None if is_imported => return self.after_earlier_release(admin, journal, &source).await,
            None => Sent::nothing_to(group),
        };
        let mut site = self.site.check(admin, &mut sent).await?;
        let is_interrupted = sent.in_flight.is_some() && self.work_dir.join(PIECES).exists();
        if is_interrupted {
            sent.note_ids(&self.last_state()?);
        }
        if self.is_dry {
            let Plan { changes, findings, survey, .. } = self.plan(admin, &sent).await?;
            let rows = survey.report;
            return Ok(MoveInReport {
                dry_run: true,
                changes,
                rows,
                findings,
                site,
                ..MoveInReport::default()
            });
        }

        let is_same_dump = journal.source == source;
        let imported_earlier = is_same_dump && is_imported && !journal.has_refusals;
        if !imported_earlier {
            if !(is_same_dump && is_interrupted) {
                let plan = self.plan(admin, &sent).await?;
                journal = self.begin(plan, source, &mut journal, &mut sent)?;
            }
            self.send(admin, &mut journal, &mut sent).await?;
        }
        self.remove(PIECES)?;
        self.remove(IMPORT_PROGRESS)?;

        if let Some(site) = &mut site {
            self.fill_site(admin, site, &mut journal, &mut sent).await?;
        }
        let images = self.bring_images(admin, &mut journal, Some(&sent)).await?;
        let end = v1::ImportPart { kind: Some(Part::MoveEnd(v1::ImportEnd {})) };
        hand_over(admin, end.encode_to_vec().into(), sent.first_state(false)?.bytes, true).await?;
        Ok(MoveInReport { imported_earlier, site, images, ..report_of(journal) })
    }

    /// Goes on with a move whose journal has no ledger. Only its images can follow.
    async fn after_earlier_release(
        &self,
        admin: &Admin,
        mut journal: Journal,
        source: &str,
    ) -> Result<MoveInReport, AdminError> {
        if journal.source != source || !self.site.is_empty() || self.is_dry {
            return Err(AdminError::Usage(format!(
                "{} is from a release that could neither repeat a move nor fill a site. `hubctl site add-forum` puts a forum into a \
                 site. To begin anew, close the forums and remove the accounts of that move, and delete this file. To import a second \
                 server, name another --work-dir",
                Journal::path(self.work_dir).display()
            )));
        }
        let images = self.bring_images(admin, &mut journal, None).await?;
        Ok(MoveInReport { imported_earlier: true, images, ..report_of(journal) })
    }

    /// Converts the dump, writes the pieces that the hubs lack, and asks what they would leave out.
    async fn plan(&self, admin: &Admin, sent: &Sent) -> Result<Plan, AdminError> {
        self.remove_scratch()?;
        let scratch = self.work_dir.join(SCRATCH);
        fs::create_dir(&scratch).map_err(|error| unwritable(&scratch, &error))?;
        let converted = scratch.join("converted.loop");
        let pieces = scratch.join(PIECES);
        let converting = {
            let dump = self.dump.to_owned();
            let options = self.options.clone();
            let progress = self.progress;
            let rows = scratch.join("rows");
            let converted = converted.clone();
            spawn_blocking(move || convert(&dump, &options, &rows, &converted, progress))
        };
        let mut findings = converting.await.map_err(io::Error::other)??;

        let before = &sent.ledger;
        let mut dump = Ledger::of_file(&converted).map_err(|error| unreadable(&converted, &error))?;
        let mut changes = Changes::between(before, &dump);
        let doubts = changes.doubts(before, &dump);
        if !findings.warnings.is_empty() {
            let messages = changes.messages.deleted;
            let accounts = changes.accounts.deleted;
            findings.left_out.extend((messages + accounts > 0).then(|| {
                format!(
                    "the deletion of {messages} messages and {accounts} accounts that this dump lacks, because a dump with warnings \
                     may be incomplete"
                )
            }));
            dump.keep_all_of(before);
            changes = Changes::between(before, &dump);
        }
        findings.warnings.extend(doubts);
        write_pieces(&Difference { before, dump: &dump }, &converted, &pieces)
            .map_err(|error| unwritable(&pieces, &error))?;

        let mut survey = survey(admin, &pieces, sent.first_state(true)?).await?;
        findings.warnings.extend(survey.warning());
        if let Some(merged) = survey.merged_accounts.take() {
            findings.left_out.push(merged.what.clone());
            findings.losses.push(merged);
        }
        Ok(Plan { dump, changes, findings, survey })
    }

    /// An import is hard to take back, so the operator decides about a doubtful dump first.
    fn check_plan(&self, plan: &Plan) -> Result<(), AdminError> {
        if self.accepts_warnings || plan.findings.warnings.is_empty() {
            return Ok(());
        }
        let warnings: String =
            plan.findings.warnings.iter().map(|warning| format!("\n- {warning}")).collect();
        Err(AdminError::Impossible(format!(
            "nothing was imported, because of these warnings. Correct the dump or the options. Add --accept-warnings only if none of \
             them matters:{warnings}"
        )))
    }

    /// Makes a plan the run that is under way, and returns its journal.
    fn begin(
        &self,
        plan: Plan,
        source: String,
        earlier: &mut Journal,
        sent: &mut Sent,
    ) -> Result<Journal, AdminError> {
        self.check_plan(&plan)?;
        // The journal must have the ids of an interrupted run before its files go, and must not vouch for the new ones too early.
        if sent.in_flight.take().is_some() {
            earlier.write(self.work_dir, Some(sent))?;
        }
        self.remove(IMPORT_PROGRESS)?;
        let pieces = self.work_dir.join(PIECES);
        fs::rename(self.work_dir.join(SCRATCH).join(PIECES), &pieces)
            .map_err(|error| unwritable(&pieces, &error))?;

        let Plan { dump, changes, findings, .. } = plan;
        sent.ledger.begin(&dump);
        sent.in_flight = Some(dump);
        let mut journal = Journal { source, findings, changes, ..Journal::default() };
        journal.write(self.work_dir, Some(sent))?;
        Ok(journal)
    }

    /// Hands the pieces to the hubs, and notes what they have taken.
    async fn send(&self, admin: &Admin, journal: &mut Journal, sent: &mut Sent) -> Result<(), AdminError> {
        let first_state = sent.first_state(false)?.bytes;
        journal.rows = import_from(admin, &self.work_dir.join(PIECES), first_state, self.progress).await?;

        let state = self.last_state()?;
        let refused = Refused {
            forums: state.refused.iter().map(|key| hex_of(key)).collect(),
            accounts: state.moving.iter().flat_map(|moving| &moving.refused_accounts).copied().collect(),
        };
        let ids_here = forum_ids(admin).await?;
        sent.note_ids(&state);
        sent.ledger.finish(sent.in_flight.take().unwrap_or_default(), &refused, &ids_here);
        journal.has_refusals = !refused.forums.is_empty() || !refused.accounts.is_empty();
        journal.imported_into = Some(sent.group);
        journal.write(self.work_dir, Some(sent))
    }

    /// Returns the state with which the hubs have answered the last of the pieces that they have taken.
    fn last_state(&self) -> Result<v1::ImportState, AdminError> {
        let (place, _) = place_of(&self.work_dir.join(PIECES))?;
        Ok(State::of(place.state)?.read)
    }

    async fn fill_site(
        &self,
        admin: &Admin,
        site: &mut MovedSite,
        journal: &mut Journal,
        sent: &mut Sent,
    ) -> Result<(), AdminError> {
        if sent.site.is_none() {
            sent.awaits_site = true;
            sent.site_made_for = self.site.new_site();
            journal.write(self.work_dir, Some(sent))?;
            self.site.create(admin, site).await?;
            sent.site = Some(site.id.clone());
        }
        if std::mem::take(&mut sent.awaits_site) {
            journal.write(self.work_dir, Some(sent))?;
        }
        site.fill(admin, &mut sent.ledger.forums, &forum_ids(admin).await?).await?;
        journal.write(self.work_dir, Some(sent))
    }

    async fn bring_images(
        &self,
        admin: &Admin,
        journal: &mut Journal,
        sent: Option<&Sent>,
    ) -> Result<Option<AdoptionReport>, AdminError> {
        let Some(dir) = self.images else { return Ok(None) };
        let report = adopt_images(admin, ImageFiles::Folder(dir), self.progress).await?;
        journal.has_images = report.problem().is_none();
        journal.write(self.work_dir, sent)?;
        Ok(Some(report))
    }

    /// Writes the names of all who lose something, if they are too many to print, and returns the file's path.
    fn write_losses(&self, findings: &Findings) -> Result<Option<PathBuf>, AdminError> {
        let Some(list) = full_list(&findings.losses) else { return self.remove(LOSSES).map(|()| None) };
        let file = self.work_dir.join(LOSSES);
        private_file::replace(&file, list.as_bytes()).map_err(|error| unwritable(&file, &error))?;
        Ok(Some(file))
    }

    fn source(&self) -> Result<String, AdminError> {
        let (bytes, changed_at) = size_and_time(self.dump).map_err(|error| unreadable(self.dump, &error))?;
        Ok(format!("{bytes} bytes, changed at {changed_at:?}, {:?}", self.options))
    }

    fn remove(&self, name: &str) -> Result<(), AdminError> {
        let file = self.work_dir.join(name);
        unless_missing(fs::remove_file(&file), &file)
    }

    fn remove_scratch(&self) -> Result<(), AdminError> {
        let dir = self.work_dir.join(SCRATCH);
        unless_missing(fs::remove_dir_all(&dir), &dir)
    }
}

fn unless_missing(removed: io::Result<()>, path: &Path) -> Result<(), AdminError> {
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(unwritable(path, &error)),
        _ => Ok(()),
    }
}

fn report_of(journal: Journal) -> MoveInReport {
    let Journal { changes, rows, findings, has_images, .. } = journal;
    MoveInReport { changes, rows, findings, awaits_images: !has_images, ..MoveInReport::default() }
}

fn write_pieces(difference: &Difference<'_>, converted: &Path, pieces: &Path) -> io::Result<()> {
    let file = File::options().write(true).create_new(true).mode(0o600).open(pieces)?;
    let mut writer = ImportWriter::new(BufWriter::new(file))?;
    difference.emit(converted, &mut |part| writer.part(&v1::ImportPart { kind: Some(part) }).map(drop))?;
    writer.end()?.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()
}

/// Returns the size of a dump and the time of its last change. Those of a folder follow from the files in it.
fn size_and_time(dump: &Path) -> io::Result<(u64, SystemTime)> {
    let own = fs::metadata(dump)?;
    if !own.is_dir() {
        return Ok((own.len(), own.modified()?));
    }
    let mut bytes = 0;
    let mut changed_at = SystemTime::UNIX_EPOCH;
    for entry in fs::read_dir(dump)? {
        // A folder inside it may be the work folder, which changes with each run.
        if let Some(file) = fs::metadata(entry?.path()).ok().filter(fs::Metadata::is_file) {
            bytes += file.len();
            changed_at = changed_at.max(file.modified()?);
        }
    }
    Ok((bytes, changed_at))
}
