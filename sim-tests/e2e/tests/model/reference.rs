//! What a site should have after each action, as plainly as it can be said. It knows no hub.

use std::collections::BTreeSet;

/// The site holds messages with this word, and refuses this reaction.
pub const LISTED: [&str; 2] = ["casino", "💩"];
/// The owner is the first of the people.
pub const OWNER: Who = 0;

/// An index of [`Model::people`].
pub type Who = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Guest,
    Account,
    SignedOn,
    Bot,
}

/// How somebody has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    Erased,
    KeptMessages,
    AccountRemoved,
}

#[derive(Clone, Debug)]
pub struct Someone {
    pub kind: Kind,
    pub user: u64,
    pub name: String,
    /// The account's address, or the subject of single sign-on.
    pub identity: String,
    /// Their identity when they were banned.
    pub banned_as: String,
    pub is_staff: bool,
    /// On which they write.
    pub page: String,
    /// The address that they have left for answers.
    pub contact: String,
    pub exit: Option<Exit>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum To {
    Everybody,
    Staff,
    One(Who),
}

#[derive(Clone, Debug)]
pub struct Message {
    /// 0 while it is held.
    pub id: u64,
    pub forum: usize,
    pub author: Who,
    pub to: To,
    pub text: String,
    pub reactions: BTreeSet<(String, Who)>,
}

/// A report, or a private message to the staff.
#[derive(Clone, Debug)]
pub struct Item {
    /// As it was when the item came.
    pub message: Message,
    /// The reporter and their words.
    pub report: Option<(Who, String)>,
}

/// What a visitor and the team have written to one another in a forum.
#[derive(Clone, Debug)]
pub struct Conversation {
    pub visitor: Who,
    pub forum: usize,
    pub ids: Vec<u64>,
    pub is_done: bool,
}

#[derive(Clone, Debug)]
pub struct Image {
    pub url: String,
    pub owner: Who,
    pub was_shown: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Shown,
    Held,
    Refused,
}

#[derive(Default)]
pub struct Model {
    pub people: Vec<Someone>,
    pub messages: Vec<Message>,
    pub held: Vec<Message>,
    pub inbox: Vec<Item>,
    pub conversations: Vec<Conversation>,
    pub images: Vec<Image>,
    /// Each with whether it only mutes.
    pub bans: Vec<(Who, bool)>,
    /// Who blocks whom.
    pub blocks: BTreeSet<(Who, Who)>,
    pub pinned: [u64; 2],
}

impl Model {
    pub fn message(&self, id: u64) -> Option<&Message> {
        self.messages.iter().find(|message| message.id == id)
    }

    /// The other one who reads a private message.
    fn other_reader(message: &Message, who: Who) -> Option<Who> {
        let recipient = match message.to {
            To::Everybody => return None,
            To::Staff => OWNER,
            To::One(recipient) => recipient,
        };
        Some(if who == message.author { recipient } else { message.author })
    }

    pub fn sees(who: Who, message: &Message) -> bool {
        who == message.author
            || Self::other_reader(message, message.author).is_none_or(|reader| reader == who)
    }

    /// `None`: they may write; else whether they are only muted. A ban also holds for whoever comes back with its identity.
    pub fn ban_of(&self, who: Who) -> Option<bool> {
        let me = &self.people[who];
        let covers = |banned: &Someone| !me.identity.is_empty() && banned.banned_as == me.identity;
        let bans = self.bans.iter().filter(|(banned, _)| *banned == who || covers(&self.people[*banned]));
        bans.map(|(_, is_mute)| *is_mute).min().filter(|_| !me.is_staff)
    }

    /// What becomes of a text or an emoji that somebody puts into this message.
    fn by_settings(&self, who: Who, message: &Message, text: &str) -> Outcome {
        let other = Self::other_reader(message, who);
        let is_exempt =
            self.people[who].kind == Kind::Bot || other.is_some_and(|other| self.people[other].is_staff);
        match other {
            _ if self.people[who].is_staff => Outcome::Shown,
            Some(other) if self.blocks.contains(&(other, who)) => Outcome::Refused,
            _ if is_exempt || !LISTED.iter().any(|word| text.contains(word)) => Outcome::Shown,
            Some(_) => Outcome::Refused,
            None => Outcome::Held,
        }
    }

    pub fn is_for_staff(&self, message: &Message) -> bool {
        let recipient = Self::other_reader(message, message.author);
        !self.people[message.author].is_staff && recipient.is_some_and(|other| self.people[other].is_staff)
    }

    pub fn outcome_of_post(&self, message: &Message) -> Outcome {
        match self.ban_of(message.author) {
            Some(is_mute) if !(is_mute && self.is_for_staff(message)) => Outcome::Refused,
            // Nobody's block keeps a visitor from the team as a whole.
            _ if message.to == To::Staff => Outcome::Shown,
            _ => self.by_settings(message.author, message, &message.text),
        }
    }

    /// A question opens a conversation, and the team's private messages to its visitor join it.
    pub fn converse(&mut self, message: &Message) {
        let Someone { is_staff, kind, .. } = self.people[message.author];
        let visitor = match message.to {
            To::Staff => message.author,
            To::One(other) if (is_staff || kind == Kind::Bot) && !self.is_for_staff(message) => other,
            _ => return,
        };
        let at =
            self.conversations.iter().position(|one| (one.visitor, one.forum) == (visitor, message.forum));
        let begun = (message.to == To::Staff).then(|| Conversation {
            visitor,
            forum: message.forum,
            ids: vec![],
            is_done: false,
        });
        if let Some(mut conversation) = at.map(|at| self.conversations.remove(at)).or(begun) {
            conversation.ids.push(message.id);
            conversation.is_done &= message.to != To::Staff;
            self.conversations.push(conversation);
        }
    }

