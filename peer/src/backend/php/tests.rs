//! A volunteer's server as it is: a real MariaDB with AtomJump's tables, and a PHP with a small AtomJump in it.

#[path = "../../../../hub/tests/mariadb/mod.rs"]
mod mariadb;

use std::{
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use bytes::Bytes;
use loop_atomjump::{
    Call, Claim, Extent, Given, Known, Session, conform,
    new_rows::{anonymous_user, new_forum},
};
use loop_net::doctor::Verdict;
use loop_proto::{
    ids::{ForumKey, HubTime, MessageId},
    v1::Endpoint,
};
use prost::Message;
use tokio::time::{Instant, sleep};

use super::*;
use crate::{
    backend::embedded::EmbeddedConfig,
    php_place::{Fpm, PhpUrl},
};
use mariadb::MariaDb;

const SESSION: &str = "e9kk7qp45o5r85vr5bkrfr6ran";
const NOW: HubTime = HubTime(1_795_232_963_000);

/// The PHP's own web server.
struct Php {
    server: Child,
    place: PhpPlace,
    executed: PathBuf,
}

impl Php {
    fn start(dir: &Path, database: &str) -> Self {
        let address = format!("127.0.0.1:{}", loop_local::free_ports(1, &[]).unwrap()[0]);
        let executed = dir.join("executed");
        let mut server = Command::new("php");
        server.args(["-S", &address, concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/atomjump.php")]);
        server.env("DATABASE_URL", database).env("EXECUTED", &executed);
        server.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let server = server.spawn().expect("there is no PHP; scripts/install-tools.sh installs it");
        let url = PhpUrl::parse(&format!("http://{address}/loop-server")).unwrap();
        while TcpStream::connect(&address).is_err() {
            std::thread::sleep(Duration::from_millis(10));
        }
        Self { server, place: PhpPlace::Web(url), executed }
    }

    /// How many scripts it has executed.
    fn executed(&self) -> usize {
        std::fs::read_to_string(&self.executed).unwrap_or_default().lines().count()
    }
}

impl Drop for Php {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

/// A php-fpm without a web server.
struct PhpFpm {
    server: Child,
    place: PhpPlace,
}

impl PhpFpm {
    /// With the scripts of this folder.
    fn start(dir: &Path) -> Self {
        let mut programs = std::fs::read_dir("/usr/sbin").unwrap().map(|entry| entry.unwrap().path());
        let program = programs.find(|path| path.to_string_lossy().starts_with("/usr/sbin/php-fpm"));
        let program = program.expect("there is no php-fpm; scripts/install-tools.sh installs it");
        let (socket, settings) = (dir.join("socket"), dir.join("fpm.conf"));
        // Who runs it as somebody else is told that user and group do not matter.
        let text = format!(
            "[global]\nerror_log = /dev/null\n[www]\nuser = root\ngroup = root\nlisten = {}\npm = static\npm.max_children = 1\n",
            socket.display()
        );
        std::fs::write(&settings, text).unwrap();
        let mut server = Command::new(program);
        server.args(["--nodaemonize", "--allow-to-run-as-root", "--fpm-config"]).arg(&settings);
        server.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut server = server.spawn().unwrap();
        while UnixStream::connect(&socket).is_err() {
            assert!(server.try_wait().unwrap().is_none(), "php-fpm does not start");
            std::thread::sleep(Duration::from_millis(10));
        }
        let place = PhpPlace::Fpm(Fpm::parse(socket.to_str().unwrap(), dir).unwrap());
        Self { server, place }
    }
}

impl Drop for PhpFpm {
    fn drop(&mut self) {
        // It takes its own processes with it.
        let _ = Command::new("kill").arg(self.server.id().to_string()).status();
        let _ = self.server.wait();
    }
}

#[tokio::test]
async fn php_fpm_is_asked_without_a_web_server() {
    let dir = tempfile::tempdir().unwrap();
    let script = "<?php http_response_code(503);
        echo $_POST['message'], strlen($_POST['more']), $_SERVER['SCRIPT_NAME'];";
    std::fs::write(dir.path().join("index.php"), script).unwrap();
    let fpm = PhpFpm::start(dir.path());
    let form = format!("message=hello&more={}", "x".repeat(100_000));
    let answer = request::post(&fpm.place, "index.php", form).await.unwrap();
    assert_eq!((answer.status, &answer.body[..]), (503, &b"hello100000/index.php"[..]));
    assert_eq!(request::post(&fpm.place, "other.php", String::new()).await.unwrap().status, 404);
    let place = fpm.place.clone();
    drop(fpm);
    let trouble = request::post(&place, "index.php", String::new()).await.unwrap_err().trouble;
    assert!(trouble.0.contains("--php-fpm"), "{trouble}");
}

/// Two peers that hold one forum: one has a PHP, the other one has not.
struct Peers {
    php: Arc<PhpBackend>,
    embedded: EmbeddedBackend,
    record: u64,
}

fn forum() -> ForumId {
    ForumId::new(178).unwrap()
}

impl Peers {
    fn apply(&mut self, forum: Option<ForumId>, closes: Option<TaskId>, facts: Vec<v1::Fact>) {
        self.record += 1;
        let (id, facts) = (TaskId::new(self.record).unwrap(), v1::Facts { facts }.encode_to_vec().into());
        let record = AppliedRecord { id, forum, closes, is_own: closes.is_some(), facts, staged: false };
        self.embedded.apply(vec![record.clone()], self.record).unwrap();
        self.php.apply(vec![record], self.record).unwrap();
    }

    fn task(&mut self, endpoint: Endpoint, query: &str, given: Given) -> (TaskId, Work) {
        self.record += 1;
        let request = v1::ClientRequest {
            endpoint: endpoint.into(),
            query: Bytes::from(format!("passcode=ajps_test&cs=21633478&{query}")),
            session_id: SESSION.into(),
            base_url: "http://h".into(),
            text_rules: 1,
            ..Default::default()
        };
        let session = v1::SessionRecord { id: SESSION.into(), user_id: 414, ..Default::default() };
        let (request, session) = (Some(request), Some(session));
        let work = Work { id: None, forum: forum(), request, session, given, now: NOW };
        (TaskId::new(self.record).unwrap(), work)
    }

    /// What the PHP makes of it, which the hubs must take.
    async fn executed(&self, task: TaskId, work: &Work) -> Executed {
        let executed = loop {
            match self.php.execute(task, work) {
                Ok(executed) => break executed,
                Err(BackendError::Unavailable(_)) => sleep(Duration::from_millis(5)).await,
                Err(error) => panic!("{error}"),
            }
        };
        let Executed { facts, session, receipt } = &executed;
        let call = Call::read(work.request.as_ref().unwrap(), Some(work.forum), work.given, NOW).unwrap();
        let claim = Claim { facts, session: session.as_ref(), receipt, known: Known::default() };
        conform(Some(&call), Session::of(work.session.as_ref()), &claim, Extent::Whole).unwrap();
        executed
    }

    /// Both execute it and come to the same, which is then agreed on.
    async fn write(&mut self, endpoint: Endpoint, query: &str, given: Given) {
        let (task, work) = self.task(endpoint, query, given);
        let executed = self.executed(task, &work).await;
        assert_eq!(executed, self.embedded.execute(task, &work).unwrap(), "{query}");
        assert_eq!(executed.facts.len(), 1, "{query}");
        self.apply(Some(forum()), Some(task), executed.facts);
    }
}

fn new(id: u32) -> Given {
    Given { message_id: MessageId::new(id), open_message: None }
}

fn open(id: u32) -> Given {
    Given { message_id: None, open_message: MessageId::new(id) }
}

fn fact(kind: Kind) -> v1::Fact {
    v1::Fact { kind: Some(kind) }
}

/// The tables as they are made, and how many rows are in them.
fn tables(mariadb: &MariaDb) -> String {
    let tables = ["php_session", "tbl_layer", "tbl_layer_subscription", "tbl_ssshout", "tbl_user"];
    let looks = tables.map(|name| format!("SHOW CREATE TABLE {name}; SELECT COUNT(*) FROM {name};"));
    mariadb.query("atomjump", &format!("{} SHOW TRIGGERS; SHOW TABLES", looks.concat()))
}

async fn begin(dir: &Path, database: &Database, php: &Php) -> Peers {
    let open = |name: &str| EmbeddedBackend::open(EmbeddedConfig::new(dir.join(name))).unwrap();
    // A machine that builds meanwhile is slow.
    let patience = Duration::from_secs(30);
    let (folder, store) = (dir.join("php"), Arc::new(open("php")));
    let backend = PhpBackend::start(&folder, store, &php.place, &database.url, patience, true);
    let backend = backend.await.unwrap();
    let mut peers = Peers { php: backend, embedded: open("embedded"), record: 0 };
    let row = new_forum(forum(), ForumKey::of_name(b"ajps_test"), "Test", None, NOW);
    peers.apply(Some(forum()), None, vec![fact(Kind::ForumStored(row))]);
    for (user, session) in [(414, SESSION), (415, "bob")] {
        peers.apply(None, None, vec![fact(Kind::UserStored(anonymous_user(user, session, NOW)))]);
    }
    peers
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_people_write_is_executed_by_the_php_and_comes_to_the_same() {
    let (dir, mut mariadb) = (tempfile::tempdir().unwrap(), MariaDb::start());
    let url = mariadb.create("atomjump");
    mariadb.query("", "SET GLOBAL sql_mode = ''");
    let database = Database::new(DatabaseUrl::parse(&url).unwrap());
    install(&database).await.unwrap();
    uninstall(&database).await.unwrap();
    let (as_made, php) = (tables(&mariadb), Php::start(dir.path(), &url));
    mariadb.query("atomjump", "INSERT INTO tbl_layer (int_layer_id) VALUES (200)");
    assert!(install(&database).await.unwrap_err().to_string().contains("of its own"));
    mariadb.query("atomjump", "DELETE FROM tbl_layer");
    install(&database).await.unwrap();
    let found = check(&database, Some(&php.place), None).await;
    assert!(found.iter().all(|line| line.verdict == Verdict::Fine), "{found:?}");
    whatever_is_wrong_with_a_server_is_named(&mariadb, &database, &php.place).await;

    // As an earlier version has set it up.
    mariadb.query("atomjump", "DROP TABLE loop_peer_agreed");
    let mut peers = begin(dir.path(), &database, &php).await;
    peers.write(Endpoint::Shout, "message=Hello&your_name=O%2527Brien&msg_id=1", new(2867)).await;
    peers.write(Endpoint::Shout, "message=Only+you&whisper_to=192.98.111.98:415", new(2868)).await;
    peers.write(Endpoint::Shout, "typing=on", new(2869)).await;
    peers.write(Endpoint::HideMessage, "mid=2869&just_typing=1", Given::default()).await;
    peers.write(Endpoint::Shout, "message=Said&shout_id=2869", open(2869)).await;
    let of_another = v1::MessageStored { id: 2870, forum_id: 178, active: true, ..Default::default() };
    let of_another = v1::MessageStored { shouted_at_s: NOW.seconds(), ..of_another };
    peers.apply(Some(forum()), None, vec![fact(Kind::MessageStored(of_another))]);

    // Its plugins have a say in what is seen: AtomJump hides a message for them, or deletes it.
    for (id, message) in [(2871, "casino"), (2872, "aargh")] {
        peers.write(Endpoint::Shout, "typing=on", new(id)).await;
        // The peer writes the tables a little later. That must not fall between the PHP's two statements.
        while mariadb.query("atomjump", "SELECT int_cursor FROM loop_peer") != peers.record.to_string() {
            sleep(Duration::from_millis(5)).await;
        }
        let (task, work) = peers.task(Endpoint::Shout, &format!("message={message}&shout_id={id}"), open(id));
        let facts = peers.executed(task, &work).await.facts;
        assert!(matches!(facts[0].kind, Some(Kind::MessageHidden(_))), "{message}: {facts:?}");
        peers.apply(Some(forum()), Some(task), facts);
    }

    // The database falls after the PHP has written, and before anybody has looked.
    let (task, work) = peers.task(Endpoint::Shout, "message=slowly", new(2873));
    let before = php.executed();
    assert!(peers.php.execute(task, &work).is_err());
    while php.executed() == before {
        sleep(Duration::from_millis(5)).await;
    }
    mariadb.kill();
    mariadb.start_again();
    let executed = peers.executed(task, &work).await;
    assert_eq!(executed, peers.embedded.execute(task, &work).unwrap());
    assert_eq!(php.executed(), before + 1, "the PHP is not asked twice");
    peers.apply(Some(forum()), Some(task), executed.facts);

    let digests = (peers.php.audit(forum()).unwrap(), peers.embedded.audit(forum()).unwrap());
    assert_eq!(digests.0.await.unwrap(), digests.1.await.unwrap());
    let rows = "SELECT GROUP_CONCAT(int_ssshout_id, enm_active, enm_status, COALESCE(int_whisper_to_id, '') \
                ORDER BY int_ssshout_id) FROM tbl_ssshout WHERE UNIX_TIMESTAMP(date_when_shouted) = 1795232963 \
                AND int_ssshout_id <> 2872";
    let agreed = "2867truefinal,2868truefinal415,2869truefinal,2870truefinal,2871falsefinal,2873truefinal";
    let until = Instant::now() + Duration::from_secs(20);
    while mariadb.query("atomjump", rows) != agreed && Instant::now() < until {
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(mariadb.query("atomjump", rows), agreed, "what was agreed is in AtomJump's tables");

    a_plugins_script_says_something_to_whoever_asks(&peers).await;
    a_slow_php_gets_every_message_and_nobody_waits_for_it(&mut peers, &database);
    mails_about_a_message_leave_once_and_where_its_answer_counts(&mut peers, dir.path(), &database).await;

    a_peer_that_was_killed_lets_the_mails_go_that_may(peers, dir.path(), &mut mariadb, &database, &php).await;
    uninstall(&database).await.unwrap();
    assert_eq!(tables(&mariadb), as_made, "nothing is left in AtomJump's tables");
}

/// As `loop-peer php check` and `loop-peer status` name it.
async fn whatever_is_wrong_with_a_server_is_named(mariadb: &MariaDb, database: &Database, php: &PhpPlace) {
    let wrong = async |database: &Database, php: &PhpPlace| {
        let found = check(database, Some(php), None).await.into_iter();
        let wrong = found.filter(|line| line.verdict == Verdict::Wrong).map(|line| line.said);
        wrong.collect::<Vec<_>>().join("\n")
    };
    for (breaks, mends, named) in [
        ("DROP TRIGGER loop_peer_update", "DO 0", "run `loop-peer php install`"),
        ("SET GLOBAL read_only = 1", "SET GLOBAL read_only = 0", "SET GLOBAL read_only = 0"),
        ("SET GLOBAL sql_mode = 'STRICT_ALL_TABLES'", "SET GLOBAL sql_mode = ''", "write `sql_mode =`"),
    ] {
        mariadb.query("atomjump", breaks);
        let told = wrong(database, php).await;
        assert!(told.contains(named), "{breaks}: {told}");
        mariadb.query("atomjump", mends);
        install(database).await.unwrap();
        assert_eq!(wrong(database, php).await, "");
    }
    mariadb.create("blog");
    mariadb.query("blog", "CREATE TABLE tbl_user (id INT)");
    for (url, named) in [
        (mariadb.url("blog"), "name AtomJump's own in --mysql-url"),
        (mariadb.url("atomjump").replace("word@", "wort@"), "password in --mysql-url"),
    ] {
        let told = wrong(&Database::new(DatabaseUrl::parse(&url).unwrap()), php).await;
        assert!(told.contains(named), "{told}");
    }
    for (said, named) in [
        ("HTTP/1.1 500 No\r\ncontent-length: 0\r\n\r\n", "written for PHP 7"),
        ("HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\n<html>", "no AtomJump that works"),
        ("", "has not answered as a PHP does"),
    ] {
        let (listener, place) = played();
        let php = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let (mut asked, mut part) = (Vec::new(), [0; 1024]);
            while !asked.ends_with(b"loop-peer-check") {
                let length = stream.read(&mut part).unwrap();
                assert!(length > 0, "it asks for something else");
                asked.extend_from_slice(&part[..length]);
            }
            stream.write_all(said.as_bytes()).unwrap();
        });
        let told = wrong(database, &place).await;
        assert!(told.contains(named), "{told}");
        php.join().unwrap();
    }
}

/// A PHP that is the test.
fn played() -> (TcpListener, PhpPlace) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = PhpUrl::parse(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    (listener, PhpPlace::Web(url))
}

async fn a_plugins_script_says_something_to_whoever_asks(peers: &Peers) {
    let call = v1::PluginCall {
        script: "plugins/help/say.php".into(),
        query: "callback=cb&text=\"a\"+%C3%BC".into(),
        // Nobody chooses whose session it is.
        form: "ses=bob&more=b%26c&ses%00=bob".into(),
        session_id: SESSION.into(),
        user_id: 414,
    };
    assert!(peers.php.has_plugins());
    let said = peers.php.ask_plugin(call).await.unwrap().unwrap();
    assert_eq!(&said[..], br#"cb(["say.php",414,false,"\"a\" \u00fc","b&c"])"#);
}

fn a_slow_php_gets_every_message_and_nobody_waits_for_it(peers: &mut Peers, database: &Database) {
    let (listener, php) = played();
    let desk = Desk::new(php, Arc::new(Database::new(database.url.clone())), Duration::ZERO);
    let (task, work) = peers.task(Endpoint::Shout, "message=Hello", new(2874));
    let draft = peers.php.store.draft(task, &work).unwrap();
    let first = Order::of(task, &work, &draft).unwrap();
    let next = Order { task: first.task + 1, ..first.clone() };
    let elsewhere = Order { forum: v1::ForumStored { id: 179, ..first.forum.clone() }, ..first.clone() };
    let same = elsewhere.clone();

    assert_eq!(desk.outcome(first.clone()), None);
    let _at_the_first = listener.accept().unwrap();
    assert_eq!(desk.outcome(first), Some(Outcome::Nothing), "it takes too long");
    assert_eq!(desk.outcome(next), Some(Outcome::Nothing), "it is at another message of this forum");
    assert_eq!(desk.outcome(elsewhere), None, "it is not away");
    let _at_that = listener.accept().unwrap();
    desk.forget(ForumId::new(179).unwrap());
    assert_eq!(desk.outcome(same), Some(Outcome::Nothing), "it is at that, and does it once");
}

/// AtomJump sends them by a script that nobody waits for. Another peer may have had its PHP do the same, or this one, before it was started
/// again.
async fn mails_about_a_message_leave_once_and_where_its_answer_counts(
    peers: &mut Peers,
    dir: &Path,
    database: &Database,
) {
    let folder = dir.join("loop-server");
    std::fs::create_dir_all(folder.join("config")).unwrap();
    // A script that has ended is a line, whether it has sent mails or not.
    let sends = r#"<?php $settings = json_decode(file_get_contents(__DIR__ . '/config/config.json'), true);
        $task = getenv('LOOP_PEER_TASK');
        $script = $settings['staging']['phpPath'] . ' ' . __DIR__ . "/run-process.php $task";
        shell_exec("($script; echo >> " . __DIR__ . "/ended-$task) > /dev/null 2>&1 &");"#;
    let sent = r#"<?php file_put_contents(__DIR__ . "/sent-$argv[1]", "\n", FILE_APPEND);"#;
    for (name, text) in
        [("config/messagesORIGINAL.json", "{}"), ("index.php", sends), ("run-process.php", sent)]
    {
        std::fs::write(folder.join(name), text).unwrap();
    }
    let fpm = PhpFpm::start(&folder);
    configure(&folder, &fpm.place, &database.url).unwrap();
    let [first, second] = [2875, 2876].map(|id| peers.task(Endpoint::Shout, "message=Hello", new(id)).0);
    // Before them somebody asks the PHP past the peer, who can guess the task, and not how the session's id ends.
    let guessed = (&SESSION[..3], first);
    for (session, task) in [guessed, (SESSION, first), (SESSION, second), (SESSION, second)] {
        let form = format!("ses={}", order::session_id(session, task.get()));
        assert_eq!(request::post(&fpm.place, "index.php", form).await.unwrap().status, 200);
    }
    let count = |what: &str, task: TaskId| {
        let file = folder.join(format!("{what}-{}", task.get()));
        std::fs::read_to_string(file).unwrap_or_default().lines().count()
    };
    // Those that were to be sent first would be gone by then, if they waited for nothing.
    for (task, scripts, mails) in [(second, 2, 1), (first, 2, 2)] {
        assert_eq!(count("sent", first), 0, "nobody has agreed on it");
        peers.apply(Some(forum()), Some(task), Vec::new());
        let until = Instant::now() + Duration::from_secs(20);
        while count("ended", task) < scripts && Instant::now() < until {
            sleep(Duration::from_millis(20)).await;
        }
        assert_eq!((count("ended", task), count("sent", task)), (scripts, mails), "{task}");
    }
}

/// What it had applied was on its disk, and not in AtomJump's tables yet.
async fn a_peer_that_was_killed_lets_the_mails_go_that_may(
    mut peers: Peers,
    dir: &Path,
    mariadb: &mut MariaDb,
    database: &Database,
    php: &Php,
) {
    mariadb.kill();
    let (task, _) = peers.task(Endpoint::Shout, "message=Hello", new(2877));
    peers.apply(Some(forum()), Some(task), Vec::new());
    peers.apply(None, None, vec![fact(Kind::UserStored(v1::UserStored { id: 416, ..Default::default() }))]);
    peers.php.store.flush().unwrap();
    peers.php.close();
    // There is no database: what is still to be written is given up.
    peers.php.finish().await;
    drop(peers);
    mariadb.start_again();
    mariadb.query("atomjump", "INSERT INTO tbl_user (int_user_id, var_phone) VALUES (416, '555')");
    let (folder, until) = (dir.join("php"), Instant::now() + Duration::from_secs(20));
    let store = loop {
        match EmbeddedBackend::open(EmbeddedConfig::new(&folder)) {
            // Whatever was given up has it for a moment more.
            Err(_) if Instant::now() < until => sleep(Duration::from_millis(5)).await,
            opened => break Arc::new(opened.unwrap()),
        }
    };
    let again = PhpBackend::start(&folder, store, &php.place, &database.url, PATIENCE, false).await.unwrap();
    let sql = format!("SELECT COUNT(*) FROM loop_peer_agreed WHERE int_task_id = {}", task.get());
    while mariadb.number("atomjump", &sql) == 0 && Instant::now() < until {
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(mariadb.number("atomjump", &sql), 1, "its mails wait for that");
    let erased = "SELECT COUNT(*) FROM tbl_user WHERE int_user_id = 416 AND var_phone = ''";
    while mariadb.number("atomjump", erased) == 0 && Instant::now() < until {
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(
        mariadb.number("atomjump", erased),
        1,
        "an erasure that the tables have missed is made up for"
    );
    again.close();
    again.finish().await;
}
