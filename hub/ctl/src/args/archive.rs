//! `hubctl archive` as it is typed.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};

use super::{ids::ForumRef, invite::time};
use crate::names::PeerRef;

/// What can be done with the archive.
#[derive(Clone, Debug, Subcommand)]
pub enum ArchiveCommand {
    /// Switch the archive on, and print the recovery key. Run it again to see the key again
    On,
    /// Switch it off. Peers delete their copies when they are connected
    Off {
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Show each peer's copy, and what the loss of the server would cost now
    Status,
    /// Wait until all that was acknowledged is in the archive on a peer
    ///
    /// A peer on a hub's own machine counts too, although it is no protection; the output says so. Exit codes: 0 it is; 6 it is not yet; 7 the archive is off.
    Wait {
        /// How long to wait at most: 30s or 10min
        #[arg(long = "for", value_name = "TIME", default_value = "5min", value_parser = time)]
        patience: Duration,
    },
    /// Prove that the key brings the server back: rebuild it from each connected peer's copy, and compare
    ///
    /// It starts no server, so it sends no mail and calls no webhook. Exit code 1: a copy is damaged or differs.
    Drill {
        /// The file with the recovery key; `-` reads it from standard input
        #[arg(long, value_name = "FILE")]
        key_file: PathBuf,
        /// Where to make the scratch folder, which needs as much room as the server's data [default: $TMPDIR or /tmp]
        #[arg(long, value_name = "DIR")]
        scratch: Option<PathBuf>,
    },
    /// Have the connected peers delete what they have kept of writes that a recovery has lost
    Discard {
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Take back the messages that a recovery has lost from a peer's folder `forgotten`
    ///
    /// The hubs cannot verify these messages, so name only a peer that you believe. What was erased or deleted stays out, and running it
    /// again adds nothing twice. Exit code 1: something else was left out.
    Reclaim(ReclaimArgs),
}

/// Where lost messages come from.
#[derive(Clone, Debug, Args)]
pub struct ReclaimArgs {
    /// A connected peer, by id or name; `hubctl status` names those that have such a folder
    #[arg(required_unless_present = "folder", conflicts_with = "folder")]
    pub(crate) peer: Option<PeerRef>,
    /// Read a copy of the folder instead, or of the peer's data folder. Use this if the hubs cannot read it from the peer
    #[arg(long, value_name = "DIR")]
    pub(crate) folder: Option<PathBuf>,
    /// Treat these saved forums as public, although the hubs cannot tell whether they were: f178,f179
    #[arg(long, value_name = "FORUMS", value_delimiter = ',')]
    pub(crate) public: Vec<ForumRef>,
}
