//! Who has a session id is its user. No task has one in it: peers are sent all of a task, and anybody may run a peer.

use loop_proto::v1::{self, record::Body};
use prost::Message;

use super::Invariant;

/// The rule.
#[derive(Default)]
pub struct SessionsAreSecret {
    /// The ids that browsers have been given.
    ids: Vec<String>,
}

impl Invariant for SessionsAreSecret {
    fn name(&self) -> &'static str {
        "sessions are secret"
    }

    fn on_session(&mut self, id: &str) -> Result<(), String> {
        self.ids.push(id.to_owned());
        Ok(())
    }

    fn on_record_for_peers(&mut self, record: &v1::Record) -> Result<(), String> {
        self.on_record(record)
    }

    fn on_record(&mut self, record: &v1::Record) -> Result<(), String> {
        let Some(Body::Task(task)) = &record.body else { return Ok(()) };
        let sent = task.encode_to_vec();
        let is_told = |id: &String| sent.windows(id.len().max(1)).any(|part| part == id.as_bytes());
        match self.ids.iter().position(is_told) {
            Some(browser) => Err(format!("task {} tells the session of browser {browser}", record.id)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_that_tells_a_session_is_seen_wherever_it_tells_it() {
        let mut rule = SessionsAreSecret::default();
        rule.on_session("e9kk7qp45o5r85vr5bkrfr6ran").unwrap();
        let record = |task| v1::Record { id: 1, at_ms: 1, forum_id: 1, body: Some(Body::Task(task)) };
        let session = |id: &str| Some(v1::SessionRecord { id: id.to_owned(), ..Default::default() });
        let known_by_key = v1::Task { session: session("e9k0000000"), ..Default::default() };
        assert_eq!(rule.on_record(&record(known_by_key)), Ok(()));
        let in_its_record = v1::Task { session: session("e9kk7qp45o5r85vr5bkrfr6ran"), ..Default::default() };
        let request = b"passcode=f&ses=e9kk7qp45o5r85vr5bkrfr6ran&x=".to_vec().into();
        let in_its_request = v1::Task { request, ..Default::default() };
        for task in [in_its_record, in_its_request] {
            assert!(rule.on_record(&record(task)).is_err());
        }
    }
}
