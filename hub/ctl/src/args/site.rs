//! `hubctl site` as it is typed.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use loop_proto::{
    sites::{POSITIONS, THEMES},
    v1,
};

use super::invite::time;

/// What becomes of the conversations of a desk that is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Conversations {
    /// They are erased
    Erase,
    /// They stay as the owner's forums, which no page lists
    Keep,
}

/// What can be done with sites.
#[derive(Clone, Debug, Subcommand)]
pub enum SiteCommand {
    /// List the sites
    List,
    /// Create a site, and print its id, the line to embed, and a link for its owner
    Create {
        /// What visitors see as the chat's title
        name: String,
        /// The owner's address, which needs no account. A confirmed account gets the site without a link
        #[arg(long, value_name = "EMAIL")]
        owner: String,
        /// A page that may embed the chat, such as https://example.org. May be repeated [default: all]
        #[arg(long = "origin", value_name = "ORIGIN")]
        origins: Vec<String>,
        /// Keep its forums and images off volunteers' machines (see `hubctl confine`)
        #[arg(long)]
        confined: bool,
        /// Also let only its staff, bots and users of single sign-on read and write
        #[arg(long)]
        members_only: bool,
        /// Make a support desk, at which each visitor sees only their own conversation with the team
        #[arg(long)]
        desk: bool,
    },
    /// Show a site's settings, staff, keys for single sign-on, and the line to embed
    Show(SiteId),
    /// Change a site's settings. Those that are not named stay
    Set(Box<SetSite>),
    /// Take a site from its owner, and print a link for the new one. A confirmed account needs no link
    Transfer(SiteAccount),
    /// Make an account a moderator. Its address must be confirmed; others need `hubctl site invite`
    AddModerator(SiteAccount),
    /// Print a link that makes whoever follows it a moderator. It works once, within a week
    Invite(SiteId),
    /// Take a moderator's role away
    RemoveModerator(SiteUser),
    /// List a site's forums, the most recently active first
    Forums(SiteId),
    /// Move an existing forum into a site
    AddForum(SiteForum),
    /// Move it out again
    RemoveForum(SiteForum),
    /// Give a site all future forums whose names begin with a prefix, such as shop_
    AddPrefix(SitePrefix),
    /// Take a prefix away. The forums that have joined by it stay in the site
    RemovePrefix(SitePrefix),
    /// List held messages, reports, and private messages to the owners
    Inbox(SiteId),
    /// Publish a held message
    Approve(SiteItem),
    /// Take an item out of the inbox; a held message is discarded
    Dismiss(SiteItem),
    /// List a site's bans
    Bans(SiteId),
    /// Ban a user from a site
    Ban(BanUser),
    /// Lift a ban
    Unban(SiteUser),
    /// Delete all that a user has written in a site. Asks for confirmation, or needs --yes
    DeleteMessages {
        /// Who, and where
        #[command(flatten)]
        who: SiteUser,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Show what owners, moderators and operators have done in a site
    Log(SiteId),
    /// Make a new key for single sign-on. The one before stays valid until it is retired
    RotateKey(SiteId),
    /// Keep only the newest key
    RetireKey(SiteId),
    /// Remove a site. A public chat's forums stay, as its owner's. Asks for confirmation, or needs --yes
    Remove {
        /// Which
        #[command(flatten)]
        site: SiteId,
        /// What becomes of a support desk's conversations. A desk that has any needs this
        #[arg(long)]
        conversations: Option<Conversations>,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Let accounts make sites, and have /embed lead there
    Enable,
    /// Show or change who may make sites, and whether forums may be opened outside sites
    Policy {
        /// Whether accounts can make sites, and /embed leads there
        #[arg(long, value_name = "BOOL")]
        enabled: Option<bool>,
        /// Who can: any account, those with a confirmed address, or only operators
        #[arg(long, value_parser = ["accounts", "confirmed", "operator"])]
        creators: Option<String>,
        /// Refuse to open new forums outside sites. Switching this on also closes Socket.IO outside sites
        #[arg(long, value_name = "BOOL")]
        sites_only: Option<bool>,
        /// The privacy notice to which chats link whose site has none; '' is the built-in one
        #[arg(long, value_name = "URL")]
        privacy_url: Option<String>,
    },
}

/// A site.
#[derive(Clone, Debug, Args)]
pub struct SiteId {
    /// The site's id
    #[arg(value_name = "SITE")]
    pub id: String,
}

/// An account, for a site.
#[derive(Clone, Debug, Args)]
pub struct SiteAccount {
    /// The site's id
    pub site: String,
    /// The account's address
    pub email: String,
}

/// A user in a site.
#[derive(Clone, Debug, Args)]
pub struct SiteUser {
    /// The site's id
    pub site: String,
    /// The user's id, such as `420` or `u420`
    #[arg(value_parser = |text: &str| text.trim_start_matches('u').parse::<u32>())]
    pub user: u32,
}

/// A forum, for a site.
#[derive(Clone, Debug, Args)]
pub struct SiteForum {
    /// The site's id
    pub site: String,
    /// The forum's id, such as `f12`, or its name
    #[arg(value_name = "ID|NAME")]
    pub name: String,
}

/// A prefix, for a site.
#[derive(Clone, Debug, Args)]
pub struct SitePrefix {
    /// The site's id
    pub site: String,
    /// The beginning of forums' names. Capital and small letters differ
    pub prefix: String,
}

/// An item of a site's inbox.
#[derive(Clone, Debug, Args)]
pub struct SiteItem {
    /// The site's id
    pub site: String,
    /// The item's id, from `hubctl site inbox`
    pub item: String,
}

/// A ban.
#[derive(Clone, Debug, Args)]
pub struct BanUser {
    /// Who, and where
    #[command(flatten)]
    pub who: SiteUser,
    /// For how long: 7d, 12h or 30min [default: for good]
    #[arg(long = "for", value_name = "TIME", value_parser = time)]
    pub length: Option<Duration>,
    /// Let them still write privately to the owners
    #[arg(long)]
    pub mute: bool,
    /// Also everybody at the network address from which they wrote last
    #[arg(long)]
    pub address: bool,
}

/// Settings to change.
#[derive(Clone, Debug, Args)]
pub struct SetSite {
    /// The site's id
    pub site: String,
    /// Its name
    #[arg(long)]
    pub name: Option<String>,
    /// All pages that may embed the chat, with commas between; '' allows all
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub origins: Option<Vec<String>>,
    /// Least seconds between two messages of a visitor; 0 switches it off
    #[arg(long, value_name = "SECONDS")]
    pub slow_mode: Option<u32>,
    /// Only people with an account or single sign-on write
    #[arg(long, value_name = "BOOL")]
    pub accounts_only: Option<bool>,
    /// Hold a visitor's messages until one is approved
    #[arg(long, value_name = "BOOL")]
    pub hold_first: Option<bool>,
    /// Hold messages with links
    #[arg(long, value_name = "BOOL")]
    pub hold_links: Option<bool>,
    /// Hold messages with these words, with commas or line breaks between
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub hold_words: Option<Vec<String>>,
    /// Set no common limit for visitors without history
    #[arg(long, value_name = "BOOL")]
    pub allow_floods: Option<bool>,
    /// Let visitors write only in SITE_ID/chat, and in forums in which the team has written first
    #[arg(long, value_name = "BOOL")]
    pub only_team_opens_forums: Option<bool>,
    /// The privacy notice to which the chat links; '' is the hubs'
    #[arg(long, value_name = "URL")]
    pub privacy_url: Option<String>,
    /// Mail answers to visitors, and messages to the team
    #[arg(long, value_name = "BOOL")]
    pub mail: Option<bool>,
    /// Wait so long before a mail, in case its message is read in the chat
    #[arg(long, value_name = "SECONDS")]
    pub mail_delay: Option<u32>,
    /// What a desk says first; '' is the built-in text
    #[arg(long, value_name = "TEXT")]
    pub greeting: Option<String>,
    /// What a desk says while the team is away; '' is the built-in text
    #[arg(long, value_name = "TEXT")]
    pub away_notice: Option<String>,
    /// The chat's colour, such as ffcc00; '' is the built-in blue
    #[arg(long)]
    pub color: Option<String>,
    /// auto follows the visitor's device. So does page, but a chat inside a page follows that page
    #[arg(long, value_parser = THEMES)]
    pub theme: Option<String>,
    /// The corner of the button
    #[arg(long, value_parser = POSITIONS)]
    pub position: Option<String>,
    /// A text on the button; '' leaves only its symbol
    #[arg(long, value_name = "TEXT")]
    pub button_text: Option<String>,
    /// The address of an image that was uploaded to this server; '' removes the logo
    #[arg(long, value_name = "URL")]
    pub logo: Option<String>,
    /// The time zone of the opening hours, such as Europe/Berlin
    #[arg(long, value_name = "ZONE")]
    pub time_zone: Option<String>,
    /// A desk's opening hours, such as 'mon-fri 9:00-17:00, sat 10:00-14:00'; '' is always open
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub hours: Option<Vec<String>>,
    /// A day or range on which a desk is closed, with an optional notice: '2027-12-24..2028-01-02 We are on holiday'.
    /// May be repeated, and replaces all earlier ones; '' removes them
    #[arg(long = "closed", value_name = "DATES")]
    pub closed_dates: Option<Vec<String>>,
    /// Add or replace a saved reply, or remove it if the text is empty. May be repeated
    #[arg(long = "saved-reply", value_name = "SHORTCUT=TEXT", value_parser = saved_reply)]
    pub saved_replies: Vec<v1::SavedReply>,
}

fn saved_reply(typed: &str) -> Result<v1::SavedReply, &'static str> {
    let (shortcut, text) = typed.split_once('=').ok_or("write it as SHORTCUT=TEXT")?;
    Ok(v1::SavedReply { shortcut: shortcut.to_owned(), text: text.to_owned() })
}
