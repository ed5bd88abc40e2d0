//! A hub's rules for its directory: how much there may be, and when a device that others cannot reach is taken out.

use std::collections::{BTreeMap, BTreeSet};

use super::{Card, Change, DeviceId, Paper, PaperHash, View};

/// Devices of one address alone never take another out: their own network may be at fault.
const ORIGINS_MIN: usize = 2;

/// How much there may be, and how votes count.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Devices at once.
    pub devices_max: usize,
    /// Devices that come from one address.
    pub devices_of_one_max: usize,
    /// Papers of one device.
    pub papers_of_one_max: usize,
    /// Papers of all.
    pub papers_max: usize,
    /// A device is taken out when more than this share of those online cannot reach it, and of the addresses they come from.
    pub fail_ratio: f64,
    /// How long a vote counts that is not given again.
    pub vote_lasts_ms: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            devices_max: 1000,
            devices_of_one_max: 64,
            papers_of_one_max: 500,
            papers_max: 50_000,
            fail_ratio: 0.5,
            vote_lasts_ms: 60_000,
        }
    }
}

/// There is no room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// For one more device.
    Devices,
    /// For one more device of its address.
    DevicesOfOne,
    /// For one more paper.
    Papers,
    /// For more changes by its address, for now.
    Changes,
}

/// Who is there, and who of them cannot be reached by whom.
#[derive(Debug, Default)]
pub struct Directory {
    limits: Limits,
    view: View,
    /// Device → who could not reach it, and until when that counts.
    votes: BTreeMap<DeviceId, BTreeMap<DeviceId, u64>>,
}

impl Directory {
    /// An empty one.
    pub fn new(limits: Limits) -> Self {
        Self { limits, ..Self::default() }
    }

    /// What it shows.
    pub fn view(&self) -> &View {
        &self.view
    }

    /// A device has come, or come back: it begins without papers and without votes against it. `origin` is the same for all that come
    /// from one address.
    pub fn register(&mut self, device: DeviceId, card: Card, origin: u64) -> Result<Vec<Change>, Refused> {
        let others = || self.view.devices().iter().filter(move |(id, _)| **id != device);
        if others().count() >= self.limits.devices_max {
            return Err(Refused::Devices);
        }
        if others().filter(|(_, other)| other.origin == Some(origin)).count()
            >= self.limits.devices_of_one_max
        {
            return Err(Refused::DevicesOfOne);
        }
        let mut changes = self.leave(device);
        changes.push(self.changed(Change::Online { device, card, origin: Some(origin) }));
        Ok(changes)
    }

    /// A device says something else of itself.
    pub fn describe(&mut self, device: DeviceId, card: Card) -> Option<Change> {
        let origin = self.view.device(&device).filter(|known| known.card != card)?.origin;
        Some(self.changed(Change::Online { device, card, origin }))
    }

    /// A device has gone. Its votes go with it.
    pub fn leave(&mut self, device: DeviceId) -> Vec<Change> {
        if self.view.device(&device).is_none() {
            return Vec::new();
        }
        self.votes.remove(&device);
        for voters in self.votes.values_mut() {
            voters.remove(&device);
        }
        vec![self.changed(Change::Offline { device })]
    }

    /// Whether all devices together hold as many papers as can be listed.
    pub(crate) fn is_full_of_papers(&self) -> bool {
        self.view.papers() >= self.limits.papers_max
    }

    /// A device holds a paper.
    pub fn hold(&mut self, device: DeviceId, paper: Paper) -> Result<Option<Change>, Refused> {
        let Some(holder) = self.view.device(&device) else { return Ok(None) };
        match holder.papers.get(&paper.hash) {
            Some(known) if *known == paper => return Ok(None),
            Some(_) => {}
            None if holder.papers.len() >= self.limits.papers_of_one_max => return Err(Refused::Papers),
            None if self.is_full_of_papers() => return Err(Refused::Papers),
            None => {}
        }
        Ok(Some(self.changed(Change::Holds { device, paper })))
    }

    /// A device holds a paper no longer.
    pub fn release(&mut self, device: DeviceId, hash: PaperHash) -> Option<Change> {
        self.view.device(&device)?.papers.get(&hash)?;
        Some(self.changed(Change::Lacks { device, hash }))
    }

    /// `voter` could not reach a device, or can again. The device goes when too many cannot.
    pub fn vote(&mut self, voter: DeviceId, on: DeviceId, failed: bool, now_ms: u64) -> Vec<Change> {
        if voter == on || self.view.device(&voter).is_none() || self.view.device(&on).is_none() {
            return Vec::new();
        }
        let voters = self.votes.entry(on).or_default();
        voters.retain(|_, until| *until > now_ms);
        if !failed {
            voters.remove(&voter);
            return Vec::new();
        }
        voters.insert(voter, now_ms + self.limits.vote_lasts_ms);
        let online = self.view.devices();
        let is_most = |against: usize, all: usize| against as f64 / all as f64 > self.limits.fail_ratio;
        if !is_most(voters.len(), online.len()) {
            return Vec::new();
        }
        // Whoever makes up a hundred devices still has one address, and one vote.
        let origins = |devices: &mut dyn Iterator<Item = &DeviceId>| -> usize {
            devices.filter_map(|device| online.get(device)?.origin).collect::<BTreeSet<_>>().len()
        };
        let (against, all) = (origins(&mut voters.keys()), origins(&mut online.keys()));
        match against >= ORIGINS_MIN && is_most(against, all) {
            true => self.leave(on),
            false => Vec::new(),
        }
    }

    /// How many say that they cannot reach a device.
    pub fn votes_against(&self, device: &DeviceId, now_ms: u64) -> usize {
        self.votes.get(device).map_or(0, |voters| voters.values().filter(|until| **until > now_ms).count())
    }

