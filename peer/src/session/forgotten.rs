//! Keeps what the hubs have forgotten.
//!
//! A server that was recovered from its archive lacks the end of its log, and this peer's copies are about to be made equal to the
//! server's. What only they have is first saved in the folder `forgotten`, which stays until an operator discards it.

use std::{
    collections::BTreeSet,
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use loop_net::private_file;
use loop_proto::{
    archive,
    ids::ForumId,
    v1::{self, fact::Kind},
};
use prost::Message;

use crate::{
    backend::{
        Backend, BackendError,
        embedded::{NO_ROOM, export_rows},
    },
    saved_forums::{LEFT_OUT, Part, SAME_PASSWORD},
};

/// So much is saved also beyond the volunteer's limit. It holds the messages of the few seconds that are usually lost.
const ROOM_MIN: u64 = 1 << 20;
const PAGE_MESSAGES: usize = 500;
/// What a message takes as SQL beyond its encoded size, about.
const ROW_BYTES: u64 = 150;

/// The folder.
pub struct Forgotten {
    dir: PathBuf,
}

impl Forgotten {
    /// Inside the data folder.
    pub fn within(data_dir: &Path) -> Self {
        Self { dir: data_dir.join("forgotten") }
    }

    /// Whether anything is kept.
    pub fn exists(&self) -> bool {
        self.dir.exists()
    }

    /// Saves the messages that `recovery` has lost, and then the forums and files that have come since, as far as `room` bytes and the
    /// disk allow. The log names what is left out, because waiting for room would keep this peer from the hubs. It may be repeated.
    pub fn keep_lost_end(
        &self,
        backend: &dyn Backend,
        recovery: &v1::Recovery,
        remembered: &BTreeSet<u32>,
        room: u64,
    ) -> anyhow::Result<()> {
        let dir = self.dir.join(format!("recovery-{}", recovery.epoch));
        let mut saving = Saving { dir, room: room.max(ROOM_MIN), left_out: 0 };
        let mut forums = backend.forums_on_disk()?;
        forums.sort_by_key(|forum| !remembered.contains(&forum.get()));
        let new_passwords = backend.passwords_changed_after(recovery.last_record)?;
        for forum in forums {
            // A forum that has moved here in the lost end may be gone where the hubs look for it.
            let known_through = if remembered.contains(&forum.get()) { recovery.last_message } else { 0 };
            saving.forum(backend, forum, known_through)?;

            let has_same_password = remembered.contains(&forum.get())
                && new_passwords.as_ref().is_some_and(|forums| !forums.contains(&forum.get()));
            if has_same_password && saving.dir.join(format!("{forum}.sql")).exists() {
                saving.file(&format!("{forum}.{SAME_PASSWORD}"), 0, |to| Ok(File::create(to).map(|_| 0)?))?;
            }
        }

        let since = UNIX_EPOCH + Duration::from_millis(recovery.at_ms);
        for file in fs::read_dir(self.dir.with_file_name("content")).into_iter().flatten() {
            let file = file?;
            let meta = file.metadata()?;
            if meta.modified()? > since {
                saving.file(&file.file_name().to_string_lossy(), meta.len(), |to| {
                    Ok(fs::copy(file.path(), to)?)
                })?;
            }
        }

        let Saving { dir, left_out, .. } = saving;
        if left_out > 0 {
            tracing::error!(
                left_out,
                "there is no room for forums and files that the hubs have forgotten, so these are lost"
            );
        }
        if dir.exists() {
            rustix::fs::syncfs(File::open(&dir)?)?;
            tracing::warn!(dir = %dir.display(), "the hubs were recovered without their last writes, which are kept here");
        }
        Ok(())
    }

    /// Moves a copy of the archive into a folder that `loop-hub recover --peer` can read.
    pub fn keep_archive(&self, copy: &Path) -> io::Result<()> {
        let mut names = (1..).map(|number| self.dir.join(format!("archive-{number}")));
        let dir = names.find(|name| !name.exists()).expect("the numbers do not end");
        fs::rename(copy, make_folder(&dir)?.join(archive::FOLDER))?;
        tracing::warn!(dir = %dir.display(), "this peer had an archive that the hubs do not know, which is kept here");
        Ok(())
    }

    /// Reads a part of the saved forums, if `name` is that of one.
    pub fn read(&self, name: &[u8]) -> Option<io::Result<Vec<u8>>> {
        Part::of_name(name).map(|part| part.read(&self.dir))
    }

    /// Deletes all of it.
    pub fn discard(&self) -> io::Result<()> {
        remove_folder(&self.dir)
    }
}

/// Moves the archive in a stopped peer's data folder to `forgotten`, where hubs that do not know it notice it. Returns whether there was one.
pub fn set_archive_aside(data_dir: &Path) -> io::Result<bool> {
    let copy = data_dir.join(archive::FOLDER);
    if !copy.exists() {
        return Ok(false);
    }
    Forgotten::within(data_dir).keep_archive(&copy).map(|()| true)
}

/// The folder of one recovery, while it is filled.
struct Saving {
    dir: PathBuf,
    room: u64,
    left_out: usize,
}

impl Saving {
    fn forum(&mut self, backend: &dyn Backend, forum: ForumId, after: u32) -> anyhow::Result<()> {
        let (mut bytes, mut authors) = (0, BTreeSet::new());
        for message in messages_after(backend, forum, after) {
            let message = message?;
            bytes += message.encoded_len() as u64 + ROW_BYTES;
            authors.extend(message.author_id);
        }
        if bytes == 0 {
            return Ok(());
        }

        // The mark comes first, because the attempt may fill the disk.
        let mark = format!("{forum}.{LEFT_OUT}");
        self.file(&mark, 0, |to| Ok(File::create(to).map(|_| 0)?))?;
        let name = format!("{forum}.sql");
        self.file(&name, bytes, |to| {
            let page = backend.forum_rows(forum, None, 1)?;
            let own = page.forum.into_iter().map(Kind::ForumStored);
            let own = own.chain(page.subscriptions.into_iter().map(Kind::SubscriptionStored)).map(Ok);
            let users = authors.into_iter().filter_map(|id| backend.user(id).transpose());
            let rows = own
                .chain(users.map(|user| user.map(Kind::UserStored)))
                .chain(messages_after(backend, forum, after).map(|message| message.map(Kind::MessageStored)));
            Ok(export_rows(to, forum.get(), backend.durable_cursor(), rows)?)
        })?;
        if self.dir.join(name).exists() {
            // A mark that stays beside the saved file is ignored.
            let _ = fs::remove_file(self.dir.join(mark));
        }
        Ok(())
    }

    /// Has `write` make a file of about so many `bytes`, unless an earlier attempt has. `write` returns its size.
    fn file(
        &mut self,
        name: &str,
        bytes: u64,
        write: impl FnOnce(&Path) -> anyhow::Result<u64>,
    ) -> anyhow::Result<()> {
        let (path, part) = (self.dir.join(name), self.dir.join("unfinished"));
        if path.exists() {
            return Ok(());
        }
        let attempt = || {
            make_folder(&self.dir)?;
            let written = write(&part)?;
            fs::rename(&part, &path)?;
            anyhow::Ok(written)
        };
        match (bytes <= self.room).then(attempt) {
            Some(Ok(written)) => self.room = self.room.saturating_sub(written),
            Some(Err(error)) if !is_disk_full(&error) => return Err(error),
            Some(Err(_)) | None => {
                let _ = private_file::remove(&part);
                tracing::warn!(name, bytes, "there is no room to keep this");
                self.left_out += 1;
            }
        }
        Ok(())
    }
}

fn is_disk_full(error: &anyhow::Error) -> bool {
    let kind = error.downcast_ref().map(io::Error::kind);
    matches!(kind, Some(io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded))
        || matches!(error.downcast_ref(), Some(BackendError::Unavailable(NO_ROOM)))
}

/// Callers must stop at the first error.
fn messages_after(
    backend: &dyn Backend,
    forum: ForumId,
    mut after: u32,
) -> impl Iterator<Item = Result<v1::MessageStored, BackendError>> {
    let mut page = Vec::new().into_iter();
    std::iter::from_fn(move || {
        if page.as_slice().is_empty() {
            match backend.forum_rows_by_id(forum, after, PAGE_MESSAGES) {
                Ok(next) => page = next.messages.into_iter(),
                Err(error) => return Some(Err(error)),
            }
        }
        let message: v1::MessageStored = page.next()?;
        after = message.id;
        Some(Ok(message))
    })
}

fn make_folder(dir: &Path) -> io::Result<&Path> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map(|()| dir)
}

