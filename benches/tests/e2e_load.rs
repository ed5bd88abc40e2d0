//! Every workload of `load`, for a moment: each has successes and no failure, so that none breaks unseen. What the figures are
//! is nobody's concern here. etcd and NATS are not needed.

use std::{
    path::Path,
    process::{Output, Stdio},
};

use serde_json::Value;
use tokio::process::Command;

/// A machine that does much else at the same time must not lose its leader: a new one fails requests, as it should.
const PATIENT: [&str; 4] = ["--election-min-ms", "2000", "--election-max-ms", "3000"];

/// Nor a peer: the driver plays some that never answer, and a forum must not move to one of them.
const PATIENT_WITH_PEERS: &str = "--hub-arg=--takeover-ms=30000 --hub-arg=--peer-heartbeat-ms=2000";

/// Peers are counted on, and copies let go, as soon as they could be: what is moved for a moment is moved whole.
const HURRIED: [&str; 4] = ["--peer-probation-s", "1", "--copy-grace-s", "0"];

/// What a run of `load` with these arguments printed.
struct Ran {
    arguments: String,
    output: Output,
}

/// Lets it run to its end.
async fn load(arguments: &str) -> Ran {
    let program = Path::new(env!("CARGO_BIN_EXE_load"));
    let mut command = Command::new(program);
    command.current_dir(program.with_file_name(""));
    let hub_args = PATIENT.into_iter().chain(HURRIED).map(|arg| format!("--hub-arg={arg}"));
    command.args(arguments.split(' ')).arg("--json").args(hub_args).stdin(Stdio::null());
    Ran { arguments: arguments.to_owned(), output: command.output().await.expect("load can be started") }
}

impl Ran {
    /// Line by line.
    fn lines(&self) -> Vec<Value> {
        let Output { status, stdout, stderr } = &self.output;
        let (out, err) = (String::from_utf8_lossy(stdout), String::from_utf8_lossy(stderr));
        assert!(status.success(), "load {}: {status}\n{out}\n{err}", self.arguments);
        out.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
    }
}

/// Requests were answered, in some time, and none failed.
fn assert_worked(what: &str, summary: &Value) {
    assert_eq!(summary["failures"], 0, "{what}: {summary}");
    for figure in ["count", "rate", "p50_ms", "p99_ms", "max_ms"] {
        assert!(
            summary[figure].as_f64().is_some_and(|value| value > 0.0),
            "{what} has no {figure}: {summary}"
        );
    }
}

/// One row for each of these workloads.
fn assert_rows(rows: &[Value], systems: &[&str], workloads: &[&str]) {
    for system in systems {
        for workload in workloads {
            let of = |row: &&Value| row["system"] == *system && row["workload"] == *workload;
            let row = rows.iter().find(of);
            let row = row.unwrap_or_else(|| panic!("no {workload} of {system} in {rows:#?}"));
            assert_worked(workload, row);
        }
    }
}

const SUITE: &str = "--seconds 0.7 --warmup 0.1 --in-flight 8";
/// The requests come at fixed rates, which a loaded machine must be able to serve, or they queue up and time out.
const MIGRATE: &str = "migrate --messages 200 --writes 10 --reads 20 --quiet 1";
const READS: &str =
    "reads --rounds 1 --messages 30 --many 4 --messages-each 30 --seconds 0.5 --warmup 0.1 --in-flight 8";
const OBSERVERS: &str = "observers --observers 1,2 --messages 30 --seconds 0.5 --warmup 0.1 --in-flight 4";

fn assert_observers(rows: &[Value]) {
    assert_rows(rows, &["observer"], &["read, 1 of them", "read, 2 of them"]);
}

const HOT: &str = "hot --quiet 20 --reads 300 --cooling 1 --part 1 --share 0.2";

const PROJECTION: &str =
    "projection --rounds 1 --tasks 1 --seconds 0.7 --warmup 0.1 --in-flight 8 --forums 4";

const WATCH: &str = "watch --watchers 60 --forums 3 --messages 6 --pause-ms 20";

fn assert_watch(lines: &[Value]) {
    let [line] = lines else { panic!("one line, not {lines:#?}") };
    // Twenty watchers of a forum are each sent what is said in it.
    assert_eq!(
        (&line["delivery"]["count"], &line["delivery"]["failures"]),
        (&120.into(), &0.into()),
        "{line}"
    );
    assert!(line["bytes_each"].is_number(), "{line}");
}

const MEET: &str = "meet --browsers 60 --rate 100";

fn assert_meet(lines: &[Value]) {
    let [line] = lines else { panic!("one line, not {lines:#?}") };
    assert_worked("introductions", &line["introductions"]);
    assert_eq!(line["introductions"]["count"], 30, "{line}");
    assert!(line["bytes_each"].is_number(), "{line}");
}

const GAP: &str = "gap --rounds 1";

