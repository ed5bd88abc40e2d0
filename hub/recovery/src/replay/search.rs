//! Finds the newest complete copy of the archive among peers who may be away, outdated or lying, and downloads it.
//!
//! The other copies lend it the forums and files that it lacks. Between diverged histories, the operator chooses.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use anyhow::{Result, bail, ensure};
use loop_archive::{CURRENT_FOR, Cipher, Error, Folder, Generation, Item, Store};
use loop_atomjump::dates::utc;
use loop_proto::{breakage::Bug, ids::PeerId, v1};
use loop_raft_store::machine::{HubState, level};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

use super::{
    coverage::{Borrower, PassedOver, Surplus},
    history::{History, continues, name_of, position},
    pool::Pool,
    rescue::{Caller, Visits},
};
use crate::report::listed;

/// A peer dials at least every ten seconds. The first one to come may have an old head, which does not name the others.
const DIAL_WITHIN: Duration = Duration::from_secs(11);
/// It tries the addresses of all lost hubs in turn, and each costs it such a pause and three seconds without an answer.
const PER_OTHER_HUB: Duration = Duration::from_secs(13);
/// Peers that are known to be missing get so many turns.
const TURNS_MAX: u32 = 3;
/// Until `hubctl archive on` is run, the peers know the hubs by the new secret, and their copies have the old key.
const IF_SECRET_CHANGED: &str =
    "If the group secret has just been changed, give the old key, and a peer's data folder with --peer";
/// How often the operator hears that nothing has happened.
const REMIND_EVERY: Duration = Duration::from_secs(10);
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// So many connections without a single peer are no longer taken for port scans.
const REFUSALS_MIN: u64 = 3;
/// Bounds what strangers can make this remember.
const CALLERS_MAX: usize = 4096;
/// So many tables of contents are compared. The hubs write five copies, but a liar can offer every head that it has ever had.
const COMPARED_MAX: usize = 32;

/// Later heads have higher ones.
fn rank(head: &v1::ArchiveHead) -> (u64, u64) {
    (head.epoch, position(head).index)
}

/// Whether `older` was still current at the last write of `newest`, so that it can take that one's place.
fn can_stand_in(older: &v1::ArchiveHead, newest: &v1::ArchiveHead) -> bool {
    let lost_ms = position(newest).written_at_ms.saturating_sub(position(older).at_ms);
    older.epoch == newest.epoch && Duration::from_millis(lost_ms) <= CURRENT_FOR
}

/// How long the peers of so many lost hubs are waited for, unless the operator says so.
fn default_patience(hubs: u32, is_complete: bool) -> Duration {
    let turn = DIAL_WITHIN + PER_OTHER_HUB * hubs.saturating_sub(1);
    if is_complete { turn } else { turn * TURNS_MAX }
}

/// A copy whose head the key opens.
struct Offer {
    name: String,
    /// Anybody can claim an id, so a peer is recognised by the hash of its secret.
    secret_hash: Option<[u8; 32]>,
    head: v1::ArchiveHead,
    store: Arc<dyn Store + Send>,
    is_tried: bool,
}

/// All copies as one store, in which the offer at `source` is asked first.
fn pool(offers: &[Offer], source: usize) -> Pool<'_> {
    Pool::new(offers.iter().map(|offer| &*offer.store as &dyn Store).collect(), source)
}

/// What a search has ended with.
pub struct Found {
    pub generation: Generation,
    pub source: String,
    /// Peers that were written to, and have not come.
    pub absent: Vec<String>,
    /// Copies whose heads cannot be read, so that their time is unknown.
    pub unreadable: Vec<String>,
    /// The time of a much newer copy that is incomplete.
    pub given_up_ms: Option<u64>,
    /// The forums and files that only volunteers can bring back.
    pub lacking: Vec<Item>,
    /// The copies that have some of those.
    pub passed_over: Vec<PassedOver>,
    /// The peers whose copies were meant to have everything.
    pub archive_only: BTreeSet<PeerId>,
    /// The peers that have offered a head which the key opens.
    pub offerers: BTreeSet<PeerId>,
    /// The copies of the same history with later writes, by their sources.
    pub newer: BTreeMap<String, v1::ArchiveHead>,
    /// The histories that the operator has decided against.
    pub rejected: Vec<History>,
}

