//! One work stream, from the greeting to its end: a single loop that owns the driver and selects over the hub,
//! the clock and the disk. Never dials and never decides what to do after the end.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use loop_net::{direct_reads::DirectRead, pulse::Pulse, signed};
use loop_proto::{
    archive::{PAGE_HASHES, hash_list},
    content::{ContentHash, MISSING_FILES_ID},
    ids::{ForumId, TaskId},
    v1::{self, hub_to_peer, peer_to_hub},
};
use prost::Message;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{
    content_store::ContentStore,
    decode::{self, Described},
    driver::{DriveError, Effect},
    giving,
    hubs::Hubs,
    link::{Quoted, WorkStream},
    mark::FIRST,
    outbox::Outbox,
    peer::Peer,
    rows::Reads,
    seeding::{ORDERS_MAX, Report, Result as Seeded},
    sizes,
    timers::{Due, Later, Timers},
};
use crate::{
    backend::Digest,
    config::HubAddr,
    replica::{Input, Violation},
    said::{DISK_FULL, NO_DATABASE},
};

/// How long the hub is given, on shutdown, to take what is on its way to it.
const FAREWELL: Duration = Duration::from_millis(500);

/// Most answers that are sent together, about a millisecond of work. Each packet wakes a thread here and one at the hub, which costs more
/// than an execution does.
const ANSWERS_TOGETHER: usize = 16;

/// How a work stream ended.
#[derive(Debug)]
pub enum Ended {
    /// We were asked to stop.
    Shutdown,
    /// The monthly traffic is spent.
    Paused,
    /// The hub asked us to go elsewhere.
    GoAway(String),
    /// This hub cannot be worked with as things are; another one, or this one a little later.
    Elsewhere(String),
    /// Anything else that a new connection may heal.
    Broken(String),
    /// The process cannot go on.
    Backend(String),
}

type Step = Result<(), Ended>;

/// One connection's state.
pub struct Worker<'a> {
    peer: &'a mut Peer,
    hubs: &'a mut Hubs,
    hub: HubAddr,
    outbox: Outbox,
    reads: Reads,
    timers: Timers,
    pulse: Pulse,
    described: Described,
    durable: watch::Receiver<u64>,
    welcome: v1::Welcome,
    cursor: u64,
    disk_bytes: u64,
    disk_limit: Option<u64>,
    free_bytes: Option<u64>,
    memory_bytes: u64,
    /// Whether records have come: the stream works.
    pub fed: bool,
}

impl<'a> Worker<'a> {
    /// Takes over a greeted stream that began from `cursor`.
    pub fn new(
        peer: &'a mut Peer,
        hubs: &'a mut Hubs,
        hub: &HubAddr,
        stream: &WorkStream,
        cursor: u64,
        direct_reads: Option<mpsc::Receiver<DirectRead>>,
    ) -> Self {
        let reads = Reads::new(peer.reader.clone(), stream.outbox.clone()).with_direct(direct_reads);
        let heartbeat = Duration::from_millis(u64::from(stream.welcome.heartbeat_ms));
        Self {
            hub: hub.clone(),
            outbox: stream.outbox.clone(),
            reads,
            timers: Timers::new(heartbeat, Instant::now()),
            pulse: stream.pulse.clone(),
            described: Described::default(),
            durable: peer.backend.durable_changed(),
            welcome: stream.welcome.clone(),
            cursor,
            disk_bytes: 0,
            disk_limit: None,
            free_bytes: None,
            memory_bytes: 0,
            fed: false,
            hubs,
            peer,
        }
    }

