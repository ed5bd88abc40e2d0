//! The option `--projection` of `loop-local`: connects the hubs to a MariaDB server, and tells the user how to query it.

use loop_local::{Launch, LocalCluster, LocalConfig, LocalDatabase, LocalError};
use tokio::time::sleep;

use crate::{BACK_OFF_MAX, BACK_OFF_MIN, WATCH_EVERY, say};

/// Starts MariaDB, and sets the hubs up to write into it.
pub async fn start(config: &mut LocalConfig) -> Result<LocalDatabase, LocalError> {
    let database = LocalDatabase::start(1..=u64::from(config.hubs)).await?;
    config.env.push(("LOOP_HUB_PROJECTION_URL".to_owned(), database.url()));
    Ok(database)
}

/// Waits for the tables of a hub that serves, and returns the text that tells the user about them.
pub async fn describe(
    database: &mut LocalDatabase,
    cluster: &LocalCluster,
    launch: &Launch,
) -> Result<String, LocalError> {
    // A hub that has replaced another one has a higher number than those that `start` knew.
    database.add_hubs((0..cluster.hub_count()).map(|at| cluster.hub_id(at))).await?;
    let pid = database.pid().unwrap_or(0);
    let server = format!("MariaDB has pid {pid}, and its log is {}.", database.log().display());
    let Some(at) = launch.ready.first() else { return Ok(server) };

    let hub = cluster.hub_id(*at);
    database.await_tables(hub).await?;
    Ok(format!("{server} Write a message, and then try this query:\n{}", database.sample_command(hub)))
}

/// Starts MariaDB again whenever it ends. This function never returns.
pub async fn watch(database: Option<&mut LocalDatabase>) {
    let Some(database) = database else { return std::future::pending().await };
    let mut back_off = BACK_OFF_MIN;
    loop {
        sleep(WATCH_EVERY).await;
        if let Some(status) = database.take_ended() {
            say(format_args!("MariaDB has ended ({status}); see {}", database.log().display()));
        }
        if database.pid().is_some() {
            continue;
        }

        sleep(back_off).await;
        back_off = (back_off * 2).min(BACK_OFF_MAX);
        match database.restart() {
            Ok(()) => say(format_args!("MariaDB started again, pid {}", database.pid().unwrap_or(0))),
            Err(error) => say(format_args!("The hubs run without MariaDB: {error}")),
        }
    }
}
