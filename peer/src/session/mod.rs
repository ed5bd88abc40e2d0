//! A peer's life with the hubs: joins once, then holds a work stream to one of them, over and over.
//! Owns which hub, when, and what is kept between connections. Never knows rows, nor what a request means.

mod archive;
mod audits;
mod begun_files;
mod content;
mod content_store;
mod decode;
mod departures;
mod disk_check;
mod download;
mod driver;
mod finding;
mod first_page;
mod forgotten;
mod gauge;
mod giving;
mod greeting;
mod hubs;
mod leftovers;
pub(crate) mod link;
mod mark;
mod matching;
mod outbox;
mod parts;
mod peer;
mod renewal;
mod reported_files;
mod rescue;
mod rows;
mod scrubbing;
pub(crate) mod secured;
mod seeding;
mod sizes;
mod space;
mod start_over;
mod static_files;
mod throttle;
mod timers;
mod warming;
mod work;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use loop_net::{seldom::Seldom, traces::Traces};
use loop_proto::{ids::PeerId, v1};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    backend::{Backend, ROOM_EVERY},
    config::{Config, HubAddr},
    error::PeerError,
    hubs_key::HubsKey,
    identity::{Identity, IdentityError, PeerSecret},
    io::Io,
    replica::Input,
    said, signing_key,
    standing::Teller,
};
use audits::{AUDITS_MAX, Reported};
use content::Content;
use content_store::ContentStore;
use departures::Departures;
use disk_check::DiskCheck;
use download::CheckpointTransfer;
use driver::{DriveError, Driver};
pub use forgotten::set_archive_aside;
use giving::CheckpointExport;
use hubs::Hubs;
use link::{Link, LinkError, Me, Reached, WorkStream};
use mark::Mark;
use parts::Folder;
use peer::Peer;
use renewal::Renewal;
use rows::Reader;
use secured::secured;
use seeding::Seeding;
use space::Space;
use start_over::Attempt;
use static_files::StaticFiles;
use throttle::Throttle;
use warming::Warming;
use work::{Ended, Worker};

/// Work streams that break before a single record, in a row, after which records are polled instead.
const EARLY_BREAKS_MAX: u32 = 3;
/// Refusals in a row that only a person can end, after which it asks seldom. One may be a hub's error, for a moment.
const REFUSED_MAX: u32 = 3;
/// A stream that lived this long works, even if no record came.
const LIVED: Duration = Duration::from_secs(10);
const POLL_EVERY: Duration = Duration::from_secs(5);
/// A peer without a database tells one hub after the other so often. Hubs remember it for eight minutes.
const LOSS_REPORTED_EVERY: Duration = Duration::from_secs(10);
/// Polls between two attempts at a work stream.
const POLLS_PER_ATTEMPT: u32 = 6;
/// For whoever reads in the log that no hub can be worked with.
const HELP: &str = "`loop-peer doctor` with the options of this peer finds out why";

/// The whole session; lives as long as the process.
pub struct Session {
    config: Config,
    io: Io,
    /// Dials whoever is no hub.
    plain: loop_net::io::Io,
    hubs: Hubs,
    /// What the log has of that which keeps this peer from a hub.
    said: Seldom,
    teller: Arc<Teller>,
    /// Says to hubs which process this is.
    run_id: u64,
    /// A peer that has joined already was given a code with another key, and has not spent that code yet.
    has_new_key: bool,
    shutdown: CancellationToken,
}

impl Session {
    /// Nothing is dialled yet.
    pub fn new(mut config: Config, io: Io, shutdown: CancellationToken) -> Self {
        // A session before this one may have learnt by which key the hubs are known since the configuration was read.
        config.hubs_key = config.hubs_key.and_then(|key| HubsKey::known(&config.data_dir, Some(key.given)));
        let mut rng = StdRng::from_seed(io.seed);
        let hubs = Hubs::new(&config, rng.random());
        // Hubs take 0 for a missing id.
        let run_id = rng.random::<u64>().max(1);
        let plain = io.net.clone();
        let teller = Arc::new(Teller::new(&config.data_dir, &plain, config.monthly_bytes));
        teller.note_limits(&config.limits, config.content_bytes);
        let io = secured(Io { net: teller.counting(io.net), ..io }, &config);
        Self {
            config,
            io,
            plain,
            hubs,
            said: Seldom::default(),
            teller,
            run_id,
            has_new_key: false,
            shutdown,
        }
    }

