//! Reads the variables of containers and services: secrets that are in files, and names that are misspelt.

use std::{
    ffi::{OsStr, OsString},
    path::Path,
};

use clap::{Arg, Command};

use super::text::read_text;

/// A secret's variable with this ending names a file that has the secret.
const FILE: &str = "_FILE";
/// Each program's variables begin with one of these. One environment may serve several programs.
const PROGRAMS: [&str; 7] = [
    "LOOP_HUB_",
    "LOOP_HUBCTL_",
    "LOOP_PEER_",
    "LOOP_DEVICE_",
    "LOOP_MIGRATE_",
    "LOOP_STORM_",
    "LOOP_LOCAL_",
];
/// These are read by all programs, or by the examples and the tests.
const SHARED: [&str; 9] = [
    "LOOP_MACHINE",
    "LOOP_BIN_DIR",
    "LOOP_FORUM",
    "LOOP_HUB",
    "LOOP_HUBS",
    "LOOP_LINKS",
    "LOOP_OPERATORS",
    "LOOP_PYTHON",
    "LOOP_SINK",
];
/// A name is suggested if it differs in at most so many letters.
const TYPOS_MAX: usize = 4;
/// A name that differs from a setting in at most so many letters is a misspelling. Others may belong to the operator's scripts.
const SURE_TYPOS_MAX: usize = 2;

/// A variable that looks like a setting, and that no program reads.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Unknown {
    /// It was surely meant as a setting, so the program must not start. This is the error.
    Misspelt(String),
    /// It may have another purpose. This is the warning.
    Doubtful(String),
}

/// Returns the value of an argument's variable, or the content of the file that its `…_FILE` names.
pub(super) fn value_of(
    arg: &Arg,
    variable: &dyn Fn(&OsStr) -> Option<OsString>,
) -> Result<Option<OsString>, String> {
    let Some(name) = arg.get_env().and_then(OsStr::to_str) else { return Ok(None) };
    let given = variable(name.as_ref());
    if !arg.is_hide_env_values_set() {
        return Ok(given);
    }

    let path = variable(format!("{name}{FILE}").as_ref()).filter(|path| !path.is_empty());
    match (given.as_deref().filter(|secret| !secret.is_empty()), path) {
        (Some(_), Some(_)) => Err(format!("both {name} and {name}{FILE} are set: remove one of them")),
        // Anybody could guess a path such as `/run/secrets/admin-token`.
        (Some(secret), None) if Path::new(secret).is_absolute() && Path::new(secret).is_file() => Err(
            format!("{name} is the path of a file, and no secret: to use the file, set {name}{FILE} instead"),
        ),
        (None, Some(path)) => {
            read_secret(Path::new(&path)).map(Some).map_err(|why| format!("{name}{FILE}: {why}"))
        }
        _ => Ok(given),
    }
}

