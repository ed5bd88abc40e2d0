//! What a person says the device should be: flag, else environment, else file, else default. Read once and checked here.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use loop_net::settings;
use serde::Deserialize;

use crate::hubs::{HUBS_MAX, hub_address};

/// What can be said on the command line, in the environment, and, under the same names, in a file.
#[derive(Args, Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub struct Options {
    /// TOML file with any of these settings (`data-dir = "…"`, `hub = ["…"]`, …).
    #[arg(long, env = "LOOP_DEVICE_CONFIG", value_name = "FILE")]
    #[serde(skip)]
    pub config: Option<PathBuf>,
    /// Folder for papers and conversations [default: ./loop-device-data].
    #[arg(long, env = "LOOP_DEVICE_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// File with the passphrase of the data folder in its first line. If the folder has none yet, this one is
    /// set. Without this option, the passphrase is asked for in the terminal.
    #[arg(long, env = "LOOP_DEVICE_PASSPHRASE_FILE", value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Address of a hub that runs with --devices: host:port, or https://host/folder. The device learns the group's
    /// other hubs from it. Repeat the option to name several hubs, in case one is down when you start.
    /// A member of a circle uses the hubs of its invitation instead [default: 127.0.0.1:8080].
    #[arg(long, env = "LOOP_DEVICE_HUB", value_name = "ADDRESS", value_delimiter = ',')]
    pub hub: Vec<String>,
    /// Listen address for colleagues' devices. Devices that cannot reach it connect through a hub [default:
    /// 127.0.0.1, any free port].
    #[arg(long, env = "LOOP_DEVICE_LISTEN", value_name = "IP:PORT")]
    pub listen: Option<SocketAddr>,
    /// The same address as others see it, if there is a router in between [default: that of --listen].
    #[arg(long, env = "LOOP_DEVICE_ADVERTISE", value_name = "IP:PORT")]
    pub advertise: Option<SocketAddr>,
    /// Address of your own page, on this machine only [default: 127.0.0.1, any free port].
    #[arg(long, env = "LOOP_DEVICE_PAGE_LISTEN", value_name = "IP:PORT")]
    pub page_listen: Option<SocketAddr>,
    /// For trials: connect to any device that claims to be on this machine or in its network, not only to
    /// those behind the same router. A stranger could then make this machine connect to others in your
    /// network [default: false].
    #[arg(long, env = "LOOP_DEVICE_LOCAL_TRIAL", num_args = 0..=1, default_missing_value = "true")]
    pub local_trial: Option<bool>,
    /// Seconds that a room's host may be away before the other members choose a new one [default: 5].
    #[arg(long, env = "LOOP_DEVICE_HOST_GRACE_S", value_name = "SECONDS")]
    pub host_grace_s: Option<u32>,
    /// Log filter, such as `info` or `loop_device=debug` [default: info].
    #[arg(long, env = "LOOP_DEVICE_LOG", value_name = "FILTER")]
    pub log: Option<String>,
}

impl Options {
    /// Options that are set even if they are empty.
    pub const KEPT_EMPTY: &[&str] = &["log"];
}

/// A checked configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// Folder of everything.
    pub data_dir: PathBuf,
    /// Where its passphrase is.
    pub passphrase_file: Option<PathBuf>,
    /// `host:port` of hubs, behind `https://` where that is spoken.
    pub hubs: Vec<String>,
    /// Where other devices connect.
    pub listen: SocketAddr,
    /// Where that is for them, if somewhere else.
    pub advertise: Option<SocketAddr>,
    /// Where the owner's page is.
    pub page_listen: SocketAddr,
    /// Others are connected to wherever they say they are, and told where on this machine this one is.
    pub local_trial: bool,
    /// How long a host may be away.
    pub host_grace: Duration,
    /// Filter of the log.
    pub log: String,
}

