//! What an endpoint may see of the rows. Owns who may see a message; never knows where rows are kept.

use std::{
    hash::{DefaultHasher, Hasher},
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use loop_proto::v1;

use crate::{
    guests::Guests,
    list::{KeptList, ListForm},
    names, normalize,
    notes::is_note,
    request::is_nobodys,
    shown::{Changed, KeptChange, Shown},
};

/// Longest row of a message, bytes: 4,000 characters of four bytes, their markup, and their author.
pub const ROW_BYTES_MAX: usize = 40_000;

/// What there is of each row beside it: its entries in a window's maps, which are half full, and the counts of who shares it.
const PLACES_BYTES: usize = 112;

/// Whoever reads or writes.
#[derive(Clone, Debug)]
pub struct Viewer<'a> {
    /// The session's user.
    pub user: Option<u32>,
    /// The session's fake address.
    pub ip: &'a str,
    /// The group whose whispers it may see.
    pub group: Option<u32>,
    /// The guests whose messages in this forum are the user's.
    pub guests: Guests,
    /// Whether it is one of a desk's staff, who read one another's notes.
    pub reads_notes: bool,
}

impl<'a> Viewer<'a> {
    /// Returns a viewer who is in no group, and has inherited nothing.
    pub const fn new(user: Option<u32>, ip: &'a str) -> Self {
        Self { user, ip, group: None, guests: Guests::NONE, reads_notes: false }
    }

    /// Whether the row may be shown. Many sessions share an address, so only a user's id gives access to a private row.
    pub fn sees(&self, row: &v1::MessageStored) -> bool {
        row.whisper_to_address.is_empty()
            || row.author_id.is_some() && self.is_own(row)
            || !is_nobodys(self.ip) && self.is_recipient(row)
    }

    /// Whether its reader is told that the row is their own. Who has no session, as robots have none, is nobody: what one of them has written
    /// is not another one's.
    pub fn is_own(&self, row: &v1::MessageStored) -> bool {
        !is_nobodys(self.ip) && self.is_author(row)
    }

    /// Whether it is shown as a whisper.
    pub fn is_whisper(&self, row: &v1::MessageStored) -> bool {
        let has_target = !row.whisper_to_address.is_empty();
        has_target && self.user.is_some() && (self.is_recipient(row) || self.is_author(row))
    }

    /// Whether the row was written by this user or one of their guests, or, having no user, from this address.
    pub fn is_author(&self, row: &v1::MessageStored) -> bool {
        match row.author_id {
            Some(author) => self.is_user(author),
            None => row.author_address == self.ip,
        }
    }

    fn is_recipient(&self, row: &v1::MessageStored) -> bool {
        row.whisper_to_id.is_some_and(|to| self.is_user(to) || self.group == Some(to))
            || self.reads_notes && is_note(row)
    }

    /// Returns whether this is the viewer's user, or one of their guests.
    pub fn is_user(&self, user: u32) -> bool {
        self.user == Some(user) || self.guests.contains(user)
    }
}

/// A message, with what was worked out of it because somebody has asked. Of most that a hub has in memory nobody asks.
#[derive(Debug)]
pub struct Row {
    /// The row itself.
    pub message: v1::MessageStored,
    name_key: OnceLock<Box<str>>,
    content: OnceLock<u64>,
    searched_text: OnceLock<Box<str>>,
}

impl Row {
    /// Wraps a row.
    pub fn new(message: v1::MessageStored) -> Arc<Self> {
        Arc::new(Self {
            message,
            name_key: OnceLock::new(),
            content: OnceLock::new(),
            searched_text: OnceLock::new(),
        })
    }

    /// The same row, shown no more.
    pub fn hidden(&self, finished: bool) -> Arc<Self> {
        let mut message = self.message.clone();
        message.active = false;
        if finished {
            message.set_status(v1::MessageStatus::Final);
        }
        Self::new(message)
    }

