//! Encodes a [`Write`] as AtomJump's form, which the log stores and peers execute.
//!
//! These bytes must not change. `sim-tests/e2e/releases/logged_writes.json` pins them.

use loop_proto::{
    php_params::Params,
    v1::{self, Endpoint},
};

use crate::{
    client::Client,
    write::{Action, Write},
};

impl Write {
    /// Returns the request for the log, and the parameters that a peer will get when it parses that request.
    pub fn encode(&self) -> (v1::ClientRequest, Params) {
        let mut request = self.client.request(self.action.endpoint());
        let mut params = Params::default();
        let of_action = match &self.action {
            Action::Post(post) => post.to_form(),
            Action::Delete(id) => vec![("mid", id.get().to_string().into_bytes())],
            Action::StopTyping(id) => {
                vec![("mid", id.get().to_string().into_bytes()), ("just_typing", b"on".to_vec())]
            }
            // A revision has a command of its own. Its request deletes nothing, and only gives a new session its user.
            Action::Revise(..) => return (request, params),
        };

        let forum_field = if self.forum.is_feedback_id { "uniqueFeedbackId" } else { "passcode" };
        let mut fields: Vec<(&str, &[u8])> = Vec::new();
        fields.extend(self.forum.name.as_deref().map(|name| (forum_field, name)));
        fields
            .extend(of_action.iter().chain(&self.passed_on).map(|(field, value)| (*field, value.as_slice())));
        fields.extend(self.msg_id.as_ref().map(|id| ("msg_id", id.as_bytes())));
        fields.extend(self.page_url.as_ref().map(|url| ("clientremoteurl", url.as_bytes())));

        for (field, value) in &fields {
            params.set(field, value);
        }
        request.form = compact_form(&fields).into();
        (request, params)
    }
}

impl Action {
    /// Returns the script of AtomJump's that executes the action's form.
    pub const fn endpoint(&self) -> Endpoint {
        match self {
            Self::Post(_) => Endpoint::Shout,
            Self::Delete(_) | Self::StopTyping(_) | Self::Revise(..) => Endpoint::HideMessage,
        }
    }
}

impl Client {
    /// Returns a request of this client that has no form yet.
    pub fn request(&self, endpoint: Endpoint) -> v1::ClientRequest {
        v1::ClientRequest {
            endpoint: endpoint.into(),
            headers: self.headers.clone(),
            session_id: self.session_id.clone(),
            base_url: self.base_url.clone(),
            payment_page: self.payment_page,
            ..Default::default()
        }
    }
}

/// Joins fields to a form. It escapes only what a parser would misread, because hubs and peers store and send every byte.
fn compact_form(fields: &[(&str, &[u8])]) -> Vec<u8> {
    let length = fields.iter().map(|(field, value)| field.len() + value.len() + "=&".len()).sum();
    let mut form = Vec::with_capacity(length);
    for &(field, value) in fields {
        form.extend_from_slice(field.as_bytes());
        form.push(b'=');
        for &byte in value {
            match byte {
                b'%' => form.extend_from_slice(b"%25"),
                b'&' => form.extend_from_slice(b"%26"),
                b'+' => form.extend_from_slice(b"%2B"),
                b' ' => form.push(b'+'),
                _ => form.push(byte),
            }
        }
        form.push(b'&');
    }
    form.pop();
    form
}
