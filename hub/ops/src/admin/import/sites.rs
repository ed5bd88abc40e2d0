//! The table of sites on its way out of a backup. What the group has stays as it is, and so does what it has removed since.

use std::sync::Arc;

use loop_atomjump::import::Renumbering;
use loop_proto::{
    ids::ForumKey,
    sites::Scope,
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
        let (changes, outdated) = cx.log.read(|state| {
            part.entries.retain_mut(|entry| !erased.has_entry(state, entry));
            let entries = part
                .entries
                .into_iter()
                .filter_map(|entry| renumbered(entry, Renumbering::new(&ranges), last));
            let entries: Vec<_> = entries.filter_map(Entry::from_wire).collect();
            let is_later = !self.state.is_repeated && !self.state.is_older;
            let outdated = entries.iter().filter(|entry| is_later && has_other_access(state, entry));
            let outdated: Vec<String> = outdated.map(|entry| entry.key.scope.site_id()).collect();
            (changes(state, &mut self.state, entries), outdated)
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
        self.totals().accounts_left_out += outdated.len() as u64;
        Ok((!outdated.is_empty()).then(|| {
            format!(
                "the moderators, bots and keys of the sites {}: they differ here, and stay. Let their owners check them on /sites",
                outdated.join(", ")
            )
        }))
    }
}

/// Whether the site exists here, and lets in somebody else than the backup's does.
fn has_other_access(state: &HubState, entry: &Entry) -> bool {
    let (Value::Site(saved), Some(here)) = (&entry.value, state.sites().site(entry.key.scope)) else {
        return false;
    };
    (&saved.moderators, &saved.bots, &saved.keys) != (&here.moderators, &here.bots, &here.keys)
}

/// The commands that restore entries. They come in the order of their scopes.
fn changes(state: &HubState, import: &mut v1::ImportState, entries: Vec<Arc<Entry>>) -> Vec<v1::ChangeSites> {
    let mut changes: Vec<v1::ChangeSites> = Vec::new();
    for entry in entries {
        let (sites, scope) = (state.sites(), entry.key.scope);
        let forum = |id| state.forum_by_key(ForumKey(id));
        let is_reopened =
            |id| forum(id).is_some_and(|forum| u64::from(forum.get()) >= import.first_new_forum_id);
        // The forum of that name here is somebody else's.
        let is_refused = |id: [u8; 16]| import.refused.iter().any(|key| *key == id[..]);
        if is_refused(scope.0) || matches!(entry.value, Value::Forum(_)) && is_refused(entry.key.id) {
            continue;
        }
        let is_forum_reopened = is_reopened(entry.key.id);
        if is_reopened(scope.0) || sites.of_scope(scope).next().is_none() {
            import.added_scope = scope.to_bytes();
        }
        let has_site =
            sites.site(scope).is_some() || changes.last().is_some_and(|change| change.scope == scope.0[..]);
        let is_settled = import.is_repeated && import.added_scope != scope.0[..];
        let is_wanted = match &entry.value {
            // It has left the site since.
            Value::Forum(_) if is_settled && !is_forum_reopened => false,
            // A backup leaves out forums with nothing in them.
            Value::Forum(_) => {
                has_site && forum(entry.key.id).is_some() && sites.of_forum(ForumKey(entry.key.id)).is_none()
            }
            // A ban that is gone was lifted, and a held message was decided on.
            _ if is_settled => false,
            // A new group has a default one.
            Value::Policy(_) => sites.all().len() == 0,
            Value::Confinement(record) if scope == Scope::GROUP => record.confined || sites.all().len() == 0,
            _ if sites.get(&entry.key).is_some() => false,
            Value::Site(_) | Value::Erasure(_) | Value::Confinement(_) => true,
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
        Value::Conversation(conversation) => {
            conversation.message_ids =
                conversation.message_ids.iter().filter_map(|id| ids.message(*id)).collect();
            conversation.question_id = ids.message(conversation.question_id).unwrap_or(0);
        }
        Value::Erasure(erasure) => erasure.through_record = 0,
        Value::Purge(purge) => {
            let through = ids.message(purge.before_message_id.saturating_sub(1).min(last))?;
            (purge.before_message_id, purge.through_record) = (through.saturating_add(1), 0);
        }
        _ => {}
    }
    Some(entry)
}
