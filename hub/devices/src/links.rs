//! Devices that are connected to this hub: its directory, who is told what has changed, and what waits to be passed on.
//!
//! One lock holds all, so that everybody is told changes in the order in which they were made.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use loop_proto::overload::{Refusals, Resource};
use metrics::{counter, gauge};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, Semaphore, broadcast, mpsc},
    time::Instant,
};
use tokio_tungstenite::tungstenite::Utf8Bytes;

use crate::{
    addresses::{is_public, network},
    circle::{Roster, admits},
    core::{
        ABSENT_PAPERS_MAX, Absent, Card, Change, Device, DeviceId, Directory, Limits, Pace, Paper, PaperHash,
        Refused, Stored,
    },
    wire::{Frame, FromHub, Kind, ToHub},
};

/// Changes that may wait for a device that reads slowly; after more it must come again.
const NEWS_MAX: usize = 4096;

/// Frames that may wait for one device.
const FRAMES_MAX: usize = 32;

/// For how long the list is shown as it was: whoever asks often must not keep devices waiting.
const SHOWN_FOR: Duration = Duration::from_secs(1);

/// What a permit of the relay's room stands for, bytes.
const ROOM_UNIT: usize = 1024;

/// What waits for devices of one address has this part of the relay's room at most: they may read nothing.
const SHARE: usize = 8;

/// What a banned device is told.
pub const BANNED: &str = "the hubs' operator has banned this device";

const IN_CIRCLE: &str =
    "this device has joined the circle here: paste the link of its invitation again, or of a new one";

/// A frame that waits, and its room: of the relay's, and of its address's share.
pub struct Waiting {
    /// As it is sent.
    pub bytes: Bytes,
    _room: [OwnedSemaphorePermit; 2],
}

/// What a connection gets when its device is listed.
pub struct Entered {
    /// Which connection of the device it is.
    pub serial: u64,
    /// Frames for it; ends when the device is taken out, or has come another time.
    pub frames: mpsc::Receiver<Waiting>,
    /// What changes from now on.
    pub news: broadcast::Receiver<Utf8Bytes>,
}

/// Who counts as one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Party {
    /// All who come from there.
    Address(IpAddr),
    /// A device of which is not known from where it comes: behind an address that is not public there may be a proxy, which speaks for
    /// everybody.
    Device(DeviceId),
}

impl Party {
    fn of(device: DeviceId, from: IpAddr) -> Self {
        if is_public(from) { Self::Address(network(from)) } else { Self::Device(device) }
    }
}

struct Link {
    serial: u64,
    frames: mpsc::Sender<Waiting>,
    party: Party,
    /// What devices are told in the place of the party.
    origin: u64,
    /// Of the party.
    share: Arc<Semaphore>,
}

#[derive(Default)]
struct State {
    directory: Directory,
    links: BTreeMap<DeviceId, Link>,
    last_serial: u64,
    /// Of those who have changed something lately, also if they are gone.
    paces: BTreeMap<Party, Pace>,
    is_circle: bool,
    roster: Arc<Roster>,
    absent: Absent,
    /// This directory's part of the gauge of online devices.
    counted: usize,
    refusals: Refusals,
}

impl State {
    /// A member stays out of the open directory, also if its folder is a copy from before it joined.
    fn admits(&self, device: &DeviceId) -> bool {
        let standing = self.roster.devices.get(device);
        admits(standing, self.is_circle) && admits(standing, true) == self.is_circle
    }

    /// In the circle, nobody chooses their own name.
    fn named(&self, device: &DeviceId, card: Card) -> Card {
        let invited = self.roster.devices.get(device).and_then(|standing| standing.name.clone());
        Card { name: invited.filter(|_| self.is_circle).unwrap_or(card.name), ..card }
    }

    /// Whose a connection is, if its device has not come another time since.
    fn party(&self, device: DeviceId, serial: u64) -> Option<Party> {
        self.links.get(&device).filter(|link| link.serial == serial).map(|link| link.party)
    }
}

