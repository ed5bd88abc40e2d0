//! Messages as values, for programs, where AtomJump makes markup for pages; and a forum's history in pages of them, for both.
//!
//! Never knows where rows come from: whoever reads for somebody hands over messages, newest first, until the page is full.

use loop_proto::{
    ids::MessageId,
    v1::{self, Endpoint, MessageStatus},
};

use super::{Answer, search};
use crate::{
    call::Call,
    message::{self, Audience, Message},
    request::message_id,
    session::Session,
    view::{ReadView, Viewer},
};

/// Whether somebody has said it. What is still being typed is not said yet.
pub(crate) fn is_said(message: &v1::MessageStored) -> bool {
    message.active && message.status() != MessageStatus::Typing
}

/// The message as `viewer`, who may see it, is told of it.
pub(super) fn value(message: &v1::MessageStored, viewer: &Viewer<'_>) -> v1::ForumMessage {
    let read = Message::from_row(message);
    v1::ForumMessage {
        id: read.id,
        said_at_s: read.at_s,
        author: read.author.display_name(),
        author_id: read.author.id.unwrap_or(0),
        text: read.text.to_owned(),
        whisper: viewer.is_whisper(message),
        own: viewer.is_own(message),
        reply_to: read.reply_to().unwrap_or(0),
        edited: read.is_edited,
        whisper_to: read.recipient().unwrap_or(0),
        recipient: String::new(),
        to_staff: read.audience == Audience::Subscribers,
        reactions: read.reactions,
        author_role: String::new(),
    }
}

/// The shown name and the text of a row, as [`Message`] has them.
pub fn author_and_text(row: &v1::MessageStored) -> (&str, &str) {
    message::split(row)
}

/// Whether a browser asks for what is older than its list: than which message, and for how many. Not AtomJump's, whose list ends.
pub fn older(call: &Call) -> Option<(MessageId, usize)> {
    let params = &call.request.params;
    let before = message_id(params.get("before")).filter(|_| call.endpoint == Endpoint::SearchChat)?;
    Some((before, search::limit(call.request.records())))
}

/// A page of a forum's messages, being filled.
pub struct Page<'a> {
    /// `None`: whoever asks is shown nothing of this forum.
    viewer: Option<Viewer<'a>>,
    limit: usize,
    messages: Vec<v1::MessageStored>,
    /// The page has the oldest messages behind this second and id, and not the newest.
    after: Option<(u64, u32)>,
    has_reached_it: bool,
}

impl<'a> Page<'a> {
    /// Begins one of at most `limit` messages, for whoever `session` and `view` say it is.
    pub fn begin<V: ReadView>(ip: &'a str, session: Session<'_>, view: &V, limit: usize) -> Self {
        let viewer = search::viewer(ip, session, view);
        Self { viewer, limit, messages: Vec::new(), after: None, has_reached_it: false }
    }

    /// The same page with the oldest messages behind a second and an id, if one is given.
    #[must_use]
    pub fn behind(self, after: Option<(u64, u32)>) -> Self {
        Self { after, ..self }
    }

    /// What it has, newest first.
    pub fn rows(&self) -> &[v1::MessageStored] {
        &self.messages
    }

    /// Whether no further message would change it.
    pub fn is_full(&self) -> bool {
        self.viewer.is_none()
            || self.has_reached_it
            || self.after.is_none() && self.messages.len() >= self.limit
    }

    /// Takes the next older message, if it is one for this reader.
    pub fn take(&mut self, message: &v1::MessageStored) {
        self.has_reached_it |= self.after.is_some_and(|after| (message.shouted_at_s, message.id) <= after);
        let Some(viewer) = self.viewer.clone().filter(|_| !self.is_full()) else { return };
        if is_said(message) && viewer.sees(message) {
            self.messages.push(message.clone());
            self.messages.drain(..self.messages.len().saturating_sub(self.limit));
        }
    }

