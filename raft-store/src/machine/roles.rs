//! Who a session is to a site.

use std::sync::Arc;

use loop_proto::{
    bots,
    ids::{ForumKey, HubTime},
    sites::Scope,
    v1,
};

use super::{
    accounts::Accounts,
    level,
    sites::{Key, Kind, SiteRole, Sites, Value},
    state::HubState,
};

/// A site remembers so many people whose role has ended.
const FORMER_STAFF_MAX: usize = 200;

impl HubState {
    /// Takes a moderator out of a site's record, or notes that its owner leaves. What they have written keeps their name.
    pub fn dismiss(&self, site: &mut v1::SiteRecord, user_id: u32, now: HubTime) {
        site.moderators.retain(|other| *other != user_id);
        if self.level < level::RELEASE_2_0 {
            return;
        }
        site.former_staff.retain(|other| other.user_id != user_id);
        site.former_staff.push(v1::FormerStaff { user_id, left_at_s: now.seconds() });
        if site.former_staff.len() > FORMER_STAFF_MAX {
            site.former_staff.remove(0);
        }
    }

    /// Returns whether a session is still stored, although a new password or the deletion of its account has ended it.
    pub fn is_session_revoked(&self, session_id: &str) -> bool {
        let key = loop_proto::session::SessionKey::parse(session_id);
        key.is_some_and(|key| self.sessions.get(&key).is_some()) && self.session(session_id).is_none()
    }

    /// The sessions of one portion, of [`super::sessions::PORTIONS`], that have not ended with their account or its password.
    pub fn live_sessions(&self, portion: usize) -> impl Iterator<Item = Arc<v1::SessionRecord>> {
        self.sessions.of_portion(portion).filter(|session| self.is_live(session))
    }

    /// The accounts.
    pub fn accounts(&self) -> &Accounts {
        &self.accounts
    }

    /// The sites.
    pub const fn sites(&self) -> &Sites {
        &self.sites
    }

    /// The scope in which a forum is moderated: its site, or itself if its owner has an account.
    pub fn scope_of(&self, key: ForumKey) -> Option<Scope> {
        let own = Scope::of_forum(key);
        self.sites
            .of_forum(key)
            .or_else(|| (self.level >= level::PREVIEW_2 && self.owner_of(own).is_some()).then_some(own))
    }

    /// The user who owns a scope, if they have an account.
    pub fn owner_of(&self, scope: Scope) -> Option<u32> {
        let of_forum = || self.forum(self.forum_by_key(ForumKey(scope.0))?)?.access.owner;
        let owner = self.sites.site(scope).map(|site| site.owner).or_else(of_forum);
        owner.filter(|owner| self.accounts.of_user(*owner).is_some())
    }

    /// The sites that a user owns.
    pub fn sites_owned_by(&self, user: u32) -> impl Iterator<Item = Scope> {
        self.sites.of_staff(user).filter(move |site| self.owner_of(*site) == Some(user))
    }

    /// A user's role in a scope.
    pub fn user_role(&self, scope: Scope, user: u32) -> SiteRole {
        match self.sites.site(scope) {
            Some(site) => SiteRole::of(site, user),
            None if self.owner_of(scope) == Some(user) => SiteRole::Owner,
            None => SiteRole::Visitor,
        }
    }

    /// The site's bot that acts in this session.
    pub fn bot(&self, site: Scope, session_id: &str) -> Option<&v1::SiteBot> {
        // Every write asks, and few sessions begin like a bot's.
        self.sites
            .site(session_id.starts_with(bots::KEY_PREFIX).then_some(site)?)?
            .bots
            .iter()
            .find(|bot| bot.session_id == session_id)
    }

    /// A site's bots, each with its user.
    pub fn bots(&self, site: Scope) -> impl Iterator<Item = (u32, &v1::SiteBot)> {
        self.sites.site(site).into_iter().flat_map(|site| &site.bots).map(move |bot| {
            let identity = self.sites.get(&Key {
                scope: site,
                kind: Kind::Identity,
                id: bots::subject(&bot.session_id),
            });
            match identity.map(|entry| &entry.value) {
                Some(Value::Identity(identity)) => (identity.user_id, bot),
                _ => (0, bot),
            }
        })
    }

    /// A session's role in a scope. Only one that is logged in has its user's.
    pub fn site_role(&self, scope: Scope, session_id: &str) -> SiteRole {
        if self.bot(scope, session_id).is_some_and(|bot| bot.right() == v1::BotRight::Moderate) {
            return SiteRole::Moderator;
        }
        let session = self.session(session_id).filter(|session| !session.email.is_empty());
        session.map_or(SiteRole::Visitor, |session| self.user_role(scope, session.user_id))
    }

    /// A session's user: 0 for robots, which have no session, and `None` before its first write.
    pub fn user_of(&self, session_id: &str) -> Option<u32> {
        if session_id.is_empty() { Some(0) } else { self.session(session_id).map(|session| session.user_id) }
    }

    /// Whether a session comes from the single sign-on of another site than this one.
    pub fn is_of_other_site(&self, session_id: &str, scope: Option<Scope>) -> bool {
        if !self.sites.has_identities() {
            return false;
        }
        let home = self.user_of(session_id).and_then(|user| self.sites.of_identity(user));
        home.is_some() && home != scope
    }
}
