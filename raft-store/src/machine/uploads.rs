//! Pictures that people have uploaded: which bytes are served under which name, and until when. Never knows the bytes, nor reads a
//! message: hubs tell which pictures one names.

pub(super) mod eviction;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use imbl::{OrdMap, OrdSet};
use loop_proto::{
    ids::{ForumId, HubTime, MessageId, PeerId},
    uploads::{NAMED_MAX, UploadName, Variant, bytes_max},
    v1,
};

use super::{content::ContentFile, sessions::SessionKey};

/// How long a picture stays that no message names, milliseconds: long enough to write one.
const UNNAMED_AGE_MS: u64 = 3_600_000;
/// Of how many forums it is noted that a picture is named in them.
const FORUMS_MAX: usize = 8;
/// Of how many messages it is noted that they name a picture. For one more, its forum is.
pub(super) const MESSAGES_MAX: usize = 8;

/// Before and after all names.
const FIRST: UploadName = UploadName::picture(0, 0);
const LAST: UploadName = UploadName { user: u32::MAX, number: u64::MAX, is_document: true };

/// The limit that refuses a new picture.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UploadLimit {
    /// The bound `images`.
    All = 33,
    /// The bound `user-images`.
    OfUser = 34,
    /// The bound `visitor-image-bytes`.
    BytesOfVisitor = 35,
    /// The bound `account-image-bytes`.
    BytesOfAccount = 36,
}

impl UploadLimit {
    /// The one that a rejection names by its bound's number.
    pub fn of_number(number: u64) -> Option<Self> {
        let all = [Self::All, Self::OfUser, Self::BytesOfVisitor, Self::BytesOfAccount];
        all.into_iter().find(|limit| *limit as u64 == number)
    }
}

/// One picture.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upload {
    /// What is shown in messages.
    pub small: ContentFile,
    /// The same picture, with more to be seen.
    pub large: ContentFile,
    /// When it came, in the log's time without its jumps.
    pub stored_at: HubTime,
    /// Forums in which it is named, nobody knows by which messages: it stays until these are counted.
    pub forums: BTreeSet<ForumId>,
    /// The messages that name it, and where each is. It goes with the last of both.
    pub messages: BTreeMap<MessageId, ForumId>,
    /// It is named in more forums than can be noted.
    pub is_pinned: bool,
    /// No public message of a forum that is not confined has shown it yet.
    pub is_withheld: bool,
}

/// What makes a picture known, whose bytes are on peers.
#[derive(Clone)]
pub struct StoreUpload {
    /// Whose it is.
    pub session: SessionKey,
    /// What its name is made of, beside its user.
    pub number: u64,
    /// Its files are the halves of a document.
    pub is_document: bool,
    /// What is shown in messages.
    pub small: ContentFile,
    /// The same picture, with more to be seen.
    pub large: ContentFile,
}

/// What becomes of a picture.
pub(super) enum UploadStep {
    /// It is served from here on.
    Stored(UploadName, Upload),
    /// Some message of that forum names it.
    Named(UploadName, ForumId),
    /// That message names it.
    NamedBy(UploadName, MessageId, ForumId),
    /// That message was edited, and names it no more.
    Unnamed(UploadName, MessageId),
    /// A held message has kept it for that forum, and waits no longer.
    Released(UploadName, ForumId),
    /// A message names it whose forum cannot be noted.
    Pinned(UploadName),
    /// Other peers are counted on for it in this size.
    Held(UploadName, Variant, Vec<PeerId>),
    /// It makes room for another one.
    Removed(UploadName),
}

/// All pictures. A clone shares them, and a change then copies a few small nodes.
#[derive(Clone, Default, PartialEq)]
pub struct Uploads(Table);

#[derive(Clone, Default, PartialEq)]
struct Table {
    by_name: OrdMap<UploadName, Arc<Upload>>,
    by_age: OrdSet<Age>,
    by_forum: OrdSet<(ForumId, UploadName)>,
    by_message: OrdSet<(MessageId, UploadName)>,
    by_holder: OrdSet<(PeerId, UploadName)>,
    /// Those that are kept for whole forums, although more messages could be noted.
    uncounted: OrdSet<UploadName>,
    /// How many files each peer holds.
    held: OrdMap<PeerId, u64>,
    /// How many pictures each user has, and their bytes.
    of_users: OrdMap<u32, (u64, u64)>,
    unnamed: usize,
}