    /// What it has, newest first, as values.
    pub fn values(&self) -> Vec<v1::ForumMessage> {
        let Some(viewer) = &self.viewer else { return Vec::new() };
        self.messages.iter().map(|message| value(message, viewer)).collect()
    }

    /// The same as AtomJump's list has it.
    pub fn list(self, call: &Call) -> Answer {
        search::part(&call.request, self.viewer, self.messages)
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::ids::{ForumId, HubTime};

    use super::*;
    use crate::{
        Given, Whole,
        window::{ForumWindow, Rows},
    };

    fn message(id: u32, name: &str, text: &str) -> v1::MessageStored {
        v1::MessageStored {
            id,
            active: true,
            author_name: name.into(),
            author_id: Some(8),
            text: text.into(),
            ..Default::default()
        }
    }

    #[test]
    fn a_message_is_apart_from_its_author_however_that_one_is_called() {
        for (name, text, author, said) in [
            ("Ann", "Ann: hello: you", "Ann", "hello: you"),
            ("Ann", "Ann ➁: hello", "Ann ➁", "hello"),
            ("Dr: Ann", "Dr: Ann: hello", "Dr: Ann", "hello"),
            // The name's column is narrower than the text's.
            ("Maximili", "Maximilian: hello", "Maximilian", "hello"),
            ("", "hello", "", "hello"),
            ("Ben", "Ann: hello", "Ann", "hello"),
        ] {
            assert_eq!(author_and_text(&message(1, name, text)), (author, said), "{text}");
        }
    }

    #[test]
    fn a_page_has_what_was_said_to_its_reader_and_no_more_than_was_asked_for() {
        let forum = v1::ForumStored { id: 7, ..Default::default() };
        let window = ForumWindow::new(Rows { forum: Some(forum), ..Rows::default() }, 10);
        let request = v1::ClientRequest { session_id: "abc".into(), ..Default::default() };
        let call = Call::read(&request, ForumId::new(7), Given::default(), HubTime(0)).unwrap();
        let mut page = Page::begin(&call.request.ip, Session::default(), &Whole(&window), 2);
        let typed = v1::MessageStored { status: MessageStatus::Typing.into(), ..message(9, "", "") };
        let hidden = v1::MessageStored { active: false, ..message(8, "", "") };
        let whisper = v1::MessageStored { whisper_to_address: "192.9.9.9".into(), ..message(7, "", "") };
        for message in [typed, hidden, whisper, message(6, "", "six")] {
            page.take(&message);
        }
        assert!(!page.is_full());
        (1..=5).rev().for_each(|id| page.take(&message(id, "", "")));
        assert!(page.is_full());
        assert_eq!(page.values().iter().map(|message| message.id).collect::<Vec<_>>(), [6, 5]);
        let list = String::from_utf8(page.list(&call).naming("abc").body).unwrap();
        assert!(
            list.starts_with(r#"{"res":[{"id":"6","text":""#) && list.ends_with(r#"],"ses":"abc"}"#),
            "{list}"
        );
        assert_eq!(list.matches("\"whisper\":false").count(), 2);
        let unopened = ForumWindow::default();
        assert!(
            Page::begin(&call.request.ip, Session::default(), &Whole(&unopened), 2).is_full(),
            "there is nothing"
        );
    }

    #[test]
    fn browsers_ask_for_what_is_older_by_the_message_that_it_stands_before() {
        let asked = |endpoint: Endpoint, query: &str| {
            let query = query.to_owned().into();
            let request = v1::ClientRequest { endpoint: endpoint.into(), query, ..Default::default() };
            let call = Call::read(&request, None, Given::default(), HubTime(0)).unwrap();
            older(&call).map(|(before, limit)| (before.get(), limit))
        };
        assert_eq!(asked(Endpoint::SearchChat, "before=7&records=25"), Some((7, 26)));
        assert_eq!(asked(Endpoint::SearchChat, "before=x&records=25"), None);
        assert_eq!(asked(Endpoint::FastSearchChat, "before=7&records=25"), None);
    }
}
