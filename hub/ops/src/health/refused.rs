//! What status says of the peers that this hub turns away.
//!
//! Only a peer that is ahead of the log is a problem, because it shows that this server may be outdated. The others are notes: the
//! operator has wanted them refused, or any stranger can cause them.

use loop_hub_fleet::mesh::refused::{Cause, Refusal};
use loop_proto::{time::spelt, v1};

use super::{problems::NamedPeer, seen::Health};

/// So many refusals of one cause are spelt out. The log has the others.
const NAMED_MAX: usize = 5;

const IF_AHEAD: &str = "If another server has replaced this one, stop this one. If that was only a trial, remove the peer \
                        (`hubctl peer remove`), run `loop-peer reset-identity` there, and invite it again";

impl Health {
    pub(super) fn add_refused(&self, report: &mut v1::HealthReport) {
        let mut refusals = self.mesh.presence.refused.recent();
        refusals.retain(|refusal| self.still_holds(refusal));
        for alike in refusals.chunk_by(|one, next| one.cause == next.cause) {
            let mut named: Vec<String> =
                alike.iter().take(NAMED_MAX).map(|refusal| self.describe_refusal(refusal)).collect();
            if alike.len() > NAMED_MAX {
                named.push(format!("The hub's log names {} more", alike.len() - NAMED_MAX));
            }

            let text = named.join(". ");
            if alike[0].cause == Cause::Ahead {
                report.problems.push(format!("{text}. {IF_AHEAD}"));
                report.not_urgent += 1;
            } else {
                report.notes.push(text);
            }
        }
    }

    /// A refusal is over when another hub has let the peer in, or the operator has dealt with it.
    fn still_holds(&self, refusal: &Refusal) -> bool {
        let Some(peer) = refusal.peer else { return true };
        let is_unwanted = self.log.read(|state| state.unwanted(peer).is_some());
        match refusal.cause {
            Cause::Ahead | Cause::Limit => !is_unwanted && self.mesh.presence.find(peer).is_none(),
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