/// What is wrong, and what to write instead.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file.
    #[error("the configuration file {0}: {1}")]
    File(PathBuf, String),
    /// A hub's address.
    #[error("`{0}` is not a hub's address; write host:port, for example 127.0.0.1:8080, or https://host")]
    Hub(String),
    /// None, or too many.
    #[error("name between 1 and {HUBS_MAX} hubs")]
    HubCount,
    /// The page would be open to others.
    #[error(
        "--page-listen {0} is not on this machine only: the page shows everything you have. Use 127.0.0.1"
    )]
    Page(SocketAddr),
    /// Nobody can dial it.
    #[error("--advertise {0} is no address that others could dial")]
    Advertise(SocketAddr),
}

impl Config {
    /// Flags, with the environment behind them, else the file they name, else defaults.
    pub fn read(flags: Options) -> Result<Self, ConfigError> {
        let file = flags.config.as_deref().map(read_file).transpose()?.unwrap_or_default();
        let hubs = if flags.hub.is_empty() { file.hub } else { flags.hub };
        let hubs = if hubs.is_empty() { vec!["127.0.0.1:8080".to_owned()] } else { hubs };
        let local = SocketAddr::from(([127, 0, 0, 1], 0));
        let config = Self {
            data_dir: flags.data_dir.or(file.data_dir).unwrap_or_else(|| "loop-device-data".into()),
            passphrase_file: flags.passphrase_file.or(file.passphrase_file),
            hubs: hubs
                .into_iter()
                .map(|hub| hub_address(&hub).ok_or(ConfigError::Hub(hub)))
                .collect::<Result<_, _>>()?,
            listen: flags.listen.or(file.listen).unwrap_or(local),
            advertise: flags.advertise.or(file.advertise),
            page_listen: flags.page_listen.or(file.page_listen).unwrap_or(local),
            local_trial: flags.local_trial.or(file.local_trial).unwrap_or(false),
            host_grace: Duration::from_secs(flags.host_grace_s.or(file.host_grace_s).unwrap_or(5).into()),
            log: flags.log.or(file.log).unwrap_or_else(|| "info".to_owned()),
        };
        if config.hubs.len() > HUBS_MAX {
            return Err(ConfigError::HubCount);
        }
        if !config.page_listen.ip().is_loopback() {
            return Err(ConfigError::Page(config.page_listen));
        }
        match config.advertise {
            Some(address) if address.port() == 0 || address.ip().is_unspecified() => {
                Err(ConfigError::Advertise(address))
            }
            _ => Ok(config),
        }
    }
}

fn read_file(path: &Path) -> Result<Options, ConfigError> {
    let wrong = |why: String| ConfigError::File(path.to_owned(), why);
    let text = settings::read_text(path).map_err(|error| wrong(error.to_string()))?;
    settings::from_toml::<Options, Options>(&text, Options::KEPT_EMPTY)
        .map_err(|error| wrong(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_goes_before_the_file_and_the_file_before_the_default() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("device.toml");
        std::fs::write(&path, "hub = [\"http://a.example:80/\"]\nhost-grace-s = 9\n").unwrap();
        let flags = Options { config: Some(path.clone()), host_grace_s: Some(2), ..Options::default() };
        let config = Config::read(flags).unwrap();
        assert_eq!((config.hubs, config.host_grace.as_secs()), (vec!["a.example:80".to_owned()], 2));
        std::fs::write(&path, "hubs = []").unwrap();
        let wrong = Config::read(Options { config: Some(path), ..Options::default() }).unwrap_err();
        assert!(wrong.to_string().contains("hubs"), "{wrong}");
    }

    #[test]
    fn the_page_is_for_this_machine_only_and_hubs_have_addresses() {
        let page = Options { page_listen: "0.0.0.0:80".parse().ok(), ..Options::default() };
        assert!(matches!(Config::read(page), Err(ConfigError::Page(_))));
        for wrong in ["a.example", "a/b:80", ":80", "a:0", "a b:80", "https://a/../b"] {
            let hub = Options { hub: vec![wrong.to_owned()], ..Options::default() };
            assert!(matches!(Config::read(hub), Err(ConfigError::Hub(_))), "{wrong}");
        }
    }
}
