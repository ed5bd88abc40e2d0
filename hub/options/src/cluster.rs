//! The options that have one value for a whole cluster, and access to them by name.

use crate::{
    error::{ConfigError, invalid},
    options::Options,
};

/// The option whose value has a password.
pub const SMTP_URL: &str = "smtp-url";
/// The option that names the sender of mails.
pub const MAIL_FROM: &str = "mail-from";
/// The option that says where links lead.
pub const PUBLIC_URL: &str = "public-url";

macro_rules! cluster_options {
    ($([$($name:literal $field:ident),+])+) => {
        /// The names of these options. Those of one *family* are valid only in certain combinations.
        pub const FAMILIES: &[&[&str]] = &[$(&[$($name),+]),+];

        impl Options {
            /// Returns what a new hub gets by its code: the secrets, and the cluster's options.
            pub fn shared(&self) -> Self {
                Self {
                    join_token: self.join_token.clone(),
                    admin_token: self.admin_token.clone(),
                    group_secret: self.group_secret.clone(),
                    group_secret_old: self.group_secret_old.clone(),
                    group_secrets_revoked: self.group_secrets_revoked.clone(),
                    serve: self.serve,
                    await_restore: self.await_restore,
                    $($($field: self.$field.clone(),)+)+
                    ..Self::default()
                }
            }

            /// Returns the value of one of the cluster's options as text.
            pub fn cluster_option(&self, name: &str) -> Option<String> {
                match name {
                    $($($name => self.$field.as_ref().map(ToString::to_string),)+)+
                    _ => None,
                }
            }

            /// Sets one of the cluster's options. An error quotes neither argument, because either could be a password.
            pub fn set_cluster_option(&mut self, name: &str, value: Option<&str>) -> Result<(), ConfigError> {
                match name {
                    $($($name => match value.map(str::parse).transpose() {
                        Ok(value) => self.$field = value,
                        Err(error) => return invalid(format!("--{name} cannot have this value: {error}")),
                    },)+)+
                    _ => return invalid(format!("a cluster has only these options: {}", FAMILIES.concat().join(", "))),
                }
                Ok(())
            }
        }
    };
}

cluster_options! {
    ["smtp-url" smtp_url, "mail-from" mail_from, "public-url" public_url]
    ["webhook-networks" webhook_networks]
    ["realtime" realtime]
    ["assist" assist]
    ["feed-delay-s" feed_delay_s]
    ["payment-url" payment_url]
    ["plugin-peers" plugin_peers]
    ["replicas" replicas, "replicas-max" replicas_max]
    ["balance" balance]
    ["private-forums" private_forums]
    ["peer-grace-s" peer_grace_s]
    ["peer-probation-s" peer_probation_s]
    ["copy-grace-s" copy_grace_s]
    ["invitation-timeout-s" invitation_timeout_s]
}

/// Returns the names of all options of a cluster.
pub fn names() -> impl Iterator<Item = &'static str> {
    FAMILIES.iter().copied().flatten().copied()
}
