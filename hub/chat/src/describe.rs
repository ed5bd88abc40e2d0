//! Rows as the API has them, with what only the hubs know: who their authors and recipients are, and the hashes of images.

use std::collections::BTreeSet;

use loop_atomjump::{
    Audience, ForumWindow, Message, People, Words, display_name, is_made_up,
    post::{is_note, is_to_team},
};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    uploads::{UploadName, Variant},
    v1,
};
use loop_raft_store::machine::{Forum, HubState, sites::SiteRole};

/// What an author is to a forum's site.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Standing {
    /// `None` for a visitor.
    role: Option<&'static str>,
    is_signed_on: bool,
    /// When their last role in the site has ended, in seconds; `None` if they never had one.
    left_at_s: Option<u64>,
}

impl Standing {
    /// Whether a row's JSON stays valid for as long as its author has this standing. Images and the saved names of staff can change
    /// by themselves.
    pub fn allows_keeping_json_of(self, row: &v1::MessageStored) -> bool {
        let message = Message::from_row(row).to_wire(&People::default());
        let has_saved_name = self.was_staff_at(row.shouted_at_s)
            && message.author.is_some_and(|author| is_made_up(&author.name));
        !has_saved_name && images_in(&message.text).is_empty()
    }

    fn was_staff_at(self, at_s: u64) -> bool {
        self.role.is_some() || self.left_at_s.is_some_and(|left_at_s| at_s <= left_at_s)
    }
}

fn images_in(text: &str) -> BTreeSet<UploadName> {
    // Few texts have a path, and one character is found much faster than a folder's name.
    let mut names = if text.contains('/') { UploadName::all_in(text) } else { BTreeSet::new() };
    names.retain(|name| !name.is_document);
    names
}

/// Returns whether a row's description needs the forum's people: it may mention somebody, or it is private to one user.
pub(crate) fn names_people(row: &v1::MessageStored) -> bool {
    row.text.contains('@')
        || !row.whisper_to_address.is_empty() && Message::from_row(row).recipient().is_some()
}

/// Describes the messages of one forum.
pub(crate) struct Describer<'a> {
    state: &'a HubState,
    scope: Option<Scope>,
    /// The scope, if it is a site, and that site's record.
    site: Option<(Scope, &'a v1::SiteRecord)>,
    bots: BTreeSet<u32>,
    people: &'a People,
}

impl<'a> Describer<'a> {
    /// `people` are those whom the messages can mention, or be written to.
    pub fn new(state: &'a HubState, forum: Option<ForumKey>, people: &'a People) -> Self {
        Self::in_scope(state, forum.and_then(|key| state.scope_of(key)), people)
    }

    pub fn in_scope(state: &'a HubState, scope: Option<Scope>, people: &'a People) -> Self {
        let bots = scope.into_iter().flat_map(|site| state.bots(site)).map(|(user, _)| user).collect();
        let site = scope.and_then(|scope| Some((scope, state.sites().site(scope)?)));
        Self { state, scope, site, bots, people }
    }

    pub fn message(&self, row: &v1::MessageStored) -> v1::ChatMessage {
        let mut message = Message::from_row(row).to_wire(self.people);
        if let Some(author) = &mut message.author {
            self.identify_at(author, row.shouted_at_s);
        }
        if message.private {
            self.address(row, &mut message);
        }
        message.mentions.iter_mut().for_each(number_nameless);
        let image = |name: UploadName| {
            let file = self.state.uploads().get(name, Variant::Small)?;
            Some(v1::MessageImage {
                path: name.path(Variant::Small),
                sha256: file.served_hash().to_string(),
                size: file.served_size(),
                restricted: self.state.is_restricted_name(name).then_some(true),
            })
        };
        message.images = images_in(&message.text).into_iter().filter_map(image).collect();
        message
    }

