//! The forums: who holds which, under which epoch. Never knows what a task asks.

use std::{
    collections::BTreeSet,
    fmt,
    ops::Bound::{Excluded, Unbounded},
    sync::Arc,
};

use imbl::OrdMap;
use loop_atomjump::Role;
use loop_proto::{
    breakage::Bug,
    ids::{ForumEpoch, ForumId, ForumKey, HubTime, PeerId, TaskId},
    v1::{self, RejectionCode},
};

use super::{
    claims::Claim,
    forum_index::{ForumIndex, Holdings, ListLengths, Traits},
    gap::{Donor, Gap},
    occupancy::Occupancy,
    record::Assignment,
    replica::{Joining, Replica, ReplicaRole, ReplicaState},
    shared::SharedMap,
};

/// One forum.
#[derive(Clone, Debug, PartialEq)]
pub struct Forum {
    /// Given when it was opened.
    pub id: ForumId,
    /// Stands for its name.
    pub key: ForumKey,
    /// Fencing token of its assignment.
    pub epoch: ForumEpoch,
    /// Who executes its tasks.
    pub primary: PeerId,
    /// Who has a copy or is on the way to one, the primary included, in the order they came.
    pub replicas: Vec<Replica>,
    /// The newest record of its stream: the fence of a read.
    pub newest_record: u64,
    /// The newest of them that changes rows: whoever has it has everything that copies are made of.
    pub newest_facts: u64,
    /// Its unanswered tasks.
    pub open_tasks: BTreeSet<TaskId>,
    /// The record since which the oldest of them has been the next to be answered under this epoch.
    pub waits_since: Option<TaskId>,
    /// How many tasks it ever got.
    pub tasks_appended: u64,
    /// When it was opened.
    pub opened_at: HubTime,
    /// How many replicas it shall have; `None`: as many as the hubs' default.
    pub replicas_wanted: Option<u32>,
    /// What is known of its messages.
    pub occupancy: Occupancy,
    /// Whose it is, and who may read it.
    pub access: Access,
    /// What its serving copies lack, if anything. Boxed: hardly any forum has one.
    pub gap: Option<Box<Gap>>,
}

/// Whose a forum is, and who may read it, as far as the hubs decide about it. Does not print: it holds what a password is
/// compared with.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Access {
    /// The user who may change this, and what the forum is called, while logged in to an account.
    pub owner: Option<u32>,
    /// Who can become its owner, or whether its owner has become that by a claim.
    pub claim: Claim,
    /// What the password is compared with that readers must give; `None`: the hubs keep none.
    pub password: Option<Arc<str>>,
    /// How many passwords there were: whoever has given an earlier one has not given this one.
    pub passwords: u32,
    /// The user to whom whispers to all subscribers go, if the hubs have made one.
    pub group_user: Option<u32>,
    /// Its owner wants browsers that show it to be introduced to one another.
    pub is_assisted: bool,
    /// Everybody may write in it who may read it, as the log has said. Else only those who have its row know whether that is so.
    pub is_writable: bool,
    /// This is what the newest row of a forum that is not `is_writable` says, if that was stored at `level::RELEASE_2_0` or later.
    pub read_only: Option<bool>,
    /// It has come from an AtomJump server. It stays while it is empty, because nobody could open it again with its settings and site.
    pub is_moved_in: bool,
}

impl Access {
    /// Returns whether only the forum's team and subscribers may write, or `None` if only its copies know that.
    pub const fn known_read_only(&self) -> Option<bool> {
        if self.is_writable { Some(false) } else { self.read_only }
    }

    /// Another password; empty: none.
    pub(super) fn set_password(&mut self, password: String) {
        if self.password.as_deref().unwrap_or_default() != password {
            self.passwords = self.passwords.saturating_add(1);
            self.password = (!password.is_empty()).then(|| password.into());
        }
    }

    /// Who a session is here.
    pub fn role_of(&self, forum: ForumId, session: Option<&v1::SessionRecord>) -> Role {
        let is_owner =
            |session: &v1::SessionRecord| !session.email.is_empty() && self.owner == Some(session.user_id);
        match session {
            Some(session) if is_owner(session) => Role::Owner,
            _ if self.password.is_none() => Role::Visitor,
            Some(session) if self.is_unlocked_by(forum, session) => Role::Reader,
            _ => Role::ShutOut,
        }
    }

