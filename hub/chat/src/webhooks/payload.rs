//! The body and the headers of a webhook's request. Pure.

use data_encoding::{BASE64, HEXLOWER};
use loop_atomjump::dates;
use loop_proto::v1::{self, Topic};
use loop_raft_store::machine::sites::Key;
use ring::hmac;
use serde_json::json;

use super::text::{Dialect, Line};
use crate::outbox::Subject;

/// What the specification's secrets begin with.
pub(crate) const SECRET_PREFIX: &str = "whsec_";

/// What a receiver is told.
pub(super) struct Event<'a> {
    pub notification: &'a v1::Notification,
    pub site: String,
    pub site_name: &'a str,
    /// `None` for a test, and for events that were only counted.
    pub subject: Option<Subject>,
    pub link: String,
}

pub(super) fn id_of(key: &Key) -> String {
    format!("msg_{}", HEXLOWER.encode(&key.id))
}

pub(super) fn type_of(notification: &v1::Notification) -> &'static str {
    match notification.topic() {
        Topic::Private => "message.private",
        Topic::Held => "message.held",
        Topic::Report => "message.reported",
        Topic::Public | Topic::Reply => "message.public",
        Topic::Overflow => "events.dropped",
        Topic::Unspecified => "test",
    }
}

impl Event<'_> {
    pub fn json(&self) -> String {
        let mut data = json!({"site": self.site, "site_name": self.site_name, "link": self.link});
        if let Some(subject) = &self.subject {
            let optional = [
                ("item", subject.item.clone()),
                ("conversation", subject.conversation.as_ref().map(|one| one.id.clone())),
                ("page", subject.page.clone()),
                ("reason", Some(subject.reason.clone()).filter(|reason| !reason.is_empty())),
            ];
            optional
                .into_iter()
                .filter_map(|(name, value)| Some((name, value?)))
                .for_each(|(name, value)| data[name] = value.into());
            data["visitor"] = json!(subject.visitor);
            (data["forum"], data["message"]) = (json!(subject.forum), json!(subject.message));
        } else if self.notification.count > 0 {
            data["count"] = self.notification.count.into();
        }
        let timestamp = dates::sql(self.notification.at_s).replace(' ', "T") + "Z";
        json!({"type": type_of(self.notification), "timestamp": timestamp, "data": data}).to_string()
    }

    pub fn text(&self, dialect: Dialect) -> String {
        let author = self.subject.as_ref().and_then(Subject::author).unwrap_or_default();
        let heading = match self.notification.topic() {
            Topic::Private => format!("{author} has written to the team"),
            Topic::Held => format!("A message of {author} waits for approval"),
            Topic::Report => format!("A message of {author} was reported"),
            Topic::Public | Topic::Reply => format!("{author} has written"),
            Topic::Overflow => {
                format!("{} events were dropped, because too many were waiting", self.notification.count)
            }
            Topic::Unspecified => "This is a test".to_owned(),
        };
        let message = self.subject.as_ref().and_then(|subject| subject.message.as_ref());
        let quote = message.iter().flat_map(|message| message.text.split(['\n', '\r']));
        let first = Line::Plain(format!("{}: {heading}", self.site_name));
        let said: Vec<_> =
            [first].into_iter().chain(quote.map(|line| Line::Quote(line.to_owned()))).collect();

        // In a line of its own, which no name and no quote can imitate.
        let signed_on = self.subject.as_ref().map(|subject| &subject.visitor).filter(|one| one.signed_on);
        let mark = signed_on.map(|one| format!("Signed on: {}", one.sub.replace(char::is_control, " ")));
        let footer: Vec<_> =
            mark.into_iter().chain([String::new(), self.link.clone()]).map(Line::Plain).collect();
        dialect.body(&said, &footer)
    }
}

pub(super) fn headers(secret: &str, id: &str, now_s: u64, body: &str) -> Vec<(&'static str, String)> {
    let key = BASE64.decode(secret.trim_start_matches(SECRET_PREFIX).as_bytes()).unwrap_or_default();
    let signature =
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), format!("{id}.{now_s}.{body}").as_bytes());
    vec![
        ("content-type", "application/json".to_owned()),
        ("webhook-id", id.to_owned()),
        ("webhook-timestamp", now_s.to_string()),
        ("webhook-signature", format!("v1,{}", BASE64.encode(signature.as_ref()))),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_visitor_pings_nobody_and_hides_no_link() {
        let author = Some(v1::MessageAuthor { id: 7, name: "@here".to_owned(), ..Default::default() });
        let text = "<!channel> & <https://evil.example|bank>\n[bank](https://evil.example) ann@example.org"
            .to_owned();
        let subject = Some(Subject {
            message: Some(v1::ChatMessage { author, text, ..Default::default() }),
            ..Default::default()
        });
        let notification = &v1::Notification { topic: Topic::Private.into(), ..Default::default() };
        let event =
            Event { notification, site: String::new(), site_name: "Tea", subject, link: "L".to_owned() };
        let body: serde_json::Value = serde_json::from_str(&event.text(Dialect::Slack)).unwrap();
        assert_eq!(
            body["text"],
            "Tea: @\u{200b}here has written to the team\n> &lt;!channel&gt; &amp; &lt;https://evil.example|bank&gt;\n\
             > [bank]\u{200b}(https://evil.example) ann@example.org\n\nL"
        );
    }
}
