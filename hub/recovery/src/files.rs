//! The images and published files of a recovery: finds an intact copy of each, and gives images their names again.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use loop_archive::files_of;
use loop_backup::hash_of;
use loop_proto::{
    content::FILES_PER_COMMAND_MAX,
    ids::PeerId,
    uploads::UploadName,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{ContentFile, HubState};

use crate::{
    commands::{apply, remove_images},
    image_notes::ImageNotes,
};

/// The folder in which peers and backups keep each file under its hash.
pub const CONTENT: &str = "content";

/// The files that the anchor should have, with their paths.
fn held(state: &HubState, anchor: PeerId) -> impl Iterator<Item = (String, &ContentFile)> {
    files_of(state, move |file| file.holders.contains(&anchor))
}

/// The path of a file in a peer's or a backup's folder, if it has the right hash there.
pub fn intact_copy(folder: &Path, file: &ContentFile) -> Option<PathBuf> {
    let (name, content) = (file.hash.to_string(), folder.join(CONTENT));
    hash_of(&content.join(&name)).is_ok_and(|hash| hash == name).then(|| content.join(name))
}

/// How many of the anchor's files are missing or damaged in its folder.
pub fn count_damaged(state: &HubState, anchor: PeerId, dir: &Path) -> usize {
    held(state, anchor).filter(|(_, file)| intact_copy(dir, file).is_none()).count()
}

/// Puts each file into the anchor's new folder `to`, and returns the paths of those that no folder has. Files of `own` folders are
/// linked, which needs no room; those of `others` are copied, because the anchor may change what it has.
pub fn gather(
    state: &HubState,
    anchor: PeerId,
    own: &[PathBuf],
    others: &[PathBuf],
    to: &Path,
) -> Result<Vec<String>> {
    DirBuilder::new().recursive(true).mode(0o700).create(to.join(CONTENT))?;
    let mut lost = Vec::new();
    for (path, file) in held(state, anchor) {
        let target = to.join(CONTENT).join(file.hash.to_string());
        let find = |folders: &[PathBuf]| folders.iter().find_map(|folder| intact_copy(folder, file));
        if target.exists() || find(own).is_some_and(|found| fs::hard_link(found, &target).is_ok()) {
            continue;
        }
        let Some(found) = find(own).or_else(|| find(others)) else {
            lost.push(path);
            continue;
        };
        fs::copy(&found, &target).with_context(|| format!("cannot copy {}", found.display()))?;
    }
    Ok(lost)
}

/// Deletes the images and published files at these paths, unless another peer has them.
pub fn give_up(state: &mut HubState, anchor: PeerId, paths: &[String]) -> Result<()> {
    let lost: BTreeSet<&String> = paths.iter().collect();
    let alone = held(state, anchor).filter(|(path, file)| lost.contains(path) && file.holders.len() == 1);
    let (published, images): (Vec<String>, Vec<String>) =
        alone.map(|(path, _)| path).partition(|path| state.manifest().get(path).is_some());
    let images: Vec<UploadName> =
        images.iter().filter_map(|path| Some(UploadName::of_path(path)?.0)).collect();
    remove_images(state, &images)?;
    let remove =
        |paths: &[String]| apply(state, Body::RemoveContent(v1::RemoveContent { paths: paths.to_vec() }));
    published.chunks(FILES_PER_COMMAND_MAX).try_for_each(remove)
}

/// Notes which messages show which images, also for images that only the anchor's `notes` or `later` commands know. Returns how many
/// images are shown whose files are not known.
pub fn name_images(
    state: &mut HubState,
    anchor: PeerId,
    shown: &[(UploadName, v1::NamingMessage)],
    notes: &ImageNotes,
    later: &[Body],
) -> Result<usize> {
    // A command does not say whose new image it stores. The number is random, so it alone finds the files.
    let mut stored = BTreeMap::new();
    let mut restored = BTreeMap::new();
    for command in later {
        match command {
            Body::StoreUpload(new) => drop(stored.insert(new.number, (new.small.clone(), new.large.clone()))),
            Body::RestoreUploads(old) => restored.extend(old.uploads.iter().filter_map(|image| {
                Some((UploadName::of_wire(&image.name?), (image.small.clone(), image.large.clone())))
            })),
            _ => {}
        }
    }
    let here = |file: &Option<v1::UploadFile>| {
        file.clone().map(|file| v1::UploadFile { holders: vec![anchor.get()], ..file })
    };
    let mut unknown = BTreeSet::new();
    for (name, message) in shown {
        let known = state
            .uploads()
            .upload(*name)
            .map(|image| image.to_wire(*name))
            .map(|image| (image.small, image.large));
        let found =
            || restored.get(name).or(stored.get(&name.number)).cloned().or_else(|| notes.files_of(*name));
        let Some((small, large)) =
            known.or_else(|| found().map(|(small, large)| (here(&small), here(&large))))
        else {
            unknown.insert(*name);
            continue;
        };
        let image = v1::Upload {
            name: Some(name.to_wire()),
            small,
            large,
            messages: vec![*message],
            ..Default::default()
        };
        apply(state, Body::RestoreUploads(v1::RestoreUploads { uploads: vec![image] }))
            .context("cannot keep an image")?;
    }
    for erasure in later.iter().filter(|command| matches!(command, Body::ErasureStep(_))) {
        apply(state, erasure.clone())?;
    }
    Ok(unknown.len())
}

/// Deletes the images of which the anchor's intact folder has neither size, because they were erased after the state was saved.
pub fn drop_erased_images(state: &mut HubState, anchor: PeerId, dir: &Path) -> Result<()> {
    let content = dir.join(CONTENT);
    let is_gone =
        |file: &ContentFile| file.holders.contains(&anchor) && !content.join(file.hash.to_string()).exists();
    let gone = state
        .uploads()
        .after(None)
        .filter(|(_, image)| content.is_dir() && image.files().into_iter().all(is_gone));
    let names: Vec<UploadName> = gone.map(|(name, _)| name).collect();
    remove_images(state, &names)
}

/// Stops counting on the anchor for the images that these `folders` lack and other peers may have. Those give an evicted image back,
/// and have deleted an erased one, which a backup must not bring back. Returns how many images the folders lack.
pub fn leave_images_to_others(state: &mut HubState, anchor: PeerId, folders: &[&Path]) -> Result<usize> {
    let is_gone = |file: &ContentFile| {
        !folders.iter().any(|dir| dir.join(CONTENT).join(file.hash.to_string()).exists())
    };
    let (uploads, mut lacking) = (state.uploads().clone(), 0);
    for (name, image) in uploads.after(None).filter(|(_, image)| image.files().into_iter().any(is_gone)) {
        let mut left = image.clone();
        for file in [&mut left.small, &mut left.large] {
            if is_gone(file) && file.holders.len() > 1 {
                file.holders.retain(|peer| *peer != anchor);
            }
        }
        if left.files() != image.files() {
            let uploads = vec![left.to_wire(name)];
            apply(state, Body::RestoreUploads(v1::RestoreUploads { uploads }))
                .context("cannot keep an image")?;
        }
        lacking += 1;
    }
    Ok(lacking)
}
