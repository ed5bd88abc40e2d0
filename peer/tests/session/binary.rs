//! The program itself: its command line, its signals, what it prints.

use std::{
    os::unix::net::UnixDatagram,
    process::{Command, Output, Stdio},
    time::Duration,
};

use loop_peer::{
    config::JoinToken,
    identity::{Identity, PeerSecret},
};
use loop_proto::ids::PeerId;
use tempfile::TempDir;
use tokio::time::Instant;
use tonic::Status;

use super::hub::{Hub, SOON, asked, assigned, committed};

fn program(dir: &TempDir) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_loop-peer"));
    command.env_clear().arg("--data-dir").arg(dir.path()).stdin(Stdio::null());
    command
}

async fn finished(mut command: Command) -> Output {
    tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sigterm_ends_it_cleanly_within_three_seconds_and_status_tells_how_far_it_came() {
    let mut hub = Hub::start(1).await;
    let dir = tempfile::tempdir().unwrap();
    let mut command = program(&dir);
    command.args(["--hub", &hub.addr, "--join-token", "hush-token", "--name", "binary", "--max-disk", "10G"]);
    let systemd = tempfile::tempdir().unwrap();
    let heard = UnixDatagram::bind(systemd.path().join("notify")).unwrap();
    command.env("NOTIFY_SOCKET", systemd.path().join("notify")).env("WATCHDOG_USEC", "300000");
    // Listened to from the start: whoever tells would wait for somebody who does not.
    let told = tokio::task::spawn_blocking(move || {
        [(); 3].map(|()| {
            let mut word = [0; 64];
            let length = heard.recv(&mut word).unwrap();
            text(&word[..length])
        })
    });
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let pid = child.id().to_string();
    let (mut talk, _) = hub.greet().await;
    talk.feed(vec![assigned(1, 7, 1, 1), asked(2, 7, "message=hi&passcode=ajps_secret&typing=off")]).await;
    let answer = talk.answer().await;
    assert_eq!(answer.task_id, 2);
    talk.feed(vec![committed(3, &answer)]).await;
    talk.cursor(3).await;
    assert_eq!(told.await.unwrap(), ["READY=1\n", "WATCHDOG=1\n", "WATCHDOG=1\n"], "what systemd is told");
    let mut status = program(&dir);
    status.arg("status");
    // The command waits in vain for the hub's review, and the hub keeps the connection alive meanwhile.
    let keep_alive = async { while talk.next_of_note().await.is_some() {} };
    let status = tokio::select! {
        output = finished(status) => text(&output.stdout),
        () = keep_alive => panic!("the peer has left its hub"),
    };
    let connected = format!("runs, connected to {} for ", hub.addr);
    for part in [connected.as_str(), "used of 10.0 GB", "sent today"] {
        assert!(status.contains(part), "{part} in {status}");
    }

    assert!(Command::new("kill").args(["-TERM", &pid]).status().unwrap().success());
    talk.ended().await;
    drop(talk);
    let output = tokio::task::spawn_blocking(move || child.wait_with_output().unwrap()).await.unwrap();
    let log = text(&output.stderr);
    // A peer that needs more than three seconds ends itself with code 1.
    assert_eq!(output.status.code(), Some(0), "{log}");
    assert!(log.contains("connected") && log.contains("peer stopped"), "{log}");
    let secret: String = hub.joins()[0].secret.iter().map(|byte| format!("{byte:02x}")).collect();
    for hidden in ["hush-token", "ajps_secret", &secret[..16]] {
        assert!(!log.contains(hidden), "{hidden} is in the log:\n{log}");
    }

    let mut status = program(&dir);
    status.args(["status", "--json"]);
    let status: serde_json::Value = serde_json::from_slice(&finished(status).await.stdout).unwrap();
    assert_eq!((status["peer_id"].as_u64(), status["cursor"].as_u64()), (Some(1), Some(3)));
    let rows = (status["forums"].as_u64(), status["users"].as_u64());
    assert_eq!(rows, (Some(0), Some(0)), "the hub has sent the rows of no forum and no user");
    let mut table = program(&dir);
    table.arg("status");
    let table = text(&finished(table).await.stdout);
    assert!(table.contains("p1") && table.contains("cursor       3"), "{table}");
    assert!(table.contains("state        stopped\n"), "{table}");
}

/// What a peer with these arguments has in its log when it is stopped, which it is as soon as `has_tried`.
async fn log_of(dir: &TempDir, arguments: &[&str], has_tried: impl Fn() -> bool) -> String {
    let mut command = program(dir);
    let child = command.args(arguments).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let until = Instant::now() + SOON;
    while !has_tried() {
        assert!(Instant::now() < until, "it does not try");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(Command::new("kill").args(["-TERM", &child.id().to_string()]).status().unwrap().success());
    let output = tokio::task::spawn_blocking(move || child.wait_with_output().unwrap()).await.unwrap();
    text(&output.stderr)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whoever_has_mistaken_the_port_is_told_once_which_one_it_is_and_of_the_doctor() {
    let hub = Hub::start(1).await;
    // So answers a hub's port for operators.
    hub.refuse_joins(Status::unimplemented(""));
    let dir = tempfile::tempdir().unwrap();
    let arguments = ["--hub", &hub.addr, "--join-token", "t"];
    let log = log_of(&dir, &arguments, || hub.joins().len() >= 3).await;
    assert_eq!(log.matches("cannot join: ").count(), 1, "{log}");
    assert!(
        log.contains("is 9080 unless its operator says otherwise") && log.contains("`loop-peer doctor`"),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whoever_was_forgotten_by_the_hubs_or_has_a_new_code_is_told_once_all_that_is_to_be_done() {
    let hub = Hub::start(1).await;
    hub.refuse_work(Status::unauthenticated("no peer has this id and secret"));
    let dir = tempfile::tempdir().unwrap();
    let member = Identity { secret: PeerSecret::new([7; 32]), peer_id: PeerId::new(1), joined_at_ms: 1 };
    member.store(dir.path()).unwrap();
    JoinToken::new("the first one").keep(dir.path()).unwrap();
    let arguments = ["--hub", &hub.addr, "--join-token", "another one"];
    let log = log_of(&dir, &arguments, || hub.works() >= 3).await;
    let reset = format!("`loop-peer --data-dir {} reset-identity`", dir.path().display());
    for told in ["p1 has joined already, so its new join code is not used", "the hubs do not know this peer"]
    {
        let lines: Vec<&str> = log.lines().filter(|line| line.contains(told)).collect();
        assert!(lines.len() == 1 && lines[0].contains(&reset), "{told} in {log}");
        assert!(lines[0].contains("with the new join code"), "{log}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_doctor_says_what_is_wrong_and_changes_nothing() {
    let hub = Hub::start(1).await;
    let gone = Hub::start(2).await.addr.clone();
    let dir = tempfile::tempdir().unwrap();
    let mut command = program(&dir);
    command.args(["--join-token", "t", "--hub", &hub.addr, "doctor"]);
    let fine = finished(command).await;
    let said = text(&fine.stdout);
    assert!(fine.status.success() && !said.contains("WRONG"), "{said}");
    for part in ["it takes the join token", "clock: this machine's is as the hub's", "open files: "] {
        assert!(said.contains(part), "{part} in {said}");
    }

    let mut command = program(&dir);
    command.args(["--hub", &hub.addr, "--hub", &gone, "doctor"]);
    let wrong = finished(command).await;
    let said = text(&wrong.stdout);
    assert_eq!(wrong.status.code(), Some(1));
    assert!(said.contains("--join-token"), "{said}");
    assert!(said.contains(&format!("WRONG  hub {gone}, connection: nobody listens there")), "{said}");
    hub.refuse_joins(Status::permission_denied("this join token is not the hubs' one"));
    let mut command = program(&dir);
    command.args(["--join-token", "old", "--hub", &hub.addr, "doctor", "--json"]);
    let report: serde_json::Value = serde_json::from_slice(&finished(command).await.stdout).unwrap();
    let wrong = |report: &serde_json::Value| -> Vec<String> {
        let findings = report["findings"].as_array().unwrap().iter();
        let wrong = findings.filter(|finding| finding["verdict"] == "wrong");
        wrong.map(|finding| format!("{}: {}", finding["what"], finding["said"])).collect()
    };
    let told = wrong(&report);
    assert!(told.len() == 1 && told[0].contains("expired") && report["fine"] == false, "{report:#}");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    assert!(hub.joins().is_empty());

    std::fs::write(dir.path().join("loop.sqlite3"), [b'x'; 8192]).unwrap();
    let mut command = program(&dir);
    command.args(["--join-token", "t", "--hub", "nonsense", "doctor", "--json"]);
    let report = serde_json::from_slice(&finished(command).await.stdout).unwrap();
    assert!(wrong(&report)[0].starts_with("\"settings\": "), "{report:#}");
    let mut command = program(&dir);
    command.args(["--join-token", "t", "--hub", &gone, "doctor", "--json"]);
    let report = serde_json::from_slice(&finished(command).await.stdout).unwrap();
    assert!(wrong(&report)[0].starts_with("\"database\": \"damaged"), "{report:#}");

    let dir = tempfile::tempdir().unwrap();
    let member = Identity { secret: PeerSecret::new([7; 32]), peer_id: PeerId::new(1), joined_at_ms: 1 };
    member.store(dir.path()).unwrap();
    let of_member = async || -> serde_json::Value {
        let mut command = program(&dir);
        command.args(["--hub", &hub.addr, "doctor", "--json"]);
        serde_json::from_slice(&finished(command).await.stdout).unwrap()
    };
    // So a hub answers that hears the question.
    hub.refuse_work(Status::invalid_argument("the first message of a work stream is Hello"));
    let report = of_member().await;
    assert!(report["fine"] == true && report.to_string().contains("long calls"), "{report:#}");
    // A proxy passes on the call by which a peer works, and what is said in it only when it is over.
    hub.refuse_work(Status::deadline_exceeded("no Hello in time"));
    let report = of_member().await;
    assert!(wrong(&report)[0].starts_with("\"long calls\": \"something on the way"), "{report:#}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_come_from_flag_environment_and_file_in_that_order() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("peer.toml");
    std::fs::write(&file, "name = \"file\"\nowner = \"file\"\nnetwork = \"file\"\n").unwrap();
    let mut command = program(&dir);
    command.env("LOOP_PEER_CONFIG", &file).env("LOOP_PEER_OWNER", "env").env("LOOP_PEER_NAME", "env");
    command.env("LOOP_PEER_HUB", "127.0.0.1:1,127.0.0.1:2").env("LOOP_PEER_JOIN_TOKEN", "hush");
    command.args(["--print-config", "--name", "flag"]);
    let printed = text(&finished(command).await.stdout);
    for line in ["name = \"flag\"", "owner = \"env\"", "network = \"file\"", "\"127.0.0.1:2\"", "\"***\""] {
        assert!(printed.contains(line), "{line} is missing in\n{printed}");
    }
    assert!(!printed.contains("hush"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mistake_is_answered_with_a_sentence() {
    let dir = tempfile::tempdir().unwrap();
    for (arguments, sentence) in [
        (&["--hub", "hub.example.org:9080"][..], "for a join code"),
        (&["--hub", "nonsense"][..], "host:port"),
        (&["--log", "=[=", "--join-token", "t"][..], "--log"),
        (&["--join-token", "http://127.0.0.1:1/join?utm_source=mail"][..], "cut off"),
        (&["status"][..], "not a peer's data folder"),
        (&[][..], "--join-token"),
        (&["import", "/dev/zero"][..], "blank at its start"),
    ] {
        let mut command = program(&dir);
        command.args(arguments);
        let output = finished(command).await;
        let said = text(&output.stderr);
        assert!(output.status.code() == Some(1) && said.contains(sentence), "{arguments:?}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_a_damaged_database_it_starts_over_by_itself_and_keeps_the_damaged_one() {
    let mut hub = Hub::start(1).await;
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("loop.sqlite3"), [b'x'; 8192]).unwrap();
    let mut command = program(&dir);
    command.args(["--hub", &hub.addr, "--join-token", "t", "--name", "binary"]);
    let child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let pid = child.id().to_string();
    let (mut talk, hello) = hub.greet().await;
    assert_eq!(hello.cursor, 0);
    assert!(Command::new("kill").args(["-TERM", &pid]).status().unwrap().success());
    talk.ended().await;
    drop(talk);
    let output = tokio::task::spawn_blocking(move || child.wait_with_output().unwrap()).await.unwrap();
    let log = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{log}");
    assert!(log.contains("the database is damaged and was put aside"), "{log}");
    let names = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name());
    let kept = names.filter(|name| name.to_str().is_some_and(|name| name.starts_with("damaged-"))).count();
    assert_eq!(kept, 1);
}
