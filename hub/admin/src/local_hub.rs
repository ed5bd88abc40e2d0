//! Finds the address and the admin token of a hub on this machine in its data folder.

use std::{io, path::Path};

use loop_net::{
    paths::{self, Need},
    secret::Secret,
    settings::read_text,
    tls::{MARK, is_this_machine},
};
use loop_proto::hub_folder::{ADMIN_TOKEN_FILE, JOIN_STRING, OPS_ADDRESS_FILE};

use super::error::AdminError;

/// Where a hub serves operators by default.
pub const DEFAULT_HUB: &str = "127.0.0.1:9180";

/// The default of `loop-hub`, and that of its package.
const USUAL_FOLDERS: [&str; 2] = ["loop-hub-data", "/var/lib/loop-hub"];

/// The hubs to ask and the token to show. What is given explicitly overrides the data folder; [`DEFAULT_HUB`] alone counts as not given.
pub fn credentials(
    hubs: &[String],
    token: Option<Secret>,
    data_dir: Option<&Path>,
) -> Result<(Vec<String>, Option<Secret>), AdminError> {
    let names_hubs = hubs != [DEFAULT_HUB];
    let found = match data_dir {
        Some(dir) => Some(read(dir).map_err(|error| unreadable(dir, &error))?),
        None if names_hubs || token.is_some() => None,
        None => USUAL_FOLDERS.iter().find_map(|dir| read(Path::new(dir)).ok()),
    };
    let (address, found_token) = found.unzip();
    let hubs = address.filter(|_| !names_hubs).map_or_else(|| hubs.to_vec(), |address| vec![address]);
    // An empty file holds no token, so the hub says where to find it.
    Ok((hubs, token.or(found_token.filter(|found| !found.expose().is_empty()))))
}

fn read(dir: &Path) -> io::Result<(String, Secret)> {
    let line = |name| read_text(&dir.join(name)).map(|text| text.trim().to_owned());
    let (address, mut token) = (line(OPS_ADDRESS_FILE)?, line(ADMIN_TOKEN_FILE)?);
    // On any address but loopback, a hub speaks TLS and is known by its group's key.
    if !is_this_machine(&address) {
        let join_string = line(JOIN_STRING)?;
        token += join_string.rfind(MARK).map_or("", |at| &join_string[at..]);
    }
    Ok((address, token.into()))
}

fn unreadable(dir: &Path, error: &io::Error) -> AdminError {
    let why = if error.kind() == io::ErrorKind::PermissionDenied {
        "Permission denied: run this as the hub's user, or with sudo".to_owned()
    } else if error.kind() == io::ErrorKind::InvalidData {
        format!("`{ADMIN_TOKEN_FILE}` or `{OPS_ADDRESS_FILE}`: {error}")
    } else if let Err(obstacle) = paths::HUB.check(dir, Need::Read) {
        obstacle.to_string()
    } else {
        let cause = paths::HUB.absence(dir).map_or_else(|| error.to_string(), |absence| absence.to_string());
        format!(
            "{cause}. Otherwise no hub has run there, or it has its admin token from an option: then give --hub and --admin-token"
        )
    };
    AdminError::Usage(format!("--data-dir {}: {why}", dir.display()))
}
