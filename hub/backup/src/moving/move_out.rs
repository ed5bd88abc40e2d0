//! `hubctl move-out`: writes this server as SQL and images for an AtomJump server. It works from a temporary backup.
//!
//! AtomJump has no desks and no sites for members, and it guards passwords and private messages less well. So by default it gets only
//! what every visitor may read here.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::Path,
};

use data_encoding::HEXLOWER;
use loop_admin::{Admin, AdminError};
use loop_atomjump::options::atomjumps_hash;
use loop_net::{io::Io, private_file};
use loop_peer_store::{
    embedded::{export_rows, read_checkpoint_with_users},
    zone::Zone,
};
use loop_proto::{
    documents,
    uploads::UploadName,
    v1::{self, fact::Kind as Row},
};
use serde::Serialize;

use super::rows_out::{self, ForumFilter, NO_PASSWORD};
use crate::{
    folder::{
        Kept,
        index::{Blob, Entry, read_index},
    },
    make::{NewBackup, make_folder, report::BackupReport, unwritable},
    progress::Progress,
};

/// These are the names in the folder. The shell sorts the files of SQL in the order in which they are loaded.
const BACKUP: &str = "unfinished-private-backup";
const SQL: &str = "sql";
const COLUMNS: &str = "columns.sql";
const USERS: &str = "users.sql";
const IMAGES: &str = "images/im";
const PASSWORDS: &str = "passwords.txt";
/// A run writes these. The backup is removed last, because it marks the folder as unfinished.
const WRITTEN: [&str; 4] = [SQL, "images", PASSWORDS, BACKUP];

const WIDER_COLUMNS: &str = "\
-- AtomJump's columns cannot hold emoji or long messages. Its PHP works as before with these.
ALTER TABLE tbl_ssshout CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, MODIFY var_shouted_processed MEDIUMTEXT;
-- The PHP compares these two with each new post. In utf8mb4, that would fail for a post with an emoji.
ALTER TABLE tbl_ssshout MODIFY var_shouted BLOB, MODIFY var_username VARCHAR(255) CHARACTER SET utf8;
ALTER TABLE tbl_layer CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, MODIFY var_title TEXT;
ALTER TABLE tbl_user CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
";

/// What is to be done.
pub struct MoveOut<'a> {
    /// This folder is new or empty.
    pub dir: &'a Path,
    /// Private messages and closed forums are written too.
    pub with_private: bool,
    /// Dates are written in this zone.
    pub zone: Zone,
    /// Unix time when it was begun, milliseconds.
    pub now_ms: u64,
    /// The callback that hears of each long step.
    pub progress: Progress,
}

/// What `hubctl move-out` shows.
#[derive(Debug, Default, Serialize)]
pub struct MoveOutReport {
    /// Everything was written into this folder.
    pub folder: String,
    /// So many forums were written.
    pub forums: u64,
    /// So many messages were written.
    pub messages: u64,
    /// So many accounts were written.
    pub accounts: u64,
    /// So many images were written.
    pub images: u64,
    /// The dates of messages are in this zone.
    pub time_zone: String,
    /// Private messages and closed forums were written too.
    pub with_private: bool,
    /// Not every visitor may read these forums here. Each has a new password there, or else is locked and empty.
    pub closed_forums: Vec<ClosedForum>,
    /// So many private messages of the other forums are left out.
    pub private_left_out: u64,
    /// So many published files are left out.
    pub published_left_out: u64,
    /// Each says what the hubs could not give.
    pub lacks: Vec<String>,
}

/// A forum with a password, at a desk, or for members only.
#[derive(Debug, Serialize)]
pub struct ClosedForum {
    pub forum: u32,
    pub title: String,
    pub messages_left_out: u64,
}

