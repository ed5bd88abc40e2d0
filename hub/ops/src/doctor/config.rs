//! What the doctor checks of a hub's configuration.

use std::net::SocketAddr;

use loop_hub_consensus::config::ConsensusConfig;
use loop_hub_projection::config::ProjectionConfig;
use loop_net::tls::CertificateFiles;

/// The resources that a hub needs from its machine and its network.
pub struct DoctorConfig {
    /// Its data folder and the other hubs.
    pub consensus: ConsensusConfig,
    /// Whether a hub code was given.
    pub has_hub_code: bool,
    /// Every address that it listens on, with the flag that sets it.
    pub ports: Vec<(&'static str, SocketAddr)>,
    /// Where a running hub answers operators.
    pub ops_listen: SocketAddr,
    /// The most connections of browsers.
    pub browsers_max: usize,
    /// The certificate for browsers.
    pub certificate: Option<CertificateFiles>,
    /// That certificate must be for one of these hosts, unless there are none.
    pub certificate_names: Vec<String>,
    /// Whether the hub gets that certificate by ACME.
    pub has_acme: bool,
    /// The SMTP server.
    pub mail_server: Option<(String, u16)>,
    /// The SQL database.
    pub projection: Option<ProjectionConfig>,
}
