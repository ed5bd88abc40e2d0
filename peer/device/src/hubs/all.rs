//! What all hubs together show, and questions on their way through them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use loop_device_proto::{
    circle::Notice,
    core::{Card, DeviceId, Paper, PaperHash},
    wire::{Frame, Kind, ToHub},
};
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::{mpsc, oneshot, watch};

use crate::{
    circle::{Circle, Membership},
    environment::random,
    keys::Keys,
    pulse::Pulse,
    store::{self, Store, StoreError},
};

use super::{
    dial::of_group,
    direct::{Direct, Route},
    seen::{Hub, Listed, list},
};

/// Most hubs to register at.
pub const HUBS_MAX: usize = 16;

/// How long an answer through a hub may take.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// Questions from others that may wait; more are told that they did not arrive.
const QUESTIONS_MAX: usize = 64;

/// A hub tells colleagues of this device before its welcome arrives here. Their first questions wait this long for it, because after a
/// refusal they would avoid the direct route for a minute.
const WELCOME_WITHIN: Duration = Duration::from_secs(2);

/// Refused papers that are offered to a hub again at once.
const OFFERS_MAX: usize = 32;

/// A question that came through a hub.
pub struct Relayed {
    /// For this device.
    pub sealed: Bytes,
    hub: Arc<Hub>,
    from: DeviceId,
    call: u64,
}

/// Whether a hub is there, for people.
#[derive(Serialize)]
pub struct Standing {
    /// Its address.
    pub address: String,
    /// What is wrong, if it is not.
    pub trouble: Option<String>,
}

/// A question that waits for its answer. Whoever asks may lose interest at any time.
struct Waits<'a> {
    hubs: &'a Hubs,
    call: u64,
}

impl Drop for Waits<'_> {
    fn drop(&mut self) {
        self.hubs.waiting.lock().remove(&self.call);
    }
}

/// All of them.
pub struct Hubs {
    pub(super) keys: Arc<Keys>,
    pub(super) store: Arc<Store>,
    pub(super) pulse: Pulse,
    /// Where this device listens, for others.
    pub(super) listens: Option<String>,
    circle: Arc<Circle>,
    /// Those that the owner or an invitation has named, and others of their groups. They go only when the device joins a circle.
    hubs: Mutex<Vec<Arc<Hub>>>,
    pub(super) direct: Direct,
    waiting: Mutex<BTreeMap<u64, oneshot::Sender<Option<Bytes>>>>,
    questions: mpsc::Sender<Relayed>,
}

fn of_circle(membership: Membership) -> Vec<Arc<Hub>> {
    let Membership { hub, code, others, are_near } = membership;
    let first = Arc::new(Hub::named(&hub, Some(code)));
    let others = others.into_iter().map(|address| Arc::new(first.other(address, are_near)));
    std::iter::once(first.clone()).chain(others).take(HUBS_MAX).collect()
}

impl Hubs {
    /// Knows the addresses of hubs, and nobody there yet; a member of a circle has its own.
    /// Questions from others come out of the other end.
    pub fn new(
        addresses: &[String],
        listens: Option<String>,
        keys: Arc<Keys>,
        store: Arc<Store>,
        pulse: Pulse,
    ) -> (Arc<Self>, mpsc::Receiver<Relayed>) {
        let (questions, asked) = mpsc::channel(QUESTIONS_MAX);
        let circle = Arc::new(Circle::open(store.clone()));
        let hubs = Mutex::new(match circle.is_closed() {
            true => circle.membership().map(of_circle).unwrap_or_default(),
            false => addresses.iter().map(|address| Arc::new(Hub::named(address, None))).collect(),
        });
        let direct = Direct::open(store.clone());
        let waiting = Mutex::default();
        (Arc::new(Self { keys, store, pulse, listens, circle, hubs, direct, waiting, questions }), asked)
    }

    /// This device.
    pub fn own_id(&self) -> DeviceId {
        self.keys.id()
    }

    /// Who is a member, and who is banned.
    pub const fn circle(&self) -> &Arc<Circle> {
        &self.circle
    }