    fn changed(&mut self, change: Change) -> Change {
        self.view.apply(change.clone());
        change
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::Line;

    fn id(n: u8) -> DeviceId {
        DeviceId([n; 32])
    }

    fn paper(n: u8) -> Paper {
        let (title, author, keywords) =
            (Line::fit("On rivers"), Line::fit("Ann Lee"), Line::fit("water, sand"));
        let (file_name, summary) = (Line::fit("a.pdf"), Line::fit("Where sand goes"));
        Paper { hash: PaperHash([n; 32]), size: 7, file_name, title, author, keywords, summary }
    }

    /// Each from an address of its own.
    fn with(devices: u8) -> Directory {
        let mut directory = Directory::default();
        (0..devices).for_each(|n| enter(&mut directory, n, u64::from(n)));
        directory
    }

    fn enter(directory: &mut Directory, n: u8, origin: u64) {
        directory.register(id(n), Card::default(), origin).unwrap();
    }

    // Shows p2p-academics 09, 10, 12.
    #[test]
    fn a_device_goes_when_more_than_half_of_those_online_cannot_reach_it() {
        let mut directory = with(10);
        for voter in 1..=5 {
            assert!(directory.vote(id(voter), id(0), true, 0).is_empty());
            assert!(directory.vote(id(voter), id(0), true, 0).is_empty(), "one vote each");
        }
        assert_eq!(directory.vote(id(6), id(0), true, 0), [Change::Offline { device: id(0) }]);
    }

    // Shows p2p-academics 10.
    #[test]
    fn operators_say_how_large_a_share_takes_a_device_out() {
        let mut directory = Directory::new(Limits { fail_ratio: 0.2, ..Limits::default() });
        (0..10).for_each(|n| enter(&mut directory, n, u64::from(n)));
        assert!((1..=2).all(|voter| directory.vote(id(voter), id(0), true, 0).is_empty()));
        assert!(!directory.vote(id(3), id(0), true, 0).is_empty());
    }

    // Shows p2p-academics 09.
    #[test]
    fn one_device_alone_takes_nobody_out() {
        let mut directory = with(2);
        assert!(directory.vote(id(1), id(0), true, 0).is_empty());
        assert!(directory.vote(id(0), id(0), true, 0).is_empty());
    }

    #[test]
    fn whoever_makes_up_devices_has_one_vote_for_all_of_them_and_leaves_room_for_others() {
        let mut directory = with(4);
        (10..74).for_each(|n| enter(&mut directory, n, 99));
        let one_more = directory.register(id(74), Card::default(), 99);
        assert_eq!(one_more, Err(Refused::DevicesOfOne));
        assert!(directory.register(id(10), Card::default(), 99).is_ok(), "it has its place");
        assert!((10..74).all(|voter| directory.vote(id(voter), id(0), true, 0).is_empty()));
        assert!(directory.vote(id(1), id(0), true, 0).is_empty(), "two of five addresses");
        assert!(!directory.vote(id(2), id(0), true, 0).is_empty());
    }

    // Shows p2p-academics 12.
    #[test]
    fn votes_are_withdrawn_expire_and_are_forgotten_when_the_device_returns() {
        let mut directory = with(3);
        directory.vote(id(1), id(0), true, 0);
        directory.vote(id(1), id(0), false, 1);
        assert!(directory.vote(id(2), id(0), true, 2).is_empty(), "the first was withdrawn");
        assert!(directory.vote(id(1), id(0), true, 60_002).is_empty(), "the second has expired");
        enter(&mut directory, 0, 0);
        assert!(directory.vote(id(2), id(0), true, 60_003).is_empty(), "it is back");
        assert!(!directory.vote(id(1), id(0), true, 60_004).is_empty());
        enter(&mut directory, 0, 0);
        assert!(directory.view().device(&id(0)).is_some(), "and listed again");
    }

    // Shows p2p-academics 20, 44.
    #[test]
    fn a_paper_has_holders_while_they_are_there_and_have_it() {
        let mut directory = with(3);
        for holder in [1, 2] {
            directory.hold(id(holder), paper(7)).unwrap();
        }
        let holders = |directory: &Directory| directory.view().holders(&paper(7).hash).collect::<Vec<_>>();
        assert_eq!(holders(&directory), [id(1), id(2)]);
        directory.leave(id(1));
        assert_eq!(holders(&directory), [id(2)]);
        directory.release(id(2), paper(7).hash);
        assert!(holders(&directory).is_empty());
        assert_eq!(directory.view().papers(), 0);
        assert!(paper(7).matches("RIVER ann goes bob", "Bob") && !paper(7).matches("river bob", "Carol"));
    }

    #[test]
    fn there_is_room_for_so_many_and_no_more() {
        let mut directory =
            Directory::new(Limits { devices_max: 1, papers_of_one_max: 1, ..Limits::default() });
        enter(&mut directory, 1, 1);
        assert_eq!(directory.register(id(2), Card::default(), 2), Err(Refused::Devices));
        assert!(directory.register(id(1), Card::default(), 1).is_ok(), "it has its place");
        directory.hold(id(1), paper(1)).unwrap();
        assert_eq!(directory.hold(id(1), paper(2)), Err(Refused::Papers));
    }

    #[test]
    fn whoever_follows_the_changes_sees_the_same() {
        let mut directory = with(2);
        let mut follower = View::default();
        directory.view().changes().for_each(|change| follower.apply(change));
        let told = directory.hold(id(1), paper(1)).unwrap().unwrap();
        follower.apply(told);
        assert_eq!(&follower, directory.view());
        let mut late = View::default();
        directory.view().changes().for_each(|change| late.apply(change));
        assert_eq!(late, follower);
    }
}
