//! What a device shows, as `hub/web/sites/app/worker.js` reads it. Pure.

use loop_atomjump::Words;
use loop_proto::{
    sites::Scope,
    v1::{self, Topic},
};
use serde::Serialize;

use super::plain_text::plain_text;
use crate::{describe::name_in, outbox::Subject};

/// A phone shows a few lines, and a tap shows the rest. These limits also keep a notice within one encrypted record.
const TEXT_CHARS_MAX: usize = 250;
const NAME_CHARS_MAX: usize = 60;
const LINK_BYTES_MAX: usize = 1000;

/// What a device is told of.
#[derive(Clone, Copy)]
pub(super) struct News<'a> {
    pub site: Scope,
    pub site_name: &'a str,
    pub notification: &'a v1::Notification,
    /// `None` for a test, and for messages that were only counted.
    pub subject: Option<&'a Subject>,
}

#[derive(Serialize)]
pub(super) struct Notice {
    title: String,
    body: String,
    /// Relative to the hub if it leads there, so that a tap opens the installed page under the address that the device knows.
    link: String,
    /// A notice replaces the one before with the same tag.
    pub tag: String,
    /// The browser must end this subscription, because its key was replaced.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unsubscribe: bool,
}

impl Notice {
    /// Returns the last notice for a subscription whose key was replaced. A client that only shows it tells its person what to do.
    pub fn to_unsubscribe(news: News<'_>, words: &Words) -> Self {
        let body = words.say("admin-push-lapsed").to_owned();
        Self { body, tag: "ended".to_owned(), unsubscribe: true, ..Self::of(news, words) }
    }

    pub fn of(news: News<'_>, words: &Words) -> Self {
        let (site_name, inbox) =
            (shortened(news.site_name, NAME_CHARS_MAX), format!("sites#{}", news.site.site_id()));
        let Some(subject) = news.subject else {
            let (body, tag) = match news.notification.topic() {
                Topic::Overflow => {
                    (words.say_of("mail-digest-more", &news.notification.count.to_string()), "more")
                }
                _ => (words.say("admin-test-delivered").to_owned(), "test"),
            };
            return Self { title: site_name, body, link: inbox, tag: tag.to_owned(), unsubscribe: false };
        };

        let author = shortened(&name_in(words, &subject.author().unwrap_or_default()), NAME_CHARS_MAX);
        let text = subject.message.as_ref().map(|message| text_of(message, words)).unwrap_or_default();
        let for_moderators = |heading| format!("{}\n{text}", words.say_of(heading, &author));
        let (title, body) = match subject.topic {
            _ if subject.message.is_none() => (site_name, words.say("mail-digest-hidden").to_owned()),
            Topic::Held => (site_name, for_moderators("mail-digest-held")),
            Topic::Report => (site_name, for_moderators("mail-digest-report")),
            _ => (format!("{author} · {site_name}"), text),
        };

        let link = subject.link_for_team("", news.site).trim_start_matches('/').to_owned();
        // A flood of held or public messages leaves one notice, and replaces no customer's question.
        let tag = match &subject.conversation {
            Some(conversation) if subject.item.is_none() => conversation.id.clone(),
            _ => subject.topic.as_str_name().to_owned(),
        };
        let link = if link.len() <= LINK_BYTES_MAX { link } else { inbox };
        Self { title, body, link, tag, unsubscribe: false }
    }
}

/// The address of an uploaded image is a secret, and says nothing to a reader.
fn text_of(message: &v1::ChatMessage, words: &Words) -> String {
    let text = plain_text(&message.text);
    let shown = |word| if str::contains(word, "/images/im/") { words.say("picture") } else { word };
    shortened(&text.split_whitespace().map(shown).collect::<Vec<_>>().join(" "), TEXT_CHARS_MAX)
}

/// One line, which ends with an ellipsis if something is left out.
fn shortened(text: &str, chars_max: usize) -> String {
    let mut characters = text.chars().map(|one| if one.is_control() { ' ' } else { one });
    let mut line: String = characters.by_ref().take(chars_max).collect();
    line.extend(characters.next().map(|_| '…'));
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{outbox::ConversationState, push::encryption::PLAIN_BYTES_MAX};

    const SITE: [u8; 16] = [7; 16];

    fn subject(topic: Topic, name: &str, text: &str) -> Subject {
        let author = Some(v1::MessageAuthor { id: 7, name: name.to_owned(), ..Default::default() });
        let message = Some(v1::ChatMessage { author, text: text.to_owned(), ..Default::default() });
        Subject { topic, message, forum: "f".to_owned(), ..Default::default() }
    }

    fn notice(subject: &Subject, site_name: &str, words: &Words) -> Notice {
        let (site, notification) = (Scope::new_site(SITE), &v1::Notification::default());
        Notice::of(News { site, site_name, notification, subject: Some(subject) }, words)
    }

    #[test]
    fn a_notice_says_who_has_written_what_and_leads_there() {
        let conversation = Some(ConversationState { id: "c1".to_owned(), is_done: false });
        let question =
            Subject { conversation, ..subject(Topic::Private, "Ann", "**This**\nhttps://h/images/im/a.jpg") };
        let report = Subject { topic: Topic::Report, item: Some("i".to_owned()), ..question.clone() };
        let public = subject(Topic::Public, "Ben", "hi");
        let far = Subject { page: Some("x".repeat(LINK_BYTES_MAX)), ..public.clone() };
        let withheld = Subject { message: None, ..question.clone() };
        for (subject, expected) in [
            (withheld, "Tea|There is a new message.|sites#ID/c1|c1"),
            (question, "Ann · Tea|This Picture|sites#ID/c1|c1"),
            (report, "Tea|A message of Ann was reported:\nThis Picture|sites#ID/moderation|TOPIC_REPORT"),
            (public, "Ben · Tea|hi|search-secure.php?uniqueFeedbackId=f&mid=0|TOPIC_PUBLIC"),
            (far, "Ben · Tea|hi|sites#ID|TOPIC_PUBLIC"),
        ] {
            let Notice { title, body, link, tag, .. } = notice(&subject, "Tea", Words::or_english("en"));
            assert_eq!(
                [title, body, link, tag].join("|"),
                expected.replace("ID", &Scope::new_site(SITE).site_id())
            );
        }
    }

    #[test]
    fn the_longest_notice_fits_one_record() {
        for (words, filler) in Words::all().iter().flat_map(|words| [(words, "🫖"), (words, "\u{1}")]) {
            let long = filler.repeat(8000);
            let page = Some("\\".repeat(LINK_BYTES_MAX - 50));
            let longest = notice(&Subject { page, ..subject(Topic::Held, &long, &long) }, &long, words);
            assert!(longest.body.ends_with('…') && longest.link.len() > LINK_BYTES_MAX - 50);
            assert!(serde_json::to_vec(&longest).unwrap().len() <= PLAIN_BYTES_MAX, "{}", words.code());
        }
    }
}
