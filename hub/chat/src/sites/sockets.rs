//! A site's rules for its Socket.IO clients: the same tokens, origins, bans and blocks as in its forums.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc, time::Duration};

use data_encoding::HEXLOWER;
use futures::future::BoxFuture;
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::{CallError, SiteCall, SiteError, SiteVisitor};
use loop_proto::{
    ids::HubTime,
    sites::{Denial, Scope, may_embed},
    v1::{self, site_request::Action},
};
use loop_raft_store::machine::{
    Exclusion, HubState,
    sites::{Key, Kind, Sites as SiteTable, Value},
};
use loop_realtime::{ChangedSites, Refusal, SiteRules};
use sha2::{Digest, Sha256};

use super::{service::Sites, token};
use crate::{
    calls::limits::Limits,
    screening::{address_hash, origins},
};

const SIGN_ON_WITHIN: Duration = Duration::from_secs(10);

/// A hub that has not heard from the leader for so long may have missed a ban, and serves no site. An election is over sooner.
const STALE_AFTER: Duration = Duration::from_secs(15);

struct Rules {
    sites: Sites,
    limits: Arc<Limits>,
}

/// The rules, as this hub's replicated state has them at each moment.
pub fn socket_rules(sites: Sites, limits: Arc<Limits>) -> Arc<dyn SiteRules> {
    Arc::new(Rules { sites, limits })
}

impl Rules {
    /// Decides by the state, unless that may be outdated.
    fn check(&self, rule: impl FnOnce(&HubState, HubTime) -> Result<(), Refusal>) -> Result<(), Refusal> {
        let log = &self.sites.0.log;
        if is_stale(log) {
            return Err(Refusal::unavailable(CallError::NoLeader));
        }
        let now = log.now();
        log.read(|state| rule(state, now))
    }

    /// The request by which a page would sign on, in a new session. Nobody has that session's secret.
    fn sign_in(&self, site: Scope, token: &str, from: IpAddr) -> (v1::SiteRequest, SiteVisitor) {
        let action = Action::SignIn(v1::SignIn { token: token.to_owned(), ..Default::default() });
        let request = v1::SiteRequest { site: site.site_id(), action: Some(action), ..Default::default() };
        let next_session_id = HEXLOWER.encode(&self.sites.0.log.new_request().0);
        (request, SiteVisitor { session_id: next_session_id.clone(), next_session_id, from, is_local: false })
    }

    async fn enter(
        &self,
        site: Scope,
        token: &str,
        origin: Option<&str>,
        from: IpAddr,
    ) -> Result<(u32, String), Refusal> {
        let log = &self.sites.0.log;
        // Socket.IO passes the hub's gate, because its open mode needs no cluster. A site does.
        if !log.has_served_level() {
            return Err(Refusal::unavailable("this server has not finished its start or its upgrade"));
        }
        let (deadline, (request, visitor)) = (log.deadline(SIGN_ON_WITHIN), self.sign_in(site, token, from));
        // Only the address pays, because each attempt has another session.
        let payer = SiteVisitor { session_id: String::new(), ..visitor.clone() };
        self.limits.site(&request, &payer).map_err(|error| Refusal::new("too_fast", error))?;
        log.fresh(deadline).await.map_err(|stale| Refusal::unavailable(CallError::from(stale)))?;

        let keys = log.read(|state| Some(state.sites().site(site)?.keys.clone()));
        let keys = keys.ok_or_else(|| excluded(Exclusion::Closed))?;
        let identity = token::verify(token.trim(), &keys, &site.site_id(), log.now().seconds());
        let identity =
            identity.map_err(|why| Refusal::new("invalid_token", format!("the token is refused: {why}")))?;
        let user = || log.read(|state| user_with_subject(state.sites(), site, identity.subject));

        // Only a person's first visit writes to the log. It gives them the user whom moderators can ban.
        if user().is_none() {
            self.check(|state, _| check_origin(state, site, origin))?;
            let call = SiteCall { request, visitor: Some(visitor), base_url: String::new() };
            self.sites.serve(call, deadline).await.map_err(|error| match error {
                SiteError::Unserved(CallError::Full(_)) => Refusal::new("refused", error),
                SiteError::Unserved(_) => Refusal::unavailable(error),
                _ => Refusal::new("refused", error),
            })?;
        }
        let user = user().ok_or_else(|| excluded(Exclusion::MembersOnly))?;
        self.may_stay(site, user, origin)?;
        Ok((user, identity.name))
    }
}

