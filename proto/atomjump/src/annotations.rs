//! What a message has beside its text: the message that it answers, that it was edited, and reactions.
//!
//! They end its markup, in a form that AtomJump's pages show as readable text. So every peer stores them, and fingerprints, copies and
//! backups cover them. Nobody can type one, because `<` is escaped in what people write.

use std::fmt::Write;

use loop_proto::v1;

use crate::{escape, json};

const OPEN: &str = " <em title='";
const CLOSE: &str = "</em>";
const REPLY: &str = "Reply to ";
const EDITED: &str = "Edited";
const REACTION: &str = "Reaction of ";
const BEFORE_NAME: &str = "(↩ ";
/// Longest emoji, characters: that of two people with skin tones.
const EMOJI_CHARS_MAX: usize = 10;
/// Keycaps such as 1️⃣ begin with ASCII, which the fixed grammar does not take. So each is stored as a sign that it takes, and that is no
/// emoji itself.
const KEYCAPS: (&str, &str) = ("0123456789#*", "⓪①②③④⑤⑥⑦⑧⑨⌗∗");

/// The message that another one answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reply {
    pub id: u32,
    /// Its author's name as markup, on the word of whoever answers. Only for pages that cannot look the message up.
    pub name: String,
}

impl Reply {
    pub fn new(id: u32, name: &str) -> Self {
        Self { id, name: if name.is_empty() { format!("#{id}") } else { escape::attr(name) } }
    }

    /// The same for an original that has got another id.
    pub fn renumbered(&self, id: u32) -> Self {
        if *self == Self::new(self.id, "") { Self::new(id, "") } else { Self { id, name: self.name.clone() } }
    }
}

/// The annotations of one message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Annotations {
    pub reply: Option<Reply>,
    pub is_edited: bool,
    pub reactions: Vec<v1::Reaction>,
}

impl Annotations {
    /// Splits markup into what precedes its annotations, and these.
    pub fn split(mut html: &str) -> (&str, Self) {
        let mut annotations = Self::default();
        while let Some(before) = annotations.take_last(html) {
            html = before;
        }
        annotations.reactions.reverse();
        (html, annotations)
    }

    fn take_last<'a>(&mut self, html: &'a str) -> Option<&'a str> {
        let (before, element) = html.strip_suffix(CLOSE)?.rsplit_once(OPEN)?;
        let (title, shown) = element.split_once("'>").filter(|(_, shown)| !shown.contains('<'))?;
        if let Some(id) = title.strip_prefix(REPLY) {
            let name = shown.strip_prefix(BEFORE_NAME)?.strip_suffix(')')?.to_owned();
            self.reply = Some(Reply { id: id.parse().ok()?, name });
        } else if let Some(users) = title.strip_prefix(REACTION) {
            let emoji = as_typed(shown.split(' ').next().filter(|emoji| is_emoji(emoji))?);
            let user_ids = users.split(' ').map(|user| user.parse().ok()).collect::<Option<_>>()?;
            self.reactions.push(v1::Reaction { emoji, user_ids });
        } else if title == EDITED {
            self.is_edited = true;
        } else {
            return None;
        }
        Some(before)
    }

    /// The reverse of [`Self::split`].
    pub fn join(&self, mut html: String) -> String {
        // Writing to a string cannot fail.
        if let Some(Reply { id, name }) = &self.reply {
            let _ = write!(html, "{OPEN}{REPLY}{id}'>{BEFORE_NAME}{name}){CLOSE}");
        }
        if self.is_edited {
            let _ = write!(html, "{OPEN}{EDITED}'>(edited){CLOSE}");
        }
        for v1::Reaction { emoji, user_ids } in self.reactions.iter().filter(|one| !one.user_ids.is_empty()) {
            let users: Vec<String> = user_ids.iter().map(u32::to_string).collect();
            let emoji = as_stored(emoji);
            let _ = write!(html, "{OPEN}{REACTION}{}'>{emoji} {}{CLOSE}", users.join(" "), users.len());
        }
        html
    }

    /// Appends those that there are as members of a JSON object, each behind a comma.
    pub fn write_json(&self, out: &mut Vec<u8>) {
        if let Some(reply) = &self.reply {
            out.extend_from_slice(format!(",\"reply_to\":\"{}\"", reply.id).as_bytes());
        }
        if self.is_edited {
            out.extend_from_slice(b",\"edited\":true");
        }
        for (at, reaction) in self.reactions.iter().enumerate() {
            out.extend_from_slice(if at == 0 { b",\"reactions\":[{\"emoji\":" } else { b",{\"emoji\":" });
            json::php_string(out, &reaction.emoji);
            let users: Vec<String> = reaction.user_ids.iter().map(u32::to_string).collect();
            out.extend_from_slice(format!(",\"users\":[{}]}}", users.join(",")).as_bytes());
        }
        if !self.reactions.is_empty() {
            out.push(b']');
        }
    }
}

