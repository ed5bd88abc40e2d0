//! The group secret and the admin token with which this hub runs, and the means to replace them.

use std::{
    io,
    sync::atomic::{AtomicBool, Ordering},
};

use loop_net::secret::Secret;
use parking_lot::Mutex;

/// The secrets that all hubs share, at one moment of a rotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedSecrets {
    /// Hubs know one another by this.
    pub group_secret: Secret,
    /// Operators show this.
    pub admin_token: Secret,
    /// These hubs get the secrets too. Until they all have them, this hub accepts the former group secret as well.
    pub awaited_hubs: Vec<u64>,
}

/// Where a hub keeps these secrets. The hub's program implements it.
pub trait SecretStore: Send + Sync {
    /// Stores new secrets, or the same ones without awaited hubs. The hub then restarts.
    fn replace(&self, secrets: &SharedSecrets) -> io::Result<()>;

    /// Remembers that the codes which a former admin token has made are revoked.
    fn note_codes_revoked(&self) -> io::Result<()>;
}

/// What the hub's program has found at the start.
pub struct OwnSecrets {
    /// These are the secrets, or a sentence that says why this hub cannot replace them.
    pub shared: Result<SharedSecrets, String>,
    /// This is the public key of the group secret.
    pub key: String,
    /// This is the public key of the former group secret, while a rotation is under way.
    pub former_key: Option<String>,
    /// The hub has a former group secret, be it from a rotation or from its operator.
    pub accepts_former: bool,
    /// These options have secrets that no rotation replaces.
    pub other_secrets: Vec<String>,
    /// The admin token has changed, and the codes that the former one has made are not revoked yet.
    pub has_stale_codes: AtomicBool,
    /// This takes new secrets.
    pub store: Box<dyn SecretStore>,
    /// Other secrets are stored, and the hub is about to restart with them.
    pub is_restarting: Mutex<bool>,
}

impl OwnSecrets {
    /// Returns whether somebody who had the former secrets could still have a valid code for a hub.
    pub fn are_codes_suspect(&self) -> bool {
        self.former_key.is_some() || self.has_stale_codes.load(Ordering::Relaxed)
    }

    /// Stores other secrets, at most once in the life of this process.
    pub fn replace(&self, secrets: &SharedSecrets) -> io::Result<()> {
        let mut is_restarting = self.is_restarting.lock();
        if *is_restarting {
            return Err(io::Error::other("this hub is restarting with other secrets"));
        }
        self.store.replace(secrets)?;
        *is_restarting = true;
        Ok(())
    }
}
