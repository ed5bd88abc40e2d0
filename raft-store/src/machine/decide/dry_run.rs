//! Asks the rules of real commands whether they would take a visitor's request now. A decision changes nothing, so it is simply dropped.

use std::collections::BTreeSet;

use bytes::Bytes;
use loop_proto::{
    content::ContentHash,
    ids::{ForumKey, PeerId, RequestId},
    sites::Scope,
    v1::{self, RejectionCode},
};

use super::{
    super::{
        command::{AppendTask, OpenForum},
        content::ContentFile,
        forum::Forum,
        sessions::SessionKey,
        sites::{Entry, Kind, Value},
        state::HubState,
        uploads::StoreUpload,
    },
    aside::check_room_aside,
    decision::{check_room_for_work, next_message, next_user},
    forums::open_forum,
    tasks::{NewTask, check_task_bounds},
    uploads,
};

/// No name is known to have this hash, so nobody can open the forum and change the answer.
const UNUSED_KEY: ForumKey = ForumKey([0xa5; 16]);
/// A desk's forum has a name of about this length.
const NAME_BYTES: usize = 64;
/// So many forums are looked through for one without a backlog.
const FORUMS_TRIED_MAX: usize = 64;

const SITES_QUOTA: Limit = Limit::Quota("sites-bytes");

/// The limit at which the log would reject a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// The task log is full of records that peers have not taken.
    Log,
    /// The quota of this name is used up.
    Quota(&'static str),
    /// A site has as many of these things as a site can have.
    OfSite(&'static str),
    /// No ids are left for messages, users or forums.
    Ids,
    /// The log would reject the request for a reason that is none of the above.
    Other(RejectionCode),
}

impl HubState {
    /// Checks whether a new visitor could post. What only some forums refuse is left to [`Self::has_backlog`].
    pub fn try_post(&self) -> Result<(), Limit> {
        let decided = match self.forums().take(FORUMS_TRIED_MAX).find(|forum| !self.has_backlog(forum)) {
            Some(forum) => {
                let task = AppendTask {
                    forum: forum.id,
                    request: Bytes::new(),
                    session: Some(new_session()),
                    creates_message: true,
                    named_message: None,
                    uploads: BTreeSet::new(),
                };
                NewTask::of(self, RequestId([0; 16]), task).map(drop)
            }
            None => check_room_for_work(self).and(next_user(self)).and(next_message(self)).map(drop),
        };
        decided.map_err(|rejection| self.limit_of(&rejection, Limit::Log))
    }

    /// Returns whether a new forum of this site would be confined.
    pub fn confines_new_forums(&self, site: Scope) -> bool {
        self.confinement_of(UNUSED_KEY, Some(site)).confined
    }

    /// Returns whether so much of a forum waits for its peers that it takes no more posts.
    pub fn has_backlog(&self, forum: &Forum) -> bool {
        check_task_bounds(self, forum, 0).and_then(|()| check_room_aside(self, forum.id)).is_err()
    }

    /// Checks whether a forum could be opened on these peers, and then be entered in a site.
    pub fn try_new_forum(&self, replicas: Vec<PeerId>, site: Option<Scope>) -> Result<(), Limit> {
        let name = "x".repeat(NAME_BYTES);
        if let Some(site) = site {
            let forum = v1::SiteForum { name: name.clone(), ..Default::default() };
            let entry = Entry::new(site, UNUSED_KEY.0, Value::Forum(Box::new(forum)));
            self.check_room_in(site, Kind::Forum, entry.bytes(), "forums")?;
        }
        let command = OpenForum {
            key: UNUSED_KEY,
            replicas,
            title: String::new(),
            decays_at_s: None,
            site: site.map(|site| (site, name)),
            confinement: v1::ConfinementRecord::default(),
            is_claimable: false,
        };
        open_forum(self, &command)
            .map(drop)
            .map_err(|rejection| self.limit_of(&rejection, Limit::Quota("forums")))
    }

    /// Checks whether a desk has room for another conversation.
    pub fn try_conversation(&self, desk: Scope) -> Result<(), Limit> {
        self.check_room_in(desk, Kind::Conversation, 0, "conversations")?;
        if self.has_room_for_message_to_staff(desk) { Ok(()) } else { Err(SITES_QUOTA) }
    }

    /// Checks whether a site could hold a post for its moderators.
    pub fn try_held_post(&self, site: Scope) -> Result<(), Limit> {
        self.check_room_in(site, Kind::Held, 0, "held messages")
    }

    fn check_room_in(&self, site: Scope, kind: Kind, bytes: u64, what: &'static str) -> Result<(), Limit> {
        if self.has_room_in(site, kind, bytes) {
            return Ok(());
        }
        Err(if self.is_within_own_limits(site, kind, bytes) { SITES_QUOTA } else { Limit::OfSite(what) })
    }

    /// Checks whether a new visitor could store an image whose two files have so many bytes each.
    pub fn try_image(&self, size: u64) -> Result<(), Limit> {
        let file = ContentFile {
            hash: ContentHash([0; 32]),
            size,
            kind: v1::ContentType::Jpeg,
            holders: Vec::new(),
            plain_hash: None,
        };
        let command = StoreUpload {
            session: new_session(),
            number: 0,
            is_document: false,
            small: file.clone(),
            large: file,
        };
        uploads::store(self, command)
            .map(drop)
            .map_err(|rejection| self.limit_of(&rejection, Limit::Quota("images")))
    }

    /// A rejection does not say what is full. It is the log, or else the command's `own` limit.
    fn limit_of(&self, rejection: &v1::Rejection, own: Limit) -> Limit {
        match rejection.code() {
            RejectionCode::Full if check_room_for_work(self).is_err() => Limit::Log,
            RejectionCode::Full => own,
            RejectionCode::IdsExhausted => Limit::Ids,
            code => Limit::Other(code),
        }
    }
}

/// Returns the key of a session that is not stored. Real keys are hashes.
fn new_session() -> SessionKey {
    SessionKey::parse("dry-run-of-a-status").expect("the key has only allowed characters")
}
