//! The arguments of `hubctl rotate`.

use clap::Args;

/// What is replaced.
#[derive(Clone, Debug, Args)]
pub struct RotateArgs {
    /// First replace the group secret, the recovery key and the admin token, and log everybody out of their accounts. Each hub restarts
    #[arg(long)]
    pub all: bool,
    /// Also replace the keys of single sign-on that websites use. Their users cannot sign on until the website has the new key
    #[arg(long)]
    pub sign_on_keys: bool,
    /// Also log everybody out of their accounts, after you have changed the group secret or the admin token by hand
    #[arg(long, conflicts_with = "all")]
    pub accounts: bool,
    /// Do not ask
    #[arg(long)]
    pub yes: bool,
}
