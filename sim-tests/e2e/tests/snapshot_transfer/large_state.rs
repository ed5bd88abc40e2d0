//! Makes a large snapshot for a hub that has never run.
//!
//! The state is that of a group in which people have written much, and whose peers have been away since, so that it keeps the task log
//! for them. A state machine in this process applies the writes, which is much quicker than posting them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::UNIX_EPOCH,
};

use anyhow::{Context, Result, ensure};
use loop_atomjump::{Call, ForumWindow, Given, Rows, Session, Whole, execute};
use loop_local::{LocalCluster, Who};
use loop_proto::{
    hub_folder::LOG_FOLDER,
    v1::{self, command::Body, erasure_step::Step},
};
use loop_raft_store::{
    adapter::{self, ApplySink, StateMachine},
    log_store::{self, Engine, LogStoreConfig},
    machine::{Bounds, Event, HubState, Record, level},
    raft_types::{Entry, HubNode, LeaderId, LogId, Membership, Proposal},
};
use openraft::{EntryPayload, RaftSnapshotBuilder, storage::RaftStateMachine};
use prost::Message;

const HUB: u64 = 1;
/// The founder has made all entries before there was a vote. Whoever leads after that has a later term.
const FOUNDER: LeaderId = LeaderId { term: 0, node_id: HUB };
/// Each of these peers has a copy of every forum, and the first executes the tasks.
const PEERS: [u32; 3] = [1, 2, 3];
const FORUMS: u32 = 1_000;
const WRITTEN_AT_MS: u64 = 1_000;

/// Leaves a snapshot for the cluster's only hub, whose task log has at least so many bytes. Returns the snapshot's size.
pub async fn write_snapshot(cluster: &LocalCluster, bytes: u64) -> Result<u64> {
    let data = cluster.data_dir(Who::Hub(0));
    // A hub refuses a snapshot whose log is missing.
    log_store::open(LogStoreConfig::new(data.join(LOG_FOLDER), Engine::Segment))?;
    let initial = HubState::new(Bounds::FOUNDING);
    let (machine, state) = adapter::open(&data.join("snapshots"), Arc::new(Nobody), initial)?;
    let mut log = Log { machine, index: 0 };
    for body in founding() {
        log.commit(WRITTEN_AT_MS, body).await?;
    }

    let mut logged = 0;
    let mut written = 0;
    while logged < bytes {
        let newest = state.read(HubState::newest);
        log.commit(WRITTEN_AT_MS, write(written)).await?;
        let task = state.read(|state| state.open_tasks().next().cloned()).context("a write was refused")?;
        log.commit(WRITTEN_AT_MS, answer(&task)).await?;
        ensure!(state.read(|state| state.counts().open_tasks) == 0, "an answer was refused");
        let added: usize = state.read(|state| state.records_after(newest).map(|it| it.encoded.len()).sum());
        logged += added as u64;
        written += 1;
    }

    let now_ms = u64::try_from(UNIX_EPOCH.elapsed()?.as_millis())?;
    for body in empty_scrub(now_ms) {
        log.commit(now_ms, body).await?;
    }
    let hub = HubNode {
        grpc_addr: cluster.hub_grpc(0).to_string(),
        http_addr: cluster.hub_http(0).to_string(),
        hub_addr: cluster.hub_link(0).to_string(),
        ..HubNode::default()
    };
    let members = Membership::new(vec![BTreeSet::from([HUB])], BTreeMap::from([(HUB, hub)]))?;
    log.append(EntryPayload::Membership(members)).await?;
    Ok(log.machine.get_snapshot_builder().await.build_snapshot().await?.snapshot.size())
}

/// Stands for the rest of the hub.
struct Nobody;

impl ApplySink for Nobody {
    fn applied(&self, _events: &[Event], _applied_index: u64) {}
    fn replaced(&self, _applied_index: u64) {}
}

/// Gives entries to a state machine, as Raft would.
struct Log {
    machine: StateMachine,
    /// The index of the last entry.
    index: u64,
}

