//! The volunteers' machines that were ever made known. Owns their ids. Never knows who is connected.

use std::{collections::BTreeMap, fmt};

use loop_proto::{
    ids::{HubId, HubTime, PeerId},
    v1,
};

use super::attendance::Attendance;

/// What an operator lets a peer hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum PeerState {
    /// Holds forums and gets new ones.
    #[default]
    Active,
    /// Keeps what it holds, gets nothing new.
    Paused,
    /// Shall hold nothing any more.
    Draining,
    /// As if lost for ever.
    Removed,
}

impl PeerState {
    /// The state a message names, if it names one.
    pub const fn of_wire(wire: v1::PeerState) -> Option<Self> {
        match wire {
            v1::PeerState::Unspecified => None,
            v1::PeerState::Active => Some(Self::Active),
            v1::PeerState::Paused => Some(Self::Paused),
            v1::PeerState::Draining => Some(Self::Draining),
            v1::PeerState::Removed => Some(Self::Removed),
        }
    }
}

impl From<PeerState> for v1::PeerState {
    fn from(state: PeerState) -> Self {
        match state {
            PeerState::Active => Self::Active,
            PeerState::Paused => Self::Paused,
            PeerState::Draining => Self::Draining,
            PeerState::Removed => Self::Removed,
        }
    }
}

/// One volunteer's machine.
#[derive(Clone, PartialEq, Eq)]
pub struct Peer {
    /// Given when it joined.
    pub id: PeerId,
    /// Shown to operators.
    pub name: String,
    /// SHA-256 of its secret.
    pub secret_hash: [u8; 32],
    /// The same of the one that is to follow, which is as good.
    pub next_secret: Option<[u8; 32]>,
    /// When it got its secret; `None`: when it joined.
    pub renewed_at: Option<HubTime>,
    /// Label for spreading replicas: whom an operator has named, by its join code or later, else what it says itself.
    pub owner: String,
    /// Since when it is known, in elapsed time, if the hubs' token alone has let it in: nobody but itself says whose it is. Zero if it came
    /// before the feature level that brings this; below that it is `None` for all.
    pub by_token: Option<HubTime>,
    /// Label for spreading replicas.
    pub network: String,
    /// When it joined.
    pub registered_at: HubTime,
    /// What it may hold.
    pub state: PeerState,
    /// How it comes and goes.
    pub attendance: Attendance,
    /// When one of its copies was last found not to be what the others are, in elapsed time.
    pub doubted_at: Option<HubTime>,
    /// The last time it said what cannot follow from its task.
    pub breach: Option<Breach>,
    /// Its version keeps an outdated copy until another one is there, as far as it has said when it had some.
    pub keeps_outdated: bool,
    /// The hub that it runs in, if it is an anchor.
    pub anchor_of: Option<HubId>,
    /// An operator lets it hold confined forums.
    pub is_entrusted: bool,
    /// This is what a hub has last seen of it.
    pub facts: v1::PeerFacts,
}

/// A peer has broken a rule of answers, and is suspended for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Breach {
    /// How often that has happened.
    pub count: u32,
    /// The last rule, by its number.
    pub rule: u32,
    /// When it happened last, in elapsed time.
    pub at: HubTime,
}

/// Returns for how many milliseconds a peer may be away before its secret expires. Nobody would notice if a thief had it by then.
///
/// A peer that reaches its limit of traffic pauses for up to 31 days, and its machine may be off when the pause ends.
pub(super) const fn away_ms_max(level: u32) -> u64 {
    let days = if level >= super::level::RELEASE_2_0 { 35 } else { 30 };
    days * 24 * 60 * 60 * 1000
}

/// Who was there for so long in all, at most, is a guest, milliseconds.
const GUEST_MS_MAX: u64 = 10 * 60 * 1000;
/// And is not waited for after a day.
const GUEST_AWAY_MS_MAX: u64 = 24 * 60 * 60 * 1000;

/// The owner of all anchors, so that a forum's copies are spread over anchors and volunteers.
pub const ANCHORS_OWNER: &str = "hubs";

