//! The options that came after release 0.4.0, and their combination with the others.
//!
//! Programs may name every field of [`Options`], so that struct cannot gain one. A new option goes into [`AddedOptions`].

use std::{
    ops::{Deref, DerefMut},
    path::Path,
};

use clap::{Args, ValueEnum};
use loop_net::settings::{self, SyntaxError};
use serde::{Deserialize, Serialize};

use crate::{
    error::ConfigError,
    options::{Options, SECRETS},
};

/// The options that [`Options`] lacks. All hubs of a group share them.
#[derive(Args, Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct AddedOptions {
    /// Whose chats this server hosts. This makes the choice once, and the dashboard changes it later [default: your own
    /// sites; a hub that is not public also hosts the chats of clients on its machine]
    #[arg(long, env = "LOOP_HUB_SERVE", value_name = "WHOM")]
    pub serve: Option<Serve>,
    /// Group secrets that have leaked, separated by spaces. No hub is accepted by them, but peers that know only one of them
    /// connect and learn the new key. `hubctl rotate --all` sets this
    #[arg(long, env = "LOOP_HUB_GROUP_SECRETS_REVOKED", hide_env_values = true, value_name = "SECRETS", help_heading = SECRETS)]
    pub group_secrets_revoked: Option<String>,
}

/// The keys of [`AddedOptions`] in a file. [`Options`] would refuse them.
const ADDED_KEYS: &[&str] = &["serve", "group-secrets-revoked"];

/// Whose chats a server hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Serve {
    /// Only you create sites, every forum belongs to a site, and Socket.IO needs a site's token.
    OwnSites,
    /// Anybody can create sites and forums, and use Socket.IO.
    Anybody,
}

/// All options of `loop-hub`. The fields of [`Options`] can be used as if they were its own.
#[derive(Args, Clone, Debug, Default)]
pub struct AllOptions {
    /// The options of release 0.4.0.
    #[command(flatten)]
    pub released: Options,
    /// The later ones.
    #[command(flatten)]
    pub added: AddedOptions,
}

impl AllOptions {
    /// Reads a TOML file of options, as people write it.
    pub fn from_file(path: &Path) -> Result<Self, ConfigError> {
        let text = settings::read_text(path)
            .map_err(|error| ConfigError::Unreadable { path: path.to_owned(), error })?;
        let in_file = |SyntaxError { line, why }| ConfigError::Syntax { path: path.to_owned(), line, why };
        let released = settings::from_toml_except::<_, Self>(&text, Options::KEPT_EMPTY, ADDED_KEYS);
        let added = settings::from_toml::<_, Self>(&text, Options::KEPT_EMPTY);
        Ok(Self { released: released.map_err(in_file)?, added: added.map_err(in_file)? })
    }

    /// Reads what [`Self::to_toml`] has written. A failure has no message, because that could quote a secret.
    pub fn from_toml(text: &str) -> Option<Self> {
        let mut table: toml::Table = text.parse().ok()?;
        let added = toml::Table::from_iter(ADDED_KEYS.iter().filter_map(|key| table.remove_entry(*key)));
        Some(Self { released: table.try_into().ok()?, added: added.try_into().ok()? })
    }

    /// Returns the text of a file with these options.
    pub fn to_toml(&self) -> Result<String, toml::ser::Error> {
        Ok(self.released.to_toml()? + &toml::to_string_pretty(&self.added)?)
    }

    /// Returns these options, with `other` where these say nothing.
    pub fn or(self, other: Self) -> Self {
        let added = AddedOptions {
            serve: self.added.serve.or(other.added.serve),
            group_secrets_revoked: self.added.group_secrets_revoked.or(other.added.group_secrets_revoked),
        };
        Self { released: self.released.or(other.released), added }
    }

    /// Returns the options that must be the same on all hubs of a group, which a new hub gets by its code.
    pub fn shared(&self) -> Self {
        Self { released: self.released.shared(), added: self.added.clone() }
    }
}

impl From<Options> for AllOptions {
    fn from(released: Options) -> Self {
        Self { released, added: AddedOptions::default() }
    }
}

impl Deref for AllOptions {
    type Target = Options;

    fn deref(&self) -> &Options {
        &self.released
    }
}

impl DerefMut for AllOptions {
    fn deref_mut(&mut self) -> &mut Options {
        &mut self.released
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from_file(text: &str) -> Result<AllOptions, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        AllOptions::from_file(file.path()).map_err(|error| error.to_string())
    }

    #[test]
    fn each_added_flag_has_its_key() {
        let flags = AddedOptions::augment_args(clap::Command::new("loop-hub"));
        assert_eq!(Vec::from_iter(flags.get_arguments().filter_map(clap::Arg::get_long)), ADDED_KEYS);
    }

    #[test]
    fn added_options_pass_from_a_file_to_another_hub() {
        let file = "serve = 'Own-Sites'\nreplicas = '2'\ngroup-secrets-revoked = 'a b'\nnode-id = 7\n";
        let file = from_file(file).unwrap();
        let shared = AllOptions::default().or(file).shared().to_toml().unwrap();

        let received = AllOptions::from_toml(&shared).unwrap();
        assert_eq!(received.added.serve, Some(Serve::OwnSites));
        assert_eq!(received.added.group_secrets_revoked.as_deref(), Some("a b"));
        assert_eq!((received.replicas, received.node_id), (Some(2), None));
        assert!(AllOptions::from_toml(&format!("{shared}of-a-later-release = 1\n")).is_none());
    }

    #[test]
    fn the_error_for_a_misspelt_key_lists_both_kinds_of_options() {
        let error = from_file("sevre = 'anybody'").unwrap_err();
        assert!(error.contains("`replicas`, ") && error.contains("`serve`, "), "{error}");
    }

    #[test]
    fn a_mistake_has_its_line_in_both_kinds_of_options() {
        for mistake in ["serve = 'nobody'", "replicas = 'many'", "group_secrets_revoked = 'a'", "sevre = 1"] {
            let error = from_file(&format!("group-secrets-revoked = '''\na'''\n{mistake}\n")).unwrap_err();
            assert!(error.contains("line 3: "), "{mistake}: {error}");
        }
    }
}
