//! `loop-peer php`: makes a volunteer's own AtomJump server ready to execute, says whether it is, and takes that back. Owns what is printed.

use anyhow::{Context, ensure};
use clap::Subcommand;
use loop_net::doctor::{Report, Verdict};
use loop_peer::{
    backend::php::{self, Database},
    config::Config,
};

/// What to do with the volunteer's own AtomJump server.
#[derive(Subcommand)]
pub enum PhpCommand {
    /// Create the peer's tables and triggers in AtomJump's database, and AtomJump's own tables first if it is
    /// empty.
    ///
    /// The database must not contain forums of its own. With --server-dir, this also configures AtomJump in
    /// that folder for the database, and adds what PHP 8 lacks. Its plugins stay.
    Install,
    /// Check what keeps your AtomJump server from processing messages, and say how to fix it.
    Check,
    /// Remove the tables and triggers again, with every forum, message and user that came from the hubs. The
    /// peer must be stopped. Its own data folder still has all of them.
    Uninstall,
}

/// Does it; what is printed.
pub fn run(config: &Config, command: &PhpCommand) -> anyhow::Result<String> {
    let url = config
        .mysql_url
        .clone()
        .context("name AtomJump's database: --mysql-url mysql://user:password@127.0.0.1/database")?;
    let (place, database) = (url.place.clone(), Database::new(url));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        match command {
            PhpCommand::Install => {
                php::install(&database).await?;
                if let Some(folder) = &config.server_dir {
                    let server = config.php_place.as_ref().context(
                        "say where AtomJump answers: --php-url http://127.0.0.1/loop-server, or --php-fpm and the socket of php-fpm",
                    )?;
                    php::configure(folder, server, &database.url)?;
                }
                Ok(format!("{place} is ready. `loop-peer php check` says whether the PHP is\n"))
            }
            PhpCommand::Uninstall => {
                let uninstalled = php::uninstall(&database).await;
                // Also if the tables were gone before.
                let noted = php::note_whether_filled(&config.data_dir, &database).await;
                uninstalled.and(noted)?;
                Ok(format!("nothing of loop-peer is left in {place}\n"))
            }
            PhpCommand::Check => {
                let mut report = Report::default();
                let (server, folder) = (config.php_place.as_ref(), config.server_dir.as_deref());
                for line in php::check(&database, server, folder).await {
                    report.add(None, line);
                }
                print!("{report}");
                ensure!(report.is_fine(), "what is WRONG keeps the PHP from executing");
                Ok(String::new())
            }
        }
    })
}

/// What keeps the volunteer's own AtomJump server from executing. `None`: it is not to.
pub fn obstacles(config: &Config) -> anyhow::Result<Option<Vec<String>>> {
    let Some((server, database)) = config.php() else { return Ok(None) };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let database = Database::new(database.clone());
    let found = runtime.block_on(php::check(&database, Some(server), None));
    let wrong = found.into_iter().filter(|line| line.verdict == Verdict::Wrong);
    Ok(Some(wrong.map(|line| line.said).collect()))
}
