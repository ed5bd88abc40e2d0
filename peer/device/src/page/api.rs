//! What the page can ask and change.

use std::{sync::Arc, time::Duration};

use axum::{
    Json, Router,
    body::Body as Bytes,
    extract::{Path, Query, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
    routing::{get, post, put},
};
use loop_device_proto::{
    core::{DeviceId, Line, PaperHash},
    wire::ToHub,
};
use serde::Deserialize;
use serde_json::json;
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::view;
use crate::{
    calls::{Answer, Ask, Contact},
    device::Device,
    hubs,
    library::LibraryError,
    pdf::Described,
    profile::Profile,
    room::{Change, Denied, NotNow, RoomId},
    store::StoreError,
    talk::TalkError,
    vault::VaultError,
};

/// How long the page waits for something to change before it asks again.
const WAITS_MAX: Duration = Duration::from_secs(20);

/// Changes of so long are shown together.
const TOGETHER: Duration = Duration::from_millis(100);

/// What is known while requests are answered.
#[derive(Clone)]
struct Page {
    device: Arc<Device>,
    shutdown: CancellationToken,
}

/// Why not, for people.
struct Refusal(StatusCode, String);

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.0, Json(json!({ "error": self.1 }))).into_response()
    }
}

impl From<StoreError> for Refusal {
    fn from(error: StoreError) -> Self {
        Self(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
    }
}

impl From<LibraryError> for Refusal {
    fn from(error: LibraryError) -> Self {
        let status = match error {
            LibraryError::Empty | LibraryError::TooLong | LibraryError::Broken => StatusCode::BAD_REQUEST,
            LibraryError::Disk(_) | LibraryError::Store(_) => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self(status, error.to_string())
    }
}

impl From<TalkError> for Refusal {
    fn from(error: TalkError) -> Self {
        let status = match error {
            TalkError::Denied(_) | TalkError::Revoked => StatusCode::CONFLICT,
            TalkError::Unknown => StatusCode::NOT_FOUND,
            TalkError::Length | TalkError::Reserved | TalkError::Members | TalkError::Full => {
                StatusCode::BAD_REQUEST
            }
            TalkError::Store(_) => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self(status, error.to_string())
    }
}

impl From<VaultError> for Refusal {
    fn from(error: VaultError) -> Self {
        let status = match error {
            VaultError::Short => StatusCode::BAD_REQUEST,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self(status, error.to_string())
    }
}

type Answered<T = StatusCode> = Result<T, Refusal>;

const DONE: Answered = Ok(StatusCode::NO_CONTENT);

fn no_such(what: &str) -> Refusal {
    Refusal(StatusCode::NOT_FOUND, format!("there is no such {what} on this device"))
}

/// All of it.
pub fn routes(device: Arc<Device>, shutdown: CancellationToken) -> Router {
    Router::new()
        .route("/state", get(state))
        .route("/profile", put(register))
        .route("/circle", put(join))
        .route("/passphrase", put(lock))
        .route("/people/{id}", get(contact))
        .route("/network", get(search))
        .route("/papers", post(upload))
        .route("/papers/{hash}", get(file).put(describe).delete(remove))
        .route("/downloads/{hash}", put(fetch).delete(cancel))
        .route("/chats/{id}", put(open_chat))
        .route("/rooms", post(open_room))
        .route("/rooms/{id}", get(said).put(want).post(say).delete(delete_room))
        .route("/rooms/{id}/leave", post(leave))
        .route("/rooms/{id}/members/{device}", put(add_member).delete(remove_member))
        .with_state(Page { device, shutdown })
}

#[derive(Deserialize)]
struct After {
    #[serde(default)]
    after: u64,
}

/// Everything, as soon as it is not what the page has.
async fn state(State(page): State<Page>, Query(After { after }): Query<After>) -> Answered<Response> {
    let mut changes = page.device.pulse.follow();
    if *changes.borrow() == after {
        tokio::select! {
            () = page.shutdown.cancelled() => {}
            _ = timeout(WAITS_MAX, changes.changed()) => sleep(TOGETHER).await,
        }
    }
    let version = *changes.borrow_and_update();
    Ok(Json(view::overview(&page.device, version)?).into_response())
}

async fn register(State(page): State<Page>, Json(profile): Json<Profile>) -> Answered {
    if profile.name.as_str().trim().is_empty() {
        return Err(Refusal(StatusCode::BAD_REQUEST, "colleagues need your name".to_owned()));
    }
    profile.write(&page.device.store)?;
    page.device.hubs.say(&ToHub::Describe(profile.card(page.device.listens.as_deref())));
    page.device.pulse.beat();
    DONE
}

#[derive(Deserialize)]
struct Invited {
    invitation: String,
}

async fn join(State(page): State<Page>, Json(Invited { invitation }): Json<Invited>) -> Answered {
    let joined = hubs::join(&page.device.hubs, &invitation).await;
    joined.map_err(|why| Refusal(StatusCode::BAD_REQUEST, why))?;
    DONE
}

#[derive(Deserialize)]
struct NewPassphrase {
    passphrase: String,
}

/// From the next start on the folder opens with this passphrase only; with none, by itself.
async fn lock(State(page): State<Page>, Json(NewPassphrase { passphrase }): Json<NewPassphrase>) -> Answered {
    let store = page.device.store.clone();
    let lock = move || store.vault().lock(Some(passphrase.as_str()).filter(|said| !said.is_empty()));
    let failed = || Refusal(StatusCode::INTERNAL_SERVER_ERROR, "the passphrase could not be set".to_owned());
    spawn_blocking(lock).await.map_err(|_| failed())??;
    page.device.pulse.beat();
    DONE
}

/// What somebody tells colleagues and no hub.
async fn contact(State(page): State<Page>, Path(id): Path<DeviceId>) -> Answered<Json<Contact>> {
    match page.device.reach.ask(id, &Ask::Profile).await {
        Some((Answer::Profile(contact), _)) => Ok(Json(contact)),
        _ => Err(Refusal(StatusCode::BAD_GATEWAY, "they are not there now; try again later".to_owned())),
    }
}

#[derive(Deserialize)]
struct Sought {
    #[serde(default)]
    query: String,
}

/// Papers of others. There may be so many that it takes a while.
async fn search(State(page): State<Page>, Query(Sought { query }): Query<Sought>) -> Answered<Response> {
    let failed = || Refusal(StatusCode::INTERNAL_SERVER_ERROR, "the search has failed".to_owned());
    let found = spawn_blocking(move || view::found(&page.device, &query)).await.map_err(|_| failed())??;
    Ok(Json(found).into_response())
}

#[derive(Deserialize)]
struct Named {
    name: Line<200>,
}

async fn upload(
    State(page): State<Page>,
    Query(Named { name }): Query<Named>,
    body: Bytes,
) -> Answered<Response> {
    let paper = page.device.library.upload(name.as_str(), body.into_data_stream()).await?;
    Ok((StatusCode::CREATED, Json(paper)).into_response())
}

async fn file(State(page): State<Page>, Path(hash): Path<PaperHash>) -> Answered<Response> {
    let library = page.device.library.clone();
    let paper = library.paper(&hash)?.ok_or_else(|| no_such("paper"))?;
    // One whose file is gone is noticed here: an answer that has begun could only break off.
    if library.chunk(&hash, 0).await.is_none() {
        let why = "the file of this paper is missing or damaged; add it again";
        return Err(Refusal(StatusCode::NOT_FOUND, why.to_owned()));
    }
    // Whatever somebody else has made runs nothing here: it is a file to be saved.
    let headers =
        [(header::CONTENT_TYPE, "application/octet-stream"), (header::CONTENT_DISPOSITION, "attachment")];
    Ok((headers, Bytes::from_stream(library.read(&paper))).into_response())
}

async fn describe(
    State(page): State<Page>,
    Path(hash): Path<PaperHash>,
    Json(Described { title, author, keywords, summary }): Json<Described>,
) -> Answered {
    let mut paper = page.device.library.paper(&hash)?.ok_or_else(|| no_such("paper"))?;
    (paper.title, paper.author, paper.keywords, paper.summary) = (title, author, keywords, summary);
    page.device.library.describe(paper)?;
    DONE
}

async fn remove(State(page): State<Page>, Path(hash): Path<PaperHash>) -> Answered {
    match page.device.library.remove(&hash).await? {
        true => DONE,
        false => Err(no_such("paper")),
    }
}

async fn fetch(State(page): State<Page>, Path(hash): Path<PaperHash>) -> Answered {
    let listed = page.device.memory.papers().remove(&hash);
    let listed = listed.ok_or_else(|| Refusal(StatusCode::NOT_FOUND, "nobody has this paper".to_owned()))?;
    if page.device.library.paper(&hash)?.is_none() {
        page.device.downloads.want(listed.paper)?;
    }
    DONE
}

async fn cancel(State(page): State<Page>, Path(hash): Path<PaperHash>) -> Answered {
    page.device.downloads.cancel(&hash).await?;
    DONE
}

async fn open_chat(State(page): State<Page>, Path(id): Path<DeviceId>) -> Answered<Response> {
    Ok(Json(json!({ "id": page.device.talk.open_chat(id)? })).into_response())
}

#[derive(Deserialize)]
struct NewRoom {
    name: Line<100>,
    members: Vec<DeviceId>,
}

async fn open_room(State(page): State<Page>, Json(new): Json<NewRoom>) -> Answered<Response> {
    let id = page.device.talk.open_room(new.name.as_str(), new.members)?;
    Ok((StatusCode::CREATED, Json(json!({ "id": id }))).into_response())
}

#[derive(Deserialize)]
struct Before {
    before: Option<i64>,
}

async fn said(
    State(page): State<Page>,
    Path(id): Path<RoomId>,
    Query(Before { before }): Query<Before>,
) -> Answered<Response> {
    let said = view::said(&page.device, &id, before)?;
    Ok(Json(said.ok_or_else(|| no_such("conversation"))?).into_response())
}

#[derive(Deserialize)]
struct Said {
    text: String,
}

async fn say(State(page): State<Page>, Path(id): Path<RoomId>, Json(Said { text }): Json<Said>) -> Answered {
    page.device.talk.say(&id, text)?;
    DONE
}

/// Somebody else has begun it; it is to stay.
async fn want(State(page): State<Page>, Path(id): Path<RoomId>) -> Answered {
    page.device.talk.want(&id)?;
    DONE
}

async fn leave(State(page): State<Page>, Path(id): Path<RoomId>) -> Answered {
    match page.device.talk.change(&id, Change::Leave) {
        // Whoever says so twice has left as well.
        Ok(()) | Err(TalkError::Denied(Denied::NotNow(NotNow::Left))) => DONE,
        Err(error) => Err(error.into()),
    }
}

async fn add_member(State(page): State<Page>, Path((id, device)): Path<(RoomId, DeviceId)>) -> Answered {
    match page.device.talk.change(&id, Change::Add(device)) {
        Ok(()) | Err(TalkError::Denied(Denied::IsMember)) => DONE,
        Err(error) => Err(error.into()),
    }
}

async fn remove_member(State(page): State<Page>, Path((id, device)): Path<(RoomId, DeviceId)>) -> Answered {
    page.device.talk.change(&id, Change::Remove(device))?;
    DONE
}

async fn delete_room(State(page): State<Page>, Path(id): Path<RoomId>) -> Answered {
    page.device.talk.change(&id, Change::Delete)?;
    DONE
}
