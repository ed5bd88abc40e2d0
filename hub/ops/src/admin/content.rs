//! Published files: an operator's uploads, and what is made of them in the manifest.
//!
//! Bytes first: they are on peers' disks before anybody commits that they are served.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use loop_hub_fleet::content::{Upload, file_at, hash_of};
use loop_proto::{
    content::{self, ContentHash, FILE_BYTES_MAX, FILES_PER_COMMAND_MAX, PIECE_BYTES_MAX},
    ids::ForumId,
    uploads::{UNNAMED_PATH, UNNAMED_PUBLIC_PATH, UploadName, forum_of_public_path},
    v1::{self, command, upload_content_request::Kind},
};
use loop_raft_store::machine::ContentFile;
use tokio::time::timeout;
use tonic::{Status, Streaming};

use super::{
    changes::{fresh, propose},
    context::AdminContext,
    page::page,
    refusal::Asked,
};

/// Files of one page.
const PAGE: u32 = 1000;
/// Images of one page.
const IMAGES_PAGE: usize = 4096;
/// How long an upload may stand still.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// A page of the manifest.
pub(super) async fn list(
    cx: &AdminContext,
    request: v1::ListContentRequest,
) -> Result<v1::ListContentReply, Status> {
    if !request.without_majority {
        fresh(cx).await?;
    }
    let limit = page(request.limit, PAGE).min(PAGE as usize);
    let mut files: Vec<v1::ContentInfo> = cx.log.read(|state| {
        let all = state.manifest().after(&request.after);
        let wanted = all.filter(|(path, _)| path.starts_with(&request.prefix));
        let connected = |peer| cx.mesh.presence.find(peer).is_some();
        wanted
            .take(limit + 1)
            .map(|(path, file)| v1::ContentInfo {
                entry: Some(file.to_wire(path)),
                holders_connected: file.holders.iter().filter(|peer| connected(**peer)).count() as u32,
            })
            .collect()
    });
    let more = files.len() > limit;
    files.truncate(limit);
    Ok(v1::ListContentReply { files, more })
}

/// A page of the shared images, as far as this hub has applied the log: a backup must work without a majority, too.
pub(super) fn images(cx: &AdminContext, request: v1::ListImagesRequest) -> v1::ListImagesReply {
    let (all, state) = cx.log.read(|state| (state.uploads().clone(), state.holders_only()));
    let mut later = all.after(request.after.as_ref().map(UploadName::of_wire));
    let images = later
        .by_ref()
        .take(IMAGES_PAGE)
        .map(|(name, image)| v1::Upload {
            small: Some(as_served(&image.small)),
            large: Some(as_served(&image.large)),
            public: !state.is_restricted(image),
            ..image.to_wire(name)
        })
        .collect();
    v1::ListImagesReply { images, more: later.next().is_some() }
}

/// Describes the bytes that [`read`] returns for a file of an image.
fn as_served(file: &ContentFile) -> v1::UploadFile {
    v1::UploadFile {
        sha256: file.served_hash().to_bytes(),
        size: file.served_size(),
        plain_sha256: Bytes::new(),
        ..file.to_image()
    }
}

/// The bytes of a published file or a shared image.
pub(super) async fn read(cx: &AdminContext, path: &str) -> Result<v1::ReadContentReply, Status> {
    let find = || cx.log.read(|state| file_at(state, path).cloned());
    // A backup leaves out what is not found, so this hub must not be behind when it says that.
    if find().is_none() {
        fresh(cx).await?;
    }
    let file = find().ok_or_else(|| Status::not_found("nothing is served at this path"))?;
    let data = cx.content.fetch_plain(path, &file).await;
    Ok(v1::ReadContentReply {
        data: data
            .map_err(|_| Status::failed_precondition("no connected peer has a good copy of the file"))?,
    })
}

/// An image that was public in a backup goes straight to volunteers, unless its forum is confined or closed here.
async fn path_of_public_image(cx: &AdminContext, forum_id: u32) -> Result<&'static str, Status> {
    fresh(cx).await?;
    let is_open = cx.log.read(|state| {
        ForumId::new(forum_id)
            .and_then(|id| state.forum(id))
            .is_some_and(|forum| !state.is_confined(forum) && state.is_open_to_all(forum))
    });
    Ok(if is_open { UNNAMED_PUBLIC_PATH } else { UNNAMED_PATH })
}