fn read_secret(path: &Path) -> Result<OsString, String> {
    let text = read_text(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    match text.trim() {
        "" => Err(format!("{} is empty", path.display())),
        secret => Ok(secret.into()),
    }
}

/// Returns those of these variables that look like a setting, and that no program reads.
pub(super) fn unknown(command: &Command, names: impl Iterator<Item = String>) -> Vec<Unknown> {
    let known = names_of(command);
    let is_of_others = |name: &str| {
        let is_own = |prefix: &str| known.iter().any(|own| own.starts_with(prefix));
        SHARED.contains(&name) || PROGRAMS.iter().any(|prefix| name.starts_with(prefix) && !is_own(prefix))
    };
    let judge = |name: String| {
        let distances = known.iter().map(|own| (strsim::damerau_levenshtein(own, &name), own));
        match distances.min().filter(|(distance, _)| *distance <= TYPOS_MAX) {
            Some((..=SURE_TYPOS_MAX, nearest)) => Unknown::Misspelt(format!(
                "{name} is no setting: did you mean {nearest}? Correct it, or unset it"
            )),
            Some((_, nearest)) => {
                Unknown::Doubtful(format!("{name} is no setting, and is ignored: did you mean {nearest}?"))
            }
            None => {
                Unknown::Doubtful(format!("{name} is no setting, and is ignored: --help lists the variables"))
            }
        }
    };
    let names = Vec::from_iter(names.filter(|name| name.starts_with("LOOP_")));
    let ours = names.iter().filter(|name| !is_of_others(name) && !is_of_kubernetes(name, &names));
    ours.filter(|name| !known.contains(name)).cloned().map(judge).collect()
}

fn names_of(command: &Command) -> Vec<String> {
    let mut names: Vec<_> = command.get_subcommands().flat_map(names_of).collect();
    for arg in command.get_arguments() {
        let Some(name) = arg.get_env().and_then(OsStr::to_str) else { continue };
        names.push(name.to_owned());
        names.extend(arg.is_hide_env_values_set().then(|| format!("{name}{FILE}")));
    }
    names
}

/// Kubernetes describes a service called `loop-hub` in variables such as `LOOP_HUB_PORT_443_TCP` and `LOOP_HUB_SERVICE_HOST`.
fn is_of_kubernetes(name: &str, all: &[String]) -> bool {
    let is_link = name
        .split_once("_PORT_")
        .is_some_and(|(_, rest)| rest.starts_with(|first: char| first.is_ascii_digit()));
    let is_address =
        name.strip_suffix("_PORT").is_some_and(|service| all.contains(&format!("{service}_SERVICE_HOST")));
    is_link || is_address || name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT")
}

#[cfg(test)]
mod tests {
    use std::fs;

    use clap::{CommandFactory, Parser};

    use super::{super::parse_from, *};

    #[derive(Debug, Parser)]
    struct Flags {
        #[arg(long, env = "LOOP_HUB_ADMIN_TOKEN", hide_env_values = true)]
        admin_token: Option<String>,
        #[arg(long, env = "LOOP_HUB_REALTIME")]
        realtime: Option<bool>,
    }

    #[test]
    fn a_secret_can_come_from_a_file() {
        let folder = tempfile::tempdir().unwrap();
        let [file, empty, missing] =
            ["token", "empty", "missing"].map(|name| folder.path().join(name).display().to_string());
        fs::write(&file, "from-a-file\r\n").unwrap();
        fs::write(&empty, "\n").unwrap();
        let parse = |plain: &str, path: &str| {
            let variable = |name: &OsStr| match name.to_str()? {
                "LOOP_HUB_ADMIN_TOKEN" => Some(plain.into()),
                "LOOP_HUB_ADMIN_TOKEN_FILE" => Some(path.into()),
                _ => None,
            };
            let parsed = parse_from::<Flags>(&["hub".into()], &variable, &[]);
            parsed
                .map(|(flags, warnings)| (flags.admin_token.unwrap_or_default(), warnings.len()))
                .map_err(|error| error.to_string())
        };

        assert_eq!(parse("", &file), Ok(("from-a-file".to_owned(), 0)));
        assert_eq!(parse("plain", ""), Ok(("plain".to_owned(), 0)));
        assert!(parse("plain", &file).unwrap_err().contains("remove one of them"));
        assert!(parse(&file, "").unwrap_err().contains("is the path of a file"));
        assert!(parse("", &empty).unwrap_err().contains("is empty"));
        assert!(parse("", &missing).unwrap_err().contains("LOOP_HUB_ADMIN_TOKEN_FILE: cannot read"));

        let only_file = |name: &OsStr| (name == "LOOP_HUB_ADMIN_TOKEN_FILE").then(|| missing.clone().into());
        assert!(parse_from::<Flags>(&["hub".into(), "--admin-token=flag".into()], &only_file, &[]).is_ok());
    }

    #[test]
    fn a_misspelt_variable_is_refused_and_another_unknown_one_gets_a_warning() {
        let judged = |name: &str| unknown(&Flags::command(), [name.to_owned()].into_iter()).pop();
        for fine in [
            "PATH",
            "LOOP_HUB_ADMIN_TOKEN_FILE",
            "LOOP_PEER_NAME",
            "LOOP_MACHINE",
            "LOOP_HUB_PORT_443_TCP",
            "LOOP_HUB_SERVICE_HOST",
        ] {
            assert_eq!(judged(fine), None, "{fine}");
        }
        let hint = "did you mean LOOP_HUB_REALTIME?";
        for misspelt in ["LOOP_HUB_REALTIM", "LOOP_HUB_REAL_TIME", "LOOP_HUB_RAELTIME"] {
            assert!(
                matches!(judged(misspelt), Some(Unknown::Misspelt(why)) if why.contains(hint)),
                "{misspelt}"
            );
        }
        assert!(matches!(judged("LOOP_REALTIME"), Some(Unknown::Doubtful(why)) if why.contains(hint)));
        assert!(
            matches!(judged("LOOP_HUB_COLOUR_OF_SHED"), Some(Unknown::Doubtful(why)) if why.contains("--help"))
        );

        let with_ports = ["LOOP_HUB_PORT", "LOOP_HUB_SERVICE_HOST", "LOOP_HUB_HTTP_PORT"].map(str::to_owned);
        let found = unknown(&Flags::command(), with_ports.into_iter());
        assert!(
            matches!(&found[..], [Unknown::Doubtful(only)] if only.starts_with("LOOP_HUB_HTTP_PORT")),
            "{found:?}"
        );
    }
}
