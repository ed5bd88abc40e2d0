//! Rows of an AtomJump server that moves here: which of them are taken, what of them, and under which numbers.

use std::{collections::BTreeMap, ops::RangeInclusive, slice};

use loop_proto::{
    ids::ForumId,
    v1::{self, MessageStatus, fact::Kind, site_entry::Value},
};

use crate::{
    Message,
    annotations::Annotations,
    anonymize::{self, BEFORE_AUTHOR},
    escape,
    markup::is_harmless,
    new_rows, plugin_markup,
    text::{self, Author, Links, Rules, shouted},
    view::ROW_BYTES_MAX,
};

/// So many bytes of a row are kept free for its numbers.
const NUMBERS_BYTES: usize = 128;
/// In the markup of a placeholder (see `unreadable.rs`), this precedes the ciphertext.
pub(crate) const BEFORE_CIPHERTEXT: &str = "<i title='Ciphertext ";
/// If a placeholder has got another date, this follows [`BEFORE_CIPHERTEXT`], and precedes the date to which the ciphertext is bound.
pub(crate) const BEFORE_BOUND_DATE: char = '@';
/// A placeholder of this size holds the ciphertext of the longest message, and still fits into one record of the log.
pub(crate) const PLACEHOLDER_BYTES_MAX: usize = 60_000;
/// Longest of the texts that AtomJump keeps beside them, characters.
const SHORT_CHARS_MAX: usize = 255;

/// Why a message is of no use to anybody any more, if so.
pub fn why_useless(row: &v1::MessageStored) -> Option<&'static str> {
    if !is_shown(row) {
        return Some("they were deleted or never finished");
    }
    (!row.whisper_to_address.is_empty() && row.whisper_to_id.unwrap_or(0) == 0)
        .then_some("they are private, and it is not known any more to whom they were written")
}

/// Whether a message is finished and not deleted.
pub fn is_shown(row: &v1::MessageStored) -> bool {
    row.active && row.status() == MessageStatus::Final
}

/// The message as it is taken, or why it is not.
pub fn message(row: v1::MessageStored) -> Result<v1::MessageStored, &'static str> {
    why_useless(&row).map_or_else(|| sanitized(row), Err)
}

/// Returns the old server's newer version of a message, with the reactions that its copy `here` has got.
///
/// It returns `None` if the copy stays, because it is the same or has been edited here.
pub fn update(here: &v1::MessageStored, mut newer: v1::MessageStored) -> Option<v1::MessageStored> {
    let (_, own) = Annotations::split(&here.html);
    let (body, theirs) = Annotations::split(&newer.html);
    let is_edited_here = own.is_edited && !theirs.is_edited;
    newer.html = Annotations { reactions: own.reactions, ..theirs }.join(body.to_owned());
    (!is_edited_here && newer != *here).then_some(newer)
}

/// Turns each `&#…;` beyond U+FFFF back into its character. `hubctl move-out` writes emoji like that, because AtomJump cannot read them.
pub fn without_character_references(text: &str) -> String {
    let mut parts = text.split("&#");
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let decoded = part
            .split_once(';')
            .and_then(|(number, rest)| Some((char::from_u32(number.parse().ok()?)?, rest)));
        match decoded.filter(|(character, _)| *character > '\u{ffff}') {
            Some((character, rest)) => {
                out.push(character);
                out.push_str(rest);
            }
            None => out.extend(["&#", part]),
        }
    }
    out
}

/// Gives a message another date. A placeholder notes its first one, without which its ciphertext does not decrypt.
pub fn redated(mut row: v1::MessageStored, shouted_at_s: u64) -> v1::MessageStored {
    if shouted_at_s != row.shouted_at_s
        && let Some((notice, ciphertext)) = row.html.split_once(BEFORE_CIPHERTEXT)
        && !ciphertext.starts_with(BEFORE_BOUND_DATE)
    {
        row.html = format!("{notice}{BEFORE_CIPHERTEXT}{BEFORE_BOUND_DATE}{} {ciphertext}", row.shouted_at_s);
    }
    v1::MessageStored { shouted_at_s, ..row }
}

/// Returns how large this unencrypted row may be.
pub fn plain_bytes_max(row: &v1::MessageStored) -> usize {
    if row.html.contains(BEFORE_CIPHERTEXT) { PLACEHOLDER_BYTES_MAX } else { ROW_BYTES_MAX }
}

