//! Finds the files to import in what the operator names: a file, a folder or an archive.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use super::{
    super::format::Table,
    archive::unpack,
    checksums::{self, CONTENTS, SUMS, is_special},
    compression::invalid,
};

/// Endings that may follow `.sql`, or the `.txt` of a table.
const PACKED: [&str; 6] = [".gz", ".bz2", ".xz", ".zst", ".zstd", ".zip"];

/// One file to read.
pub struct DumpFile {
    /// Where it is on disk.
    pub path: PathBuf,
    /// Its name in messages: for a file of an archive, the archive's path and the name in it.
    pub name: PathBuf,
    /// Its length on disk.
    pub bytes: u64,
    /// Its table, if it has the tab-separated rows of `mariadb-dump --tab`.
    pub table: Option<Table>,
}

/// An error, and the file or folder that it is about.
pub type FileError = (PathBuf, io::Error);

/// The files of an import, by name. Those that were unpacked are deleted when this is dropped.
pub struct DumpFiles {
    /// The files.
    pub files: Vec<DumpFile>,
    unpacked: PathBuf,
    archives: usize,
}

impl DumpFiles {
    /// Lists the files of `from`. Archives are unpacked below `unpacked`, which must not exist yet.
    pub fn list(from: &Path, unpacked: PathBuf) -> Result<Self, FileError> {
        let mut list = Self { files: Vec::new(), unpacked, archives: 0 };
        if from.is_dir() {
            list.add_folder(from, from, false)?;
        } else {
            list.add_file(from, from, false)?;
        }
        Ok(list)
    }

    fn add_folder(&mut self, folder: &Path, name: &Path, is_unpacked: bool) -> Result<(), FileError> {
        let failed = |error| (name.to_owned(), error);
        checksums::verify(folder, if is_unpacked { is_worth_unpacking } else { |_| true }).map_err(failed)?;
        let entries = fs::read_dir(folder).map_err(failed)?.map(|entry| Ok(entry?.file_name().into()));
        let mut entries: Vec<PathBuf> = entries.collect::<io::Result<_>>().map_err(failed)?;
        entries.sort();
        for entry in entries.iter().filter(|entry| is_dump(entry)) {
            if is_special(&folder.join(entry)) {
                return Err((name.join(entry), invalid("it is no regular file: move it out of the folder")));
            }
            self.add_file(&folder.join(entry), &name.join(entry), is_unpacked)?;
        }
        Ok(())
    }

    fn add_file(&mut self, path: &Path, name: &Path, is_unpacked: bool) -> Result<(), FileError> {
        let failed = |error| (name.to_owned(), error);
        let to = self.unpacked.join(self.archives.to_string());
        // An archive in an archive stays packed, because it could contain itself.
        let members =
            if is_unpacked { None } else { unpack(path, &to, is_worth_unpacking).map_err(failed)? };
        let Some(members) = members else {
            let bytes = fs::metadata(path).map_err(failed)?.len();
            let table = table_of(name);
            self.files.push(DumpFile { path: path.to_owned(), name: name.to_owned(), bytes, table });
            return Ok(());
        };
        self.archives += 1;
        let mut folders: Vec<&Path> = members.iter().filter_map(|member| member.parent()).collect();
        folders.sort();
        folders.dedup();
        match folders[..] {
            [] => Ok(()),
            [folder] => self.add_folder(&to.join(folder), &name.join(folder), true),
            [first, second, ..] => Err(failed(invalid(format!(
                "the archive has SQL in several folders, such as /{} and /{}: unpack it, and name one of them",
                first.display(),
                second.display()
            )))),
        }
    }
}

impl Drop for DumpFiles {
    fn drop(&mut self) {
        // The store removes what is left when it is opened next.
        let _ = fs::remove_dir_all(&self.unpacked);
    }
}

/// The file's name in lower case, without the ending of its compression.
fn plain_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    PACKED.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(&name).to_owned()
}

fn table_of(path: &Path) -> Option<Table> {
    Table::named(plain_name(path).strip_suffix(".txt")?)
}

fn is_dump(path: &Path) -> bool {
    let name = plain_name(path);
    // macOS keeps a file's attributes in a second one, whose name begins like this.
    !name.starts_with("._") && (name.ends_with(".sql") || table_of(path).is_some())
}

fn is_worth_unpacking(path: &Path) -> bool {
    is_dump(path) || path.ends_with(SUMS) || path.ends_with(CONTENTS)
}

#[cfg(test)]
mod tests {
    use std::{fs::File, process::Command};

    use super::*;

    fn refusal(folder: &Path) -> String {
        let (_, error) = DumpFiles::list(folder, folder.join("unpacked")).err().unwrap();
        error.to_string()
    }

    #[test]
    fn a_named_pipe_in_a_folder_is_refused_unread() {
        for name in ["server.sql", SUMS] {
            let dir = tempfile::tempdir().unwrap();
            assert!(Command::new("mkfifo").arg(dir.path().join(name)).status().unwrap().success());
            assert!(refusal(dir.path()).contains("is no regular file"), "{name}");
        }
    }

    #[test]
    fn a_huge_list_of_checksums_is_refused_unread() {
        let dir = tempfile::tempdir().unwrap();
        File::create(dir.path().join(SUMS)).unwrap().set_len(2 << 30).unwrap();
        assert!(refusal(dir.path()).contains("SHA256SUMS is damaged"));
    }
}