impl Log {
    async fn commit(&mut self, at_ms: u64, body: Body) -> Result<()> {
        let request_id = [self.index.to_be_bytes(), [1; 8]].concat().into();
        let command = v1::Command { request_id, at_ms, body: Some(body) };
        self.append(EntryPayload::Normal(Proposal(command.encode_to_vec().into()))).await
    }

    async fn append(&mut self, payload: EntryPayload<Proposal, Membership>) -> Result<()> {
        self.index += 1;
        let entry = Entry { log_id: LogId::new(FOUNDER, self.index), payload };
        Ok(self.machine.apply(tokio_stream::iter([Ok((entry, None))])).await?)
    }
}

/// Returns the first commands of a group with its peers and forums.
fn founding() -> impl Iterator<Item = Body> {
    let raise = Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN });
    let found = Body::SetBounds(v1::SetBounds { bounds: Vec::new(), founding: true });
    let register = PEERS.map(|peer| {
        let secret_hash = vec![peer as u8; 32].into();
        Body::RegisterPeer(v1::RegisterPeer { secret_hash, ..Default::default() })
    });
    let open = (0..FORUMS).map(|forum| {
        let key = [forum.to_be_bytes(); 4].concat().into();
        Body::OpenForum(v1::OpenForum { key, replicas: PEERS.to_vec(), ..Default::default() })
    });
    [raise, found].into_iter().chain(register).chain(open)
}

/// Returns a scrub that changes nothing. The writes are from 1970, so the hub would otherwise shrink its state at once by a real one.
fn empty_scrub(as_of_ms: u64) -> [Body; 3] {
    let steps = [
        Step::Begin(v1::BeginScrub::default()),
        Step::Redact(v1::RedactRecords { as_of_ms, last: true, ..Default::default() }),
        Step::Confirm(v1::ConfirmScrub { hub_id: HUB, as_of_ms }),
    ];
    steps.map(|step| Body::ErasureStep(v1::ErasureStep { step: Some(step) }))
}

/// Returns a new visitor's post, as AtomJump's front end sends it. The forums take turns.
fn write(number: u32) -> Body {
    let session_id = format!("session-{number}");
    let query = format!(
        "callback=jQuery111001906744773801886_1583350777476&action=ssshout&lat=&lon=&whisper_to=&whisper_site=\
         &your_name=Ann&passcode=ajps_test&remoteapp=true&clientremoteurl=https%3A%2F%2Ftest.atomjump.com%2F\
         &units=mi&short_code=&public_to=&volume=1.00&ses={session_id}&cs=21633478&typing=off&msg_id=1\
         &message=A+sentence+of+usual+length%2C+with+a+link+to+https%3A%2F%2Fatomjump.com%2F+in+it.&_=1583350777477"
    );
    let request = v1::ClientRequest {
        endpoint: v1::Endpoint::Shout.into(),
        query: query.into(),
        session_id: session_id.clone(),
        base_url: "https://atomjump.com/api".into(),
        ..Default::default()
    };
    Body::AppendTask(v1::AppendTask {
        forum_id: Bounds::STANDARD.forum_id_first + number % FORUMS,
        request: request.encode_to_vec().into(),
        session_id,
        creates_message: true,
        ..Default::default()
    })
}

/// Returns what an honest peer answers to a task in a forum that is empty.
fn answer(record: &Record) -> Body {
    let (task, forum) = record.task().zip(record.forum).expect("a task of a forum");
    let request = v1::ClientRequest::decode(task.request.clone()).expect("a request");
    let given = Given { message_id: task.message_id, open_message: task.open_message };
    let call = Call::read(&request, Some(forum), given, record.at).expect("a call");
    let row = v1::ForumStored { id: forum.get(), ..Default::default() };
    let rows = ForumWindow::new(Rows { forum: Some(row), ..Rows::default() }, 0);
    let executed = execute(&call, Session::of(task.session.as_deref()), &Whole(&rows)).expect("a post");
    Body::AnswerTask(v1::AnswerTask {
        task_id: record.id.get(),
        forum_id: forum.get(),
        peer_id: PEERS[0],
        epoch: 1,
        receipt: Some(executed.receipt),
        facts: v1::Facts { facts: executed.facts }.encode_to_vec().into(),
        session: executed.session,
        repeats: Vec::new(),
    })
}
