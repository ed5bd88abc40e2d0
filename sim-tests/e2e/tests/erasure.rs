//! What is erased leaves every file of hubs and peers, and nothing brings it back.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    client::client,
    conversation::Speaker,
    expect::eventually,
    images::{fetch, photo, upload},
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

const FORUMS: [&str; 2] = ["ajps_one", "ajps_two"];
const KEPT: &str = "kept-3f9a";
/// Of the erased user: their name and address, their messages, and the earlier version of an edited one. Then a message that an operator
/// erases, and one that its author deletes.
const ERASED: [&str; 6] =
    ["Zebulon", "zebulon@example.org", "secret-71c2", "draft-55d0", "insult-0be4", "oops-9d17"];

/// The files under a folder that have these bytes. No erasure reaches the daily backups, which a hub makes if a test is slow.
pub fn files_with(folder: &Path, needle: &[u8]) -> Vec<PathBuf> {
    let is_short_hex = needle.len() < 12 && needle.iter().all(u8::is_ascii_hexdigit);
    assert!(!is_short_hex, "a secret or a hash could contain {} by chance", needle.escape_ascii());

    let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let search = |path: PathBuf| match fs::read(&path) {
        Ok(bytes) => memchr::memmem::find(&bytes, needle).map(|_| path).into_iter().collect(),
        Err(_) => files_with(&path, needle),
    };
    paths.filter(|path| !path.ends_with("backups")).flat_map(search).collect()
}

/// Waits for the deletion that has given this reply. A request waits only for a few seconds, and leaves the rest to the leader.
pub async fn await_deletion(hub: &Installation, reply: &Value) -> Result<()> {
    if reply["pending"] == true {
        hub.done("erase wait").await?;
    }
    Ok(())
}

/// What has been stored, to be erased.
struct Stored {
    user: Person,
    insult: u64,
    /// The paths of the user's image, and of one that an operator erases.
    images: [String; 2],
    /// Bytes from the middle of each.
    image_bytes: Vec<Vec<u8>>,
}

impl Stored {
    async fn at(hub: &str) -> Result<Self> {
        let (user, other) = (Person::with_account(hub, ERASED[0], 1).await?, Person::new(hub, "Ben", 2)?);
        for forum in FORUMS {
            other.post(forum, KEPT).await?;
            let own = user.post(forum, ERASED[3]).await? as u32;
            let (mut author, mut reader) =
                (Speaker::arrive(hub, forum).await?, Speaker::arrive(hub, forum).await?);
            (author.session, reader.session) = (user.session.clone(), other.session.clone());
            author.edit(own, ERASED[2]).await?;
            let reply = reader.reply("Ben", "an answer", (own, ERASED[0])).await?;
            author.react(reply, "🦓", false).await?;
        }
        let insult = other.post(FORUMS[0], ERASED[4]).await?;
        let oops = other.post(FORUMS[0], ERASED[5]).await?.to_string();
        other.form("de.php", &[("passcode", FORUMS[0]), ("mid", &oops)], &[]).await?;
        let (mut images, mut image_bytes) = (Vec::new(), Vec::new());
        for (person, width) in [(&user, 300), (&other, 200)] {
            let url = upload(hub, &person.session, &photo(width, 200)?).await.map_err(anyhow::Error::msg)?;
            person.post(FORUMS[0], &url).await?;
            images.push(url.strip_prefix(hub).context("another hub")?.to_owned());
            let file = fetch(hub, &images[images.len() - 1]).await?;
            image_bytes.push(file[file.len() / 2..][..200].to_vec());
        }
        Ok(Self { user, insult, images: images.try_into().expect("two"), image_bytes })
    }

    fn needles(&self) -> impl Iterator<Item = &[u8]> {
        ERASED.iter().map(|text| text.as_bytes()).chain(self.image_bytes.iter().map(Vec::as_slice))
    }