/// All of them.
pub struct Links {
    state: Mutex<State>,
    news: broadcast::Sender<Utf8Bytes>,
    relay_room: Arc<Semaphore>,
    relay_units: usize,
    /// The list as it was shown last, and when.
    shown: Mutex<Option<(Instant, Bytes)>>,
    began: Instant,
    /// Wakes the task that stores the papers.
    pub changed: Notify,
}

impl Links {
    /// None yet; at most so many bytes wait to be passed on.
    pub fn new(limits: Limits, relay_bytes_max: usize) -> Self {
        let state = State { directory: Directory::new(limits), ..State::default() };
        let relay_units = (relay_bytes_max / ROOM_UNIT).min(Semaphore::MAX_PERMITS);
        Self {
            state: Mutex::new(state),
            news: broadcast::channel(NEWS_MAX).0,
            relay_room: Arc::new(Semaphore::new(relay_units)),
            relay_units,
            shown: Mutex::default(),
            began: Instant::now(),
            changed: Notify::new(),
        }
    }

    /// The same for the members of the circle.
    pub fn of_circle(limits: Limits, relay_bytes_max: usize) -> Self {
        let links = Self::new(limits, relay_bytes_max);
        links.state.lock().is_circle = true;
        links
    }

    /// Takes the devices and papers off the list that the operator has barred, and keeps them off.
    pub fn enforce(&self, roster: Arc<Roster>) {
        let mut state = self.state.lock();
        state.roster = roster;
        let listed: Vec<(DeviceId, Party)> = state.links.iter().map(|(id, link)| (*id, link.party)).collect();
        for (id, party) in listed {
            let held = state.directory.view().device(&id).into_iter().flat_map(|device| device.papers.keys());
            let delisted: Vec<PaperHash> =
                held.filter(|hash| state.roster.delisted.contains(hash)).copied().collect();
            let changes = match state.admits(&id) {
                true => delisted.into_iter().filter_map(|hash| state.directory.release(id, hash)).collect(),
                false => state.directory.leave(id),
            };
            self.publish(&mut state, party, changes);
        }
    }

    /// The devices that have gone offline.
    pub fn absent(&self) -> Vec<(DeviceId, Arc<Device>)> {
        let (now_ms, state) = (self.now_ms(), self.state.lock());
        let shown = state.absent.all(now_ms).filter(|(id, _)| state.admits(id));
        shown.map(|(id, device)| (id, device.clone())).collect()
    }

    /// The papers that the hub's next start should list. Online devices count too, because they may not come back.
    pub fn to_stored(&self) -> Vec<Stored> {
        let now_ms = self.now_ms();
        let state = self.state.lock();
        let mut absent = state.absent.clone();
        let mut papers = 0;
        for (id, device) in state.directory.view().devices() {
            if !device.papers.is_empty() && papers + device.papers.len() <= ABSENT_PAPERS_MAX {
                papers += device.papers.len();
                absent.note(*id, device.clone(), now_ms);
            }
        }
        drop(state);
        absent.to_stored(now_ms)
    }

    /// Lists them as the papers of offline devices.
    pub fn restore(&self, stored: Vec<Stored>) {
        self.state.lock().absent.restore(stored, self.now_ms());
    }

    /// Counts there what is refused because the directory or the relay is full.
    pub fn count_in(&self, refusals: &Refusals) {
        self.state.lock().refusals = refusals.clone();
    }

    /// Shows `look` each device, and whether it is online.
    pub fn visit(&self, look: &mut dyn FnMut(DeviceId, &Device, bool)) {
        self.absent().iter().for_each(|(id, device)| look(*id, device, false));
        self.state.lock().directory.view().devices().iter().for_each(|(id, device)| look(*id, device, true));
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Lists a device that comes from an address. An earlier connection of it ends.
    pub fn enter(&self, device: DeviceId, card: Card, from: IpAddr) -> Result<Entered, &'static str> {
        let (party, now_ms) = (Party::of(device, from), self.now_ms());
        let mut state = self.state.lock();
        if !state.admits(&device) {
            let is_member = admits(state.roster.devices.get(&device), true);
            return Err(if is_member { IN_CIRCLE } else { BANNED });
        }
        if state.paces.get(&party).is_some_and(|pace| pace.wait(now_ms) > 0) {
            return Err(sentence(Refused::Changes));
        }
        let serial = state.last_serial + 1;
        let (origin, share) = match state.links.values().find(|link| link.party == party) {
            Some(link) => (link.origin, link.share.clone()),
            None => (serial, Arc::new(Semaphore::new(self.relay_units / SHARE))),
        };
        let card = state.named(&device, card);
        let registered = state.directory.register(device, card, origin);
        if registered == Err(Refused::Devices) {
            state.refusals.count(Resource::DeviceConnections);
        }
        let changes = registered.map_err(sentence)?;
        state.absent.forget(&device);
        let news = self.news.subscribe();
        self.publish(&mut state, party, changes);
        state.last_serial = serial;
        let (tx, frames) = mpsc::channel(FRAMES_MAX);
        state.links.insert(device, Link { serial, frames: tx, party, origin, share });
        Ok(Entered { serial, frames, news })
    }

