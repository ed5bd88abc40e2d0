//! Which hub to try next, and how long to wait before. Owns the list of addresses, configured and learnt, and keeps it in the data
//! folder, so that a peer which restarts while its first hub is down finds the others. Never dials.

use std::time::Duration;

use loop_proto::backoff::Backoff;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::time::Instant;

use crate::{
    config::{Config, HubAddr, KeptHubs},
    identity::IdentityError,
};

/// Addresses one Welcome may teach.
const LEARNT_MAX: usize = 16;
/// The file is compared with the list in memory this often.
const MENDED_EVERY: Duration = Duration::from_secs(5);
const PAUSE: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
/// A refused peer waits between 60 and 90 seconds.
const PAUSE_OF_REFUSED: Duration = Duration::from_secs(60);
/// Failures in a row that double the pause each, before whole rounds do: a hub that vanishes answers nobody, and all its
/// peers wait for it equally long.
const QUICK_DOUBLINGS: u32 = 3;

/// The hubs a peer knows.
pub struct Hubs {
    config: Config,
    learnt: Vec<HubAddr>,
    /// This is `None` until the configured addresses are known to be right. Mistyped ones must not replace those in the file.
    kept_at: Option<Instant>,
    last: Option<HubAddr>,
    failures: u32,
    rng: StdRng,
}

impl Hubs {
    /// Begins with the configured ones, in the operator's order.
    pub fn new(config: &Config, seed: [u8; 32]) -> Self {
        let rng = StdRng::from_seed(seed);
        Self { config: config.clone(), learnt: Vec::new(), kept_at: None, last: None, failures: 0, rng }
    }

    /// Adds the hubs that this peer knew before its restart, unless the volunteer has sent it to a wholly different server.
    pub fn recall(&mut self) {
        let KeptHubs { configured, mut learnt } = KeptHubs::load(&self.config.data_dir);
        if !self.config.hubs.iter().any(|hub| configured.contains(hub) || learnt.contains(hub)) {
            return;
        }
        learnt.retain(|hub| self.config.may_dial(hub));
        learnt.truncate(LEARNT_MAX);
        self.learnt = learnt;
        self.kept_at = (configured == self.config.hubs).then(Instant::now);
    }

    /// Writes all addresses to the data folder. The caller knows that they are right, because a hub has answered.
    pub fn keep(&mut self) -> Result<(), IdentityError> {
        self.kept_at = Some(Instant::now());
        KeptHubs { configured: self.config.hubs.clone(), learnt: self.learnt.clone() }
            .store(&self.config.data_dir)
    }

    /// Writes the file again if it is outdated, damaged or missing.
    pub fn mend(&mut self) {
        // A data folder that has vanished must not be made again, because its disk may only be unmounted.
        if self.kept_at.is_some()
            && self.config.data_dir.is_dir()
            && let Err(error) = self.keep()
        {
            tracing::debug!(%error, "cannot keep where the hubs are");
        }
    }

    /// Does the same, but at most once in a few seconds.
    pub fn mend_if_due(&mut self) {
        if self.kept_at.is_some_and(|at| at.elapsed() >= MENDED_EVERY) {
            self.mend();
        }
    }

    /// The hub to try now: the one after the last, as the list is now; never the same twice if there are others. After the
    /// first failure any of the others: peers that lose one hub together must not all go to the same next one, and from
    /// there to the same third.
    pub fn take(&mut self) -> HubAddr {
        let known: Vec<HubAddr> = self.known().cloned().collect();
        let last = self.last.as_ref().and_then(|last| known.iter().position(|addr| addr == last));
        let ahead = match self.failures {
            1 if known.len() > 2 => self.rng.random_range(1..known.len()),
            _ => 1,
        };
        let at = last.map_or(0, |last| (last + ahead) % known.len());
        self.last = Some(known[at].clone());
        known[at].clone()
    }

