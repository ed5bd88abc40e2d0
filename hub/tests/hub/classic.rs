//! Hubs in place of the servers of node-multi-server-chat, by its own `config.json`, and beside such servers: they form no group, and are
//! one mesh all the same.

use std::{fs, net::SocketAddr};

use loop_hub::{
    config::{HubConfig, Options},
    environment::Environment,
    run::{self, HubError},
};
use loop_net::io::Io;
use tokio::{net::TcpListener, task::JoinHandle};
use tokio_util::sync::CancellationToken;

use crate::lone_hub::{eventually, exchange, free_port, get, metrics};

/// Where two servers can listen: their ports are free, and those 1,000, 2,000 and 3,000 above them.
async fn two_places() -> [SocketAddr; 2] {
    eventually(|| async {
        let first = free_port().await;
        // Without nextest, ports are drawn at random and nobody owns the next one.
        if std::env::var_os("NEXTEST").is_some() && free_port().await.port() != first.port() + 1 {
            return Err("the next port is not this test's".to_owned());
        }
        for above in [0, 1, 1000, 1001, 2000, 2001, 3000, 3001] {
            let port = first.port().checked_add(above).ok_or("there is no port so far above it")?;
            TcpListener::bind((first.ip(), port)).await.map_err(|error| error.to_string())?;
        }
        Ok([first, SocketAddr::new(first.ip(), first.port() + 1)])
    })
    .await
}

/// A client that polls, each time the server it is told to.
struct Client {
    path: String,
}

impl Client {
    async fn named(name: &str, at: SocketAddr) -> Self {
        let path = "/socket.io/?EIO=4&transport=polling";
        let (status, opened) = get(at, path).await.unwrap();
        assert_eq!(status, 200, "{opened}");
        let id = opened.split('"').nth(3).unwrap();
        let client = Self { path: format!("{path}&sid={id}") };
        client.says("40", at).await;
        client.says(&format!("42[\"identify\",\"{name}\"]"), at).await;
        client
    }

    async fn says(&self, packet: &str, at: SocketAddr) {
        let Self { path } = self;
        let head = format!("POST {path} HTTP/1.1\r\nHost: {at}\r\nConnection: close\r\n");
        let request = format!("{head}Content-Length: {}\r\n\r\n{packet}", packet.len());
        let answer = exchange(at, &request).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 200 "), "{packet}: {answer}");
    }

    /// Polls until this is told. If it never is, the session ends for lack of an answer to a ping.
    async fn hears(&self, what: &str, at: SocketAddr) {
        loop {
            let (status, told) = get(at, &self.path).await.unwrap();
            assert_eq!(status, 200, "{what} was not told: {told}");
            if told.contains(what) {
                return;
            }
        }
    }
}

/// Two hubs, as long as their test.
struct Two {
    lives: [JoinHandle<Result<(), HubError>>; 2],
    shutdown: CancellationToken,
}

impl Two {
    async fn start(options: [Options; 2]) -> Self {
        let shutdown = CancellationToken::new();
        let addresses = options.each_ref().map(|options| options.http_listen.unwrap());
        let lives = options.map(|options| {
            let config = HubConfig::try_from(options).unwrap();
            tokio::spawn(run::run(config, Environment::new(Io::system()), metrics(), shutdown.clone()))
        });
        for at in addresses {
            eventually(|| async move {
                match get(at, "/healthz").await {
                    Ok((200, _)) => Ok(()),
                    other => Err(format!("{other:?}")),
                }
            })
            .await;
        }
        Self { lives, shutdown }
    }

    async fn end(self) {
        self.shutdown.cancel();
        for life in self.lives {
            life.await.unwrap().unwrap();
        }
    }
}

const EVERYBODY: &str = "{\"list\":[\"Anna\",\"Billy\"]}";
const HELLO: &str = "42[\"im\",{\"from\":\"Billy\",\"to\":\"Anna\",\"text\":\"hello\"}]";

#[tokio::test(flavor = "multi_thread")]
async fn servers_of_the_original_are_one_mesh_without_a_group_and_each_answers_clients_of_the_other() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("config.json");
    let (ids, [one, two]) = (["server-1", "server-2"], two_places().await);
    let server = |(id, at): (&str, SocketAddr)| {
        format!("{{\"id\": \"{id}\", \"ip\": \"{}\", \"port\": {}}}", at.ip(), at.port())
    };
    let servers: Vec<String> = ids.into_iter().zip([one, two]).map(server).collect();
    fs::write(&file, format!("{{\"servers\": [{}]}}", servers.join(", "))).unwrap();
    let options = ids.map(|id| {
        let options = Options::from_classic(&file, id, "nobody knows it".into()).unwrap();
        Options { data_dir: Some(folder.path().join(id)), ..options }
    });
    let hubs = Two::start(options).await;
    let (anna, billy) = (Client::named("Anna", one).await, Client::named("Billy", two).await);
    anna.hears(EVERYBODY, one).await;
    billy.hears(EVERYBODY, two).await;
    billy.says(HELLO, one).await;
    anna.hears("\"text\":\"hello\"", two).await;
    hubs.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn beside_servers_of_the_original_a_hub_says_and_hears_what_they_do() {
    let (folder, [one, two]) = (tempfile::tempdir().unwrap(), two_places().await);
    let above = |at: SocketAddr, by: u16| SocketAddr::new(at.ip(), at.port() + by);
    // Each takes the other one for such a server.
    let hub = |(number, own, other): (u64, SocketAddr, SocketAddr)| Options {
        node_id: Some(number),
        data_dir: Some(folder.path().join(number.to_string())),
        http_listen: Some(own),
        grpc_listen: Some(above(own, 1000)),
        ops_listen: Some(above(own, 2000)),
        mesh_listen: Some(above(own, 3000)),
        mesh_peer: Some(format!("server-{}=http://{}", 3 - number, above(other, 3000))),
        join_token: Some("nobody knows it".into()),
        ..Options::default()
    };
    let hubs = Two::start([(1, one, two), (2, two, one)].map(hub)).await;
    let (anna, billy) = (Client::named("Anna", one).await, Client::named("Billy", two).await);
    anna.hears(EVERYBODY, one).await;
    billy.hears(EVERYBODY, two).await;
    billy.says(HELLO, two).await;
    anna.hears("\"text\":\"hello\"", one).await;
    billy.says("41", two).await;
    anna.hears("{\"list\":[\"Anna\"]}", one).await;
    // Such servers are believed, and neither clients nor pages are.
    let page = "GET /socket.io/?EIO=4&transport=polling HTTP/1.1\r\nHost: a\r\nOrigin: http://a\r\nConnection: close\r\n\r\n";
    assert!(exchange(above(one, 3000), page).await.unwrap().starts_with("HTTP/1.1 403 "));
    let user = "{\"id\":\"Ghost\",\"connections\":1}";
    anna.says(&format!("42[\"update_peer\",{{\"peerId\":\"server-2\",\"list\":[{user}]}}]"), one).await;
    let _carl = Client::named("Carl", one).await;
    anna.hears("{\"list\":[\"Anna\",\"Carl\"]}", one).await;
    hubs.end().await;
}
