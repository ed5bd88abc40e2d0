//! What a recovery is asked, and what it answers.

use std::path::PathBuf;

/// What the operator has asked for.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct Request {
    /// The file with the recovery key: recovers a lost server into an empty folder, from the archive on its peers
    #[arg(long, value_name = "FILE", conflicts_with_all = ["backup", "open"])]
    pub key_file: Option<PathBuf>,
    /// With --key-file: do not ask whether the archive is recent enough
    #[arg(long, requires = "key_file")]
    pub yes: bool,
    /// With --key-file: how long to wait for the other peers once the first has come [default: up to 33, and 39 more for each further hub that was lost]
    #[arg(long, value_name = "SECONDS", requires = "key_file")]
    pub wait_s: Option<u64>,
    /// With --key-file: the copy to recover if the peers' archives have diverged, or if one was passed over. A run without this option names them
    #[arg(long, value_name = "NAME", requires = "key_file")]
    pub history: Option<String>,
    /// The backup that supplies what cannot be read: a folder, or the tar file from the dashboard [default: the hub's newest intact daily backup]
    #[arg(long, value_name = "DIR")]
    pub backup: Option<PathBuf>,
    /// The data folder of a stopped peer of this group, as another source of messages and images; may be repeated. With --key-file, only these folders are read
    #[arg(long = "peer", value_name = "DIR")]
    pub peers: Vec<PathBuf>,
    /// Give up the messages and files that no source has, so that the hub stops reporting them. No backup can bring them back then. With --key-file: take an older archive if the newest is incomplete
    #[arg(long)]
    pub accept_loss: bool,
    /// Open a forum that was closed because its password is lost, such as `f178`, or `all`, as far as its site allows; may be repeated
    #[arg(long, value_name = "FORUM")]
    pub open: Vec<String>,
}

/// What came of a recovery.
#[derive(Debug)]
pub struct Recovered {
    /// For the operator.
    pub report: String,
    /// Whether the report names something that is lost.
    pub has_losses: bool,
}
