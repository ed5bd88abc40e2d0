//! The one decision on who may enter a forum. Lists, searches, streams, downloads, writes, mail and sharing all ask it.
//!
//! What is missing means closed: a forum that is for members, and whose site cannot be found, is its owner's alone.

use loop_atomjump::Role;
use loop_proto::{
    ids::{ForumId, ForumKey, HubTime},
    sites::Scope,
    v1,
};

use super::{
    forum::Forum,
    sessions::{SessionKey, Visitor},
    sites::SiteRole,
    state::HubState,
};

/// Who wants to enter.
#[derive(Clone, Copy)]
pub enum Principal<'a> {
    /// A client, with the record of its session if that has one.
    Session(Option<&'a v1::SessionRecord>),
    /// Somebody who is to be mailed. They have given no password.
    User(u32),
}

/// Why somebody may not enter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exclusion {
    /// The forum is, or would be, that of a private site which is gone.
    Closed,
    /// They are no member of its site.
    MembersOnly,
    /// They were one, and are banned.
    Banned,
    /// It is another visitor's conversation at a desk.
    OthersConversation,
    /// Only its password keeps them out.
    Password,
}

/// Whom a forum is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Audience {
    Everybody,
    Members,
    /// At a desk, any forum but the principal's own.
    Team,
    Owner,
}

/// What somebody is to a forum's site, or to a forum outside sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relation {
    Stranger,
    Banned,
    Member,
    /// A moderator or a bot.
    Team,
    Owner,
}

/// Where somebody stands with a forum's password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Password {
    Unset,
    Given,
    Missing,
}

const fn decide(audience: Audience, relation: Relation, password: Password) -> Result<Role, Exclusion> {
    match (audience, relation, password) {
        (_, Relation::Owner, _) => Ok(Role::Owner),
        (Audience::Owner, ..) => Err(Exclusion::Closed),
        (_, Relation::Team, Password::Unset) => Ok(Role::Visitor),
        (_, Relation::Team, _) => Ok(Role::Reader),
        (Audience::Team, ..) => Err(Exclusion::OthersConversation),
        (Audience::Members, Relation::Stranger, _) => Err(Exclusion::MembersOnly),
        (Audience::Members, Relation::Banned, _) => Err(Exclusion::Banned),
        (.., Password::Unset) => Ok(Role::Visitor),
        (.., Password::Given) => Ok(Role::Reader),
        (.., Password::Missing) => Err(Exclusion::Password),
    }
}

impl Principal<'_> {
    fn user(self) -> Option<u32> {
        match self {
            Self::Session(session) => session.map(|session| session.user_id),
            Self::User(user) => Some(user),
        }
    }

    /// Owners and moderators have their roles only while they are logged in.
    fn account(self) -> Option<u32> {
        self.user().filter(|_| !matches!(self, Self::Session(Some(session)) if session.email.is_empty()))
    }

    fn password_of(self, forum: Option<&Forum>) -> Password {
        match (forum.filter(|forum| forum.is_private()), self) {
            (None, _) => Password::Unset,
            (Some(forum), Self::Session(Some(session))) if forum.access.is_unlocked_by(forum.id, session) => {
                Password::Given
            }
            _ => Password::Missing,
        }
    }
}

impl HubState {
    /// Who somebody is to a forum, which need not be open yet. `named` is the site whose id begins its name, if the name is known.
    pub fn access(
        &self,
        who: Principal<'_>,
        key: ForumKey,
        named: Option<Scope>,
        now: HubTime,
    ) -> Result<Role, Exclusion> {
        let forum = self.forum_by_key(key).and_then(|id| self.forum(id));
        // The forums that a removed site has left to its owner are as open as the owner makes them.
        let is_released = |site: &Scope| {
            self.sites.site(*site).is_none() && self.sites.confinement(Scope::of_forum(key)).is_some()
        };
        let named = named.filter(|site| !is_released(site));
        let is_for_members = self.confinement_of(key, named).members_only;
        let site =
            self.sites.of_forum(key).or(named).and_then(|scope| Some((scope, self.sites.site(scope)?)));
        let Some((site, record)) = site else {
            let is_owner =
                who.account().is_some() && who.account() == forum.and_then(|forum| forum.access.owner);
            let audience = if is_for_members { Audience::Owner } else { Audience::Everybody };
            return decide(
                audience,
                if is_owner { Relation::Owner } else { Relation::Stranger },
                who.password_of(forum),
            );
        };

        let audience = if record.desk && forum.is_some() && !self.is_conversation_of(site, key, who.user()) {
            Audience::Team
        } else if is_for_members {
            Audience::Members
        } else {
            Audience::Everybody
        };

        let member = who.user().filter(|user| is_for_members && self.sites.of_identity(*user) == Some(site));
        let is_bot =
            matches!(who, Principal::Session(Some(session)) if self.bot(site, &session.id).is_some());
        let relation = match who.account().map(|user| SiteRole::of(record, user)) {
            Some(SiteRole::Owner) => Relation::Owner,
            Some(SiteRole::Moderator) => Relation::Team,
            _ if is_bot => Relation::Team,
            _ if member.is_some_and(|user| self.is_banned(site, user, now)) => Relation::Banned,
            _ if member.is_some() => Relation::Member,
            _ => Relation::Stranger,
        };
        decide(audience, relation, who.password_of(forum))
    }