    /// The open conversations or the done ones, each as its visitor and its texts, newest first.
    pub fn histories(&self, is_done: bool) -> Vec<(u64, Vec<&str>)> {
        let history = |one: &Conversation| {
            let texts = one.ids.iter().rev().filter_map(|id| Some(&*self.message(*id)?.text));
            (self.people[one.visitor].user, texts.collect())
        };
        self.conversations.iter().rev().filter(|one| one.is_done == is_done).map(history).collect()
    }

    pub fn may_revise(&self, who: Who, message: &Message, text: &str) -> bool {
        self.ban_of(who).is_none() && self.by_settings(who, message, text) == Outcome::Shown
    }

    pub fn is_reported(&self, id: u64) -> bool {
        self.inbox.iter().any(|item| item.report.is_some() && item.message.id == id)
    }

    /// Notes that the images in a text have been accepted, so that they go with the last text that has them.
    pub fn show_images(&mut self, text: &str) {
        self.images.iter_mut().for_each(|image| image.was_shown |= text.contains(&image.url));
    }

    pub fn is_served(&self, image: &Image) -> bool {
        let is_shown =
            self.messages.iter().chain(&self.held).any(|message| message.text.contains(&image.url));
        self.people[image.owner].exit != Some(Exit::Erased) && (is_shown || !image.was_shown)
    }

    /// Deletes what somebody has written.
    pub fn purge(&mut self, who: Who) {
        self.messages.retain(|message| message.author != who);
        self.messages.iter_mut().for_each(|message| message.reactions.retain(|(_, other)| *other != who));
        self.held.retain(|message| message.author != who);
        self.inbox.retain(|item| item.message.author != who);
        self.conversations.retain(|one| one.visitor != who);
    }

    pub fn end_role(&mut self, who: Who) {
        self.people[who].is_staff = false;
        self.inbox.retain(|item| item.report.is_some() || item.message.to != To::One(who));
    }

    pub fn leave(&mut self, who: Who, exit: Exit) {
        self.end_role(who);
        self.people[who].exit = Some(exit);
        if exit == Exit::AccountRemoved {
            return;
        }
        if exit == Exit::Erased {
            self.purge(who);
        }
        self.held.retain(|message| message.author != who);
        let reports = self.inbox.iter_mut().filter_map(|item| item.report.as_mut());
        reports.filter(|(reporter, _)| *reporter == who).for_each(|(_, words)| words.clear());
    }

    pub fn expire(&mut self, forum: usize) {
        self.messages.retain(|message| message.forum != forum);
        self.held.retain(|message| message.forum != forum);
        self.inbox.retain(|item| item.message.forum != forum);
        self.conversations.retain(|one| one.forum != forum);
    }

    /// A forum as somebody reads it, by id.
    pub fn list(&self, who: Who, forum: usize) -> Vec<String> {
        let line = |message: &Message| {
            let reactions =
                message.reactions.iter().map(|(emoji, other)| (emoji.clone(), self.people[*other].user));
            (
                message.id,
                line(message.id, &self.people[message.author].name, &message.text, reactions.collect()),
            )
        };
        let seen = self.messages.iter().filter(|message| message.forum == forum && Self::sees(who, message));
        seen.map(line).collect::<BTreeSet<_>>().into_iter().map(|(_, line)| line).collect()
    }

    /// The inbox as one of the staff reads it, sorted.
    pub fn inbox_of(&self, who: Who) -> Vec<String> {
        let is_theirs =
            |item: &&Item| item.report.is_some() || [To::Staff, To::One(who)].contains(&item.message.to);
        let items = self.inbox.iter().filter(is_theirs).map(|item| {
            let text = self.message(item.message.id).map_or("", |message| &message.text);
            item.report
                .as_ref()
                .map_or(format!("private {text} "), |(_, words)| format!("report {text} {words}"))
        });
        let mut all: Vec<_> =
            items.chain(self.held.iter().map(|message| format!("held {} word", message.text))).collect();
        all.sort();
        all
    }

    /// All that somebody has written, and that is still stored.
    pub fn words_of(&self, who: Who) -> Vec<&str> {
        let texts = self
            .messages
            .iter()
            .chain(&self.held)
            .filter(|message| message.author == who)
            .map(|message| &*message.text);
        let reports = self
            .inbox
            .iter()
            .filter_map(|item| item.report.as_ref())
            .filter(|(reporter, _)| *reporter == who);
        texts.chain(reports.map(|(_, words)| &**words)).collect()
    }

    /// Whether a marker may be stored anywhere.
    pub fn has(&self, marker: &str) -> bool {
        self.people.iter().enumerate().any(|(who, someone)| {
            let is_named = someone.exit != Some(Exit::Erased) && someone.name == marker;
            let is_addressed = someone.exit.is_none() && someone.identity == marker;
            let is_kept = matches!(someone.exit, None | Some(Exit::AccountRemoved));
            let is_own = is_kept && (someone.page == marker || someone.contact == marker);
            is_named
                || is_addressed
                || is_own
                || self.words_of(who).iter().any(|words| words.contains(marker))
        })
    }
}

/// A message as the lists of the hub and of the model are compared.
pub fn line(id: u64, name: &str, text: &str, reactions: BTreeSet<(String, u64)>) -> String {
    format!("{id} {name}: {text} {reactions:?}")
}
