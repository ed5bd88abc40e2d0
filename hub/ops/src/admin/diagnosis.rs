//! Answers whether the server works now, and whether it would after an operator's order.

use loop_proto::v1::{self, command::Body};
use loop_raft_store::machine::apply_command;

use super::{changes::caught_up, context::AdminContext, members, overview};

/// Makes the status, the overview and the diagnosis from one report.
pub(super) async fn diagnose(cx: &AdminContext) -> v1::DiagnoseReply {
    cx.health.wait_out_stall().await;
    let report = cx.health.diagnose();
    v1::DiagnoseReply {
        overview: Some(overview::overview(cx, &report)),
        status: Some(members::status_with(cx, report.health)),
        diagnosis: Some(report.diagnosis),
        counted_memory_bytes: cx.health.counted_memory_bytes(),
    }
}

/// Applies the order to a copy of the state, and returns the requests that would begin to fail.
pub(super) async fn preview_peer_state(
    cx: &AdminContext,
    peer_id: u32,
    state: v1::PeerState,
) -> Vec<v1::RefusedRequest> {
    let (mut copy, _) = caught_up(cx).await.log.state().copy();
    let command = v1::Command {
        request_id: cx.log.new_request().0.to_vec().into(),
        at_ms: copy.now().0,
        body: Some(Body::SetPeerState(v1::SetPeerState { peer_id, state: state.into() })),
    };
    // An order that the log would reject changes nothing, and fails when it is given.
    apply_command(&mut copy, command);
    cx.health.newly_refused(&copy)
}
