//! Papers on their way from other devices, each from several at once if several have it. What is wanted is remembered: it goes on after a
//! restart, from whoever has it then, where it stopped. A paper is kept only if it is what its hash says.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::{FutureExt, StreamExt, stream};
use loop_device_proto::core::{DeviceId, Paper, PaperHash};
use parking_lot::Mutex;
use serde::Serialize;
use sha2::{Digest, Sha256};
use tokio::{
    fs::{self, File, OpenOptions},
    sync::Semaphore,
    time::sleep,
};

use crate::{
    blocks::{self, Writer},
    calls::{Answer, Ask, CHUNK_BYTES},
    hubs::Hubs,
    library::{Library, LibraryError, PAPER_BYTES_MAX},
    pieces::Holders,
    private,
    pulse::Pulse,
    reach::Reach,
    store::{Kind, Store, StoreError},
    vault::Vault,
};

/// Papers at once.
const AT_ONCE: usize = 3;

/// Devices that one paper comes from at once.
const HOLDERS_MAX: usize = 4;

/// Pieces of one paper that are on their way, or wait in memory for one before them.
const PIECES_MAX: usize = 32;

/// How often it is looked whether somebody has come who has what is wanted.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// A paper on its way.
#[derive(Clone, Debug, Serialize)]
pub struct Progress {
    /// Which.
    pub paper: Paper,
    /// Bytes that are here.
    pub done: u64,
    /// From whom it is coming; nobody who has it is there otherwise.
    pub from: Vec<DeviceId>,
    /// Why the last attempt has failed on this device, for example because its disk is full.
    pub trouble: Option<String>,
}

/// How an attempt with some holders ended.
enum Ended {
    Whole,
    /// They have gone, or do not have it.
    Elsewhere,
}

/// All of them.
pub struct Downloads {
    library: Arc<Library>,
    reach: Arc<Reach>,
    hubs: Arc<Hubs>,
    store: Arc<Store>,
    pulse: Pulse,
    wanted: Mutex<BTreeMap<PaperHash, Progress>>,
    /// Those that somebody is being asked for now.
    fetched: Mutex<BTreeSet<PaperHash>>,
    /// Who has given something else in the place of a paper; they are not asked for it again before the next start.
    distrusted: Mutex<BTreeSet<(PaperHash, DeviceId)>>,
    /// Papers of which several gave parts that did not fit: each holder gives all of them from now on.
    unfit: Mutex<BTreeSet<PaperHash>>,
}

impl Downloads {
    /// Those that were wanted before.
    pub fn open(
        library: Arc<Library>,
        reach: Arc<Reach>,
        hubs: Arc<Hubs>,
        store: Arc<Store>,
        pulse: Pulse,
    ) -> Result<Self, StoreError> {
        let wanted = store.all::<Paper>(Kind::Wanted)?.into_iter().map(|(_, paper)| {
            let part = std::fs::metadata(library.part(&paper.hash));
            let done = part.map_or(0, |part| blocks::bytes_in(part.len()));
            (paper.hash, Progress { paper, done, from: Vec::new(), trouble: None })
        });
        let wanted = Mutex::new(wanted.collect());
        Ok(Self {
            library,
            reach,
            hubs,
            store,
            pulse,
            wanted,
            fetched: Mutex::default(),
            distrusted: Mutex::default(),
            unfit: Mutex::default(),
        })
    }

    /// Wants a paper that others have. Nothing happens if it is wanted already.
    pub fn want(&self, paper: Paper) -> Result<(), StoreError> {
        self.store.put(Kind::Wanted, &paper.hash.to_string(), &paper)?;
        self.wanted.lock().entry(paper.hash).or_insert(Progress {
            paper,
            done: 0,
            from: Vec::new(),
            trouble: None,
        });
        self.pulse.beat();
        Ok(())
    }

    /// Wants it no more.
    pub async fn cancel(&self, hash: &PaperHash) -> Result<(), StoreError> {
        self.store.remove(Kind::Wanted, &hash.to_string())?;
        self.wanted.lock().remove(hash);
        let _ = fs::remove_file(self.library.part(hash)).await;
        self.pulse.beat();
        Ok(())
    }

    /// All that is wanted.
    pub fn progress(&self) -> Vec<Progress> {
        self.wanted.lock().values().cloned().collect()
    }