    /// Where something of it is.
    fn traces(&self, machines: &[&Installation]) -> Vec<(usize, PathBuf)> {
        let search = |(number, needle)| {
            machines
                .iter()
                .flat_map(move |machine| files_with(&machine.data_dir(), needle))
                .map(move |path| (number, path))
        };
        self.needles().enumerate().flat_map(search).collect()
    }

    async fn erase(&self, hub: &Installation) -> Result<()> {
        let preview = hub.done(&format!("erase user {} --dry-run", self.user.email())).await?;
        assert_eq!([&preview["messages"], &preview["forums"], &preview["images"]], [3, 2, 1], "{preview}");
        assert_ne!(
            hub.hubctl(&format!("erase user {}", self.user.email())).await?.code,
            Some(0),
            "nobody has confirmed it"
        );
        assert!(self.user.read(FORUMS[1]).await?.concat().contains(ERASED[2]));
        let link =
            format!("{}/search-secure.php?uniqueFeedbackId={}&mid={}", hub.url, FORUMS[0], self.insult);
        hub.done(&format!("erase message {link} --yes")).await?;
        hub.done(&format!("erase image {}{} --yes", hub.url, self.images[1])).await?;
        let reply = hub.done(&format!("erase user {} --yes", self.user.email())).await?;
        await_deletion(hub, &reply).await
    }

    async fn assert_hidden(&self, hub: &str) -> Result<()> {
        for forum in FORUMS {
            let reader = Person::new(hub, "", 3)?;
            let shown = eventually("a list", PATIENCE, || reader.read(forum)).await.concat();
            assert!(shown.contains(KEPT) && shown.contains("an answer"), "{shown}");
            assert!(!ERASED.iter().chain(&["🦓", "&#129427;"]).any(|text| shown.contains(text)), "{shown}");
        }
        for image in &self.images {
            let answer = client(PATIENCE).get(format!("{hub}{image}")).send().await?;
            assert_eq!(answer.headers()["content-type"], "image/png", "the placeholder");
        }
        Ok(())
    }
}

fn connected(peers: &Value) -> usize {
    peers["peers"].as_array().into_iter().flatten().filter(|peer| !peer["connected_to_hub"].is_null()).count()
}

