//! What an operator says a peer should be: flag, else environment, else file, else default. Read once, validated
//! here, then frozen. Never knows how anything is done with it.

mod error;
mod file;
mod flags;
mod hubs;
mod token;

use std::{
    num::NonZeroU32,
    path::{Path, PathBuf},
};

pub use loop_net::join_code::{JoinCode, Mistyped};
use loop_net::{direct_reads::DirectReads, traces::TracesConfig};
use serde::Serialize;

use crate::{
    hubs_key::HubsKey,
    limits::{BYTES_PER_SECOND_MIN, Limits, Size},
    php_place::{DatabaseUrl, Fpm, PhpPlace, PhpUrl},
};
pub use error::ConfigError;
use file::read_file;
pub use flags::{Executor, Flags};
pub use hubs::{HUBS_MAX, HubAddr, JoinToken, KeptHubs, TOKEN_BYTES_MAX};
use hubs::{kept_hubs, named_host, taken_apart};

/// Published files kept when nothing else is said, MiB: many times AtomJump's own.
const CONTENT_MIB: u32 = 256;

/// A validated configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// Where identity and database live.
    pub data_dir: PathBuf,
    /// Hubs to dial, `host:port`.
    pub hubs: Vec<HubAddr>,
    /// Needed on the first start only. Without the hubs' key that stood behind it.
    pub join_token: Option<JoinToken>,
    /// By what hubs are known; they are spoken to by TLS then. From the token, or the data folder.
    pub hubs_key: Option<HubsKey>,
    /// Shown to operators; 1 to 64 printable characters.
    pub name: String,
    /// Whether somebody has called it so. Otherwise it is the machine's name, by which only a new peer goes.
    pub is_named: bool,
    /// Whose machine this is; replicas are spread over owners.
    pub owner: String,
    /// Which network it is on; replicas are spread over networks.
    pub network: String,
    /// Files that may be given where the same ones are published: scripts, styles, images.
    pub static_dir: Option<PathBuf>,
    /// Most bytes of published files to keep; 0: none.
    pub content_bytes: u64,
    /// Memory for the newest messages of forums, about. It follows `--max-memory`.
    pub cache_bytes: u64,
    /// What this machine gives.
    pub limits: Limits,
    /// The peer pauses after so many bytes to and from the hubs in a calendar month. 0 means no limit.
    pub monthly_bytes: u64,
    /// What executes.
    pub backend: Executor,
    /// The volunteer's own AtomJump server.
    pub php_place: Option<PhpPlace>,
    /// The folder of its scripts.
    pub server_dir: Option<PathBuf>,
    /// Its database.
    pub mysql_url: Option<DatabaseUrl>,
    /// Whether browsers may ask the scripts of its plugins.
    pub serve_plugins: bool,
    /// Who is told how long this peer works for what is written; `None`: nobody.
    pub traces: Option<TracesConfig>,
    /// Filter of the log, in env-filter syntax.
    pub log: String,
    /// Whether hubs that are not on this machine may be spoken to without TLS, if they are known by no key.
    pub insecure_plaintext: bool,
    /// What still works and should be written differently; to be shown, never acted on.
    pub warnings: Vec<String>,
    /// An anchor's hub reads from it by this way. Other peers have none.
    pub direct_reads: Option<DirectReads>,
    /// An anchor checks its hub's notes with this. Other peers have none.
    pub notes_check: Option<NotesCheck>,
}

/// Checks the files that a hub keeps in its anchor's folder, and returns whether it has written one again. It may wait for the disk.
#[derive(Clone)]
pub struct NotesCheck(pub std::sync::Arc<dyn Fn() -> std::io::Result<bool> + Send + Sync>);

impl NotesCheck {
    pub(crate) fn run(&self) -> std::io::Result<bool> {
        (self.0)()
    }
}

impl std::fmt::Debug for NotesCheck {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("NotesCheck")
    }
}