    /// A connection has ended.
    pub fn leave(&self, device: DeviceId, serial: u64) {
        let now_ms = self.now_ms();
        let mut state = self.state.lock();
        state.paces.retain(|_, pace| !pace.is_whole(now_ms));
        if let Some(party) = state.party(device, serial) {
            if let Some(listed) = state.directory.view().device(&device).cloned() {
                state.absent.note(device, listed, now_ms);
            }
            let changes = state.directory.leave(device);
            self.publish(&mut state, party, changes);
        }
    }

    /// What the directory shows of the first device after `after`.
    pub fn next_listed(&self, after: Option<DeviceId>) -> Option<(DeviceId, Vec<Utf8Bytes>)> {
        use std::ops::Bound::{Excluded, Unbounded};
        let state = self.state.lock();
        let from = after.map_or(Unbounded, Excluded);
        let (id, listed) = state.directory.view().devices().range((from, Unbounded)).next()?;
        let online = Change::Online { device: *id, card: listed.card.clone(), origin: listed.origin };
        let holds = listed.papers.values().map(|paper| Change::Holds { device: *id, paper: paper.clone() });
        Some((
            *id,
            std::iter::once(online).chain(holds).map(|change| text(&FromHub::Change(change))).collect(),
        ))
    }

    /// Who is listed and how many cannot reach them, as JSON. A second old at most.
    pub fn shown(&self) -> Bytes {
        let mut last = self.shown.lock();
        if let Some((_, list)) = last.as_ref().filter(|(at, _)| at.elapsed() < SHOWN_FOR) {
            return list.clone();
        }
        let list = Bytes::from(self.list());
        *last = Some((Instant::now(), list.clone()));
        list
    }

    /// What a device has, as JSON; `None` if it is not listed.
    pub fn resources(&self, device: &DeviceId) -> Option<Bytes> {
        let listed = self.state.lock().directory.view().device(device)?.clone();
        let resources: Vec<Value> = listed.papers.values().map(resource).collect();
        let told = json!({ "serverUID": device, "address": listed.card.address, "resources": resources });
        Some(Bytes::from(told.to_string()))
    }

    /// Who has a paper, as JSON.
    pub fn holders(&self, paper: &PaperHash) -> Bytes {
        let state = self.state.lock();
        let holders: Vec<DeviceId> = state.directory.view().holders(paper).collect();
        Bytes::from(json!({ "fileid": paper, "holders": holders }).to_string())
    }

    /// The names are those of p2p-academics' database.
    fn list(&self) -> String {
        let (now_ms, state) = (self.now_ms(), self.state.lock());
        let shown = |(id, device): (&DeviceId, &Device)| {
            json!({
                "serverUID": id,
                "address": device.card.address,
                "name": device.card.name,
                "topics": device.card.topics,
                "resources": device.papers.len(),
                "disconnectedCount": state.directory.votes_against(id, now_ms),
            })
        };
        let devices: Vec<Value> = state.directory.view().devices().iter().map(shown).collect();
        json!({ "onlineUsers": devices.len(), "devices": devices }).to_string()
    }

