//! The questions of `secrets.proto`, which hubs up to release 0.4.0 do not know.

use loop_net::secret::Secret;
use loop_proto::v1;

use super::{
    admin::{Admin, Client},
    backups::{if_known, known},
    error::AdminError,
};

impl Admin {
    /// Replaces the secrets in the state, or only says whom that would affect.
    pub async fn rotate(
        &self,
        scope: v1::RotationScope,
        dry_run: bool,
    ) -> Result<v1::RotateReply, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.rotate(request).await) };
        known(self.ask(v1::RotateRequest { scope: Some(scope), dry_run }, ask).await?)
    }

    /// Returns what the hubs say about their secrets. With a new admin token, they also begin to replace them.
    pub async fn hub_secrets(&self, new_token: Option<&Secret>) -> Result<Vec<v1::HubSecrets>, AdminError> {
        let admin_token = new_token.map_or("", Secret::expose).to_owned();
        let ask = |mut hub: Client, request| async move { if_known(hub.replace_hub_secrets(request).await) };
        Ok(known(self.ask(v1::ReplaceHubSecretsRequest { admin_token }, ask).await?)?.hubs)
    }
}
