//! The header `loop-user`, in which a client states whose session it believes to have.
//!
//! A session that has ended looks like a new one. Without the header, its client would read and write as a new guest unawares.

use std::num::NonZeroU32;

use loop_proto::{
    credentials::USER,
    v1::{self, BotRight},
};
use tonic::{Request, Status};

use crate::{
    ask,
    gateway::{AccessRefusal, Asker, Query, Read, Target},
    programs::{ForumRpc, status},
};

/// What a request with that header states.
pub struct StatedUser {
    /// It names the session, and the forum if the request is about one.
    asker: Asker,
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
        Ok(Self { asker: caller.asker(forum.map(Target::named), &*rpc.env), user: user.get() })
    }

    /// Refuses the request unless the session is that user's. `is_fresh` says that the hub has just caught up with the others.
    pub async fn check(self, rpc: &ForumRpc, is_fresh: bool) -> Result<(), Status> {
        let read = Read { asker: self.asker, query: Query::IsUser { user: self.user, is_fresh } };
        match ask::read(&*rpc.forums, read, rpc.read_within).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(status::unserved(&AccessRefusal::SessionEnded.into())),
            Err(error) => Err(status::of_message(&error)),
        }
    }
}