/// A search in progress.
pub struct Search<'a> {
    cipher: &'a Cipher,
    downloads: &'a Folder,
    /// The name of the history that the operator has chosen.
    chosen: Option<&'a str>,
    offers: Vec<Offer>,
    /// Why copies cannot be used, by their names.
    failures: BTreeMap<String, String>,
    unreadable: BTreeSet<String>,
    arrived: BTreeSet<u32>,
    offerers: BTreeSet<PeerId>,
    /// The most pieces that one attempt has got.
    pieces_done: usize,
    /// When an attempt last failed that had come further than all before.
    interrupted_at: Option<Instant>,
    /// The newest copy that is complete, and its source.
    best: Option<(Generation, String)>,
    lacking: Vec<Item>,
    /// The fewest items that were lacking when a lender failed.
    fewest_lacking: usize,
    passed_over: Vec<PassedOver>,
    archive_only: BTreeSet<PeerId>,
}

impl<'a> Search<'a> {
    pub fn new(cipher: &'a Cipher, downloads: &'a Folder, chosen: Option<&'a str>) -> Self {
        Self {
            cipher,
            downloads,
            chosen,
            offers: Vec::new(),
            failures: BTreeMap::new(),
            unreadable: BTreeSet::new(),
            arrived: BTreeSet::new(),
            offerers: BTreeSet::new(),
            pieces_done: 0,
            interrupted_at: None,
            best: None,
            lacking: Vec::new(),
            fewest_lacking: usize::MAX,
            passed_over: Vec::new(),
            archive_only: BTreeSet::new(),
        }
    }

    /// Takes note of a copy with this head.
    pub fn add(
        &mut self,
        name: String,
        secret_hash: Option<[u8; 32]>,
        head: &[u8],
        store: impl Store + Send + 'static,
    ) {
        match self.cipher.open_head(head) {
            Ok(head) if self.offers.len() < CALLERS_MAX => {
                eprintln!("{name} has the archive up to {}", utc(position(&head).at_ms));
                // It may have the piece that another one lacks.
                self.offers.iter_mut().for_each(|offer| offer.is_tried = false);
                let store: Arc<dyn Store + Send> = Arc::new(store);
                let offer =
                    |name, head| Offer { name, secret_hash, head, store: store.clone(), is_tried: false };
                let earlier =
                    head.earlier.iter().map(|head| offer(format!("{name} (earlier copy)"), head.clone()));
                let earlier: Vec<_> = earlier.collect();
                self.offers.push(offer(name, head));
                self.offers.extend(earlier);
            }
            Ok(_) => {}
            Err(error) => {
                if !matches!(error, Error::Empty) && self.unreadable.len() < CALLERS_MAX {
                    self.unreadable.insert(name.clone());
                }
                self.fail(name, &error);
            }
        }
    }

    fn fail(&mut self, name: String, error: &Error) {
        if self.failures.len() < CALLERS_MAX
            && self.failures.insert(name.clone(), error.to_string()) != Some(error.to_string())
        {
            eprintln!("{name}: {error}");
        }
    }

    /// The offers up to the chosen one in its history, or all if none is chosen, with their places in the list.
    fn eligible(&self) -> impl Iterator<Item = (usize, &Offer)> {
        let named =
            self.chosen.and_then(|name| self.offers.iter().find(|offer| name_of(&offer.head) == name));
        self.offers.iter().enumerate().filter(move |(_, offer)| match named {
            Some(named) => continues(&named.head, &offer.head),
            None => self.chosen.is_none(),
        })
    }

    /// Downloads the newest copy that is complete, unless a newer one is here already.
    pub async fn download(&mut self) -> Result<()> {
        loop {
            let have = self.best.as_ref().map(|(generation, _)| rank(&generation.head));
            let better =
                self.eligible().filter(|(_, offer)| !offer.is_tried && Some(rank(&offer.head)) > have);
            let Some((at, _)) = better.max_by_key(|(_, offer)| rank(&offer.head)) else { return Ok(()) };
            if let Some(complete) = self.attempt(at).await? {
                self.best = Some(complete);
            }
            self.offers[at].is_tried = true;
        }
    }

    /// Completes the newest copy from the others. If a forum cannot be borrowed, a current copy with all forums takes its place.
    pub async fn download_fuller(&mut self) -> Result<()> {
        self.borrow().await?;
        let Some(newest) = self.newest().filter(|_| self.chosen.is_none()) else { return Ok(()) };
        let fuller = self.passed_over.iter().find(|PassedOver { head, surplus, .. }| {
            surplus.has_all_forums && !surplus.outdated.is_empty() && can_stand_in(head, newest)
        });
        let at = fuller.and_then(|fuller| self.offers.iter().position(|offer| offer.head == fuller.head));
        if let Some(at) = at
            && let Some(complete) = self.attempt(at).await?
        {
            self.best = Some(complete);
            self.borrow().await?;
        }
        Ok(())
    }

