//! The cluster's options among those with which a hub is started.

use std::fmt;

use loop_backup::LOST_PASSWORD;
use loop_hub_options::cluster::{SMTP_URL, names};
use loop_proto::{ids::HubId, v1};

use super::{options::Options, urls::masked};

/// The `hub_id` of an option that an operator has set.
pub const OPERATOR: u64 = 0;

/// These are one hub's proposals for the whole cluster. They print without the mail password.
#[derive(Clone)]
pub struct StartOptions(pub Vec<v1::ClusterOption>);

impl StartOptions {
    pub(super) fn read(hub: HubId, options: &Options) -> Self {
        let given = |name: &str| {
            Some(v1::ClusterOption {
                name: name.to_owned(),
                value: Some(options.cluster_option(name)?),
                hub_id: hub.get(),
                is_implied: false,
                allows_plaintext: name == SMTP_URL && options.insecure_plaintext == Some(true),
            })
        };
        Self(names().filter_map(given).collect())
    }

    /// Notes that the operator has typed only these options. The others come from a preset or from the data folder.
    pub fn with_typed(mut self, typed: &Options) -> Self {
        for option in &mut self.0 {
            option.is_implied |= typed.cluster_option(&option.name).is_none();
        }
        self
    }
}

impl fmt::Debug for StartOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.0.iter().map(|option| (&option.name, shown_value(option)))).finish()
    }
}

/// Returns whether this is a mail server that has come from a backup, and whose password has not been entered again.
pub fn lacks_password(option: &v1::ClusterOption) -> bool {
    option.name == SMTP_URL && option.value.as_ref().is_some_and(|url| url.contains(LOST_PASSWORD))
}

/// Returns the value of an option as logs and answers may show it.
pub fn shown_value(option: &v1::ClusterOption) -> Option<String> {
    let value = option.value.as_deref()?;
    Some(if option.name == SMTP_URL && !lacks_password(option) { masked(value) } else { value.to_owned() })
}
