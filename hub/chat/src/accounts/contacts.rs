//! The links in a site's mails: to confirm an address, to get no more mail, and to go on as the same guest on another device.

use std::net::IpAddr;

use loop_hub_gateway::{CallError, LinkKind, LinkOutcome, SiteError, SiteVisitor};
use loop_proto::{
    ids::{EmailKey, ForumKey, HubTime},
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Value},
};
use tokio::time::Instant;

use super::{service::Accounts, tries::Target};
use crate::{
    access::{Way, can_resume, read_pass},
    calls::{not_agreed, not_changed},
    links::{Allows, Links, Shown},
    outbox,
    sites::succession::{self, Guest, Heir},
};

impl Links {
    /// Leads a visitor, who is mailed at `email`, to a message in a forum of a site; 0: to its end.
    pub(crate) fn to_chat(
        &self,
        state: &HubState,
        (site, user): (Scope, u32),
        email: &str,
        (forum, message_id): (&str, u32),
        now: HubTime,
    ) -> String {
        let page = outbox::page_of(state, site, user, ForumKey::of_name(forum.as_bytes()));
        // Any name leads a desk's visitor to their newest conversation, so the widget keeps the one that it has.
        let is_implied = state.sites().is_desk(site)
            && state.forum_of_visitor(site, user, None).is_none_or(|newest| newest == forum);
        let forum = if is_implied { format!("{}/", site.site_id()) } else { forum.to_owned() };
        let link = outbox::chat_link(self.public_url(), page.as_deref(), &forum, message_id);

        // Behind the `#`, a token is in no server's log. Others are told how to log in.
        let way_in = match state.sites().of_identity(user) {
            Some(_) => "login=site".to_owned(),
            None if !can_resume(state, site, user) => "login=account".to_owned(),
            // Only calls that name the site are led to a resumed session.
            None if Scope::of_prefix(forum.as_bytes()).is_none() => return link,
            None => format!("resume={}", self.token(Allows::Resume(user), EmailKey(site.0), email, now)),
        };
        format!("{link}{}{way_in}", if page.is_some() { '&' } else { '#' })
    }
}

impl Accounts {
    /// Counts a mail that somebody has sent to an address of their choice.
    pub fn spend_mail(&self, from: IpAddr) -> Result<(), CallError> {
        self.tries.spend(Target::Mails, from).map_err(CallError::TooManyTries)
    }

    /// A link is void once its user has another address in the site, or none.
    fn is_valid(&self, state: &HubState, shown: &Shown, user: u32) -> bool {
        let found = self.links().zip(state.mailbox(Scope(shown.account.0), user));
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
            // A site's next token would bring its address again.
            _ if is_account || before.source() == v1::ContactSource::Token => {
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

    /// Where somebody goes on who has confirmed their address for a site by this link: to their newest conversation.
    pub fn link_back(&self, token: &str) -> Option<String> {
        let shown = Shown::read(token)?;
        let links = self.links()?;
        let now = self.log.now();
        let (Allows::ConfirmContact(user), site) = (shown.allows, Scope(shown.account.0)) else {
            return None;
        };
        self.log.read(|state| {
            let email = state.mailbox(site, user).filter(|_| self.is_valid(state, &shown, user))?.email;
            let newest = state.sites().conversations_of(site, user).max_by_key(|one| one.question_id)?;
            let forum = state.sites().forum(site, ForumKey::from_bytes(&newest.forum_key)?)?;
            Some(links.to_chat(state, (site, user), email, (&forum.name, newest.question_id), now))
        })
    }

    /// The guest to whom a mail with this token was sent. Whoever has made an account since logs in with it.
    fn guest_of_link(&self, state: &HubState, token: &str) -> Option<Guest> {
        let shown = Shown::read(token)?;
        let (Allows::Resume(user), site) = (shown.allows, Scope(shown.account.0)) else { return None };
        (self.is_valid(state, &shown, user) && can_resume(state, site, user)).then_some(Guest {
            site,
            user,
            way: Some(Way::Link),
        })
    }

    /// Lets a browser go on, in one site, as the guest to whom a mail was sent.
    pub async fn resume(
        &self,
        visitor: &SiteVisitor,
        token: &str,
        deadline: Instant,
    ) -> Result<v1::SiteReply, SiteError> {
        self.resume_in(&v1::SiteRequest::default(), visitor, token, deadline).await
    }

    /// The same, also with a pass of the desk that `request` names.
    pub async fn resume_in(
        &self,
        request: &v1::SiteRequest,
        visitor: &SiteVisitor,
        token: &str,
        deadline: Instant,
    ) -> Result<v1::SiteReply, SiteError> {
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        let named = Scope::of_site(request.site.as_bytes()).or(Scope::of_prefix(request.forum.as_bytes()));
        let (of_link, of_pass, own) = self.log.read(|state| {
            let of_pass = named.and_then(|site| {
                let (user, way) = read_pass(state, site, token.trim())?;
                Some(Guest { site, user, way: Some(way) })
            });
            (self.guest_of_link(state, token.trim()), of_pass, state.user_of(&visitor.session_id))
        });
        let void = || SiteError::Unauthenticated("this link is too old, or not valid".to_owned());
        let guest = of_link.or(of_pass).ok_or_else(void)?;
        let reply = v1::SiteReply { session: visitor.session_id.clone(), ..Default::default() };
        if own == Some(guest.user) {
            return Ok(reply);
        }

        if own.is_some_and(|own| own == 0 || !self.log.read(|state| can_resume(state, guest.site, own))) {
            // A page shows a pass by itself, and a link only when its visitor agrees.
            let heir =
                self.log.read(|state| Heir::of(state, &visitor.session_id)).filter(|_| of_link.is_some());
            return match heir {
                Some(heir) if succession::hand_over(&self.log, guest, &heir, deadline).await? => Ok(reply),
                _ => Err(SiteError::Conflict(
                    "this link is that of a guest: log out, and follow it again".to_owned(),
                )),
            };
        }

        let (key, name) = self.log.read(|state| {
            let key = |way: Way| Some(way.key(state, state.sites().site(guest.site)?, &visitor.session_id));
            let name = state.sites().member(guest.site, guest.user).map(|member| member.name.clone());
            // A rotation may have come since the pass was checked.
            let is_valid = of_link.is_some() || read_pass(state, guest.site, token.trim()).is_some();
            (guest.way.filter(|_| is_valid).and_then(key), name.unwrap_or_default())
        });
        let next_session_id = key.ok_or_else(void)?;
        let resume = v1::SignInUser { user_id: guest.user, name, next_session_id, ..Default::default() };
        let within = deadline.saturating_duration_since(Instant::now());
        self.log.propose(resume, within).await.map_err(|error| not_changed(&error))?;
        // The browser's next call is routed by what this hub has applied.
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        Ok(reply)
    }
}