    /// Borrows what the best copy lacks, and notes the copies that have more than they can lend.
    async fn borrow(&mut self) -> Result<()> {
        let Some((generation, _)) = &mut self.best else { return Ok(()) };
        let (state, mut lacking) = generation.lacking(self.cipher, self.downloads)?;
        // Below this level, those peers got the same copy as volunteers.
        let gets_all = |peer: &PeerId| state.level() >= level::RELEASE_0_4 && state.is_archive_only(*peer);
        self.archive_only =
            state.peers().filter(|peer| peer.stays()).map(|peer| peer.id).filter(gets_all).collect();
        let peer_of = |offer: &Offer| Some(state.peer_by_secret_hash(&offer.secret_hash?)?.id);
        self.offerers = self.offers.iter().filter_map(peer_of).collect();

        let mut others: Vec<_> =
            self.offers.iter().enumerate().filter(|(_, offer)| offer.head != generation.head).collect();
        // The complete copies come first, so that a liar's many heads cannot crowd them out.
        others.sort_by_key(|(_, offer)| {
            Reverse((peer_of(offer).as_ref().is_some_and(gets_all), rank(&offer.head)))
        });
        drop(state);
        others.dedup_by(|(_, one), (_, other)| one.head == other.head);

        self.passed_over.clear();
        for (at, offer) in others.into_iter().take(COMPARED_MAX) {
            if lacking.items.is_empty() {
                break;
            }
            let mut borrower = Borrower {
                cipher: self.cipher,
                downloads: self.downloads,
                generation,
                lacking: &mut lacking,
            };
            let surplus = match borrower.borrow(&offer.head, &pool(&self.offers, at)).await {
                Ok(surplus) => surplus,
                Err(Error::Disk(error)) => bail!("cannot write into the data folder: {error}"),
                Err(error) => {
                    eprintln!("{}: {error}", offer.name);
                    Surplus { unreadable: lacking.items.iter().copied().collect(), ..Surplus::default() }
                }
            };
            self.passed_over.push(PassedOver {
                source: offer.name.clone(),
                head: offer.head.clone(),
                surplus,
            });
        }

        for PassedOver { surplus, .. } in &mut self.passed_over {
            surplus.outdated.retain(|item| lacking.items.contains(item));
            surplus.unreadable.retain(|item| lacking.items.contains(item));
        }
        // A lender whose line broke is waited for, as long as each attempt brings something.
        let is_broken_off = self.passed_over.iter().any(|copy| !copy.surplus.unreadable.is_empty());
        if is_broken_off && lacking.items.len() < self.fewest_lacking {
            self.fewest_lacking = lacking.items.len();
            self.interrupted_at = Some(Instant::now());
        }
        self.lacking = lacking.items.into_iter().collect();
        Ok(())
    }

    /// Downloads an offer, and returns it with its source if it is complete.
    async fn attempt(&mut self, at: usize) -> Result<Option<(Generation, String)>> {
        let name = self.offers[at].name.clone();
        let done_before = self.pieces_done;
        match self.download_one(at).await {
            Ok(generation) => Ok(Some((generation, name))),
            Err(Error::Disk(error)) => bail!("cannot write into the data folder: {error}"),
            Err(error) => {
                if self.pieces_done > done_before {
                    self.interrupted_at = Some(Instant::now());
                }
                self.fail(name, &error);
                Ok(None)
            }
        }
    }

    async fn download_one(&mut self, at: usize) -> Result<Generation, Error> {
        let offer = &self.offers[at];
        let pool = pool(&self.offers, at);
        let generation = Generation::load(self.cipher, offer.head.clone(), &pool).await?;
        let (all, mut shown_at) = (generation.pieces.len(), Instant::now());
        let progress = |done| {
            self.pieces_done = self.pieces_done.max(done);
            if done == all || shown_at.elapsed() >= REMIND_EVERY / 5 {
                eprintln!("fetched {done} of {all} pieces from {}", offer.name);
                shown_at = Instant::now();
            }
        };
        self.downloads.download(&pool, generation.pieces.iter().copied(), progress).await?;
        Ok(generation)
    }

