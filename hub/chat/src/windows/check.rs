//! Rows that a peer has sent, checked one by one before anybody is shown anything of them.

use std::{collections::BTreeSet, sync::Arc};

pub(super) use loop_atomjump::ROW_BYTES_MAX;
use loop_atomjump::{
    Row,
    encryption::{ENCRYPTED_ROW_BYTES_MAX, is_encrypted},
    escape,
    import::plain_bytes_max,
    is_harmless, new_rows,
};
use loop_hub_fleet::integrity::{RowDecryptor, RowForm};
use loop_hub_gateway::CallError;
use loop_proto::{breakage::Bug, v1};
use loop_raft_store::machine::{KnownMessages, Verification};
use prost::Message;

use super::view::Position;

/// Most subscriptions of one forum: hubs that take some in the same moment do not know of one another's.
pub(super) const SUBSCRIPTIONS_MAX: usize = 2 * loop_atomjump::SUBSCRIPTIONS_MAX;

/// What a reader is told who needs a message that was left out.
pub(crate) const DAMAGED: CallError = CallError::NotNow(
    "a message is missing or damaged in every reachable copy of this forum: try again later, or ask the operator to run `hubctl check`",
);

/// Longest name in a row, bytes: AtomJump's column has 50 characters.
const NAME_BYTES_MAX: usize = 200;

/// Which of a forum's messages, and in which order.
#[derive(Clone, Copy, Debug)]
pub(super) enum Which {
    /// The newest first; only those older than this message, if one is named.
    Newest(Option<Position>),
    /// Those above this id, the lowest first.
    Above(u32),
}

impl Which {
    /// Whether a message at this place is among them.
    pub fn includes(self, at: Position) -> bool {
        match self {
            Self::Newest(before) => before.is_none_or(|before| at < before),
            Self::Above(after) => at.1 > after,
        }
    }

    /// Those that follow this one in the same order.
    pub const fn behind(self, last: &v1::MessageStored) -> Self {
        match self {
            Self::Newest(_) => Self::Newest(Some((last.shouted_at_s, last.id))),
            Self::Above(_) => Self::Above(last.id),
        }
    }
}

/// What was asked for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Asked {
    /// Of which forum.
    pub forum: u32,
    /// Everything up to this record.
    pub fence: u64,
    /// Which messages.
    pub which: Which,
    /// Written at this time at the latest, seconds.
    pub latest_s: u64,
    /// At most so many.
    pub limit: usize,
}

/// A page of rows that can be what was asked for, as they were sent.
#[derive(Debug, Default)]
pub struct Page {
    pub as_of: u64,
    pub forum: Option<v1::ForumStored>,
    pub subscriptions: Vec<v1::SubscriptionStored>,
    pub messages: Vec<v1::MessageStored>,
    pub is_complete: bool,
    /// The hubs know all that should be on it, and it is that.
    pub is_verified: bool,
    /// Whether the hubs' fingerprints contradict it, and no peer had a better one.
    pub is_refuted: bool,
    /// The ids of the messages that they contradict.
    pub(super) refuted: BTreeSet<u32>,
    /// The ids of the messages that came as ciphertext, which their sender cannot search.
    pub(super) encrypted: BTreeSet<u32>,
    /// The ids of the private messages that did not come with their own ciphertext. They are wrong even without a fingerprint.
    pub(super) unreadable: BTreeSet<u32>,
    /// What its sender has said and signed. `None`: it has signed nothing.
    pub said: Option<v1::SignedStatement>,
    pub(super) names: Option<NamesBelow>,
}

/// The holders of names that have come with a page. A liar's can only get somebody the wrong mark, as its answers could.
#[derive(Debug)]
pub(super) struct NamesBelow {
    /// The page's last message.
    pub before: Position,
    pub holders: Vec<v1::NameHolder>,
    pub listed: Listed,
}

/// Whose holders a page has.
#[derive(Clone, Copy, Debug)]
pub(super) enum Listed {
    All,
    /// Those of the one name that was asked for.
    Asked,
    /// There are too many names.
    None,
}