    /// Works until the stream ends.
    pub async fn run(
        &mut self,
        stream: WorkStream,
        broken: &mut mpsc::Receiver<String>,
        shutdown: &CancellationToken,
    ) -> Ended {
        let WorkStream { mut inbound, outbox, .. } = stream;
        drop(outbox);
        let begins = Input::Connected { cursor: self.cursor, newest: self.welcome.newest };
        let begun = match self.push(begins).await {
            Ok(()) => self.report_again().await,
            Err(ended) => Err(ended),
        };
        let ended = match begun {
            Ok(()) => self.select(&mut inbound, broken, shutdown).await,
            Err(ended) => ended,
        };
        // The feed is over for the core, whatever ended it.
        if let Err(error) = self.peer.driver.push(Input::Disconnected) {
            tracing::error!(%error, "the core refused a disconnect");
        }
        while let Ok(Some(_)) = self.peer.driver.next() {}
        self.note_totals();
        if matches!(ended, Ended::Paused) && self.send_status().await.is_ok() {
            // The hub passes it on to the others with its next heartbeat, and any of them may have to tell the operator.
            sleep(FAREWELL).await;
        }
        // The last answer may be the report of the damage that has ended the backend.
        if matches!(ended, Ended::Shutdown | Ended::Paused | Ended::Backend(_)) {
            self.farewell(inbound).await;
        }
        ended
    }

    async fn select(
        &mut self,
        inbound: &mut tonic::Streaming<v1::HubToPeer>,
        broken: &mut mpsc::Receiver<String>,
        shutdown: &CancellationToken,
    ) -> Ended {
        loop {
            let wake = self.reads.deadline().map_or(self.timers.next(), |at| at.min(self.timers.next()));
            // In this order, and never at random: a simulation must be able to repeat it. Those that are rarely ready
            // come first, so that a busy hub cannot starve them.
            let step = tokio::select! {
                biased;
                () = shutdown.cancelled() => return Ended::Shutdown,
                Some(error) = broken.recv() => return Ended::Backend(error),
                () = tokio::time::sleep_until(wake) => self.on_clock().await,
                Ok(()) = self.durable.changed(), if !self.timers.status_pending() => {
                    self.timers.cursor_moved(Instant::now());
                    Ok(())
                }
                Some(report) = self.peer.reports.recv() => self.on_report(report).await,
                Some(forum) = self.peer.warmed.recv() => self.push(Input::RetryDue(forum)).await,
                Some(report) = self.peer.audits.1.recv() => {
                    self.peer.reported.note(report.clone(), Instant::now());
                    self.send(peer_to_hub::Kind::Audit(report)).await
                }
                message = inbound.message() => match message {
                    Ok(Some(message)) => self.on_message(message).await,
                    Ok(None) => return Ended::Broken("the hub closed the stream".into()),
                    Err(status) => return Ended::Broken(Quoted(status.message()).to_string()),
                },
                Some(read) = self.reads.next_direct() => {
                    self.reads.accept_direct(read, self.peer.driver.replica());
                    Ok(())
                }
            };
            if let Err(ended) = step {
                return ended;
            }
            // While records keep coming, the last branch above is never reached.
            self.reads.accept_waiting_direct(self.peer.driver.replica());
            if self.peer.teller.must_pause() {
                return Ended::Paused;
            }
            if self.peer.disk_check.lacks_database() {
                return Ended::Broken(NO_DATABASE.to_owned());
            }
        }
    }

