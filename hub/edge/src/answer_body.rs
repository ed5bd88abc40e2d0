//! The body of an answer: bytes that are there or are still to come, events that go on, or what gRPC makes.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use futures::stream::{BoxStream, StreamExt};
use http::HeaderMap;
use http_body_util::{BodyExt, BodyStream, Full};
use hyper::body::{Body, Frame, SizeHint};

use crate::gateway::CallError;

/// What hyper sends.
pub struct AnswerBody(Kind);

enum Kind {
    Whole(Full<Bytes>),
    Events(BoxStream<'static, Bytes>),
    Coming(BoxStream<'static, Bytes>, u64),
    File(BoxStream<'static, Result<Bytes, CallError>>),
    Grpc(tonic::body::Body),
    Called(Option<Bytes>, Option<HeaderMap>),
}

impl AnswerBody {
    /// All of it.
    pub fn whole(bytes: impl Into<Bytes>) -> Self {
        Self::from(Full::new(bytes.into()))
    }

    /// All of a call's answer, with its trailers. As a stream it would be something that is still to come, for as long as its client takes
    /// nothing of it.
    pub async fn called(answer: tonic::body::Body) -> Self {
        let Ok(all) = answer.collect().await else { return Self(Kind::Called(None, None)) };
        let trailers = all.trailers().cloned();
        Self(Kind::Called(Some(all.to_bytes()).filter(|bytes| !bytes.is_empty()), trailers))
    }

    /// The same for who is shown no trailers: what `last` makes of them comes behind the rest.
    pub fn with_trailers_last(self, last: fn(&HeaderMap) -> Bytes) -> Self {
        match self.0 {
            Kind::Grpc(body) => {
                let part = move |frame: Frame<Bytes>| match frame.into_data() {
                    Ok(data) => Some(data),
                    Err(other) => other.into_trailers().ok().map(|trailers| last(&trailers)),
                };
                let frames = BodyStream::new(body);
                Self::events(frames.filter_map(move |frame| async move { frame.ok().and_then(part) }).boxed())
            }
            Kind::Called(data, trailers) => {
                let mut all = data.unwrap_or_default().to_vec();
                all.extend(trailers.iter().flat_map(last));
                Self::whole(all)
            }
            other => Self(other),
        }
    }

    /// What comes, as it comes.
    pub fn events(events: BoxStream<'static, Bytes>) -> Self {
        Self(Kind::Events(events))
    }

    /// Sends a file of unknown size. An error breaks the transfer off, so that no client takes what it has for the whole file.
    pub fn file(parts: BoxStream<'static, Result<Bytes, CallError>>) -> Self {
        Self(Kind::File(parts))
    }

    /// So many bytes, as they come.
    pub fn coming(bytes: BoxStream<'static, Bytes>, size: u64) -> Self {
        Self(Kind::Coming(bytes, size))
    }
}

impl From<Full<Bytes>> for AnswerBody {
    fn from(whole: Full<Bytes>) -> Self {
        Self(Kind::Whole(whole))
    }
}

impl From<tonic::body::Body> for AnswerBody {
    fn from(body: tonic::body::Body) -> Self {
        Self(Kind::Grpc(body))
    }
}

impl Body for AnswerBody {
    type Data = Bytes;
    type Error = CallError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, CallError>>> {
        match &mut self.0 {
            Kind::Whole(whole) => Pin::new(whole).poll_frame(cx).map_err(|never| match never {}),
            Kind::File(parts) => parts.poll_next_unpin(cx).map_ok(Frame::data),
            Kind::Events(events) | Kind::Coming(events, _) => {
                Poll::Ready(ready!(events.poll_next_unpin(cx)).map(|bytes| Ok(Frame::data(bytes))))
            }
            // A server says in the trailers what has gone wrong, and never breaks off.
            Kind::Grpc(body) => {
                Poll::Ready(ready!(Pin::new(body).poll_frame(cx)).and_then(Result::ok).map(Ok))
            }
            Kind::Called(data, trailers) => {
                let data = data.take().map(Frame::data);
                Poll::Ready(data.or_else(|| trailers.take().map(Frame::trailers)).map(Ok))
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        match &self.0 {
            Kind::Whole(whole) => whole.is_end_stream(),
            Kind::Events(_) | Kind::File(_) | Kind::Coming(..) => false,
            Kind::Grpc(body) => body.is_end_stream(),
            Kind::Called(data, trailers) => data.is_none() && trailers.is_none(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.0 {
            Kind::Whole(whole) => whole.size_hint(),
            Kind::Events(_) | Kind::File(_) => SizeHint::default(),
            // Nothing of it is there yet.
            Kind::Coming(_, size) => {
                let mut hint = SizeHint::new();
                hint.set_upper(*size);
                hint
            }
            Kind::Grpc(body) => body.size_hint(),
            // Not exact: programs expect no length among the headers.
            Kind::Called(data, _) => {
                let mut hint = SizeHint::new();
                hint.set_lower(data.as_ref().map_or(0, |data| data.len() as u64));
                hint
            }
        }
    }
}