/// One run, and what it has collected from the forums so far.
struct Writer<'a> {
    job: &'a MoveOut<'a>,
    report: MoveOutReport,
    users: BTreeSet<u32>,
    /// The backup has the files of these images. Sorted.
    stored_images: &'a [UploadName],
    /// The messages that were written show these images.
    images: BTreeSet<UploadName>,
    /// These are the lines of [`PASSWORDS`].
    passwords: String,
}

impl MoveOut<'_> {
    /// Writes the folder.
    pub async fn run(&self, admin: &Admin) -> Result<MoveOutReport, AdminError> {
        let backup = self.dir.join(BACKUP);
        if backup.is_dir() {
            // A run that was interrupted has left it.
            self.remove(&WRITTEN)?;
        }
        make_folder(self.dir)?;

        let written = self.write_from(admin, &backup).await;
        // The backup has everything, also what the operator has not asked for. After a failure, a closed forum may lack its lock.
        let removed = self.remove(if written.is_ok() { &[BACKUP] } else { &WRITTEN });
        written.and_then(|report| removed.map(|()| report))
    }

    /// Removes these files and folders, as far as they exist.
    fn remove(&self, names: &[&str]) -> Result<(), AdminError> {
        for path in names.iter().map(|name| self.dir.join(name)).filter(|path| path.exists()) {
            let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
            removed.map_err(|error| unwritable(&path, &error))?;
        }
        Ok(())
    }

    async fn write_from(&self, admin: &Admin, dir: &Path) -> Result<MoveOutReport, AdminError> {
        let backup = NewBackup { dir, without_majority: false, now_ms: self.now_ms, progress: self.progress };
        let backup = backup.run(admin).await?;
        let (accounts, _) = admin.for_backup().await?;
        let report = MoveOutReport {
            folder: self.dir.display().to_string(),
            with_private: self.with_private,
            time_zone: self.zone.to_string(),
            ..Default::default()
        };
        let stored_images = images_in(dir)?;
        let mut writer = Writer {
            job: self,
            report,
            users: BTreeSet::new(),
            stored_images: &stored_images,
            images: BTreeSet::new(),
            passwords: String::new(),
        };
        writer.write_sql(&backup, &accounts).map_err(|error| unwritable(self.dir, &error))?;
        writer.write_images()?;
        Ok(MoveOutReport { published_left_out: backup.files.published, lacks: backup.lacks, ..writer.report })
    }
}

/// Returns the names of the images in a backup, sorted.
fn images_in(backup: &Path) -> Result<Vec<UploadName>, AdminError> {
    let entries = read_index(backup)?.unwrap_or_default();
    let names = entries.iter().filter_map(|entry| UploadName::of_path(&entry.path));
    let mut names: Vec<UploadName> = names.map(|(name, _)| name).collect();
    names.sort_unstable();
    Ok(names)
}

/// Reads the files that a web server needs for an upload, each with its path. A picture has two, and a document has one.
fn served_files(backup: &Path, entry: &Entry) -> Vec<(String, io::Result<Vec<u8>>)> {
    let read = |blob: &Blob| fs::read(backup.join(blob.name()));
    let is_document = UploadName::of_path(&entry.path).is_some_and(|(name, _)| name.is_document);
    match entry.image.as_ref().filter(|_| is_document) {
        Some(second) => {
            let joined =
                read(&entry.file).and_then(|first| Ok(documents::join([&first, &read(&second.large)?])));
            vec![(entry.path.clone(), joined)]
        }
        None => entry.blobs().map(|(path, blob)| (path, read(blob))).collect(),
    }
}