/// Whether a text consists of a few pictographs and what joins them. Fixed ranges, so that hubs of all versions read the same rows.
pub(crate) fn is_emoji(text: &str) -> bool {
    let is_pictograph = |c: char| matches!(c, '©' | '®' | '‼' | '⁉' | '™' | 'ℹ' | '\u{2190}'..='\u{27bf}' | '\u{2b00}'..='\u{2bff}' | '\u{1f000}'..='\u{1faff}');
    let is_joiner = |c: char| matches!(c, '\u{200d}' | '\u{fe0f}' | '\u{e0020}'..='\u{e007f}');
    text.starts_with(is_pictograph)
        && text.chars().count() <= EMOJI_CHARS_MAX
        && text.chars().all(|c| is_pictograph(c) || is_joiner(c))
}

/// An emoji as markup has it.
pub(crate) fn as_stored(emoji: &str) -> String {
    let key = emoji.strip_suffix('\u{20e3}').map(|key| key.strip_suffix('\u{fe0f}').unwrap_or(key));
    let sign = key.and_then(|key| counterpart(key, KEYCAPS.0, KEYCAPS.1));
    sign.map_or_else(|| emoji.to_owned(), |sign| format!("{sign}\u{fe0f}"))
}

fn as_typed(stored: &str) -> String {
    let key = stored.strip_suffix('\u{fe0f}').and_then(|sign| counterpart(sign, KEYCAPS.1, KEYCAPS.0));
    key.map_or_else(|| stored.to_owned(), |key| format!("{key}\u{fe0f}\u{20e3}"))
}

/// The character of `to` at the place that `one` has in `from`.
fn counterpart(one: &str, from: &str, to: &str) -> Option<char> {
    let one: char = one.parse().ok()?;
    from.chars().zip(to.chars()).find_map(|(known, other)| (known == one).then_some(other))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{
        markup::is_harmless,
        text::{self, Author, Links, Rules},
    };

    fn markup(typed: &str) -> String {
        let author = Author { ip: "192.1.2.3", user: Some(414), name: "Ann" };
        let links = Links { base_url: "", user: None, message: None, pays: false };
        text::shouted(author, typed, links, Rules::CURRENT).html
    }

    fn all(name: &str) -> Annotations {
        let reaction =
            |emoji: &str, users: &[u32]| v1::Reaction { emoji: emoji.into(), user_ids: users.into() };
        let reactions = vec![reaction("👍", &[7, 414]), reaction("❤️", &[9])];
        Annotations { reply: Some(Reply::new(12, name)), is_edited: true, reactions }
    }

    #[test]
    fn annotations_read_as_plain_text_and_as_json() {
        let html = all("Bob").join("hi".into());
        assert_eq!(text::plain(&html), "hi (↩ Bob) (edited) 👍 2 ❤️ 1");
        let mut out = b"{\"id\":1".to_vec();
        all("Bob").write_json(&mut out);
        out.push(b'}');
        let reactions =
            serde_json::json!([{"emoji": "👍", "users": [7, 414]}, {"emoji": "❤️", "users": [9]}]);
        let expected = serde_json::json!({"id": 1, "reply_to": "12", "edited": true, "reactions": reactions});
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&out).unwrap(), expected);
    }

    #[test]
    fn typed_annotations_stay_text() {
        let html = markup(&all("Bob").join("hi".into()));
        assert_eq!(Annotations::split(&html), (html.as_str(), Annotations::default()));
    }

    #[test]
    fn only_emoji_are_reactions() {
        for emoji in ["👍", "👍🏽", "❤️", "👩‍👩‍👧‍👦", "🇩🇪"] {
            assert!(is_emoji(emoji), "{emoji}");
        }
        for other in ["", "a", "👍 ", "👍<b>", "\u{200d}", "👍\u{202e}", &"👍".repeat(11)] {
            assert!(!is_emoji(other), "{other}");
        }
    }

    #[test]
    fn keycaps_are_reactions_within_the_fixed_grammar() {
        for key in KEYCAPS.0.chars() {
            let emoji = format!("{key}\u{fe0f}\u{20e3}");
            assert_eq!(as_stored(&format!("{key}\u{20e3}")), as_stored(&emoji));
            let reactions = vec![v1::Reaction { emoji, user_ids: vec![7] }];
            let annotations = Annotations { reactions, ..Default::default() };
            assert_eq!(Annotations::split(&annotations.join("hi".into())), ("hi", annotations.clone()));
        }
        assert!(!is_emoji(&as_stored("a\u{20e3}")) && !is_emoji(&as_stored("12\u{20e3}")));
    }

    proptest! {
        #[test]
        fn any_text_and_name_give_harmless_markup_that_splits_again(typed in "(.|<em title='|'>|</em>){0,20}", name in "([^\\x00]|</em>|'>){0,8}") {
            let (body, annotations) = (markup(&typed), all(&name));
            let html = annotations.join(body.clone());
            prop_assert!(is_harmless(&html), "{html}");
            prop_assert_eq!(Annotations::split(&html), (body.as_str(), annotations));
        }
    }
}
