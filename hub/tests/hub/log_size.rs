//! How much of its log a hub keeps behind a snapshot.

use std::{fs::File, path::Path};

use loop_hub::{config::Options, environment::Environment};
use loop_net::io::Io;
use loop_proto::{
    hub_folder::{LOG_FOLDER, SNAPSHOT_FOLDER},
    ids::ForumKey,
    import_file::ImportWriter,
    v1::{self, MessageStatus, fact, import_part::Kind},
};
use loop_raft_store::log_store::{self, Engine, LogStoreConfig};

use crate::{
    health::ctl_saying,
    lone_hub::{LoneHub, eventually},
};

/// An import of one forum with 20 MB in 900 pieces, which is enough for one snapshot.
fn write_import(file: &Path, forum_id: u32) {
    let mut writer = ImportWriter::new(File::create(file).unwrap()).unwrap();
    let mut write = |kind| writer.part(&v1::ImportPart { kind: Some(kind) }).unwrap();
    let (message_first, message_last) = (forum_id * 1000, forum_id * 1000 + 899);
    write(Kind::Head(v1::ImportHead { message_first, message_last, ..Default::default() }));
    let key = ForumKey::of_name(format!("ajps_{forum_id}").as_bytes()).0.to_vec();
    let row = Some(v1::ForumStored { id: forum_id, ..Default::default() });
    write(Kind::Forum(v1::ImportForum { key: key.clone().into(), row }));
    for id in message_first..=message_last {
        let message = v1::MessageStored {
            id,
            forum_id,
            html: "x".repeat(22_000),
            active: true,
            status: MessageStatus::Final.into(),
            ..Default::default()
        };
        let rows = vec![v1::Fact { kind: Some(fact::Kind::MessageStored(message)) }];
        write(Kind::Rows(v1::ImportRows { forum_key: key.clone().into(), rows }));
    }
    writer.end().unwrap();
}

/// Each start reads the whole log, and the 20,000 entries that it may keep by their number would be 440 MB.
#[tokio::test(flavor = "multi_thread")]
async fn large_entries_are_purged_with_the_second_snapshot_however_few_they_are() {
    let folder = tempfile::tempdir().unwrap();
    let (data, file) = (folder.path().join("hub"), folder.path().join("moving.loop"));
    // A restart ends the pause between two snapshots.
    for forum_id in [100, 200] {
        let options = Options { anchor: Some(true), ..Options::default() };
        let hub = LoneHub::start_with(options, &data, Environment::new(Io::system())).await;
        write_import(&file, forum_id);
        eventually(|| async {
            let (code, _, told) = ctl_saying(&hub, &format!("import {}", file.display())).await;
            if code == 0 { Ok(()) } else { Err(format!("{code} {told}")) }
        })
        .await;
        let snapshot = data.join(SNAPSHOT_FOLDER).join("current.snapshot");
        eventually(|| async { snapshot.metadata().map_err(|error| error.to_string()) }).await;
        hub.stop().await;
    }
    let config = LogStoreConfig::new(data.join(LOG_FOLDER), Engine::Sled);
    let log =
        eventually(|| async { log_store::open(config.clone()).map_err(|error| error.to_string()) }).await;
    assert!((700..1000).contains(&log.first_index()), "the log begins at {}", log.first_index());
}
