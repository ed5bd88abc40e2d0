//! How volunteers' machines become peers: by the hubs' token, or by a join code, which says whose they are.
//!
//! Never logs or returns a token or a secret.

use bytes::Bytes;
use loop_hub_consensus::log::{AgreedLog, PROPOSE_WITHIN, ProposeError};
use loop_proto::v1::{self, JoinCodeState, RejectionCode, command};
use loop_raft_store::machine::{HubState, join_codes::CodeHash};
use tokio::time::Instant;
use tonic::Status;

use crate::identity::secret_hash;

/// Bytes of a peer's secret.
const SECRET_BYTES: usize = 32;
/// Longest name or label of a peer, characters.
const LABEL_CHARS_MAX: usize = 64;

/// What somebody has shown who wants to join. In the extensions of the request.
#[derive(Clone, Copy)]
pub enum Shown {
    /// The hubs' token.
    Token,
    /// A code that the hubs know. What it is good for depends on who has it.
    Code(CodeHash),
}

/// The code, if the hubs know it. It may have been made at another hub a moment ago.
pub async fn known_code(log: &AgreedLog, code: CodeHash) -> Result<Shown, Status> {
    let known = |state: &HubState| state.join_codes().of_hash(&code).map(|_| Shown::Code(code));
    let found = log.find(Instant::now() + PROPOSE_WITHIN, known).await;
    let found = found.map_err(|stale| Status::unavailable(stale.to_string()))?;
    found.ok_or_else(|| refusal(JoinCodeState::Unspecified))
}

/// Makes a machine known that has shown this.
pub async fn join(log: &AgreedLog, shown: Shown, request: v1::JoinRequest) -> Result<v1::JoinReply, Status> {
    let secret = secret_hash(&request.secret);
    let join_code = match shown {
        Shown::Token => Bytes::new(),
        Shown::Code(code) => {
            // What is spent does not get as far as the log, however often it is shown.
            let now = log.now();
            log.read(|state| state.join_code(&code, &secret, now).map(drop)).map_err(refusal)?;
            Bytes::copy_from_slice(&code)
        }
    };
    check(&request)?;
    let register = v1::RegisterPeer {
        name: request.name,
        secret_hash: Bytes::copy_from_slice(&secret),
        owner: request.owner,
        network: request.network,
        join_code,
    };
    match log.propose(register, PROPOSE_WITHIN).await {
        Ok(v1::PeerRegistered { peer_id }) => {
            tracing::info!(peer = peer_id, "a peer has joined");
            Ok(v1::JoinReply { peer_id })
        }
        Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::JoinCode => {
            let state = i32::try_from(no.current).ok().and_then(|state| JoinCodeState::try_from(state).ok());
            Err(refusal(state.unwrap_or_default()))
        }
        Err(ProposeError::Rejected(no)) => {
            Err(Status::resource_exhausted(format!("the hubs take no more peers: {:?}", no.code())))
        }
        Err(error) => Err(Status::unavailable(error.to_string())),
    }
}

/// Takes note of what a peer calls itself and its network by now, if that has changed. It has shown the secret of this hash.
pub async fn rename(log: &AgreedLog, secret: [u8; 32], hello: &v1::Hello) {
    let Some(known) = log.read(|state| state.peer_by_secret_hash(&secret).cloned()) else { return };
    let said = |label: &str, before: &str| if label.is_empty() { before } else { label }.to_owned();
    let (name, network) = (said(&hello.name, &known.name), said(&hello.network, &known.network));
    let is_fine = check_label("name", &name).and(check_label("network", &network)).is_ok();
    if is_fine && (&name, &network) != (&known.name, &known.network) {
        let secret_hash = Bytes::copy_from_slice(&secret);
        let register =
            v1::RegisterPeer { name, secret_hash, owner: known.owner, network, join_code: Bytes::new() };
        // If nothing comes of it, the next connection brings it again.
        log.submit(command::Body::RegisterPeer(register), |_| {}).await;
    }
}

fn check(request: &v1::JoinRequest) -> Result<(), Status> {
    if request.secret.len() != SECRET_BYTES {
        return Err(Status::invalid_argument(format!("a peer's secret has {SECRET_BYTES} bytes")));
    }
    for (what, label) in [("name", &request.name), ("owner", &request.owner), ("network", &request.network)] {
        check_label(what, label)?;
    }
    if request.name.is_empty() {
        return Err(Status::invalid_argument("the name is empty"));
    }
    Ok(())
}

fn check_label(what: &str, label: &str) -> Result<(), Status> {
    if label.chars().count() > LABEL_CHARS_MAX || label.chars().any(char::is_control) {
        return Err(Status::invalid_argument(format!(
            "the {what} has at most {LABEL_CHARS_MAX} printable characters"
        )));
    }
    Ok(())
}

/// Why a join code lets nobody in, and what to do. Volunteers are shown it as it is: 200 characters at most, without quotation marks.
fn refusal(state: JoinCodeState) -> Status {
    Status::not_found(match state {
        JoinCodeState::Used => {
            "this join code was used already and is good for nobody else: ask the operator of the hubs for a new one"
        }
        JoinCodeState::Expired => "this join code has expired: ask the operator of the hubs for a new one",
        JoinCodeState::Revoked => {
            "this join code was taken back by an operator of the hubs: ask them why, or for a new one"
        }
        JoinCodeState::Unspecified | JoinCodeState::Good => {
            "this join code is unknown to the hubs, so it is very old, for other hubs or for a new hub: ask their operator for a new one"
        }
    })
}

#[cfg(test)]
mod tests {
    use loop_proto::words::OF_JOIN_CODE;

    use super::*;

    #[test]
    fn each_join_code_that_lets_nobody_in_has_a_sentence_that_a_peer_can_show() {
        let states =
            [JoinCodeState::Unspecified, JoinCodeState::Used, JoinCodeState::Expired, JoinCodeState::Revoked];
        let said = states.map(|state| refusal(state).message().to_owned());
        for (at, text) in said.iter().enumerate() {
            assert!(text.starts_with(OF_JOIN_CODE) && text.contains("ask "), "{text}");
            assert!(text.len() <= 200 && text.escape_debug().to_string() == *text, "{text}");
            assert!(!said[..at].contains(text), "{text}");
        }
    }
}