impl Page {
    /// Decrypts the messages. Plaintext in place of a ciphertext is taken only if it matches its fingerprint.
    pub(super) fn decrypt(&mut self, decryptor: &RowDecryptor, known: Option<&KnownMessages>) {
        for row in &mut self.messages {
            if is_encrypted(row) {
                self.encrypted.insert(row.id);
            }
            let is_readable = match decryptor.decrypt(row) {
                RowForm::Plain | RowForm::Encrypted => true,
                RowForm::Undecryptable => false,
                RowForm::UnexpectedPlain => known.is_some_and(|known| {
                    known.verify(row, known.with_ids(row.id..=row.id).next()) == Verification::Verified
                }),
            };
            if !is_readable {
                self.unreadable.insert(row.id);
                row.text.clear();
                row.html.clear();
            }
        }
    }

    /// Counts the unreadable messages that are still on the page as refuted.
    pub(super) fn refute_unreadable(&mut self) {
        for row in self.messages.iter().filter(|row| self.unreadable.contains(&row.id)) {
            self.refuted.insert(row.id);
            self.is_refuted = true;
        }
    }

    /// As it can be shown.
    pub fn harmless(mut self) -> Self {
        self.messages.iter_mut().for_each(make_harmless);
        self
    }

    /// Blanks refuted messages and deleted ones, which a copy with a gap or a dishonest peer may still send. They keep their places, by which the next page
    /// is asked for.
    pub fn without(mut self, is_deleted: impl Fn(&v1::MessageStored) -> bool) -> Self {
        // Fingerprints also refute a deleted message, which would hide this bug.
        if Bug::TombstonesIgnored.is_on() {
            return self;
        }
        for row in self.messages.iter_mut().filter(|row| self.refuted.contains(&row.id) || is_deleted(row)) {
            let (id, forum_id, shouted_at_s, status) =
                (row.id, row.forum_id, row.shouted_at_s, v1::MessageStatus::Typing.into());
            *row = v1::MessageStored { id, forum_id, shouted_at_s, status, ..Default::default() };
        }
        self
    }

    /// Drops the messages beyond so many bytes, as if they were on the next page.
    pub fn keep_within(&mut self, mut bytes: usize) {
        let fits = |message: &&v1::MessageStored| {
            bytes.checked_sub(message.encoded_len()).map(|left| bytes = left).is_some()
        };
        let kept = self.messages.iter().take_while(fits).count();
        self.is_complete &= kept == self.messages.len();
        self.messages.truncate(kept);
    }

    /// Whether this user may write in the forum: everybody may, or whoever subscribes to it. A page without the forum's row does not say so.
    pub fn lets_write(&self, user: Option<u32>) -> bool {
        let is_open = |forum: &v1::ForumStored| forum.access() != v1::ForumAccess::PublicAdminWriteOnly;
        let subscribes = |row: &v1::SubscriptionStored| row.active && Some(row.user_id) == user;
        self.forum.as_ref().is_some_and(|forum| is_open(forum) || self.subscriptions.iter().any(subscribes))
    }
}

/// Takes the reply if it answers what was asked. `said` makes of it what its sender stands by, or says why that is nothing: it costs more
/// than all else, and is asked last.
pub(super) fn page(
    asked: Asked,
    reply: v1::RowsReply,
    said: impl FnOnce(&v1::RowsReply) -> Result<Option<v1::SignedStatement>, &'static str>,
) -> Result<Page, &'static str> {
    if reply.as_of < asked.fence {
        return Err("rows from before the fence");
    }
    if reply.messages.len() > asked.limit || reply.subscriptions.len() > SUBSCRIPTIONS_MAX {
        return Err("more rows than were asked for");
    }
    if reply.messages.is_empty() && !reply.complete {
        return Err("no rows, and yet there are more");
    }
    let is_wanted = |message: &v1::MessageStored| {
        let bytes_max =
            if is_encrypted(message) { ENCRYPTED_ROW_BYTES_MAX } else { plain_bytes_max(message) };
        message.forum_id == asked.forum
            && message.id != 0
            && message.active
            && message.encoded_len() <= bytes_max
    };
    if !reply.messages.iter().all(is_wanted) {
        return Err("a message that was not asked for");
    }
    match asked.which {
        Which::Newest(before) => check_newest(asked, before, &reply)?,
        Which::Above(after) => check_above(asked, after, &reply)?,
    }
    names(&reply.names)?;
    let said = said(&reply)?;
    let v1::RowsReply { as_of, forum, subscriptions, messages, complete, .. } = reply;
    let listed = [
        (reply.has_all_names, Listed::All),
        (reply.has_asked_name, Listed::Asked),
        (reply.too_many_names, Listed::None),
    ];
    let listed = listed.into_iter().find_map(|(is_so, listed)| is_so.then_some(listed));
    let before = messages.last().map(|last| (last.shouted_at_s, last.id));
    let names =
        before.zip(listed).map(|(before, listed)| NamesBelow { before, holders: reply.names, listed });
    // A full page says nothing of what is below it: whoever wants to hide that would say that it is the last.
    let complete = complete && messages.len() < asked.limit;
    let forum = forum.map(with_plain_title);
    Ok(Page { as_of, forum, subscriptions, messages, is_complete: complete, said, names, ..Page::default() })
}

