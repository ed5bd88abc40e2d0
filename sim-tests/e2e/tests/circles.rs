//! Academics' devices at real hubs: the closed circle, bans, delisted papers, and the open directory beside them.

use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use loop_local::LocalConfig;
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, copy_bidirectional},
    net::{TcpListener, TcpStream},
    process::{Child, Command},
};

/// A `loop-device`, used through the API of its page.
struct Device {
    process: Child,
    folder: TempDir,
    page: String,
}

impl Device {
    async fn start(flags: &[&str]) -> Result<Self> {
        Self::start_in(tempfile::tempdir()?, flags).await
    }

    async fn start_in(folder: TempDir, flags: &[&str]) -> Result<Self> {
        let mut command = Command::new(LocalConfig::new("").binary("loop-device")?);
        command.args(["--local-trial", "--log", "warn", "--data-dir"]).arg(folder.path()).args(flags);
        let mut process = command.stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let line = BufReader::new(process.stdout.as_mut().context("no output")?).lines().next_line().await?;
        let page = line.context("it has ended")?.trim_start_matches("Your page: ").to_owned();
        Ok(Self { process, folder, page })
    }

    /// One in the open directory.
    async fn named(name: &str, hub: &str) -> Result<Self> {
        let device = Self::start(&["--hub", hub]).await?;
        device.call("PUT", "profile", json!({ "name": name })).await?;
        Ok(device)
    }

    async fn stop(mut self) -> Result<TempDir> {
        self.process.kill().await?;
        Ok(self.folder)
    }

    async fn call(&self, method: &str, path: &str, body: Value) -> Result<Value> {
        let (address, token) = self.page.split_once('#').context("no token")?;
        let request =
            client(PATIENCE).request(method.parse()?, format!("{address}api/{path}")).bearer_auth(token);
        let answer = request.header("content-type", "application/json").body(body.to_string()).send().await?;
        let (status, text) = (answer.status(), answer.text().await?);
        ensure!(status.is_success(), "{status}: {text}");
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }

    async fn own(&self, field: &str) -> Result<String> {
        text(&self.call("GET", "state", Value::Null).await?[field])
    }

    /// Adds a paper, and returns its hash.
    async fn add(&self, title: &str) -> Result<String> {
        text(&self.call("POST", &format!("papers?name={title}.txt"), json!(title)).await?["hash"])
    }

    /// Waits until `shown` gives these texts, in any order, for the rows of a list.
    async fn shows(&self, (path, list): (&str, &str), shown: fn(&Value) -> String, expected: &[&str]) {
        eventually(path, PATIENCE, || async {
            let answer = self.call("GET", path, Value::Null).await?;
            let rows = Vec::from_iter(answer[list].as_array().context("no list")?.iter().map(shown));
            ensure!(
                rows.len() == expected.len() && expected.iter().all(|row| rows.iter().any(|one| one == row)),
                "{rows:?}"
            );
            Ok(())
        })
        .await;
    }

    async fn sees_people(&self, expected: &[&str]) {
        let shown = |person: &Value| greyed(&person["label"], &person["online"]);
        self.shows(("state", "people"), shown, expected).await;
    }

    async fn finds(&self, words: &str, expected: &[&str]) {
        let shown = |listed: &Value| greyed(&listed["paper"]["title"], &listed["available"]);
        self.shows((&format!("network?query={words}"), "papers"), shown, expected).await;
    }

    /// Writes into the room with this path, and waits until `reader` has the message.
    async fn tells(&self, reader: &Self, room: &str, message: &str) -> Result<()> {
        self.call("POST", room, json!({ "text": message })).await?;
        eventually(message, PATIENCE, || async {
            let history = reader.call("GET", room, Value::Null).await?.to_string();
            ensure!(history.contains(message), "it has not arrived");
            Ok(())
        })
        .await;
        Ok(())
    }

    /// Waits until these are the removed members of the room with this path.
    async fn sees_removed(&self, room: &str, expected: &[&String]) {
        eventually("the removed members", PATIENCE, || async {
            let state = self.call("GET", "state", Value::Null).await?;
            let mut rooms = state["rooms"].as_array().context("no rooms")?.iter();
            let shown =
                rooms.find(|one| one["id"] == room.trim_start_matches("rooms/")).context("no room")?;
            let removed = shown["removed"].as_array().context("no list")?;
            ensure!(
                removed.len() == expected.len() && expected.iter().all(|id| removed.contains(&json!(id))),
                "{shown}"
            );
            Ok(())
        })
        .await;
    }

