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
        config.https.follow_public_url(all.public_url.as_deref());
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Options;

    fn hub(own_url: Option<&str>, url_of_cluster: &str) -> HubConfig {
        let options = Options {
            node_id: Some(2),
            join_token: Some("volunteers".into()),
            public_url: own_url.map(Into::into),
            ..Options::default()
        };
        let stored = v1::ClusterOption {
            name: "public-url".into(),
            value: Some(url_of_cluster.into()),
            ..Default::default()
        };
        HubConfig::try_from(options).unwrap().with_cluster_options(&[stored]).unwrap()
    }

    #[test]
    fn a_hub_is_public_if_its_own_address_or_that_of_the_cluster_is() {
        assert!(hub(None, "https://chat.example").is_public());
        assert!(hub(Some("https://chat.example"), "http://localhost:8080").is_public());
        assert!(!hub(None, "http://localhost:8080").is_public());
    }

    #[test]
    fn hsts_follows_the_address_of_the_cluster() {
        assert!(hub(None, "https://chat.example").https.hsts.is_some());
        assert!(hub(Some("https://chat.example"), "http://chat.example").https.hsts.is_none());
    }
}
