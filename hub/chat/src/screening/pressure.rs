//! Which sites are being flooded through this hub. Soft state.
//!
//! The log limits what newcomers publish. This keeps a flood from also taking each token as that limit refills.

use std::time::Duration;

use loop_net::buckets::{Buckets, Pace};
use loop_proto::sites::Scope;

const SITES_MAX: usize = 65_536;
const PACE: Pace = Pace { burst: 10, every: Duration::from_secs(1) };

/// Counts, for each site, the messages that its budget has turned away, and its newcomers' typing notices.
pub struct Pressure {
    turned_away: Buckets<Scope>,
    typing: Buckets<Scope>,
}

impl Default for Pressure {
    fn default() -> Self {
        Self { turned_away: Buckets::new(SITES_MAX), typing: Buckets::new(SITES_MAX) }
    }
}

impl Pressure {
    /// Whether more than one message a second has lately been turned away.
    pub(super) fn is_high(&self, site: Scope) -> bool {
        self.turned_away.look(PACE.burst / 2, &[(site, PACE)]).is_err()
    }

    pub(super) fn turn_away(&self, site: Scope) {
        // An empty bucket says the same as an overdrawn one.
        let _ = self.turned_away.take(1, &[(site, PACE)]);
    }

    /// Whether others are shown that one more newcomer types.
    pub(super) fn allows_typing(&self, site: Scope) -> bool {
        !self.is_high(site) && self.typing.take(1, &[(site, PACE)]).is_ok()
    }
}
