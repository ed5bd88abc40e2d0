//! What to start. Owns the limits of a local system and where its binaries are looked for.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use super::LocalError;

/// Most peers one machine is asked to run.
const PEERS_MAX: u16 = 64;

/// Longest simulated round trip: several times that of a satellite link.
const RTT_MAX: Duration = Duration::from_secs(2);

/// For each such amount of simulated round trips, the launcher's waits grow by their length on loopback.
const RTT_PER_EXTRA_WAIT: Duration = Duration::from_millis(500);

/// First HTTP port when neither the caller nor the data folder says otherwise.
pub(super) const HTTP_PORT: u16 = 8080;

/// First gRPC port when neither the caller nor the data folder says otherwise.
pub(super) const GRPC_PORT: u16 = 9080;

/// How far above its gRPC port a hub listens for operators, and for the other hubs.
pub(super) const OPS_ABOVE: u16 = 100;
pub(super) const HUB_ABOVE: u16 = 200;

/// Where the ports of one kind come from. Hub 1 has the first, hub 2 the next, and so on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    /// Those the data folder was made with; in a new folder the usual ones (8080 and 9080).
    Usual,
    /// Those the data folder was made with; in a new folder any that are free.
    Free,
    /// From this one on. An error if the data folder was made with others.
    From(u16),
}

/// A system to start on this machine.
#[derive(Clone, Debug)]
pub struct LocalConfig {
    /// Hubs: 1, 3 or 5.
    pub hubs: u16,
    /// Peers, 0 to 64.
    pub peers: u16,
    /// Folder for everything the processes keep, logs included. Made if missing.
    pub data_dir: PathBuf,
    /// The hubs' HTTP ports.
    pub http: Port,
    /// The hubs' gRPC ports. Those for operators and for other hubs are 100 and 200 above, or as free as they are.
    pub grpc: Port,
    /// Folder of the `loop-hub` and `loop-peer` binaries; `None`: see [`LocalConfig::binary`].
    pub bin_dir: Option<PathBuf>,
    /// The volunteers' token; `None`: made once and kept in the data folder.
    pub join_token: Option<String>,
    /// The operators' token; `None`: made once and kept in the data folder.
    pub admin_token: Option<String>,
    /// By what hubs know one another; `None`: made once and kept in the data folder.
    pub group_secret: Option<String>,
    /// `sled` or `segment`; `None`: the hub's own default.
    pub log_engine: Option<String>,
    /// Folder of static files for hubs and peers; `None`: their own default.
    pub static_dir: Option<PathBuf>,
    /// Whether hubs hold back who writes or reads too much at once, as they do elsewhere. Whoever tries, tests or measures a system
    /// on one machine does it as few people who stand for many.
    pub limits: bool,
    /// More arguments for every hub.
    pub hub_args: Vec<String>,
    /// More arguments for every peer.
    pub peer_args: Vec<String>,
    /// Environment variables for every process, added to this one's.
    pub env: Vec<(String, String)>,
    /// How long the system may take until every hub is ready and every peer is connected. Simulated distance adds to it.
    pub ready_within: Duration,
    /// Simulated round-trip time between any two hubs, up to 2 s. Zero: they connect directly.
    pub hub_rtt: Duration,
    /// Simulated round-trip time between a peer and any hub, up to 2 s. Zero: they connect directly.
    pub peer_rtt: Duration,
}

impl LocalConfig {
    /// Three hubs and three peers on the usual ports, keeping their data in `data_dir`.
    pub fn new(data_dir: impl Into<PathBuf>) -> Self {
        Self {
            hubs: 3,
            peers: 3,
            data_dir: data_dir.into(),
            http: Port::Usual,
            grpc: Port::Usual,
            bin_dir: None,
            join_token: None,
            admin_token: None,
            group_secret: None,
            log_engine: None,
            static_dir: None,
            limits: false,
            hub_args: Vec::new(),
            peer_args: Vec::new(),
            env: Vec::new(),
            // An election takes a second or two; the rest is room for a machine that is also compiling.
            ready_within: Duration::from_secs(60),
            hub_rtt: Duration::ZERO,
            peer_rtt: Duration::ZERO,
        }
    }

    /// The same on any free ports, for tests that run beside other systems.
    pub fn on_free_ports(data_dir: impl Into<PathBuf>) -> Self {
        Self { http: Port::Free, grpc: Port::Free, ..Self::new(data_dir) }
    }

