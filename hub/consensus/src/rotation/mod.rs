//! Replaces the group secret and the admin token on all hubs. These never pass through Raft, whose log the archive has.
//!
//! A hub first restarts with the new secrets, and still accepts the former group secret. It passes the new ones on. Once all hubs
//! have them, it restarts without the former one. So any two hubs accept each other at every moment, and after a crash the hubs go
//! on by themselves. `docs/design/secrets.md` explains the design.

mod steps;

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures::future::{BoxFuture, join_all};
use loop_net::{secret::Secret, tls::Authority};
use loop_proto::{
    problems::Action,
    v1::{self, command::Body, hub_service_client::HubServiceClient},
};
use loop_raft_store::raft_node::HubRaftNode;
use tokio::time::timeout;
use tonic::Status;

use self::steps::Step;
pub use crate::group::secrets::{OwnSecrets, SecretStore, SharedSecrets};
use crate::{
    duties::{self, Duty, Failure, RunsOn, Work},
    group::Group,
    log::{AgreedLog, PROPOSE_WITHIN},
};

const ROTATION: Duty = Duty {
    name: "rotation",
    about: "finishes a change of the group secret or the admin token",
    runs_on: RunsOn::EveryHub,
    every: Duration::from_secs(3600),
    patience: Duration::from_secs(120),
    remedy: Action::CheckHubs,
};
/// This is the pause between two steps, while something is left to do.
const STEP_EVERY: Duration = Duration::from_millis(300);
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// Returns what all hubs say about their secrets, ordered by id.
pub async fn survey(group: &Group) -> Vec<v1::HubSecrets> {
    let ask = |node: v1::HubNode| offer_to(group, node.node_id, v1::SecretsOffer::default());
    let mut all = join_all(group.others().into_iter().map(ask)).await;
    all.push(describe(group));
    all.sort_by_key(|hub| hub.hub_id);
    all
}

/// Begins a rotation at this hub. The caller has checked that all hubs can take part.
pub fn begin(group: &Group, group_secret: Secret, admin_token: Secret) -> Result<(), Status> {
    let has_others = !group.others().is_empty();
    let awaited_hubs = group.all().into_iter().map(|node| node.node_id).filter(|_| has_others).collect();
    store(group, &SharedSecrets { group_secret, admin_token, awaited_hubs })
}

/// Answers another hub, and takes the secrets that it offers if they are due.
pub fn take_offer(group: &Group, offer: v1::SecretsOffer) -> Result<v1::HubSecrets, Status> {
    if let Some(own) = group.secrets.get().filter(|_| !offer.group_secret.is_empty()) {
        let group_secret = Secret::from(offer.group_secret);
        let offered = Authority::of(&group_secret).key().to_string();
        if steps::takes(&own.key, own.former_key.as_deref(), &offered, &offer.replaces) {
            store(
                group,
                &SharedSecrets {
                    group_secret,
                    admin_token: offer.admin_token.into(),
                    awaited_hubs: offer.hub_ids,
                },
            )?;
        }
    }
    Ok(describe(group))
}

fn store(group: &Group, secrets: &SharedSecrets) -> Result<(), Status> {
    let own = group.secrets.get().filter(|own| own.shared.is_ok());
    let own = own.ok_or_else(|| Status::failed_precondition(describe(group).obstacle))?;
    own.replace(secrets)
        .map_err(|error| Status::failed_precondition(format!("cannot store the new secrets: {error}")))?;
    tracing::warn!("this hub has a new group secret and a new admin token, and restarts with them");
    Ok(())
}

fn describe(group: &Group) -> v1::HubSecrets {
    let hub_id = group.own_id();
    let Some(own) = group.secrets.get() else {
        let obstacle = "it has no group secret, or is not run by the program loop-hub".to_owned();
        return v1::HubSecrets { hub_id, obstacle, ..Default::default() };
    };
    // No other hub may finish while a code that this hub's former token has made is still valid.
    let is_in_between = *own.is_restarting.lock() || own.has_stale_codes.load(Ordering::Relaxed);
    v1::HubSecrets {
        hub_id,
        key: if is_in_between { String::new() } else { own.key.clone() },
        accepts_former: own.accepts_former,
        is_rotating: own.former_key.is_some(),
        obstacle: own.shared.as_ref().err().cloned().unwrap_or_default(),
        other_secrets: own.other_secrets.clone(),
    }
}

