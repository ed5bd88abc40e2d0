//! The format Text: an event as a message for a team's chat, in which a visitor pings nobody and hides no link. Pure.

use serde_json::json;
use url::Url;

use super::providers::{DISCORD, is_at};

/// Discord's limit, which is the lowest of these receivers'. Counted in UTF-16, to be on the safe side.
const LENGTH_MAX: usize = 2000;
/// A space without width. It breaks up mentions and markup.
const BREAK: char = '\u{200b}';

/// How a receiver wants its text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Also Mattermost and Rocket.Chat, which run under any name.
    Slack,
    Discord,
    /// It refuses every field that it does not know.
    GoogleChat,
}

impl Dialect {
    /// A webhook's dialect, and the address that takes it. Discord's address for Slack's form cannot forbid pings.
    pub fn of(address: &str) -> (Self, String) {
        let Ok(mut url) = Url::parse(address) else { return (Self::Slack, address.to_owned()) };
        if is_at(address, &DISCORD) {
            let path = url.path().trim_end_matches('/').trim_end_matches("/slack").to_owned();
            url.set_path(&path);
            return (Self::Discord, url.into());
        }
        (if is_at(address, &["chat.googleapis.com"]) { Self::GoogleChat } else { Self::Slack }, url.into())
    }

    /// The request's body. `said` is shortened if there is no room for both, and `footer` has the link to all of it.
    pub fn body(self, said: &[Line], footer: &[Line]) -> String {
        let footer = self.pieces(footer).concat();
        let mut room = LENGTH_MAX.saturating_sub(length(&footer) + length("…\n"));
        let mut text = String::new();
        for piece in self.pieces(said) {
            let Some(left) = room.checked_sub(length(&piece)) else {
                text.push('…');
                break;
            };
            text.push_str(&piece);
            room = left;
        }
        let text = format!("{text}\n{footer}");
        match self {
            Self::Slack => {
                json!({"text": text, "mrkdwn": false, "unfurl_links": false, "unfurl_media": false})
            }
            // The flag suppresses the previews of links.
            Self::Discord => json!({"content": text, "allowed_mentions": {"parse": []}, "flags": 4}),
            Self::GoogleChat => json!({"text": text}),
        }
        .to_string()
    }

    /// The lines as they are sent, in pieces that must stay whole: links, and single characters.
    fn pieces(self, lines: &[Line]) -> Vec<String> {
        let mut pieces = Vec::new();
        for (at, line) in lines.iter().enumerate() {
            let (mark, mut rest) = match line {
                Line::Plain(text) => ("", text.as_str()),
                Line::Quote(text) => ("> ", text.as_str()),
            };
            pieces.push(format!("{}{mark}", if at == 0 { "" } else { "\n" }));

            let mut before = ' ';
            while let Some(next) = rest.chars().next() {
                let link = link_at(rest).filter(|_| before.is_whitespace() || before == '(');
                rest = &rest[link.map_or(next.len_utf8(), str::len)..];
                pieces.push(link.map_or_else(|| self.inert(before, next, rest), without_pings));
                // A link keeps its `&`, so a `;` behind it could end an escape, such as that of `@`.
                pieces.extend((link.is_some() && rest.starts_with(';')).then(|| BREAK.to_string()));
                before = next;
            }
        }
        pieces
    }

    /// Receivers read `<!channel>`, `<users/all>`, `<address|label>`, `@here` and `[label](address)`.
    fn inert(self, before: char, character: char, rest: &str) -> String {
        match character {
            '&' if self == Self::Slack => "&amp;".to_owned(),
            '<' if self == Self::Slack => "&lt;".to_owned(),
            '>' if self == Self::Slack => "&gt;".to_owned(),
            // The others would show such an escape as it is, and Google Chat allows spaces in a label.
            '<' => "‹".to_owned(),
            // An e-mail address stays one that can be copied.
            '@' if before.is_ascii_alphanumeric() && !names_everybody(rest) => "@".to_owned(),
            '@' | ']' => format!("{character}{BREAK}"),
            _ => character.to_string(),
        }
    }
}

/// One line of a message.
pub(super) enum Line {
    Plain(String),
    /// A visitor's, which is marked so that it cannot pass for ours.
    Quote(String),
}

fn length(text: &str) -> usize {
    text.encode_utf16().count()
}