    pub(super) fn validate(&self) -> Result<(), LocalError> {
        if !matches!(self.hubs, 1 | 3 | 5) {
            return Err(LocalError::Hubs(self.hubs));
        }
        if self.peers > PEERS_MAX {
            return Err(LocalError::Peers { asked: self.peers, max: PEERS_MAX });
        }
        for (rtt, flag) in [(self.hub_rtt, "--hub-rtt-ms"), (self.peer_rtt, "--peer-rtt-ms")] {
            if rtt > RTT_MAX {
                return Err(LocalError::RoundTrip {
                    asked_ms: rtt.as_millis(),
                    max_ms: RTT_MAX.as_millis(),
                    flag,
                });
            }
        }
        Ok(())
    }

    /// Extends a wait that is long enough on loopback to allow for the simulated distance.
    pub(super) fn scaled(&self, wait: Duration) -> Duration {
        wait + wait.mul_f64((self.hub_rtt + self.peer_rtt).div_duration_f64(RTT_PER_EXTRA_WAIT))
    }

    /// The path of binary `name`: in `bin_dir`, else in the folder named by `LOOP_BIN_DIR`, else in [`programs_folder`].
    pub fn binary(&self, name: &str) -> Result<PathBuf, LocalError> {
        let folder = self.bin_dir.clone().or_else(bin_dir_from_environment).unwrap_or_else(programs_folder);
        let path = Some(folder.join(name)).filter(|path| path.is_file());
        path.ok_or_else(|| LocalError::NoBinary { name: name.to_owned(), looked_in: folder })
    }
}

#[expect(clippy::disallowed_methods, reason = "the edge where this machine's environment is read")]
fn bin_dir_from_environment() -> Option<PathBuf> {
    std::env::var_os("LOOP_BIN_DIR").map(PathBuf::from)
}

/// Returns the folder of the programs that were built with this one. Cargo puts a test into `build/PACKAGE/HASH/out` below it.
pub fn programs_folder() -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    let is_test = program.ancestors().nth(4).is_some_and(|folder| folder.ends_with("build"))
        && program.parent().is_some_and(|folder| folder.ends_with("out"));
    let depth = if is_test { 5 } else { 1 };
    program.ancestors().nth(depth).map(Path::to_path_buf).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_odd_groups_that_raft_is_for_are_taken() {
        for (hubs, ok) in [(0, false), (1, true), (2, false), (3, true), (5, true), (7, false)] {
            let config = LocalConfig { hubs, ..LocalConfig::new("x") };
            assert_eq!(config.validate().is_ok(), ok, "{hubs} hubs");
        }
    }

    #[test]
    fn round_trip_above_the_limit_is_rejected_with_its_flag() {
        let longest = LocalConfig { hub_rtt: RTT_MAX, peer_rtt: RTT_MAX, ..LocalConfig::new("x") };
        longest.validate().unwrap();
        let error = |config: LocalConfig| config.validate().unwrap_err().to_string();
        assert!(error(LocalConfig { hub_rtt: RTT_MAX * 2, ..longest.clone() }).contains("--hub-rtt-ms"));
        assert!(error(LocalConfig { peer_rtt: Duration::MAX, ..longest }).contains("--peer-rtt-ms"));
    }

    #[test]
    fn waits_grow_with_distance_only() {
        let (near, wait) = (LocalConfig::new("x"), Duration::from_secs(10));
        assert_eq!(near.scaled(wait), wait);
        let far = LocalConfig { hub_rtt: RTT_PER_EXTRA_WAIT, peer_rtt: RTT_PER_EXTRA_WAIT, ..near };
        assert_eq!(far.scaled(wait), wait * 3);
    }

    #[test]
    fn a_missing_binary_is_named_with_the_folders_looked_at() {
        let folder = tempfile::tempdir().unwrap();
        let config =
            LocalConfig { bin_dir: Some(folder.path().to_path_buf()), ..LocalConfig::new(folder.path()) };
        let error = config.binary("loop-hub").unwrap_err().to_string();
        assert!(
            error.contains("loop-hub") && error.contains(&folder.path().display().to_string()),
            "{error}"
        );
        std::fs::write(folder.path().join("loop-hub"), "").unwrap();
        assert_eq!(config.binary("loop-hub").unwrap(), folder.path().join("loop-hub"));
    }
}
