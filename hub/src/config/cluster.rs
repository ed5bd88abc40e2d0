//! Combines a hub's own configuration with the options that have one value for the whole cluster.

use loop_hub_options::cluster::names;
use loop_proto::v1;

use super::{
    AssistedForums, HubConfig, PlacementConfig, ScriptsConfig, assist,
    error::{ConfigError, invalid},
    mail,
    start_options::{OPERATOR, lacks_password},
};

impl HubConfig {
    /// Returns this configuration with the cluster's options in place of its own. They are validated as they are at a start.
    pub(crate) fn with_cluster_options(&self, stored: &[v1::ClusterOption]) -> Result<Self, ConfigError> {
        let mut all = self.shared().unwrap_or_default();
        for name in names() {
            let option = stored.iter().find(|option| option.name == name);
            all.set_cluster_option(name, option.and_then(|option| option.value.as_deref()))?;
        }
        if stored.iter().any(lacks_password) {
            all.smtp_url = None;
            all.mail_from = None;
        }
        let shared_options = all.to_toml().or_else(|error| invalid(error.to_string()))?.into();
        // A hub withdraws its own permission with its flag. An operator's order lasts, so it needs the flag of the hub that sends.
        let is_allowed = |option: &v1::ClusterOption| option.hub_id != OPERATOR || self.insecure_plaintext;
        all.insecure_plaintext =
            Some(stored.iter().any(|option| option.allows_plaintext && is_allowed(option)));

        let mut config = Self {
            shared_options,
            scripts: ScriptsConfig::read(&all)?,
            url_without_mail: mail::public_url_without_mail(&all)?,
            placement: PlacementConfig::read(&all)?,
            ..self.clone()
        };
        config.realtime.is_on = all.realtime != Some(false);
        if let Some(own) = &mut config.assist {
            own.forums = assist::forums(all.assist);
        }
        Ok(config)
    }

    /// Returns whether the cluster lets browsers share, but this hub cannot take part, because it was started with `--assist false`.
    pub(crate) fn lacks_assist(&self) -> bool {
        self.assist.is_none()
            && self.shared().is_some_and(|all| assist::forums(all.assist) != AssistedForums::None)
    }
}
