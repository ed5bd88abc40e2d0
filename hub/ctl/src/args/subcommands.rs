//! What can be said after `hubctl forum`, `hubctl peer` and the like.

use std::{path::PathBuf, time::Duration};

use clap::{Subcommand, builder::NonEmptyStringValueParser};

use super::ids::{AccountRef, ForumRef, hub_id};
use crate::{
    amount::{Setting, days, pause, seconds},
    names::PeerRef,
};

/// What may become of an account.
#[derive(Clone, Debug, Subcommand)]
pub enum AccountCommand {
    /// Set and print a new password for somebody who forgot theirs. All sessions of the account end
    Reset {
        /// The account's e-mail address
        #[arg(value_name = "EMAIL")]
        email: String,
    },
    /// Delete an account with its e-mail address and password. Asks for confirmation, or needs --yes
    ///
    /// The person is logged out everywhere. Their messages stay, under the name that they were written with, and
    /// from then on only the owners of the forums can delete them. So if messages must go as well, let the person
    /// delete them first, or close the forums. Forums that belong to the account have no owner afterwards. Backups
    /// that were made before still contain the account.
    Remove {
        /// The account's e-mail address
        #[arg(value_name = "EMAIL")]
        email: String,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

/// What can be asked about accounts. Passwords are known to nobody.
#[derive(Clone, Debug, Subcommand)]
pub enum AccountsCommand {
    /// List all accounts, oldest first
    List {
        /// Show complete e-mail addresses
        #[arg(long)]
        full: bool,
        /// Print SQL instead, which adds the e-mail addresses to the users in AtomJump's own database. Each user then
        /// needs a new password
        #[arg(long)]
        sql: bool,
        /// Most to list
        #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Show one account
    Show {
        /// Its e-mail address, or its user id, such as `414` or `u414`
        #[arg(value_name = "EMAIL|ID")]
        who: AccountRef,
        /// Show the complete e-mail address
        #[arg(long)]
        full: bool,
    },
}

/// What may become of the bounds.
#[derive(Clone, Debug, Subcommand)]
pub enum BoundsCommand {
    /// Show the limits; with --wide, also the range allowed for each
    Show,
    /// Change limits on all hubs at once, without a restart. If one value is not possible, none is changed
    Set {
        /// Such as records=2000000, records-bytes=4GiB or session-age=90d
        #[arg(value_name = "BOUND=VALUE", required = true)]
        settings: Vec<Setting>,
    },
}

/// What can be asked about Socket.IO clients.
#[derive(Clone, Debug, Subcommand)]
pub enum RealtimeCommand {
    /// List the users on all hubs, in the order of the list that clients get, and the hubs they are connected to
    Users {
        /// Most to list
        #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// List the connections of the answering hub, oldest first
    Connections {
        /// Most to list
        #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Show load tests (storms): the clients on all hubs that take part, and tests started through the answering hub
    Storm,
}

/// What can be asked about a hub's rows in MySQL.
#[derive(Clone, Copy, Debug, Subcommand)]
pub enum ProjectionCommand {
    /// Show the database's address and progress. Exit code 5: it is unreachable, behind, wrong or being rebuilt
    Status,
    /// Rebuild all tables
    Rebuild {
        /// Maximum duration in seconds
        #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = seconds)]
        within: Duration,
    },
    /// Compare all rows with the hub's state at the same moment. Exit code 1: they differ
    Verify {
        /// Maximum duration in seconds
        #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = seconds)]
        within: Duration,
    },
}

/// What may become of published files.
#[derive(Clone, Debug, Subcommand)]
pub enum StaticCommand {
    /// Publish a folder: stores each file on up to three peers, and all hubs serve it
    ///
    /// Hidden files are left out. Unchanged files are not uploaded again, unless no peer that has them is
    /// connected. The hubs serve the new versions once everything is uploaded.
    Publish {
        /// The folder
        #[arg(value_name = "DIR")]
        dir: PathBuf,
        /// Path under which the files are served
        #[arg(long, value_name = "PATH", default_value = "/")]
        prefix: String,
        /// Also remove published files under the prefix that are not in the folder
        #[arg(long)]
        prune: bool,
        /// Only show what would change
        #[arg(long)]
        dry_run: bool,
    },
    /// List the published files, by path
    List {
        /// Only paths with this prefix
        #[arg(long, value_name = "PATH", default_value = "")]
        prefix: String,
    },
    /// Stop serving these paths. For a folder, asks for confirmation, or needs --yes
    ///
    /// If one of the paths is not published, none is removed.
    Remove {
        /// The paths, beginning with `/`. One that ends with `/` is a folder, and removes everything in it
        #[arg(value_name = "PATH", required = true)]
        paths: Vec<String>,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

/// What may become of a hub.
#[derive(Clone, Debug, Subcommand)]
pub enum HubCommand {
    /// List the hubs, as in `hubctl status`
    List,
    /// Print the command with which another machine becomes a hub of this group
    ///
    /// Its code is for one use, and gives the new hub the group's secrets: send it as you would a password.
    Invite {
        /// Host name of the new hub
        #[arg(long, value_name = "NAME")]
        domain: Option<String>,
        /// How long the code is valid: 1h at most
        #[arg(long, value_name = "TIME", default_value = "1h", value_parser = super::invite::time)]
        expires: Duration,
    },
    /// Remove a hub from the group for good, running or not. Asks for confirmation, or needs --yes
    ///
    /// Its data becomes useless. To replace it, add a new hub with
    /// `hubctl hub invite`. Do that before the removal if the old
    /// hub still runs, otherwise after it. Under `make run`, `make run ARGS="--replace-hub 2"` does both.
    Remove {
        /// The hub, such as `3` or `h3`
        #[arg(value_name = "HUB", value_parser = hub_id)]
        hub: u64,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

/// What can be asked about one forum.
#[derive(Clone, Debug, Subcommand)]
pub enum ForumCommand {
    /// List the forums, by id; the same as `hubctl forums`
    List {
        /// Only forums on this peer, by its id or name
        #[arg(long, value_name = "PEER")]
        peer: Option<PeerRef>,
        /// Only forums with fewer live copies than wanted
        #[arg(long)]
        unhealthy: bool,
        /// Maximum number to list
        #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Show the peers that keep a forum, and how up to date each of them is
    Show {
        /// The forum's id, such as `12` or `f12`
        #[arg(value_name = "ID", required_unless_present = "name")]
        id: Option<ForumRef>,
        /// The forum's name; only its hash is sent. `-` reads the name from standard input, which hides it from `ps`
        #[arg(long, conflicts_with = "id", value_name = "NAME")]
        name: Option<String>,
    },
    /// Move a forum from one peer to another
    ///
    /// The hubs do not move it back to even out the load. Exit codes: 1 refused, for example because the target is on
    /// probation and the hubs would have to undo the move; 7 the target declined.
    Move {
        /// The forum, such as `12` or `f12`
        #[arg(value_name = "FORUM")]
        forum: ForumRef,
        /// The peer to move it from, by its id or name
        #[arg(long, value_name = "PEER")]
        from: PeerRef,
        /// The peer to move it to
        #[arg(long, value_name = "PEER")]
        to: PeerRef,
    },
    /// Add a permanent replica of a forum. This also raises its number of replicas
    Add {
        /// The forum, such as `12` or `f12`
        #[arg(value_name = "FORUM")]
        forum: ForumRef,
        /// The peer that gets the replica, by its id or name
        #[arg(long, value_name = "PEER")]
        to: PeerRef,
    },
    /// Undo a forum's last completed move
    Reverse {
        /// The forum, such as `12` or `f12`
        #[arg(value_name = "FORUM")]
        forum: ForumRef,
    },
    /// Set a forum's number of replicas. Reports if there are not enough peers now
    Replicas {
        /// The forum, such as `12` or `f12`
        #[arg(value_name = "FORUM")]
        forum: ForumRef,
        /// Number of replicas, 1 to 4; 0: the hubs' default
        #[arg(value_name = "REPLICAS", value_parser = clap::value_parser!(u32).range(0..=64))]
        replicas: u32,
    },
    /// Set a forum's owner, who may change its password and title. Unless their address is confirmed, this prints a
    /// link with which they take the forum
    Owner {
        /// The forum, such as `12` or `f12`
        #[arg(value_name = "FORUM")]
        forum: ForumRef,
        /// The owner's e-mail address
        #[arg(value_name = "EMAIL", required_unless_present = "nobody", value_parser = NonEmptyStringValueParser::new())]
        email: Option<String>,
        /// Remove the owner
        #[arg(long, conflicts_with = "email")]
        nobody: bool,
    },
    /// Let only a forum's owner and subscribers write in it; everybody else can read
    ReadOnly {
        /// The forum, such as `12` or `f12`
        #[arg(value_name = "FORUM")]
        forum: ForumRef,
        /// Let everybody write again
        #[arg(long)]
        off: bool,
    },
    /// List, add or remove a forum's subscribers, who are mailed its messages
    Subscribers {
        /// The forum, such as `12` or `f12`
        #[arg(value_name = "FORUM")]
        forum: ForumRef,
        /// Add the account with this address, which must be confirmed
        #[arg(long, value_name = "EMAIL")]
        add: Option<String>,
        /// Remove the subscriber with this address or user id, such as `u420`
        #[arg(long, value_name = "EMAIL|USER", conflicts_with = "add")]
        remove: Option<String>,
    },
    /// Show the newest messages of a forum without a password, oldest first; with --json, one line for each
    Tail {
        /// The forum's id, such as `f12`, or its name, which is sent to the hub. `-` reads the name from standard input,
        /// which hides it from `ps`
        #[arg(value_name = "ID|NAME")]
        name: String,
        /// Maximum number to show
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=100))]
        limit: u32,
        /// Keep showing new messages until Ctrl-C, through another hub if this one stops
        #[arg(long)]
        watch: bool,
    },
    /// Write a message, as any visitor can
    Post {
        /// The forum's id, such as `f12`, or its name, which is sent to the hub. `-` reads the name from standard input,
        /// which hides it from `ps`
        #[arg(value_name = "ID|NAME")]
        name: String,
        /// The message, at most 4,000 characters
        #[arg(value_name = "TEXT")]
        text: String,
        /// The author's name
        #[arg(long, value_name = "AUTHOR", default_value = "")]
        author: String,
    },
    /// Give up the messages that a forum lacks. Asks for confirmation, or needs --yes
    ///
    /// A forum lacks messages if only an outdated copy was left of it. The hubs restore them by themselves when a
    /// peer that has them connects, and `hubctl status` reports the forum until then. After this command it no longer
    /// does, and the copies of those peers are overwritten or deleted.
    AcceptLoss {
        /// The forum's id, such as `12` or `f12`
        #[arg(value_name = "ID")]
        forum: ForumRef,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Delete a forum with all its messages, everywhere and for good. Asks for confirmation, or needs --yes
    ///
    /// Its name can be used again: the next message under it opens a new forum. Hubs close forums by themselves
    /// that have been empty for a day.
    Close {
        /// The forum's id, such as `12` or `f12`
        #[arg(value_name = "ID", required_unless_present = "name")]
        id: Option<ForumRef>,
        /// The forum's name; only its hash is sent. `-` reads the name from standard input, which hides it from `ps`
        #[arg(long, conflicts_with = "id", value_name = "NAME")]
        name: Option<String>,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

/// What may become of a peer.
#[derive(Clone, Debug, Subcommand)]
pub enum PeerCommand {
    /// List the peers; the same as `hubctl peers`
    List,
    /// Show one peer and its forums
    Show {
        /// The peer, by its id or name
        #[arg(value_name = "PEER")]
        peer: PeerRef,
        /// Maximum number of forums to list
        #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Move all forums off a peer, and give it no new ones
    ///
    /// Exit code 7: no other peer can take some of its forums. With --watch also: 0 it is empty, 6 --wait is over or Ctrl-C.
    /// Draining continues in any case, until `hubctl peer resume`.
    Drain {
        /// The peer, by its id or name
        #[arg(value_name = "PEER")]
        peer: PeerRef,
        /// Wait until it is empty, and show how many forums are left, what it waits for, and what is not possible
        #[arg(long)]
        watch: bool,
        /// Maximum time to wait, seconds
        #[arg(long, value_name = "SECONDS", requires = "watch", value_parser = days)]
        wait: Option<Duration>,
        /// Milliseconds between updates
        #[arg(long, value_name = "MS", default_value = "1000", requires = "watch", value_parser = pause)]
        interval_ms: Duration,
    },
    /// Give a peer no new forums; it keeps those it has
    Pause {
        /// The peer, by its id or name
        #[arg(value_name = "PEER")]
        peer: PeerRef,
    },
    /// Let a peer take forums again, also after `drain` or `remove`, or after more than 35 days away
    Resume {
        /// The peer, by its id or name
        #[arg(value_name = "PEER")]
        peer: PeerRef,
    },
    /// End a peer's suspension, if it was not at fault (see `hubctl evidence`)
    ///
    /// With --owner, a peer that joined with the hubs' --join-token is from then on treated like one that joined
    /// with a join code.
    Trust {
        /// The peer, by its id or name
        #[arg(value_name = "PEER")]
        peer: PeerRef,
        /// Owner of the machine, as in `hubctl invite`: copies of a forum are spread over different owners
        #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
        owner: Option<String>,
    },
    /// Treat a peer as lost, until `peer resume`. Asks for confirmation, or needs --yes
    ///
    /// Hubs refuse its connections, and its forums get other replicas at once. If it still runs, `drain` it first:
    /// then no forum is short of a replica meanwhile.
    Remove {
        /// The peer, by its id or name
        #[arg(value_name = "PEER")]
        peer: PeerRef,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}
