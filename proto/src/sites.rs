//! Sites' ids, and the reasons for which a site does not publish a message.

use std::fmt;

use crate::{ids::ForumKey, v1};

const ALPHABET: &[u8; 32] = b"0123456789abcdefghijklmnopqrstuv";

/// The chat on a server's front page has this name. No visitor can claim it.
pub const FRONT_PAGE_FORUM: &str = "front-page-of-this-server";

/// The themes of a site's chat. The first is that of a site whose owner has chosen none.
pub const THEMES: [&str; 4] = ["auto", "page", "light", "dark"];

/// The corners in which a site's button can be. The first is that of a site whose owner has chosen none.
pub const POSITIONS: [&str; 4] = ["bottom-right", "bottom-left", "top-right", "top-left"];

/// What bans and settings apply to: a site, or one forum outside sites. Does not print, because a site's id begins its forums' names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope(pub [u8; 16]);

impl Scope {
    /// The scope of what the operator decides.
    pub const GROUP: Self = Self([0; 16]);

    /// A new site. Its id begins with a digit, so that few ordinary names look like one.
    pub fn new_site(random: [u8; 16]) -> Self {
        let mut id = random.map(|byte| ALPHABET[usize::from(byte % 32)]);
        id[0] = ALPHABET[usize::from(random[0] % 8)];
        Self(id)
    }

    /// The site with this id, whether or not it exists.
    pub fn of_site(id: &[u8]) -> Option<Self> {
        let id: [u8; 16] = id.try_into().ok()?;
        (id[0].is_ascii_digit() && id.iter().all(|byte| ALPHABET.contains(byte))).then_some(Self(id))
    }

    /// The site whose id begins a forum's name.
    pub fn of_prefix(name: &[u8]) -> Option<Self> {
        let (id, rest) = name.split_at_checked(16)?;
        Self::of_site(id).filter(|_| rest.starts_with(b"/"))
    }

    /// The scope of a forum outside sites.
    pub const fn of_forum(key: ForumKey) -> Self {
        Self(key.0)
    }

    /// Reads the field of a message.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// The reverse.
    pub fn to_bytes(self) -> bytes::Bytes {
        self.0.to_vec().into()
    }

    /// A site's id as people see it.
    pub fn site_id(self) -> String {
        String::from_utf8_lossy(&self.0).into_owned()
    }
}

/// Returns why a text cannot be a site's prefix, which is the beginning of the names of its future forums.
pub fn check_prefix(prefix: &str) -> Result<(), &'static str> {
    let is_odd = |letter: char| letter.is_whitespace() || letter.is_control() || letter == '*';
    if !(2..=64).contains(&prefix.len()) || prefix.contains(is_odd) {
        return Err(
            "a prefix is the plain beginning of names, such as shop_. It has 2 to 64 bytes, and no space or *",
        );
    }
    Ok(())
}

/// Whether a page's origin is among those that a site allows. An empty list allows all.
pub fn allows_origin(allowed: &[String], origin: &str) -> bool {
    let fits = |pattern: &String| match pattern.split_once('*') {
        Some((scheme, domain)) => origin.strip_prefix(scheme).is_some_and(|host| host.ends_with(domain)),
        None => pattern.eq_ignore_ascii_case(origin),
    };
    allowed.is_empty() || allowed.iter().any(fits)
}

/// Whether a page with this origin may embed a site's chat or connect to it.
///
/// A listed `http` origin also allows its `https` form, because browsers read `frame-ancestors` that way.
pub fn may_embed(origin: &str, is_listed: impl Fn(&str) -> bool) -> bool {
    is_listed(origin) || is_listed(&origin.replacen("https://", "http://", 1))
}

