//! Join codes: made for somebody's machines, listed, taken back. A code is told once, to whoever has it made.

use loop_hub_fleet::mesh::Mesh;
use loop_net::join_code::{JoinCode, PAGE, SECRET_BYTES, hash_of_hub_token};
use loop_proto::{
    ids::{HubTime, PeerId},
    v1::{self, JoinCodeState, command::Body},
};
use loop_raft_store::machine::join_codes::{self, HUB_VALID_MS_MAX, MakeJoinCode, USES_MAX, VALID_MS_MAX};
use tonic::Status;

use super::{
    changes::{check_owner, propose},
    context::AdminContext,
    refusal::Asked,
};

/// Hubs that a code names. Whoever has reached one of them learns of the others.
const HUBS_MAX: usize = 5;

pub(super) async fn make(
    cx: &AdminContext,
    request: v1::MakeJoinCodeRequest,
) -> Result<v1::MakeJoinCodeReply, Status> {
    let code = new_code(cx)?;
    let v1::MakeJoinCodeRequest { owner, valid_ms, uses } = request;
    check_owner(&owner)?;
    let make = v1::MakeJoinCode { code: code.hash().to_vec().into(), owner: owner.clone(), valid_ms, uses };
    if MakeJoinCode::try_from(make.clone()).is_err() {
        return Err(Status::invalid_argument(format!(
            "a join code is for 1 to {USES_MAX} machines, and for {} days at most",
            VALID_MS_MAX / (24 * 3_600_000)
        )));
    }
    let made = propose(cx, cx.log.new_request(), make, Asked::JoinCode, None).await?;
    tracing::info!(number = made.number, owner, uses, "an operator has made a join code");
    let reply = reply(cx, &code, made, v1::MakeJoinCodeRequest { owner, valid_ms, uses });
    let link = cx.chat.public_url().map(|url| format!("{url}{PAGE}#{}", reply.code)).unwrap_or_default();
    Ok(v1::MakeJoinCodeReply { link, ..reply })
}

pub(super) async fn make_for_hub(cx: &AdminContext, valid_ms: u64) -> Result<v1::MakeJoinCodeReply, Status> {
    let code = new_code(cx)?;
    if !(1..=HUB_VALID_MS_MAX).contains(&valid_ms) {
        return Err(Status::invalid_argument(
            "a code for a hub is valid for an hour at most, because it yields the group's secrets",
        ));
    }
    let hash = hash_of_hub_token(code.hub_token().as_bytes()).unwrap_or_default();
    let node_id_min = cx.mesh.group.all().iter().map(|hub| hub.node_id).max().unwrap_or(0).saturating_add(1);
    let make = v1::MakeHubCode { code: hash.to_vec().into(), valid_ms, node_id_min };
    let made = propose(cx, cx.log.new_request(), make, Asked::JoinCode, None).await?;
    tracing::info!(number = made.number, "an operator has made a code for a hub");
    Ok(reply(cx, &code, made, v1::MakeJoinCodeRequest { owner: "hub".to_owned(), valid_ms, uses: 1 }))
}

fn new_code(cx: &AdminContext) -> Result<JoinCode, Status> {
    let key = cx.group_key.ok_or_else(|| {
        Status::failed_precondition(
            "peers know hubs by the key in a join code, and without --group-secret these hubs have none: start all of them with \
             the same one. Until then peers on this machine join with the hubs' --join-token",
        )
    })?;
    let mut secret = [0; SECRET_BYTES];
    cx.io.fill_random(&mut secret);
    Ok(JoinCode::new(secret, key))
}

fn reply(
    cx: &AdminContext,
    code: &JoinCode,
    made: v1::JoinCodeMade,
    asked: v1::MakeJoinCodeRequest,
) -> v1::MakeJoinCodeReply {
    let info = v1::JoinCodeInfo {
        number: made.number,
        owner: asked.owner,
        state: JoinCodeState::Good.into(),
        uses: asked.uses,
        peers: Vec::new(),
        made_at_ms: made.expires_at_ms.saturating_sub(asked.valid_ms),
        expires_at_ms: made.expires_at_ms,
    };
    v1::MakeJoinCodeReply {
        code: format!("{}/{code}", hubs_in_join_code(&cx.mesh)),
        info: Some(info),
        link: String::new(),
    }
}

/// The addresses before a join code's slash.
pub fn hubs_in_join_code(mesh: &Mesh) -> String {
    let hubs = mesh.group.all().into_iter().map(|hub| hub.grpc_addr).filter(|at| !at.is_empty());
    hubs.take(HUBS_MAX).collect::<Vec<_>>().join(",")
}

pub(super) fn list(cx: &AdminContext) -> v1::ListJoinCodesReply {
    let now = cx.log.now();
    let codes = cx.log.read(|state| {
        let newest_first = state.join_codes().iter().rev();
        newest_first.map(|(number, code)| info(number, code, now)).collect()
    });
    v1::ListJoinCodesReply { codes }
}

fn info(number: u32, code: &join_codes::JoinCode, now: HubTime) -> v1::JoinCodeInfo {
    v1::JoinCodeInfo {
        number,
        owner: code.owner.clone(),
        state: code.state(now).into(),
        uses: code.uses,
        peers: code.peers.iter().copied().map(PeerId::get).collect(),
        made_at_ms: code.made_at.0,
        expires_at_ms: code.expires_at.0,
    }
}

pub(super) async fn revoke(
    cx: &AdminContext,
    request: v1::RevokeJoinCodeRequest,
) -> Result<v1::RevokeJoinCodeReply, Status> {
    let number = request.number;
    let body = Body::RevokeJoinCode(v1::RevokeJoinCode { number });
    propose(cx, cx.log.new_request(), body, Asked::JoinCode, None).await?;
    tracing::info!(number, "an operator has taken back a join code");
    Ok(v1::RevokeJoinCodeReply {})
}