    /// Downloads and replays the state of an offer, without its rows and files.
    async fn state_of(&self, at: usize) -> Result<HubState, Error> {
        let head = &self.offers[at].head;
        if let Some((generation, _)) = self.best.as_ref().filter(|(best, _)| best.head == *head) {
            return generation.replay_state(self.cipher, self.downloads);
        }
        let pool = pool(&self.offers, at);
        let generation = Generation::load(self.cipher, head.clone(), &pool).await?;
        self.downloads.download(&pool, generation.state_pieces(), |_| {}).await?;
        generation.replay_state(self.cipher, self.downloads)
    }

    /// The histories on offer, of which none is known to contain another.
    async fn histories(&self) -> Vec<History> {
        let mut offers: Vec<_> = self.offers.iter().enumerate().collect();
        offers.sort_by_key(|(_, offer)| Reverse(rank(&offer.head)));
        // Usually the heads alone show that there is one history, and no state has to be read.
        let is_one_line = offers.iter().all(|(_, offer)| continues(&offers[0].1.head, &offer.head));

        let mut histories: Vec<History> = Vec::new();
        for (at, offer) in offers {
            if !histories.iter().any(|history| history.contains(&offer.head)) {
                let state = if is_one_line { None } else { self.state_of(at).await.ok() };
                histories.push(History::new(offer.head.clone(), state.as_ref()));
            }
            if let Some(history) = histories.iter_mut().find(|history| continues(&history.head, &offer.head))
            {
                history.sources.insert(offer.name.clone());
            }
        }
        histories
    }

    /// The histories beside the one that is recovered. Fails if the operator has yet to choose.
    async fn rejected_histories(&self) -> Result<Vec<History>> {
        let mut histories = self.histories().await;
        let choice = |history: &History| format!("\n  --history {}: {history}", name_of(&history.head));
        let choices: String = histories.iter().map(choice).collect();
        match self.chosen {
            None => ensure!(
                histories.len() <= 1 || Bug::AbandonedRecoveryWins.is_on(),
                "the archives have diverged: each of these histories may have writes that the others lack. Choose one, and run \
                 this again with its option{choices}"
            ),
            Some(name) => ensure!(
                self.newest().is_some(),
                "--history {name}: no peer has offered it. Start the peer that has it, or choose another{choices}"
            ),
        }
        if let Some((taken, _)) = &self.best {
            histories.retain(|history| !continues(&history.head, &taken.head));
        }
        Ok(histories)
    }

    fn newest(&self) -> Option<&v1::ArchiveHead> {
        self.eligible().map(|(_, offer)| &offer.head).max_by_key(|head| rank(head))
    }

    fn absent(&self) -> Vec<String> {
        let holders = self.newest().into_iter().flat_map(|head| &head.holders);
        let absent = holders.filter(|holder| !self.arrived.contains(&holder.peer_id));
        absent.map(|holder| format!("p{} ({})", holder.peer_id, holder.name)).collect()
    }

    /// Takes the peers that dial in, until all have had their turn, or for `patience` after the first of them.
    pub async fn listen(
        &mut self,
        mut callers: mpsc::Receiver<Caller>,
        visits: Arc<Visits>,
        patience: Option<Duration>,
    ) -> Result<()> {
        let (mut first_at, mut refused_at, mut reminded_at) = (None, None, Instant::now());
        loop {
            if let Ok(Some(caller)) = timeout(CHECK_EVERY, callers.recv()).await {
                let peer = caller.connection.peer;
                self.arrived.extend((self.arrived.len() < CALLERS_MAX).then_some(peer.get()));
                self.add(peer.to_string(), Some(caller.secret_hash), &caller.head.clone(), caller);
            }
            let has_peers = !self.arrived.is_empty() || !visits.old_peers.lock().is_empty();
            let connections = visits.connections.load(Ordering::Relaxed);
            if has_peers {
                first_at.get_or_insert_with(Instant::now);
            } else if connections >= REFUSALS_MIN {
                refused_at.get_or_insert_with(Instant::now);
            }
            if callers.is_empty() {
                self.download().await?;
            }

            // A peer whose line broke in a long download gets the time to dial again.
            let since = first_at.max(self.interrupted_at).or(refused_at);
            let waited = since.filter(|_| callers.is_empty()).map(|at| at.elapsed());
            // Anybody can claim a holder's id, so an operator who has asked for a time gets all of it.
            let hubs = self.best.as_ref().map(|(generation, _)| generation.settings.hubs);
            let is_complete = hubs.is_some() && self.absent().is_empty();
            let patience = patience.unwrap_or_else(|| default_patience(hubs.unwrap_or(1), is_complete));
            if waited >= Some(patience) {
                ensure!(
                    has_peers,
                    "{connections} connections came, and none has accepted this key: it is the recovery key of another server, or no peer reaches this machine yet. {IF_SECRET_CHANGED}"
                );
                let interrupted_before = self.interrupted_at;
                self.download_fuller().await?;
                if self.interrupted_at == interrupted_before {
                    return Ok(());
                }
            }
            if reminded_at.elapsed() >= REMIND_EVERY {
                reminded_at = Instant::now();
                self.remind(waited.map(|waited| patience.saturating_sub(waited)));
            }
        }
    }