    /// Runs until shutdown (`Ok`) or until the process cannot go on.
    pub async fn run(mut self, backend: Arc<dyn Backend>) -> Result<(), PeerError> {
        let ended = self.live(backend).await.inspect_err(|error| self.teller.parted(&error.to_string()));
        self.teller.save();
        ended
    }

    async fn live(&mut self, backend: Arc<dyn Backend>) -> Result<(), PeerError> {
        let folder = self.config.static_dir.as_deref().map(StaticFiles::new).transpose();
        let folder = folder.map_err(PeerError::StaticDir)?;
        let Some((me, identity)) = self.identify().await? else { return Ok(()) };
        let (broken_tx, mut broken) = mpsc::channel(1);
        let mut peer = self.assemble(me, identity, backend, folder, broken_tx)?;
        let ended = self.serve(&mut peer, &mut broken).await;
        peer.disk_check.before_stop().await;
        self.hubs.mend();
        let transfer = Arc::clone(&peer.transfer);
        drop(peer);
        transfer.end().await;
        ended
    }

    /// One connection after another, until shutdown.
    async fn serve(&mut self, peer: &mut Peer, broken: &mut mpsc::Receiver<String>) -> Result<(), PeerError> {
        let (mut early_breaks, mut refused) = (0, 0);
        while !self.shutdown.is_cancelled() {
            if self.teller.must_pause() {
                self.shutdown.run_until_cancelled(self.teller.pause()).await;
                continue;
            }
            // A full disk is one reason why a lost database cannot be saved, and the hubs must still hear of that.
            let lacks_database = peer.disk_check.lacks_database();
            if peer.backend.is_saturated() && !lacks_database {
                self.sleep(ROOM_EVERY).await;
                continue;
            }
            self.hubs.mend_if_due();
            let hub = self.hubs.take();
            if lacks_database {
                self.shutdown.run_until_cancelled(self.report_lost_database(peer.transfer.me(), &hub)).await;
                continue;
            }
            let went = self.connection(peer, &hub, broken).await?;
            (early_breaks, refused) = match went {
                Went::Early => (early_breaks + 1, 0),
                Went::Well => (0, 0),
                Went::Unreached => (early_breaks, refused),
                Went::Refused => (early_breaks, refused + 1),
            };
            if early_breaks >= EARLY_BREAKS_MAX {
                self.poll(peer, &hub).await?;
            }
            let pause = match went {
                Went::Refused if refused >= REFUSED_MAX => self.hubs.long_pause(),
                _ => self.hubs.pause(),
            };
            self.sleep(pause).await;
        }
        Ok(())
    }

    /// Tells a hub why this peer stays away, and then pauses.
    async fn report_lost_database(&self, me: Me, hub: &HubAddr) {
        self.teller.parted(said::NO_DATABASE);
        if let Ok(mut link) = Link::dial(&self.io, hub).await {
            link.report_lost_database(me).await;
        }
        tokio::time::sleep(LOSS_REPORTED_EVERY).await;
    }

