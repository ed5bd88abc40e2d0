//! Whether rows that a peer sends are what was written, and all of it. Checks see what a page holds, this sees what it lacks.
//!
//! The hubs know messages by their fingerprints, as far as there is room. Where a page differs, the forum's other peers are asked, and one
//! that has it right is shown in its place. If none has, readers get the nearest page without its refuted rows.
//!
//! Where they do not know all of it, some pages are compared with what another owner's peer has, and where the two differ a third one is
//! asked. What two of them say counts, unless the hubs' own log still has it otherwise. A peer whose page was wrong is suspended at the
//! second time, or at once if it says the same when it is asked again; its case is kept for operators.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::OnceLock,
    time::Duration,
};

use bytes::Bytes;
use futures::future::join;
use loop_atomjump::{Rule, message_of};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_fleet::{
    breaches::{Case, note_breach},
    mesh::{Mesh, rows::PeerRows},
    placement::balance::{Home, Policy},
};
use loop_net::{io::Io, live::Live, seldom::Seldom};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, PeerId},
    v1,
};
use loop_raft_store::machine::{HubState, Replica};
use metrics::counter;
use parking_lot::Mutex;
use prost::Message;
use sha2::{Digest, Sha256};
use tokio::time::{Instant, timeout_at};

use super::{
    check::{Page, Which},
    compare::{Differences, Judged},
    question::{Question, Sent},
    trust::{Disbelieved, Trust},
};

/// How long a reader waits for a second opinion at most. Without one it is shown what there is.
const OPINION_TIMEOUT: Duration = Duration::from_millis(500);
/// Where two differ, it is worth more to know who is right.
const SETTLED_WITHIN: Duration = Duration::from_secs(2);
/// Most records that are looked at for what was written meanwhile.
const MEANWHILE_MAX: usize = 8 * 1024;
/// A hub that has only just started does not know yet who is there.
const KNOWN_WITHIN: Duration = Duration::from_secs(3);

/// What the hubs' fingerprints say of a page.
enum Word {
    /// It is what was written.
    Right,
    /// The same, but they do not know all that should be on it.
    RightInPart,
    /// It is not what was written.
    Wrong(Differences),
    /// Nothing.
    Nothing,
}

/// The way to other opinions.
pub struct Opinions {
    rows: PeerRows,
    mesh: Mesh,
    log: AgreedLog,
    io: Io,
    policy: Live<Policy>,
    trust: Mutex<Trust>,
    disbelieved: Mutex<Disbelieved>,
    said: Mutex<Said>,
    /// When others were looked for first.
    since: OnceLock<Instant>,
}

impl Opinions {
    /// Nobody is known yet. `policy` says who has been there for long enough to speak against others.
    pub fn new(mesh: Mesh, log: AgreedLog, io: Io, policy: Live<Policy>) -> Self {
        let rows = PeerRows::new(mesh.clone(), io.clone());
        let (trust, disbelieved, said, since) = Default::default();
        Self { rows, mesh, log, io, policy, trust, disbelieved, said, since }
    }

    /// What was sent, or what is right in its place, as far as others can be asked in time.
    pub(super) async fn check(&self, question: &Question, sent: Sent, deadline: Instant) -> Sent {
        if Bug::OneOpinion.is_on() {
            return sent;
        }
        let until = deadline.min(self.deadline(question.forum, SETTLED_WITHIN));
        // The rare cases are boxed, because every load would otherwise allocate and copy the room for them.
        match self.by_log(question, sent, until).await {
            (sent, Word::Right) => sent,
            (sent, Word::RightInPart | Word::Nothing) => {
                Box::pin(self.compare(question, sent, deadline)).await
            }
            // A moment ago nobody had it right, so not all are asked again.
            (sent, Word::Wrong(_)) if self.disbelieved.lock().has(question.forum) => {
                Box::pin(self.compare(question, sent, deadline)).await
            }
            (sent, Word::Wrong(found)) => Box::pin(self.replace(question, (sent, found), until)).await,
        }
    }