/// The first hub and the third have sled, the second has segments. Each has an anchor, so that copies lie beside the logs.
#[tokio::test(flavor = "multi_thread")]
async fn erased_bytes_leave_every_file_despite_a_move_a_kill_and_an_absence() -> Result<()> {
    let mut first = Installation::standalone().await?;
    let (mut away, moved) = (first.add_volunteer("away").await?, first.add_volunteer("moved").await?);
    first.until("three peers", "peers", |peers| connected(peers) == 3).await;
    let (mut second, mut third) = (Installation::hub()?.with("--log-engine segment"), Installation::hub()?);
    let stored = Stored::at(&first.url).await?;
    for peer in [&away, &moved] {
        eventually("a copy", PATIENCE, || async {
            ensure!(!files_with(&peer.data_dir(), ERASED[4].as_bytes()).is_empty());
            Ok(())
        })
        .await;
    }
    first.add_hub(&mut second).await?;
    first.add_hub(&mut third).await?;
    assert_eq!(first.hubctl("peer drain moved --watch").await?.code, Some(0));
    let found = stored.traces(&[&first, &second, &third]);
    assert!(
        (0..stored.needles().count()).all(|number| found.iter().any(|(of, _)| *of == number)),
        "{found:?}"
    );
    away.kill().await?;
    first.until("one is away", "peers", |peers| connected(peers) == 4).await;

    stored.erase(&first).await?;
    stored.assert_hidden(&second.url).await?;
    // The command gives up at once, and leaves the scrub under way.
    first.hubctl("erase wait --for 1s").await?;
    for hub in [&mut first, &mut second] {
        hub.kill().await?;
        hub.start("")?;
    }
    first.ready().await;
    third.until("all but one are back", "peers", |peers| connected(peers) == 4).await;
    let done = third.done("erase wait").await?;
    assert!(done["away"].to_string().contains("away"), "{done}");
    assert_eq!(stored.traces(&[&first, &second, &third, &moved]), []);
    assert!(
        [&first, &second, &third].iter().any(|hub| !files_with(&hub.data_dir(), KEPT.as_bytes()).is_empty())
    );

    assert_ne!(stored.traces(&[&away]), []);
    away.start("")?;
    eventually("erased on return", PATIENCE, || async {
        let traces = stored.traces(&[&away]);
        ensure!(traces.is_empty(), "{traces:?}");
        Ok(())
    })
    .await;
    stored.assert_hidden(&first.url).await
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_an_older_backup_nor_a_new_upload_brings_it_back() -> Result<()> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let stored = Stored::at(&hub.url).await?;
    let backup = folder.path().join("backup").display().to_string();
    hub.done(&format!("backup {backup}")).await?;
    stored.erase(&hub).await?;
    hub.done(&format!("forum close --name {} --yes", FORUMS[1])).await?;
    hub.done(&format!("restore {backup}")).await?;
    stored.assert_hidden(&hub.url).await?;
    hub.done("erase wait").await?;
    assert_eq!(stored.traces(&[&hub]), []);

    // The images' forum comes back, and no peer gets their bytes even until the next scrub.
    hub.done(&format!("forum close --name {} --yes", FORUMS[0])).await?;
    hub.done(&format!("restore {backup}")).await?;
    stored.assert_hidden(&hub.url).await?;
    assert_eq!(stored.traces(&[&hub]), []);

    let newcomer = Person::new(&hub.url, "Cleo", 4)?;
    newcomer.post(FORUMS[0], "hello").await?;
    let refusal = upload(&hub.url, &newcomer.session, &photo(200, 200)?).await.expect_err("it is blocked");
    assert!(refusal.contains("operator"), "{refusal}");
    let log = hub.done("erase log").await?.to_string();
    assert!(log.matches("erase_").count() == 3 && !ERASED.iter().any(|text| log.contains(text)), "{log}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_gives_no_peer_the_image_of_an_expired_message() -> Result<()> {
    let hub = Installation::standalone().await?;
    let folder = tempfile::tempdir()?;
    let owner = Person::with_account(&hub.url, "Ann", 1).await?;
    let forum = format!("{}/chat", owner.create_site(json!({})).await?);
    owner.write(&forum, "hello").await?;
    let address = upload(&hub.url, &owner.session, &photo(200, 200)?).await.map_err(anyhow::Error::msg)?;
    owner.write(&forum, &address).await?;
    let image = fetch(&hub.url, address.strip_prefix(&hub.url).context("another hub")?).await?;
    let backup = folder.path().join("backup").display().to_string();
    hub.done(&format!("backup {backup}")).await?;
    assert_eq!(files_with(&hub.data_dir(), &image).len(), 1);

    let decays_at_s = UNIX_EPOCH.elapsed()?.as_secs() + 1;
    owner.act("", &forum, json!({"set_retention": {"decays_at_s": decays_at_s}})).await?;
    eventually("decayed", PATIENCE, || async {
        ensure!(owner.read(&forum).await?.is_empty());
        Ok(())
    })
    .await;
    hub.done("erase wait").await?;
    hub.done(&format!("forum close --name {forum} --yes")).await?;
    hub.done(&format!("restore {backup}")).await?;
    assert_eq!(files_with(&hub.data_dir(), &image), Vec::<PathBuf>::new());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn people_get_their_own_data_and_may_leave_their_messages() -> Result<()> {
    let hub = Installation::standalone().await?;
    let user = Stored::at(&hub.url).await?.user;
    let data = user.act("", "", json!({"export_data": {}})).await?["data"].clone();
    assert_eq!(data["email"], user.email());
    let text = data.to_string();
    assert!(text.matches(ERASED[2]).count() == 2 && text.contains('🦓') && !text.contains(KEPT), "{text}");

    user.act("", "", json!({"erase_self": {"keep_messages": true}})).await?;
    hub.done("erase wait").await?;
    assert_eq!(files_with(&hub.data_dir(), user.email().as_bytes()), Vec::<PathBuf>::new());
    assert!(user.read(FORUMS[1]).await?.concat().contains(ERASED[2]));
    assert_eq!(user.act("", "", json!({"export_data": {}})).await?["data"]["user_id"], 0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_expire_only_once_the_owner_has_said_so() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (owner, visitor) =
        (Person::with_account(&hub.url, "Ann", 1).await?, Person::new(&hub.url, "Ben", 2)?);
    let forum = format!("{}/chat", owner.create_site(json!({})).await?);
    let proposed_s = UNIX_EPOCH.elapsed()?.as_secs() + 2;
    visitor.say(&forum, "short-lived", &[("general", &format!("decayTime:{proposed_s}"))]).await?;
    // Only messages from before the date decay, and a slow hub may have stored this one after the proposed date.
    let decays_at_s = proposed_s.max(UNIX_EPOCH.elapsed()?.as_secs() + 1);
    // Longer than the leader waits between two looks.
    tokio::time::sleep(Duration::from_secs(4)).await;
    visitor.post(&forum, KEPT).await?;
    assert_eq!(visitor.read(&forum).await?.len(), 2);

    let proposed =
        owner.act("", &forum, json!({"show_retention": {}})).await?["retention"]["proposed_decay_s"].clone();
    assert_eq!(proposed, proposed_s);
    owner.act("", &forum, json!({"set_retention": {"decays_at_s": decays_at_s}})).await?;
    eventually("decayed", PATIENCE, || async {
        let shown = visitor.read(&forum).await?;
        ensure!(shown.len() == 1 && shown[0].contains(KEPT), "{shown:?}");
        Ok(())
    })
    .await;
    hub.done("erase wait").await?;
    assert_eq!(files_with(&hub.data_dir(), b"short-lived"), Vec::<PathBuf>::new());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_keeps_authors_erasable_and_brings_back_no_retention_and_no_address() -> Result<()> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (ann, gone) = (
        Person::with_account(&hub.url, "Ann", 1).await?,
        Person::with_account(&hub.url, ERASED[0], 2).await?,
    );
    let (site, removed) = (ann.create_site(json!({})).await?, gone.create_site(json!({})).await?);
    let forum = format!("{site}/chat");
    for forum in [&forum, FORUMS[0]] {
        ann.post(forum, KEPT).await?;
    }
    let retention =
        async |flags: &str| hub.done(format!("erase retention --name {forum} {flags}").trim()).await;
    hub.done(&format!("erase retention --site {site} --keep 1h --yes")).await?;
    assert_eq!(retention("").await?["site_seconds"], 3600);
    let backup = folder.path().join("backup").display().to_string();
    hub.done(&format!("backup {backup}")).await?;

    hub.done(&format!("erase retention --site {site} --off")).await?;
    gone.act(&removed, "", json!({"remove_site": {}})).await?;
    let reply = gone.act("", "", json!({"erase_self": {}})).await?;
    await_deletion(&hub, &reply).await?;
    hub.done(&format!("forum close --name {} --yes", FORUMS[0])).await?;
    hub.done(&format!("restore {backup}")).await?;
    assert_eq!(retention("").await?["site_seconds"], 0);
    assert_eq!(hub.done(&format!("erase user {} --dry-run", gone.email())).await.ok(), None);
    let own = ann.act("", "", json!({"export_data": {}})).await?.to_string();
    assert_eq!(own.matches(KEPT).count(), 2, "{own}");
    hub.done("erase wait").await?;
    assert_eq!(files_with(&hub.data_dir(), gone.email().as_bytes()), Vec::<PathBuf>::new());
    Ok(())
}
