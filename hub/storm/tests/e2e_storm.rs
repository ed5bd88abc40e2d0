//! Storms of real processes: a short swarm, unmodified clients of Socket.IO, and what people see who make a mistake.

use std::{
    io::{BufRead, BufReader, Lines},
    path::Path,
    process::{Child, ChildStdout, Command, Output, Stdio},
};

use serde_json::Value;

const PROGRAM: &str = env!("CARGO_BIN_EXE_loop-storm");

/// A process that ends with its test, and what it prints.
struct Running {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Drop for Running {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Running {
    fn start(arguments: &str) -> Self {
        let mut process = Command::new(PROGRAM)
            .args(arguments.split(' '))
            .stdout(Stdio::piped())
            .spawn()
            .expect("it starts");
        let lines = BufReader::new(process.stdout.take().expect("a pipe")).lines();
        Self { process, lines }
    }

    fn line(&mut self) -> String {
        self.lines.next().expect("one more line").expect("text")
    }

    /// A server, and its address.
    fn serve() -> (Self, String) {
        let mut server = Self::start("serve --port 0");
        let told = server.line();
        let address = told.strip_prefix("storms at http://").and_then(|rest| rest.split('/').next());
        let address = address.expect("it says where it is").to_owned();
        (server, address)
    }
}

fn run(arguments: &str) -> Output {
    Command::new(PROGRAM).args(arguments.split(' ')).output().expect("it runs")
}

fn succeeds(arguments: &str) -> String {
    let Output { status, stdout, stderr } = run(arguments);
    assert!(status.success(), "{arguments}: {status}: {}", String::from_utf8_lossy(&stderr));
    String::from_utf8(stdout).expect("text")
}

fn fails(arguments: &str, with: &str) {
    let Output { status, stderr, .. } = run(arguments);
    let stderr = String::from_utf8_lossy(&stderr);
    assert!(!status.success() && stderr.contains(with), "{arguments}: {status}: {stderr}");
}

// Shows fugitive 60.
#[test]
fn five_thousand_clients_are_there_and_answer_and_come_back_after_the_servers_death() {
    let told = succeeds("swarm --sockets 5000 --json");
    let told: Value = serde_json::from_str(&told).expect("JSON");
    let rows = told["rows"].as_array().expect("rows");
    let answered: Vec<u64> = rows.iter().filter_map(|row| row["answered"].as_u64()).collect();
    assert_eq!(answered, [5000, 5000, 4095, 5000], "{told}");
    assert!(rows[1]["rtt_ms"]["p50"].as_f64() > Some(0.0), "{told}");
    // Tests are compiled without optimisation, so that tasks are larger than what ships.
    let bytes = &told["bytes_per_connection"];
    assert!((1..6_000).contains(&bytes["server"].as_u64().expect("bytes")), "{told}");
    // A table of 100,000 users, which are not made smaller by what is common to their names.
    let users = &told["users"];
    assert_eq!(users["count"], 100_000);
    assert!((400_000..1_000_000).contains(&users["bytes"].as_u64().expect("bytes")), "{told}");
}

#[test]
fn unmodified_clients_take_part() {
    let (_server, address) = Running::serve();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../sim-tests/e2e/realtime");
    assert!(
        folder.join("node_modules").exists(),
        "no clients: run `npm ci` in sim-tests/e2e/realtime, or `make test`"
    );
    let told = Command::new("node")
        .arg(folder.join("storm.mjs"))
        .env("LOOP_STORM", format!("http://{address}"))
        .output()
        .expect("node is installed");
    let [out, errors] = [told.stdout, told.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    assert!(told.status.success(), "{out}{errors}");
}

#[test]
fn each_poke_is_in_a_clients_log() {
    let (_server, address) = Running::serve();
    let mut clients = Running::start(&format!("client --server {address} --count 3 --log"));
    assert!(clients.line().starts_with("3 clients are connected"));
    let monitor = |what: &str| succeeds(&format!("monitor --server {address} {what}"));
    assert!(monitor("status").starts_with("3 clients are connected"));
    assert!(monitor("broadcast").starts_with("broadcast: 3 of 3 answered"));
    assert!(monitor("tree --leaves 8").starts_with("tree: 15 of 15 answered"));
    assert!(monitor("unicast").starts_with("unicast: 1 of 1 answered"));
    let logged: Vec<String> = (0..19).map(|_| clients.line()).collect();
    assert!(logged.iter().all(|line| line.starts_with("poke {\"id\":")), "{logged:?}");
    let status: Value = serde_json::from_str(&monitor("status --json")).expect("JSON");
    assert_eq!(status["tree"].as_array().map(Vec::len), Some(15));
    let talk = succeeds(&format!("talk --server {address} --users 10 --rate 300 --seconds 1"));
    assert!(talk.starts_with("300 of 300 messages arrived"), "{talk}");
    fails(&format!("monitor --server {address} tree --leaves 3"), "power of two");
    fails(&format!("monitor --server {address} unicast --to nobody"), "no client is connected under this id");
    fails(&format!("serve --port {}", address.rsplit(':').next().expect("a port")), "--port");
}

#[test]
fn whoever_makes_a_mistake_is_told_what_to_do() {
    fails("client --server 127.0.0.1:1", "start `loop-storm serve --port 1`");
    fails("client --server 192.0.2.1:80", "storms stay on this one");
    fails("client --count 100000000", "loop-storm swarm");
    fails("swarm --sockets 1000000000", "try --sockets");
    fails("swarm --leaves 3", "power of two");
}
