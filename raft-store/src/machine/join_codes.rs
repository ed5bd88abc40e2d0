//! Join codes: whose machines each of them lets in, how many, and until when. Never knows a code, only its hash.

use std::collections::BTreeMap;

use loop_proto::{
    ids::{HubTime, PeerId},
    v1::{self, JoinCodeState},
};

use super::unreadable::Unreadable;

/// Most codes that are known. Those that let nobody in any more make room for new ones.
pub const CODES_MAX: usize = 256;
/// Most machines that one lets in.
pub const USES_MAX: u32 = 100;
/// Longest time for which one is good, milliseconds.
pub const VALID_MS_MAX: u64 = 366 * 24 * 3_600_000;
/// The same of a code for a hub, which yields the group's secrets.
pub const HUB_VALID_MS_MAX: u64 = 3_600_000;
/// Longest name of an owner, characters.
pub const OWNER_CHARS_MAX: usize = 64;

/// SHA-256 of what is shown to join.
pub type CodeHash = [u8; 32];

/// What an operator has promised to whoever has a code.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinCode {
    /// By what it is known.
    pub hash: CodeHash,
    /// Whose machines it lets in.
    pub owner: String,
    /// How many.
    pub uses: u32,
    /// When it was made.
    pub made_at: HubTime,
    /// From here on it lets nobody in.
    pub expires_at: HubTime,
    /// An operator has taken it back.
    pub is_revoked: bool,
    /// Who came by it.
    pub peers: Vec<PeerId>,
    /// Set if it admits a hub, and no peer.
    pub hub: Option<HubSeat>,
}

/// Makes a code for a hub.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct MakeHubCode {
    /// By which it is known.
    pub hash: CodeHash,
    /// For how long it is valid.
    pub valid_ms: u64,
    /// The lowest node id that it may reserve.
    pub node_id_min: u64,
}

/// The place in the group that a hub code reserves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct HubSeat {
    /// The new hub's id.
    pub node_id: u64,
    /// SHA-256 of the secret of whoever has redeemed the code.
    pub claimant: Option<[u8; 32]>,
}

impl JoinCode {
    /// Whether it would let somebody new in at that time.
    pub fn state(&self, now: HubTime) -> JoinCodeState {
        if self.is_revoked {
            JoinCodeState::Revoked
        } else if self.peers.len() >= self.uses as usize || self.hub.is_some_and(|hub| hub.claimant.is_some())
        {
            JoinCodeState::Used
        } else if now >= self.expires_at {
            JoinCodeState::Expired
        } else {
            JoinCodeState::Good
        }
    }
}

/// A new code.
#[derive(Clone)]
pub struct MakeJoinCode {
    /// By what it is known.
    pub hash: CodeHash,
    /// Whose machines it lets in.
    pub owner: String,
    /// For how long, milliseconds.
    pub valid_ms: u64,
    /// How many.
    pub uses: u32,
}

/// The codes, each by its number.
#[derive(Clone, Default, PartialEq)]
pub struct JoinCodes {
    pub(super) codes: BTreeMap<u32, JoinCode>,
    /// The number given last.
    pub(super) last: u32,
    /// The node id reserved last.
    pub(super) last_hub: u64,
}

/// What becomes of them.
pub(super) enum CodeStep {
    /// The next number is this one's.
    Made(JoinCode),
    /// A peer came by this one.
    Used(u32, PeerId),
    /// A hub has redeemed this one.
    Redeemed(u32, [u8; 32]),
    /// An operator has taken this one back.
    Revoked(u32),
    /// It was made while the clocks were ahead, and counts as made at this time.
    Redated(u32, HubTime),
    /// This one made room.
    Forgotten(u32),
}

