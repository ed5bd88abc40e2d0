//! Tries to write into each of the hub's folders, so that status knows of a failing disk before a snapshot or an upload meets it.

use std::{path::PathBuf, time::Duration};

use futures::future::BoxFuture;
use loop_net::disk;
use loop_proto::{
    hub_folder::{ANCHOR_FOLDER, LOG_FOLDER, SNAPSHOT_FOLDER},
    problems::{Action, Urgency},
};
use loop_raft_store::{log_store::Sink, raft_node::HubRaftNode};

use crate::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::AgreedLog,
};

const TRIAL_WRITES: Duty = Duty {
    name: "disk",
    about: "tries to write into the hub's folders",
    runs_on: RunsOn::EveryHub,
    every: Duration::from_secs(15),
    patience: Duration::from_secs(120),
    remedy: Action::FreeDisk,
};

struct TrialWrites {
    folders: [PathBuf; 4],
    sink: Sink,
}

/// Runs the duty for as long as the hub runs.
pub async fn try_writes(data_dir: PathBuf, sink: Sink, raft: HubRaftNode, log: AgreedLog) {
    let [log_folder, snapshots, anchor] =
        [LOG_FOLDER, SNAPSHOT_FOLDER, ANCHOR_FOLDER].map(|name| data_dir.join(name));
    let folders = [data_dir, log_folder, snapshots, anchor];
    duties::run(&TRIAL_WRITES, &log, &raft, &|| Box::new(TrialWrites { folders: folders.clone(), sink }))
        .await;
}

impl Work for TrialWrites {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            for folder in &self.folders {
                let tried = folder.clone();
                if let Err(error) = self.sink.run(move || disk::try_write(&tried)).await.flatten() {
                    let sentence = format!(
                        "writes to {} fail, and the hub will stop at the first one that it cannot do without: {}",
                        folder.display(),
                        disk::describe_failure(&error)
                    );
                    return Err(Failure::alarm(Urgency::Urgent, sentence));
                }
            }
            Ok(())
        })
    }
}
