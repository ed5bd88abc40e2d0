//! The peers' gRPC service behind its guard.

use loop_net::{channel::MESSAGE_BYTES_MAX, secret::Secret};
use loop_proto::v1::peer_service_server::PeerServiceServer;
use tonic::service::Routes;

use super::{context::PeersContext, guard::PeerGuard, service::PeerGrpc};

/// Adds the service, for at most `connections_max` connections.
pub fn mount(
    routes: Routes,
    cx: PeersContext,
    join_token: Option<&Secret>,
    connections_max: usize,
) -> Routes {
    let log = cx.log.clone();
    let presence = cx.mesh.presence.clone();
    let server = PeerServiceServer::new(PeerGrpc { cx })
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    routes.add_service(PeerGuard::new(server, log, presence, join_token, connections_max))
}
