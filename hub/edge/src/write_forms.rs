//! Converts a request to one of AtomJump's routes into a typed [`Write`].

use loop_atomjump::{FieldError, anonymize, message_id, post::Post};
use loop_proto::v1::Endpoint;

use crate::{
    gateway::{
        Script,
        write::{Action, Write},
    },
    shim::{Call, Door, Refusal},
};

/// The fields of [`Write::passed_on`]. Together with the typed ones, they are those of [`loop_atomjump::is_read_of_writes`].
const PASSED_ON: [&str; 5] = ["callback", "lang", "lat", "lon", "remoteapp"];

/// The most bytes in the encoded form of a write. The log takes 256 KiB, which includes the request's cookie and base URL.
const LOGGED_BYTES_MAX: usize = 240 * 1024;

/// Returns the post or the deletion that a call asks for.
pub fn decode(call: &Call) -> Result<Write, Refusal> {
    let write = action_of(call).and_then(|action| with_action(call, action)).ok_or(Refusal::NoForum)?;

    // A malformed request can triple when it is encoded, because each stray `%` is escaped.
    let sent = call.script.query.len() + call.script.form.len();
    if 3 * sent > LOGGED_BYTES_MAX {
        let length = write.encode().0.form.len();
        if length > LOGGED_BYTES_MAX {
            return Err(FieldError::TooLong {
                field: "request",
                length,
                unit: "bytes",
                limit: LOGGED_BYTES_MAX,
            }
            .into());
        }
    }
    Ok(write)
}

/// Returns the write that does `action` for a call, with a rounded location. Returns `None` if the call names no forum.
pub fn with_action(call: &Call, action: Action) -> Option<Write> {
    let params = &call.script.params;
    let forum = call.asker.forum.clone()?;
    let passed_on =
        PASSED_ON.into_iter().filter_map(|field| Some((field, anonymize::field(field, params.get(field)?))));
    Some(Write {
        msg_id: params.text("msg_id"),
        page_url: params.text("clientremoteurl"),
        passed_on: passed_on.collect(),
        ..Write::new(call.request_id, call.asker.client.clone(), forum, action)
    })
}

/// Reads what a call to `index.php` or `de.php` does. Returns `None` if it writes nothing.
fn action_of(call: &Call) -> Option<Action> {
    let Script { endpoint, params, .. } = &call.script;
    match endpoint {
        _ if call.door != Door::Write => None,
        Endpoint::Shout => {
            let mut post = Post::from_form_verbatim(params);
            // A robot cannot continue a notice, whatever its form says.
            if call.reply.session.secret().is_empty() {
                post.typing_id = None;
            }
            Some(Action::Post(post))
        }
        Endpoint::HideMessage => {
            let id = message_id(params.get("mid"))?;
            Some(if params.has("just_typing") { Action::StopTyping(id) } else { Action::Delete(id) })
        }
        _ => None,
    }
}
