//! The origins that sites list, for requests that name no site. A hub may have 100,000 sites, so it collects them only now and then.

use std::{collections::BTreeSet, time::Duration};

use loop_proto::sites::allows_origin;
use parking_lot::Mutex;
use tokio::time::Instant;

const KEPT_FOR: Duration = Duration::from_secs(5);

/// The last collection.
#[derive(Default)]
pub struct SiteOrigins(Mutex<Option<Collected>>);

struct Collected {
    at: Instant,
    exact: BTreeSet<String>,
    patterns: Vec<String>,
}

impl SiteOrigins {
    /// Whether an origin is among those that `collect` gives, or gave a moment ago.
    pub fn has(&self, origin: &str, collect: impl FnOnce() -> Vec<String>) -> bool {
        let mut last = self.0.lock();
        last.take_if(|last| last.at.elapsed() >= KEPT_FOR);
        let Collected { exact, patterns, .. } = last.get_or_insert_with(|| {
            let (patterns, exact): (Vec<_>, _) = collect().into_iter().partition(|one| one.contains('*'));
            let exact = exact.iter().map(|one| one.to_ascii_lowercase()).collect();
            Collected { at: Instant::now(), exact, patterns }
        });
        // To `allows_origin`, an empty list means all.
        exact.contains(origin) || (!patterns.is_empty() && allows_origin(patterns, origin))
    }
}
