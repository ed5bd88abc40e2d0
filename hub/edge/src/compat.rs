//! The released parser of requests, whose calls carry the facts about a writer as parameters.

use bytes::Bytes;
use http::request::Parts;
use loop_proto::v1::Endpoint;

use crate::{
    environment::Environment,
    shim::{self, Door, Head, Parsed, Refusal},
};

/// Turns a request to `endpoint` into a call. `form` is the body of a POST, else empty.
pub fn parse(
    parts: &Parts,
    head: &Head<'_>,
    endpoint: Endpoint,
    form: Bytes,
    env: &dyn Environment,
) -> Result<Parsed, Refusal> {
    let mut parsed = shim::decode(parts, head, endpoint, form, env)?;
    if let Parsed::Call(asked) = &mut parsed
        && asked.door == Door::Write
    {
        let client = shim::client_of(parts, &asked.call, &asked.reply.session);
        asked.call.note(&client);
    }
    Ok(parsed)
}