impl Config {
    /// Flags (with the environment behind them), else the file they name, else defaults. `machine` is the name to use
    /// when none is given.
    pub fn read(flags: Flags, machine: &str) -> Result<Self, ConfigError> {
        let (file, warnings) = flags.config.as_deref().map(read_file).transpose()?.unwrap_or_default();
        let mut hubs = if flags.hub.is_empty() { file.hub } else { flags.hub };
        let mut handed_out = flags.join_token.or(file.join_token).as_deref().map(token::read).transpose()?;
        if let Some((named, token)) = handed_out.as_deref().filter(|_| hubs.is_empty()).and_then(taken_apart)
        {
            (hubs, handed_out) = (named, Some(token.to_owned()));
        }
        let data_dir = flags.data_dir.or(file.data_dir).unwrap_or_else(|| "loop-peer-data".into());
        if hubs.is_empty() {
            hubs = kept_hubs(&data_dir);
        }
        if hubs.is_empty() {
            // What is left of a code that was cut off must not go to another hub than the one it names.
            if let Some(host) = handed_out.as_deref().and_then(named_host) {
                return Err(ConfigError::Plaintext(host));
            }
            hubs.push("127.0.0.1:9080".to_owned());
        }
        let size = |flag: Option<Size>, file: Option<Size>| flag.or(file).map_or(0, |size| size.0);
        let limits = Limits {
            disk_bytes: size(flags.max_disk, file.max_disk),
            memory_bytes: size(flags.max_memory, file.max_memory),
            bytes_per_second: size(flags.max_bandwidth, file.max_bandwidth),
            quiet_hours: flags.quiet_hours.or(file.quiet_hours),
            forums: flags.max_forums.or(file.max_forums).unwrap_or(0),
            forum_bytes: size(flags.max_forum_size, file.max_forum_size),
            free_bytes: flags.min_free.or(file.min_free).map(|size| size.0),
        };
        let (join_token, key) = handed_out.as_deref().map(token::permission).transpose()?.unzip();
        let (server_dir, name) = (flags.server_dir.or(file.server_dir), flags.name.or(file.name));
        // Whoever names one of the two now does without the other one, though the file may have it.
        let (fpm, php_url) = match (flags.php_fpm, flags.php_url) {
            (None, None) => (file.php_fpm, file.php_url),
            named => named,
        };
        let mysql_url = flags.mysql_url.or(file.mysql_url).as_deref().map(DatabaseUrl::parse);
        let insecure_plaintext = flags.insecure_plaintext || file.insecure_plaintext;
        let collector = flags.otlp_endpoint.or(file.otlp_endpoint);
        let one_in = flags.otlp_one_in.or(file.otlp_one_in);
        let config = Self {
            cache_bytes: if limits.memory_bytes == 0 { u64::MAX } else { limits.memory_bytes / 4 },
            limits,
            monthly_bytes: size(flags.max_traffic, file.max_traffic),
            backend: flags.backend.or(file.backend).unwrap_or_default(),
            php_place: php_place(fpm, php_url, server_dir.as_deref())?,
            server_dir,
            mysql_url: mysql_url.transpose().map_err(ConfigError::MysqlUrl)?,
            serve_plugins: flags.serve_plugins || file.serve_plugins,
            traces: TracesConfig::read(collector.as_deref(), one_in, insecure_plaintext)?,
            hubs_key: HubsKey::known(&data_dir, key.flatten()),
            data_dir,
            hubs: parse_hubs(&hubs)?,
            join_token,
            is_named: name.is_some(),
            name: name.unwrap_or_else(|| machine.to_owned()),
            owner: flags.owner.or(file.owner).unwrap_or_default(),
            network: flags.network.or(file.network).unwrap_or_default(),
            static_dir: flags.static_dir.or(file.static_dir),
            content_bytes: content_bytes(flags.content_mib.or(file.content_mib), limits.disk_bytes),
            log: flags.log.or(file.log).unwrap_or_else(|| "info".to_owned()),
            insecure_plaintext,
            warnings,
            direct_reads: None,
            notes_check: None,
        };
        config.validate()?;
        Ok(config)
    }

