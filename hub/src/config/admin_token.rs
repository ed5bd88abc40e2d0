//! Decides on a hub's admin token. Every hub has one, also if no option names it.

use std::path::Path;

use data_encoding::HEXLOWER;
use loop_hub_options::options::Options;
use loop_net::{io::Io, private_file, secret::Secret};
use loop_proto::hub_folder::ADMIN_TOKEN_FILE;

/// Hubs show the token to one another, so it must be the same on all of them. Without the option, it follows from their group secret.
/// A hub that has neither makes a random one, and finds it in its data folder at the next start.
pub(super) fn of(options: &Options, data_dir: &Path) -> Secret {
    if let Some(given) = &options.admin_token {
        return given.clone().into();
    }
    if let Some(group_secret) = &options.group_secret {
        let key = Secret::from(group_secret.clone()).derive(b"loop-server-p2p, the admin token");
        return HEXLOWER.encode(&key).into();
    }

    let stored = private_file::read(&data_dir.join(ADMIN_TOKEN_FILE)).ok().flatten();
    stored.map(|text| Secret::from(text.trim().to_owned())).filter(Secret::is_bearer).unwrap_or_else(|| {
        let mut random = [0; 32];
        Io::system().fill_random(&mut random);
        HEXLOWER.encode(&random).into()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hubs_with_one_group_secret_have_one_token_that_is_not_that_secret() {
        let with = |secret: &str| {
            of(&Options { group_secret: Some(secret.into()), ..Options::default() }, Path::new(""))
        };
        let token = with("0123456789-of-hubs");
        assert!(token.is_bearer() && !token.expose().contains("of-hubs"));
        assert_eq!(token, with("0123456789-of-hubs"));
        assert_ne!(token, with("0123456789-of-others"));
    }

    #[test]
    fn a_hub_without_secrets_keeps_its_random_token_unless_the_file_is_damaged() {
        let folder = tempfile::tempdir().unwrap();
        let token = || of(&Options::default(), folder.path());
        let first = token();
        assert_ne!(first, token());

        let file = folder.path().join(ADMIN_TOKEN_FILE);
        private_file::replace(&file, format!("{}\n", first.expose()).as_bytes()).unwrap();
        assert_eq!(first, token());
        private_file::replace(&file, b"").unwrap();
        assert!(token().is_bearer());
    }
}