    /// Whether a device gets an answer now. A member that has no connection first asks the hubs for the bans that it has missed. If it reaches
    /// none, it goes by the last list of members that it had.
    pub async fn admits(&self, device: &DeviceId) -> bool {
        let is_ready = || !self.circle.is_closed() || self.any() || self.is_cut_off();
        let mut changes = self.changes();
        let ready = async { while !is_ready() && changes.changed().await.is_ok() {} };
        // The hubs' notices may ban the device meanwhile.
        self.circle.admits(device)
            && tokio::time::timeout(WELCOME_WITHIN, ready).await.is_ok()
            && self.circle.admits(device)
    }

    /// Whether every hub was tried in vain. A broken connection is not enough: a laptop that wakes up should first hear of bans.
    pub fn is_cut_off(&self) -> bool {
        self.hubs.lock().iter().all(|hub| hub.seen.lock().has_failed)
    }

    /// The directories that say who is there.
    fn directories(&self) -> Vec<Arc<Hub>> {
        if self.is_cut_off() { vec![self.direct.directory.clone()] } else { self.all() }
    }

    /// The colleagues who have answered directly before.
    pub fn reached_before(&self) -> Vec<DeviceId> {
        self.direct.devices().into_iter().filter(|device| self.is_colleague(device)).collect()
    }

    /// Notes whether a device has answered on its direct route.
    pub fn tried(&self, device: DeviceId, route: &Route, answers: bool) {
        if answers && let Err(error) = self.direct.remember(device, route) {
            tracing::warn!(%error, "a colleague's address cannot be written down");
        }
        if self.is_cut_off() && self.direct.list(device, route, answers) {
            self.pulse.beat();
        }
    }

    /// Those of this device's papers for which no hub has room.
    pub fn unlisted(&self, own: &[Paper]) -> Vec<PaperHash> {
        let hubs = self.all();
        if !hubs.iter().any(|hub| hub.seen.lock().is_full) {
            return Vec::new();
        }
        let me = self.keys.id();
        let is_unlisted = |hash: &PaperHash| hubs.iter().all(|hub| hub.seen.lock().lacks(&me, hash));
        own.iter().map(|paper| paper.hash).filter(is_unlisted).collect()
    }

    /// Offers a hub some of the papers again for which it had no room.
    pub(super) fn offer_again(&self, hub: &Hub) {
        if !hub.seen.lock().is_full {
            return;
        }
        let Ok(mut papers) = self.store.all::<Paper>(store::Kind::Paper) else { return };
        let mut seen = hub.seen.lock();
        papers.retain(|(_, paper)| seen.lacks(&self.keys.id(), &paper.hash));
        seen.is_full = !papers.is_empty();
        for (_, paper) in papers.into_iter().take(OFFERS_MAX) {
            seen.say(&ToHub::Hold(paper));
        }
    }

    /// Whether a hub's word about a device counts. One that lags behind may still list a banned one.
    fn is_colleague(&self, device: &DeviceId) -> bool {
        *device != self.keys.id() && self.circle.admits(device)
    }

    /// Leaves all hubs for those of a circle.
    pub(super) fn enter(&self, membership: Membership, notices: &[Notice]) -> Result<(), StoreError> {
        self.circle.join(membership, notices)?;
        let mut hubs = self.hubs.lock();
        *hubs = self.circle.membership().map(of_circle).unwrap_or_default();
        self.pulse.beat();
        Ok(())
    }

    /// Notices have come from a hub.
    pub(super) fn heard_notices(&self, hub: &Arc<Hub>, notices: Vec<Notice>) {
        if hub.seen.lock().is_trusted {
            self.circle.hear_from(hub.code.as_deref(), &notices);
        }
        for notice in notices {
            match notice {
                Notice::Absent(change) => hub.seen.lock().absent.apply(change),
                Notice::Delisted(hash) => _ = hub.seen.lock().delisted.insert(hash),
                Notice::Relisted(hash) => {
                    let held = self.store.get(store::Kind::Paper, &hash.to_string());
                    let mut seen = hub.seen.lock();
                    seen.delisted.remove(&hash);
                    if let Ok(Some(paper)) = held {
                        seen.say(&ToHub::Hold(paper));
                    }
                }
                _ => {}
            }
        }
        self.pulse.beat();
    }

    /// The papers that an operator has taken off the directory.
    pub fn delisted(&self) -> BTreeSet<PaperHash> {
        self.all().iter().flat_map(|hub| hub.seen.lock().delisted.clone()).collect()
    }

