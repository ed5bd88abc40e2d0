//! Hands the images and published files of a backup to a group: the bytes to peers first, and then their names to the hubs.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use bytes::Bytes;
use data_encoding::HEXLOWER;
use futures::{StreamExt, TryStreamExt, stream};
use loop_admin::{Admin, AdminError};
use loop_proto::{
    content::{ContentHash, FILES_PER_COMMAND_MAX},
    uploads::{UNNAMED_PATH, UploadName, Variant, public_path_in},
    v1::{self, import_part::Kind as Part},
};
use prost::Message;

use crate::{
    folder::{
        self,
        index::{Blob, Entry, Image},
    },
    import::{hand_over, patiently},
    make::files::list_images,
    progress::Progress,
};

/// Uploads at once; a hub takes four.
const AT_ONCE: usize = 3;

/// The files of a backup.
pub struct FileRestore<'a> {
    dir: &'a Path,
    entries: &'a [Entry],
    /// Paths of which the group has only bad copies.
    damaged: BTreeSet<&'a str>,
    /// Images by the key of each forum that shows them; under the empty key, those that none does.
    by_forum: BTreeMap<&'a str, Vec<(&'a Entry, &'a Image)>>,
    /// The images that the group had before, each with the number of messages that showed it.
    known: BTreeMap<String, usize>,
    /// These are the times of the messages that show an image, in seconds, by their ids.
    dates: &'a BTreeMap<u32, u64>,
    progress: Progress,
}

impl<'a> FileRestore<'a> {
    /// Of the backup in `dir`, which has this index.
    pub async fn new(
        admin: &Admin,
        dir: &'a Path,
        entries: &'a [Entry],
        damaged: &'a [String],
        dates: &'a BTreeMap<u32, u64>,
        progress: Progress,
    ) -> Result<Self, AdminError> {
        let mut by_forum: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (entry, image) in entries.iter().filter_map(|entry| Some((entry, entry.image.as_ref()?))) {
            for key in image.forums.keys().map(String::as_str).chain(image.forums.is_empty().then_some("")) {
                by_forum.entry(key).or_default().push((entry, image));
            }
        }
        let shown = |image: v1::Upload| {
            Some((UploadName::of_wire(&image.name?).path(Variant::Small), image.messages.len()))
        };
        let known = if by_forum.is_empty() { Vec::new() } else { list_images(admin, shown).await? };
        let (damaged, known) = (damaged.iter().map(String::as_str).collect(), known.into_iter().collect());
        Ok(Self { dir, entries, damaged, by_forum, known, dates, progress })
    }

    /// Restores the images of the forum with this key, which is the one in `state`. `only_missing`: it may have most of them.
    pub async fn images_of(
        &self,
        admin: &Admin,
        key: &[u8],
        state: &Bytes,
        only_missing: bool,
    ) -> Result<(), AdminError> {
        let key = HEXLOWER.encode(key);
        let is_missing = |(entry, image): &&(&Entry, &Image)| {
            let messages: usize = image.forums.values().flatten().map(Vec::len).sum();
            !only_missing || self.known.get(&entry.path).is_none_or(|shown| *shown < messages)
        };
        let images: Vec<_> =
            self.by_forum.get(key.as_str()).into_iter().flatten().filter(is_missing).copied().collect();
        self.images(admin, &images, &key, state).await
    }

    async fn images(
        &self,
        admin: &Admin,
        images: &[(&Entry, &Image)],
        key: &str,
        state: &Bytes,
    ) -> Result<(), AdminError> {
        let forum_id = v1::ImportState::decode(state.clone()).map_or(0, |state| state.forum_id);
        for some in images.chunks(FILES_PER_COMMAND_MAX) {
            let taken = select(admin, some, key, self.dates, state).await?;
            if taken.is_empty() {
                continue;
            }
            let uploads =
                stream::iter(&taken).map(|(entry, image)| self.image(admin, entry, image, key, forum_id));
            let uploads = uploads.buffered(AT_ONCE).try_collect().await?;
            hand_over(admin, piece(uploads), state.clone(), true).await?;
        }
        Ok(())
    }

