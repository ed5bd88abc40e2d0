//! Limits the calls that follow forums on one gRPC connection.
//!
//! A client's library queues further calls once a connection has all its streams, and never reports that. So the calls that last get an
//! error a little earlier, and the others always find a stream.

use std::{
    collections::{HashMap, hash_map::Entry},
    net::SocketAddr,
    sync::Arc,
};

use http::Response;
use http_body_util::BodyExt;
use parking_lot::Mutex;
use tonic::{Status, body::Body};

use crate::answer_body::AnswerBody;

/// So many calls of `Watch` and `Follow` can share a connection.
pub const FOLLOWERS_MAX: u32 = 256;

/// Counts these calls, by the client's end of their connection.
#[derive(Clone, Default)]
pub struct Followers(Arc<Mutex<HashMap<SocketAddr, u32>>>);

/// One call counts until this is dropped.
pub struct Follower(Followers, SocketAddr);

impl Followers {
    /// Counts one more call on this connection, if it has room for that.
    pub fn enter(&self, connection: SocketAddr) -> Result<Follower, Status> {
        let mut counts = self.0.lock();
        let count = counts.entry(connection).or_default();
        if *count >= FOLLOWERS_MAX {
            return Err(Status::resource_exhausted(format!(
                "one connection follows at most {FOLLOWERS_MAX} forums: open another one"
            )));
        }
        *count += 1;
        Ok(Follower(self.clone(), connection))
    }
}

impl Follower {
    /// Makes the call count until its answer has ended.
    pub fn lasting_for(self, answer: Response<AnswerBody>) -> Response<AnswerBody> {
        answer.map(|body| {
            AnswerBody::from(Body::new(body.map_frame(move |frame| {
                let _counted = &self;
                frame
            })))
        })
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let Self(Followers(counts), connection) = self;
        if let Entry::Occupied(mut count) = counts.lock().entry(*connection) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}