    /// What a device says. Answers for how long it is not heard now, or why it is not taken.
    pub fn hear(&self, device: DeviceId, serial: u64, said: ToHub) -> Result<Duration, Refused> {
        let now_ms = self.now_ms();
        let mut state = self.state.lock();
        let Some(party) = state.party(device, serial) else { return Ok(Duration::ZERO) };
        let changes = match said {
            ToHub::Register { card, .. } | ToHub::Describe(card) => {
                let card = state.named(&device, card);
                state.directory.describe(device, card).into_iter().collect()
            }
            // Its holder knows that from a notice.
            ToHub::Hold(paper) if state.roster.delisted.contains(&paper.hash) => Vec::new(),
            ToHub::Hold(paper) => {
                let held = state.directory.hold(device, paper);
                if held.is_err() && state.directory.is_full_of_papers() {
                    state.refusals.count(Resource::DevicePapers);
                }
                held?.into_iter().collect()
            }
            ToHub::Release(hash) => state.directory.release(device, hash).into_iter().collect(),
            ToHub::Vote { on, failed } => state.directory.vote(device, on, failed, now_ms),
        };
        Ok(self.publish(&mut state, party, changes))
    }

    /// Passes a frame on; `false` if its device is not there or has too much to read already.
    pub fn pass_on(&self, from: DeviceId, frame: Frame) -> bool {
        let bytes = Frame { other: from, ..frame.clone() }.encode();
        let units = u32::try_from(bytes.len().div_ceil(ROOM_UNIT)).unwrap_or(u32::MAX);
        let size = bytes.len() as u64;
        let state = self.state.lock();
        let Some(link) = state.links.get(&frame.other).filter(|_| state.admits(&from)) else { return false };
        let Ok(share) = link.share.clone().try_acquire_many_owned(units) else { return false };
        let Ok(room) = self.relay_room.clone().try_acquire_many_owned(units) else {
            state.refusals.count(Resource::DeviceRelay);
            return false;
        };
        let sent = link.frames.try_send(Waiting { bytes, _room: [room, share] }).is_ok();
        if sent {
            counter!("loop_devices_relayed_bytes_total").increment(size);
        }
        sent
    }

    /// Tells everybody what somebody has changed. For how long that one is not heard now: each word costs a thousand others. A device that
    /// is no longer listed loses its connection: it shall come again if it can.
    fn publish(&self, state: &mut State, by: Party, changes: Vec<Change>) -> Duration {
        let (now_ms, mut wait_ms) = (self.now_ms(), 0);
        for change in changes {
            wait_ms = state.paces.entry(by).or_default().spend(now_ms);
            if let Change::Offline { device } = &change {
                state.links.remove(device);
            }
            self.changed.notify_one();
            // Nobody listens while nobody is there.
            let _ = self.news.send(text(&FromHub::Change(change)));
        }
        let online = state.directory.view().devices().len();
        gauge!("loop_devices_online").increment(online as f64 - state.counted as f64);
        state.counted = online;
        Duration::from_millis(wait_ms)
    }
}

/// Why there is no room, for people.
pub fn sentence(why: Refused) -> &'static str {
    match why {
        Refused::Devices => "this hub has no room for more devices; try another",
        Refused::DevicesOfOne => "this hub has no room for more devices of your address; try another",
        Refused::Changes => "too much has changed at your address; this is tried again",
        Refused::Papers => "this hub has no room for more papers; those listed stay",
    }
}

/// A paper in the words of p2p-academics' database.
fn resource(paper: &Paper) -> Value {
    json!({
        "fileid": paper.hash,
        "filename": paper.file_name,
        "title": paper.title,
        "author": paper.author,
        "abstract": paper.summary,
        "knowledgeDomains": paper.keywords,
        "size": paper.size,
    })
}

/// What is said to somebody whose question could not be passed on.
pub fn undelivered(frame: &Frame) -> Bytes {
    Frame { kind: Kind::Undelivered, sealed: Bytes::new(), ..frame.clone() }.encode()
}

