//! What operators are told to do about damaged data. A hub in a group is replaced, and a hub that is alone has to recover.

use std::{fs, path::Path};

use loop_hub_consensus::config::ConsensusConfig;
use loop_proto::hub_folder::JOIN_STRING;
use loop_raft_store::log_store::REPLACE;

/// What the operator of a standalone server does about damage.
pub const RECOVER: &str = "stop the hub, and run its usual command line with `recover` at the end, as in `loop-hub --standalone \
    recover`. That uses the hub's newest daily backup, and `recover --backup DIR` uses another";

/// Follows [`RECOVER`] if the replicated state may be damaged, because an archive is newer than any backup.
const PREFER_ARCHIVE: &str = "If the Raft log or a snapshot is affected, and peers keep the archive, that loses less: move the \
    data folder away, keep the backups in it, and use `recover --key-file FILE` instead";

/// The choices of an operator whose standalone server has lost its log, each on a line.
pub const LOST_LOG: &str = "Do one of these:
  - If the files were moved, or their disk is not mounted, bring them back.
  - If peers keep the archive, recover from it, because that loses least.
    Move the data folder away, but do not delete it: it may have your backups.
    Then add `recover --key-file FILE` to the hub's usual command.
  - Otherwise add `recover` to the usual command, as in `loop-hub --standalone recover`.
    That uses the newest daily backup. `recover --backup DIR` uses another one.";

/// The words with which the storage layers begin their advice.
const ADVICE_BEGINS: [&str; 4] = [
    ". This hub must not serve",
    ". Replace this hub",
    ", or replace this hub",
    ". Start this hub again, and if",
];
/// The words with which they name the damaged part. What Raft puts before them helps nobody.
const PARTS: [&str; 2] = ["the Raft log in ", "the snapshot "];

/// The words with which they say that `--node-id` does not fit the folder.
pub const OTHER_HUB: &str = "this is the folder of";
/// They say this where `--log-engine` does not fit the folder.
pub const OTHER_ENGINE: &str = "configure that engine";

/// The addresses of the group's hubs, as the data folder last noted them. That file stays readable when the log is damaged.
pub fn noted_hubs(data_dir: &Path) -> Option<String> {
    let text = fs::read_to_string(data_dir.join(JOIN_STRING)).ok()?;
    Some(text.split_once('/')?.0.to_owned())
}

/// Whether no other hub has what this one has.
pub fn is_alone(config: &ConsensusConfig) -> bool {
    config.cluster.len() == 1
        && noted_hubs(&config.data_dir).map_or(config.join.is_none(), |hubs| !hubs.contains(','))
}

/// What to do about damage to the log or the snapshot.
pub fn remedy(is_alone: bool) -> String {
    if is_alone { format!("{RECOVER}. {PREFER_ARCHIVE}") } else { format!("replace this hub: {REPLACE}") }
}

/// The part of a storage error that says what is wrong.
pub fn cause(error: &str) -> &str {
    let end = ADVICE_BEGINS.iter().filter_map(|words| error.find(words)).min().unwrap_or(error.len());
    let start = PARTS.iter().filter_map(|words| error[..end].find(words)).min().unwrap_or(0);
    &error[start..end]
}

#[cfg(test)]
mod tests {
    use loop_raft_store::log_store::{Corruption, LogError};

    use super::*;

    #[test]
    fn the_cause_of_damage_has_neither_rafts_words_nor_advice() {
        let damage =
            Corruption { dir: "/log".into(), index: Some(7), place: "db".into(), what: "odd".into() };
        assert_eq!(
            cause(&format!("when Read Logs: {damage}")),
            "the Raft log in /log is corrupt at entry 7 (db): odd"
        );
        let other = LogError::OtherEngine { dir: "/log".into(), found: "sled" }.to_string();
        assert_eq!(cause(&other), "/log holds a log of the sled engine; configure that engine");
    }
}