    fn validate(&self) -> Result<(), ConfigError> {
        for hub in &self.hubs {
            if !self.may_dial(hub) {
                return Err(ConfigError::Plaintext(hub.to_string()));
            }
        }
        for (what, text, least) in
            [("the name", &self.name, 1), ("the owner", &self.owner, 0), ("the network", &self.network, 0)]
        {
            let length = text.chars().count();
            if length < least || length > 64 || text.chars().any(char::is_control) {
                return Err(ConfigError::Label(what, least));
            }
        }
        if let Some(token) = self.join_token.as_ref().map(JoinToken::expose)
            && (token.is_empty() || token.len() > TOKEN_BYTES_MAX || token.chars().any(char::is_control))
        {
            return Err(ConfigError::JoinToken);
        }
        if (1..BYTES_PER_SECOND_MIN).contains(&self.limits.bytes_per_second) {
            return Err(ConfigError::Bandwidth);
        }
        if self.backend == Executor::Php && self.php().is_none() {
            return Err(ConfigError::NoPhp);
        }
        match &self.static_dir {
            Some(dir) if !dir.is_dir() => Err(ConfigError::StaticDir(dir.clone())),
            _ => Ok(()),
        }
    }

    /// Refuses a limit so small that its unit must be missing. For what people have typed: programs pass bytes.
    pub fn check_units(&self) -> Result<(), ConfigError> {
        let limits = &self.limits;
        let sizes = [
            ("--max-traffic", self.monthly_bytes, 16 << 10),
            ("--max-disk", limits.disk_bytes, 1 << 20),
            ("--max-memory", limits.memory_bytes, 1 << 20),
            ("--max-forum-size", limits.forum_bytes, 16 << 10),
            ("--min-free", limits.free_bytes.unwrap_or(0), 16 << 10),
        ];
        let tiny = sizes.into_iter().find(|(_, bytes, least)| (1..*least).contains(bytes));
        tiny.map_or(Ok(()), |(flag, bytes, _)| Err(ConfigError::NoUnit(flag, bytes)))
    }

    /// The volunteer's own AtomJump server and its database, if they are to execute.
    pub fn php(&self) -> Option<(&PhpPlace, &DatabaseUrl)> {
        self.php_place.as_ref().zip(self.mysql_url.as_ref()).filter(|_| self.backend == Executor::Php)
    }

    /// Whether this hub may be spoken to as things are: in plain text only on this machine or when allowed.
    pub fn may_dial(&self, hub: &HubAddr) -> bool {
        self.hubs_key.is_some() || self.insecure_plaintext || hub.is_loopback()
    }

    /// The whole configuration as a file that would make it again, secrets masked.
    pub fn print(&self) -> String {
        #[derive(Serialize)]
        #[serde(rename_all = "kebab-case")]
        struct Printed<'a> {
            data_dir: &'a Path,
            hub: Vec<&'a str>,
            join_token: Option<&'static str>,
            name: &'a str,
            owner: &'a str,
            network: &'a str,
            static_dir: Option<&'a Path>,
            content_mib: u64,
            max_disk: u64,
            min_free: Option<u64>,
            max_memory: u64,
            max_bandwidth: u64,
            max_traffic: u64,
            quiet_hours: Option<String>,
            max_forums: u32,
            max_forum_size: u64,
            backend: Executor,
            php_url: Option<String>,
            php_fpm: Option<&'a str>,
            server_dir: Option<&'a Path>,
            mysql_url: Option<&'static str>,
            serve_plugins: bool,
            otlp_endpoint: Option<String>,
            otlp_one_in: Option<NonZeroU32>,
            log: &'a str,
            insecure_plaintext: bool,
        }
        let (php_url, php_fpm) = match &self.php_place {
            Some(PhpPlace::Web(url)) => (Some(url.to_string()), None),
            Some(PhpPlace::Fpm(fpm)) => (None, Some(fpm.socket.as_str())),
            None => (None, None),
        };
        let printed = Printed {
            data_dir: &self.data_dir,
            hub: self.hubs.iter().map(HubAddr::as_str).collect(),
            join_token: self.join_token.as_ref().map(|_| "***"),
            name: &self.name,
            owner: &self.owner,
            network: &self.network,
            static_dir: self.static_dir.as_deref(),
            content_mib: self.content_bytes >> 20,
            max_disk: self.limits.disk_bytes,
            min_free: self.limits.free_bytes,
            max_memory: self.limits.memory_bytes,
            max_bandwidth: self.limits.bytes_per_second,
            max_traffic: self.monthly_bytes,
            quiet_hours: self.limits.quiet_hours.map(|hours| hours.to_string()),
            max_forums: self.limits.forums,
            max_forum_size: self.limits.forum_bytes,
            backend: self.backend,
            php_url,
            php_fpm,
            server_dir: self.server_dir.as_deref(),
            mysql_url: self.mysql_url.as_ref().map(|_| "***"),
            serve_plugins: self.serve_plugins,
            otlp_endpoint: self.traces.as_ref().map(|traces| traces.endpoint.to_string()),
            otlp_one_in: self.traces.as_ref().map(|traces| traces.one_in),
            log: &self.log,
            insecure_plaintext: self.insecure_plaintext,
        };
        toml::to_string(&printed).unwrap_or_else(|error| format!("# cannot be printed: {error}\n"))
    }
}

