//! A peer's answer on its way into the log: checked here, then proposed in the order it came.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use loop_atomjump::{Claim, Known, Rule, Session, Viewer, fake_ip};
use loop_hub_consensus::log::ProposeError;
use loop_net::signed;
use loop_proto::{
    breakage::Bug,
    ids::{ForumEpoch, ForumId, PeerId, TaskId},
    v1::{self, RejectionCode, command, fact::Kind, hub_to_peer, outcome},
};
use loop_raft_store::machine::{Forum, HubState, Peer, Record, TaskBody, judge, repeats};
use metrics::counter;
use prost::Message;
use sha2::{Digest, Sha256};

use super::{context::PeersContext, plugin_texts, turn::out_of_turn};
use crate::{
    breaches::{Case, note_breach},
    mesh::connection::PeerConnection,
};

/// Longest wait for the task that is answered: this hub may be behind the one that the peer had it from.
const TASK_WITHIN: Duration = Duration::from_millis(500);

/// Why a peer may be honest that says that a message repeats another one, where there is none.
const PLUGINS: &str = "it says that a message repeats another one, which there is not. Plugins of its owner's AtomJump may have hidden \
                       the message: to let them, name the peer in --plugin-peers";

/// Why a message of a peer is not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NotTaken {
    /// It is no message that an honest peer can send.
    #[error("{0}")]
    Malformed(&'static str),
    /// It cannot follow from its task.
    #[error("an answer with {0}")]
    Breaks(Rule),
}

impl NotTaken {
    /// The rule that was broken.
    pub(super) const fn rule(self) -> Rule {
        match self {
            Self::Malformed(_) => Rule::Unreadable,
            Self::Breaks(rule) => rule,
        }
    }
}

impl From<&'static str> for NotTaken {
    fn from(why: &'static str) -> Self {
        Self::Malformed(why)
    }
}

/// The case of an answer that breaks this rule. Only now it matters whether it is signed.
pub(super) fn case_of(connection: &PeerConnection, answer: &v1::Answer, rule: Rule) -> Case {
    let (peer, statement) = (connection.peer, signed::answer(answer));
    let by = connection.with_key(answer.signed.clone()).filter(|by| signed::is_signed(&statement, by));
    let said = by.map(|by| v1::SignedStatement { peer_id: peer.get(), statement, signature: Some(by) });
    Case {
        forum: answer.forum_id,
        record: answer.task_id,
        sha256: Some(Sha256::digest(&answer.facts).into()),
        said: said.into_iter().collect(),
        ..Case::of(peer, rule)
    }
}

/// Takes an answer. An error: the peer broke a rule that an honest one cannot break.
pub(super) async fn take(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    answer: &v1::Answer,
) -> Result<(), NotTaken> {
    let forum = ForumId::new(answer.forum_id).ok_or(NotTaken::Malformed("no forum"))?;
    let task = TaskId::new(answer.task_id).ok_or(NotTaken::Malformed("no task"))?;
    let receipt: v1::Receipt = read(answer.receipt.as_ref().ok_or(NotTaken::Breaks(Rule::Unreadable))?)?;
    let session: Option<v1::SessionChange> = answer.session.as_ref().map(read).transpose()?;
    let facts_bytes_max = cx.log.read(|state| state.bounds().facts_bytes_max);
    if answer.facts.len() as u64 > facts_bytes_max {
        return Err(NotTaken::Breaks(Rule::Unreadable));
    }
    let Some(open) = open_task(cx, task).await? else {
        tell_not_open(cx, connection, answer);
        return Ok(());
    };
    let span = cx.traces.begin("answer", open.task().map(|task| task.request_id)).about(forum, task);
    let mut repeats = Vec::new();
    if !Bug::ConformUnchecked.is_on() {
        let facts = check(forum, &open, &answer.facts, session.as_ref(), &receipt);
        repeats = facts.as_ref().map_or_else(|_| Vec::new(), |facts| held_to(cx, connection, &open, facts));
        let checked = check_with_rows(cx, connection.peer, &open, facts, &receipt).await;
        if let Some(case) = in_doubt(cx, connection, answer, checked)? {
            refuse_in_doubt(cx, connection, case);
            return Ok(());
        }
    }
    let proposed =
        plugin_texts::changed(cx, connection.peer, &open, answer).unwrap_or_else(|| answer.facts.clone());
    if let Some(rejection) = out_of_turn(cx, connection.peer, forum, ForumEpoch(answer.epoch)).await {
        tell(connection, answer.task_id, answer.forum_id, Some(rejection));
        return Ok(());
    }
    // Of what is said again and again, the first times are enough.
    let Some(on_its_way) = cx.allowance.answers(connection.peer, task) else { return Ok(()) };
    if Bug::AckBeforeCommit.is_on() {
        cx.waiters.committed(task, &receipt);
    }
    // Hubs cannot know what plugins think of a message.
    let may_be_plugins = !repeats.is_empty() && !connection.hides_nothing;
    let answered = command::Body::AnswerTask(v1::AnswerTask {
        task_id: answer.task_id,
        forum_id: answer.forum_id,
        peer_id: connection.peer.get(),
        epoch: answer.epoch,
        receipt: Some(receipt),
        facts: proposed,
        session,
        repeats,
    });
    let (refused_to, then, said) = (connection.clone(), cx.clone(), answer.clone());
    let on_outcome = move |outcome: Result<outcome::Kind, ProposeError>| {
        drop(on_its_way);
        span.end(&outcome);
        tell_refusal(then, &refused_to, &said, may_be_plugins, outcome);
    };
    cx.log.submit(answered, on_outcome).await;
    Ok(())
}

