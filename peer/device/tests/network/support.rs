//! Processes of devices, the way their owners use them, and a directory without the rest of a hub.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use axum::extract::Request;
use loop_devices::{Door, Settings};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::networks::Network;

/// Longest wait for anything, also where other tests take most of the machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// The hubs' side.
pub struct Directory {
    pub address: SocketAddr,
    /// What devices are told of it.
    pub name: String,
    /// What they must trust for that.
    pub certificate: Option<PathBuf>,
    /// Those of its group, itself first.
    group: Vec<String>,
    shutdown: CancellationToken,
}

/// Serves an empty directory until it is cancelled.
fn serve(listener: TcpListener, group: Vec<String>) -> CancellationToken {
    let group = Arc::new(move || group.clone());
    serve_with(listener, |settings| settings.group = group)
}

/// The same with other settings.
pub fn serve_with(listener: TcpListener, change: impl FnOnce(&mut Settings)) -> CancellationToken {
    let shutdown = CancellationToken::new();
    let random = |bytes: &mut [u8]| rand::Rng::fill_bytes(&mut rand::rng(), bytes);
    let mut settings = Settings::new(Arc::new(random));
    change(&mut settings);
    let door = Door::new(settings, shutdown.clone());
    let answer = move |request: Request| {
        let answer = door.answer(request, Ipv4Addr::LOCALHOST.into());
        std::future::ready(answer.map(axum::body::Body::new))
    };
    let router = axum::Router::new().fallback(answer);
    let down = shutdown.clone();
    tokio::spawn(async move {
        tokio::select! {
            _ = axum::serve(listener, router).into_future() => {}
            () = down.cancelled() => {}
        }
    });
    shutdown
}

impl Directory {
    pub async fn start() -> Self {
        Self::at(Ipv4Addr::LOCALHOST).await
    }

