//! Whose data a hub takes: three hubs whose addresses, numbers and folders are mixed up, as after a move or a lost disk.

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf};

use loop_hub::{
    config::{HubConfig, Options},
    doctor::examine,
    environment::Environment,
    run::{self, HubError, tls},
};
use loop_net::io::Io;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::lone_hub::{ADMIN_TOKEN, TOKEN, WITHIN, admin_at, eventually, free_port, listening, metrics};

/// Where peers, browsers, the other hubs and operators reach a hub.
#[derive(Clone, Copy)]
pub struct At {
    grpc: SocketAddr,
    http: SocketAddr,
    hubs: SocketAddr,
    pub ops: SocketAddr,
}

impl At {
    async fn free() -> Self {
        Self {
            grpc: free_port().await,
            http: free_port().await,
            hubs: free_port().await,
            ops: free_port().await,
        }
    }
}

pub type Addrs = BTreeMap<u64, At>;

pub struct Hub {
    shutdown: CancellationToken,
    life: JoinHandle<Result<(), HubError>>,
}

pub fn options(id: u64, data_dir: PathBuf, addrs: &Addrs) -> Options {
    let At { grpc, http, hubs, ops } = addrs[&id];
    let member = |(id, at): (&u64, &At)| format!("{id}={}/{}/{}", at.grpc, at.http, at.hubs);
    Options {
        node_id: Some(id),
        data_dir: Some(data_dir),
        http_listen: Some(http),
        grpc_listen: Some(grpc),
        hub_listen: Some(hubs),
        ops_listen: Some(ops),
        cluster: Some(addrs.iter().map(member).collect::<Vec<_>>().join(",")),
        bootstrap: Some(true),
        join_token: Some(TOKEN.into()),
        admin_token: Some(ADMIN_TOKEN.into()),
        ..Options::default()
    }
}

fn config(id: u64, data_dir: PathBuf, addrs: &Addrs) -> HubConfig {
    HubConfig::try_from(options(id, data_dir, addrs)).unwrap()
}

/// What `loop-hub doctor` says of a hub that does not run.
async fn doctor(id: u64, data_dir: PathBuf, addrs: &Addrs) -> String {
    examine(&config(id, data_dir, addrs), &Environment::new(Io::system()), None).await.to_string()
}

impl Hub {
    fn begin(id: u64, data_dir: PathBuf, addrs: &Addrs) -> Self {
        Self::run(config(id, data_dir, addrs), Environment::new(Io::system()))
    }

    fn run(config: HubConfig, env: Environment) -> Self {
        let shutdown = CancellationToken::new();
        let life = tokio::spawn(run::run(config, env, metrics(), shutdown.clone()));
        Self { shutdown, life }
    }

    /// One that serves. A hub that has ended in this process a moment ago may still hold on to its data.
    async fn start(id: u64, data_dir: PathBuf, addrs: &Addrs) -> Self {
        Self::start_with(config(id, data_dir, addrs)).await
    }

    /// The same for any configuration.
    pub async fn start_with(config: HubConfig) -> Self {
        eventually(|| async {
            let mut hub = Self::run(config.clone(), Environment::new(Io::system()));
            tokio::select! {
                ended = &mut hub.life => Err(format!("{ended:?}")),
                () = listening(config.ops_listen) => Ok(hub),
            }
        })
        .await
    }

    pub async fn stop(self) {
        self.shutdown.cancel();
        self.life.await.unwrap().unwrap();
    }

    /// Why it does not run.
    async fn refusal(self) -> String {
        let ended = tokio::time::timeout(WITHIN, self.life).await.expect("it ends by itself");
        ended.unwrap().expect_err("and says why").to_string()
    }
}

pub async fn new_addrs() -> Addrs {
    let mut addrs = Addrs::new();
    for id in 1..=3 {
        addrs.insert(id, At::free().await);
    }
    addrs
}

