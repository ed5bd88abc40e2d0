//! An *invitation* is a link that gives a role to whoever has it. It works once, within a week, and hubs store only a hash of its token.
//!
//! Anybody can register any address. So an address that is not confirmed gets no role, and its person gets an invitation.
//!
//! The token of an invitation for an owner ends with the address that the operator has named. Until it is used, the site or the forum
//! belongs to a *stand-in*: a user without an account or a session. The invitation holds only while its stand-in is the owner.

use data_encoding::HEXLOWER;
use loop_atomjump::normalize;
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{session, sites::Scope, v1};
use loop_raft_store::machine::{
    HubState, level,
    sites::{Entry, Key, Kind, Value},
};
use sha2::{Digest, Sha256};

use super::context::Context;
use crate::{calls::not_changed, erasure::sweep};

const VALID_S: u64 = 7 * 86_400;
/// This separates the secret from the address in the token for an owner.
const BEFORE_ADDRESS: char = '_';

pub(super) const NO_INVITATION: SiteError =
    SiteError::NotFound("this invitation has been used or revoked, or is too old: ask for a new one");

pub(super) fn id_of(token: &str) -> [u8; 16] {
    *Sha256::digest(token.trim()).first_chunk().expect("SHA-256 has 32 bytes")
}

/// Returns the entry of a new invitation, which ends with the role of `user_id`.
pub(super) fn entry(cx: &Context<'_>, scope: Scope, token: &str, user_id: u32) -> Entry {
    let invitation = Value::Invitation(v1::StaffInvitation { user_id });
    Entry::new(scope, id_of(token), invitation).until(cx.now.seconds() + VALID_S)
}

/// Returns an invitation that can still be used.
pub(super) fn find(state: &HubState, scope: Scope, id: [u8; 16], now_s: u64) -> Result<Entry, SiteError> {
    let entry = state.sites().get(&Key { scope, kind: Kind::Invitation, id });
    entry.filter(|entry| entry.expires_at_s > now_s).map(|entry| (**entry).clone()).ok_or(NO_INVITATION)
}

/// Adds an invitation's token and link to a reply. `place` is the id of a site, or the key of a forum.
pub(super) fn with_link(cx: &Context<'_>, place: &str, token: String, reply: v1::SiteReply) -> v1::SiteReply {
    // Behind the `#`, the token is in no log.
    let link = format!("{}/sites#join={place}.{token}", cx.call.base_url);
    v1::SiteReply { token, link, ..reply }
}

/// Returns the address in the token for an owner, or `None` for any other token.
pub(super) fn address_in(token: &str) -> Option<String> {
    let (_, address) = token.trim().split_once(BEFORE_ADDRESS)?;
    String::from_utf8(HEXLOWER.decode(address.as_bytes()).ok()?).ok()
}

/// The user who gets a site or a forum now.
pub(super) struct NewOwner {
    pub user: u32,
    /// If the user is a stand-in, this token lets the real owner take over.
    token: Option<String>,
}

impl NewOwner {
    /// Returns the owner who makes a site for themselves.
    pub const fn known(user: u32) -> Self {
        Self { user, token: None }
    }

    /// Returns the account of an address if that is confirmed, and otherwise makes a stand-in.
    pub async fn named(cx: &Context<'_>, email: &str) -> Result<Self, SiteError> {
        let address = normalize::address(email)
            .ok_or_else(|| SiteError::Invalid("the owner must be an e-mail address".to_owned()))?;
        let confirmed = cx.read(|state| {
            state.accounts().get(&address).filter(|account| account.is_confirmed).map(|account| account.user)
        });
        if let Some(user) = confirmed {
            return Ok(Self::known(user));
        }
        // A hub of 1.0.0 would spend the invitation on a moderator's role.
        if cx.read(HubState::level) < level::RELEASE_2_0 {
            return Err(CallError::Upgrading.into());
        }

        // The log makes users only for sessions.
        let session_id = session::key_of(&HEXLOWER.encode(&cx.random()));
        let next_session_id = session_id.clone();
        cx.sign_in(v1::SignInUser { next_session_id, is_anonymous: true, ..Default::default() }).await?;
        let user = cx.read(|state| state.user_of(&session_id)).ok_or(CallError::Overloaded)?;
        sweep::log_out(&cx.calls.log, vec![session_id]).await.map_err(|error| not_changed(&error))?;

        let secret = HEXLOWER.encode(&cx.random());
        let token = format!("{secret}{BEFORE_ADDRESS}{}", HEXLOWER.encode(address.as_bytes()));
        Ok(Self { user, token: Some(token) })
    }

    /// Returns the invitation that must be stored for a stand-in.
    pub fn invitation(&self, cx: &Context<'_>, scope: Scope) -> Option<Entry> {
        self.token.as_ref().map(|token| entry(cx, scope, token, self.user))
    }

    /// Adds the link of a stand-in to a reply.
    pub fn tell(self, cx: &Context<'_>, place: &str, reply: v1::SiteReply) -> v1::SiteReply {
        match self.token {
            Some(token) => with_link(cx, place, token, reply),
            None => reply,
        }
    }
}
