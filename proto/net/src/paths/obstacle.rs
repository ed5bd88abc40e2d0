//! Says what keeps this process from one path, and what to do about it.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf, absolute},
};

use rustix::{
    fs::{Access, access},
    io::Errno,
    process::getuid,
};

use crate::shell::shell_word;

/// A mistyped name is compared with at most this many of its neighbours.
const NEIGHBOURS_MAX: usize = 5000;

/// What a program is going to do with a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// It only reads.
    Read,
    /// It reads and writes.
    Write,
}

/// A reason, other than damage, why a program does not get at its data.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{cause}: {remedy}")]
pub struct Obstacle {
    /// What was found.
    pub cause: String,
    /// The step that removes it.
    pub remedy: String,
}

impl Obstacle {
    pub(super) fn new(cause: String, remedy: impl Into<String>) -> Self {
        Self { cause, remedy: remedy.into() }
    }
}

/// Returns the path if it can be seen, or else the nearest folder above it that can.
pub(super) fn nearest(path: &Path) -> &Path {
    let is_visible = |path: &&Path| match fs::symlink_metadata(path) {
        Ok(_) => true,
        Err(error) => Errno::from_io_error(&error).is_some_and(is_disconnected),
    };
    path.ancestors().find(is_visible).unwrap_or(Path::new("."))
}

fn is_disconnected(errno: Errno) -> bool {
    [Errno::NOTCONN, Errno::STALE, Errno::NODEV, Errno::HOSTDOWN].contains(&errno)
}

/// Fails if the system denies the `wanted` access. A path that simply does not exist passes.
///
/// `tree` is the program's own folder, if the path is in it. The advice changes the owner of no other folder.
pub(super) fn check_access(path: &Path, wanted: Access, tree: Option<&Path>) -> Result<(), Obstacle> {
    let Err(errno) = access(path, wanted) else { return Ok(()) };
    let shown = path.display();
    match errno {
        Errno::ACCESS => Err(denied(path, tree)),
        Errno::PERM => Err(Obstacle::new(
            format!("nobody has permission to change {shown}"),
            "if `lsattr -d` shows it as immutable, run `chattr -i` on it",
        )),
        Errno::ROFS => Err(Obstacle::new(
            format!("{shown} is on a read-only file system"),
            "mount it for writing. A systemd service also needs it in `ReadWritePaths=`",
        )),
        Errno::NOENT | Errno::LOOP => fs::read_link(path).map_or(Ok(()), |target| {
            Err(Obstacle::new(
                format!("{shown} is a link to {}, which does not exist", target.display()),
                "mount that disk, or correct the link",
            ))
        }),
        _ if is_disconnected(errno) => {
            Err(Obstacle::new(format!("the disk of {shown} is not connected"), "mount it again"))
        }
        _ => Ok(()),
    }
}

fn denied(path: &Path, tree: Option<&Path>) -> Obstacle {
    let user = user_name(getuid().as_raw());
    let denial = format!("the user {user} lacks permission for {}", path.display());
    let Ok(found) = fs::metadata(path) else {
        return Obstacle::new(denial, "let this user enter the folders to which that link leads");
    };
    let owner = user_name(found.uid());
    let cause = format!("{denial}, which belongs to {owner} and has mode {:03o}", found.mode() & 0o777);
    let Some(tree) = tree else {
        return Obstacle::new(cause, "give this user access to it, or run this as a user who has it");
    };

    // `chown -R` follows no links, so the command names the real place.
    let real = |path: &Path| fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let top = if real(path).starts_with(real(tree)) { real(tree) } else { real(path) };
    let top = shell_word(&top.to_string_lossy());
    let chown = format!("`sudo chown -R {user} {top}`");
    let remedy = if owner == user {
        format!("run `chmod -R u+rwX {top}`")
    } else if path == tree {
        format!("run this as that user, with sudo. If the folder is meant for {user}, run {chown}")
    } else {
        format!("run {chown}. A start or a copy by another user leaves such files")
    };
    Obstacle::new(cause, remedy)
}

