//! What a room is from its first to its last day: its first members, and who made it.

use loop_device_proto::{
    core::{DeviceId, Line},
    name_of_32_bytes,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// Most members of a room. Its host tells all of them each entry.
pub const MEMBERS_MAX: usize = 100;

name_of_32_bytes!(
    /// A room: the SHA-256 of its charter.
    RoomId
);

/// Never changes, so that everybody always counts votes among the same devices.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charter {
    /// What the room is called; nothing for a chat of two.
    pub name: Line<100>,
    /// Who made it, is its first host, and alone may delete it.
    pub creator: DeviceId,
    /// In order, each once.
    pub members: Vec<DeviceId>,
    /// Tells rooms with the same name and members apart; nothing for a chat of two, of which there is one.
    pub nonce: Line<64>,
    /// The creator's, of the room's id; nothing for a chat of two.
    pub signature: String,
}

impl Charter {
    /// A room, not signed yet.
    pub fn of_room(
        name: Line<100>,
        creator: DeviceId,
        others: impl IntoIterator<Item = DeviceId>,
        nonce: &str,
    ) -> Self {
        let mut members: Vec<DeviceId> = others.into_iter().chain([creator]).collect();
        members.sort_unstable();
        members.dedup();
        Self { name, creator, members, nonce: Line::fit(nonce), signature: String::new() }
    }

    /// The chat of two devices: both make the same one.
    pub fn of_two(one: DeviceId, other: DeviceId) -> Self {
        Self::of_room(Line::default(), one.min(other), [one.max(other)], "")
    }

    /// Whether it is a chat of two. Nobody hosts it.
    pub fn is_of_two(&self) -> bool {
        self.nonce.as_str().is_empty()
    }

    /// Which room it is.
    pub fn id(&self) -> RoomId {
        let mut hash = Sha256::new();
        for text in ["loop-device room", self.name.as_str(), self.nonce.as_str()] {
            hash.update((text.len() as u64).to_be_bytes());
            hash.update(text);
        }
        hash.update(self.creator.0);
        self.members.iter().for_each(|member| hash.update(member.0));
        RoomId(hash.finalize().into())
    }

    /// Whether it is a charter at all. Who has signed it is another question.
    pub fn is_sound(&self) -> bool {
        let members = &self.members;
        (2..=MEMBERS_MAX).contains(&members.len())
            && members.windows(2).all(|pair| pair[0] < pair[1])
            && members.contains(&self.creator)
            && (!self.is_of_two() || *self == Self::of_two(members[0], members[1]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_strangers_send_is_judged_and_never_fatal() {
        let ids = [1, 2, 3].map(|n| DeviceId([n; 32]));
        let room = Charter::of_room(Line::fit("Rivers"), ids[1], ids, "1");
        assert!(room.is_sound() && Charter::of_two(ids[2], ids[0]).is_sound());
        assert!(!Charter::of_two(ids[0], ids[0]).is_sound(), "nobody talks to themselves");
        for members in [vec![], vec![ids[0]], vec![ids[1], ids[0]], vec![ids[0], ids[2]]] {
            assert!(!Charter { members: members.clone(), ..room.clone() }.is_sound(), "{members:?}");
            let nonce = Line::default();
            assert!(!Charter { members, nonce, ..room.clone() }.is_sound());
        }
    }
}
