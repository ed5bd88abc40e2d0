//! The header `loop-user`, in which a client states whose session it believes to have.
//!
//! A session that has ended looks like a new one. Without the header, its client would read and write as a new guest unawares.

use std::num::NonZeroU32;

use loop_proto::{
    credentials::USER,
    v1::{self, BotRight, Endpoint},
};
use tonic::{Request, Status};

use crate::{
    answer::in_time,
    gateway::{AccessRefusal, CallError, ClientCall},
    programs::{ForumRpc, status},
};

/// What a request with that header states.
pub struct StatedUser {
    /// It names the session, and the forum if the request is about one.
    call: ClientCall,
    user: u32,
}

impl StatedUser {
    /// Reads the header of a request, which is about `forum` if it names one.
    pub async fn of(
        rpc: &ForumRpc,
        request: &Request<v1::NoArguments>,
        forum: Option<&str>,
    ) -> Result<Self, Status> {
        let user = request.metadata().get(USER).and_then(|value| value.to_str().ok()?.parse().ok());
        let user: NonZeroU32 =
            user.ok_or_else(|| Status::invalid_argument("loop-user must be a user's id, which is above 0"))?;
        let caller = rpc.caller(request, Some(BotRight::Read)).await?;
        let fields = forum.map(|forum| ("passcode", forum));
        let call = caller.call(Endpoint::Session, fields.as_slice(), &*rpc.env)?;
        Ok(Self { call, user: user.get() })
    }

    /// Refuses the request unless the session is that user's. `is_fresh` says that the hub has just caught up with the others.
    pub async fn check(self, rpc: &ForumRpc, is_fresh: bool) -> Result<(), Status> {
        let within = rpc.read_within;
        let found = rpc.forums.is_user(self.call, self.user, is_fresh, within);
        match in_time(found, within, CallError::Timeout).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(status::unserved(&AccessRefusal::SessionEnded.into())),
            Err(error) => Err(status::unserved(&error)),
        }
    }
}
