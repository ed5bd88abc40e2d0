//! The packets of a polling request on their way into Engine.IO: one at a time, each when others have had their turn.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use hyper::body::{Body, Frame};
use tokio::task::coop::poll_proceed;

use crate::{
    core::{packet::Malformed, payload::Payload},
    throttle::Throttle,
};

/// A request's body. Engine.IO's reader copies for each packet everything it has got of the body: of a body in one piece it
/// would copy gigabytes.
#[derive(Debug, Default)]
pub struct Packets {
    payload: Payload,
    /// It cannot be taken apart, which ends its session.
    is_malformed: bool,
    /// Packets that were taken.
    taken: usize,
    /// Where the last of them ended.
    end: usize,
    /// A request without a body has none.
    throttle: Option<Throttle>,
}

impl Packets {
    /// `payload` is `None` if the body is malformed.
    pub fn new(payload: Option<Payload>, throttle: Throttle) -> Self {
        Self {
            is_malformed: payload.is_none(),
            payload: payload.unwrap_or_default(),
            taken: 0,
            end: 0,
            throttle: Some(throttle),
        }
    }
}

impl Body for Packets {
    type Data = Bytes;
    type Error = Malformed;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Malformed>>> {
        if self.is_malformed {
            return Poll::Ready(Some(Err(Malformed)));
        }
        let turn = ready!(poll_proceed(cx));
        let Some(end) = self.payload.ends.get(self.taken).copied() else { return Poll::Ready(None) };
        if let Some(throttle) = &mut self.throttle {
            ready!(throttle.poll_ready(cx));
        }
        turn.made_progress();
        let packet = self.payload.body.slice(self.end..end);
        (self.taken, self.end) = (self.taken + 1, end);
        Poll::Ready(Some(Ok(Frame::data(packet))))
    }
}
