//! The digest of a forum's rows, or of all users: the same on every replica at the same position.

use loop_proto::{digest::Digester, v1::fact::Kind};

use super::super::store::Snapshot;
use crate::{BackendError, Digest, Scope};

/// Goes through the rows once.
pub fn digest<E: From<BackendError>>(
    rows: &Snapshot,
    scope: Scope,
    mut check: impl FnMut() -> Result<(), E>,
) -> Result<Digest, E> {
    let mut digester = Digester::default();
    match scope {
        Scope::Forum(forum) => {
            let forum = forum.get();
            if let Some(row) = rows.forum(forum)? {
                digester.add(Kind::ForumStored(row));
            }
            for row in rows.subscriptions(forum)? {
                digester.add(Kind::SubscriptionStored(row));
            }
            rows.each_message(forum, |row| {
                digester.add(Kind::MessageStored(row));
                check()
            })?;
        }
        Scope::Directory => {
            rows.each_user(&rows.user_ids()?, |row| {
                digester.add(Kind::UserStored(row));
                check()
            })?;
        }
    }
    Ok(digester.finish())
}
