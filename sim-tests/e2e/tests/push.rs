//! Web Push reaches the team's devices without a mail server, and no longer than it should. Independent libraries open each push.

use anyhow::{Context, Result, ensure};
use futures::future::join_all;
use loop_local::free_ports;
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::{
    archive::{Key, lose},
    desks::{conversations, create_desk},
    erasure::files_with,
    restores::back_up,
};

/// `browser/push_service.mjs`.
pub struct Service {
    url: String,
    _process: Child,
}

/// A subscription there, and at a hub.
pub struct Device {
    id: Value,
    asked: Value,
}

impl Service {
    pub async fn start() -> Result<Self> {
        let port = free_ports(1, &[])?[0];
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/browser/push_service.mjs");
        let process = Command::new("node").arg(script).arg(port.to_string()).kill_on_drop(true).spawn()?;
        let url = format!("http://127.0.0.1:{port}");
        eventually("listening", PATIENCE, || client(PATIENCE).get(&url).send()).await;
        Ok(Self { url, _process: process })
    }

    /// What a browser would pass to `subscribe_push`.
    async fn subscription(&self, person: &Person, site: &str, name: &str) -> Result<Value> {
        let shown = person.act(site, "", json!({"show_push": {"prepare": true}})).await?;
        let key = shown["push"]["key"].as_str().context("no key")?.to_owned();
        Ok(client(PATIENCE).put(format!("{}/{name}", self.url)).body(key).send().await?.json().await?)
    }

    pub async fn device(&self, person: &Person, site: &str, name: &str) -> Result<Device> {
        let mut asked = self.subscription(person, site, name).await?;
        asked["name"] = name.into();
        person.act(site, "", json!({"subscribe_push": asked})).await?;
        let listed = devices(person, site).await?.into_iter().find(|one| one["name"] == name);
        Ok(Device { id: listed.context("it is not listed")?["id"].take(), asked })
    }
}

impl Device {
    fn endpoint(&self) -> &str {
        self.asked["endpoint"].as_str().unwrap_or_default()
    }

    async fn pushes(&self) -> Result<Vec<Value>> {
        Ok(client(PATIENCE).get(self.endpoint()).send().await?.json().await?)
    }

    async fn answers(&self, status: u16) -> Result<()> {
        Ok(client(PATIENCE).patch(self.endpoint()).body(status.to_string()).send().await.map(drop)?)
    }

    async fn has(&self, text: &str) -> Result<bool> {
        Ok(self.pushes().await?.iter().any(|push| push["notice"]["body"] == text))
    }

    pub async fn gets(&self, text: &str) -> Value {
        eventually(&format!("pushed {text:?}"), PATIENCE, || async {
            let pushes = self.pushes().await?;
            let found = pushes.iter().find(|push| push["notice"]["body"] == text);
            found.cloned().with_context(|| format!("{pushes:#?}"))
        })
        .await
    }
}

async fn devices(person: &Person, site: &str) -> Result<Vec<Value>> {
    let shown = person.act(site, "", json!({"show_push": {}})).await?;
    shown["push"]["devices"].as_array().cloned().context("no devices")
}

async fn start_hub() -> Result<Installation> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --webhook-networks 127.0.0.1")?;
    hub.ready().await;
    Ok(hub)
}

