//! Follows the log for messages of which people are told: as in AtomJump, subscribers of the first one in a forum after a while in which
//! nobody has written there, and whoever is written to privately of the first such message. Who is in the middle of a conversation sees
//! it without a mail.

use std::{collections::BTreeMap, sync::Arc};

use loop_atomjump::is_to_group;
use loop_hub_consensus::log::AgreedLog;
use loop_proto::{
    ids::{ForumId, HubTime, TaskId},
    overload::{Refusals, Resource},
    v1::{self, MessageStatus, fact::Kind},
};
use loop_raft_store::machine::{HubState, Record};
use prost::Message;
use tokio::task::yield_now;

use super::waiting::USEFUL_FOR_MS;

/// How long nobody has written, milliseconds: AtomJump's 20 minutes.
pub const QUIET_MS: u64 = 20 * 60_000;
/// Records looked at in one go while the state is locked for reading.
const PORTION: usize = 1024;
/// Most messages that are told of at a time.
const HEARD_MAX: usize = 8;

/// Most conversations that are remembered for that long. With more, nobody is told by mail that somebody has written to them: what
/// strangers make up must not fill this hub's memory.
const WRITTEN_MAX: usize = 262_144;

/// Whom a message is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Audience {
    /// Everybody, or all who subscribe to its forum.
    Forum,
    /// This user alone.
    User(u32),
}

impl Audience {
    /// `None`: it is for somebody of whom no more than an address is known, and who so has no account.
    pub fn of(message: &v1::MessageStored) -> Option<Self> {
        if message.whisper_to_address.is_empty() || is_to_group(message) {
            return Some(Self::Forum);
        }
        message.whisper_to_id.map(Self::User)
    }
}

/// A message that has broken the silence.
pub struct Said {
    /// The record that it is in.
    pub record: u64,
    /// When the log got it.
    pub at: HubTime,
    /// Where it was written.
    pub forum: ForumId,
    /// What its author has sent.
    pub task: TaskId,
    /// Whom it is for.
    pub to: Audience,
    pub message_id: u32,
    /// This is 0 if the message has no author.
    pub author: u32,
}

/// A place in the log, and when somebody last wrote in each forum, and to whom there, before that.
pub struct News {
    position: u64,
    /// This was the newest record when the hub began to follow the log.
    began_after: u64,
    /// Those that are not quiet.
    written: BTreeMap<(ForumId, Audience), HubTime>,
}

impl News {
    /// Begins where the last leader has stopped, and so much earlier that it is known which forums were quiet then.
    pub fn new(state: &HubState) -> Self {
        let last_told = TaskId::new(state.mail().told().record).and_then(|id| state.record(id));
        let oldest_useful = state.now().0.saturating_sub(USEFUL_FOR_MS);
        let since = last_told.map_or(0, |record| record.at.0).max(oldest_useful).saturating_sub(QUIET_MS);
        let mut position = state.newest();
        loop {
            position = position.saturating_sub(PORTION as u64);
            let is_before = state.records_after(position).next().is_none_or(|record| record.at.0 < since);
            if is_before || position <= state.trimmed_through() {
                return Self { position, began_after: state.newest(), written: BTreeMap::new() };
            }
        }
    }

    /// The next messages of which subscribers are told, in the order of the log; none: there are no more at the moment.
    pub async fn hear(&mut self, log: &AgreedLog) -> Vec<Said> {
        let mut heard = Vec::new();
        let now = log.now();
        while heard.len() < HEARD_MAX {
            let records: Vec<Arc<Record>> =
                log.read(|state| state.records_after(self.position).take(PORTION).cloned().collect());
            let Some(first) = records.first() else { break };
            let mut until = first.at.0;
            for record in &records {
                (self.position, until) = (record.id.get(), record.at.0);
                let is_news =
                    self.position > self.began_after || now.0.saturating_sub(record.at.0) < USEFUL_FOR_MS;
                heard.extend(self.look_at(record, log.refusals()).filter(|_| is_news));
                if heard.len() == HEARD_MAX {
                    break;
                }
            }
            self.written.retain(|_, at| until.abs_diff(at.0) < QUIET_MS);
            yield_now().await;
        }
        heard
    }

