//! A call in the terms of AtomJump's scripts. Reads and logins are served from it; a write is converted to a typed value first.

use std::net::IpAddr;

use bytes::Bytes;
use loop_proto::{
    ids::{ForumKey, MessageId, RequestId},
    php_params::Params,
    v1,
};

/// One validated call of a client.
#[derive(Clone, Debug)]
pub struct ClientCall {
    /// The forum it is routed by; `None` when it names none.
    pub forum: Option<ForumKey>,
    /// The same for every re-send of the same commit; random for everything else.
    pub request_id: RequestId,
    /// The client's address.
    pub from: IpAddr,
    /// A page of another site, or a message that somebody has looked at, may have had the browser send it. Only told of what changes a
    /// forum.
    pub is_foreign: bool,
    /// What hubs and peers are told of it, query and form only if it writes. Its session is known by its key, and nothing tells the id.
    pub request: v1::ClientRequest,
    /// Its parameters, read already.
    pub params: Params,
    /// Whether it takes a message id: a write without a usable `shout_id`.
    pub creates_message: bool,
    /// The message it goes on with, if it names one.
    pub named_message: Option<MessageId>,
    /// With which row the forum is opened if nobody has opened it yet; `None`: it is not.
    pub opens: Option<Opening>,
}

/// This parameter stands in for a field, which the released struct cannot gain. A client that sets it only gets refused.
const WEAK_SESSION: &str = "loop-weak-session";

impl ClientCall {
    /// Notes that others could guess the session's id, which only the edge sees.
    pub fn note_weak_session(&mut self) {
        self.params.set(WEAK_SESSION, b"1");
    }

    /// Whether that was noted.
    pub fn has_weak_session(&self) -> bool {
        self.params.has(WEAK_SESSION)
    }

    /// Leads the call to another forum.
    pub fn set_forum(&mut self, name: &str) {
        self.forum = Some(ForumKey::of_name(name.as_bytes()));
        self.params.forget(|field, _| field == b"uniqueFeedbackId");
        self.params.set("passcode", name.as_bytes());
        // Only a write has its form in its request.
        if !self.request.form.is_empty() || !self.request.query.is_empty() {
            loop_atomjump::post::set_forum(&mut self.request, name);
        }
        if let Some(opening) = &mut self.opens {
            opening.name = name.to_owned().into();
        }
    }

    /// The forum's name, unless an operator has addressed it by its key.
    pub fn forum_name(&self) -> Option<&[u8]> {
        let names =
            ["passcode", "uniqueFeedbackId"].into_iter().filter_map(|field| self.params.non_empty(field));
        names.into_iter().find(|name| Some(ForumKey::of_name(name)) == self.forum)
    }
}

/// What a new forum's row is made of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Opening {
    /// Its name. A secret: only the title made of it is kept.
    pub name: Bytes,
    /// The `general` parameter, which may say when it decays.
    pub general: Bytes,
}
