//! `hubctl invite publish`: picks the volunteers' files out of what `make dist` and `make vm` have built, and publishes them.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::Read,
    path::{Path, PathBuf},
};

use loop_admin::{Admin, AdminError};
use loop_backup::unreadable;
use loop_proto::{
    content::ContentHash,
    peer_downloads::{FOLDER, PeerDownload, kind_of},
    pieces,
};
use sha2::{Digest, Sha256};

use super::{
    folder::{Found, counts},
    publish::{self, Publish},
};
use crate::view::{DownloadsView, RemovedView};

/// The one image that is taken from a folder. Peers store all that is published, and the other formats would take several times its
/// space.
const USUAL_IMAGE: &str = "loop-peer-small.ova";

/// What was chosen of the operator's files.
#[derive(Debug, Default)]
struct Choice {
    by_kind: BTreeMap<&'static str, PathBuf>,
    /// Images in a folder that were not named.
    left_out: Vec<PathBuf>,
}

/// Publishes them. Each replaces the download of its kind, and the others stay.
pub async fn publish(admin: &Admin, named: &[PathBuf], watched: bool) -> Result<DownloadsView, AdminError> {
    let Choice { by_kind, left_out } = choose(named)?;
    check_sizes(by_kind.values(), publish::files_max(admin).await?)?;
    let found = by_kind.values().map(|file| locate(file)).collect::<Result<Vec<_>, _>>()?;
    let paths: Vec<String> = found.iter().map(|file| file.path.clone()).collect();
    let publish = Publish { found, prefix: FOLDER.to_owned(), prune: false, dry_run: false, watched };
    let mut published = publish.run(admin).await?;

    let is_replaced = |path: &String| {
        let whole = pieces::whole(path);
        PeerDownload::published_at(whole).is_some_and(|old| by_kind.contains_key(old.kind))
            && !paths.iter().any(|new| new == whole)
    };
    let known = admin.content(FOLDER).await?.into_iter().filter_map(|info| Some(info.entry?.path));
    let replaced: Vec<String> = known.filter(is_replaced).collect();
    published.removed.extend(RemovedView::of(&replaced).removed);
    publish::remove(admin, replaced).await?;
    Ok(DownloadsView {
        published,
        left_out: left_out.iter().map(|file| file.display().to_string()).collect(),
    })
}

/// Whether the devices' invitation page offers a download. Returns `None` if the hubs' answers leave that open.
pub async fn offers_device(admin: &Admin) -> Option<bool> {
    let files = admin.content(FOLDER).await.ok()?;
    let published: Vec<PeerDownload> =
        files.into_iter().filter_map(|info| PeerDownload::published_at(&info.entry?.path)).collect();
    if published.iter().any(PeerDownload::has_device) {
        return Some(true);
    }
    if published.iter().any(PeerDownload::has_peer) {
        return None;
    }

    // A download that nobody has published is from the hub's package, which brings both programs.
    Some(admin.overview().await.ok()?.has_downloads)
}

fn choose(named: &[PathBuf]) -> Result<Choice, AdminError> {
    let mut choice = Choice::default();
    for path in named {
        let is_folder = fs::metadata(path).map_err(|error| unreadable(path, &error))?.is_dir();
        let mut files = vec![path.clone()];
        if is_folder {
            let listed = fs::read_dir(path).and_then(|all| all.map(|entry| Ok(entry?.path())).collect());
            files = listed.map_err(|error| unreadable(path, &error))?;
            files.sort();
        }
        let files: Vec<_> =
            files.into_iter().filter_map(|file| Some((kind_of(name(&file))?, file))).collect();
        if files.is_empty() {
            return Err(AdminError::Usage(format!(
                "{} has nothing for volunteers: give target/dist after `make dist`, target/vm after `make vm`, or \
                 files from there under their own names, such as {USUAL_IMAGE}",
                path.display()
            )));
        }
        for (kind, file) in files {
            let is_program = kind.starts_with("deb") || kind.starts_with("tar");
            if is_folder && !is_program && name(&file) != USUAL_IMAGE {
                choice.left_out.push(file);
            } else if let Some(other) =
                choice.by_kind.insert(kind, file.clone()).filter(|other| *other != file)
            {
                return Err(AdminError::Usage(format!(
                    "{} and {} are for the same system, and the page offers one: name files in place of their folder",
                    other.display(),
                    file.display()
                )));
            }
        }
    }
    choice.left_out.retain(|file| !choice.by_kind.values().any(|chosen| chosen == file));
    Ok(choice)
}

/// Refuses files that cannot be published, before hours are spent on their hashes.
fn check_sizes<'a>(files: impl Iterator<Item = &'a PathBuf>, files_max: u64) -> Result<(), AdminError> {
    let mut count = 0;
    for file in files {
        let found = fs::metadata(file).map_err(|error| unreadable(file, &error))?;
        let shown = file.display();
        if !found.is_file() || found.len() == 0 {
            return Err(AdminError::Usage(format!(
                "{shown} is empty, or not a regular file: build or copy it again"
            )));
        }
        count += counts(found.len());
        if count > files_max {
            return Err(AdminError::Usage(format!(
                "{shown} is too large: it has {} MiB, and all published files together may have {} MiB. Check that it is the right \
                 file, or raise the limit with `hubctl bounds set published-files=…`, where each half MiB counts as one file",
                found.len() >> 20,
                (files_max * pieces::PIECE_BYTES as u64) >> 20
            )));
        }
    }
    Ok(())
}

fn name(file: &Path) -> &str {
    file.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Hashes a chosen file, which gives its path on the hubs.
fn locate(file: &Path) -> Result<Found, AdminError> {
    let hash = || -> std::io::Result<_> {
        let (mut reader, mut hasher, mut buffer) = (File::open(file)?, Sha256::new(), vec![0; 1 << 20]);
        while let read @ 1.. = reader.read(&mut buffer)? {
            hasher.update(&buffer[..read]);
        }
        Ok((ContentHash(hasher.finalize().into()), reader.metadata()?.len()))
    };
    let (sha256, size) = hash().map_err(|error| unreadable(file, &error))?;
    let download = PeerDownload::new(name(file), sha256).expect("only files with a kind are chosen");
    Ok(Found { file: file.to_owned(), path: download.path(), size })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_gives_its_programs_and_one_image() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        for name in ["loop-peer_1_arm64.deb", "loop-hub_1_arm64.deb", USUAL_IMAGE, "loop-peer-small.vhdx"] {
            fs::write(at(name), name).unwrap();
        }
        let kinds = |choice: &Choice| choice.by_kind.keys().copied().collect::<Vec<_>>();

        let usual = choose(&[at("")]).unwrap();
        assert_eq!(
            (kinds(&usual), usual.left_out),
            (vec!["deb-arm64", "ova"], vec![at("loop-peer-small.vhdx")])
        );
        let more = choose(&[at(""), at("loop-peer-small.vhdx")]).unwrap();
        assert_eq!((kinds(&more), more.left_out), (vec!["deb-arm64", "ova", "vhdx"], Vec::new()));

        let refusal = |name| choose(&[at(name)]).unwrap_err().to_string();
        assert!(refusal("loop-hub_1_arm64.deb").contains("nothing for volunteers"));
        fs::write(at("loop-peer_2_arm64.deb"), "newer").unwrap();
        assert!(refusal("").contains("for the same system"));
    }
}