/// A picture's place in the order in which they go: whether a message names it, since when it is there, and which it is.
type Age = (bool, HubTime, UploadName);

impl Uploads {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.0.by_name.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many there are that no message names.
    pub fn unnamed(&self) -> usize {
        self.0.unnamed
    }

    /// The file that is served for a picture in this size.
    pub fn get(&self, name: UploadName, variant: Variant) -> Option<&ContentFile> {
        self.0.by_name.get(&name).map(|upload| match variant {
            Variant::Small => &upload.small,
            Variant::Large => &upload.large,
        })
    }

    /// The pictures of which `peer` is counted on for a size.
    pub fn of_holder(&self, peer: PeerId) -> impl Iterator<Item = &Upload> {
        self.0.by_holder.range((peer, FIRST)..=(peer, LAST)).filter_map(|(_, name)| self.upload(*name))
    }

    /// The files `peer` is counted on for.
    pub fn held_by(&self, peer: PeerId) -> impl Iterator<Item = &ContentFile> + '_ {
        self.of_holder(peer).flat_map(Upload::files).filter(move |file| file.holders.contains(&peer))
    }

    /// How many these are.
    pub fn count_held_by(&self, peer: PeerId) -> u64 {
        self.0.held.get(&peer).copied().unwrap_or(0)
    }

    /// How many pictures a user has, and their bytes.
    pub fn usage_of(&self, user: u32) -> (u64, u64) {
        self.0.of_users.get(&user).copied().unwrap_or_default()
    }

    /// The picture of this name.
    pub fn upload(&self, name: UploadName) -> Option<&Upload> {
        self.0.by_name.get(&name).map(Arc::as_ref)
    }

    /// The names of a user's pictures.
    pub fn names_of(&self, user: u32) -> impl Iterator<Item = UploadName> {
        self.0
            .by_name
            .range(UploadName { user, ..FIRST }..=UploadName { user, ..LAST })
            .map(|(name, _)| *name)
    }

    pub(super) fn of_forum(&self, forum: ForumId) -> impl Iterator<Item = &Upload> {
        self.0.by_forum.range((forum, FIRST)..=(forum, LAST)).filter_map(|(_, name)| self.upload(*name))
    }

    pub(super) fn publish(&mut self, name: UploadName) {
        self.edit(name, |upload| upload.is_withheld = false);
    }

    pub(super) fn uncounted(&self) -> impl Iterator<Item = (UploadName, &Upload)> {
        self.0.uncounted.iter().filter_map(|name| Some((*name, self.upload(*name)?)))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (UploadName, &Upload)> {
        self.after(None)
    }

    /// Those whose names come after `after`, by name; `None`: all.
    pub fn after(&self, after: Option<UploadName>) -> impl Iterator<Item = (UploadName, &Upload)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.0.by_name.range((from, Bound::Unbounded)).map(|(name, upload)| (*name, upload.as_ref()))
    }

    /// Returns the pictures that are gone by it, as the other deletions here do.
    pub(super) fn step(&mut self, step: UploadStep) -> Vec<Arc<Upload>> {
        match step {
            UploadStep::Stored(name, upload) => self.put(name, upload),
            UploadStep::Named(name, forum) => self.edit(name, |upload| upload.forums.extend([forum])),
            UploadStep::NamedBy(name, message, forum) => {
                self.edit(name, |upload| upload.messages.extend([(message, forum)]));
            }
            UploadStep::Unnamed(name, message) => {
                self.edit(name, |upload| upload.messages.retain(|id, _| *id != message));
                return self.drop_unnamed(vec![name]);
            }
            UploadStep::Released(name, forum) => {
                self.edit(name, |upload| upload.forums.retain(|other| *other != forum));
                return self.drop_unnamed(vec![name]);
            }
            UploadStep::Pinned(name) => self.edit(name, |upload| upload.is_pinned = true),
            UploadStep::Held(name, variant, holders) => self.edit(name, |upload| match variant {
                Variant::Small => upload.small.holders = holders,
                Variant::Large => upload.large.holders = holders,
            }),
            UploadStep::Removed(name) => return self.take(name).into_iter().collect(),
        }
        Vec::new()
    }

    pub(super) fn put(&mut self, name: UploadName, upload: Upload) {
        self.take(name);
        let table = &mut self.0;
        for peer in upload.holders() {
            table.by_holder.insert((peer, name));
            *table.held.entry(peer).or_default() += 1;
        }
        let (count, bytes) = table.of_users.entry(name.user).or_default();
        (*count, *bytes) = (*count + 1, *bytes + upload.bytes());
        table.by_age.insert(upload.age(name));
        table.unnamed += usize::from(!upload.is_named());
        table.by_forum.extend(upload.named_in().map(|forum| (forum, name)));
        table.by_message.extend(upload.messages.keys().map(|message| (*message, name)));
        table.uncounted.extend(upload.is_uncounted().then_some(name));
        table.by_name.insert(name, Arc::new(upload));
    }

    /// Whether it must be noted that a message of this forum names the picture.
    pub(super) fn can_be_named(&self, name: UploadName, forum: ForumId) -> bool {
        let is_new =
            |upload: &Arc<Upload>| upload.forums.len() < FORUMS_MAX && !upload.forums.contains(&forum);
        self.0.by_name.get(&name).is_some_and(is_new)
    }

    /// Whether the picture is kept for this forum, and not because more messages name it than can be noted.
    pub(super) fn can_be_released(&self, name: UploadName, forum: ForumId) -> bool {
        self.upload(name)
            .is_some_and(|upload| upload.forums.contains(&forum) && upload.messages.len() < MESSAGES_MAX)
    }

    /// What is to be noted where this message names the picture. It stays anyway where its forum is known already, unless a held
    /// message `may_release` it.
    pub(super) fn named_by(
        &self,
        name: UploadName,
        message: MessageId,
        forum: ForumId,
        may_release: bool,
    ) -> Option<UploadStep> {
        let upload = self.0.by_name.get(&name)?;
        let is_kept = upload.forums.contains(&forum) && !(may_release && self.can_be_released(name, forum));
        if is_kept || upload.messages.contains_key(&message) {
            return None;
        }
        if upload.messages.len() < MESSAGES_MAX {
            return Some(UploadStep::NamedBy(name, message, forum));
        }
        Some(if self.can_be_named(name, forum) {
            UploadStep::Named(name, forum)
        } else {
            UploadStep::Pinned(name)
        })
    }

    /// Lets pictures go that were named in this forum only.
    pub(super) fn close_forum(&mut self, forum: ForumId) -> Vec<Arc<Upload>> {
        let of_forum = (forum, FIRST)..=(forum, LAST);
        let named: Vec<UploadName> = self.0.by_forum.range(of_forum).map(|(_, name)| *name).collect();
        for name in &named {
            self.edit(*name, |upload| {
                upload.forums.remove(&forum);
                upload.messages.retain(|_, of| *of != forum);
            });
        }
        self.drop_unnamed(named)
    }

    /// The pictures that a message names.
    pub(super) fn of_message(&self, message: MessageId) -> impl Iterator<Item = UploadName> {
        self.0.by_message.range((message, FIRST)..=(message, LAST)).map(|(_, name)| *name)
    }

    /// Lets pictures go that only this message of the forum has named: it was deleted.
    pub(super) fn delete_message(&mut self, message: MessageId, forum: ForumId) -> Vec<Arc<Upload>> {
        let named = self.lapse_message(message, forum);
        self.drop_unnamed(named)
    }

    /// The message names no picture any more. Those it has named may still be named by another one within their time.
    pub(super) fn lapse_message(&mut self, message: MessageId, forum: ForumId) -> Vec<UploadName> {
        let is_there = |name: &UploadName| {
            self.0.by_name.get(name).is_some_and(|upload| upload.messages.get(&message) == Some(&forum))
        };
        let named: Vec<UploadName> = self.of_message(message).filter(is_there).collect();
        for name in &named {
            self.edit(*name, |upload| upload.messages.retain(|id, _| *id != message));
        }
        named
    }

    fn drop_unnamed(&mut self, mut names: Vec<UploadName>) -> Vec<Arc<Upload>> {
        names.retain(|name| self.0.by_name.get(name).is_some_and(|upload| !upload.is_named()));
        names.into_iter().filter_map(|name| self.take(name)).collect()
    }

    /// How many go because no message has named them in time, at most `most`.
    pub(super) fn due(&self, now: HubTime, most: usize) -> usize {
        let is_due = |(is_named, stored_at, _): &&Age| {
            !is_named && stored_at.0.saturating_add(UNNAMED_AGE_MS) <= now.0
        };
        self.0.by_age.iter().take(most).take_while(is_due).count()
    }

    /// Forgets the `count` pictures that go first.
    pub(super) fn forget(&mut self, count: usize) {
        let first: Vec<UploadName> = self.0.by_age.iter().take(count).map(|(.., name)| *name).collect();
        for name in first {
            self.take(name);
        }
    }

    fn edit(&mut self, name: UploadName, change: impl FnOnce(&mut Upload)) {
        if let Some(upload) = self.take(name) {
            let mut upload = Arc::unwrap_or_clone(upload);
            change(&mut upload);
            self.put(name, upload);
        }
    }

    fn take(&mut self, name: UploadName) -> Option<Arc<Upload>> {
        let table = &mut self.0;
        let upload = table.by_name.remove(&name)?;
        for peer in upload.holders() {
            table.by_holder.remove(&(peer, name));
            if let Some(held) = table.held.remove(&peer).filter(|held| *held > 1) {
                table.held.insert(peer, held - 1);
            }
        }
        if let Some((count, bytes)) = table.of_users.remove(&name.user).filter(|(count, _)| *count > 1) {
            table.of_users.insert(name.user, (count - 1, bytes - upload.bytes()));
        }
        table.by_age.remove(&upload.age(name));
        table.uncounted.remove(&name);
        table.unnamed -= usize::from(!upload.is_named());
        for forum in upload.named_in() {
            table.by_forum.remove(&(forum, name));
        }
        for message in upload.messages.keys() {
            table.by_message.remove(&(*message, name));
        }
        Some(upload)
    }

    /// Checks what must hold of them alone.
    pub(super) fn check(&self, now: HubTime) -> Result<(), &'static str> {
        let mut indexed = Self::default();
        self.iter().for_each(|(name, upload)| indexed.put(name, upload.clone()));
        if indexed != *self {
            return Err("an index of the uploaded pictures is wrong");
        }
        let is_fine = |(name, upload): (UploadName, &Upload)| upload.stored_at <= now && upload.is_fine(name);
        if !self.iter().all(is_fine) {
            return Err("an uploaded picture is too large or of the future");
        }
        Ok(())
    }
}

