//! Tests with real folders.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::{PermissionsExt, symlink},
    path::Path,
    thread,
};

use rustix::{
    process::{Uid, getuid},
    thread::set_thread_uid,
};

use super::{HUB, Need, obstacle::unmounted, read};

/// Runs a check in a thread without root's rights.
fn as_user<T: Send>(check: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| {
        let thread = scope.spawn(|| {
            if getuid().is_root() {
                set_thread_uid(Uid::from_raw(4242)).unwrap();
            }
            check()
        });
        thread.join().unwrap()
    })
}

fn make_hub(dir: &Path) {
    for name in [
        "group.toml",
        "notes.txt",
        "log/sled/db",
        "log/sled/db.bak",
        "log/1.seg",
        "log/lost+found/1",
        "anchor/content/a",
    ] {
        fs::create_dir_all(dir.join(name).parent().unwrap()).unwrap();
        fs::write(dir.join(name), "").unwrap();
    }
}

#[test]
fn only_the_permissions_that_a_program_needs_are_obstacles() {
    let outer = as_user(|| tempfile::tempdir_in("/tmp").unwrap());
    let dir = outer.path().join("hub");
    as_user(|| make_hub(&dir));
    for (name, mode, need, is_obstacle) in [
        ("hub/anchor/content/a", 0o000, Need::Read, true),
        ("hub/anchor/content/a", 0o400, Need::Write, false),
        ("hub/anchor/content", 0o500, Need::Write, true),
        ("hub/log/sled/db", 0o400, Need::Write, true),
        ("hub/log/sled/db", 0o400, Need::Read, false),
        ("hub/log/sled/db.bak", 0o000, Need::Write, false),
        ("hub/log/1.seg", 0o400, Need::Write, true),
        ("hub/group.toml", 0o000, Need::Write, true),
        ("hub/log/lost+found", 0o000, Need::Write, false),
        ("hub/notes.txt", 0o000, Need::Write, false),
        ("hub", 0o500, Need::Write, true),
        ("", 0o600, Need::Read, true),
    ] {
        let path = outer.path().join(name);
        fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
        let cause = as_user(|| HUB.check(&dir, need)).err().map(|obstacle| obstacle.cause);
        assert_eq!(cause.is_some(), is_obstacle, "{name}: {cause:?}");
        assert!(cause.is_none_or(|cause| cause.contains("permission") && cause.contains(name)));
        fs::set_permissions(&path, Permissions::from_mode(0o700)).unwrap();
    }

    // Only root can leave a file of another user.
    if getuid().is_root() {
        crate::private_file::replace(&dir.join("anchor/identity.json"), b"").unwrap();
        let said = as_user(|| HUB.check(&dir, Need::Write)).unwrap_err().to_string();
        assert!(said.contains("belongs to root") && said.contains("chown -R 4242"), "{said}");
        assert!(HUB.root_warning(&dir).is_some());
    }
}

#[test]
fn a_broken_link_and_a_typing_mistake_are_named() {
    let outer = tempfile::tempdir().unwrap();
    let at = |name: &str| outer.path().join(name);
    make_hub(&at("disk/hub-1"));
    symlink(at("away"), at("link")).unwrap();
    for name in ["link", "link/", "link/hub"] {
        assert!(HUB.check(&at(name), Need::Write).unwrap_err().cause.contains("is a link to"), "{name}");
    }
    assert!(HUB.check(&at("disk/hub-1/notes.txt/a"), Need::Read).unwrap_err().cause.contains("not a folder"));

    assert_eq!(HUB.absence(&at("disk/hub-1")), None);
    for (name, is_typo) in [("disk/hbu-1", true), ("Disk/hub-1", true), ("disk/hub-2", false)] {
        assert_eq!(HUB.check(&at(name), Need::Write), Ok(()));
        assert_eq!(HUB.absence(&at(name)).unwrap().remedy.contains("disk/hub-1?"), is_typo, "{name}");
    }
}

#[test]
fn a_disk_of_fstab_that_is_not_mounted_is_found() {
    let fstab = "a / ext4\n#b /old ext4\nc /srv/ ext4\nd /mnt/my\\040disk ext4\ne none swap\n";
    for (path, mounts, point) in [
        ("/srv/hub", "a / ext4", Some("/srv")),
        ("/srv/hub", "a / ext4\nc /srv ext4", None),
        ("/srv/hub", "a / ext4\nf /srv/hub ext4", None),
        ("/srv/hub", "", None),
        ("/srv2/hub", "a / ext4", None),
        ("/old/hub", "a / ext4", None),
        ("/mnt/my disk", "a / ext4", Some("/mnt/my disk")),
    ] {
        assert_eq!(unmounted(Path::new(path), fstab, mounts).as_deref(), point.map(Path::new), "{path}");
    }
}

#[test]
fn a_wrong_file_is_refused_with_the_reason() {
    let outer = tempfile::tempdir().unwrap();
    File::create(outer.path().join("key.txt")).unwrap().set_len(11).unwrap();
    for (name, why) in
        [("key.txt", "too large"), ("/dev/zero", "too large"), ("", "directory"), ("key", "key.txt?")]
    {
        let said = read(&outer.path().join(name), 10).unwrap_err().to_string();
        assert!(said.contains(why), "{name}: {said}");
    }
    assert_eq!(read(&outer.path().join("key.txt"), 11).unwrap().len(), 11);
}
