//! Shows the hubs' time, and takes an operator's word that it is right.

use loop_proto::v1::{self, command::Body};
use tonic::Status;

use super::{
    changes::{fresh, propose},
    context::AdminContext,
    refusal::Asked,
};

pub(super) async fn serve(cx: &AdminContext, request: v1::ClockRequest) -> Result<v1::ClockReply, Status> {
    fresh(cx).await?;
    let clocks =
        || cx.log.clocks().ok_or_else(|| Status::unavailable("the clocks of most hubs are not known yet"));
    if request.confirm {
        let set = v1::SetClock { now_ms: clocks()?.0, confirmed: true };
        propose(cx, cx.log.new_request(), Body::SetClock(set), Asked::Bounds, None).await?;
        tracing::warn!(now_ms = set.now_ms, "an operator has confirmed the time");
        fresh(cx).await?;
    }
    let (log_ms, unconfirmed_ms) = cx.log.read(|state| (state.now().0, state.clock().unconfirmed_ms()));
    Ok(v1::ClockReply { clocks_ms: clocks()?.0, log_ms, unconfirmed_ms })
}
