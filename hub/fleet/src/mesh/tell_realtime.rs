//! Tells one other hub which Socket.IO users are connected to this one, and which clients take part in storms: all of them first, then
//! what changes.

use std::{sync::Arc, time::Duration};

use loop_proto::v1::{self, link_reply};
use loop_realtime::{Realtime, Roster};
use tokio::{
    sync::{Notify, mpsc},
    time::sleep,
};
use tonic::Status;

/// Runs for as long as the link. `resync`: the other hub has missed something. It begins with the whole list, also an empty one.
/// Once there has been a user, it speaks at least every heartbeat, so that what was missed is noticed.
pub(super) async fn tell_realtime(
    realtime: Arc<Realtime>,
    roster: Roster,
    heartbeat: Duration,
    resync: Arc<Notify>,
    tx: mpsc::Sender<Result<v1::LinkReply, Status>>,
) {
    let mut version = realtime.follow_roster(roster);
    let mut told: Option<u64> = None;
    loop {
        if *version.borrow_and_update() > 0 || told.is_none() {
            let (news, told_now) = realtime.roster_news(roster, told);
            for part in news {
                let kind = Some(match roster {
                    Roster::Open => link_reply::Kind::RealtimeUsers(part),
                    Roster::Sites => link_reply::Kind::SiteUsers(part),
                });
                if tx.send(Ok(v1::LinkReply { kind })).await.is_err() {
                    return;
                }
            }
            told = Some(told_now);
        }
        tokio::select! {
            biased;
            () = resync.notified() => told = None,
            changed = version.changed() => if changed.is_err() { return },
            () = sleep(heartbeat), if told != Some(0) => {}
        }
    }
}

/// Tells the other hub whose messages it has missed. If the link is full, they are kept for the next call.
pub(super) fn tell_missed(
    realtime: &Realtime,
    other: Option<u64>,
    tx: &mpsc::Sender<Result<v1::LinkReply, Status>>,
) {
    if let Ok(room) = tx.try_reserve()
        && let Some(missed) = other.and_then(|hub| realtime.take_missed(hub))
    {
        room.send(Ok(v1::LinkReply { kind: Some(link_reply::Kind::RealtimeMissed(missed)) }));
    }
}

/// Runs for as long as the link, if there are storms here.
pub(super) async fn tell_storms(realtime: Arc<Realtime>, tx: mpsc::Sender<Result<v1::LinkReply, Status>>) {
    let Some(storms) = realtime.storms() else { return };
    let mut version = storms.follow();
    let mut told: Option<u64> = None;
    loop {
        version.mark_unchanged();
        // Said at first also if there is nobody: so the other hub knows that there is a way.
        let (news, told_now) = storms.news(told);
        let kind = Some(link_reply::Kind::StormClients(news));
        if tx.send(Ok(v1::LinkReply { kind })).await.is_err() {
            return;
        }
        told = Some(told_now);
        if version.changed().await.is_err() {
            return;
        }
    }
}
