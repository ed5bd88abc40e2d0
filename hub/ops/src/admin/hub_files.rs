//! Has every hub check its own snapshot and log, for `hubctl check`.

use futures::future::join_all;
use loop_hub_consensus::raft::OWN_FILES;
use loop_proto::{
    problems::HUB_FILES_CHECKED_WITHIN,
    v1::{self, hub_service_client::HubServiceClient},
};
use tokio::time::timeout;

use super::context::AdminContext;

/// What has come of asking one hub.
enum Outcome {
    Checked(v1::RunDutyReply),
    Unanswered,
    /// The hub is down. Its next start reads its files.
    Skipped,
}

pub(super) async fn check(cx: &AdminContext) -> v1::CheckHubsReply {
    let hubs: Vec<u64> = cx.mesh.group.all().into_iter().map(|node| node.node_id).collect();
    let outcomes = join_all(hubs.iter().map(|hub| timeout(HUB_FILES_CHECKED_WITHIN, ask(cx, *hub)))).await;

    let mut reply = v1::CheckHubsReply::default();
    for (hub, outcome) in hubs.into_iter().zip(outcomes) {
        match outcome.unwrap_or(Outcome::Unanswered) {
            Outcome::Checked(checked) => reply.hubs.push(v1::RunDutyReply { hub, ..checked }),
            Outcome::Unanswered => reply.unanswered.push(hub),
            Outcome::Skipped => {}
        }
    }
    reply
}

async fn ask(cx: &AdminContext, hub: u64) -> Outcome {
    let group = &cx.mesh.group;
    if hub == group.own_id() {
        return group.duties.run_now(OWN_FILES.name).await.map_or(Outcome::Skipped, Outcome::Checked);
    }
    let Some(channel) = group.channel(hub).filter(|_| group.reaches(hub)) else { return Outcome::Skipped };
    let request = v1::RunDutyRequest { name: OWN_FILES.name.to_owned() };
    match HubServiceClient::new(channel).run_duty(request).await {
        Ok(reply) => Outcome::Checked(reply.into_inner()),
        Err(_) => Outcome::Unanswered,
    }
}
