//! The small files of the data folder, such as the secrets and ACME's certificate. A running hub has all their bytes in memory.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use loop_hub_ops::acme::{ACCOUNT_KEY, ISSUER_FILE};
use loop_net::private_file::{self, KeptFile};
use loop_proto::hub_folder::{
    ADMIN_TOKEN_FILE, AWAITED_FILE, FORMAT_FILE, GROUP_FILE, JOIN_STRING, NO_GROUP_FILE, OPS_ADDRESS_FILE,
    TOKEN_HASH_FILE,
};

use crate::config::{HubConfig, Options};

/// `NO_GROUP_FILE` and `GROUP_FILE` come before the admin token, which without them would make a start refuse the folder.
const NAMES: [&str; 8] = [
    FORMAT_FILE,
    GROUP_FILE,
    NO_GROUP_FILE,
    AWAITED_FILE,
    ADMIN_TOKEN_FILE,
    TOKEN_HASH_FILE,
    OPS_ADDRESS_FILE,
    JOIN_STRING,
];

/// An operator deletes these to get a new ACME account, or to replace a key that has leaked. The hub then makes new ones.
const KEYS: [&str; 2] = [ACCOUNT_KEY, "privkey.pem"];

/// A version of the group file that the hub has undone is kept under this name, followed by a number and `.toml`.
const UNDONE: &str = "group.undone-";

/// The small files of one hub.
#[derive(Default)]
pub struct SmallFiles(Vec<KeptFile>);

impl SmallFiles {
    /// Remembers the files as they are now, and follows the hub's own changes from here on.
    pub fn keep(config: &HubConfig) -> Self {
        let mut paths = Vec::from(NAMES.map(|name| config.data_dir.join(name)));
        // The files of `--tls-cert` are the operator's, who replaces them while the hub runs.
        if let Some(files) = config.https.files.as_ref().filter(|_| config.https.acme.is_some()) {
            paths.extend([files.key.clone(), files.certificate.clone()]);
            paths.extend([ACCOUNT_KEY, ISSUER_FILE].map(|name| files.key.with_file_name(name)));
        }
        Self(paths.into_iter().map(KeptFile::new).collect())
    }

    /// Returns whether all files have what they should.
    pub fn are_intact(&self) -> bool {
        !self.0.iter().any(is_damaged)
    }

    /// Writes each damaged file again. Returns their names, each with the outcome.
    pub fn mend(&self) -> Vec<(String, io::Result<()>)> {
        let damaged = self.0.iter().filter(|file| is_damaged(file));
        damaged.map(|file| (name_of(file.path()), rewrite(file))).collect()
    }

    /// Returns a sentence for the status while a version of the group file that the hub has undone is kept.
    pub fn note_on_undone(&self) -> Option<String> {
        let group_file = self.0.iter().map(KeptFile::path).find(|path| path.ends_with(GROUP_FILE))?;
        let undone = Vec::from_iter(undone_versions(group_file).iter().map(|path| name_of(path)));
        (!undone.is_empty()).then(|| {
            format!(
                "this hub has undone a change of {} that looked like damage, and has kept the changed file beside it, as {}. If that was \
                 your edit, stop the hub, and make it again. Then delete what was kept, because it has secrets",
                group_file.display(),
                undone.join(", ")
            )
        })
    }
}

fn is_damaged(file: &KeptFile) -> bool {
    let path = file.path();
    if file.is_intact() || KEYS.iter().any(|name| path.ends_with(name)) && !path.exists() {
        return false;
    }
    let is_edited = path.ends_with(GROUP_FILE) && file.accept_if(is_edit);
    !is_edited
}

/// Tells an operator's edit of the group file from damage. Damage changes one byte, cuts the file short, or makes it unreadable.
fn is_edit(former: &[u8], found: &[u8]) -> bool {
    let changed_bytes = former.iter().zip(found).filter(|(old, new)| old != new).count();
    let is_flipped = former.len() == found.len() && changed_bytes <= 1;
    let is_readable = str::from_utf8(found).ok().and_then(Options::from_toml).is_some();
    is_readable && !is_flipped && !former.starts_with(found)
}

