//! A hub backs itself up, keeps the newest backups, and comes back from them by the advice that it prints.

use std::{fs, path::Path, process::Output};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, NO_BACKUPS, PATIENCE},
    site::Person,
};
use reqwest::{Method, Response};
use serde_json::{Value, json};
use tokio::process::Command;

use crate::{erasure::files_with, integrity::assert_exit};

/// Calls the dashboard as an operator.
pub async fn dashboard(hub: &Installation, method: Method, path: &str) -> Result<Response> {
    let token = fs::read_to_string(hub.data_dir().join("admin-token"))?;
    let url = format!("http://{}/api/{path}", hub.flag("--ops-listen").context("no port")?);
    let request = client(PATIENCE).request(method, url).bearer_auth(token.trim());
    Ok(request.header("content-type", "application/json").body("{}").send().await?)
}

/// Has the duty make tonight's backup now. Returns the dashboard's answer.
async fn back_up_now(hub: &Installation) -> Result<String> {
    Ok(dashboard(hub, Method::POST, "backups").await?.text().await?)
}

/// Returns one field of each backup that the dashboard lists, the newest first.
async fn listed(hub: &Installation, field: &str) -> Result<Value> {
    let list: Value = serde_json::from_str(&dashboard(hub, Method::GET, "backups").await?.text().await?)?;
    Ok(list["backups"].as_array().context("no list")?.iter().map(|one| one[field].clone()).collect())
}

async fn start(flags: &str) -> Result<Installation> {
    let mut hub = Installation::hub()?.without(NO_BACKUPS);
    hub.start(flags)?;
    hub.ready().await;
    Ok(hub)
}

/// Runs the first command in the hub's log word for word. Only the environment names the test's folder and ports.
async fn run_printed_command(hub: &Installation) -> Result<Output> {
    let log = hub.log();
    let line = log.split('`').find_map(|quoted| quoted.strip_prefix("loop-hub "));
    let mut command = Command::new(hub.command("")?.as_std().get_program());
    command.args(line.with_context(|| format!("no command in {log}"))?.split(' '));
    command.env("LOOP_HUB_DATA_DIR", hub.data_dir());
    for port in ["http", "grpc", "ops"] {
        let address = hub.flag(&format!("--{port}-listen")).context("no port")?;
        command.env(format!("LOOP_HUB_{}_LISTEN", port.to_uppercase()), address);
    }
    Ok(command.output().await?)
}

/// Makes the newest backup look like one from a day in January 1970.
async fn backdate(hub: &Installation, backups: &Path, day: u64) -> Result<()> {
    let newest = backups.join(listed(hub, "name").await?[0].as_str().context("no backup")?);
    let file = newest.join("backup.json");
    let mut contents: Value = serde_json::from_slice(&fs::read(&file)?)?;
    contents["begun_at_ms"] = json!((day - 1) * 86_400_000);
    fs::write(file, contents.to_string())?;
    Ok(fs::rename(newest, backups.join(format!("1970-01-{day:02}T000000Z")))?)
}

