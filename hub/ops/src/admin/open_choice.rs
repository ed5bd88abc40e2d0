//! Records that an operator has chosen to serve anybody. A restricted server needs no record, because its policy shows the choice.

use loop_proto::v1::{self, extension::Command};
use loop_raft_store::machine::{Hosting, HubState};
use tonic::Status;

use super::{
    changes::{fresh, propose},
    context::AdminContext,
    refusal::Asked,
};

pub(super) async fn record(cx: &AdminContext) -> Result<(), Status> {
    propose(cx, cx.log.new_request(), Command::OpenByChoice(true), Asked::Bounds, None).await.map(drop)
}

/// Records the choice if the operator is about to set a policy without restrictions.
///
/// This must come before the policy is set, because a server without the record is closed.
pub(super) async fn record_before(cx: &AdminContext, policy: &v1::SitePolicy) -> Result<(), Status> {
    if policy.is_default || Hosting::is_restricted_by(policy) {
        return Ok(());
    }
    fresh(cx).await?;
    if cx.log.read(HubState::hosting) != Hosting::Anybody {
        record(cx).await?;
    }
    Ok(())
}