/// Longest suspension, milliseconds.
const SUSPENDED_MS_MAX: u64 = 24 * 60 * 60 * 1000;

/// Why hubs have nothing to do with a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unwanted {
    /// It has said what cannot be.
    Suspended {
        /// For how long still, milliseconds.
        for_ms: u64,
    },
    /// An operator has removed it.
    Removed,
    /// It was away for too long.
    Expired,
}

impl Breach {
    /// For how long the peer is suspended still, milliseconds. `first_ms` is how long the first time is.
    pub fn suspended_ms(&self, now: HubTime, first_ms: u64) -> u64 {
        let doublings = self.count.saturating_sub(1).min(32);
        let whole = first_ms.saturating_mul(1 << doublings).min(SUSPENDED_MS_MAX);
        self.at.0.saturating_add(whole).saturating_sub(now.0)
    }
}

impl Peer {
    /// One that has just joined, without its labels.
    pub(super) fn new(id: PeerId, secret_hash: [u8; 32], now: HubTime, attendance: Attendance) -> Self {
        Self {
            id,
            name: String::new(),
            secret_hash,
            next_secret: None,
            renewed_at: None,
            owner: String::new(),
            by_token: None,
            network: String::new(),
            registered_at: now,
            state: PeerState::default(),
            attendance,
            doubted_at: None,
            breach: None,
            keeps_outdated: false,
            anchor_of: None,
            is_entrusted: false,
            facts: v1::PeerFacts::default(),
        }
    }

    /// Whether it runs in a hub, and is to keep its copies.
    pub fn is_anchor(&self) -> bool {
        self.anchor_of.is_some() && self.stays()
    }

    /// Whether it may hold what is confined.
    pub const fn is_trusted(&self) -> bool {
        self.anchor_of.is_some() || self.is_entrusted
    }

    /// Whether no operator wants it emptied or gone.
    pub fn stays(&self) -> bool {
        matches!(self.state, PeerState::Active | PeerState::Paused)
    }

    /// Hashes of the secrets by which it is known.
    pub fn secrets(&self) -> impl Iterator<Item = &[u8; 32]> {
        std::iter::once(&self.secret_hash).chain(&self.next_secret)
    }

    /// For how long it has had its secret, milliseconds.
    pub fn secret_age_ms(&self, now: HubTime) -> u64 {
        now.0.saturating_sub(self.renewed_at.unwrap_or(self.registered_at).0)
    }

    /// Whether its copies are there as far as the log knows: connected and not removed.
    pub fn is_present(&self) -> bool {
        self.attendance.connected && self.state != PeerState::Removed
    }

    /// Whether nobody waits for it any more. What an operator or a broken rule says of a peer is not forgotten after a day.
    pub(super) fn is_gone(&self, now: HubTime, level: u32) -> bool {
        let is_guest = self.attendance.present_ms(now) <= GUEST_MS_MAX
            && self.state == PeerState::Active
            && self.breach.is_none();
        let most = if is_guest { GUEST_AWAY_MS_MAX } else { away_ms_max(level) };
        self.attendance.away_ms(now).is_some_and(|away| away > most)
    }
}

/// Hashes are left out: whoever has one can check guesses.
impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?} owner {:?} network {:?}", self.id, self.name, self.owner, self.network)?;
        match self.state {
            PeerState::Active => Ok(()),
            state => write!(f, " {state:?}"),
        }
    }
}

/// All peers. Whoever is forgotten has left their id to somebody else, so ids are dense from 1.
#[derive(Clone, Default, PartialEq)]
pub struct Peers {
    by_id: BTreeMap<PeerId, Peer>,
    by_secret: BTreeMap<[u8; 32], PeerId>,
}

impl Peers {
    /// The peer of that id.
    pub fn get(&self, id: PeerId) -> Option<&Peer> {
        self.by_id.get(&id)
    }

    /// The peer whose secret has this hash.
    pub fn by_secret(&self, hash: &[u8; 32]) -> Option<&Peer> {
        self.by_secret.get(hash).and_then(|id| self.by_id.get(id))
    }

