//! The part of the configuration that each wing gets.

use loop_hub_consensus::config::ConsensusConfig;
use loop_hub_fleet::config::FleetConfig;
use loop_hub_options::cluster::PUBLIC_URL;
use loop_hub_recovery::RecoveryConfig;
use loop_net::{forwarded::authority, tls::is_this_machine};
use loop_raft_store::log_store::Engine;

use super::{HubConfig, LogEngineKind};
use crate::placement::policy;

impl HubConfig {
    /// Returns the address that visitors open, if `--domain` or `--public-url` has named it.
    pub(crate) fn origin(&self) -> Option<&str> {
        let of_mail = self.scripts.mail.as_ref().map(|mail| mail.public_url.as_str());
        self.url_without_mail.as_deref().or(self.domain_url.as_deref()).or(of_mail)
    }

    /// This hub's address for browsers, where no request tells it.
    pub(crate) fn public_base_url(&self) -> String {
        let address = self.origin().map_or_else(|| self.own_node().http_addr, str::to_owned);
        let scheme = if self.https.files.is_some() { "https" } else { "http" };
        if address.contains("://") {
            address.trim_end_matches('/').to_owned()
        } else {
            format!("{scheme}://{address}")
        }
    }

    /// Returns whether other machines are meant to reach this hub's port for browsers, directly or through a proxy.
    pub fn is_public(&self) -> bool {
        let has_public_name = |url: &str| authority(url).is_some_and(|authority| !is_this_machine(authority));
        // The cluster's value cannot make a hub private whose own options name a public address.
        let own_url = self.start_options.0.iter().find(|option| option.name == PUBLIC_URL);
        !self.http_listen.ip().is_loopback()
            || has_public_name(&self.public_url())
            || self.domain_url.as_deref().is_some_and(has_public_name)
            || own_url.is_some_and(|url| has_public_name(url.value()))
    }

    /// The address in links that leave this hub: in mails, webhooks and invitations.
    pub(crate) fn public_url(&self) -> String {
        self.scripts.mail.as_ref().map_or_else(|| self.public_base_url(), |mail| mail.public_url.clone())
    }

    pub(crate) fn consensus(&self) -> ConsensusConfig {
        ConsensusConfig {
            hub_id: self.hub_id,
            data_dir: self.data_dir.clone(),
            cluster: self.cluster.clone(),
            bootstrap: self.bootstrap,
            join: self.join.clone(),
            observer: self.observer,
            admin_token: self.admin_token.clone(),
            group_secret: self.group_secret.clone(),
            group_secret_old: self.group_secret_old.clone(),
            group_secrets_revoked: self.revoked_secrets(),
            log_engine: match self.log_engine {
                LogEngineKind::Sled => Engine::Sled,
                LogEngineKind::Segment => Engine::Segment,
            },
            heartbeat: self.heartbeat,
            election: self.election,
            snapshot_entries: self.snapshot_entries,
            known_level: self.known_level,
            min_free_bytes: self.min_free_bytes,
            await_restore: self.await_restore,
            founding_bounds: self.bounds_of_new_group(),
        }
    }

    pub(crate) fn recovery(&self) -> RecoveryConfig {
        RecoveryConfig {
            hub: self.consensus(),
            has_anchor: self.anchor.is_some(),
            anchor_disk_bytes: self.anchor.and_then(|anchor| anchor.disk_bytes),
            backup_dir: self.backups.dir.clone(),
        }
    }

    pub(crate) fn fleet(&self) -> FleetConfig {
        FleetConfig {
            policy: policy(self),
            balance: self.placement.balance,
            peer_grace: self.placement.peer_grace,
            copy_grace: self.placement.copy_grace,
            invitation_timeout: self.placement.invitation_timeout,
            takeover: self.takeover,
            peer_heartbeat: self.peer_heartbeat,
            peer_queue: self.peer_queue,
            secret_age: self.secret_age,
            plugin_peers: self.scripts.plugin_peers.clone(),
        }
    }
}
