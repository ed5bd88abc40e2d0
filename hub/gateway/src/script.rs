//! A request to one of AtomJump's routes, whose parameters say how the answer is rendered.
//!
//! Only those routes have one. Rights, limits and routing depend on the request's [`Client`], and not on these parameters.

use bytes::Bytes;
use loop_atomjump::{Call, Given};
use loop_proto::{
    ids::HubTime,
    php_params::{self, Params},
    v1::{self, Endpoint},
};

use crate::client::Client;

/// What a browser has sent to a script, without anything that tells the id of its session.
#[derive(Clone)]
pub struct Script {
    /// Which script it is.
    pub endpoint: Endpoint,
    /// The parameters of its query and its form.
    pub params: Params,
    /// The fields of the query that may be passed on, as they were sent. Only writes and plugins have any.
    pub query: Bytes,
    /// Those of the form.
    pub form: Bytes,
}

impl Script {
    /// Makes the request name the forum to which it was routed.
    pub fn redirect(&mut self, name: &str) {
        self.params.forget(|field, _| field == b"uniqueFeedbackId");
        self.params.set("passcode", name.as_bytes());
        if self.query.is_empty() && self.form.is_empty() {
            return;
        }

        let names_forum = |field: &[u8], _: &[u8]| matches!(field, b"passcode" | b"uniqueFeedbackId");
        let form = php_params::without(&self.form, names_forum);
        let passcode = php_params::form([("passcode", name.as_bytes())]);
        self.form = [&form[..], b"&", passcode.as_bytes()].concat().into();
        self.query = php_params::without(&self.query, names_forum).into();
    }

    /// Returns the request as rendering reads it. [`Call::set_place`] gives it its forum and its time.
    pub fn into_call(self, client: &Client) -> Call {
        let request = v1::ClientRequest { query: self.query, ..client.request(self.endpoint) };
        Call::of(&request, self.params, None, Given::default(), HubTime(0))
    }
}
