//! The table of sites on its way out of a backup. What the group has stays as it is, and so does what it has removed since.

use loop_atomjump::import::Renumbering;
use loop_proto::{
    ids::ForumKey,
    v1::{self, command::Body, site_entry::Value},
};
use loop_raft_store::machine::{HubState, sites::Entry};
use tonic::{Code, Status};

use super::{
    super::changes::fresh,
    piece::{Import, LeftOut},
};

impl Import<'_> {
    pub async fn sites(&mut self, mut part: v1::SiteEntries) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let (cx, erased) = (self.cx, self.erased());
        let (ranges, last) = (self.ranges(&erased), self.state.had.unwrap_or_default().message_last);
        let changes = cx.log.read(|state| {
            part.entries.retain_mut(|entry| !erased.has_entry(state, entry));
            let entries = part
                .entries
                .into_iter()
                .filter_map(|entry| renumbered(entry, Renumbering::new(&ranges), last));
            changes(state, &mut self.state, entries)
        });
        for change in changes {
            match self.propose(Body::ChangeSites(change), None).await {
                Err(no) if no.code() == Code::ResourceExhausted => {
                    return Err(Status::failed_precondition(
                        "the backup's sites need more room than these hubs give them: raise `sites` or `sites-bytes` with `hubctl bounds set`, and run this again",
                    ));
                }
                restored => restored?,
            }
        }
        Ok(None)
    }
}

/// The commands that restore entries. They come in the order of their scopes.
fn changes(
    state: &HubState,
    import: &mut v1::ImportState,
    entries: impl Iterator<Item = v1::SiteEntry>,
) -> Vec<v1::ChangeSites> {
    let mut changes: Vec<v1::ChangeSites> = Vec::new();
    for entry in entries.filter_map(Entry::from_wire) {
        let (sites, scope) = (state.sites(), entry.key.scope);
        let forum = |id| state.forum_by_key(ForumKey(id));
        let is_reopened =
            forum(scope.0).is_some_and(|forum| u64::from(forum.get()) >= import.first_new_forum_id);
        if is_reopened || sites.of_scope(scope).next().is_none() {
            import.added_scope = scope.to_bytes();
        }
        let has_site =
            sites.site(scope).is_some() || changes.last().is_some_and(|change| change.scope == scope.0[..]);
        let is_wanted = match &entry.value {
            // A backup leaves out forums with nothing in them.
            Value::Forum(_) => {
                has_site && forum(entry.key.id).is_some() && sites.of_forum(ForumKey(entry.key.id)).is_none()
            }
            // A ban that is gone was lifted, and a held message was decided on.
            _ if import.is_repeated && import.added_scope != scope.0[..] => false,
            // A new group has a default one.
            Value::Policy(_) => sites.all().len() == 0,
            _ if sites.get(&entry.key).is_some() => false,
            Value::Site(_) | Value::Erasure(_) => true,
            Value::DeletedFile(_) => entry.expires_at_s == 0,
            Value::Identity(identity) => has_site && sites.of_identity(identity.user_id).is_none(),
            _ => has_site || forum(scope.0).is_some(),
        };
        match changes.last_mut().filter(|change| change.scope == scope.0[..]) {
            _ if !is_wanted => {}
            Some(change) => change.store.push(entry.to_wire()),
            None => changes.push(v1::ChangeSites {
                scope: scope.to_bytes(),
                store: vec![entry.to_wire()],
                ..Default::default()
            }),
        }
    }
    changes
}

/// The entry with the ids that users and messages have here. `last` is the backup's highest message id.
fn renumbered(mut entry: v1::SiteEntry, ids: Renumbering<'_>, last: u32) -> Option<v1::SiteEntry> {
    for user in entry.users_mut().into_iter().filter(|user| **user != 0) {
        *user = ids.user(*user)?;
    }
    match entry.value.as_mut()? {
        Value::Forum(forum) => forum.pinned_message_id = ids.message(forum.pinned_message_id).unwrap_or(0),
        Value::Held(held) => held.reply_to = ids.message(held.reply_to).unwrap_or(0),
        Value::Report(item) | Value::Private(item) => item.message_id = ids.message(item.message_id)?,
        Value::Erasure(erasure) => erasure.through_record = 0,
        Value::Purge(purge) => {
            let through = ids.message(purge.before_message_id.saturating_sub(1).min(last))?;
            (purge.before_message_id, purge.through_record) = (through.saturating_add(1), 0);
        }
        _ => {}
    }
    Some(entry)
}