    /// Whether a session has given the present password.
    pub(super) fn is_unlocked_by(&self, forum: ForumId, session: &v1::SessionRecord) -> bool {
        let mut given = session.forums_granted.iter().zip(&session.granted_rounds);
        given.any(|(of, round)| *of == forum.get() && *round == self.passwords)
    }
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "owner {:?}, {} passwords", self.owner, self.passwords)
    }
}

impl Forum {
    pub(super) fn new(
        id: ForumId,
        key: ForumKey,
        assignment: &Assignment,
        opened_at: HubTime,
        occupancy: Occupancy,
    ) -> Self {
        let role = ReplicaRole::Serving { since: assignment.epoch };
        // There is nothing in it that could differ.
        let confirmed_at = Some(HubTime::default());
        Self {
            id,
            key,
            epoch: assignment.epoch,
            primary: assignment.primary,
            replicas: assignment
                .replicas
                .iter()
                .map(|peer| Replica { peer: *peer, role, confirmed_at, lacks_from: None })
                .collect(),
            newest_record: 0,
            newest_facts: 0,
            open_tasks: BTreeSet::new(),
            waits_since: None,
            tasks_appended: 0,
            opened_at,
            replicas_wanted: None,
            occupancy,
            access: Access::default(),
            gap: None,
        }
    }

    /// The copy `peer` has or is to get.
    pub fn replica(&self, peer: PeerId) -> Option<&Replica> {
        self.replicas.iter().find(|replica| replica.peer == peer)
    }

    /// Whether `peer` serves this forum.
    pub fn is_served_by(&self, peer: PeerId) -> bool {
        self.replicas.iter().any(|replica| replica.peer == peer && replica.is_serving())
    }

    /// Who serves it, in the order they came.
    pub fn serving(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.replicas.iter().filter(|replica| replica.is_serving()).map(|replica| replica.peer)
    }

    /// Who is on the way to serve it, in the order they were invited.
    pub fn joining(&self) -> impl Iterator<Item = Joining> + '_ {
        self.replicas.iter().filter_map(Replica::joining)
    }

    /// Who was replaced and waits to be let go.
    pub fn draining(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.replicas.iter().filter(|replica| replica.is_draining()).map(|replica| replica.peer)
    }

    /// What `peer`'s copy has, if it is kept for what the serving ones lack.
    pub fn donor(&self, peer: PeerId) -> Option<Donor> {
        self.gap.as_ref()?.donors.get(&peer).copied()
    }

    /// Returns the user to whom private messages to all its subscribers go.
    ///
    /// A forum that was imported or restored has its group user only in its row, which the list of subscribers follows.
    pub fn group_user(&self) -> Option<u32> {
        self.access.group_user.or_else(|| self.occupancy.subscribers.as_ref()?.group_user_id)
    }

    /// Returns its access with the [group user](Self::group_user) filled in.
    pub fn known_access(&self) -> Access {
        Access { group_user: self.group_user(), ..self.access.clone() }
    }

    /// Whether it has a password, so that only some may read it.
    pub fn is_private(&self) -> bool {
        self.access.password.is_some()
    }

    /// Who holds it now.
    pub fn assignment(&self) -> Assignment {
        Assignment::of(self.epoch, self.primary, &self.replicas)
    }

    /// Returns whether it has no message, no owner and no password, and has not come from another server.
    pub fn is_unused(&self) -> bool {
        let is_taken = self.access.owner.is_some() || self.is_private() || self.access.is_moved_in;
        !self.occupancy.has_finished() && !is_taken
    }

    /// Whether there is nothing in it, and nothing on its way into it; with `locked_stays`, nor a password that keeps others out.
    fn is_empty(&self, locked_stays: bool) -> bool {
        let has_finished = self.occupancy.has_finished() && !Bug::FullForumClosed.is_on();
        let is_kept = self.access.is_moved_in || locked_stays && self.is_private();
        !has_finished && !is_kept && self.occupancy.unfinished == 0 && self.open_tasks.is_empty()
    }

    /// What is said to a peer that answers under this epoch, if it is not its turn: only the primary answers, under the forum's epoch.
    /// Both change together, and neither comes back.
    pub fn out_of_turn(&self, peer: PeerId, epoch: ForumEpoch) -> Option<v1::Rejection> {
        let (code, held, current) = if epoch != self.epoch {
            (RejectionCode::StaleEpoch, epoch.0, self.epoch.0)
        } else if peer != self.primary {
            (RejectionCode::NotPrimary, peer.get().into(), self.primary.get().into())
        } else {
            return None;
        };
        Some(v1::Rejection { code: code.into(), held, current })
    }

    /// The task the primary must answer next.
    pub fn oldest_open_task(&self) -> Option<TaskId> {
        self.open_tasks.first().copied()
    }

    fn traits(&self) -> Traits {
        let is_at_rest = self.replicas_wanted.is_none() && self.replicas.iter().all(Replica::is_confirmed);
        let copies = if is_at_rest { self.replicas.len() } else { 0 };
        Traits {
            primary: self.primary,
            empty_since: self.occupancy.empty_since,
            waits_since: self.waits_since,
            copies_at_rest: u8::try_from(copies).unwrap_or(0),
            is_private: self.is_private(),
            has_gap: self.gap.is_some(),
            lists: ListLengths {
                edits: self.occupancy.edits.len(),
                subscribers: self.occupancy.subscribers.as_ref().map_or(0, |list| list.user_ids.len()),
            },
        }
    }
}

