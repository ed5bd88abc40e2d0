//! Handles the questions that a hub of release 1.0.0 does not know. Such a hub answers while its cluster is being upgraded.

use tonic::{Code, Response, Status};

use super::error::AdminError;

/// Turns the refusal of an unknown question into the answer `None`.
pub(super) fn if_known<T>(answer: Result<Response<T>, Status>) -> Result<Response<Option<T>>, Status> {
    match answer {
        Err(status) if status.code() == Code::Unimplemented => Ok(Response::new(None)),
        answer => Ok(answer?.map(Some)),
    }
}

/// Fails if the hub did not know the question.
pub(super) fn known<T>(answer: Option<T>) -> Result<T, AdminError> {
    answer.ok_or_else(|| {
        AdminError::Impossible("this hub is of a release that cannot do this: upgrade it".to_owned())
    })
}
