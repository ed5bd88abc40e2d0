//! A drafted write has exactly the facts and the receipt that a peer would have given, with every earlier record applied. If it passes
//! open tasks, no answer to them is taken that could have been executed without it.
//!
//! A private post has two exceptions, because no peer may execute it instead. It may pass open tasks that are about other messages.
//! And if its hub has not looked up who else uses the author's name, that name may have another mark.

use std::{collections::BTreeMap, convert::Infallible, sync::Arc};

use loop_atomjump::{
    Call, Executed, ForumWindow, Given, RANK_MAX, Row, Rows, Session, Whole, WriteView, execute,
};
use loop_proto::{
    ids::{ForumId, HubTime, MessageId},
    v1::{self, record::Body},
};
use prost::Message;

use super::{Invariant, facts_of, is_withdrawal};

/// The rule.
#[derive(Default)]
pub struct DraftsEqualExecutions {
    /// All rows of each forum, by the log alone.
    forums: BTreeMap<u32, ForumWindow>,
    open: BTreeMap<u64, OpenTask>,
    /// The premises of the next task, if it is that of a private draft.
    private: Option<v1::Premises>,
}

struct OpenTask {
    forum: u32,
    task: v1::Task,
    /// Its premises, if it is a private draft.
    private: Option<v1::Premises>,
    /// The epoch in which a draft has last passed it.
    passed_in: Option<u64>,
}

impl OpenTask {
    /// Whether this draft makes a result invalid that a peer has computed for an earlier task.
    fn voids(&self, earlier: &Self) -> bool {
        let message = self.task.open_message;
        let is_same_message = message.is_some() && message == earlier.task.open_message;
        self.forum == earlier.forum && (self.private.is_none() || is_same_message)
    }
}

impl Invariant for DraftsEqualExecutions {
    fn name(&self) -> &'static str {
        "drafts equal executions"
    }

    fn on_private_draft(&mut self, draft: &v1::DraftTask) -> Result<(), String> {
        self.private = draft.draft.as_ref().and_then(|draft| draft.premises.clone());
        Ok(())
    }

    fn on_record(&mut self, record: &v1::Record) -> Result<(), String> {
        let forum = record.forum_id;
        let answer = match &record.body {
            Some(Body::Task(task)) => {
                let private = self.private.take();
                self.open.insert(record.id, OpenTask { forum, task: task.clone(), private, passed_in: None });
                return Ok(());
            }
            Some(Body::Facts(answer)) => answer,
            _ => return Ok(()),
        };
        let whole = || ForumWindow::new(Rows { is_complete: true, ..Rows::default() }, usize::MAX);
        let rows = self.forums.entry(forum).or_insert_with(whole);
        match answer.task_id.and_then(|task| self.open.remove(&task)) {
            Some(open) if answer.peer_id == 0 => {
                if !is_withdrawal(answer) {
                    compare(record, &open, answer, rows)?;
                }
                let passed = self.open.values_mut().filter(|other| open.voids(other));
                passed.for_each(|open| open.passed_in = Some(answer.epoch));
            }
            Some(open) if open.passed_in >= Some(answer.epoch) => {
                return Err(format!(
                    "record {} answers a task that a draft has passed in the same epoch",
                    record.id
                ));
            }
            _ => {}
        }
        facts_of(record).into_iter().for_each(|kind| rows.apply(&v1::Fact { kind: Some(kind) }, record.id));
        Ok(())
    }
}

fn compare(
    record: &v1::Record,
    open: &OpenTask,
    draft: &v1::TaskFacts,
    rows: &ForumWindow,
) -> Result<(), String> {
    let task = &open.task;
    let given = Given {
        message_id: task.message_id.and_then(MessageId::new),
        open_message: task.open_message.and_then(MessageId::new),
    };
    let request = v1::ClientRequest::decode(task.request.clone()).map_err(|error| error.to_string())?;
    let call = Call::read(&request, ForumId::new(record.forum_id), given, HubTime(record.at_ms));
    let call = call.map_err(|_| format!("record {} drafts a request that cannot be read", record.id))?;
    let session = Session::of(task.session.as_ref());
    let Ok(executed) = execute(&call, session, &Whole(rows));
    let drafted = v1::Facts::decode(draft.facts.clone()).map_err(|error| error.to_string())?.facts;
    let is_equal =
        |executed: &Executed| drafted == executed.facts && draft.receipt.as_ref() == Some(&executed.receipt);
    let is_equal_at = |rank| {
        execute(&call, session, &Ranked { rows: Whole(rows), rank }).is_ok_and(|other| is_equal(&other))
    };
    let has_any_mark = open.private.as_ref().is_some_and(|premises| premises.name == 0);
    if is_equal(&executed) || has_any_mark && (0..=RANK_MAX).any(is_equal_at) {
        return Ok(());
    }
    Err(format!(
        "record {} has {drafted:?} and {:?}, where a peer makes {executed:?}",
        record.id, draft.receipt
    ))
}

/// A forum's rows, as if so many others had used the author's name before.
struct Ranked<'a> {
    rows: Whole<'a>,
    rank: usize,
}

impl WriteView for Ranked<'_> {
    type Error = Infallible;

    fn forum(&self) -> Option<&v1::ForumStored> {
        self.rows.forum()
    }

    fn is_subscriber(&self, user: u32) -> bool {
        self.rows.is_subscriber(user)
    }

    fn message(&self, id: u32) -> Result<Option<Arc<Row>>, Infallible> {
        self.rows.message(id)
    }

    fn authors_named(&self, _name: &str) -> Result<Vec<Option<u32>>, Infallible> {
        // No user has the id 0.
        Ok(vec![Some(0); self.rank])
    }

    fn was_said(&self, ip: &str, text: &str, since_s: u64, except: u32) -> bool {
        self.rows.was_said(ip, text, since_s, except)
    }
}
