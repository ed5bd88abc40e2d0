//! Mail: links for accounts, notices for the subscribers of forums, and digests of what is unread in a site.
//!
//! Every mail waits in the replicated state, which is called the *outbox* here, and leaves it only when the mail server has taken it.
//! So a restart or a change of leader loses no mail, but may send one twice. The outbox says who is told of what, by numbers. The leader
//! looks up the address and the text when it sends the mail, and keeps only its retry timers in memory.
//!
//! A link enters the outbox with the request for it, and a site's notification with its message. Notices are made by the leader, a
//! moment after their message. No request waits for mail. Addresses and texts are never logged.

mod connection;
mod digest;
mod digests;
mod health;
mod letters;
mod news;
mod notices;
mod readers;
mod retries;
mod sender;
mod service;
mod smtp;
mod test_mail;
mod waiting;

pub use sender::MailerParts;
pub use service::MailService;
pub use test_mail::is_usable;