impl Writer<'_> {
    fn write_sql(&mut self, backup: &BackupReport, accounts: &[v1::AccountInfo]) -> io::Result<()> {
        let dir = self.job.dir.join(SQL);
        fs::create_dir(&dir)?;
        fs::write(dir.join(COLUMNS), WIDER_COLUMNS)?;
        let done = (self.job.progress)("writing forums", backup.forums.len() as u64);
        for kept in &backup.forums {
            self.write_forum(kept, &dir.join(&kept.file))?;
            done.add(1);
        }

        // AtomJump gives a new visitor the id after its highest user. That must not be the recipient of a private message.
        let accounts: BTreeMap<u32, _> = accounts.iter().map(|account| (account.user_id, account)).collect();
        self.users.extend(accounts.keys());
        self.users.retain(|user| (1..backup.ids.next_user).contains(&u64::from(*user)));
        let now_s = self.job.zone.shown_s(self.job.now_ms / 1000);
        let users = self.users.iter().map(|id| Ok(rows_out::user(*id, accounts.get(id).copied(), now_s)));
        export_rows(&dir.join(USERS), 0, 0, users).map_err(io::Error::other)?;
        self.report.accounts = accounts.len() as u64;

        if !self.passwords.is_empty() {
            private_file::replace(&self.job.dir.join(PASSWORDS), self.passwords.as_bytes())?;
        }
        Ok(())
    }

    fn write_forum(&mut self, kept: &Kept, to: &Path) -> io::Result<()> {
        let mut rows = read_checkpoint_with_users(File::open(self.job.dir.join(BACKUP).join(&kept.file))?);
        let Some(Row::ForumStored(forum)) = rows.next().transpose()? else { return Ok(()) };
        let is_closed = kept.is_locked || forum.password_hash.as_deref().is_some_and(|hash| !hash.is_empty());
        let password_hash = is_closed.then(|| self.new_password(&forum));
        let title = forum.title.clone();

        let mut filter = ForumFilter {
            with_private: self.job.with_private,
            zone: self.job.zone,
            password_hash,
            stored_images: self.stored_images,
            ..Default::default()
        };
        let mut damage = None;
        let rows = rows.map_while(|row| row.map_err(|error| damage = Some(error)).ok());
        let rows = std::iter::once(Row::ForumStored(forum)).chain(rows).filter_map(|row| filter.pass(row));
        export_rows(to, kept.forum, kept.record, rows.map(Ok)).map_err(io::Error::other)?;
        damage.map_or(Ok(()), Err)?;

        self.report.forums += 1;
        self.report.messages += filter.taken;
        if is_closed {
            self.report.closed_forums.push(ClosedForum {
                forum: kept.forum,
                title,
                messages_left_out: filter.left_out,
            });
        } else {
            self.report.private_left_out += filter.left_out;
        }
        self.users.append(&mut filter.users);
        self.images.append(&mut filter.images);
        Ok(())
    }

    /// Returns the hash for a closed forum. The hubs cannot give AtomJump's hash of the old password, because they do not know it.
    fn new_password(&mut self, forum: &v1::ForumStored) -> String {
        if !self.job.with_private {
            return NO_PASSWORD.to_owned();
        }
        let password = HEXLOWER.encode(&Io::system().random_id());
        self.passwords.push_str(&format!("f{}\t{password}\t{}\n", forum.id, forum.title));
        atomjumps_hash(&password)
    }

    fn write_images(&mut self) -> Result<(), AdminError> {
        let backup = self.job.dir.join(BACKUP);
        let dir = self.job.dir.join(IMAGES);
        fs::create_dir_all(&dir).map_err(|error| unwritable(&dir, &error))?;
        let mut entries = read_index(&backup)?.unwrap_or_default();
        entries.retain(|entry| {
            UploadName::of_path(&entry.path).is_some_and(|(name, _)| self.images.contains(&name))
        });

        for (path, bytes) in entries.iter().flat_map(|entry| served_files(&backup, entry)) {
            let file = dir.join(Path::new(&path).file_name().unwrap_or_default());
            // A web server must be able to read the operator's copy. Until then, the folder keeps others out.
            let copied = bytes
                .and_then(|bytes| fs::write(&file, bytes))
                .and_then(|()| fs::set_permissions(&file, Permissions::from_mode(0o644)));
            copied.map_err(|error| unwritable(&file, &error))?;
        }
        self.report.images = entries.len() as u64;
        Ok(())
    }
}