    /// Fetches what is wanted whenever somebody has it, for ever.
    pub async fn run(self: Arc<Self>) {
        let places = Arc::new(Semaphore::new(AT_ONCE));
        let mut last = PaperHash([0; 32]);
        loop {
            let mut wanted: Vec<PaperHash> = self.wanted.lock().keys().copied().collect();
            // In turn: some may be on nobody but devices that never finish.
            let behind = wanted.partition_point(|hash| *hash <= last);
            wanted.rotate_left(behind);
            for hash in wanted.into_iter().filter(|hash| !self.hubs.holders(hash).is_empty()) {
                let Ok(place) = places.clone().try_acquire_owned() else { break };
                if self.fetched.lock().insert(hash) {
                    last = hash;
                    let this = self.clone();
                    tokio::spawn(async move {
                        this.fetch(hash).await;
                        this.fetched.lock().remove(&hash);
                        drop(place);
                    });
                }
            }
            sleep(LOOK_EVERY).await;
        }
    }

    async fn fetch(&self, hash: PaperHash) {
        let mut holders = self.hubs.holders(&hash);
        holders.retain(|holder| !self.distrusted.lock().contains(&(hash, *holder)));
        let took = self.reach.latencies(&holders);
        holders.sort_by_key(|holder| took.get(holder).copied().unwrap_or(u32::MAX));
        let at_once = if self.unfit.lock().contains(&hash) { 1 } else { HOLDERS_MAX };
        for holders in holders.chunks(at_once) {
            let trouble = match self.fetch_from(hash, holders).await {
                Ok(Ended::Whole) => return,
                Ok(Ended::Elsewhere) => None,
                Err(error) => {
                    tracing::warn!(%hash, %error, "a paper cannot be fetched");
                    self.pulse.beat();
                    Some(error.to_string())
                }
            };
            self.wanted.lock().entry(hash).and_modify(|progress| progress.trouble = trouble);
            self.at(&hash, None, &[]);
        }
    }

    /// Notes how far it is; `false` if it is wanted no more.
    fn at(&self, hash: &PaperHash, done: Option<u64>, from: &[DeviceId]) -> bool {
        let mut wanted = self.wanted.lock();
        let Some(progress) = wanted.get_mut(hash) else { return false };
        let before = progress.done >> 20;
        progress.done = done.unwrap_or(progress.done);
        let shown = progress.done >> 20 != before || progress.from != from;
        if progress.from != from {
            progress.from = from.to_vec();
        }
        drop(wanted);
        // Each mebibyte is told, and not each piece.
        if shown {
            self.pulse.beat();
        }
        true
    }

    async fn fetch_from(&self, hash: PaperHash, holders: &[DeviceId]) -> Result<Ended, LibraryError> {
        if !self.wanted.lock().contains_key(&hash) {
            return Ok(Ended::Whole);
        }
        let described = |holder: &DeviceId| self.hubs.described(&hash, holder);
        let Some(theirs) = holders.iter().find_map(described) else { return Ok(Ended::Elsewhere) };
        // Whoever says that it is longer or shorter has another one.
        let is_same = |holder: &DeviceId| described(holder).is_some_and(|paper| paper.size == theirs.size);
        let from: Vec<DeviceId> = holders.iter().copied().filter(is_same).collect();
        let most = theirs.size.min(PAPER_BYTES_MAX);
        let part = self.library.part(&hash);
        let file = OpenOptions::new().create(true).append(true).mode(private::FILE).open(&part).await?;
        let mut file = Writer::new(self.store.vault(), file).await?;
        if file.bytes() > most || self.unfit.lock().contains(&hash) {
            file.clear().await?;
        }
        let begins = file.bytes();
        let asked = Holders::new(&from);
        // Boxed: the compiler does not see otherwise that threads may hand this on to one another.
        let mut pieces = stream::iter((begins..most).step_by(CHUNK_BYTES))
            .map(|offset| asked.piece(move |holder| self.piece(hash, offset, holder)).boxed())
            .buffered(PIECES_MAX);
        while let Some(piece) = pieces.next().await {
            let Some(bytes) = piece else {
                // What is written must be there when somebody else goes on.
                file.pause().await?;
                return Ok(Ended::Elsewhere);
            };
            file.write(&bytes).await?;
            if !self.at(&hash, Some(file.bytes()), &from) {
                drop(file);
                let _ = fs::remove_file(&part).await;
                return Ok(Ended::Whole);
            }
            if bytes.len() < CHUNK_BYTES || file.bytes() > most {
                break;
            }
        }
        let size = file.bytes();
        file.finish().await?;
        // What a power cut has left is as wrong as what somebody has made up.
        if size > most || hash_of(self.store.vault(), &part).await.ok() != Some(hash) {
            fs::remove_file(&part).await?;
            self.is_not(hash, &from, begins);
            return Ok(Ended::Elsewhere);
        }
        // Whoever lists a paper may call it anything; who gives it has it.
        self.library.keep(&part, Paper { size, ..theirs }).await?;
        self.store.remove(Kind::Wanted, &hash.to_string())?;
        self.wanted.lock().remove(&hash);
        self.unfit.lock().remove(&hash);
        self.pulse.beat();
        Ok(Ended::Whole)
    }

