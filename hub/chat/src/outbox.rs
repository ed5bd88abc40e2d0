//! What mail, webhooks and push share: what a notification is about at the moment of sending, what an answer means, and its removal.

mod outcome;

use std::sync::Arc;

use loop_atomjump::{Message, People, State, display_name, name_with_mark};
use loop_hub_consensus::log::{AgreedLog, PROPOSE_WITHIN, ProposeError};
use loop_proto::{
    ids::ForumKey,
    sites::Scope,
    v1::{self, Topic, command::Body},
};
use loop_raft_store::machine::{
    Exclusion, HubState, Principal,
    command::SITE_BATCH_MAX,
    sites::{Entry, Key, Kind, Value},
    tombstones::UserTombstone,
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::Instant;

pub(crate) use self::outcome::{Cause, MailStep, Outcome, jittered};
use crate::{
    access::Grant,
    describe::{Describer, Known, author_of_held},
    inbox_items::{conversation_id, item_id},
    screening::origins,
    windows::Windows,
};

/// What a notification is about, as it is now.
#[derive(Clone, Debug, Default)]
pub(crate) struct Subject {
    pub topic: Topic,
    pub forum: String,
    /// `None`: it cannot be loaded now. A held one has no id.
    pub message: Option<v1::ChatMessage>,
    pub message_id: u32,
    /// Why it is held, or the reporter's words.
    pub reason: String,
    /// Its id in the inbox.
    pub item: Option<String>,
    pub conversation: Option<ConversationState>,
    /// On which it was written, if that is known.
    pub page: Option<String>,
    /// Its author.
    pub visitor: Known,
}

#[derive(Clone, Debug)]
pub(crate) struct ConversationState {
    pub id: String,
    pub is_done: bool,
}

/// The item of the inbox that a notification is about, if it is about no published message alone.
pub(crate) fn item_of(site: Scope, notification: &v1::Notification) -> Option<Key> {
    match notification.topic() {
        Topic::Held => {
            Some(Key { scope: site, kind: Kind::Held, id: notification.held_id[..].try_into().ok()? })
        }
        Topic::Report => Some(Key::new(site, Kind::Report, notification.message_id.into())),
        _ => None,
    }
}

/// `None`: it has been deleted or dealt with, so nobody is told any more.
pub(crate) async fn look_up(
    (log, windows): (&AgreedLog, &Windows),
    site: Scope,
    notification: &v1::Notification,
    until: Instant,
) -> Option<Subject> {
    let mut subject = log.read(|state| in_state(state, site, notification))?;
    if subject.topic == Topic::Held {
        return Some(subject);
    }
    let key = ForumKey::from_bytes(&notification.forum_key)?;
    let (grant, may_come) = log.read(|state| {
        let forum = state.forum(state.forum_by_key(key)?)?;
        Some((
            Grant::of_site(state, site, key)?,
            forum.gap.is_some() || state.is_pending(forum.id, notification.message_id),
        ))
    })?;
    // A window has a message a moment after the log.
    let found = match log.state().wait_told().await {
        Ok(()) => windows.row(grant, notification.message_id, until).await.ok(),
        Err(_) => None,
    };
    let is_published = |row: &v1::MessageStored| Message::from_row(row).state == State::Published;
    let row = match found.map(|row| row.filter(is_published)) {
        Some(Some(row)) => row,
        Some(None) if !may_come => return None,
        _ => return Some(subject),
    };
    // AtomJump's pages can address a message in ways that the log takes for public.
    if subject.topic == Topic::Public && Message::from_row(&row).is_private() {
        return None;
    }
    subject.message = log.read(|state| {
        // Its author may have been erased while the row was on its way.
        in_state(state, site, notification)?;
        Some(Describer::new(state, Some(key), &People::default()).message(&row))
    });
    subject.message.is_some().then_some(subject)
}

/// The same for one person, as far as they may be told of it now.
pub(crate) async fn look_up_for(
    (log, windows): (&AgreedLog, &Arc<Windows>),
    (site, user): (Scope, u32),
    notification: &v1::Notification,
    until: Instant,
) -> Option<Subject> {
    let mut subject = look_up((log, windows), site, notification, until).await?;
    if subject.topic == Topic::Private && subject.conversation.as_ref().is_some_and(|one| one.is_done) {
        return None;
    }
    if subject.topic != Topic::Reply {
        return Some(subject);
    }
    let (key, now) = (ForumKey::of_name(subject.forum.as_bytes()), log.now());
    let (forum, access) =
        log.read(|state| (state.forum_by_key(key), state.access(Principal::User(user), key, None, now)));
    let forum = forum.filter(|_| matches!(access, Ok(_) | Err(Exclusion::Password)))?;
    // A mention in a private message reaches only its recipient.
    let is_theirs = |to| to == user || log.read(|state| state.person_in(key, to)) == user;
    let is_for_others =
        subject.message.as_ref().is_some_and(|one| one.private && !one.to.is_some_and(is_theirs));
    // Whoever has unsubscribed from a forum has asked to hear no more of it.
    let has_unsubscribed = windows.read_head(Some(forum), until, |view| {
        Ok(view
            .window
            .is_some_and(|window| window.subscriptions().any(|row| row.user_id == user && !row.active)))
    });
    if is_for_others || has_unsubscribed.await.unwrap_or(false) {
        return None;
    }
    subject.message.take_if(|_| access.is_err());
    Some(subject)
}

/// Whether it has been neither deleted nor dealt with, as far as the hubs know by themselves.
pub(crate) fn stands(state: &HubState, site: Scope, notification: &v1::Notification) -> bool {
    in_state(state, site, notification).is_some()
}

/// All that the hubs know of it by themselves.
fn in_state(state: &HubState, site: Scope, notification: &v1::Notification) -> Option<Subject> {
    let (sites, &v1::Notification { message_id, author, .. }) = (state.sites(), notification);
    if state.tombstones().of_user(author) == Some(UserTombstone::Everything) {
        return None;
    }
    let visitor = Known::of(state, site, author);
    let mut subject = Subject { topic: notification.topic(), message_id, visitor, ..Default::default() };
    if let Some(key) = item_of(site, notification) {
        let entry = sites.get(&key)?;
        subject.item = Some(item_id(entry));
        match &entry.value {
            Value::Held(held) => return Some(of_held(held, subject)),
            Value::Report(report) => subject.reason.clone_from(&report.reason),
            _ => return None,
        }
    }
    let key = ForumKey::from_bytes(&notification.forum_key)
        .filter(|key| !state.tombstones().has_message(*key, message_id))?;
    subject.forum.clone_from(&sites.forum(site, key)?.name);
    subject.page = page_of(state, site, author, key);
    let conversation =
        sites.conversation(site, author, key).filter(|one| one.message_ids.contains(&message_id));
    subject.conversation = conversation.map(|one| ConversationState {
        id: conversation_id(&Key::of_conversation(site, one.user_id, key)),
        is_done: one.is_done,
    });
    Some(subject)
}

fn of_held(held: &v1::HeldMessage, subject: Subject) -> Subject {
    let signed_on = subject.visitor.signed_on.then_some(true);
    let author = Some(v1::MessageAuthor { signed_on, ..author_of_held(held) });
    let (at, text, private) = (held.at_s, held.text.clone(), held.to_staff);
    Subject {
        forum: held.forum.clone(),
        message: Some(v1::ChatMessage {
            at,
            author,
            text,
            private,
            to_staff: private.then_some(true),
            ..Default::default()
        }),
        reason: held.reason.clone(),
        page: Some(held.page.clone()).filter(|page| !page.is_empty()),
        ..subject
    }
}

/// The page on which a user has written in a forum, if it still has one of the site's origins.
pub(crate) fn page_of(state: &HubState, site: Scope, user: u32, forum: ForumKey) -> Option<String> {
    let sites = state.sites();
    let last = sites
        .member(site, user)
        .filter(|member| member.page_forum == forum.prefix())
        .map(|member| &member.page);
    let page = last.or_else(|| Some(&sites.conversation(site, user, forum)?.page))?;
    origins::kept_page(&sites.site(site)?.settings.as_ref()?.origins, page)
}

impl Subject {
    /// The author's name as the chat shows it.
    pub fn author(&self) -> Option<String> {
        let author = self.message.as_ref()?.author.as_ref()?;
        Some(display_name(&name_with_mark(author), Some(author.id).filter(|user| *user != 0)))
    }

    /// Where the team deals with it.
    pub fn link_for_team(&self, base_url: &str, site: Scope) -> String {
        let inbox = format!("{base_url}/sites#{}", site.site_id());
        match &self.conversation {
            _ if self.item.is_some() => format!("{inbox}/moderation"),
            Some(conversation) => format!("{inbox}/{}", conversation.id),
            None if self.topic == Topic::Private => format!("{inbox}/moderation"),
            None => chat_link(base_url, self.page.as_deref(), &self.forum, self.message_id),
        }
    }
}

/// Leads to a message: in the widget on the site's page, or else on the hub's own.
pub(crate) fn chat_link(base_url: &str, page: Option<&str>, forum: &str, message_id: u32) -> String {
    let query = format!("uniqueFeedbackId={}&mid={message_id}", utf8_percent_encode(forum, NON_ALPHANUMERIC));
    page.map_or_else(
        || format!("{base_url}/search-secure.php?{query}"),
        |page| format!("{page}#loop-chat?{query}"),
    )
}

/// Takes entries out of a site's table, and stores others with the first of them.
pub(crate) async fn remove(
    log: &AgreedLog,
    site: Scope,
    done: &[Arc<Entry>],
    store: Vec<Entry>,
) -> Result<(), ProposeError> {
    let mut store: Vec<_> = store.iter().map(Entry::to_wire).collect();
    let mut batches = done.chunks(SITE_BATCH_MAX).peekable();
    while batches.peek().is_some() || !store.is_empty() {
        let remove = batches.next().unwrap_or_default().iter().map(|entry| entry.to_wire()).collect();
        let change = v1::ChangeSites {
            scope: site.to_bytes(),
            store: std::mem::take(&mut store),
            remove,
            ..Default::default()
        };
        log.propose(Body::ChangeSites(change), PROPOSE_WITHIN).await?;
    }
    // Otherwise this hub would find them again.
    log.fresh(log.deadline(PROPOSE_WITHIN)).await.map_err(|_| ProposeError::Indeterminate)
}
