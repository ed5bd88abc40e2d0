//! A live AtomJump server moves in as a website, in one run or in several.

use std::{collections::BTreeMap, fs, path::Path, process::Stdio, time::Duration};

use anyhow::{Context, Result, ensure};
use loop_proto::ids::ForumKey;
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::{PASSWORD, Person},
    system::binary,
};
use serde_json::{Value, json};
use tokio::{process::Command, time::sleep};

use crate::{access::texts, integrity::assert_exit, restores::back_up};

const AS_WEBSITE: &str = "--owner ann@example.org --website https://shop.example --prefix shop_";

fn md5(text: &str) -> String {
    ForumKey::of_name(text.as_bytes()).to_hex()
}

/// The rows of an AtomJump server, as SQL, by their ids.
#[derive(Clone, Default)]
struct OldServer {
    users: BTreeMap<u32, String>,
    forums: BTreeMap<u32, String>,
    messages: BTreeMap<u32, String>,
    subscribers: Vec<(u32, u32)>,
}

impl OldServer {
    fn user(&mut self, id: u32, name: &str, password: &str) {
        self.users.insert(id, format!("({id}, '{name}@example.org', '{}', 'confirmed')", md5(password)));
    }

    fn forum(&mut self, id: u32, name: &str, access: &str, password: Option<&str>, group: Option<u32>) {
        let password = password.map_or("NULL".to_owned(), |password| format!("'{}'", md5(password)));
        let group = group.map_or("NULL".to_owned(), |user| user.to_string());
        self.forums
            .insert(id, format!("({id}, '{access}', '{}', {password}, {group}, 'Page {id}')", md5(name)));
    }

    fn message(&mut self, id: u32, forum: u32, author: u32, text: &str, to: Option<u32>) {
        let to = to.map_or("'', NULL".to_owned(), |user| format!("'192.99.98.97', {user}"));
        let date = format!("2020-05-01 {:02}:{:02}:{:02}", id / 3600, id / 60 % 60, id % 60);
        let row = format!(
            "({id}, {forum}, {author}, 'U', 'U: {text}', 'U: {text}', {to}, '{date}', 'true', 'final')"
        );
        self.messages.insert(id, row);
    }

    /// Ann (1), Bob (2), Cy (3) and Di (4) have accounts. Di has never posted.
    fn shop() -> Self {
        let mut old = Self::default();
        for (id, name) in (1..).zip(["ann", "bob", "cy", "di"]) {
            old.user(id, name, PASSWORD);
        }
        old.forum(1, "shop_tea", "public", None, None);
        old.forum(2, "about", "public", None, None);
        old.forum(3, "shop_news", "public-admin-write-only", None, None);
        old.forum(4, "shop_club", "public", Some("first"), None);
        for (id, author) in (1..).zip([2, 2, 2, 2, 2, 3]) {
            old.message(id, 1, author, &format!("tea {id}"), None);
        }
        old.message(7, 4, 2, "club", None);
        old
    }

    /// Writes a dump, and returns the command that moves it in.
    fn dump(&self, dir: &Path) -> Result<String> {
        let insert = |table: &str, rows: Vec<String>| match rows.is_empty() {
            true => String::new(),
            false => format!("INSERT INTO {table} VALUES {};\n", rows.join(",\n")),
        };
        let all = |rows: &BTreeMap<u32, String>| rows.values().cloned().collect();
        let subscribers =
            self.subscribers.iter().map(|(forum, user)| format!("({forum}, {user}, 'active', 'none')"));
        let sql = [
            insert("tbl_user (int_user_id, var_email, var_pass, enm_confirmed)", all(&self.users)),
            insert(
                "tbl_layer (int_layer_id, enm_access, passcode, var_public_code, int_group_id, var_title)",
                all(&self.forums),
            ),
            insert(
                "tbl_layer_subscription (int_layer_id, int_user_id, enm_active, enm_sms)",
                subscribers.collect(),
            ),
            insert(
                "tbl_ssshout (int_ssshout_id, int_layer_id, int_author_id, var_username, var_shouted, var_shouted_processed, \
                 var_whisper_to, int_whisper_to_id, date_when_shouted, enm_active, enm_status)",
                all(&self.messages),
            ),
        ];
        fs::write(dir.join("server.sql"), sql.concat() + "-- Dump completed\n")?;
        Ok(format!("move-in {0}/server.sql --time-zone UTC --work-dir {0}/work", dir.display()))
    }
}

