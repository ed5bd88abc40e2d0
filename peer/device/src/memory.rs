//! People and papers that this device or its hubs have seen before: they are shown, greyed, while they are away.

use std::{collections::BTreeMap, fmt::Display, str::FromStr, sync::Arc, time::Duration};

use loop_device_proto::core::{Card, DeviceId, PaperHash};
use parking_lot::Mutex;
use serde::Serialize;
use tokio::time::sleep;

use crate::{
    hubs::{Hubs, Listed},
    store::{Kind, Store, StoreError},
};

/// How long what is new may wait until it is written down.
const WRITE_EVERY: Duration = Duration::from_secs(1);

/// People and papers that are written down at once. More may be there than are remembered, and those would drive one another out.
const PEOPLE_AT_ONCE: usize = 1000;
const PAPERS_AT_ONCE: usize = 2500;

/// All that was seen.
pub struct Memory {
    store: Arc<Store>,
    hubs: Arc<Hubs>,
    people: Mutex<BTreeMap<DeviceId, Card>>,
    papers: Mutex<BTreeMap<PaperHash, Listed>>,
}

impl Memory {
    /// What was written down.
    pub fn open(store: Arc<Store>, hubs: Arc<Hubs>) -> Result<Self, StoreError> {
        let people = store.all::<Card>(Kind::Person)?;
        let people = people.into_iter().filter_map(|(id, card)| Some((id.parse().ok()?, card))).collect();
        let papers = store.all::<Listed>(Kind::Seen)?;
        let papers = papers.into_iter().map(|(_, seen)| (seen.paper.hash, seen)).collect();
        Ok(Self { store, hubs, people: Mutex::new(people), papers: Mutex::new(papers) })
    }

    /// Everybody, with whether they are there.
    pub fn people(&self) -> BTreeMap<DeviceId, (Card, bool)> {
        let mut people: BTreeMap<_, _> =
            self.people.lock().iter().map(|(id, card)| (*id, (card.clone(), false))).collect();
        for (id, standing) in
            self.hubs.circle().standings().into_iter().filter(|(id, _)| *id != self.hubs.own_id())
        {
            if let Some(name) = standing.name {
                people.entry(id).or_default().0.name = name;
            }
        }
        people.extend(self.hubs.online().into_iter().map(|(id, card)| (id, (card, true))));
        people
    }

    /// Every paper of others, with who has it and is there.
    pub fn papers(&self) -> BTreeMap<PaperHash, Listed> {
        let (online, listed) = (self.hubs.online(), self.hubs.papers());
        let (delisted, known) = (self.hubs.delisted(), self.papers.lock());
        let away = known
            .values()
            .filter(|seen| !self.is_given_up(seen, &online) && !delisted.contains(&seen.paper.hash));
        let away = away.map(|seen| (seen.paper.hash, Listed { paper: seen.paper.clone(), holders: vec![] }));
        let mut papers: BTreeMap<_, _> = away.collect();
        papers.extend(listed);
        papers
    }

    /// Writes down what is new, for ever.
    pub async fn run(self: Arc<Self>) {
        let mut changes = self.hubs.changes();
        changes.mark_changed();
        while changes.changed().await.is_ok() {
            if let Err(error) = self.write() {
                tracing::warn!(%error, "what others have cannot be written down");
            }
            sleep(WRITE_EVERY).await;
        }
    }

    fn write(&self) -> Result<(), StoreError> {
        // What is shown without a hub is a part of what was written here.
        if self.hubs.is_cut_off() {
            return Ok(());
        }
        let online = self.hubs.online();
        let (mut people, mut papers) = self.hubs.absent();
        // One hub may have missed a colleague's return.
        papers.retain(|_, listed| !listed.holders.iter().all(|holder| online.contains_key(holder)));
        people.extend(online.clone());
        papers.extend(self.hubs.papers());
        self.write_people(&people)?;
        self.write_papers(&online, papers)
    }

    fn write_people(&self, online: &BTreeMap<DeviceId, Card>) -> Result<(), StoreError> {
        let mut people = self.people.lock();
        let there = online.iter().take(PEOPLE_AT_ONCE);
        let new: Vec<(DeviceId, Card)> = there
            .filter(|(id, card)| people.get(*id) != Some(*card))
            .map(|(id, card)| (*id, card.clone()))
            .collect();
        self.keep(Kind::Person, &mut people, new)
    }

    fn write_papers(
        &self,
        online: &BTreeMap<DeviceId, Card>,
        mut listed: BTreeMap<PaperHash, Listed>,
    ) -> Result<(), StoreError> {
        let delisted = self.hubs.delisted();
        listed.retain(|hash, _| !delisted.contains(hash));
        let mut papers = self.papers.lock();
        let given_up: Vec<PaperHash> = papers
            .iter()
            .filter(|(hash, seen)| {
                self.is_given_up(seen, online) && !listed.contains_key(*hash) || delisted.contains(*hash)
            })
            .map(|(hash, _)| *hash)
            .collect();
        for hash in given_up {
            self.store.remove(Kind::Seen, &hash.to_string())?;
            papers.remove(&hash);
        }
        let there = listed.iter().take(PAPERS_AT_ONCE);
        let new: Vec<(PaperHash, Listed)> = there
            .map(|(hash, listed)| (*hash, listed.clone()))
            .filter(|(hash, seen)| papers.get(hash) != Some(seen))
            .collect();
        self.keep(Kind::Seen, &mut papers, new)
    }

    /// Writes down what is new of a kind. What is forgotten for it is no longer `known`.
    fn keep<K, T>(&self, kind: Kind, known: &mut BTreeMap<K, T>, new: Vec<(K, T)>) -> Result<(), StoreError>
    where
        K: Ord + Display + FromStr,
        T: Serialize,
    {
        if new.is_empty() {
            return Ok(());
        }
        let rows = new.iter().map(|(name, thing)| (name.to_string(), thing));
        let forgotten = self.store.put_all(kind, rows)?;
        known.extend(new);
        for name in forgotten.iter().filter_map(|name| name.parse::<K>().ok()) {
            known.remove(&name);
        }
        Ok(())
    }

    /// Whoever had it is there and has it no longer, or is shut out.
    fn is_given_up(&self, seen: &Listed, online: &BTreeMap<DeviceId, Card>) -> bool {
        seen.holders.iter().all(|holder| online.contains_key(holder) || !self.hubs.circle().admits(holder))
    }
}
