//! Rows as the API has them, with what only the hubs know: the roles of authors, and the hashes of images.

use std::collections::BTreeSet;

use loop_atomjump::{ForumWindow, Message, People};
use loop_proto::{
    ids::ForumKey,
    sites::Scope,
    uploads::{UploadName, Variant},
    v1,
};
use loop_raft_store::machine::{HubState, sites::SiteRole};

/// Describes the messages of one forum.
pub(crate) struct Describer<'a> {
    state: &'a HubState,
    scope: Option<Scope>,
    bots: BTreeSet<u32>,
    people: &'a People,
}

impl<'a> Describer<'a> {
    /// `people` are those whom the messages can mention.
    pub fn new(state: &'a HubState, forum: Option<ForumKey>, people: &'a People) -> Self {
        let scope = forum.and_then(|key| state.scope_of(key));
        let bots = scope.into_iter().flat_map(|site| state.bots(site)).map(|(user, _)| user).collect();
        Self { state, scope, bots, people }
    }

    pub fn message(&self, row: &v1::MessageStored) -> v1::ChatMessage {
        let mut message = Message::from_row(row).to_wire(self.people);
        if let Some(author) = &mut message.author {
            author.role = self.role(author.id).map(str::to_owned);
        }
        let image = |name: UploadName| {
            let file = self.state.uploads().get(name, Variant::Small)?;
            Some(v1::MessageImage {
                path: name.path(Variant::Small),
                sha256: file.hash.to_string(),
                size: file.size,
                restricted: self.state.is_restricted_name(name).then_some(true),
            })
        };
        message.images = UploadName::all_in(&message.text).into_iter().filter_map(image).collect();
        message
    }

    /// `None` for a visitor.
    pub fn role(&self, user: u32) -> Option<&'static str> {
        match self.state.user_role(self.scope.filter(|_| user != 0)?, user) {
            SiteRole::Visitor => self.bots.contains(&user).then_some("bot"),
            role => Some(role.name()),
        }
    }
}

/// The recent authors of a forum.
pub(crate) fn people_of(window: Option<&ForumWindow>) -> People {
    let mut people = People::default();
    people.learn(window.into_iter().flat_map(|window| window.active_before(None)));
    people
}
