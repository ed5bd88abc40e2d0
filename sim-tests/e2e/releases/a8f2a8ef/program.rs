//! A program that embeds a hub with an anchor, and sends and copies a private message, written against the libraries of
//! release 0.4.0. It must compile unchanged.

use std::{net::SocketAddr, path::Path, time::Duration};

use anyhow::{Result, ensure};
use loop_admin::Admin;
use loop_hub::{
    config::{HubConfig, Options},
    environment::Environment,
};
use loop_local::free_ports;
use loop_net::io::Io;
use loop_proto::{
    ids::ForumKey,
    v1::{self, forum_service_client::ForumServiceClient, show_forum_request::Which},
};
use metrics_exporter_prometheus::PrometheusBuilder;
use tokio_util::sync::CancellationToken;
use tonic::{Request, transport::Channel};

/// Hubs encrypt private messages from this feature level on. The libraries offer no name for it.
const ENCRYPTION_LEVEL: u32 = 30;
const FORUM: &str = "tea";
const PRIVATE_TEXT: &str = "between us";

pub async fn main(folder: &Path) -> Result<()> {
    let ports = free_ports(3, &[])?;
    let [http, grpc, ops] = [0, 1, 2].map(|at| SocketAddr::from(([127, 0, 0, 1], ports[at])));
    let config = HubConfig::try_from(Options {
        node_id: Some(1),
        data_dir: Some(folder.join("hub")),
        http_listen: Some(http),
        grpc_listen: Some(grpc),
        ops_listen: Some(ops),
        bootstrap: Some(true),
        anchor: Some(true),
        join_token: Some("a-token-for-volunteers".into()),
        ..Options::default()
    })?;
    let metrics = PrometheusBuilder::new().build_recorder().handle();
    let stop = CancellationToken::new();
    let hub = tokio::spawn(loop_hub::run::run(config, Environment::new(Io::system()), metrics, stop.clone()));

    let admin = Admin::new(&[ops.to_string()], Duration::from_secs(30))?;
    let is_ready = |status: v1::StatusReply| status.level >= ENCRYPTION_LEVEL && status.connected_peers > 0;
    while !admin.status().await.is_ok_and(is_ready) {
        ensure!(!hub.is_finished(), "{:?}", hub.await);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    send_a_private_message(http).await?;
    copy_the_forum(&admin).await?;

    stop.cancel();
    hub.await??;
    Ok(())
}

/// A visitor who talks to the hub over gRPC.
struct Visitor {
    client: ForumServiceClient<Channel>,
    session: String,
}

impl Visitor {
    async fn arrive(hub: SocketAddr) -> Result<Self> {
        let mut client = ForumServiceClient::connect(format!("http://{hub}")).await?;
        let session = client.open_session(v1::OpenSessionRequest::default()).await?.into_inner().session;
        Ok(Self { client, session })
    }

    fn request<T>(&self, message: T) -> Result<Request<T>> {
        let mut request = Request::new(message);
        request.metadata_mut().insert("loop-session", self.session.parse()?);
        Ok(request)
    }

    /// Writes to the user `to`, or to everybody if that is 0.
    async fn send(&mut self, text: &str, to: u32) -> Result<()> {
        let message =
            v1::SendMessageRequest { forum: FORUM.into(), text: text.into(), to, ..Default::default() };
        let request = self.request(message)?;
        self.client.send_message(request).await?;
        Ok(())
    }

    /// Returns the messages that this visitor sees, newest first.
    async fn read(&mut self) -> Result<Vec<v1::ForumMessage>> {
        let request = self.request(v1::ReadRequest { forum: FORUM.into(), ..Default::default() })?;
        Ok(self.client.read(request).await?.into_inner().messages)
    }
}

async fn send_a_private_message(hub: SocketAddr) -> Result<()> {
    let mut ann = Visitor::arrive(hub).await?;
    let mut ben = Visitor::arrive(hub).await?;
    let mut stranger = Visitor::arrive(hub).await?;

    ben.send("hello", 0).await?;
    let greeting = ann.read().await?;
    ensure!(greeting.len() == 1);
    ann.send(PRIVATE_TEXT, greeting[0].author_id).await?;

    ensure!(ben.read().await?.iter().any(|message| message.whisper && message.text == PRIVATE_TEXT));
    ensure!(stranger.read().await?.len() == 1);
    Ok(())
}

/// The anchor stores the private message as ciphertext, but an operator's program gets a plain copy without having the key.
async fn copy_the_forum(admin: &Admin) -> Result<()> {
    let key = ForumKey::of_name(FORUM.as_bytes());
    let forum = admin.forum(Which::Key(key.0.to_vec().into())).await?;

    let mut copy = admin.copy_forum(forum.forum_id, false).await?;
    let mut sql = Vec::new();
    while let Some(bytes) = copy.next().await? {
        sql.extend_from_slice(&bytes);
    }
    ensure!(copy.is_verified() && String::from_utf8(sql)?.contains(PRIVATE_TEXT));
    Ok(())
}