    async fn is_banned_at(&self, hubs: usize) {
        eventually("hubs refuse it", PATIENCE, || async {
            let troubles = self.call("GET", "state", Value::Null).await?["hubs"].to_string();
            ensure!(
                troubles.matches("has banned").count() >= hubs && !troubles.contains("null"),
                "{troubles}"
            );
            Ok(())
        })
        .await;
    }
}

/// In brackets if it is greyed out.
fn greyed(name: &Value, is_there: &Value) -> String {
    let name = name.as_str().unwrap_or_default();
    if is_there == true { name.to_owned() } else { format!("[{name}]") }
}

fn text(value: &Value) -> Result<String> {
    Ok(value.as_str().with_context(|| format!("{value} is no text"))?.to_owned())
}

/// Shows a hub in the folder `/uni/chat`, as the recipes for proxies do. Returns that address.
async fn proxy(hub: &str) -> Result<String> {
    let (listener, hub) = (TcpListener::bind("127.0.0.1:0").await?, hub.replace("http://", ""));
    let url = format!("http://{}/uni/chat", listener.local_addr()?);
    let pass_on = async |visitor: TcpStream, hub: String| {
        let (mut visitor, mut line) = (BufReader::new(visitor), String::new());
        visitor.read_line(&mut line).await?;
        let rest = line.strip_prefix("GET /uni/chat").context("outside the folder")?;
        let mut hub = TcpStream::connect(hub).await?;
        hub.write_all(format!("GET /api{rest}").as_bytes()).await?;
        anyhow::Ok(copy_bidirectional(&mut visitor, &mut hub).await?)
    };
    tokio::spawn(async move {
        while let Ok((visitor, _)) = listener.accept().await {
            tokio::spawn(pass_on(visitor, hub.clone()));
        }
    });
    Ok(url)
}

async fn invite(hub: &Installation, name: &str) -> Result<String> {
    text(&hub.done(&format!("device invite {name}")).await?["link"])
}

#[tokio::test(flavor = "multi_thread")]
async fn circle_is_closed_to_strangers_and_to_a_lost_laptop() -> Result<()> {
    let (mut first, mut second) = (Installation::hub()?, Installation::hub()?.with("--devices"));
    first.start(&format!("--standalone --devices --public-url {}", proxy(&first.url).await?))?;
    first.ready().await;
    first.add_hub(&mut second).await?;

    // Ann joins with a flag. Bob has used the open directory, and pastes his link.
    let (for_ann, for_bob) = (invite(&first, "Ann").await?, invite(&first, "Bob").await?);
    let ann = Device::start(&["--join", &for_ann]).await?;
    let (bob, stranger) =
        (Device::named("Robert", &first.url).await?, Device::named("Ann", &first.url).await?);
    bob.add("mud").await?;
    stranger.finds("", &["mud"]).await;
    bob.call("PUT", "circle", json!({ "invitation": for_bob })).await?;
    let sand = ann.add("sand").await?;
    bob.call("PUT", "profile", json!({ "name": "Ann" })).await?;
    ann.sees_people(&["Bob"]).await;
    bob.finds("", &["sand"]).await;
    bob.call("PUT", &format!("downloads/{sand}"), Value::Null).await?;
    bob.shows(("state", "papers"), |paper| greyed(&paper["title"], &true.into()), &["mud", "sand"]).await;

    let cancelled = first.done("device invite Eve").await?;
    first.done(&format!("device cancel {}", &text(&cancelled["invitations"][0]["id"])?[..8])).await?;
    let (_, code) = for_ann.split_once('#').context("no code")?;
    let checked =
        client(PATIENCE).post(format!("{}/join?device", second.url)).body(code.to_owned()).send().await?;
    assert_eq!(serde_json::from_str::<Value>(&checked.text().await?)?["state"], "used");
    for link in [for_ann, text(&cancelled["link"])?] {
        let refused = stranger.call("PUT", "circle", json!({ "invitation": link })).await;
        assert!(refused.is_err_and(|why| why.to_string().contains("used, expired, cancelled")));
    }
    strangers_get_nothing(&first, &ann, &sand).await?;
    let newcomer = Device::named("Nora", &second.url).await?;
    newcomer.sees_people(&["Ann"]).await;
    newcomer.finds("", &[]).await;

    // The ban is made at the other hub, and holds after a restart of both, and of Bob's device.
    let lost = ann.own("id").await?;
    second.done(&format!("device ban {}", &lost[..8])).await?;
    ann.is_banned_at(2).await;
    let folder = bob.stop().await?;
    for hub in [&mut first, &mut second] {
        hub.kill().await?;
        hub.start("")?;
        hub.ready().await;
    }
    let bob = Device::start_in(folder, &[]).await?;
    let ann = Device::start_in(ann.stop().await?, &[]).await?;
    ann.is_banned_at(2).await;
    let refused = ann.call("PUT", "circle", json!({ "invitation": invite(&first, "Thief").await? })).await;
    assert!(refused.is_err_and(|why| why.to_string().contains("banned")));

    let successor = Device::start(&["--join", &invite(&first, "Ann").await?]).await?;
    successor.sees_people(&["Bob", "[Ann (no access)]"]).await;
    successor.finds("", &["mud", "sand"]).await;
    drop(bob);
    backup_has_the_circle(&first, &lost).await
}

