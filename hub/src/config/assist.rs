//! In which forums browsers pass pictures to one another, and how they reach one another.

use std::{path::PathBuf, sync::Arc};

use loop_assist::{GeoDatabase, IceServer, ice_servers};
use loop_hub_chat::config::AssistedForums;
use loop_net::{doctor::Line, paths};

use super::{
    error::{ConfigError, invalid},
    options::{AssistAddresses, Options},
};

/// What an operator says for it.
pub(super) fn given(forums: AssistedForums) -> Option<bool> {
    match forums {
        AssistedForums::None => Some(false),
        AssistedForums::Chosen => None,
        AssistedForums::All => Some(true),
    }
}

/// Returns the forums that a value of `--assist` stands for.
pub(super) const fn forums(given: Option<bool>) -> AssistedForums {
    match given {
        None => AssistedForums::Chosen,
        Some(true) => AssistedForums::All,
        Some(false) => AssistedForums::None,
    }
}

/// What browsers are told. It is no secret: each of them is.
#[derive(Clone, Debug)]
pub struct AssistConfig {
    /// In which forums.
    pub forums: AssistedForums,
    /// Servers that tell a browser its address, or pass on what it sends.
    pub ice_servers: Vec<IceServer>,
    /// Which of its addresses a browser tells others.
    pub addresses: AssistAddresses,
    /// The servers as they were given.
    pub given: Option<String>,
    /// Tells where on Earth browsers are.
    pub geo: Option<Arc<GeoDatabase>>,
    /// The file in which that stands.
    pub geo_database: Option<PathBuf>,
    /// Browsers that run fugitive's own client are paired, too.
    pub fugitive: bool,
}

impl AssistConfig {
    /// `None`: browsers are nowhere introduced to one another.
    pub fn read(options: &Options) -> Result<Option<Self>, ConfigError> {
        let given = options.assist_ice_servers.clone();
        let ice_servers = match ice_servers(given.as_deref().unwrap_or_default()) {
            Ok(servers) => servers,
            Err(error) => return invalid(format!("--assist-ice-servers: {error}")),
        };
        let addresses = options.assist_addresses.unwrap_or(AssistAddresses::All);
        let has_relay = ice_servers.iter().any(IceServer::is_relay);
        let forums = forums(options.assist);
        let fugitive = options.assist_fugitive.unwrap_or(false);
        match addresses {
            // It knows no forums.
            _ if fugitive && forums != AssistedForums::All => {
                invalid("--assist-fugitive needs --assist as well")
            }
            AssistAddresses::Public | AssistAddresses::Relay if fugitive => invalid(
                "--assist-fugitive and --assist-addresses do not go together: fugitive's own client tells all addresses of a \
                 browser",
            ),
            AssistAddresses::Public if ice_servers.is_empty() => invalid(
                "--assist-addresses public needs a server that tells browsers their public address: name one, such as \
                 \"self\", in --assist-ice-servers",
            ),
            AssistAddresses::Relay if !has_relay => invalid(
                "--assist-addresses relay needs a server that passes on what browsers send: name one as \
                 \"turn:user:password@host:port\" in --assist-ice-servers",
            ),
            _ if forums == AssistedForums::None => Ok(None),
            _ => {
                let (geo, geo_database) = (geo(options)?, options.geo_database.clone());
                Ok(Some(Self { forums, ice_servers, addresses, given, geo, geo_database, fugitive }))
            }
        }
    }

    /// What the doctor says of how far sharing reaches. It judges the settings: only a browser outside can try the way.
    pub(crate) fn reach(&self) -> Line {
        const WHAT: &str = "sharing between browsers";
        let public: Vec<_> = self.ice_servers.iter().filter(|server| !server.is_local()).collect();
        if let Some(at) = public.iter().find_map(|server| server.own()) {
            let said = format!(
                "this hub answers STUN at {at}; the firewall must let UDP port {} through",
                at.port()
            );
            return Line::fine(WHAT, said);
        }
        if !public.is_empty() {
            return Line::fine(WHAT, "browsers use the servers in --assist-ice-servers");
        }
        let cause = match self.ice_servers.is_empty() {
            true => "browsers have no STUN server",
            false => "each of its STUN and TURN servers has a local address",
        };
        let said = format!("it cannot leave a local network, because {cause}");
        Line::note(WHAT, said, "set --assist-ice-servers self, and open UDP port 3478")
    }
}