    /// Says whom a private message is for.
    fn address(&self, row: &v1::MessageStored, message: &mut v1::ChatMessage) {
        message.note = self.is_note(row).then_some(true);
        if self.is_to_staff(row) {
            message.to_staff = Some(true);
        } else if let Some(user) = message.to {
            let unnamed = || v1::MessageAuthor { id: user, ..Default::default() };
            let mut recipient = self.name_known_to(row, user).unwrap_or_else(unnamed);
            self.identify(&mut recipient);
            message.recipient = Some(recipient);
        }
    }

    /// Returns whether a row is for a site's team or a forum's owners, and not for one person.
    fn is_to_staff(&self, row: &v1::MessageStored) -> bool {
        match Message::from_row(row).audience {
            Audience::Subscribers => true,
            // What the team writes to itself names no user.
            Audience::Address => self.is_note(row) || self.is_by_team(row),
            Audience::User(user) => self.is_question(row, user) || self.stands_for_subscribers(row, user),
            _ => false,
        }
    }

    /// Elsewhere, one of AtomJump's forms can give a row the same address.
    fn is_note(&self, row: &v1::MessageStored) -> bool {
        is_note(row)
            && self.forum_of(row).is_some_and(|forum| self.state.desk_conversation(forum.key).is_some())
    }

    fn is_by_team(&self, row: &v1::MessageStored) -> bool {
        self.role(row.author_id.unwrap_or(0)).is_some()
    }

    /// Returns whether a row asks a site's team. Questions and answers have the same mark, but a question names whoever owned the site.
    fn is_question(&self, row: &v1::MessageStored, recipient: u32) -> bool {
        let Some((site, record)) = self.site.filter(|_| is_to_team(row)) else { return false };
        let has_conversation = self.state.sites().conversations_of(site, recipient).next().is_some();
        let is_to_former_owner = !self.is_by_team(row) && !has_conversation;
        recipient == record.owner || is_to_former_owner
    }

    /// Returns whether a recipient owns a forum outside sites that has no group of subscribers. Messages to the team then go to that owner.
    fn stands_for_subscribers(&self, row: &v1::MessageStored, recipient: u32) -> bool {
        let forum = self.forum_of(row).filter(|_| self.site.is_none());
        forum.is_some_and(|forum| forum.access.owner == Some(recipient) && forum.group_user().is_none())
    }

    fn forum_of(&self, row: &v1::MessageStored) -> Option<&'a Forum> {
        self.state.forum(ForumId::new(row.forum_id)?)
    }

    /// Returns the name under which the author of a row knows a user.
    ///
    /// Anybody can write to any user's id. So this is never the name of an account, or one that was given only to somebody else.
    fn name_known_to(&self, row: &v1::MessageStored, user: u32) -> Option<v1::MessageAuthor> {
        let mut names = self.people.names_of(user);
        let known = names.find(|(reader, _)| reader.is_none_or(|reader| self.author_reads_as(row, reader)));
        if let Some((_, name)) = known {
            return Some(name.clone());
        }
        let (site, _) = self.site.filter(|_| self.is_by_team(row))?;
        let name = self.state.sites().member(site, user)?.name.clone();
        Some(v1::MessageAuthor { id: user, name, ..Default::default() })
    }

    /// Returns whether the author of a row reads what is written to `reader`: that is they, their guest, or a group that they subscribe to.
    fn author_reads_as(&self, row: &v1::MessageStored, reader: u32) -> bool {
        let Some(author) = row.author_id else { return false };
        let of_group = self.forum_of(row).filter(|forum| forum.group_user() == Some(reader));
        let subscribes =
            of_group.and_then(Forum::subscribers).is_some_and(|all| all.user_ids.contains(&author));
        subscribes || reader == author || self.state.sites().person(reader) == author
    }

    /// Returns the recipient of a private message, if their name is not known yet.
    pub fn unnamed_recipient(&self, row: &v1::MessageStored) -> Option<u32> {
        let user = Message::from_row(row).recipient()?;
        (!self.is_to_staff(row) && self.name_known_to(row, user).is_none()).then_some(user)
    }

    /// Adds what the hubs know of somebody now.
    pub fn identify(&self, author: &mut v1::MessageAuthor) {
        self.identify_at(author, u64::MAX);
    }

    /// Does the same for the author of a message from this time. Staff who have given no name get their saved one, or else their site's.
    fn identify_at(&self, author: &mut v1::MessageAuthor, at_s: u64) {
        number_nameless(author);
        let standing = self.standing(author.id);
        author.role = standing.role.map(str::to_owned);
        author.signed_on = standing.is_signed_on.then_some(true);
        if standing.was_staff_at(at_s)
            && is_made_up(&author.name)
            && let Some(name) = self.site.and_then(|(site, _)| staff_name(self.state, site, author.id))
        {
            author.name.clone_from(name);
        }
    }

    /// Looks up what a user is to the forum's site.
    pub fn standing(&self, user: u32) -> Standing {
        let role = self.role(user);
        let is_signed_on =
            role.is_none() && self.site.is_some_and(|(site, _)| self.state.sites().sub(site, user).is_some());
        let former =
            self.site.and_then(|(_, record)| record.former_staff.iter().find(|one| one.user_id == user));
        Standing { role, is_signed_on, left_at_s: former.map(|one| one.left_at_s) }
    }

    /// `None` for a visitor.
    pub fn role(&self, user: u32) -> Option<&'static str> {
        let scope = self.scope.filter(|_| user != 0)?;
        let role = match self.site {
            Some((_, record)) => SiteRole::of(record, user),
            None => self.state.user_role(scope, user),
        };
        match role {
            SiteRole::Visitor => {
                (self.bots.contains(&user) || self.state.sites().is_revoked_bot(scope, user)).then_some("bot")
            }
            role => Some(role.name()),
        }
    }
}

