//! What there is to look at on this machine. Changes nothing.

use std::time::Duration;

use loop_net::doctor::{Folder, shortages};
use loop_proto::ids::PeerId;

use super::finding::{Finding, Whose};
use crate::{
    backend::embedded::{is_in_use, look_over},
    config::Config,
    contribution::Contribution,
    identity::{Identity, PeerSecret},
    io::{Io, open_files_max},
    signing_key,
};

/// How long a database may be looked at.
const LOOKS_WITHIN: Duration = Duration::from_secs(10);

/// What was found, and who this peer is if it has joined.
pub fn look(config: &Config, io: &Io) -> (Vec<Finding>, Option<(PeerId, PeerSecret)>) {
    let dir = &config.data_dir;
    let folder = Folder::look(dir);
    let (disk, short_of) = ((io.disk_space)(&folder.there), shortages(&folder.there));
    let mut found = vec![Finding::Settings(config.hubs.len()), Finding::Folder(folder)];
    found.extend(
        disk.map(|disk| Finding::Disk { free: disk.free, kept_free: config.limits.kept_free(disk.total) }),
    );
    found.extend(short_of.into_iter().map(Finding::Shortage));
    let (in_use, now_ms) = (is_in_use(dir), io.net.now_ms());
    let traffic =
        Contribution::load(dir).traffic_at(now_ms, matches!(in_use, Ok(true)), config.monthly_bytes);
    found.extend(traffic.warning().map(|warning| Finding::Traffic { warning, is_spent: traffic.is_spent() }));
    let (whose, member) = match Identity::load(dir) {
        Ok(Some(Identity { peer_id: Some(id), secret, .. })) => {
            (Whose::Peer(id, signing_key::load(dir).map(|signer| signer.key())), Some((id, secret)))
        }
        Ok(_) if config.join_token.is_some() => (Whose::Newcomer, None),
        Ok(_) => (Whose::Nobody, None),
        Err(error) => (Whose::Unreadable(error.to_string()), None),
    };
    found.extend([
        Finding::Identity(whose),
        Finding::Database(look_over(dir, LOOKS_WITHIN)),
        Finding::InUse(in_use),
        Finding::OpenFiles(open_files_max()),
    ]);
    (found, member)
}
