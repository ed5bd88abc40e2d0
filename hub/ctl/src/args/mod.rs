//! The command line of `hubctl`.

pub mod archive;
pub mod config;
pub mod confine;
pub mod device;
pub mod erase;
pub mod ids;
pub mod invite;
pub mod moving;
pub mod rotate;
pub mod site;
pub mod subcommands;

use std::{convert::Infallible, path::PathBuf, time::Duration};

use clap::{Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use loop_net::secret::Secret;
use loop_proto::problems::Kind;

use self::{
    archive::ArchiveCommand,
    config::ConfigCommand,
    confine::ConfineCommand,
    device::DeviceCommand,
    erase::EraseCommand,
    ids::ForumRef,
    invite::Invite,
    moving::{MoveInArgs, MoveOutArgs, Switch},
    site::SiteCommand,
    subcommands::{
        AccountCommand, AccountsCommand, BoundsCommand, ForumCommand, HubCommand, PeerCommand,
        ProjectionCommand, RealtimeCommand, StaticCommand,
    },
};
use crate::{
    amount::{pause, seconds},
    names::PeerRef,
};

/// Where a hub serves operators unless it is told otherwise.
pub const DEFAULT_HUB: &str = loop_admin::DEFAULT_HUB;

/// Inspects and manages a group of hubs, its peers and its forums.
///
/// Name a peer by its id (`3` or `p3`) or by the name its owner gave it (`attic`). Anything that looks like
/// an id is read as one, so a peer that is called `p3` can only be named by its id.
///
/// Exit codes: 0 success, 1 the hub refused or replicas differ, 2 wrong usage, 3 no hub reachable, 4 not
/// found, 5 answered but there are problems, 6 something did not answer or finish in time, 7 not possible at
/// present, 8 there are problems but none is urgent. With --json, errors are one line of JSON on standard
/// error: {"error":{"code":…,"exit_code":…,"message":…}}.
#[derive(Clone, Debug, Parser)]
#[command(name = "hubctl", version, arg_required_else_help = true)]
pub struct Args {
    /// Address of a hub for operators (its --ops-listen), with or without `http://`. May be repeated: the
    /// first hub that answers is used
    #[arg(
        long = "hub",
        value_name = "HOST:PORT",
        env = "LOOP_HUBCTL_HUB",
        value_delimiter = ',',
        default_value = DEFAULT_HUB,
        global = true
    )]
    pub hubs: Vec<String>,
    /// The hubs' admin token. From another machine, add the hubs' key: TOKEN.tls.0123…;
    /// this key is at the end of the file `join-string` in a hub's data folder. Better set in the
    /// environment, because `ps` shows command lines
    #[arg(
        long,
        value_name = "TOKEN",
        env = "LOOP_HUBCTL_ADMIN_TOKEN",
        hide_env_values = true,
        value_parser = token,
        global = true
    )]
    pub admin_token: Option<Secret>,
    /// Data folder of a hub on this machine that keeps its admin token there. Its address and that token
    /// are read from it [default without --hub and --admin-token: ./loop-hub-data, or /var/lib/loop-hub]
    #[arg(long, value_name = "DIR", env = "LOOP_HUBCTL_DATA_DIR", global = true)]
    pub data_dir: Option<PathBuf>,
    /// Send the admin token to hubs on other machines without TLS. Only for trusted networks
    #[arg(long, env = "LOOP_HUBCTL_INSECURE_PLAINTEXT", global = true)]
    pub insecure_plaintext: bool,
    /// Print JSON instead of tables. Errors are JSON on standard error
    #[arg(long, global = true)]
    pub json: bool,
    /// Show every column in full. Without this, tables fit the terminal, or 80 characters
    #[arg(long, global = true)]
    pub wide: bool,
    /// Seconds to wait for each hub
    // A hub answers or gives up within 11 s. A distant operator needs 3 s more for TCP, TLS, the request and a lost packet.
    #[arg(long, value_name = "SECONDS", default_value = "15", value_parser = seconds, global = true)]
    pub timeout: Duration,
    /// What to do
    #[command(subcommand)]
    pub command: Command,
}

/// A problem that has no end unless the operator accepts it.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Acceptable {
    /// The key of some private messages is lost for good
    #[value(alias = "unreadable_messages")]
    UnreadableMessages,
    /// You no longer make backups with hubctl
    #[value(alias = "backup_overdue")]
    BackupOverdue,
    /// You give up a `hubctl move-in` that has not finished
    #[value(alias = "move_unfinished")]
    MoveUnfinished,
}

