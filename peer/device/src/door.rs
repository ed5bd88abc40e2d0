//! The port at which other devices ask directly, and programs that were made for p2p-academics. The latter get papers, which are for
//! everybody, and what the owner tells whoever asks. They cannot say who they are, so a device in a circle refuses them.
//!
//! Anybody may connect, within the bounds of `strangers`.

use std::{pin::pin, sync::Arc, time::Duration};

use axum::{Extension, Router, body::Body, extract::State, http::StatusCode, routing::post};
use hyper::server::conn::http1;
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use loop_device_proto::wire::MESSAGE_BYTES_MAX;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::Semaphore,
    time::{sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    answers::Answers,
    direct_calls::PATH,
    sockets,
    strangers::{Place, Places, STAYS_MAX, question},
};

/// How long a connection may be there without a question.
const SILENT_MAX: Duration = Duration::from_secs(30);

/// How long a connection that must end may take for its last answer.
const LEAVES_WITHIN: Duration = Duration::from_secs(5);

/// Questions that are answered at once.
const AT_ONCE: usize = 64;

/// How long one may wait for its turn.
const WAITS_MAX: Duration = Duration::from_secs(3);

/// After an error, mostly too many open files, looking again at once would only burn the processor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

struct Door {
    answers: Arc<Answers>,
    turns: Semaphore,
}

/// Answers until `shutdown`.
pub async fn serve(listener: TcpListener, answers: Arc<Answers>, shutdown: CancellationToken) {
    let door = Arc::new(Door { answers: answers.clone(), turns: Semaphore::new(AT_ONCE) });
    let router = Router::new().route(PATH, post(answer)).with_state(door).merge(sockets::routes(answers));
    let (places, connections) = (Arc::new(Places::default()), TaskTracker::new());
    loop {
        let accepted = tokio::select! {
            () = shutdown.cancelled() => break,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, from)) => {
                if let Some(place) = places.take(from.ip()) {
                    connections.spawn(connection(stream, place, router.clone(), shutdown.clone()));
                }
            }
            Err(error) => {
                tracing::debug!(%error, "colleagues cannot connect directly now");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    connections.close();
    connections.wait().await;
}

async fn connection(stream: TcpStream, place: Place, router: Router, shutdown: CancellationToken) {
    let mut protocol = http1::Builder::new();
    protocol.timer(TokioTimer::new()).header_read_timeout(SILENT_MAX);
    // What becomes a WebSocket keeps its place, and is no longer served here.
    let service = TowerToHyperService::new(router.layer(Extension(Arc::new(place))));
    let mut connection = pin!(protocol.serve_connection(TokioIo::new(stream), service).with_upgrades());
    // How a connection ends is its other side's affair.
    tokio::select! {
        _ = connection.as_mut() => return,
        () = sleep(STAYS_MAX) => {}
        () = shutdown.cancelled() => {}
    }
    connection.as_mut().graceful_shutdown();
    let _ = timeout(LEAVES_WITHIN, connection).await;
}

async fn answer(State(door): State<Arc<Door>>, body: Body) -> Result<Vec<u8>, StatusCode> {
    let question = question(body, MESSAGE_BYTES_MAX).await?;
    let turn = timeout(WAITS_MAX, door.turns.acquire()).await;
    let _turn = turn.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?;
    door.answers.answer(&question).await.ok_or(StatusCode::NOT_FOUND)
}

#[cfg(test)]
mod tests {
    use loop_device_proto::{
        circle::{Notice, Standing},
        core::Line,
    };

    use super::*;
    use crate::{
        calls::{Ask, encode},
        circle::Membership,
        keys::Keys,
        tests::{device, online},
    };

    #[tokio::test]
    async fn in_a_circle_only_members_get_an_answer_and_only_once_the_hubs_were_asked_for_bans() {
        let folder = tempfile::tempdir().unwrap();
        let (ann, hubs) = device(&folder);
        let listener = crate::environment::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
        let url = format!("http://{}{PATH}", listener.local_addr().unwrap());
        tokio::spawn(serve(listener, ann.clone(), CancellationToken::new()));
        let callers = [1, 2, 3].map(|n| Keys::new(&[n; 32]));
        let answered = async || {
            let mut answered = Vec::new();
            for caller in &callers {
                let (question, _) = caller.seal(&ann.keys.id(), &encode(&Ask::Profile, &[])).unwrap();
                let request = reqwest::Client::builder().no_proxy().build().unwrap().post(&url);
                answered.push(request.body(question).send().await.unwrap().status().is_success());
            }
            answered
        };
        assert_eq!(answered().await, [true; 3]);

        let standings = [(&callers[0], false), (&callers[1], true)].map(|(caller, is_banned)| {
            let mut standing = Standing::default();
            (standing.name, standing.is_banned) = (Some(Line::fit("Bob")), is_banned);
            Notice::Device(caller.id(), standing)
        });
        let membership =
            Membership { hub: "hub:1".into(), code: "code".into(), others: vec![], are_near: false };
        hubs.circle().join(membership, &standings).unwrap();
        assert_eq!(answered().await, [false; 3]);
        let _said = hubs.meet(online(callers[2].id(), None));
        assert_eq!(answered().await, [true, false, false]);
        assert!(hubs.online().is_empty(), "a hub that lists a stranger is not believed");
        hubs.lose_all(false);
        assert_eq!(answered().await, [false; 3]);
        hubs.lose_all(true);
        assert_eq!(answered().await, [true, false, false]);
    }
}
