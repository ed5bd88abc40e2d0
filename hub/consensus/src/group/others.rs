//! What the other hubs say of themselves while there is a link to them: what they run, how their clocks stand and their disks are.

use std::{collections::BTreeMap, time::Duration};

use loop_net::seldom::Seldom;
use loop_proto::v1;
use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

use super::disk::Disk;

/// Longest version that is kept of what a hub says, characters.
const VERSION_CHARS_MAX: usize = 32;

/// For how long one that was taken for a stranger counts as that. It is dialled several times in a second.
const STRANGE_FOR: Duration = Duration::from_secs(10);

/// How well another hub would lead, as far as this one knows; the best last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// There is no link to it.
    Away,
    /// It is there.
    Here,
    /// It is there, and has room on its disk.
    HasRoom,
}

/// What one of them says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Other {
    /// What it runs; empty: not known.
    pub version: String,
    /// The newest feature level it knows; 0: not known.
    pub level: u32,
    /// How much room it has.
    pub disk: Disk,
    /// Its budget of memory; 0: not known.
    pub memory_bytes: u64,
    /// What time it was by its clock, and when it said so.
    clock: Option<(u64, Instant)>,
}

impl Other {
    /// A hub of which no more is known than what it runs.
    pub fn running(version: &str, level: u32) -> Self {
        let version = version.chars().take(VERSION_CHARS_MAX).collect();
        Self { version, level, disk: Disk::default(), memory_bytes: 0, clock: None }
    }

    /// How well it would lead.
    pub const fn standing(&self) -> Standing {
        match self.disk {
            _ if self.level == 0 => Standing::Away,
            Disk { free: Some(_), is_short: false } => Standing::HasRoom,
            Disk { .. } => Standing::Here,
        }
    }

    /// How far its clock is ahead, milliseconds, where it is `own_ms` here. Counted from what it said and the time that has passed
    /// since: a clock that is set, this hub's too, moves no other.
    pub fn ahead_ms(&self, own_ms: u64) -> Option<i64> {
        let (said_ms, at) = self.clock?;
        let now_ms = i128::from(said_ms) + at.elapsed().as_millis() as i128;
        i64::try_from(now_ms - i128::from(own_ms)).ok()
    }
}

/// All of them.
#[derive(Default)]
pub struct Others {
    known: Mutex<BTreeMap<u64, Other>>,
    /// Hubs at whose address somebody with another secret has answered, and when.
    strangers: Mutex<BTreeMap<u64, (Instant, Seldom)>>,
    /// For the one who waits until a link breaks.
    one_is_lost: Notify,
}

impl Others {
    /// Whoever answers for a hub does not have this group's secret. Whether that is to be said now.
    pub fn is_strange(&self, hub: u64) -> bool {
        let mut strangers = self.strangers.lock();
        let (at, said) = strangers.entry(hub).or_insert_with(|| (Instant::now(), Seldom::default()));
        *at = Instant::now();
        said.is_due("")
    }

    /// The hubs of which that is so now.
    pub fn strangers(&self) -> Vec<u64> {
        let strangers = self.strangers.lock();
        strangers.iter().filter(|(_, (at, _))| at.elapsed() <= STRANGE_FOR).map(|(hub, _)| *hub).collect()
    }

    /// A hub has said what it runs.
    pub fn runs(&self, hub: u64, said: &v1::HubVersion) {
        self.strangers.lock().remove(&hub);
        let mut others = self.known.lock();
        let other = others.entry(hub).or_default();
        *other = Other {
            disk: other.disk,
            memory_bytes: said.memory_bytes,
            clock: other.clock,
            ..Other::running(&said.version, said.level)
        };
    }

    /// A hub has said what time it is.
    pub fn clock(&self, hub: u64, said_ms: u64) {
        let said = (said_ms > 0).then(|| (said_ms, Instant::now()));
        self.known.lock().entry(hub).or_default().clock = said;
    }

    /// A hub has said how much room it has.
    pub fn disk(&self, hub: u64, disk: Disk) {
        self.known.lock().entry(hub).or_default().disk = disk;
    }

    /// How much room each of them has.
    pub fn disks(&self) -> Vec<(u64, Disk)> {
        self.known.lock().iter().map(|(hub, other)| (*hub, other.disk)).collect()
    }

    /// The budgets of memory that are known, bytes.
    pub fn memory_budgets(&self) -> Vec<(u64, u64)> {
        let known = self.known.lock();
        known.iter().map(|(hub, other)| (*hub, other.memory_bytes)).filter(|(_, bytes)| *bytes > 0).collect()
    }

    /// The link to a hub is broken. It may come back as another version.
    pub fn lost(&self, hub: u64) {
        self.known.lock().remove(&hub);
        self.one_is_lost.notify_one();
    }

    /// Resolves once a link has broken since this was last asked. For one who asks: a second one would take it away from the first.
    pub async fn one_is_lost(&self) {
        self.one_is_lost.notified().await;
    }

    /// What is known of a hub.
    pub fn get(&self, hub: u64) -> Other {
        self.known.lock().get(&hub).cloned().unwrap_or_default()
    }

    /// How far the clocks are ahead that are known, where it is `own_ms` here.
    pub fn clocks(&self, own_ms: u64) -> Vec<(u64, i64)> {
        self.known.lock().iter().filter_map(|(hub, other)| Some((*hub, other.ahead_ms(own_ms)?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_hub_with_another_secret_is_news_once_and_known_until_it_has_the_right_one() {
        let others = Others::default();
        assert!(others.is_strange(4) && !others.is_strange(4));
        assert_eq!(others.strangers(), [4]);
        others.runs(4, &v1::HubVersion::default());
        assert!(others.strangers().is_empty());
        assert!(others.is_strange(4), "it was restarted with a wrong one again");
        tokio::time::advance(STRANGE_FOR * 2).await;
        assert!(others.strangers().is_empty(), "nobody answers there any more");
        assert!(!others.is_strange(4), "it was said a moment ago");
        assert_eq!(others.strangers(), [4]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_that_is_set_here_moves_no_other() {
        let others = Others::default();
        others.clock(2, 1_000_000);
        tokio::time::advance(Duration::from_millis(200)).await;
        assert_eq!(others.clocks(1_000_150), [(2, 50)]);
        let a_year = 365 * 86_400_000;
        assert_eq!(others.clocks(1_000_150 + a_year), [(2, 50 - a_year as i64)]);
    }
}
