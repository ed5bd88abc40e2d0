//! AtomJump's own configuration, `config/config.json` beside its scripts: made to work with the peer's database, and with PHP 8. Owns what
//! a peer needs of it; whatever else the volunteer has written there stays.

use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::{MetadataExt, PermissionsExt, chown},
    path::Path,
};

use loop_net::settings::{from_json, read_text};
use mysql_async::{Error, Opts};
use serde_json::{Map, Value, json};

use super::{database::Trouble, texts};
use crate::php_place::{DatabaseUrl, PhpPlace};

const SETTINGS: &str = "config.json";
/// AtomJump's texts, and those it comes with.
const TEXTS: &str = "messages.json";
const TEXTS_AS_THEY_COME: &str = "messagesORIGINAL.json";
/// What its scripts need and PHP 8 has no more, in a file that runs before each of them.
const BEFORE: &str = "config/loop-peer.php";
const BEFORE_SCRIPTS: &str = include_str!("../../../../vm/full/root/usr/share/loop-server/prepend.php");
/// Said of an AtomJump that an earlier version has configured, or a later one.
const OUTDATED: &str = "AtomJump was configured by another version of loop-peer. It works as before, but its plugins may be unable to change \
                        texts, and it may send a mail that another volunteer's server sends, too: run `loop-peer php install` again";
/// Where PHP looks for settings of a folder.
const OF_FOLDER: &str = ".user.ini";
/// The setting that names what runs before each script, and how PHP is told one in a command.
const PREPENDS: &str = "auto_prepend_file";
const OPTION: &str = " -d ";
/// PHP, where nobody has said which.
const PHP: &str = "/usr/bin/php";
/// AtomJump has two sets of settings. Which one counts depends on the name by which it is asked.
const SETS: [&str; 2] = ["staging", "production"];

/// Has the AtomJump in `folder`, which answers at `php`, use this database.
pub fn configure(folder: &Path, php: &PhpPlace, database: &DatabaseUrl) -> Result<(), Trouble> {
    let opts = Opts::from_url(database.url.expose()).map_err(Error::from)?;
    let no_atomjump = |error: io::Error| {
        Trouble(format!(
            "{} cannot be configured ({error}): is it the folder with AtomJump's index.php?",
            folder.display()
        ))
    };
    let folder = folder.canonicalize().map_err(no_atomjump)?;
    let place = folder.join("config");
    let had = match read_text(&place.join(SETTINGS)) {
        Ok(text) => {
            from_json(&text).map_err(|error| Trouble(format!("AtomJump's {SETTINGS} is no JSON: {error}")))?
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Map::new(),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            return Err(Trouble(format!("AtomJump's {SETTINGS}: {error}")));
        }
        Err(error) => return Err(no_atomjump(error)),
    };
    let settings = Value::Object(adapted(had, &folder, php, &opts));
    let write = || -> io::Result<()> {
        let (as_they_come, beside) = (place.join(TEXTS_AS_THEY_COME), place.join("config.json.new"));
        if !place.join(TEXTS).exists() {
            fs::copy(&as_they_come, place.join(TEXTS))?;
        }
        // There is a password in it, and the PHP must read it. Whoever may read the settings that were there may read it; where there were
        // none, whoever may read the texts.
        let own = place.join(SETTINGS);
        if own.exists() {
            copy(&own, &beside)?;
        } else {
            fs::copy(&as_they_come, &beside)?;
        }
        fs::write(&beside, format!("{settings:#}\n"))?;
        fs::rename(&beside, place.join(SETTINGS))?;
        run_before_scripts(&folder)
    };
    write().map_err(no_atomjump)
}

/// Makes a copy that the same people may read.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::copy(from, to)?;
    let owner = fs::metadata(from)?;
    // Only root gives a file away. The PHP mostly reads it as one of its group.
    let given = chown(to, Some(owner.uid()), Some(owner.gid()));
    given.or_else(|_| chown(to, None, Some(owner.gid()))).map_err(|error| {
        // Another group can read it now.
        let _ = fs::remove_file(to);
        let why = format!("{} is of a group that this user is not in: run this as root", from.display());
        io::Error::new(error.kind(), why)
    })
}

/// What the volunteer should know of the AtomJump in `folder`. Nothing if this process may not look there.
pub fn outdated(folder: &Path) -> Option<&'static str> {
    let before = fs::read_to_string(folder.join(BEFORE)).ok()?;
    let has_script =
        fs::read_to_string(folder.join(texts::SCRIPT)).is_ok_and(|script| script == texts::SOURCE);
    (before != BEFORE_SCRIPTS || !has_script).then_some(OUTDATED)
}

