//! The arguments of `hubctl move-in`, `hubctl move-out` and `hubctl plugin-texts`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use loop_peer_store::{embedded::TextEncoding, zone::Zone};

#[derive(Clone, Debug, Args)]
pub struct MoveInArgs {
    /// The dump of the old server's database: a file, a folder or an archive
    #[arg(value_name = "DUMP")]
    pub dump: PathBuf,
    /// The old server's folder `images/im`
    #[arg(long, value_name = "DIR")]
    pub images: Option<PathBuf>,
    /// Make a site for the forums, and give it to this address. A confirmed account needs no link
    #[arg(long, value_name = "EMAIL", requires = "websites")]
    pub owner: Option<String>,
    /// The website whose pages show the chat, such as https://example.org. May be repeated
    #[arg(long = "website", value_name = "URL", requires = "owner")]
    pub websites: Vec<String>,
    /// Put the forums into this existing site instead
    #[arg(long, value_name = "SITE", conflicts_with = "owner")]
    pub site: Option<String>,
    /// Give the site all future forums whose names begin so, such as shop_. May be repeated
    #[arg(long = "prefix", value_name = "PREFIX")]
    pub prefixes: Vec<String>,
    /// Print the report, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// The time zone of the old server's database, whose dates are local: a name (Europe/Berlin) or an offset (+02:00)
    #[arg(long, value_name = "ZONE", allow_hyphen_values = true)]
    pub time_zone: Zone,
    /// The database to read, if the dump has several with AtomJump's tables
    #[arg(long, value_name = "NAME")]
    pub database: Option<String>,
    /// The dump's encoding, such as windows-1252, if it is not UTF-8, and neither a byte order mark nor the dump names it
    #[arg(long, value_name = "NAME")]
    pub encoding: Option<TextEncoding>,
    /// Repair UTF-8 that was encoded twice, by latin1 columns or by PowerShell
    #[arg(long)]
    pub repair_text: bool,
    /// Import the dump although there are warnings about it
    #[arg(long)]
    pub accept_warnings: bool,
    /// Where the progress is kept, also for the next run. It needs about three times the dump's size for a while
    #[arg(long, value_name = "DIR", default_value = "loop-move-in")]
    pub work_dir: PathBuf,
}

#[derive(Clone, Debug, Args)]
pub struct MoveOutArgs {
    /// A new folder
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// The time zone of AtomJump's database, whose dates are local: a name (Europe/Berlin) or an offset (+02:00)
    #[arg(long, value_name = "ZONE", allow_hyphen_values = true, default_value = "UTC")]
    pub time_zone: Zone,
    /// Also write private messages and the forums that are not public, although AtomJump does not protect them well
    #[arg(long)]
    pub with_private: bool,
}

/// The position of a switch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Switch {
    On,
    Off,
}