    fn assemble(
        &self,
        me: PeerId,
        identity: Identity,
        backend: Arc<dyn Backend>,
        folder: Option<StaticFiles>,
        broken: mpsc::Sender<String>,
    ) -> Result<Peer, PeerError> {
        let blocking = self.io.blocking;
        let fresh = PeerSecret::random(&self.io.net);
        let signer = Arc::new(signing_key::load_or_make(&self.config.data_dir, &fresh)?);
        let departures = Arc::<Departures>::default();
        let store = ContentStore::open(&self.config.data_dir, self.config.content_bytes);
        let store = store.map_err(PeerError::Content)?.within(self.config.limits.disk_bytes);
        let archive = archive::Archive::open(&self.config.data_dir).map_err(PeerError::Content)?;
        let content = Content::new(store, archive, folder);
        let space = Arc::new(Space::new(&self.config, &self.io, backend.clone(), content.clone()));
        let (backed, left) = (Arc::clone(&backend), Arc::clone(&space));
        let signs = Arc::clone(&signer);
        let reader =
            Reader::new(backed, Arc::clone(&departures), content, left, blocking, signs, broken.clone());
        let hub = watch::Sender::new(None);
        let transfer = Arc::new(CheckpointTransfer {
            io: self.io.clone(),
            backend: Arc::clone(&backend),
            folder: Folder::within(&self.config.data_dir),
            limits: self.config.limits,
            space,
            throttle: Throttle::new(self.config.limits, self.io.net.clone()),
            hub: hub.subscribe(),
            ending: self.shutdown.child_token(),
            jobs: TaskTracker::new(),
            me,
            secret: Mutex::new(identity.secret),
        });
        let watch = Arc::clone(&transfer.space).watch(blocking);
        transfer.jobs.spawn(transfer.ending.clone().run_until_cancelled_owned(watch));
        let disk_check = DiskCheck::start(
            &self.config.data_dir,
            &transfer,
            reader.content().clone(),
            self.config.notes_check.clone(),
            broken.clone(),
        );
        let (seeding, reports) = Seeding::new(Arc::clone(&transfer), broken);
        let signs = Arc::clone(&signer);
        let traces = Traces::start(self.config.traces.as_ref(), "loop-peer", me, &self.plain);
        let (warming, warmed) = Warming::new(Arc::clone(&backend), blocking, transfer.jobs.clone());
        let (backed, seeds) = (Arc::clone(&backend), Arc::clone(&seeding));
        let driver = Driver::new(me, backed, seeds, warming, departures, signs, traces);
        let giving = CheckpointExport::new(Arc::clone(&transfer));
        let peer = Peer {
            backend,
            driver: driver.map_err(|error| PeerError::Backend(error.to_string()))?,
            reader: Arc::new(reader),
            scrubbing: scrubbing::Scrubbing::start(&self.config, &transfer, giving.clone()),
            giving,
            renewal: Renewal::new(self.config.data_dir.clone(), identity.joined_at_ms),
            signer,
            transfer,
            seeding,
            reports,
            warmed,
            audits: mpsc::channel(AUDITS_MAX),
            reported: Reported::default(),
            hub,
            teller: Arc::clone(&self.teller),
            mark: Mark::within(&self.config.data_dir),
            has_answered: false,
            has_lost: false,
            disk_check,
        };
        start_over::clean(&peer).map_err(PeerError::Checkpoints)?;
        Ok(peer)
    }

    async fn sleep(&self, pause: Duration) {
        let _ = tokio::time::timeout(pause, self.shutdown.cancelled()).await;
    }

    /// The identity on disk, or a new one that has joined. `None`: shut down before that.
    async fn identify(&mut self) -> Result<Option<(PeerId, Identity)>, PeerError> {
        let dir = self.config.data_dir.clone();
        let mut identity = match Identity::load(&dir)? {
            Some(identity) => identity,
            None => {
                let secret = PeerSecret::random(&self.io.net);
                let fresh = Identity { secret, peer_id: None, joined_at_ms: 0 };
                fresh.store(&dir)?;
                fresh
            }
        };
        let token = self.config.join_token.clone();
        if let Some(me) = identity.peer_id {
            self.hubs.recall();
            let is_news = token.is_some_and(|token| token.is_news(&dir));
            self.has_new_key = is_news && self.config.hubs_key.is_some_and(|key| key.is_news(&dir));
            if is_news && !self.has_new_key {
                tracing::warn!(
                    "{me} has joined already, so its new join code is not used. If this machine is to join with that, as a new peer: {}",
                    self.how_to_join_anew()
                );
            }
            return Ok(Some((me, identity)));
        }
        let token = token.ok_or(PeerError::NoToken)?;
        let Some(me) = self.join(&identity).await? else { return Ok(None) };
        // Before it has an id: who has one needs no code, and finds the hubs by what is kept here.
        self.keep_way()?;
        token.keep(&dir)?;
        identity.peer_id = Some(me);
        identity.joined_at_ms = self.io.net.now_ms();
        identity.store(&dir)?;
        // The last review was of the peer that this folder was before.
        self.teller.note(|given| given.review = None);
        tracing::info!(peer = %me, "joined");
        Ok(Some((me, identity)))
    }

