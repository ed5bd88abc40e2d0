//! The routes that the demonstration's page calls. The admin token stays in the launcher.

use std::{fmt::Display, sync::Arc};

use axum::{
    Json, Router,
    extract::{DefaultBodyLimit, State},
    http::StatusCode,
    routing::{get, post},
};
use loop_proto::v1::PeerState;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::{
    control::{Action, Processes},
    hubs::Hubs,
    samples::{Desk, FORUM, Samples, TRUSTED_PEER},
};

/// An order names one process or peer.
const BODY_BYTES_MAX: usize = 1024;

/// What the routes work with.
pub struct Context {
    pub hubs: Hubs,
    pub processes: Processes,
    pub samples: Samples,
    /// Orders for peers take turns, so that two tabs cannot drain two peers.
    pub peer_orders: Mutex<()>,
}

type Refusal = (StatusCode, String);
type Reply = Result<Json<Value>, Refusal>;

#[derive(Deserialize)]
struct ProcessOrder {
    name: String,
}

#[derive(Deserialize)]
struct PeerOrder {
    peer: u32,
}

pub fn routes(context: Context) -> Router {
    Router::new()
        .route("/api/state", get(state))
        .route("/api/stop", post(|cx, order| order_process(cx, order, Action::Stop)))
        .route("/api/start", post(|cx, order| order_process(cx, order, Action::Start)))
        .route("/api/drain", post(drain))
        .route("/api/resume", post(resume))
        .route("/api/question", get(question).post(ask_again))
        .route("/api/inbox", post(enter_inbox))
        .route("/api/dashboard", post(enter_dashboard))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(Arc::new(context))
}

/// Describes the system. `summary` and `forum` are null while no hub tells of them.
async fn state(State(cx): State<Arc<Context>>) -> Json<Value> {
    let (summary, forum) = tokio::join!(cx.hubs.read_dashboard("/api/summary", None), sample_forum(&cx.hubs));
    let desk = cx.samples.desk.as_ref();
    Json(json!({
        "summary": summary,
        "forum": forum,
        "forum_name": FORUM,
        "processes": cx.processes.list(),
        "hub": format!("http://{}", cx.hubs.home()),
        "desk": desk.map(|desk| json!({ "id": desk.id(), "pass": desk.pass, "peer": TRUSTED_PEER })),
        "missing": cx.samples.note.as_ref().filter(|_| desk.is_none()),
    }))
}

async fn sample_forum(hubs: &Hubs) -> Option<Value> {
    let reply = hubs.read_dashboard("/api/forum", Some(format!("name={FORUM}"))).await?;
    reply.pointer("/forums/0").cloned()
}

async fn order_process(
    State(cx): State<Arc<Context>>,
    Json(order): Json<ProcessOrder>,
    action: Action,
) -> Reply {
    cx.processes.order(action, order.name).await.map_err(|why| (StatusCode::CONFLICT, why))?;
    Ok(Json(json!({})))
}

/// Drains a peer, unless one is draining already. The page may not know that yet, because its summary can be seconds old.
async fn drain(State(cx): State<Arc<Context>>, Json(order): Json<PeerOrder>) -> Reply {
    let _turn = cx.peer_orders.lock().await;
    if draining_peers(&cx).await?.is_empty() {
        cx.hubs.admin.set_peer_state(order.peer, PeerState::Draining).await.map_err(failed)?;
    }
    Ok(Json(json!({})))
}

/// Ends all drains.
async fn resume(State(cx): State<Arc<Context>>) -> Reply {
    let _turn = cx.peer_orders.lock().await;
    for peer in draining_peers(&cx).await? {
        cx.hubs.admin.set_peer_state(peer, PeerState::Active).await.map_err(failed)?;
    }
    Ok(Json(json!({})))
}

async fn draining_peers(cx: &Context) -> Result<Vec<u32>, Refusal> {
    let peers = cx.hubs.admin.peers().await.map_err(failed)?;
    Ok(peers.iter().filter(|peer| peer.state() == PeerState::Draining).map(|peer| peer.peer_id).collect())
}

async fn question(State(cx): State<Arc<Context>>) -> Reply {
    let is_answered = desk(&cx)?.is_answered(&cx.hubs).await.map_err(failed)?;
    Ok(Json(json!({ "is_answered": is_answered })))
}

async fn ask_again(State(cx): State<Arc<Context>>) -> Reply {
    desk(&cx)?.ask_again(&cx.hubs).await.map_err(failed)?;
    Ok(Json(json!({})))
}

async fn enter_inbox(State(cx): State<Arc<Context>>) -> Reply {
    let desk = desk(&cx)?;
    let session = desk.log_in(&cx.hubs).await.map_err(failed)?;
    let place = desk.inbox_place(&cx.hubs, &session).await.map_err(failed)?;
    let link = format!("http://localhost:{}/sites#{place}", cx.hubs.home().port());
    Ok(Json(json!({ "link": link, "session": session })))
}

async fn enter_dashboard(State(cx): State<Arc<Context>>) -> Reply {
    let link = cx.hubs.home_admin().login_link().await.map_err(failed)?;
    Ok(Json(json!({ "link": link })))
}

fn desk(cx: &Context) -> Result<&Desk, Refusal> {
    cx.samples
        .desk
        .as_ref()
        .ok_or_else(|| (StatusCode::NOT_FOUND, "This system has no sample desk.".to_owned()))
}

fn failed(why: impl Display) -> Refusal {
    (StatusCode::SERVICE_UNAVAILABLE, format!("That did not work: {why}."))
}
