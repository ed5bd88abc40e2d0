//! Asks the gateway, and gives up shortly after the request's deadline.

use std::time::Duration;

use tokio::time::timeout;

use crate::gateway::{AccountRequest, CallError, Forums, FromReply, Identified, MessageError, Read};

/// How much longer than a call's own time the edge waits before it answers in its place.
pub const GRACE: Duration = Duration::from_millis(500);

/// The result of a call. The gateway keeps the deadline itself; if it does not, the error is `late`.
pub async fn in_time<T, E: From<CallError>>(
    served: impl Future<Output = Result<T, E>>,
    within: Duration,
    late: CallError,
) -> Result<T, E> {
    timeout(within + GRACE, served).await.unwrap_or_else(|_| Err(late.into()))
}

/// Makes a read within a time. `T` is the type of reply that its query names.
pub async fn read<T: FromReply>(
    forums: &dyn Forums,
    read: Read,
    within: Duration,
) -> Result<T, MessageError> {
    in_time(forums.read(read, within), within, CallError::Timeout).await.map(T::from_reply)
}

/// Makes a request about an account within a time. If the gateway is late, the outcome is unknown.
pub async fn account(forums: &dyn Forums, request: AccountRequest, within: Duration) -> Identified {
    let served = timeout(within + GRACE, forums.account(request, within)).await;
    served.unwrap_or_else(|_| Identified::as_before(Err(CallError::Indeterminate)))
}