/// Returns the hub's answer. If it gives none, the result has no key.
async fn offer_to(group: &Group, hub_id: u64, offer: v1::SecretsOffer) -> v1::HubSecrets {
    let asked = async { HubServiceClient::new(group.channel(hub_id)?).offer_secrets(offer).await.ok() };
    let answer = timeout(ANSWER_WITHIN, asked).await.ok().flatten();
    v1::HubSecrets { hub_id, ..answer.map(tonic::Response::into_inner).unwrap_or_default() }
}

/// Finishes what this hub's start has found unfinished. It returns at once if there is nothing.
pub async fn finish(group: Arc<Group>, log: AgreedLog, raft: HubRaftNode) {
    let Some(own) = group.secrets.get().filter(|own| own.are_codes_suspect()) else { return };
    let started_at_ms = group.own_clock_ms();
    duties::run(&ROTATION, &log, &raft, &|| {
        Box::new(Finishing { group: &group, log: &log, own, started_at_ms })
    })
    .await;
}

struct Finishing<'a> {
    group: &'a Group,
    log: &'a AgreedLog,
    own: &'a OwnSecrets,
    started_at_ms: u64,
}

impl Work for Finishing<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            // This also makes sure that the list of hubs is current.
            self.log.fresh(self.log.deadline(ANSWER_WITHIN)).await.map_err(Failure::retry)?;
            if self.own.has_stale_codes.load(Ordering::Relaxed) {
                self.revoke_codes().await?;
            }
            match (&self.own.shared, &self.own.former_key) {
                (Ok(shared), Some(former_key)) if !*self.own.is_restarting.lock() => {
                    self.step(shared, former_key).await
                }
                _ => Ok(()),
            }
        })
    }

    fn pause(&self) -> Option<Duration> {
        self.own.are_codes_suspect().then_some(STEP_EVERY)
    }
}

impl Finishing<'_> {
    /// Revokes the codes from before this hub's start, because a code for a hub would yield the new admin token.
    async fn revoke_codes(&self) -> Result<(), Failure> {
        let stale: Vec<u32> = self.log.read(|state| {
            let codes = state
                .open_join_codes()
                .filter(|(_, code)| code.hub.is_some() || code.made_at.0 < self.started_at_ms);
            codes.map(|(number, _)| number).collect()
        });
        for number in stale {
            let revoke = Body::RevokeJoinCode(v1::RevokeJoinCode { number });
            self.log.propose(revoke, PROPOSE_WITHIN).await.map_err(Failure::retry)?;
            tracing::warn!(
                code = number,
                "an unused join code is revoked, because the admin token has changed"
            );
        }
        self.log.fresh(self.log.deadline(ANSWER_WITHIN)).await.map_err(Failure::retry)?;
        self.own.store.note_codes_revoked().map_err(Failure::retry)?;
        self.own.has_stale_codes.store(false, Ordering::Relaxed);
        Ok(())
    }

    async fn step(&self, shared: &SharedSecrets, former_key: &str) -> Result<(), Failure> {
        let own = describe(self.group);
        let mut others = survey(self.group).await;
        // Whoever has joined since the rotation began may have used the leaked secrets for that.
        others.retain(|hub| hub.hub_id != own.hub_id && shared.awaited_hubs.contains(&hub.hub_id));

        match steps::next(&own, &others) {
            Step::WaitFor(hub) => Err(Failure::retry(format!(
                "the former group secret works until h{hub} has answered and restarted"
            ))),
            Step::Offer(hub) => {
                let offer = v1::SecretsOffer {
                    replaces: former_key.to_owned(),
                    group_secret: shared.group_secret.expose().to_owned(),
                    admin_token: shared.admin_token.expose().to_owned(),
                    hub_ids: shared.awaited_hubs.clone(),
                };
                offer_to(self.group, hub, offer).await;
                let obstacle =
                    others.iter().find(|other| other.hub_id == hub).map_or("", |other| &other.obstacle);
                Err(Failure::retry(
                    format!("the former group secret works until h{hub} has taken the new one. {obstacle}")
                        .trim_end(),
                ))
            }
            Step::Finish => {
                self.own
                    .replace(&SharedSecrets { awaited_hubs: Vec::new(), ..shared.clone() })
                    .map_err(Failure::retry)?;
                tracing::info!(
                    "all hubs have the new secrets, so this one restarts without the former group secret"
                );
                Ok(())
            }
        }
    }
}