    async fn on_message(&mut self, message: v1::HubToPeer) -> Step {
        self.timers.heard(Instant::now());
        match message.kind {
            Some(hub_to_peer::Kind::Records(_)) if self.peer.backend.is_saturated() => {
                Err(Ended::Elsewhere(format!("{DISK_FULL}: going on when there is room")))
            }
            Some(hub_to_peer::Kind::Records(batch)) => {
                self.described.check_is_whole().map_err(broken)?;
                let (entries, through) = decode::batch(&batch).map_err(broken)?;
                self.fed = true;
                self.push(Input::Records { entries, through }).await?;
                self.peer.giving.applied(self.peer.driver.replica().applied());
                let refused = self.reads.release(self.peer.driver.replica());
                self.reply(refused).await
            }
            Some(hub_to_peer::Kind::Rows(v1::RowsRequest {
                id,
                kind: Some(v1::rows_request::Kind::FolderCheck(_)),
                ..
            })) => {
                self.peer.disk_check.answer(id, self.outbox.clone());
                Ok(())
            }
            Some(hub_to_peer::Kind::Rows(asked)) => {
                let bytes = asked.encoded_len();
                let read = decode::read(asked).map_err(broken)?;
                let refused = self.reads.accept(read, bytes, self.peer.driver.replica());
                self.reply(refused).await
            }
            Some(hub_to_peer::Kind::Forum(state)) => match self.described.take(state).map_err(broken)? {
                Some(forum) => self.push(Input::Forum(forum)).await,
                None => Ok(()),
            },
            Some(hub_to_peer::Kind::Verdict(verdict)) => {
                let (forum, task, refusal) = decode::verdict(&verdict).map_err(broken)?;
                tracing::debug!(%forum, %task, ?refusal, "an answer was not taken");
                self.push(Input::Refused { forum, task, refusal }).await
            }
            Some(hub_to_peer::Kind::GoAway(away)) => Err(Ended::GoAway(Quoted(&away.reason).to_string())),
            Some(hub_to_peer::Kind::Welcome(_)) => Err(broken(decode::Malformed("a second welcome"))),
            Some(hub_to_peer::Kind::Heartbeat(heartbeat)) => self.on_heartbeat(heartbeat).await,
            Some(hub_to_peer::Kind::Review(review)) => {
                self.note_totals();
                self.peer.teller.reviewed(review);
                Ok(())
            }
            Some(hub_to_peer::Kind::Export(asked)) => {
                self.give(asked).await;
                Ok(())
            }
            Some(hub_to_peer::Kind::ContentKeptPage(page)) => self.let_content_go(&page),
            Some(hub_to_peer::Kind::FilesDeleted(deleted)) => {
                let file =
                    |file: v1::FileDeleted| Some((ContentHash::from_bytes(&file.sha256)?, file.ago_ms));
                let files = deleted.files.into_iter().filter_map(file).collect();
                self.delete_files(move |store, now_ms| store.remove(files, now_ms));
                Ok(())
            }
            Some(hub_to_peer::Kind::Scrub(order)) => {
                self.peer.scrubbing.order(order);
                Ok(())
            }
            // Unknown kinds are a newer hub's, and no supported hub sends the list of files in one message.
            None | Some(hub_to_peer::Kind::ContentKept(_)) => Ok(()),
        }
    }

    async fn on_heartbeat(&mut self, heartbeat: v1::HubHeartbeat) -> Step {
        self.timers.set_idle(heartbeat.idle_ms, Instant::now());
        self.timers.heard_heartbeat(heartbeat.sent_us, heartbeat.rtt_us, Instant::now());
        if !heartbeat.hubs.is_empty() {
            self.hubs.learn(&heartbeat.hubs);
        }
        self.hubs.mend_if_due();
        let passed = self.peer.reported.pass(&heartbeat.passed_audits);
        self.peer.teller.note(|given| given.checks_passed += passed);
        self.renew(heartbeat.next_secret).await
    }

    /// Brings up to date what `loop-peer status` shows.
    fn note_totals(&self) {
        let Peer { reader, giving, teller, .. } = &*self.peer;
        teller.note(|given| {
            given.served_bytes += reader.take_served_bytes() + giving.take_served_bytes();
            given.file_bytes = reader.content().store.bytes();
            given.archive_bytes = reader.content().archive.bytes();
        });
    }

    async fn on_clock(&mut self) -> Step {
        let now = Instant::now();
        self.timers.heard_part(self.pulse.heard_at());
        while let Some(due) = self.timers.due(now) {
            match due {
                Due::Silence => return Err(Ended::Broken(self.why_silent(now))),
                Due::Heartbeat => {
                    self.disk_bytes = self.peer.transfer.space.used();
                    self.disk_limit = self.peer.transfer.space.limit(self.disk_bytes);
                    // Else the hub would take this peer for busy, and never let it be idle.
                    self.reads.reap();
                    self.note_totals();
                    self.peer.teller.keeps(self.disk_bytes);
                    self.free_bytes = self.peer.transfer.space.look();
                    self.memory_bytes = (self.peer.transfer.io.memory_bytes)();
                    self.peer.giving.expire(now);
                    sizes::tell(self.peer, &self.outbox, &self.reads);
                    self.send_status().await?;
                }
                Due::Status => self.send_status().await?,
                Due::Tick => {
                    self.push(Input::Tick).await?;
                    self.report_missing_files().await?;
                    self.report_returned_files().await?;
                    if let Some(request) = self.peer.teller.take_request() {
                        self.send(peer_to_hub::Kind::Review(request)).await?;
                    }
                }
                Due::Later(Later::Retry(forum)) => self.push(Input::RetryDue(forum)).await?,
                Due::Later(Later::Resend(forum)) => self.push(Input::ResendDue(forum)).await?,
            }
        }
        let late = self.reads.expire(now);
        self.reply(late).await
    }

