//! HTTP for browsers that look for others: who may come in, and the change to a WebSocket. Whoever stands before `/assist` has made sure
//! that no page of another site asks with the session that a browser has here.

use std::{net::IpAddr, sync::Arc};

use bytes::Bytes;
use http::{
    HeaderValue, Request, Response, StatusCode,
    header::{CACHE_CONTROL, RETRY_AFTER},
};
use http_body_util::Full;
use hyper::body::Incoming;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_util::sync::CancellationToken;

use crate::{
    hall::{BanCheck, Hall, Place, Reader},
    readers::Newcomer,
    session::{self, Party},
    strangers::Strangers,
};

type Answer = Response<Full<Bytes>>;

/// Serves `/assist`, and fugitive's own client. Cheap to clone.
#[derive(Clone)]
pub struct Door {
    hall: Arc<Hall>,
    strangers: Arc<Strangers>,
    shutdown: CancellationToken,
}

impl Door {
    /// The door to this hall, open until `shutdown`.
    pub fn new(hall: Arc<Hall>, shutdown: CancellationToken) -> Self {
        Self { hall, strangers: Arc::default(), shutdown }
    }

    /// Answers one request of somebody who wants to meet readers of a forum, and comes from this address, if that can be counted.
    /// They may be banned, now or while they are connected.
    pub async fn answer(
        &self,
        request: Request<Incoming>,
        reader: Reader,
        from: Option<IpAddr>,
        is_banned: BanCheck,
    ) -> Answer {
        let (accepted, place) = match self.accept(&request, from) {
            Ok(accepted) => accepted,
            Err(status) => return refusal(status),
        };
        if !self.hall.admits(&reader, &is_banned).await {
            return refusal(StatusCode::FORBIDDEN);
        }
        let hall = self.hall.clone();
        self.begin(request, place, move || Newcomer::enter(hall, reader, from, is_banned));
        accepted
    }

    /// Answers one request of fugitive's own client, which meets whoever comes next.
    pub fn answer_stranger(&self, request: Request<Incoming>, from: Option<IpAddr>) -> Answer {
        match self.accept(&request, from) {
            Ok((accepted, place)) => {
                let (strangers, unread_max) = (self.strangers.clone(), self.hall.settings.unread_max);
                self.begin(request, place, move || strangers.enter(unread_max));
                accepted
            }
            Err(status) => refusal(status),
        }
    }

    fn accept(
        &self,
        request: &Request<Incoming>,
        from: Option<IpAddr>,
    ) -> Result<(Answer, Place), StatusCode> {
        let accepted = create_response_with_body(request, Full::default);
        let accepted = accepted.map_err(|_| StatusCode::UPGRADE_REQUIRED)?;
        Ok((accepted, self.hall.take_place(from).ok_or(StatusCode::SERVICE_UNAVAILABLE)?))
    }

    /// Serves the WebSocket that follows, with whoever `enters` then.
    fn begin<P: Party + 'static>(
        &self,
        mut request: Request<Incoming>,
        place: Place,
        enters: impl FnOnce() -> P + Send + 'static,
    ) {
        let upgrade = hyper::upgrade::on(&mut request);
        let (hall, shutdown) = (self.hall.clone(), self.shutdown.clone());
        tokio::spawn(async move {
            // Fails if the connection ends first, or if its server has no place for one that lasts.
            if let Ok(upgraded) = upgrade.await {
                session::serve(&hall.settings, enters(), upgraded, shutdown).await;
            }
            drop(place);
        });
    }
}

fn refusal(status: StatusCode) -> Answer {
    let mut answer = Response::new(Full::default());
    *answer.status_mut() = status;
    answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    if status == StatusCode::SERVICE_UNAVAILABLE {
        answer.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("5"));
    }
    answer
}