    /// The colleagues whom hubs remember although they are offline, and their papers.
    pub fn absent(&self) -> (BTreeMap<DeviceId, Card>, BTreeMap<PaperHash, Listed>) {
        let (mut people, mut papers) = (BTreeMap::new(), BTreeMap::new());
        for hub in self.all() {
            let seen = hub.seen.lock();
            let colleagues = seen.absent.devices().iter().filter(|(id, _)| self.is_colleague(id));
            people.extend(colleagues.map(|(id, device)| (*id, device.card.clone())));
            list(&seen.absent, |id| self.is_colleague(id), &mut papers);
        }
        (people, papers)
    }

    /// All that are known.
    pub(super) fn all(&self) -> Vec<Arc<Hub>> {
        self.hubs.lock().clone()
    }

    /// A hub says which there are in its group, itself first. Devices are at all of them, so that whoever knows one finds everybody.
    /// `is_near`: it is in this machine's own network. `false`: it is known by another address, and one is enough.
    pub(super) fn learn(&self, hub: &Arc<Hub>, group: &[String], is_near: bool) -> bool {
        let read = |told: &String| of_group(&hub.address, told);
        let Some((name, others)) = group.split_first().and_then(|(own, others)| {
            let others: Vec<String> = others.iter().filter_map(read).collect();
            // Where all have the address of a balancer, that tells nothing.
            read(own).filter(|own| !others.contains(own)).map(|own| (own, others))
        }) else {
            return true;
        };
        if hub.is_named {
            self.circle.learn(hub.code.as_deref(), others.iter().take(HUBS_MAX).cloned().collect(), is_near);
        }
        let mut hubs = self.hubs.lock();
        let is_called = |hub: &Hub, name: &String| hub.seen.lock().name.as_ref() == Some(name);
        if !hub.is_named && hubs.iter().any(|other| !Arc::ptr_eq(other, hub) && is_called(other, &name)) {
            return false;
        }
        // It is only asked to honour an invitation, or this device has left it a moment ago.
        if !hubs.iter().any(|known| Arc::ptr_eq(known, hub)) {
            return true;
        }
        hub.seen.lock().name = Some(name);
        for address in others {
            let is_known = hubs.iter().any(|known| known.address == address || is_called(known, &address));
            if !is_known && hubs.len() < HUBS_MAX {
                hubs.push(Arc::new(hub.other(address, is_near)));
            }
        }
        drop(hubs);
        self.pulse.beat();
        true
    }

