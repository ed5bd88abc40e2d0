//! The dashboard's answers and orders: those that hubctl gets and gives, for whom hubctl's guard lets through.

use std::sync::Arc;

use futures::future::BoxFuture;
use http::request::Parts;
use loop_hub_gateway::{
    desk::{Desk, NoOperator},
    setup::Setup,
};
use loop_proto::{ids::ForumKey, v1};
use tonic::{Request, Status, metadata::MetadataMap};

use super::{changes, context::AdminContext, evidence, guard::Refused, invitations, lists, plan};

struct OperatorsDesk {
    cx: AdminContext,
}

/// For the HTTP server of operators.
pub fn desk(cx: AdminContext) -> Arc<dyn Desk> {
    Arc::new(OperatorsDesk { cx })
}

impl Desk for OperatorsDesk {
    fn admits(&self, request: &Parts) -> Result<(), NoOperator> {
        let shown = MetadataMap::from_headers(request.headers.clone());
        let call = Request::from_parts(shown, request.extensions.clone(), ());
        self.cx.guard.check(&call).map_err(|refused| match refused {
            Refused::Stranger(_) => NoOperator::Stranger,
            Refused::TooManyTries(seconds) => NoOperator::TooManyTries(seconds),
        })
    }

    fn setup(&self) -> &dyn Setup {
        &self.cx
    }

    fn peers(&self) -> BoxFuture<'_, Vec<v1::PeerInfo>> {
        Box::pin(lists::peers(&self.cx))
    }

    fn moves(&self, limit: u32) -> Vec<v1::InvitationInfo> {
        invitations::list(&self.cx, v1::ListInvitationsRequest { open_only: true, limit }).invitations
    }

    fn evidence(&self) -> Vec<v1::EvidenceInfo> {
        evidence::list(&self.cx).cases
    }

    fn forums(&self, which: v1::ListForumsRequest) -> BoxFuture<'_, v1::ListForumsReply> {
        Box::pin(lists::forums(&self.cx, which))
    }

    fn forum(&self, key: ForumKey) -> Option<v1::ForumInfo> {
        let which = Some(v1::show_forum_request::Which::Key(key.0.to_vec().into()));
        lists::forum(&self.cx, v1::ShowForumRequest { which, people: false }).ok()
    }

    fn titles(&self, forum_ids: Vec<u32>) -> BoxFuture<'_, Vec<v1::ForumTitle>> {
        Box::pin(lists::titles(&self.cx, forum_ids))
    }

    fn erasure(&self, request: v1::SiteRequest) -> BoxFuture<'_, Result<v1::SiteReply, Status>> {
        Box::pin(super::sites::manage(&self.cx, request))
    }

    fn plan(&self) -> BoxFuture<'_, Result<v1::ShowPlanReply, Status>> {
        Box::pin(async move { plan::show(&self.cx, &Request::new(v1::ShowPlanRequest {})).await })
    }

    fn carry_out(&self, steps: Vec<v1::PlannedStep>) -> BoxFuture<'_, Result<u32, Status>> {
        let request = Request::new(v1::CarryOutPlanRequest { steps });
        Box::pin(async move { Ok(plan::carry_out(&self.cx, &request).await?.taken) })
    }

    fn move_forum(&self, request: v1::MoveForumRequest) -> BoxFuture<'_, Result<(), Status>> {
        Box::pin(async move { changes::move_forum(&self.cx, request).await.map(drop) })
    }

    fn reverse_forum(&self, request: v1::ReverseForumRequest) -> BoxFuture<'_, Result<(), Status>> {
        Box::pin(async move { changes::reverse_forum(&self.cx, request).await.map(drop) })
    }

    fn set_peer_state(&self, peer_id: u32, state: v1::PeerState) -> BoxFuture<'_, Result<(), Status>> {
        let request = v1::ChangePeerStateRequest { peer_id, state: state.into() };
        Box::pin(async move {
            let reply = changes::peer_state(&self.cx, request).await?;
            match reply.blocked.first().filter(|_| state == v1::PeerState::Draining) {
                None => Ok(()),
                Some(blocked) => Err(Status::failed_precondition(format!(
                    "p{peer_id} is draining, but the drain is stuck: no other peer can take f{}. It continues when one can; \
                     add or start a peer, or resume this one",
                    blocked.forum_id
                ))),
            }
        })
    }
}