/// Takes one file and hands it to peers.
pub(super) async fn upload(
    cx: &AdminContext,
    mut incoming: Streaming<v1::UploadContentRequest>,
) -> Result<v1::UploadContentReply, Status> {
    let Some(Kind::Head(head)) = next(&mut incoming).await? else {
        return Err(Status::invalid_argument("an upload begins with its head"));
    };
    // Images of a backup come under these paths, and get their own when they are restored.
    let public_in = forum_of_public_path(&head.path);
    if head.path != UNNAMED_PATH && public_in.is_none() {
        check_path(cx, &head.path)?;
    }
    let hash = ContentHash::from_bytes(&head.sha256);
    let hash = hash.ok_or_else(|| Status::invalid_argument("a SHA-256 has 32 bytes"))?;
    if head.size > FILE_BYTES_MAX {
        return Err(Status::invalid_argument(format!(
            "{} has {} bytes, and a published file has at most {FILE_BYTES_MAX}",
            head.path, head.size
        )));
    }
    let _place = cx.content.enter_upload().ok_or_else(|| {
        Status::resource_exhausted("this hub takes several uploads already: try again in a moment")
    })?;
    let size = head.size as usize;
    let mut body = BytesMut::with_capacity(size);
    while let Some(kind) = next(&mut incoming).await? {
        let Kind::Data(data) = kind else { return Err(Status::invalid_argument("a second head")) };
        if data.len() > PIECE_BYTES_MAX || body.len() + data.len() > size {
            return Err(Status::invalid_argument("more bytes than the head has announced"));
        }
        body.extend_from_slice(&data);
    }
    if body.len() != size || hash_of(&body) != hash {
        return Err(Status::invalid_argument(format!(
            "the bytes of {} are not those of the hash that was announced: was the file changed meanwhile? Publish again",
            head.path
        )));
    }
    let path = match public_in {
        Some(forum_id) => path_of_public_image(cx, forum_id).await?.to_owned(),
        None => head.path,
    };
    let form = cx.content.stored_form(Upload { path, hash, body: body.freeze() });
    if form.plain_hash.is_some() && !head.reads_stored_file {
        return Err(Status::failed_precondition(
            "this server encrypts private images, which this version of hubctl cannot restore: upgrade hubctl",
        ));
    }
    let holders = cx.content.hand_out(&form.upload).await;
    if holders.is_empty() {
        return Err(Status::failed_precondition(format!(
            "no peer has taken {}, so nobody could serve it: the peers are away (`hubctl peers`), have no room (--content-mib, or \
             a hub's --anchor-disk-mib), or their disks do not answer; the hub's log says which",
            form.upload.path
        )));
    }
    let stored = form.held_by(&holders);
    Ok(v1::UploadContentReply { holders: stored.holders.clone(), stored: Some(stored) })
}

/// Commits what was uploaded.
pub(super) async fn publish(
    cx: &AdminContext,
    request: v1::PublishContentRequest,
) -> Result<v1::PublishContentReply, Status> {
    let mut entries = request.entries;
    check_number(entries.len())?;
    for entry in &mut entries {
        check_path(cx, &entry.path)?;
        entry.set_type(content::type_of(&entry.path));
    }
    let files = entries.len();
    let body = command::Body::PublishContent(v1::PublishContent { entries });
    propose(cx, cx.log.new_request(), body, Asked::Publish, None).await?;
    tracing::info!(files, "an operator has published files");
    Ok(v1::PublishContentReply {})
}

/// Takes paths out of the manifest: all of them, or none if one is not in it.
pub(super) async fn remove(
    cx: &AdminContext,
    request: v1::RemoveContentRequest,
) -> Result<v1::RemoveContentReply, Status> {
    check_number(request.paths.len())?;
    fresh(cx).await?;
    let unknown = |path: &&String| cx.log.read(|state| state.manifest().get(path).is_none());
    if let Some(path) = request.paths.iter().find(unknown) {
        return Err(Status::not_found(format!(
            "nothing is published at {path}, so nothing was removed; `hubctl static list` shows what is"
        )));
    }
    let files = request.paths.len();
    let body = command::Body::RemoveContent(v1::RemoveContent { paths: request.paths });
    propose(cx, cx.log.new_request(), body, Asked::Publish, None).await?;
    tracing::info!(files, "an operator has removed published files");
    Ok(v1::RemoveContentReply {})
}

async fn next(incoming: &mut Streaming<v1::UploadContentRequest>) -> Result<Option<Kind>, Status> {
    let message = timeout(IDLE_MAX, incoming.message()).await;
    let message = message.map_err(|_| Status::deadline_exceeded("the upload stands still"))??;
    message
        .map(|message| message.kind.ok_or_else(|| Status::invalid_argument("an empty message")))
        .transpose()
}

fn check_path(cx: &AdminContext, path: &str) -> Result<(), Status> {
    if !content::is_path(path) {
        return Err(Status::invalid_argument(format!(
            "{path:?} is no path to publish at: it begins with `/`, has at most {} bytes, and no part of it is empty, \
             begins with a dot or has a backslash",
            content::PATH_BYTES_MAX
        )));
    }
    if (cx.is_reserved_path)(path) {
        return Err(Status::invalid_argument(format!(
            "{path} is answered by the hubs themselves, so a file there would never be seen: rename it, or publish \
             with --prefix"
        )));
    }
    Ok(())
}

fn check_number(files: usize) -> Result<(), Status> {
    if (1..=FILES_PER_COMMAND_MAX).contains(&files) {
        return Ok(());
    }
    Err(Status::invalid_argument(format!("between 1 and {FILES_PER_COMMAND_MAX} files at a time")))
}
