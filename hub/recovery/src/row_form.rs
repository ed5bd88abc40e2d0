//! Decides whether a rebuilt database has a message in plain or encrypted.
//!
//! Fingerprints cover only the plaintext, and the state knows only which kinds of rows a forum has encrypted. Yet the anchor needs the
//! same bytes as the other replicas, and must not have plaintext that the hubs take for encrypted: volunteers would get copies of it.

use loop_atomjump::encryption::{has_recipient, is_blank};
use loop_proto::v1;
use loop_raft_store::machine::{Forum, HubState};

/// How the hubs treat messages of one kind in one forum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// They have never encrypted one, and would not do so now.
    Plain,
    /// They have encrypted none yet. Their background pass will store all of them again.
    Pending,
    /// They encrypt all of them.
    Encrypted,
    /// They have stopped encrypting them, because the forum was confined or opened. So the replicas have both forms.
    Mixed { is_private: bool },
}

impl Form {
    pub fn of(state: &HubState, forum: &Forum, row: &v1::MessageStored) -> Self {
        let has_encrypted = state.rows_ever_encrypted(forum).covers(row);
        let encrypts_now = state.rows_to_encrypt(forum).covers(row);
        match (has_encrypted, encrypts_now) {
            _ if is_blank(row) => Self::Plain,
            (false, false) => Self::Plain,
            // A recovery does not tell the state of hidden rows, so no pass may come for them.
            (false, true) if row.active => Self::Pending,
            (_, true) => Self::Encrypted,
            (true, false) => Self::Mixed { is_private: has_recipient(row) || !state.is_open_to_all(forum) },
        }
    }

    /// Whether to encrypt a row. `is_exact` says that its source has the bytes that the other replicas have.
    pub const fn encrypts(self, came_encrypted: bool, is_exact: bool) -> bool {
        match self {
            Self::Plain => false,
            Self::Pending => came_encrypted,
            Self::Encrypted => true,
            Self::Mixed { is_private } => came_encrypted || is_private && !is_exact,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Form::*, *};

    #[test]
    fn a_replica_keeps_its_bytes_and_a_backup_brings_no_private_plaintext() {
        let confined = Mixed { is_private: true };
        let opened = Mixed { is_private: false };
        for (case, form, came_encrypted, is_exact, expected) in [
            ("a public message", Plain, false, false, false),
            ("a private message of a backup", Encrypted, false, false, true),
            ("a stale page from before the pass", Encrypted, false, true, true),
            ("encrypted in the lost time", Pending, true, false, true),
            ("written before the confinement", confined, true, true, true),
            ("written during it", confined, false, true, false),
            ("a backup does not say when", confined, false, false, true),
            ("everybody may read it now", opened, false, false, false),
        ] {
            assert_eq!(Form::encrypts(form, came_encrypted, is_exact), expected, "{case}");
        }
    }
}