/// The message with harmless markup, or why hubs could not show it.
pub fn sanitized(row: v1::MessageStored) -> Result<v1::MessageStored, &'static str> {
    // Old rows may hold anything, and browsers take it as it is.
    let row = if is_harmless(&row.html) {
        row
    } else {
        let row = with_pictures_as_text(row);
        v1::MessageStored { html: written_anew(&row), ..row }
    };
    let texts = [
        &row.text,
        &row.html,
        &row.author_address,
        &row.author_name,
        &row.whisper_to_address,
        &row.latitude,
        &row.longitude,
    ];
    match texts.into_iter().map(String::len).sum::<usize>() + NUMBERS_BYTES <= plain_bytes_max(&row) {
        true => Ok(row),
        false => Err("they have more than 39,872 bytes with their markup, which is the limit"),
    }
}

/// A message that is only a picture has its address only in the markup. So the address becomes its text before that is replaced.
fn with_pictures_as_text(mut row: v1::MessageStored) -> v1::MessageStored {
    if Message::from_row(&row).text.trim().is_empty() {
        row.text += &Vec::from_iter(plugin_markup::pictures_in(&row.html)).join(" ");
    }
    row
}

/// The markup that the message would get here. AtomJump's own breaks at a quote in its author's name, and where its column ended.
fn written_anew(row: &v1::MessageStored) -> String {
    // The name is shown with a mark behind it if others have the same. There may be a colon in it.
    let known = if row.text.starts_with(&row.author_name) { row.author_name.len() } else { 0 };
    let Some(colon) = row.text[known..].find(": ").map(|at| known + at) else {
        return escape::attr(&row.text);
    };
    let (name, message) = (&row.text[..colon], &row.text[colon + 2..]);
    let author = Author { ip: &row.author_address, user: row.author_id.filter(|id| *id > 0), name };
    let links = Links { base_url: "", user: None, message: None, pays: false };
    shouted(author, message, links, Rules::CURRENT).html
}

/// The user as volunteers' machines may know them.
pub fn user(mut row: v1::UserStored) -> v1::UserStored {
    anonymize::user(&mut row);
    v1::UserStored {
        id: row.id,
        last_ip: short(&row.last_ip),
        alerts: row.alerts,
        balance: "0.000".to_owned(),
        created_at_s: row.created_at_s,
        updated_at_s: row.updated_at_s,
        ..Default::default()
    }
}

/// The forum with its password's hash, which is the hubs' to keep.
pub fn forum(row: v1::ForumStored) -> v1::ForumStored {
    v1::ForumStored {
        passcode: short(&row.passcode),
        password_hash: row.password_hash.as_deref().filter(|hash| !hash.is_empty()).map(short),
        subscribers_limit: row.subscribers_limit.as_deref().map(short),
        title: new_rows::clean_title(&row.title),
        ..row
    }
}

/// Clears the columns of a dump's row that tell a volunteer more than a new row would.
///
/// [`Renumbering::row`] has already dealt with addresses, locations, e-mail addresses, phones, balances and passwords.
pub fn as_new_rows_are(row: &mut Kind) {
    match row {
        // A download works it out from the text.
        Kind::MessageStored(message) => message.sentiment = None,
        Kind::SubscriptionStored(subscription) => subscription.sms = false,
        // A row without a date is that of an erased user, and stays as it is.
        Kind::UserStored(user) if user.created_at_s != 0 => {
            user.alerts = true;
            user.updated_at_s = user.created_at_s;
        }
        _ => {}
    }
}

/// Clears the sentiment of a message that not every visitor may read, because encryption does not cover that column.
pub fn drop_private_sentiment(row: &mut Kind, is_forum_open: bool) {
    if let Kind::MessageStored(message) = row
        && !(is_forum_open && message.whisper_to_address.is_empty())
    {
        message.sentiment = None;
    }
}

fn short(text: &str) -> String {
    text::cut(text, SHORT_CHARS_MAX).to_owned()
}

/// Under which numbers messages and users are here, so that none of them is anybody else's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Raised {
    /// By how much those of messages are higher.
    pub messages: u32,
    /// By how much those of users are.
    pub users: u32,
    /// Only those of users below this are; 0: all.
    pub users_below: u32,
    /// Which they had. Only for these there is a place here: a row with another number could take that of somebody else's.
    pub had: v1::ImportHead,
    /// Users who were somebody here before, by the numbers that they had.
    pub joined: BTreeMap<u32, u32>,
    /// Sessions come along, so a private message that names only an address still reaches its recipient, and
    /// authors can finish what they were typing.
    pub keeps_sessions: bool,
}

