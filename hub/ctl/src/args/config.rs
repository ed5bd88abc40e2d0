//! The arguments of `hubctl config`.

use clap::Subcommand;

/// What to do with the cluster's configuration.
#[derive(Clone, Debug, Subcommand)]
pub enum ConfigCommand {
    /// Show each option, its value, and where that comes from
    Show,
    /// Change options on all hubs, without a restart
    ///
    /// All changes are made, or none. They hold until they are changed here again, or a hub is started with a new value.
    Set {
        /// Options of loop-hub, such as replicas=2. The value - is read from standard input, which keeps a password out of `ps`:
        /// smtp-url=-
        #[arg(value_name = "NAME=VALUE", required = true)]
        changes: Vec<String>,
    },
    /// Give options their defaults on all hubs, whatever the hubs were started with
    ///
    /// To stop sending mail, name both smtp-url and mail-from.
    Unset {
        /// Options of loop-hub
        #[arg(value_name = "NAME", required = true)]
        names: Vec<String>,
    },
    /// Send a test mail, and wait for the mail server's answer
    TestMail {
        /// The recipient
        #[arg(value_name = "ADDRESS")]
        to: String,
    },
}