    /// A report that is lost with its connection is made again, because each connection begins with the list of files to keep.
    async fn report_missing_files(&self) -> Step {
        let missing = self.peer.reader.content().store.take_missing(PAGE_HASHES);
        if missing.is_empty() {
            return Ok(());
        }
        tracing::warn!(
            files = missing.len(),
            "files are missing from this disk: asking the hubs to send them again"
        );
        let report =
            v1::RowsReply { id: MISSING_FILES_ID, content: hash_list(&missing), ..Default::default() };
        let store = Arc::clone(&self.peer.reader.content().store);
        self.peer.transfer.io.blocking.run(move || store.note_reported(missing)).await;
        self.send(peer_to_hub::Kind::Rows(report)).await
    }

    /// The flag `kept` tells this report from one of missing files.
    async fn report_returned_files(&self) -> Step {
        let returned = self.peer.reader.content().store.take_returned(PAGE_HASHES);
        if returned.is_empty() {
            return Ok(());
        }
        tracing::info!(files = returned.len(), "files that were missing are back: offering them to the hubs");
        let content = hash_list(&returned);
        let report = v1::RowsReply { id: MISSING_FILES_ID, kept: true, content, ..Default::default() };
        self.send(peer_to_hub::Kind::Rows(report)).await
    }

    fn why_silent(&self, now: Instant) -> String {
        let patience = self.timers.silence();
        match now < self.pulse.heard_at() + patience {
            true => "the hub has taken too long for one message".to_owned(),
            false => format!("the hub was silent for {} ms", patience.as_millis()),
        }
    }

    /// Gives the core an input and carries out what follows, sending answers that follow one another together.
    async fn push(&mut self, input: Input) -> Step {
        self.peer.driver.push(input).map_err(|error| drive_error(error.into()))?;
        let mut answers = Vec::new();
        while let Some(effect) = self.peer.driver.next().map_err(drive_error)? {
            if answers.len() == ANSWERS_TOGETHER || !matches!(effect, Effect::Send(_)) {
                self.send_answers(&mut answers).await?;
            }
            match effect {
                Effect::Send(answer) => answers.push(*answer),
                Effect::RetryLater { forum, attempt } => {
                    self.timers.put_off(Later::Retry(forum), attempt, Instant::now());
                }
                Effect::ResendLater { forum, attempt } => {
                    self.timers.put_off(Later::Resend(forum), attempt, Instant::now());
                }
                Effect::Invited { forum, invitation } => {
                    let refused = self.refuse_invitation(forum);
                    self.reply_to_invitation(forum, invitation, refused).await?;
                }
                Effect::Refuse { forum, invitation } => {
                    let missed = Some(v1::RejectReason::BadCheckpoint);
                    self.reply_to_invitation(forum, invitation, missed).await?;
                }
                Effect::Lost(forum) => return self.lost(forum),
                Effect::Seeded(seeded) => self.send(peer_to_hub::Kind::Seeded(seeded)).await?,
                Effect::Audit { forum, record, digest } => self.report_digest(forum, record, digest),
            }
        }
        self.send_answers(&mut answers).await
    }

    async fn send_answers(&mut self, answers: &mut Vec<v1::Answer>) -> Step {
        for answer in answers.drain(..) {
            self.peer.has_answered = true;
            self.send(peer_to_hub::Kind::Answer(answer)).await?;
        }
        Ok(())
    }