/// Refuses holders that no row could name.
pub(super) fn names(holders: &[v1::NameHolder]) -> Result<(), &'static str> {
    if holders.iter().any(|holder| holder.name.len() > NAME_BYTES_MAX) {
        Err("too long a name")
    } else {
        Ok(())
    }
}

fn check_newest(asked: Asked, before: Option<Position>, reply: &v1::RowsReply) -> Result<(), &'static str> {
    if !reply.forum.as_ref().is_none_or(|row| row.id == asked.forum && fits(row)) {
        return Err("a row of another forum");
    }
    if reply.subscriptions.iter().any(|row| row.forum_id != asked.forum) {
        return Err("a subscription of another forum");
    }
    let mut before = before.unwrap_or((asked.latest_s, u32::MAX));
    let mut ids = BTreeSet::new();
    for message in &reply.messages {
        let at = (message.shouted_at_s, message.id);
        if !ids.insert(message.id) {
            return Err("a message twice");
        }
        if at >= before {
            return Err("messages out of order");
        }
        before = at;
    }
    Ok(())
}

/// Checks a page of the messages above an id, which has nothing else.
fn check_above(asked: Asked, after: u32, reply: &v1::RowsReply) -> Result<(), &'static str> {
    if reply.forum.is_some() || !reply.subscriptions.is_empty() {
        return Err("the newest rows, where messages were asked for by id");
    }
    let mut last = after;
    for message in &reply.messages {
        if message.id <= last {
            return Err("messages out of order");
        }
        if message.shouted_at_s > asked.latest_s {
            return Err("a message of the future");
        }
        last = message.id;
    }
    Ok(())
}

/// A user's row, if it is the one that was asked for.
pub(super) fn user(
    id: u32,
    fence: u64,
    reply: v1::RowsReply,
) -> Result<Option<v1::UserStored>, &'static str> {
    match reply.user {
        _ if reply.as_of < fence => Err("a row from before the fence"),
        Some(user) if user.id != id || !fits(&user) => Err("a user that was not asked for"),
        user => Ok(user),
    }
}

/// The rows as rendering has them.
pub(super) fn rows(page: Vec<v1::MessageStored>) -> impl Iterator<Item = Arc<Row>> {
    page.into_iter().map(Row::new)
}

/// AtomJump's own front end puts a forum's title as markup into the pages of whoever shows the forum.
fn with_plain_title(row: v1::ForumStored) -> v1::ForumStored {
    v1::ForumStored { title: new_rows::clean_title(&row.title), ..row }
}

fn fits(row: &impl Message) -> bool {
    row.encoded_len() <= ROW_BYTES_MAX
}

