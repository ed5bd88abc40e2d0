//! What a site's settings say of all that a person can make others see. Pure.
//!
//! Bans, slow mode and the newcomers' budget depend on what has been written a moment ago, so the log checks those (`admission.rs`).

use loop_proto::{sites::Denial, v1};

use super::filters;

/// Who acts, as far as it matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Author {
    /// The owner or a moderator.
    Staff,
    /// The owner has made it.
    Bot,
    /// Anybody else.
    Visitor {
        /// The site's server has given them their name.
        is_signed_on: bool,
        /// A message of theirs has been published in the site.
        has_published: bool,
    },
}

/// Who reads a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Audience {
    Everybody,
    Staff,
    /// One visitor, who takes messages from the author.
    Visitor,
    /// One who has blocked the author, or who is named only by an address and so could not.
    Unwilling,
}

/// What others would see. An image is its address in the text.
#[derive(Clone, Copy, Debug)]
pub(super) enum Act<'a> {
    Post { name: &'a str, text: &'a str, quoted_name: &'a str },
    Typing { name: &'a str },
    Edit { text: &'a str, is_reported: bool },
    React { emoji: &'a str },
}

/// Whether others see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Ruling {
    Allow,
    /// It waits for approval, for this reason.
    Hold(&'static str),
    Refuse(Denial),
}

pub(super) fn decide(
    settings: &v1::SiteSettings,
    author: Author,
    act: Act<'_>,
    audience: Audience,
) -> Ruling {
    let (name, text, quoted_name) = match act {
        Act::Post { name, text, quoted_name } => (name, text, quoted_name),
        Act::Typing { name } => (name, "", ""),
        Act::Edit { text, .. } | Act::React { emoji: text } => ("", text, ""),
    };
    let has_published = match author {
        Author::Staff => return Ruling::Allow,
        Author::Visitor { is_signed_on: false, .. } if filters::imitates_badge(name) => {
            return Ruling::Refuse(Denial::Name);
        }
        _ if audience == Audience::Unwilling => return Ruling::Refuse(Denial::Blocked),
        // Moderators must see what was reported.
        _ if matches!(act, Act::Edit { is_reported: true, .. }) => {
            return Ruling::Refuse(Denial::NeedsApproval);
        }
        Author::Bot => return Ruling::Allow,
        Author::Visitor { .. } if audience == Audience::Staff => return Ruling::Allow,
        // The message that is edited has been published.
        Author::Visitor { has_published, .. } => has_published || matches!(act, Act::Edit { .. }),
    };
    if settings.hold_first && !has_published {
        return hold(act, audience, "first");
    }
    filters::find(settings, &[name, text, quoted_name])
        .map_or(Ruling::Allow, |found| hold(act, audience, found.reason))
}

/// Only a new message can wait, and only one that moderators may read.
pub(super) const fn hold(act: Act<'_>, audience: Audience, reason: &'static str) -> Ruling {
    match (act, audience) {
        (Act::Post { .. }, Audience::Everybody | Audience::Staff) => Ruling::Hold(reason),
        _ => Ruling::Refuse(Denial::NeedsApproval),
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Audience::{Everybody, Staff, Unwilling, Visitor},
        Ruling::{Allow, Hold, Refuse},
        *,
    };

    const NEW: Author = Author::Visitor { is_signed_on: false, has_published: false };
    const KNOWN: Author = Author::Visitor { is_signed_on: false, has_published: true };
    const SIGNED_ON: Author = Author::Visitor { is_signed_on: true, has_published: true };
    const CANNOT_WAIT: Ruling = Refuse(Denial::NeedsApproval);
    const IMAGE: &str = "https://chat.example/images/im/upl7-1.jpg";

    const fn post<'a>(name: &'a str, text: &'a str, quoted_name: &'a str) -> Act<'a> {
        Act::Post { name, text, quoted_name }
    }

    const fn edit(text: &str) -> Act<'_> {
        Act::Edit { text, is_reported: false }
    }

    const REPORTED: Act<'_> = Act::Edit { text: "sorry", is_reported: true };

    #[rustfmt::skip]
    const CASES: &[(Author, Act<'_>, Audience, Ruling)] = &[
        (KNOWN,         post("Ann", "hello", "Ben"),         Everybody, Allow),
        (NEW,           post("Ann", "hello", ""),            Everybody, Hold("first")),
        (NEW,           post("Ann", "casino", ""),           Staff,     Allow),
        (NEW,           post("Ann", "hello", ""),            Visitor,   CANNOT_WAIT),
        (KNOWN,         post("Ann", "a casino", ""),         Everybody, Hold("word")),
        (KNOWN,         post("Casino Ann", "hello", ""),     Everybody, Hold("word")),
        (KNOWN,         post("Ann", "hello", "Casino"),      Everybody, Hold("word")),
        (KNOWN,         post("Free", "money", ""),           Everybody, Allow),
        (KNOWN,         post("Ann", "free", "Money"),        Everybody, Allow),
        (KNOWN,         post("Ann", IMAGE, ""),              Everybody, Hold("link")),
        (KNOWN,         post("www.spam.example", "hi", ""),  Everybody, Hold("link")),
        (KNOWN,         post("Ann", "hi", "www.a.example"),  Everybody, Hold("link")),
        (KNOWN,         post("Ann", IMAGE, ""),              Visitor,   CANNOT_WAIT),
        (KNOWN,         post("Ann", "hello", ""),            Visitor,   Allow),
        (KNOWN,         post("Ann", "hello", ""),            Unwilling, Refuse(Denial::Blocked)),
        (KNOWN,         post("Ann (owner)", "hello", ""),    Staff,     Refuse(Denial::Name)),
        (SIGNED_ON,     post("Ann (owner)", "hello", ""),    Everybody, Allow),
        (SIGNED_ON,     post("Ann", "casino", ""),           Everybody, Hold("word")),
        (KNOWN,         Act::Typing { name: "Ann" },         Everybody, Allow),
        (NEW,           Act::Typing { name: "Ann" },         Everybody, CANNOT_WAIT),
        (KNOWN,         Act::Typing { name: "Casino" },      Everybody, CANNOT_WAIT),
        (KNOWN,         Act::Typing { name: "[MOD]" },       Everybody, Refuse(Denial::Name)),
        (NEW,           edit("hello"),                       Everybody, Allow),
        (KNOWN,         edit("casino"),                      Everybody, CANNOT_WAIT),
        (KNOWN,         edit(IMAGE),                         Visitor,   CANNOT_WAIT),
        (KNOWN,         edit("casino"),                      Staff,     Allow),
        (KNOWN,         edit("hello"),                       Unwilling, Refuse(Denial::Blocked)),
        (KNOWN,         REPORTED,                            Everybody, CANNOT_WAIT),
        (KNOWN,         Act::React { emoji: "👍" },          Everybody, Allow),
        (KNOWN,         Act::React { emoji: "💩" },          Everybody, CANNOT_WAIT),
        (NEW,           Act::React { emoji: "👍" },          Everybody, CANNOT_WAIT),
        (KNOWN,         Act::React { emoji: "👍" },          Unwilling, Refuse(Denial::Blocked)),
        (Author::Bot,   post("Admin", "casino", ""),         Everybody, Allow),
        (Author::Bot,   post("Echo", "hello", ""),           Unwilling, Refuse(Denial::Blocked)),
        (Author::Bot,   REPORTED,                            Everybody, CANNOT_WAIT),
        (Author::Staff, post("Owner", "casino", ""),         Unwilling, Allow),
        (Author::Staff, REPORTED,                            Everybody, Allow),
    ];

    #[test]
    fn every_way_to_be_seen_has_its_ruling() {
        let hold_words = ["casino", "free money", "💩"].map(str::to_owned).into();
        let settings =
            v1::SiteSettings { hold_first: true, hold_links: true, hold_words, ..Default::default() };
        for (author, act, audience, ruling) in CASES {
            assert_eq!(
                decide(&settings, *author, *act, *audience),
                *ruling,
                "{author:?} {act:?} {audience:?}"
            );
        }
    }

    #[test]
    fn default_settings_hold_nothing() {
        for (author, act, audience, _) in CASES {
            assert!(
                !matches!(decide(&v1::SiteSettings::default(), *author, *act, *audience), Hold(_)),
                "{act:?}"
            );
        }
    }
}
