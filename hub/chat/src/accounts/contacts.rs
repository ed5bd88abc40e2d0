//! The links in a site's mails: to confirm an address, to get no more mail, and to go on as the same guest on another device.

use std::net::IpAddr;

use loop_hub_gateway::{CallError, LinkKind, LinkOutcome, SiteError, SiteVisitor};
use loop_proto::{
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Value},
};
use tokio::time::Instant;

use super::{
    links::{Allows, Shown},
    service::Accounts,
    tries::Target,
};
use crate::{
    access::{can_resume, key_in_site},
    calls::{not_agreed, not_changed},
};

impl Accounts {
    /// Counts a mail that somebody has sent to an address of their choice.
    pub fn spend_mail(&self, from: IpAddr) -> Result<(), CallError> {
        self.tries.spend(Target::Mails, from).map_err(CallError::TooManyTries)
    }

    /// A link is void once its user has another address in the site, or none.
    fn is_valid(&self, state: &HubState, shown: &Shown, user: u32) -> bool {
        let found = self.links.as_ref().zip(state.mailbox(Scope(shown.account.0), user));
        found.is_some_and(|(links, mailbox)| links.is_valid(state, shown, mailbox.email, self.log.now()))
    }

    pub(super) async fn follow_to_site(
        &self,
        shown: &Shown,
        is_pressed: bool,
        deadline: Instant,
    ) -> Result<LinkOutcome, CallError> {
        let site = Scope(shown.account.0);
        let (kind, user_id) = match shown.allows {
            Allows::ConfirmContact(user) => (LinkKind::Contact, user),
            Allows::LeaveSite(user) => (LinkKind::Unsubscribe, user),
            _ => return Ok(LinkOutcome::Void),
        };
        let found = self.log.read(|state| {
            let is_account = state.mailbox(site, user_id).is_some_and(|mailbox| mailbox.is_account);
            let is_valid = state.sites().site(site).is_some() && self.is_valid(state, shown, user_id);
            is_valid.then(|| (is_account, state.sites().contact(site, user_id).cloned()))
        });
        let Some((is_account, before)) = found else { return Ok(LinkOutcome::Void) };
        if !is_pressed {
            return Ok(LinkOutcome::Asks(kind));
        }
        let entry = |contact| vec![Entry::of(site, Value::Contact(contact)).to_wire()];
        let mut change = v1::ChangeSites { scope: site.to_bytes(), ..Default::default() };
        let before = v1::Contact { user_id, ..before.unwrap_or_default() };
        match kind {
            LinkKind::Contact => change.store = entry(v1::Contact { is_confirmed: true, ..before }),
            _ if is_account => {
                change.store = entry(v1::Contact { topics: Some(Default::default()), ..before })
            }
            // A guest's address has no other use.
            _ => change.remove = entry(before),
        }
        let within = deadline.saturating_duration_since(Instant::now());
        let changed = self.log.propose(Body::ChangeSites(change), within).await;
        changed.map_err(|error| not_agreed(&error, |_| CallError::Overloaded))?;
        Ok(LinkOutcome::Done(kind))
    }

    /// Lets a browser go on, in one site, as the guest to whom a mail was sent.
    pub async fn resume(
        &self,
        visitor: &SiteVisitor,
        token: &str,
        deadline: Instant,
    ) -> Result<v1::SiteReply, SiteError> {
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        let guest = |state: &HubState| {
            let shown = Shown::read(token.trim())?;
            let (Allows::Resume(user), site) = (shown.allows, Scope(shown.account.0)) else { return None };
            let name = state.sites().member(site, user).map(|member| member.name.clone());
            let key = key_in_site(state.sites().site(site)?, &visitor.session_id);
            // Whoever has made an account since logs in with it.
            (self.is_valid(state, &shown, user) && can_resume(state, user)).then_some((key, user, name))
        };
        let (guest, own) = self.log.read(|state| (guest(state), state.user_of(&visitor.session_id)));
        let (next_session_id, user_id, name) = guest
            .ok_or_else(|| SiteError::Unauthenticated("this link is too old, or not valid".to_owned()))?;
        if own.is_some_and(|own| own == 0 || !self.log.read(|state| can_resume(state, own))) {
            return Err(SiteError::Conflict(
                "this link is that of a guest: log out, and follow it again".to_owned(),
            ));
        }
        let reply = v1::SiteReply { session: visitor.session_id.clone(), ..Default::default() };
        if own == Some(user_id) {
            return Ok(reply);
        }
        let resume =
            v1::SignInUser { user_id, name: name.unwrap_or_default(), next_session_id, ..Default::default() };
        let within = deadline.saturating_duration_since(Instant::now());
        self.log.propose(resume, within).await.map_err(|error| not_changed(&error))?;
        // The browser's next call is routed by what this hub has applied.
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        Ok(reply)
    }
}