    /// What the author's name looks like, for comparing.
    pub fn name_key(&self) -> &str {
        self.name_key.get_or_init(|| names::look(&self.message.author_name).into())
    }

    /// Returns its text as searches compare it. If that has to be made first, `made` gets its bytes.
    pub fn searched_text(&self, made: impl FnOnce(usize)) -> &str {
        self.searched_text.get_or_init(|| {
            let text = normalize::for_search(&self.message.text);
            made(text.len());
            text.into()
        })
    }

    /// Returns the bytes of the text that is kept for searches. [`Self::bytes`] leaves these out.
    pub fn searched_bytes(&self) -> usize {
        self.searched_text.get().map_or(0, |text| text.len())
    }

    /// Stands for what readers are shown of it, in this process: whoever was shown a row with another one must be shown this one.
    pub fn content(&self) -> u64 {
        *self.content.get_or_init(|| {
            let mut hasher = DefaultHasher::new();
            hasher.write(self.message.html.as_bytes());
            hasher.finish()
        })
    }

    /// What it costs in memory, bytes, with its places in a window.
    pub fn bytes(&self) -> usize {
        let row = &self.message;
        let addresses = row.author_address.capacity() + row.whisper_to_address.capacity();
        let place = row.latitude.capacity() + row.longitude.capacity();
        let texts = row.text.capacity() + row.html.capacity() + row.author_name.capacity();
        let all = size_of::<Self>() + PLACES_BYTES + texts + addresses + place;
        // Allocators round up.
        all + all / 8
    }

    /// Where it stands in its forum: later messages are greater.
    pub fn key(&self) -> (u64, u32) {
        (self.message.shouted_at_s, self.message.id)
    }
}

/// One forum's rows as a reader is shown them.
pub trait ReadView {
    /// Why rows could not be had.
    type Error;

    /// The forum's row; `None` if it has none.
    fn forum(&self) -> Option<&v1::ForumStored>;

    /// Whether `user` is an active subscriber, an owner in AtomJump's words.
    fn is_subscriber(&self, user: u32) -> bool;

    /// Whether anybody is.
    fn has_subscribers(&self) -> bool;

    /// Active messages `viewer` may see, newest first, at most `limit`.
    fn newest(
        &self,
        viewer: &Viewer<'_>,
        limit: usize,
        visit: &mut dyn FnMut(&Row),
    ) -> Result<(), Self::Error>;

    /// Whether there may be older messages than [`Self::newest`] shows, although it shows fewer than it was asked for.
    fn is_cut_short(&self) -> bool {
        false
    }

    /// A user, of whatever forum.
    fn user(&self, id: u32) -> Result<Option<v1::UserStored>, Self::Error>;

    /// The list that would be made of these rows now for everybody who may read the forum, if it is kept from an earlier time.
    fn kept_list(&self, _form: ListForm, _now_s: u64) -> Option<Bytes> {
        None
    }

    /// A list was made of the newest `limit` messages. Whoever keeps the rows may keep what `list` gives, until one of them changes, if
    /// everybody is shown the same of them.
    fn keep_list(&self, _limit: usize, _list: &dyn Fn() -> KeptList) {}

    /// What everybody who may read the forum, and has been sent `before`, would be sent of these rows now, if it is kept from an earlier
    /// time.
    fn kept_change(&self, _form: ListForm, _now_s: u64, _before: Option<&Shown>) -> Option<Changed> {
        None
    }

    /// A change was made of the newest `limit` messages. It may be kept by the rule of [`Self::keep_list`].
    fn keep_change(&self, _limit: usize, _change: &dyn Fn() -> KeptChange) {}
}

/// One forum's rows as an execution needs them: with what the executions before it changed, committed or not.
pub trait WriteView {
    /// Why rows could not be had.
    type Error;

    /// The forum's row; `None` if it has none.
    fn forum(&self) -> Option<&v1::ForumStored>;

    /// Whether `user` is an active subscriber.
    fn is_subscriber(&self, user: u32) -> bool;