impl JoinCodes {
    /// All that are known, the oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (u32, &JoinCode)> {
        self.codes.iter().map(|(number, code)| (*number, code))
    }

    /// The code of that hash.
    pub fn of_hash(&self, hash: &CodeHash) -> Option<(u32, &JoinCode)> {
        self.iter().find(|(_, code)| code.hash == *hash)
    }

    /// The hub code that `claimant` may redeem at that time, as its number and its node id; else why it may not. A claimant that did
    /// not hear the answer may ask again.
    pub fn hub_seat(
        &self,
        hash: &CodeHash,
        claimant: &[u8; 32],
        now: HubTime,
    ) -> Result<(u32, u64), JoinCodeState> {
        let (number, code) = self.of_hash(hash).ok_or(JoinCodeState::Unspecified)?;
        let seat = code.hub.ok_or(JoinCodeState::Unspecified)?;
        match code.state(now) {
            JoinCodeState::Good => Ok((number, seat.node_id)),
            JoinCodeState::Used if seat.claimant == Some(*claimant) && now < code.expires_at => {
                Ok((number, seat.node_id))
            }
            other => Err(other),
        }
    }

    /// The code of that number.
    pub(super) fn get(&self, number: u32) -> Option<&JoinCode> {
        self.codes.get(&number)
    }

    /// Whether one must be forgotten before there is another.
    pub(super) fn is_full(&self) -> bool {
        self.codes.len() >= CODES_MAX
    }

    /// The oldest that lets nobody in any more.
    pub(super) fn oldest_spent(&self, now: HubTime) -> Option<u32> {
        self.iter().find(|(_, code)| code.state(now) != JoinCodeState::Good).map(|(number, _)| number)
    }

    pub(super) fn step(&mut self, step: CodeStep) {
        match step {
            CodeStep::Made(code) => {
                self.last += 1;
                self.last_hub = code.hub.map_or(self.last_hub, |hub| hub.node_id);
                self.codes.insert(self.last, code);
            }
            CodeStep::Used(number, peer) => {
                if let Some(code) = self.codes.get_mut(&number) {
                    code.peers.push(peer);
                }
            }
            CodeStep::Redeemed(number, claimant) => {
                if let Some(seat) = self.codes.get_mut(&number).and_then(|code| code.hub.as_mut()) {
                    seat.claimant = Some(claimant);
                }
            }
            CodeStep::Revoked(number) => {
                if let Some(code) = self.codes.get_mut(&number) {
                    code.is_revoked = true;
                }
            }
            CodeStep::Redated(number, made_at) => {
                if let Some(code) = self.codes.get_mut(&number) {
                    let valid_ms = code.expires_at.0.saturating_sub(code.made_at.0);
                    (code.made_at, code.expires_at) = (made_at, HubTime(made_at.0.saturating_add(valid_ms)));
                }
            }
            CodeStep::Forgotten(number) => drop(self.codes.remove(&number)),
        }
    }

    pub(super) fn check(&self, now: HubTime, is_known: impl Fn(PeerId) -> bool) -> Result<(), &'static str> {
        let is_fine = |(number, code): (u32, &JoinCode)| {
            number <= self.last
                && code.made_at <= now
                && code.peers.len() <= code.uses as usize
                && code.uses <= USES_MAX
                && code.peers.iter().all(|peer| is_known(*peer))
        };
        if self.codes.len() > CODES_MAX || !self.iter().all(is_fine) {
            return Err(
                "a join code was never made, has let in too many or somebody unknown, or there are too many",
            );
        }
        Ok(())
    }
}

impl TryFrom<v1::MakeJoinCode> for MakeJoinCode {
    type Error = Unreadable;

    fn try_from(wire: v1::MakeJoinCode) -> Result<Self, Unreadable> {
        if !is_owner(&wire.owner) {
            return Err(Unreadable::UnknownValue("owner"));
        }
        if !(1..=USES_MAX).contains(&wire.uses) {
            return Err(Unreadable::UnknownValue("uses"));
        }
        if !(1..=VALID_MS_MAX).contains(&wire.valid_ms) {
            return Err(Unreadable::UnknownValue("valid_ms"));
        }
        let v1::MakeJoinCode { owner, valid_ms, uses, .. } = wire;
        Ok(Self { hash: hash("code", &wire.code)?, owner, valid_ms, uses })
    }
}

/// Whether an operator may call somebody so.
pub fn is_owner(name: &str) -> bool {
    (1..=OWNER_CHARS_MAX).contains(&name.chars().count()) && !name.chars().any(char::is_control)
}

/// The hash that a command or a snapshot has.
pub(super) fn hash(field: &'static str, bytes: &[u8]) -> Result<CodeHash, Unreadable> {
    bytes.try_into().map_err(|_| Unreadable::BadLength { field, bytes: bytes.len() })
}
