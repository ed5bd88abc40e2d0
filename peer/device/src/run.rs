//! One device's life: opens its folder, listens, registers, and goes down. The only file that knows every part.

use std::{io, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use tokio::{net::TcpListener, sync::mpsc, task::JoinSet};
use tokio_util::sync::CancellationToken;

use crate::{
    answers::Answers,
    config::Config,
    courier::Courier,
    device::Device,
    door,
    downloads::Downloads,
    elections::Elections,
    environment::bind,
    hubs::{self, Hubs, Relayed},
    library::{Library, LibraryError},
    memory::Memory,
    page,
    presence::Presence,
    private, profile,
    pulse::Pulse,
    reach::Reach,
    store::{Store, StoreError},
    talk::Talk,
};

/// How long requests that are being answered may take when the device goes down.
const DRAIN_WITHIN: Duration = Duration::from_secs(2);

/// Questions through hubs that are answered at once.
const AT_ONCE: usize = 32;

/// Why a device cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// Its folder.
    #[error("the folder {0}: {1}")]
    Folder(PathBuf, io::Error),
    /// What is in it.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A paper in it.
    #[error("a paper that an earlier loop-device has kept cannot be encrypted: {0}")]
    Library(#[from] LibraryError),
    /// A port.
    #[error("cannot listen on {0}: {1}; name another address with {2}")]
    Listen(SocketAddr, io::Error, &'static str),
}

/// Runs a device until `shutdown`. `passphrase` opens its folder, `program` is what reads PDFs, and `ready` is told the address of the
/// owner's page.
///
/// With the link of an `invitation`, the device first joins that circle, unless it has joined by that link before.
pub async fn run(
    config: Config,
    invitation: Option<&str>,
    passphrase: Option<String>,
    program: PathBuf,
    shutdown: CancellationToken,
    ready: impl FnOnce(&str),
) -> Result<(), RunError> {
    let folder = |error| RunError::Folder(config.data_dir.clone(), error);
    private::folder(&config.data_dir).map_err(folder)?;
    let store = Arc::new(Store::open(&config.data_dir, passphrase.as_deref())?);
    // Others are told of this device when it listens, and not before.
    let listener = listen(config.listen, "--listen").await?;
    let page = listen(config.page_listen, "--page-listen").await?;
    let listens = listener.local_addr().map_err(folder)?;
    tracing::info!(%listens, "colleagues' devices can connect");
    // What is said of this machine's own addresses others would look for on theirs.
    let is_told = |address: &SocketAddr| {
        !address.ip().is_unspecified() && (config.local_trial || !address.ip().is_loopback())
    };
    let listens = config.advertise.or(Some(listens).filter(is_told)).map(|address| address.to_string());

    let (keys, pulse) = (Arc::new(profile::keys(&store)?), Pulse::default());
    let (hubs, asked) = Hubs::new(&config.hubs, listens.clone(), keys.clone(), store.clone(), pulse.clone());
    if let Some(link) = invitation {
        let joined = hubs::join(&hubs, link).await;
        joined.map_err(|why| folder(io::Error::other(format!("it has not joined the circle: {why}"))))?;
    }
    let library = Library::open(&config.data_dir, program, store.clone(), hubs.clone(), pulse.clone())
        .map_err(folder)?;
    library.seal_open().await?;
    let library = Arc::new(library);
    let reach = Arc::new(Reach::new(keys.clone(), hubs.clone(), config.local_trial));
    let downloads =
        Downloads::open(library.clone(), reach.clone(), hubs.clone(), store.clone(), pulse.clone())?;
    let device = Arc::new(Device {
        talk: Arc::new(Talk::new(keys.clone(), store.clone(), hubs.clone(), pulse.clone())),
        memory: Arc::new(Memory::open(store.clone(), hubs.clone())?),
        downloads: Arc::new(downloads),
        keys,
        store,
        library,
        reach,
        hubs,
        listens,
        pulse,
    });
    let token = page::token();
    let address = format!("http://{}/#{token}", page.local_addr().map_err(folder)?);
    private::write(&config.data_dir.join("page-url"), &address).map_err(folder)?;
    ready(&address);
    serve(device, &config, (listener, page, token), asked, shutdown).await;
    Ok(())
}

async fn serve(
    device: Arc<Device>,
    config: &Config,
    (listener, page, token): (TcpListener, TcpListener, String),
    asked: mpsc::Receiver<Relayed>,
    shutdown: CancellationToken,
) {
    let presence = Arc::new(Presence::new(device.hubs.clone(), config.host_grace));
    let answers = Arc::new(answers(&device, presence.clone()));
    let mut parts = JoinSet::new();
    parts.spawn(answer_relayed(answers.clone(), device.hubs.clone(), asked));
    parts.spawn(device.reach.clone().greet());
    parts.spawn(device.memory.clone().run());
    parts.spawn(device.downloads.clone().run());
    parts.spawn(courier(&device).run());
    parts.spawn(elections(&device, presence).run());
    let mut servers = JoinSet::new();
    servers.spawn(door::serve(listener, answers, shutdown.clone()));
    servers.spawn(page::serve(page, token, device.clone(), shutdown.clone()));
    servers.spawn(hubs::run(device.hubs.clone(), shutdown.clone()));
    shutdown.cancelled().await;
    let _ = tokio::time::timeout(DRAIN_WITHIN, async { while servers.join_next().await.is_some() {} }).await;
    parts.shutdown().await;
}

fn answers(device: &Device, presence: Arc<Presence>) -> Answers {
    Answers {
        keys: device.keys.clone(),
        store: device.store.clone(),
        library: device.library.clone(),
        talk: device.talk.clone(),
        reach: device.reach.clone(),
        hubs: device.hubs.clone(),
        presence,
    }
}

fn courier(device: &Device) -> Arc<Courier> {
    Courier::new(device.talk.clone(), device.store.clone(), device.reach.clone(), device.hubs.clone())
}

fn elections(device: &Device, presence: Arc<Presence>) -> Elections {
    Elections {
        keys: device.keys.clone(),
        store: device.store.clone(),
        reach: device.reach.clone(),
        presence,
        pulse: device.pulse.clone(),
    }
}

async fn listen(address: SocketAddr, flag: &'static str) -> Result<TcpListener, RunError> {
    bind(address).await.map_err(|error| RunError::Listen(address, error, flag))
}

async fn answer_relayed(answers: Arc<Answers>, hubs: Arc<Hubs>, mut asked: mpsc::Receiver<Relayed>) {
    let mut answering = JoinSet::new();
    while let Some(question) = asked.recv().await {
        while answering.len() >= AT_ONCE {
            answering.join_next().await;
        }
        let (answers, hubs) = (answers.clone(), hubs.clone());
        answering.spawn(async move {
            if let Some(answer) = answers.answer(&question.sealed).await {
                hubs.answer(&question, answer);
            }
        });
    }
}
