//! What a call is told of whose change was not agreed on.

use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::v1::{self, RejectionCode};

/// What a rejection means depends on what was wanted, and `rejected` says it; the rest does not.
pub fn not_agreed(error: &ProposeError, rejected: impl FnOnce(&v1::Rejection) -> CallError) -> CallError {
    match error {
        ProposeError::NoLeader | ProposeError::Closed => CallError::NoLeader,
        ProposeError::Indeterminate => CallError::Indeterminate,
        ProposeError::Rejected(rejection) => rejected(rejection),
    }
}

/// The same for a change of a site.
pub(crate) fn not_changed(error: &ProposeError) -> SiteError {
    match error {
        ProposeError::Rejected(no) if no.code() == RejectionCode::Full => SiteError::Conflict(format!(
            "the limit of {} such entries is reached, or the server's room for sites is used up: remove some, or ask the operator",
            no.current
        )),
        ProposeError::Rejected(_) => {
            SiteError::Conflict("the site has changed meanwhile: try again".to_owned())
        }
        _ => not_agreed(error, |_| CallError::Overloaded).into(),
    }
}
