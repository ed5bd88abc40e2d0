//! Support desks: sites in which each visitor has a forum of their own, which only they and the team can enter.
//!
//! Whatever name a visitor asks for, a hub leads them to that forum. So lists, search, events, counts and typing notices keep visitors
//! apart without knowing of desks. A call that was not led there is shut out.

use loop_proto::{ids::ForumKey, sites::Scope, v1};
use sha2::{Digest, Sha256};

use super::{sites::SiteRole, state::HubState};

/// What follows the site's id in the name of a visitor's forum.
const VISITORS: &str = "/~";

impl HubState {
    /// Whether a session is that of a site's staff, or of one of its bots.
    pub fn is_of_team(&self, site: Scope, session_id: &str) -> bool {
        self.site_role(site, session_id) > SiteRole::Visitor || self.bot(site, session_id).is_some()
    }

    /// Returns whether a session reads the notes in a forum. A bot needs the right to moderate, because one that passes a
    /// conversation on to its visitor would pass them on too.
    pub fn reads_notes(&self, session_id: &str, forum: ForumKey) -> bool {
        let is_conversation = self.desk_conversation(forum).is_some();
        is_conversation && self.forum_by_key(forum).is_some_and(|id| self.moderates(session_id, id))
    }

    /// The name of the forum in which a visitor has a conversation at a desk.
    pub fn conversation_forum(&self, desk: Scope, session_id: &str) -> Option<&str> {
        self.forum_of_visitor(desk, self.session(session_id)?.user_id, None)
    }

    /// The same for a user. An heir may have several, and gets the `wanted` one, or else the one in which they have asked last.
    /// An answer does not change that, so that a page goes on writing where it reads.
    pub fn forum_of_visitor(&self, desk: Scope, user: u32, wanted: Option<ForumKey>) -> Option<&str> {
        let open = self.sites.conversations_of(desk, user).filter_map(|conversation| {
            let key = ForumKey::from_bytes(&conversation.forum_key)?;
            Some(((Some(key) == wanted, conversation.question_id), &*self.sites.forum(desk, key)?.name))
        });
        open.max_by_key(|(rank, _)| *rank).map(|(_, name)| name)
    }

    /// The name of the forum that a visitor's first message at a desk opens.
    ///
    /// It is known before that message, so that a page can follow it. A guest has only a session by then; others have the same user on
    /// all their devices. A restore may give out a user's number again, so a name that is taken is skipped.
    /// Robots have no session, and get none.
    pub fn first_forum(&self, desk: Scope, session_id: &str) -> Option<String> {
        let (site, session) =
            (self.sites.site(desk).filter(|_| !session_id.is_empty())?, self.session(session_id));
        let lasting = session
            .as_ref()
            .filter(|one| !one.email.is_empty() || self.sites.of_identity(one.user_id).is_some());
        let seed = lasting.map_or(session_id.to_owned(), |session| format!("user {}", session.user_id));
        let name = |attempt: u32| {
            let hash =
                Sha256::new().chain_update(&site.secret).chain_update(format!("{seed} {attempt}")).finalize();
            let hex: String = hash[..12].iter().map(|byte| format!("{byte:02x}")).collect();
            format!("{}{VISITORS}{hex}", desk.site_id())
        };
        let user = session.map(|session| session.user_id);
        (0..).map(name).find(|name| {
            let key = ForumKey::of_name(name.as_bytes());
            // A recovery closes the forums whose site it does not know.
            let is_free = || self.forum_by_key(key).is_none() || !self.confinement_of(key, None).members_only;
            self.sites.forum(desk, key).map_or_else(is_free, |forum| is_open_to(forum, user))
        })
    }

    /// Whether a desk's forum is this visitor's own.
    pub(super) fn is_conversation_of(&self, desk: Scope, key: ForumKey, user: Option<u32>) -> bool {
        self.sites.forum(desk, key).is_some_and(|forum| is_open_to(forum, user))
    }

    /// Whether a forum is at a desk, and neither this session's own nor its team's.
    pub(super) fn is_kept_from(&self, session: Option<&v1::SessionRecord>, key: ForumKey) -> bool {
        let site = self.sites.has_desks().then(|| self.sites.of_forum(key)).flatten();
        site.filter(|site| self.sites.is_desk(*site)).is_some_and(|desk| {
            let user = session.map(|session| session.user_id);
            !self.is_conversation_of(desk, key, user)
                && !session.is_some_and(|session| self.is_of_team(desk, &session.id))
        })
    }
}

/// Until its first message, a visitor's forum has nothing to hide, and only they know its name.
fn is_open_to(forum: &v1::SiteForum, user: Option<u32>) -> bool {
    forum.name.get(16..).is_some_and(|path| path.starts_with(VISITORS))
        && (forum.visitor == 0 || Some(forum.holder()) == user)
}