/// Writes our scripts. PHP runs one of them before each of AtomJump's, unless the volunteer has something run there already.
fn run_before_scripts(folder: &Path) -> io::Result<()> {
    let (before, settings) = (folder.join(BEFORE), folder.join(OF_FOLDER));
    let had = match read_text(&settings) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        had => had?,
    };
    // The folder may have been elsewhere.
    let others = had.lines().filter(|line| !line.contains(BEFORE)).map(|line| format!("{line}\n"));
    let mut text: String = others.collect();
    if !text.lines().any(|line| line.trim_start().starts_with(PREPENDS)) {
        text.insert_str(0, &format!("{PREPENDS} = \"{}\"\n", before.display()));
    }
    for (file, text) in
        [(before, BEFORE_SCRIPTS), (settings, text.as_str()), (folder.join(texts::SCRIPT), texts::SOURCE)]
    {
        let is_new = !file.exists();
        fs::write(&file, text)?;
        // There is no secret in it, and the PHP must read it, whoever that is. Who may read the volunteer's own is theirs to say.
        if is_new {
            fs::set_permissions(&file, Permissions::from_mode(0o644))?;
        }
    }
    Ok(())
}

/// The beginning of the command by which AtomJump runs scripts that nobody waits for, such as its mails: the one that was there, with our file
/// run before each script, unless the volunteer has one there already. It goes to a shell as it is.
fn php_command(had: Option<&str>, folder: &Path) -> String {
    // The folder may have been elsewhere.
    let parts = had.unwrap_or(PHP).split(OPTION).filter(|part| !part.ends_with(BEFORE));
    let mut command = parts.collect::<Vec<_>>().join(OPTION);
    let before = folder.join(BEFORE).display().to_string();
    let is_plain = before.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte));
    if is_plain && !command.contains(PREPENDS) {
        command += &format!("{OPTION}{PREPENDS}={before}");
    }
    command
}

/// The settings that were there, on the peer's database.
fn adapted(mut had: Map<String, Value>, folder: &Path, php: &PhpPlace, opts: &Opts) -> Map<String, Value> {
    // Nobody follows a link to it but the volunteer.
    let web_root = match php {
        PhpPlace::Web(url) => url.to_string(),
        PhpPlace::Fpm(_) => "http://127.0.0.1".to_owned(),
    };
    let host = if opts.socket().is_some() { "localhost" } else { opts.ip_or_hostname() };
    for set in SETS {
        let mut settings = map(usual());
        settings.extend(map(had.remove(set).unwrap_or_default()));
        let command = php_command(settings.get("phpPath").and_then(Value::as_str), folder);
        let mut database = map(json!({"timezone": "UTC", "deleteDeletes": true, "maxConcurrentUsers": 140}));
        database.extend(map(settings.remove("db").unwrap_or_default()));
        database.extend(map(json!({
            "name": opts.db_name(),
            "hosts": [host],
            "singleWriteDb": true,
            "user": opts.user(),
            "pass": opts.pass().unwrap_or_default(),
            "port": opts.tcp_port().to_string(),
        })));
        // They lead to other databases.
        database.remove("scaleUp");
        database.remove("ssl");
        settings.insert("db".to_owned(), database.into());
        settings.insert("phpPath".to_owned(), command.into());
        settings.insert("webRoot".to_owned(), web_root.as_str().into());
        settings.insert("fileRoot".to_owned(), folder.display().to_string().into());
        had.insert(set.to_owned(), settings.into());
    }
    had.insert("usingStaging".to_owned(), true.into());
    had
}

/// What AtomJump's scripts look up and do not find in a new configuration. Its mails go to this machine only.
fn usual() -> Value {
    let nobody = "nobody@localhost";
    json!({
        "webDomain": "127.0.0.1",
        "ips": ["127.0.0.1"],
        "loadbalancer": {"ips": []},
        "delayFeeds": 1200,
        "showAutomaticTitle": true,
        "titleReplace": [],
        "uploads": {"use": "none"},
        "adminMachineUser": "127.0.0.1:1",
        "email": {
            "adminEmail": nobody,
            "webmasterEmail": nobody,
            "noReplyEmail": nobody,
            "sending": {"use": "smtp", "smtp": "127.0.0.1", "port": "25", "user": "", "pass": ""},
        },
        "sms": {"use": "none", "USDollarsPerSMS": 0.16},
        "analytics": {"use": "none"},
        "social": {"use": "none"},
        "plugins": [],
    })
}

