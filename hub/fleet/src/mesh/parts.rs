//! The parts of the mesh, for services that use several of them.

use std::{sync::Arc, time::Duration};

use loop_hub_consensus::group::Group;
use loop_proto::{ids::PeerId, v1};
use loop_realtime::{Door, Realtime, Settings};

use super::{
    audits::Audits,
    company::Company,
    links::Links,
    presence::{PeerLocation, Presence},
    traffic::Traffic,
    ways::Ways,
};
use crate::breaches::Evidence;

/// This hub's view of the others and of all peers. Cheap to clone.
#[derive(Clone)]
pub struct Mesh {
    /// The hubs and the channels to them.
    pub group: Arc<Group>,
    /// Streams to the other hubs.
    pub links: Links,
    /// Who is connected where.
    pub presence: Arc<Presence>,
    /// How much forums and peers have to do.
    pub traffic: Arc<Traffic>,
    /// How many browsers show which forum.
    pub company: Arc<Company>,
    /// Listeners for digests.
    pub audits: Audits,
    /// What peers have said that cannot be.
    pub evidence: Evidence,
    /// Socket.IO clients, here and on the other hubs.
    pub realtime: Arc<Realtime>,
    /// Where this hub's are served, and those whose requests other hubs pass on.
    pub door: Door,
}

impl Mesh {
    /// A hub that has not heard of anybody yet.
    pub fn new(group: Arc<Group>, realtime: Settings) -> Self {
        let links = Links::default();
        let realtime = Realtime::new(realtime, Arc::new(Ways::new(links.clone(), group.clone())));
        Self {
            group,
            door: Door::new(realtime.clone()),
            realtime,
            links,
            presence: Arc::default(),
            traffic: Arc::default(),
            company: Arc::default(),
            audits: Audits::default(),
            evidence: Evidence::default(),
        }
    }

    /// A peer's reply, wherever it is connected; `None`: it has gone, or its hub has.
    pub async fn ask_rows(
        &self,
        peer: PeerId,
        at: &PeerLocation,
        mut request: v1::RowsRequest,
    ) -> Option<v1::RowsReply> {
        match at {
            PeerLocation::Local(connection) => {
                match connection.rows_directly(&self.presence.direct_reads, &mut request).await {
                    Some(reply) => Some(reply),
                    None => connection.rows(request).await.ok(),
                }
            }
            PeerLocation::Remote { hub, .. } => self.links.ask_rows(*hub, peer.get(), request).await.ok(),
        }
    }

    /// The round trip from this hub to a peer, through the peer's hub.
    pub fn rtt_to(&self, at: &PeerLocation) -> Duration {
        at.rtt() + self.group.topology.rtt_to(at.hub(self.group.own_id())).unwrap_or_default()
    }
}