fn assert_gap(lines: &[Value]) {
    let killed: Vec<&str> = lines.iter().filter_map(|line| line["killed"].as_str()).collect();
    assert_eq!(killed, ["leading hub", "primary peer"]);
    for line in lines {
        let waited = ["nobody_ms", "longest_ms", "answered"].map(|figure| line[figure].as_f64());
        assert!(waited.iter().all(|figure| *figure > Some(0.0)), "{line}");
    }
}

const WAN: &str =
    "wan --hub-rtt-ms 20 --samples 2 --rounds 1 --seconds 0.5 --warmup 0.1 --in-flight 8 --forums 2";

fn assert_wan(lines: &[Value]) {
    let [line] = lines else { panic!("one line, not {lines:#?}") };
    for role in ["leader", "follower"] {
        for request in ["post", "read", "push"] {
            assert_worked(request, &line[request][role]);
        }
        assert!(line["post"][role]["round_trips"].as_f64() >= Some(1.0), "the hubs are not apart: {line}");
    }
    assert_worked("rate", &line["rate"]);
    for (at, fault) in ["killed", "frozen"].into_iter().enumerate() {
        let failover = &line["failovers"][at];
        assert!(failover["leader"] == fault && failover["round_trips"].as_f64() >= Some(1.0), "{line}");
    }
    assert!(line["acknowledged"].as_u64() > Some(0) && line["lost"] == 0 && line["doubled"] == 0, "{line}");
}

const PHP: &str = "php --rounds 1 --seconds 0.5 --warmup 0.1";

fn assert_php(rows: &[Value]) {
    assert_rows(rows, &["sled", "segment", "php"], &["commit, 1 at a time", "commit, 32 at a time"]);
}

/// This build, with itself as the other one.
const AGAINST: &str = "against . --rounds 1 --seconds 0.5 --warmup 0.1 --in-flight 8";

fn assert_against(rows: &[Value]) {
    assert_rows(rows, &["this", "other"], &["write, all hubs"]);
    for row in rows {
        let is_counted = |whose: &str| row["cores"][whose].as_f64() > Some(0.0);
        assert!(is_counted("servers") && is_counted("peers"), "{row}");
    }
}

const DRAFTS: &str = "drafts --seconds 0.2";

fn assert_drafts(lines: &[Value]) {
    assert_eq!(lines.len(), 2, "{lines:#?}");
    for line in lines {
        assert!(line["drafted"].as_u64() > line["not_drafted"].as_u64(), "{line}");
    }
}

const SNAPSHOT: &str = "snapshot --mib 4 --break-every 1 --link-mib 2";

fn assert_snapshot(lines: &[Value]) {
    let [line] = lines else { panic!("one line, not {lines:#?}") };
    assert!(line["bytes"].as_u64() >= Some(4 << 20) && line["breaks"].as_u64() > Some(0), "{line}");
    assert!(line["bytes_held"]["to"].as_i64() > Some(0), "{line}");
}

const FEED: &str = "feed --connected 30 --held 10 --rate 200 --seconds 0.5 --warmup 0.1";

fn assert_feed(lines: &[Value]) {
    let copies = |line: &Value| (line["connected"].as_u64(), line["copies"].as_u64());
    let seen: Vec<_> = lines.iter().map(copies).collect();
    let wanted: [(u64, u64); 7] = [(3, 0), (3, 0), (3, 3), (30, 0), (30, 0), (30, 1), (30, 3)];
    assert_eq!(seen, wanted.map(|(connected, copies)| (Some(connected), Some(copies))));
    assert!(lines.last().is_some_and(|line| line["sending_us"].is_number()), "{lines:#?}");
}

const OVERLOAD: &str =
    "overload --people 16 --writes 4 --reads 40 --times 3 --addresses 12 --idle 60 --part 1";

fn assert_overload(parts: &[Value]) {
    assert_eq!(parts.len(), 5, "{parts:#?}");
    for part in parts {
        assert_worked("reads", &part["people"]["reads"]);
        assert_worked("writes", &part["people"]["writes"]);
        assert_worked("questions of operators", &part["reached"]);
        assert_eq!(part["peers"], 3, "{part}");
    }
}

fn assert_suite(engine: &str, rows: &[Value]) {
    const WORKLOADS: [&str; 7] = [
        "proposals, 8 in flight",
        "write, one hub, 8 in flight",
        "write, all hubs, 8 in flight",
        "read, one hub, 8 in flight",
        "read, all hubs, 8 in flight",
        "visible: HTTP write",
        "visible: record, 500/s",
    ];
    assert_rows(rows, &[engine], &WORKLOADS);
    assert_eq!(rows.len(), WORKLOADS.len(), "{rows:#?}");
}

fn assert_migrate(phases: &[Value]) {
    let names: Vec<&str> = phases.iter().filter_map(|phase| phase["phase"].as_str()).collect();
    assert_eq!(names, ["before", "move", "between", "reverse", "after"]);
    for phase in phases {
        for people in ["reads", "writes"] {
            assert_eq!(phase[people]["failures"], 0, "{phase}");
        }
        // A move of so small a forum may be over before anybody was due.
        if ["before", "between", "after"].contains(&phase["phase"].as_str().unwrap_or_default()) {
            assert_worked("reads", &phase["reads"]);
            assert_worked("writes", &phase["writes"]);
        }
    }
}

