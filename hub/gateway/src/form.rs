//! Converts between a [`Write`] and AtomJump's form, which the PHP routes receive and the log stores.
//!
//! Hubs and peers of every release read logged forms. `sim-tests/e2e/releases/logged_writes.json` pins what they contain.

use bytes::Bytes;
use loop_atomjump::{anonymize, message_id, post::Post};
use loop_proto::{
    credentials::SITE,
    php_params::{self, Params},
    v1::{self, Endpoint},
};

use crate::{
    call::ClientCall,
    write::{Action, Client, SessionKind, Target, Write},
};

/// The fields of [`Write::passed_on`]. Together with the typed ones, they are those of [`loop_atomjump::is_read_of_writes`].
const PASSED_ON: [&str; 5] = ["callback", "lang", "lat", "lon", "remoteapp"];

impl Write {
    /// Reads the write in a call to a PHP route, and rounds its location. Returns `None` if the call names no forum.
    pub fn decode(call: &ClientCall, client: Client, action: Action) -> Option<Self> {
        let params = &call.params;
        let opening = call.opens.as_ref();
        let name = opening.map(|opening| opening.name.clone());
        let forum = Target {
            key: call.forum?,
            name: name.or_else(|| call.forum_name().map(Bytes::copy_from_slice)),
            is_feedback_id: params.non_empty("passcode").is_none(),
            general: opening.map(|opening| opening.general.clone()).unwrap_or_default(),
        };
        let passed_on = PASSED_ON
            .into_iter()
            .filter_map(|field| Some((field, anonymize::field(field, params.get(field)?))));
        Some(Self {
            msg_id: params.text("msg_id"),
            page_url: params.text("clientremoteurl"),
            passed_on: passed_on.collect(),
            ..Self::new(call.request_id, client, forum, action)
        })
    }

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
    /// Reads what a call to `index.php` or `de.php` does. Returns `None` if it neither posts nor names a message.
    pub fn decode(call: &ClientCall) -> Option<Self> {
        match call.request.endpoint() {
            Endpoint::Shout => {
                let mut post = Post::from_form_verbatim(&call.params);
                // A robot cannot continue a notice, whatever its form says.
                post.typing_id = call.named_message;
                Some(Self::Post(post))
            }
            Endpoint::HideMessage => {
                let id = message_id(call.params.get("mid"))?;
                Some(if call.params.has("just_typing") { Self::StopTyping(id) } else { Self::Delete(id) })
            }
            _ => None,
        }
    }

    /// Returns the script of AtomJump's that executes the action's form.
    pub const fn endpoint(&self) -> Endpoint {
        match self {
            Self::Post(_) => Endpoint::Shout,
            Self::Delete(_) | Self::StopTyping(_) | Self::Revise(..) => Endpoint::HideMessage,
        }
    }
}

impl Client {
    /// Reads who has made a call to a PHP route, as a client that is not local. The last two facts come from HTTP's headers, which a
    /// call does not keep.
    pub fn decode(call: &ClientCall, session_kind: SessionKind, foreign_origin: Option<String>) -> Self {
        Self {
            session_id: call.request.session_id.clone(),
            session_kind,
            address: call.from,
            is_local: false,
            is_foreign: call.is_foreign,
            foreign_origin,
            stated_site: call.params.get(SITE).map(<[u8]>::to_vec),
            proof: call.params.non_empty("proof").map(php_params::text),
            base_url: call.request.base_url.clone(),
            payment_page: call.request.payment_page,
            headers: call.request.headers.clone(),
        }
    }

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
