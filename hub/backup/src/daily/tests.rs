//! Tests that backups give way on a short disk. Their large files are sparse, so they take no room.

use serde_json::json;

use super::*;
use crate::folder::CONTENTS;

const MIB: u64 = 1 << 20;
const GROUP: u64 = 1;

/// Makes the backups of five days, each with a file of this size. The first is another server's.
fn five_days(dir: &Path, bytes: u64) -> DailyFolder {
    for day in 1..=5 {
        let backup = dir.join(format!("2027-01-0{day}T030000Z"));
        let group = if day == 1 { GROUP + 1 } else { GROUP };
        let contents = json!({"group": group, "begun_at_ms": day, "verified": true});
        fs::create_dir_all(&backup).unwrap();
        fs::write(backup.join(CONTENTS), contents.to_string()).unwrap();
        fs::write(backup.join(SUMS), "").unwrap();
        File::create(backup.join("forum")).unwrap().set_len(bytes).unwrap();
    }
    DailyFolder::new(dir.to_owned())
}

fn days_in(folder: &DailyFolder) -> Vec<u64> {
    folder.list().iter().map(|daily| daily.summary.begun_at_ms).collect()
}

fn hub(min_free_bytes: u64, anchor_dir: PathBuf) -> OwnHub {
    OwnHub { address: String::new(), token: String::new(), min_free_bytes, anchor_dir }
}

#[test]
fn only_as_many_backups_go_as_are_needed() {
    let dir = tempfile::tempdir().unwrap();
    let folder = five_days(dir.path(), 100 * MIB);
    assert!(folder.free_up(GROUP, 150 * MIB).unwrap());
    assert_eq!(days_in(&folder), [5, 4, 1]);
}

#[test]
fn a_full_disk_leaves_the_newest_backup_and_another_servers() {
    let dir = tempfile::tempdir().unwrap();
    let folder = five_days(dir.path(), 100 * MIB);
    folder.give_way(&hub(u64::MAX, dir.path().join("anchor")), GROUP).unwrap();
    assert_eq!(days_in(&folder), [5, 1]);
}

#[test]
fn backups_stay_if_their_files_would_stay_too() {
    let dir = tempfile::tempdir().unwrap();
    let folder = five_days(dir.path(), 0);
    let shared = dir.path().join("2027-01-05T030000Z/forum");
    File::create(&shared).unwrap().set_len(500 * MIB).unwrap();
    fs::hard_link(shared, dir.path().join("2027-01-02T030000Z/shared")).unwrap();
    folder.give_way(&hub(u64::MAX, dir.path().join("anchor")), GROUP).unwrap();
    assert_eq!(days_in(&folder), [5, 4, 3, 2, 1]);
}

#[test]
fn an_anchor_on_the_same_disk_gets_room_to_grow() {
    let dir = tempfile::tempdir().unwrap();
    let hub = hub(0, dir.path().join("anchor"));
    let backups = dir.path().join("backups");
    assert_eq!(hub.anchor_room_bytes(&backups), 0);
    fs::create_dir(&hub.anchor_dir).unwrap();
    File::create(hub.anchor_dir.join("database")).unwrap().set_len(3000 * MIB).unwrap();
    assert_eq!(hub.anchor_room_bytes(&backups), 3000 * MIB);
}
