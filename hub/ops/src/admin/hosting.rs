//! Carries out the choice between "only my own sites" and "anybody's", by setting the policy for sites.

use std::time::Duration;

use loop_net::seldom::Seldom;
use loop_proto::v1::{self, site_request::Action};
use loop_raft_store::machine::{Hosting, HubState};
use tokio::time::sleep;
use tonic::Status;

use super::{
    changes::{fresh, fresh_once_founded},
    context::AdminContext,
    open_choice, sites,
};

/// Only a restore can undo the choice.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Restricts the server to the operator's own sites, or opens it to anybody.
pub(super) async fn choose(cx: &AdminContext, is_open: bool) -> Result<(), Status> {
    fresh_once_founded(cx).await?;
    let before = cx.log.read(|state| state.sites().policy().cloned()).unwrap_or_default();
    let creators = if is_open { "accounts" } else { "operator" };
    let policy =
        v1::SitePolicy { enabled: true, creators: creators.to_owned(), sites_only: !is_open, ..before };

    // Only the switch to sites-only closes Socket.IO, and an earlier release may have made that switch.
    if policy.sites_only && before.sites_only && !before.closes_realtime {
        set_policy(cx, v1::SitePolicy { sites_only: false, ..policy.clone() }).await?;
        fresh(cx).await?;
    }
    set_policy(cx, policy).await?;
    if is_open {
        open_choice::record(cx).await?;
    }
    tracing::info!(is_open, "an operator has chosen whose chats this server hosts");
    fresh(cx).await
}

async fn set_policy(cx: &AdminContext, policy: v1::SitePolicy) -> Result<(), Status> {
    sites::manage(cx, v1::SiteRequest { action: Some(Action::SetPolicy(policy)), ..Default::default() })
        .await
        .map(drop)
}

/// Makes the choice of `--serve` whenever the server has none. It runs until the future is dropped.
pub async fn choose_at_start(cx: AdminContext, is_open: bool) {
    let wanted = if is_open { Hosting::Anybody } else { Hosting::OwnSites };
    let mut has_warned = false;
    let mut failures = Seldom::default();
    loop {
        let hosting = cx.log.read(HubState::chosen_hosting);
        // This hub may not have applied an earlier choice yet.
        if hosting == Hosting::Unchosen
            && fresh(&cx).await.is_ok()
            && cx.log.read(HubState::chosen_hosting) == hosting
        {
            if let Err(error) = choose(&cx, is_open).await
                && failures.is_due(error.message())
            {
                tracing::warn!(why = error.message(), "--serve has no effect yet, and the hub keeps trying");
            }
        } else if ![Hosting::Unchosen, wanted].contains(&hosting) && !std::mem::replace(&mut has_warned, true)
        {
            tracing::warn!(
                in_force = hosting.label(),
                "--serve has no effect, because the choice has been made otherwise: change it in the dashboard"
            );
        }
        sleep(CHECK_EVERY).await;
    }
}