/// All hubs follow one leader, are known by their folders, and where they are is agreed.
async fn agree(addrs: &Addrs) {
    for at in addrs.values() {
        eventually(|| async {
            let admin = admin_at(at.ops);
            let status = admin.status().await.map_err(|error| error.to_string())?;
            let nodes = status.hubs.iter().filter_map(|hub| hub.node.as_ref());
            let is_known = |id: &u64| {
                nodes.clone().any(|node| {
                    let At { grpc, hubs, .. } = addrs[id];
                    let is_there = node.hub_addr == hubs.to_string() && node.grpc_addr == grpc.to_string();
                    node.node_id == *id && is_there && node.folder_id != 0 && node.group_id != 0
                })
            };
            match status.leader.is_some() && addrs.keys().all(is_known) {
                true => Ok(()),
                false => Err(format!("{status:?}")),
            }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_that_moves_is_found_again_and_one_with_other_data_is_refused() {
    let temp = TempDir::new().unwrap();
    let folder = |id: u64| temp.path().join(format!("hub-{id}"));
    let mut addrs = new_addrs().await;
    let [one, two, three] = [1, 2, 3].map(|id| Hub::begin(id, folder(id), &addrs));
    agree(&addrs).await;

    three.stop().await;
    let before = addrs.clone();
    addrs.insert(3, At::free().await);
    let three = Hub::start(3, folder(3), &addrs).await;
    agree(&addrs).await;
    // Its settings name where the third one was. It runs, and knows better.
    let told = doctor(1, folder(1), &before).await;
    assert_eq!(told.matches("service: it works with this hub").count(), 2, "{told}");

    two.stop().await;
    let told = doctor(2, folder(2), &addrs).await;
    assert_eq!(told.matches("service: it works with this hub").count(), 2, "{told}");
    let told = doctor(2, folder(4), &addrs).await;
    assert_eq!(told.matches("with another data folder").count(), 2, "{told}");
    let told = doctor(2, folder(1), &addrs).await;
    assert!(told.contains("WRONG  identity: this is the folder of h1"), "{told}");
    let wiped = Hub::begin(2, folder(4), &addrs).refusal().await;
    assert!(wiped.contains("with another data folder") && wiped.contains("hubctl hub remove"), "{wiped}");
    let two = Hub::start(2, folder(2), &addrs).await;
    agree(&addrs).await;

    for hub in [one, two, three] {
        hub.stop().await;
    }
    // The three data folders are carried to other machines.
    let addrs = new_addrs().await;
    let mut hubs = Vec::new();
    for id in 1..=3 {
        hubs.push(Hub::start(id, folder(id), &addrs).await);
    }
    agree(&addrs).await;
    for hub in hubs {
        hub.stop().await;
    }
    eventually(|| async {
        let why = Hub::begin(3, folder(2), &addrs).refusal().await;
        if why.contains("the folder of h2") { Ok(()) } else { Err(why) }
    })
    .await;
}

/// Neither of them said why the other was away, and replacing it was what was advised.
#[tokio::test(flavor = "multi_thread")]
async fn hubs_with_different_group_secrets_say_so_of_each_other() {
    let temp = TempDir::new().unwrap();
    let addrs = new_addrs().await;
    let hubs = [1, 2].map(|id| {
        let group_secret = Some(format!("the-secret-of-h{id}").into());
        let config = config(id, temp.path().join(format!("hub-{id}")), &addrs);
        let config = HubConfig { group_secret, ..config };
        let (tls, _) = tls::of_group(&config).unwrap().unwrap();
        Hub::run(config, Environment::new(Io::system()).with_tls(tls))
    });
    for (id, said) in [(1, "answers for h2 has another --group-secret"), (2, "answers for h1 has another")] {
        eventually(|| async {
            let admin = admin_at(addrs[&id].ops);
            let status = admin.status().await.map_err(|error| error.to_string())?;
            let problems = status.health.unwrap_or_default().problems;
            let is_told = problems.iter().any(|problem| problem.contains(said));
            if is_told { Ok(()) } else { Err(format!("{problems:?}")) }
        })
        .await;
    }
    for hub in hubs {
        hub.stop().await;
    }
}
