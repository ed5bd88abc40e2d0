//! After `hubctl rotate`, nothing that a former administrator has kept is of any use, and nothing is lost.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use loop_atomjump::{encryption::is_encrypted, unreadable::decrypt_with};
use loop_peer::{backend::embedded::Salvage, message_keys};
use loop_proto::{
    hub_folder::{LOG_FOLDER, SNAPSHOT_FOLDER},
    v1::fact::Kind as Row,
};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    hubctl::hubctl_showing,
    installation::{Installation, PATIENCE},
    site::Person,
    system::binary,
};
use reqwest::{Method, StatusCode, redirect::Policy};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

use crate::{
    access::{create_club, sign_on, texts},
    archive::{Key, lose, settled},
    desks::{conversations, create_desk},
    restores::back_up,
    sites::token,
};

const EARLIER: &str = "an earlier secret";
const LATER: &str = "a later secret";

fn token_of(hub: &Installation) -> Result<String> {
    Ok(fs::read_to_string(hub.data_dir().join("admin-token"))?.trim().to_owned())
}

/// Asks the dashboard as a browser does that follows no redirection.
fn dashboard(hub: &Installation, method: Method, path: &str) -> Result<reqwest::RequestBuilder> {
    let client = reqwest::Client::builder().no_proxy().redirect(Policy::none()).build()?;
    Ok(client.request(method, format!("http://{}/{path}", hub.flag("--ops-listen").context("no port")?)))
}

/// Logs in with a form such as `token=…`, and returns the cookie.
async fn log_in(hub: &Installation, form: String) -> Result<String> {
    let answer = dashboard(hub, Method::POST, "login")?.body(form).send().await?;
    let cookie = answer.headers().get("set-cookie").context("the login is refused")?.to_str()?;
    Ok(cookie.split(';').next().context("no cookie")?.to_owned())
}

async fn opens_dashboard(hub: &Installation, cookie: &str) -> Result<bool> {
    Ok(dashboard(hub, Method::GET, "api/summary")?.header("cookie", cookie).send().await?.status()
        == StatusCode::OK)
}

fn text_in(reply: &Value, field: &str) -> Result<String> {
    Ok(reply[field].as_str().with_context(|| format!("no {field} in {reply}"))?.to_owned())
}

/// Returns how many encrypted rows a peer has, and the texts that a backup's keys get out of them.
fn decrypt_folder(peer: &Installation, backup: &str) -> Result<(usize, String)> {
    let keys = message_keys::of_folder(Path::new(backup))?;
    let (mut encrypted, mut texts) = (0, String::new());
    Salvage::of_folder(&peer.data_dir()).each_row(|row| {
        if let Row::MessageStored(mut row) = row
            && is_encrypted(&row)
        {
            encrypted += 1;
            texts.extend(decrypt_with(&keys, &mut row).ok().map(|()| row.text));
        }
        anyhow::Ok(())
    })?;
    Ok((encrypted, texts))
}

/// A Socket.IO client of a site, which polls this address.
struct Socket(String);

impl Socket {
    async fn sign_on(hub: &Installation, (site, key): &(String, Value)) -> Result<Self> {
        let url = format!("{}/socket.io/?EIO=4&transport=polling", hub.url);
        let opened: Value =
            serde_json::from_str(&client(PATIENCE).get(&url).send().await?.text().await?[1..])?;
        let socket = Self(format!("{url}&sid={}", text_in(&opened, "sid")?));
        let token = token(key, json!({"sub": "Sol", "name": "Sol"}), 600)?["sign_in"]["token"].take();
        client(PATIENCE)
            .post(&socket.0)
            .body(format!("40/site,{}", json!({"site": site, "token": token})))
            .send()
            .await?;
        while !socket.poll().await?.context("it is closed")?.contains("40/site,") {}
        Ok(socket)
    }

    /// Returns the next packets, or `None` once the hub has closed the connection. It answers pings, so silence is no reason for that.
    async fn poll(&self) -> Result<Option<String>> {
        let answer = client(PATIENCE).get(&self.0).send().await?;
        let packets = if answer.status().is_success() { answer.text().await? } else { return Ok(None) };
        if packets.split('\u{1e}').any(|packet| packet == "2") {
            client(PATIENCE).post(&self.0).body("3").send().await?;
        }
        Ok(Some(packets))
    }

    async fn closed(self) -> Result<()> {
        let polling = async {
            while self.poll().await?.is_some() {}
            Ok(())
        };
        tokio::time::timeout(PATIENCE, polling).await?
    }
}