    /// A message of this forum, hidden ones too.
    fn message(&self, id: u32) -> Result<Option<Arc<Row>>, Self::Error>;

    /// The authors who used a name, or one that looks like it, in active messages; by their first one.
    fn authors_named(&self, name: &str) -> Result<Vec<Option<u32>>, Self::Error>;

    /// Whether another message with this text came from this address since `since_s`.
    fn was_said(&self, ip: &str, text: &str, since_s: u64, except: u32) -> bool;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn viewer(user: u32) -> Viewer<'static> {
        Viewer::new(Some(user), "192.1.1.1")
    }

    fn whisper(to_address: &str, to_id: Option<u32>) -> v1::MessageStored {
        v1::MessageStored {
            author_id: Some(7),
            author_address: "192.2.2.2".into(),
            whisper_to_address: to_address.into(),
            whisper_to_id: to_id,
            ..Default::default()
        }
    }

    #[test]
    fn a_whisper_is_seen_by_its_two_people_only() {
        let row = whisper("192.9.9.9", Some(8));
        assert!(viewer(7).sees(&row) && viewer(8).sees(&row) && !viewer(9).sees(&row));
        assert!(viewer(7).is_whisper(&row) && viewer(8).is_whisper(&row));
    }

    #[test]
    fn an_address_gives_no_access_to_a_whisper() {
        let reader = viewer(9);
        assert!(!reader.sees(&whisper(reader.ip, Some(8))));
        let to_address = whisper(reader.ip, None);
        assert!(!reader.sees(&to_address) && !reader.is_whisper(&to_address));
        assert!(viewer(7).sees(&to_address) && viewer(7).is_whisper(&to_address));
        let from_address = v1::MessageStored {
            author_id: None,
            author_address: reader.ip.into(),
            ..whisper("192.9.9.9", Some(8))
        };
        assert!(!reader.sees(&from_address) && viewer(8).sees(&from_address));
    }

    #[test]
    fn whispers_of_robots_and_to_them_are_not_every_robots() {
        let robot = Viewer::new(None, "192.0.0.0");
        let said =
            v1::MessageStored { author_id: None, author_address: robot.ip.into(), ..whisper("", None) };
        assert!(robot.sees(&said) && robot.is_author(&said) && !robot.is_own(&said));
        let whispered = v1::MessageStored { whisper_to_address: "192.9.9.9".into(), ..said };
        assert!(!robot.sees(&whispered) && !robot.sees(&whisper(robot.ip, None)));
        assert!(viewer(7).is_own(&whisper("192.9.9.9", Some(8))) && !viewer(8).is_own(&whisper("", None)));
    }

    #[test]
    fn a_group_whisper_is_seen_by_subscribers_and_public_messages_by_all() {
        let row = whisper("1.1.2.1", Some(431));
        assert!(Viewer { group: Some(431), ..viewer(9) }.is_whisper(&row));
        assert!(!viewer(9).sees(&row));
        let public = whisper("", None);
        assert!(Viewer { user: None, ..viewer(9) }.sees(&public) && !viewer(7).is_whisper(&public));
    }

    #[test]
    fn a_note_is_seen_by_its_author_and_the_staff() {
        let note = whisper("0.0.0.2", None);
        let staff = Viewer { reads_notes: true, ..viewer(9) };
        assert!(viewer(7).sees(&note) && staff.sees(&note) && !viewer(9).sees(&note));
        assert!(!staff.sees(&whisper("0.0.0.2", Some(8))) && !staff.sees(&whisper("0.0.0.0", None)));
    }

    #[test]
    fn an_heir_has_the_messages_of_their_guests_and_no_others() {
        let row = whisper("192.9.9.9", Some(8));
        let heir_of = |guest| Viewer { guests: Guests::from_iter([20, guest, 3]), ..viewer(9) };
        assert!(heir_of(7).sees(&row) && heir_of(7).is_own(&row));
        assert!(heir_of(8).sees(&row) && !heir_of(8).is_own(&row));
        assert!(!heir_of(6).sees(&row));
    }
}
