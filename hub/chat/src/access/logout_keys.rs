//! Makes and reads *logout keys*. Such a key ends one session, and allows nothing else.
//!
//! A browser that logs out during an outage forgets its session's id, and keeps only this key until a hub has it. The key names the
//! session and its user, and ends with a MAC under a secret that all hubs have, and no volunteer.

use data_encoding::HEXLOWER;
use loop_atomjump::encryption::MessageKey;
use loop_raft_store::machine::HubState;
use ring::hmac;

/// A session that a valid key names.
pub(crate) struct Named<'a> {
    pub session_id: &'a str,
    /// The session's user when the key was made. It is 0 if the browser had only a resumed session.
    user: u32,
}

impl Named<'_> {
    /// Returns whether somebody else has the session's id by now. AtomJump's page keeps its id through a logout.
    pub fn is_reused(&self, state: &HubState) -> bool {
        self.user != 0 && state.user_of(self.session_id).is_some_and(|user| user != self.user)
    }
}

fn signing_key(secret: &MessageKey) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &secret.derive(b"logout keys 1"))
}

/// Returns the logout key of a browser's own session, or `None` while the hubs have no secret yet.
pub(crate) fn make(state: &HubState, session_id: &str) -> Option<String> {
    let said = format!("{session_id}.{}", state.user_of(session_id).unwrap_or(0));
    let code = hmac::sign(&signing_key(state.message_key()?), said.as_bytes());
    Some(format!("{said}.{}", HEXLOWER.encode(code.as_ref())))
}

/// Returns the session that a key names, or `None` if these hubs have not made it. A key outlasts a rotation of the secret.
pub(crate) fn read<'a>(state: &HubState, key: &'a str) -> Option<Named<'a>> {
    let (said, code) = key.rsplit_once('.')?;
    let code = HEXLOWER.decode(code.as_bytes()).ok()?;
    let (session_id, user) = said.rsplit_once('.')?;
    let user = user.parse().ok()?;

    let newest = state.message_key()?;
    let mut secrets = std::iter::once(newest).chain(newest.former());
    let is_valid = secrets.any(|secret| hmac::verify(&signing_key(secret), said.as_bytes(), &code).is_ok());
    is_valid.then_some(Named { session_id, user })
}