impl SiteRules for Rules {
    fn has_sites(&self) -> bool {
        self.sites.0.log.read(|state| state.sites().all().next().is_some())
    }

    fn sign_on<'a>(
        &'a self,
        site: Scope,
        token: &'a str,
        origin: Option<&'a str>,
        from: IpAddr,
    ) -> BoxFuture<'a, Result<(u32, String), Refusal>> {
        Box::pin(self.enter(site, token, origin, from))
    }

    fn user_of(&self, site: Scope, sub: &str) -> Option<u32> {
        let subject = token::subject(&site.site_id(), sub);
        self.sites.0.log.read(|state| user_with_subject(state.sites(), site, subject))
    }

    fn may_stay(&self, site: Scope, user: u32, origin: Option<&str>) -> Result<(), Refusal> {
        self.check(|state, now| {
            check_access(state, site, user, now)?;
            check_origin(state, site, origin)
        })
    }

    fn key_stamp(&self, site: Scope) -> u64 {
        self.sites.0.log.read(|state| {
            let oldest_key = state.sites().site(site).and_then(|record| record.keys.last());
            let hash = Sha256::new().chain_update(oldest_key.map_or("", String::as_str));
            let hash = hash.chain_update(state.secrets().rotations.to_be_bytes()).finalize();
            u64::from_be_bytes(*hash.first_chunk().expect("SHA-256 has 32 bytes"))
        })
    }

    fn follow_changes(&self) -> ChangedSites {
        let log = self.sites.0.log.clone();
        let mut seen: Option<SiteTable> = None;
        Box::new(move || {
            let now = log.read(|state| state.sites().clone());
            let before = seen.replace(now.clone())?;
            (!is_stale(&log)).then(|| sites_to_check(&before, &now))
        })
    }

    fn may_send(
        &self,
        site: Scope,
        sender: u32,
        recipient: u32,
        from: Option<IpAddr>,
    ) -> Result<(), Refusal> {
        self.check(|state, now| {
            check_parties(state, site, sender, recipient, now)?;
            let address = from.map_or(0, |from| address_hash(state, site, None, from));
            let message = v1::Sender { scope: site.to_bytes(), address, recipient, ..Default::default() };
            state.admit_direct(sender, &message, now).map_err(|denial| denied(&denial))
        })
    }
}

fn is_stale(log: &AgreedLog) -> bool {
    log.freshness().current_ago().is_none_or(|ago| ago > STALE_AFTER)
}

/// Returns the sites in which an entry has changed that [`check_access`] or [`check_origin`] reads.
fn sites_to_check(before: &SiteTable, now: &SiteTable) -> BTreeSet<Scope> {
    let may_exclude = |key: &Key| match key.kind {
        Kind::Site | Kind::Ban => true,
        // A first sign-on adds an identity and then completes it, which shuts nobody out.
        Kind::Identity => user_with_subject(before, key.scope, key.id)
            .is_some_and(|user| user_with_subject(now, key.scope, key.id) != Some(user)),
        _ => false,
    };
    now.changed_since(before).filter(may_exclude).map(|key| key.scope).collect()
}

fn user_with_subject(sites: &SiteTable, site: Scope, subject: [u8; 16]) -> Option<u32> {
    match &sites.get(&Key { scope: site, kind: Kind::Identity, id: subject })?.value {
        Value::Identity(known) => Some(known.user_id),
        _ => None,
    }
}

/// Checks that the sender and the recipient of a message are members of the site.
///
/// News of a member of another hub can arrive before this hub has applied their first sign-on. Such a user passes here,
/// because their own hub knows them, and checks the same message.
fn check_parties(
    state: &HubState,
    site: Scope,
    sender: u32,
    recipient: u32,
    now: HubTime,
) -> Result<(), Refusal> {
    let is_known = |user: u32| u64::from(user) < state.ids().user;
    if is_known(sender) {
        check_access(state, site, sender, now)?;
    }
    if is_known(recipient) {
        state.site_access(recipient, site, now).map_err(|_| Refusal::offline())?;
    }
    Ok(())
}

fn check_access(state: &HubState, site: Scope, user: u32, now: HubTime) -> Result<(), Refusal> {
    let tombstones = state.tombstones();
    let may_be_erased =
        || tombstones.of_user(user).is_some() || tombstones.len() as u64 >= state.bounds().tombstones_max;
    match state.site_access(user, site, now) {
        Ok(_) => Ok(()),
        // The removal of a site deletes its members' identities before its own record.
        Err(Exclusion::MembersOnly) if !may_be_erased() => Err(excluded(Exclusion::Closed)),
        Err(exclusion) => Err(excluded(exclusion)),
    }
}

