//! `--compat`: the exit codes of earlier releases, for scripts that were written for them.

use loop_admin::AdminError;

use crate::args::{Command, Release, subcommands::PeerCommand};

/// The result that `release` gives where today's `command` fails with `error`.
pub fn result_in(release: Release, command: &Command, error: AdminError) -> Result<(), AdminError> {
    let is_format_1 = release == Release::Format1;
    match (command, error) {
        (Command::Peer(PeerCommand::Drain { watch: false, .. }), AdminError::Impossible(_)) => Ok(()),
        (Command::Status, AdminError::Unwell(_) | AdminError::NotUrgent(_)) if is_format_1 => Ok(()),
        (Command::Verify { .. }, AdminError::Impossible(_)) if is_format_1 => Ok(()),
        (Command::Verify { .. }, AdminError::Unfinished(why)) if is_format_1 => Err(AdminError::Unequal(why)),
        (_, error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::args::Args;

    fn exit_code(words: &str, error: fn(String) -> AdminError) -> u8 {
        let args = Args::parse_from(words.split(' '));
        let result = result_in(args.compat.unwrap(), &args.command, error(String::new()));
        result.map_or_else(|error| error.exit_code(), |()| 0)
    }

    #[test]
    fn exit_codes_follow_the_named_release() {
        assert_eq!(exit_code("hubctl --compat e4db57e status", AdminError::Unwell), 0);
        assert_eq!(exit_code("hubctl --compat 6f0cca18 status", AdminError::Unwell), 5);
        assert_eq!(exit_code("hubctl --compat e4db57e verify f1", AdminError::Unfinished), 1);
        assert_eq!(exit_code("hubctl --compat e4db57e verify f1", AdminError::Unequal), 1);
        assert_eq!(exit_code("hubctl --compat 6f0cca18 peer drain p1", AdminError::Impossible), 0);
        assert_eq!(exit_code("hubctl --compat 6f0cca18 peer drain p1 --watch", AdminError::Impossible), 7);
    }
}
