//! Runs a peer on its data folder: opens the database, and starts over if that is damaged.

use std::sync::Arc;

use anyhow::Context;
use futures::future::LocalBoxFuture;
use loop_net::direct_reads::DirectReads;
use tokio_util::sync::CancellationToken;

use crate::{
    backend::{
        BackendError, ROOM_EVERY,
        embedded::{EmbeddedBackend, EmbeddedConfig, is_format_1, set_aside},
        php::{Database, PATIENCE, PhpBackend, note_filled, note_whether_filled, outdated},
    },
    config::{Config, NotesCheck},
    io::Io,
    run::run,
    standing::Standing,
};

/// Runs until `shutdown`. A damaged database does not end it, because other peers have what was in it. Each start gets a new `io`.
/// Boxed, so that it is compiled here and not in each caller.
pub fn serve<'a>(
    config: &'a Config,
    io: &'a dyn Fn() -> Io,
    shutdown: &'a CancellationToken,
) -> LocalBoxFuture<'a, anyhow::Result<()>> {
    Box::pin(serve_until(config, io, shutdown))
}

async fn serve_until(
    config: &Config,
    io: &dyn Fn() -> Io,
    shutdown: &CancellationToken,
) -> anyhow::Result<()> {
    tracing::info!(version = env!("CARGO_PKG_VERSION"), data = %config.data_dir.display(), "peer starting");
    let had_data = Standing::load(&config.data_dir).is_some_and(|standing| standing.kept_bytes > 0);
    if had_data && !config.data_dir.join("loop.sqlite3").exists() {
        tracing::warn!("the database is missing: this peer gets its forums from the hubs again");
    }
    if is_format_1(&config.data_dir) {
        let aside = set_aside(&config.data_dir, "format-1")?.unwrap_or_default();
        tracing::warn!(
            aside = %aside.display(),
            "the database is of release e4db57e and was renamed: keep it until the hubs' operator has migrated the group. This \
             peer then gets its forums from the hubs again"
        );
    }
    while let Some(damage) = live(config.clone(), io(), shutdown).await? {
        let aside = set_aside(&config.data_dir, "damaged")?.unwrap_or_default();
        tracing::error!(
            damage, aside = %aside.display(),
            "the database is damaged and was put aside: this peer starts over with an empty one and gets its forums from the \
             hubs again"
        );
    }
    tracing::info!("peer stopped");
    Ok(())
}

/// Runs the peer in a hub's own process until `shutdown`, or until the database turns out to be damaged. Returns that damage, and
/// leaves the database where it is.
pub fn serve_anchor(
    config: Config,
    io: Io,
    direct_reads: DirectReads,
    notes_check: NotesCheck,
    shutdown: &CancellationToken,
) -> LocalBoxFuture<'_, anyhow::Result<Option<String>>> {
    Box::pin(live(
        Config { direct_reads: Some(direct_reads), notes_check: Some(notes_check), ..config },
        io,
        shutdown,
    ))
}

/// One life. `Some`: its database is damaged, and how.
async fn live(config: Config, io: Io, shutdown: &CancellationToken) -> anyhow::Result<Option<String>> {
    let backend = match opened(&config, shutdown).await {
        Ok(Some(backend)) => Arc::new(backend),
        Ok(None) => return Ok(None),
        Err(BackendError::Damaged(damage)) => return Ok(Some(damage)),
        Err(error) => return Err(error.into()),
    };
    if config.direct_reads.is_some() {
        backend.allow_gathering();
    }
    let ended = match config.php() {
        None => {
            if let Some(url) = config.mysql_url.clone()
                && let Err(trouble) = note_whether_filled(&config.data_dir, &Database::new(url)).await
            {
                tracing::warn!(%trouble, "cannot tell whether AtomJump's tables still have messages");
            }
            run(config.clone(), io, backend.clone(), shutdown.clone()).await
        }
        Some((server, database)) => {
            if let Some(said) = config.server_dir.as_deref().and_then(outdated) {
                tracing::warn!("{said}");
            }
            let (dir, plugins) = (&config.data_dir, config.serve_plugins);
            let php = PhpBackend::start(dir, backend.clone(), server, database, PATIENCE, plugins).await?;
            note_filled(dir, database).with_context(|| format!("data folder {}", dir.display()))?;
            let ended = run(config.clone(), io, php.clone(), shutdown.clone()).await;
            php.finish().await;
            ended
        }
    };
    // The check before an orderly stop can find damage too, and the next start would not notice that.
    match backend.damage() {
        Some(damage) => Ok(Some(damage)),
        None => Ok(ended.map(|()| None)?),
    }
}

/// The database, once the disk has room for it: nobody may be there to start this peer again. `None`: it was told to stop meanwhile.
async fn opened(
    config: &Config,
    shutdown: &CancellationToken,
) -> Result<Option<EmbeddedBackend>, BackendError> {
    let mut is_told = false;
    loop {
        match EmbeddedBackend::open(EmbeddedConfig::new(&config.data_dir).within(config.cache_bytes)) {
            Err(BackendError::Unavailable(why)) => {
                if !std::mem::replace(&mut is_told, true) {
                    tracing::warn!("{why}: this peer begins as soon as there is room");
                }
            }
            done => return done.map(Some),
        }
        tokio::select! {
            () = shutdown.cancelled() => return Ok(None),
            () = tokio::time::sleep(ROOM_EVERY) => {}
        }
    }
}
