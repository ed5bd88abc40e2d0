//! `hubctl forum tail` and `forum post`: what is said in a forum, and something more.

use std::io::Write;

use data_encoding::HEXLOWER;
use loop_admin::{Admin, AdminError};
use loop_net::io::Io;
use loop_proto::v1;
use serde_json::json;

use crate::view::Posted;

/// A forum whose messages are shown.
pub struct Tail<'a> {
    /// Its name.
    pub forum: &'a str,
    /// How many there are at first.
    pub limit: u32,
    /// Whether it goes on until Ctrl-C.
    pub watch: bool,
    /// Whether each message is an object of JSON.
    pub json: bool,
}

impl Tail<'_> {
    /// Shows them.
    pub async fn run(&self, admin: &Admin, out: &mut impl Write) -> Result<(), AdminError> {
        let messages = admin.messages(self.forum, self.limit).await?;
        let newest = messages.first().map(|message| message.id);
        self.print(messages.iter().rev().map(|message| self.line(message)), out)?;
        if !self.watch {
            return Ok(());
        }
        // Without a message all that is said is new.
        let bookmark = v1::Bookmark { ids: newest.into_iter().collect(), ..Default::default() };
        let mut following = admin.follow(self.forum, bookmark);
        let stop = tokio::signal::ctrl_c();
        tokio::pin!(stop);
        loop {
            let event = tokio::select! {
                biased;
                // Without the signal the process ends at Ctrl-C anyway.
                _ = &mut stop => return Ok(()),
                event = following.next() => event?,
            };
            let gap = event.gap.then(|| match self.json {
                true => json!({ "gap": true }).to_string(),
                false => "… more was said than is shown here …".to_owned(),
            });
            self.print(gap.into_iter().chain(event.messages.iter().map(|message| self.line(message))), out)?;
        }
    }

    fn print(&self, lines: impl Iterator<Item = String>, out: &mut impl Write) -> Result<(), AdminError> {
        for line in lines {
            writeln!(out, "{line}")?;
        }
        Ok(out.flush()?)
    }

    fn line(&self, message: &v1::ForumMessage) -> String {
        let v1::ForumMessage { id, said_at_s, author, author_id, text, .. } = message;
        if self.json {
            let message = json!({
                "id": id,
                "said_at_s": said_at_s,
                "author": author,
                "author_id": author_id,
                "text": text,
            });
            return message.to_string();
        }
        // Whoever writes must not move an operator's cursor.
        format!("{author}: {text}").replace(char::is_control, " ")
    }
}

/// Writes a message into a forum.
pub async fn post(admin: &Admin, forum: String, text: &str, author: &str) -> Result<Posted, AdminError> {
    // Whichever hub is asked, it is written once.
    let request_id = HEXLOWER.encode(&Io::system().random_id());
    let text = text.to_owned();
    let author = author.to_owned();
    let id = admin.post(v1::PostRequest { forum, text, request_id, author, whisper_to: 0 }).await?;
    Ok(Posted { id })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_one_line_whatever_is_in_it() {
        let message = v1::ForumMessage {
            id: 7,
            said_at_s: 100,
            author: "Ann".into(),
            text: "a\nb\u{1b}[2J \"c\"".into(),
            ..Default::default()
        };
        let line = |json| Tail { forum: "f", limit: 1, watch: false, json }.line(&message);
        assert_eq!(line(false), "Ann: a b [2J \"c\"");
        let json: serde_json::Value = serde_json::from_str(&line(true)).unwrap();
        assert!(!line(true).contains('\n') && json["text"] == message.text.as_str() && json["id"] == 7);
    }
}
