//! A prefix gives a site the future forums whose names begin with it.

use anyhow::{Context, Result};
use loop_sim_tests::{installation::Installation, site::Person};
use serde_json::json;

use crate::{
    archive::{Key, lose, settled},
    integrity::assert_exit,
};

async fn site_of(person: &Person, forum: &str) -> Result<String> {
    let status = person.act("", forum, json!({"status": {}})).await?;
    Ok(status["status"]["site"].as_str().context("no status")?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prefix_takes_only_future_names_survives_a_recovery_and_goes_with_its_site() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (key, peer) = (Key::of(&hub).await?, hub.add_volunteer("vera").await?);
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    let (shop, blog) = (ann.create_site(json!({})).await?, ann.create_site(json!({})).await?);
    let guest = Person::new(&hub.url, "Gus", 2)?;
    guest.write("shop_older", "before the prefix").await?;

    hub.done(&format!("site add-prefix {shop} shop_")).await?;
    for overlapping in ["shop_", "sh", "shop_tea"] {
        assert_exit(&hub, &format!("site add-prefix {blog} {overlapping}"), 1, "overlaps shop_").await?;
    }
    assert_exit(&hub, &format!("site add-prefix {blog} blog*"), 1, "plain beginning").await?;
    for forum in ["shop_older", "shop_tea", "Shop_tea"] {
        guest.write(forum, "hello").await?;
    }
    assert_eq!(site_of(&guest, "shop_tea").await?, shop);
    assert_eq!([site_of(&guest, "shop_older").await?, site_of(&guest, "Shop_tea").await?], ["", ""]);
    let stranger = Person::with_account(&hub.url, "Eve", 3).await?;
    assert_eq!(stranger.ask("", "shop_unused", &json!({"claim_forum": {}})).await?.status, 403);

    let older = hub.done("forum show --name shop_older").await?["forum"].clone();
    hub.done(&format!("site add-forum {shop} f{older}")).await?;
    assert_eq!(site_of(&guest, "shop_older").await?, shop);

    settled(&hub, 2).await?;
    lose(&mut hub, &folder.path().join("lost")).await?;
    key.recover_from(&mut hub, &peer.data_dir()).await?;
    guest.write("shop_cups", "after a recovery").await?;
    assert_eq!(site_of(&guest, "shop_cups").await?, shop);

    hub.done(&format!("site remove {shop} --yes")).await?;
    hub.done(&format!("site add-prefix {blog} sh")).await?;
    guest.write("shop_kettles", "in another site").await?;
    assert_eq!([site_of(&guest, "shop_kettles").await?, site_of(&guest, "shop_tea").await?], [&blog, ""]);
    Ok(())
}
