//! `hubctl invite` as it is typed.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};
use loop_proto::{ids::typed, v1::BoundUnit};

use crate::amount::Amount;

/// Create a join code for somebody's machines, or manage existing codes.
#[derive(Clone, Debug, Args)]
#[command(subcommand_negates_reqs = true)]
pub struct Invite {
    /// Owner of the machine: copies of a forum are spread over different owners
    #[arg(long, value_name = "NAME", required_unless_present = "archive_only")]
    pub owner: Option<String>,
    /// How long the code is valid: 7d, 12h or 30min
    #[arg(long, value_name = "TIME", default_value = "7d", value_parser = time)]
    pub expires: Duration,
    /// Number of machines that can join with it
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub uses: u32,
    /// The machine keeps only the encrypted archive, and gets nothing that it could read
    #[arg(long)]
    pub archive_only: bool,
    /// Also show the link as a QR code, for a phone's camera
    #[arg(long)]
    pub qr: bool,
    /// List or revoke join codes, or publish the downloads of their page
    #[command(subcommand)]
    pub command: Option<InviteCommand>,
}

/// What may become of join codes.
#[derive(Clone, Debug, Subcommand)]
pub enum InviteCommand {
    /// List the join codes, newest first: owner, validity, and the machines that have used them
    List,
    /// Revoke a join code. Machines that have joined with it stay until `hubctl peer remove`
    Revoke {
        /// The code's number, such as `3` or `c3`
        #[arg(value_name = "CODE", value_parser = number)]
        code: u32,
    },
    /// Publish the downloads that the invitation page offers: `hubctl invite publish target/dist target/vm`
    ///
    /// Takes from a folder the packages of peer and device, the archives of the programs, and loop-peer-small.ova. Name other images
    /// of the virtual machine as files. Each file replaces the download for the same system.
    Publish {
        /// Folders or files that `make dist` and `make vm` have written
        #[arg(value_name = "PATH", required = true)]
        paths: Vec<PathBuf>,
    },
}

pub(super) fn time(text: &str) -> Result<Duration, String> {
    match text.parse::<Amount>() {
        Ok(Amount { value, unit: BoundUnit::Ms }) if value > 0 => Ok(Duration::from_millis(value)),
        _ => Err("a time, as 7d, 12h or 30min".to_owned()),
    }
}

fn number(text: &str) -> Result<u32, String> {
    typed(text, 'c').ok_or_else(|| {
        "a join code is named by its number, as 3 or c3; `hubctl invite list` shows it".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_types_no_time_is_told_of_times_and_not_of_sizes() {
        assert_eq!(time("30min"), Ok(Duration::from_secs(1800)));
        for text in ["1m", "512MiB", "0d", "7"] {
            assert_eq!(time(text).unwrap_err(), "a time, as 7d, 12h or 30min", "{text}");
        }
    }
}