    /// Holds a page against what the hubs know. Messages that were changed or deleted while it was on its way are taken out of it.
    async fn by_log(&self, question: &Question, (peer, mut page): Sent, until: Instant) -> (Sent, Word) {
        let mut judged = self.judge(question, &page);
        if judged.as_ref().is_some_and(|judged| !judged.is_right()) {
            // The peer may have heard of more than this hub. Where nobody leads, that cannot be known.
            judged = match self.log.fresh(until).await {
                Ok(()) => self.judge(question, &page),
                Err(_) => None,
            };
        }
        let Some(Judged { found, outdated, is_all_known, .. }) = judged else {
            let found = Differences::unreadable_in(&page);
            let word = if found.is_none() { Word::Nothing } else { Word::Wrong(found) };
            return (self.marked(question, (peer, page)), word);
        };
        // One with nothing left on it would look like the last one.
        if page.is_complete || outdated.len() < page.messages.len() {
            page.messages.retain(|row| !outdated.contains(&row.id));
        }
        if !found.is_none() {
            (page.is_refuted, page.refuted) = (true, found.wrong_rows());
            return ((peer, page), Word::Wrong(found));
        }
        page.is_verified = is_all_known && !page.messages.iter().any(|row| outdated.contains(&row.id));
        self.trust.lock().was_known(peer);
        ((peer, page), if is_all_known { Word::Right } else { Word::RightInPart })
    }

    /// Marks what the fingerprints contradict in a page for which nobody can be blamed now.
    fn marked(&self, question: &Question, (peer, mut page): Sent) -> Sent {
        let as_of_now = || {
            let known = self.log.read(|state| state.known_messages(question.forum))?;
            Some(Judged::of(question.asked.which, question.is_whole(), &page, &known, &BTreeSet::new()))
        };
        if let Some(Judged { found, .. }) = self.judge(question, &page).or_else(as_of_now) {
            (page.is_refuted, page.refuted) = (!found.is_none(), found.wrong_rows());
        }
        (peer, page)
    }

    /// `None`: nothing is known of the forum, or too much has happened in it.
    fn judge(&self, question: &Question, page: &Page) -> Option<Judged> {
        let (known, since) = self.log.read(|state| {
            let is_quiet = state.forum(question.forum)?.newest_facts <= question.newest;
            let since = match is_quiet {
                true => Vec::new(),
                false => written_after(state, question.forum, question.newest)?,
            };
            Some((state.known_messages(question.forum)?, since))
        })?;
        let since = decoded(since)?;
        let facts = since.iter().flat_map(|(_, facts)| &facts.facts);
        let changed: BTreeSet<u32> = facts.filter_map(message_of).collect();
        Some(Judged::of(question.asked.which, question.is_whole(), page, &known, &changed))
    }

    /// This page is not what the hubs know, so all of the forum's other peers are asked: one may have it right, and others may say the same
    /// as this one.
    async fn replace(&self, question: &Question, first: (Sent, Differences), until: Instant) -> Sent {
        let mut asked = vec![first.0.0];
        let (mut wrong, mut right) = (vec![first], None);
        loop {
            let others = self.others(question.forum, &asked, false, until).await;
            let Ok(next) = question.ask(&self.rows, others, until).await else { break };
            asked.push(next.0);
            match self.by_log(question, next, until).await {
                (sent, Word::Wrong(found)) => wrong.push((sent, found)),
                (sent, Word::Right | Word::RightInPart) => right = right.or(Some(sent)),
                // In this moment: there is nothing to blame anybody by.
                (sent, Word::Nothing) => return right.unwrap_or(sent),
            }
        }
        let are_all = self.log.read(|state| {
            let is_heard = |peer| asked.contains(&peer) || state.suspended_ms(peer) > 0;
            state.forum(question.forum).is_some_and(|forum| forum.serving().all(is_heard))
        });
        let agreed = self.agreed_on(question, &wrong, until).await;
        match right {
            Some(right) => {
                self.blame(question, &wrong, &right, are_all && agreed.is_none(), until).await;
                right
            }
            None => self.nearest(question, wrong, agreed, are_all),
        }
    }

    /// `patience` from now, plus two round trips to the farthest of the forum's replicas.
    fn deadline(&self, forum: ForumId, patience: Duration) -> Instant {
        let holders: Vec<PeerId> =
            self.log.read(|state| state.forum(forum).into_iter().flat_map(|forum| forum.serving()).collect());
        let farthest = self.mesh.presence.find_all(holders).iter().map(|(_, at)| self.mesh.rtt_to(at)).max();
        Instant::now() + patience + farthest.unwrap_or_default() * 2
    }