    /// Keeps where the hubs are, and by which key they are known: a later start may say neither. Not before one of them has answered,
    /// because what was mistyped would take the place of what was right.
    fn keep_way(&mut self) -> Result<(), IdentityError> {
        let dir = &self.config.data_dir;
        // The key that has followed this one may be there already.
        let key = self.config.hubs_key.and_then(|key| HubsKey::known(dir, Some(key.given)));
        key.map_or(Ok(()), |key| key.keep(dir))?;
        self.hubs.keep()
    }

    /// That hubs know no such peer, and all that is to be done.
    fn unknown(&self) -> String {
        format!(
            "{}: they have lost their data, this folder is an old copy, or they are others than it has joined. First check the hubs' \
             address and --data-dir. To join them, ask their operator for a new join code, {}",
            said::UNKNOWN,
            self.how_to_join_anew()
        )
    }

    /// For whoever must make this peer's folder that of a new one.
    fn how_to_join_anew(&self) -> String {
        let dir = self.config.data_dir.display();
        format!(
            "stop this one, run `loop-peer --data-dir {dir} reset-identity`, and start it again with the new join code"
        )
    }

    /// Asks until a hub takes this peer, or none of them does: one address may be somebody else's by now.
    async fn join(&mut self, identity: &Identity) -> Result<Option<PeerId>, PeerError> {
        let mut denied = BTreeSet::new();
        loop {
            let hub = self.hubs.take();
            let attempt = async {
                let mut link = Link::dial(&self.io, &hub).await?;
                link.join(&self.config, &identity.secret).await
            };
            let shutdown = self.shutdown.clone();
            let joined = tokio::select! {
                biased;
                () = shutdown.cancelled() => return Ok(None),
                joined = attempt => joined,
            };
            match joined {
                Ok(me) => {
                    self.hubs.worked();
                    return Ok(Some(me));
                }
                Err(error) => {
                    denied.extend(error.is_denial().then(|| hub.clone()));
                    if self.config.hubs.iter().all(|hub| denied.contains(hub)) {
                        return Err(PeerError::Refused { hub: hub.to_string(), why: error.to_do() });
                    }
                    self.report(&hub, said::NOT_JOINED, &error);
                }
            }
            let pause = self.hubs.pause();
            self.sleep(pause).await;
        }
    }

