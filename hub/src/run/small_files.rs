//! The small files of the data folder, such as the secrets and ACME's certificate. A running hub has all their bytes in memory.

use std::{fs, io, path::Path};

use loop_hub_ops::acme::{ACCOUNT_KEY, ISSUER_FILE};
use loop_net::private_file::{self, KeptFile};
use loop_proto::hub_folder::{
    ADMIN_TOKEN_FILE, AWAITED_FILE, FORMAT_FILE, GROUP_FILE, JOIN_STRING, NO_GROUP_FILE, OPS_ADDRESS_FILE,
    TOKEN_HASH_FILE,
};

use crate::config::HubConfig;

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
}

fn is_damaged(file: &KeptFile) -> bool {
    // An operator deletes this file to get a new ACME account.
    let is_given_up = file.path().ends_with(ACCOUNT_KEY) && !file.path().exists();
    !is_given_up && !file.is_intact()
}

fn rewrite(file: &KeptFile) -> io::Result<()> {
    // What seems to be damage may be somebody's edit, which must not be lost.
    if file.path().ends_with(GROUP_FILE)
        && let Ok(found) = fs::read(file.path())
    {
        private_file::replace(&file.path().with_extension("toml.damaged"), &found)?;
    }
    file.rewrite()
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Options;

    #[test]
    fn acmes_files_come_back_except_a_deleted_account() {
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
        assert_eq!(mended, ["privkey.pem", "fullchain.pem", ISSUER_FILE]);
        assert!(files.are_intact());
    }
}
