//! The backups that a hub makes of its own server: the daily ones, and those that operators download from the dashboard.

mod daily;
mod download;
mod room;
mod thread;

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use loop_backup::{Daily, DailyFolder, OwnHub};
use loop_hub_consensus::duties::{self, Work};
use loop_hub_edge::gateway::setup::{BackupFile, Backups, DailyBackup, DailyBackups, Reply};
use loop_proto::hub_folder::ANCHOR_FOLDER;
use loop_raft_store::log_store::Sink;
use tonic::Status;

use self::{
    daily::{BACKUPS, DailyWork, Shared},
    download::Downloads,
    room::{BACKUP_ROOM, RoomWork},
};
use super::{parts::Parts, welcome::reachable};

/// What the dashboard asks about backups.
struct OwnBackups {
    shared: Arc<Shared>,
    downloads: Downloads,
}

/// Starts the duties, which end when the hub goes down. `bound` is the address of the port for operators.
pub(super) fn start(parts: &Parts, bound: SocketAddr) -> Arc<dyn Backups> {
    let config = &parts.config;
    let shared = Arc::new(Shared {
        folder: DailyFolder::new(config.backups.dir.clone()),
        keep: config.backups.keep,
        hub_id: config.hub_id.get(),
        hub: own_hub(parts, reachable(bound)),
        log: parts.log.clone(),
        health: parts.health.clone(),
        is_asked: AtomicBool::new(false),
    });

    // A simulated hub has neither threads nor real files.
    if shared.keep > 0 && matches!(parts.env.sink(), Sink::Thread) {
        let raft = parts.raft.clone();
        let shared = shared.clone();
        let gate = parts.gate.clone();
        tokio::spawn(parts.shutdown.clone().run_until_cancelled_owned(async move {
            gate.opened().await;
            let make = || Box::new(DailyWork::new(shared.clone())) as Box<dyn Work>;
            let give_way = || Box::new(RoomWork(shared.clone())) as Box<dyn Work>;
            tokio::join!(
                duties::run(&BACKUPS, &shared.log, &raft, &make),
                duties::run(&BACKUP_ROOM, &shared.log, &raft, &give_way)
            );
        }));
    }
    Arc::new(OwnBackups { shared, downloads: Downloads::new(config) })
}

fn own_hub(parts: &Parts, address: SocketAddr) -> OwnHub {
    let key = parts.env.tls().map(|tls| tls.key()).filter(|_| !address.ip().is_loopback());
    let token = parts.config.admin_token.expose();
    OwnHub {
        address: address.to_string(),
        token: key.map_or_else(|| token.to_owned(), |key| key.behind(token)),
        min_free_bytes: parts.config.min_free_bytes,
        anchor_dir: parts.config.data_dir.join(ANCHOR_FOLDER),
    }
}

impl Backups for OwnBackups {
    fn download(&self) -> Reply<'_, BackupFile> {
        Box::pin(self.downloads.make(self.shared.hub.clone(), self.shared.log.now().0))
    }

    fn daily(&self) -> Reply<'_, DailyBackups> {
        Box::pin(async {
            let group = self.shared.log.group_id();
            let listed = |daily: Daily| DailyBackup {
                is_foreign: daily.is_foreign(group),
                at_ms: daily.summary.begun_at_ms,
                messages: daily.summary.messages,
                bytes: daily.summary.bytes,
                is_complete: daily.is_complete,
                is_verified: daily.summary.is_verified,
                name: daily.name,
            };
            Ok(DailyBackups {
                folder: std::path::absolute(self.shared.folder.path())?.display().to_string(),
                keep: self.shared.keep,
                backups: self.shared.list().await.into_iter().map(listed).collect(),
            })
        })
    }

    fn back_up_now(&self) -> Reply<'_, ()> {
        Box::pin(async {
            self.shared.is_asked.store(true, Ordering::Relaxed);
            match self.shared.log.duties().run_now(BACKUPS.name).await {
                Some(outcome) if outcome.is_failing => Err(Status::failed_precondition(outcome.error)),
                Some(_) => Ok(()),
                None => {
                    Err(Status::failed_precondition("this hub makes no daily backups: see --backup-keep"))
                }
            }
        })
    }
}
