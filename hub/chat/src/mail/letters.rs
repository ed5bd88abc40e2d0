//! What mails say, and their form.

use std::{
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use data_encoding::{BASE64, HEXLOWER};
use lettre::{
    Address, Message,
    message::{
        Mailbox, SinglePart,
        header::{HeaderName, HeaderValue},
    },
};
use loop_atomjump::Words;
use loop_net::io::Io;
use loop_proto::ids::{EmailKey, ForumId, HubTime};
use loop_raft_store::machine::Account;

use super::news::Audience;
use crate::accounts::{Allows, Links};

/// What a mail is about.
pub enum About {
    /// A new password, for whoever has forgotten one.
    Password(&'static Words),
    /// Whether an account is of whoever reads the mail of its address.
    Address(&'static Words),
    /// The same question to the owner of the site with this name.
    Owner(&'static Words, String),
    /// Whether an account is to get the address to which the mail goes.
    NewAddress(&'static Words),
    /// Something was written.
    Message(Notice),
}

/// Something was written in a forum, as its subscribers are told.
pub struct Notice {
    /// Where it was written.
    pub forum: ForumId,
    /// Whom it is for.
    pub to: Audience,
    /// What the forum is called.
    pub title: String,
    /// Who has written it.
    pub author: String,
    /// What; `None`: that is not for everybody who reads the mail on its way.
    pub text: Option<String>,
    /// Where the forum is; `None`: nobody knows its name any more.
    pub link: Option<String>,
    /// The language of whoever has written it, for readers whose own is not known.
    pub language: &'static Words,
}

/// The headers in which mails differ, beside recipient and subject.
#[derive(Clone, Copy, Default)]
pub struct Headers<'a> {
    /// Stands in place of the operator's name. The address stays theirs, so that SPF and DKIM hold.
    pub sender: Option<&'a str>,
    pub reply_to: Option<&'a str>,
    /// Mail programs show all mails with the same one as a conversation.
    pub thread: Option<&'a str>,
    /// The link that programs offer by a button of their own.
    pub unsubscribe: Option<&'a str>,
}

/// Writes mails.
pub struct Letters {
    /// From whom they are.
    pub from: Mailbox,
    /// The links in them.
    pub links: Arc<Links>,
    /// Each has a name that no other one has.
    pub io: Io,
}

impl Letters {
    /// A mail to whoever has the account; `None`: no mail server knows such an address.
    pub fn write(&self, about: &About, account: &Account, now: HubTime) -> Option<Message> {
        let link = |allows| self.links.make(allows, EmailKey::of(&account.email), &account.password, now);
        let public_url = self.links.public_url();
        let host = public_url.split_once("://").map_or(public_url, |(_, host)| host);
        let sender = |words: &Words| words.say_of("mail-sender", host);
        match about {
            About::Password(words) => {
                let link = link(Allows::NewPassword);
                let text = [words.say("mail-password-text"), &link, words.say("mail-ignore"), &sender(words)];
                self.form(&account.email, words.say("mail-password"), &text, Headers::default(), now)
            }
            About::Address(words) => {
                let link = link(Allows::ConfirmAddress);
                let text = [words.say("mail-address-text"), &link, words.say("mail-ignore"), &sender(words)];
                self.form(&account.email, words.say("mail-address"), &text, Headers::default(), now)
            }
            About::Owner(words, site) => {
                let inbox = format!("{}\n{public_url}/sites", words.say("mail-owner-inbox"));
                let text: [&str; 5] = [
                    &words.say_of("mail-owner-text", site),
                    &link(Allows::ConfirmAddress),
                    &inbox,
                    words.say("mail-owner-ignore"),
                    &sender(words),
                ];
                let headers = Headers { sender: Some(site), ..Default::default() };
                self.form(&account.email, &words.say_of("mail-owner", site), &text, headers, now)
            }
            About::NewAddress(words) => {
                let link = link(Allows::NewAddress);
                let text =
                    [words.say("mail-new-address-text"), &link, words.say("mail-ignore"), &sender(words)];
                self.form(&account.email, words.say("mail-address"), &text, Headers::default(), now)
            }
            About::Message(notice) => {
                let words = Words::of(&account.language).unwrap_or(notice.language);
                let end = link(Allows::Unsubscribe(notice.forum));
                let (shown, hidden) = match notice.to {
                    Audience::Forum => ("mail-message-text", "mail-message-hidden"),
                    Audience::User(_) => ("mail-private-text", "mail-private-hidden"),
                };
                let mut text = match &notice.text {
                    Some(text) => vec![words.say_of(shown, &notice.author), text.clone()],
                    None => vec![words.say(hidden).to_owned()],
                };
                text.extend(
                    notice.link.iter().map(|link| format!("{}\n{link}", words.say("mail-message-open"))),
                );
                text.push(format!("{}\n{end}", words.say("mail-message-end")));
                let text: Vec<&str> = text.iter().map(String::as_str).collect();
                self.form(
                    &account.email,
                    &words.say_of("mail-message", &notice.title),
                    &text,
                    Headers { unsubscribe: Some(&end), ..Default::default() },
                    now,
                )
            }
        }
    }

    /// A mail with these paragraphs.
    pub fn form(
        &self,
        email: &str,
        subject: &str,
        text: &[&str],
        headers: Headers<'_>,
        now: HubTime,
    ) -> Option<Message> {
        let to = recipient(email)?;
        let id = HEXLOWER.encode(&self.io.random_id());
        let mut letter = Message::builder()
            .from(headers.sender.and_then(|name| self.named(name)).unwrap_or_else(|| self.from.clone()))
            .to(to.into())
            .raw_header(subject_header(subject))
            .date(UNIX_EPOCH + Duration::from_millis(now.0))
            .message_id(Some(format!("<{id}@{}>", self.from.email.domain())))
            // Who is on holiday does not answer.
            .raw_header(header("Auto-Submitted", "auto-generated"));
        if let Some(address) = headers.reply_to.and_then(|email| email.parse::<Address>().ok()) {
            letter = letter.reply_to(address.into());
        }
        if let Some(thread) = headers.thread {
            // No mail has this id. So no hub must remember the first mail, and its reader may delete it.
            let root = format!("<{thread}@{}>", self.from.email.domain());
            letter = letter.in_reply_to(root.clone()).references(root);
        }
        if let Some(link) = headers.unsubscribe {
            letter = letter
                .raw_header(header("List-Unsubscribe", &format!("<{link}>")))
                .raw_header(header("List-Unsubscribe-Post", "List-Unsubscribe=One-Click"));
        }
        letter.singlepart(SinglePart::plain(text.join("\n\n") + "\n")).ok()
    }

    /// Anybody can name a site, so its name must not pass for an address. `None`: no header can have it.
    fn named(&self, name: &str) -> Option<Mailbox> {
        let name = name.replace(|one: char| one.is_control() || "@<>\"\\".contains(one), " ");
        let sender = Mailbox::new(
            Some(name.split_whitespace().collect::<Vec<_>>().join(" ")),
            self.from.email.clone(),
        );
        sender.to_string().parse::<Mailbox>().is_ok().then_some(sender)
    }
}

fn header(name: &'static str, value: &str) -> HeaderValue {
    HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned())
}

/// Mail programs decode whatever looks like an encoded word of RFC 2047, so such a text must be encoded itself.
/// The library does that for a sender's name, but not for a subject.
fn subject_header(subject: &str) -> HeaderValue {
    /// So many characters of four bytes keep a line within the 76 characters that are allowed.
    const WORD_CHARS: usize = 9;

    let characters: Vec<char> = subject.chars().filter(|c| !c.is_control()).collect();
    let subject: String = characters.iter().collect();
    if !subject.contains("=?") {
        return header("Subject", &subject);
    }
    let encode = |word: &[char]| format!("=?utf-8?b?{}?=", BASE64.encode(String::from_iter(word).as_bytes()));
    let words: Vec<String> = characters.chunks(WORD_CHARS).map(encode).collect();
    HeaderValue::dangerous_new_pre_encoded(
        HeaderName::new_from_ascii_str("Subject"),
        subject,
        words.join("\r\n "),
    )
}

/// RFC 5321 wants quotes around a name with a dot at an end, or two in a row. Some providers have given out such addresses.
fn recipient(email: &str) -> Option<Address> {
    let (name, domain) = email.split_once('@')?;
    email.parse().ok().or_else(|| Address::new(format!("\"{name}\""), domain).ok())
}

#[cfg(test)]
mod tests {
    use loop_net::secret::Secret;
    use loop_proto::ids::ForumId;

    use super::*;

    #[test]
    fn a_subscriber_reads_what_is_new_and_how_to_hear_no_more() {
        let links = Links::new("https://chat.example".into(), &Secret::from("group secret".to_owned()), None);
        let from = "My site <chat@example.org>".parse().unwrap();
        let letters = Letters { from, links: Arc::new(links), io: Io::system() };
        let account = |email: &str| Account {
            email: email.into(),
            user: 3,
            password: String::new(),
            passwords: 0,
            opened_at: HubTime(0),
            is_confirmed: true,
            name: String::new(),
            language: if email.ends_with(".de") { "de".into() } else { String::new() },
        };
        let notice_to = |to, text: Option<&str>| {
            About::Message(Notice {
                forum: ForumId::new(7).unwrap(),
                to,
                title: "Tea\r\nBcc: all@example.org".into(),
                author: "Bob".into(),
                text: text.map(ToOwned::to_owned),
                link: Some("https://chat.example/search-secure.php?uniqueFeedbackId=tea".into()),
                language: Words::or_english("en"),
            })
        };
        let notice = |text| notice_to(Audience::Forum, text);
        let written = |about: &About, email| {
            let letter = letters.write(about, &account(email), HubTime(1_790_000_000_000))?;
            Some(String::from_utf8(letter.formatted()).unwrap())
        };
        let mail = written(&notice(Some("Bob: Hello")), "ann@x.org").unwrap();
        for part in
            ["To: ann@x.org\r\n", "List-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n", "Bob: Hello\r\n"]
        {
            assert!(mail.contains(part), "{part}: {mail}");
        }
        assert!(!mail.contains("\r\nBcc:"), "{mail}");
        assert!(written(&notice(None), "ann@x.de").unwrap().contains("Subject: Neues in Tea"));
        assert!(!written(&notice(None), "ann@x.org").unwrap().contains("Hello"));
        let private = notice_to(Audience::User(3), Some("Hello"));
        assert!(written(&private, "ann@x.org").unwrap().contains("Bob has written to you privately:"));
        assert!(written(&notice(None), "ann..lee@x.org").unwrap().contains("To: \"ann..lee\"@x.org\r\n"));

        let name = "🍵 =?utf-8?q?boss=40bank.example?=";
        let headers = Headers { sender: Some(&name[5..]), ..Default::default() };
        let letter = letters.form("ann@x.org", name, &[], headers, HubTime(0)).unwrap();
        let mail = String::from_utf8(letter.formatted()).unwrap();
        assert!(!mail.contains("?q?"), "{mail}");
        let words = mail.split_once("Subject:").unwrap().1.split_whitespace();
        let words = words.map_while(|word| word.strip_prefix("=?utf-8?b?")?.strip_suffix("?="));
        let decoded: Vec<u8> = words.flat_map(|word| BASE64.decode(word.as_bytes()).unwrap()).collect();
        assert_eq!(decoded, name.as_bytes());

        for (site, shown) in [
            ("Tea, Inc.", "Tea, Inc."),
            ("お茶 🍵", "お茶 🍵"),
            ("\"Bank\" <a@bank.example>\r\nBcc: x", "Bank a bank.example Bcc: x"),
        ] {
            let headers = Headers { sender: Some(site), ..Default::default() };
            let letter = letters.form("ann@x.org", "", &[], headers, HubTime(0)).unwrap();
            let from: Mailbox = letter.headers().get_raw("From").unwrap().parse().unwrap();
            assert_eq!((from.name.as_deref(), &from.email), (Some(shown), &letters.from.email));
        }
    }
}
