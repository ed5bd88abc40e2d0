//! The configuration of node-multi-server-chat, read as it is: servers that know one another and pass on direct messages. Owns which
//! ports a hub has then, beside the one that is named there.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
};

use loop_net::settings;
use serde::Deserialize;

use super::{
    error::{ConfigError, invalid},
    options::Options,
};

/// How far above its own port a server listens for the others.
const OTHERS_ABOVE: u16 = 1000;

/// The same for operators.
const OPERATORS_ABOVE: u16 = 2000;

#[derive(Deserialize)]
struct Servers {
    servers: Vec<Server>,
}

#[derive(Deserialize)]
struct Server {
    id: String,
    ip: String,
    #[serde(deserialize_with = "settings::port")]
    port: u16,
}

impl Server {
    fn above(&self, by: u16) -> Result<u16, ConfigError> {
        match self.port.checked_add(by) {
            Some(port) => Ok(port),
            None => invalid(format!(
                "the port of {} is above {}: hubs need others above it",
                self.id,
                u16::MAX - by
            )),
        }
    }

    fn address(&self) -> Result<IpAddr, ConfigError> {
        match (self.ip.as_str(), self.ip.parse()) {
            ("localhost", _) => Ok(Ipv4Addr::LOCALHOST.into()),
            (_, Ok(address)) => Ok(address),
            (name, Err(_)) => invalid(format!("the ip of {} is {name:?}, which is no address", self.id)),
        }
    }

    /// As `--cluster` names a hub.
    fn member(&self, number: usize) -> Result<String, ConfigError> {
        let address = self.address()?;
        let [others, browsers] =
            [self.above(OTHERS_ABOVE)?, self.port].map(|port| SocketAddr::new(address, port));
        Ok(format!("{number}={others}/{browsers}"))
    }
}

impl Options {
    /// What the server that is called `id` in such a file needs. Such hubs form no group, so that no peer has anything to do there:
    /// `join_token` is one that nobody knows.
    pub fn from_classic(path: &Path, id: &str, join_token: String) -> Result<Self, ConfigError> {
        let text = settings::read_text(path)
            .map_err(|error| ConfigError::Unreadable { path: path.to_owned(), error })?;
        let file = path.display();
        let servers: Vec<Server> = match settings::from_json(&text) {
            Ok(Servers { servers }) => servers,
            Err(error) => {
                return invalid(format!(
                    "{file}: {error}; it should be {{\"servers\": [{{\"id\": \"server-1\", \"ip\": \"127.0.0.1\", \"port\": 3001}}]}}"
                ));
            }
        };
        let Some(at) = servers.iter().position(|server| server.id == id) else {
            let ids: Vec<&str> = servers.iter().map(|server| server.id.as_str()).collect();
            return invalid(format!("--id {id:?} is not in {file}, which has {}", ids.join(", ")));
        };
        let (own, number) = (&servers[at], at + 1);
        let members: Result<Vec<String>, ConfigError> =
            servers.iter().enumerate().map(|(at, server)| server.member(at + 1)).collect();
        let address = own.address()?;
        Ok(Self {
            node_id: Some(number as u64),
            data_dir: Some(format!("loop-hub-data/{number}").into()),
            http_listen: Some(SocketAddr::new(address, own.port)),
            grpc_listen: Some(SocketAddr::new(address, own.above(OTHERS_ABOVE)?)),
            ops_listen: Some((Ipv4Addr::LOCALHOST, own.above(OPERATORS_ABOVE)?).into()),
            cluster: Some(members?.join(",")),
            join_token: Some(join_token),
            realtime: Some(true),
            ..Self::default()
        })
    }
}