/// A support desk at which one guest has asked.
struct Desk {
    owner: Person,
    guest: Person,
    site: String,
    chat: String,
}

impl Desk {
    async fn open(hub: &Installation) -> Result<Self> {
        let (owner, guest) =
            (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Gus", 2)?);
        let site = create_desk(&owner).await?;
        owner.act(&site, "", json!({"set_confinement": {"confined": false}})).await?;
        let chat = format!("{site}/chat");
        guest.write(&chat, EARLIER).await?;
        Ok(Self { owner, guest, site, chat })
    }

    async fn pass(&self) -> Result<Value> {
        Ok(self.guest.act("", &self.chat, json!({"status": {}})).await?["status"]["desk"]["pass"].take())
    }

    /// Returns what a new browser reads after it has shown a pass.
    async fn read_by(&self, hub: &Installation, pass: &Value) -> Result<Vec<String>> {
        let browser = Person::new(&hub.url, "Eve", 3)?;
        browser.ask("", &self.chat, &json!({"resume": {"token": pass}})).await?;
        texts(&browser, &self.chat).await
    }

    async fn assert_whole(&self, hub: &Installation) {
        eventually("both messages", PATIENCE, || async {
            let read = texts(&self.guest.at(&hub.url), &self.chat).await?;
            ensure!(read == [EARLIER, LATER], "{read:?}");
            Ok(())
        })
        .await;
    }
}

/// What a former administrator has kept.
struct Loot {
    token: String,
    cookie: String,
    peer_code: String,
    hub_command: String,
    group_secret: String,
    recovery_key: Key,
    backup: String,
    pass: Value,
    _folder: TempDir,
}

impl Loot {
    async fn take(hub: &Installation, desk: &Desk) -> Result<Self> {
        let (folder, token) = (tempfile::tempdir()?, token_of(hub)?);
        let group_file = fs::read_to_string(hub.data_dir().join("group.toml"))?;
        let group_secret =
            group_file.lines().find_map(|line| line.strip_prefix("group-secret = ")).context("no secret")?;
        Ok(Self {
            cookie: log_in(hub, format!("token={token}")).await?,
            token,
            peer_code: text_in(&hub.done("invite --owner eve").await?, "join_code")?,
            hub_command: text_in(&hub.done("hub invite").await?, "command")?,
            group_secret: group_secret.trim_matches('"').to_owned(),
            recovery_key: Key::of(hub).await?,
            backup: back_up(hub, folder.path(), "leaked").await?,
            pass: desk.pass().await?,
            _folder: folder,
        })
    }