    /// Counts what changes.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.pulse.follow()
    }

    /// Tells all hubs that are there. Those that are not are told everything when they are.
    pub fn say(&self, said: &ToHub) {
        self.all().iter().for_each(|hub| hub.seen.lock().say(said));
    }

    /// How each of them does.
    pub fn standing(&self) -> Vec<Standing> {
        let standing =
            |hub: &Arc<Hub>| Standing { address: hub.address.clone(), trouble: hub.seen.lock().trouble() };
        self.all().iter().map(standing).collect()
    }

    /// Whether any of them is there, so that it can be said who is not.
    pub fn any(&self) -> bool {
        self.all().iter().any(|hub| hub.seen.lock().trouble().is_none())
    }

    /// What a device says of itself, if it is there.
    pub fn card(&self, device: &DeviceId) -> Option<Card> {
        self.circle.admits(device).then_some(())?;
        self.directories().iter().find_map(|hub| Some(hub.seen.lock().view.device(device)?.card.clone()))
    }

    /// The direct way to a device, as a hub shows it. Without hubs, it is the one that has last worked.
    pub fn route(&self, device: &DeviceId) -> Option<Route> {
        self.circle.admits(device).then_some(())?;
        if self.is_cut_off() {
            return self.direct.route(device);
        }
        self.all().iter().find_map(|hub| {
            let seen = hub.seen.lock();
            let theirs = seen.view.device(device)?;
            let address = theirs.card.address.as_ref()?.as_str().parse().ok()?;
            let ours = seen.view.device(&self.keys.id()).and_then(|ours| ours.origin);
            Some(Route {
                address,
                is_near: ours.is_some() && theirs.origin == ours,
                card: theirs.card.clone(),
            })
        })
    }

    /// All others that are there.
    pub fn online(&self) -> BTreeMap<DeviceId, Card> {
        let mut online = BTreeMap::new();
        for hub in self.directories() {
            let seen = hub.seen.lock();
            online.extend(seen.view.devices().iter().map(|(id, device)| (*id, device.card.clone())));
        }
        online.retain(|id, _| self.is_colleague(id));
        online
    }

    /// All papers on others that are there.
    pub fn papers(&self) -> BTreeMap<PaperHash, Listed> {
        let mut papers = BTreeMap::new();
        self.directories()
            .iter()
            .for_each(|hub| list(&hub.seen.lock().view, |id| self.is_colleague(id), &mut papers));
        papers
    }

    /// How many papers a device has.
    pub fn papers_of(&self, device: &DeviceId) -> usize {
        let of_one = |hub: &Arc<Hub>| Some(hub.seen.lock().view.device(device)?.papers.len());
        self.directories().iter().filter_map(of_one).max().unwrap_or(0)
    }

    /// Who has a paper, this device apart.
    pub fn holders(&self, hash: &PaperHash) -> Vec<DeviceId> {
        let mut holders = Vec::new();
        self.directories().iter().for_each(|hub| holders.extend(hub.seen.lock().view.holders(hash)));
        holders.retain(|holder| self.is_colleague(holder));
        holders.sort_unstable();
        holders.dedup();
        holders
    }

    /// What a holder says of a paper.
    pub fn described(&self, hash: &PaperHash, holder: &DeviceId) -> Option<Paper> {
        self.directories()
            .iter()
            .find_map(|hub| hub.seen.lock().view.device(holder)?.papers.get(hash).cloned())
    }

    /// Asks a device through whichever hub has it. `None` if none could, or no answer came.
    pub async fn relay(&self, to: DeviceId, sealed: Vec<u8>) -> Option<Bytes> {
        self.circle.admits(&to).then_some(())?;
        let sealed = Bytes::from(sealed);
        for hub in self.all() {
            let call = u64::from_be_bytes(random());
            let (tx, answer) = oneshot::channel();
            let frame = Frame { other: to, call, kind: Kind::Ask, sealed: sealed.clone() };
            // Before it is asked: the answer may be there at once.
            self.waiting.lock().insert(call, tx);
            let _waits = Waits { hubs: self, call };
            if !hub.seen.lock().pass(&frame) {
                continue;
            }
            if let Ok(Ok(Some(answer))) = tokio::time::timeout(ANSWER_WITHIN, answer).await {
                return Some(answer);
            }
        }
        None
    }

    /// Answers a question that came through a hub, the same way. If the way is full, the question fails after [`ANSWER_WITHIN`].
    pub fn answer(&self, asked: &Relayed, sealed: Vec<u8>) {
        let frame = Frame { other: asked.from, call: asked.call, kind: Kind::Answer, sealed: sealed.into() };
        asked.hub.seen.lock().pass(&frame);
    }

    /// A frame has come from a hub.
    pub(super) fn heard_frame(&self, hub: &Arc<Hub>, frame: Frame) {
        let Frame { other: from, call, kind, sealed } = frame;
        match kind {
            Kind::Ask => {
                if self.questions.try_send(Relayed { sealed, hub: hub.clone(), from, call }).is_err() {
                    hub.seen.lock().pass(&Frame {
                        other: from,
                        call,
                        kind: Kind::Undelivered,
                        sealed: Bytes::new(),
                    });
                }
            }
            Kind::Answer | Kind::Undelivered => {
                if let Some(waits) = self.waiting.lock().remove(&call) {
                    let _ = waits.send((kind == Kind::Answer).then_some(sealed));
                }
            }
        }
    }
}

#[cfg(test)]
impl Hubs {
    /// As if the first hub were there and showed this. What it is told comes out of the other end.
    pub fn meet(
        &self,
        shown: loop_device_proto::core::Change,
    ) -> mpsc::Receiver<tokio_tungstenite::tungstenite::Message> {
        let (out, said) = mpsc::channel(QUESTIONS_MAX);
        let hub = self.all().swap_remove(0);
        let mut seen = hub.seen.lock();
        seen.view.apply(shown);
        seen.out = Some(out);
        said
    }