fn geo(options: &Options) -> Result<Option<Arc<GeoDatabase>>, ConfigError> {
    let Some(path) = &options.geo_database else { return Ok(None) };
    // All of the file is read into memory. The largest databases of cities have a fraction of this size.
    if let Err(error) = paths::open(path, 2 << 30) {
        return invalid(format!("--geo-database {}: {error}", path.display()));
    }
    match GeoDatabase::open(path) {
        Ok(database) => Ok(Some(Arc::new(database))),
        Err(error) => invalid(format!("--geo-database {}: {error}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(
        ice_servers: Option<&str>,
        addresses: Option<AssistAddresses>,
    ) -> Result<Option<AssistConfig>, String> {
        let assist_ice_servers = ice_servers.map(str::to_owned);
        let options = Options {
            assist: Some(true),
            assist_ice_servers,
            assist_addresses: addresses,
            ..Options::default()
        };
        AssistConfig::read(&options).map_err(|error| error.to_string())
    }

    #[test]
    fn owners_decide_unless_the_operator_does() {
        let forums = |assist| {
            let config = AssistConfig::read(&Options { assist, ..Options::default() }).unwrap();
            config.map(|config| config.forums)
        };
        assert_eq!(
            [None, Some(true), Some(false)].map(forums),
            [Some(AssistedForums::Chosen), Some(AssistedForums::All), None]
        );
        assert!(read(None, None).unwrap().is_some_and(|config| config.ice_servers.is_empty()));
        let alone = Options { assist_fugitive: Some(true), ..Options::default() };
        assert!(AssistConfig::read(&alone).unwrap_err().to_string().contains("needs --assist"));
        for (addresses, is_taken) in [(AssistAddresses::All, true), (AssistAddresses::Relay, false)] {
            let assist_ice_servers = Some("turn:u:p@t.example:3478".to_owned());
            let assist_addresses = Some(addresses);
            let options =
                Options { assist: Some(true), assist_ice_servers, assist_addresses, ..alone.clone() };
            assert_eq!(
                AssistConfig::read(&options).is_ok(),
                is_taken,
                "fugitive's own client tells them all"
            );
        }
    }

    #[test]
    fn the_doctor_says_when_sharing_cannot_leave_a_local_network() {
        for (servers, is_confined) in [
            ("", true),
            ("self:127.0.0.1:3478", true),
            ("self:192.168.1.2:3478", true),
            ("stun:localhost:1,stun:[fd00::1]:1,turn:u:p@10.0.0.1:1", true),
            ("self", false),
            ("self:[::1]:1,self:203.0.113.1:1", false),
            ("self:127.0.0.1:3478,stun:s.example:3478", false),
        ] {
            let line = read(Some(servers), None).unwrap().unwrap().reach();
            assert_eq!(line.said.contains("cannot leave a local network"), is_confined, "{servers}");
            assert_eq!(line.remedy.contains("--assist-ice-servers"), is_confined, "{servers}");
        }
    }

    #[test]
    fn what_would_connect_nobody_says_what_is_missing() {
        let (stun, turn) = (Some("stun:s.example:3478"), Some("turn:u:p@t.example:3478"));
        assert!(read(None, Some(AssistAddresses::Public)).unwrap_err().contains("--assist-ice-servers"));
        assert!(read(stun, Some(AssistAddresses::Public)).is_ok());
        assert!(read(stun, Some(AssistAddresses::Relay)).unwrap_err().contains("turn:user:password@"));
        assert!(read(turn, Some(AssistAddresses::Relay)).is_ok());
        assert!(read(Some("x"), None).unwrap_err().contains("--assist-ice-servers"));
        let options = Options { geo_database: Some("none.mmdb".into()), ..Options::default() };
        assert!(AssistConfig::read(&options).unwrap_err().to_string().contains("--geo-database none.mmdb: "));
        assert!(AssistConfig::read(&Options { assist: Some(false), ..options }).unwrap().is_none());
    }
}
