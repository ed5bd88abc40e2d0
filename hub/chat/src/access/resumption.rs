//! How a browser goes on as a guest whose session it does not have: by the link in a mail, or by a pass that the site's page has kept.
//!
//! That page can read both. So the browser gets a second session, under a key that no browser's id hashes to, and that only calls in
//! this site are led to. The guest's other sites, and an account that they make later, stay out of the page's reach.

use data_encoding::HEXLOWER;
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::{HubState, sites::Kind};
use ring::hmac;
use sha2::{Digest, Sha256};

/// What a browser has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    /// A mail's link. It holds while the guest has a confirmed address in the site.
    Link,
    /// A desk's pass.
    Pass,
}

impl Way {
    const ALL: [Self; 2] = [Self::Link, Self::Pass];

    const fn name(self) -> &'static str {
        match self {
            Self::Link => "resumed",
            Self::Pass => "kept",
        }
    }

    /// The key of the session that this way gives a browser. After a rotation, no browser is led to its earlier one.
    pub fn key(self, state: &HubState, site: &v1::SiteRecord, session_id: &str) -> String {
        let purpose = Sha256::new().chain_update(self.name()).chain_update(" in ");
        let secrets = purpose.chain_update(&site.secret).chain_update(&state.secrets().pass_key);
        HEXLOWER.encode(&secrets.chain_update(session_id).finalize()[..16])
    }

    /// Whether a guest can still be reached in this way.
    fn leads_to(self, state: &HubState, site: Scope, user: u32) -> bool {
        let is_open = match self {
            Self::Link => state.sites().contact(site, user).is_some_and(|contact| contact.is_confirmed),
            Self::Pass => state.sites().conversations_of(site, user).next().is_some(),
        };
        is_open && can_resume(state, site, user)
    }
}

/// The session that stands in for a browser's own in a site.
pub(crate) struct Resumed {
    pub way: Way,
    pub key: String,
    pub user: u32,
}

impl Resumed {
    pub fn of(state: &HubState, site: Scope, session_id: &str) -> Option<Self> {
        let sites = state.sites();
        Way::ALL.into_iter().find_map(|way| {
            // Every call in a site asks, and in most sites there is nothing to hash for.
            let is_possible =
                if way == Way::Link { sites.usage(site, Kind::Contact).0 > 0 } else { sites.is_desk(site) };
            let key = way.key(state, sites.site(site).filter(|_| is_possible)?, session_id);
            let user = state.session(&key)?.user_id;
            way.leads_to(state, site, user).then_some(Self { way, key, user })
        })
    }

    /// The keys of a browser's resumed sessions in a site, also of those that lead nowhere at the moment.
    pub fn keys(state: &HubState, site: Scope, session_id: &str) -> impl Iterator<Item = String> {
        let record = state.sites().site(site);
        let keys =
            record.into_iter().flat_map(|record| Way::ALL.map(|way| way.key(state, record, session_id)));
        keys.filter(|key| state.session(key).is_some())
    }
}

/// Neither a link nor a pass must stand in for a password, or for a site's single sign-on.
pub(crate) fn can_resume(state: &HubState, site: Scope, user: u32) -> bool {
    let sites = state.sites();
    // A login elsewhere leaves a guest their conversation at a desk.
    let has_logged_in = sites.heir_of(user).is_some() && !sites.is_desk(site);
    state.accounts().of_user(user).is_none() && sites.of_identity(user).is_none() && !has_logged_in
}

/// A browser keeps its session's id through a logout, so the key is one user's.
fn signing_key(state: &HubState, site: &v1::SiteRecord, user: u32) -> hmac::Key {
    hmac::Key::new(
        hmac::HMAC_SHA256,
        &[b"pass in ".as_slice(), &site.secret[..], &state.secrets().pass_key[..], &user.to_be_bytes()]
            .concat(),
    )
}

/// The pass of a guest's session. It names that session, so it ends with it. A session from a link stays one in its pass.
///
/// Without origins any page may frame the chat, and none of them must get it.
pub(crate) fn pass_of(state: &HubState, site: Scope, session_id: &str, way: Way) -> Option<String> {
    let record = state.sites().site(site)?;
    let has_origins = !record.settings.as_ref()?.origins.is_empty();
    let user = state.session(session_id)?.user_id;
    (has_origins && way.leads_to(state, site, user)).then(|| {
        let said = format!("{}.{session_id}", way.name());
        format!(
            "{said}.{}",
            HEXLOWER.encode(hmac::sign(&signing_key(state, record, user), said.as_bytes()).as_ref())
        )
    })
}

/// The guest whom a valid pass leads to, and in which way.
pub(crate) fn read_pass(state: &HubState, site: Scope, pass: &str) -> Option<(u32, Way)> {
    let (said, code) = pass.rsplit_once('.')?;
    let code = HEXLOWER.decode(code.as_bytes()).ok()?;
    let (name, session_id) = said.split_once('.')?;
    let way = Way::ALL.into_iter().find(|way| way.name() == name)?;
    let user = state.session(session_id)?.user_id;
    hmac::verify(&signing_key(state, state.sites().site(site)?, user), said.as_bytes(), &code).ok()?;
    way.leads_to(state, site, user).then_some((user, way))
}