/// Why a message is not published.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// Nothing is taken from this person.
    #[error("a moderator has banned you from this chat {0}")]
    Banned(Remaining),
    /// Only private messages to the staff are.
    #[error("a moderator has muted you {0}; you can still write privately to the owners")]
    Muted(Remaining),
    /// The site wants an account.
    #[error("only people with an account can write in this chat: log in first")]
    AccountsOnly,
    /// The last message is too recent, by so many seconds.
    #[error("this chat is in slow mode: send this again in {0} s")]
    SlowMode(u64),
    /// The recipient has blocked the sender.
    #[error("this person takes no private messages from you")]
    Blocked,
    /// The session comes from single sign-on.
    #[error("this session belongs to a site's single sign-on, and is valid only in that site")]
    OtherSite,
    /// The browser's page is not one of the site's.
    #[error("this page's origin is not among those that the site's owner allows")]
    Origin,
    /// The name imitates a badge.
    #[error("a name cannot contain a mark such as (owner) or [moderator]: choose another one")]
    Name,
    /// It would be held, and cannot be.
    #[error("this needs a moderator's approval, which only new public messages can wait for")]
    NeedsApproval,
    /// The operator allows no new forums outside sites.
    #[error(
        "this server hosts only the chats of its own sites: use the snippet of a site, or ask its operator"
    )]
    SitesOnly,
    /// The site's owner lets only the team open forums.
    #[error("this chat has not been opened yet: only the site's team can write the first message")]
    TeamOpensForums,
    /// The site has used up its share of the server's forums.
    #[error(
        "visitors can open no more chats in this site: the server's operator can raise the quota `forums`"
    )]
    TooManyForums,
    /// The message is meant for a website's team, and the forum's owner may be a stranger to that website.
    #[error(
        "this chat has no team that could read a private message, because nobody has confirmed that its owner runs the website"
    )]
    NotTheTeam,
    /// Hubs could not store the name of a site's forum.
    #[error("the name of a site's forum is text of at most 1,024 bytes")]
    ForumName,
    /// The site's inbox has no room.
    #[error("too many messages wait for the moderators: try again later")]
    InboxFull,
    /// The budget of visitors without history is used up. Holds a challenge, if the client has asked for one.
    #[error("many new visitors are writing: send this again with the solution of the challenge")]
    Pressure(String),
    /// It is kept for approval.
    #[error("the message is kept, and will be shown when a moderator has approved it")]
    Held,
}

impl Denial {
    /// One word for programs, as `forum.proto` lists them.
    pub const fn reason(&self) -> &'static str {
        match self {
            Self::Banned(_) => "BANNED",
            Self::Muted(_) => "MUTED",
            Self::AccountsOnly => "ACCOUNTS_ONLY",
            Self::SlowMode(_) => "SLOW_MODE",
            Self::Blocked => "BLOCKED",
            Self::OtherSite => "OTHER_SITE",
            Self::Origin => "ORIGIN",
            Self::Name => "NAME",
            Self::NeedsApproval => "NEEDS_APPROVAL",
            Self::SitesOnly => "SITES_ONLY",
            Self::TeamOpensForums | Self::TooManyForums => "NEW_FORUM",
            Self::NotTheTeam => "NOT_THE_TEAM",
            Self::ForumName => "FORUM_NAME",
            Self::InboxFull => "INBOX_FULL",
            Self::Pressure(_) => "PROOF_OF_WORK",
            Self::Held => "HELD",
        }
    }

    /// The seconds after which it ends by itself.
    pub const fn retry_after_s(&self) -> Option<u64> {
        match self {
            Self::Banned(Remaining(seconds)) | Self::Muted(Remaining(seconds)) => *seconds,
            Self::SlowMode(seconds) => Some(*seconds),
            _ => None,
        }
    }
}

/// The seconds that a ban still lasts; `None`: it has no end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remaining(pub Option<u64>);

impl fmt::Display for Remaining {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(seconds) = self.0 else { return f.write_str("for good") };
        let units = [(86_400, "days"), (3600, "hours"), (60, "minutes")];
        let (length, unit) =
            units.into_iter().find(|(length, _)| seconds > 2 * length).unwrap_or((1, "seconds"));
        write!(f, "for another {} {unit}", seconds.div_ceil(length))
    }
}

/// It has a password.
impl fmt::Debug for v1::NewAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NewAddress").finish_non_exhaustive()
    }
}

impl fmt::Debug for v1::ForumPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ForumPassword").finish_non_exhaustive()
    }
}

impl v1::SiteEntry {
    /// Every user id in it, for a restore into a group that gives other ones. 0 stands for nobody.
    pub fn users_mut(&mut self) -> Vec<&mut u32> {
        use v1::site_entry::Value;
        match &mut self.value {
            Some(Value::Site(site)) => {
                let former = site.former_staff.iter_mut().map(|one| &mut one.user_id);
                std::iter::once(&mut site.owner).chain(&mut site.moderators).chain(former).collect()
            }
            Some(Value::Member(member)) => vec![&mut member.user_id],
            Some(Value::Ban(ban)) => vec![&mut ban.user_id],
            Some(Value::Block(block)) => vec![&mut block.blocker, &mut block.blocked],
            Some(Value::Identity(identity)) => vec![&mut identity.user_id],
            Some(Value::Held(held)) => vec![&mut held.user_id, &mut held.recipient],
            Some(Value::Report(item) | Value::Private(item)) => {
                vec![&mut item.user_id, &mut item.recipient, &mut item.reporter]
            }
            Some(Value::Invitation(invitation)) => vec![&mut invitation.user_id],
            Some(Value::AddressChange(change)) => vec![&mut change.user_id],
            Some(Value::Purge(purge)) => purge.users.iter_mut().collect(),
            Some(Value::Erasure(erasure)) => vec![&mut erasure.user_id],
            Some(Value::Forum(forum)) => vec![&mut forum.visitor, &mut forum.heir],
            Some(Value::FormerSite(forum)) => vec![&mut forum.visitor, &mut forum.heir],
            Some(Value::Inheritance(inheritance)) => vec![&mut inheritance.guest, &mut inheritance.heir],
            Some(Value::Conversation(conversation)) => vec![&mut conversation.user_id],
            Some(Value::Contact(contact)) => vec![&mut contact.user_id],
            Some(Value::Push(subscription)) => vec![&mut subscription.user_id],
            // No backup has these.
            Some(Value::Notification(_) | Value::Delivery(_) | Value::Receipt(_))
            | Some(Value::Policy(_) | Value::Event(_) | Value::Budget(_))
            | Some(Value::Backups(_) | Value::Archive(_) | Value::Confinement(_) | Value::LinkKey(_))
            | Some(Value::Retention(_) | Value::Scrub(_) | Value::DeletedFile(_) | Value::Restoration(_))
            | Some(Value::DeviceInvitation(_) | Value::Device(_) | Value::Paper(_))
            | None => Vec::new(),
        }
    }
}

