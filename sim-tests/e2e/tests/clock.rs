//! A standalone server whose clock is a day ahead for a while, and one that was off for a day.

use std::{
    fs,
    time::{SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    access::{create_club, sign_on},
    restores::back_up,
};

const HOUR_S: u64 = 3600;
/// More than a hub keeps of a forum in memory.
const WRITTEN_AHEAD: usize = 260;

/// A site whose messages and whose ban last for two hours.
struct Shop {
    hub: Installation,
    owner: Person,
    troll: Person,
    site: String,
    forum: String,
    _library: TempDir,
}

impl Shop {
    async fn open() -> Result<Self> {
        let library = tempfile::tempdir()?;
        let mut hub = Installation::hub()?.preloading(crate::machines::library(library.path()).await?);
        hub.start("--standalone")?;
        hub.ready().await;
        let (owner, troll) =
            (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Troll", 2)?);
        let site = owner.create_site(json!({"slow_mode_s": 1})).await?;
        let forum = format!("{site}/chat");
        troll.post(&forum, "boo").await?;
        owner.act(&site, "", json!({"set_retention": {"seconds": 2 * HOUR_S}})).await?;
        owner.act(&site, "", json!({"ban": {"user_id": troll.user().await?, "seconds": 2 * HOUR_S}})).await?;
        Ok(Self { hub, owner, troll, site, forum, _library: library })
    }

    async fn restart_a_day_later(&mut self) -> Result<()> {
        self.hub.kill().await?;
        fs::write(self.hub.data_dir().with_extension("tomorrow"), "")?;
        self.hub.start("")?;
        self.hub.ready().await;
        self.status_says(8, "`hubctl clock confirm`").await;
        Ok(())
    }

    async fn status_says(&self, code: i32, words: &str) {
        eventually("the status", PATIENCE, || async {
            let said = self.hub.hubctl("--json status").await?;
            ensure!(said.code == Some(code) && said.out.contains(words), "{said:?}");
            Ok(())
        })
        .await;
    }

    async fn is_banned(&self) -> Result<bool> {
        Ok(self.troll.say(&self.forum, "again", &[]).await?.status == 403)
    }

    /// The dates of the messages, the newest first.
    async fn dates(&self) -> Result<Vec<u64>> {
        let fields = [("passcode", self.forum.as_str()), ("records", "999"), ("dated", "1")];
        let list = self.owner.get("search-chat.php", &fields).await?.json();
        list["res"]
            .as_array()
            .context("no list")?
            .iter()
            .map(|row| row["at"].as_u64().context("no date"))
            .collect()
    }
}

fn now_s() -> Result<u64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_was_ahead_leaves_no_trace() -> Result<()> {
    let mut shop = Shop::open().await?;
    shop.restart_a_day_later().await?;
    let guest = Person::new(&shop.hub.url, "Gil", 3)?;
    guest.post(&shop.forum, "from tomorrow").await?;
    for number in 0..WRITTEN_AHEAD {
        shop.owner.post(&shop.forum, &format!("ahead {number}")).await?;
    }
    assert!(shop.is_banned().await?);
    shop.hub.done("erase wait").await?;
    let last_read =
        shop.owner.call(&format!("GET messages?forum={}&limit=1", shop.forum), "").await?["messages"][0]
            .take();

    fs::remove_file(shop.hub.data_dir().with_extension("tomorrow"))?;
    shop.status_says(0, "").await;
    // Slow mode must not wait for tomorrow.
    eventually("the guest writes", PATIENCE, || guest.post(&shop.forum, "from today")).await;
    eventually("true dates", PATIENCE, || async {
        let (dates, now_s) = (shop.dates().await?, now_s()?);
        ensure!(
            dates.len() == WRITTEN_AHEAD + 3
                && dates.iter().all(|at_s| (now_s - HOUR_S..=now_s).contains(at_s)),
            "{dates:?}"
        );
        Ok(())
    })
    .await;
    assert!(shop.owner.read(&shop.forum).await?[0].contains("from today"));
    let marker = [
        ("passcode", shop.forum.as_str()),
        ("after", &last_read["id"].to_string()),
        ("at", &last_read["at"].to_string()),
    ];
    assert_eq!(shop.owner.get("unread", &marker).await?.json()["count"], 1);
    assert!(shop.is_banned().await?);
    // A later scrub must not pass for done because of the one from tomorrow.
    shop.hub.done("erase wait").await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_day_off_things_expire_once_the_time_is_confirmed() -> Result<()> {
    let mut shop = Shop::open().await?;
    shop.restart_a_day_later().await?;
    shop.owner.post(&shop.forum, "good morning").await?;
    let dates = shop.dates().await?;
    assert!(dates.len() == 2 && dates[0] > now_s()? + 23 * HOUR_S && shop.is_banned().await?, "{dates:?}");
    assert_eq!(
        shop.owner.act(&shop.site, "", json!({"list_bans": {}})).await?["bans"].as_array().map(Vec::len),
        Some(1)
    );
    assert_eq!(shop.hub.hubctl("clock confirm").await?.code, Some(2));

    assert_eq!(shop.hub.done("clock confirm --yes").await?["unconfirmed_ms"], 0);
    eventually("the old message has expired", PATIENCE, || async {
        ensure!(shop.dates().await? == dates[..1]);
        Ok(())
    })
    .await;
    assert!(!shop.is_banned().await?);

    // The operator was wrong after all, and says so.
    fs::remove_file(shop.hub.data_dir().with_extension("tomorrow"))?;
    shop.status_says(5, "behind the time of the newest messages").await;
    shop.hub.done("clock confirm --yes").await?;
    shop.status_says(0, "").await;
    eventually("true dates", PATIENCE, || async {
        let (dates, now_s) = (shop.dates().await?, now_s()?);
        ensure!(dates.len() == 2 && dates.iter().all(|at_s| *at_s <= now_s), "{dates:?}");
        Ok(())
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_of_single_sign_on_ends_after_a_day_also_in_a_restored_server() -> Result<()> {
    let mut shop = Shop::open().await?;
    let club = create_club(&shop.owner).await?;
    let forum = format!("{}/chat", club.0);
    let member = sign_on(&shop.hub.url, &club, "Mia").await?;
    let bot = shop.owner.create_bot(&club.0, "Bo", "write").await?;
    member.write(&forum, "today").await?;
    let end_of = async |person: &Person| anyhow::Ok(person.call("GET me", "").await?["ends_at_s"].as_u64());
    let end = end_of(&member).await?.context("the session has no end")?;
    assert!((now_s()? + 23 * HOUR_S..=now_s()? + 24 * HOUR_S).contains(&end));
    assert_eq!([end_of(&bot).await?, end_of(&shop.owner).await?], [None, None]);

    let (folder, restored) = (tempfile::tempdir()?, Installation::standalone().await?);
    restored.done(&format!("restore {}", back_up(&shop.hub, folder.path(), "backup").await?)).await?;
    assert_eq!(end_of(&member.at(&restored.url)).await?, Some(end));

    let mut stream = member.follow(&format!("forum={forum}")).await?;
    fs::write(shop.hub.data_dir().with_extension("tomorrow"), "")?;
    bot.write(&forum, "tomorrow").await?;
    assert!(stream.next(&["message"]).await.is_err());
    shop.restart_a_day_later().await?;
    assert_eq!(member.api(&format!("GET messages?forum={forum}"), "").await?.status, 403);
    assert_eq!(member.call("GET me", "").await?["user_id"], 0);
    Ok(())
}