    /// Restores the images that no message shows yet, and those that the group knows and no connected peer has. Returns how many images
    /// of the backup the group has then.
    pub async fn other_images(&self, admin: &Admin, state: &Bytes) -> Result<usize, AdminError> {
        self.images_of(admin, &[], state, true).await?;
        let peers = admin.peers().await?;
        let connected: BTreeSet<u32> =
            peers.iter().filter(|peer| peer.away_ms.is_none()).map(|peer| peer.peer_id).collect();
        let is_held = |file: &Option<v1::UploadFile>| {
            file.iter().flat_map(|file| &file.holders).any(|peer| connected.contains(peer))
        };
        let held = |image: v1::Upload| {
            let name = UploadName::of_wire(&image.name?);
            let is_damaged = [Variant::Small, Variant::Large]
                .into_iter()
                .any(|size| self.damaged.contains(name.path(size).as_str()));
            Some((name.path(Variant::Small), !is_damaged && is_held(&image.small) && is_held(&image.large)))
        };
        let known: BTreeMap<String, bool> = list_images(admin, held).await?.into_iter().collect();
        let images = self.entries.iter().filter_map(|entry| Some((entry, entry.image.as_ref()?)));
        let lost: Vec<_> =
            images.clone().filter(|(entry, _)| known.get(&entry.path) == Some(&false)).collect();
        self.images(admin, &lost, "", state).await?;
        Ok(images.filter(|(entry, _)| known.contains_key(&entry.path)).count())
    }

    /// Restores the published files. A path that is published already stays as it is, unless no connected peer has the same bytes.
    pub async fn published(&self, admin: &Admin) -> Result<(), AdminError> {
        let known = admin.content("").await?.into_iter().filter_map(|info| {
            let entry = info.entry?;
            let is_lost = info.holders_connected == 0 || self.damaged.contains(entry.path.as_str());
            Some((entry.path, is_lost.then(|| HEXLOWER.encode(&entry.sha256))))
        });
        let known: BTreeMap<String, Option<String>> = known.collect();
        let is_due = |entry: &&Entry| {
            known.get(&entry.path).is_none_or(|lost| lost.as_ref() == Some(&entry.file.sha256))
        };
        let new: Vec<&Entry> =
            self.entries.iter().filter(|entry| entry.image.is_none()).filter(is_due).collect();
        let done = (self.progress)("restoring published files", new.len() as u64);
        for some in new.chunks(FILES_PER_COMMAND_MAX) {
            let entries = stream::iter(some).map(async |entry| {
                let v1::UploadFile { sha256, size, holders, .. } =
                    self.upload(admin, &entry.path, &entry.file).await?;
                Ok::<_, AdminError>(v1::ContentEntry {
                    path: entry.path.clone(),
                    sha256,
                    size,
                    r#type: 0,
                    holders,
                })
            });
            admin.publish_content(entries.buffered(AT_ONCE).try_collect().await?).await?;
            done.add(some.len() as u64);
        }
        Ok(())
    }

    /// Gives an image's bytes to peers.
    async fn image(
        &self,
        admin: &Admin,
        entry: &Entry,
        image: &Image,
        key: &str,
        forum_id: u32,
    ) -> Result<v1::Upload, AdminError> {
        let named = image.forums.get(key);
        // The hub checks one forum. Where others show the image too, or the group knows it, they may have been confined since.
        let is_of_one_forum =
            named.is_some() && image.forums.len() == 1 && !self.known.contains_key(&entry.path);
        let is_public = image.public && is_of_one_forum;
        let path = &if is_public { public_path_in(forum_id) } else { UNNAMED_PATH.to_owned() };
        Ok(v1::Upload {
            small: Some(self.upload(admin, path, &entry.file).await?),
            large: Some(self.upload(admin, path, &image.large).await?),
            ..describe(entry, image, key)
        })
    }

