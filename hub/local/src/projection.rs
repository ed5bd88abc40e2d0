//! The option `--projection` of `loop-local`: connects the hubs to a MariaDB server, and tells the user how to query it.

use loop_local::{Launch, LocalCluster, LocalConfig, LocalDatabase, LocalError};
use tokio::time::{Instant, sleep};

use crate::{WATCH_EVERY, back_off::BackOff, say};

pub const BROKEN: &str = "The SQL projection does not work";

/// Starts MariaDB, and sets the hubs up to write into it.
pub async fn start(config: &mut LocalConfig) -> Result<LocalDatabase, LocalError> {
    let database = LocalDatabase::start(1..=u64::from(config.hubs)).await?;
    config.env.push(("LOOP_HUB_PROJECTION_URL".to_owned(), database.url()));
    Ok(database)
}

/// Returns the number of the hub whose tables the sample query reads, unless no hub serves.
pub fn shown_hub(cluster: &LocalCluster, launch: &Launch) -> Option<u64> {
    launch.ready.first().map(|at| cluster.hub_id(*at))
}

/// Returns the text that tells the user about the server and its tables.
pub async fn describe(
    database: &mut LocalDatabase,
    cluster: &LocalCluster,
    launch: &Launch,
) -> Result<String, LocalError> {
    // A hub that has replaced another one has a higher number than those that `start` knew.
    database.add_hubs((0..cluster.hub_count()).map(|at| cluster.hub_id(at))).await?;
    let pid = database.pid().unwrap_or(0);
    let server = format!("MariaDB has pid {pid}, and its log is {}.", database.log().display());
    let Some(hub) = shown_hub(cluster, launch) else { return Ok(server) };
    Ok(format!("{server} Write a message, and then try this query:\n{}", database.sample_command(hub)))
}

/// Starts MariaDB again whenever it ends. This function never returns.
///
/// It first waits for the tables of `shown_hub`, and tells the user if they do not appear.
pub async fn watch(database: Option<&mut LocalDatabase>, shown_hub: Option<u64>) {
    let Some(database) = database else { return std::future::pending().await };
    if let Some(hub) = shown_hub
        && let Err(error) = database.await_tables(hub).await
    {
        say(format_args!("{BROKEN}: {error}"));
    }

    let mut back_off = BackOff::new(Instant::now());
    loop {
        sleep(WATCH_EVERY).await;
        if let Some(status) = database.take_ended() {
            say(format_args!("MariaDB has ended ({status}); see {}", database.log().display()));
        }
        if database.pid().is_some() {
            continue;
        }

        sleep(back_off.next_wait(Instant::now())).await;
        back_off.note_start(Instant::now());
        match database.restart() {
            Ok(()) => say(format_args!("MariaDB started again, pid {}", database.pid().unwrap_or(0))),
            Err(error) => say(format_args!("The hubs run without MariaDB: {error}")),
        }
    }
}
