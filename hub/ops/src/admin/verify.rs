//! Compares a forum's replicas: a mark in its stream, and the digest each of them has at that mark.

use std::{collections::BTreeMap, time::Duration};

use loop_hub_fleet::mesh::audits::{LISTENED_FOR, Listener, is_overtaken};
use loop_net::signed;
use loop_proto::{
    ids::{ForumId, PeerId},
    v1,
};
use tokio::time::{Instant, sleep_until};
use tonic::Status;

use super::{
    changes::{forum_id, fresh, propose},
    context::AdminContext,
    refusal::{Asked, refusal},
};

/// How long replicas may take if the caller does not say.
const AUDIT_TIMEOUT: Duration = Duration::from_secs(10);
/// A replica that is not connected is waited for as long as this: it may be changing hubs, which takes four of its round
/// trips, and the commit of the mark counts towards this time.
const AWAY_FOR: Duration = Duration::from_secs(6);
/// How often it is looked who is connected.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) async fn verify(
    cx: &AdminContext,
    request: v1::VerifyForumRequest,
) -> Result<v1::VerifyForumReply, Status> {
    let forum = forum_id(request.forum_id)?;
    let within = match request.within_ms {
        0 => AUDIT_TIMEOUT,
        ms => Duration::from_millis(ms.into()).min(LISTENED_FOR),
    };
    let until = Instant::now() + within;
    let is_void = |record| cx.log.read(|state| is_overtaken(state, record));
    repeat_while_overtaken(|| audit(cx, forum, until), is_void, until).await
}

/// Repeats an audit that lacks a digest because a scrub has overtaken its mark.
async fn repeat_while_overtaken<F: Future<Output = Result<v1::VerifyForumReply, Status>>>(
    mut audit: impl FnMut() -> F,
    is_void: impl Fn(u64) -> bool,
    until: Instant,
) -> Result<v1::VerifyForumReply, Status> {
    loop {
        let reply = audit().await?;
        let lacks_digest = reply.replicas.iter().any(|replica| replica.digest.is_empty());
        let must_repeat = lacks_digest && is_void(reply.record_id);
        if !must_repeat || Instant::now() >= until {
            return Ok(reply);
        }
    }
}

/// Puts one mark into the log, and collects the digests for it.
async fn audit(cx: &AdminContext, forum: ForumId, until: Instant) -> Result<v1::VerifyForumReply, Status> {
    // A peer may report before this hub hears of the mark.
    let mut listener = cx.mesh.audits.listen(forum).ok_or_else(|| {
        Status::resource_exhausted("this hub compares as many forums as it may at once: ask again in a while")
    })?;
    fresh(cx).await?;
    let before = serving(cx, forum);
    let begin = Instant::now();
    let audit = v1::AuditForum { forum_id: forum.get() };
    let v1::ForumAudited { record_id } =
        propose(cx, cx.log.new_request(), audit, Asked::Audit, Some(forum)).await?;
    fresh(cx).await?;
    let after = serving(cx, forum);
    if after.is_empty() {
        let code = v1::RejectionCode::UnknownForum.into();
        return Err(refusal(
            Asked::Audit,
            &v1::Rejection { code, held: forum.get().into(), current: 0 },
            None,
        ));
    }
    // Whoever came or went while the mark was made may have been no serving replica at the mark.
    let expected = before.into_iter().filter(|peer| after.contains(peer)).collect();
    let mut digests = Digests::expecting(record_id, expected);
    digests.collect(cx, &mut listener, begin, until).await;
    Ok(digests.reply(|peer| cx.mesh.presence.find(peer).is_some()))
}

fn serving(cx: &AdminContext, forum: ForumId) -> Vec<PeerId> {
    cx.log.read(|state| state.forum(forum).map(|forum| forum.serving().collect()).unwrap_or_default())
}

/// What was heard of one mark.
struct Digests {
    record_id: u64,
    heard: BTreeMap<PeerId, Option<v1::AuditReport>>,
}

impl Digests {
    fn expecting(record_id: u64, peers: Vec<PeerId>) -> Self {
        Self { record_id, heard: peers.into_iter().map(|peer| (peer, None)).collect() }
    }

    /// A report of another mark is not for this one; the first word of a peer counts.
    fn take(&mut self, peer: PeerId, report: v1::AuditReport) {
        if report.record_id == self.record_id {
            self.heard.entry(peer).or_default().get_or_insert(report);
        }
    }

    fn missing(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.heard.iter().filter(|(_, report)| report.is_none()).map(|(peer, _)| *peer)
    }