impl Acceptable {
    pub(crate) const fn kind(self) -> Kind {
        match self {
            Self::UnreadableMessages => Kind::UnreadableMessages,
            Self::BackupOverdue => Kind::BackupOverdue,
            Self::MoveUnfinished => Kind::MoveUnfinished,
        }
    }
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub enum ClockCommand {
    /// Show the time by the hubs' clocks, and how much of it was jumped over
    Show,
    /// Say that the hubs' clocks are right
    ///
    /// After the hubs were off, or their clocks have jumped, retention and bans do not count the time in between. This makes it
    /// count, so messages that are old enough are erased at once.
    Confirm {
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

/// What can be asked.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Show the hubs, the leader, and all problems with how to fix them
    ///
    /// Exit codes: 5 something fails or is at risk, if only because a hub is away; 8 there are problems, but
    /// they harm nobody now, such as too few copies of forums.
    Status,
    /// Check the connection to every hub, and the hubs themselves, and say how to fix problems
    ///
    /// Asks each hub named with --hub: whether the address, the admin token and the hubs' key are right,
    /// whether all hubs are in one group, and the state of their versions, clocks, disks, majority and
    /// forums. Changes nothing. Exit code 5: there is a problem.
    Doctor,
    /// Show the busiest forums and peers: on a terminal until Ctrl-C, otherwise once
    Top {
        /// Maximum number of forums, and of peers
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
    },
    /// Show recent events of hubs, peers and forums, newest last
    ///
    /// Hubs keep no event log, so older events are reconstructed from what the hubs still know: who has
    /// joined, who is away since when, how moves ended, and which hubs cannot be reached now.
    Events {
        /// Keep showing new events until Ctrl-C; with --json, one line for each
        #[arg(long)]
        follow: bool,
        /// Maximum number of past events
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// List the hubs, invite a new one, or remove one from the group
    #[command(subcommand)]
    Hub(HubCommand),
    /// List the peers (volunteers' machines)
    Peers,
    /// List the peers, or show, drain, pause, resume, trust or remove one
    #[command(subcommand)]
    Peer(PeerCommand),
    /// Create a join code, with which somebody's machine becomes a peer
    ///
    /// Prints the code, and a link to a page that tells the volunteer what to do with it.
    ///
    /// The code is shown only once: hubs do not store it. A machine that has joined has its own secret, which
    /// is valid until `hubctl peer remove`, or until the machine has been away for 35 days.
    Invite(Invite),
    /// List peers that broke a rule, with the evidence and the peers that contradict them, as seen by the
    /// answering hub
    ///
    /// With --json, the output includes the peers' signatures, so that others can verify it.
    Evidence {
        /// Check the signatures in a file with the JSON output of this command or of `hubctl verify`.
        /// Contacts no hub
        #[arg(long, value_name = "FILE")]
        verify: Option<PathBuf>,
    },
    /// List the forums, by id
    Forums {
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
    /// List the forums, or show, move, read or delete one, or set its number of replicas
    #[command(subcommand)]
    Forum(ForumCommand),
    /// List invitations of peers to keep forums, with their outcome; newest first
    Invitations {
        /// Only those that are not finished
        #[arg(long)]
        open: bool,
        /// Maximum number to list
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// List forums that are being copied between peers: progress, speed, and what they wait for
    Migrations {
        /// Keep showing it until Ctrl-C: redrawn on a terminal, otherwise a line (with --json an object) for
        /// each change
        #[arg(long)]
        watch: bool,
        /// Milliseconds between updates
        #[arg(long, value_name = "MS", default_value = "1000", requires = "watch", value_parser = pause)]
        interval_ms: Duration,
    },
    /// Show the next moves of forums, most urgent first, and those that are due but not possible
    ///
    /// Hubs carry them out by themselves, unless they run with --balance false.
    Plan {
        /// Then carry out what is due now. Asks for confirmation, or needs --yes
        #[arg(long)]
        carry_out: bool,
        /// Do not ask for confirmation
        #[arg(long, requires = "carry_out")]
        yes: bool,
    },
    /// Compare all replicas of a forum with one another, and with what was written
    ///
    /// Exit codes: 0 all answered and are equal, 1 one differs, 6 some did not answer in time and the others
    /// are equal, 7 there is only one replica, so nothing was compared.
    Verify {
        /// The forum, such as `12` or `f12`
        #[arg(value_name = "FORUM")]
        forum: ForumRef,
        /// Seconds the replicas have to answer
        #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = seconds)]
        within: Duration,
    },
    /// Copy all forums, accounts, images and published files into a folder, while people write
    ///
    /// The backup contains all messages, including private ones, and accounts with password hashes. What is
    /// unchanged since the newest backup beside DIR is linked from there, and each backup is complete by itself.
    /// Every copy is verified. Exit code 6: something is missing or damaged, because no peer sent a good copy.
    Backup {
        /// A new or empty folder
        #[arg(value_name = "DIR")]
        dir: PathBuf,
        /// Use this if most hubs are lost for good: copies what the answering hub and the peers connected to
        /// it have
        #[arg(long)]
        without_majority: bool,
    },
    /// Add the forums, accounts, images and published files of a backup to this group
    ///
    /// Messages, accounts, sessions, sites, bounds, and owners and passwords of forums are restored. Start new hubs
    /// with --await-restore, so that no visitor comes first and all ids stay. In a group that is in use, it adds
    /// what is missing, repairs what is damaged, and keeps what was written since. If it is interrupted, run it
    /// again. What a newer backup in the same folder knows to be erased or revoked stays so. Exit code 1: something
    /// was left out.
    Restore {
        /// The folder with the backup, or the tar file from the dashboard
        #[arg(value_name = "DIR")]
        dir: PathBuf,
        /// Afterwards compare everything with the backup, message by message. For a new group that exists
        /// only for this test: it then sends no mail and calls no webhook. Exit code 1: something differs
        #[arg(long)]
        drill: bool,
    },
    /// List tasks that no peer has answered yet, oldest first
    Tasks {
        /// Only tasks of this forum, such as `12` or `f12`
        #[arg(long, value_name = "ID")]
        forum: Option<ForumRef>,
        /// Maximum number to list
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Show the next ids of messages, tasks, users and forums
    Ids,
    /// Show or change limits on what the hubs store. They are the same on all hubs
    #[command(subcommand)]
    Bounds(BoundsCommand),
    /// Publish files that all hubs serve: scripts, styles, images
    #[command(subcommand)]
    Static(StaticCommand),
    /// Add the forums and accounts of an AtomJump server to this group, while people write in other forums
    ///
    /// `loop-peer export --for-hubs` creates the file. If this is interrupted, run it again: it continues,
    /// because its progress is saved next to the file. Forums that already have messages in this group are
    /// left out. An account whose e-mail address already has one here is joined with it if the address is
    /// confirmed, and otherwise left out.
    Import {
        /// The file
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Give an account a new password, or delete it
    #[command(subcommand)]
    Account(AccountCommand),
    /// Create and manage sites: their settings, moderators, bans and inboxes, and who may make them
    #[command(subcommand)]
    Site(SiteCommand),
    /// Keep an encrypted archive on peers, from which one key brings a lost server back
    #[command(subcommand)]
    Archive(ArchiveCommand),
    /// Erase a message, an image or a person from every hub and peer, or set for how long messages are kept
    #[command(subcommand)]
    Erase(EraseCommand),
    /// Keep a site, a forum, or all forums with a password off volunteers' machines
    ///
    /// Confined forums and their images are stored only on anchors, and on the peers that `confine allow` names.
    #[command(subcommand)]
    Confine(ConfineCommand),
    /// Invite academics' devices to the closed circle, list and ban them, and delist papers
    #[command(subcommand)]
    Device(DeviceCommand),
    /// Show or change the options that hold for all hubs, such as the mail settings
    #[command(subcommand)]
    Config(ConfigCommand),
    /// List the hubs' background duties, such as erasure, mail and the archive, with their last success and error
    Duties,
    /// End a problem that you have decided to live with. It comes back if its cause does
    Accept {
        /// The problem
        problem: Acceptable,
    },
    /// Check all copies of forums, images and published files, and each hub's own files, and repair the damaged ones
    ///
    /// The hubs also do this by themselves, once a week. Exit codes: 0 all is intact or was repaired, 1 damage
    /// remains, 6 some copies could not be checked.
    Check,
    /// Decrypt the private messages that a recovery or an import had no key for
    ///
    /// Exit codes: 0 none is left, 1 some need another key or are damaged, 6 some forums could not be read.
    Decrypt {
        /// The file `message.key` in a backup of the old server, or in its folder `anchor`
        #[arg(value_name = "FILE")]
        key_file: PathBuf,
    },
    /// Move an AtomJump server in, from its dump and its folder of images
    ///
    /// It ends with a report of what came over, what did not, and what to do next. If it is interrupted, run it again in
    /// the same folder. Exit codes: 0 done, 1 the hubs have left something out, 6 not finished, 7 nothing was
    /// imported, because the dump is unreadable or has warnings.
    MoveIn(MoveInArgs),
    /// Write this server as SQL and images for an AtomJump server
    ///
    /// It writes only what every visitor may read, and lists what it leaves out. Exit codes: 0 done, 6 some forums or images
    /// could not be read.
    MoveOut(MoveOutArgs),
    /// Turn the images of imported messages into uploads, so that erasures reach them, and volunteers cannot read private ones
    ///
    /// The images keep their addresses. Published files of the same names are removed.
    AdoptImages {
        /// The old server's folder `images/im`. Without it, the files that an earlier import has published are taken
        #[arg(value_name = "DIR")]
        dir: Option<PathBuf>,
    },
    /// Show or change whether AtomJump's plugins may change the texts of messages
    ///
    /// Only the plugins of a peer that is listed in --plugin-peers and trusted by `confine allow` can do so.
    PluginTexts {
        /// The new setting
        switch: Option<Switch>,
    },
    /// Replace the server's secrets after a leak, and end the sessions and codes that they have granted
    ///
    /// It says who will notice, and asks. Old messages stay readable. If it is interrupted, run it again. Exit codes: 0 done,
    /// 6 the hubs have not finished.
    Rotate(rotate::RotateArgs),
    /// Show the hubs' time, or confirm it after a jump
    #[command(subcommand)]
    Clock(ClockCommand),
    /// Print a link that logs your browser in to the dashboard. It works once, within 15 minutes
    Dashboard,
    /// List accounts and the forums they own
    #[command(subcommand)]
    Accounts(AccountsCommand),
    /// List clients that the answering hub is slowing down, by limit, and peers that do not keep up
    Limits {
        /// Maximum number to list
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Show Socket.IO clients, their connections, and load tests
    #[command(subcommand)]
    Realtime(RealtimeCommand),
    /// Check or rebuild a hub's SQL database (--projection-url)
    ///
    /// Each hub has its own: name the hub with --hub.
    #[command(subcommand)]
    Projection(ProjectionCommand),
    /// Print a completion script for your shell
    ///
    /// The Debian package installs it for bash, zsh and fish. Otherwise, for bash: hubctl completions bash |
    /// sudo tee /etc/bash_completion.d/hubctl
    Completions {
        /// The shell
        #[arg(value_name = "SHELL")]
        shell: Shell,
    },
    /// Write manual pages for all these commands into a folder, as in the Debian package
    ManPages {
        /// The folder
        #[arg(value_name = "DIR")]
        dir: PathBuf,
    },
}

impl Command {
    /// Whether it matters which hubs are named, and with what token.
    pub fn asks_hubs(&self) -> bool {
        !matches!(self, Self::Completions { .. } | Self::ManPages { .. } | Self::Evidence { verify: Some(_) })
    }
}

fn token(text: &str) -> Result<Secret, Infallible> {
    Ok(Secret::from(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn parse(line: &str) -> Result<Args, clap::Error> {
        Args::try_parse_from(line.split(' '))
    }

    #[test]
    fn the_command_line_holds_together() {
        Args::command().debug_assert();
    }

    #[test]
    fn flags_stand_before_or_after_the_question() {
        let args = parse("hubctl --hub a:1 status --hub b:2 --json --timeout 0.5").unwrap();
        assert_eq!(args.timeout, Duration::from_millis(500));
        assert!(args.json && args.hubs.contains(&"b:2".to_owned()));
        assert_eq!(parse("hubctl ids").unwrap().hubs, ["127.0.0.1:9180"]);
    }

    #[test]
    fn changes_name_forums_and_peers_in_either_way() {
        for line in ["hubctl forum move f12 --from p2 --to p4", "hubctl forum move 12 --to 4 --from 2"] {
            let Command::Forum(ForumCommand::Move { forum, from, to }) = parse(line).unwrap().command else {
                panic!("{line}")
            };
            assert_eq!((forum.0.get(), from, to), (12, PeerRef::Id(2), PeerRef::Id(4)));
        }
        let line = "hubctl forum move f12 --from attic --to p4";
        let Command::Forum(ForumCommand::Move { from, .. }) = parse(line).unwrap().command else {
            panic!("{line}")
        };
        assert_eq!(from, PeerRef::Name("attic".into()));
        for line in [
            "hubctl forum add f12 --to p4",
            "hubctl forum reverse 12",
            "hubctl forum replicas f12 4",
            "hubctl forum read-only f12",
            "hubctl forum read-only 12 --off",
            "hubctl forum close f12",
            "hubctl forum close --name ajps_test --yes",
            "hubctl peer drain p3",
            "hubctl peer drain attic --watch --wait 600 --interval-ms 200 --json",
            "hubctl forums --peer attic --wide",
            "hubctl peer pause 3",
            "hubctl peer resume p3",
            "hubctl peer remove p3 --yes",
            "hubctl peer trust attic",
            "hubctl peer trust p7 --owner ann",
            "hubctl hub remove h3",
            "hubctl hub remove 3 --yes",
            "hubctl forums --unhealthy --peer p3",
            "hubctl invitations --open --limit 5",
            "hubctl migrations --watch --interval-ms 200 --json",
            "hubctl plan --carry-out --yes",
            "hubctl doctor --json",
            "hubctl top --limit 5 --json",
            "hubctl events --follow --limit 5",
            "hubctl verify f12 --within 5",
            "hubctl backup /var/backups/loop --json",
            "hubctl backup rescued --without-majority",
            "hubctl restore /var/backups/loop --drill",
            "hubctl completions zsh",
            "hubctl man-pages man1",
            "hubctl static publish site --prefix /x --prune --dry-run --json",
            "hubctl static list --prefix /x/",
            "hubctl static remove /a.js /images/",
            "hubctl static remove / --yes",
            "hubctl import moving.loop --json",
            "hubctl accounts list --full --limit 5",
            "hubctl accounts list --sql",
            "hubctl accounts show ann@example.org --json",
            "hubctl accounts show u414 --full",
            "hubctl account reset ann@example.org",
            "hubctl account remove ann@example.org --yes",
            "hubctl limits --limit 5 --json",
            "hubctl evidence --wide",
            "hubctl evidence --verify evidence.json",
            "hubctl invite --owner ann --qr",
            "hubctl invite --owner ann --expires 12h --uses 3 --json",
            "hubctl invite list --json",
            "hubctl invite revoke c3",
            "hubctl invite publish target/dist target/vm",
            "hubctl bounds show --wide",
            "hubctl bounds set records=2000000 session-age=90d --json",
        ] {
            parse(line).unwrap();
        }
    }

    #[test]
    fn an_owner_without_a_name_is_a_slip_and_neither_nobody_nor_somebody() {
        for line in ["hubctl peer trust attic --owner ", "hubctl forum owner f12 "] {
            assert!(parse(line).is_err() && parse(&format!("{line}ann@example.org")).is_ok(), "{line}");
        }
    }

    #[test]
    fn the_admin_token_is_never_printed() {
        let args = parse("hubctl plan --admin-token a-token-nobody-may-see").unwrap();
        assert!(args.admin_token.is_some());
        assert!(!format!("{args:?}").contains("nobody-may-see"));
    }

    #[test]
    fn nonsense_is_refused_before_anything_is_sent() {
        for line in [
            "hubctl forum show",
            "hubctl forum show 3 --name x",
            "hubctl tasks --limit 0",
            "hubctl forums --peer 0",
            "hubctl status --timeout never",
            "hubctl status --timeout 1e300",
            "hubctl destroy",
            "hubctl forum move f12 --from p2",
            "hubctl forum move f12 --from 0 --to p4",
            "hubctl forum move p12 --from p2 --to p4",
            "hubctl forum add f12",
            "hubctl forum replicas f12",
            "hubctl forum replicas f12 -1",
            "hubctl forum close",
            "hubctl forum close 12 --name ajps_test",
            "hubctl peer drain",
            "hubctl peer drain p0",
            "hubctl peer drain p3 --wait 5",
            "hubctl peer explode p3",
            "hubctl hub remove",
            "hubctl hub remove p3",
            "hubctl hub remove 0",
            "hubctl invitations --limit 0",
            "hubctl migrations --interval-ms 200",
            "hubctl migrations --watch --interval-ms 1",
            "hubctl verify",
            "hubctl verify 0",
            "hubctl plan --yes",
            "hubctl backup",
            "hubctl restore",
            "hubctl static publish",
            "hubctl static remove",
            "hubctl import",
            "hubctl accounts show",
            "hubctl accounts show ann",
            "hubctl accounts show u0",
            "hubctl limits --limit 0",
            "hubctl invite",
            "hubctl invite --owner ann --expires soon",
            "hubctl invite --owner ann --expires 7MiB",
            "hubctl invite --owner ann --uses 0",
            "hubctl invite revoke ann",
            "hubctl bounds set",
            "hubctl bounds set records",
            "hubctl bounds set records=many",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