    /// One work stream, from dialling to its end.
    async fn connection(
        &mut self,
        peer: &mut Peer,
        hub: &HubAddr,
        broken: &mut mpsc::Receiver<String>,
    ) -> Result<Went, PeerError> {
        let hello = greeting::hello(&self.config, peer, self.run_id);
        let cursor = hello.cursor;
        let opening = async {
            let mut link = Link::dial(&self.io, hub).await?;
            Ok::<_, LinkError>(link.work(peer.transfer.me(), self.io.net.machine(), hello).await)
        };
        let shutdown = self.shutdown.clone();
        let opened = tokio::select! {
            biased;
            () = shutdown.cancelled() => return Ok(Went::Well),
            opened = opening => opened,
        };
        let stream = match opened {
            Ok(Ok(stream)) if stream.welcome.is_rescue => {
                shutdown.run_until_cancelled(rescue::serve(&peer.reader, stream)).await;
                self.hubs.worked();
                return Ok(Went::Well);
            }
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) if error.is_copy() || error.is_unknown() => {
                let why = match error.is_copy() {
                    true => format!("{error}; this one asks again now and then"),
                    false => self.unknown(),
                };
                self.say(hub, &why, true);
                return Ok(Went::Refused);
            }
            Ok(Err(error)) => {
                self.report(hub, said::NO_STREAM, &error);
                return Ok(if error.is_cut() { Went::Early } else { Went::Unreached });
            }
            Err(error) => {
                self.report(hub, said::NO_CONNECTION, &error);
                return Ok(Went::Unreached);
            }
        };
        self.hubs.learn(&stream.welcome.hubs);
        if let Err(error) = self.keep_way() {
            tracing::warn!(%error, "cannot keep where the hubs are");
        }
        if std::mem::take(&mut self.has_new_key) {
            self.spend_code(hub, peer);
        }
        self.said = Seldom::default();
        self.teller.connected(hub.as_str());
        tracing::info!(hub = %stream.hub, addr = %hub, cursor, newest = stream.welcome.newest, "connected");
        peer.hub.send_replace(Some(Reached { addr: hub.clone(), pulse: stream.pulse.clone() }));
        let went = self.converse(peer, hub, stream, cursor, broken).await;
        peer.hub.send_replace(None);
        went
    }

    /// Spends the code that has brought this peer back to its hubs, so that nobody else can join by it.
    ///
    /// That waits for a hub's welcome, because hubs that do not know this peer would make a new one of it.
    fn spend_code(&self, hub: &HubAddr, peer: &Peer) {
        tracing::info!("the new join code has the hubs' new key, so this peer is back with all its data");
        let io = self.io.clone();
        let hub = hub.clone();
        let config = self.config.clone();
        let Me(_, secret) = peer.transfer.me();
        tokio::spawn(async move {
            let join = async { Link::dial(&io, &hub).await?.join(&config, &secret).await };
            match join.await {
                Ok(_) => drop(config.join_token.map(|token| token.keep(&config.data_dir))),
                Err(error) => tracing::info!(%error, "the hubs have not noted that the code is used"),
            }
        });
    }

    /// What follows a greeting: work, or a new beginning if too much is gone for it.
    async fn converse(
        &mut self,
        peer: &mut Peer,
        hub: &HubAddr,
        stream: WorkStream,
        cursor: u64,
        broken: &mut mpsc::Receiver<String>,
    ) -> Result<Went, PeerError> {
        if stream.welcome.trimmed_through > cursor {
            let welcome = stream.welcome.clone();
            drop(stream);
            return self.start_over(peer, hub, cursor, &welcome).await;
        }
        peer.mark.clear().map_err(PeerError::Checkpoints)?;
        let since = Instant::now();
        let direct_reads = self.config.direct_reads.as_ref().map(|reads| reads.listen(self.run_id));
        let mut worker = Worker::new(peer, &mut self.hubs, hub, &stream, cursor, direct_reads);
        let ended = worker.run(stream, broken, &self.shutdown).await;
        let well = worker.fed || since.elapsed() >= LIVED;
        self.after(hub, ended, well)
    }

    async fn start_over(
        &mut self,
        peer: &mut Peer,
        hub: &HubAddr,
        cursor: u64,
        welcome: &v1::Welcome,
    ) -> Result<Went, PeerError> {
        let trimmed_through = welcome.trimmed_through;
        tracing::warn!(
            cursor,
            trimmed_through,
            "the hubs no longer have the records after this peer's cursor"
        );
        let shutdown = self.shutdown.clone();
        let attempt = tokio::select! {
            biased;
            () = shutdown.cancelled() => return Ok(Went::Well),
            attempt = start_over::attempt(peer, welcome, &shutdown) => attempt,
        };
        match attempt {
            Attempt::Done => {
                self.hubs.worked();
                Ok(Went::Well)
            }
            Attempt::Failed(why) => {
                self.teller.parted(&why);
                tracing::warn!(addr = %hub, why, "cannot get all users; trying again");
                Ok(Went::Unreached)
            }
            Attempt::Fatal(why) => Err(PeerError::Backend(why)),
        }
    }

    fn after(&mut self, hub: &HubAddr, ended: Ended, well: bool) -> Result<Went, PeerError> {
        if well {
            self.hubs.worked();
        }
        if let Ended::GoAway(why) | Ended::Elsewhere(why) | Ended::Broken(why) = &ended {
            self.teller.parted(why);
        }
        match ended {
            Ended::Shutdown => {
                tracing::info!(addr = %hub, "disconnected: shutting down");
                return Ok(Went::Well);
            }
            Ended::Paused => {
                self.teller.parted(said::PAUSED);
                return Ok(Went::Well);
            }
            Ended::GoAway(reason) => {
                tracing::info!(addr = %hub, reason, "disconnected: the hub sent us away")
            }
            Ended::Elsewhere(why) => {
                tracing::info!(addr = %hub, why, "disconnected");
                return Ok(Went::Unreached);
            }
            Ended::Broken(why) => tracing::info!(addr = %hub, why, "disconnected"),
            Ended::Backend(error) => return Err(PeerError::Backend(error)),
        }
        Ok(if well { Went::Well } else { Went::Early })
    }

    /// Keeps the copy up while streams are cut: applies facts, executes nothing. Ends after some polls, so that a
    /// stream is tried again, or when the hub does not answer.
    async fn poll(&mut self, peer: &mut Peer, hub: &HubAddr) -> Result<(), PeerError> {
        let mut after = peer.backend.durable_cursor();
        tracing::warn!(addr = %hub, "work streams break at once; polling for records, executing nothing");
        let pushed = peer.driver.push(Input::Polling { cursor: after });
        self.carry_out(peer, pushed.map_err(DriveError::from))?;
        let shutdown = self.shutdown.clone();
        for _ in 0..POLLS_PER_ATTEMPT {
            let until = Instant::now() + POLL_EVERY;
            let fetched = async {
                let mut link = Link::dial(&self.io, hub).await?;
                link.fetch(peer.transfer.me(), after, POLL_EVERY).await
            };
            let batch = tokio::select! {
                biased;
                () = shutdown.cancelled() => break,
                fetched = fetched => fetched,
            };
            let batch = match batch {
                Ok(batch) => batch,
                Err(error) => {
                    self.report(hub, "cannot poll", &error);
                    break;
                }
            };
            let pushed = match decode::batch(&batch) {
                Ok((entries, through)) => peer.driver.push(Input::Records { entries, through }),
                Err(error) => {
                    tracing::warn!(addr = %hub, %error, "poll dropped");
                    break;
                }
            };
            if let Err(violation) = pushed {
                tracing::warn!(addr = %hub, %violation, "poll dropped");
                break;
            }
            self.carry_out(peer, Ok(()))?;
            after = batch.through;
            if batch.records.is_empty() {
                let _ = tokio::time::timeout_at(until, shutdown.cancelled()).await;
            }
        }
        let pushed = peer.driver.push(Input::Disconnected);
        self.carry_out(peer, pushed.map_err(DriveError::from))
    }

    /// While polling nothing is sent; what the driver leaves to us is dropped.
    fn carry_out(&self, peer: &mut Peer, pushed: Result<(), DriveError>) -> Result<(), PeerError> {
        let mut step = pushed.and_then(|()| peer.driver.next());
        while let Ok(Some(_)) = step {
            step = peer.driver.next();
        }
        step.map(drop).map_err(|error| PeerError::Backend(error.to_string()))
    }

    fn report(&mut self, hub: &HubAddr, what: &str, error: &LinkError) {
        self.say(hub, &format!("{what}: {error}"), error.needs_attention());
    }

    /// Says what keeps this peer from a hub: to whoever asks for its status, and now and then in the log.
    fn say(&mut self, hub: &HubAddr, text: &str, is_denied: bool) {
        self.teller.parted(text);
        if !self.said.is_due(text) {
            tracing::debug!(addr = %hub, "{text}");
        } else if is_denied {
            tracing::warn!(addr = %hub, "{text}");
        } else {
            tracing::info!(addr = %hub, help = HELP, "{text}");
        }
    }
}

enum Went {
    /// It worked, whatever ended it.
    Well,
    /// The stream broke before it was of any use.
    Early,
    /// There was none.
    Unreached,
    /// There was none, and only a person can change that: hubs do not know this peer, or there are two of it.
    Refused,
}