    /// The first of these pages that another peer has sent as well which has neither owner nor place in common with its sender.
    async fn agreed_on(
        &self,
        question: &Question,
        pages: &[(Sent, Differences)],
        until: Instant,
    ) -> Option<usize> {
        for (at, ((peer, page), _)) in pages.iter().enumerate() {
            for ((other, others), _) in &pages[at + 1..] {
                let are_apart = !self.present(vec![*other], &[*peer], true).is_empty();
                if are_apart
                    && self.differ(question, page, others, until).await.is_some_and(|found| found.is_none())
                {
                    return Some(at);
                }
            }
        }
        None
    }

    /// These have left out what was written, or sent what was not, and `right` has not. That breaks a rule if `are_alone`: all of the forum's
    /// peers were heard, and no two of these say the same. Else an operator must look.
    async fn blame(
        &self,
        question: &Question,
        wrong: &[(Sent, Differences)],
        right: &Sent,
        are_alone: bool,
        until: Instant,
    ) {
        for (sent, found) in wrong {
            let peer = sent.0;
            let was_wrong = self.trust.lock().was_wrong(peer);
            let otherwise = self.differ(question, &sent.1, &right.1, until).await;
            let may_be = are_alone
                && otherwise.is_some_and(|found| !found.is_none())
                && self.log.read(|state| has_confirmed_copy(state, question.forum, peer));
            let is_proven = may_be && (was_wrong || self.repeats(question, peer, until).await);
            let case = Case { is_proven, ..case_of(question, sent, found, &[right]) };
            if is_proven || self.said.lock().is_due("against the log", &[peer]) {
                tracing::warn!(%peer, forum = %question.forum, is_proven, "a peer has sent other rows than the log has");
            }
            note_breach(&self.log, &self.mesh.evidence, case).await;
        }
    }

    /// Whether a peer sends what is wrong once more when it is asked again: nobody is suspended for one unlucky moment.
    async fn repeats(&self, question: &Question, peer: PeerId, until: Instant) -> bool {
        let Some(again) = self.log.read(|state| question.again(state)) else { return false };
        let Ok(sent) = again.ask(&self.rows, vec![peer], until).await else { return false };
        matches!(self.by_log(&again, sent, until).await, (_, Word::Wrong(_)))
    }

    /// Nobody who can be asked has what the hubs know. Readers get the right rows of what two say who have nothing in common, else what comes nearest,
    /// and nobody is blamed. If two say the same, or `are_all`, not all are asked again for a while.
    fn nearest(
        &self,
        question: &Question,
        mut wrong: Vec<(Sent, Differences)>,
        agreed: Option<usize>,
        are_all: bool,
    ) -> Sent {
        counter!("loop_rows_against_log_total").increment(1);
        let are_disbelieved = agreed.is_some() || are_all;
        if are_disbelieved {
            self.disbelieved.lock().add(question.forum);
        }
        // What the copies of a forum with a gap lack is reported as that, and is not their peers' fault.
        let has_gap =
            self.log.read(|state| state.forum(question.forum).is_some_and(|forum| forum.gap.is_some()));
        let mut is_new = false;
        for (sent, found) in wrong.iter().filter(|_| !has_gap) {
            let details = format!(
                "{}; no peer that can be asked has what the hubs know, so that is left out",
                found.in_words()
            );
            let case = Case { details, is_proven: false, ..case_of(question, sent, found, &[]) };
            is_new |= self.mesh.evidence.note(self.log.now(), case);
        }
        let peers: Vec<PeerId> = wrong.iter().map(|(sent, _)| sent.0).collect();
        if is_new && self.said.lock().is_due("all against the log", &peers) {
            tracing::warn!(
                ?peers,
                forum = %question.forum,
                are_disbelieved,
                "no peer that can be asked has the messages that the hubs know: these are left out"
            );
        }
        let nearest = (0..wrong.len()).min_by_key(|at| wrong[*at].1.count());
        wrong.swap_remove(agreed.or(nearest).unwrap_or_default()).0
    }