impl Raised {
    /// The row as one of `forum`, or of all users, from before `now_s`. `None`: no honest file has it there.
    pub fn row(&self, row: Kind, of: Option<ForumId>, now_s: u64) -> Option<Kind> {
        Renumbering::new(slice::from_ref(self)).row(row, of, now_s)
    }

    /// A user's number here.
    pub fn user(&self, id: u32) -> Option<u32> {
        if let Some(joins) = self.joined.get(&id) {
            return Some(*joins);
        }
        let stays = (1..=id).contains(&self.users_below);
        raise(id, self.had.user_first..=self.had.user_last, if stays { 0 } else { self.users })
    }
}

impl From<&v1::Restoration> for Raised {
    fn from(of: &v1::Restoration) -> Self {
        let v1::Restoration { message_first, message_last, user_first, user_last, .. } = *of;
        let had = v1::ImportHead { message_first, message_last, user_first, user_last };
        let (messages, users, users_below) = (of.messages_raised, of.users_raised, of.users_raised_below);
        Self { messages, users, users_below, had, ..Self::default() }
    }
}

/// Several ranges of ids, as when each of a group's backups has brought the ids since the one before.
#[derive(Clone, Copy, Debug)]
pub struct Renumbering<'a>(&'a [Raised]);

impl<'a> Renumbering<'a> {
    /// The first range that has an id decides about it. The first one also says who is joined, and whether sessions are kept.
    pub const fn new(ranges: &'a [Raised]) -> Self {
        Self(ranges)
    }

    /// As [`Raised::row`].
    pub fn row(self, row: Kind, of: Option<ForumId>, now_s: u64) -> Option<Kind> {
        let Raised { joined, keeps_sessions, .. } = self.0.first()?;
        Some(match (row, of) {
            (Kind::MessageStored(mut row), Some(forum)) => {
                anonymize::message(&mut row);
                // Hubs take a row of the future for a lie.
                let shouted_at_s = row.shouted_at_s.min(now_s);
                let row = redated(row, shouted_at_s);
                let is_draft = !row.active && row.status() == MessageStatus::Typing;
                let is_kept = *keeps_sessions && (is_shown(&row) || is_draft);
                let row = if is_kept { sanitized(row) } else { message(row) }.ok()?;
                Kind::MessageStored(v1::MessageStored {
                    id: self.message(row.id)?,
                    forum_id: forum.get(),
                    html: self.annotated(&row.html),
                    author_id: self.somebody(row.author_id)?,
                    whisper_to_id: self.somebody(row.whisper_to_id)?,
                    ..row
                })
            }
            (Kind::SubscriptionStored(row), Some(forum)) => {
                let user_id = self.user(row.user_id)?;
                Kind::SubscriptionStored(v1::SubscriptionStored { forum_id: forum.get(), user_id, ..row })
            }
            (Kind::ForumStored(row), Some(of)) => {
                let group_user_id = self.somebody(row.group_user_id)?;
                let row = v1::ForumStored { id: of.get(), group_user_id, password_hash: None, ..forum(row) };
                Kind::ForumStored(row)
            }
            (Kind::UserStored(row), None) => {
                // Who was here before has a row.
                let id = self.user(row.id).filter(|_| !joined.contains_key(&row.id))?;
                Kind::UserStored(v1::UserStored { id, ..user(row) })
            }
            _ => return None,
        })
    }

    /// A site's entry with the ids that users and messages have here. `last` is the backup's highest message id.
    pub fn site_entry(self, mut entry: v1::SiteEntry, last: u32) -> Option<v1::SiteEntry> {
        for user in entry.users_mut().into_iter().filter(|user| **user != 0) {
            *user = self.user(*user)?;
        }
        match entry.value.as_mut()? {
            Value::Forum(forum) => {
                forum.pinned_message_id = self.message(forum.pinned_message_id).unwrap_or(0)
            }
            Value::FormerSite(forum) => {
                forum.pinned_message_id = self.message(forum.pinned_message_id).unwrap_or(0)
            }
            Value::Held(held) => held.reply_to = self.message(held.reply_to).unwrap_or(0),
            Value::Report(item) | Value::Private(item) => item.message_id = self.message(item.message_id)?,
            Value::Conversation(conversation) => {
                conversation.message_ids =
                    conversation.message_ids.iter().filter_map(|id| self.message(*id)).collect();
                conversation.question_id = self.message(conversation.question_id).unwrap_or(0);
            }
            Value::Erasure(erasure) => erasure.through_record = 0,
            Value::Purge(purge) => {
                let through = self.message(purge.before_message_id.saturating_sub(1).min(last))?;
                (purge.before_message_id, purge.through_record) = (through.saturating_add(1), 0);
            }
            _ => {}
        }
        Some(entry)
    }

