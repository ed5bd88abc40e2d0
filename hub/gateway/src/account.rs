//! A request about who somebody is: a login, a logout, a subscription, or a link out of a mail.
//!
//! The edge builds one [`AccountRequest`], whether the request came as JSON, by gRPC or to a PHP route.

use std::net::IpAddr;

use loop_atomjump::{
    Words,
    options::{Asked, Outcome, Standing},
};

use crate::{client::Asker, errors::CallError};

/// One request about an account or a session. Nobody keeps the passwords in it.
pub struct AccountRequest {
    /// Who asks, and on the page of which forum.
    pub asker: Asker,
    /// What is asked.
    pub action: AccountAction,
    /// The client's language, for the mails that it gets.
    pub language: &'static Words,
    /// The session goes on under this key if it gains rights, because others may know its present id.
    pub next_session_id: String,
}

/// What an account request does.
pub enum AccountAction {
    /// Logs in, gives or changes a forum's password and options, or changes a subscription.
    Options(Asked, GuestChoice),
    /// Asks who the session is, and what it may do in the forum.
    Standing,
    /// Ends the client's session.
    LogOut,
    /// Ends the session that this logout key names.
    LogOutByKey(String),
    /// Mails a link to a new password to this address, or else to that of the session's account.
    ResetPassword(Option<String>),
}

/// What a client that logs in says about the guest who has used its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GuestChoice {
    /// It says nothing.
    Unstated,
    /// Its page is no chat, and has not asked who the guest was.
    Unasked,
    /// The guest is the person who logs in.
    Same,
    /// The guest is somebody else.
    Other,
}

/// What has become of an account request.
pub enum AccountReply {
    /// This is the outcome of a login or of a change of options. Any request that needs a session fails without one.
    Outcome(Outcome),
    /// This is who the session is.
    Standing(Box<Standing>),
    /// These are the forum's subscribers, as far as the client may know them.
    Subscribers(Vec<String>),
    /// This is how private messages name the client, followed by the forum's subscribers.
    Usercode(String, Vec<String>),
    /// The session has ended, perhaps before this request.
    LoggedOut,
    /// This server has not made the logout key.
    UnknownKey,
    /// A mail is on its way if the address has an account. Nobody is told whether it has.
    MailRequested,
    /// No address was given or known.
    NoAddress,
    /// This server sends no mail.
    NoMail,
}

/// The reply to an account request, and what has become of its session.
pub struct Identified {
    /// What the client is told.
    pub reply: Result<AccountReply, CallError>,
    /// Whether the session goes on under the next key. It may do so although a later step has failed.
    pub goes_on_as_next: bool,
}

impl Identified {
    /// Makes the result of a request that has left its session as it was.
    pub const fn as_before(reply: Result<AccountReply, CallError>) -> Self {
        Self { reply, goes_on_as_next: false }
    }
}

/// A link out of a mail, as somebody follows it.
#[derive(Clone)]
pub struct FollowedLink {
    /// What stands in its address. Whoever has it needs to be nobody else.
    pub token: String,
    /// What was typed where it leads, for somebody has pressed the button there. `None`: programs that look at mails come so far.
    pub pressed: Option<String>,
    /// The client's address.
    pub from: IpAddr,
}

/// What links out of mails are for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkKind {
    /// A new password.
    Password,
    /// To confirm an address.
    Address,
    /// To hear no more of a forum, or of a site.
    Unsubscribe,
    /// To confirm the address that a guest has left in a site.
    Contact,
}

/// Where a link out of a mail has led.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkOutcome {
    /// Nowhere: it is too old, was used before, or is none.
    Void,
    /// It will do what it is for once a button is pressed.
    Asks(LinkKind),
    /// What was typed is no password that an account may have.
    BadPassword,
    /// What was typed is not the password of the account that wants the address.
    WrongPassword,
    /// It is done.
    Done(LinkKind),
}
