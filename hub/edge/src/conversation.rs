//! `/revise` and `/unread`: their parameters and their answers. Not AtomJump's.

use std::time::Duration;

use http::StatusCode;
use loop_atomjump::{Revision, RevisionError, Unread, message_id};
use serde_json::json;

use crate::{
    answer::{self, Answer},
    ask::{self, in_time},
    gateway::{CallError, ForumError, Forums, MessageError, Query, Read, Script, write::Action},
    shim::Call,
    write_forms,
};

/// Edits the message `mid` if the call has a `message`; else adds or removes the reaction `emoji`.
pub async fn revise(forums: &dyn Forums, call: &Call, within: Duration) -> Answer {
    // A cookie alone would let any page make its visitors' browsers do this.
    if call.asker.client.is_foreign {
        return answer::sentence(StatusCode::FORBIDDEN, "name your session in the field ses");
    }
    let params = &call.script.params;
    let revision = match (params.text("message"), params.text("emoji")) {
        (Some(text), None) => Some(Revision::Edit(text)),
        (None, Some(emoji)) => Some(Revision::React { emoji, is_on: params.non_empty("remove").is_none() }),
        _ => None,
    };
    let Some((id, revision)) = message_id(params.get("mid")).zip(revision) else { return incomplete() };
    let Some(write) = write_forms::with_action(call, Action::Revise(id, revision)) else {
        return incomplete();
    };
    match in_time(forums.write(write, within), within, CallError::Indeterminate).await {
        Ok(_) => answer::json(StatusCode::OK, "{}"),
        Err(MessageError::Forum(ForumError::Unserved(error))) => answer::unserved(&error),
        Err(MessageError::Revision(error)) => answer::sentence(status_of(error), error.to_string()),
        Err(error) => answer::sentence(StatusCode::FORBIDDEN, error.to_string()),
    }
}

/// The answer to a revision that does not say what is to change.
pub fn incomplete() -> Answer {
    answer::sentence(StatusCode::BAD_REQUEST, "POST passcode, ses, mid, and either message or emoji")
}

const fn status_of(error: RevisionError) -> StatusCode {
    match error {
        RevisionError::Field(_) => StatusCode::PAYLOAD_TOO_LARGE,
        RevisionError::Empty | RevisionError::NoEmoji => StatusCode::BAD_REQUEST,
        RevisionError::NotFound => StatusCode::NOT_FOUND,
        RevisionError::NotAuthor => StatusCode::FORBIDDEN,
        RevisionError::Full | RevisionError::Unverified => StatusCode::CONFLICT,
    }
}

/// Counts behind the message `after`, written at the second `at`. The answer names the session by its key, with which the page around
/// a closed chat can count, and do nothing else.
pub async fn unread(forums: &dyn Forums, call: Call, within: Duration) -> Answer {
    let Call { asker, script: Script { params, .. }, .. } = call;
    let at = params.text("at").unwrap_or_default();
    let after = params.text("after").unwrap_or_default();
    let Some(marker) = at.parse().ok().zip(after.parse().ok()) else {
        return answer::sentence(
            StatusCode::BAD_REQUEST,
            "after and at must be the id and the time of the last message that was read",
        );
    };
    let reader = params.text("reader").unwrap_or_else(|| asker.client.session_id.clone());
    let query = Query::Unread { reader: reader.clone(), marker };
    match ask::read(forums, Read { asker, query }, within).await {
        Ok(Unread { count, for_reader, newest, is_complete }) => {
            let (at, after) = newest.unwrap_or(marker);
            let counted = json!({
                "count": count, "for_reader": for_reader, "more": !is_complete, "at": at, "after": after, "reader": reader,
            });
            answer::json(StatusCode::OK, counted.to_string())
        }
        Err(error) => answer::unserved(&error.into_call_error()),
    }
}
