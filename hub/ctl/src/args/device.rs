//! `hubctl device` as it is typed.

use std::time::Duration;

use clap::Subcommand;

use super::invite::time;

/// What operators do about academics' devices. An id may be cut short after 8 digits.
#[derive(Clone, Debug, Subcommand)]
pub enum DeviceCommand {
    /// List the members of the circle, the devices in the open directory, the banned ones, and unused invitations
    List,
    /// Make a link by which one device joins the circle
    Invite {
        /// The name under which the members see its owner
        name: String,
        /// How long the link is valid: 7d, 12h or 30min
        #[arg(long, value_name = "TIME", default_value = "7d", value_parser = time)]
        expires: Duration,
    },
    /// Cancel an invitation that nobody has used
    Cancel {
        /// Its id, or the first 8 digits
        invitation: String,
    },
    /// Revoke a lost or abusive device: hubs and the other devices refuse it
    #[command(visible_alias = "revoke")]
    Ban {
        /// Its id, or the first 8 digits
        device: String,
    },
    /// Lift a ban
    Unban {
        /// The device's id, or the first 8 digits
        device: String,
    },
    /// List the papers that devices offer, and the delisted ones
    Papers {
        /// Only those with these words in their title, authors, keywords, abstract or holder's name
        words: Vec<String>,
    },
    /// Take a paper off the lists of all hubs. Its copies stay on the devices that have them
    Delist {
        /// Its id, which is the SHA-256 of its file, or the first 8 digits
        paper: String,
    },
    /// Let a delisted paper be listed again
    Relist {
        /// Its id, or the first 8 digits
        paper: String,
    },
}
