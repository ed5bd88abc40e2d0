//! Makes the account of an owner who accepts their invitation, also if a stranger has registered their address first.
//!
//! The owner always gets a new account. The other one only loses the address, so nobody gets at its messages or roles by an invitation.

use data_encoding::HEXLOWER;
use loop_hub_gateway::{CallError, SiteCall, SiteError};
use loop_proto::{session, v1};
use loop_raft_store::machine::Account;
use tokio::time::Instant;

use super::{refused::Refused, service::Accounts};
use crate::{calls::Calls, sites::new_owner};

impl Accounts {
    /// Serves `accept_invitation` of `sites.proto` for a request that has a password.
    pub async fn accept_invitation(
        &self,
        calls: &Calls,
        call: &SiteCall,
        asked: &v1::AcceptInvitation,
        deadline: Instant,
    ) -> Result<v1::SiteReply, SiteError> {
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        let address = new_owner::invited_address(calls, call, &asked.token, deadline)?;
        let password = self.passwords.hash_for_account(&asked.password).await?.ok_or_else(|| {
            SiteError::Invalid(
                "the password is too short or far too long: it needs at least 8 characters".to_owned(),
            )
        })?;

        match self.log.read(|state| state.accounts().get(&address).cloned()) {
            None => {}
            Some(account) if account.is_confirmed => {
                return Err(SiteError::Forbidden(
                    "this address has a confirmed account: log in, and accept the invitation without a password",
                ));
            }
            Some(account) if asked.replace_account => self.set_aside(&account, deadline).await?,
            Some(_) => return Err(address_taken()),
        }

        // The log creates accounts only by a first login. Nobody learns this session's id, so it expires unused.
        let first_login = v1::LogIn {
            session_id: session::key_of(&HEXLOWER.encode(&self.log.new_request().0)),
            email: address,
            password,
            opens: true,
            ..Default::default()
        };
        let user = match self.propose(first_login, deadline).await {
            Ok(v1::SessionUser { user_id }) => user_id,
            Err(Refused::Password) => return Err(address_taken()),
            Err(Refused::Call(error)) => return Err(error.into()),
        };
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        new_owner::accept_as(calls, call, &asked.token, user, deadline).await
    }

    /// Gives an account an address that nobody has (RFC 6761), which ends its sessions. The operator can still give it back to its person.
    async fn set_aside(&self, account: &Account, deadline: Instant) -> Result<(), SiteError> {
        // The random part keeps a stranger from registering this address too.
        let random = HEXLOWER.encode(&self.log.new_request().0[..6]);
        let aside = format!("u{}-{random}@replaced.invalid", account.user);
        let is_moved = self.move_to(account, aside, false, deadline).await?;
        is_moved.then_some(()).ok_or_else(address_taken)
    }
}

fn address_taken() -> SiteError {
    SiteError::Conflict(
        "this address has an account: if it is yours, log in and accept the invitation without a password, and otherwise set \
         replace_account"
            .to_owned(),
    )
}