async fn own_sites_server() -> Result<Installation> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --serve own-sites")?;
    hub.ready().await;
    Ok(hub)
}

async fn id_of(person: &Person, forum: &str, text: &str) -> Result<Value> {
    let page = person.call(&format!("GET messages?forum={forum}"), "").await?;
    let found = page["messages"].as_array().into_iter().flatten().find(|message| message["text"] == text);
    Ok(found.with_context(|| format!("{text} is not in {page}"))?["id"].clone())
}

async fn logs_in(hub: &Installation, name: &str, password: &str) -> Result<bool> {
    let login = json!({"email": format!("{name}@example.org"), "password": password});
    Ok(Person::new(&hub.url, name, 40)?.api("POST login", login).await?.status == 200)
}

async fn texts_behind(hub: &Installation, forum: &str, password: &str) -> Result<Vec<String>> {
    let mut guest = Person::new(&hub.url, "Gus", 41)?;
    let login = guest.call("POST login", json!({"forum": forum, "forum_password": password})).await?;
    login["session"].as_str().context("no session")?.clone_into(&mut guest.session);
    texts(&guest, forum).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_website_moves_in_as_a_site_whose_old_and_new_pages_work() -> Result<()> {
    let (hub, folder) = (own_sites_server().await?, tempfile::tempdir()?);
    let move_in = format!("{} {AS_WEBSITE}", OldServer::shop().dump(folder.path())?);

    let rehearsed = hub.done(&format!("{move_in} --dry-run")).await?;
    assert_eq!(rehearsed["changes"]["messages"], json!({"new": 7, "changed": 0, "deleted": 0}));
    assert_eq!(hub.done("forums").await?["forums"], json!([]));
    assert_eq!(hub.done("site list").await?["sites"], json!([]));
    assert_eq!(hub.done("accounts list").await?["accounts"], json!([]));

    let report = hub.done(&move_in).await?;
    assert_eq!(report["changes"], rehearsed["changes"]);
    assert_eq!(report["site"]["forums"], 4, "{report}");
    let site = report["site"]["id"].as_str().context("no site")?;
    assert_eq!(hub.done(&move_in).await?["site"]["id"], site);
    hub.done("status").await?;
    assert_exit(&hub, &move_in.replace("shop.example", "other.example"), 2, "another --owner or --website")
        .await?;
    assert_exit(&hub, &move_in.replace("https:", "htps:"), 2, "--website needs an address").await?;
    assert_exit(&hub, &move_in.replace("/work", "/elsewhere"), 2, "name its --work-dir").await?;

    let guest = Person::new(&hub.url, "Gus", 1)?;
    for page in ["shop_tea", "about", "shop_kettles"] {
        guest.post(page, "from the page").await?;
        guest
            .call("POST messages", json!({"forum": page, "text": "for the owner", "to_staff": true}))
            .await?;
    }
    for page in ["other_page", "shop_news"] {
        assert_eq!(
            guest.api("POST messages", json!({"forum": page, "text": "no"})).await?.status,
            403,
            "{page}"
        );
    }
    assert_eq!(texts(&guest, "shop_club").await?, [""; 0]);
    assert_eq!(texts_behind(&hub, "shop_club", "first").await?, ["club"]);

    let ann = Person::with_account(&hub.url, "Ann", 2).await?;
    let mut pages = Vec::from_iter(ann.inbox(site).await?.iter().map(|item| item["forum"].to_string()));
    pages.sort();
    assert_eq!(pages, [r#""about""#, r#""shop_kettles""#, r#""shop_tea""#]);
    let listed = ann.act(site, "", json!({"list_forums": {}})).await?;
    let news = listed["forums"].as_array().into_iter().flatten().find(|forum| forum["title"] == "Page 3");
    let news = format!("f{}", news.with_context(|| listed.to_string())?["forum_id"]);

    // Subscribers can write in a read-only forum.
    let added = ann.act(site, &news, json!({"add_subscriber": {"email": "di@example.org"}})).await?;
    assert_eq!(added["subscribers"][0]["email"], "d…@…");
    let di = Person::with_account(&hub.url, "Di", 3).await?;
    di.write("shop_news", "a subscriber writes").await?;
    assert_eq!(hub.done(&format!("forum subscribers {news}")).await?["subscribers"][0]["email"], di.email());
    let left = hub.done(&format!("forum subscribers {news} --remove di@example.org")).await?;
    assert_eq!(left["subscribers"], json!([]));
    assert_eq!(di.api("POST messages", json!({"forum": "shop_news", "text": "no"})).await?.status, 403);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_dump_brings_what_has_happened_there_and_keeps_what_has_happened_here() -> Result<()> {
    let (hub, folder) = (own_sites_server().await?, tempfile::tempdir()?);
    let mut old = OldServer::shop();
    let first = old.clone();
    hub.done(&format!("{} {AS_WEBSITE}", old.dump(folder.path())?)).await?;

    let bob = Person::with_account(&hub.url, "Bob", 1).await?;
    let guest = Person::new(&hub.url, "Gus", 2)?;
    guest.write("shop_tea", "written here").await?;
    guest.write("shop_cups", "an early visitor").await?;
    let path = async |text| anyhow::Ok(format!("messages/{}", id_of(&bob, "shop_tea", text).await?));
    bob.call(&format!("DELETE {}?forum=shop_tea", path("tea 1").await?), "").await?;
    guest.call(&format!("PUT {}/reactions/👍?forum=shop_tea", path("tea 3").await?), "").await?;
    hub.done("erase user cy@example.org --yes").await?;

    for id in [1, 3] {
        old.message(id, 1, 2, &format!("tea {id}, changed"), None);
    }
    old.messages.remove(&4);
    old.user(2, "bob", "a new password");
    old.user(3, "cy", "a new password");
    old.users.remove(&4);
    old.user(5, "eve", PASSWORD);
    old.forum(1, "shop_tea", "public", None, Some(6));
    old.forum(4, "shop_club", "public", Some("second"), None);
    old.forum(5, "shop_cups", "public", None, None);
    old.subscribers.push((1, 5));
    old.message(8, 1, 5, "new there", None);
    old.message(9, 1, 3, "of an erased user", None);
    old.message(10, 5, 5, "cups", None);
    old.message(11, 1, 2, "to the subscribers", Some(6));
    let report = hub.done(&old.dump(folder.path())?).await?;
    assert_eq!(report["changes"]["messages"], json!({"new": 4, "changed": 2, "deleted": 1}), "{report}");
    assert_eq!(report["site"]["forums"], 5, "{report}");

    let tea = ["tea 2", "tea 3, changed", "tea 5", "new there", "written here"];
    assert_eq!(texts(&guest, "shop_tea").await?, tea);
    assert!(guest.call("GET messages?forum=shop_tea", "").await?.to_string().contains('👍'));
    assert_eq!(texts(&guest, "shop_cups").await?, ["cups", "an early visitor"]);
    assert_eq!(texts_behind(&hub, "shop_club", "second").await?, ["club"]);
    let eve = Person::with_account(&hub.url, "Eve", 3).await?;
    assert!(texts(&eve, "shop_tea").await?.contains(&"to the subscribers".to_owned()));
    assert!(logs_in(&hub, "bob", "a new password").await?);
    let accounts = hub.done("accounts list --full").await?.to_string();
    assert!(
        accounts.contains("eve@") && !accounts.contains("cy@") && !accounts.contains("di@"),
        "{accounts}"
    );

    assert_exit(&hub, &first.dump(folder.path())?, 7, "lacks the newest message of the last run").await?;
    assert_eq!(texts(&guest, "shop_tea").await?, tea);

    // A forum that a dump lacks loses the old server's messages, and is still this move's when it comes back.
    let mut without_cups = old.clone();
    without_cups.forums.remove(&5);
    without_cups.messages.remove(&10);
    hub.done(&without_cups.dump(folder.path())?).await?;
    old.message(12, 5, 5, "more cups", None);
    hub.done(&old.dump(folder.path())?).await?;
    assert_eq!(texts(&guest, "shop_cups").await?, ["more cups", "an early visitor"]);

    // A restore brings the prefix, and the forums that are still empty.
    let restored = own_sites_server().await?;
    restored.done(&format!("restore {}", back_up(&hub, folder.path(), "backup").await?)).await?;
    for page in ["about", "shop_kettles"] {
        guest.at(&restored.url).write(page, "after a restore").await?;
    }
    let refused =
        guest.at(&restored.url).api("POST messages", json!({"forum": "shop_news", "text": "no"})).await?;
    assert_eq!(refused.status, 403);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_that_is_killed_goes_on_with_a_newer_dump() -> Result<()> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let mut old = OldServer::default();
    old.user(1, "ann", PASSWORD);
    for forum in 1..=12 {
        old.forum(forum, &format!("page{forum}"), "public", None, Some(100 + forum));
    }
    for id in 1..=4800 {
        old.message(id, 1 + id % 12, 1, &format!("old {id}"), None);
    }

    let mut command = Command::new(binary("hubctl"));
    command.arg("--data-dir").arg(hub.data_dir()).args(old.dump(folder.path())?.split(' '));
    let mut moving = command.stdout(Stdio::null()).kill_on_drop(true).spawn()?;
    let guest = Person::new(&hub.url, "Gus", 1)?;
    while pieces_taken(folder.path()) < 6 {
        ensure!(moving.try_wait()?.is_none(), "the move has ended before it could be killed");
        sleep(Duration::from_millis(2)).await;
    }
    moving.kill().await?;
    assert_exit(&hub, "status", 8, "`hubctl move-in` has not finished").await?;
    assert_eq!(texts(&guest, "page12").await?, [""; 0]);
    guest.write("page12", "an early visitor").await?;

    old.messages.remove(&12);
    old.message(24, 1, 1, "changed", None);
    old.message(4801, 1, 1, "new", None);
    hub.done(&old.dump(folder.path())?).await?;
    for forum in 1..=12 {
        let mut expected =
            Vec::from_iter((1..=4800).filter(|id| 1 + id % 12 == forum).map(|id| format!("old {id}")));
        if forum == 1 {
            expected.splice(..2, ["changed".to_owned()]);
            expected.push("new".to_owned());
        }
        expected.extend((forum == 12).then(|| "an early visitor".to_owned()));
        eventually("all messages", PATIENCE, || async {
            let reader = Person::new(&hub.url, "Rae", 10 + forum as u16)?;
            let seen = all_texts(&reader, &format!("page{forum}")).await?;
            ensure!(seen == expected, "page{forum} has {} of {} messages", seen.len(), expected.len());
            Ok(())
        })
        .await;
    }
    hub.done("status").await.map(drop)
}

/// The progress file has a hash of 32 bytes, the group's id of 8, and then this number.
fn pieces_taken(dir: &Path) -> u64 {
    let progress = fs::read(dir.join("work/moving.loop.progress")).unwrap_or_default();
    progress.get(40..48).and_then(|number| number.try_into().ok()).map_or(0, u64::from_be_bytes)
}

/// Returns the texts of all pages of a forum, the oldest first.
async fn all_texts(reader: &Person, forum: &str) -> Result<Vec<String>> {
    let mut all = Vec::new();
    let mut before = String::new();
    loop {
        let page = reader.call(&format!("GET messages?forum={forum}&limit=500{before}"), "").await?;
        let messages = page["messages"].as_array().context("no messages")?;
        all.extend(messages.iter().filter_map(|message| Some(message["text"].as_str()?.to_owned())));
        let Some(older) = page["older"].as_str() else { break };
        before = format!("&before={older}");
    }
    all.reverse();
    Ok(all)
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_in_the_way_here_is_named_and_stays_until_the_operator_removes_it() -> Result<()> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let early_bob = Person::with_account(&hub.url, "Bob", 1).await?;
    early_bob.claim("shop_tea").await?;
    let mut old = OldServer::shop();
    old.forum(5, "shop_club", "public", None, None);
    old.message(8, 5, 2, "in a second forum of this name", None);
    let move_in = old.dump(folder.path())?;

    for line in [format!("{move_in} --dry-run"), move_in.clone()] {
        let said = hub.hubctl(&format!("--json {line}")).await?;
        assert_eq!(said.code, Some(1), "{said:?}");
        for words in ["bob@example.org", "it has an owner", "Page 5 (forum 5)"] {
            assert!(said.out.contains(words), "{words}: {said:?}");
        }
    }
    assert_eq!(early_bob.get("session", &[("passcode", "shop_tea")]).await?.json()["owner"], true);
    assert_eq!(texts(&early_bob, "shop_tea").await?, [""; 0]);
    assert_eq!(texts_behind(&hub, "shop_club", "first").await?, ["club"]);

    hub.done("forum close --name shop_tea --yes").await?;
    hub.done("account remove bob@example.org --yes").await?;
    hub.done(&move_in).await?;
    let bob = Person::with_account(&hub.url, "Bob", 2).await?;
    assert_eq!(texts(&bob, "shop_tea").await?.len(), 6);
    bob.call(&format!("DELETE messages/{}?forum=shop_tea", id_of(&bob, "shop_tea", "tea 1").await?), "")
        .await?;
    Ok(())
}
