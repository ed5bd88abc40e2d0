//! A hub tells its operator of the visitors that it turns away, and no program dies of the signals that make other services reload.

use std::{fs::File, io::Write, process::Command};

use anyhow::{Context, Result};
use loop_sim_tests::{
    expect::{ensure, eventually},
    installation::{Installation, PATIENCE},
};
use rustix::{
    fs::{Mode, OFlags, open},
    process::{Pid, Signal, kill_process},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

/// Opens a stream of events for the visitor at this address behind a proxy. Returns `None` if the hub refuses it.
async fn follow(hub: &Installation, visitor: u8) -> Result<Option<TcpStream>> {
    let mut stream = TcpStream::connect(hub.url.trim_start_matches("http://")).await?;
    let request = format!(
        "GET /api/v1/events?forum=tea HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 192.0.2.{visitor}\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    let mut status = [0; 12];
    stream.read_exact(&mut status).await?;
    Ok((&status == b"HTTP/1.1 200").then_some(stream))
}

async fn logs(program: &Installation, words: &str) {
    eventually(words, PATIENCE, || async { ensure(program.log().contains(words), || program.log()) }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_hubs_status_reports_visitors_that_one_hub_turns_away() -> Result<()> {
    let other = Installation::standalone().await?;
    // This leaves 28 places for streams, and 7 of them for one address.
    let mut full = Installation::hub()?.with("--connections-max 32");
    other.add_hub(&mut full).await?;

    let mut streams = Vec::new();
    for _ in 0..20 {
        streams.extend(follow(&full, 1).await?);
    }
    assert_eq!(streams.len(), 7);
    assert!(full.done("limits").await?["overloads"].is_null(), "one greedy client is no overload");

    for visitor in 2..35 {
        streams.extend(follow(&full, visitor).await?);
    }
    assert_eq!(streams.len(), 28);
    let problem = "visitors were turned away 12 times";
    let status = full.hubctl("--json status").await?;
    assert!(status.code == Some(5) && status.out.contains(problem), "{status:?}");
    let limits = full.hubctl("limits").await?.out;
    assert!(limits.contains(problem) && limits.contains("--connections-max"), "{limits}");
    logs(&full, "visitors were turned away").await;

    eventually("the other hub knows", PATIENCE, || async {
        let status = other.hubctl("--json status").await.map_err(|error| error.to_string())?;
        ensure(status.out.contains(&format!("h2 reports: {problem}")), || status.out.clone())
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn hubs_and_peers_outlive_the_signals_for_reloading_and_stop_on_sigterm() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let mut peer = hub.add_volunteer("ann").await?;
    hub.until("the peer has joined", "peers", |peers| peers.to_string().contains("\"ann\"")).await;

    for program in [&mut peer, &mut hub] {
        let pid = program.pid().and_then(|id| Pid::from_raw(id as i32)).context("it has ended")?;
        for (signal, name) in [(Signal::HUP, "SIGHUP"), (Signal::USR1, "SIGUSR1"), (Signal::USR2, "SIGUSR2")]
        {
            kill_process(pid, signal)?;
            logs(program, &format!("{name} is ignored")).await;
        }
        kill_process(pid, Signal::TERM)?;
        logs(program, "stopping").await;
        program.ended().await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn hubs_and_peers_outlive_sighup_while_they_read_their_settings() -> Result<()> {
    for mut program in [Installation::hub()?, Installation::peer()?] {
        // A named pipe holds the program at that step, and opens for writing only once the program reads it.
        let pipe = program.data_dir().with_file_name("settings.toml");
        assert!(Command::new("mkfifo").arg(&pipe).status()?.success());
        program.start(&format!("--config {}", pipe.display()))?;
        let writer = eventually("it reads its settings", PATIENCE, || async {
            anyhow::Ok(open(&pipe, OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty())?)
        })
        .await;

        let pid = program.pid().and_then(|id| Pid::from_raw(id as i32)).context("it has ended")?;
        kill_process(pid, Signal::HUP)?;
        File::from(writer).write_all(b"still-alive = true")?;
        logs(&program, "still-alive").await;
    }
    Ok(())
}
