//! One peer's work stream: greeting, what comes in, and its end.

use std::{net::IpAddr, sync::Arc};

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use loop_atomjump::Rule;
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError, Stale};
use loop_net::{queue::Queue, rtt::RTT_MAX};
use loop_proto::{
    content::MISSING_FILES_ID,
    hello::TOO_OLD,
    ids::{ForumId, PeerId},
    v1::{self, command, peer_to_hub},
};
use loop_raft_store::machine::HubState;
use prost::Message;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status, Streaming};

use super::{
    answers::{self, NotTaken},
    context::PeersContext,
    copies::refuse_copy,
    full_resync::{AT_ONCE, restart_replicas},
    joining::rename,
    lines::Lines,
    open_tasks,
    outgoing::{self, Access},
    reports,
};
use crate::{
    breaches::{Case, note_breach},
    identity::refuse_unwanted,
    mesh::connection::{OUTGOING_KILOBYTES_MAX, PeerConnection},
};

/// A connection is broken after this many heartbeats of silence, and three round trips in which lost packets are replaced.
pub(super) const SILENT_HEARTBEATS_MAX: u32 = 4;
/// A peer that is ahead of its hub waits this many heartbeats before it has to try another.
const CATCH_UP_HEARTBEATS_MAX: u32 = 2;

/// Greets a peer that has shown the secret of this hash, and has come from this place over one of these lines. Starts its stream.
pub(super) async fn accept(
    cx: PeersContext,
    (peer, secret, place): (PeerId, Option<[u8; 32]>, Option<IpAddr>),
    lines: Lines,
    mut incoming: Streaming<v1::PeerToHub>,
) -> Result<BoxStream<'static, Result<v1::HubToPeer, Status>>, Status> {
    let silence = cx.config.peer_heartbeat * SILENT_HEARTBEATS_MAX;
    let first = tokio::time::timeout(silence + RTT_MAX, incoming.message())
        .await
        .map_err(|_| Status::deadline_exceeded("no Hello in time"))??;
    let Some(v1::PeerToHub { kind: Some(peer_to_hub::Kind::Hello(hello)) }) = first else {
        return Err(Status::invalid_argument("the first message of a work stream is Hello"));
    };
    if hello.is_too_old() {
        return Err(Status::failed_precondition(TOO_OLD));
    }
    catch_up_with(&cx, hello.cursor).await?;
    refuse_copy(&cx, peer, hello.run_id).await?;
    let (tx, outgoing) = Queue::new(cx.config.peer_queue, OUTGOING_KILOBYTES_MAX);
    let unread = tx.unread();
    let serial = cx.mesh.presence.next_serial();
    // Of its forums it may lack what it has missed. Until that is settled the log must not be given up for what it seems to have.
    let has = hello.missing_from.checked_sub(1).map_or(hello.cursor, |whole| whole.min(hello.cursor));
    let connection = PeerConnection::new(peer, serial, &hello, has, place, tx);
    if cx.log.read(|state| state.is_archive_only(peer)) {
        connection.restrict_to_archive();
    }
    let is_anchor = cx.log.read(|state| state.peer(peer).is_some_and(|peer| peer.is_anchor()));
    connection.is_anchor.store(is_anchor, std::sync::atomic::Ordering::Relaxed);
    let version: String = hello.version.chars().filter(|c| !c.is_control()).take(32).collect();
    tracing::info!(%peer, cursor = hello.cursor, version, "a peer has connected");
    cx.mesh.presence.register(connection.clone());
    // Removed or suspended in this moment? The event may have passed before this connection could be found.
    refuse_unwanted(&cx.log, peer).inspect_err(|_| {
        connection.gone.send_replace(true);
        cx.mesh.presence.unregister(&connection);
    })?;
    tokio::spawn({
        let (cx, connection) = (cx.clone(), connection.clone());
        async move {
            if let Some(secret) = secret {
                rename(&cx.log, secret, &hello).await;
            }
            let Some(access) = admit(&cx, peer, &hello).await else {
                connection.gone.send_replace(true);
                return;
            };
            connection.sends(hello.cursor);
            connection.advance_cursor(hello.cursor);
            outgoing::run(cx, connection, hello.cursor, access).await;
        }
    });
    tokio::spawn(async move {
        let why = receive(&cx, &connection, &lines, incoming).await;
        connection.gone.send_replace(true);
        cx.mesh.presence.unregister(&connection);
        tracing::info!(%peer, why, "a peer's connection has ended");
        drop((cx, connection));
        // It may still read why. What it does not read by then goes: else it could leave as much behind with each call.
        sleep(silence).await;
        unread.discard();
    });
    Ok(outgoing.map(Ok).boxed())
}

