//! An AtomJump server or a backup that becomes part of the group, piece by piece, as hubctl hands it over.
//!
//! Nothing is kept here between two pieces: what has to be known for the next one, the caller brings along. So any hub can go on, and a
//! piece whose answer was lost may come again.

mod ciphertexts;
mod details;
mod erased;
mod forums;
mod id_ranges;
mod ids;
mod merge;
mod moving;
mod pace;
mod people;
mod piece;
mod reclaim;
mod rejoin;
mod rows;
mod sites;
mod tombstones;

use loop_proto::v1::{self, import_part::Kind as Part};
use loop_raft_store::machine::HubState;
use prost::Message;
use tonic::Status;

pub(super) use self::reclaim::lacks_saved_messages;
use self::{
    pace::let_peers_catch_up,
    piece::{FULL, Import, damaged},
};
use super::{context::AdminContext, reminders::note_move};

fn check_room(cx: &AdminContext) -> Result<(), Status> {
    if cx.log.is_short_of_disk() {
        return Err(Status::resource_exhausted(
            "hubs are short of disk space: give those room that `hubctl status` names",
        ));
    }
    if cx.log.read(is_full) {
        return Err(Status::resource_exhausted(FULL));
    }
    Ok(())
}

/// Takes back messages that a recovery has lost.
pub(super) async fn reclaim(cx: &AdminContext, asked: v1::ReclaimRequest) -> Result<v1::ImportReply, Status> {
    check_room(cx)?;
    let_peers_catch_up(cx).await;
    reclaim::take(cx, asked).await
}

fn decode(cx: &AdminContext, asked: v1::ImportRequest) -> Result<(Import<'_>, Part), Status> {
    let part = v1::ImportPart::decode(asked.part).ok().and_then(|part| part.kind).ok_or_else(damaged)?;
    let state = v1::ImportState::decode(asked.state).map_err(|_| damaged())?;
    Ok((Import { cx, state, opened: None, notes: Vec::new() }, part))
}

/// Says which images of a piece would be taken.
pub(super) async fn select_images(
    cx: &AdminContext,
    asked: v1::ImportRequest,
) -> Result<v1::RestoreUploads, Status> {
    let (import, Part::Images(images)) = decode(cx, asked)? else { return Err(damaged()) };
    import.select_images(images).await
}

/// Takes some of a backup's details.
pub(super) async fn details(
    cx: &AdminContext,
    asked: v1::RestoreDetailsRequest,
) -> Result<v1::RestoreDetailsReply, Status> {
    let state = v1::ImportState::decode(asked.state).map_err(|_| damaged())?;
    let import = Import { cx, state, opened: None, notes: Vec::new() };
    import.details(asked.details.unwrap_or_default()).await?;
    Ok(v1::RestoreDetailsReply {})
}

/// Takes a piece.
pub(super) async fn import(cx: &AdminContext, asked: v1::ImportRequest) -> Result<v1::ImportReply, Status> {
    check_room(cx)?;
    let (mut import, part) = decode(cx, asked)?;
    let left_out = match part {
        Part::Survey(head) => return import.survey(head).await,
        Part::Head(head) => import.head(head).await?,
        Part::Rows(rows) => {
            let_peers_catch_up(cx).await;
            import.peers_rows(rows).await?
        }
        Part::Account(account) => import.account(account).await?,
        Part::Forum(forum) => import.forum(forum).await?,
        Part::Owner(user) => import.owner(user).await?,
        Part::Peer(peer) => import.peer(peer).await?,
        Part::MigrationHead(head) => import.keep_ids(head).await?,
        Part::Sessions(sessions) => import.sessions(sessions).await?,
        Part::Sites(sites) => import.sites(sites).await?,
        Part::Images(images) => import.images(images).await?,
        Part::Visitors(sessions) => import.visitors(sessions).await?,
        Part::Tombstones(page) => import.tombstones(page).await?,
        Part::Withdrawal(part) => import.withdraw(part).await?,
        Part::Rejoin(after) => import.rejoin(after).await?,
        Part::End(_) => import.end().await?,
        Part::MoveHead(head) => import.begin_move(head).await?,
        Part::MovedAccount(account) => import.moved_account(account).await?,
        Part::MovedForum(forum) => import.moved_forum(forum).await?,
        Part::MovedMessages(messages) => import.moved_messages(messages).await?,
        Part::MoveEnd(_) => note_move(cx, false).await.map(|()| None)?,
        Part::HasConfined(_) => {
            return Err(Status::failed_precondition(
                "this backup has confined forums: restore it with the hubctl of the hubs' version",
            ));
        }
    };
    let Import { state, opened, notes, .. } = import;
    Ok(v1::ImportReply {
        state: state.encode_to_vec().into(),
        totals: state.totals,
        left_out: left_out.unwrap_or_default(),
        forum: opened,
        notes,
        ..Default::default()
    })
}

/// Whether the log takes no rows of old now. Looked at before anything is done: half of a piece would be done anew with each try.
fn is_full(state: &HubState) -> bool {
    let (held, bounds) = (state.counts(), state.bounds());
    held.records as u64 > bounds.records_max || held.records_bytes > bounds.records_bytes_max
}