fn rewrite(file: &KeptFile) -> io::Result<()> {
    // What seems to be damage may be somebody's edit, which must not be lost.
    if file.path().ends_with(GROUP_FILE)
        && let Ok(found) = fs::read(file.path())
    {
        keep_undone(file.path(), &found)?;
    }
    file.rewrite()
}

/// Saves a version of the group file beside it, without replacing an earlier one.
fn keep_undone(group_file: &Path, found: &[u8]) -> io::Result<()> {
    let is_kept =
        undone_versions(group_file).iter().any(|path| fs::read(path).is_ok_and(|kept| kept == found));
    if is_kept || found.is_empty() {
        return Ok(());
    }
    let mut paths = (1..=u32::MAX).map(|number| group_file.with_file_name(format!("{UNDONE}{number}.toml")));
    let path = paths.find(|path| !path.exists()).ok_or_else(|| io::Error::other("no file name is free"))?;
    private_file::replace(&path, found)?;
    tracing::warn!(kept = %path.display(), "a change of {GROUP_FILE} looks like damage, and is undone: stop the hub before you edit it");
    Ok(())
}

fn undone_versions(group_file: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(group_file.with_file_name(".")).into_iter().flatten().flatten();
    let mut paths =
        Vec::from_iter(entries.map(|entry| entry.path()).filter(|path| name_of(path).starts_with(UNDONE)));
    paths.sort();
    paths
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Options;

    #[test]
    fn an_edit_of_the_group_file_is_no_damage() {
        let former = "group-secret = \"abcd\"\nadmin-token = \"efgh\"\n";
        for (found, expected) in [
            (former.replace("efgh", "wxyz"), true),
            (format!("{former}min-free-mib = 9\n"), true),
            (former.replace("abcd", "abce"), false),
            (former.replace("admin-token = \"efgh\"\n", ""), false),
            (former.replace("abcd", "\0\0\0\0"), false),
        ] {
            assert_eq!(is_edit(former.as_bytes(), found.as_bytes()), expected, "{found}");
        }
    }

    #[test]
    fn each_undone_edit_is_kept_and_named_until_it_is_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(GROUP_FILE);
        fs::write(&path, "min-free-mib = 1\n").unwrap();
        let files = SmallFiles(vec![KeptFile::new(path.clone())]);
        for edit in ["min-free-mib = 2\n", "min-free-mib = 3\n", "min-free-mib = 2\n"] {
            fs::write(&path, edit).unwrap();
            files.mend();
        }
        let note = files.note_on_undone().unwrap();
        assert!(note.contains("as group.undone-1.toml, group.undone-2.toml. "), "{note}");

        for (name, edit) in
            [("group.undone-1.toml", "min-free-mib = 2\n"), ("group.undone-2.toml", "min-free-mib = 3\n")]
        {
            assert_eq!(fs::read_to_string(folder.path().join(name)).unwrap(), edit);
            fs::remove_file(folder.path().join(name)).unwrap();
        }
        assert_eq!(files.note_on_undone(), None);
    }

    #[test]
    fn acmes_files_come_back_except_deleted_keys() {
        let folder = tempfile::tempdir().unwrap();
        let options = Options {
            node_id: Some(1),
            data_dir: Some(folder.path().to_owned()),
            cluster: Some("1=hub1.example:9080/hub1.example:443".into()),
            group_secret: Some("0123456789-of-hubs".into()),
            acme: Some(true),
            ..Options::default()
        };
        let files = SmallFiles::keep(&HubConfig::try_from(options).unwrap());
        let certificates = folder.path().join("certificate");
        for name in ["fullchain.pem", "privkey.pem", ACCOUNT_KEY, ISSUER_FILE] {
            private_file::replace(&certificates.join(name), name.as_bytes()).unwrap();
            fs::write(certificates.join(name), "damaged").unwrap();
            assert!(!files.are_intact(), "{name}");
            files.mend();
            assert_eq!(fs::read_to_string(certificates.join(name)).unwrap(), name);
        }

        fs::remove_dir_all(&certificates).unwrap();
        let mended = Vec::from_iter(files.mend().into_iter().map(|(name, _)| name));
        assert_eq!(mended, ["fullchain.pem", ISSUER_FILE]);
        assert!(files.are_intact());
    }
}
