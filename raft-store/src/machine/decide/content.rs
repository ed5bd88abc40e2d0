//! Published files: which may join the manifest, which leave it, and who is counted on for them.

use std::collections::BTreeMap;

use loop_proto::{
    content::HOLDERS_MAX,
    uploads::{UploadName, Variant},
    v1::RejectionCode,
};

use super::{
    super::{
        content::{ContentFile, HoldContent},
        erasure,
        evolve::Change,
        level,
        state::HubState,
        uploads::UploadStep,
    },
    decision::{Decided, Decision, full, known_peer, present_peer, rejection, untrusted},
    uploads::check_holders,
};

pub(super) fn publish(state: &HubState, files: BTreeMap<String, ContentFile>) -> Decided {
    for peer in files.values().flat_map(|file| &file.holders) {
        known_peer(state, *peer)?;
    }
    let new = files.keys().filter(|path| state.manifest.get(path).is_none()).count();
    if (state.manifest.len() + new) as u64 > state.bounds.published_files_max {
        return Err(full(state.bounds.published_files_max));
    }
    let changed = files.into_iter().filter(|(path, file)| state.manifest.get(path) != Some(file));
    let changes = changed.map(|(path, file)| Change::ContentPublished { path, file }).collect();
    Ok(Decision::done(changes))
}

/// What a path names is found as hubs do who serve it: a picture that somebody has uploaded, else a published file.
pub(super) fn hold(state: &HubState, command: &HoldContent) -> Decided {
    let HoldContent { path, hash, peer, instead_of, encrypted } = command;
    present_peer(state, *peer)?;
    if let Some(encrypted) = encrypted.as_ref().filter(|_| state.level >= level::RELEASE_2_0) {
        return replace_by_ciphertext(state, path, encrypted);
    }
    let picture = UploadName::of_path(path);
    let picture = picture.and_then(|(name, size)| Some((name, size, state.uploads.get(name, size)?)));
    let file = picture.map(|(.., file)| file).or_else(|| state.manifest.get(path));
    let is_restricted =
        picture.is_some_and(|(name, ..)| state.needs_trusted_peer(state.uploads.upload(name)));
    // A peer that is named in its own place has lost the file.
    let is_missing = state.level >= level::RELEASE_0_4 && *instead_of == Some(*peer);
    if is_restricted && !is_missing && !state.is_trusted(*peer) {
        return Err(untrusted(*peer));
    }
    let is_withdrawn =
        is_restricted && !is_missing && instead_of.is_some_and(|other| !state.is_trusted(other));
    // An eviction shortens only a full list, so two holders are always left.
    let is_evicted = |file: &ContentFile| {
        state.level >= level::RELEASE_0_3
            && file.holders.len() == HOLDERS_MAX
            && instead_of.is_some_and(|other| other != *peer && file.holders.contains(&other))
    };
    let is_changed = |file: &ContentFile| match is_missing {
        // The last holder stays, because a file without any could not be read from a snapshot.
        true => file.holders.contains(peer) && file.holders.iter().any(|holder| holder != peer),
        false => is_withdrawn || is_evicted(file) || !file.holders.contains(peer),
    };
    let Some(file) = file.filter(|file| file.hash == *hash && is_changed(file)) else {
        return Ok(Decision::done(Vec::new()));
    };
    let mut holders = file.holders.clone();
    holders.retain(|holder| Some(*holder) != *instead_of && holder != peer);
    if holders.len() >= HOLDERS_MAX {
        return Err(full(HOLDERS_MAX as u64));
    }
    if !is_missing {
        holders.push(*peer);
    }
    let change = match picture {
        Some((name, size, _)) => Change::UploadStepped(UploadStep::Held(name, size, holders)),
        None => {
            Change::ContentPublished { path: path.clone(), file: ContentFile { holders, ..file.clone() } }
        }
    };
    // The next scrub takes it from the disks of those who are not counted on for it.
    let scrubbed = erasure::scrubbed_file(state, *hash).filter(|_| is_withdrawn).map(Change::SiteEntryStored);
    Ok(Decision::done([change].into_iter().chain(scrubbed).collect()))
}

/// Replaces a plain file of an image. Nothing changes if the image is gone, or has another file by now.
fn replace_by_ciphertext(state: &HubState, path: &str, encrypted: &ContentFile) -> Decided {
    let found =
        UploadName::of_path(path).and_then(|(name, size)| Some((name, size, state.uploads.upload(name)?)));
    let Some((name, size, known)) = found else { return Ok(Decision::done(Vec::new())) };

    let mut image = known.clone();
    let file = match size {
        Variant::Small => &mut image.small,
        Variant::Large => &mut image.large,
    };
    if (file.hash, file.size) != (encrypted.served_hash(), encrypted.served_size())
        || !encrypted.is_encrypted()
    {
        return Ok(Decision::done(Vec::new()));
    }
    if !encrypted.is_fine() {
        return Err(rejection(RejectionCode::Malformed, 0, 0));
    }
    *file = encrypted.clone();
    for peer in &encrypted.holders {
        present_peer(state, *peer)?;
    }
    check_holders(state, &image)?;

    // The next scrub takes the plain file from the peers' disks.
    let scrubbed = erasure::scrubbed_file(state, encrypted.served_hash()).map(Change::SiteEntryStored);
    let stored = Change::UploadStepped(UploadStep::Stored(name, image));
    Ok(Decision::done([stored].into_iter().chain(scrubbed).collect()))
}

pub(super) fn remove(state: &HubState, paths: Vec<String>) -> Decision {
    let known = paths.into_iter().filter(|path| state.manifest.get(path).is_some());
    let changes = known.map(|path| Change::ContentRemoved { path }).collect();
    Decision::done(changes)
}
