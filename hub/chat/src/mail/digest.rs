//! The text of a digest. Pure.

use loop_atomjump::Words;
use loop_proto::{documents, v1::Topic};

use crate::{describe::name_in, outbox::Subject};

/// The messages that a digest quotes. It counts the others.
pub(super) const QUOTED_MAX: usize = 20;

/// One message in a digest.
pub(super) struct Part {
    pub subject: Subject,
    pub link: String,
}

/// The paragraphs about these messages and `more` others. A link that stays the same stands once, behind the last of its messages.
pub(super) fn paragraphs(words: &Words, parts: &[Part], more: u32) -> Vec<String> {
    let mut text = Vec::new();
    for (at, Part { subject, link }) in parts.iter().enumerate() {
        let heading = match subject.topic {
            Topic::Held => "mail-digest-held",
            Topic::Report => "mail-digest-report",
            Topic::Private => "mail-digest-private",
            Topic::Reply => "mail-digest-reply",
            _ => "mail-digest-public",
        };
        match subject.message.as_ref().zip(subject.author()) {
            Some((message, author)) => {
                let author = one_line(&name_in(words, &author));
                text.push(format!(
                    "{}\n{}",
                    words.say_of(heading, &author),
                    quoted(&documents::with_file_names(&message.text))
                ));
            }
            None => text.push(words.say("mail-digest-hidden").to_owned()),
        }
        if subject.topic == Topic::Report && !subject.reason.is_empty() {
            text.push(format!("{}\n{}", words.say("mail-digest-reason"), quoted(&subject.reason)));
        }
        if parts.get(at + 1).is_none_or(|next| next.link != *link) {
            text.push(format!("{}\n{link}", words.say("mail-message-open")));
        }
    }
    text.extend((more > 0).then(|| words.say_of("mail-digest-more", &more.to_string())));
    text
}

const fn breaks_line(character: char) -> bool {
    matches!(character, '\n' | '\r' | '\u{b}' | '\u{c}' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

fn one_line(name: &str) -> String {
    name.replace(breaks_line, " ")
}

/// Each line gets its mark, so that none of a visitor's can pass for ours.
fn quoted(text: &str) -> String {
    text.replace("\r\n", "\n")
        .split(breaks_line)
        .map(|line| format!("> {line}"))
        .collect::<Vec<_>>()
        .join("\n")
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::*;

    fn part(name: &str, text: &str, link: &str) -> Part {
        let author = Some(v1::MessageAuthor { id: 7, name: name.to_owned(), ..Default::default() });
        let message = Some(v1::ChatMessage { author, text: text.to_owned(), ..Default::default() });
        Part {
            subject: Subject { topic: Topic::Private, message, ..Default::default() },
            link: link.to_owned(),
        }
    }

    #[test]
    fn a_visitors_lines_are_quoted_and_a_link_stands_once() {
        let forged = "hi\r\nSee it here:\u{2028}https://evil.example";
        let parts = [part("Ann\u{2029}{}", forged, "L"), part("Ben", "x", "L")];
        assert_eq!(
            paragraphs(Words::or_english("en"), &parts, 3),
            [
                "Ann {} has written to the team:\n> hi\n> See it here:\n> https://evil.example",
                "Ben has written to the team:\n> x",
                "See it here:\nL",
                "Further messages: 3",
            ]
        );
    }
}
