//! Decides whether a data folder gets samples, and remembers what has been added to it.
//!
//! A new folder is marked before any process starts. That tells an interrupted first run from a user's own folder.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use loop_local::{LocalConfig, LocalError};
use loop_net::{io::Io, private_file};
use serde::{Deserialize, Serialize};

const RECORD_FILE: &str = "demo.json";
const KEY_FILE: &str = "recovery-key";

/// A folder with nothing but these entries is still new. A start that finds its ports taken leaves the lock behind.
const NOT_DATA: [&str; 2] = ["loop-local.lock", "lost+found"];

/// With the hubs' defaults, a drained volunteer would keep its copy for twenty minutes.
const QUICK_MOVES: [(&str, &str); 2] = [("LOOP_HUB_COPY_GRACE_S", "2"), ("LOOP_HUB_PEER_PROBATION_S", "0")];

/// The content of the file that marks a folder with samples.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    /// The password of the account that owns the sample desk.
    pub team_password: String,
    /// The session of the guest who asks at the desk.
    pub customer_session: String,
    /// The desk's site id, once it exists.
    pub desk: String,
    /// The page's origin in the last run, which the desk allows to show its chat.
    pub page_origin: String,
    /// Whether all samples were added. Those that the user deletes afterwards do not come back.
    pub is_complete: bool,
}

/// A data folder that was created for the demonstration.
pub struct SampleFolder {
    path: PathBuf,
    pub(super) record: Record,
}

impl SampleFolder {
    /// Opens a marked folder, or marks a new one. Returns `None` for a folder with the user's own data.
    pub fn claim(path: &Path) -> Result<Option<Self>, LocalError> {
        Self::read_or_mark(path).map_err(|source| LocalError::File {
            doing: "use",
            path: path.join(RECORD_FILE),
            source,
        })
    }

    fn read_or_mark(path: &Path) -> io::Result<Option<Self>> {
        if let Some(text) = private_file::read(&path.join(RECORD_FILE))? {
            return Ok(Some(Self { path: path.to_owned(), record: serde_json::from_str(&text)? }));
        }

        fs::create_dir_all(path)?;
        for entry in fs::read_dir(path)? {
            let name = entry?.file_name();
            if !NOT_DATA.iter().any(|known| name == *known) {
                return Ok(None);
            }
        }

        let record = Record { team_password: new_secret(), ..Record::default() };
        let folder = Self { path: path.to_owned(), record };
        folder.save()?;
        Ok(Some(folder))
    }

    /// Makes forums move within seconds, unless the user's environment has these settings.
    #[expect(clippy::disallowed_methods, reason = "the launcher passes its environment on")]
    pub fn speed_up_moves(config: &mut LocalConfig) {
        for (name, value) in QUICK_MOVES {
            if std::env::var_os(name).is_none() {
                config.env.push((name.to_owned(), value.to_owned()));
            }
        }
    }

    pub(super) fn save(&self) -> io::Result<()> {
        private_file::replace(&self.path.join(RECORD_FILE), &serde_json::to_vec_pretty(&self.record)?)
    }

    /// Returns the path of the file with the archive's recovery key.
    pub(super) fn key_file(&self) -> PathBuf {
        self.path.join(KEY_FILE)
    }
}

/// Returns 128 random bits as hex digits.
pub(super) fn new_secret() -> String {
    HEXLOWER.encode(&Io::system().random_id())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_folder_is_recognised_after_an_interrupted_run() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("data");
        let first = SampleFolder::claim(&path).unwrap().unwrap();
        fs::create_dir(path.join("hub-1")).unwrap();

        let second = SampleFolder::claim(&path).unwrap().unwrap();
        assert_eq!(second.record.team_password, first.record.team_password);
        assert!(!second.record.is_complete);
    }

    #[test]
    fn a_folder_with_data_is_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("hub-1")).unwrap();

        assert!(SampleFolder::claim(folder.path()).unwrap().is_none());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
