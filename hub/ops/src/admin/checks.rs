//! Checks all copies of a forum or file, decides whether a bad one is repaired or replaced, and tells the health report what stays wrong.

use std::time::Duration;

use futures::future::join_all;
use loop_hub_fleet::{
    content::file_at,
    integrity::{CheckError, Checker},
    leader::take_away,
    placement::balance::Fault,
};
use loop_proto::{
    ids::{ForumId, PeerId},
    uploads::{UploadName, Variant},
    v1,
};
use loop_raft_store::machine::{ContentFile, Manifest, Peer, Replica, Uploads};
use tokio::time::{Instant, timeout};
use tonic::Status;

use super::{changes::fresh, context::AdminContext, reminders, verify::verify};
use crate::agreement::TRIED_FOR;

/// A copy with more wrong messages is made anew, so that one peer cannot have whole forums written into the log.
const REPAIRED_IN_PLACE_MAX: u64 = 512;
/// A reply about files is sent after this time or number, so that its caller can show progress.
const FILES_PAGE: (Duration, u64) = (Duration::from_secs(2), 1000);
const DIGESTS_WITHIN_MS: u32 = 60_000;
/// A peer gets this long to check its search index, and a millisecond more for each message of the forum.
const INDEX_WITHIN_MS: u64 = 30_000;

pub(super) async fn forum(
    cx: &AdminContext,
    forum: ForumId,
    repairs: bool,
) -> Result<v1::ForumCheck, Status> {
    fresh(cx).await?;
    let held = cx
        .log
        .read(|state| state.forum(forum).map(|forum| (Vec::from_iter(forum.serving()), forum.gap.is_some())));
    let (serving, has_gap) = held.ok_or_else(|| status_of(&CheckError::Closed))?;
    let mut check = v1::ForumCheck { has_gap, ..Default::default() };
    if has_gap {
        return Ok(check);
    }
    let mut checker = Checker::new(&cx.log, &cx.mesh, forum);
    for peer in &serving {
        let report = if_readable(checker.inspect(*peer).await)?;
        let (answered, report) = (report.is_some(), report.unwrap_or_default());
        let (peer_id, wrong, unverified) = (peer.get(), report.wrong, report.unverified);
        check.replicas.push(v1::ReplicaCheck { peer_id, answered, wrong, unverified, ..Default::default() });
    }
    if repairs && check.replicas.iter().any(|copy| copy.answered) {
        repair(cx, forum, &serving, &mut check).await?;
        if check.lost == 0 && check.replicas.iter().filter(|copy| copy.answered && !copy.replaced).count() > 1
        {
            compare_digests(cx, forum, &mut check).await?;
        }
        // After the repairs, because a damaged row also differs from an intact index.
        let kept =
            serving.iter().zip(&mut check.replicas).filter(|(_, copy)| copy.answered && !copy.replaced);
        join_all(kept.map(|(peer, copy)| check_index(cx, forum, *peer, copy))).await;
        cx.health.damage.lock().note_forum(forum, &check);
        // Its undecryptable messages may have been deleted since.
        reminders::review_unreadable(cx, forum).await?;
    }
    Ok(check)
}

async fn repair(
    cx: &AdminContext,
    forum: ForumId,
    serving: &[PeerId],
    check: &mut v1::ForumCheck,
) -> Result<(), Status> {
    let is_confirmed = |peer: PeerId| {
        cx.log.read(|state| state.forum(forum)?.replica(peer).map(Replica::is_confirmed)) == Some(true)
    };
    let is_intact = |copy: &v1::ReplicaCheck| copy.answered && copy.wrong + copy.unverified == 0;
    let has_intact =
        serving.iter().zip(&check.replicas).any(|(peer, copy)| is_intact(copy) && is_confirmed(*peer));
    let mut checker = Checker::new(&cx.log, &cx.mesh, forum);
    for (&peer, copy) in serving.iter().zip(&mut check.replicas).filter(|(_, copy)| copy.wrong > 0) {
        tracing::warn!(%forum, %peer, messages = copy.wrong, "a copy of a forum is damaged");
        let may_replace = has_intact && copy.unverified == 0;
        if may_replace && copy.wrong > REPAIRED_IN_PLACE_MAX {
            copy.replaced = replace(cx, forum, peer, Fault::Either).await?;
            check.undecided |= !copy.replaced;
            continue;
        }
        let mut donors = serving.iter().copied().filter(|other| *other != peer).collect();
        let repaired = if_readable(checker.repair(peer, &mut donors).await)?;
        let Some((repaired, after)) = repaired.zip(if_readable(checker.inspect(peer).await)?) else {
            copy.answered = false;
            continue;
        };
        // This peer does not store what the log tells it.
        if after.wrong > repaired.lost {
            copy.replaced = may_replace && replace(cx, forum, peer, Fault::Taker).await?;
            check.undecided |= !copy.replaced;
        }
        if repaired.lost > check.lost {
            (check.lost, check.lost_ids) = (repaired.lost, repaired.lost_ids);
        }
    }
    Ok(())
}