impl Upload {
    /// Reads it as snapshots have it; the error names the field.
    pub(super) fn of_wire(wire: &v1::Upload) -> Result<(UploadName, Self), &'static str> {
        let forums: Option<BTreeSet<ForumId>> = wire.forums.iter().map(|raw| ForumId::new(*raw)).collect();
        let message =
            |wire: &v1::NamingMessage| Some((MessageId::new(wire.message_id)?, ForumId::new(wire.forum_id)?));
        let messages: Option<BTreeMap<_, _>> = wire.messages.iter().map(message).collect();
        let upload = Self {
            small: file(wire.small.as_ref())?,
            large: file(wire.large.as_ref())?,
            stored_at: HubTime(wire.stored_at_ms),
            forums: forums.ok_or("forums")?,
            messages: messages.ok_or("messages")?,
            is_pinned: wire.pinned,
            is_withheld: wire.withheld,
        };
        Ok((UploadName::of_wire(wire.name.as_ref().ok_or("name")?), upload))
    }

    /// The same as a message.
    pub fn to_wire(&self, name: UploadName) -> v1::Upload {
        let message = |(message, forum): (&MessageId, &ForumId)| v1::NamingMessage {
            message_id: message.get(),
            forum_id: forum.get(),
        };
        v1::Upload {
            name: Some(name.to_wire()),
            small: Some(self.small.to_image()),
            large: Some(self.large.to_image()),
            stored_at_ms: self.stored_at.0,
            forums: self.forums.iter().map(|forum| forum.get()).collect(),
            messages: self.messages.iter().map(message).collect(),
            pinned: self.is_pinned,
            withheld: self.is_withheld,
            public: false,
        }
    }

    /// Both sizes.
    pub fn files(&self) -> [&ContentFile; 2] {
        [&self.small, &self.large]
    }

    /// Who holds it, once for each size.
    pub(super) fn holders(&self) -> impl Iterator<Item = PeerId> {
        self.files().into_iter().flat_map(|file| &file.holders).copied()
    }

    /// The same picture, which is also named wherever `other` is. It is on the peers of `other`, who have just got it.
    pub(super) fn merged(mut self, other: Self) -> Self {
        for (known, new) in [(&mut self.small, other.small), (&mut self.large, other.large)] {
            if (known.served_hash(), known.served_size()) == (new.served_hash(), new.served_size()) {
                *known = new;
            }
        }
        let mut forums = other.forums;
        for (message, forum) in other.messages {
            if self.messages.len() < MESSAGES_MAX || self.messages.contains_key(&message) {
                self.messages.insert(message, forum);
            } else {
                forums.insert(forum);
            }
        }
        self.forums.extend(forums);
        self.is_pinned |= other.is_pinned || self.forums.len() > FORUMS_MAX;
        Self { forums: self.forums.into_iter().take(FORUMS_MAX).collect(), ..self }
    }

    /// Each forum in which it is named, once.
    pub(super) fn named_in(&self) -> impl Iterator<Item = ForumId> {
        let forums: BTreeSet<ForumId> = self.forums.iter().chain(self.messages.values()).copied().collect();
        forums.into_iter()
    }

    pub(super) fn is_uncounted(&self) -> bool {
        (self.is_pinned || !self.forums.is_empty()) && self.messages.len() < MESSAGES_MAX
    }

    fn is_named(&self) -> bool {
        self.is_pinned || !self.forums.is_empty() || !self.messages.is_empty()
    }

    fn age(&self, name: UploadName) -> Age {
        (self.is_named(), self.stored_at, name)
    }

    fn bytes(&self) -> u64 {
        self.small.served_size() + self.large.served_size()
    }

    pub(super) fn is_fine(&self, name: UploadName) -> bool {
        self.forums.len() <= FORUMS_MAX
            && self.messages.len() <= MESSAGES_MAX
            && fits(&self.small, &self.large, name.is_document)
    }
}

impl StoreUpload {
    /// Reads the command; the error names the field.
    pub(super) fn of_wire(wire: &v1::StoreUpload) -> Result<Self, &'static str> {
        let command = Self {
            session: SessionKey::parse(&wire.session_id).ok_or("session_id")?,
            number: wire.number,
            is_document: wire.is_document,
            small: file(wire.small.as_ref())?,
            large: file(wire.large.as_ref())?,
        };
        if fits(&command.small, &command.large, command.is_document) { Ok(command) } else { Err("size") }
    }
}

/// The pictures that a command names; the error names the field.
pub(super) fn names(wire: &[v1::UploadName]) -> Result<BTreeSet<UploadName>, &'static str> {
    if wire.len() > NAMED_MAX { Err("uploads") } else { Ok(wire.iter().map(UploadName::of_wire).collect()) }
}

fn fits(small: &ContentFile, large: &ContentFile, is_document: bool) -> bool {
    small.is_fine() && large.is_fine() && small.served_size() + large.served_size() <= bytes_max(is_document)
}

fn file(wire: Option<&v1::UploadFile>) -> Result<ContentFile, &'static str> {
    ContentFile::of_image(wire.ok_or("file")?)
}
