//! The beginning and the end of an import: where its ids go, and whether the group has had the same backup before.

use loop_proto::v1::{self, backup_step::Step, command::Body};
use loop_raft_store::machine::HubState;
use tonic::{Code, Status};

use super::{
    super::changes::fresh,
    erased::restorations,
    id_ranges::{SPARE, first_uncovered, raised, users_raised},
    merge::{self, Order, is_within, knows_deletions},
    piece::{Import, LeftOut, damaged, too_high},
};
use crate::health::DRILL;

/// How often it is tried to set numbers apart before people have taken some of them.
const TRIES: u32 = 5;

const NOT_NEW: &str = "this group is in use, so the old ids cannot be kept. If `hubctl forums` lists the old forums, it is \
                       migrated already. Otherwise start new hubs with empty data folders, and let no visitor write and no new \
                       peer join before `loop-migrate` asks for a peer";
const DELETIONS_UNKNOWN: &str = "a later backup was restored here, and the hubs do not know what was deleted between the two. \
                                 Nothing was restored. Restore the later one once more, \
                                 and then this one. If that is refused too, restore this one into a new server";
const IN_USE: &str = "this server was in use before, so it goes on sending mail and calling webhooks: write no test messages here";

impl Import<'_> {
    /// Finds a place for the file's ids. Those of a backup that have a place here already keep it.
    pub async fn head(&mut self, head: v1::ImportHead) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        self.state.had = Some(head);
        self.state.first_new_forum_id = self.cx.log.read(HubState::ids).forum;
        if self.state.backup_of.is_none() {
            return self.set_ids_apart(head, None).await.map(|_| None);
        }
        let order = self.order(head);
        // Hubs and hubctl of release 1.0.0 read this.
        self.state.is_faithful = true;
        self.state.is_repeated = order.is_repeated();
        (self.state.is_older, self.state.is_later) = (order == Order::Earlier, order == Order::Later);
        if order == Order::Earlier && !knows_deletions(head, &self.erased().notes) {
            return Err(Status::failed_precondition(DELETIONS_UNKNOWN));
        }
        // A server with people of its own may be in service, and a comparison must not silence it.
        let is_unused =
            self.cx.log.read(|state| state.accounts().is_empty() && state.sites().all().len() == 0);
        if self.state.is_drill && order == Order::First && is_unused {
            self.propose(Step::Drill(true), None).await?;
        }
        while let Some(uncovered) = self.uncovered(head) {
            self.set_ids_apart(uncovered, self.state.backup_of).await?;
            fresh(self.cx).await?;
        }
        Ok(None)
    }

    /// Returns the lowest ids of a file that have no place here yet, or `None` if all have one.
    pub fn uncovered(&self, head: v1::ImportHead) -> Option<v1::ImportHead> {
        let places = self.erased().places;
        let had = || places.iter().map(|range| range.had);
        let messages = had().map(|had| (had.message_first, had.message_last));
        let (message_first, message_last) =
            first_uncovered((head.message_first, head.message_last), messages);
        let users = had().map(|had| (had.user_first, had.user_last));
        let (user_first, user_last) = first_uncovered((head.user_first, head.user_last), users);
        let is_covered = message_first == 0 && user_first == 0 && !places.is_empty();
        (!is_covered).then_some(v1::ImportHead { message_first, message_last, user_first, user_last })
    }

    /// Tells hubctl what earlier backups have brought, if this is a later one.
    pub async fn survey(&mut self, head: v1::ImportHead) -> Result<v1::ImportReply, Status> {
        fresh(self.cx).await?;
        self.state.had = Some(head);
        if self.order(head) != Order::Later {
            return Ok(v1::ImportReply::default());
        }
        let erased = self.erased();
        let restored_forums = self.cx.log.read(|state| {
            state
                .forums()
                .filter(|forum| erased.has_history(state, forum.id))
                .map(|forum| forum.id.get())
                .collect()
        });
        let (unfinished, finished): (Vec<_>, Vec<_>) =
            erased.notes.into_iter().partition(|of| of.is_unfinished);
        let earlier = if finished.is_empty() { unfinished } else { finished };
        Ok(v1::ImportReply { earlier, restored_forums, ..Default::default() })
    }

    /// Settles whose backup it is, and how it relates to those before.
    fn order(&mut self, head: v1::ImportHead) -> Order {
        let own = self.cx.log.group_id();
        if self.state.backup_of == Some(own) && self.cx.log.read(|state| has_diverged(state, own, head)) {
            self.state.backup_of = Some(diverged_from(own));
        }
        let erased = self.erased();
        if erased.keeps_ids { Order::Own } else { merge::order(head, self.state.made_at_ms, &erased.notes) }
    }

    /// The numbers stay as they are where the group has given out none of them yet. `noted_for`: the group of a backup.
    pub async fn set_ids_apart(
        &mut self,
        head: v1::ImportHead,
        noted_for: Option<u64>,
    ) -> Result<v1::Restoration, Status> {
        for tried in 0..TRIES {
            fresh(self.cx).await?;
            let next = self.cx.log.read(HubState::ids);
            let spare = if tried == 0 { 0 } else { SPARE };
            let (mut apart, mut of) = place(head, (next.message, next.user), spare).ok_or_else(too_high)?;
            let placed = match noted_for {
                None => self.propose(Body::SetIdsApart(apart), None).await,
                Some(group_id) => {
                    if head.message_first == 0 {
                        // The note is stored under a message id of its own.
                        let id = u32::try_from(next.message + u64::from(spare)).map_err(|_| too_high())?;
                        (apart.message_first, apart.message_last, of.messages_raised) = (id, id, id);
                    }
                    self.note(apart, v1::Restoration { group_id, ..of }).await
                }
            };
            match placed {
                Ok(()) => {
                    let (messages, users, users_below) =
                        (of.messages_raised, of.users_raised, of.users_raised_below);
                    (self.state.messages_raised, self.state.users_raised) = (messages, users);
                    self.state.users_raised_below = users_below;
                    tracing::info!(
                        messages,
                        users,
                        users_below,
                        "an operator imports a server; its numbers are raised by these"
                    );
                    return Ok(of);
                }
                Err(no) if no.code() == Code::Aborted => {}
                Err(no) => return Err(no),
            }
        }
        Err(Status::unavailable(
            "people write faster than numbers can be set apart: try again when less is written",
        ))
    }

    async fn note(&self, apart: v1::SetIdsApart, restoration: v1::Restoration) -> Result<(), Status> {
        let begin = v1::BeginRestore {
            ids: Some(apart),
            restoration: Some(v1::Restoration { is_unfinished: true, ..restoration }),
            holds_visitors: self.cx.health.awaits_restore(),
        };
        self.propose(Step::Begin(begin), None).await
    }

    /// Lets visitors in. From here on, the same backup brings back no session.
    pub async fn end(&mut self) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let head = self.state.had.ok_or_else(damaged)?;
        let mut finished = self.erased().notes;
        finished.retain(|of| !of.is_unfinished || is_within(of, head));
        for of in finished.iter_mut().filter(|_| !self.state.is_older) {
            // A backup without tombstones gives no date.
            of.made_at_ms = self.state.made_at_ms.max(if self.state.is_later { 0 } else { of.made_at_ms });
        }
        self.end_revivals().await?;
        self.propose(Step::End(v1::EndRestore { finished }), None).await?;
        self.end_drill().await?;
        fresh(self.cx).await?;
        tracing::info!("an operator has restored a backup");
        Ok(None)
    }

    /// The same backup without `--drill` puts a drill into service.
    async fn end_drill(&mut self) -> Result<(), Status> {
        if !self.cx.log.read(|state| state.sites().backups().is_drill) {
            self.notes.extend(self.state.is_drill.then(|| IN_USE.to_owned()));
            return Ok(());
        }
        if self.state.is_drill || !self.state.is_repeated || self.state.is_older {
            self.notes.push(DRILL.to_owned());
            return Ok(());
        }
        self.notes.push("this server is no drill any more: it sends mail and calls webhooks".to_owned());
        self.propose(Step::Drill(false), None).await
    }

    /// Registers a peer of the replaced group under the id that it has on its disk.
    pub async fn peer(&self, peer: v1::ImportPeer) -> Result<LeftOut, Status> {
        let v1::ImportPeer { peer_id, name, secret_hash, owner, network } = peer;
        let hash: [u8; 32] = secret_hash.as_ref().try_into().map_err(|_| damaged())?;
        fresh(self.cx).await?;
        let (known, peers) = self
            .cx
            .log
            .read(|state| (state.peer_by_secret_hash(&hash).map(|peer| peer.id.get()), state.peers().len()));
        let registered = match known {
            None if peers + 1 == peer_id as usize => {
                let register = v1::RegisterPeer { name, secret_hash, owner, network, ..Default::default() };
                Some(self.propose(register, None).await?.peer_id)
            }
            known => known,
        };
        if registered == Some(peer_id) { Ok(None) } else { Err(Status::failed_precondition(NOT_NEW)) }
    }

    /// Sets apart all ids up to the highest ones of the replaced group.
    pub async fn keep_ids(&mut self, head: v1::ImportHead) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let (next, is_new) = self.cx.log.read(|state| {
            let has_no_forum = state.ids().forum == u64::from(state.bounds().forum_id_first);
            (state.ids(), has_no_forum && state.counts().sessions == 0 && state.accounts().is_empty())
        });
        if !is_new {
            return Err(Status::failed_precondition(NOT_NEW));
        }
        // Nothing is left to set apart if this piece comes again.
        let rest = |next: u64, last: u32| match u32::try_from(next) {
            Ok(next) if next <= last => (next, last),
            _ => (0, 0),
        };
        let (message_first, message_last) = rest(next.message, head.message_last);
        let (user_first, user_last) = rest(next.user, head.user_last);
        let apart = v1::SetIdsApart { message_first, message_last, user_first, user_last };
        self.propose(Body::SetIdsApart(apart), None).await?;
        (self.state.had, self.state.is_migration) = (Some(head), true);
        Ok(None)
    }
}

