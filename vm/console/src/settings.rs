//! The peer's configuration file, made of what was said. Owns its writing; the peer's own code judges it.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

use loop_peer::config::{Config, ConfigError, Flags, HubAddr, JoinToken};

use super::seed::{KEYS, Seed};

/// Its name in its folder.
const FILE: &str = "peer.toml";
/// What is left of it when the machine asks for another join string.
const LEFT: &str = "left.toml";

/// Why a configuration could not be kept.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// The peer would not start with it.
    #[error("the peer cannot run with this: {0}")]
    Refused(ConfigError),
    /// The disk.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
}

/// Where the configuration is in `folder`.
pub fn path(folder: &Path) -> PathBuf {
    folder.join(FILE)
}

/// Keeps `seed` as the peer's configuration in `folder`, on disk when this returns, with what is left of one before. `name` is the
/// machine's if the seed has none.
pub fn write(folder: &Path, seed: &Seed, name: &str) -> Result<(), SettingsError> {
    let left = read_table(&folder.join(LEFT)).unwrap_or_default();
    match keep(folder, &table(left, seed, name)) {
        // A later version may refuse what an earlier one has left, and nobody at the screen could remove that.
        Err(SettingsError::Refused(_)) => keep(folder, &table(toml::Table::new(), seed, name)),
        kept => kept,
    }
}

/// What the peer was told, by the names of its settings. Fails if there is nothing.
pub fn said(folder: &Path) -> Result<toml::Table, SettingsError> {
    read_table(&path(folder))
}

fn read_table(path: &Path) -> Result<toml::Table, SettingsError> {
    // What is wrong with a text could be told with the secret that stands there.
    let read =
        |text: String| text.parse::<toml::Table>().map_err(|_| io::Error::from(io::ErrorKind::InvalidData));
    fs::read_to_string(path).and_then(read).map_err(failed(path))
}

/// Tells the peer something else of some settings; `None`: nothing more.
pub fn change(folder: &Path, settings: &[(&str, Option<&str>)]) -> Result<(), SettingsError> {
    let mut table = said(folder)?;
    for (key, value) in settings {
        match value {
            Some(value) => table.insert((*key).to_owned(), (*value).into()),
            None => table.remove(*key),
        };
    }
    keep(folder, &table)?;
    leave(folder, table);
    Ok(())
}

/// Has the peer dial other addresses, and with another token if one is given. Its name and its limits stay.
pub(crate) fn redirect(
    folder: &Path,
    hubs: &[HubAddr],
    token: Option<&JoinToken>,
) -> Result<(), SettingsError> {
    let mut table = said(folder)?;
    table.insert("hub".to_owned(), hubs.iter().map(HubAddr::as_str).collect::<Vec<_>>().into());
    table.extend(token.map(|token| ("join-token".to_owned(), token.expose().into())));
    keep(folder, &table)
}