    async fn upload(&self, admin: &Admin, path: &str, blob: &Blob) -> Result<v1::UploadFile, AdminError> {
        let file = self.dir.join(blob.name());
        let hash = ContentHash::from_hex(&blob.sha256)
            .ok_or_else(|| AdminError::Usage(format!("{} is named by no hash", file.display())))?;
        let bytes = Bytes::from(fs::read(&file).map_err(|error| folder::unreadable(&file, &error))?);
        patiently(true, || admin.upload_content(path, hash, bytes.clone())).await
    }
}

/// An image of the forum with this key, without holders. The hub fills in the id that the forum has there.
fn describe(entry: &Entry, image: &Image, key: &str) -> v1::Upload {
    let named = image.forums.get(key);
    let message = |id: &u32| v1::NamingMessage { message_id: *id, forum_id: 0 };
    let file = |blob: &Blob| {
        let sha256 = ContentHash::from_hex(&blob.sha256)?.to_bytes();
        Some(v1::UploadFile { sha256, size: blob.size, ..Default::default() })
    };
    v1::Upload {
        name: name_of(entry),
        small: file(&entry.file),
        large: file(&image.large),
        forums: if named == Some(&None) { vec![0] } else { Vec::new() },
        messages: named.into_iter().flatten().flatten().map(message).collect(),
        pinned: image.pinned,
        ..Default::default()
    }
}

fn name_of(entry: &Entry) -> Option<v1::UploadName> {
    UploadName::of_path(&entry.path).map(|(name, _)| name.to_wire())
}

/// Returns the piece of an import with these images.
pub fn piece(uploads: Vec<v1::Upload>) -> Bytes {
    v1::ImportPart { kind: Some(Part::Images(v1::RestoreUploads { uploads })) }.encode_to_vec().into()
}

/// Asks the hubs which images they take, so that no peer gets the bytes of an erased or expired one.
async fn select<'a>(
    admin: &Admin,
    images: &[(&'a Entry, &'a Image)],
    key: &str,
    dates: &BTreeMap<u32, u64>,
    state: &Bytes,
) -> Result<Vec<(&'a Entry, &'a Image)>, AdminError> {
    let described = images.iter().map(|(entry, image)| describe(entry, image, key));
    let part = piece(described.flat_map(|image| for_each_message(image, dates)).collect());
    let request = v1::ImportRequest { part, state: state.clone() };

    let taken = patiently(true, || admin.select_images(request.clone())).await?;
    let mut images = images.to_vec();
    images.retain(|(entry, _)| {
        let name = name_of(entry);
        taken.uploads.iter().any(|image| image.name == name)
    });
    Ok(images)
}

/// Describes an image once for each message that shows it, with that message's time. The hubs know expired messages by their times.
fn for_each_message(image: v1::Upload, dates: &BTreeMap<u32, u64>) -> Vec<v1::Upload> {
    if image.messages.is_empty() {
        return vec![image];
    }
    let dated = |message: &v1::NamingMessage| v1::Upload {
        messages: vec![*message],
        stored_at_ms: dates.get(&message.message_id).map_or(0, |at_s| at_s.saturating_mul(1000)),
        ..image.clone()
    };
    image.messages.iter().map(dated).collect()
}

/// How many of the files `given` are not the same `there`. Messages above `message_last` were written while the backup was made, and
/// are not in it.
pub fn count_differing(given: Vec<Entry>, there: Vec<Entry>, message_last: u32) -> usize {
    let there: BTreeMap<String, Entry> = there.into_iter().map(|entry| (entry.path.clone(), entry)).collect();
    let as_restored = |mut entry: Entry| {
        if let Some(image) = &mut entry.image {
            // Backups of earlier releases do not say it.
            image.public = there
                .get(&entry.path)
                .and_then(|entry| entry.image.as_ref())
                .is_some_and(|image| image.public);
            image
                .forums
                .values_mut()
                .flatten()
                .for_each(|messages| messages.retain(|id| *id <= message_last));
            image.forums.retain(|_, messages| messages.as_ref().is_none_or(|messages| !messages.is_empty()));
        }
        entry
    };
    given.into_iter().map(as_restored).filter(|entry| there.get(&entry.path) != Some(entry)).count()
}
