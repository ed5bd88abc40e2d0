//! What lies where in a hub's data folder: the hub writes it, and whoever starts hubs looks at it before.

use std::{fs, path::Path};

/// The folder of the Raft log.
pub const LOG_FOLDER: &str = "log";

/// The file in the log's folder that says whose it is.
pub const IDENTITY: &str = "identity";

/// The file in the log's folder of a hub that was taken out of its group.
pub const TAKEN_OUT: &str = "taken-out";

/// The file in the log's folder of a hub whose state was another than that of the others.
pub const OUTVOTED: &str = "outvoted";

/// The folder of the snapshot.
pub const SNAPSHOT_FOLDER: &str = "snapshots";

/// The data folder of the hub's anchor.
pub const ANCHOR_FOLDER: &str = "anchor";

/// The folder of a recovery that has begun to exchange the hub's files. No hub starts while it exists.
pub const RECOVERY_FOLDER: &str = "recovery";

/// The options that a hub has made for itself or got by its code, with the group's secrets.
pub const GROUP_FILE: &str = "group.toml";

/// This empty file says that a hub with [`ADMIN_TOKEN_FILE`] never had a [`GROUP_FILE`], so that none is missing.
pub const NO_GROUP_FILE: &str = "no-group-file";

/// The admin token of a hub that has [`GROUP_FILE`] or was given no token, for operators on its machine.
pub const ADMIN_TOKEN_FILE: &str = "admin-token";

/// This file has a hash of the admin token, by which the next start notices a new one.
pub const TOKEN_HASH_FILE: &str = "admin-token-hash";

/// While a rotation is under way, this file has the ids of its hubs.
pub const AWAITED_FILE: &str = "rotation-hubs";

/// Where that hub serves operators, as `host:port`.
pub const OPS_ADDRESS_FILE: &str = "ops-address";

/// The file that says by which key others know the hubs.
pub const JOIN_STRING: &str = "join-string";

/// The file in the data folder that holds the number of its format.
pub const FORMAT_FILE: &str = "format";

/// The format that this release reads and writes.
pub const FORMAT: u32 = 2;

/// The format of a hub's data folder, found without changing it. An empty or missing folder has the current one.
pub fn format_of(data_dir: &Path) -> u32 {
    // Format 1 has no format file, and neither has the first release of format 2. The magic of the log's mark tells them apart.
    let mark = fs::read(data_dir.join(LOG_FOLDER).join("acknowledged")).unwrap_or_default();
    if mark.starts_with(b"ACK1") {
        return 1;
    }
    let written = fs::read_to_string(data_dir.join(FORMAT_FILE)).unwrap_or_default();
    written.trim().parse().unwrap_or(FORMAT)
}
