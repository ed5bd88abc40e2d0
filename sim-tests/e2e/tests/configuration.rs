//! A cluster has one configuration, whichever hub has been given an option.

use std::{fs, path::Path};

use anyhow::{Result, ensure};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::sink::{Sink, link_in};

const PASSWORD: &str = "only-the-mail-server-knows";

fn option<'a>(shown: &'a Value, name: &str) -> &'a Value {
    shown["options"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|option| option["name"] == name)
        .unwrap_or(&Value::Null)
}

async fn until_socket_io_answers(hub: &Installation, status: u16) {
    eventually(&format!("Socket.IO answers {status}"), PATIENCE, || async {
        let answer =
            client(PATIENCE).get(format!("{}/socket.io/?EIO=4&transport=polling", hub.url)).send().await?;
        ensure!(answer.status() == status, "{answer:?}");
        Ok(())
    })
    .await;
}

fn has_password(path: &Path) -> Result<bool> {
    if path.is_file() {
        return Ok(String::from_utf8_lossy(&fs::read(path)?).contains(PASSWORD));
    }
    fs::read_dir(path)?.try_fold(false, |found, entry| Ok(found || has_password(&entry?.path())?))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_option_of_one_hub_holds_for_all_and_a_restart_undoes_no_order() -> Result<()> {
    let sink = Sink::start().await?;
    let leader = Installation::standalone().await?;
    let follower = Installation::hub()?;
    let public_url = follower.url.clone();
    let mut follower =
        follower.with(&format!("{} --public-url {public_url} --realtime false", sink.mail_flags()));
    leader.add_hub(&mut follower).await?;

    // Only the leader sends mail, and it has no option for that.
    until_socket_io_answers(&leader, 404).await;
    let ann = Person::with_account(&leader.url, "ann", 1).await?;
    let mail = sink.mail_with(&ann.email(), "link.php").await;
    assert!(link_in(&mail, "link.php")?.starts_with(&public_url), "{mail}");
    assert!(leader.log().contains("the cluster uses this value"), "{}", leader.log());

    for (wrong, why) in
        [("replicas=9", "between 1 and 4"), ("balance=maybe", "--balance"), ("node-id=7", "only these")]
    {
        let said = leader.hubctl(&format!("config set realtime=true {wrong}")).await?;
        assert!(said.code != Some(0) && said.err.contains(why), "{said:?}");
    }
    let shown = leader.done("config show").await?;
    assert_eq!(option(&shown, "realtime")["value"], "false");
    assert_eq!(option(&shown, "replicas-max")["value"], "4", "the default is shown");
    let doctor = leader.run("doctor").await?;
    assert!(doctor.out.contains("mail server"), "{doctor:?}");
    leader.done("config set realtime=true mail-from=desk@example.org").await?;
    until_socket_io_answers(&follower, 200).await;

    // Of the follower's options, only the new one counts at its restart.
    follower.kill().await?;
    follower.start("--feed-delay-s 7")?;
    follower.ready().await;
    leader
        .until("the new option holds", "config show", |shown| option(shown, "feed-delay-s")["value"] == "7")
        .await;
    let expected =
        json!({ "name": "realtime", "value": "true", "source": "operator", "overruled_hubs": [2] });
    assert_eq!(option(&follower.done("config show").await?, "realtime"), &expected);
    follower.done("config test-mail olga@example.org").await?;
    assert_eq!(sink.mails_to("olga@example.org").await?[0]["headers"]["from"], "desk@example.org");

    let url = follower.flag("--smtp-url").unwrap_or_default().replace("//", &format!("//ann:{PASSWORD}@"));
    let mut seen = vec![leader.done(&format!("config set smtp-url={url}")).await?.to_string()];
    assert!(seen[0].contains("ann:***@"), "{seen:?}");
    for line in ["config test-mail olga@example.org", "status", "--json status", "duties"] {
        seen.push(format!("{:?}", follower.hubctl(line).await?));
    }
    seen.extend([leader.log(), follower.log()]);
    assert!(!seen.iter().any(|text| text.contains(PASSWORD)), "{seen:#?}");
    let backup = tempfile::tempdir()?;
    leader.done(&format!("backup {}/new", backup.path().display())).await?;
    assert!(!has_password(backup.path())? && !has_password(&leader.data_dir().join("anchor"))?);

    // A restore brings the operator's options back, and asks for the password.
    let new = Installation::standalone().await?;
    let restored = new.hubctl(&format!("restore {}/new", backup.path().display())).await?;
    assert!(format!("{restored:?}").contains("mail password"), "{restored:?}");
    assert_eq!(option(&new.done("config show").await?, "realtime")["value"], "true");
    new.until("status asks for the password", "duties", |shown| shown.to_string().contains("mail password"))
        .await;
    new.done(&format!("config set smtp-url={}", follower.flag("--smtp-url").unwrap_or_default())).await?;
    new.done("config test-mail olga@example.org").await?;

    // The failed test is forgotten together with its settings.
    follower.done("config unset smtp-url mail-from").await?;
    let has_mail_duty =
        |shown: &Value| shown["duties"].as_array().into_iter().flatten().any(|duty| duty["name"] == "mail");
    follower.until("mail has ended", "duties", |shown| !has_mail_duty(shown)).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_permission_ends_with_its_hub_and_a_copy_does_not_bring_it_back() -> Result<()> {
    let mut first = Installation::standalone().await?;
    let mut second = Installation::hub()?.with("--realtime true");
    first.add_hub(&mut second).await?;
    let realtime = |shown: &Value| option(shown, "realtime")["value"].clone();
    first.until("the permission holds", "config show", |shown| realtime(shown) == "true").await;
    eventually("h2 is removed", PATIENCE, || first.done("hub remove h2 --yes")).await;
    first.until("the permission has ended", "config show", |shown| realtime(shown).is_null()).await;

    first.stop().await?;
    let file = first.data_dir().join("group.toml");
    fs::write(&file, fs::read_to_string(&file)? + "realtime = true\nfeed-delay-s = 7\n")?;
    first.start("")?;
    first.ready().await;
    let shown = first.done("config show").await?;
    assert!(option(&shown, "feed-delay-s")["value"] == "7" && realtime(&shown).is_null(), "{shown:#}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn links_lead_to_the_new_domain_after_a_restart_and_after_a_restore() -> Result<()> {
    let sink = Sink::start().await?;
    let mut hub = Installation::hub()?;
    hub.start("--standalone --domain old.localhost")?;
    hub.ready().await;
    let mail = sink.mail_flags().replace("--smtp-url ", "smtp-url=").replace("--mail-from ", "mail-from=");
    let public_url = |shown: Value| option(&shown, "public-url")["value"].clone();
    assert_eq!(public_url(hub.done(&format!("config set {mail}")).await?), "https://old.localhost");
    let backup = tempfile::tempdir()?;
    hub.done(&format!("backup {}/new", backup.path().display())).await?;

    hub.stop().await?;
    let mut moved = hub.without("--domain old.localhost");
    let mut restored = Installation::hub()?.with("--standalone");
    for hub in [&mut moved, &mut restored] {
        hub.start("--domain new.localhost")?;
        hub.ready().await;
    }
    restored.hubctl(&format!("restore {}/new", backup.path().display())).await?;
    for hub in [&moved, &restored] {
        assert_eq!(public_url(hub.done("config show").await?), "https://new.localhost");
        hub.done("config test-mail olga@example.org").await?;
    }
    Ok(())
}