/// All forums and their indexes. Ids increase and are never given out again.
#[derive(Clone, PartialEq)]
pub struct Forums {
    next: u64,
    // Behind Arc so that a copy of the state for a snapshot shares them, and changes one by one.
    by_id: OrdMap<ForumId, Arc<Forum>>,
    by_key: SharedMap<ForumKey, ForumId>,
    index: ForumIndex,
    /// Whether a password counts as something that is in a forum. Follows from the feature level.
    locked_stays: bool,
}

impl Forums {
    pub(super) fn new(first: u32) -> Self {
        Self {
            next: first.max(1).into(),
            by_id: OrdMap::default(),
            by_key: SharedMap::default(),
            index: ForumIndex::default(),
            locked_stays: false,
        }
    }

    /// The forum of that id.
    pub fn get(&self, id: ForumId) -> Option<&Forum> {
        self.by_id.get(&id).map(Arc::as_ref)
    }

    /// The forum of that key.
    pub fn by_key(&self, key: ForumKey) -> Option<ForumId> {
        self.by_key.get(&key).copied()
    }

    /// All forums, by id.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Forum> {
        self.by_id.iter().map(|(_, forum)| forum.as_ref())
    }

    /// Forums with an id above `after`, by id.
    pub fn after(&self, after: u32) -> impl Iterator<Item = &Forum> {
        let behind = ForumId::new(after).map_or(Unbounded, Excluded);
        self.by_id.range((behind, Unbounded)).map(|(_, forum)| forum.as_ref())
    }

    /// Forums in which there is nothing, the one that has been so for longest first.
    pub fn empty(&self) -> impl Iterator<Item = &Forum> {
        self.found(self.index.empty())
    }

    /// Forums of which `peer` has a copy, by id.
    pub fn of_peer(&self, peer: PeerId) -> impl Iterator<Item = &Forum> + '_ {
        self.found(self.index.of_peer(peer))
    }

    /// Forums with a password and an id above `after` (0: all) of which `peer` has a copy, by id.
    pub fn private_of(&self, peer: PeerId, after: u32) -> impl Iterator<Item = &Forum> + '_ {
        self.found(self.index.private_of(peer, after))
    }

    /// Forums with an id above `after` (0: all) of which `peer` is the primary, by id.
    pub fn led_by(&self, peer: PeerId, after: u32) -> impl Iterator<Item = &Forum> + '_ {
        self.found(self.index.led_by(peer, after))
    }

    /// Forums with unanswered tasks that have waited since `first` or a later record, and since which, in that order.
    pub fn waiting(&self, first: TaskId) -> impl Iterator<Item = (TaskId, &Forum)> + '_ {
        self.index.waiting(first).filter_map(|(since, id)| Some((since, self.get(id)?)))
    }

    /// Forums with a copy that is on its way, was replaced or was not confirmed, or for which a number of copies was asked for.
    pub fn unsettled(&self) -> impl Iterator<Item = &Forum> + '_ {
        self.found(self.index.unsettled())
    }

    /// Forums with a gap and an id above `after` (0: all), by id.
    pub fn with_gap(&self, after: u32) -> impl Iterator<Item = &Forum> + '_ {
        self.found(self.index.with_gap(after))
    }

    /// All forums but those with just so many copies that all serve and were confirmed.
    pub fn not_at_rest_with(&self, copies: usize) -> impl Iterator<Item = &Forum> + '_ {
        self.found(self.index.not_at_rest_with(u8::try_from(copies).unwrap_or(u8::MAX)))
    }

    /// Peers that are the primary of some forum, by id.
    pub fn primaries(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.index.primaries()
    }

    /// How many forums a peer has.
    pub fn holdings(&self, peer: PeerId) -> Holdings {
        self.index.holdings(peer)
    }

    /// Returns the lengths of all forums' lists together.
    pub(super) fn list_lengths(&self) -> ListLengths {
        self.index.lists
    }

    fn found<'a>(&'a self, ids: impl Iterator<Item = ForumId> + 'a) -> impl Iterator<Item = &'a Forum> + 'a {
        ids.filter_map(|id| self.get(id))
    }

    /// Some of them, others in each round.
    pub(super) fn sample(&self, round: u64) -> impl Iterator<Item = &Forum> {
        self.by_key.sample(round).filter_map(|(_, id)| self.get(*id))
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The next forum's id, as a number that may lie above the last id.
    pub(super) fn next_id(&self) -> u64 {
        self.next
    }

    /// Ids below this one are given out no more.
    pub(super) fn go_on_from(&mut self, next: u64) {
        self.next = self.next.max(next);
    }

    /// Adds a forum, with an id that was not given out before.
    pub(super) fn push(&mut self, forum: Forum) {
        debug_assert!(u64::from(forum.id.get()) >= self.next);
        self.next = u64::from(forum.id.get()) + 1;
        self.by_key.insert(forum.key, forum.id);
        self.index.enter(forum.id, &forum.traits(), &forum.replicas);
        self.by_id.insert(forum.id, Arc::new(forum));
    }

    /// Takes a forum out of everything.
    pub(super) fn remove(&mut self, id: ForumId) -> Option<Arc<Forum>> {
        let forum = self.by_id.remove(&id)?;
        self.by_key.remove(&forum.key);
        self.index.leave(id, &forum.traits(), &forum.replicas);
        Some(forum)
    }

    /// Gives a forum another set of replicas and says who is in it no more.
    pub(super) fn set_replicas(&mut self, id: ForumId, replicas: Vec<Replica>) -> Vec<PeerId> {
        let mut before = Vec::new();
        self.edit(id, |forum| before = std::mem::replace(&mut forum.replicas, replicas));
        let Some(forum) = self.by_id.get(&id) else { return Vec::new() };
        self.index.leave_replicas(id, forum.is_private(), &before);
        self.index.enter_replicas(id, forum.is_private(), &forum.replicas);
        before.iter().map(|replica| replica.peer).filter(|peer| forum.replica(*peer).is_none()).collect()
    }

    /// How many replicas a forum shall have.
    pub(super) fn want_replicas(&mut self, id: ForumId, wanted: Option<u32>) {
        self.edit(id, |forum| forum.replicas_wanted = wanted);
    }

    /// What a forum's serving copies lack.
    pub(super) fn set_gap(&mut self, id: ForumId, gap: Option<Gap>) {
        self.edit(id, |forum| forum.gap = gap.map(Box::new));
    }

    /// Whose a forum is, and who may read it.
    pub(super) fn set_access(&mut self, id: ForumId, now: HubTime, access: Access) {
        self.change(id, now, |forum| forum.access = access);
    }

    /// From here on forums with a password are never empty: closed and opened anew, they would be open to all.
    pub(super) fn keep_locked(&mut self, now: HubTime) {
        self.locked_stays = true;
        let locked = self.empty().filter(|forum| forum.is_private()).map(|forum| forum.id);
        for id in locked.collect::<Vec<_>>() {
            self.change(id, now, |_| {});
        }
    }

    /// The forum, to be filled from a snapshot. Whatever it is found by must stay.
    pub(super) fn get_mut(&mut self, id: ForumId) -> Option<&mut Forum> {
        self.by_id.get_mut(&id).map(Arc::make_mut)
    }

    /// Snapshots of before that was noted do not say since when forums wait.
    pub(super) fn wait_since_oldest(&mut self) {
        let silent = |forum: &&Forum| forum.waits_since.is_none() && !forum.open_tasks.is_empty();
        for id in self.iter().filter(silent).map(|forum| forum.id).collect::<Vec<_>>() {
            self.edit(id, |forum| forum.waits_since = forum.oldest_open_task());
        }
    }

    /// Changes what is in a forum, or is on its way into it, and notes since when there is nothing.
    pub(super) fn change(&mut self, id: ForumId, now: HubTime, change: impl FnOnce(&mut Forum)) {
        let locked_stays = self.locked_stays;
        self.edit(id, |forum| {
            change(forum);
            let before = forum.occupancy.empty_since;
            forum.occupancy.empty_since = forum.is_empty(locked_stays).then(|| before.unwrap_or(now));
        });
    }

    /// Changes anything of a forum but its id and key. The index of replicas is the caller's matter.
    pub(super) fn edit(&mut self, id: ForumId, change: impl FnOnce(&mut Forum)) {
        let Some(forum) = self.by_id.get_mut(&id).map(Arc::make_mut) else { return };
        let before = forum.traits();
        change(forum);
        let after = forum.traits();
        if before != after {
            self.index.follow(id, &before, &after, &forum.replicas);
        }
    }

    pub(super) fn check(&self, now: HubTime) -> Result<(), &'static str> {
        if self.by_key.len() != self.len() {
            return Err("two forums share a key");
        }
        let mut index = ForumIndex::default();
        for forum in self.iter() {
            check_forum(forum, self.locked_stays)?;
            if u64::from(forum.id.get()) >= self.next || self.by_key(forum.key) != Some(forum.id) {
                return Err("the index of forums by key is wrong");
            }
            if forum.occupancy.empty_since.is_some_and(|since| since > now) {
                return Err("a forum is empty since the future");
            }
            index.enter(forum.id, &forum.traits(), &forum.replicas);
        }
        if index != self.index {
            return Err("forums are not found by what they are");
        }
        Ok(())
    }
}