/// Deletes a folder, if it is there.
pub fn remove_folder(dir: &Path) -> io::Result<()> {
    if dir.exists() { fs::remove_dir_all(dir) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use loop_atomjump::new_rows::new_forum;
    use loop_proto::ids::{ForumKey, HubTime};

    use super::*;
    use crate::backend::embedded::{EmbeddedBackend, EmbeddedConfig, Rebuild, read_checkpoint};

    /// Forums 1 and 2 with 1,000 messages of two kilobytes each. Those of forum 1 have the odd ids.
    fn backend(dir: &Path) -> EmbeddedBackend {
        let database = Rebuild::begin(dir).unwrap();
        for id in [1, 2] {
            let row = new_forum(ForumId::new(id.into()).unwrap(), ForumKey([id; 16]), "", None, HubTime(0));
            database.add(Kind::ForumStored(row)).unwrap();
        }
        for id in 1..=2000 {
            let row = v1::MessageStored {
                id,
                forum_id: 2 - id % 2,
                text: "x".repeat(2000),
                active: true,
                ..Default::default()
            };
            database.add(Kind::MessageStored(row)).unwrap();
        }
        database.finish(9).unwrap();
        EmbeddedBackend::open(EmbeddedConfig::new(dir)).unwrap()
    }

    #[test]
    fn a_remembered_forum_gives_its_later_messages_and_another_one_all_if_there_is_room() {
        let dir = tempfile::tempdir().unwrap();
        let (backend, forgotten) = (backend(dir.path()), Forgotten::within(dir.path()));
        let recovery = v1::Recovery { epoch: 7, last_message: 1996, ..Default::default() };
        let saved = |forum: u32| {
            let file = File::open(dir.path().join(format!("forgotten/recovery-7/f{forum}.sql"))).ok()?;
            Some(
                read_checkpoint(file, forum)
                    .filter(|row| matches!(row.as_ref().unwrap(), Kind::MessageStored(_)))
                    .count(),
            )
        };
        for (room, expected) in [(0, [None, Some(2)]), (u64::MAX, [Some(1000), Some(2)])] {
            forgotten.keep_lost_end(&backend, &recovery, &[2].into(), room).unwrap();
            assert_eq!([1, 2].map(saved), expected, "{room}");
            let list = String::from_utf8(Part::default().read(&forgotten.dir).unwrap()).unwrap();
            assert_eq!(list.contains("left-out 1"), room == 0, "{list}");
        }
    }

    #[test]
    fn only_a_full_disk_lets_the_peer_go_on_without_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let mut saving = Saving { dir: dir.path().to_owned(), room: 9, left_out: 0 };
        let errors: [(anyhow::Error, bool); 4] = [
            (io::Error::from(io::ErrorKind::StorageFull).into(), true),
            (BackendError::Unavailable(NO_ROOM).into(), true),
            (io::Error::from(io::ErrorKind::PermissionDenied).into(), false),
            (BackendError::Unavailable("busy").into(), false),
        ];
        for (error, goes_on) in errors {
            assert_eq!(saving.file("f1.sql", 1, |_| Err(error)).is_ok(), goes_on);
        }
        assert_eq!(saving.left_out, 2);
    }
}