/// Waits until this hub knows what a peer has, if it was only just started or is behind.
async fn catch_up_with(cx: &PeersContext, cursor: u64) -> Result<(), Status> {
    let deadline = cx.log.deadline(cx.config.peer_heartbeat * CATCH_UP_HEARTBEATS_MAX);
    match cx.log.has_record(cursor, deadline).await {
        Ok(true) => Ok(()),
        Ok(false) => {
            let newest = cx.log.read(HubState::newest);
            Err(Status::failed_precondition(format!(
                "cursor {cursor} lies above the newest record {newest}: this peer has worked for a recovered or newer \
                 copy of this server, or for another group of hubs"
            )))
        }
        Err(_) => Err(Status::unavailable(
            "this hub is behind and cannot ask the others at the moment: try another one",
        )),
    }
}

/// Puts into the log what must be there before the peer is greeted. `None`: not now, the peer comes again.
async fn admit(cx: &PeersContext, peer: PeerId, hello: &v1::Hello) -> Option<Access> {
    if hello.missing_from != 0 && !restart_replicas(cx, peer, hello).await {
        return None;
    }
    if !hello.restarted {
        return Some(Access::Full);
    }
    match cx.log.fresh(cx.log.deadline(cx.config.peer_heartbeat * CATCH_UP_HEARTBEATS_MAX)).await {
        Ok(()) => fence_restarted_peer(cx, peer).await.then_some(Access::Full),
        // The last hub of a group needs this peer's copies for its backup.
        Err(Stale::NoLeader) => Some(Access::ReadOnly),
        Err(_) => None,
    }
}

/// A restarted peer no longer knows what it had answered, and such an answer may still be on its way into the log: a
/// second execution must not mix with it. A new epoch refuses the old answers. `false`: not now, the peer comes again.
async fn fence_restarted_peer(cx: &PeersContext, peer: PeerId) -> bool {
    let forums = cx.log.read(|state| open_tasks::forums_awaiting(state, peer));
    // A few at a time: each has its own while, however many there are, and people's writes get in between.
    let moves = forums.into_iter().map(|(forum, epoch)| async move {
        let renew = v1::MovePrimary { forum_id: forum.get(), to_peer: peer.get(), expected_epoch: epoch.0 };
        let moved = cx.log.propose(command::Body::MovePrimary(renew), PROPOSE_WITHIN).await;
        // A refusal means that somebody else has raised the epoch, which serves as well.
        matches!(moved, Ok(()) | Err(ProposeError::Rejected(_)))
    });
    let all: Vec<bool> = stream::iter(moves).buffer_unordered(AT_ONCE).collect().await;
    all.into_iter().all(|settled| settled) && cx.log.fresh(Instant::now() + PROPOSE_WITHIN).await.is_ok()
}

/// Takes what the peer says until the stream ends; says why it ended.
async fn receive(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    lines: &Lines,
    mut incoming: Streaming<v1::PeerToHub>,
) -> &'static str {
    let silence = cx.config.peer_heartbeat * SILENT_HEARTBEATS_MAX;
    let mut gone = connection.gone.subscribe();
    // The peer says nothing until the welcome has reached it, at a distance that is not known yet.
    let mut rtt = RTT_MAX;
    let silent_from = |heard_at| connection.silent_from(heard_at, cx.config.peer_heartbeat);
    loop {
        let message = tokio::select! {
            biased;
            () = cx.shutdown.cancelled() => return "this hub is shutting down",
            _ = gone.wait_for(|gone| *gone) => return "replaced by a newer one, or broken",
            message = lines.wait_for(incoming.message(), silence + rtt * 3, silent_from) => message,
        };
        rtt = connection.rtt().unwrap_or_default();
        let kind = match message {
            Ok(Ok(Some(v1::PeerToHub { kind }))) => {
                connection.speaks();
                // A newer peer says what this hub does not know, and means no harm.
                let Some(kind) = kind else { continue };
                kind
            }
            Ok(Ok(None)) => return "the peer closed it",
            // The only length that is compared on this stream: an honest peer sends nothing that comes near it.
            Ok(Err(status)) if status.code() == Code::OutOfRange => {
                let case = Case::of(connection.peer, Rule::Unreadable);
                note_breach(&cx.log, &cx.mesh.evidence, case).await;
                return "it sent a message that is larger than any";
            }
            Ok(Err(_)) => return "it broke",
            Err(why) => return why,
        };
        // Any call beside this stream carries a copy.
        if let peer_to_hub::Kind::Status(status) = &kind
            && (status.executing > 0 || !status.seeding.is_empty() || lines.calls() > 1)
        {
            connection.keep_awake();
        }
        // The answer's parts are shared with it, not copied: it is what its peer is held to.
        let answer = match &kind {
            peer_to_hub::Kind::Answer(answer) => Some(answer.clone()),
            _ => None,
        };
        if let Err(reason) = take(cx, connection, kind).await {
            hold_against(cx, connection, answer.as_ref(), reason).await;
            return "it sent a message that breaks the rules";
        }
    }
}