fn map(value: Value) -> Map<String, Value> {
    match value {
        Value::Object(map) => map,
        _ => Map::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::php_place::PhpUrl;

    #[test]
    fn an_atomjump_gets_the_peers_database_and_keeps_its_plugins() {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().join("config");
        let php = PhpPlace::Web(PhpUrl::parse("http://127.0.0.1/loop-server").unwrap());
        let database = DatabaseUrl::parse("mysql://loop:s%40cret@127.0.0.1:3307/atomjump").unwrap();
        let error = configure(folder.path(), &php, &database).unwrap_err().to_string();
        assert!(error.contains("index.php"), "{error}");

        fs::create_dir(&place).unwrap();
        fs::write(place.join(TEXTS_AS_THEY_COME), "{}").unwrap();
        let configured = || -> Value {
            configure(folder.path(), &php, &database).unwrap();
            serde_json::from_slice(&fs::read(place.join(SETTINGS)).unwrap()).unwrap()
        };
        let new = configured();
        for set in SETS {
            assert_eq!(new[set]["db"]["pass"], "s@cret");
            assert_eq!(new[set]["webRoot"], "http://127.0.0.1/loop-server");
        }
        assert_eq!(fs::read(place.join(TEXTS)).unwrap(), b"{}");

        let own = json!({
            "staging": {
                "phpPath": "/opt/php",
                "plugins": ["calendar"],
                "db": {"name": "other", "timezone": "EDT", "scaleUp": [{"name": "third"}]},
            },
            "production": 7,
        });
        let settings = place.join(SETTINGS);
        fs::write(&settings, own.to_string()).unwrap();
        fs::set_permissions(&settings, Permissions::from_mode(0o640)).unwrap();
        let kept = configured();
        let mode = fs::metadata(&settings).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o640, "the peer's password is in it now");
        assert_eq!(kept["staging"]["plugins"], json!(["calendar"]));
        let command = kept["staging"]["phpPath"].as_str().unwrap();
        assert!(command.starts_with("/opt/php -d ") && command.ends_with(BEFORE), "{command}");
        let database = &kept["staging"]["db"];
        assert_eq!((&database["name"], &database["timezone"]), (&json!("atomjump"), &json!("EDT")));
        assert!(database.get("scaleUp").is_none() && kept["production"]["db"] == new["production"]["db"]);
    }

    #[test]
    fn what_php_8_lacks_runs_before_the_scripts_unless_the_volunteer_has_seen_to_that() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("config")).unwrap();
        let settings = folder.path().join(OF_FOLDER);
        let before = folder.path().join(BEFORE);
        fs::write(&settings, "auto_prepend_file = \"/moved/config/loop-peer.php\"\nmemory_limit = 64M")
            .unwrap();
        for _ in 0..2 {
            run_before_scripts(folder.path()).unwrap();
            let line = format!("auto_prepend_file = \"{}\"\nmemory_limit = 64M\n", before.display());
            assert_eq!(fs::read_to_string(&settings).unwrap(), line);
        }
        assert!(fs::read_to_string(&before).unwrap().contains("get_magic_quotes_gpc"));
        assert_eq!(outdated(folder.path()), None);
        fs::write(&before, "<?php // as an earlier version has it").unwrap();
        assert_eq!(outdated(folder.path()), Some(OUTDATED));
        fs::write(&settings, "auto_prepend_file = own.php\n").unwrap();
        run_before_scripts(folder.path()).unwrap();
        assert_eq!(fs::read_to_string(&settings).unwrap(), "auto_prepend_file = own.php\n");
        fs::write(&settings, ";auto_prepend_file = once.php\n").unwrap();
        run_before_scripts(folder.path()).unwrap();
        assert!(fs::read_to_string(&settings).unwrap().contains("loop-peer.php\"\n;auto"));
    }

    #[test]
    fn scripts_that_nobody_waits_for_have_what_php_8_lacks_whatever_was_configured_before() {
        let command = |had: Option<&str>| php_command(had, Path::new("/srv/aj"));
        let ours = " -d auto_prepend_file=/srv/aj/config/loop-peer.php";
        let moved = "/opt/php -d memory_limit=64M -d auto_prepend_file=/moved/config/loop-peer.php";
        for (had, program) in [
            (None, "/usr/bin/php"),
            (Some("/usr/bin/php"), "/usr/bin/php"),
            (Some(moved), "/opt/php -d memory_limit=64M"),
        ] {
            assert_eq!(command(had), format!("{program}{ours}"));
            assert_eq!(command(Some(&command(had))), command(had), "once is enough");
        }
        let own = "/usr/bin/php -d auto_prepend_file=own.php";
        assert_eq!(command(Some(own)), own, "the volunteer has seen to that");
        assert_eq!(php_command(Some(moved), Path::new("/srv/a; b")), "/opt/php -d memory_limit=64M");
    }
}