    /// Replaces what was learnt before, also in the file. Leaves out addresses that are malformed, may not be dialled, or are too many.
    pub fn learn(&mut self, addrs: &[String]) {
        let parsed = addrs.iter().take(LEARNT_MAX).filter_map(|addr| HubAddr::parse(addr));
        self.learnt = parsed.filter(|addr| self.config.may_dial(addr)).collect();
        let left_out = addrs.len() - self.learnt.len();
        if left_out > 0 {
            tracing::debug!(
                left_out,
                "hub addresses not used: malformed, or --insecure-plaintext is not given"
            );
        }
        self.mend();
    }

    /// A connection worked: the next failure is the first one again.
    pub fn worked(&mut self) {
        self.failures = 0;
    }

    /// How long to wait after a failure: anything up to a bound that doubles with the first failures, then with each round
    /// over all hubs, so that peers cut off together do not come back together.
    pub fn pause(&mut self) -> Duration {
        let rounds = self.failures / u32::try_from(self.known().count()).unwrap_or(u32::MAX);
        let doublings = rounds.max(self.failures.min(QUICK_DOUBLINGS));
        self.failures = self.failures.saturating_add(1);
        let bound = PAUSE.after(doublings.saturating_add(1));
        bound.mul_f64(self.rng.random::<f64>())
    }

    /// How long to wait while hubs refuse this peer for what only a person can change, or the end of another one.
    pub fn long_pause(&mut self) -> Duration {
        PAUSE_OF_REFUSED.mul_f64(1.0 + self.rng.random::<f64>() / 2.0)
    }

