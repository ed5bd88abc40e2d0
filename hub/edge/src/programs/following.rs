//! `EventService`: the events of a forum or a site, as a stream, or polled.

use futures::stream::{self, BoxStream, StreamExt};
use loop_proto::v1::{self, event_service_server::EventService};
use tonic::{Request, Response, Status};

use super::{
    asked::{self, Caller},
    service::ForumRpc,
    status,
};
use crate::{
    ask::in_time,
    gateway::{CallError, Events, FromReply, Query, SiteCall, SiteQuery, SiteVisitor},
    watching::Place,
};

impl ForumRpc {
    /// The events that a request asks for, and the place among all streams that they must hold.
    pub(crate) async fn stream(
        &self,
        request: &Request<v1::EventsRequest>,
    ) -> Result<(Events, Place), Status> {
        let caller = self.reader(request).await?;
        let place = self.watching.enter(caller.client().from).ok_or_else(status::crowded)?;
        Ok((
            self.events(request, &caller, Some(request.get_ref().seat).filter(|seat| *seat != 0)).await?,
            place,
        ))
    }

    async fn events(
        &self,
        request: &Request<v1::EventsRequest>,
        caller: &Caller,
        seat: Option<u64>,
    ) -> Result<Events, Status> {
        let v1::EventsRequest { forum, cursor, site, .. } = request.get_ref();
        let cursor =
            Some(cursor).filter(|cursor| !cursor.is_empty()).map(|cursor| cursor.parse()).transpose();
        let cursor = cursor.map_err(|_| {
            Status::invalid_argument("cursor must be that of a page of messages, or of an event")
        })?;
        if forum.is_empty() == site.is_empty() {
            return Err(Status::invalid_argument("give either `forum` or `site`"));
        }
        if site.is_empty() {
            return self.ask(request, caller.reads(forum, Query::Events { cursor, seat }, &*self.env)?).await;
        }
        let visitor = SiteVisitor {
            session_id: caller.session_key(),
            next_session_id: String::new(),
            from: caller.client().from,
            is_local: caller.client().is_local,
        };
        let within = asked::within(request.metadata(), self.read_within);
        let request = v1::SiteRequest { site: site.clone(), ..Default::default() };
        let call = SiteCall { request, visitor: Some(visitor), base_url: String::new() };
        in_time(self.forums.site(call, SiteQuery::Events(cursor), within), within, CallError::Timeout)
            .await
            .map(Events::from_reply)
            .map_err(|error| status::of_site(&error))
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
        let caller = self.reader(&request).await?;
        let first = self.events(&request, &caller, None).await?.next().await.ok_or_else(status::over)?;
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
