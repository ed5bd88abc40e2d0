//! Shows and changes the cluster's configuration, and tests its mail settings. The dashboard and `hubctl` both come here.

use loop_hub_consensus::log::ProposeError;
use loop_proto::v1::{self, RejectionCode, extension::Command};
use tonic::Status;

use super::{
    accounts,
    changes::{caught_up, fresh, not_made, wait_until_founded},
    context::AdminContext,
    refusal::Asked,
};
use crate::agreement::TRIED_FOR;

/// Each hub that starts may change the configuration at the same moment, and a cluster has at most seven.
const ATTEMPTS_MAX: usize = 8;

pub(super) async fn configure(
    cx: &AdminContext,
    changes: &[v1::OptionChange],
) -> Result<v1::ConfigureReply, Status> {
    if !changes.is_empty() {
        change(cx, changes).await?;
    }
    Ok(v1::ConfigureReply { options: caught_up(cx).await.configuration.refresh() })
}

async fn change(cx: &AdminContext, changes: &[v1::OptionChange]) -> Result<(), Status> {
    wait_until_founded(cx).await;
    for _ in 0..ATTEMPTS_MAX {
        fresh(cx).await?;
        let next = cx.configuration.with_changes(changes).map_err(Status::invalid_argument)?;
        match cx.log.propose(Command::Configure(next), TRIED_FOR).await {
            Ok(_) => return Ok(()),
            Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::NotCaughtUp => {}
            Err(error) => return Err(not_made(cx, &error, Asked::Account, None)),
        }
    }
    Err(Status::unavailable("others keep changing the configuration: ask again"))
}

/// Returns when the mail server has accepted a test mail.
pub(super) async fn send_test_mail(cx: &AdminContext, to: &str) -> Result<v1::TestMailReply, Status> {
    let address = accounts::address(to)?;
    // The settings may have been changed through another hub a moment ago.
    caught_up(cx).await.configuration.refresh();
    cx.chat.send_test_mail(address).await.map_err(Status::failed_precondition)?;
    Ok(v1::TestMailReply {})
}