    /// All known addresses; never none, as a configuration names at least one.
    fn known(&self) -> impl Iterator<Item = &HubAddr> {
        let learnt = self.learnt.iter().filter(|addr| !self.config.hubs.contains(addr));
        self.config.hubs.iter().chain(learnt)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;
    use crate::config::Flags;

    fn hubs(addrs: &[&str]) -> (Config, Hubs) {
        let flags = Flags { hub: addrs.iter().map(|addr| (*addr).to_owned()).collect(), ..Flags::default() };
        let config = Config::read(flags, "x").unwrap();
        let hubs = Hubs::new(&config, [3; 32]);
        (config, hubs)
    }

    #[test]
    fn every_hub_has_its_turn_the_learnt_ones_too() {
        let (_, mut hubs) = hubs(&["127.0.0.1:1", "127.0.0.1:2"]);
        hubs.learn(&["127.0.0.1:3".into(), "127.0.0.1:1".into(), "nonsense".into()]);
        let seen: Vec<String> = (0..4).map(|_| hubs.take().to_string()).collect();
        assert_eq!(seen, ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:1"]);
    }

    #[test]
    fn a_hub_just_learnt_of_is_tried_before_the_one_that_spoke_of_it() {
        let (_, mut hubs) = hubs(&["127.0.0.1:1"]);
        hubs.take();
        hubs.learn(&["127.0.0.1:1".into(), "127.0.0.1:2".into()]);
        assert_eq!(hubs.take().as_str(), "127.0.0.1:2");
    }

    #[test]
    fn a_hub_elsewhere_is_not_learnt_without_leave() {
        let (_, mut hubs) = hubs(&["127.0.0.1:1"]);
        hubs.learn(&["10.0.0.7:9080".into()]);
        assert_eq!(hubs.take().as_str(), "127.0.0.1:1");
        assert_eq!(hubs.take().as_str(), "127.0.0.1:1");
    }

    #[test]
    fn peers_that_lose_all_hubs_together_are_further_apart_with_each_one_that_does_not_answer() {
        let (config, _) = hubs(&["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"]);
        let mut peers: Vec<Hubs> = (0..50).map(|seed| Hubs::new(&config, [seed; 32])).collect();
        let spreads: Vec<Duration> = (0..4)
            .map(|_| {
                let pauses: Vec<Duration> = peers.iter_mut().map(Hubs::pause).collect();
                *pauses.iter().max().unwrap() - *pauses.iter().min().unwrap()
            })
            .collect();
        let bounds = [100, 200, 400, 800].map(Duration::from_millis);
        for (spread, bound) in spreads.iter().zip(bounds) {
            assert!(*spread <= bound && *spread > bound / 2, "{spreads:?}");
        }
    }

    #[test]
    fn peers_that_lose_one_hub_together_spread_over_the_others() {
        let (config, _) = hubs(&["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"]);
        let next = |seed| {
            let mut hubs = Hubs::new(&config, [seed; 32]);
            hubs.take();
            hubs.worked();
            hubs.pause();
            hubs.take().to_string()
        };
        let to_second = (0..50).filter(|seed| next(*seed) == "127.0.0.1:2").count();
        let to_third = (0..50).filter(|seed| next(*seed) == "127.0.0.1:3").count();
        assert!(to_second > 10 && to_third > 10 && to_second + to_third == 50, "{to_second} {to_third}");
    }

    #[test]
    fn pauses_grow_to_ten_seconds_and_begin_anew_after_success() {
        let (_, mut hubs) = hubs(&["127.0.0.1:1"]);
        assert!(hubs.pause() <= PAUSE.first);
        let longest = (0..200).map(|_| hubs.pause()).max().unwrap();
        assert!(longest <= PAUSE.longest && longest > Duration::from_secs(8), "{longest:?}");
        hubs.worked();
        assert!(hubs.pause() <= PAUSE.first);
    }

    const CLUSTER: [&str; 3] = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"];

    /// Starts a peer that has joined, with these `--hub` options.
    fn start(dir: &Path, addrs: &[&str]) -> Hubs {
        let hub = addrs.iter().map(|addr| (*addr).to_owned()).collect();
        let flags = Flags { hub, data_dir: Some(dir.into()), ..Flags::default() };
        let mut hubs = Hubs::new(&Config::read(flags, "x").unwrap(), [3; 32]);
        hubs.recall();
        hubs
    }

    /// Joins the first hub, and then hears of all three.
    fn join(dir: &Path) -> Hubs {
        let mut hubs = start(dir, &CLUSTER[..1]);
        hubs.keep().unwrap();
        hubs.learn(&CLUSTER.map(String::from));
        hubs
    }

    fn known(hubs: &Hubs) -> Vec<&str> {
        hubs.known().map(HubAddr::as_str).collect()
    }

    #[test]
    fn a_restarted_peer_knows_the_cluster_as_it_was_last_told() {
        let dir = tempfile::tempdir().unwrap();
        let mut hubs = join(dir.path());
        assert_eq!(known(&start(dir.path(), &[])), CLUSTER);
        assert_eq!(known(&start(dir.path(), &CLUSTER[..1])), CLUSTER);

        hubs.learn(&[CLUSTER[0].into(), CLUSTER[1].into()]);
        assert_eq!(known(&start(dir.path(), &[])), CLUSTER[..2]);
    }

    #[test]
    fn another_servers_address_replaces_the_cluster_only_when_it_has_answered() {
        let dir = tempfile::tempdir().unwrap();
        join(dir.path());
        let mut hubs = start(dir.path(), &["127.0.0.1:9"]);
        assert_eq!(known(&hubs), ["127.0.0.1:9"]);
        hubs.mend();
        assert_eq!(known(&start(dir.path(), &[])), CLUSTER);
        hubs.keep().unwrap();
        assert_eq!(known(&start(dir.path(), &[])), ["127.0.0.1:9"]);
    }

    #[test]
    fn a_damaged_file_gives_what_is_left_and_a_running_peer_mends_it() {
        let dir = tempfile::tempdir().unwrap();
        let mut hubs = join(dir.path());
        let path = dir.path().join("hubs");
        let whole = fs::read(&path).unwrap();
        let mut flipped = whole.clone();
        flipped[0] ^= 0x80;
        fs::write(&path, flipped).unwrap();
        assert_eq!(known(&start(dir.path(), &[])), CLUSTER);
        hubs.mend();
        assert_eq!(fs::read(&path).unwrap(), whole);

        fs::remove_file(&path).unwrap();
        hubs.mend();
        assert_eq!(fs::read(&path).unwrap(), whole);
    }
}
