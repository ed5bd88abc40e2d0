//! What people do by the mail of their address: whoever has forgotten a password gets a link to a new one, and follows it.
//!
//! Whether an address has an account is told to nobody but whoever reads its mail.

use futures::future::BoxFuture;
use loop_atomjump::normalize;
use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{AccountReply, CallError, FollowedLink, LinkKind, LinkOutcome};
use loop_proto::{
    ids::{EmailKey, ForumId},
    overload::Resource,
    v1::{self, MailKind, RejectionCode, command::Body},
};
use loop_raft_store::machine::Account;
use tokio::time::Instant;

use super::{refused::Refused, service::Accounts, tries::Target, visit::Visit};
use crate::links::{Allows, Links, Shown};

impl Accounts {
    /// Whether mail is sent.
    pub fn sends_mail(&self) -> bool {
        self.links().is_some()
    }

    /// The public keys that recognise the links in mails.
    pub fn link_keys(&self) -> Vec<Vec<u8>> {
        self.links().into_iter().flat_map(Links::public_keys).map(<[u8]>::to_vec).collect()
    }

    /// Mails a link to a new password to the address that was `typed`, or else to that of whoever is logged in.
    pub(super) async fn reset_password(
        &self,
        visit: &Visit,
        typed: Option<String>,
    ) -> Result<AccountReply, CallError> {
        if !self.sends_mail() {
            return Ok(AccountReply::NoMail);
        }
        self.log.fresh(visit.deadline).await?;
        let address = match typed {
            Some(typed) => normalize::address(&typed),
            None => self.log.read(|state| {
                let session = state.session(&visit.session_id)?;
                Some(session.email.clone()).filter(|address| !address.is_empty())
            }),
        };
        let Some(address) = address else { return Ok(AccountReply::NoAddress) };
        self.tries.spend(Target::Mails, visit.from).map_err(CallError::TooManyTries)?;
        if self.log.read(|state| state.accounts().get(&address).is_some()) {
            self.ask_mail(&address, MailKind::Password, visit.language).await;
        }
        Ok(AccountReply::MailRequested)
    }

    /// Has a mail sent to whoever has the account of this address. Nobody waits for it, so that no answer depends on it.
    pub(super) async fn ask_mail(&self, address: &str, kind: MailKind, language: &str) {
        // Mail to this reserved domain (RFC 6761) can only bounce. The account of a load test is there.
        if !self.sends_mail() || address.ends_with(".invalid") {
            return;
        }
        let account = EmailKey::of(address).0.to_vec().into();
        let ask = v1::AskMail { account, kind: kind.into(), language: language.to_owned() };
        let refusals = self.log.refusals().clone();
        let submitted = self.log.submit(Body::AskMail(ask), move |outcome| {
            if let Err(error) = outcome {
                if matches!(&error, ProposeError::Rejected(no) if no.code() == RejectionCode::Full) {
                    refusals.count(Resource::Mail);
                }
                tracing::warn!(%error, "a mail that was asked for will not be sent");
            }
        });
        submitted.await;
    }

    /// Somebody follows a link out of a mail.
    pub fn follow(
        &self,
        link: FollowedLink,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<LinkOutcome, CallError>> {
        Box::pin(async move {
            let (Some(links), Some(shown)) = (self.links(), Shown::read(&link.token)) else {
                return Ok(LinkOutcome::Void);
            };
            self.log.fresh(deadline).await?;
            let is_pressed = link.pressed.is_some();
            let kind = match shown.allows {
                Allows::NewPassword => LinkKind::Password,
                Allows::ConfirmAddress => LinkKind::Address,
                Allows::Unsubscribe(_) => LinkKind::Unsubscribe,
                Allows::NewAddress => {
                    return self.follow_to_new_address((links, &shown), &link, deadline).await;
                }
                Allows::ConfirmContact(_) | Allows::LeaveSite(_) | Allows::Resume(_) => {
                    return self.follow_to_site(&shown, is_pressed, deadline).await;
                }
            };
            let now = self.log.now();
            let account = self.log.read(|state| state.accounts().by_key(&shown.account).cloned());
            let account = account.filter(|account| {
                self.log.read(|state| links.is_valid(state, &shown, &account.password, now))
            });
            let Some(account) = account else { return Ok(LinkOutcome::Void) };
            let Some(typed) = link.pressed else { return Ok(LinkOutcome::Asks(kind)) };
            let target = Target::Account(shown.account);
            self.tries.spend(target, link.from).map_err(CallError::TooManyTries)?;
            match shown.allows {
                Allows::NewPassword => return self.choose_password(&account, &typed, deadline).await,
                Allows::Unsubscribe(forum) => self.end_subscription(&account, forum, deadline).await?,
                _ if !self.is_own_account(&account, &typed).await? => return Ok(LinkOutcome::WrongPassword),
                _ => self.confirm(&account, deadline).await?,
            }
            Ok(LinkOutcome::Done(kind))
        })
    }

    /// Returns whether the person who confirms an address also has the account. Otherwise they would confirm the account of a stranger
    /// who has registered their address.
    pub(super) async fn is_own_account(&self, account: &Account, typed: &str) -> Result<bool, CallError> {
        self.passwords.is_right(typed, &account.password).await
    }

    /// All sessions of the account end.
    async fn choose_password(
        &self,
        account: &Account,
        typed: &str,
        deadline: Instant,
    ) -> Result<LinkOutcome, CallError> {
        let Some(password) = self.passwords.hash_for_account(typed).await? else {
            return Ok(LinkOutcome::BadPassword);
        };
        let (email, compared) = (account.email.clone(), account.password.clone());
        let change = v1::SetPassword { email, password, compared };
        match self.propose(Body::SetPassword(change), deadline).await {
            Ok(()) => {
                // The former password may be a stranger's, so it ends before the address counts as confirmed.
                self.confirm(account, deadline).await?;
                Ok(LinkOutcome::Done(LinkKind::Password))
            }
            // In this moment there was another one.
            Err(Refused::Password) => Ok(LinkOutcome::Void),
            Err(Refused::Call(error)) => Err(error),
        }
    }

    /// Whoever follows a link has got the mail.
    async fn confirm(&self, account: &Account, deadline: Instant) -> Result<(), CallError> {
        if !account.is_confirmed {
            let account = EmailKey::of(&account.email).0.to_vec().into();
            self.propose(Body::ConfirmAddress(v1::ConfirmAddress { account }), deadline).await?;
        }
        Ok(())
    }

    async fn end_subscription(
        &self,
        account: &Account,
        forum: ForumId,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let (forum_id, user_id) = (forum.get(), account.user);
        let end = v1::Subscribe { forum_id, user_id, active: false, ..Default::default() };
        match self.propose(end, deadline).await {
            // Of a forum that is gone nobody hears any more.
            Ok(_) | Err(Refused::Password) => Ok(()),
            Err(Refused::Call(error)) => Err(error),
        }
    }
}