    /// Told once per process: if nobody else has the forum there is nothing the hubs could give back.
    fn lost(&mut self, forum: ForumId) -> Step {
        if self.peer.has_lost {
            return Ok(());
        }
        match self.peer.mark.set(FIRST) {
            Ok(()) => {
                self.peer.has_lost = true;
                tracing::error!(%forum, "the hubs count on a copy that is not here; getting all forums anew");
                Err(Ended::Elsewhere("this peer's copies are to come again".into()))
            }
            // The core says it again.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => Ok(()),
            Err(error) => Err(Ended::Backend(format!("cannot note that this peer starts over: {error}"))),
        }
    }

    /// A digest takes as long as reading the forum does; it is reported on whatever connection there is then.
    fn report_digest(&self, forum: ForumId, record: TaskId, digest: oneshot::Receiver<Digest>) {
        let Ok(room) = self.peer.audits.0.clone().try_reserve_owned() else {
            return tracing::warn!(%forum, "too many audits at once; one is not answered");
        };
        let signer = Arc::clone(&self.peer.signer);
        tokio::spawn(async move {
            let Ok(digest) = digest.await else { return };
            let mut report = v1::AuditReport {
                forum_id: forum.get(),
                record_id: record.get(),
                digest: digest.sha256.to_vec().into(),
                messages: digest.messages,
                signed: None,
            };
            report.signed = Some(signer.sign(&signed::digest(&report)));
            room.send(report);
        });
    }

    /// The hub wants this peer to have another secret, if it says which one is to follow.
    async fn renew(&mut self, told: Option<Bytes>) -> Step {
        let Some(told) = told else { return Ok(()) };
        match self.peer.renewal.answer(&self.peer.transfer, told).await {
            Some(renewal) => self.send(peer_to_hub::Kind::Renewal(renewal)).await,
            None => Ok(()),
        }
    }

    /// Whoever asked for these may not have heard them: the connection before may have broken with them.
    async fn report_again(&mut self) -> Step {
        for report in self.peer.reported.lately(Instant::now()) {
            self.send(peer_to_hub::Kind::Audit(report)).await?;
        }
        Ok(())
    }

    /// Why this peer does not take the forum; `None`: it does.
    fn refuse_invitation(&self, forum: ForumId) -> Option<v1::RejectReason> {
        let replica = self.peer.driver.replica();
        let transfer = &self.peer.transfer;
        let refused = transfer.limits.refuse_forum(replica.forums_beside(forum), transfer.space.used());
        let is_busy = replica.unseeded_beside(forum) >= ORDERS_MAX;
        let is_full = transfer.space.is_short();
        refused
            .or_else(|| is_full.then_some(v1::RejectReason::DiskFull))
            .or_else(|| is_busy.then_some(v1::RejectReason::Busy))
    }

    async fn reply_to_invitation(
        &self,
        forum: ForumId,
        invitation: TaskId,
        refused: Option<v1::RejectReason>,
    ) -> Step {
        tracing::info!(%forum, %invitation, ?refused, "invited");
        let reply = v1::InvitationReply {
            forum_id: forum.get(),
            invitation_id: invitation.get(),
            accepted: refused.is_none(),
            reason: refused.unwrap_or_default().into(),
        };
        self.send(peer_to_hub::Kind::Invitation(reply)).await
    }

    async fn on_report(&mut self, report: Report) -> Step {
        let Report { forum, invitation, result } = report;
        match result {
            Seeded::Installed { cursor } => self.push(Input::Installed { forum, invitation, cursor }).await,
            Seeded::Refused(reason) => self.reply_to_invitation(forum, invitation, Some(reason)).await,
        }
    }

    /// Another peer needs a copy of what this one has.
    async fn give(&self, asked: v1::ExportRequest) {
        let forum = ForumId::new(asked.forum_id);
        if forum.is_some_and(|forum| self.peer.driver.replica().epoch_of(forum).is_none()) {
            return giving::refuse(&self.outbox, asked.relay_id, "does not serve this forum").await;
        }
        self.peer.giving.give(asked, self.hub.clone(), self.outbox.clone());
    }

    /// Published files that nobody counts on go from the disk, beside all else.
    fn let_content_go(&self, page: &v1::ContentKeptPage) -> Step {
        let kept = decode::content_kept(page).map_err(broken)?;
        self.delete_files(move |store, now_ms| {
            store.compare_with(&kept.hashes);
            store.retain(&kept.hashes, kept.range, now_ms)
        });
        Ok(())
    }