    async fn collect(&mut self, cx: &AdminContext, listener: &mut Listener, begin: Instant, until: Instant) {
        loop {
            let now = Instant::now();
            let waits = |peer: PeerId| now < begin + AWAY_FOR || cx.mesh.presence.find(peer).is_some();
            let is_void = cx.log.read(|state| is_overtaken(state, self.record_id));
            if is_void || now >= until || !self.missing().any(waits) {
                return;
            }
            tokio::select! {
                heard = listener.next() => match heard {
                    Some((peer, report)) => self.take(peer, report),
                    None => return,
                },
                () = sleep_until(until.min(now + POLL_INTERVAL)) => {}
                () = cx.shutdown.cancelled() => return,
            }
        }
    }

    fn reply(self, connected: impl Fn(PeerId) -> bool) -> v1::VerifyForumReply {
        let first = self.heard.values().flatten().next();
        let alike = |report: &Option<v1::AuditReport>| {
            report.as_ref().is_some_and(|report| {
                first.is_some_and(|first| {
                    (&report.digest, report.messages) == (&first.digest, first.messages)
                        && !report.digest.is_empty()
                })
            })
        };
        let equal = !self.heard.is_empty() && self.heard.values().all(alike);
        let replicas = self.heard.into_iter().map(|(peer, report)| {
            let report = report.unwrap_or_default();
            let (peer_id, statement) = (peer.get(), signed::digest(&report));
            let v1::AuditReport { digest, messages, signed, .. } = report;
            let said = signed.map(|by| v1::SignedStatement { peer_id, statement, signature: Some(by) });
            v1::ReplicaDigest { peer_id, digest, messages, connected: connected(peer), said }
        });
        v1::VerifyForumReply { record_id: self.record_id, replicas: replicas.collect(), equal }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(id: u32) -> PeerId {
        PeerId::new(id).unwrap()
    }

    fn report(record_id: u64, digest: u8, messages: u64) -> v1::AuditReport {
        v1::AuditReport { forum_id: 1, record_id, digest: vec![digest; 32].into(), messages, signed: None }
    }

    fn of_two(first: Option<v1::AuditReport>, second: Option<v1::AuditReport>) -> v1::VerifyForumReply {
        let mut digests = Digests::expecting(9, vec![peer(1), peer(2)]);
        for (at, report) in [(1, first), (2, second)] {
            if let Some(report) = report {
                digests.take(peer(at), report);
            }
        }
        digests.reply(|peer| peer.get() == 1)
    }

    #[test]
    fn replicas_are_equal_only_if_all_answered_alike() {
        let one = report(9, 7, 5);
        assert!(of_two(Some(one.clone()), Some(one.clone())).equal);
        assert!(!of_two(Some(one.clone()), Some(report(9, 8, 5))).equal, "another digest");
        assert!(!of_two(Some(one.clone()), Some(report(9, 7, 6))).equal, "another number of messages");
        assert!(!of_two(Some(one.clone()), Some(report(8, 7, 5))).equal, "a digest of another mark");
        let silent = of_two(Some(one), None);
        assert!(!silent.equal);
        assert_eq!(silent.replicas.len(), 2);
        assert!(silent.replicas[1].digest.is_empty() && !silent.replicas[1].connected);
        assert!(!Digests::expecting(9, Vec::new()).reply(|_| true).equal, "nobody is not everybody");
    }

    #[tokio::test(start_paused = true)]
    async fn an_audit_is_repeated_only_while_a_scrub_has_cost_it_a_digest() {
        // The marks are the records 1, 2, and so on. The last column is the mark whose reply the caller gets.
        for (case, scrubbed_through, answers_from, within, expected) in [
            ("two marks are overtaken", 2, 3, AUDIT_TIMEOUT, 3),
            ("all digests came before the scrub", 2, 1, AUDIT_TIMEOUT, 1),
            ("a peer is silent without a scrub", 0, 3, AUDIT_TIMEOUT, 1),
            ("the time is up", 2, 3, Duration::ZERO, 1),
        ] {
            let mut record_id = 0;
            let audit = || {
                record_id += 1;
                let second = (record_id >= answers_from).then(|| report(9, 7, 5));
                let reply = of_two(Some(report(9, 7, 5)), second);
                std::future::ready(Ok(v1::VerifyForumReply { record_id, ..reply }))
            };
            let is_void = |record| record <= scrubbed_through;

            let reply = repeat_while_overtaken(audit, is_void, Instant::now() + within).await;
            assert_eq!(reply.unwrap().record_id, expected, "{case}");
        }
    }

    #[test]
    fn the_first_word_of_a_peer_counts_and_whoever_reports_is_shown() {
        let mut digests = Digests::expecting(9, vec![peer(1)]);
        digests.take(peer(1), report(9, 7, 5));
        digests.take(peer(1), report(9, 8, 5));
        digests.take(peer(3), report(9, 7, 5));
        assert_eq!(digests.missing().count(), 0);
        let reply = digests.reply(|_| true);
        assert!(reply.equal);
        assert_eq!(reply.replicas.iter().map(|r| r.peer_id).collect::<Vec<_>>(), [1, 3]);
    }
}
