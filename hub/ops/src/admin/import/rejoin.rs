//! Brings the forums of a site that was removed back into it, and completes conversations from their messages.
//!
//! The state says which forums need this, so an interrupted restore finds the rest.

use futures::future::try_join_all;
use loop_atomjump::import::Renumbering;
use loop_hub_fleet::integrity::Checker;
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{
    Forum, HubState,
    sites::{Entry, Key, Kind, Value},
};
use tonic::Status;

use super::{
    super::{changes::fresh, checks::if_readable},
    piece::{Import, LeftOut},
};

/// Forums in one piece, which share the log's syncs.
const AT_ONCE: usize = 16;

impl Import<'_> {
    /// Takes the next forums behind the one with the id `after`.
    pub async fn rejoin(&mut self, after: u32) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let forums: Vec<Forum> = self.cx.log.read(|state| {
            let is_due =
                |forum: &&Forum| former_site(state, forum.key).is_some() || lacks_conversation(state, forum);
            state.forums_after(after).filter(is_due).take(AT_ONCE).cloned().collect()
        });
        self.state.rejoined_through = forums.last().map_or(0, |forum| forum.id.get());

        let last = self.state.had.unwrap_or_default().message_last;
        let last = Renumbering::new(&self.ranges(&self.erased())).message(last).unwrap_or(0);
        let done = try_join_all(forums.iter().map(|forum| self.complete(forum, last))).await?;
        let unread = forums.iter().zip(&done).filter(|(_, begun)| begun.is_none());
        let unread: Vec<String> = unread.map(|(forum, _)| forum.id.to_string()).collect();
        self.totals().conversations += done.into_iter().flatten().sum::<u64>();
        self.totals().forums_left_out += unread.len() as u64;
        Ok((!unread.is_empty()).then(|| {
            format!(
                "the newest conversations in {}: no connected peer has an intact copy. See `hubctl check`, and restore again",
                unread.join(", ")
            )
        }))
    }

    /// `last` is the backup's last message. Returns how many conversations are new; `None`: the forum cannot be read.
    async fn complete(&self, forum: &Forum, last: u32) -> Result<Option<u64>, Status> {
        let (log, own) = (&self.cx.log, Scope::of_forum(forum.key));
        let former = log.read(|state| former_site(state, forum.key));
        if let Some((site, entry)) = former.clone() {
            self.change(site, &[Entry::new(site, own.0, Value::Forum(Box::new(entry)))], &[]).await?;
        }
        let Some(site) = log.read(|state| state.sites().of_forum(forum.key)) else { return Ok(Some(0)) };

        // Outside desks, staff may have taken the backup's messages out of the inbox on purpose.
        let mut after = if log.read(|state| state.sites().is_desk(site)) { 0 } else { last };
        let (mut checker, mut begun) = (Checker::new(log, &self.cx.mesh, forum.id), 0);
        for peer in Vec::from_iter(forum.serving()) {
            while after < u32::MAX
                && let Some((rows, through)) = if_readable(checker.intact_page(peer, after).await)?
            {
                let entries = log.read(|state| state.derive_conversations(forum.key, &rows));
                begun += log.read(|state| new_conversations(state, &entries));
                self.change(site, &entries, &[]).await?;
                after = through;
            }
        }
        if after < u32::MAX {
            return Ok(None);
        }

        if let Some((_, entry)) = former {
            // The site has handed its retention down, which would go on deleting after the owner has chosen a longer one.
            let [retention, of_site] =
                log.read(|state| [own, site].map(|scope| state.sites().retention(scope)));
            let mut remove = vec![Entry::of(own, Value::FormerSite(entry))];
            remove.extend((retention == of_site).then(|| Entry::of(own, Value::Retention(retention))));
            self.change(own, &[], &remove).await?;
        }
        Ok(Some(begun))
    }
}

/// How many of these entries are conversations that the group lacks.
pub(super) fn new_conversations(state: &HubState, entries: &[Entry]) -> u64 {
    let is_new =
        |entry: &&Entry| entry.key.kind == Kind::Conversation && state.sites().get(&entry.key).is_none();
    entries.iter().filter(is_new).count() as u64
}

/// The site that a forum has lost, if it is back, and the forum's entry there.
fn former_site(state: &HubState, key: ForumKey) -> Option<(Scope, v1::SiteForum)> {
    let (sites, note) = (state.sites(), Key::new(Scope::of_forum(key), Kind::Restoration, 0));
    let Value::FormerSite(entry) = &sites.get(&note)?.value else { return None };
    let site = Scope::of_prefix(entry.name.as_bytes()).filter(|site| sites.site(*site).is_some())?;
    sites.of_forum(key).is_none_or(|home| home == site).then(|| (site, entry.clone()))
}

/// Whether a forum is at a desk, and its newest message is in no conversation.
fn lacks_conversation(state: &HubState, forum: &Forum) -> bool {
    let sites = state.sites();
    let Some(desk) = sites.of_forum(forum.key).filter(|site| sites.is_desk(*site)) else { return false };
    let conversation =
        sites.forum(desk, forum.key).and_then(|own| sites.conversation(desk, own.visitor, forum.key));
    let newest = state.known_messages(forum.id).and_then(|known| Some(known.messages().next_back()?.id));
    newest.is_some_and(|id| conversation.is_none_or(|one| !one.message_ids.contains(&id)))
}
