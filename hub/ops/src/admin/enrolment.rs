//! Gives a new hub its id and the group's secrets, in exchange for a hub code.

use bytes::Bytes;
use loop_hub_consensus::log::{AgreedLog, PROPOSE_WITHIN, ProposeError};
use loop_net::{callers::OverTls, join_code::hash_of_hub_token, live::Live, secret::Secret};
use loop_proto::{
    credentials,
    v1::{
        self, JoinCodeState,
        command::Body,
        enrolment_service_server::{EnrolmentService, EnrolmentServiceServer},
    },
};
use tokio::time::Instant;
use tonic::{Request, Response, Status, service::Routes};

/// Strangers reach this service, and a request holds one hash.
const REQUEST_BYTES_MAX: usize = 256;

/// Serves new hubs.
pub struct Enrolment {
    /// Where codes are known and spent.
    pub log: AgreedLog,
    /// Where this hub accepts other hubs.
    pub hub_addr: String,
    /// The options that all hubs share, as TOML.
    pub shared_options: Live<Secret>,
}

impl Enrolment {
    /// Adds the service.
    pub fn mount(self, routes: Routes) -> Routes {
        routes.add_service(EnrolmentServiceServer::new(self).max_decoding_message_size(REQUEST_BYTES_MAX))
    }
}

#[tonic::async_trait]
impl EnrolmentService for Enrolment {
    async fn enrol(&self, request: Request<v1::EnrolRequest>) -> Result<Response<v1::EnrolReply>, Status> {
        if request.extensions().get::<OverTls>().is_none() {
            return Err(Status::failed_precondition("the group's secrets are sent by TLS only"));
        }
        let code = credentials::join_token(request.metadata()).and_then(|token| hash_of_hub_token(&token));
        let code = code.ok_or_else(|| refusal(JoinCodeState::Unspecified))?;
        let claimant = request.into_inner().claimant;
        let hash = <[u8; 32]>::try_from(claimant.as_ref())
            .map_err(|_| Status::invalid_argument("a claimant has 32 bytes"))?;
        // The code may have been made at another hub a moment ago. What is not valid never reaches the log.
        let fresh = self.log.fresh(Instant::now() + PROPOSE_WITHIN).await;
        fresh.map_err(|stale| Status::unavailable(stale.to_string()))?;
        if self.log.are_codes_suspect() {
            return Err(Status::unavailable(
                "the hubs are changing their secrets: ask for a new code in a minute",
            ));
        }
        let now = self.log.now();
        let (_, node_id) =
            self.log.read(|state| state.join_codes().hub_seat(&code, &hash, now)).map_err(refusal)?;
        let redeem = v1::RedeemHubCode { code: Bytes::copy_from_slice(&code), claimant };
        self.log.propose(Body::RedeemHubCode(redeem), PROPOSE_WITHIN).await.map_err(|error| match error {
            ProposeError::Rejected(no) => refusal(
                i32::try_from(no.current).ok().and_then(|state| state.try_into().ok()).unwrap_or_default(),
            ),
            error => Status::unavailable(error.to_string()),
        })?;
        tracing::info!(hub = node_id, "a new hub has redeemed its code");
        let (join, options) = (self.hub_addr.clone(), self.shared_options.expose().to_owned());
        Ok(Response::new(v1::EnrolReply { node_id, join, options }))
    }
}

fn refusal(state: JoinCodeState) -> Status {
    let why = match state {
        JoinCodeState::Used => "was used already",
        JoinCodeState::Expired => "has expired",
        JoinCodeState::Revoked => "was revoked",
        JoinCodeState::Unspecified | JoinCodeState::Good => {
            "is no code for a hub of this group; one for a peer admits no hub"
        }
    };
    Status::not_found(format!("this code {why}. `hubctl hub invite` makes a new one"))
}