/// The link with which a text begins. It has no character of markup.
fn link_at(text: &str) -> Option<&str> {
    let address = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"))?;
    let end = address.find(|one: char| !one.is_alphanumeric() && !"-._~:/?#@!$&*+,=%".contains(one));
    let end = end.unwrap_or(address.len());
    let host = address[..end].split(['/', '?', '#']).next()?;
    (host.contains('.') && !host.contains('@')).then(|| &text[..text.len() - address.len() + end])
}

/// Servers read `%40` as `@`, and chats do not.
fn without_pings(link: &str) -> String {
    let mut parts = link.split('@');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |link, part| link + if names_everybody(part) { "%40" } else { "@" } + part)
}

/// Whether an `@` before this would ping a whole channel. Discord needs no end of the word.
fn names_everybody(rest: &str) -> bool {
    let word = rest.split(|one: char| !one.is_alphanumeric()).next().unwrap_or_default().to_lowercase();
    word.starts_with("everyone") || word.starts_with("here") || word == "all" || word == "channel"
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::{Dialect::*, *};

    fn sent(dialect: Dialect, text: &str) -> String {
        let body = dialect.body(&[Line::Quote(text.to_owned())], &[Line::Plain("L".to_owned())]);
        let body: Value = serde_json::from_str(&body).unwrap();
        body[if dialect == Discord { "content" } else { "text" }].as_str().unwrap().replace(BREAK, "·")
    }

    #[test]
    #[rustfmt::skip]
    fn links_stay_whole_and_nobody_is_pinged() {
        for (dialect, typed, shown) in [
            (Slack,      "https://video.example/@ann/clip?a=1&b=2", "https://video.example/@ann/clip?a=1&b=2"),
            (Slack,      "(https://a.example/@allison)",            "(https://a.example/@allison)"),
            (Slack,      "https://a.example/@everyone/@All",        "https://a.example/%40everyone/%40All"),
            (Slack,      "https://@ann https://a.example/&#64;all", "https://@·ann https://a.example/&#64·;all"),
            (Slack,      "hi@everyone @ann ann@example.org",        "hi@·everyone @·ann ann@example.org"),
            (Slack,      "<!channel> &#64;here",                    "&lt;!channel&gt; &amp;#64;here"),
            (Slack,      "[bank](https://evil.example)",            "[bank]·(https://evil.example)"),
            (Discord,    "<@&1> tea & cake",                        "‹@·&1> tea & cake"),
            (GoogleChat, "<users/all> <https://evil.example|bank>", "‹users/all> ‹https://evil.example|bank>"),
        ] {
            assert_eq!(sent(dialect, typed), format!("> {shown}\nL"));
        }
    }

    #[test]
    fn a_long_text_is_shortened_outside_its_links_and_keeps_the_footer() {
        for typed in ["word ".repeat(1600), "😀".repeat(8000), "<".repeat(8000)] {
            let text = sent(Slack, &typed);
            assert!((1990..=LENGTH_MAX).contains(&length(&text)) && text.ends_with("…\nL"), "{text}");
        }
        let text = sent(Discord, &format!("{} https://a.example/long/path", "x".repeat(1980)));
        assert!(text.ends_with("x …\nL"), "{text}");
    }

    #[test]
    #[rustfmt::skip]
    fn the_address_tells_the_dialect_and_that_the_fields() {
        for (address, dialect, called, fields) in [
            ("https://hooks.slack.com/s",           Slack,      None, "mrkdwn text unfurl_links unfurl_media"),
            ("https://notdiscord.com/1/slack",      Slack,      None, "mrkdwn text unfurl_links unfurl_media"),
            ("https://chat.googleapis.com/v1?key=1", GoogleChat, None, "text"),
            ("https://discord.com/1/x",             Discord,    None, "allowed_mentions content flags"),
            ("https://ptb.discord.com/1/slack?t=2", Discord,    Some("https://ptb.discord.com/1?t=2"), "allowed_mentions content flags"),
        ] {
            assert_eq!(Dialect::of(address), (dialect, called.unwrap_or(address).to_owned()));
            let body: std::collections::BTreeMap<String, Value> = serde_json::from_str(&dialect.body(&[], &[])).unwrap();
            assert_eq!(Vec::from_iter(body.into_keys()).join(" "), fields);
        }
    }
}