    fn delete_files(&self, delete: impl FnOnce(&ContentStore, u64) -> io::Result<usize> + Send + 'static) {
        let (store, io) = (Arc::clone(&self.peer.reader.content().store), &self.peer.transfer.io);
        let (blocking, now_ms) = (io.blocking, io.net.now_ms());
        let under_way = self.peer.scrubbing.deletions.token();
        self.peer.transfer.jobs.spawn(async move {
            let _under_way = under_way;
            match blocking.run(move || delete(&store, now_ms)).await {
                Some(Ok(0)) | None => {}
                Some(Ok(files)) => tracing::info!(files, "files that are published no more are removed"),
                Some(Err(error)) => {
                    tracing::warn!(%error, "files that are published no more cannot be removed")
                }
            }
        });
    }

    async fn send_status(&mut self) -> Step {
        let replica = self.peer.driver.replica();
        let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        // In this order, so that a scrub is never reported with the leftovers from before it.
        let (scrubbed_as_of_ms, mut leftovers) =
            (self.peer.scrubbing.as_of_ms(), self.peer.scrubbing.leftovers());
        leftovers
            .extend(self.peer.reader.content().archive.forgotten.exists().then_some(v1::Leftover::Forgotten));
        let status = v1::PeerStatus {
            cursor: self.peer.backend.durable_cursor(),
            executing: count(replica.unexecuted() + self.reads.count()),
            disk_bytes: self.disk_bytes,
            forums: count(replica.forum_count()),
            memory_bytes: self.memory_bytes,
            requests: self.peer.driver.answered() + self.peer.reader.answered(),
            seeding: self.peer.seeding.progress(),
            free_bytes: self.free_bytes,
            disk_short: self.peer.transfer.space.is_short(),
            write_errno: self.peer.transfer.space.write_errno(),
            image_room: Some(self.peer.transfer.space.image_room(self.disk_bytes)),
            disk_limit: self.disk_limit,
            file_bytes: self.peer.reader.content().store.disk_bytes(),
            plugins: self.peer.backend.has_plugins(),
            has_damaged_folder: self.peer.disk_check.has_unrepaired(),
            scrubbed_as_of_ms,
            has_leftovers: !leftovers.is_empty(),
            leftovers: leftovers.into_iter().map(i32::from).collect(),
            pauses_until_ms: self.peer.teller.pauses_until_ms(),
            echo_us: self.timers.take_echo(Instant::now()),
        };
        self.send(peer_to_hub::Kind::Status(status)).await
    }

    async fn reply(&self, replies: impl IntoIterator<Item = v1::RowsReply>) -> Step {
        for reply in replies {
            self.send(peer_to_hub::Kind::Rows(reply)).await?;
        }
        Ok(())
    }

    /// A hub that takes nothing for as long as it may be silent is as good as gone.
    async fn send(&self, kind: peer_to_hub::Kind) -> Step {
        match timeout(self.timers.patience(), self.outbox.send(kind)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(Ended::Broken("the stream to the hub is closed".into())),
            Err(_) => Err(Ended::Broken("the hub takes nothing any more".into())),
        }
    }

    /// Ends our side of the stream after all that is queued, and waits a moment for the hub to end its own.
    async fn farewell(&mut self, mut inbound: tonic::Streaming<v1::HubToPeer>) {
        let (closed, nothing) = Outbox::new();
        drop(nothing);
        self.reads = Reads::new(self.peer.reader.clone(), closed.clone());
        self.outbox = closed;
        let drained = async { while let Ok(Some(_)) = inbound.message().await {} };
        let _ = timeout(FAREWELL + self.timers.rtt(), drained).await;
    }
}

fn broken(error: decode::Malformed) -> Ended {
    Ended::Broken(error.to_string())
}

fn drive_error(error: DriveError) -> Ended {
    match error {
        DriveError::Violation(violation @ Violation::Lags { .. }) => Ended::Elsewhere(violation.to_string()),
        DriveError::Violation(violation) => Ended::Broken(format!("malformed feed: {violation}")),
        DriveError::Backend(error) => Ended::Backend(error),
    }
}
