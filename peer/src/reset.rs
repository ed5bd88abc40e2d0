//! `loop-peer reset-identity`: the copy of a peer's folder becomes a new peer's. Owns what is printed, and in which order things go.

use std::path::Path;

use anyhow::ensure;
use loop_peer::{backend::embedded::set_aside, identity::Identity, set_archive_aside, signing_key};

/// Puts the database and the archive aside and forgets who this peer was; what is printed.
pub fn reset(dir: &Path) -> anyhow::Result<String> {
    // A damaged identity is one more reason to have another.
    let was = Identity::load(dir).ok().flatten().and_then(|identity| identity.peer_id);
    let was = was.map_or_else(|| "peer".to_owned(), |id| id.to_string());
    // First, because it is refused while a peer runs. If it ends between the two, the same command does the rest.
    let aside = set_aside(dir, &format!("was-{was}"))?;
    let archive = if set_archive_aside(dir)? {
        format!(
            "Its copy of the hubs' archive is in {}, until their operator discards it.\n",
            dir.join("forgotten").display()
        )
    } else {
        String::new()
    };
    signing_key::forget(dir)?;
    let had_identity = Identity::forget(dir)?;
    ensure!(
        had_identity || aside.is_some(),
        "{} is not a peer's data folder; name it with --data-dir",
        dir.display()
    );
    let kept = aside.map_or_else(String::new, |aside| {
        format!("What it kept is in {}: delete that once the other machine is well.\n", aside.display())
    });
    Ok(format!(
        "This folder is a new peer's. Start it with --join-token and a new join code of the hubs' operator; the hubs give it \
         forums.\n{kept}{archive}"
    ))
}