/// Only the peer can read its search index, so it checks that itself.
async fn check_index(cx: &AdminContext, forum: ForumId, peer: PeerId, copy: &mut v1::ReplicaCheck) {
    let at = cx.mesh.presence.find(peer);
    let messages = cx.log.read(|state| state.forum(forum).map_or(0, |forum| forum.occupancy.finished_ever));
    let within_ms = u32::try_from(INDEX_WITHIN_MS + messages).unwrap_or(u32::MAX);
    let kind = Some(v1::rows_request::Kind::IndexCheck(v1::IndexCheck { forum_id: forum.get(), within_ms }));
    let asked =
        async { cx.mesh.ask_rows(peer, at.as_ref()?, v1::RowsRequest { id: 0, fence: 0, kind }).await };
    match timeout(Duration::from_millis(within_ms.into()), asked).await {
        Ok(Some(reply)) if !reply.refused => copy.index_rebuilt = reply.index_damaged,
        _ => copy.index_unanswered = true,
    }
}

/// Digests also cover what has no fingerprint: the forum's own row, its subscriptions, and its oldest messages.
async fn compare_digests(
    cx: &AdminContext,
    forum: ForumId,
    check: &mut v1::ForumCheck,
) -> Result<(), Status> {
    let digests = verify(cx, v1::VerifyForumRequest { forum_id: forum.get(), within_ms: DIGESTS_WITHIN_MS })
        .await?
        .replicas;
    let is_anchor = |id| {
        cx.log.read(|state| PeerId::new(id).and_then(|peer| state.peer(peer)).is_some_and(Peer::is_anchor))
    };
    let is_verified =
        |id| check.replicas.iter().any(|copy| copy.peer_id == id && copy.answered && copy.unverified == 0);
    let Some(odd) = outvoted(&digests, is_anchor, is_verified).filter(|_| !check.undecided) else {
        check.undecided = true;
        return Ok(());
    };
    for copy in check.replicas.iter_mut().filter(|copy| odd.contains(&copy.peer_id)) {
        let Some(peer) = PeerId::new(copy.peer_id) else { continue };
        copy.replaced = replace(cx, forum, peer, Fault::Either).await?;
        check.undecided |= !copy.replaced;
    }
    Ok(())
}

/// The peers whose copies give way to the majority; `None`: copies differ, and none may be removed for that. Volunteers may
/// conspire, so they alone never outvote an anchor. A majority may stem from one bad copy, so no vote risks a message.
fn outvoted(
    digests: &[v1::ReplicaDigest],
    is_anchor: impl Fn(u32) -> bool,
    is_verified: impl Fn(u32) -> bool,
) -> Option<Vec<u32>> {
    let heard = || digests.iter().filter(|copy| !copy.digest.is_empty());
    let commonest = heard()
        .map(|copy| &copy.digest)
        .max_by_key(|digest| heard().filter(|copy| copy.digest == **digest).count());
    let peers = |agree: bool| {
        heard().filter(move |copy| (Some(&copy.digest) == commonest) == agree).map(|copy| copy.peer_id)
    };
    let is_majority = peers(true).count() * 2 > digests.len();
    let may_go = |peer| {
        is_verified(peer)
            && peers(true).any(&is_verified)
            && (!is_anchor(peer) || peers(true).any(&is_anchor))
    };
    peers(false).map(|peer| (is_majority && may_go(peer)).then_some(peer)).collect()
}

