//! `hubctl erase` as it is typed.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::invite::time;

/// What can be erased.
#[derive(Clone, Debug, Subcommand)]
pub enum EraseCommand {
    /// Erase one message. Asks for confirmation, or needs --yes
    Message {
        /// The message's id, or a link to it
        #[arg(value_name = "ID|LINK")]
        message: String,
        /// Its forum's name or id, or a link to that forum. A link to the message needs none
        #[arg(long, value_name = "FORUM")]
        name: Option<String>,
        /// Whether it is done
        #[command(flatten)]
        consent: Consent,
    },
    /// Erase an image wherever it is shown, and refuse it from then on. Asks for confirmation, or needs --yes
    Image {
        /// Its address, in either size
        url: String,
        /// Whether it is done
        #[command(flatten)]
        consent: Consent,
    },
    /// Erase a person's account, sessions, messages, images, subscriptions and reactions. Asks for confirmation, or needs --yes
    User {
        /// The user's id, such as `u420`, their account's address, or the address that they have left at a desk
        #[arg(value_name = "ID|EMAIL")]
        user: String,
        /// Whether it is done
        #[command(flatten)]
        consent: Consent,
    },
    /// Have hubs and peers rid their files of all that was deleted now, and wait until all that are connected have
    Wait {
        /// Give up after so long, with exit code 6; they go on
        #[arg(long = "for", value_name = "TIME", default_value = "30min", value_parser = time)]
        patience: Duration,
    },
    /// Show what operators have erased
    Log,
    /// Show or change for how long a site or a forum keeps messages. A change asks for confirmation, or needs --yes
    Retention(RetentionArgs),
}

/// Whether something is erased.
#[derive(Clone, Copy, Debug, Args)]
pub struct Consent {
    /// Only show what would be erased
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub yes: bool,
}

/// A site or a forum, and its retention.
#[derive(Clone, Debug, Args)]
pub struct RetentionArgs {
    /// The site's id
    #[arg(long, required_unless_present = "name", conflicts_with = "name")]
    pub site: Option<String>,
    /// The forum's name
    #[arg(long, value_name = "FORUM")]
    pub name: Option<String>,
    /// Erase messages at this age: 90d, 12h or 30min
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub keep: Option<Duration>,
    /// Confirm the decay date that the forum's first visitor has set: its messages are erased then
    #[arg(long, conflicts_with = "site")]
    pub confirm_decay: bool,
    /// Keep messages for good
    #[arg(long, conflicts_with_all = ["keep", "confirm_decay"])]
    pub off: bool,
    /// Only show what the new setting would erase now
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub yes: bool,
}
