//! Adapters for programs that were written against a release in which a write was a [`ClientCall`].

use std::time::Duration;

use loop_proto::credentials::SITE;

use crate::{
    Forums,
    call::{ClientCall, Opening},
    messages::{MessageError, Sent},
    write::{Action, Client, SessionKind, Write},
};

/// These two parameters stand in for fields of [`Client`]. They replace whatever the client has sent for them.
const ORIGIN: &str = "loop-origin";
const SESSIONLESS: &str = "loop-sessionless";

impl ClientCall {
    /// Notes what only HTTP's headers tell of a write. Parameters are not logged, so it reaches no peer.
    pub fn note_client(&mut self, foreign_origin: Option<&str>, is_sessionless: bool) {
        self.params.set(ORIGIN, foreign_origin.unwrap_or_default().as_bytes());
        self.params.set(SESSIONLESS, if is_sessionless { b"1" } else { b"" });
    }

    /// The origin of the page that has made a browser send it, or `null`; `None` for this server's pages, and for programs.
    pub fn foreign_origin(&self) -> Option<&str> {
        self.params.non_empty(ORIGIN).map(|origin| std::str::from_utf8(origin).unwrap_or("null"))
    }

    /// Whether the client has named no session.
    pub fn is_sessionless(&self) -> bool {
        self.params.non_empty(SESSIONLESS).is_some()
    }

    /// Notes those facts about a client for which a call has no fields.
    pub fn note(&mut self, client: &Client) {
        self.note_client(client.foreign_origin.as_deref(), client.session_kind == SessionKind::Unnamed);
        if client.session_kind == SessionKind::Weak {
            self.note_weak_session();
        }
    }

    /// Returns the client, with the facts that were noted.
    pub fn client(&self) -> Client {
        let session_kind = match (self.is_sessionless(), self.has_weak_session()) {
            (true, _) => SessionKind::Unnamed,
            (false, true) => SessionKind::Weak,
            (false, false) => SessionKind::Named,
        };
        Client::decode(self, session_kind, self.foreign_origin().map(str::to_owned))
    }

    /// Returns the post or the deletion that the call asks for, if it is complete.
    pub fn to_write(&self) -> Option<Write> {
        Write::decode(self, self.client(), Action::decode(self)?)
    }
}

impl Write {
    /// Passes the write to the released method for its kind.
    pub(crate) async fn submit_as_call<F: Forums + ?Sized>(
        self,
        forums: &F,
        within: Duration,
    ) -> Result<Sent, MessageError> {
        let call = self.to_call();
        match self.action {
            Action::Post(post) if post.is_typing => return forums.send(call, within).await,
            Action::Post(post) if self.is_strict => return forums.send_post(call, post, within).await,
            Action::Post(_) => return Ok(Sent::Published(forums.post(call, within).await?)),
            Action::Delete(id) if self.is_strict => forums.delete(call, id, within).await?,
            Action::Delete(_) | Action::StopTyping(_) => forums.hide(call, within).await?,
            Action::Revise(id, revision) => {
                // That method takes the call that would delete the message.
                let deletion = Self::new(self.request_id, self.client, self.forum, Action::Delete(id));
                forums.revise(deletion.to_call(), (id, revision), within).await?;
            }
        }
        Ok(Sent::Done)
    }

    fn to_call(&self) -> ClientCall {
        let (request, mut params) = self.encode();
        params.set("general", &self.forum.general);
        params.set("proof", self.client.proof.as_deref().unwrap_or_default().as_bytes());
        if let Some(site) = &self.client.stated_site {
            params.set(SITE, site);
        }
        let mut call = ClientCall {
            forum: Some(self.forum.key),
            request_id: self.request_id,
            from: self.client.address,
            is_foreign: self.client.is_foreign,
            request,
            params,
            creates_message: self.creates_message(),
            named_message: self.typing_id(),
            opens: self
                .opens()
                .map(|name| Opening { name: name.to_vec().into(), general: self.forum.general.clone() }),
        };
        call.note(&self.client);
        call
    }
}