fn names_in(folder: &Path) -> Result<Vec<String>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().display().to_string())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_log_and_snapshot_comes_back_from_its_own_backup_by_the_printed_advice() -> Result<()>
{
    let mut hub = start("--standalone").await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = owner.create_site(json!({})).await?;
    let forum = format!("{site}/chat");
    owner.write(&forum, "in the backup").await?;
    back_up_now(&hub).await?;
    assert_eq!(listed(&hub, "is_verified").await?, json!([true]));
    assert_exit(&hub, "duties", 0, "backups h1 ok").await?;
    assert_exit(&hub, "status", 0, "and that too unless it is on another machine").await?;
    owner.write(&forum, "after the backup").await?;
    // A check waits until the anchor has all of this on disk.
    hub.done("check").await?;

    // The anchor has the later message, until it is lost too.
    for (lost, messages) in [("log snapshots", 2), ("log snapshots anchor", 1)] {
        hub.kill().await?;
        lost.split(' ').try_for_each(|name| fs::remove_dir_all(hub.data_dir().join(name)))?;
        ensure!(!hub.starts().await?, "it has begun as a new server: {}", hub.log());
        ensure!(hub.log().contains("Do one of these:\n  - "), "{}", hub.log());
        let said = run_printed_command(&hub).await?;
        let report = String::from_utf8_lossy(&said.stdout);
        ensure!(said.status.code() == Some(3) && report.contains("the daily backup"), "{said:?}");
        ensure!(report.contains(&format!("the recovered hub holds {messages} message")), "{report}");

        ensure!(hub.starts().await?, "{}", hub.log());
        assert!(hub.hubctl("--json status").await?.json()?["health"]["backup_age_ms"].is_u64());
        assert_eq!(owner.read(&forum).await?.len(), messages);
        owner.inbox(&site).await?;
        Person::with_account(&hub.url, "Olga", 2).await?.inbox(&site).await?;
        assert_eq!(listed(&hub, "is_foreign").await?, json!([false]));
    }

    // A backup of the recovered server counts as the newest, although its log has begun anew.
    let before = listed(&hub, "name").await?;
    back_up_now(&hub).await?;
    assert_eq!(listed(&hub, "name").await?[1], before[0]);

    // The backup from before the recovery stays for its seven days, and no longer.
    for day in 1..=6 {
        assert!(listed(&hub, "name").await?.as_array().context("no list")?.contains(&before[0]), "day {day}");
        backdate(&hub, &hub.data_dir().join("backups"), day).await?;
        back_up_now(&hub).await?;
    }
    assert!(!listed(&hub, "name").await?.as_array().context("no list")?.contains(&before[0]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn old_backups_go_with_what_was_erased_and_another_servers_stay() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let backups = folder.path();
    let flags = format!("--standalone --backup-dir {}", backups.display());
    let hub = start(&format!("{flags} --backup-keep 2")).await?;
    fs::create_dir(backups.join("notes"))?;
    fs::create_dir(backups.join("2020-01-01T030000Z.incomplete"))?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.write("tea", "kept").await?;
    let regretted = ann.write("tea", "regretted").await?;
    back_up_now(&hub).await?;
    backdate(&hub, backups, 1).await?;
    hub.done(&format!("erase message {regretted} --name tea --yes")).await?;

    back_up_now(&hub).await?;
    assert_eq!(listed(&hub, "messages").await?, json!([1, 2]));
    assert_eq!(files_with(backups, b"regretted").len(), 1);
    backdate(&hub, backups, 2).await?;
    back_up_now(&hub).await?;
    assert_eq!(listed(&hub, "messages").await?, json!([1, 1]));
    assert_eq!(files_with(backups, b"regretted").len(), 0);
    let names = names_in(backups)?;
    assert!(names.len() == 3 && names.contains(&"notes".to_owned()), "{names:?}");

    // Further backups of one day replace each other, and no earlier day.
    for _ in 0..3 {
        back_up_now(&hub).await?;
    }
    let names = names_in(backups)?;
    assert!(names.contains(&"1970-01-02T000000Z".to_owned()), "{names:?}");
    assert_eq!(listed(&hub, "messages").await?, json!([1, 1, 1]));

    let other = start(&format!("{flags} --backup-keep 1")).await?;
    ann.at(&other.url).write("tea", "by accident").await?;
    back_up_now(&other).await?;
    assert_exit(&other, "status", 8, "is of another server").await?;
    assert_eq!(names_in(backups)?.len(), 5);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_would_fill_the_disk_is_not_made_and_status_says_so() -> Result<()> {
    // No disk has this much free.
    let mut hub = Installation::hub()?.without(NO_BACKUPS);
    hub.start("--standalone --min-free-mib 1000000000")?;
    eventually("a connected anchor", PATIENCE, || async {
        ensure!(hub.hubctl("--json status").await?.json()?["connected_peers"] == 1);
        Ok(())
    })
    .await;
    let said = back_up_now(&hub).await?;
    assert!(said.contains("it would leave less than"), "{said}");
    assert_eq!(names_in(&hub.data_dir().join("backups"))?, [""; 0]);
    assert!(hub.hubctl("--json status").await?.out.contains("no daily backup was made"));
    Ok(())
}