/// Where the volunteer's PHP is asked: by itself, if that can be.
fn php_place(
    fpm: Option<String>,
    url: Option<String>,
    server_dir: Option<&Path>,
) -> Result<Option<PhpPlace>, ConfigError> {
    if let Some(socket) = fpm {
        let folder = server_dir.ok_or(ConfigError::NoServerDir)?;
        let fpm = Fpm::parse(&socket, folder).ok_or(ConfigError::PhpFpm(socket))?;
        return Ok(Some(PhpPlace::Fpm(fpm)));
    }
    let Some(url) = url else { return Ok(None) };
    let url = PhpUrl::parse(&url).ok_or(ConfigError::PhpUrl(url))?;
    Ok(Some(PhpPlace::Web(url)))
}

fn parse_hubs(texts: &[String]) -> Result<Vec<HubAddr>, ConfigError> {
    if texts.len() > HUBS_MAX {
        return Err(ConfigError::HubCount);
    }
    let parse = |text: &String| HubAddr::parse(text).ok_or_else(|| ConfigError::HubAddr(text.clone()));
    texts.iter().map(parse).collect()
}

/// Files may use all that the volunteer gives, unless they have a limit of their own.
fn content_bytes(content_mib: Option<u32>, disk_bytes: u64) -> u64 {
    match content_mib {
        None if disk_bytes > 0 => disk_bytes,
        mib => u64::from(mib.unwrap_or(CONTENT_MIB)) << 20,
    }
}

#[cfg(test)]
mod tests {
    use loop_net::tls::GroupKey;

    use super::*;

    fn flags() -> Flags {
        Flags::default()
    }

    #[test]
    fn defaults_need_nothing() {
        let config = Config::read(flags(), "laptop").unwrap();
        assert_eq!(config.hubs[0].as_str(), "127.0.0.1:9080");
        assert_eq!((config.name.as_str(), config.log.as_str()), ("laptop", "info"));
    }