    /// What was sent, or what is right in its place by what others send, as far as they can be asked in time.
    async fn compare(&self, question: &Question, sent: Sent, deadline: Instant) -> Sent {
        let is_due = self.trust.lock().is_due(sent.0, |below| self.io.random_below(below));
        if !is_due {
            return sent;
        }
        let until = deadline.min(self.deadline(question.forum, OPINION_TIMEOUT));
        let others = self.others(question.forum, &[sent.0], true, until).await;
        if others.is_empty() {
            return sent;
        }
        let Ok(second) = question.ask(&self.rows, others, until).await else {
            self.trust.lock().was_alone(sent.0);
            return sent;
        };
        counter!("loop_rows_compared_total").increment(1);
        let until = deadline.min(self.deadline(question.forum, SETTLED_WITHIN));
        match self.differ(question, &sent.1, &second.1, until).await {
            Some(found) if found.is_none() => {
                let mut trust = self.trust.lock();
                [sent.0, second.0].into_iter().for_each(|peer| trust.was_right(peer));
                sent
            }
            Some(found) => {
                self.marked(question, self.ask_a_third(question, (sent, second), found, until).await)
            }
            None => sent,
        }
    }

    /// Two have sent different rows, and `found` is what of the first.
    async fn ask_a_third(
        &self,
        question: &Question,
        (first, second): (Sent, Sent),
        found: Differences,
        until: Instant,
    ) -> Sent {
        let others = self.others(question.forum, &[first.0, second.0], true, until).await;
        let Ok(third) = question.ask(&self.rows, others, until).await else {
            return self.leave_open(question, first, second, &found);
        };
        let of_first = self.differ(question, &first.1, &third.1, until).await;
        let of_second = self.differ(question, &second.1, &third.1, until).await;
        match (of_first, of_second) {
            (Some(none), Some(found)) if none.is_none() && !found.is_none() => {
                self.settle(question, first, (second, found), &third, until).await
            }
            (Some(found), Some(none)) if none.is_none() && !found.is_none() => {
                self.settle(question, second, (first, found), &third, until).await
            }
            (Some(_), Some(_)) => self.leave_open(question, first, second, &found),
            _ => first,
        }
    }

    /// Two have sent the same, which `many` is, and another one something else. Two may lie together, so the log is asked first.
    async fn settle(
        &self,
        question: &Question,
        many: Sent,
        (one, found): (Sent, Differences),
        third: &Sent,
        until: Instant,
    ) -> Sent {
        let log = self.log.read(|state| {
            let first = state.newest().saturating_sub(MEANWHILE_MAX as u64);
            written_after(state, question.forum, first.max(state.trimmed_through()))
        });
        let judged = self.judge(question, &one.1).zip(self.judge(question, &many.1));
        let is_borne_out = one.1.unreadable.is_empty() && !many.1.unreadable.is_empty()
            || judged.is_some_and(|(one, many)| one.is_borne_out(&found, &many))
            || log.and_then(decoded).is_some_and(|log| found.is_borne_out(&one.1, &log, question.newest));
        if !is_borne_out {
            self.hold_against(question, &one, &found, [&many, third], until).await;
            return many;
        }
        let (who, by) = (one.0, [many.0, third.0]);
        if self.said.lock().is_due("two against the log", &by) {
            tracing::warn!(peer = %who, others = ?by, forum = %question.forum, "two peers send other rows than the log has");
        }
        for sent in [&many, third] {
            self.trust.lock().was_wrong(sent.0);
            let details = format!("the log has it as {who} says");
            let case = Case { details, is_proven: false, ..case_of(question, sent, &found, &[&one]) };
            self.mesh.evidence.note(self.log.now(), case);
        }
        one
    }

    /// Nobody can tell who is right. Whoever sends nothing that the hubs know otherwise is believed, then whoever was never found to be
    /// wrong, and then whoever was right more often.
    fn leave_open(&self, question: &Question, first: Sent, second: Sent, found: &Differences) -> Sent {
        let case = case_of(question, &first, found, &[&second]);
        if self.said.lock().is_due("one against another", &[first.0, second.0]) {
            tracing::warn!(peer = %first.0, other = %second.0, forum = %question.forum, "two peers send different rows");
        }
        self.mesh.evidence.note(self.log.now(), Case { is_proven: false, ..case });
        let is_sound = |peer: PeerId| {
            self.log.read(|state| {
                state.peer(peer).is_some_and(|peer| !self.policy.patience(state).is_doubted(peer))
            })
        };
        let standing = |(peer, page): &Sent| {
            let is_known = self.judge(question, page).is_none_or(|judged| judged.found.is_none());
            (page.unreadable.is_empty(), is_known, is_sound(*peer), self.trust.lock().of(*peer))
        };
        if standing(&first) >= standing(&second) { first } else { second }
    }

