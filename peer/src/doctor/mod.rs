//! `loop-peer doctor`: what keeps a peer from working, looked at in the order in which it needs it, with what to do.
//!
//! Changes nothing, here or at a hub, and may be run beside the peer.

mod finding;
mod here;
mod hubs;

use futures::future::join_all;
use loop_net::{
    doctor::{Line, Report},
    paths::{self, Need},
};

use self::finding::Finding;
use crate::{
    backend::php::{Database, check},
    config::Config,
    io::Io,
};

/// Looks at this machine, and at the way to each hub.
pub async fn examine(config: &Config, io: &Io) -> Report {
    let mut report = Report::default();
    // All later checks would take data that cannot be reached for lost.
    if let Err(obstacle) = paths::PEER.check(&config.data_dir, Need::Write) {
        report.add(None, Line::wrong("data folder", obstacle.cause, obstacle.remedy));
        return report;
    }
    // Whoever gives a code expects a new peer.
    if let Some(absence) = paths::PEER.absence(&config.data_dir).filter(|_| config.join_token.is_none()) {
        report.add(None, Line::note("earlier data", absence.cause, absence.remedy));
    }

    let (mut found, member) = here::look(config, io);
    if let Some((server, database)) = config.php() {
        let looked =
            check(&Database::new(database.clone()), Some(server), config.server_dir.as_deref()).await;
        found.extend(looked.into_iter().map(Finding::OwnServer));
    }
    let ways = config.hubs.iter().map(|hub| hubs::look(config, io, member.as_ref(), hub));
    for (hub, way) in config.hubs.iter().zip(join_all(ways).await) {
        found.extend(way.into_iter().map(|at| Finding::Hub(hub.clone(), at)));
    }
    for finding in &found {
        report.add(finding.hub().map(ToString::to_string), finding.line());
    }
    report
}