/// Takes note of a message that an honest peer cannot send: of this answer, if it is one.
async fn hold_against(
    cx: &PeersContext,
    connection: &PeerConnection,
    answer: Option<&v1::Answer>,
    reason: NotTaken,
) {
    tracing::warn!(peer = %connection.peer, %reason, "a message that cannot be taken");
    let case = match answer {
        Some(answer) => answers::case_of(connection, answer, reason.rule()),
        None => Case::of(connection.peer, reason.rule()),
    };
    note_breach(&cx.log, &cx.mesh.evidence, case).await;
}

/// Takes one message. An error: the peer broke a rule that an honest one cannot break.
async fn take(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    kind: peer_to_hub::Kind,
) -> Result<(), NotTaken> {
    match kind {
        peer_to_hub::Kind::Hello(_) => return Err(NotTaken::Malformed("a second Hello")),
        peer_to_hub::Kind::Status(status) => {
            answers::is_in_the_log(cx, status.cursor).await?;
            connection.on_status(status);
        }
        peer_to_hub::Kind::Rows(report) if report.id == MISSING_FILES_ID => {
            let held = cx
                .log
                .read(|state| state.uploads().count_held_by(connection.peer) + state.manifest().len() as u64);
            connection.missing_files.lock().add(&report, held);
        }
        peer_to_hub::Kind::Rows(reply) => connection.replied(reply),
        peer_to_hub::Kind::Answer(answer) => take_answer(cx, connection, answer).await?,
        peer_to_hub::Kind::Invitation(reply) => reports::answered(cx, connection, reply).await?,
        peer_to_hub::Kind::Seeded(seeded) => reports::seeded(cx, connection, seeded).await?,
        peer_to_hub::Kind::Audit(report) => reports::audited(cx, connection, report)?,
        peer_to_hub::Kind::Renewal(renewal) => reports::renewed(cx, connection, renewal).await?,
        peer_to_hub::Kind::Review(request) => connection.request_review(request),
        peer_to_hub::Kind::ExportRefused(refused) => cx.transfer.relays.refused(connection.peer, &refused),
    }
    Ok(())
}

/// Takes an answer. If another peer may have to be asked first, that is done beside the stream: anybody can write where only some may, and
/// would else hold up the peer's answers in all other forums.
async fn take_answer(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    answer: v1::Answer,
) -> Result<(), NotTaken> {
    let waits = |forum: &ForumId| {
        connection.aside.is_busy(*forum) || cx.log.read(|state| answers::may_ask_others(state, &answer))
    };
    let Some(forum) = ForumId::new(answer.forum_id).filter(waits) else {
        return answers::take(cx, connection, &answer).await;
    };
    let (task_id, bytes) = (answer.task_id, answer.encoded_len());
    let (cx, by) = (cx.clone(), connection.clone());
    let job = async move {
        if *by.gone.borrow() {
            return;
        }
        if let Err(reason) = answers::take(&cx, &by, &answer).await {
            hold_against(&cx, &by, Some(&answer), reason).await;
            by.gone.send_replace(true);
        }
    };
    if !connection.aside.add(forum, bytes, job) {
        answers::tell(connection, task_id, forum.get(), None);
    }
    Ok(())
}
