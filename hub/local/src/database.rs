//! A MariaDB server for the hubs' SQL projection, which lives as long as one run of the launcher.
//!
//! Hubs rebuild their tables at each start, so the server keeps its files in a temporary folder. It has no accounts and
//! no network port. Only the folder's owner can reach its socket.

use std::{
    fs::{self, Permissions},
    os::unix::{ffi::OsStrExt, fs::PermissionsExt},
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    time::Duration,
};

use loop_net::shell::shell_word;
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use tempfile::TempDir;
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

use super::{
    LocalError, Stopped,
    cluster::{ASK_EVERY, GRACE},
    files::failed,
    guard::Guard,
    process::Process,
};

const NAME: &str = "mariadb";
const CLIENT: &str = "mariadb";
/// With these options, the client ignores any other server that the user's settings or `MYSQL_HOST` name.
const CLIENT_OPTIONS: [&str; 3] = ["--no-defaults", "--host=localhost", "--protocol=socket"];
const SERVER: &str = "mariadbd";

/// Debian installs the server here, where an ordinary user's `PATH` does not look.
const SERVER_ON_DEBIAN: &str = "/usr/sbin/mariadbd";

/// The server needs about a second. The rest is room for a machine that is also compiling.
const ANSWERS_WITHIN: Duration = Duration::from_secs(60);

/// The newest writes to which the hubs gave a message id.
const SAMPLE_QUERY: &str = "SELECT int_request_id, int_p2p_layer_id, int_message_id, enm_status, date_when_received \
    FROM tbl_client_request WHERE int_message_id IS NOT NULL ORDER BY int_request_id DESC LIMIT 10";

/// A running MariaDB server. It is killed, and its files are deleted, when this value is dropped.
pub struct LocalDatabase {
    server: Process,
    _guard: Guard,
    folder: TempDir,
}

impl LocalDatabase {
    /// Starts the server, with a database for each of these hubs.
    pub async fn start(hubs: impl IntoIterator<Item = u64>) -> Result<Self, LocalError> {
        let folder = tempfile::Builder::new()
            .prefix("loop-mariadb-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir()
            .map_err(failed("make", Path::new("a temporary folder for MariaDB")))?;
        let tables = folder.path().join("data");
        fs::create_dir(&tables).map_err(failed("make", &tables))?;

        let guard = Guard::start_with_leftovers(&[folder.path()])?;
        let program = if Path::new(SERVER_ON_DEBIAN).exists() { SERVER_ON_DEBIAN } else { SERVER };
        let arguments = server_arguments(folder.path());
        let log = folder.path().join("mariadb.log");
        let mut server = Process::new(NAME.into(), program.into(), arguments, Vec::new(), log, guard.group());
        server.start()?;

        let mut database = Self { server, _guard: guard, folder };
        let added = database.add_hubs(hubs).await;
        // An error names the log, which must then stay.
        database.folder.disable_cleanup(added.is_err());
        added.map(|()| database)
    }

    /// Creates the databases that these hubs still lack.
    pub async fn add_hubs(&mut self, hubs: impl IntoIterator<Item = u64>) -> Result<(), LocalError> {
        let create = |hub| format!("CREATE DATABASE IF NOT EXISTS loop_h{hub};");
        self.execute(&hubs.into_iter().map(create).collect::<String>()).await
    }

    /// Waits until this hub has made its tables, so that the sample query works.
    pub async fn await_tables(&mut self, hub: u64) -> Result<(), LocalError> {
        self.execute(&format!("USE loop_h{hub}; {SAMPLE_QUERY}")).await
    }

    /// Returns the value of `--projection-url`, which is the same for all hubs.
    pub fn url(&self) -> String {
        let socket = self.socket();
        let socket = percent_encode(socket.as_os_str().as_bytes(), NON_ALPHANUMERIC);
        format!("mysql://root@localhost/loop_h{{id}}?socket={socket}")
    }

    /// Returns a shell command that shows the newest writes in this hub's tables.
    pub fn sample_command(&self, hub: u64) -> String {
        let socket = shell_word(&self.socket().to_string_lossy());
        let options = CLIENT_OPTIONS.join(" ");
        format!("{CLIENT} {options} --socket={socket} --table loop_h{hub} -e \"{SAMPLE_QUERY}\"")
    }

    /// Returns the server's process id, if it runs.
    pub fn pid(&self) -> Option<u32> {
        self.server.pid()
    }

    /// Returns the path of the server's log.
    pub fn log(&self) -> &Path {
        self.server.log()
    }

    /// Returns how the server ended, once for each end.
    pub fn take_ended(&mut self) -> Option<ExitStatus> {
        self.server.exited()
    }

    /// Starts the server again, unless it runs.
    pub fn restart(&mut self) -> Result<(), LocalError> {
        self.server.start()
    }

    /// Stops the server, and deletes its files.
    pub async fn stop(mut self) -> Stopped {
        self.server.stop(GRACE).await
    }

    fn socket(&self) -> PathBuf {
        self.folder.path().join("socket")
    }

    /// Repeats these statements until they succeed.
    async fn execute(&mut self, statements: &str) -> Result<(), LocalError> {
        let deadline = Instant::now() + ANSWERS_WITHIN;
        loop {
            let output = Command::new(CLIENT)
                .args(CLIENT_OPTIONS)
                .arg(format!("--socket={}", self.socket().display()))
                .args(["--execute", statements])
                .stdin(Stdio::null())
                .kill_on_drop(true)
                .output()
                .await
                .map_err(|source| LocalError::Spawn { name: NAME.into(), program: CLIENT.into(), source })?;
            if output.status.success() {
                return Ok(());
            }

            let name = NAME.to_owned();
            let log = self.log().to_owned();
            let tail = self.server.log_tail();
            if let Some(status) = self.server.exited() {
                return Err(LocalError::Exited { name, status, log, tail });
            }
            if Instant::now() >= deadline {
                let last = String::from_utf8_lossy(&output.stderr).trim().to_owned();
                return Err(LocalError::NotReady { name, within: ANSWERS_WITHIN, last, log, tail });
            }
            sleep(ASK_EVERY).await;
        }
    }
}

fn server_arguments(folder: &Path) -> Vec<String> {
    let folder = folder.display();
    let mut arguments = vec![
        // The settings of a MariaDB that is installed on this machine must not apply.
        "--no-defaults".to_owned(),
        format!("--datadir={folder}/data"),
        format!("--tmpdir={folder}"),
        format!("--socket={folder}/socket"),
        "--skip-networking".to_owned(),
        // Without accounts and InnoDB, the server starts in an empty folder.
        "--skip-grant-tables".to_owned(),
        "--skip-innodb".to_owned(),
        "--default-storage-engine=MEMORY".to_owned(),
    ];
    // MariaDB runs as root only if it is told to.
    if rustix::process::geteuid().is_root() {
        arguments.push("--user=root".to_owned());
    }
    arguments
}