fn check_forum(forum: &Forum, locked_stays: bool) -> Result<(), &'static str> {
    if !forum.is_served_by(forum.primary) {
        return Err("a forum's primary is not one of its serving replicas");
    }
    let peers: BTreeSet<PeerId> = forum.replicas.iter().map(|replica| replica.peer).collect();
    if peers.len() != forum.replicas.len() {
        return Err("a peer is two replicas of one forum");
    }
    let admitted = |replica: &Replica| match replica.state() {
        ReplicaState::Serving { since } => since <= forum.epoch,
        ReplicaState::Joining { invitation, .. } => invitation.get() <= forum.newest_record,
        ReplicaState::Draining { since_record, .. } | ReplicaState::Outdated { since_record } => {
            since_record.get() <= forum.newest_record
        }
    };
    if forum.replicas.iter().any(|replica| replica.joining().is_some() && replica.confirmed_at.is_some()) {
        return Err("a copy on its way was confirmed");
    }
    let mut donors = forum.gap.iter().flat_map(|gap| gap.donors.keys());
    if !donors.all(|donor| forum.replica(*donor).is_some_and(Replica::is_outdated)) {
        return Err("a donor has no outdated copy");
    }
    if forum.epoch.0 == 0 || !forum.replicas.iter().all(admitted) {
        return Err("a replica was admitted later than its forum's newest record");
    }
    if forum.newest_facts > forum.newest_record {
        return Err("a forum's newest facts lie above its newest record");
    }
    if forum.newest_record == 0 {
        return Err("a forum has no assignment in the log");
    }
    if forum.open_tasks.last().is_some_and(|task| task.get() > forum.newest_record) {
        return Err("an open task lies above its forum's newest record");
    }
    if forum.occupancy.empty_since.is_some() != forum.is_empty(locked_stays) {
        return Err("a forum is empty and counts as full, or the other way round");
    }
    let waits_from = forum.oldest_open_task().map_or(0, TaskId::get);
    let waits_since = forum.waits_since.map_or(0, TaskId::get);
    if (waits_since == 0) != (waits_from == 0) || !(waits_from..=forum.newest_record).contains(&waits_since) {
        return Err("a forum waits since another record than one that could have made it wait");
    }
    if forum.open_tasks.len() as u64 > forum.tasks_appended {
        return Err("a forum has more open tasks than it ever got");
    }
    Ok(())
}