    /// As if all connections had broken, and perhaps new ones had failed too.
    pub fn lose_all(&self, has_failed: bool) {
        for hub in self.all() {
            let mut seen = hub.seen.lock();
            seen.disconnect("it does not answer".to_owned());
            seen.has_failed = has_failed;
        }
    }
}

#[cfg(test)]
mod tests {
    use loop_device_proto::core::{Change, Line};

    use super::*;

    #[test]
    fn each_hub_of_a_group_is_known_once_whatever_its_owner_and_others_call_it() {
        let folder = tempfile::tempdir().unwrap();
        let store = Arc::new(Store::open(folder.path(), None).unwrap());
        let named = ["one:1", "other:1"].map(str::to_owned);
        let (hubs, _) = Hubs::new(&named, None, Arc::new(Keys::new(&[3; 32])), store, Pulse::default());
        let says = |hub: usize, group: &[&str]| {
            let group: Vec<String> = group.iter().map(|name| (*name).to_owned()).collect();
            hubs.learn(&hubs.all()[hub], &group, true)
        };
        assert!(says(0, &["chat:80", "chat:80"]) && hubs.all().len() == 2, "a balancer is in between");
        assert!(says(0, &["", "b:1"]) && hubs.all()[0].seen.lock().name.is_none(), "it is not the next one");
        assert!(says(0, &["a:1", "b:1", "c:1"]));
        assert!(hubs.all().iter().map(|hub| hub.address.as_str()).eq(["one:1", "other:1", "b:1", "c:1"]));
        assert!(says(1, &["b:1", "a:1", "c:1"]));
        assert_eq!([says(2, &["b:1", "a:1", "c:1"]), says(3, &["c:1", "a:1", "b:1"])], [false, true]);
        assert_eq!(hubs.all().len(), 4);
    }

    // Shows p2p-academics 15.
    #[test]
    fn every_paper_that_any_hub_lists_is_shown_once_with_all_who_have_it() {
        let folder = tempfile::tempdir().unwrap();
        let store = Arc::new(Store::open(folder.path(), None).unwrap());
        let addresses = ["one:1", "other:1"].map(str::to_owned);
        let [ann, bob, me] = [1, 2, 3].map(|n| Keys::new(&[n; 32]));
        let [ann, bob, my_id] = [ann.id(), bob.id(), me.id()];
        let (hubs, _) = Hubs::new(&addresses, None, Arc::new(me), store, Pulse::default());
        let lists = |hub: usize, device: DeviceId, papers: &[u8]| {
            let hub = hubs.all().swap_remove(hub);
            let mut seen = hub.seen.lock();
            seen.view.apply(Change::Online { device, card: Card::default(), origin: None });
            for n in papers {
                let (hash, file_name, title) = (PaperHash([*n; 32]), Line::default(), Line::default());
                let (author, keywords, summary) = (Line::default(), Line::default(), Line::default());
                let paper = Paper { hash, size: 7, file_name, title, author, keywords, summary };
                seen.view.apply(Change::Holds { device, paper });
            }
        };
        lists(0, ann, &[1, 2]);
        lists(1, ann, &[1]);
        lists(1, bob, &[1, 3]);
        lists(1, my_id, &[4]);
        let found = hubs.papers().into_iter().map(|(hash, listed)| (hash.0[0], listed.holders));
        assert!(found.eq([(1, vec![ann, bob]), (2, vec![ann]), (3, vec![bob])]));
    }

    #[test]
    fn the_asker_is_told_of_a_question_that_finds_no_room() {
        let folder = tempfile::tempdir().unwrap();
        let store = Arc::new(Store::open(folder.path(), None).unwrap());
        let keys = Arc::new(Keys::new(&[3; 32]));
        let (hubs, _unread) = Hubs::new(&["hub:1".to_owned()], None, keys, store, Pulse::default());
        let other = DeviceId([1; 32]);
        let mut said = hubs.meet(Change::Online { device: other, card: Card::default(), origin: None });

        let frame = |call: usize, kind| Frame { other, call: call as u64, kind, sealed: Bytes::new() };
        (0..=QUESTIONS_MAX).for_each(|call| hubs.heard_frame(&hubs.all()[0], frame(call, Kind::Ask)));
        assert_eq!(said.try_recv().unwrap().into_data(), frame(QUESTIONS_MAX, Kind::Undelivered).encode());
    }
}
