//! A new hub gets a snapshot over a link that breaks before the whole of it can have come over.

mod large_state;

use std::{num::NonZeroU64, process::Stdio, time::Duration};

use anyhow::{Result, ensure};
use loop_admin::Admin;
use loop_local::{DelayProxy, LinkProfile, LocalCluster, LocalConfig, free_ports};
use loop_sim_tests::{expect::eventually, system::binary};
use tokio::{process::Command, time::sleep};

/// The link carries at most half of the snapshot between two breaks. So only a transfer that goes on where it broke can end.
const SNAPSHOT_BYTES: u64 = 4 << 20;
const LINK_BYTES_PER_SECOND: u64 = 2 << 20;
const BREAK_EVERY: Duration = Duration::from_secs(1);

const ASK_WITHIN: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_secs(300);

/// A busy machine must not lose its leader.
const PATIENT_ELECTIONS: [&str; 4] = ["--election-min-ms", "2000", "--election-max-ms", "3000"];

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_arrives_over_a_link_that_breaks_again_and_again() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = LocalCluster::prepare(LocalConfig {
        hubs: 1,
        peers: 0,
        ready_within: PATIENCE,
        log_engine: Some("segment".to_owned()),
        hub_args: PATIENT_ELECTIONS.map(str::to_owned).into(),
        ..LocalConfig::on_free_ports(folder.path())
    })?;
    let bytes = large_state::write_snapshot(&cluster, SNAPSHOT_BYTES).await?;
    assert!(bytes >= SNAPSHOT_BYTES, "the snapshot has only {bytes} bytes");
    cluster.start_all().await?;
    let wanted = cluster.admin(ASK_WITHIN)?.status().await?.applied_index;

    let free = free_ports(5, &[])?;
    let [http, grpc, hubs, ops, link] = [0, 1, 2, 3, 4].map(|at| format!("127.0.0.1:{}", free[at]));
    let slow = LinkProfile { rtt: Duration::ZERO, bytes_per_second: NonZeroU64::new(LINK_BYTES_PER_SECOND) };
    let proxy = DelayProxy::start(link.parse()?, hubs.parse()?, slow)?;
    let first = format!("1={}/{}/{}", cluster.hub_grpc(0), cluster.hub_http(0), cluster.hub_link(0));
    let new_folder = tempfile::tempdir()?;
    let mut new_hub = Command::new(binary("loop-hub"))
        .args(["--node-id", "2", "--log-engine", "segment", "--log", "warn"])
        .args(["--http-listen", &http, "--grpc-listen", &grpc, "--hub-listen", &hubs, "--ops-listen", &ops])
        .args(["--join", &cluster.hub_link(0).to_string()])
        .args(["--cluster", &format!("{first},2={grpc}/{http}/{link}")])
        .args(PATIENT_ELECTIONS)
        .arg("--data-dir")
        .arg(new_folder.path().join("data"))
        .env("LOOP_HUB_JOIN_TOKEN", cluster.join_token())
        .env("LOOP_HUB_ADMIN_TOKEN", cluster.admin_token())
        .env("LOOP_HUB_GROUP_SECRET", cluster.group_secret())
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .spawn()?;

    let admin = Admin::new(&[ops], ASK_WITHIN)?.with_token(cluster.admin_token().to_owned().into())?;
    let caught_up = eventually("the new hub has the state", PATIENCE, || async {
        let applied = admin.status().await?.applied_index;
        ensure!(applied >= wanted, "it has applied {applied} of {wanted} entries");
        Ok(())
    });
    let breaking = async {
        loop {
            sleep(BREAK_EVERY).await;
            proxy.disconnect_all();
        }
    };
    tokio::select! {
        () = caught_up => {}
        () = breaking => {}
        ended = new_hub.wait() => panic!("the new hub has ended by itself: {ended:?}"),
    }
    Ok(())
}
