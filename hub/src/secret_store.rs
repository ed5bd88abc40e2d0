//! Keeps the group secret and the admin token in the data folder while `hubctl rotate --all` replaces them.

use std::{io, path::PathBuf, sync::atomic::AtomicBool};

use data_encoding::HEXLOWER;
use loop_hub::config::{HubConfig, Options};
use loop_hub_consensus::rotation::{OwnSecrets, SecretStore, SharedSecrets};
use loop_net::{
    private_file,
    tls::{Authority, GroupKey},
};
use loop_proto::hub_folder::{ADMIN_TOKEN_FILE, AWAITED_FILE, GROUP_FILE, TOKEN_HASH_FILE};
use tokio_util::sync::CancellationToken;

use crate::group_file;

/// A peer that has slept through more rotations needs a new join code. Each one makes every handshake longer.
const REVOKED_MAX: usize = 8;

struct Files {
    dir: PathBuf,
    token_hash: String,
    is_rotating: bool,
    restart: CancellationToken,
}

/// Finds out how this hub's secrets stand. `given` are the options from outside the data folder. A change cancels `restart`.
pub fn open(config: &HubConfig, given: &Options, key: GroupKey, restart: CancellationToken) -> OwnSecrets {
    let dir = config.data_dir.clone();
    let read = |name| private_file::read(&dir.join(name)).ok().flatten();
    let awaited_hubs =
        Vec::from_iter(read(AWAITED_FILE).unwrap_or_default().split_whitespace().flat_map(str::parse));
    let former = config.group_secret_old.as_ref().filter(|_| !awaited_hubs.is_empty());

    let token_hash = HEXLOWER.encode(&config.admin_token.derive(b"the last admin token"));
    let last_hash = read(TOKEN_HASH_FILE);
    // A hub of release 0.4.0 leaves no hash, but may have left a copy of its token.
    let differs_from_copy = read(ADMIN_TOKEN_FILE)
        .zip(given.admin_token.as_ref())
        .is_some_and(|(copy, token)| copy.trim() != token);
    let has_new_token = last_hash.as_ref().map_or(differs_from_copy, |last| *last != token_hash);
    if !has_new_token && given.admin_token.is_none() {
        warn_of_edited_token(config, read(ADMIN_TOKEN_FILE), last_hash.is_some());
    }

    let files = Files { dir, token_hash, is_rotating: former.is_some(), restart };
    if last_hash.is_none() {
        // A hub on a full disk still starts, and tries again the next time.
        let _ = files.note_hash(if has_new_token { "unknown" } else { &files.token_hash });
    }
    OwnSecrets {
        shared: replaceable(config, given, awaited_hubs),
        key: key.to_string(),
        former_key: former.map(|secret| Authority::of(secret).key().to_string()),
        accepts_former: config.group_secret_old.is_some(),
        other_secrets: config.join_token.iter().map(|_| "--join-token".to_owned()).collect(),
        has_stale_codes: AtomicBool::new(has_new_token),
        store: Box::new(files),
        is_restarting: false.into(),
    }
}

fn warn_of_edited_token(config: &HubConfig, in_file: Option<String>, has_run: bool) {
    let token = config.admin_token.expose();
    if config.is_self_contained && in_file.map_or(has_run, |text| text.trim() != token) {
        tracing::warn!(
            "the file `{ADMIN_TOKEN_FILE}` was changed or deleted, but it is only a copy for hubctl, so the former token still works \
             and is put back. To change the token, run `hubctl rotate --all`, or start the hub once with a new --admin-token"
        );
    }
}

/// Returns the secrets if they come from the data folder. Any other source would bring the old ones back at the restart.
fn replaceable(config: &HubConfig, given: &Options, awaited_hubs: Vec<u64>) -> Result<SharedSecrets, String> {
    let Some(group_secret) = config.group_secret.clone().filter(|_| config.is_self_contained) else {
        return Err("they come from its flags, its environment or its configuration file. On each hub, set a new `group-secret` and \
                    `admin-token` there, and add the old group secret to `group-secrets-revoked`. Restart all hubs together, and then \
                    run `hubctl rotate --accounts` and `hubctl archive on`"
            .to_owned());
    };
    let overriding = [
        ("--group-secret", &given.group_secret),
        ("--group-secret-old", &given.group_secret_old),
        ("--group-secrets-revoked", &given.group_secrets_revoked),
        ("--admin-token", &given.admin_token),
    ];
    let overriding =
        Vec::from_iter(overriding.into_iter().filter(|(_, value)| value.is_some()).map(|(name, _)| name));
    if !overriding.is_empty() {
        return Err(format!(
            "remove {} from its flags, its environment and its configuration file, and restart it. It keeps its secrets in {}",
            overriding.join(" and "),
            config.data_dir.join(GROUP_FILE).display()
        ));
    }
    Ok(SharedSecrets { group_secret, admin_token: config.admin_token.clone(), awaited_hubs })
}

impl SecretStore for Files {
    fn replace(&self, secrets: &SharedSecrets) -> io::Result<()> {
        if !secrets.group_secret.is_bearer() || !secrets.admin_token.is_bearer() {
            return Err(io::Error::other("a secret has 16 to 256 visible ASCII characters"));
        }
        // The list counts only together with a former secret, so a crash between the two files does no harm.
        let awaited = self.dir.join(AWAITED_FILE);
        let ids: String = secrets.awaited_hubs.iter().map(|id| format!("{id}\n")).collect();
        if !ids.is_empty() {
            private_file::replace(&awaited, ids.as_bytes())?;
        }
        group_file::change(&self.dir, |stored| put(stored, secrets, self.is_rotating))?;
        if ids.is_empty() {
            let _ = private_file::remove(&awaited);
        }
        self.restart.cancel();
        Ok(())
    }

    fn note_codes_revoked(&self) -> io::Result<()> {
        self.note_hash(&self.token_hash)
    }
}

impl Files {
    fn note_hash(&self, hash: &str) -> io::Result<()> {
        private_file::replace(&self.dir.join(TOKEN_HASH_FILE), hash.as_bytes())
    }
}

/// Puts new secrets among the stored options. The one that they replace stays accepted while hubs are awaited, and is then revoked.
fn put(stored: &mut Options, secrets: &SharedSecrets, is_rotating: bool) {
    let new = secrets.group_secret.expose();
    let mut former = [stored.group_secret.replace(new.to_owned()), stored.group_secret_old.take()];
    stored.admin_token = Some(secrets.admin_token.expose().to_owned());
    if !secrets.awaited_hubs.is_empty() {
        // A hub that changes over from a rival rotation must go on accepting the secret that both replace.
        stored.group_secret_old = former[usize::from(is_rotating)].take();
    }

    let earlier = stored.group_secrets_revoked.take().unwrap_or_default();
    let revoked = former.iter().flatten().map(String::as_str).chain(earlier.split_whitespace());
    let revoked = Vec::from_iter(revoked.filter(|secret| *secret != new).take(REVOKED_MAX));
    stored.group_secrets_revoked = (!revoked.is_empty()).then(|| revoked.join(" "));
}
