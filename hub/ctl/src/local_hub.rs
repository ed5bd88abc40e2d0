//! Finds the address and the admin token of a hub on this machine in its data folder.

use std::{io, path::Path};

use loop_admin::AdminError;
use loop_net::{
    secret::Secret,
    settings::read_text,
    tls::{MARK, is_this_machine},
};
use loop_proto::hub_folder::{ADMIN_TOKEN_FILE, JOIN_STRING, OPS_ADDRESS_FILE};

use super::args::{Args, DEFAULT_HUB};

/// The default of `loop-hub`, and that of its package.
const USUAL_FOLDERS: [&str; 2] = ["loop-hub-data", "/var/lib/loop-hub"];

/// The hubs to ask and the token to show. What is given explicitly overrides the data folder.
pub fn credentials(args: &Args) -> Result<(Vec<String>, Option<Secret>), AdminError> {
    let names_hubs = args.hubs != [DEFAULT_HUB];
    let found = match &args.data_dir {
        Some(dir) => Some(read(dir).map_err(|error| unreadable(dir, &error))?),
        None if names_hubs || args.admin_token.is_some() => None,
        None => USUAL_FOLDERS.iter().find_map(|dir| read(Path::new(dir)).ok()),
    };
    let (address, token) = found.unzip();
    let hubs = address.filter(|_| !names_hubs).map_or_else(|| args.hubs.clone(), |address| vec![address]);
    Ok((hubs, args.admin_token.clone().or(token)))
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
    let remedy = match error.kind() {
        io::ErrorKind::PermissionDenied => "run hubctl as the hub's user, or with sudo",
        _ => {
            "no hub has run there with --standalone or --join-code; for other hubs, give --hub and --admin-token"
        }
    };
    AdminError::Usage(format!("--data-dir {}: {error}: {remedy}", dir.display()))
}
