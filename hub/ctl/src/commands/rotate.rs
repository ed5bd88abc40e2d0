//! `hubctl rotate`: replaces the server's secrets after a leak.

use std::{
    io::{Read, Write},
    time::Duration,
};

use data_encoding::HEXLOWER;
use loop_admin::{Admin, AdminError};
use loop_net::{io::Io, secret::Secret, tls::MARK};
use loop_proto::v1::{self, HubSecrets, archive_request::Action};
use tokio::time::{Instant, sleep};

use super::environment::Run;
use crate::{
    args::rotate::RotateArgs,
    view::{RotationView, rotation_warning},
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A hub that has not answered for so long is not just restarting.
const RESTARTS_WITHIN: Duration = Duration::from_secs(20);
/// Each hub restarts twice, and a large one reads its state for a while.
const REPLACED_WITHIN: Duration = Duration::from_secs(600);
const PEERS_BACK_WITHIN: Duration = Duration::from_secs(8);
/// The command waits this long for the new archive. A large one takes longer, and the hubs go on by themselves.
const ARCHIVED_WITHIN: Duration = Duration::from_secs(60);

/// Returns a client once the hubs have finished the work of an interrupted command, which changes the token in their data folders.
pub(super) async fn after_earlier_rotation(
    connect: impl Fn() -> Result<Admin, AdminError>,
) -> Result<Admin, AdminError> {
    let mut until = Instant::now() + RESTARTS_WITHIN;
    let mut seen = Vec::new();
    let mut was_refused = false;
    loop {
        let admin = connect()?;
        let is_over = match admin.hub_secrets(None).await {
            Ok(hubs) => {
                // A hub that has changed shows that the rotation goes on.
                if std::mem::replace(&mut seen, hubs.clone()) != hubs {
                    until = Instant::now() + RESTARTS_WITHIN;
                }
                HubSecrets::unsettled_among(&hubs).is_none()
                    || hubs.iter().any(|hub| !hub.obstacle.is_empty())
            }
            Err(AdminError::Unreachable { .. }) => false,
            // The token may have changed since it was read.
            Err(_) => std::mem::replace(&mut was_refused, true),
        };
        if is_over || Instant::now() >= until {
            return Ok(admin);
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn rotate(&mut self, args: &RotateArgs) -> Result<(), AdminError> {
        let scope = v1::RotationScope {
            has_new_group_secret: args.all || args.accounts,
            replaces_sign_on_keys: args.sign_on_keys,
        };
        let hubs = if args.all { self.admin.hub_secrets(None).await? } else { Vec::new() };
        if let Some(why) = HubSecrets::obstacle_among(&hubs) {
            return Err(AdminError::Impossible(format!("nothing was changed, because {why}")));
        }
        if !args.yes {
            let effects = self.admin.rotate(scope, true).await?;
            self.confirm(
                &format!("{}\n\nThis cannot be undone.", rotation_warning(&effects, &hubs, self.width)),
                "rotate",
            )?;
        }
        if !args.all {
            let effects = self.admin.rotate(scope, false).await?;
            return self.print(&RotationView::new(&effects, &[]));
        }

        // The archive has Raft's log, so the new key of messages must come after the new recovery key.
        let admin_token = self.replace_hub_secrets().await?;
        let effects = until_answered(async || self.admin.rotate(scope, false).await).await?;
        let mut view = RotationView { admin_token: Some(admin_token), ..RotationView::new(&effects, &hubs) };
        if effects.has_archive {
            let archive = until_answered(async || self.admin.archive(Action::Enable(true)).await).await?;
            view.recovery_key = Some(archive.recovery_key);
            view.is_archived = self.is_archived_soon(archive.written_index).await;
        }
        // The new secrets must be printed even if this question fails. Peers may also keep copies while the archive is off.
        view.note_former_key(&self.admin.rotate(scope, true).await.unwrap_or(effects));
        self.print(&view)
    }

    /// Returns the new admin token, with the hubs' new key behind it, once no hub accepts the former secrets.
    async fn replace_hub_secrets(&mut self) -> Result<String, AdminError> {
        let mut random = [0; 32];
        Io::system().fill_random(&mut random);
        let token = Secret::from(HEXLOWER.encode(&random));
        // An operator at another machine would otherwise be locked out by an interruption.
        writeln!(
            self.env.err,
            "The hubs restart now. If this command is interrupted, run it again. Their admin token may then be {}",
            token.expose()
        )?;
        match self.admin.hub_secrets(Some(&token)).await {
            // The hub may have restarted before its answer was sent.
            Ok(_) | Err(AdminError::Unreachable { .. }) => {}
            Err(error) => return Err(error),
        }
        self.admin = self.admin.showing(token.clone());

        let until = Instant::now() + REPLACED_WITHIN;
        loop {
            let why = match self.admin.hub_secrets(None).await {
                Ok(hubs) => match HubSecrets::unsettled_among(&hubs) {
                    Some(why) => why,
                    None => {
                        return Ok(format!(
                            "{}{MARK}{}",
                            token.expose(),
                            hubs.first().map_or("", |hub| &hub.key)
                        ));
                    }
                },
                Err(error) => error.to_string(),
            };
            if Instant::now() >= until {
                return Err(AdminError::Unfinished(format!(
                    "the secrets are not replaced yet: {why}. Then run this again"
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the connected peers have replaced their archives. Returns whether one has the new archive up to this entry.
    async fn is_archived_soon(&self, index: u64) -> bool {
        let began = Instant::now();
        loop {
            let copies = self.admin.archive(None).await.map(|archive| archive.copies).unwrap_or_default();
            let former =
                self.admin.rotate(Default::default(), true).await.unwrap_or_default().peers_with_former_key;
            let mut awaited = copies.iter().filter(|copy| former.contains(&copy.peer_id));
            let is_archived = copies.iter().any(|copy| copy.verified_index >= index);
            // Peers need some seconds to find their hubs again.
            let are_others_away = began.elapsed() > PEERS_BACK_WITHIN
                && awaited.all(|copy| copy.condition() == v1::ArchiveCondition::Away);
            if is_archived && former.is_empty() || are_others_away || began.elapsed() > ARCHIVED_WITHIN {
                return is_archived;
            }
            sleep(POLL_INTERVAL * 2).await;
        }
    }
}

/// Asks again while the hubs elect a leader after their restarts.
async fn until_answered<T>(ask: impl AsyncFn() -> Result<T, AdminError>) -> Result<T, AdminError> {
    let until = Instant::now() + RESTARTS_WITHIN;
    loop {
        match ask().await {
            Err(AdminError::Unreachable { .. }) if Instant::now() < until => sleep(POLL_INTERVAL).await,
            outcome => return outcome,
        }
    }
}
