//! Brings what is said to whom it is for: at once if they are there, otherwise when they come.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use loop_device_proto::core::DeviceId;
use loop_proto::backoff::Backoff;
use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep, timeout},
};

use crate::{
    calls::{Answer, Ask},
    hubs::Hubs,
    reach::Reach,
    room::{Due, RoomId},
    store::{Store, StoreError},
    talk::Talk,
};

/// How often it is looked whether there is something to bring, and one member of each room has its turn.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Pauses before somebody is told again who did not answer, or took nothing.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// Rounds with one member in a row: whoever always wants more must wait.
const ROUNDS_MAX: u32 = 100;

/// Exchanges at once. After a start, each member of each room is asked what it has.
const AT_ONCE: usize = 64;

/// Without a hub, a colleague may have no way to this device. So everybody is asked for news after this many turns.
const POLL_TURNS: usize = 10;

/// What came of one exchange.
enum Round {
    /// One of the two knows more than before.
    Progress,
    /// Nothing was new, but the rest of a forked log is still to be sent.
    Unfinished,
    /// No answer, or nothing was taken.
    Nothing,
}

/// Brings what is said.
pub struct Courier {
    talk: Arc<Talk>,
    store: Arc<Store>,
    reach: Arc<Reach>,
    hubs: Arc<Hubs>,
    /// Who is being told what.
    on_the_way: Mutex<BTreeSet<(RoomId, DeviceId)>>,
    exchanges: Semaphore,
}

impl Courier {
    /// Nothing is on its way yet.
    pub fn new(talk: Arc<Talk>, store: Arc<Store>, reach: Arc<Reach>, hubs: Arc<Hubs>) -> Arc<Self> {
        Arc::new(Self {
            talk,
            store,
            reach,
            hubs,
            on_the_way: Mutex::default(),
            exchanges: Semaphore::new(AT_ONCE),
        })
    }

    /// Does so for ever.
    pub async fn run(self: Arc<Self>) {
        let mut changes = self.hubs.changes();
        let (mut turns, mut next_turn) = (0, Instant::now());
        loop {
            changes.borrow_and_update();
            let turn = (Instant::now() >= next_turn).then_some(turns);
            if turn.is_some() {
                (turns, next_turn) = (turns + 1, Instant::now() + LOOK_EVERY);
            }
            self.look(turn);
            // Either way it is time to look again.
            let _ = timeout(LOOK_EVERY, changes.changed()).await;
        }
    }

    fn look(self: &Arc<Self>, turn: Option<usize>) {
        let online = self.hubs.online();
        let is_there = |device: &DeviceId| online.contains_key(device);
        if let Err(error) = self.talk.reopen_emptied().and_then(|()| self.talk.remove_revoked(is_there)) {
            tracing::error!(%error, "the removal of a revoked device cannot be kept");
        }
        if turn.is_some_and(|turn| turn.is_multiple_of(POLL_TURNS)) && self.hubs.is_cut_off() {
            self.store.ask_all_again();
        }
        for (id, mut due) in self.store.to_tell(is_there) {
            let mut on_the_way = self.on_the_way.lock();
            due.retain(|(other, _)| !on_the_way.contains(&(id, *other)));
            for (at, (other, when)) in due.iter().enumerate() {
                if *when == Due::Now || turn.is_some_and(|turn| turn % due.len() == at) {
                    on_the_way.insert((id, *other));
                    tokio::spawn(self.clone().bring(id, *other));
                }
            }
        }
    }

    async fn bring(self: Arc<Self>, id: RoomId, other: DeviceId) {
        let mut pause = PAUSES.first;
        for rounds in 1_u32.. {
            match self.round(id, other).await {
                Round::Progress => pause = PAUSES.first,
                Round::Unfinished => {}
                // A pause would only delay the next message.
                Round::Nothing if !self.is_due(&id, &other) => {}
                Round::Nothing => {
                    sleep(pause).await;
                    pause = PAUSES.next(pause);
                }
            }
            if rounds % ROUNDS_MAX == 0 {
                sleep(PAUSES.first).await;
            }
            // Locked while it is looked: what is said from now on is brought by somebody else.
            let mut on_the_way = self.on_the_way.lock();
            if !self.is_due(&id, &other) {
                on_the_way.remove(&(id, other));
                return;
            }
        }
    }

    fn is_due(&self, id: &RoomId, other: &DeviceId) -> bool {
        self.hubs.card(other).is_some() && self.store.room(id).is_some_and(|room| room.due(other).is_some())
    }

    async fn round(&self, id: RoomId, other: DeviceId) -> Round {
        let _exchange = self.exchanges.acquire().await;
        self.tell(id, other).await.unwrap_or_else(|error| {
            tracing::error!(%error, "what is said cannot be kept");
            Round::Nothing
        })
    }

    async fn tell(&self, id: RoomId, other: DeviceId) -> Result<Round, StoreError> {
        let Some(told) = self.talk.tell(&id, &other)? else { return Ok(Round::Nothing) };
        let before = self.store.room(&id);
        let heard = match self.reach.ask(other, &Ask::Room(Box::new(told))).await {
            Some((Answer::Room(said), _)) => self.talk.hear(other, *said)?,
            Some((Answer::Refused, _)) => self.talk.was_refused_by(&other, &id).map(|()| None)?,
            _ => None,
        };
        Ok(match self.store.room(&id).filter(|_| heard == Some(id)) {
            Some(after) if Some(&after) != before.as_ref() => Round::Progress,
            Some(after) if after.is_resending(&other) => Round::Unfinished,
            _ => Round::Nothing,
        })
    }
}
