//! Asking another device: directly where it listens, else through a hub. Remembers how long each takes to answer, and tells the hubs who
//! does not.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{StreamExt, stream};
use loop_device_proto::{core::DeviceId, wire::ToHub};
use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval};

use crate::{
    calls::{Answer, Ask, decode, encode},
    dials::Dials,
    direct_calls::DirectCalls,
    hubs::Hubs,
    keys::Keys,
};

/// How often everybody is asked whether they are there.
const PING_EVERY: Duration = Duration::from_secs(10);

/// So many are asked. If all were, a thousand devices would have half a million links.
const NEIGHBOURS_MAX: usize = 64;

#[derive(Default)]
struct Known {
    took_ms: Option<u32>,
    voted_against: bool,
}

/// The way to other devices.
pub struct Reach {
    keys: Arc<Keys>,
    hubs: Arc<Hubs>,
    direct: DirectCalls,
    dials: Mutex<Dials>,
    known: Mutex<BTreeMap<DeviceId, Known>>,
}

impl Reach {
    /// Nobody was asked yet. `everywhere`: whoever says that they are in this machine's own network is looked for there.
    pub fn new(keys: Arc<Keys>, hubs: Arc<Hubs>, everywhere: bool) -> Self {
        let dials = Mutex::new(Dials::new(everywhere, Instant::now()));
        Self { keys, hubs, direct: DirectCalls::default(), dials, known: Mutex::default() }
    }

    /// Asks a device. `None` if it is not there, or what came is no answer.
    pub async fn ask(&self, to: DeviceId, ask: &Ask) -> Option<(Answer, Bytes)> {
        let question = encode(ask, &[]);
        if let Some(route) = self.hubs.route(&to)
            && self.dials.lock().begin(route.address, route.is_near, Instant::now())
        {
            let (sealed, key) = self.keys.seal(&to, &question)?;
            let answer = self.direct.post(route.address, sealed.into()).await;
            let answer = answer.and_then(|answer| decode(key.open(&answer)?));
            self.dials.lock().ended(route.address, answer.is_some(), Instant::now());
            self.hubs.tried(to, &route, answer.is_some());
            if answer.is_some() {
                return answer;
            }
        }
        let (sealed, key) = self.keys.seal(&to, &question)?;
        decode(key.open(&self.hubs.relay(to, sealed).await?)?)
    }

    /// Without hubs, allows another try at a silent device's address. Nobody tells this device then that the other is back.
    pub fn try_again(&self, device: &DeviceId) {
        if self.hubs.is_cut_off()
            && let Some(route) = self.hubs.route(device)
        {
            self.dials.lock().end_pause(route.address, Instant::now());
        }
    }

    /// How long some of `devices` take to answer, ms; the most there is for those that do not. This device does not ask all of them.
    pub fn latencies(&self, devices: &[DeviceId]) -> BTreeMap<DeviceId, u32> {
        let known = self.known.lock();
        let took = |device: &DeviceId| Some((*device, known.get(device)?.took_ms.unwrap_or(u32::MAX)));
        devices.iter().filter_map(took).collect()
    }

    /// Asks everybody again and again whether they are there, for ever.
    pub async fn greet(self: Arc<Self>) {
        let mut rounds = interval(PING_EVERY);
        rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut changed = self.hubs.changes();
        let mut asked: Vec<DeviceId> = Vec::new();
        let mut turn = 0;
        loop {
            // Those who come are asked at once, everybody else in turn.
            let everybody = tokio::select! {
                _ = rounds.tick() => true,
                _ = changed.changed() => false,
            };
            let there = self.neighbours();
            if everybody {
                // After an outage of the network, both sides would pause for up to an hour. One try a round is within the limit on dials.
                let silent: Vec<&DeviceId> =
                    there.iter().filter(|device| self.hubs.card(device).is_none()).collect();
                if !silent.is_empty() {
                    turn = (turn + 1) % silent.len();
                    self.try_again(silent[turn]);
                }
            }
            let due = there.iter().filter(|device| everybody || !asked.contains(device)).copied();
            stream::iter(due.collect::<Vec<_>>()).for_each_concurrent(8, |device| self.ping(device)).await;
            asked = there;
        }
    }

    fn neighbours(&self) -> Vec<DeviceId> {
        if self.hubs.is_cut_off() {
            return self.hubs.reached_before();
        }
        let online = self.hubs.online();
        self.known.lock().retain(|device, _| online.contains_key(device));
        neighbours(self.keys.id(), &online)
    }

    async fn ping(&self, device: DeviceId) {
        let began = Instant::now();
        let answered = matches!(self.ask(device, &Ask::Ping).await, Some((Answer::Pong, _)));
        let took = u32::try_from(began.elapsed().as_millis()).unwrap_or(u32::MAX);
        let (vote, is_news) = {
            let mut known = self.known.lock();
            let known = known.entry(device).or_default();
            let is_news = if answered { known.took_ms.is_none() } else { !known.voted_against };
            known.took_ms = answered.then_some(took);
            // A vote against somebody expires, and is given again.
            let vote = !answered || known.voted_against;
            known.voted_against = !answered;
            (vote, is_news)
        };
        if answered && is_news {
            tracing::info!(?device, took_ms = took, "a colleague's device answers");
        }
        // Who has just gone is no failure of theirs or ours.
        if vote && self.hubs.card(&device).is_some() {
            if !answered && is_news {
                tracing::info!(?device, "a colleague's device does not answer: the hubs are told");
            }
            self.hubs.say(&ToHub::Vote { on: device, failed: !answered });
        }
    }
}

/// Whom a device asks of the others that are online: those behind it in the order of ids, so that everybody is asked by as many.
fn neighbours<T>(me: DeviceId, others: &BTreeMap<DeviceId, T>) -> Vec<DeviceId> {
    let behind = others.range(me..).chain(others.range(..me));
    behind.map(|(device, _)| *device).take(NEIGHBOURS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many each of so many devices asks, and how many ask each: the least and the most of both.
    fn links(devices: u8) -> [Option<usize>; 4] {
        let ids: Vec<DeviceId> = (0..devices).map(|n| DeviceId([n; 32])).collect();
        let others = |me: &DeviceId| -> BTreeMap<DeviceId, ()> {
            ids.iter().filter(|id| *id != me).map(|id| (*id, ())).collect()
        };
        let asks: Vec<Vec<DeviceId>> = ids.iter().map(|me| neighbours(*me, &others(me))).collect();
        let asked = |id: &DeviceId| asks.iter().filter(|asks| asks.contains(id)).count();
        let (asks, asked) = (asks.iter().map(Vec::len), ids.iter().map(asked));
        [asks.clone().min(), asks.max(), asked.clone().min(), asked.max()]
    }

    // Shows p2p-academics 05, 49.
    #[test]
    fn fifty_devices_are_all_linked_and_more_have_no_more_links_each() {
        assert_eq!(links(50), [Some(49); 4]);
        assert_eq!([links(65), links(250)], [[Some(NEIGHBOURS_MAX); 4]; 2]);
    }
}
