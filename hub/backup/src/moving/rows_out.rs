//! Decides what an AtomJump server gets of each row of a forum. Pure.

use std::collections::BTreeSet;

use loop_atomjump::{import::is_shown, unreadable::is_ciphertext};
use loop_peer_store::zone::Zone;
use loop_proto::{
    uploads::UploadName,
    v1::{self, fact::Kind as Row},
};

/// AtomJump derives an address with this beginning from a session's id, which any client may choose. It shows a private message to
/// whoever has the address of its author or its recipient.
const SESSION_ADDRESS: &str = "192.";
/// No session has this address.
const NOBODY: &str = "0.0.0.0";
/// No password has this hash. AtomJump would give an account without one to whoever asks first.
pub const NO_PASSWORD: &str = "-";

/// Filters the rows of one forum, and notes what it has seen.
#[derive(Default)]
pub struct ForumFilter {
    /// The operator has asked for private messages and closed forums.
    pub with_private: bool,
    /// AtomJump's database has its dates in this zone.
    pub zone: Zone,
    /// A closed forum gets this as the hash of its password.
    pub password_hash: Option<String>,
    pub taken: u64,
    pub left_out: u64,
    /// The messages that are taken show these.
    pub images: BTreeSet<UploadName>,
    /// The rows that are taken name these.
    pub users: BTreeSet<u32>,
}

impl ForumFilter {
    /// Returns the row as the AtomJump server gets it, if it gets it. Users are written apart from their forums.
    pub fn pass(&mut self, row: Row) -> Option<Row> {
        let is_withheld = self.password_hash.is_some() && !self.with_private;
        match row {
            Row::ForumStored(forum) => {
                let password_hash = self.password_hash.clone();
                let forum = match is_withheld {
                    // Its name stays taken, so that nobody writes there in the belief that it is still closed.
                    true => v1::ForumStored {
                        title: String::new(),
                        group_user_id: None,
                        subscribers_limit: None,
                        ..forum
                    },
                    false => forum,
                };
                self.users.extend(forum.group_user_id);
                Some(Row::ForumStored(v1::ForumStored { password_hash, ..forum }))
            }
            Row::SubscriptionStored(subscription) if !is_withheld => {
                self.users.insert(subscription.user_id);
                Some(row)
            }
            Row::MessageStored(message) if is_shown(&message) => {
                let is_private = !message.whisper_to_address.is_empty();
                if is_withheld || is_private && !self.with_private || is_ciphertext(&message) {
                    self.left_out += 1;
                    return None;
                }
                Some(Row::MessageStored(self.take(message)))
            }
            _ => None,
        }
    }

    fn take(&mut self, mut message: v1::MessageStored) -> v1::MessageStored {
        self.taken += 1;
        message.shouted_at_s = self.zone.shown_s(message.shouted_at_s);
        self.users.extend(message.author_id.into_iter().chain(message.whisper_to_id));
        let shown = UploadName::each_in(&message.text).chain(UploadName::each_in(&message.html));
        self.images.extend(shown.map(|(name, _)| name));
        for address in [&mut message.author_address, &mut message.whisper_to_address] {
            if address.starts_with(SESSION_ADDRESS) {
                NOBODY.clone_into(address);
            }
        }
        message
    }
}

/// Returns the row of a user. Whoever has an account gets it back by "Forgot your password?".
pub fn user(id: u32, account: Option<&v1::AccountInfo>, now_s: u64) -> Row {
    Row::UserStored(v1::UserStored {
        id,
        last_ip: NOBODY.to_owned(),
        email: account.map(|account| account.email.clone()),
        alerts: true,
        balance: "0.000".to_owned(),
        created_at_s: now_s,
        updated_at_s: now_s,
        confirmed: account.is_some_and(|account| account.confirmed),
        password_hash: Some(NO_PASSWORD.to_owned()),
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[rustfmt::skip]
    fn only_what_every_visitor_may_read_is_taken_unless_the_operator_asks() {
        for (is_closed, to, with_private, is_taken) in [
            (false, "",          false, true),
            (false, "192.1.2.3", false, false),
            (false, "1.1.2.1",   false, false),
            (true,  "",          false, false),
            (false, "192.1.2.3", true,  true),
            (true,  "",          true,  true),
        ] {
            let mut filter = ForumFilter { with_private, password_hash: is_closed.then(|| "hash".into()), ..Default::default() };
            let message = v1::MessageStored {
                active: true,
                status: v1::MessageStatus::Final.into(),
                text: "Ann: http://hub/images/im/upl7-1.jpg".into(),
                author_address: "192.4.5.6".into(),
                whisper_to_address: to.into(),
                ..Default::default()
            };
            let passed = filter.pass(Row::MessageStored(message));
            assert_eq!((passed.is_some(), filter.images.len() == 1, filter.left_out == 0), (is_taken, is_taken, is_taken));
            if let Some(Row::MessageStored(row)) = passed {
                assert_eq!(row.whisper_to_address.is_empty(), to.is_empty());
                assert!(!row.author_address.starts_with("192.") && !row.whisper_to_address.starts_with("192."));
            }
        }
    }
}
