//! Adopts the images of an AtomJump server: finds the messages that show them, and makes their files uploads under the old names.

use std::{collections::BTreeSet, time::Duration};

use loop_hub_consensus::log::ProposeError;
use loop_hub_fleet::integrity::Checker;
use loop_proto::{
    ids::ForumId,
    uploads::UploadName,
    v1::{self, RejectionCode, extension::Command},
};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;
use tonic::Status;

use super::{
    changes::{forum_id, fresh, fresh_once_founded},
    checks::if_readable,
    context::AdminContext,
};
use crate::agreement::TRIED_FOR;

/// A request begins no further page after this time, so that it ends well before hubctl stops waiting.
const SEARCHED_FOR: Duration = Duration::from_secs(2);
/// It does not begin one with so many images either.
const FOUND_ENOUGH: usize = 10_000;

/// Reads some pages of a forum, and returns the images in them that the hubs do not have.
pub(super) async fn find(
    cx: &AdminContext,
    request: v1::FindImagesRequest,
) -> Result<v1::FindImagesReply, Status> {
    let forum = forum_id(request.forum_id)?;
    fresh_once_founded(cx).await?;
    let serving = cx.log.read(|state| state.forum(forum).map(|forum| Vec::from_iter(forum.serving())));
    let Some(serving) = serving else { return Ok(v1::FindImagesReply::default()) };

    let until = Instant::now() + SEARCHED_FOR;
    let mut checker = Checker::new(&cx.log, &cx.mesh, forum);
    let mut reply = v1::FindImagesReply { next: request.after, ..Default::default() };
    for peer in serving {
        while let Some((rows, through)) = if_readable(checker.intact_page(peer, reply.next).await)? {
            cx.log.read(|state| reply.images.extend(rows.iter().flat_map(|row| lacking(state, forum, row))));
            reply.next = if through == u32::MAX { 0 } else { through };
            if reply.next == 0 || reply.images.len() >= FOUND_ENOUGH || Instant::now() >= until {
                return Ok(reply);
            }
        }
    }
    Ok(v1::FindImagesReply { is_unreachable: true, ..reply })
}

/// Returns the images of an AtomJump server that a message shows, and that the hubs do not have.
fn lacking(state: &HubState, forum: ForumId, row: &v1::MessageStored) -> Vec<v1::ShownImage> {
    // AtomJump may have kept the address only in the markup.
    let named = UploadName::each_in(&row.text).chain(UploadName::each_in(&row.html)).map(|(name, _)| name);
    let imported = named.filter(|name| name.is_imported() && !name.is_document);
    let names: BTreeSet<_> = imported.filter(|name| state.uploads().upload(*name).is_none()).collect();
    let is_public = || {
        let is_open =
            state.forum(forum).is_some_and(|forum| !state.is_confined(forum) && state.is_open_to_all(forum));
        is_open && row.whisper_to_address.is_empty()
    };
    let shown = names.into_iter().filter(|_| loop_atomjump::import::is_shown(row));
    shown
        .map(|name| v1::ShownImage { name: Some(name.to_wire()), message_id: row.id, is_public: is_public() })
        .collect()
}

pub(super) async fn adopt(
    cx: &AdminContext,
    images: v1::AdoptImages,
) -> Result<v1::AdoptImagesReply, Status> {
    fresh_once_founded(cx).await?;
    let mut names: Vec<_> = images.images.iter().filter_map(|image| image.upload.as_ref()?.name).collect();
    cx.log.propose(Command::AdoptImages(images), TRIED_FOR).await.map_err(|error| match &error {
        ProposeError::Rejected(no) if no.code() == RejectionCode::Full => Status::failed_precondition(
            "there are more images than these hubs may hold: raise the limit with `hubctl bounds set images=…`, and run this again",
        ),
        ProposeError::Rejected(_) => Status::failed_precondition(format!("the images were not taken ({error}): run this again")),
        _ => Status::unavailable(error.to_string()),
    })?;
    fresh(cx).await?;
    cx.log.read(|state| names.retain(|name| state.uploads().upload(UploadName::of_wire(name)).is_none()));
    Ok(v1::AdoptImagesReply { skipped: names })
}