    async fn piece(&self, hash: PaperHash, offset: u64, holder: DeviceId) -> Option<Bytes> {
        match self.reach.ask(holder, &Ask::Chunk { hash, offset }).await {
            Some((Answer::Chunk, bytes)) => Some(bytes),
            _ => None,
        }
    }

    /// What came from these, after so many bytes that were there before, is another paper.
    fn is_not(&self, hash: PaperHash, from: &[DeviceId], begins: u64) {
        tracing::warn!(%hash, ?from, "what came is not this paper; it is fetched anew");
        self.at(&hash, Some(0), &[]);
        // Only if all of it was one holder's is it known whose fault it was.
        if begins == 0
            && let [holder] = from
        {
            self.distrusted.lock().insert((hash, *holder));
        } else {
            self.unfit.lock().insert(hash);
        }
    }
}

async fn hash_of(vault: &Vault, path: &Path) -> io::Result<PaperHash> {
    let (mut file, mut hash) = (File::open(path).await?, Sha256::new());
    for number in 0.. {
        let block = blocks::read(vault, &mut file, number).await?;
        if block.is_empty() {
            break;
        }
        hash.update(&block);
    }
    Ok(PaperHash(hash.finalize().into()))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use loop_device_proto::core::Change;

    use super::*;
    use crate::tests::{device, online, served};

    #[tokio::test]
    async fn what_was_on_its_way_when_the_power_failed_goes_on_where_it_stopped() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [(ann, _), (bob, hubs)] = folders.each_ref().map(device);
        let talk: Vec<u8> = (0..350_000_u32).map(|n| n.wrapping_mul(n).to_be_bytes()[2]).collect();
        let sent = stream::iter([Ok::<_, Infallible>(Bytes::from(talk.clone()))]);
        let paper = ann.library.upload("talk.mp4", sent).await.unwrap();
        let here = 2 * CHUNK_BYTES;
        let part = bob.library.part(&paper.hash);
        let part = OpenOptions::new().create(true).append(true).open(part).await.unwrap();
        let mut part = Writer::new(bob.store.vault(), part).await.unwrap();
        part.write(&talk[..here]).await.unwrap();
        part.pause().await.unwrap();
        bob.store.put(Kind::Wanted, &paper.hash.to_string(), &paper).unwrap();
        // What he has already she could not give again.
        let file = ann.library.path(&paper.hash);
        let mut damaged = std::fs::read(&file).unwrap();
        damaged[100] ^= 1;
        std::fs::write(&file, damaged).unwrap();

        let (address, _) = served(&ann).await;
        let _hub = hubs.meet(online(ann.keys.id(), Some(address)));
        let _hub = hubs.meet(Change::Holds { device: ann.keys.id(), paper: paper.clone() });
        let (library, reach, store) = (bob.library.clone(), bob.reach.clone(), bob.store.clone());
        let downloads = Downloads::open(library, reach, hubs, store, Pulse::default()).unwrap();
        assert_eq!(downloads.progress()[0].done, here as u64);

        // A folder is in the way of the file.
        let part = bob.library.part(&paper.hash);
        let aside = part.with_extension("aside");
        std::fs::rename(&part, &aside).unwrap();
        std::fs::create_dir(&part).unwrap();
        downloads.fetch(paper.hash).await;
        assert!(downloads.progress()[0].trouble.is_some(), "the page says why nothing arrives");
        std::fs::remove_dir(&part).unwrap();
        std::fs::rename(&aside, &part).unwrap();

        downloads.fetch(paper.hash).await;
        assert_eq!(bob.library.paper(&paper.hash).unwrap(), Some(paper));
    }
}
