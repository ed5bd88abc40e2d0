//! A volunteer's own AtomJump server in a whole system: a real MariaDB, and a PHP with a small AtomJump in it. A forum comes to it and
//! goes again while people write, each part of it falls, and a script of a plugin answers a browser.

use std::{
    fs::{self, Permissions},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use loop_local::Who;
use loop_proto::{ids::ForumKey, v1::InvitationStatus};
use loop_sim_tests::{
    client::{Commit, Visitor, client},
    conversation::Speaker,
    expect::{self, eventually, unique},
    hubctl::done,
    installation::Installation,
    operator, oracle,
    site::Person,
    source::repository,
    stories::tell,
    system::{System, binary},
    writers::{Load, Promises, Writing},
};
use serde_json::json;
use tempfile::TempDir;
use tokio::{
    process::{Child, Command},
    time::{Instant, sleep},
};

use crate::mariadb::MariaDb;

/// The peer whose volunteer has the server. By this name it is started.
const OWN: Who = Who::Peer(2);
const NAME: &str = "peer-3";
const DATABASE: &str = "atomjump";
/// On a machine that runs everything.
const SOON: Duration = Duration::from_secs(60);

/// Loads of messages with what was promised.
type Kept = Vec<(Load, Promises)>;

pub struct OwnServer {
    database: MariaDb,
    pub url: String,
    php: Child,
    pub address: SocketAddr,
    folder: TempDir,
}

impl OwnServer {
    /// Made ready as a volunteer does it.
    pub async fn start() -> Result<Self> {
        let (database, folder) = (MariaDb::start(), tempfile::tempdir()?);
        database.query("", "SET GLOBAL sql_mode = ''");
        let url = database.create(DATABASE);
        let mut install = Command::new(binary("loop-peer"));
        let installed = install.args(["--mysql-url", &url, "php", "install"]).output().await?;
        ensure!(installed.status.success(), "{}", String::from_utf8_lossy(&installed.stderr));
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, loop_local::free_ports(1, &[])?[0]));
        let php = php(address, &url, folder.path())?;
        Ok(Self { database, url, php, address, folder })
    }

    /// A folder of programs, by which the peer is started with this server, and all others as always.
    fn programs(&self) -> Result<PathBuf> {
        let folder = self.folder.path().join("programs");
        fs::create_dir(&folder)?;
        symlink(binary("loop-hub"), folder.join("loop-hub"))?;
        let peer = folder.join("loop-peer");
        let script = format!(
            "#!/bin/sh\n\
             case \"$*\" in *'--name {NAME} '*) set -- \"$@\" --backend php --serve-plugins --mysql-url '{}' \
             --php-url http://{}/loop-server ;; esac\n\
             exec '{}' \"$@\"\n",
            self.url,
            self.address,
            binary("loop-peer").display()
        );
        fs::write(&peer, script)?;
        fs::set_permissions(&peer, Permissions::from_mode(0o755))?;
        Ok(folder)
    }

    /// Whether a text is in the files of AtomJump's tables.
    pub fn has_bytes(&self, text: &str) -> bool {
        self.database.query(DATABASE, "FLUSH TABLES tbl_ssshout FOR EXPORT; UNLOCK TABLES");
        let folder = PathBuf::from(self.database.query("", "SELECT @@datadir").trim()).join(DATABASE);
        !crate::erasure::files_with(&folder, text.as_bytes()).is_empty()
    }

    /// Scripts that its PHP has executed.
    pub fn executed(&self) -> usize {
        fs::read_to_string(self.folder.path().join("executed")).unwrap_or_default().lines().count()
    }

    /// Waits until AtomJump's tables have the messages of the forum that the peer itself has.
    async fn follows(&self, system: &System, forum: &str) {
        let there = format!(
            "SELECT COALESCE(GROUP_CONCAT(int_ssshout_id ORDER BY int_ssshout_id), '') FROM tbl_ssshout JOIN tbl_layer \
             USING (int_layer_id) WHERE passcode = '{}' AND enm_active = 'true'",
            ForumKey::of_name(forum.as_bytes()).to_hex()
        );
        eventually("in AtomJump's tables", SOON, || async {
            // What a plugin has hidden may have no row there.
            let rows = system.rows(OWN, forum).map_err(|error| error.to_string())?;
            let ids: Vec<String> =
                rows.iter().filter(|row| row.active).map(|row| row.id.to_string()).collect();
            let (there, here) = (self.database.query(DATABASE, &there), ids.join(","));
            expect::ensure(there == here, || format!("{there:?}, and the peer has {here:?}"))
        })
        .await;
    }
}