impl v1::SiteForum {
    /// Whose it is now, at a desk; 0 before its first message.
    pub const fn holder(&self) -> u32 {
        if self.heir == 0 { self.visitor } else { self.heir }
    }
}

impl v1::Conversation {
    /// The most messages that one lists. Older ones stay in its forum.
    pub const MESSAGES_MAX: usize = 1000;

    /// Whether its newest message is the team's.
    pub fn is_answered(&self) -> bool {
        self.message_ids.last().copied().unwrap_or(0) != self.question_id
    }

    /// With the messages of both. The one with the newer question says whether it is done; of equals, `other` does.
    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        let (older, mut all) =
            if other.question_id < self.question_id { (other, self) } else { (self, other) };
        all.message_ids.extend(older.message_ids);
        all.message_ids.sort_unstable();
        all.message_ids.dedup();
        let excess = all.message_ids.len().saturating_sub(Self::MESSAGES_MAX);
        all.message_ids.drain(..excess);
        all.is_truncated |= older.is_truncated || excess > 0;
        all.at_s = all.at_s.max(older.at_s);
        if all.page.is_empty() {
            all.page = older.page;
        }
        all
    }
}

impl v1::Topics {
    /// Those of staff who have not chosen.
    pub const DEFAULT: Self = Self { private: true, held: true, reports: true, public: false, replies: true };

    /// Whether it is among them.
    pub const fn has(self, topic: v1::Topic) -> bool {
        match topic {
            v1::Topic::Private => self.private,
            v1::Topic::Held => self.held,
            v1::Topic::Report => self.reports,
            v1::Topic::Public => self.public,
            v1::Topic::Reply => self.replies,
            v1::Topic::Overflow | v1::Topic::Unspecified => {
                self.private || self.held || self.reports || self.public || self.replies
            }
        }
    }
}

impl v1::ConfinementRecord {
    /// The stricter of two, as a forum has it that both are about.
    #[must_use]
    pub const fn or(self, other: Self) -> Self {
        Self {
            confined: self.confined || other.confined,
            members_only: self.members_only || other.members_only,
            by_operator: self.by_operator,
        }
    }
}

impl From<v1::ConfinementRecord> for v1::Confinement {
    fn from(record: v1::ConfinementRecord) -> Self {
        Self { confined: record.confined, members_only: record.members_only }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_http_origin_allows_its_https_but_not_the_reverse() {
        for (listed, page, expected) in [
            ("http://a.example", "http://a.example", true),
            ("https://a.example", "https://a.example", true),
            ("http://a.example", "https://a.example", true),
            ("https://a.example", "http://a.example", false),
            ("http://a.example", "https://b.example", false),
        ] {
            assert_eq!(may_embed(page, |origin| origin == listed), expected, "{listed}, {page}");
        }
    }

    #[test]
    fn only_a_whole_id_before_a_slash_names_a_site() {
        let site = Scope::new_site([255; 16]);
        let id = site.site_id();
        assert!(Scope::of_prefix(format!("{id}/blog/1").as_bytes()) == Some(site));
        for name in [id.clone(), format!("{id}x/"), format!("x{id}/"), "myawesomewebsite/page".to_owned()] {
            assert!(Scope::of_prefix(name.as_bytes()).is_none(), "{name}");
        }
    }

    #[test]
    fn remaining_time_is_rounded_up() {
        let told =
            [None, Some(90), Some(3599), Some(86_400), Some(604_799)].map(|s| Remaining(s).to_string());
        let expected =
            ["good", "another 90 seconds", "another 60 minutes", "another 24 hours", "another 7 days"];
        assert_eq!(told, expected.map(|text| format!("for {text}")));
    }
}