fn check_origin(state: &HubState, site: Scope, origin: Option<&str>) -> Result<(), Refusal> {
    let settings = state.sites().site(site).and_then(|record| record.settings.as_ref());
    let Some((settings, origin)) = settings.zip(origin) else { return Ok(()) };
    let is_allowed = may_embed(origin, |origin| origins::allows(&settings.origins, origin));
    if is_allowed { Ok(()) } else { Err(denied(&Denial::Origin)) }
}

fn denied(denial: &Denial) -> Refusal {
    Refusal::new(&denial.reason().to_lowercase(), denial)
}

fn excluded(exclusion: Exclusion) -> Refusal {
    match exclusion {
        Exclusion::Closed => Refusal::new("no_site", "there is no such site"),
        Exclusion::Banned => Refusal::new("banned", "you are banned from this site, or no member any more"),
        Exclusion::OthersConversation => {
            Refusal::new("desk", "the visitors of a desk do not see one another")
        }
        _ => Refusal::new("erased", "this user has been erased"),
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::command::Body;
    use loop_raft_store::machine::{apply_command, bounds::Bounds, level, sites::Entry};

    use super::*;
    use crate::test_site::{SITE, TestSite, conversation};

    fn store(scope: Scope, value: Value) -> Body {
        let store = vec![Entry::of(scope, value).to_wire()];
        Body::ChangeSites(v1::ChangeSites { scope: scope.to_bytes(), store, ..Default::default() })
    }

    #[test]
    fn a_site_is_checked_only_after_a_change_that_can_shut_somebody_out() {
        let identity = |sub: &str| Value::Identity(v1::SiteIdentity { user_id: 7, sub: sub.to_owned() });
        let mut site = TestSite::new(false);
        for (case, value, is_checked) in [
            ("a new identity", identity(""), false),
            ("its subject", identity("ann"), false),
            ("a question", conversation(7, &[1], false), false),
            ("a ban", Value::Ban(v1::SiteBan { user_id: 8, ..Default::default() }), true),
            ("settings", Value::Site(Box::new(v1::SiteRecord { version: 2, ..Default::default() })), true),
        ] {
            let before = site.table();
            site.store(value);
            assert_eq!(site.table().changed_since(&before).count(), 1, "{case}");
            assert_eq!(sites_to_check(&before, &site.table()).contains(&SITE), is_checked, "{case}");
        }

        let before = site.table();
        site.remove(identity("ann"));
        assert!(sites_to_check(&before, &site.table()).contains(&SITE));
    }

    #[test]
    fn a_lagging_hub_passes_the_messages_of_a_new_member_and_still_checks_the_other_party() {
        let mut site = TestSite::new(false);
        let member = site.sign_on(1);
        let banned = site.sign_on(2);
        site.store(Value::Ban(v1::SiteBan { user_id: banned, ..Default::default() }));
        let lagging = site.state();
        let newcomer = site.sign_on(3);

        for (case, sender, recipient, passes) in [
            ("to the newcomer", member, newcomer, true),
            ("from the newcomer", newcomer, member, true),
            ("from a banned member", banned, newcomer, false),
            ("to a banned member", newcomer, banned, false),
        ] {
            let checked = check_parties(&lagging, SITE, sender, recipient, lagging.now());
            assert_eq!(checked.is_ok(), passes, "{case}");
        }
    }

    #[test]
    fn only_an_erased_member_is_told_so_while_their_site_is_being_removed() {
        let site = Scope([b'1'; 16]);
        let mut state = HubState::new(Bounds::default());
        let bodies = [
            Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }),
            store(site, Value::Site(Box::default())),
            store(Scope::GROUP, Value::Erasure(v1::UserErasure { user_id: 7, ..Default::default() })),
        ];
        for (number, body) in (1..).zip(bodies) {
            let command = v1::Command { request_id: vec![number; 16].into(), at_ms: 1, body: Some(body) };
            apply_command(&mut state, command);
        }

        for (user, code) in [(7, "erased"), (8, "no_site")] {
            let refusal = check_access(&state, site, user, state.now()).unwrap_err();
            assert!(format!("{refusal:?}").contains(code), "{refusal:?}");
        }
    }
}
