//! `EventService`: a forum's events as a stream, or polled.

use futures::stream::{self, BoxStream, StreamExt};
use loop_proto::v1::{self, event_service_server::EventService};
use tonic::{Request, Response, Status};

use super::{asked, messages::answered, service::ForumRpc, status};
use crate::{
    gateway::{CallError, Events},
    shim::Call,
    watching::Place,
};

impl ForumRpc {
    /// The events that a request asks for, and the place among all streams that they must hold.
    pub(crate) async fn stream(
        &self,
        request: &Request<v1::EventsRequest>,
    ) -> Result<(Events, Place), Status> {
        let asked = request.get_ref();
        let call = self.reader(request).await?.reads(&asked.forum, &*self.env)?;
        let place = self.watching.enter(call.call.from).ok_or_else(status::crowded)?;
        Ok((self.events(request, call, Some(asked.seat).filter(|seat| *seat != 0)).await?, place))
    }

    async fn events(
        &self,
        request: &Request<v1::EventsRequest>,
        call: Call,
        seat: Option<u64>,
    ) -> Result<Events, Status> {
        let within = asked::within(request.metadata(), self.read_within);
        let cursor = Some(&request.get_ref().cursor)
            .filter(|cursor| !cursor.is_empty())
            .map(|cursor| cursor.parse())
            .transpose();
        let cursor = cursor.map_err(|_| {
            Status::invalid_argument("cursor must be that of a page of messages, or of an event")
        })?;
        answered(within, CallError::Timeout, self.forums.events(call.call, cursor, seat, within)).await
    }
}

#[tonic::async_trait]
impl EventService for ForumRpc {
    type FollowStream = BoxStream<'static, Result<v1::ForumEvent, Status>>;

    async fn follow(
        &self,
        request: Request<v1::EventsRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        let (events, place) = self.stream(&request).await?;
        let each = events.take_until(place.over()).flat_map(move |batch| {
            let _held = &place;
            stream::iter(match batch {
                Ok(batch) => batch.iter().map(|shared| Ok(shared.event.clone())).collect(),
                Err(error) => vec![Err(status::refused(&error))],
            })
        });
        Ok(Response::new(each.chain(stream::once(async { Err(status::over()) })).boxed()))
    }

    async fn poll(&self, request: Request<v1::EventsRequest>) -> Result<Response<v1::EventPage>, Status> {
        let call = self.reader(&request).await?.reads(&request.get_ref().forum, &*self.env)?;
        let first = self.events(&request, call, None).await?.next().await.ok_or_else(status::over)?;
        let mut events: Vec<_> = first
            .map_err(|error| status::refused(&error))?
            .iter()
            .map(|shared| shared.event.clone())
            .collect();
        // The first batch ends with a heartbeat.
        let cursor = events.pop().and_then(|heartbeat| heartbeat.cursor).unwrap_or_default();
        Ok(Response::new(v1::EventPage { events, cursor }))
    }
}