    /// A message's number here.
    pub fn message(self, id: u32) -> Option<u32> {
        self.0
            .iter()
            .find_map(|range| raise(id, range.had.message_first..=range.had.message_last, range.messages))
    }

    /// A user's number here.
    pub fn user(self, id: u32) -> Option<u32> {
        self.0.iter().find_map(|range| range.user(id))
    }

    /// The same where there may be none.
    fn somebody(self, id: Option<u32>) -> Option<Option<u32>> {
        match id.filter(|id| *id > 0) {
            Some(id) => self.user(id).map(Some),
            None => Some(None),
        }
    }

    /// The markup with the numbers of here. A reply or reaction that names nothing which comes along is left out.
    fn annotated(self, html: &str) -> String {
        let (body, mut annotations) = Annotations::split(html);
        annotations.reply =
            annotations.reply.and_then(|reply| Some(reply.renumbered(self.message(reply.id)?)));
        for reaction in &mut annotations.reactions {
            reaction.user_ids = reaction.user_ids.iter().filter_map(|user| self.user(*user)).collect();
        }
        annotations.join(self.markup(body.to_owned()))
    }

    /// Whoever clicks on an author's name writes to the number that stands there. One of nobody who comes along is taken out: here it
    /// may be somebody else's.
    fn markup(self, html: String) -> String {
        let author = html.strip_prefix(BEFORE_AUTHOR).and_then(|rest| rest.split_once(':'));
        let author = author.filter(|(address, _)| !address.contains('"'));
        let Some((address, rest)) = author else { return html };
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let (id, rest) = rest.split_at(digits);
        let id = id.parse().ok().and_then(|id| self.user(id)).map(|id| id.to_string()).unwrap_or_default();
        format!("{BEFORE_AUTHOR}{address}:{id}{rest}")
    }
}