    /// Two others say that rows are wrong. From here on everything is compared that the peer sends, so that it costs readers nothing to be
    /// lenient with it.
    async fn hold_against(
        &self,
        question: &Question,
        sent: &Sent,
        found: &Differences,
        by: [&Sent; 2],
        until: Instant,
    ) {
        let (peer, others) = (sent.0, by.map(|other| other.0));
        let was_wrong = self.trust.lock().was_wrong(peer);
        let is_proven = self.may_judge(question, peer, others)
            && (was_wrong || self.insists(question, peer, others[1], until).await);
        let case = Case { is_proven, ..case_of(question, sent, found, &by) };
        if is_proven || self.said.lock().is_due("against two others", &[peer]) {
            tracing::warn!(%peer, forum = %question.forum, is_proven, "a peer has sent other rows than two others");
        }
        note_breach(&self.log, &self.mesh.evidence, case).await;
    }

    /// Whether the word of these two is enough to suspend a peer.
    fn may_judge(&self, question: &Question, peer: PeerId, by: [PeerId; 2]) -> bool {
        self.log.read(|state| {
            let patience = self.policy.patience(state);
            let is_known = |id: &PeerId| {
                let known = state.peer(*id);
                known.is_some_and(|peer| patience.is_proven(peer) && !patience.is_doubted(peer))
            };
            let counts = |id: &PeerId| has_confirmed_copy(state, question.forum, *id);
            counts(&peer) && by.iter().all(|id| counts(id) && is_known(id))
        })
    }

    /// Whether a peer says otherwise than another one when both are asked once more: nobody is suspended for one unlucky moment.
    async fn insists(&self, question: &Question, peer: PeerId, other: PeerId, until: Instant) -> bool {
        let Some(again) = self.log.read(|state| question.again(state)) else { return false };
        let ask = |who: PeerId| again.ask(&self.rows, vec![who], until);
        let (Ok((_, sent)), Ok((_, others))) = join(ask(peer), ask(other)).await else { return false };
        self.differ(&again, &sent, &others, until).await.is_some_and(|found| !found.is_none())
    }

    /// What one page has otherwise than another, but for what was written while they were asked for. `None`: that cannot be known now.
    async fn differ(
        &self,
        question: &Question,
        sent: &Page,
        others: &Page,
        until: Instant,
    ) -> Option<Differences> {
        let which = question.asked.which;
        let is_wanted = |message: &v1::MessageStored| question.wants(message, [sent, others]);
        let at_once = Differences::between(which, is_wanted, sent, others, &[]);
        if at_once.is_none() {
            return Some(at_once);
        }
        // From here on this hub has applied all that any of them can have.
        self.log.fresh(until).await.ok()?;
        let since = self.log.read(|state| written_after(state, question.forum, question.newest))?;
        let since = decoded(since)?;
        Some(Differences::between(which, is_wanted, sent, others, &since))
    }

    /// Another peer by whose rows this user may write in the forum, although `peer` says that only some may.
    pub(super) async fn lets_write(&self, forum: ForumId, user: Option<u32>, peer: PeerId) -> Option<PeerId> {
        let until = self.deadline(forum, OPINION_TIMEOUT);
        let question = self.log.read(|state| Question::new(state, forum, Which::Newest(None), 1))?;
        let others = self.others(forum, &[peer], false, until).await;
        let (other, page) = question.ask(&self.rows, others, until).await.ok()?;
        page.lets_write(user).then_some(other)
    }

    /// The forum's row as another owner's peer than `peer` has it. `None`: none says so in time.
    pub(super) async fn second_row(&self, forum: ForumId, peer: PeerId) -> Option<v1::ForumStored> {
        let until = self.deadline(forum, OPINION_TIMEOUT);
        let question = self.log.read(|state| Question::new(state, forum, Which::Newest(None), 1))?;
        let others = self.others(forum, &[peer], true, until).await;
        let (_, page) = question.ask(&self.rows, others, until).await.ok()?;
        page.forum
    }

