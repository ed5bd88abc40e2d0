//! All that is stored about a person or a message, and what each kind of removal leaves of it.
//!
//! [`describe`] and [`fate`] name every kind of entry, so a new one does not compile until exports and removals know it. A test compares
//! [`HubState::inventory`] with the table in `docs/privacy.md`.

use std::collections::BTreeSet;

use loop_atomjump::{display_name, normalize};
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{
    HubState, Mailbox,
    sites::{Destination, Entry, Key, Kind, Queue, SiteRole, Value},
};

use crate::describe::told_address;

/// Stands for an address in a site's log whose account is gone, if its user is not known.
const REMOVED_ACCOUNT: &str = "(removed account)";

/// What goes.
#[derive(Clone, Copy)]
pub(crate) enum Removal<'a> {
    /// A person, who may leave their messages.
    User { user: u32, keeps_messages: bool },
    /// All that one site has of a person.
    Customer { user: u32, site: Scope },
    /// Only their account.
    Account { user: u32 },
    /// The address that an account has had.
    Address { user: u32, old: &'a str },
    /// Somebody's role in a site.
    Role { user: u32, site: Scope },
    /// What these users have written in a scope.
    Messages { users: &'a BTreeSet<u32>, scope: Scope },
    /// One message, of a forum in this scope.
    Message { scope: Scope, forum: ForumKey, id: u32 },
    /// The names of deleted messages' authors, in the held replies of one scope or of all.
    Quotes(Option<Scope>),
    /// What has come into a site's inbox before the time that is given for its forum.
    Expired { site: Scope, before_s: &'a (dyn Fn(&HubState, ForumKey) -> u64 + Sync) },
    /// All of a site but its own record.
    Site(Scope),
}

impl Removal<'_> {
    /// The first and the last key that it may concern.
    pub fn keys(self) -> (Key, Key) {
        let between = |scope, first, last| (Key::new(scope, first, 0), Key::new(scope, last, u128::MAX));
        match self {
            Self::User { .. } | Self::Account { .. } | Self::Address { .. } | Self::Quotes(None) => (
                Key::new(Scope::GROUP, Kind::Site, 0),
                Key::new(Scope([u8::MAX; 16]), Kind::Budget, u128::MAX),
            ),
            Self::Customer { site, .. } => between(site, Kind::Forum, Kind::Budget),
            Self::Role { site, .. } => between(site, Kind::Held, Kind::Invitation),
            Self::Messages { scope, .. }
            | Self::Message { scope, .. }
            | Self::Quotes(Some(scope))
            | Self::Expired { site: scope, .. } => between(scope, Kind::Held, Kind::Conversation),
            // Its confinement goes with its record, so that no forum is opened without it in between.
            Self::Site(site) => between(site, Kind::Forum, Kind::Budget),
        }
    }

    /// The user who is erased.
    const fn erased(self) -> Option<u32> {
        if let Self::User { user, .. } = self { Some(user) } else { None }
    }

    /// The user who has no account afterwards.
    const fn without_account(self) -> Option<u32> {
        if let Self::User { user, .. } | Self::Account { user } = self { Some(user) } else { None }
    }

    /// Whether this user is not of the staff afterwards.
    fn ends_role_of(self, other: u32) -> bool {
        matches!(self, Self::Role { user, .. } if user == other) || self.without_account() == Some(other)
    }

    /// Whether an item of the inbox goes that has this author, and came into this forum at this time.
    fn takes_item(self, state: &HubState, author: u32, forum: Option<ForumKey>, at_s: u64) -> bool {
        match self {
            Self::User { user, keeps_messages } => user == author && !keeps_messages,
            Self::Messages { users, .. } => {
                let is_named = |user| users.contains(&user);
                forum.map_or_else(|| is_named(author), |forum| state.is_purged_in(forum, author, is_named))
            }
            Self::Expired { before_s, .. } => forum.is_some_and(|forum| at_s < before_s(state, forum)),
            Self::Account { .. }
            | Self::Address { .. }
            | Self::Customer { .. }
            | Self::Role { .. }
            | Self::Message { .. }
            | Self::Quotes(_)
            | Self::Site(_) => false,
        }
    }
}

/// What becomes of an entry.
#[derive(Debug, PartialEq)]
pub(crate) enum Fate {
    Keep,
    Remove,
    Replace(Value),
}

impl Fate {
    const fn removed_if(is_removed: bool) -> Self {
        if is_removed { Self::Remove } else { Self::Keep }
    }
}

/// What a removal leaves of an entry among its [keys](Removal::keys). An erasure also covers the guests that its user was in that site.
pub(crate) fn fate(state: &HubState, entry: &Entry, removal: Removal<'_>) -> Fate {
    let is_block_by_another =
        |user| matches!(&entry.value, Value::Block(block) if state.sites().person(block.blocker) != user);
    let removal = match removal {
        // Without its identity, a session of single sign-on would be valid outside the site. The erasure of its user ends it first.
        Removal::Customer { .. } if entry.key.kind == Kind::Identity => return Fate::Keep,
        // A customer may keep their user, so this erasure must not lift the blocks that others have put on them.
        Removal::Customer { user, .. } if is_block_by_another(user) => return Fate::Keep,
        Removal::Customer { user, .. } => Removal::User { user, keeps_messages: false },
        other => other,
    };
    let own = fate_for_one(state, entry, removal);
    let Removal::User { user, keeps_messages } = removal else { return own };
    if own != Fate::Keep {
        return own;
    }
    // At a desk, a conversation goes by whose it is now.
    let at_desk = state.sites().inherited(user).filter(|&(site, forum, guest)| {
        site == entry.key.scope
            && entry.key.kind != Kind::Conversation
            && is_handed_over(state, entry, forum, guest)
    });
    let guests = at_desk.map(|(.., guest)| guest).chain(guests_outside_desks(state, entry, user));
    let mut fates = guests.map(|user| fate_for_one(state, entry, Removal::User { user, keeps_messages }));
    fates.find(|fate| *fate != Fate::Keep).unwrap_or(Fate::Keep)
}

/// Returns the guests that a user was wherever this entry is, unless it is at a desk.
pub(crate) fn guests_outside_desks(state: &HubState, entry: &Entry, user: u32) -> impl Iterator<Item = u32> {
    let scope = entry.key.scope;
    state.sites().with_guests(user).skip(1).filter(move |_| !state.sites().is_desk(scope))
}

/// Whether an entry belongs to the conversation that a guest has handed over in `forum`, and not to a later one of theirs.
fn is_handed_over(state: &HubState, entry: &Entry, forum: ForumKey, guest: u32) -> bool {
    let about = match &entry.value {
        Value::Held(held) => Some(ForumKey::of_name(held.forum.as_bytes())),
        Value::Report(item) | Value::Private(item) => ForumKey::from_bytes(&item.forum_key),
        Value::Notification(notification) => ForumKey::from_bytes(&notification.forum_key),
        _ => None,
    };
    match about {
        Some(about) => about == forum,
        None => state.sites().conversations_of(entry.key.scope, guest).next().is_none(),
    }
}

fn fate_for_one(state: &HubState, entry: &Entry, removal: Removal<'_>) -> Fate {
    let (scope, is_erased) = (entry.key.scope, |user| removal.erased() == Some(user));
    // Nobody moderates a forum whose owner has no account.
    let is_ownerless = || {
        removal.without_account().is_some()
            && state.sites().site(scope).is_none()
            && state.owner_of(scope) == removal.without_account()
    };
    match &entry.value {
        _ if matches!(removal, Removal::Site(_)) => Fate::Remove,
        Value::Site(site) => match removal.without_account().filter(|user| site.moderators.contains(user)) {
            Some(user) => {
                let mut left = site.clone();
                left.version ^= u64::from(user) << 1;
                state.dismiss(&mut left, user, state.now());
                Fate::Replace(Value::Site(left))
            }
            None => Fate::Keep,
        },
        Value::Member(member) => Fate::removed_if(is_erased(member.user_id) || is_ownerless()),
        Value::Ban(_) if is_ownerless() => Fate::Remove,
        Value::Ban(ban) => of_ban(state, scope, ban, removal),
        Value::Block(block) => Fate::removed_if(is_erased(block.blocker) || is_erased(block.blocked)),
        Value::Identity(identity) => Fate::removed_if(is_erased(identity.user_id)),
        Value::Held(held) => of_held(state, held, removal),
        Value::Report(item) | Value::Private(item)
            if removal.takes_item(state, item.user_id, ForumKey::from_bytes(&item.forum_key), item.at_s)
                || matches!(removal, Removal::Message { forum, id, .. } if item.forum_key == forum.0[..] && item.message_id == id)
                || removal.ends_role_of(item.recipient) =>
        {
            Fate::Remove
        }
        // The message may still need a moderator.
        Value::Report(item) if is_erased(item.reporter) => {
            Fate::Replace(Value::Report(Box::new(v1::MessageReference {
                reporter: 0,
                reason: String::new(),
                ..(**item).clone()
            })))
        }
        Value::Event(event) => of_event(state, event, removal),
        Value::Invitation(invitation) => Fate::removed_if(removal.ends_role_of(invitation.user_id)),
        Value::AddressChange(change) => Fate::removed_if(
            removal.without_account() == Some(change.user_id)
                || matches!(removal, Removal::Address { user, .. } if user == change.user_id),
        ),
        Value::Conversation(conversation) => of_conversation(state, scope, conversation, removal),
        Value::Contact(contact) => of_contact(state, scope, contact, removal),
        Value::Receipt(receipt) => Fate::removed_if(is_erased(receipt.user_id)),
        Value::Push(subscription) => Fate::removed_if(removal.ends_role_of(subscription.user_id)),
        Value::Notification(notification) => Fate::removed_if(
            is_erased(notification.author) && !matches!(removal, Removal::User { keeps_messages: true, .. })
                || reader(entry).is_some_and(|user| removal.without_account() == Some(user)),
        ),
        Value::Report(_) | Value::Private(_) | Value::Delivery(_) => Fate::Keep,
        // These name nobody, or by numbers that a deletion needs.
        Value::Forum(_) | Value::Policy(_) | Value::Budget(_) | Value::Retention(_) | Value::Backups(_) => {
            Fate::Keep
        }
        Value::Purge(_)
        | Value::Confinement(_)
        | Value::Erasure(_)
        | Value::Scrub(_)
        | Value::DeletedFile(_)
        | Value::FormerSite(_)
        | Value::Inheritance(_)
        | Value::LinkKey(_)
        | Value::Archive(_)
        | Value::Restoration(_) => Fate::Keep,
        Value::DeviceInvitation(_) | Value::Device(_) | Value::Paper(_) => Fate::Keep,
    }
}

fn of_contact(state: &HubState, site: Scope, contact: &v1::Contact, removal: Removal<'_>) -> Fate {
    Fate::removed_if(match contact.user_id {
        // The address for replies may be the owner's own.
        Mailbox::OF_SITE => state.sites().site(site).is_some_and(|site| removal.ends_role_of(site.owner)),
        user => removal.without_account() == Some(user),
    })
}

/// Messages that their author leaves stay in the inbox, without the page.
fn of_conversation(
    state: &HubState,
    site: Scope,
    conversation: &v1::Conversation,
    removal: Removal<'_>,
) -> Fate {
    let v1::Conversation { ref forum_key, at_s, .. } = *conversation;
    let user_id = state.sites().holder(site, conversation);
    match removal.erased() {
        _ if removal.takes_item(state, user_id, ForumKey::from_bytes(forum_key), at_s) => Fate::Remove,
        Some(user) if user == user_id => Fate::Replace(Value::Conversation(Box::new(v1::Conversation {
            page: String::new(),
            ..conversation.clone()
        }))),
        _ => Fate::Keep,
    }
}

/// The user for whom a notification waits.
fn reader(entry: &Entry) -> Option<u32> {
    match Queue::of(&entry.key)?.to {
        Destination::Mail(user) | Destination::Confirmation(user) | Destination::Subscriber(user) => {
            Some(user)
        }
        _ => None,
    }
}

/// A ban stays, or it could be lifted in this way. A keyed hash recognises the person when they come back.
fn of_ban(state: &HubState, scope: Scope, ban: &v1::SiteBan, removal: Removal<'_>) -> Fate {
    let person = state.sites().person(ban.user_id);
    if removal.without_account().is_none_or(|user| user != ban.user_id && user != person) {
        return Fate::Keep;
    }
    let name = if removal.erased().is_some() { String::new() } else { ban.name.clone() };
    Fate::Replace(Value::Ban(v1::SiteBan {
        name,
        identity: banned_identity(state, scope, ban.user_id),
        ..*ban
    }))
}

/// The hash that a user's ban keeps: the first that it has got, so that no change of address sheds it. 0: there is none.
pub(crate) fn banned_identity(state: &HubState, scope: Scope, user: u32) -> u64 {
    match state.sites().get(&Key::new(scope, Kind::Ban, user.into())).map(|entry| &entry.value) {
        Some(Value::Ban(ban)) if ban.identity != 0 => ban.identity,
        _ => state.identity_hash(scope, state.sites().person(user)).unwrap_or(0),
    }
}

fn of_held(state: &HubState, held: &v1::HeldMessage, removal: Removal<'_>) -> Fate {
    let forum = ForumKey::of_name(held.forum.as_bytes());
    let is_quote_gone = matches!(removal, Removal::Quotes(_) | Removal::Message { .. })
        && state.tombstones().has_message(forum, held.reply_to);
    if is_quote_gone {
        return Fate::Replace(Value::Held(Box::new(v1::HeldMessage {
            reply_name: String::new(),
            ..held.clone()
        })));
    }
    // Nobody but its recipient could decide on it.
    Fate::removed_if(
        removal.erased() == Some(held.user_id)
            || removal.takes_item(state, held.user_id, Some(forum), held.at_s)
            || removal.ends_role_of(held.recipient),
    )
}

/// The log keeps a number in place of an address or a name. Addresses of accounts that were removed earlier go with any later one.
fn of_event(state: &HubState, event: &v1::SiteEvent, removal: Removal<'_>) -> Fate {
    let in_place_of = |text: &str| {
        let address = Some(text).filter(|text| text.contains('@')).and_then(normalize::address)?;
        match (removal, state.accounts().get(&address)) {
            (Removal::Address { user, old }, _) if address == old => {
                Some(state.accounts().of_user(user)?.email.clone())
            }
            (_, Some(account)) => removal.without_account().filter(|user| *user == account.user).map(label),
            (_, None) => removal.without_account().map(|_| REMOVED_ACCOUNT.to_owned()),
        }
    };
    let without_name = || Some(event.detail[event.detail.rfind(&label(removal.erased()?))?..].to_owned());
    let actor = in_place_of(&event.actor);
    let detail = in_place_of(&event.detail).or_else(without_name);
    if actor.is_none() && detail.is_none() {
        return Fate::Keep;
    }
    let (actor, detail) =
        (actor.unwrap_or_else(|| event.actor.clone()), detail.unwrap_or_else(|| event.detail.clone()));
    Fate::Replace(Value::Event(Box::new(v1::SiteEvent { actor, detail, ..event.clone() })))
}

fn label(user: u32) -> String {
    format!("(user {user})")
}

/// For an export: the kind and the text of an entry that is about a user.
pub(crate) fn describe(state: &HubState, entry: &Entry, user: u32) -> Option<(&'static str, String)> {
    let (kind, is_theirs, text) = match &entry.value {
        Value::Site(site) => {
            (SiteRole::of(site, user).name(), SiteRole::of(site, user) > SiteRole::Visitor, "")
        }
        Value::Member(member) => {
            let text = || {
                format!("{} {}", display_name(&member.name, Some(user)), member.page).trim_end().to_owned()
            };
            return (member.user_id == user).then(|| ("member", text()));
        }
        Value::Conversation(conversation) => {
            ("conversation", state.sites().holder(entry.key.scope, conversation) == user, &*conversation.page)
        }
        Value::Contact(contact) => {
            return (contact.user_id == user).then(|| ("contact", told_address(contact)));
        }
        Value::Push(subscription) => ("device", subscription.user_id == user, &*subscription.name),
        Value::Notification(_) => ("notification", reader(entry) == Some(user), ""),
        Value::Ban(ban) => ("ban", ban.user_id == user, &*ban.name),
        Value::Block(block) => {
            return (block.blocker == user).then(|| ("block", format!("user {}", block.blocked)));
        }
        Value::Identity(identity) => ("sign-on", identity.user_id == user, &*identity.sub),
        Value::Held(held) => ("held", held.user_id == user, &*held.text),
        Value::Report(item) => ("report", item.reporter == user, &*item.reason),
        Value::Invitation(invitation) => ("invitation", invitation.user_id == user, ""),
        Value::AddressChange(change) => ("new-address", change.user_id == user, &*change.email),
        Value::Event(event) => {
            let email = state.accounts().of_user(user).map(|account| &account.email);
            let is_about = event.detail.contains(&label(user))
                || email.is_some_and(|email| event.detail.eq_ignore_ascii_case(email));
            // What they have done to others is these people's business.
            let text =
                if is_about { format!("{}: {}", event.action, event.detail) } else { event.action.clone() };
            return (is_about || email == Some(&event.actor)).then_some(("log", text));
        }
        // Its message is exported with its forum.
        Value::Private(_) => return None,
        Value::Delivery(_)
        | Value::Receipt(_)
        | Value::Forum(_)
        | Value::Policy(_)
        | Value::Budget(_)
        | Value::Retention(_)
        | Value::Backups(_) => {
            return None;
        }
        Value::Purge(_)
        | Value::Confinement(_)
        | Value::Erasure(_)
        | Value::Scrub(_)
        | Value::DeletedFile(_)
        | Value::FormerSite(_)
        | Value::Inheritance(_)
        | Value::LinkKey(_)
        | Value::Archive(_)
        | Value::DeviceInvitation(_)
        | Value::Device(_)
        | Value::Paper(_)
        | Value::Restoration(_) => return None,
    };
    is_theirs.then(|| (kind, text.to_owned()))
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::{Bounds, PersonalData, apply_command};

    use super::*;

    const SITE: Scope = Scope([b'1'; 16]);

    /// With Ann's account, and her user.
    fn state() -> (HubState, u32) {
        let mut state = HubState::new(Bounds::default());
        let (session_id, email, password) = ("aaa".into(), "ann@example.org".into(), "hash".into());
        let bodies = [
            v1::command::Body::RaiseLevel(v1::RaiseLevel { level: loop_raft_store::machine::level::KNOWN }),
            v1::command::Body::LogIn(v1::LogIn {
                session_id,
                email,
                password,
                opens: true,
                ..Default::default()
            }),
        ];
        for (number, body) in (1..).zip(bodies) {
            apply_command(
                &mut state,
                v1::Command { request_id: vec![number; 16].into(), at_ms: 1, body: Some(body) },
            );
        }
        let ann = state.accounts().get("ann@example.org").unwrap().user;
        (state, ann)
    }

    /// One entry of each kind that can be about a user. All of their texts have the word `private`.
    fn entries_of(user_id: u32) -> Vec<Entry> {
        let text = || "private".to_owned();
        let values = [
            Value::Site(Box::new(v1::SiteRecord { moderators: vec![user_id], ..Default::default() })),
            Value::Member(v1::SiteMember { user_id, name: text(), ..Default::default() }),
            Value::Ban(v1::SiteBan { user_id, name: text(), ..Default::default() }),
            Value::Block(v1::SiteBlock { blocker: user_id, blocked: 1 }),
            Value::Identity(v1::SiteIdentity { user_id, sub: text() }),
            Value::Held(Box::new(v1::HeldMessage { user_id, text: text(), ..Default::default() })),
            Value::Report(Box::new(v1::MessageReference {
                reporter: user_id,
                reason: text(),
                ..Default::default()
            })),
            Value::Invitation(v1::StaffInvitation { user_id }),
            Value::Conversation(Box::new(v1::Conversation { user_id, page: text(), ..Default::default() })),
            Value::Contact(v1::Contact { user_id, email: text(), ..Default::default() }),
            Value::Push(Box::new(v1::PushSubscription { user_id, name: text(), ..Default::default() })),
            Value::AddressChange(v1::AddressChange { user_id, email: text() }),
            Value::Event(Box::new(v1::SiteEvent {
                detail: format!("private (user {user_id})"),
                ..Default::default()
            })),
        ];
        let queue = Queue { site: SITE, to: Destination::Mail(user_id) };
        let notification =
            HubState::new(Bounds::default()).next_in(queue, Default::default(), Default::default());
        values.into_iter().map(|value| Entry::of(SITE, value)).chain([notification]).collect()
    }

    #[test]
    fn what_an_export_has_is_erased_and_nothing_of_others() {
        let (state, ann) = state();
        for keeps_messages in [false, true] {
            for entry in entries_of(ann) {
                let (kind, _) = describe(&state, &entry, ann).unwrap();
                let left = fate(&state, &entry, Removal::User { user: ann, keeps_messages });
                assert!(left != Fate::Keep && !format!("{left:?}").contains("private"), "{kind}: {left:?}");
                assert_eq!(
                    fate(&state, &entry, Removal::User { user: ann + 1, keeps_messages }),
                    Fate::Keep,
                    "{kind}"
                );
                assert_eq!(describe(&state, &entry, ann + 1), None, "{kind}");
            }
        }
    }

    #[test]
    fn a_sites_log_keeps_no_address_without_its_account() {
        let (state, ann) = state();
        let event = |actor: &str, detail: &str| {
            Value::Event(Box::new(v1::SiteEvent {
                actor: actor.into(),
                detail: detail.into(),
                ..Default::default()
            }))
        };
        let (removal, number) = (Removal::Account { user: ann }, label(ann));
        let left = |actor, detail, removal| fate(&state, &Entry::of(SITE, event(actor, detail)), removal);
        assert_eq!(
            left("ann@example.org", "Bob (user 7)", removal),
            Fate::Replace(event(&number, "Bob (user 7)"))
        );
        assert_eq!(
            left("gone@example.org", "Ann@Example.org", removal),
            Fate::Replace(event(REMOVED_ACCOUNT, &number))
        );
        assert_eq!(left("operator", "a@b (user 7)", removal), Fate::Keep);
        let moved = Removal::Address { user: ann, old: "old@example.org" };
        assert_eq!(left("old@example.org", "", moved), Fate::Replace(event("ann@example.org", "")));
    }

    #[test]
    fn the_privacy_page_lists_the_inventory() {
        let (state, ann) = state();
        let names = |record| match record {
            PersonalData::Entries => entries_of(ann)
                .iter()
                .map(|entry| describe(&state, entry, ann).unwrap().0)
                .chain(["owner"])
                .collect(),
            PersonalData::Mail => vec!["mail"],
            PersonalData::Sessions => vec!["session"],
            PersonalData::Account => vec!["email"],
            PersonalData::Images => vec!["images"],
            PersonalData::Typing => vec!["typing"],
            PersonalData::User => vec!["user_id"],
            PersonalData::Rows => vec!["messages", "reactions", "subscribed"],
        };
        let rows =
            include_str!("../../../../docs/privacy.md").lines().filter_map(|line| line.strip_prefix("| "));
        let listed: BTreeSet<&str> = rows
            .flat_map(|row| row.split('|').nth(3))
            .flat_map(|cell| cell.split('`').skip(1).step_by(2))
            .collect();
        assert_eq!(listed, state.inventory().into_iter().flat_map(names).collect());
    }
}
