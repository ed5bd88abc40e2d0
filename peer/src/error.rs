//! Why a peer stops, and what to do about it.

use crate::{identity::IdentityError, said};

/// Why a peer cannot run, and what to do about it.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The identity file.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// First start without a token.
    #[error(
        "this peer has not joined yet: pass --join-token (or LOOP_PEER_JOIN_TOKEN) once, with the join code that the hubs' operator \
         has given you. If it has joined before, first check --data-dir, and that its disk is mounted"
    )]
    NoToken,
    /// The hubs refuse to let it join.
    #[error("hub {hub} {}: {why}", said::REFUSED)]
    Refused {
        /// Which hub.
        hub: String,
        /// What it said, and what to do.
        why: String,
    },
    /// Disk or database.
    #[error(
        "{0}; stopping, so that nothing is answered that is not kept. `loop-peer doctor` looks at disk and database"
    )]
    Backend(String),
    /// The folder of copies on their way.
    #[error("the folder `checkpoints` in --data-dir: {0}")]
    Checkpoints(std::io::Error),
    /// The folder of published files.
    #[error("the folder `content` in --data-dir: {0}")]
    Content(std::io::Error),
    /// The folder of files to serve.
    #[error("--static-dir: {0}")]
    StaticDir(std::io::Error),
}
