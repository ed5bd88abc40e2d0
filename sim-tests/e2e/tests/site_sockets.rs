//! Socket.IO inside sites, with real clients at three hubs. The story is `realtime/sites.mjs`.

use anyhow::Result;

use crate::realtime::{run_story, start_system};

#[tokio::test(flavor = "multi_thread")]
async fn a_sites_clients_see_only_one_another_and_keep_to_its_rules() -> Result<()> {
    let mut system = start_system().await?;
    run_story(&mut system, "sites.mjs").await
}