/// Somebody else has answered it, or this hub does not know of it yet. The log is not asked: whoever makes up tasks would fill it.
fn tell_not_open(cx: &PeersContext, connection: &PeerConnection, answer: &v1::Answer) {
    let is_known = cx.log.read(HubState::newest) >= answer.task_id;
    let code = RejectionCode::AlreadyAnswered.into();
    let rejection = is_known.then(|| v1::Rejection { code, ..Default::default() });
    tell(connection, answer.task_id, answer.forum_id, rejection);
}

/// What this version knows of a part of an answer.
fn read<M: Message + Default>(part: &Bytes) -> Result<M, NotTaken> {
    M::decode(part.clone()).map_err(|_| NotTaken::Breaks(Rule::Unreadable))
}

/// The task, if nobody has answered it yet. An error: there is none.
async fn open_task(cx: &PeersContext, task: TaskId) -> Result<Option<Arc<Record>>, NotTaken> {
    is_in_the_log(cx, task.get()).await?;
    Ok(cx.log.read(|state| state.open_task(task).cloned()))
}

/// Waits until this hub knows the record, if it is behind the one that the peer had it from. An error: nobody has it.
pub(super) async fn is_in_the_log(cx: &PeersContext, record: u64) -> Result<(), NotTaken> {
    match cx.log.has_record(record, cx.log.deadline(TASK_WITHIN)).await {
        Ok(false) => Err(NotTaken::Breaks(Rule::Position)),
        // Without a leader the record is not known in time, and the peer says it again.
        Ok(true) | Err(_) => Ok(()),
    }
}

/// Whether another peer may have to be asked about this answer: it says that there was nothing to do, and the log does not know whether
/// everybody may write in the forum.
pub(super) fn may_ask_others(state: &HubState, answer: &v1::Answer) -> bool {
    let forum = ForumId::new(answer.forum_id).and_then(|forum| state.forum(forum));
    answer.facts.is_empty() && forum.is_some_and(|forum| !forum.access.is_writable)
}

/// Whether the answer can follow from its task, as far as this hub can tell before those ahead of it are committed.
fn check(
    forum: ForumId,
    open: &Record,
    facts: &Bytes,
    change: Option<&v1::SessionChange>,
    receipt: &v1::Receipt,
) -> Result<Vec<v1::Fact>, NotTaken> {
    let task = open.task().ok_or(NotTaken::Malformed("an answer to what is no task"))?;
    if open.forum != Some(forum) {
        return Err(NotTaken::Breaks(Rule::Forum));
    }
    let facts: v1::Facts = read(facts)?;
    let claim = Claim { facts: &facts.facts, session: change, receipt, known: Known::default() };
    judge(open, task, &claim).map_err(NotTaken::Breaks)?;
    Ok(facts.facts)
}

/// By what the message is known that this one is said to repeat, for the log to look whether it is there; nothing, if that is not to be.
fn held_to(cx: &PeersContext, connection: &PeerConnection, open: &Record, facts: &[v1::Fact]) -> Vec<u32> {
    let repeats = open.task().map_or_else(Vec::new, |task| repeats(open, task, facts));
    if repeats.is_empty() || cx.config.plugin_peers.contains(&connection.peer) {
        return Vec::new();
    }
    let is_held = |state: &HubState| {
        let forum = open.forum.and_then(|forum| state.forum(forum));
        forum.is_some_and(|forum| is_held(state, forum, connection.peer, connection.hides_nothing))
    };
    if cx.log.read(is_held) { repeats } else { Vec::new() }
}