    /// The message in a record, if it was quiet until then where it was written, or between those who write to one another.
    fn look_at(&mut self, record: &Record, refusals: &Refusals) -> Option<Said> {
        let (forum, facts) = (record.forum?, record.facts()?);
        // What hubs change by themselves is no news.
        let task = facts.task?;
        let message = message(v1::Facts::decode(facts.facts.clone()).ok()?)?;
        let to = Audience::of(&message)?;
        if to != Audience::Forum && self.written.len() >= WRITTEN_MAX {
            refusals.count(Resource::Mail);
            return None;
        }
        let before = self.written.insert((forum, to), record.at);
        let was_quiet = before.is_none_or(|before| record.at.0.abs_diff(before.0) >= QUIET_MS);
        was_quiet.then(|| Said {
            record: record.id.get(),
            at: record.at,
            forum,
            task,
            to,
            message_id: message.id,
            author: message.author_id.unwrap_or(0),
        })
    }
}

/// What somebody has written, and not only begun.
fn message(facts: v1::Facts) -> Option<v1::MessageStored> {
    facts.facts.into_iter().find_map(|fact| match fact.kind {
        Some(Kind::MessageStored(message)) => {
            Some(message).filter(|message| message.active && message.status() == MessageStatus::Final)
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use loop_proto::ids::ForumEpoch;
    use loop_raft_store::machine::{FactsBody, RecordBody};

    use super::*;

    const MINUTE: u64 = 60_000;

    fn record(id: u64, minute: u64, status: MessageStatus) -> Record {
        of_message(id, minute, v1::MessageStored { status: status.into(), ..Default::default() })
    }

    fn of_message(id: u64, minute: u64, message: v1::MessageStored) -> Record {
        let message = v1::MessageStored { id: 5, active: true, ..message };
        let fact = v1::Fact { kind: Some(Kind::MessageStored(message)) };
        let facts = v1::Facts { facts: vec![fact] }.encode_to_vec().into();
        let (task, epoch) = (TaskId::new(1), ForumEpoch(1));
        let body = RecordBody::Facts(FactsBody { task, peer: None, epoch, facts, receipt: None });
        let (id, at) = (TaskId::new(id).unwrap(), HubTime(minute * MINUTE));
        Record { id, at, forum: ForumId::new(7), body, encoded: Bytes::new() }
    }

    #[test]
    fn subscribers_are_told_of_what_is_written_after_twenty_minutes_of_silence() {
        let mut news = News { position: 0, began_after: 0, written: BTreeMap::new() };
        let mut is_news =
            |id, minute, status| news.look_at(&record(id, minute, status), &Refusals::default()).is_some();
        assert!(!is_news(2, 0, MessageStatus::Typing), "nothing has been said yet");
        assert!(is_news(3, 1, MessageStatus::Final));
        assert!(!is_news(4, 20, MessageStatus::Final) && !is_news(5, 39, MessageStatus::Final));
        assert!(is_news(6, 59, MessageStatus::Final));
    }

    #[test]
    fn a_private_message_is_news_to_whom_it_is_for_and_breaks_nobody_elses_silence() {
        let mut news = News { position: 0, began_after: 0, written: BTreeMap::new() };
        let mut told = |id, minute, address: &str, user| {
            let (whisper_to_address, whisper_to_id) = (address.to_owned(), user);
            let status = MessageStatus::Final.into();
            let message =
                v1::MessageStored { status, whisper_to_address, whisper_to_id, ..Default::default() };
            news.look_at(&of_message(id, minute, message), &Refusals::default()).map(|said| said.to)
        };
        assert_eq!(told(2, 0, "192.1.2.3", Some(8)), Some(Audience::User(8)));
        assert_eq!(told(3, 1, "192.1.2.3", Some(8)), None, "they are talking");
        assert_eq!(told(4, 2, "192.4.5.6", Some(9)), Some(Audience::User(9)));
        assert_eq!(told(5, 3, "192.4.5.6", None), None, "nobody knows who that is");
        assert_eq!(told(6, 4, "", None), Some(Audience::Forum));
        assert_eq!(told(7, 5, "1.1.2.1", Some(431)), None, "subscribers have just been told of another one");
    }
}
