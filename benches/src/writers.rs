//! People who write and a peer that answers honestly, as commands that a group commits: for measurements that start neither.

use bytes::Bytes;
use loop_atomjump::{Call, ForumWindow, Given, Rows, Session, Whole, execute};
use loop_proto::{
    ids::HubTime,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{Bounds, Record, level};
use prost::Message;

/// Peers. Each has a copy of every forum, and the first executes what is asked.
const PEERS: [u32; 3] = [1, 2, 3];
/// Browsers that write.
const SESSIONS: u64 = 10_000;

/// A part of a command's id: those of different kinds may have the same number.
#[derive(Clone, Copy)]
enum Kind {
    Founding = 1,
    Write,
    Answer,
    Trim,
    Scrub,
}

fn command(kind: Kind, number: u64, at: HubTime, body: Body) -> v1::Command {
    let request_id = Bytes::from([number.to_be_bytes(), [kind as u8; 8]].concat());
    v1::Command { request_id, at_ms: at.0, body: Some(body) }
}

/// The first commands of a group with three peers and so many forums. It keeps the bounds that it has.
pub fn founding(forums: u32) -> impl Iterator<Item = v1::Command> {
    let raise = Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN });
    let found = Body::SetBounds(v1::SetBounds { bounds: Vec::new(), founding: true });
    let register = PEERS.map(|peer| {
        let secret_hash = Bytes::from(vec![peer as u8; 32]);
        Body::RegisterPeer(v1::RegisterPeer { secret_hash, ..Default::default() })
    });
    let open = (0..forums).map(|forum| {
        let key = Bytes::from([forum.to_be_bytes(); 4].concat());
        Body::OpenForum(v1::OpenForum { key, replicas: PEERS.to_vec(), ..Default::default() })
    });
    let all = [raise, found].into_iter().chain(register).chain(open);
    (0..).zip(all).map(|(number, body)| command(Kind::Founding, number, HubTime(1), body))
}

/// A scrub that changes nothing. These writes are from 1970, so a hub that goes on from them would at once shrink its state by a real one.
pub fn scrub(hub_id: u64, at: HubTime) -> impl Iterator<Item = v1::Command> {
    use v1::erasure_step::Step;
    let steps = [
        Step::Begin(v1::BeginScrub::default()),
        Step::Redact(v1::RedactRecords { as_of_ms: at.0, last: true, ..Default::default() }),
        Step::Confirm(v1::ConfirmScrub { hub_id, as_of_ms: at.0 }),
    ];
    (0..).zip(steps).map(move |(number, step)| {
        command(Kind::Scrub, number, at, Body::ErasureStep(v1::ErasureStep { step: Some(step) }))
    })
}

/// When the write of this number comes. There are 2,000 in a second, so that receipts are forgotten by count and by age.
pub const fn time_of(number: u64) -> HubTime {
    HubTime(1_000 + number / 2)
}

/// The write of this number, from 0. Browsers take turns, and so do forums.
pub fn write(number: u64, forums: u32) -> v1::Command {
    let session_id = format!("session-{}", number % SESSIONS);
    let append = v1::AppendTask {
        forum_id: Bounds::STANDARD.forum_id_first + (number % u64::from(forums)) as u32,
        request: request(&session_id).encode_to_vec().into(),
        session_id,
        creates_message: true,
        ..Default::default()
    };
    command(Kind::Write, number, time_of(number), Body::AppendTask(append))
}

/// A commit as AtomJump's front end sends it.
fn request(session_id: &str) -> v1::ClientRequest {
    let query = format!(
        "callback=jQuery111001906744773801886_1583350777476&action=ssshout&lat=&lon=&whisper_to=&whisper_site=\
         &your_name=Ann&passcode=ajps_test&remoteapp=true&clientremoteurl=https%3A%2F%2Ftest.atomjump.com%2F\
         &units=mi&short_code=&public_to=&volume=1.00&ses={session_id}&cs=21633478&typing=off&msg_id=1\
         &message=A+sentence+of+usual+length%2C+with+a+link+to+https%3A%2F%2Fatomjump.com%2F+in+it.&_=1583350777477"
    );
    v1::ClientRequest {
        endpoint: v1::Endpoint::Shout.into(),
        query: query.into(),
        session_id: session_id.to_owned(),
        base_url: "https://atomjump.com/api".into(),
        ..Default::default()
    }
}

/// What the peer answers to a task at this time.
pub fn answer(record: &Record, at: HubTime) -> v1::Command {
    let (task, forum) = record.task().zip(record.forum).expect("a task of a forum");
    let request = v1::ClientRequest::decode(task.request.clone()).expect("a request");
    let given = Given { message_id: task.message_id, open_message: task.open_message };
    let call = Call::read(&request, Some(forum), given, record.at).expect("a call");
    // Nobody else has the writer's name there, and nothing was said before.
    let row = v1::ForumStored { id: forum.get(), ..Default::default() };
    let rows = ForumWindow::new(Rows { forum: Some(row), ..Rows::default() }, 0);
    let executed =
        execute(&call, Session::of(task.session.as_deref()), &Whole(&rows)).expect("nothing can fail");
    let answer = v1::AnswerTask {
        task_id: record.id.get(),
        forum_id: forum.get(),
        peer_id: PEERS[0],
        epoch: 1,
        receipt: Some(executed.receipt),
        facts: v1::Facts { facts: executed.facts }.encode_to_vec().into(),
        session: executed.session,
        repeats: Vec::new(),
    };
    command(Kind::Answer, record.id.get(), at, Body::AnswerTask(answer))
}

/// Every replica has all up to this record: the log is trimmed to its budget, as in a running group.
pub fn trim(durable_watermark: u64) -> v1::Command {
    let trim = v1::TrimTasks { through: 0, durable_watermark };
    command(Kind::Trim, durable_watermark, HubTime(1), Body::TrimTasks(trim))
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::{HubState, apply_command};

    use super::*;

    #[test]
    fn all_that_is_written_is_answered_and_the_log_stays_short() {
        let mut state = HubState::new(Bounds { records_max: 100, ..Bounds::STANDARD });
        founding(4).for_each(|command| drop(apply_command(&mut state, command)));
        for number in 0..200 {
            apply_command(&mut state, write(number, 4));
            let record = state.open_tasks().next().expect("a task").clone();
            apply_command(&mut state, answer(&record, record.at));
            let newest = state.newest();
            apply_command(&mut state, trim(newest));
        }
        let counts = state.counts();
        assert_eq!((counts.forums, counts.open_tasks), (4, 0));
        assert!(state.newest() >= 400 && counts.records <= 100, "{counts:?}");
    }
}
