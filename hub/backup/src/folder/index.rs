//! Shared images and published files in a backup: the bytes of each under their hash, and an index of where they are served.

use std::{collections::BTreeMap, fs, io, path::Path};

use data_encoding::HEXLOWER;
use loop_admin::AdminError;
use loop_proto::{
    uploads::{UploadName, Variant},
    v1,
};
use serde::{Deserialize, Serialize};

use super::unreadable;

/// The index: one [`Entry`] a line, as JSON.
pub const INDEX: &str = "files.jsonl";
/// The folder of the bytes.
pub const FOLDER: &str = "content";

/// A published file or a shared image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Where it is served.
    pub path: String,
    /// Its bytes.
    pub file: Blob,
    /// Set for an image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<Image>,
}

/// What an image has beside its small size.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// Its large size.
    pub large: Blob,
    /// The forums that show it, by their keys, each with the ids of the messages that do; `None`: they are not known.
    pub forums: BTreeMap<String, Option<Vec<u32>>>,
    /// It stays whatever is deleted.
    pub pinned: bool,
    /// Any peer may hold it, so a restore needs no room for it on an anchor.
    #[serde(default)]
    pub public: bool,
}

/// Bytes in the backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blob {
    /// Their hash.
    pub sha256: String,
    /// How many.
    pub size: u64,
}

impl Blob {
    pub fn new(sha256: &[u8], size: u64) -> Self {
        Self { sha256: HEXLOWER.encode(sha256), size }
    }

    /// Its file, relative to the backup.
    pub fn name(&self) -> String {
        format!("{FOLDER}/{}", self.sha256)
    }
}

impl Entry {
    pub fn of_image(image: v1::Upload, keys: &BTreeMap<u32, String>) -> Option<Self> {
        let blob = |file: v1::UploadFile| Blob::new(&file.sha256, file.size);
        let mut forums = BTreeMap::new();
        for (key, id) in image
            .messages
            .iter()
            .filter_map(|message| Some((keys.get(&message.forum_id)?, message.message_id)))
        {
            forums.entry(key.clone()).or_insert(None).get_or_insert_with(Vec::new).push(id);
        }
        forums.extend(image.forums.iter().filter_map(|forum| Some((keys.get(forum)?.clone(), None))));
        Some(Self {
            path: UploadName::of_wire(&image.name?).path(Variant::Small),
            file: blob(image.small?),
            image: Some(Image {
                large: blob(image.large?),
                forums,
                pinned: image.pinned,
                public: image.public,
            }),
        })
    }

    /// Its bytes, each with the path at which they are served.
    pub fn blobs(&self) -> impl Iterator<Item = (String, &Blob)> {
        let large = self.image.as_ref().zip(UploadName::of_path(&self.path));
        let large = large.map(|(image, (name, _))| (name.path(Variant::Large), &image.large));
        std::iter::once((self.path.clone(), &self.file)).chain(large)
    }
}

/// The index of a backup; `None`: it is of a release that saved no files.
pub fn read_index(backup: &Path) -> Result<Option<Vec<Entry>>, AdminError> {
    let path = backup.join(INDEX);
    let read =
        |text: Vec<u8>| serde_json::Deserializer::from_slice(&text).into_iter().collect::<Result<_, _>>();
    match fs::read(&path).and_then(|text| Ok(read(text)?)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        entries => entries.map(Some).map_err(|error| unreadable(&path, &error)),
    }
}