/// Whether there must be a message that is repeated where a peer says so. Plugins of a volunteer's own AtomJump hide messages, which is told in
/// the same way, and where nobody else is there who could show them they do so also if the operator has not named the peer.
fn is_held(state: &HubState, forum: &Forum, peer: PeerId, hides_nothing: bool) -> bool {
    hides_nothing || !is_alone(state, forum, peer)
}

/// Whether what the log cannot tell is so, as far as this hub can know that from others' rows. `Some`: it is not by the word of this other
/// peer, which breaks that rule if it is true.
async fn check_with_rows(
    cx: &PeersContext,
    peer: PeerId,
    open: &Record,
    facts: Result<Vec<v1::Fact>, NotTaken>,
    receipt: &v1::Receipt,
) -> Result<Option<(PeerId, Rule)>, NotTaken> {
    let (facts, Some(forum)) = (facts?, open.forum) else { return Ok(None) };
    if let Some(other) = check_author(cx, peer, forum, open, &facts)? {
        return Ok(Some((other, Rule::Message)));
    }
    // Hubs make no task of a message from a page without the checksum, so what is said is that only some may write there.
    let is_shout = |task: &&TaskBody| {
        let request = v1::ClientRequest::decode(task.request.clone());
        request.is_ok_and(|request| request.endpoint() == v1::Endpoint::Shout)
    };
    let refused = open.task().filter(|_| facts.is_empty() && receipt.sid_json.is_none()).filter(is_shout);
    let Some(task) = refused else { return Ok(None) };
    // Of forums that were opened long ago, and of those that came from elsewhere, the log does not know it.
    if cx.log.read(|state| state.forum(forum).is_none_or(|forum| forum.access.is_writable)) {
        return Ok(None);
    }
    let user = Session::of(task.session.as_deref()).user();
    let other = cx.windows.lets_write(forum, user, peer).await;
    Ok(other.map(|other| (other, Rule::Missing)))
}

/// Only its author and the forum's owner hide or remove a message. The log does not know who that is; this hub does if it has the message.
/// `Some`: it is another's only by the word of this other peer.
fn check_author(
    cx: &PeersContext,
    peer: PeerId,
    forum: ForumId,
    open: &Record,
    facts: &[v1::Fact],
) -> Result<Option<PeerId>, NotTaken> {
    let taken_away = |fact: &v1::Fact| match &fact.kind {
        Some(Kind::MessageRemoved(removed)) => Some(removed.id),
        Some(Kind::MessageHidden(hidden)) => Some(hidden.id),
        _ => None,
    };
    let mut taken_away = facts.iter().filter_map(taken_away).peekable();
    if taken_away.peek().is_none() {
        return Ok(None);
    }
    let task = open.task();
    let session = task.and_then(|task| task.session.as_deref());
    let request = task.and_then(|task| v1::ClientRequest::decode(task.request.clone()).ok());
    let is_owners =
        |request: v1::ClientRequest| request.moderates && request.endpoint() == v1::Endpoint::HideMessage;
    if request.is_some_and(is_owners) {
        return Ok(None);
    }
    let ip = fake_ip(session.map_or("", |session| &session.id).as_bytes());
    let viewer = Viewer::new(Session::of(session).user(), &ip);
    for id in taken_away {
        let Some((row, sent_by)) = cx.windows.message(forum, id) else { continue };
        if !viewer.is_author(&row.message) {
            let other = against(peer, sent_by)?;
            // Next time it is judged by somebody else's rows, or by none.
            cx.windows.forget(forum);
            return Ok(Some(other));
        }
    }
    Ok(None)
}

/// Who speaks against a peer that takes away a message of somebody else's. `sent_by`: the peer that has sent this hub the message as it is;
/// `None`: the log has it so. Rows may name any author, so they get nobody suspended but their sender.
fn against(peer: PeerId, sent_by: Option<PeerId>) -> Result<PeerId, NotTaken> {
    sent_by.filter(|other| *other != peer).ok_or(NotTaken::Breaks(Rule::Message))
}

