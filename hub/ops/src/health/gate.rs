//! Reports that this hub serves nobody, because its cluster's feature level is too low.

use loop_proto::problems::{Extent, Kind, Request};
use metrics::gauge;

use super::{findings::Report, problems::Facts, seen::Health};

const AWAITS_HUBS: &str = "this hub serves nobody until most hubs run version 1.0.0 or later, and one of those leads. A cluster that is \
                           older than 1.0.0 is upgraded with all hubs stopped: stop and upgrade those that `hubctl hub list` shows \
                           with an older version";

impl Health {
    /// A hub that has no leader, or is behind, cannot know the cluster's level. It reports those problems instead.
    pub(super) fn add_gate(&self, report: &mut Report, facts: &Facts) {
        if self.log.has_served_level() {
            return;
        }
        report.health.ready = false;
        gauge!("loop_ready").set(0.0);
        if facts.quorum && facts.current {
            report.add([Kind::AwaitsHubs.problem(AWAITS_HUBS)]);
            report.refuse(Request::ALL.iter().map(|request| request.refused(Extent::All, Kind::AwaitsHubs)));
        }
    }
}
