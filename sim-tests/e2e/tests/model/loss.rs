//! A server with every kind of record is lost twice while people write, and comes back from volunteers of whom most are of no help.
//!
//! `OLD_PROGRAMS=DIR` has one of them run the peer of a release, 1.0.0 or later; `make loss` does that.

use std::{collections::BTreeSet, env, fs, path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use loop_net::io::Io;
use loop_proto::{
    credentials::with_peer,
    v1::{
        self, archive_call, hub_to_peer, peer_service_client::PeerServiceClient, peer_to_hub, rows_request,
    },
};
use loop_sim_tests::{
    damage::copy_folder,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use tokio::{sync::mpsc, time::sleep};

use super::world::{World, items};
use crate::archive::{Key, lose, settled_without_lost_writes};

/// Dials a server that is being recovered with a true head, and answers every request for a piece with other bytes.
async fn lie(address: String, head: Vec<u8>) -> Result<()> {
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let say = |kind| sender.send(v1::PeerToHub { kind: Some(kind) }).ok().context("the stream has ended");
    say(peer_to_hub::Kind::Hello(v1::Hello::current()))?;
    let mut client =
        eventually("listening", PATIENCE, || PeerServiceClient::connect(format!("http://{address}"))).await;
    let said = futures::stream::poll_fn(move |cx| receiver.poll_recv(cx));
    let mut asked = client.work(with_peer(said, 99, &[0; 32])).await?.into_inner();
    while let Ok(Some(message)) = asked.message().await {
        if let Some(hub_to_peer::Kind::Rows(v1::RowsRequest {
            id,
            kind: Some(rows_request::Kind::Archive(call)),
            ..
        })) = message.kind
        {
            let data = if matches!(call.kind, Some(archive_call::Kind::Head(_))) {
                head.clone()
            } else {
                vec![7; 300]
            };
            let archive = Some(Box::new(v1::ArchiveAnswer { data: data.into(), ..Default::default() }));
            say(peer_to_hub::Kind::Rows(v1::RowsReply { id, archive, ..Default::default() }))?;
        }
    }
    Ok(())
}

/// Writes until the server is gone. Returns the ids, each with the time of its acknowledgement.
async fn write_until_lost(person: &Person) -> Vec<(u64, u64)> {
    let mut acknowledged = Vec::new();
    while let Ok(id) = person.write("busy", &format!("at {}", Io::system().now_ms())).await {
        acknowledged.push((id, Io::system().now_ms()));
        sleep(Duration::from_millis(30)).await;
    }
    acknowledged
}

impl World {
    async fn live(&mut self, steps: usize) -> Result<()> {
        for _ in 0..steps {
            if self.step().await?.is_some() {
                self.settle().await?;
            }
        }
        self.hub.done("archive wait").await.map(drop)
    }

    /// Returns the recovery's output. `honest` is stopped meanwhile, so that the liar is asked first.
    async fn lose_and_recover(
        &mut self,
        key: &Key,
        honest: &mut Installation,
        old_folder: &Path,
    ) -> Result<String> {
        let writer = Person::new(&self.hub.url, "Walt", 999)?;
        // On a busy machine, no other write may be acknowledged before the server is killed.
        let first_id = writer.write("busy", &format!("at {}", Io::system().now_ms())).await?;
        let mut acknowledged = vec![(first_id, Io::system().now_ms())];
        let kill = async {
            sleep(Duration::from_secs(3)).await;
            lose(&mut self.hub, old_folder).await
        };
        let (later, killed) = tokio::join!(write_until_lost(&writer), kill);
        acknowledged.extend(later);
        killed.and(honest.kill().await)?;

        let address = self.hub.flag("--grpc-listen").context("no port")?.to_owned();
        let liar = tokio::spawn(lie(address, fs::read(honest.data_dir().join("archive/head"))?));
        let comes_late = async {
            sleep(Duration::from_secs(3)).await;
            honest.start("")
        };
        let (said, started) = tokio::join!(key.recover(&self.hub, "--wait-s 15"), comes_late);
        let said = started.and(said)?;
        liar.abort();
        ensure!(said.code == Some(0) && self.hub.starts().await?, "{said:?}\n{}", self.hub.log());

        self.settle().await?;
        let reported = said.out.split("everything up to ").nth(1).context("no time")?;
        let page = writer.call("GET messages?forum=busy&limit=500", "").await?;
        let kept: BTreeSet<u64> =
            items(&page["messages"]).filter_map(|message| message["id"].as_u64()).collect();
        for (id, at_ms) in &acknowledged {
            let is_promised = *loop_atomjump::dates::sql(at_ms / 1000) < reported[..19];
            ensure!(kept.contains(id) || !is_promised, "{id} was acknowledged before {reported}");
        }
        let last = acknowledged.last().context("nothing was written")?.0;
        ensure!(writer.write("busy", "afterwards").await? > last + 1, "an id is given out again");
        Ok(said.err + &said.out)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_server_is_the_same_for_everybody_and_survives_a_second_loss() -> Result<()> {
    let (mut world, folder) = (World::new(7).await?, tempfile::tempdir()?);
    let [old_archive, old_server, scrap] =
        ["archive", "server", "scrap"].map(|name| folder.path().join(name));
    let key = Key::of(&world.hub).await?;
    let _old = world.hub.add_peer("--owner olaf", "", env::var_os("OLD_PROGRAMS").map(Into::into)).await?;
    let hub = &world.hub;
    let (mut honest, mut away, mut stale) = (
        hub.add_volunteer("hanna").await?,
        hub.add_volunteer("arne").await?,
        hub.add_volunteer("stan").await?,
    );
    world.live(30).await?;
    stale.kill().await?;
    copy_folder(&stale.data_dir().join("archive"), &old_archive)?;
    stale.start("")?;
    world.live(40).await?;

    away.kill().await?;
    stale.kill().await?;
    copy_folder(&old_archive, &stale.data_dir().join("archive"))?;
    // It returns only when the server is gone, which would have brought its copy up to date.
    let folder = world.hub.data_dir();
    let returns = async {
        eventually("lost", PATIENCE, || async { old_server.metadata() }).await;
        stale.start("")
    };
    let (said, returned) = tokio::join!(world.lose_and_recover(&key, &mut honest, &old_server), returns);
    println!("{}", returned.and(said)?);
    away.start("")?;
    world.live(15).await?;
    settled_without_lost_writes(&world.hub, 5).await?;
    println!("{}", world.lose_and_recover(&key, &mut honest, &scrap).await?);
    settled_without_lost_writes(&world.hub, 5).await?;

    // The first server returns at the same address, and no volunteer works for it.
    let head = || fs::read(honest.data_dir().join("archive/head"));
    lose(&mut world.hub, &scrap).await?;
    copy_folder(&old_server, &folder)?;
    world.hub.start("")?;
    let before = head()?;
    eventually("refused", PATIENCE, || async {
        let said = honest.run("status").await?;
        ensure!(said.out.contains("above"), "{said:?}");
        Ok(())
    })
    .await;
    // The hub can refuse a volunteer before its own anchor has connected.
    let connected = eventually("the anchor is connected", PATIENCE, || async {
        let status = world.hub.hubctl("--json status").await?.json()?;
        status["connected_peers"].as_u64().filter(|count| *count > 0).context("no peer is connected")
    })
    .await;
    assert_eq!(connected, 1);
    assert!(head()? == before);
    world.hub.kill().await?;
    copy_folder(&scrap, &folder)?;
    ensure!(world.hub.starts().await?, "{}", world.hub.log());
    settled_without_lost_writes(&world.hub, 5).await?;

    world.hub.done("archive discard --yes").await?;
    world.search_files().await
}