/// The ids to set apart for `head` if these are the next ones, and how they relate to its own; `None`: there are not as many.
fn place(
    head: v1::ImportHead,
    (message, user): (u64, u64),
    spare: u32,
) -> Option<(v1::SetIdsApart, v1::Restoration)> {
    let v1::ImportHead { message_first, message_last, user_first, user_last } = head;
    let messages_raised = raised(message, message_first)?;
    let (users_raised, users_raised_below) = users_raised(user, (user_first, user_last), spare)?;
    let above = |number: u32, by: u32| if number == 0 { Some(0) } else { number.checked_add(by) };
    let users = match users_raised_below {
        0 => (above(user_first, users_raised)?, above(user_last, users_raised)?),
        below => (below, above(below - 1, users_raised)?),
    };
    let apart = v1::SetIdsApart {
        message_first: above(message_first, messages_raised)?,
        message_last: above(message_last, messages_raised)?,
        user_first: users.0,
        user_last: users.1,
    };
    let restoration = v1::Restoration {
        message_first,
        message_last,
        messages_raised,
        user_first,
        user_last,
        users_raised,
        users_raised_below,
        ..Default::default()
    };
    Some((apart, restoration))
}

/// Stands for the group of a backup that is ahead of this one, although both have the same id.
const fn diverged_from(own: u64) -> u64 {
    !own
}

/// Whether a backup of this group has ids that it has not given out: then its data was put back from an older copy, and the same id may
/// mean somebody else here.
fn has_diverged(state: &HubState, own: u64, head: v1::ImportHead) -> bool {
    let next = state.ids();
    u64::from(head.message_last) >= next.message
        || u64::from(head.user_last) >= next.user
        || restorations(state)
            .any(|of| of.group_id == diverged_from(own) && head.message_last <= of.message_last)
}