/// Returns the name of staff who type none: their saved one, or else their site's.
pub(crate) fn staff_name(state: &HubState, site: Scope, user: u32) -> Option<&String> {
    let of_site = state.sites().site(site)?.settings.as_ref().map(|settings| &settings.name);
    let saved = state.accounts().of_user(user).map(|account| &account.name);
    saved.filter(|name| !is_made_up(name)).or(of_site)
}

/// A row's made-up name has two digits of a network address. The API uses the user's id instead, as the pages do.
fn number_nameless(author: &mut v1::MessageAuthor) {
    if author.id != 0 && is_made_up(&author.name) {
        author.name = display_name("", Some(author.id));
        author.mark = None;
    }
}

/// Describes the author of a message that waits for approval.
pub(crate) fn author_of_held(held: &v1::HeldMessage) -> v1::MessageAuthor {
    let mut author = v1::MessageAuthor { id: held.user_id, name: held.name.clone(), ..Default::default() };
    number_nameless(&mut author);
    author
}

/// Returns a name as the chat shows it in a language, which has its own word for a visitor without a name.
pub(crate) fn name_in(words: &Words, name: &str) -> String {
    match name {
        "" => words.say("nobody").to_owned(),
        _ if is_made_up(name) => name.replacen("Anon", words.say("nobody"), 1),
        _ => name.to_owned(),
    }
}

/// What a site's team may know of a user.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub(crate) struct Known {
    pub signed_on: bool,
    /// The site's id for them.
    pub sub: String,
    /// Their address, if they show it or the site has given it.
    pub email: String,
}

impl Known {
    pub fn of(state: &HubState, site: Scope, user: u32) -> Self {
        let sites = state.sites();
        // A bot has an identity too.
        let is_bot = || sites.is_revoked_bot(site, user) || state.bots(site).any(|(bot, _)| bot == user);
        let sub = sites.sub(site, user).filter(|_| !is_bot());
        let shown = sites.contact(site, user).filter(|contact| contact.is_shown && contact.is_confirmed);
        // An account has no way to take back what its guest has shown.
        let shown = shown.filter(|_| state.accounts().of_user(user).is_none());
        Self {
            signed_on: sub.is_some(),
            sub: sub.unwrap_or_default().to_owned(),
            email: shown.map(|contact| contact.email.clone()).unwrap_or_default(),
        }
    }
}

