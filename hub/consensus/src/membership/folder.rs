//! Whose a hub's data folder is: written into the folder of its log when that is new, and checked at every start.
//!
//! A log under another number, or in another group, is a hub that is believed to have what it never had.

use std::{fs, io, path::Path, sync::Arc};

use loop_proto::hub_folder::IDENTITY;
use loop_raft_store::log_store::{
    REPLACE,
    disk::{self, Dir},
};
use parking_lot::Mutex;

/// The most that is read of the file.
const BYTES_MAX: usize = 256;

/// Whose the folder is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The hub's number.
    pub hub: u64,
    /// The folder's own id, by which others know that it is the one they have worked with.
    pub folder: u64,
    /// The group's id; 0: the hub was in none yet.
    pub group: u64,
}

impl Identity {
    /// This, if it is that of `hub`.
    fn of(self, hub: u64) -> io::Result<Self> {
        if self.hub == hub {
            return Ok(self);
        }
        Err(io::Error::other(OtherHub { found: self.hub, configured: hub }))
    }
}

/// The data folder names another hub than `--node-id` does.
#[derive(Debug, thiserror::Error)]
#[error(
    "this is the folder of h{found}, and --node-id is {configured}: start it with --node-id {found}, or h{configured} with its own \
     --data-dir"
)]
pub struct OtherHub {
    found: u64,
    configured: u64,
}

/// Whose the log in this folder is, looked at beside the hub that may run on it; `None`: nobody's yet. An error if it is not `hub`'s.
pub fn whose(log: &Path, hub: u64) -> io::Result<Option<Identity>> {
    match fs::read(log.join(IDENTITY)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => understood(&read?)?.of(hub).map(Some),
    }
}

/// A data folder that belongs to this hub.
pub struct Folder {
    log_dir: Arc<dyn Dir>,
    identity: Mutex<Identity>,
}

impl Folder {
    /// Opens the folder as that of `hub`. One without a word of whose it is becomes this hub's, with `new_id`.
    pub fn open(log_dir: Arc<dyn Dir>, hub: u64, new_id: u64) -> io::Result<Self> {
        if !log_dir.list()?.iter().any(|name| name == IDENTITY) {
            write(&*log_dir, Identity { hub, folder: new_id, group: 0 })?;
        }
        let identity = read(&*log_dir)?.of(hub)?;
        Ok(Self { log_dir, identity: Mutex::new(identity) })
    }

    /// Whose it is.
    pub fn identity(&self) -> Identity {
        *self.identity.lock()
    }

    /// Returns whether the file still says whose the folder is.
    pub fn is_intact(&self) -> bool {
        let identity = self.identity.lock();
        read(&*self.log_dir).is_ok_and(|found| found == *identity)
    }

    /// Writes the file again.
    pub fn rewrite(&self) -> io::Result<()> {
        write(&*self.log_dir, *self.identity.lock())
    }

    /// Writes down the group it belongs to from now on, if that is not there yet.
    pub fn note_group(&self, group: u64) -> io::Result<()> {
        let mut identity = self.identity.lock();
        if identity.group != 0 || group == 0 {
            return Ok(());
        }
        let noted = Identity { group, ..*identity };
        write(&*self.log_dir, noted)?;
        *identity = noted;
        Ok(())
    }
}

fn write(log_dir: &dyn Dir, identity: Identity) -> io::Result<()> {
    let text = encode(identity);
    disk::replace(log_dir, "identity.new", IDENTITY, |file| file.write_at(text.as_bytes(), 0)).map(drop)
}

fn encode(Identity { hub, folder, group }: Identity) -> String {
    format!("hub {hub}\nfolder {folder:016x}\ngroup {group:016x}\n")
}

fn read(log_dir: &dyn Dir) -> io::Result<Identity> {
    let mut bytes = [0; BYTES_MAX];
    let read = log_dir.open(IDENTITY)?.read_at(&mut bytes, 0)?;
    understood(&bytes[..read])
}

fn understood(bytes: &[u8]) -> io::Result<Identity> {
    let text = std::str::from_utf8(bytes).unwrap_or_default();
    decode(text).ok_or_else(|| {
        io::Error::other(format!(
            "the file {IDENTITY} beside the log is damaged. Replace this hub: {REPLACE}"
        ))
    })
}

fn decode(text: &str) -> Option<Identity> {
    let mut lines = text.lines();
    let mut value = |name: &str| lines.next()?.strip_prefix(name)?.strip_prefix(' ');
    let hub = value("hub")?.parse().ok()?;
    let folder = u64::from_str_radix(value("folder")?, 16).ok()?;
    let group = u64::from_str_radix(value("group")?, 16).ok()?;
    let identity = Identity { hub, folder, group };
    // Also what is after it, or missing at its end, is damage.
    (encode(identity) == text).then_some(identity)
}

#[cfg(test)]
mod tests {
    use loop_raft_store::log_store::disk::RealDir;

    use super::*;

    #[test]
    fn a_folder_belongs_to_the_hub_that_made_it_and_to_its_first_group() {
        let temp = tempfile::tempdir().unwrap();
        let dir: Arc<dyn Dir> = Arc::new(RealDir::open(temp.path()).unwrap());
        let folder = Folder::open(dir.clone(), 2, 77).unwrap();
        assert_eq!(folder.identity(), Identity { hub: 2, folder: 77, group: 0 });
        folder.note_group(0).unwrap();
        folder.note_group(9).unwrap();
        folder.note_group(10).unwrap();
        let again = Folder::open(dir.clone(), 2, 78).unwrap();
        assert_eq!(again.identity(), Identity { hub: 2, folder: 77, group: 9 });
        assert_eq!(whose(temp.path(), 2).unwrap(), Some(again.identity()));
        assert_eq!(whose(&temp.path().join("new"), 2).unwrap(), None);

        let other = Folder::open(dir.clone(), 3, 79).err().unwrap().to_string();
        assert!(other.contains("the folder of h2") && other.contains("--node-id 2"), "{other}");
        let file = temp.path().join(IDENTITY);
        let text = fs::read_to_string(&file).unwrap();
        for damaged in ["", &text[..text.len() - 2], &text.replace("hub", "hub "), &format!("{text}x")] {
            fs::write(&file, damaged).unwrap();
            let error = Folder::open(dir.clone(), 2, 80).err().unwrap().to_string();
            assert!(error.contains("is damaged") && error.contains("hubctl hub remove"), "{error}");
        }
    }
}
