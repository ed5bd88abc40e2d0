//! What status says of the peers that this hub turns away.
//!
//! A peer that has lost its database is a problem. So is one that is ahead of the log, because this server may be outdated. The others
//! are notes: the operator has wanted them refused, their volunteers must upgrade them, or any stranger can cause them.

use loop_hub_fleet::mesh::refused::{Cause, Refusal};
use loop_proto::{problems::Kind, time::spelt, v1};
use loop_raft_store::machine::Peer;

use super::{findings::Report, problems::NamedPeer, seen::Health};

/// So many refusals of one cause are spelt out. The log has the others.
const NAMED_MAX: usize = 5;

const IF_AHEAD: &str = "If another server has replaced this one, stop this one. If that was only a trial, remove the peer \
                        (`hubctl peer remove`), run `loop-peer reset-identity` there, and invite it again";

const IF_NO_DATABASE: &str =
    "Its copies do not count. Ask its owner to read `loop-peer status`, or remove it (`hubctl peer remove`)";

impl Health {
    pub(super) fn add_refused(&self, report: &mut Report) {
        report.add(self.lost_databases());
        let mut refusals = self.mesh.presence.refused.recent();
        refusals.retain(|refusal| self.still_holds(refusal));
        for alike in refusals.chunk_by(|one, next| one.cause == next.cause) {
            let mut named: Vec<String> =
                alike.iter().take(NAMED_MAX).map(|refusal| self.describe_refusal(refusal)).collect();
            if alike.len() > NAMED_MAX {
                named.push(format!("The hub's log names {} more", alike.len() - NAMED_MAX));
            }

            let text = named.join(". ");
            let subject = alike[0].peer.map(|peer| peer.to_string()).unwrap_or_default();
            match alike[0].cause {
                // `lost_databases` has reported these peers.
                Cause::NoDatabase => {}
                Cause::Ahead => {
                    report.add([Kind::PeerAhead.problem(format!("{text}. {IF_AHEAD}")).about(subject)])
                }
                Cause::TooOld | Cause::Unwanted | Cause::Copy | Cause::Limit | Cause::Stranger => {
                    report.note([text])
                }
            }
        }
    }

    /// Reports the peers that have lost their database, also if they told another hub so, or this one before its restart.
    fn lost_databases(&self) -> Option<v1::Problem> {
        self.log.read(|state| {
            let mut peers = self.mesh.presence.without_database(state);
            peers.retain(|peer| state.unwanted(*peer).is_none());
            let subject = peers.first()?.to_string();
            let describe = |peer: &Peer| {
                format!(
                    "{} has said that its database is gone from its data folder",
                    NamedPeer(peer.id, peer.name.clone())
                )
            };
            let mut named: Vec<String> =
                peers.iter().take(NAMED_MAX).filter_map(|peer| state.peer(*peer)).map(describe).collect();
            if peers.len() > NAMED_MAX {
                named.push(format!("So have {} more", peers.len() - NAMED_MAX));
            }
            let text = named.join(". ");
            Some(Kind::PeerWithoutDatabase.problem(format!("{text}. {IF_NO_DATABASE}")).about(subject))
        })
    }

    /// A refusal is over when another hub has let the peer in, or the operator has dealt with it.
    fn still_holds(&self, refusal: &Refusal) -> bool {
        let Some(peer) = refusal.peer else { return true };
        let is_unwanted = self.log.read(|state| state.unwanted(peer).is_some());
        match refusal.cause {
            Cause::NoDatabase | Cause::Ahead | Cause::TooOld | Cause::Limit => {
                !is_unwanted && self.mesh.presence.find(peer).is_none()
            }
            Cause::Unwanted => is_unwanted,
            Cause::Copy | Cause::Stranger => true,
        }
    }

    fn describe_refusal(&self, refusal: &Refusal) -> String {
        let who = match refusal.peer {
            None => "a machine that wants to be a peer".to_owned(),
            Some(peer) if refusal.cause == Cause::Stranger => format!("a machine that claims to be {peer}"),
            Some(peer) => {
                let name = self.log.read(|state| state.peer(peer).map(|peer| peer.name.clone()));
                NamedPeer(peer, name.unwrap_or_default()).to_string()
            }
        };
        format!("{who} was refused {} ago: {}", spelt(refusal.at.elapsed()), refusal.reason)
    }
}