/// Returns the name of a site's forum, or an id such as `f178` if the hubs know only the hash of the name.
pub(crate) fn name_or_id(state: &HubState, site: Scope, key: ForumKey) -> String {
    let name = state.sites().forum(site, key).map(|forum| &forum.name).filter(|name| !name.is_empty());
    name.cloned().or_else(|| Some(format!("f{}", state.forum_by_key(key)?.get()))).unwrap_or_default()
}

/// An address for a caller who may be the team's own page or server.
pub(crate) fn masked(email: &str) -> String {
    email.chars().take(1).chain("…@…".chars()).collect()
}

/// A contact's address as its user is told it. A site's server can sign on as an heir, and must not learn what the guest has hidden.
pub(crate) fn told_address(contact: &v1::Contact) -> String {
    if contact.source() == v1::ContactSource::Guest && !contact.is_shown {
        masked(&contact.email)
    } else {
        contact.email.clone()
    }
}

/// The recent authors of a forum.
pub(crate) fn people_of(window: Option<&ForumWindow>) -> People {
    let mut people = People::default();
    people.learn(window.into_iter().flat_map(|window| window.active_before(None)));
    people
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::sites::Value;

    use super::*;
    use crate::test_site::{SITE, TestSite};

    const OWNER: u32 = 40;
    const ANN: u32 = 7;
    const BOB: u32 = 8;
    const CAROL: u32 = 9;

    /// Makes a row. `to` is its address and its user.
    fn row(author: u32, name: &str, to: Option<(&str, u32)>) -> v1::MessageStored {
        v1::MessageStored {
            active: true,
            author_id: Some(author),
            author_name: name.to_owned(),
            text: format!("{name}: hello"),
            whisper_to_address: to.map_or("", |(address, _)| address).to_owned(),
            whisper_to_id: to.map(|(_, user)| user),
            ..Default::default()
        }
    }

    #[test]
    fn a_recipient_has_the_name_that_the_author_has_seen() {
        let mut site = TestSite::new(false);
        let settings = Some(v1::SiteSettings { name: "Tea shop".to_owned(), ..Default::default() });
        site.store(Value::Site(Box::new(v1::SiteRecord { owner: OWNER, settings, ..Default::default() })));
        let state = site.state();
        let mut people = People::default();
        people.learn(&[row(BOB, "Bob", None), row(CAROL, "Carol", Some(("0.0.0.0", BOB)))]);
        let describer = Describer::in_scope(&state, Some(SITE), &people);

        for (author, to, expected) in [
            (ANN, ("0.0.0.0", BOB), Some("Bob")),
            (BOB, ("0.0.0.0", CAROL), Some("Carol")),
            // Carol has told her name only to Bob.
            (ANN, ("0.0.0.0", CAROL), Some("Anon 9")),
            (ANN, ("0.0.0.0", OWNER), Some("Tea shop")),
            (OWNER, ("0.0.0.1", BOB), Some("Bob")),
            (ANN, ("0.0.0.1", OWNER), None),
            (ANN, ("1.1.2.1", 431), None),
        ] {
            let message = describer.message(&row(author, "Writer", Some(to)));
            assert_eq!(message.to_staff(), expected.is_none(), "{author} to {to:?}");
            assert_eq!(message.recipient.map(|one| one.name).as_deref(), expected, "{author} to {to:?}");
        }
        let public = describer.message(&row(ANN, "Ann", None));
        assert_eq!((public.recipient, public.to_staff), (None, None));
    }

    #[test]
    fn a_visitor_without_a_name_has_the_word_of_the_readers_language() {
        let names = ["Anon 423", "", "Anon 4 ever"].map(|name| name_in(Words::or_english("de"), name));
        assert_eq!(names, ["Anonym 423", "Anonym", "Anon 4 ever"]);
    }
}
