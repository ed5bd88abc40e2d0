//! A drafted write has exactly the facts and the receipt that a peer would have given, with every earlier record applied. If it passes
//! open tasks, no answer to them is taken that could have been executed without it.

use std::collections::BTreeMap;

use loop_atomjump::{Call, ForumWindow, Given, Rows, Session, Whole, execute};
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
}

struct OpenTask {
    forum: u32,
    task: v1::Task,
    /// The epoch in which a draft has last passed it.
    passed_in: Option<u64>,
}

impl Invariant for DraftsEqualExecutions {
    fn name(&self) -> &'static str {
        "drafts equal executions"
    }

    fn on_record(&mut self, record: &v1::Record) -> Result<(), String> {
        let forum = record.forum_id;
        let answer = match &record.body {
            Some(Body::Task(task)) => {
                self.open.insert(record.id, OpenTask { forum, task: task.clone(), passed_in: None });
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
                    compare(record, &open.task, answer, rows)?;
                }
                let passed = self.open.values_mut().filter(|open| open.forum == forum);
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
    task: &v1::Task,
    draft: &v1::TaskFacts,
    rows: &ForumWindow,
) -> Result<(), String> {
    let given = Given {
        message_id: task.message_id.and_then(MessageId::new),
        open_message: task.open_message.and_then(MessageId::new),
    };
    let request = v1::ClientRequest::decode(task.request.clone()).map_err(|error| error.to_string())?;
    let call = Call::read(&request, ForumId::new(record.forum_id), given, HubTime(record.at_ms));
    let call = call.map_err(|_| format!("record {} drafts a request that cannot be read", record.id))?;
    let Ok(executed) = execute(&call, Session::of(task.session.as_ref()), &Whole(rows));
    let drafted = v1::Facts::decode(draft.facts.clone()).map_err(|error| error.to_string())?.facts;
    if (&drafted, draft.receipt.as_ref()) == (&executed.facts, Some(&executed.receipt)) {
        return Ok(());
    }
    Err(format!(
        "record {} has {drafted:?} and {:?}, where a peer makes {executed:?}",
        record.id, draft.receipt
    ))
}