/// Notes what outlasts a join string: what the volunteer lets the peer have. The name does not, because this may be the copy of another
/// machine.
fn leave(folder: &Path, mut said: toml::Table) {
    said.retain(|key, _| key != "name" && KEYS.contains(&key));
    // Without it the usual limits hold.
    let _ = write_synced(&folder.join(LEFT), &said.to_string());
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> SettingsError + use<> {
    let path = path.to_path_buf();
    move |source| SettingsError::Io { path, source }
}

/// What the peer would refuse leaves what there was.
fn keep(folder: &Path, table: &toml::Table) -> Result<(), SettingsError> {
    let (path, beside) = (path(folder), folder.join("peer.toml.new"));
    write_synced(&beside, &table.to_string()).map_err(failed(&beside))?;
    let flags = Flags { config: Some(beside.clone()), ..Flags::default() };
    if let Err(error) = Config::read(flags, "vm").and_then(|config| config.check_units()) {
        fs::remove_file(&beside).map_err(failed(&beside))?;
        return Err(SettingsError::Refused(error));
    }
    fs::rename(&beside, &path).map_err(failed(&path))?;
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(failed(folder))
}

/// Forgets where to join: the machine asks again.
pub fn remove(folder: &Path) -> Result<(), SettingsError> {
    if let Ok(said) = said(folder) {
        leave(folder, said);
    }
    let path = path(folder);
    match fs::remove_file(&path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(SettingsError::Io { path, source }),
        _ => Ok(()),
    }
}

fn table(left: toml::Table, seed: &Seed, name: &str) -> toml::Table {
    let mut table = left;
    let mut say = |key: &str, value: toml::Value| table.insert(key.to_owned(), value);
    say("name", name.into());
    for (key, value) in &seed.settings {
        let number = value.parse::<i64>().ok().filter(|_| *key == "max-forums");
        say(key, number.map_or_else(|| value.as_str().into(), toml::Value::from));
    }
    let hubs = seed.join.hubs.iter().map(|hub| hub.as_str().into()).collect();
    say("hub", toml::Value::Array(hubs));
    // With the hubs' key behind it. Without one the peer speaks to no hub elsewhere, and says so.
    say("join-token", seed.join.token.expose().into());
    table
}

fn write_synced(path: &Path, text: &str) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::{super::seed::parse, *};

    /// What stands behind the token of a join string.
    const KEY: &str = ".tls.00112233445566778899aabbccddeeff";

    /// `KEY` stands for the hubs'.
    fn seed(text: &str) -> Seed {
        parse(text.replace("KEY", KEY).as_bytes()).unwrap().unwrap()
    }

    fn read(folder: &Path) -> Config {
        let flags = Flags { config: Some(path(folder)), ..Flags::default() };
        Config::read(flags, "x").unwrap()
    }

    #[test]
    fn the_peer_reads_what_was_said_and_only_its_owner_can() {
        let folder = tempfile::tempdir().unwrap();
        let said = seed("join = a:1,b:2/to\"ken\\KEY\nowner = ann\nmax-disk = 1G\nmax-forums = 7");
        write(folder.path(), &said, "vm-1").unwrap();
        let config = read(folder.path());
        assert_eq!(config.hubs, said.join.hubs);
        assert_eq!(config.join_token.unwrap().expose(), "to\"ken\\");
        assert_eq!((config.name.as_str(), config.owner.as_str()), ("vm-1", "ann"));
        assert_eq!((config.limits.disk_bytes, config.limits.forums), (1 << 30, 7));
        assert_eq!(fs::metadata(path(folder.path())).unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_name_that_was_said_goes_before_the_machines() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), &seed("join = a:1/tKEY\nname = attic"), "vm-1").unwrap();
        assert_eq!(read(folder.path()).name, "attic");
    }

    #[test]
    fn every_setting_that_can_be_left_is_one_of_the_peers() {
        let folder = tempfile::tempdir().unwrap();
        for key in KEYS {
            let value = match key {
                "name" | "owner" | "network" => "x",
                "quiet-hours" => "18:00-23:00 Europe/Berlin",
                "max-traffic" => "50G",
                _ => "2000000",
            };
            write(folder.path(), &seed(&format!("join = a:1/tKEY\n{key} = {value}")), "vm-1").unwrap();
        }
    }

    #[test]
    fn some_settings_are_changed_and_all_others_stay() {
        let folder = tempfile::tempdir().unwrap();
        assert!(matches!(change(folder.path(), &[]), Err(SettingsError::Io { .. })), "there is nothing");
        write(folder.path(), &seed("join = a:1/tKEY\nowner = ann\nmax-disk = 1G"), "vm-1").unwrap();
        let settings = [("max-disk", None), ("max-bandwidth", Some("2M"))];
        change(folder.path(), &settings).unwrap();
        let error = change(folder.path(), &[("max-bandwidth", Some("5"))]).unwrap_err().to_string();
        assert!(error.contains("16K or more"), "{error}");
        let config = read(folder.path());
        assert_eq!((config.limits.disk_bytes, config.limits.bytes_per_second), (0, 2 << 20));
        assert_eq!((config.name.as_str(), config.owner.as_str()), ("vm-1", "ann"));
        assert_eq!(config.join_token.unwrap().expose(), "t");
    }

    #[test]
    fn a_new_address_or_code_leaves_the_name_and_the_limits() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), &seed("join = a:1/oldKEY\nmax-disk = 1G"), "vm-1").unwrap();
        let new = seed("b:1,c:2/newKEY").join;
        for (token, expected) in [(None, "old"), (Some(&new.token), "new")] {
            redirect(folder.path(), &new.hubs, token).unwrap();
            let config = read(folder.path());
            assert_eq!((&config.hubs, config.join_token.unwrap().expose()), (&new.hubs, expected));
            assert_eq!((config.name.as_str(), config.limits.disk_bytes), ("vm-1", 1 << 30));
        }
    }

    #[test]
    fn what_a_volunteer_lets_the_peer_have_outlasts_a_join_string_that_is_no_use() {
        let folder = tempfile::tempdir().unwrap();
        let first = "join = a:1/secretKEY\nname = attic\nowner = ann\nmax-disk = 1G\nmax-forums = 7";
        write(folder.path(), &seed(first), "vm-1").unwrap();
        remove(folder.path()).unwrap();
        remove(folder.path()).unwrap();
        assert!(!fs::read_to_string(folder.path().join(LEFT)).unwrap().contains("secret"));
        write(folder.path(), &seed("join = b:1/tKEY\nmax-disk = 2G"), "vm-2").unwrap();
        let config = read(folder.path());
        assert_eq!((config.hubs[0].as_str(), config.name.as_str()), ("b:1", "vm-2"));
        assert_eq!(
            (config.owner.as_str(), config.limits.disk_bytes, config.limits.forums),
            ("ann", 2 << 30, 7)
        );
    }

    #[test]
    fn what_was_left_by_an_earlier_version_and_is_refused_now_does_not_keep_a_machine_from_joining() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(LEFT), "max-bandwidth = \"5\"\nowner = \"ann\"").unwrap();
        write(folder.path(), &seed("join = a:1/tKEY\nmax-disk = 1G"), "vm-1").unwrap();
        let config = read(folder.path());
        assert_eq!((config.limits.bytes_per_second, config.limits.disk_bytes), (0, 1 << 30));
    }

    #[test]
    fn a_limit_that_was_changed_at_the_screen_is_not_what_it_was_before_when_the_machine_joins_again() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), &seed("join = a:1/tKEY\nmax-disk = 100G"), "vm-1").unwrap();
        remove(folder.path()).unwrap();
        write(folder.path(), &seed("join = b:1/tKEY"), "vm-1").unwrap();
        change(folder.path(), &[("max-disk", Some("10G"))]).unwrap();
        // As when it has become another volunteer, and is started again with what was left for it.
        write(folder.path(), &seed("join = b:1/tKEY"), "vm-1").unwrap();
        assert_eq!(read(folder.path()).limits.disk_bytes, 10 << 30);
    }

    #[test]
    fn what_the_peer_would_refuse_leaves_what_there_was() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), &seed("join = a:1/tKEY"), "vm-1").unwrap();
        for (text, why) in [("b:1/tKEY\nmax-disk = much", "much"), ("b:1/t", "for a join code")] {
            let error = write(folder.path(), &seed(&format!("join = {text}")), "vm-1").unwrap_err();
            assert!(error.to_string().contains(why), "{error}");
        }
        assert_eq!(read(folder.path()).hubs[0].as_str(), "a:1");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
        remove(folder.path()).unwrap();
        remove(folder.path()).unwrap();
        assert!(!path(folder.path()).exists());
    }
}