/// Markup that is not on the list is shown as the plain text beside it: old rows may hold anything, and so may a liar's.
pub(super) fn make_harmless(message: &mut v1::MessageStored) {
    if !is_harmless(&message.html) {
        message.html = escape::attr(&message.text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ASKED: Asked =
        Asked { forum: 7, fence: 10, which: Which::Newest(Some((100, 50))), latest_s: 200, limit: 3 };

    fn message(id: u32) -> v1::MessageStored {
        v1::MessageStored { id, forum_id: 7, active: true, shouted_at_s: 99, ..Default::default() }
    }

    fn page(asked: Asked, reply: v1::RowsReply) -> Result<Page, &'static str> {
        super::page(asked, reply, |_| Ok(None))
    }

    fn reply(messages: Vec<v1::MessageStored>) -> v1::RowsReply {
        v1::RowsReply { as_of: 10, messages, complete: true, ..Default::default() }
    }

    #[test]
    fn only_what_was_asked_for_is_taken() {
        assert!(page(ASKED, reply(vec![message(9), message(8)])).is_ok());
        let refused: [v1::RowsReply; 10] = [
            reply(vec![
                v1::MessageStored { shouted_at_s: 98, ..message(9) },
                v1::MessageStored { shouted_at_s: 97, ..message(9) },
            ]),
            v1::RowsReply { as_of: 9, ..reply(vec![]) },
            reply(vec![message(4), message(3), message(2), message(1)]),
            v1::RowsReply { complete: false, ..reply(vec![]) },
            v1::RowsReply { forum: Some(v1::ForumStored { id: 8, ..Default::default() }), ..reply(vec![]) },
            reply(vec![v1::MessageStored { forum_id: 8, ..message(1) }]),
            reply(vec![v1::MessageStored { active: false, ..message(1) }]),
            reply(vec![v1::MessageStored { html: "x".repeat(ROW_BYTES_MAX), ..message(1) }]),
            reply(vec![message(8), message(9)]),
            reply(vec![v1::MessageStored { shouted_at_s: 101, ..message(1) }]),
        ];
        for (number, reply) in refused.into_iter().enumerate() {
            assert!(page(ASKED, reply).is_err(), "reply {number}");
        }
        let other = v1::UserStored { id: 2, ..Default::default() };
        assert!(user(1, 0, v1::RowsReply { user: Some(other), ..Default::default() }).is_err());
    }

    #[test]
    fn messages_by_id_ascend_from_where_they_were_asked_for_and_come_with_nothing_else() {
        let asked = Asked { which: Which::Above(5), ..ASKED };
        let taken = page(asked, reply(vec![message(6), message(9)])).unwrap();
        assert_eq!(taken.messages.iter().map(|message| message.id).collect::<Vec<_>>(), [6, 9]);
        assert!(page(asked, reply(vec![])).unwrap().is_complete);
        let forum = Some(v1::ForumStored { id: 7, ..Default::default() });
        let refused: [v1::RowsReply; 8] = [
            reply(vec![message(9), message(6)]),
            reply(vec![message(6), message(6)]),
            reply(vec![message(5)]),
            reply(vec![v1::MessageStored { shouted_at_s: 201, ..message(6) }]),
            reply(vec![v1::MessageStored { forum_id: 8, ..message(6) }]),
            reply(vec![v1::MessageStored { active: false, ..message(6) }]),
            v1::RowsReply { as_of: 9, ..reply(vec![message(6)]) },
            v1::RowsReply { forum, ..reply(vec![message(6)]) },
        ];
        for (number, reply) in refused.into_iter().enumerate() {
            assert!(page(asked, reply).is_err(), "reply {number}");
        }
    }

    #[test]
    fn where_only_some_may_write_a_forums_rows_let_its_subscribers_and_nobody_else() {
        let subscription =
            |user_id, active| v1::SubscriptionStored { forum_id: 7, user_id, active, ..Default::default() };
        let lets = |forum: Option<v1::ForumAccess>, user: Option<u32>| {
            let forum =
                forum.map(|access| v1::ForumStored { id: 7, access: access.into(), ..Default::default() });
            let subscriptions = vec![subscription(1, true), subscription(2, false)];
            let rows = v1::RowsReply { forum, subscriptions, ..reply(vec![]) };
            page(Asked { which: Which::Newest(None), ..ASKED }, rows).unwrap().lets_write(user)
        };
        let users = [Some(1), Some(2), Some(3), None];
        let only_some = Some(v1::ForumAccess::PublicAdminWriteOnly);
        assert_eq!(users.map(|user| lets(only_some, user)), [true, false, false, false]);
        assert_eq!(users.map(|user| lets(Some(v1::ForumAccess::Public), user)), [true; 4]);
        assert_eq!(users.map(|user| lets(None, user)), [false; 4], "such a page says nothing of it");
    }

    #[test]
    fn markup_that_could_run_is_shown_as_text() {
        let row = v1::MessageStored {
            text: "Ann: <b>".into(),
            html: "<script>alert(1)</script>".into(),
            ..message(1)
        };
        let title = "Tea <img src=x onerror=alert(1)>& cake".to_owned();
        let forum = Some(v1::ForumStored { id: 7, title, ..Default::default() });
        let page = page(ASKED, v1::RowsReply { forum, ..reply(vec![row]) }).unwrap().harmless();
        assert_eq!(page.messages[0].html, "Ann: &lt;b&gt;");
        assert_eq!(page.forum.unwrap().title, "Tea & cake");
    }
}
