//! Answers `hubctl rotate`, and notes when operators are given secrets.

use data_encoding::HEXLOWER;
use loop_hub_consensus::{log::ProposeError, rotation};
use loop_net::{secret::Secret, tls::MARK};
use loop_proto::v1::{self, RejectionCode, extension::Command};
use tonic::Status;

use super::{
    changes::{fresh, fresh_once_founded, not_made, propose},
    context::AdminContext,
    refusal::Asked,
};
use crate::agreement::TRIED_FOR;

/// Replaces the secrets in the state. The reply says whom that affects.
pub(super) async fn rotate(cx: &AdminContext, request: v1::RotateRequest) -> Result<v1::RotateReply, Status> {
    fresh_once_founded(cx).await?;
    let scope = request.scope.unwrap_or_default();
    let mut effects = cx.log.read(|state| state.rotation_effects(scope));
    let keepers = cx.log.read(|state| cx.mesh.presence.with_former_archive(state));
    effects.peers_with_archive_set_aside = keepers.into_iter().map(|peer| peer.get()).collect();
    if request.dry_run {
        return Ok(effects);
    }
    // A hub with the former group secret would archive the new key under the former recovery key.
    let hubs = rotation::survey(&cx.mesh.group).await;
    if let Some(hub) = hubs.iter().find(|hub| hub.is_rotating) {
        return Err(Status::failed_precondition(still_rotating(hub)));
    }
    if let Some(hub) = hubs.iter().find(|hub| hub.accepts_former && scope.has_new_group_secret) {
        return Err(Status::failed_precondition(format!(
            "whoever has the former group secret could get the new keys from h{}: first move that secret from --group-secret-old to \
             --group-secrets-revoked",
            hub.hub_id
        )));
    }

    loop {
        let command = v1::RotateSecrets { seed: random(cx).to_vec().into(), scope: Some(scope) };
        match cx.log.propose(Command::RotateSecrets(command), TRIED_FOR).await {
            Ok(()) => break,
            // The new key has the id of a former one.
            Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::NotCaughtUp => {}
            Err(error) => return Err(not_made(cx, &error, Asked::Account, None)),
        }
    }
    tracing::warn!("an operator has rotated the secrets of the state");
    fresh(cx).await?;
    Ok(effects)
}

/// Begins to replace the group secret and the admin token. Without a token, it only reports on the hubs.
pub(super) async fn replace_hub_secrets(
    cx: &AdminContext,
    request: v1::ReplaceHubSecretsRequest,
) -> Result<v1::ReplaceHubSecretsReply, Status> {
    let admin_token = Secret::from(request.admin_token);
    if admin_token.expose().is_empty() {
        return Ok(reply(cx, rotation::survey(&cx.mesh.group).await));
    }
    if !admin_token.is_bearer() || admin_token.expose().contains(MARK) {
        return Err(Status::invalid_argument("an admin token has 16 to 256 visible ASCII characters"));
    }

    fresh_once_founded(cx).await?;
    let hubs = rotation::survey(&cx.mesh.group).await;
    if let Some(why) = v1::HubSecrets::obstacle_among(&hubs) {
        return Err(Status::failed_precondition(why));
    }
    // If hubctl is interrupted, status must say that the rest is still to do.
    propose(cx, cx.log.new_request(), Command::BeginRotation(true), Asked::Account, None).await?;
    rotation::begin(&cx.mesh.group, HEXLOWER.encode(&random(cx)).into(), admin_token)?;
    Ok(reply(cx, hubs))
}

/// Adds the mail password to the secrets that no rotation replaces. Each hub knows it from the cluster's configuration.
fn reply(cx: &AdminContext, mut hubs: Vec<v1::HubSecrets>) -> v1::ReplaceHubSecretsReply {
    for hub in hubs.iter_mut().filter(|_| cx.chat.sends_mail()) {
        hub.other_secrets.push("--smtp-url".to_owned());
    }
    v1::ReplaceHubSecretsReply { hubs }
}

fn still_rotating(hub: &v1::HubSecrets) -> String {
    format!(
        "h{} has not finished replacing the group secret: `hubctl duties` says what it waits for",
        hub.hub_id
    )
}

fn random(cx: &AdminContext) -> [u8; 32] {
    let mut bytes = [0; 32];
    cx.io.fill_random(&mut bytes);
    bytes
}

/// Logs that somebody reads what a backup has, and lets every hub's dashboard show that.
pub(super) fn note_backup_begun(cx: &AdminContext) {
    tracing::info!(
        "an operator or a daily duty makes a backup, which has the key of private messages and the sites' keys"
    );
    count(cx, v1::Disclosures { backups: 1, recovery_keys: 0 });
}

/// Does the same for the recovery key.
pub(super) fn note_recovery_key_shown(cx: &AdminContext) {
    tracing::info!("an operator was shown the recovery key");
    count(cx, v1::Disclosures { backups: 0, recovery_keys: 1 });
}

/// Nobody waits for this, because a backup must also work without a majority.
fn count(cx: &AdminContext, more: v1::Disclosures) {
    let log = cx.log.clone();
    tokio::spawn(async move { log.propose(Command::Disclose(more), TRIED_FOR).await });
}
