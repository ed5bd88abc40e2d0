//! Who asks, from which address, where, and until when. Owns under which key the session goes on.

use std::net::IpAddr;

use loop_atomjump::words_of;
use loop_hub_gateway::ClientCall;
use loop_proto::{ids::ForumId, sites::Scope};
use tokio::time::Instant;

/// The value of `leave_guest` from a page that is no chat, and does not ask who the guest was.
const UNASKED: &[u8] = b"unasked";

/// One call of a browser or program that says who it is, or what is to become of its forum.
pub(super) struct Visit {
    /// The session's key.
    pub session_id: String,
    /// The key under which it goes on when it gains rights. `None`: it does already, or not all hubs know of such a thing.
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
    /// The session is weak, or its page has not asked who the guest was. An existing account inherits nothing outside desks.
    Unproven,
}

impl GuestFate {
    fn of(call: &ClientCall) -> Self {
        match call.params.non_empty("leave_guest") {
            Some(UNASKED) => Self::Unproven,
            Some(value) if value != b"0" && value != b"false" => Self::Leave,
            _ if call.has_weak_session() => Self::Unproven,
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
    fn of(call: &ClientCall) -> Self {
        match (call.params.non_empty("leave_guest"), call.forum_name()) {
            (Some(UNASKED), name) | (None, name @ Some(_)) => Self::Only(name.and_then(Scope::of_prefix)),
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
    /// That of a call, in no forum yet.
    pub fn of(call: &ClientCall, next: String, deadline: Instant) -> Self {
        let (session_id, from) = (call.request.session_id.clone(), call.from);
        let language = words_of(&call.request, &call.params).code();
        let desks = Desks::of(call);
        Self {
            session_id,
            next: Some(next),
            has_gone_on: false,
            from,
            language,
            forum: None,
            guest: GuestFate::of(call),
            desks,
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
