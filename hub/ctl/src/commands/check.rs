//! `hubctl check`: has all copies and the hubs' own files checked.

use std::{
    collections::BTreeSet,
    io::{Read, Write},
};

use loop_admin::AdminError;
use loop_backup::check_with_peers;
use loop_proto::{
    problems::Kind,
    v1::{NoArguments, site_request::Action},
};

use super::environment::Run;
use crate::view::{CheckView, progress};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn check(&mut self) -> Result<(), AdminError> {
        let mut copies = check_with_peers(&self.admin, progress::in_items(self.is_watched())).await?;
        let damaged = copies.unrepaired_folders().map(|damaged| damaged.peer).collect();
        copies.untrusted = self.untrusted_among(damaged).await?;
        let hubs =
            progress::awaited("checking the hubs' files", self.is_watched(), self.admin.check_hubs()).await?;

        // No check can find out which settings a rebuilt anchor lacks, but its hub remembers that it may lack some.
        let problems = self.admin.diagnose(false).await?.diagnosis.unwrap_or_default().problems;
        let of_anchors = problems.into_iter().filter(|problem| problem.is(Kind::AnchorFailing));
        let view = CheckView::new(copies, hubs, of_anchors.map(|problem| problem.text).collect());
        self.print(&view)?;
        view.problem().map_or(Ok(()), Err)
    }

    /// Returns those of the peers that are neither anchors nor allowed to hold confined forums.
    async fn untrusted_among(&mut self, mut peers: BTreeSet<u32>) -> Result<BTreeSet<u32>, AdminError> {
        if peers.is_empty() {
            return Ok(peers);
        }
        let shown = self.ask_site("", "", Action::ShowConfinement(NoArguments {})).await?;
        let entrusted = shown.confinement.unwrap_or_default().entrusted;
        let anchors = self.admin.peers().await?.into_iter().filter(|peer| peer.anchor_of != 0);
        for trusted in anchors.map(|anchor| anchor.peer_id).chain(entrusted) {
            peers.remove(&trusted);
        }
        Ok(peers)
    }
}