/// Neither the hub's list nor the device's own Socket.IO server shows a member's paper.
async fn strangers_get_nothing(hub: &Installation, member: &Device, paper: &str) -> Result<()> {
    let (id, get) = (member.own("id").await?, async |url: String| client(PATIENCE).get(url).send().await);
    for query in [String::new(), format!("?fileid={paper}"), format!("?serverUID={id}"), "?circle".to_owned()]
    {
        let shown = get(format!("{}/devices{query}", hub.url)).await?.text().await?;
        assert!(!shown.contains(&id), "{query}: {shown}");
    }
    let socket =
        format!("http://{}/socket.io/sockets/{id}?EIO=4&transport=polling", member.own("listens").await?);
    assert_eq!(get(socket).await?.status(), 403);
    Ok(())
}

/// A new server, without `--devices`, has the members and the ban, and none of the invitations.
async fn backup_has_the_circle(hub: &Installation, banned: &str) -> Result<()> {
    let (folder, new) = (tempfile::tempdir()?, Installation::standalone().await?);
    let backup = folder.path().join("backup");
    hub.done(&format!("backup {}", backup.display())).await?;
    new.done(&format!("restore {}", backup.display())).await?;
    let list = new.done("device list").await?;
    let devices = list["devices"].as_array().context("no devices")?;
    assert!(devices.len() == 3 && list["invitations"] == json!([]), "{list}");
    assert!(
        devices.iter().all(|one| one["member"] == true && one["banned"] == (one["id"] == banned)),
        "{list}"
    );

    let carol = Device::start(&["--join", &invite(&new, "Carol").await?]).await?;
    carol.sees_people(&["[Ann]", "[Bob]", "[Ann (no access)]"]).await;
    assert_eq!(client(PATIENCE).get(format!("{}/devices", new.url)).send().await?.status(), 404);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn open_directory_tells_names_apart_remembers_papers_and_obeys_its_operator() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --devices")?;
    hub.ready().await;
    let (ann, twin) =
        (Device::named("Ann Köll", &hub.url).await?, Device::named("Ann Köll", &hub.url).await?);
    let (ann_id, twin_id) = (ann.own("id").await?, twin.own("id").await?);
    ann.add("Köln").await?;
    let (gravel, spam) = (ann.add("gravel").await?, twin.add("spam").await?);
    twin.finds("koll", &["Köln", "gravel"]).await;
    ann.stop().await?;
    hub.until("Ann has left", "device list", |list| list.to_string().contains("\"online\":false")).await;

    let newcomer = Device::named("Nora", &proxy(&hub.url).await?).await?;
    let labels = [format!("[Ann Köll · {}]", &ann_id[..16]), format!("Ann Köll · {}", &twin_id[..16])];
    newcomer.sees_people(&[&labels[0], &labels[1]]).await;
    newcomer.finds("", &["[Köln]", "[gravel]", "spam"]).await;
    newcomer.finds("koln", &["[Köln]"]).await;

    assert_eq!(hub.done("device papers spam").await?["papers"][0]["holders"], json!([twin_id]));
    for paper in [&gravel, &spam] {
        hub.done(&format!("device delist {}", &paper[..8])).await?;
    }
    newcomer.finds("", &["[Köln]"]).await;
    hub.kill().await?;
    hub.start("")?;
    hub.ready().await;
    twin.add("more").await?;
    newcomer.finds("", &["[Köln]", "more"]).await;
    hub.done(&format!("device relist {spam}")).await?;
    newcomer.finds("", &["[Köln]", "more", "spam"]).await;

    hub.done(&format!("device ban {twin_id}")).await?;
    twin.is_banned_at(1).await;
    newcomer.sees_people(&["[Ann Köll]", "[Ann Köll (no access)]"]).await;
    newcomer.finds("", &["[Köln]"]).await;
    hub.done(&format!("device unban {twin_id}")).await?;
    newcomer.finds("", &["[Köln]", "more", "spam"]).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rooms_and_papers_outlast_a_thief_and_the_hub() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let ann = Device::start(&["--join", &invite(&hub, "Ann").await?]).await?;
    let bob = Device::start(&["--join", &invite(&hub, "Bob").await?]).await?;
    let thief = Device::start(&["--join", &invite(&hub, "Cleo").await?]).await?;
    let [ann_id, bob_id, stolen] = [ann.own("id").await?, bob.own("id").await?, thief.own("id").await?];
    let sand = ann.add("sand").await?;
    thief.add("spam").await?;
    let open = async |name: &str| {
        let made = ann.call("POST", "rooms", json!({ "name": name, "members": [bob_id, stolen] })).await?;
        anyhow::Ok(format!("rooms/{}", text(&made["id"])?))
    };
    let [quiet, emptied] = [open("Quiet").await?, open("Emptied").await?];

    // The ban takes the thief out of one room, and gives the other back to its members.
    ann.tells(&thief, &emptied, "hello Cleo").await?;
    thief.tells(&bob, &emptied, "hello Bob").await?;
    for member in [&ann_id, &bob_id] {
        thief.call("DELETE", &format!("{emptied}/members/{member}"), Value::Null).await?;
    }
    bob.sees_removed(&emptied, &[&ann_id, &bob_id]).await;
    hub.done(&format!("device ban {stolen}")).await?;
    for room in [&quiet, &emptied] {
        bob.sees_removed(room, &[&stolen]).await;
        ann.sees_removed(room, &[&stolen]).await;
    }
    ann.tells(&bob, &emptied, "among us").await?;

    // Bob has never written, and gets more than he would take from a stranger.
    for _ in 0..300 {
        ann.call("POST", &quiet, json!({ "text": "a note" })).await?;
    }
    ann.tells(&bob, &quiet, "the last note").await?;

    // A device writes down its colleagues' papers once a second.
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;

    // The hub stores its list of papers in the background, and needs it after its restart.
    eventually("the hub has stored Ann's paper", PATIENCE, || async {
        let stored = std::fs::read_to_string(hub.data_dir().join("device-papers.json"))?;
        ensure!(stored.contains("sand.txt"), "{stored}");
        Ok(())
    })
    .await;

    // They go on without the hub, also when Bob restarts at a port that Ann does not know.
    hub.kill().await?;
    ann.tells(&bob, &emptied, "still there?").await?;
    let bob = Device::start_in(bob.stop().await?, &[]).await?;
    bob.tells(&ann, &emptied, "back again").await?;
    ann.tells(&bob, &emptied, "welcome back").await?;
    bob.finds("", &["sand"]).await;
    bob.call("PUT", &format!("downloads/{sand}"), Value::Null).await?;
    bob.shows(("state", "papers"), |paper| greyed(&paper["title"], &true.into()), &["sand"]).await;
    assert!(!thief.call("GET", &emptied, Value::Null).await?.to_string().contains("among us"));

    ann.stop().await?;
    bob.stop().await?;
    hub.start("")?;
    hub.ready().await;
    let newcomer = Device::start(&["--join", &invite(&hub, "Nora").await?]).await?;
    newcomer.finds("", &["[sand]"]).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ban_outlasts_the_restore_of_an_older_backup() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let ann = Device::start(&["--join", &invite(&hub, "Ann").await?]).await?;
    let bob = Device::start(&["--join", &invite(&hub, "Bob").await?]).await?;
    bob.sees_people(&["Ann"]).await;
    let folder = tempfile::tempdir()?;
    let backup = folder.path().join("backup").display().to_string();
    hub.done(&format!("backup {backup}")).await?;

    let lost = ann.own("id").await?;
    let thief = ann.stop().await?;
    hub.done(&format!("device ban {lost}")).await?;
    bob.sees_people(&["[Ann (no access)]"]).await;
    let is_banned = |list: &Value| {
        let banned = list["devices"].as_array().into_iter().flatten().filter(|one| one["banned"] == true);
        banned.map(|one| one["id"].as_str()).eq([Some(lost.as_str())])
    };
    hub.done(&format!("restore {backup}")).await?;
    assert!(is_banned(&hub.done("device list").await?));

    // A new server learns of the ban from Bob.
    let bob = bob.stop().await?;
    hub.kill().await?;
    std::fs::remove_dir_all(hub.data_dir())?;
    ensure!(hub.starts().await?, "{}", hub.log());
    hub.done(&format!("restore {backup}")).await?;
    let _bob = Device::start_in(bob, &[]).await?;
    hub.until("the ban is back", "device list", is_banned).await;
    Device::start_in(thief, &[]).await?.is_banned_at(1).await;
    Ok(())
}