/// As it is sent.
pub fn text(said: &FromHub) -> Utf8Bytes {
    serde_json::to_string(said).expect("texts and numbers can be written").into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::Line;

    fn id(n: u8) -> DeviceId {
        DeviceId([n; 32])
    }

    /// Devices that come from these addresses.
    fn links(relay_bytes_max: usize, from: &[&str]) -> (Links, Vec<Entered>) {
        let links = Links::new(Limits::default(), relay_bytes_max);
        let enter =
            |(n, from): (u8, &&str)| links.enter(id(n), Card::default(), from.parse().unwrap()).unwrap();
        let entered = (0..).zip(from).map(enter).collect();
        (links, entered)
    }

    #[test]
    fn devices_of_one_address_have_one_origin_and_an_address_that_says_nothing_is_none() {
        let from = ["1.1.1.1", "8.8.8.8", "1.1.1.1", "127.0.0.1", "127.0.0.1", "192.168.0.2", "192.168.0.2"];
        let (links, _entered) = links(0, &from);
        let state = links.state.lock();
        let origin = |n| state.directory.view().device(&id(n)).and_then(|device| device.origin).unwrap();
        assert_eq!(origin(0), origin(2));
        let others: std::collections::BTreeSet<u64> = [0, 1, 3, 4, 5, 6].map(origin).into();
        assert_eq!(others.len(), 6);
    }

    // Shows p2p-academics 43.
    #[test]
    fn whoever_is_listed_is_shown_with_how_many_cannot_reach_them() {
        let (links, entered) = links(0, &["1.1.1.1", "8.8.8.8", "9.9.9.9"]);
        links.hear(id(0), entered[0].serial, ToHub::Vote { on: id(1), failed: true }).unwrap();
        let shown: Value = serde_json::from_slice(&links.shown()).unwrap();
        let counts = [0, 1, 2].map(|at| shown["devices"][at]["disconnectedCount"].as_u64());
        assert_eq!((shown["onlineUsers"].as_u64(), counts), (Some(3), [Some(0), Some(1), Some(0)]));
        assert_eq!(shown["devices"][1]["serverUID"], id(1).to_string());
    }

    // Shows p2p-academics 11.
    #[test]
    fn newcomers_are_told_nothing_of_a_device_that_was_voted_off_the_list() {
        let (links, mut entered) = links(0, &["1.1.1.1", "8.8.8.8", "9.9.9.9"]);
        for voter in [1, 2] {
            let vote = ToHub::Vote { on: id(0), failed: true };
            links.hear(id(voter), entered[usize::from(voter)].serial, vote).unwrap();
        }
        let next = |(last, _): &(DeviceId, Vec<Utf8Bytes>)| links.next_listed(Some(*last));
        let listed = std::iter::successors(links.next_listed(None), next);
        assert!(listed.map(|(device, _)| device).eq([id(1), id(2)]));
        let left = entered[0].frames.try_recv();
        assert!(
            matches!(left, Err(mpsc::error::TryRecvError::Disconnected)),
            "it shall come again if it can"
        );
    }

    // Shows p2p-academics 16, 20.
    #[test]
    fn a_program_finds_out_what_a_device_has_and_who_has_a_paper() {
        let (links, entered) = links(0, &["1.1.1.1", "8.8.8.8"]);
        let hash = PaperHash([7; 32]);
        let (title, author, keywords) =
            (Line::fit("On rivers"), Line::fit("Ann Lee"), Line::fit("water, sand"));
        let (file_name, summary) = (Line::fit("a.pdf"), Line::fit("Where sand goes"));
        let paper = Paper { hash, size: 7, file_name, title, author, keywords, summary };
        links.hear(id(0), entered[0].serial, ToHub::Hold(paper)).unwrap();
        let read = |told: Bytes| serde_json::from_slice::<Value>(&told).unwrap();
        let listed = json!({
            "fileid": hash,
            "filename": "a.pdf",
            "title": "On rivers",
            "author": "Ann Lee",
            "abstract": "Where sand goes",
            "knowledgeDomains": "water, sand",
            "size": 7,
        });
        assert_eq!(read(links.resources(&id(0)).unwrap())["resources"], json!([listed]));
        assert_eq!(read(links.holders(&hash))["holders"], json!([id(0)]));
        assert_eq!(read(links.resources(&id(1)).unwrap())["resources"], json!([]));
        assert!(links.resources(&id(9)).is_none());
    }

    #[test]
    fn members_and_banned_devices_leave_the_open_directory_and_its_relay() {
        let (links, entered) = links(80 * ROOM_UNIT, &["1.1.1.1", "8.8.8.8", "9.9.9.9"]);
        let mut roster = Roster::default();
        roster.devices.entry(id(0)).or_default().name = Some(Line::fit("Ann"));
        roster.devices.entry(id(1)).or_default().is_banned = true;
        links.enforce(Arc::new(roster));
        assert!(entered.iter().map(|one| one.frames.is_closed()).eq([true, true, false]));
        let refusals = [0, 1].map(|n| links.enter(id(n), Card::default(), "1.1.1.1".parse().unwrap()).err());
        assert_eq!(refusals, [Some(IN_CIRCLE), Some(BANNED)]);
        let frame = Frame { other: id(2), call: 1, kind: Kind::Ask, sealed: Bytes::new() };
        assert_eq!([1, 9].map(|from| links.pass_on(id(from), frame.clone())), [false, true]);
    }

    #[test]
    fn newcomers_are_not_told_what_a_device_had_before_it_joined_the_circle() {
        let (links, entered) = links(0, &["1.1.1.1"]);
        let paper =
            json!({ "hash": id(7), "size": 1, "file_name": "", "title": "", "author": "", "keywords": "" });
        links.hear(id(0), entered[0].serial, ToHub::Hold(serde_json::from_value(paper).unwrap())).unwrap();
        links.leave(id(0), entered[0].serial);
        assert_eq!(links.absent().len(), 1);
        let mut roster = Roster::default();
        roster.devices.entry(id(0)).or_default().name = Some(Line::fit("Ann"));
        links.enforce(Arc::new(roster));
        assert!(links.absent().is_empty());
    }

    #[test]
    fn whoever_reads_nothing_leaves_room_for_what_others_are_sent() {
        let (links, _entered) = links(80 * ROOM_UNIT, &["1.1.1.1", "1.1.1.1", "8.8.8.8"]);
        let send = |to| {
            let sealed = Bytes::from(vec![0; 2 * ROOM_UNIT - 100]);
            links.pass_on(id(9), Frame { other: id(to), call: 1, kind: Kind::Ask, sealed })
        };
        assert_eq!((0..20_u8).filter(|n| send(n % 2)).count(), 5, "an eighth, for both of that address");
        assert!(send(2) && !send(3));
    }

    #[test]
    fn who_changes_too_much_is_not_heard_for_a_while_and_nobody_else_waits() {
        let (links, entered) = links(0, &["1.1.1.1", "8.8.8.8"]);
        let says = |device: u8, n: usize| {
            let card = Card { name: Line::fit(&n.to_string()), ..Card::default() };
            links.hear(id(device), entered[usize::from(device)].serial, ToHub::Describe(card)).unwrap()
        };
        assert!((0..10_000).any(|n| says(0, n) > Duration::from_secs(1)));
        assert!(links.enter(id(3), Card::default(), "1.1.1.1".parse().unwrap()).is_err());
        assert_eq!(says(1, 0), Duration::ZERO);
    }

    #[test]
    fn only_what_is_full_for_everybody_counts_as_the_hubs_refusal() {
        let links = Links::new(Limits { devices_max: 9, papers_max: 0, ..Limits::default() }, 8 * ROOM_UNIT);
        let refusals = Refusals::default();
        links.count_in(&refusals);
        let enter = |n| links.enter(id(n), Card::default(), IpAddr::from([127, 0, 0, 1])).ok();
        let entered: Vec<Entered> = (0..10).filter_map(enter).collect();

        // The first device exceeds its share, the ninth finds the relay full, and the tenth is not there.
        for to in [0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9] {
            links.pass_on(id(0), Frame { other: id(to), call: 1, kind: Kind::Ask, sealed: Bytes::new() });
        }
        let paper =
            json!({ "hash": id(7), "size": 1, "file_name": "", "title": "", "author": "", "keywords": "" });
        links
            .hear(id(0), entered[0].serial, ToHub::Hold(serde_json::from_value(paper).unwrap()))
            .unwrap_err();
        let resources = [Resource::DeviceConnections, Resource::DeviceRelay, Resource::DevicePapers];
        assert_eq!(resources.map(|resource| refusals.total(resource)), [1; 3]);
    }
}