    #[test]
    fn a_flag_beats_the_file_and_the_file_beats_the_default() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("peer.toml");
        std::fs::write(&path, "name = \"from file\"\nowner = \"ann\"\nhub = [\"127.0.0.1:1\"]\n").unwrap();
        let flags = Flags { config: Some(path), name: Some("from flag".into()), ..flags() };
        let config = Config::read(flags, "laptop").unwrap();
        assert_eq!((config.name.as_str(), config.owner.as_str()), ("from flag", "ann"));
        assert_eq!(config.hubs[0].as_str(), "127.0.0.1:1");
    }

    #[test]
    fn limits_are_sizes_as_people_write_them_and_none_by_default() {
        assert_eq!(Config::read(flags(), "x").unwrap().limits, Limits::default());
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("peer.toml");
        std::fs::write(&path, "max-disk = \"10G\"\nmax-memory = 4096\nmax-forums = 7\n").unwrap();
        let flags = Flags { config: Some(path.clone()), max_disk: Some(Size(5)), ..flags() };
        let limits = Config::read(flags.clone(), "x").unwrap().limits;
        assert_eq!((limits.disk_bytes, limits.memory_bytes, limits.forums), (5, 4096, 7));
        std::fs::write(&path, "quiet-hours = \"18:00-23:00 Europe/Berlin\"\n").unwrap();
        let printed = Config::read(flags.clone(), "x").unwrap().print();
        assert!(printed.contains("quiet-hours = \"18:00-23:00 Europe/Berlin\""), "{printed}");
        std::fs::write(&path, "max-disk = \"ten\"\n").unwrap();
        let error = Config::read(flags, "x").unwrap_err().to_string();
        assert!(error.contains("line 1") && error.contains("10G"), "{error}");
    }

    #[test]
    fn an_unknown_key_is_named_with_its_line_and_no_secret_is_quoted() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("peer.toml");
        std::fs::write(&path, "name = \"x\"\njoin-tokn = \"hush\"\n").unwrap();
        let error =
            Config::read(Flags { config: Some(path.clone()), ..flags() }, "x").unwrap_err().to_string();
        assert!(
            error.contains("line 2") && error.contains("join-tokn") && !error.contains("hush"),
            "{error}"
        );
        std::fs::write(&path, "join-token = \"hush\n").unwrap();
        let error = Config::read(Flags { config: Some(path), ..flags() }, "x").unwrap_err().to_string();
        assert!(!error.contains("hush"), "{error}");
    }

    #[test]
    fn keys_as_they_were_once_written_still_work_with_a_warning_that_names_the_new_ones() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("peer.toml");
        let read = |text: &str| {
            std::fs::write(&path, text).unwrap();
            Config::read(Flags { config: Some(path.clone()), ..flags() }, "x")
        };
        let old = "data_dir = \"d\"\nhub = [\"127.0.0.1:1\"]\njoin_token = \"hush\"\nmax_disk = 1\nmax_memory = 2\n\
                   max_bandwidth = 16384\nmax_forums = 4\nmax_forum_size = 5\ninsecure_plaintext = true\n";
        let (was, is) = (read(old).unwrap(), read(&old.replace('_', "-")).unwrap());
        assert_eq!(was.print(), is.print(), "both spellings say the same");
        assert_eq!((was.limits.forum_bytes, was.insecure_plaintext), (5, true));
        assert_eq!((was.warnings.len(), is.warnings.len()), (8, 0));
        let warning = was.warnings.iter().find(|warning| warning.contains("`join_token`")).unwrap();
        assert!(warning.contains("`join-token`") && !warning.contains("hush"), "{warning}");
        assert!(warning.contains("peer.toml"), "{warning}");
        let twice = read("max-disk = 1\nmax_disk = 2\n").unwrap_err().to_string();
        assert!(twice.contains("max-disk"), "{twice}");
    }

    #[test]
    fn so_little_bandwidth_that_no_copy_would_ever_arrive_is_refused() {
        let given = |bytes| {
            let flags = Flags { max_bandwidth: Some(Size(bytes)), ..flags() };
            Config::read(flags, "x").map(|config| config.limits.bytes_per_second)
        };
        assert_eq!((given(0), given(16 << 10)), (Ok(0), Ok(16 << 10)));
        assert_eq!(given(5000), Err(ConfigError::Bandwidth));
        assert!(ConfigError::Bandwidth.to_string().contains("16K or more"));
    }

    #[test]
    fn plain_text_over_a_network_must_be_asked_for() {
        let away = Flags { hub: vec!["hub.example.org:9080".into()], ..flags() };
        let error = Config::read(away.clone(), "x").unwrap_err().to_string();
        assert!(error.contains("for a join code") && !error.contains("--insecure"), "{error}");
        assert!(Config::read(Flags { insecure_plaintext: true, ..away }, "x").is_ok());
        let near =
            Flags { hub: vec!["localhost:1".into(), "[::1]:2".into(), "127.9.9.9:3".into()], ..flags() };
        assert!(Config::read(near, "x").is_ok());
    }

    #[test]
    fn a_token_with_a_key_behind_it_leads_anywhere_and_one_that_is_cut_off_nowhere() {
        let dir = tempfile::tempdir().unwrap();
        let key = GroupKey::of(b"a public key");
        let with = |token: Option<String>| {
            let (hub, data_dir) = (vec!["hub.example.org:9080".into()], Some(dir.path().into()));
            Config::read(Flags { hub, data_dir, join_token: token, ..flags() }, "x")
        };
        let config = with(Some(key.behind("hush"))).unwrap();
        assert_eq!(config.join_token.as_ref().map(JoinToken::expose), Some("hush"));
        let known = config.hubs_key.unwrap();
        assert_eq!(known.now, key);
        let cut_off = key.behind("hush");
        let error = with(Some(cut_off[..cut_off.len() - 1].to_owned())).unwrap_err().to_string();
        assert!(error.contains("cut off") && !error.contains("hush"), "{error}");
        assert!(matches!(with(None), Err(ConfigError::Plaintext(_))));
        known.keep(dir.path()).unwrap();
        assert_eq!(with(None).unwrap().hubs_key, Some(known), "later starts need no token");
    }

    #[test]
    fn a_join_string_may_be_passed_as_it_was_given() {
        let dir = tempfile::tempdir().unwrap();
        let with = |hub: &[&str], token: &str| {
            let hub = hub.iter().map(|hub| (*hub).to_owned()).collect();
            let flags =
                Flags { hub, data_dir: Some(dir.path().into()), join_token: Some(token.into()), ..flags() };
            let config = Config::read(flags, "x").unwrap();
            let hubs: Vec<String> = config.hubs.iter().map(ToString::to_string).collect();
            (hubs.join(" "), config.join_token.unwrap().expose().to_owned())
        };
        let given = GroupKey::of(b"a public key").behind("a.example:9080,b.example:9080/to/ken");
        assert_eq!(with(&[], &given), ("a.example:9080 b.example:9080".into(), "to/ken".into()));
        assert_eq!(
            with(&["127.0.0.1:1"], "a:1/b"),
            ("127.0.0.1:1".into(), "a:1/b".into()),
            "a token may look so"
        );
        assert_eq!(with(&[], "to/ken"), ("127.0.0.1:9080".into(), "to/ken".into()));
    }

    #[test]
    fn a_join_code_is_a_token_and_a_key_and_a_mistake_in_it_is_found_before_anybody_is_asked() {
        let dir = tempfile::tempdir().unwrap();
        let code = JoinCode::new([7; 9], GroupKey::of(b"a public key"));
        let with = |token: String| {
            let flags =
                Flags { data_dir: Some(dir.path().into()), join_token: Some(token), ..Flags::default() };
            Config::read(flags, "x")
        };
        let given = format!("hub.example.org:9080/{code}");
        let config = with(given.clone()).unwrap();
        assert_eq!(config.hubs[0].as_str(), "hub.example.org:9080");
        assert_eq!(config.join_token.unwrap().expose(), code.token());
        let known = config.hubs_key.unwrap();
        assert_eq!(known.now, code.key());

        known.keep(dir.path()).unwrap();
        KeptHubs { configured: config.hubs.clone(), learnt: Vec::new() }.store(dir.path()).unwrap();
        let later = Flags { data_dir: Some(dir.path().into()), ..Flags::default() };
        assert_eq!(Config::read(later, "x").unwrap().hubs, config.hubs, "later starts need no code");
        let cut_off = |left: usize| with(given[..left].to_owned()).unwrap_err();
        assert_eq!(cut_off(given.len() - 1), ConfigError::JoinCode(Mistyped::Group(10)));
        let two_groups = given.find('/').unwrap() + "/16920-JMQ74".len();
        assert_eq!(cut_off(two_groups), ConfigError::JoinCode(Mistyped::Groups(2)));
    }

    #[test]
    fn an_address_before_a_join_code_needs_no_port_and_is_never_passed_over() {
        let dir = tempfile::tempdir().unwrap();
        let code = JoinCode::new([7; 9], GroupKey::of(b"a public key"));
        let hubs = |before: &str| {
            let (data_dir, join_token) = (Some(dir.path().into()), Some(format!("{before}{code}")));
            let config = Config::read(Flags { data_dir, join_token, ..flags() }, "x")?;
            Ok::<_, ConfigError>(config.hubs.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(hubs("hub1.example/"), Ok("hub1.example:9080".into()));
        assert_eq!(hubs("hub1.example:1, [::1]/"), Ok("hub1.example:1 [::1]:9080".into()));
        assert_eq!(hubs("hub 1/"), Err(ConfigError::HubAddr("hub 1".into())));
        assert_eq!(hubs("https://hub1.example/"), Ok("hub1.example:9080".into()));
        assert_eq!(hubs(""), Ok("127.0.0.1:9080".into()));
    }

    #[test]
    fn another_join_code_than_the_one_a_peer_has_joined_by_is_news() {
        let dir = tempfile::tempdir().unwrap();
        let [first, other] = ["first", "other"].map(JoinToken::new);
        assert!(!first.is_news(dir.path()), "nobody has joined there");
        first.keep(dir.path()).unwrap();
        assert!(!first.is_news(dir.path()) && other.is_news(dir.path()));
    }

    #[test]
    fn the_printed_configuration_reads_back_and_masks_the_token() {
        let flags = Flags { join_token: Some("hush".into()), ..flags() };
        let config = Config::read(flags, "x").unwrap();
        let printed = config.print();
        assert!(printed.contains("***") && !printed.contains("hush"));
        assert!(!format!("{config:?}").contains("hush"));
        assert!(toml::from_str::<file::File>(&printed).is_ok());
    }

    #[test]
    fn a_php_that_is_to_execute_needs_its_place_and_its_database() {
        let php = Flags {
            backend: Some(Executor::Php),
            mysql_url: Some("mysql://u:hush@[::1]/aj".into()),
            ..flags()
        };
        assert_eq!(Config::read(php.clone(), "x").unwrap_err(), ConfigError::NoPhp);
        let both = Flags { php_url: Some("http://localhost/loop-server".into()), ..php };
        let config = Config::read(both.clone(), "x").unwrap();
        assert!(config.php().is_some() && !config.print().contains("hush"));
        assert!(Config::read(Flags { backend: None, ..both.clone() }, "x").unwrap().php().is_none());

        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("peer.toml");
        std::fs::write(&file, "php-fpm = \"/run/php/fpm.sock\"\nserver-dir = \"/srv/aj\"").unwrap();
        let config = Config::read(Flags { config: Some(file), ..both.clone() }, "x").unwrap();
        assert!(matches!(config.php_place, Some(PhpPlace::Web(_))), "flags go before a file");

        let fpm = Flags { php_fpm: Some("/run/php/fpm.sock".into()), ..both };
        assert_eq!(Config::read(fpm.clone(), "x").unwrap_err(), ConfigError::NoServerDir);
        let config = Config::read(Flags { server_dir: Some("/srv/aj".into()), ..fpm }, "x").unwrap();
        assert!(matches!(config.php(), Some((PhpPlace::Fpm(fpm), _)) if fpm.folder == "/srv/aj"));
        assert!(config.print().contains("php-fpm = \"/run/php/fpm.sock\""));
    }

    #[test]
    fn a_name_that_cannot_be_shown_is_refused() {
        for name in [String::new(), "x".repeat(65), "a\nb".into()] {
            let error = Config::read(Flags { name: Some(name), ..flags() }, "x").unwrap_err();
            assert_eq!(error, ConfigError::Label("the name", 1));
        }
    }
}