/// PHP's own web server, when it answers.
fn php(address: SocketAddr, database: &str, folder: &Path) -> Result<Child> {
    let mut php = Command::new("php")
        .args(["-S", &address.to_string()])
        .arg(repository().join("peer/tests/fixtures/atomjump.php"))
        .env("DATABASE_URL", database)
        .env("EXECUTED", folder.join("executed"))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .context("there is no PHP; scripts/install-tools.sh installs it")?;
    while TcpStream::connect(address).is_err() {
        ensure!(php.try_wait()?.is_none(), "the PHP does not start");
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(php)
}

/// People who write for about as long as a move takes.
fn load(forum: &str, mark: &str) -> Load {
    Load { writers: 4, messages: 15, pause: Duration::from_millis(100), ..Load::new(forum, mark) }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forum_comes_to_a_volunteers_own_server_and_goes_and_nothing_is_lost_whoever_falls() -> Result<()> {
    let mut server = OwnServer::start().await?;
    let programs = server.programs()?;
    let mut system = System::start_with(|config| {
        config.hubs = 1;
        config.bin_dir = Some(programs);
        // A machine that builds meanwhile is slow, and this forum is to stay where it is put.
        let args =
            ["--takeover-ms", "5000", "--balance", "false", "--replicas", "2", "--plugin-peers", "p1,p2,p3"];
        config.hub_args = args.map(str::to_owned).into();
    })
    .await?;
    let (forum, mut kept) = (unique("ajps_own_"), Kept::new());
    let moves = comes_and_goes(&system, &server, &forum, &mut kept);
    tell("a forum comes to a PHP and goes, while people write", moves).await;
    tell("its PHP executes what is written there", its_php_executes(&system, &server, &forum)).await;
    tell("a program is told that a plugin has hidden its message", a_plugin_hides(&system, &forum)).await;
    tell(
        "no plugin of an untrusted peer changes a text",
        untrusted_plugins_change_nothing(&system, &server, &forum),
    )
    .await;
    let falls = each_part_falls(&mut system, &mut server, &forum, &mut kept);
    tell("PHP, database and peer fall in the middle of writing", falls).await;
    tell("a plugin's script answers a browser", a_plugins_script_answers(&system, &forum)).await;
    tell(
        "AtomJump's tables show a conversation in words",
        its_tables_show_revisions(&system, &server, &forum),
    )
    .await;
    tell("erased bytes leave AtomJump's tables", its_tables_are_scrubbed(&system, &server, &forum)).await;
    // The peer with the PHP has lost `forum` to another one by its fall. It is the only one that may hold this forum.
    let confined = unique("ajps_confined_");
    let private = plugins_see_private_messages_only_if_trusted(&system, &server, &forum, &confined);
    tell("plugins see private messages once the operator allows it", private).await;
    tell("plugins of a trusted peer change texts", trusted_plugins_change_texts(&system, &confined)).await;
    system.assert_nobody_fell();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn erase_wait_fails_and_names_each_store_that_no_scrub_reaches() -> Result<()> {
    let (server, hub) = (OwnServer::start().await?, Installation::standalone().await?);
    let mut peer = hub.add_volunteer("bob").await?;
    let is_connected = |said: &serde_json::Value| said["peers"][1]["connected_to_hub"] == 1;
    hub.until("the volunteer", "peers", is_connected).await;
    let id = Speaker::arrive(&hub.url, "ajps_tea").await?.post("Ann", "erased-4c1e", 0).await?;
    peer.kill().await?;
    let with_php = format!("--backend php --mysql-url {} --php-url http://{}", server.url, server.address);
    peer.start(&with_php)?;
    eventually("in the tables", SOON, || async {
        expect::ensure(server.has_bytes("erased-4c1e"), || peer.log())
    })
    .await;

    peer.kill().await?;
    hub.until("the volunteer away", "peers", |said| !is_connected(said)).await;
    let mut peer = peer.without(&with_php);
    peer.start("")?;
    hub.until("the volunteer back", "peers", is_connected).await;
    let (copy, of_recovery) = (peer.data_dir().join("was-p9.sqlite3"), hub.data_dir().join("damaged-2026"));
    fs::write(&copy, "").and_then(|()| fs::create_dir(&of_recovery))?;
    hub.done(&format!("erase message --name ajps_tea {id} --yes")).await?;
    let said = hub.hubctl("erase wait").await?;
    let words = Vec::from_iter(said.err.split_whitespace()).join(" ");
    for store in ["p2 (bob) keeps AtomJump's tables", "p2 (bob) keeps an old SQLite database", "damaged-2026"]
    {
        assert!(said.code == Some(6) && words.contains(store), "{store}: {said:?}");
    }

    assert_eq!(peer.run(&format!("--mysql-url {} php uninstall", server.url)).await?.code, Some(0));
    fs::remove_file(copy).and_then(|()| fs::remove_dir(of_recovery))?;
    hub.done("erase wait").await?;
    assert!(!server.has_bytes("erased-4c1e"));
    Ok(())
}

async fn its_tables_are_scrubbed(system: &System, server: &OwnServer, forum: &str) -> Result<()> {
    let ann = Speaker::arrive(&system.hub(0), forum).await?;
    let id = ann.post("Ann", "erased-4c1e", 0).await?;
    ann.post("Ann", "kept-4c1e", 0).await?;
    // The hubs may answer a post before this peer has it.
    eventually("in the tables", SOON, || async {
        expect::ensure(server.has_bytes("erased-4c1e") && server.has_bytes("kept-4c1e"), String::new)
    })
    .await;
    done(system, 0, &format!("erase message --name {forum} {id} --yes")).await?;
    done(system, 0, "erase wait").await?;
    assert_eq!([server.has_bytes("erased-4c1e"), server.has_bytes("kept-4c1e")], [false, true]);
    Ok(())
}

/// In the end it is there, and has been elsewhere.
async fn comes_and_goes(system: &System, server: &OwnServer, forum: &str, kept: &mut Kept) -> Result<()> {
    Visitor::open(&system.hub(0), forum).await?;
    let moves = if system.replicas(forum).await?.contains(&OWN) { 2 } else { 3 };
    for number in 0..moves {
        let load = load(forum, &format!("move{number}"));
        let mut writing = Writing::start(&load, &system.hubs()).await?;
        writing.acked(load.total() / 4).await?;
        let holders = system.replicas(forum).await?;
        let other = *operator::outsiders(system, forum).await?.first().context("a third peer")?;
        let (from, to) = if holders.contains(&OWN) { (OWN, other) } else { (holders[0], OWN) };
        let id = operator::start_move(system, forum, from, to).await?;
        assert_eq!(operator::settled(system, forum, id).await, InvitationStatus::Completed);
        kept.push((load, writing.finish().await?));
        if from == OWN {
            operator::rows_are_gone(system, OWN, forum).await;
        }
        is_whole(system, server, forum, kept).await?;
    }
    Ok(())
}

/// Every message is once on both replicas, with a PHP or without, under its number; and AtomJump's tables have no others.
async fn is_whole(system: &System, server: &OwnServer, forum: &str, kept: &[(Load, Promises)]) -> Result<()> {
    for (load, promises) in kept {
        oracle::check(system, load, promises).await?;
    }
    operator::verify(system, forum).await?;
    server.follows(system, forum).await;
    Ok(())
}

async fn its_tables_show_revisions(system: &System, server: &OwnServer, forum: &str) -> Result<()> {
    let ann = Speaker::arrive(&system.hub(0), forum).await?;
    let question = ann.post("Ann", "tea?", 0).await?;
    let answer = ann.reply("Ann", "at fuor", (question, "Ann")).await?;
    ann.edit(answer, "at four").await?;
    ann.react(answer, "👍", false).await?;
    let markup =
        format!("SELECT HEX(var_shouted_processed) FROM tbl_ssshout WHERE int_ssshout_id = {answer}");
    eventually("in AtomJump's tables", SOON, || async {
        let hex = server.database.query(DATABASE, &markup);
        let has = |words: &str| {
            hex.contains(&words.bytes().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().concat())
        };
        expect::ensure(["at four", "↩ Ann", "(edited)", "&#128077; 1"].into_iter().all(has), || hex.clone())
    })
    .await;
    operator::verify(system, forum).await
}

/// One that could not be asked in time is left alone for a while.
async fn its_php_executes(system: &System, server: &OwnServer, forum: &str) -> Result<()> {
    let (hub, before, until) = (system.hub(0), server.executed(), Instant::now() + SOON);
    let visitor = Visitor::arrive(&hub, forum).await?;
    let mut number = 0;
    while server.executed() == before {
        ensure!(Instant::now() < until, "it has executed nothing since {before} scripts");
        number += 1;
        visitor.commit(&hub, &Commit::new(number, &format!("hello {number}"))).await?;
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

async fn each_part_falls(
    system: &mut System,
    server: &mut OwnServer,
    forum: &str,
    kept: &mut Kept,
) -> Result<()> {
    for part in ["php", "database", "peer"] {
        let load = load(forum, part);
        let mut writing = Writing::start(&load, &system.hubs()).await?;
        writing.acked(load.total() / 4).await?;
        match part {
            "php" => server.php.kill().await?,
            "database" => server.database.kill(),
            _ => system.cluster.kill(OWN).await?,
        }
        writing.acked(load.total() / 2).await?;
        match part {
            "php" => server.php = php(server.address, &server.url, server.folder.path())?,
            "database" => server.database.start_again(),
            _ => system.cluster.start_all().await?,
        }
        kept.push((load, writing.finish().await?));
    }
    is_whole(system, server, forum, kept).await
}

/// A PHP that was too slow is left alone for a while, and then the message is written.
async fn a_plugin_hides(system: &System, forum: &str) -> Result<()> {
    let ann = Person::new(&system.hub(0), "Ann", 1)?;
    let post = eventually("hidden", SOON, || async {
        let typing = ann.call("POST typing", json!({"forum": forum})).await?["typing_id"].take();
        let post = json!({"forum": forum, "text": "casino", "typing_id": typing, "idempotency_key": typing.to_string()});
        let answer = ann.api("POST messages", &post).await?;
        ensure!(answer.status == 403, "{answer:?}");
        Ok(post)
    })
    .await;
    assert_eq!(ann.api("POST messages", &post).await?.json()["code"], "HIDDEN");
    Ok(())
}

async fn a_plugins_script_answers(system: &System, forum: &str) -> Result<()> {
    let hub = system.hub(0);
    let visitor = Visitor::arrive(&hub, forum).await?;
    visitor.commit(&hub, &Commit::new(1, "from here on I am somebody")).await?;
    let session = visitor.session();
    let url = format!("{hub}/plugins/help/say.php?callback=cb&text=hello&passcode={forum}&ses={session}");
    // The hub hears with the peer's next status that it has plugins.
    let said = eventually("answered by the plugin", SOON, || async {
        let asked = client(SOON).post(&url).header("content-type", "application/x-www-form-urlencoded");
        let answer = asked.body("more=b").send().await.map_err(|error| error.to_string())?;
        let (status, text) = (answer.status(), answer.text().await.map_err(|error| error.to_string())?);
        if status == 200 { Ok(text) } else { Err(format!("{status}: {text}")) }
    })
    .await;
    // It is told which user asks, and not by which session.
    let user =
        said.strip_prefix(r#"cb(["say.php","#).and_then(|rest| rest.strip_suffix(r#",false,"hello","b"])"#));
    let user = user.and_then(|user| user.parse::<u32>().ok()).with_context(|| said.clone())?;
    ensure!(user > 0, "{said}");
    Ok(())
}

async fn plugins_see_private_messages_only_if_trusted(
    system: &System,
    server: &OwnServer,
    forum: &str,
    confined: &str,
) -> Result<()> {
    let ann = Person::new(&system.hub(0), "Ann", 1)?;
    ann.write(forum, "who is there?").await?;
    let to = ann.user().await?;
    // The PHP's plugin hides this text if it sees it.
    let whisper = async |forum: &str| {
        let typing = ann.call("POST typing", json!({"forum": forum})).await?["typing_id"].take();
        ann.api("POST messages", json!({"forum": forum, "text": "casino", "to": to, "typing_id": typing}))
            .await
    };
    let question = [("callback", "cb"), ("text", "psst"), ("whisper_to", ":414")];
    let ask_script = || ann.get("plugins/help/say.php", &question);

    let id = whisper(forum).await?.json()["id"].as_u64().context("the message is not written")?;
    let row = format!(
        "SELECT CONCAT(enm_status, var_shouted, var_shouted_processed) FROM tbl_ssshout WHERE int_ssshout_id = {id}"
    );
    eventually("without a text in AtomJump's tables", SOON, || async {
        let found = server.database.query(DATABASE, &row);
        expect::ensure(found == "final", || found.clone())
    })
    .await;
    let refused = ask_script().await?;
    assert!(refused.status == 503 && refused.body.contains("private"), "{refused:?}");
    // Nobody has written at this desk, so its forum does not exist yet.
    let owner = Person::with_account(&system.hub(0), "Olga", 2).await?;
    let desk = owner.act("", "", json!({"create": {"name": "Help", "desk": true}})).await?;
    let at_desk = format!("{}/help", desk["sites"][0]["id"].as_str().context("no site")?);
    let refused = ann.get("plugins/help/say.php", &[("passcode", &at_desk)]).await?;
    assert!(refused.status == 503 && refused.body.contains("private"), "{refused:?}");

    done(system, 0, &format!("confine allow {NAME}")).await?;
    done(system, 0, &format!("confine forum {confined}")).await?;
    eventually("seen by the plugins", SOON, || async {
        let posted = whisper(confined).await?;
        let asked = ask_script().await?;
        ensure!(posted.json()["code"] == "HIDDEN" && asked.body.contains("psst"), "{posted:?}, {asked:?}");
        Ok(())
    })
    .await;
    Ok(())
}

/// Posts a text, and returns it as readers get it.
async fn as_published(person: &Person, forum: &str, text: &str) -> Result<String> {
    let id = person.write(forum, text).await?;
    let message = person.call(&format!("GET messages/{id}?forum={forum}"), "").await?;
    ensure!(message["edited"] != true, "{message}");
    Ok(message["text"].as_str().context("no text")?.to_owned())
}

async fn untrusted_plugins_change_nothing(system: &System, server: &OwnServer, forum: &str) -> Result<()> {
    let ann = Person::new(&system.hub(0), "Ann", 1)?;
    done(system, 0, "plugin-texts on").await?;
    eventually("seen by the PHP", SOON, || async {
        let before = server.executed();
        let typed = unique("untrusted :) ");
        assert_eq!(as_published(&ann, forum, &typed).await?, typed);
        ensure!(server.executed() > before);
        Ok(())
    })
    .await;
    Ok(())
}

async fn trusted_plugins_change_texts(system: &System, forum: &str) -> Result<()> {
    let hub = system.hub(0);
    let ann = Person::new(&hub, "Ann", 1)?;
    // A PHP that was too slow changes nothing.
    eventually("changed", SOON, || async {
        let mark = unique("m");
        let changed = as_published(&ann, forum, &format!("{mark} :) <b>&lt;</b> (tea)")).await?;
        ensure!(changed == format!("{mark} 🙂 <b>&lt;</b>  {hub}/api/plugins/faces/tea.png"), "{changed}");
        Ok(())
    })
    .await;
    let markup = ann.read(forum).await?.concat();
    assert!(!markup.contains("onerror") && !markup.contains("<b>"), "{markup}");
    assert_eq!(as_published(&ann, forum, "(nothing)").await?, "(nothing)");
    operator::verify(system, forum).await?;

    done(system, 0, "plugin-texts off").await?;
    assert_eq!(as_published(&ann, forum, "off :)").await?, "off :)");
    Ok(())
}