fn assert_reads(rows: &[Value]) {
    let parts = ["read, one forum", "read, forums in turn", "read, 10 writes/s"];
    assert_rows(rows, &["1 hub", "3 hubs", "node"], &parts);
    let found = rows.last().expect("a last line");
    assert_eq!(found["rows_asked"], 0, "loaded windows ask nobody: {found}");
    let bytes = |of: &str| found["bytes"][of].as_u64().expect("bytes of an answer");
    assert!(bytes("ours").abs_diff(bytes("node")) * 20 <= bytes("node"), "answers are of one size: {found}");
}

fn assert_projection(rows: &[Value]) {
    assert_rows(rows, &["without", "rows", "falling"], &["write"]);
    assert_rows(rows, &["rows"], &["write, steady"]);
    let found = rows.last().expect("a last line");
    assert!(found["lag"]["count"].as_u64() > Some(0), "{found}");
    assert!(found["rows"].as_u64() > Some(0) && found["bytes"].as_u64() > Some(0), "{found}");
}

/// So small a cap has room for a third of these tasks.
const PROJECTION_CAP: &str = "projection-cap --tasks 20000 --records 1000 --cap-mib 1";

fn assert_projection_cap(lines: &[Value]) {
    let [line] = lines else { panic!("one line, not {lines:#?}") };
    assert_eq!((&line["tasks"], &line["cap_bytes"]), (&20_000.into(), &1_048_576.into()), "{line}");
    let requests = line["tables"]["tbl_client_request"]["rows"].as_u64();
    assert!(requests > Some(0) && requests < Some(5_000), "old rows leave the table: {line}");
}

fn assert_hot(news: &[Value]) {
    let seen = |who: &str| news.iter().filter(|line| line["who"] == *who).collect::<Vec<_>>();
    assert_eq!((seen("busy").len(), seen("quiet").len()), (2, 4), "{news:#?}");
    for line in seen("busy").into_iter().chain(seen("quiet")) {
        assert_eq!(line["seen"]["writes"]["failures"], 0, "{line}");
        assert_worked("reads", &line["seen"]["reads"]);
    }
    let grown = news.iter().find_map(|line| line["replicas"].as_u64());
    assert_eq!(grown, Some(4), "the busy forum gets its further replica: {news:#?}");
}

fn suite(engine: &str) -> String {
    format!("run --engine {engine} {SUITE} {PATIENT_WITH_PEERS}")
}

#[tokio::test]
async fn suite_sled_succeeds() {
    assert_suite("sled", &load(&suite("sled")).await.lines());
}

#[tokio::test]
async fn suite_segment_succeeds() {
    assert_suite("segment", &load(&suite("segment")).await.lines());
}

#[tokio::test]
async fn hot_succeeds() {
    assert_hot(&load(HOT).await.lines());
}

#[tokio::test]
async fn projection_succeeds() {
    assert_projection(&load(&format!("{PROJECTION} {PATIENT_WITH_PEERS}")).await.lines());
}

#[tokio::test]
async fn observers_succeeds() {
    assert_observers(&load(&format!("{OBSERVERS} {PATIENT_WITH_PEERS}")).await.lines());
}

#[tokio::test]
async fn reads_succeeds() {
    assert_reads(&load(&format!("{READS} {PATIENT_WITH_PEERS}")).await.lines());
}

#[tokio::test]
async fn projection_cap_succeeds() {
    assert_projection_cap(&load(PROJECTION_CAP).await.lines());
}

#[tokio::test]
async fn watch_succeeds() {
    assert_watch(&load(&format!("{WATCH} {PATIENT_WITH_PEERS}")).await.lines());
}

#[tokio::test]
async fn meet_succeeds() {
    assert_meet(&load(MEET).await.lines());
}

#[tokio::test]
async fn overload_succeeds() {
    assert_overload(&load(&format!("{OVERLOAD} {PATIENT_WITH_PEERS}")).await.lines());
}

#[tokio::test]
async fn migrate_succeeds() {
    assert_migrate(&load(MIGRATE).await.lines());
}

#[tokio::test]
async fn gap_succeeds() {
    assert_gap(&load(GAP).await.lines());
}

#[tokio::test]
async fn wan_succeeds() {
    assert_wan(&load(WAN).await.lines());
}

#[tokio::test]
async fn php_succeeds() {
    assert_php(&load(PHP).await.lines());
}

#[tokio::test]
async fn snapshot_succeeds() {
    assert_snapshot(&load(SNAPSHOT).await.lines());
}

#[tokio::test]
async fn feed_succeeds() {
    assert_feed(&load(FEED).await.lines());
}

#[tokio::test]
async fn against_succeeds() {
    assert_against(&load(AGAINST).await.lines());
}

#[tokio::test]
async fn drafts_succeeds() {
    assert_drafts(&load(DRAFTS).await.lines());
}