    /// All peers, by id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Peer> {
        self.by_id.values()
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// The id the next new peer gets; `None` when the number range is used up.
    pub(super) fn next_id(&self) -> Option<PeerId> {
        match self.by_id.last_key_value() {
            Some((last, _)) => last.next(),
            None => PeerId::new(1),
        }
    }

    pub(super) fn store(&mut self, peer: Peer) {
        for secret in self.by_id.get(&peer.id).into_iter().flat_map(Peer::secrets) {
            self.by_secret.remove(secret);
        }
        self.by_secret.extend(peer.secrets().map(|secret| (*secret, peer.id)));
        self.by_id.insert(peer.id, peer);
    }

    /// Notes that the peers from before join codes came by the token. It counts from the beginning, so that their copies go on counting.
    pub(super) fn all_came_by_token(&mut self) {
        self.by_id.values_mut().for_each(|peer| peer.by_token = Some(HubTime(0)));
    }

    pub(super) fn set_state(&mut self, id: PeerId, state: PeerState) {
        if let Some(peer) = self.by_id.get_mut(&id) {
            peer.state = state;
        }
    }

    pub(super) fn note_presence(&mut self, id: PeerId, connected: bool, now: HubTime) {
        if let Some(peer) = self.by_id.get_mut(&id) {
            peer.attendance.note(connected, now);
        }
    }

    pub(super) fn doubt(&mut self, id: PeerId, now: HubTime) {
        if let Some(peer) = self.by_id.get_mut(&id) {
            peer.doubted_at = Some(now);
        }
    }

    pub(super) fn keep_outdated(&mut self, id: PeerId, is_so: bool) {
        if let Some(peer) = self.by_id.get_mut(&id) {
            peer.keeps_outdated = is_so;
        }
    }

    pub(super) fn breached(&mut self, id: PeerId, rule: u32, now: HubTime) {
        if let Some(peer) = self.by_id.get_mut(&id) {
            let count = peer.breach.map_or(0, |breach| breach.count).saturating_add(1);
            peer.breach = Some(Breach { count, rule, at: now });
        }
    }

    /// Forgets what is held against a peer.
    pub(super) fn trust(&mut self, id: PeerId) {
        if let Some(peer) = self.by_id.get_mut(&id) {
            (peer.doubted_at, peer.breach) = (None, None);
        }
    }

    pub(super) fn check(&self, now: HubTime) -> Result<(), &'static str> {
        if self.by_id.values().flat_map(Peer::secrets).count() != self.by_secret.len() {
            return Err("two peers share a secret");
        }
        if self.by_id.last_key_value().is_some_and(|(id, _)| id.get() as usize != self.by_id.len()) {
            return Err("peer ids are not dense");
        }
        let indexed = |peer: &Peer| peer.secrets().all(|secret| self.by_secret.get(secret) == Some(&peer.id));
        if !self.by_id.iter().all(|(id, peer)| *id == peer.id && indexed(peer)) {
            return Err("the index of peers by secret is wrong");
        }
        if self.by_id.values().any(|peer| peer.doubted_at.max(peer.by_token).is_some_and(|at| at > now)) {
            return Err("a peer is doubted, or known, from a time to come on");
        }
        if self
            .by_id
            .values()
            .filter_map(|peer| peer.breach)
            .any(|breach| breach.at > now || breach.count == 0)
        {
            return Err("a peer breaks a rule in a time to come, or never");
        }
        self.by_id.values().try_for_each(|peer| peer.attendance.check(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_suspension_is_twice_as_long_as_the_one_before_and_never_longer_than_a_day() {
        let breach = |count, at| Breach { count, rule: 5, at: HubTime(at) };
        assert_eq!(breach(1, 100).suspended_ms(HubTime(100), 60_000), 60_000);
        assert_eq!(breach(1, 100).suspended_ms(HubTime(60_099), 60_000), 1);
        assert_eq!(breach(1, 100).suspended_ms(HubTime(60_100), 60_000), 0);
        assert_eq!(breach(3, 0).suspended_ms(HubTime(0), 60_000), 240_000);
        assert_eq!(breach(u32::MAX, 0).suspended_ms(HubTime(0), 60_000), SUSPENDED_MS_MAX);
    }
}
