//! `scale`: how what a hub does all the time grows with forums, sessions and peers.

use std::process::ExitCode;

use clap::Parser;
use loop_benches::scale::{self, Options};

/// Makes the hubs' agreed state at several sizes, up to a million forums and sessions on a thousand peers, and prints what a leader does
/// all the time, for how long the state is locked, what a snapshot adds, and what is in memory.
///
/// No hub is started and nothing is written to disk. A million forums and sessions take some 3 GiB of memory.
#[derive(Debug, Parser)]
#[command(name = "scale", version)]
struct Args {
    #[command(flatten)]
    options: Options,
    /// Print a JSON object in place of the table
    #[arg(long)]
    json: bool,
    /// In place of all that, measure what so many sites cost, each with ten bans
    #[arg(long, conflicts_with = "json", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    sites: Option<u32>,
}

fn main() -> ExitCode {
    let args = Args::parse();
    if let Some(sites) = args.sites {
        println!("{}", scale::sites::run(sites));
        return ExitCode::SUCCESS;
    }
    match scale::run(&args.options) {
        Ok(found) => {
            println!("{}", if args.json { found.json().to_string() } else { found.text() });
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("scale: {error:#}");
            ExitCode::FAILURE
        }
    }
}