    async fn assert_useless(&self, hub: &Installation, desk: &Desk) -> Result<()> {
        let port = hub.flag("--ops-listen").context("no port")?;
        let said = hubctl_showing(Some(&self.token), &["--hub", port, "ids"]).await?;
        assert!(said.code != Some(0) && said.err.contains("not the hubs' admin token"), "{said:?}");
        assert!(!opens_dashboard(hub, &self.cookie).await?);
        assert_eq!(desk.read_by(hub, &self.pass).await?, [""; 0]);

        let said = Installation::peer()?.run(&format!("--name eve --join-token {}", self.peer_code)).await?;
        assert!(said.code != Some(0) && said.err.contains("taken back"), "{said:?}");
        let said = Installation::hub()?.run(self.hub_command.trim_start_matches("loop-hub ")).await?;
        assert!(said.code != Some(0) && said.err.contains("was revoked"), "{said:?}");

        // Even the new token does not make up for the group secret.
        let (to, token) = (hub.flag("--grpc-listen").context("no port")?, token_of(hub)?);
        let mut intruder = Installation::hub()?;
        intruder.start(&format!(
            "--node-id 9 --join {to} --group-secret {} --admin-token {token}",
            self.group_secret
        ))?;
        eventually("the refusal", PATIENCE, || async {
            ensure!(intruder.log().contains("not in the group yet"), "{}", intruder.log());
            Ok(())
        })
        .await;
        assert!(
            !hub.done("hub list")
                .await?
                .to_string()
                .contains(intruder.flag("--grpc-listen").context("no port")?)
        );
        Ok(())
    }
}

/// Runs `rotate --all` while one volunteer sleeps, and tries all that was taken before. Returns the new recovery key.
async fn lock_out(hubs: &[&Installation], desk: &mut Desk) -> Result<(Key, Loot, [Installation; 2])> {
    let hub = hubs[0];
    let old_programs = std::env::var_os("OLD_PROGRAMS").map(PathBuf::from);
    let awake = hub.add_peer("--owner ann", "--name awake", old_programs.clone()).await?;
    let loot = Loot::take(hub, desk).await?;
    for forum in hub.done("forums").await?["forums"].as_array().context("no forums")? {
        hub.done(&format!("forum replicas f{} 4", forum["forum"])).await?;
    }
    eventually("the first volunteer has the conversation", PATIENCE, || async {
        ensure!(decrypt_folder(&awake, &loot.backup)?.1.contains(EARLIER));
        Ok(())
    })
    .await;

    // Three anchors leave room for one more copy, which this volunteer could get if it joined earlier.
    let mut asleep = hub.add_peer("--owner bob", "--name asleep", old_programs).await?;
    eventually("the second volunteer has the archive", PATIENCE, || async {
        ensure!(loot.recovery_key.reveals(&asleep, &desk.owner.email()).await?);
        Ok(())
    })
    .await;
    assert_eq!(desk.read_by(hub, &loot.pass).await?, [EARLIER]);
    asleep.kill().await?;
    let identity_of = |folder: PathBuf| fs::read_to_string(folder.join("identity.json"));
    let identities = [identity_of(hub.data_dir().join("anchor"))?, identity_of(awake.data_dir())?];

    assert_eq!(hub.hubctl("rotate --all").await?.code, Some(2), "it asks first");
    let rotated = hub.done("rotate --all --yes").await?;
    assert_eq!(rotated["peers_with_former_key"].as_array().map(Vec::len), Some(1));
    let key = Key::typed(&text_in(&rotated, "recovery_key")?)?;
    eventually("a post", PATIENCE, || async { texts(&desk.guest, &desk.chat).await }).await;
    desk.guest.write(&desk.chat, LATER).await?;

    for hub in hubs {
        assert!(text_in(&rotated, "admin_token")?.starts_with(&token_of(hub)?));
        loot.assert_useless(hub, desk).await?;
        desk.assert_whole(hub).await;
    }
    assert!(conversations(&desk.owner, &desk.site).await.is_err(), "the owner must log in again");
    desk.owner.log_in(&desk.owner.email()).await?;
    assert_eq!(desk.read_by(hub, &desk.pass().await?).await?, [EARLIER, LATER]);

    eventually("status names the sleeper", PATIENCE, || async {
        let status = hub.hubctl("--json status").await?;
        let problem = status
            .out
            .lines()
            .find(|line| line.contains("former recovery key still opens"))
            .unwrap_or_default();
        ensure!(
            status.code != Some(0) && problem.contains("(asleep)") && !problem.contains("(awake)"),
            "{status:?}"
        );
        Ok(())
    })
    .await;
    asleep.start("")?;
    settled(hub, hubs.len() as u64 + 2).await?;
    for peer in [&awake, &asleep] {
        eventually("the new archive", PATIENCE, || async {
            ensure!(key.reveals(peer, &desk.owner.email()).await?);
            Ok(())
        })
        .await;
        assert!(loot.recovery_key.reveals(peer, "").await.is_err());
    }
    eventually("copies of the peers' folders are worthless", PATIENCE, || async {
        ensure!(
            identity_of(hub.data_dir().join("anchor"))? != identities[0]
                && identity_of(awake.data_dir())? != identities[1]
        );
        Ok(())
    })
    .await;
    let (encrypted, read) = decrypt_folder(&awake, &loot.backup)?;
    assert!(encrypted == 2 && read.contains(EARLIER) && !read.contains(LATER), "{encrypted}: {read}");
    Ok((key, loot, [awake, asleep]))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_archive_that_the_former_key_opens_is_replaced_or_named() -> Result<()> {
    let hub = Installation::standalone().await?;
    let former_key = Key::of(&hub).await?;
    let mut keeper = hub.add_volunteer("keeper").await?;
    hub.done("archive wait").await?;
    // A recovery or `reset-identity` leaves such a copy.
    keeper.kill().await?;
    let set_aside = keeper.data_dir().join("forgotten/archive-1");
    fs::create_dir_all(&set_aside)?;
    fs::rename(keeper.data_dir().join("archive"), set_aside.join("archive"))?;
    keeper.start("")?;

    // The rotation begins before the log has noted this peer's first copy.
    let newcomer = hub.add_volunteer("newcomer").await?;
    let until = Instant::now() + PATIENCE;
    while !newcomer.data_dir().join("archive/head").exists() {
        ensure!(Instant::now() < until, "the newcomer gets no archive");
        sleep(Duration::from_millis(5)).await;
    }
    let rotated = hub.done("rotate --all --yes").await?;
    assert_eq!(rotated["peers_with_former_key"], json!([2]), "{rotated}");
    assert!(former_key.reveals(&newcomer, "").await.is_err());
    assert!(!newcomer.data_dir().join("forgotten").exists());

    let names_keeper =
        |status: &Value| status.to_string().contains("an archive in the folder `forgotten` of p2 (keeper)");
    let status = hub.hubctl("--json status").await?;
    assert!(status.code != Some(0) && names_keeper(&status.json()?), "{status:?}");
    hub.done("archive discard --yes").await?;
    assert!(!set_aside.exists());
    hub.until("status no longer names the keeper", "status", |status| !names_keeper(status)).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_others_can_reach_is_not_founded_on_a_guessable_secret() -> Result<()> {
    let hub = Installation::hub()?;
    let check = async |more: &str| {
        let mut command = Command::new(binary("loop-hub"));
        command.args(["--standalone", "--check", "--data-dir"]).arg(hub.data_dir()).args(more.split(' '));
        anyhow::Ok(command.output().await?)
    };
    let refused = check("--domain chat.example.org --group-secret our-secret-of-2026").await?;
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("could guess its --group-secret"),
        "{refused:?}"
    );
    for flags in ["--domain chat.example.org", "--group-secret our-secret-of-2026"] {
        let checked = check(flags).await?;
        assert!(checked.status.success(), "{flags}: {checked:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_administrator_is_locked_out_of_one_hub_and_nothing_is_lost() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let mut desk = Desk::open(&hub).await?;
    let (key, loot, [mut awake, _asleep]) = lock_out(&[&hub], &mut desk).await?;
    let (folder, pass) = (tempfile::tempdir()?, desk.pass().await?);

    // The leaked backup opens, and its key is the current one on no server that has rotated.
    let (older, newer) = (Installation::standalone().await?, Installation::standalone().await?);
    older.done("rotate --yes").await?;
    let leaked = message_keys::of_folder(Path::new(&loot.backup))?;
    for (number, server) in [&hub, &older].into_iter().enumerate() {
        server.done(&format!("restore {}", loot.backup)).await?;
        let keys =
            message_keys::of_folder(Path::new(&back_up(server, folder.path(), &number.to_string()).await?))?;
        assert!(keys[0] != leaked[0] && keys.contains(&leaked[0]));
    }
    assert_eq!(texts(&desk.guest.at(&older.url), &desk.chat).await?, [EARLIER]);
    assert_eq!(desk.read_by(&hub, &loot.pass).await?, [""; 0]);

    newer.done(&format!("restore {}", folder.path().join("0").display())).await?;
    desk.assert_whole(&newer).await;
    assert_eq!(
        [desk.read_by(&newer, &pass).await?.len(), desk.read_by(&newer, &loot.pass).await?.len()],
        [2, 0]
    );

    // A repair must encrypt each row as the volunteers have it.
    hub.kill().await?;
    fs::remove_file(Salvage::of_folder(&hub.data_dir().join("anchor")).path)?;
    let said = hub.run(&format!("recover --backup {}", folder.path().join("0").display())).await?;
    assert!(said.code == Some(0) && hub.starts().await?, "{said:?}");
    desk.assert_whole(&hub).await;
    settled(&hub, 3).await?;

    lose(&mut hub, &folder.path().join("lost")).await?;
    awake.kill().await?;
    key.recover_from(&mut hub, &awake.data_dir()).await?;
    desk.assert_whole(&hub).await;
    assert_eq!(desk.read_by(&hub, &loot.pass).await?, [""; 0]);

    // A repair that has only the leaked backup for the state must not go on with its key.
    hub.kill().await?;
    for folder in [LOG_FOLDER, SNAPSHOT_FOLDER] {
        fs::remove_dir_all(hub.data_dir().join(folder))?;
    }
    let said = hub.run(&format!("recover --backup {}", loot.backup)).await?;
    assert!(said.out.contains("is replaced again") && hub.starts().await?, "{said:?}");
    desk.assert_whole(&hub).await;
    assert_ne!(
        message_keys::of_folder(Path::new(&back_up(&hub, folder.path(), "last").await?))?[0],
        leaked[0]
    );
    Ok(())
}

async fn three_hubs() -> Result<[Installation; 3]> {
    let first = Installation::standalone().await?;
    let [mut second, mut third] = [Installation::hub()?, Installation::hub()?];
    first.add_hub(&mut second).await?;
    first.add_hub(&mut third).await?;
    Ok([first, second, third])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_administrator_is_locked_out_of_three_hubs() -> Result<()> {
    let [first, second, third] = three_hubs().await?;
    let mut desk = Desk::open(&first).await?;
    lock_out(&[&second, &first, &third], &mut desk).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_rotation_keeps_the_hubs_together_and_can_be_run_again() -> Result<()> {
    let [mut first, second, mut third] = three_hubs().await?;
    let (ann, old_token) = (Person::new(&second.url, "Ann", 1)?, token_of(&first)?);

    // The command is killed, and so are two hubs, as soon as one has the new secrets.
    tokio::select! {
        said = first.hubctl("rotate --all --yes") => anyhow::bail!("{said:?}"),
        () = eventually("the first step", PATIENCE, || async { fs::metadata(first.data_dir().join("rotation-hubs")).map(drop) }) => {}
    }
    third.kill().await?;
    eventually("the new token", PATIENCE, || async {
        ensure!(token_of(&first)? != old_token);
        Ok(())
    })
    .await;
    first.kill().await?;
    first.start("")?;

    // These two have different secrets now, and are a majority only together.
    eventually("a post", PATIENCE, || async { ann.write("tea", "hello").await }).await;
    assert_eq!(token_of(&second)?, old_token);
    let said = first.hubctl("rotate --yes").await?;
    assert!(said.code != Some(0) && said.err.contains("has not finished"), "{said:?}");

    assert!(second.hubctl("status").await?.out.contains("`hubctl rotate --all` has not finished"));

    let interim_token = token_of(&first)?;
    third.start("")?;
    second.done("rotate --all --yes").await?;
    for hub in [&first, &second, &third] {
        assert!(
            ![&old_token, &interim_token].contains(&&token_of(hub)?) && token_of(hub)? == token_of(&first)?
        );
        hub.until("all is well", "status", |_| true).await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_ends_logins_links_streams_and_invitations_but_no_account_or_bot() -> Result<()> {
    let hub = Installation::standalone().await?;
    let desk = Desk::open(&hub).await?;
    let club = create_club(&desk.owner).await?;
    let (member, bot) =
        (sign_on(&hub.url, &club, "Mia").await?, desk.owner.create_bot(&club.0, "Bo", "write").await?);
    let invitation = desk.owner.act(&desk.site, "", json!({"invite_moderator": {}})).await?["token"].take();
    let cookie = log_in(&hub, format!("token={}", token_of(&hub)?)).await?;
    let link = text_in(&hub.done("dashboard").await?, "link")?;
    let thief = Person::new(&hub.url, "Eve", 3)?;
    thief.act("", &desk.chat, json!({"resume": {"token": desk.pass().await?}})).await?;
    let mut stream = thief.follow(&format!("forum={}", desk.chat)).await?;

    let socket = Socket::sign_on(&hub, &club).await?;
    let push_key = async || {
        anyhow::Ok(
            desk.owner.act(&desk.site, "", json!({"show_push": {"prepare": true}})).await?["push"]["key"]
                .take(),
        )
    };
    let former_push_key = push_key().await?;
    assert_eq!(push_key().await?, former_push_key);

    let rotated = hub.done("rotate --yes").await?;
    socket.closed().await?;
    assert_ne!(push_key().await?, former_push_key);
    assert!(
        rotated["next"][0]
            .as_str()
            .is_some_and(|next| next.contains("can still sign on") && next.contains(&club.0))
    );
    desk.guest.write(&desk.chat, LATER).await?;
    assert!(stream.next(&["message"]).await.is_err() && texts(&thief, &desk.chat).await?.is_empty());
    assert!(!opens_dashboard(&hub, &cookie).await?);
    assert!(log_in(&hub, format!("code={}", link.split_once('#').context("no code")?.1)).await.is_err());
    let sam = Person::with_account(&hub.url, "Sam", 4).await?;
    let later_invitation =
        desk.owner.act(&desk.site, "", json!({"invite_moderator": {}})).await?["token"].take();
    for (token, works) in [(invitation, false), (later_invitation, true)] {
        assert_eq!(
            sam.act(&desk.site, "", json!({"accept_invitation": {"token": token}})).await.is_ok(),
            works
        );
    }

    let forum = format!("{}/chat", club.0);
    bot.write(&forum, "for members").await?;
    assert_eq!(texts(&desk.owner, &forum).await?, ["for members"]);
    assert!(texts(&member, &forum).await?.is_empty());
    assert_eq!(texts(&sign_on(&hub.url, &club, "Mia").await?, &forum).await?, ["for members"]);
    hub.done("rotate --sign-on-keys --yes").await?;
    assert!(sign_on(&hub.url, &club, "Mia").await.is_err());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_logout_and_a_retired_key_end_what_they_have_granted() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let form = format!("token={}", token_of(&hub)?);
    let [left, stays] = [log_in(&hub, form.clone()).await?, log_in(&hub, form).await?];
    let mut live = dashboard(&hub, Method::GET, "api/live")?.header("cookie", &left).send().await?;
    dashboard(&hub, Method::POST, "logout")?.header("cookie", &left).send().await?;
    tokio::time::timeout(PATIENCE, async { while let Ok(Some(_)) = live.chunk().await {} }).await?;
    hub.kill().await?;
    assert!(hub.starts().await?);
    assert_eq!([opens_dashboard(&hub, &left).await?, opens_dashboard(&hub, &stays).await?], [false, true]);

    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let club = create_club(&owner).await?;
    let (member, forum) = (sign_on(&hub.url, &club, "Mia").await?, format!("{}/chat", club.0));
    owner.write(&forum, "for members").await?;
    let socket = Socket::sign_on(&hub, &club).await?;
    for (action, reads) in [("rotate_key", 1), ("retire_key", 0)] {
        owner.act(&club.0, "", json!({action: {}})).await?;
        assert_eq!(texts(&member, &forum).await?.len(), reads, "{action}");
    }
    socket.closed().await?;

    let folder = tempfile::tempdir()?;
    back_up(&hub, folder.path(), "backup").await?;
    Key::of(&hub).await?;
    eventually("the events", PATIENCE, || async {
        let summary = dashboard(&hub, Method::GET, "api/summary")?
            .header("cookie", &stays)
            .send()
            .await?
            .text()
            .await?;
        ensure!(summary.contains("has made a backup") && summary.contains("was shown the recovery key"));
        Ok(())
    })
    .await;
    assert!(hub.log().contains("makes a backup") && hub.log().contains("was shown the recovery key"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_that_are_changed_by_hand_end_their_codes_and_keep_the_volunteers() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let mut peer = hub.add_volunteer("ann").await?;
    hub.until("the peer", "status", |said| said["connected_peers"] == 2).await;
    hub.done("invite --owner eve").await?;
    let states = async |hub: &Installation| -> Result<Vec<Value>> {
        let mut listed = hub.done("invite list").await?;
        let mut codes = listed["codes"].as_array_mut().map(std::mem::take).context("no codes")?;
        codes.sort_by_key(|code| code["code"].as_u64());
        Ok(codes.iter_mut().map(|code| code["state"].take()).collect())
    };

    hub.kill().await?;
    peer.kill().await?;
    fs::write(hub.data_dir().join("admin-token"), "a-token-that-has-no-effect\n")?;
    assert!(hub.starts().await? && hub.log().contains("only a copy for hubctl"), "{}", hub.log());

    hub.kill().await?;
    hub.start("--admin-token the-operators-new-token --group-secret the-hubs-new-group-secret")?;
    hub.ready().await;
    eventually("the revocation", PATIENCE, || async {
        ensure!(states(&hub).await? == ["used", "revoked"]);
        Ok(())
    })
    .await;
    let said = hub.hubctl("rotate --all --yes").await?;
    assert!(said.code != Some(0) && said.err.contains("remove --group-secret and --admin-token"), "{said:?}");

    let code = text_in(&hub.done("invite --owner ann").await?, "join_code")?;
    let old_code = format!("--join-token {}", peer.flag("--join-token").context("no code")?);
    peer = peer.without(&old_code);
    peer.start(&format!("--join-token {code}"))?;
    eventually("the code is spent", PATIENCE, || async {
        ensure!(states(&hub).await? == ["used", "revoked", "used"]);
        Ok(())
    })
    .await;
    assert_eq!(hub.done("peers").await?["peers"].as_array().map(Vec::len), Some(2));
    assert!(!peer.log().contains("reset-identity"), "{}", peer.log());
    Ok(())
}