    fn remind(&self, left: Option<Duration>) {
        let Some(left) = left else {
            return eprintln!(
                "no peer has come yet: the old name must lead to this machine, and its port for peers must be open"
            );
        };
        let absent = self.absent();
        let whom = if absent.is_empty() { "other peers".to_owned() } else { listed(&absent) };
        eprintln!("waiting up to {} s more for {whom}", left.as_secs() + 1);
    }

    /// An older copy takes the place of an incomplete one only if the operator accepts that loss.
    pub async fn finish(mut self, accepts_loss: bool) -> Result<Found> {
        let rejected = self.rejected_histories().await?;
        let absent = if self.arrived.is_empty() { Vec::new() } else { self.absent() };
        let failures: String = self.failures.iter().map(|(name, why)| format!("\n  {name}: {why}")).collect();
        let Some((generation, source)) = self.best.take() else {
            let has_other_key = self.failures.values().any(|why| *why == Error::WrongKey.to_string());
            let advice = if has_other_key { format!(". {IF_SECRET_CHANGED}") } else { String::new() };
            bail!(
                "found no complete archive. Start the other peers, and run this again; --wait-s gives them more time{advice}{failures}"
            );
        };
        let given_up = self.newest().filter(|newest| !can_stand_in(&generation.head, newest));
        let given_up_ms = given_up.map(|head| position(head).at_ms);
        if let Some(at_ms) = given_up_ms.filter(|_| !accepts_loss) {
            bail!(
                "the newest archive, of {}, is incomplete. Start the other peers, and run this again. With --accept-loss, it takes the \
                 one of {} from {source}{failures}",
                utc(at_ms),
                utc(position(&generation.head).at_ms)
            );
        }
        let is_newer = |offer: &&Offer| {
            continues(&offer.head, &generation.head)
                && !continues(&generation.head, &offer.head)
                && !self.failures.contains_key(&offer.name)
        };
        let newer = self
            .offers
            .iter()
            .filter(is_newer)
            .map(|offer| (offer.name.clone(), offer.head.clone()))
            .collect();
        Ok(Found {
            generation,
            source,
            absent,
            unreadable: self.unreadable.into_iter().collect(),
            given_up_ms,
            lacking: self.lacking,
            passed_over: self.passed_over,
            archive_only: self.archive_only,
            offerers: self.offerers,
            newer,
            rejected,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head(epoch: u64, at_s: u64, written_at_s: u64) -> v1::ArchiveHead {
        let position =
            v1::LogPosition { at_ms: at_s * 1000, written_at_ms: written_at_s * 1000, ..Default::default() };
        v1::ArchiveHead { epoch, position: Some(position), ..Default::default() }
    }

    #[test]
    fn every_peer_has_time_to_try_all_lost_hubs() {
        for (hubs, is_complete, seconds) in
            [(0, true, 11), (1, true, 11), (1, false, 33), (3, true, 37), (3, false, 111)]
        {
            assert_eq!(default_patience(hubs, is_complete).as_secs(), seconds, "{hubs} hubs");
        }
    }

    #[test]
    fn a_copy_stands_in_only_for_one_that_has_hardly_more_writes() {
        let older = head(0, 100, 100);
        for (newest, expected) in [
            (head(0, 104, 104), true),
            (head(0, 3000, 100), true),
            (head(0, 115, 115), true),
            (head(0, 116, 116), false),
            (head(1, 101, 101), false),
        ] {
            assert_eq!(can_stand_in(&older, &newest), expected, "{newest:?}");
        }
    }
}
