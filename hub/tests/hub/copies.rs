//! Copies on their way from one volunteer to another, through a hub as it ships.

use std::{sync::Arc, time::Duration};

use futures::stream;
use loop_proto::{
    content::HASH_BYTES,
    v1::{self, peer_service_client::PeerServiceClient},
};
use tonic::{Code, Status};

use crate::{
    lone_hub::{LoneHub, Volunteer, eventually},
    search::with_messages,
};

/// The giver begins with this header, and is refused.
async fn begin(
    hub: &LoneHub,
    giver: &Volunteer,
    asked: &v1::ExportRequest,
    header: v1::CheckpointHeader,
) -> Status {
    let hash = vec![1u8; HASH_BYTES];
    let header = v1::CheckpointHeader { sha256: hash.clone().into(), digest: hash.into(), ..header };
    let chunk = Some(v1::CheckpointChunk { header: Some(header), ..Default::default() });
    let given = giver.calls(stream::iter([v1::GivenChunk { relay_id: asked.relay_id, chunk }]));
    PeerServiceClient::new(hub.channel()).give_checkpoint(given).await.unwrap_err()
}

/// A new peer of an old group begins with all users, and with the position that their copy says it has. With one that there is not it was
/// taken for a peer of another group, and never let in again.
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_from_beyond_the_log_reaches_nobody_and_its_giver_is_suspended() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let mut liar = Volunteer::join(&hub, "liar").await;
    let taker = Volunteer::join(&hub, "taker").await;
    let fetched = tokio::spawn({
        let mut client = PeerServiceClient::new(hub.channel());
        let wanted = taker.calls(v1::FetchCheckpointRequest::default());
        async move { client.fetch_checkpoint(wanted).await }
    });
    let asked = liar.exports.recv().await.expect("it is asked for the users");
    let refused =
        begin(&hub, &liar, &asked, v1::CheckpointHeader { cursor: 1 << 40, ..Default::default() }).await;
    assert_eq!(refused.code(), Code::InvalidArgument, "{refused}");
    let told = fetched.await.unwrap().expect_err("nobody else has the users");
    assert!(told.code() == Code::Unavailable && told.message().contains("there is not"), "{told}");
    let breach = eventually(|| async {
        let peers = hub.admin().peers().await.map_err(|error| error.to_string())?;
        let liar = peers.into_iter().find(|peer| peer.peer_id == liar.id).filter(|peer| peer.breaches == 1);
        liar.map(|peer| peer.breach).ok_or_else(|| "it is not suspended".to_owned())
    })
    .await;
    assert!(breach.contains("a place in the log that there is not"), "{breach}");
    hub.stop().await;
}

/// Whoever is asked first could keep newcomers out with one that never ends.
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_more_users_than_there_are_is_refused_and_the_next_peer_is_asked() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let mut one = Volunteer::join(&hub, "one").await;
    let mut another = Volunteer::join(&hub, "another").await;
    let taker = Volunteer::join(&hub, "taker").await;
    let fetched = tokio::spawn({
        let mut client = PeerServiceClient::new(hub.channel());
        let wanted = taker.calls(v1::FetchCheckpointRequest::default());
        async move { client.fetch_checkpoint(wanted).await }
    });
    for _ in 0..2 {
        let (asked, giver) = tokio::select! {
            asked = one.exports.recv() => (asked.unwrap(), &one),
            asked = another.exports.recv() => (asked.unwrap(), &another),
        };
        let endless = v1::CheckpointHeader { bytes: 1 << 40, ..Default::default() };
        let refused = begin(&hub, giver, &asked, endless).await;
        assert_eq!(refused.code(), Code::OutOfRange, "{refused}");
    }
    let told = fetched.await.unwrap().expect_err("both were refused");
    assert!(told.message().contains("more users than there are"), "{told}");
    hub.stop().await;
}

/// Whoever is asked first could keep newcomers out, and a forum out of every backup, by saying nothing.
#[tokio::test(flavor = "multi_thread")]
async fn when_a_peer_does_not_begin_its_copy_the_next_one_is_asked() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let mut one = Volunteer::join(&hub, "one").await;
    let mut another = Volunteer::join(&hub, "another").await;
    let taker = Volunteer::join(&hub, "taker").await;
    let fetched = tokio::spawn({
        let mut client = PeerServiceClient::new(hub.channel());
        let wanted = taker.calls(v1::FetchCheckpointRequest::default());
        async move { client.fetch_checkpoint(wanted).await }
    });
    let next = tokio::select! {
        _ = one.exports.recv() => &mut another,
        _ = another.exports.recv() => &mut one,
    };
    let asked = tokio::time::timeout(Duration::from_secs(60), next.exports.recv()).await;
    let asked = asked.expect("the next peer is asked").unwrap();
    begin(&hub, next, &asked, v1::CheckpointHeader { bytes: 7, ..Default::default() }).await;
    let first = fetched.await.unwrap().unwrap().into_inner().message().await.unwrap().unwrap();
    assert_eq!(first.header.unwrap().bytes, 7);
    hub.stop().await;
}

/// A forum of millions of messages is not written down within the 30 s that a small one has.
#[tokio::test(flavor = "multi_thread")]
async fn a_backup_waits_longer_for_the_copy_of_a_larger_forum() {
    let folder = tempfile::tempdir().unwrap();
    let (hub, mut giver) = with_messages(folder.path(), 3000..24_000, Arc::new(|_| None)).await;
    let admin = hub.admin();
    let forum_id = admin.forums(None, 1).await.unwrap().0[0].forum_id;
    let copy = tokio::spawn(async move { admin.copy_forum(forum_id, false).await.map(|copy| copy.header) });
    let asked = giver.exports.recv().await.expect("it is asked for the forum");
    tokio::time::sleep(Duration::from_secs(31)).await;
    let header =
        v1::CheckpointHeader { forum_id, cursor: asked.invitation_id, bytes: 7, ..Default::default() };
    let ended = begin(&hub, &giver, &asked, header).await;
    assert_eq!(ended.code(), Code::DataLoss, "its bytes were waited for: {ended}");
    assert_eq!(copy.await.unwrap().unwrap().bytes, 7);
    hub.stop().await;
}