    /// Whether a user may meet a site's other users outside its forums. Only those of its single sign-on may, and nobody at a desk.
    pub fn site_access(&self, user: u32, site: Scope, now: HubTime) -> Result<Role, Exclusion> {
        let audience = match self.sites.site(site) {
            None => Audience::Owner,
            Some(record) if record.desk => Audience::Team,
            Some(_) => Audience::Members,
        };
        let relation = match self.sites.of_identity(user) == Some(site) {
            true if self.is_banned(site, user, now) => Relation::Banned,
            true => Relation::Member,
            false => Relation::Stranger,
        };
        decide(audience, relation, Password::Unset)
    }

    /// Who shows this session id, and who they are to a forum, if they look at one.
    pub fn visitor(&self, session_id: &str, forum: Option<ForumId>) -> Visitor {
        let known = SessionKey::parse(session_id).and_then(|id| self.logged_in_to(&id));
        let (session, account) = known.unzip();
        let role = forum.map(|forum| self.role_of(session.as_deref(), forum));
        let key = forum.and_then(|forum| self.forum(forum)).map(|forum| forum.key);
        Visitor {
            guests: session.as_ref().map(|session| self.guests_in(key, session.user_id)).unwrap_or_default(),
            reads_notes: key.is_some_and(|key| self.reads_notes(session_id, key)),
            session,
            role: role.unwrap_or_default(),
            is_confirmed: account.flatten().is_some_and(|account| account.is_confirmed),
        }
    }

    /// Whether a session may not read a forum: it has a password that the session has not given.
    pub fn is_shut_out(&self, session: Option<&v1::SessionRecord>, forum: ForumId) -> bool {
        self.role_of(session, forum) == Role::ShutOut
    }

    /// Who a session is to a forum.
    pub fn role_of(&self, session: Option<&v1::SessionRecord>, forum: ForumId) -> Role {
        let Some(forum) = self.forum(forum) else { return Role::default() };
        self.access(Principal::Session(session), forum.key, None, self.now).unwrap_or(Role::ShutOut)
    }

    /// Whether a session may delete others' messages in a forum, and write where others only read.
    pub fn moderates(&self, session_id: &str, forum: ForumId) -> bool {
        match self.forum(forum).and_then(|forum| self.sites.of_forum(forum.key)) {
            Some(site) => self.site_role(site, session_id) > SiteRole::Visitor,
            None => self.role_of(self.session(session_id).as_deref(), forum) == Role::Owner,
        }
    }

    /// Whether a forum is for members only, and this session is none. `site` is as in [`Self::confinement_of`].
    pub fn is_outsider(
        &self,
        session: Option<&v1::SessionRecord>,
        key: ForumKey,
        site: Option<Scope>,
    ) -> bool {
        let access = self.access(Principal::Session(session), key, site, self.now);
        matches!(access, Err(Exclusion::Closed | Exclusion::MembersOnly | Exclusion::Banned))
    }
}

#[cfg(test)]
mod tests {
    use super::{Password::*, *};

    #[test]
    #[rustfmt::skip]
    fn each_audience_admits_only_its_own() {
        for (audience, relation, password, expected) in [
            (Audience::Everybody, Relation::Stranger, Unset,   Ok(Role::Visitor)),
            (Audience::Everybody, Relation::Stranger, Given,   Ok(Role::Reader)),
            (Audience::Everybody, Relation::Stranger, Missing, Err(Exclusion::Password)),
            (Audience::Everybody, Relation::Team,     Missing, Ok(Role::Reader)),
            (Audience::Members,   Relation::Stranger, Given,   Err(Exclusion::MembersOnly)),
            (Audience::Members,   Relation::Banned,   Given,   Err(Exclusion::Banned)),
            (Audience::Members,   Relation::Banned,   Missing, Err(Exclusion::Banned)),
            (Audience::Members,   Relation::Member,   Unset,   Ok(Role::Visitor)),
            (Audience::Members,   Relation::Member,   Missing, Err(Exclusion::Password)),
            (Audience::Team,      Relation::Member,   Given,   Err(Exclusion::OthersConversation)),
            (Audience::Team,      Relation::Team,     Unset,   Ok(Role::Visitor)),
            (Audience::Owner,     Relation::Stranger, Given,   Err(Exclusion::Closed)),
            (Audience::Owner,     Relation::Owner,    Missing, Ok(Role::Owner)),
        ] {
            assert_eq!(decide(audience, relation, password), expected, "{audience:?} {relation:?} {password:?}");
        }
    }
}