/// The number here of a row that had one of these.
fn raise(id: u32, had: RangeInclusive<u32>, by: u32) -> Option<u32> {
    id.checked_add(by).filter(|_| id > 0 && had.contains(&id))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HAD: v1::ImportHead =
        v1::ImportHead { message_first: 2867, message_last: u32::MAX, user_first: 414, user_last: 500 };
    const RAISED: Raised = Raised {
        messages: 1000,
        users: 50,
        users_below: 0,
        had: HAD,
        joined: BTreeMap::new(),
        keeps_sessions: false,
    };

    #[test]
    fn a_picture_outlasts_the_replacement_of_its_markup() {
        let picture = "https://old.example/tea.png";
        let html = format!("<a href='#' onclick='other()'>Ann</a>:&nbsp;<img src=\"{picture}\">");
        let taken = sanitized(v1::MessageStored { text: "Ann: ".into(), html, ..written() }).unwrap();
        assert_eq!(taken.text, format!("Ann: {picture}"));
        assert!(taken.html.contains(picture) && is_harmless(&taken.html), "{}", taken.html);
    }

    fn written() -> v1::MessageStored {
        v1::MessageStored {
            id: 2867,
            forum_id: 178,
            text: "Ann: 1:2 hello".into(),
            html:
                "<a href='#' onclick='whisper(\"192.101.57.107:414\", \"Ann\", true, \"\"); return false;' \
                   title='Send comment to Ann privately'>Ann</a>:&nbsp;1:2 hello"
                    .into(),
            shouted_at_s: 100,
            active: true,
            status: MessageStatus::Final.into(),
            author_address: "192.101.57.107".into(),
            author_id: Some(414),
            author_name: "Ann".into(),
            ..Default::default()
        }
    }

    fn taken(row: v1::MessageStored, now_s: u64) -> Option<v1::MessageStored> {
        match RAISED.row(Kind::MessageStored(row), ForumId::new(7), now_s)? {
            Kind::MessageStored(row) => Some(row),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_message_is_the_same_under_other_numbers_also_for_whoever_clicks_on_its_author() {
        let row = taken(written(), 90).unwrap();
        assert_eq!((row.id, row.forum_id, row.author_id, row.shouted_at_s), (3867, 7, Some(464), 90));
        assert_eq!(row.html, written().html.replace(":414\"", ":464\""));
        assert_eq!(taken(v1::MessageStored { id: u32::MAX, ..written() }, 100), None);
        assert_eq!(
            taken(v1::MessageStored { author_id: Some(0), ..written() }, 100).unwrap().author_id,
            None
        );
    }

    #[test]
    fn an_imported_private_message_keeps_its_readers_and_loses_their_addresses() {
        let row = v1::MessageStored {
            html: written().html.replace("192.101.57.107", "2001:db8::7"),
            author_address: "2001:db8::7".into(),
            whisper_to_address: "2001:db8::8".into(),
            whisper_to_id: Some(415),
            ..written()
        };
        let row = taken(row, 100).unwrap();
        assert!(!format!("{row:?}").contains("db8") && row.html.contains("0.0.0.0:464"), "{row:?}");

        let sees = |user| crate::view::Viewer::new(user, "192.97.98.99").sees(&row);
        assert_eq!([Some(464), Some(465), Some(415), None].map(sees), [true, true, false, false]);
    }

    #[test]
    fn replies_and_reactions_follow_the_new_numbers() {
        let annotated = |id, user_ids| {
            let reactions = vec![v1::Reaction { emoji: "👍".into(), user_ids }];
            Annotations { reply: Some(crate::annotations::Reply::new(id, "")), is_edited: true, reactions }
                .join("hi".into())
        };
        let raised = Raised { messages: 10_000, users: 100, had: HAD, ..Raised::default() };
        assert_eq!(
            Renumbering::new(&[raised]).annotated(&annotated(2867, vec![414, 9999])),
            annotated(12_867, vec![514])
        );
    }

    #[test]
    fn a_later_range_refers_to_an_earlier_one() {
        let had = |message_first, message_last, user_first, user_last| v1::ImportHead {
            message_first,
            message_last,
            user_first,
            user_last,
        };
        let ranges = [
            Raised { had: had(2000, 2866, 414, 420), ..Raised::default() },
            Raised { had: had(2867, 2900, 421, 430), ..RAISED },
        ];
        let ids = Renumbering::new(&ranges);
        assert_eq!([2866, 2867, 2901].map(|id| ids.message(id)), [Some(2866), Some(3867), None]);
        let later = v1::MessageStored { whisper_to_id: Some(421), ..written() };
        let Some(Kind::MessageStored(row)) = ids.row(Kind::MessageStored(later), ForumId::new(7), 100) else {
            panic!("no message")
        };
        assert_eq!((row.id, row.author_id, row.whisper_to_id), (3867, Some(414), Some(471)));
    }

    #[test]
    fn no_row_takes_a_number_that_was_not_set_apart_for_it() {
        assert_eq!(taken(v1::MessageStored { id: 2866, ..written() }, 100), None);
        assert_eq!(taken(v1::MessageStored { author_id: Some(413), ..written() }, 100), None);
        assert_eq!((RAISED.user(500), RAISED.user(501), Raised::default().user(0)), (Some(550), None, None));
        let some = Raised { users: 87, users_below: 420, ..RAISED };
        assert_eq!([414, 419, 420, 500].map(|id| some.user(id).unwrap()), [501, 506, 420, 500]);
        let stranger = written().html.replace(":414\"", ":413\"");
        assert_eq!(Renumbering::new(&[RAISED]).markup(stranger), written().html.replace(":414\"", ":\""));
    }

    #[test]
    fn whoever_was_here_before_is_the_author_of_what_they_wrote_there_and_keeps_their_row() {
        let raised = Raised { joined: BTreeMap::from([(414, 7)]), ..RAISED };
        let row = |kind, of| raised.row(kind, ForumId::new(of), 100);
        let Some(Kind::MessageStored(message)) = row(Kind::MessageStored(written()), 7) else {
            panic!("no message")
        };
        assert_eq!((message.author_id, message.html), (Some(7), written().html.replace(":414\"", ":7\"")));
        let user = |id| Kind::UserStored(v1::UserStored { id, ..Default::default() });
        assert!(row(user(414), 0).is_none() && row(user(415), 0).is_some());
    }

    #[test]
    fn markup_that_is_written_here_names_its_author_in_the_same_way() {
        let author = Author { ip: "192.1.2.3", user: Some(414), name: "Ann" };
        let links = Links { base_url: "", user: None, message: None, pays: false };
        let html = shouted(author, "hello", links, Rules::CURRENT).html;
        assert!(Renumbering::new(&[RAISED]).markup(html).contains("192.1.2.3:464\""));
    }

    #[test]
    fn what_nobody_may_see_stays_behind_and_so_does_what_could_run() {
        let typing = v1::MessageStored { status: MessageStatus::Typing.into(), ..written() };
        let to_nobody = v1::MessageStored { whisper_to_address: "192.1.1.1".into(), ..written() };
        let long = v1::MessageStored { text: "x".repeat(ROW_BYTES_MAX - NUMBERS_BYTES), ..written() };
        for row in [v1::MessageStored { active: false, ..written() }, typing, to_nobody, long] {
            assert!(message(row.clone()).is_err() && taken(row, 100).is_none());
        }
        let html = "<i onmouseover='alert(1)'>x</i>".to_owned();
        let hostile = v1::MessageStored { html, ..written() };
        assert_eq!(message(hostile.clone()).unwrap().html, written().html);
        let without_name = v1::MessageStored { text: "<i>x".into(), ..hostile };
        assert_eq!(message(without_name).unwrap().html, "&lt;i&gt;x");
    }

    #[test]
    fn private_message_to_an_address_is_kept_with_sessions() {
        let migration = Raised { messages: 0, users: 0, keeps_sessions: true, ..RAISED };
        let taken = |row| migration.row(Kind::MessageStored(row), ForumId::new(178), 100);
        let to_address = v1::MessageStored { whisper_to_address: "192.97.98.99".into(), ..written() };
        assert_eq!(taken(to_address.clone()), Some(Kind::MessageStored(to_address)));
        assert_eq!(taken(v1::MessageStored { active: false, ..written() }), None);
    }

    #[test]
    fn a_message_keeps_its_links_whatever_is_in_its_authors_name() {
        // As AtomJump writes it: the name ends the attribute.
        let html = "<a href='#' onclick='whisper(\"192.101.57.107:414\", \"O'Brien ➁\", true, \"\"); return false;' \
                    title='Send comment to O'Brien ➁ privately'>O'Brien ➁</a>:&nbsp;see \
                    <a target=\"_blank\" href=\"http://example.org/a\">http://example.org/a</a>";
        let row = v1::MessageStored {
            text: "O'Brien ➁: see http://example.org/a".into(),
            html: html.into(),
            author_name: "O'Brien".into(),
            ..written()
        };
        let html = taken(row, 100).unwrap().html;
        assert!(
            html.contains(">O'Brien ➁</a>:&nbsp;see <a target=\"_blank\" href=\"http://example.org/a\">"),
            "{html}"
        );
        assert!(is_harmless(&html) && html.contains("192.101.57.107:464"), "{html}");
    }

    #[test]
    fn of_a_user_and_a_forum_volunteers_learn_nothing_that_opens_anything() {
        let secret = || Some("5f4dcc3b5aa765d61d8327deb882cf99".to_owned());
        let row = v1::UserStored {
            id: 414,
            email: Some("ann@example.org".into()),
            last_ip: "203.0.113.7".into(),
            phone: "1".into(),
            confirm_code: "c".into(),
            password_hash: secret(),
            ..Default::default()
        };
        let Some(Kind::UserStored(user)) = RAISED.row(Kind::UserStored(row.clone()), None, 0) else {
            panic!("no user")
        };
        assert_eq!(user.last_ip, "0.0.0.0");
        let private = (user.email, user.phone, user.confirm_code, user.password_hash);
        assert_eq!((user.id, private), (464, (None, String::new(), String::new(), None)));
        assert_eq!(RAISED.row(Kind::UserStored(row), ForumId::new(7), 0), None);
        let row = v1::ForumStored { group_user_id: Some(420), password_hash: secret(), ..Default::default() };
        assert_eq!(forum(row.clone()).password_hash, secret());
        let Some(Kind::ForumStored(row)) = RAISED.row(Kind::ForumStored(row), ForumId::new(7), 0) else {
            panic!("no forum")
        };
        assert_eq!((row.id, row.group_user_id, row.password_hash), (7, Some(470), None));
    }
}
