//! The way back: a configuration as the options that lead to it. Secrets are masked.

use loop_net::secret::Secret;
use loop_proto::time::millis;

use super::{
    HubAddrs, HubConfig, MIB,
    options::{Options, Serve, listed},
};

impl HubConfig {
    /// What is in force, as options: a file of them starts the same hub, but for the masked token.
    pub fn to_options(&self) -> Options {
        Options {
            node_id: Some(self.hub_id.get()),
            data_dir: Some(self.data_dir.clone()),
            http_listen: Some(self.http_listen),
            grpc_listen: Some(self.grpc_listen),
            hub_listen: self.hub_listen,
            ops_listen: Some(self.ops_listen),
            public_metrics: Some(self.public_metrics),
            cluster: Some(self.cluster.iter().map(member).collect::<Vec<_>>().join(",")),
            bootstrap: Some(self.bootstrap),
            await_restore: self.await_restore.then_some(true),
            join: self.join.clone(),
            observer: Some(self.observer),
            join_token: self.join_token.as_ref().map(|_| "***".into()),
            admin_token: self.is_admin_token_given.then(|| "***".into()),
            group_secret: self.group_secret.as_ref().map(|_| "***".into()),
            group_secret_old: self.group_secret_old.as_ref().map(|_| "***".into()),
            group_secrets_revoked: (!self.revoked_secrets().is_empty()).then(|| "***".into()),
            serve: self.serve_choice(),
            log_engine: Some(self.log_engine),
            trusted_proxies: listed(self.trusted_proxies.networks()),
            static_dir: self.static_dir.clone(),
            feed_delay_s: Some(self.scripts.feed_delay.as_secs()),
            payment_url: self.scripts.payment_url.clone(),
            plugin_peers: listed(&self.scripts.plugin_peers),
            webhook_networks: listed(&self.scripts.webhook_networks),
            smtp_url: self.scripts.mail.as_ref().map(|mail| mail.url_masked.clone()),
            mail_from: self.scripts.mail.as_ref().map(|mail| mail.from.to_string()),
            public_url: (self.scripts.mail.is_some() || self.origin().is_some()).then(|| self.public_url()),
            session_messages_per_min: Some(self.limits.messages.session),
            address_messages_per_min: Some(self.limits.messages.address),
            forum_messages_per_min: Some(self.limits.messages.forum),
            session_reads_per_min: Some(self.limits.reads.session),
            address_reads_per_min: Some(self.limits.reads.address),
            forum_reads_per_min: Some(self.limits.reads.forum),
            heartbeat_ms: Some(millis(self.heartbeat)),
            election_min_ms: Some(millis(self.election.0)),
            election_max_ms: Some(millis(self.election.1)),
            takeover_ms: Some(millis(self.takeover)),
            peer_heartbeat_ms: Some(millis(self.peer_heartbeat)),
            retained_records: Some(self.retained_records),
            memory_mib: Some(self.memory.bytes() / MIB),
            window_mib: Some(self.window_bytes_max as u64 / MIB),
            threads: self.threads,
            min_free_mib: Some(self.min_free_bytes / MIB),
            backup_dir: Some(self.backups.dir.clone()),
            backup_keep: Some(self.backups.keep),
            projection_url: self.projection.as_ref().map(|projection| projection.url_masked.clone()),
            projection_engine: self.projection.as_ref().map(|projection| projection.engine),
            projection_records: self.projection.as_ref().map(|projection| projection.records),
            snapshot_entries: Some(self.snapshot_entries),
            connections_max: Some(self.connections.browsers),
            realtime: self.realtime_choice(),
            assist: super::assist::given(self.assisted_forums()),
            assist_ice_servers: self.assist.as_ref().and_then(|assist| assist.given.clone()),
            assist_addresses: self.assist.as_ref().map(|assist| assist.addresses),
            geo_database: self.assist.as_ref().and_then(|assist| assist.geo_database.clone()),
            assist_fugitive: self.assist.as_ref().map(|assist| assist.fugitive),
            devices: Some(self.devices.is_on),
            devices_fail_ratio: Some(self.devices.fail_ratio),
            devices_ping_s: Some(self.devices.ping_every.as_secs()),
            otlp_endpoint: self.traces.as_ref().map(|traces| traces.endpoint.to_string()),
            otlp_one_in: self.traces.as_ref().map(|traces| traces.one_in),
            insecure_plaintext: Some(self.insecure_plaintext),
            log: Some(self.log.clone()),
            log_json: Some(self.log_json),
            ..self.placement_options().or(self.https.to_options(self.realtime.to_options()))
        }
    }

    /// `--realtime` as the operator has set it; `None`: the policy for sites decides.
    pub(crate) fn realtime_choice(&self) -> Option<bool> {
        if !self.realtime.is_on {
            return Some(false);
        }
        // Only the shared options tell a given `true` from the default.
        self.shared()?.realtime.filter(|is_on| *is_on)
    }

    /// Returns `--group-secrets-revoked`.
    pub(crate) fn revoked_secrets(&self) -> Vec<Secret> {
        let listed = self.shared().and_then(|shared| shared.group_secrets_revoked);
        listed.unwrap_or_default().split_whitespace().map(|secret| secret.to_owned().into()).collect()
    }

    /// Returns `--serve`, if it is set.
    pub(crate) fn serve_choice(&self) -> Option<Serve> {
        self.shared()?.serve
    }

    pub(super) fn shared(&self) -> Option<Options> {
        Options::from_toml(self.shared_options.expose())
    }

    fn placement_options(&self) -> Options {
        Options {
            anchor: Some(self.anchor.is_some()),
            anchor_disk_mib: self.anchor.and_then(|anchor| anchor.disk_bytes).map(|bytes| bytes / MIB),
            ..self.placement.to_options()
        }
    }
}

/// A hub as --cluster names it.
fn member((id, at): (&u64, &HubAddrs)) -> String {
    match at.hubs == at.grpc {
        true => format!("{id}={}/{}", at.grpc, at.http),
        false => format!("{id}={}/{}/{}", at.grpc, at.http, at.hubs),
    }
}
