//! Socket.IO inside sites, with real clients at three hubs. The story is `realtime/sites.mjs`.

use anyhow::Result;
use loop_raft_store::machine::level;
use loop_sim_tests::{
    expect::{ensure, eventually},
    installation::PATIENCE,
    system::System,
};

use crate::realtime::run_story;

#[tokio::test(flavor = "multi_thread")]
async fn a_sites_clients_see_only_one_another_and_keep_to_its_rules() -> Result<()> {
    let mut system = System::start_with(|config| config.peers = 1).await?;
    let admin = system.admin()?;
    eventually("at the newest feature level", PATIENCE, || async {
        let current = admin.status().await.map_err(|error| error.to_string())?.level;
        ensure(current == level::KNOWN, || format!("level {current}"))
    })
    .await;
    run_story(&mut system, "sites.mjs").await
}