async fn refuses_bad_subscriptions(service: &Service, owner: &Person, site: &str) -> Result<()> {
    let good = service.subscription(owner, site, "unused").await?;
    for (field, value, words) in [
        ("endpoint", "https://127.0.0.2/", "--webhook-networks"),
        ("endpoint", "nonsense", "https://"),
        ("auth", "c2hvcnQ", "16 bytes"),
        ("name", &"x".repeat(101), "100 characters"),
    ] {
        let mut asked = good.clone();
        asked[field] = value.into();
        let answer = owner.ask(site, "", &json!({"subscribe_push": asked})).await?;
        ensure!(answer.status == 400 && answer.body.contains(words), "{value}: {answer:?}");
    }
    let stranger = Person::with_account(&owner.hub, "Eve", 9).await?;
    ensure!(stranger.ask(site, "", &json!({"subscribe_push": good})).await?.status == 404);

    // Of many at once, no more than the limit are stored.
    let names: Vec<_> = (0..8).map(|number| format!("spare{number}")).collect();
    let all = join_all(names.iter().map(|name| service.device(owner, site, name))).await;
    let spare: Vec<_> = all.into_iter().flatten().collect();
    ensure!(spare.len() == 5 && devices(owner, site).await?.len() == 5, "{}", spare.len());
    ensure!(owner.ask(site, "", &json!({"subscribe_push": good})).await?.status == 409);
    for device in spare {
        owner.act(site, "", json!({"subscribe_push": device.asked})).await?;
        owner.act(site, "", json!({"unsubscribe_push": {"id": device.id}})).await?;
    }
    ensure!(devices(owner, site).await?.is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_is_told_until_it_is_gone_or_its_person_leaves() -> Result<()> {
    let (service, hub) = (Service::start().await?, start_hub().await?);
    let (olga, ann) = (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Ann", 2)?);
    let site = olga.create_site(json!({"allow_floods": true})).await?;
    let forum = format!("{site}/chat");
    refuses_bad_subscriptions(&service, &olga, &site).await?;
    let mut team = Vec::new();
    for (name, address) in [("Max", 3), ("Mia", 4)] {
        team.push(Person::with_account(&hub.url, name, address).await?);
        olga.invite(&site, &team[team.len() - 1]).await?;
    }
    let (max, mia, on_tablet) = (&team[0], &team[1], Person::with_account(&hub.url, "Olga", 5).await?);
    let phone = service.device(&olga, &site, "phone").await?;
    let others = [
        service.device(&olga, &site, "gone").await?,
        service.device(&on_tablet, &site, "logged-out").await?,
        service.device(max, &site, "dismissed").await?,
        service.device(mia, &site, "erased").await?,
    ];
    let ask = async |text: &str| {
        ann.call("POST messages", json!({"forum": forum, "name": "Ann", "text": text, "to_staff": true}))
            .await
    };

    ann.write(&forum, "in public").await?;
    ann.call("POST messages", json!({"forum": forum, "text": "for Olga", "to": olga.user().await?})).await?;
    ask("Is there 🍵?").await?;
    let first = phone.gets("Is there 🍵?").await;
    let conversation = conversations(&olga, &site).await?[0]["id"].take();
    assert_eq!(first["notice"]["title"], "Ann · Tea");
    assert_eq!(first["notice"]["link"], format!("sites#{site}/{}", conversation.as_str().context("no id")?));
    assert_eq!(first["urgency"], "high");
    phone.gets("for Olga").await;
    for device in &others {
        assert_ne!(device.gets("Is there 🍵?").await["topic"], first["topic"]);
    }
    assert!(!others[2].has("for Olga").await? && !phone.has("in public").await?);
    assert_eq!(max.ask(&site, "", &json!({"unsubscribe_push": {"id": phone.id}})).await?.status, 404);

    others[0].answers(410).await?;
    on_tablet.get("logout.php", &[]).await?;
    olga.act(&site, "", json!({"remove_moderator": {"user_id": max.user().await?}})).await?;
    // The role does not bring a device back.
    olga.invite(&site, max).await?;
    assert!(devices(max, &site).await?.is_empty());
    let is_on_disk = || !files_with(&hub.data_dir(), others[3].endpoint().as_bytes()).is_empty();
    assert!(is_on_disk());
    mia.act("", "", json!({"erase_self": {}})).await?;
    hub.done("erase wait").await?;
    assert!(!is_on_disk());

    ask("second").await?;
    assert_eq!(phone.gets("second").await["topic"], first["topic"]);
    eventually("only the phone is left", PATIENCE, || async {
        let left = devices(&olga, &site).await?;
        ensure!(left.len() == 1 && left[0]["last"]["delivered"] == true, "{left:?}");
        Ok(())
    })
    .await;

    // While the service asks for a pause, she reads the message.
    phone.answers(503).await?;
    let read = ask("read in time").await?["id"].take();
    olga.act(&site, "", json!({"mark_read": {"message_ids": [read]}})).await?;
    phone.answers(201).await?;
    ask("third").await?;
    phone.gets("third").await;
    assert!(
        phone
            .pushes()
            .await?
            .iter()
            .all(|push| push["notice"]["body"] != "read in time" || push["status"] == 503)
    );
    assert!(!others[0].has("third").await?);
    for device in &others[1..] {
        assert!(!device.has("second").await?, "{}", device.endpoint());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_asks_each_browser_to_unsubscribe_and_sends_nothing_else_under_the_old_key() -> Result<()>
{
    let (service, hub) = (Service::start().await?, start_hub().await?);
    let (olga, ann) = (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Ann", 2)?);
    let desk = create_desk(&olga).await?;
    let old = service.device(&olga, &desk, "old").await?;

    // The request outlasts an outage of the push service, and a second rotation.
    old.answers(503).await?;
    hub.done("rotate --yes").await?;
    // The service takes only what is signed with the key of the subscription.
    let asked = old.gets("Notifications on this device have ended.").await;
    assert_eq!(
        [&asked["notice"]["unsubscribe"], &asked["ttl"], &asked["topic"]],
        [&json!(true), &json!(28 * 86_400), &Value::Null]
    );
    hub.done("rotate --yes").await?;
    old.answers(201).await?;
    eventually("the service has taken it", PATIENCE, || async {
        ensure!(
            old.pushes().await?.iter().any(|push| push["status"] == 201 && push["notice"] == asked["notice"])
        );
        Ok(())
    })
    .await;

    assert_eq!(devices(&olga, &desk).await?[0]["last"]["delivered"], false);
    let new = service.device(&olga, &desk, "new").await?;
    assert_eq!(olga.ask(&desk, "", &json!({"subscribe_push": old.asked})).await?.status, 400);
    ann.write(&format!("{desk}/chat"), "afterwards").await?;
    new.gets("afterwards").await;
    assert!(old.pushes().await?.iter().all(|push| push["notice"] == asked["notice"]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn devices_and_their_key_survive_a_restore_and_a_recovery() -> Result<()> {
    let (service, mut hub, folder) = (Service::start().await?, start_hub().await?, tempfile::tempdir()?);
    let olga = Person::with_account(&hub.url, "Olga", 1).await?;
    let desk = create_desk(&olga).await?;
    let phone = service.device(&olga, &desk, "phone").await?;
    // The service takes only what is signed with the key of the subscription.
    let rings = async |hub: &Installation, text: &str| {
        Person::new(&hub.url, "Ann", 2)?.write(&format!("{desk}/chat"), text).await?;
        anyhow::Ok(phone.gets(text).await)
    };
    let backup = back_up(&hub, folder.path(), "backup").await?;
    let (peer, key) = (hub.add_peer("--archive-only", "", None).await?, Key::of(&hub).await?);
    hub.done("archive wait").await?;

    lose(&mut hub, &folder.path().join("lost")).await?;
    key.recover_from(&mut hub, &peer.data_dir()).await?;
    rings(&hub, "from the archive").await?;

    let new = start_hub().await?;
    // All users have other ids there.
    Person::new(&new.url, "Early", 3)?.post("lobby", "hello").await?;
    new.done(&format!("restore {backup}")).await?;
    rings(&new, "from the backup").await?;
    olga.at(&new.url).get("logout.php", &[]).await?;
    assert!(devices(&Person::with_account(&new.url, "Olga", 1).await?, &desk).await?.is_empty());

    hub.kill().await?;
    for lost in ["log", "snapshots"] {
        std::fs::remove_dir_all(hub.data_dir().join(lost))?;
    }
    let said = hub.run(&format!("recover --open all --backup {backup}")).await?;
    ensure!(hub.starts().await?, "{said:?}\n{}", hub.log());
    rings(&hub, "without the log").await.map(drop)
}