/// Returns the user's name, or else the number.
pub(super) fn user_name(uid: u32) -> String {
    let uid = uid.to_string();
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let entry = users.lines().find(|entry| entry.split(':').nth(2) == Some(&uid));
    entry.and_then(|entry| entry.split(':').next()).unwrap_or(&uid).to_owned()
}

/// Fails if something hides the path. It passes if the path is there, or really does not exist.
pub(super) fn check_way(path: &Path) -> Result<(), Obstacle> {
    // A slash at the end would hide that the path is a link.
    let path = path.components().as_path();
    let above = nearest(path);
    if above == path {
        check_access(path, Access::EXISTS, None)?;
    } else if above.is_file() {
        return Err(not_a_folder(above));
    } else {
        check_access(above, Access::EXEC_OK, None)?;
    }

    // Data that is there counts for more than an outdated table of disks.
    if above != path || is_empty(path) { check_mounted(path, above) } else { Ok(()) }
}

/// Fails if this part of a data folder is empty because its own disk is not mounted.
pub(super) fn check_mount_point(part: &Path) -> Result<(), Obstacle> {
    let has_own_disk = || part.parent().is_some_and(|parent| check_mounted(parent, parent).is_ok());
    if is_empty(part) && has_own_disk() { check_mounted(part, part) } else { Ok(()) }
}

fn is_empty(path: &Path) -> bool {
    fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none())
}

pub(super) fn not_a_folder(path: &Path) -> Obstacle {
    Obstacle::new(
        format!("{} is a file, not a folder", path.display()),
        "check the path for a typing mistake",
    )
}

fn check_mounted(path: &Path, above: &Path) -> Result<(), Obstacle> {
    let find = || {
        let real = fs::canonicalize(above).ok()?.join(path.strip_prefix(above).unwrap_or(path));
        let fstab = fs::read_to_string("/etc/fstab").ok()?;
        let mounts = fs::read_to_string("/proc/self/mounts").ok()?;
        unmounted(&real, &fstab, &mounts)
    };
    find().map_or(Ok(()), |point| {
        Err(Obstacle::new(
            format!("{} is on a disk that is not mounted", path.display()),
            format!(
                "run `sudo mount {}`, or take that disk out of /etc/fstab",
                shell_word(&point.to_string_lossy())
            ),
        ))
    })
}

/// Returns the mount point that should hold the path according to `fstab`, if `mounts` shows that it does not.
pub(super) fn unmounted(path: &Path, fstab: &str, mounts: &str) -> Option<PathBuf> {
    let deepest = |table: &str| {
        let entries = table.lines().filter(|line| !line.trim_start().starts_with('#'));
        let points = entries.filter_map(|entry| entry.split_whitespace().nth(1));
        let points = points.map(|point| PathBuf::from(point.replace(r"\040", " ")));
        points.filter(|point| path.starts_with(point)).max()
    };
    let mounted = deepest(mounts)?;
    deepest(fstab).filter(|planned| !mounted.starts_with(planned))
}

/// Returns a path that differs from this one by a typing mistake, and that `fits`.
pub(super) fn probably_meant(path: &Path, fits: impl Fn(&Path) -> bool) -> Option<PathBuf> {
    let path = absolute(path).ok()?;
    path.ancestors().find_map(|part| {
        let typed = part.file_name()?.to_str()?;
        let rest = path.strip_prefix(part).ok()?;
        let neighbours = fs::read_dir(part.parent()?).ok()?.take(NEIGHBOURS_MAX).flatten();
        let similar = neighbours.filter(|entry| is_typo(typed, &entry.file_name().to_string_lossy()));
        let paths = similar.map(|entry| entry.path().iter().chain(rest).collect::<PathBuf>());
        paths.filter(|other| fits(other)).min()
    })
}

fn is_typo(typed: &str, name: &str) -> bool {
    // `hub-2` is another hub than `hub-1`, and no mistake.
    if typed.replace(char::is_numeric, "") == name.replace(char::is_numeric, "") {
        return false;
    }
    let slips_max = if typed.len() < 8 { 1 } else { 2 };
    // Some editors add `.txt`, and hide it.
    name.strip_suffix(".txt") == Some(typed)
        || strsim::osa_distance(&typed.to_lowercase(), &name.to_lowercase()) <= slips_max
}
