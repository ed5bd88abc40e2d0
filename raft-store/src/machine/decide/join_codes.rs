//! Join codes: making them, taking them back, and whom they let in.

use loop_proto::{
    ids::HubTime,
    v1::{self, JoinCodeState, RejectionCode, outcome::Kind},
};

use super::{
    super::{
        evolve::Change,
        join_codes::{CODES_MAX, CodeHash, CodeStep, HubSeat, JoinCode, MakeHubCode, MakeJoinCode},
        state::HubState,
    },
    decision::{Decided, Decision, exhausted, full, rejection},
};

/// The same code again is one whose maker did not hear the answer.
pub(super) fn make(state: &HubState, command: MakeJoinCode) -> Decided {
    make_for(state, command, None)
}

pub(super) fn make_for_hub(state: &HubState, command: &MakeHubCode) -> Decided {
    let MakeHubCode { hash, valid_ms, node_id_min } = *command;
    let node_id = state.join_codes.last_hub.checked_add(1).ok_or_else(exhausted)?.max(node_id_min);
    let command = MakeJoinCode { hash, owner: format!("hub h{node_id}"), valid_ms, uses: 1 };
    make_for(state, command, Some(HubSeat { node_id, claimant: None }))
}

pub(super) fn redeem(state: &HubState, code: &CodeHash, claimant: [u8; 32]) -> Decided {
    let (number, _) = state.join_codes.hub_seat(code, &claimant, state.now).map_err(not_good)?;
    Ok(Decision::done(vec![Change::JoinCodeStepped(CodeStep::Redeemed(number, claimant))]))
}

fn make_for(state: &HubState, command: MakeJoinCode, hub: Option<HubSeat>) -> Decided {
    let made = |number, expires_at: HubTime| {
        Kind::JoinCodeMade(v1::JoinCodeMade { number, expires_at_ms: expires_at.0 })
    };
    if let Some((number, code)) = state.join_codes.of_hash(&command.hash) {
        return Ok(Decision::unchanged(made(number, code.expires_at)));
    }
    let number = state.join_codes.last.checked_add(1).ok_or_else(exhausted)?;
    let mut changes = Vec::new();
    if state.join_codes.is_full() {
        let spent = state.join_codes.oldest_spent(state.now).ok_or_else(|| full(CODES_MAX as u64))?;
        changes.push(Change::JoinCodeStepped(CodeStep::Forgotten(spent)));
    }
    let MakeJoinCode { hash, owner, valid_ms, uses } = command;
    let expires_at = HubTime(state.now.0.saturating_add(valid_ms));
    let code = JoinCode {
        hash,
        owner,
        uses,
        made_at: state.now,
        expires_at,
        is_revoked: false,
        peers: Vec::new(),
        hub,
    };
    changes.push(Change::JoinCodeStepped(CodeStep::Made(code)));
    Ok(Decision { answer: made(number, expires_at), changes })
}

pub(super) fn revoke(state: &HubState, number: u32) -> Decided {
    let code = state.join_codes.get(number).ok_or_else(|| not_good(JoinCodeState::Unspecified))?;
    let revoked = (!code.is_revoked).then_some(Change::JoinCodeStepped(CodeStep::Revoked(number)));
    Ok(Decision::done(revoked.into_iter().collect()))
}

pub(super) fn not_good(is: JoinCodeState) -> v1::Rejection {
    rejection(RejectionCode::JoinCode, 0, (is as i32).unsigned_abs().into())
}