    pub async fn at(address: Ipv4Addr) -> Self {
        let listener = TcpListener::bind((address, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        Self { shutdown: serve(listener, vec![]), ..Self::served_elsewhere(address) }
    }

    /// Those of two hubs of one group.
    pub async fn of_two_hubs() -> [Self; 2] {
        let local = (Ipv4Addr::LOCALHOST, 0);
        let listeners = [TcpListener::bind(local).await.unwrap(), TcpListener::bind(local).await.unwrap()];
        let address = |listener: &TcpListener| listener.local_addr().unwrap();
        let mut names = listeners.each_ref().map(|listener| address(listener).to_string());
        listeners.map(|listener| {
            let (hub, group) = (Self::served_elsewhere(address(&listener)), names.to_vec());
            names.reverse();
            Self { shutdown: serve(listener, group.clone()), group, ..hub }
        })
    }

    /// One that a test serves itself.
    pub fn served_elsewhere(address: SocketAddr) -> Self {
        let (name, shutdown) = (address.to_string(), CancellationToken::new());
        Self { address, name, certificate: None, group: vec![], shutdown }
    }

    /// As when its hub falls.
    pub fn fall(&self) {
        self.shutdown.cancel();
    }

    /// As when it is back, and knows nobody.
    pub async fn rise(&mut self) {
        let listener = until("its port", async || TcpListener::bind(self.address).await.ok()).await;
        self.shutdown = serve(listener, self.group.clone());
    }
}

/// One person's device. Its folder stays when the process is killed.
pub struct Device {
    pub name: &'static str,
    pub id: String,
    folder: TempDir,
    hubs: Vec<String>,
    trusts: Option<PathBuf>,
    more: Vec<String>,
    process: Option<Child>,
    page: (String, String),
    http: reqwest::Client,
    network: Option<Network>,
}

impl Device {
    pub async fn start(name: &'static str, hubs: &[&Directory], more: &[&str]) -> Self {
        Self::start_in(None, name, hubs, more).await
    }

    /// In a network of its own, if there is one.
    pub async fn start_in(
        network: Option<Network>,
        name: &'static str,
        hubs: &[&Directory],
        more: &[&str],
    ) -> Self {
        let mut device = Self {
            name,
            id: String::new(),
            folder: tempfile::tempdir().unwrap(),
            hubs: hubs.iter().map(|hub| hub.name.clone()).collect(),
            trusts: hubs.iter().find_map(|hub| hub.certificate.clone()),
            more: more.iter().map(|flag| (*flag).to_owned()).collect(),
            process: None,
            page: Default::default(),
            http: reqwest::Client::builder().no_proxy().build().unwrap(),
            network,
        };
        device.begin().await;
        let profile = json!({ "name": name, "topics": "rivers", "contact": { "email": format!("{name}@example.org") } });
        device.does(Method::PUT, "profile", profile).await;
        device.id = device.state().await["id"].as_str().unwrap().to_owned();
        device
    }

    /// Starts the process, as it was before.
    pub async fn begin(&mut self) {
        let _ = std::fs::remove_file(self.folder.path().join("page-url"));
        let program = env!("CARGO_BIN_EXE_loop-device");
        let mut command = match &self.network {
            Some(network) => network.command(program),
            None => Command::new(program),
        };
        command.arg("--data-dir").arg(self.folder.path()).args(["--host-grace-s", "1", "--log", "warn"]);
        // All are on this machine, and would otherwise go through a hub.
        command.arg("--local-trial").args(&self.more).stdout(Stdio::null());
        for hub in &self.hubs {
            command.args(["--hub", hub]);
        }
        if let Some(certificate) = &self.trusts {
            command.env("SSL_CERT_FILE", certificate);
        }
        self.process = Some(command.spawn().unwrap());
        let url = self.folder.path().join("page-url");
        let page = until("its page", async || {
            let url = std::fs::read_to_string(&url).ok()?;
            url.split_once("/#").map(|(address, token)| (address.to_owned(), token.to_owned()))
        });
        self.page = page.await;
    }

    /// As `kill -9` does.
    pub fn kill(&mut self) {
        let mut process = self.process.take().expect("it runs");
        process.kill().unwrap();
        process.wait().unwrap();
    }

    /// Asks it to stop, as Ctrl-C does.
    pub fn stop(&mut self) {
        let mut process = self.process.take().expect("it runs");
        Command::new("kill").arg(process.id().to_string()).status().unwrap();
        assert!(process.wait().unwrap().success());
    }

    /// A copy of its database and its key, which are all that conversations need. It must not run.
    pub fn copy(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let files = std::fs::read_dir(self.folder.path()).unwrap().map(|file| file.unwrap().path());
        files.filter(|path| path.is_file()).map(|path| (path.clone(), std::fs::read(path).unwrap())).collect()
    }

    /// Puts such a copy in the place of what it has now.
    pub fn restore(&self, copy: &[(PathBuf, Vec<u8>)]) {
        self.copy().iter().for_each(|(path, _)| std::fs::remove_file(path).unwrap());
        copy.iter().for_each(|(path, bytes)| std::fs::write(path, bytes).unwrap());
    }

    /// As when somebody deletes its papers by hand.
    pub fn loses_its_papers(&self) {
        for file in std::fs::read_dir(self.folder.path().join("papers")).unwrap() {
            std::fs::remove_file(file.unwrap().path()).unwrap();
        }
    }

    /// Whether somebody reads this who has a copy of its folder.
    pub fn shows(&self, text: &str) -> bool {
        let folders = [self.folder.path().to_owned(), self.folder.path().join("papers")];
        let files = folders.into_iter().flat_map(|folder| std::fs::read_dir(folder).unwrap());
        let mut files = files.map(|file| file.unwrap().path()).filter(|path| path.is_file());
        files.any(|path| {
            let bytes = std::fs::read(path).unwrap();
            bytes.windows(text.len()).any(|part| part == text.as_bytes())
        })
    }

    /// What a program gets from it that was made for p2p-academics, and knows a hub.
    pub async fn tells_an_original_client(&self, hub: &Directory) -> Value {
        serde_json::from_slice(&node("original.mjs", &[&hub.address.to_string(), self.name]).await).unwrap()
    }

    /// The address of its page, for a browser.
    pub fn address(&self) -> String {
        format!("{}/#{}", self.page.0, self.page.1)
    }

    fn request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        self.http.request(method, format!("{}/api/{path}", self.page.0)).bearer_auth(&self.page.1)
    }

    /// The page is for the device's own machine.
    async fn send(&self, request: reqwest::RequestBuilder) -> reqwest::Response {
        let answer = match &self.network {
            Some(network) => network.run(request.send()).await,
            None => request.send().await,
        };
        answer.unwrap()
    }

    pub async fn state(&self) -> Value {
        self.send(self.request(Method::GET, "state")).await.json().await.unwrap()
    }

    /// How many others are online, as it shows them.
    pub async fn sees(&self) -> usize {
        let people = self.state().await["people"].take();
        let people = people.as_array().expect("a list");
        people.iter().filter(|person| person["online"] == true).count()
    }

    /// Asks for something, and answers with status and body.
    pub async fn asks(&self, method: Method, path: &str, body: Value) -> (StatusCode, Value) {
        let answer = self.send(self.request(method, path).json(&body)).await;
        (answer.status(), answer.json().await.unwrap_or_default())
    }

    /// The same, where it must work.
    pub async fn does(&self, method: Method, path: &str, body: Value) -> Value {
        let (status, told) = self.asks(method, path, body).await;
        assert!(status.is_success(), "{}: {path}: {status} {told}", self.name);
        told
    }

    pub async fn uploads(&self, name: &str, bytes: Vec<u8>) -> String {
        let request = self.request(Method::POST, &format!("papers?name={name}")).body(bytes);
        let paper: Value = self.send(request).await.json().await.unwrap();
        paper["hash"].as_str().unwrap().to_owned()
    }

    pub async fn file(&self, hash: &str) -> Option<Vec<u8>> {
        let answer = self.send(self.request(Method::GET, &format!("papers/{hash}"))).await;
        answer.status().is_success().then_some(answer.bytes().await.ok()?.to_vec())
    }

    /// Papers of others in which there are these words.
    pub async fn looks_for(&self, query: &str) -> Vec<Value> {
        let mut found = self.does(Method::GET, &format!("network?query={query}"), Value::Null).await;
        found["papers"].as_array_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Waits until it shows a paper of others so, and answers with it.
    pub async fn finds(&self, hash: &str, available: bool, holders: usize) -> Value {
        let found = until("a paper", async || {
            let listed = self.looks_for("").await;
            let listed = listed.iter().find(|listed| listed["paper"]["hash"] == hash)?.clone();
            (listed["available"] == available && listed["holders"].as_array()?.len() == holders)
                .then_some(listed)
        });
        found.await
    }

    pub async fn fetches(&self, hash: &str) -> Vec<u8> {
        self.does(Method::PUT, &format!("downloads/{hash}"), Value::Null).await;
        until("a copy", async || self.file(hash).await).await
    }

    pub async fn says(&self, room: &str, text: &str) {
        self.does(Method::POST, &format!("rooms/{room}"), json!({ "text": text })).await;
    }

    /// What was said in a room, and whether it is sent; nothing while it is not known.
    pub async fn heard(&self, room: &str) -> Vec<(String, bool)> {
        let (_, entries) = self.asks(Method::GET, &format!("rooms/{room}"), Value::Null).await;
        let said = |entry: &Value| {
            let text = entry["body"]["text"].as_str().or(entry["body"].as_str())?;
            Some((text.to_owned(), entry["sent"] == true))
        };
        entries.as_array().map(|entries| entries.iter().filter_map(said).collect()).unwrap_or_default()
    }

    /// Waits until so many things were said, all of them sent, and answers with them.
    pub async fn hears(&self, room: &str, count: usize) -> Vec<String> {
        let heard = until("what was said", async || {
            let heard = self.heard(room).await;
            (heard.len() >= count && heard.iter().all(|(_, sent)| *sent)).then_some(heard)
        });
        heard.await.into_iter().map(|(text, _)| text).collect()
    }

    pub async fn room(&self, id: &str) -> Option<Value> {
        let rooms = self.state().await["rooms"].take();
        rooms.as_array()?.iter().find(|room| room["id"] == id).cloned()
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Runs one of the scripts beside this. What it prints.
pub async fn node(script: &str, arguments: &[&str]) -> Vec<u8> {
    let script = format!("{}/tests/network/{script}", env!("CARGO_MANIFEST_DIR"));
    let mut node = tokio::process::Command::new("node");
    node.arg(&script).args(arguments).kill_on_drop(true);
    let told = tokio::time::timeout(2 * PATIENCE, node.output()).await.expect("an answer in time");
    let told = told.expect("node starts; scripts/install-tools.sh installs it");
    assert!(told.status.success(), "{script}: {}", String::from_utf8_lossy(&told.stderr));
    told.stdout
}

pub async fn until<T>(what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = look().await {
            return found;
        }
        assert!(began.elapsed() < PATIENCE, "waited too long for {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
