//! Test fixtures: the mesh of a single hub, and scripted peers connected to it.

use std::time::Duration;

use futures::StreamExt;
use loop_hub_consensus::group::Group;
use loop_net::{group_secret::AttachSecret, io::Io, queue::Queue};
use loop_proto::{
    ids::PeerId,
    v1::{self, hub_to_peer},
};
use loop_realtime::Settings;
use tokio::time::sleep;

use super::{Mesh, connection::PeerConnection};

/// That of a hub without others.
pub fn lone_mesh() -> Mesh {
    let own = v1::HubNode { node_id: 1, ..Default::default() };
    let group = Group::new(own, None, Io::system(), AttachSecret::new(None));
    Mesh::new(group, Settings::new(1, 1, 16))
}

/// Connects a peer that says to each question what `reply` gives, if that gives anything.
pub fn connect(
    mesh: &Mesh,
    number: u32,
    reply: impl Fn(&v1::RowsRequest) -> Option<v1::RowsReply> + Send + 'static,
) -> PeerId {
    connect_slowly(mesh, number, Duration::ZERO, reply)
}

/// The same, whose answers take so long.
pub fn connect_slowly(
    mesh: &Mesh,
    number: u32,
    takes: Duration,
    reply: impl Fn(&v1::RowsRequest) -> Option<v1::RowsReply> + Send + 'static,
) -> PeerId {
    connect_with(mesh, number, &v1::Hello::default(), takes, reply)
}

/// The same for a peer that has said `hello`.
pub fn connect_with(
    mesh: &Mesh,
    number: u32,
    hello: &v1::Hello,
    takes: Duration,
    reply: impl Fn(&v1::RowsRequest) -> Option<v1::RowsReply> + Send + 'static,
) -> PeerId {
    let peer = PeerId::new(number).unwrap();
    let (outgoing, mut sent) = Queue::new(256, 256);
    let serial = mesh.presence.next_serial();
    let connection = PeerConnection::new(peer, serial, hello, 0, None, outgoing);
    connection.was_greeted();
    mesh.presence.register(connection.clone());
    tokio::spawn(async move {
        while let Some(v1::HubToPeer { kind }) = sent.next().await {
            let Some(hub_to_peer::Kind::Rows(asked)) = kind else { continue };
            let Some(said) = reply(&asked) else { continue };
            if !takes.is_zero() {
                sleep(takes).await;
            }
            connection.replied(v1::RowsReply { id: asked.id, ..said });
        }
    });
    peer
}
