//! The notes on images that a hub keeps in its anchor's folder, for a recovery without the log.
//!
//! The anchor has messages that name images, and files under their hashes. Only the notes say which files an image has. Whoever knows
//! an image's name may see it, so they have a hash of the name.

use std::{collections::BTreeMap, fs, io, path::Path, sync::Arc, time::Duration};

use loop_hub_consensus::log::AgreedLog;
use loop_net::{private_file, seldom::Seldom};
use loop_proto::{
    uploads::{UploadName, Variant},
    v1,
};
use loop_raft_store::machine::{ContentFile, uploads::Uploads};
use parking_lot::Mutex;
use prost::Message;
use sha2::{Digest, Sha256};
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

const FILE: &str = "images";
/// The Raft log covers the images of this last moment, unless it is lost as well.
const PAUSE: Duration = Duration::from_secs(1);
/// This is added after a write for each image, so that a large hub spends a small share of its time on the notes.
const PAUSE_PER_IMAGE: Duration = Duration::from_millis(1);

/// The file's content, which the SHA-256 of it follows.
#[derive(Message)]
#[prost(skip_debug)]
struct Wire {
    #[prost(message, repeated, tag = "1")]
    images: Vec<Note>,
}

#[derive(Clone, Message)]
struct Note {
    #[prost(bytes, tag = "1")]
    name_hash: Vec<u8>,
    #[prost(message, optional, tag = "2")]
    small: Option<v1::UploadFile>,
    #[prost(message, optional, tag = "3")]
    large: Option<v1::UploadFile>,
}

/// The notes of one anchor, by the hashes of the names.
pub(crate) struct ImageNotes(BTreeMap<Vec<u8>, Note>);

impl ImageNotes {
    /// Reads the notes in an anchor's folder. A missing or damaged file has none.
    pub fn load(dir: &Path) -> Self {
        let wire = read(dir).unwrap_or_default();
        Self(wire.images.into_iter().map(|note| (note.name_hash.clone(), note)).collect())
    }

    /// Returns the small and the large file of an image, without their holders.
    pub fn files_of(&self, name: UploadName) -> Option<(Option<v1::UploadFile>, Option<v1::UploadFile>)> {
        self.0.get(&hash_of(name)).map(|note| (note.small.clone(), note.large.clone()))
    }
}

/// Returns `None` if the file is missing or damaged.
fn read(dir: &Path) -> Option<Wire> {
    let bytes = fs::read(dir.join(FILE)).ok()?;
    let (body, _) =
        bytes.split_last_chunk::<32>().filter(|(body, sum)| Sha256::digest(body)[..] == sum[..])?;
    Wire::decode(body).ok()
}

fn hash_of(name: UploadName) -> Vec<u8> {
    Sha256::digest(name.path(Variant::Small))[..16].to_vec()
}

fn store(uploads: &Uploads, dir: &Path) -> io::Result<()> {
    let file = |file: &ContentFile| Some(v1::UploadFile { holders: Vec::new(), ..file.to_image() });
    let mut bytes = Vec::new();
    // Protobuf merges messages that follow one another, so only one note is in memory at a time.
    for (name, image) in uploads.after(None) {
        let note = Note { name_hash: hash_of(name), small: file(&image.small), large: file(&image.large) };
        Wire { images: vec![note] }.encode(&mut bytes)?;
    }
    bytes.extend(Sha256::digest(&bytes));
    private_file::replace(&dir.join(FILE), &bytes)
}

/// Writes the notes again if a recovery could not read them, and returns whether they were damaged.
pub fn repair(log: &AgreedLog, dir: &Path, writing: &Mutex<()>) -> io::Result<bool> {
    let _turn = writing.lock();
    let uploads = log.read(|state| state.uploads().clone());
    // A missing file may be no damage, because the first image is noted only after a pause.
    let exists = dir.join(FILE).exists();
    if read(dir).is_some() || !exists && uploads.is_empty() {
        return Ok(false);
    }
    store(&uploads, dir).map(|()| exists)
}

/// Keeps the notes in `dir` up to date, for the last time after `stop`. Whoever writes them holds `writing`.
pub async fn keep(log: &AgreedLog, dir: &Path, writing: &Arc<Mutex<()>>, stop: &CancellationToken) {
    // A server that has never had an image needs no file.
    let mut noted = (!dir.join(FILE).exists()).then(Uploads::default);
    let mut logged = Seldom::default();
    loop {
        let is_last = stop.is_cancelled();
        let index = log.state().applied_index();
        let uploads = log.read(|state| state.uploads().clone());
        let mut pause = PAUSE;
        if noted.as_ref() != Some(&uploads) {
            pause += PAUSE_PER_IMAGE * uploads.len() as u32;
            let dir = dir.to_owned();
            let writing = writing.clone();
            let storing = spawn_blocking(move || {
                let _turn = writing.lock();
                store(&uploads, &dir).map(|()| uploads)
            });
            match storing.await.map_err(io::Error::other).flatten() {
                Ok(stored) => noted = Some(stored),
                Err(error) if logged.is_due(&error.to_string()) => {
                    tracing::warn!(%error, "cannot write the file `images` in the anchor's folder, which a recovery needs");
                }
                Err(_) => {}
            }
        }
        if is_last {
            return;
        }
        stop.run_until_cancelled(futures::future::join(sleep(pause), log.state().wait_applied(index + 1)))
            .await;
    }
}
