//! Gives an account another address. Where mail is sent, the change waits until a link to the new address is followed.

use loop_atomjump::{Words, normalize};
use loop_hub_gateway::{CallError, FollowedLink, LinkKind, LinkOutcome, SiteError, SiteVisitor};
use loop_proto::{
    ids::EmailKey,
    sites::Scope,
    v1::{self, MailKind, command::Body},
};
use loop_raft_store::machine::{
    Account, HubState,
    sites::{Entry, Kind, Value},
};
use tokio::time::Instant;

use super::{refused::Refused, service::Accounts, tries::Target};
use crate::{
    calls::not_changed,
    erasure::{inventory::Removal, sweep},
    links::{Links, Shown},
};

/// How long a new address waits for its confirmation.
const WAITS_S: u64 = 86_400;

/// The new addresses that wait, each with its user.
pub(crate) fn waiting(state: &HubState) -> impl Iterator<Item = &v1::AddressChange> {
    let entries = state.sites().of_kind(Scope::GROUP, Kind::AddressChange);
    entries
        .filter_map(|entry| if let Value::AddressChange(change) = &entry.value { Some(change) } else { None })
}

impl Accounts {
    /// Serves `change_address` of `sites.proto`.
    pub async fn change_address(
        &self,
        visitor: &SiteVisitor,
        asked: &v1::NewAddress,
        deadline: Instant,
    ) -> Result<v1::SiteReply, SiteError> {
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        let account =
            self.log.read(|state| state.accounts().get(&state.session(&visitor.session_id)?.email).cloned());
        let account = account
            .ok_or_else(|| SiteError::Unauthenticated("this needs an account: log in first".to_owned()))?;
        let email = normalize::address(&asked.email)
            .ok_or_else(|| SiteError::Invalid("this is no e-mail address".to_owned()))?;
        let target = Target::Account(EmailKey::of(&account.email));
        self.tries.spend(target, visitor.from).map_err(CallError::TooManyTries)?;
        if !self.passwords.is_right(&asked.password, &account.password).await? {
            return Err(SiteError::Forbidden("this is not the account's password"));
        }
        self.tries.forgive(target, visitor.from);
        let taken = || SiteError::Conflict("there is an account with that address".to_owned());
        if self.log.read(|state| state.accounts().get(&email).is_some()) {
            return Err(taken());
        }
        if !self.sends_mail() {
            let is_changed = self.move_to(&account, email, false, deadline).await?;
            return is_changed.then(v1::SiteReply::default).ok_or_else(taken);
        }
        self.tries.spend(Target::Mails, visitor.from).map_err(CallError::TooManyTries)?;
        let change = Value::AddressChange(v1::AddressChange { user_id: account.user, email });
        let store = vec![Entry::of(Scope::GROUP, change).until(self.log.now().seconds() + WAITS_S).to_wire()];
        let change = Body::ChangeSites(v1::ChangeSites {
            scope: Scope::GROUP.to_bytes(),
            store,
            ..Default::default()
        });
        let within = deadline.saturating_duration_since(Instant::now());
        self.log.propose(change, within).await.map_err(|error| not_changed(&error))?;
        self.ask_mail(&account.email, MailKind::NewAddress, Words::or_english(&asked.language).code()).await;
        Ok(v1::SiteReply { pending: true, ..Default::default() })
    }

    /// Follows the link that was sent to a new address. It names that address, and its code depends on the account's password.
    pub(super) async fn follow_to_new_address(
        &self,
        (links, shown): (&Links, &Shown),
        link: &FollowedLink,
        deadline: Instant,
    ) -> Result<LinkOutcome, CallError> {
        let now = self.log.now();
        let found = self.log.read(|state| {
            waiting(state).filter(|change| EmailKey::of(&change.email) == shown.account).find_map(|change| {
                let account = state.accounts().of_user(change.user_id)?;
                links
                    .is_valid(state, shown, &account.password, now)
                    .then(|| (account.clone(), change.email.clone()))
            })
        });
        let Some((account, email)) = found else { return Ok(LinkOutcome::Void) };
        let Some(typed) = &link.pressed else { return Ok(LinkOutcome::Asks(LinkKind::Address)) };
        let target = Target::Account(EmailKey::of(&account.email));
        self.tries.spend(target, link.from).map_err(CallError::TooManyTries)?;
        if !self.is_own_account(&account, typed).await? {
            return Ok(LinkOutcome::WrongPassword);
        }
        self.tries.forgive(target, link.from);
        let is_changed = self.move_to(&account, email, true, deadline).await?;
        Ok(if is_changed { LinkOutcome::Done(LinkKind::Address) } else { LinkOutcome::Void })
    }

    /// `false`: another account has got that address meanwhile, or this one another password.
    pub(super) async fn move_to(
        &self,
        account: &Account,
        new_email: String,
        confirmed: bool,
        deadline: Instant,
    ) -> Result<bool, CallError> {
        let (email, compared) = (account.email.clone(), account.password.clone());
        let change = v1::ChangeAddress { email, new_email, compared, confirmed };
        match self.propose(Body::ChangeAddress(Box::new(change)), deadline).await {
            Ok(()) => self.log.fresh(deadline).await?,
            Err(Refused::Password) => return Ok(false),
            Err(Refused::Call(error)) => return Err(error),
        }
        let swept = async {
            sweep::mail(&self.log, &account.email).await?;
            sweep::log_out(&self.log, sweep::logged_in_as(&self.log, account.user, &account.email)).await?;
            sweep::entries(&self.log, Removal::Address { user: account.user, old: &account.email }).await
        };
        if let Err(error) = swept.await {
            tracing::warn!(%error, "an account's former address stays in its ended sessions or in sites' logs");
        }
        Ok(true)
    }
}
