//! The file `….progress`, which says how much of an import the hubs have.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use loop_net::private_file;

/// This byte precedes each id of an opened forum. The state that follows them is protobuf, which never begins with it.
const OPENED: u8 = 0;

/// How far a file was handed over, kept beside it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Place {
    pub path: PathBuf,
    /// That of the file's pieces: another file of the same name begins anew.
    sha256: [u8; 32],
    /// So does the same file in another group.
    group: u64,
    /// So many were taken.
    pub parts: u64,
    /// The ids that the hubs have given to the next forums, which may have some of their rows. A refused forum has 0.
    pub opened: Vec<u32>,
    /// What the next piece is sent with.
    pub state: Bytes,
}

impl Place {
    /// From the beginning only if nothing was taken yet: forums that are half there would be taken for somebody else's.
    pub fn load(file: &Path, sha256: [u8; 32]) -> io::Result<Self> {
        let mut path = file.as_os_str().to_owned();
        path.push(".progress");
        let begin = Self { path: path.into(), sha256, ..Self::default() };
        let kept = match fs::read(&begin.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(begin),
            kept => kept?,
        };
        let (of, rest) = kept.split_first_chunk::<32>().ok_or(io::ErrorKind::UnexpectedEof)?;
        let (group, rest) = rest.split_first_chunk::<8>().ok_or(io::ErrorKind::UnexpectedEof)?;
        let (parts, mut rest) = rest.split_first_chunk::<8>().ok_or(io::ErrorKind::UnexpectedEof)?;
        if *of != sha256 {
            return Ok(begin);
        }

        let mut opened = Vec::new();
        while let Some(([OPENED, id @ ..], after)) = rest.split_first_chunk::<5>() {
            opened.push(u32::from_be_bytes(*id));
            rest = after;
        }
        Ok(Self {
            group: u64::from_be_bytes(*group),
            parts: u64::from_be_bytes(*parts),
            opened,
            state: Bytes::copy_from_slice(rest),
            ..begin
        })
    }

    /// What another group has taken says nothing of this one.
    pub fn in_group(self, group: u64) -> Self {
        if self.group == group {
            return self;
        }
        Self { path: self.path, sha256: self.sha256, group, ..Self::default() }
    }

    pub fn save(&self) -> io::Result<()> {
        let mut bytes = self.sha256.to_vec();
        bytes.extend(self.group.to_be_bytes());
        bytes.extend(self.parts.to_be_bytes());
        for id in &self.opened {
            bytes.push(OPENED);
            bytes.extend(id.to_be_bytes());
        }
        bytes.extend_from_slice(&self.state);
        private_file::replace(&self.path, &bytes)
    }
}
