//! nginx, which answers every request with the same file: the least that a poll can cost.

use std::{fs, process::Stdio, time::Duration};

use anyhow::{Context, Result};
use loop_local::free_ports;
use tempfile::TempDir;
use tokio::{
    net::TcpStream,
    process::{Child, Command},
    time::{sleep, timeout},
};

const START_TIMEOUT: Duration = Duration::from_secs(10);

/// One process, killed when this is dropped. A second one would only take the processor from the load generator.
pub(super) struct Nginx {
    pub http: String,
    process: Child,
    _folder: TempDir,
}

impl Nginx {
    pub async fn start(body: &[u8]) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("loop-load-").tempdir()?;
        let http = format!("127.0.0.1:{}", free_ports(1, &[])?[0]);
        let temporary =
            ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|kind| format!("{kind}_temp_path .;"));
        let config = format!(
            "daemon off; master_process off; pid nginx.pid; events {{}}
            http {{
                {} access_log off; keepalive_requests 1000000000; open_file_cache max=1;
                server {{ listen {http}; root .; }}
            }}",
            temporary.concat()
        );
        fs::write(folder.path().join("nginx.conf"), config)?;
        fs::write(folder.path().join("search-chat.php"), body)?;
        let mut command = Command::new("/usr/sbin/nginx");
        command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(folder.path());
        let process = command.stdin(Stdio::null()).kill_on_drop(true).spawn();
        let process = process.context("cannot start nginx; scripts/install-tools.sh bench installs it")?;
        let listens = async {
            while TcpStream::connect(&http).await.is_err() {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(START_TIMEOUT, listens).await.context("nginx does not listen")?;
        Ok(Self { http, process, _folder: folder })
    }

    pub fn pids(&self) -> Vec<u32> {
        self.process.id().into_iter().collect()
    }
}