/// Removes a copy, after which the leader makes a new one. Returns false if no other copy could take over.
async fn replace(cx: &AdminContext, forum: ForumId, peer: PeerId, fault: Fault) -> Result<bool, Status> {
    fresh(cx).await?;
    let steps = cx.log.read(|state| take_away(state, forum, peer, fault));
    let is_possible = !steps.is_empty();
    for step in steps {
        cx.log.propose(step, TRIED_FOR).await.map_err(|error| status_of(&error.into()))?;
    }
    tracing::warn!(%forum, %peer, is_possible, "replacing a bad copy of a forum");
    Ok(is_possible)
}

/// One peer that does not answer is no reason to leave the other copies unchecked.
pub(super) fn if_readable<T>(result: Result<T, CheckError>) -> Result<Option<T>, Status> {
    match result {
        Err(CheckError::Unreadable(_)) => Ok(None),
        result => result.map(Some).map_err(|error| status_of(&error)),
    }
}

fn status_of(error: &CheckError) -> Status {
    match error {
        CheckError::Closed => Status::not_found(error.to_string()),
        _ => Status::unavailable(error.to_string()),
    }
}

pub(super) async fn files(cx: &AdminContext, after: &str) -> Result<v1::FilesCheck, Status> {
    fresh(cx).await?;
    let (published, images) = cx.log.read(|state| (state.manifest().clone(), state.uploads().clone()));
    let (mut totals, began_at) = (v1::FilesCheck::default(), Instant::now());
    for (path, _) in files_after(&published, &images, after) {
        file(cx, &path, &mut totals).await;
        let is_half = matches!(UploadName::of_path(&path), Some((_, Variant::Small)));
        if !is_half && (began_at.elapsed() >= FILES_PAGE.0 || totals.files >= FILES_PAGE.1) {
            totals.next = path;
            break;
        }
    }
    Ok(totals)
}

/// The published files, and then both sizes of each image.
pub(super) fn files_after<'a>(
    published: &'a Manifest,
    images: &'a Uploads,
    after: &'a str,
) -> impl Iterator<Item = (String, &'a ContentFile)> {
    let image = UploadName::of_path(after).filter(|_| published.get(after).is_none()).map(|(name, _)| name);
    let published = published.after(after).take_while(move |_| image.is_none());
    let images = images.after(image).flat_map(|(name, image)| {
        [(name.path(Variant::Small), &image.small), (name.path(Variant::Large), &image.large)]
    });
    published.map(|(path, file)| (path.clone(), file)).chain(images)
}

pub(super) async fn file(cx: &AdminContext, path: &str, totals: &mut v1::FilesCheck) {
    let find = || cx.log.read(|state| file_at(state, path).cloned());
    let (file, repaired, unfinished) = (find(), totals.repaired, totals.unfinished);
    if let Some(file) = &file {
        cx.content.check(path, file, totals).await;
    }
    // Peers rightly drop a file that is deleted meanwhile.
    totals.lost.pop_if(|lost| lost == path && find() != file);
    let is_lost = totals.lost.last().is_some_and(|lost| lost == path);
    if is_lost || totals.unfinished == unfinished {
        cx.health.damage.lock().note_file(path, is_lost, totals.repaired - repaired);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_trustworthy_majority_removes_a_copy() {
        // The digests of peers 1 to 3, the anchor among them, and whether all messages have fingerprints.
        let cases = [
            (["a", "a", "a"], 0, true, Some(vec![])),
            (["a", "", ""], 0, true, Some(vec![])),
            (["a", "b", "a"], 0, true, Some(vec![2])),
            (["a", "b", "a"], 1, false, None),
            (["a", "b", "a"], 2, true, None),
            (["a", "b", "a"], 0, false, None),
            (["a", "b", ""], 1, true, None),
        ];
        for (digests, anchor, is_verified, expected) in cases {
            let copy = |(peer_id, digest): (u32, &'static str)| v1::ReplicaDigest {
                peer_id,
                digest: digest.into(),
                ..Default::default()
            };
            let copies: Vec<_> = (1..).zip(digests).map(copy).collect();
            assert_eq!(
                outvoted(&copies, |peer| peer == anchor, |_| is_verified),
                expected,
                "{digests:?}, anchor {anchor}"
            );
        }
    }
}