    /// Who else could answer now; `apart`: and has neither owner nor place in common with any that was asked.
    async fn others(&self, forum: ForumId, asked: &[PeerId], apart: bool, until: Instant) -> Vec<PeerId> {
        let since = self.since.get_or_init(Instant::now);
        let mut changes = self.mesh.presence.follow_all();
        loop {
            let holders: Vec<PeerId> = self
                .log
                .read(|state| state.forum(forum).map(|forum| forum.serving().collect()).unwrap_or_default());
            let is_known = since.elapsed() > KNOWN_WITHIN || holders.len() <= asked.len();
            let others = self.present(holders, asked, apart);
            if is_known || !others.is_empty() {
                return others;
            }
            if !matches!(timeout_at(until, changes.changed()).await, Ok(Ok(()))) {
                return others;
            }
        }
    }

    fn present(&self, holders: Vec<PeerId>, asked: &[PeerId], apart: bool) -> Vec<PeerId> {
        let present = self.mesh.presence.find_all(holders.iter().chain(asked).copied());
        let places: BTreeMap<PeerId, Option<IpAddr>> =
            present.into_iter().map(|(peer, at)| (peer, at.place())).collect();
        self.log.read(|state| {
            let home =
                |peer: &PeerId| Some(Home::of(state.peer(*peer)?, places.get(peer).copied().flatten()));
            let is_apart = |own: Home<&str>| {
                let mut others = asked.iter().filter_map(home);
                others.all(|other| own.is_apart_from(&other))
            };
            let is_other = |peer: &PeerId| {
                !asked.contains(peer) && places.contains_key(peer) && state.suspended_ms(*peer) == 0
            };
            let is_fit = |peer: &PeerId| is_other(peer) && (!apart || home(peer).is_some_and(is_apart));
            holders.into_iter().filter(is_fit).collect()
        })
    }
}

/// What the log was told last of peers that are not suspended for it, by what it is. They may go on with every page, in every forum, and
/// the evidence has all of it.
#[derive(Default)]
struct Said(BTreeMap<&'static str, Seldom>);

impl Said {
    /// Whether this is to be said of these peers now.
    fn is_due(&mut self, what: &'static str, of: &[PeerId]) -> bool {
        self.0.entry(what).or_default().is_due(&format!("{of:?}"))
    }
}

/// A copy that was never compared may have been wrong when it came.
fn has_confirmed_copy(state: &HubState, forum: ForumId, peer: PeerId) -> bool {
    state.forum(forum).and_then(|forum| forum.replica(peer)).is_some_and(Replica::is_confirmed)
}

/// What has changed rows of the forum after this record. `None`: the log does not have it any more, or it is too much.
fn written_after(state: &HubState, forum: ForumId, after: u64) -> Option<Vec<(u64, Bytes)>> {
    let records = state.records_after(after);
    if state.trimmed_through() > after || records.len() > MEANWHILE_MAX {
        return None;
    }
    let own = records.filter(|record| record.forum == Some(forum));
    Some(own.filter_map(|record| Some((record.id.get(), record.facts()?.facts.clone()))).collect())
}

fn decoded(facts: Vec<(u64, Bytes)>) -> Option<Vec<(u64, v1::Facts)>> {
    facts.into_iter().map(|(record, facts)| Some((record, v1::Facts::decode(facts).ok()?))).collect()
}

fn case_of(question: &Question, sent: &Sent, found: &Differences, others: &[&Sent]) -> Case {
    let (peer, page) = sent;
    let said = |(peer, page): &&Sent| {
        let said = page.said.clone()?;
        Some(v1::SignedStatement { peer_id: peer.get(), ..said })
    };
    let mut sha = Sha256::new();
    page.messages.iter().for_each(|row| sha.update(row.encode_length_delimited_to_vec()));
    Case {
        forum: question.forum.get(),
        record: question.asked.fence,
        sha256: Some(sha.finalize().into()),
        details: found.in_words(),
        others: others.iter().map(|other| other.0).collect(),
        said: [sent].iter().chain(others).filter_map(said).collect(),
        ..Case::of(*peer, Rule::Rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn peers_that_differ_with_every_page_fill_no_log() {
        let (mut said, peers) = (Said::default(), [1, 2, 3].map(|id| PeerId::new(id).unwrap()));
        let lines = |said: &mut Said| {
            let pages = (0..1000).map(|page| &peers[page % 3..][..1]);
            pages.filter(|of| said.is_due("one against another", of)).count()
        };
        assert_eq!(lines(&mut said), 1);
        assert!(said.is_due("against two others", &peers), "that is something else");
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!(lines(&mut said), 1);
    }
}
