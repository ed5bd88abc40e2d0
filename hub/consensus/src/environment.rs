//! Everything a hub gets from the outside: sockets, clock and chance, and where its data lies.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use loop_net::{
    disk,
    io::Io,
    sizes::{ResourceUsage, TellSizes},
    tls::HubTls,
};
use loop_raft_store::{
    adapter::ApplySink,
    log_store::{
        Sink,
        disk::{Dir, RealDir},
    },
};
use tokio::sync::Notify;

use crate::group::secrets::OwnSecrets;

type OpenDir = dyn Fn(&Path) -> io::Result<Arc<dyn Dir>> + Send + Sync;

/// Says how many bytes are free on the disk that a folder is on.
pub type FreeBytes = dyn Fn(&Path) -> io::Result<u64> + Send + Sync;

/// One measurement of the memory of the process.
#[derive(Clone, Copy, Debug)]
pub struct MemoryUse {
    /// The resident memory that no file backs.
    pub heap_bytes: u64,
    /// The resident pages of the program's files, which the kernel can take back.
    pub program_bytes: u64,
    /// The limit of the machine or control group, at which the kernel ends the process.
    pub limit_bytes: u64,
}

/// Measures the memory of the process.
pub type MemoryMeter = dyn Fn() -> Option<MemoryUse> + Send + Sync;

/// What the outside supplies. Cheap to clone.
#[derive(Clone)]
pub struct Environment {
    /// Sockets, clock and chance.
    pub io: Io,
    /// The same before there was TLS.
    plain: Io,
    open_dir: Arc<OpenDir>,
    free_bytes: Option<Arc<FreeBytes>>,
    memory_meter: Option<Arc<MemoryMeter>>,
    sink: Sink,
    witness: Option<Arc<dyn ApplySink>>,
    sizes: Option<Arc<TellSizes>>,
    helper: Option<PathBuf>,
    anchor_folder: Option<PathBuf>,
    tls: Option<HubTls>,
    listening: Arc<Notify>,
    secrets: Option<Arc<OwnSecrets>>,
}

impl Environment {
    /// The machine's own disk beside this.
    pub fn new(io: Io) -> Self {
        let open_dir = |path: &Path| Ok(Arc::new(RealDir::open(path)?) as Arc<dyn Dir>);
        Self {
            plain: io.clone(),
            io,
            open_dir: Arc::new(open_dir),
            free_bytes: Some(Arc::new(disk::free)),
            memory_meter: None,
            sink: Sink::Thread,
            witness: None,
            sizes: None,
            helper: None,
            anchor_folder: None,
            tls: None,
            listening: Arc::default(),
            secrets: None,
        }
    }

    /// The same with another disk, written to by tasks of the runtime and without threads, so that a simulation
    /// repeats. How full it is nobody knows.
    pub fn with_disk(self, open_dir: Arc<OpenDir>) -> Self {
        Self { open_dir, free_bytes: None, sink: Sink::Task, ..self }
    }

    /// The same, and the disk is as full as `free_bytes` says.
    pub fn with_free_bytes(self, free_bytes: Arc<FreeBytes>) -> Self {
        Self { free_bytes: Some(free_bytes), ..self }
    }

    /// Makes the hub keep to its memory budget, as `measure` sees it. This is only for a hub that has its process to itself.
    #[must_use]
    pub fn with_memory_meter(self, measure: Arc<MemoryMeter>) -> Self {
        Self { memory_meter: Some(measure), ..self }
    }

    /// Lets the hub replace its secrets.
    #[must_use]
    pub fn with_secrets(self, secrets: OwnSecrets) -> Self {
        Self { secrets: Some(Arc::new(secrets)), ..self }
    }

    /// Returns the hub's secrets, if it can replace them.
    pub fn secrets(&self) -> Option<Arc<OwnSecrets>> {
        self.secrets.clone()
    }

    /// Returns what the hub notifies once its ports are open.
    pub fn listening(&self) -> Arc<Notify> {
        self.listening.clone()
    }

    /// Returns what measures the hub's memory, if the hub keeps to its budget.
    pub fn memory_meter(&self) -> Option<Arc<MemoryMeter>> {
        self.memory_meter.clone()
    }

    /// The same, and `witness` is told what this hub applies, before anybody else is.
    pub fn with_witness(self, witness: Arc<dyn ApplySink>) -> Self {
        Self { witness: Some(witness), ..self }
    }

    /// The same, and `told` hears once a second how much this hub keeps.
    pub fn with_sizes(self, told: Arc<TellSizes>) -> Self {
        Self { sizes: Some(told), ..self }
    }

    /// The same, with a program that makes pictures smaller (`loop_hub::helper`). Without one the hub does it itself.
    pub fn with_helper(self, program: impl Into<PathBuf>) -> Self {
        Self { helper: Some(program.into()), ..self }
    }

    /// The same, where hubs, peers and operators are spoken to by TLS, and nobody is dialled but hubs. Without it all is plain text, as in
    /// a simulation.
    pub fn with_tls(self, tls: HubTls) -> Self {
        Self { io: tls.around(self.io), tls: Some(tls), ..self }
    }

    /// The same, but the caller runs the hub's anchor, on this folder. The hub only registers it: a simulation has no threads.
    pub fn with_anchor_folder(self, folder: impl Into<PathBuf>) -> Self {
        Self { anchor_folder: Some(folder.into()), ..self }
    }

    /// The folder of an anchor that the caller runs.
    pub fn anchor_folder(&self) -> Option<&Path> {
        self.anchor_folder.as_deref()
    }

    /// How connections begin that hubs, peers and operators make.
    pub fn tls(&self) -> Option<&HubTls> {
        self.tls.as_ref()
    }

    /// Dials whoever has no TLS.
    pub const fn plain(&self) -> &Io {
        &self.plain
    }

    /// The program that makes pictures smaller.
    pub fn helper(&self) -> Option<PathBuf> {
        self.helper.clone()
    }

    /// A directory for the log or the snapshots; made if missing. `ResourceBusy` if it is in use.
    pub fn open_dir(&self, path: &Path) -> io::Result<Arc<dyn Dir>> {
        (self.open_dir)(path)
    }

    /// How many bytes are free on the disk that a folder is on; `None`: nobody ever knows.
    pub async fn free_bytes(&self, folder: &Path) -> Option<io::Result<u64>> {
        let (free_bytes, folder) = (self.free_bytes.clone()?, folder.to_owned());
        // A file system that hangs must not stop the hub's tasks.
        Some(self.sink.run(move || free_bytes(&folder)).await.flatten())
    }

    /// Who writes to such a directory.
    pub const fn sink(&self) -> Sink {
        self.sink
    }

    /// Who is told, besides the hub itself, what it applies.
    pub fn witness(&self) -> Option<Arc<dyn ApplySink>> {
        self.witness.clone()
    }

    /// Tells whoever wants to know how much is kept.
    pub fn tell_sizes(&self, sizes: &[ResourceUsage]) {
        if let Some(told) = &self.sizes {
            told(sizes);
        }
    }
}
