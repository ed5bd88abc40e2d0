//! Mail: links for accounts, notifications for the subscribers of forums, and digests of what is unread in a site.
//!
//! The leader sends all mails, and has no queue of its own. No request waits for mail. Addresses and texts are never logged.
//!
//! # Links and subscribers: at most once
//!
//! Mails that somebody has requested are in a short replicated list. Subscribers' notifications follow from the
//! messages in the log; only the position up to which people were notified is replicated. When the leader has
//! reached the mail server, it claims a mail in the log, and then sends it. So a mail is lost if its hub fails in
//! between. People then request the link again, and subscribers are notified of the next message. The same holds for
//! a notification that waits for its forum's peers while later ones are claimed.
//!
//! # Digests: at least once
//!
//! A visitor's question has no next message, so it leaves the site's outbox only after the mail server has taken it.

mod digest;
mod digests;
mod due;
mod health;
mod letters;
mod news;
mod postponed;
mod readers;
mod sender;
mod smtp;
mod test_mail;

pub use sender::{Mailer, MailerParts};
