//! The questions of `secrets.proto`, with which secrets are replaced.

use loop_net::secret::Secret;
use loop_proto::v1;

use super::{
    admin::{Admin, ask},
    error::AdminError,
};

impl Admin {
    /// Replaces the secrets in the state, or only says whom that would affect.
    pub async fn rotate(
        &self,
        scope: v1::RotationScope,
        dry_run: bool,
    ) -> Result<v1::RotateReply, AdminError> {
        ask!(self, rotate, v1::RotateRequest { scope: Some(scope), dry_run })
    }

    /// Returns what the hubs say about their secrets. With a new admin token, they also begin to replace them.
    pub async fn hub_secrets(&self, new_token: Option<&Secret>) -> Result<Vec<v1::HubSecrets>, AdminError> {
        let admin_token = new_token.map_or("", Secret::expose).to_owned();
        Ok(ask!(self, replace_hub_secrets, v1::ReplaceHubSecretsRequest { admin_token })?.hubs)
    }
}
