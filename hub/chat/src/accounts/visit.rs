//! Who asks, from which address, where, and until when. Owns under which key the session goes on.

use std::net::IpAddr;

use loop_hub_gateway::{AccountAction, AccountRequest, Client, GuestChoice};
use loop_proto::{ids::ForumId, sites::Scope};
use tokio::time::Instant;

/// One call of a browser or program that says who it is, or what is to become of its forum.
pub(super) struct Visit {
    /// The session's key.
    pub session_id: String,
    /// The key under which it goes on when it gains rights. `None`: it does already, or it gains none.
    pub next: Option<String>,
    /// Whether it has.
    pub has_gone_on: bool,
    /// The browser's address.
    pub from: IpAddr,
    /// The code of the language in which somebody is answered.
    pub language: &'static str,
    /// Where it is; `None`: in no forum that somebody has opened.
    pub forum: Option<ForumId>,
    /// What a login does with the session's guest.
    pub guest: GuestFate,
    /// At which desks a login takes a guest's conversation along.
    pub desks: Desks,
    /// Nobody waits for an answer after that.
    pub deadline: Instant,
}

/// What a login does with the guest who has used its session.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum GuestFate {
    /// What the guest has written becomes the account's.
    TakeAlong,
    /// The client has said that the guest is somebody else. Not even a new account gets anything of them.
    Leave,
    /// The session is weak. An existing account inherits nothing outside desks.
    Unproven,
    /// The page has not asked who the guest was. An existing account inherits nothing outside desks, and a new one leaves the guest.
    Unasked,
}

impl GuestFate {
    fn of(choice: GuestChoice, client: &Client) -> Self {
        match choice {
            GuestChoice::Unasked => Self::Unasked,
            GuestChoice::Other => Self::Leave,
            _ if client.has_weak_session() => Self::Unproven,
            _ => Self::TakeAlong,
        }
    }
}

/// A browser may be shared, so a page takes the conversations of other desks along only if it has asked who the guest was. A program has a
/// session for each person.
#[derive(Clone, Copy)]
pub(super) enum Desks {
    All,
    Only(Option<Scope>),
}

impl Desks {
    fn of(choice: GuestChoice, forum_name: Option<&[u8]>) -> Self {
        match (choice, forum_name) {
            (GuestChoice::Unasked, name) | (GuestChoice::Unstated, name @ Some(_)) => {
                Self::Only(name.and_then(Scope::of_prefix))
            }
            _ => Self::All,
        }
    }

    pub fn include(self, desk: Scope) -> bool {
        match self {
            Self::All => true,
            Self::Only(named) => named == Some(desk),
        }
    }
}

impl Visit {
    /// Begins the visit of a request. Its forum is not looked up yet.
    pub fn of(request: &AccountRequest, deadline: Instant) -> Self {
        let client = &request.asker.client;
        let choice = match request.action {
            AccountAction::Options(_, choice) => choice,
            _ => GuestChoice::Unstated,
        };
        Self {
            session_id: client.session_id.clone(),
            next: Some(request.next_session_id.clone()),
            has_gone_on: false,
            from: client.address,
            language: request.language.code(),
            forum: None,
            guest: GuestFate::of(choice, client),
            desks: Desks::of(choice, request.asker.forum_name()),
            deadline,
        }
    }

    /// It has been agreed that the session goes on as the next one.
    pub fn go_on(&mut self) {
        if let Some(next) = self.next.take() {
            self.session_id = next;
            self.has_gone_on = true;
        }
    }
}
