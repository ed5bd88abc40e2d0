//! Finds a new host for a room whose host is away: asks the others how soon they reach one another, and whoever is to be the host asks
//! for their votes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{StreamExt, future::join_all, stream};
use loop_device_proto::{core::DeviceId, wire::is_signed};
use tokio::time::sleep;

use crate::{
    calls::{Answer, Ask},
    environment::random,
    keys::Keys,
    presence::Presence,
    pulse::Pulse,
    reach::Reach,
    room::{Claim, Conversation, Mandate, Room, RoomId, asked, successors},
    store::{Store, StoreError},
};

/// How often it is looked whether a host is away.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Rooms at once: members who say nothing must not keep others without a host.
const AT_ONCE: usize = 16;

/// After each so many looks one more asks for votes, the next best: those before may see the host still, or be gone themselves. If all
/// did at once, each member of a large room would vote for itself, again and again.
const PATIENCE: usize = 5;

/// Finds new hosts.
pub struct Elections {
    /// Who this device is.
    pub keys: Arc<Keys>,
    /// Conversations, and what was voted.
    pub store: Arc<Store>,
    /// The way to others.
    pub reach: Arc<Reach>,
    /// Who is there.
    pub presence: Arc<Presence>,
    /// Told of each new host.
    pub pulse: Pulse,
}

impl Elections {
    /// Does so for ever.
    pub async fn run(self) {
        let mut waited: BTreeMap<RoomId, usize> = BTreeMap::new();
        loop {
            // Also asked about those that need none: it must be known since when a host is away. Rooms that strangers have begun are their
            // own affair.
            let rooms = self.store.rooms().into_iter().filter(|(_, room)| room.is_owners());
            let without: Vec<(RoomId, Room)> = rooms
                .map(|(id, room)| (id, room.hosting().clone()))
                // Members who were added later neither vote nor host.
                .filter(|(_, room)| room.charter().members.contains(&self.keys.id()))
                .filter(|(_, room)| room.needs_host(self.presence.is_there(&room.term().host)))
                .collect();
            let looks = without.iter().map(|(id, _)| (*id, waited.get(id).map_or(1, |looks| looks + 1)));
            waited = looks.collect();
            let due = without.into_iter().map(|(id, room)| (id, room, 1 + waited[&id] / PATIENCE));
            let elect = |(id, room, asking)| self.elect(id, room, asking);
            stream::iter(due.collect::<Vec<_>>()).for_each_concurrent(AT_ONCE, elect).await;
            // Two that ask at once get half of the votes each; the next time one of them is first.
            sleep(LOOK_EVERY + Duration::from_millis(u64::from(random::<1>()[0]))).await;
        }
    }

    async fn elect(&self, id: RoomId, room: Room, asking: usize) {
        if let Err(error) = self.try_to_host(id, &room, asking).await {
            tracing::error!(%error, "a vote cannot be kept");
        }
    }

    /// Does so if this device is among so many who should by now.
    async fn try_to_host(&self, id: RoomId, room: &Room, asking: usize) -> Result<(), StoreError> {
        let (me, term) = (self.keys.id(), room.term());
        let members = &room.charter().members;
        let others: Vec<DeviceId> =
            members.iter().filter(|member| **member != me && **member != term.host).copied().collect();
        let is_there = |member: &&DeviceId| !room.has_left(member) && self.presence.is_listed(member);
        let there: Vec<DeviceId> = others.iter().filter(is_there).chain([&me]).copied().collect();
        let seed = [id.0.as_slice(), &term.epoch.to_be_bytes()].concat();
        let line = self.successors(id, members, there, &seed).await;
        if !line.iter().take(asking).any(|member| *member == me) {
            return Ok(());
        }
        let claim = |room: &mut Conversation| (room.hosting_mut().claim(), room.hosting().mandate().cloned());
        let Some((claim, mandate)) = self.store.change_room(&id, None, claim)? else { return Ok(()) };
        let votes = self.votes(&others, claim, mandate).await;
        let begins =
            self.store.change_room(&id, None, |room| room.hosting_mut().begin_term(&claim, &votes))?;
        if begins == Some(true) {
            tracing::info!(epoch = claim.epoch, "this device hosts a room now, whose host is away");
            self.pulse.beat();
        }
        Ok(())
    }

    /// Whom this device would choose of those who are there, the best first.
    async fn successors(
        &self,
        id: RoomId,
        members: &[DeviceId],
        mut there: Vec<DeviceId>,
        seed: &[u8],
    ) -> Vec<DeviceId> {
        let (ask, asked) = (Ask::Report(id), asked(&there, seed));
        let reports = join_all(asked.iter().map(|member| async {
            if *member == self.keys.id() {
                return Some((*member, self.reach.latencies(members)));
            }
            match self.reach.ask(*member, &ask).await {
                Some((Answer::Report(took), _)) => Some((*member, took)),
                _ => None,
            }
        }));
        let reports: BTreeMap<_, _> = reports.await.into_iter().flatten().collect();
        // Whoever says nothing is not there after all.
        there.retain(|member| !asked.contains(member) || reports.contains_key(member));
        successors(&there, &reports, seed)
    }

    async fn votes(
        &self,
        others: &[DeviceId],
        claim: Claim,
        mandate: Option<Mandate>,
    ) -> BTreeMap<DeviceId, String> {
        let (ask, text) = (Ask::Vote { claim, mandate }, claim.to_sign(&self.keys.id()));
        let asked = others.iter().map(|member| async {
            let member = *member;
            match self.reach.ask(member, &ask).await {
                Some((Answer::Vote(Some(vote)), _)) if is_signed(&member, &text, &vote) => {
                    Some((member, vote))
                }
                _ => None,
            }
        });
        let own = (self.keys.id(), self.keys.sign(&text));
        join_all(asked).await.into_iter().flatten().chain([own]).collect()
    }
}
