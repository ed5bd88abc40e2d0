//! The closed circle, bans and delisted papers, as hubs and devices tell them to one another.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::core::{Card, Change, DeviceId, Line, PaperHash};

/// The query of a device in the open directory.
pub const OPEN_QUERY: &str = "notices";

/// The query of a device that begins with [`Join`].
pub const CIRCLE_QUERY: &str = "circle";

/// What stands between a hub's address and the `#` before the code, in an invitation's link.
pub const INVITATION_PATH: &str = "/devices?invitation";

/// The first message of a member, or of a device that wants to become one.
#[derive(Clone, Serialize, Deserialize)]
pub struct Join {
    /// Who it is.
    pub id: DeviceId,
    /// As in [`ToHub::Register`](crate::wire::ToHub::Register).
    pub proof: String,
    /// Whose it is. The hub replaces the name with that of the invitation.
    pub card: Card,
    /// The code of its invitation. Another group's hub could pass a nonce on to get a proof, but it never gets this.
    pub code: String,
    /// The bans that it knows of, for hubs that were restored from an older backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bans: Vec<ProvenBan>,
}

/// A ban as a member hands it back to the hubs.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct ProvenBan {
    /// The banned device.
    pub device: DeviceId,
    /// When the operator banned it.
    pub at_ms: u64,
    /// See [`Standing::ban_proof`].
    pub proof: [u8; 16],
}

/// So many bans take less than half of a message.
const PROVEN_BANS_MAX: usize = 500;

impl ProvenBan {
    /// Returns the newest bans among these standings.
    pub fn newest(standings: &BTreeMap<DeviceId, Standing>) -> Vec<Self> {
        let mut bans = Vec::new();
        for (device, standing) in standings {
            let ban = |proof| Self { device: *device, at_ms: standing.ban_changed_at_ms, proof };
            bans.extend(standing.ban_proof.map(ban));
        }
        bans.sort_by_key(|ban| std::cmp::Reverse(ban.at_ms));
        bans.truncate(PROVEN_BANS_MAX);
        bans
    }
}

/// What the operator has decided about a device.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// The name under which it was invited; `None`: it is no member, or the reader is none.
    pub name: Option<Line<100>>,
    /// Whether it is shut out.
    pub is_banned: bool,
    /// When that was decided; 0: never.
    pub ban_changed_at_ms: u64,
    /// A code by which hubs recognise a member's ban as their own. No other member can make it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ban_proof: Option<[u8; 16]>,
}

impl Standing {
    /// Adds what a hub says. The later decision about a ban counts, so a hub that lags behind, or was restored, lifts none.
    pub fn merge(&mut self, told: &Self) {
        self.name = told.name.clone().or(self.name.take());
        if (told.ban_changed_at_ms, told.is_banned) > (self.ban_changed_at_ms, self.is_banned) {
            (self.ban_changed_at_ms, self.is_banned) = (told.ban_changed_at_ms, told.is_banned);
            self.ban_proof = told.ban_proof;
        } else if told.ban_changed_at_ms == self.ban_changed_at_ms {
            // A folder from before release 0.4.0 has its bans without their proofs.
            self.ban_proof = self.ban_proof.or(told.ban_proof);
        }
    }
}

/// Whether a device with this standing is served, in the circle or else in the open directory.
pub fn admits(standing: Option<&Standing>, is_circle: bool) -> bool {
    standing.map_or(!is_circle, |known| !known.is_banned && (known.name.is_some() || !is_circle))
}

/// From a hub, several in one JSON array. Those about all standings and delisted papers come before its welcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Notice {
    /// A device's standing.
    Device(DeviceId, Standing),
    /// A paper is taken off the directory.
    Delisted(PaperHash),
    /// It may be listed again.
    Relisted(PaperHash),
    /// Describes a device that is offline, and what it had when it left.
    Absent(Change),
}

/// All that the operator has decided.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roster {
    /// The members, and whoever was banned once.
    pub devices: BTreeMap<DeviceId, Standing>,
    /// Papers that no directory lists.
    pub delisted: BTreeSet<PaperHash>,
}

impl Roster {
    /// What a device is told that knows `earlier`. Outside the circle, nobody learns who is a member.
    pub fn notices_since(&self, earlier: &Self, is_circle: bool) -> Vec<Notice> {
        let changed = self.devices.iter().filter(|(id, standing)| earlier.devices.get(id) != Some(standing));
        let told = changed.filter(|(_, standing)| is_circle || standing.ban_changed_at_ms != 0);
        let devices = told.map(|(id, standing)| {
            let name = standing.name.clone().filter(|_| is_circle);
            let ban_proof = standing.ban_proof.filter(|_| is_circle);
            Notice::Device(*id, Standing { name, ban_proof, ..*standing })
        });
        let delisted = self.delisted.difference(&earlier.delisted).copied().map(Notice::Delisted);
        let relisted = earlier.delisted.difference(&self.delisted).copied().map(Notice::Relisted);
        devices.chain(delisted).chain(relisted).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standing(name: &str, is_banned: bool, ban_changed_at_ms: u64) -> Standing {
        Standing {
            name: (!name.is_empty()).then(|| Line::fit(name)),
            is_banned,
            ban_changed_at_ms,
            ban_proof: None,
        }
    }

    #[test]
    fn the_circle_admits_members_the_open_directory_everybody_and_neither_who_is_banned() {
        for (known, in_circle, in_open) in [
            (None, false, true),
            (Some(standing("Ann", false, 0)), true, true),
            (Some(standing("Ann", true, 1)), false, false),
            (Some(standing("", true, 1)), false, false),
            (Some(standing("", false, 2)), false, true),
        ] {
            assert_eq!(
                [true, false].map(|is_circle| admits(known.as_ref(), is_circle)),
                [in_circle, in_open]
            );
        }
    }

    #[test]
    fn an_outdated_hub_lifts_no_ban() {
        let mut known = standing("Ann", true, 5);
        known.merge(&standing("Ann", false, 0));
        known.merge(&standing("Ann", false, 5));
        assert!(known.is_banned);
        known.merge(&standing("", false, 6));
        assert_eq!(known, standing("Ann", false, 6));
    }

    #[test]
    fn a_known_ban_gains_its_own_proof_and_keeps_it() {
        let proved = |at_ms| Standing { ban_proof: Some([7; 16]), ..standing("Ann", true, at_ms) };
        let mut known = standing("Ann", true, 5);
        known.merge(&proved(4));
        assert_eq!(known.ban_proof, None);

        known.merge(&proved(5));
        known.merge(&standing("Ann", true, 5));
        assert_eq!(known, proved(5));
    }

    #[test]
    fn outsiders_are_told_of_bans_and_of_no_member() {
        let [ann, bob] = [1, 2].map(|n| DeviceId([n; 32]));
        let devices = [(ann, standing("Ann", false, 0)), (bob, standing("Bob", true, 1))].into();
        let (roster, none) = (Roster { devices, ..Roster::default() }, Roster::default());
        assert_eq!(roster.notices_since(&none, false), [Notice::Device(bob, standing("", true, 1))]);
        assert_eq!([&none, &roster].map(|earlier| roster.notices_since(earlier, true).len()), [2, 0]);
    }
}
