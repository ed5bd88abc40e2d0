//! The files that the invitation page offers to volunteers and academics: how they are named, and where they are served. Pure.
//!
//! Each is served at `/peer-downloads/SHA256/NAME`. So the list of published files is their index, and no cache can answer with
//! an older file of the same name.

use crate::{content::ContentHash, pieces};

/// The folder in which they are served.
pub const FOLDER: &str = "/peer-downloads";

/// How the names of `make dist` and `make vm` begin and end, and the kind of each. The page offers one file of a kind.
const KINDS: [(&str, &str, &str); 11] = [
    ("loop-device_", "_amd64.deb", "deb-device-amd64"),
    ("loop-device_", "_arm64.deb", "deb-device-arm64"),
    ("loop-peer_", "_amd64.deb", "deb-amd64"),
    ("loop-peer_", "_arm64.deb", "deb-arm64"),
    ("loop-server-p2p-", "-linux-amd64.tar.gz", "tar-amd64"),
    ("loop-server-p2p-", "-linux-arm64.tar.gz", "tar-arm64"),
    ("loop-peer-", ".ova", "ova"),
    ("loop-peer-", ".vmdk", "vmdk"),
    ("loop-peer-", ".vhdx", "vhdx"),
    ("loop-peer-", ".qcow2", "qcow2"),
    ("loop-peer-", ".raw.gz", "raw"),
];

/// One of these files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerDownload {
    /// What it is for, such as `deb-arm64`.
    pub kind: &'static str,
    /// Its name, which needs no quoting in a shell or a URL.
    pub name: String,
    /// The hash of the whole file, also if it is published in pieces.
    pub sha256: ContentHash,
}

/// The kind of a file with this name; `None`: no page offers it.
pub fn kind_of(name: &str) -> Option<&'static str> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-+~".contains(&byte));
    let known = KINDS.iter().find(|(start, end, _)| name.starts_with(start) && name.ends_with(end));
    known.filter(|_| is_plain).map(|(.., kind)| *kind)
}

impl PeerDownload {
    /// `None`: no page offers a file of this name.
    pub fn new(name: &str, sha256: ContentHash) -> Option<Self> {
        Some(Self { kind: kind_of(name)?, name: name.to_owned(), sha256 })
    }

    /// The download that is complete once this path is published. A file in pieces is complete with their list.
    pub fn published_at(path: &str) -> Option<Self> {
        let path = if pieces::is_list(path) { pieces::whole(path) } else { path };
        let (hash, name) = path.strip_prefix(FOLDER)?.strip_prefix('/')?.split_once('/')?;
        Self::new(name, ContentHash::from_hex(hash)?)
    }

    /// Whether it contains `loop-peer`.
    pub fn has_peer(&self) -> bool {
        !self.kind.starts_with("deb-device")
    }

    /// Whether it contains `loop-device`.
    pub fn has_device(&self) -> bool {
        self.kind.starts_with("deb-device") || self.kind.starts_with("tar")
    }

    /// Where it is served.
    pub fn path(&self) -> String {
        format!("{FOLDER}/{}/{}", self.sha256, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_for_volunteers_have_a_kind() {
        for (name, kind) in [
            ("loop-peer_0.3.0~rc1_arm64.deb", Some("deb-arm64")),
            ("loop-server-p2p-0.3.0-linux-amd64.tar.gz", Some("tar-amd64")),
            ("loop-peer-full.raw.gz", Some("raw")),
            ("loop-hub_0.3.0_amd64.deb", None),
            ("loop-peer-small.update", None),
            ("loop-peer_$(reboot)_amd64.deb", None),
        ] {
            assert_eq!(kind_of(name), kind, "{name}");
        }
    }

    #[test]
    fn pieces_without_their_list_are_no_download() {
        let hash = ContentHash([7; 32]);
        let image = PeerDownload::new("loop-peer-small.ova", hash).unwrap();
        for path in [image.path(), pieces::list_at(&image.path())] {
            assert_eq!(PeerDownload::published_at(&path).as_ref(), Some(&image));
        }
        for path in [pieces::piece_at(&image.path(), hash), pieces::roots_at(&image.path())] {
            assert_eq!(PeerDownload::published_at(&path), None);
        }
    }
}
