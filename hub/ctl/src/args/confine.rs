//! `hubctl confine` as it is typed.

use clap::Subcommand;

use crate::names::PeerRef;

/// What is confined, and to which peers.
#[derive(Clone, Debug, Subcommand)]
pub enum ConfineCommand {
    /// Confine all forums of a site. What volunteers were sent before cannot be recalled
    Site {
        /// The site's id
        site: String,
        /// Also let only its staff, bots and users of single sign-on read and write
        #[arg(long, conflicts_with = "off")]
        members_only: bool,
        /// Let everybody read it, and volunteers hold it, with all that was written so far
        #[arg(long)]
        off: bool,
    },
    /// Confine one forum, also before its first message
    Forum {
        /// The forum's name, or its id such as `f178`
        name: String,
        /// Let volunteers hold it, with all that was written so far
        #[arg(long)]
        off: bool,
    },
    /// Confine all forums with a password. A new group with an anchor begins so
    Passwords {
        /// Let volunteers hold them, with all that was written so far
        #[arg(long)]
        off: bool,
    },
    /// Show whether a site or a forum is confined, and whether volunteers still have copies [default: the forums with a password]
    Show {
        /// The site's id
        #[arg(long, conflicts_with = "name")]
        site: Option<String>,
        /// The forum's name, or its id
        #[arg(long, value_name = "FORUM")]
        name: Option<String>,
    },
    /// Let a peer hold confined forums and private images. Whoever has its disk can read them
    Allow {
        /// The peer, by its id or name
        peer: PeerRef,
    },
    /// Take that back; its confined forums and private images move away
    Disallow {
        /// The peer, by its id or name
        peer: PeerRef,
    },
}
