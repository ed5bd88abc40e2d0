//! How Socket.IO clients are served.

use std::net::SocketAddr;

use loop_realtime::{
    ClassicServer,
    core::{classic::SERVERS_MAX, storm::hubs::HUB_NUMBERS_END},
};

use super::{
    error::{ConfigError, invalid},
    options::{Options, listed},
};

/// Most ports beside the usual one.
const PORTS_MAX: usize = 16;

/// What they get.
#[derive(Clone, Debug)]
pub struct RealtimeConfig {
    /// Whether they are served at all.
    pub is_on: bool,
    /// Ports for browsers beside that of `--http-listen`, at the same address.
    pub ports: Vec<u16>,
    /// Whether they may take part in load tests, and start some.
    pub storm: bool,
    /// Servers of node-multi-server-chat that are members of the mesh.
    pub servers: Vec<ClassicServer>,
    /// Where those connect.
    pub mesh_listen: Option<SocketAddr>,
}

impl RealtimeConfig {
    /// As the options say.
    pub fn read(options: &Options) -> Result<Self, ConfigError> {
        let (storm, mesh_listen) = (options.storm.unwrap_or(false), options.mesh_listen);
        let servers = parse_servers(options.mesh_peer.as_deref().unwrap_or_default())?;
        if (storm || !servers.is_empty()) && options.node_id.is_some_and(|id| id >= HUB_NUMBERS_END) {
            return invalid(format!("--storm and --mesh-peer need a --node-id below {HUB_NUMBERS_END}"));
        }
        if servers.is_empty() != mesh_listen.is_none() {
            return invalid("--mesh-peer and --mesh-listen go together: such servers connect both ways");
        }
        let mut addresses = servers.iter().map(|server| server.at).chain(mesh_listen);
        let insecure = options.insecure_plaintext.unwrap_or(false);
        if let Some(open) = addresses.find(|addr| !insecure && !addr.ip().is_loopback()) {
            return invalid(format!(
                "--mesh-peer and --mesh-listen: servers of node-multi-server-chat speak plain text, which could be read on the way to \
                 {open}: accept it with --insecure-plaintext"
            ));
        }
        let ports = parse_ports(options.realtime_ports.as_deref().unwrap_or_default())?;
        Ok(Self { is_on: options.realtime.unwrap_or(true), ports, storm, servers, mesh_listen })
    }

    /// The options that lead to it, except `realtime`, whose default differs from both its values.
    pub(super) fn to_options(&self) -> Options {
        let server = |server: &ClassicServer| format!("{}=http://{}", server.id, server.at);
        Options {
            realtime_ports: listed(&self.ports),
            mesh_peer: listed(self.servers.iter().map(server)),
            mesh_listen: self.mesh_listen,
            storm: Some(self.storm),
            ..Options::default()
        }
    }
}

fn parse_servers(text: &str) -> Result<Vec<ClassicServer>, ConfigError> {
    let mut servers: Vec<ClassicServer> = Vec::new();
    for given in text.split(',').map(str::trim).filter(|given| !given.is_empty()) {
        let server = given.split_once('=').and_then(|(id, url)| {
            let at = url.trim().strip_prefix("http://")?.trim_end_matches('/').parse().ok()?;
            (!id.is_empty()).then(|| ClassicServer { id: id.trim().to_owned(), at })
        });
        match server {
            Some(server) if servers.iter().all(|other| other.id != server.id) => servers.push(server),
            _ => {
                return invalid(format!(
                    "--mesh-peer: {given:?} is not \"server-4=http://10.0.0.4:3004\", with an address and no name, or is there twice"
                ));
            }
        }
    }
    match servers.len() <= SERVERS_MAX {
        true => Ok(servers),
        false => invalid(format!("--mesh-peer names {} servers; {SERVERS_MAX} are the most", servers.len())),
    }
}

fn parse_ports(text: &str) -> Result<Vec<u16>, ConfigError> {
    let mut ports = Vec::new();
    for port in text.split(',').map(str::trim).filter(|port| !port.is_empty()) {
        match port.parse::<u16>() {
            Ok(port) if port > 0 && !ports.contains(&port) => ports.push(port),
            _ => {
                return invalid(format!(
                    "--realtime-ports: {port:?} is no port from 1 to 65535, or is there twice"
                ));
            }
        }
    }
    if ports.len() > PORTS_MAX {
        return invalid(format!("--realtime-ports names {} ports; {PORTS_MAX} are the most", ports.len()));
    }
    Ok(ports)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_ports_are_read_and_printed_as_they_were() {
        let read = |ports: &str| {
            RealtimeConfig::read(&Options { realtime_ports: Some(ports.into()), ..Options::default() })
        };
        let config = read("3001, 3002").unwrap();
        assert_eq!((config.is_on, &config.ports), (true, &vec![3001, 3002]));
        assert_eq!(config.to_options().realtime_ports.as_deref(), Some("3001,3002"));
        let many = (1..18).map(|n| n.to_string()).collect::<Vec<_>>().join(",");
        for ports in ["0", "70000", "x", "3001,3001", &many] {
            assert!(read(ports).unwrap_err().to_string().contains("--realtime-ports"), "{ports}");
        }
    }

    #[test]
    fn servers_of_the_original_are_read_and_printed_as_they_were() {
        let read = |peers: &str, listen: Option<&str>, insecure| {
            RealtimeConfig::read(&Options {
                mesh_peer: Some(peers.into()),
                mesh_listen: listen.map(|addr| addr.parse().unwrap()),
                insecure_plaintext: Some(insecure),
                ..Options::default()
            })
        };
        let here = Some("127.0.0.1:4001");
        let two = "server-3=http://127.0.0.1:3003,server-4=http://127.0.0.1:3004";
        let config = read(two, here, false).unwrap();
        assert_eq!((config.servers.len(), config.to_options().mesh_peer.as_deref()), (2, Some(two)));
        assert!(read("", None, false).unwrap().servers.is_empty());
        let elsewhere = "server-4=http://10.0.0.4:3004/";
        assert!(read(elsewhere, here, true).is_ok());
        for (peers, listen, why) in [
            (two, None, "--mesh-listen"),
            ("", here, "--mesh-peer"),
            (elsewhere, here, "--insecure-plaintext"),
            ("http://127.0.0.1:3004", here, "server-4="),
            ("a=http://chat.example:3004", here, "server-4="),
            ("a=http://127.0.0.1:1,a=http://127.0.0.1:2", here, "twice"),
        ] {
            assert!(read(peers, listen, false).unwrap_err().to_string().contains(why), "{peers}");
        }
    }

    #[test]
    fn there_are_storms_only_where_they_are_asked_for_and_a_hubs_number_fits_into_their_ids() {
        let read = |storm, node_id| {
            RealtimeConfig::read(&Options { storm, node_id: Some(node_id), ..Options::default() })
        };
        assert!(!read(None, 1).unwrap().storm && read(Some(true), 1).unwrap().storm);
        assert!(read(None, u64::MAX).is_ok());
        assert!(read(Some(true), u64::MAX).unwrap_err().to_string().contains("--node-id"));
    }
}