/// The case of an answer that is not to be taken although it may be right; `None`: it is taken. An error: its peer is to blame.
fn in_doubt(
    cx: &PeersContext,
    connection: &PeerConnection,
    answer: &v1::Answer,
    checked: Result<Option<(PeerId, Rule)>, NotTaken>,
) -> Result<Option<Case>, NotTaken> {
    let broken = match checked {
        Ok(None) => return Ok(None),
        Ok(Some((other, rule))) => {
            let case = case_of(connection, answer, rule);
            return Ok(Some(Case { others: vec![other], is_proven: false, ..case }));
        }
        Err(broken) => broken,
    };
    let case = case_of(connection, answer, broken.rule());
    let case = cx.log.read(|state| weighed(state, case));
    if case.is_proven { Err(broken) } else { Ok(Some(case)) }
}

/// The case, left open if the forum would be lost where the hubs are wrong about a request: if another of its peers is suspended for the same
/// rule, so that one after the other would be, and if nobody else is there who has it.
fn weighed(state: &HubState, case: Case) -> Case {
    let Some(forum) = ForumId::new(case.forum).and_then(|forum| state.forum(forum)) else { return case };
    let is_alike = |other: &PeerId| {
        let breach = state.peer(*other).and_then(|other| other.breach);
        let is_same = breach.is_some_and(|breach| breach.rule == u32::from(case.rule.number()));
        *other != case.peer && is_same && state.suspended_ms(*other) > 0
    };
    let details = match forum.replicas.iter().map(|replica| replica.peer).find(is_alike) {
        Some(other) => format!("{other} is suspended for the same, so the hubs may be wrong"),
        None if forum.is_served_by(case.peer) && is_alone(state, forum, case.peer) => {
            "nobody else who has the forum is there, so it is not suspended".to_owned()
        }
        None => return case,
    };
    Case { details, is_proven: false, ..case }
}

/// Whether nobody else is there who serves the forum.
fn is_alone(state: &HubState, forum: &Forum, peer: PeerId) -> bool {
    let is_there =
        |other: PeerId| state.peer(other).is_some_and(Peer::is_present) && state.suspended_ms(other) == 0;
    !forum.serving().any(|other| other != peer && is_there(other))
}

/// Refuses an answer that may be right. Nobody is blamed: its peer says it again after a while, unless another one has the task by then.
fn refuse_in_doubt(cx: &PeersContext, connection: &PeerConnection, case: Case) {
    let Case { peer, rule, forum, record, .. } = case;
    if cx.mesh.evidence.note(cx.log.now(), case) {
        tracing::warn!(%peer, forum, record, %rule, "an answer is not taken, and it may be right");
    }
    let (code, held) = (RejectionCode::BreaksRules.into(), rule.number().into());
    tell(connection, record, forum, Some(v1::Rejection { code, held, current: 0 }));
}

/// What was taken comes back to the peer as facts; only a refusal needs words.
fn tell_refusal(
    cx: PeersContext,
    connection: &PeerConnection,
    answer: &v1::Answer,
    may_be_plugins: bool,
    outcome: Result<outcome::Kind, ProposeError>,
) {
    let rejection = match outcome {
        Err(ProposeError::Rejected(rejection)) => Some(rejection),
        Ok(_) => return,
        Err(_) => None,
    };
    let broken = rejection.filter(|rejection| rejection.code() == RejectionCode::BreaksRules);
    if let Some(rule) = broken.and_then(|rejection| Rule::of_number(rejection.held)) {
        let case = case_of(connection, answer, rule);
        let case = match may_be_plugins && rule == Rule::Missing {
            true => Case { details: PLUGINS.to_owned(), is_proven: false, ..case },
            false => cx.log.read(|state| weighed(state, case)),
        };
        tokio::spawn(async move { note_breach(&cx.log, &cx.mesh.evidence, case).await });
    }
    tell(connection, answer.task_id, answer.forum_id, rejection);
}

/// What has become of an answer. Without a rejection its peer says it again.
pub(super) fn tell(
    connection: &PeerConnection,
    task_id: u64,
    forum_id: u32,
    rejection: Option<v1::Rejection>,
) {
    counter!("loop_answers_refused_total").increment(u64::from(rejection.is_some()));
    // A peer whose stream is full or gone starts over from the log when it is back.
    let verdict = v1::Verdict { task_id, forum_id, rejection };
    if connection.try_send(hub_to_peer::Kind::Verdict(verdict)).is_err() {
        connection.gone.send_replace(true);
    }
}

#[cfg(test)]
mod tests;
