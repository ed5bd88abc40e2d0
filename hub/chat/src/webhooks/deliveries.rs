//! The log of a webhook's newest deliveries, as entries of the table of sites.

use std::sync::Arc;

use loop_proto::{ids::HubTime, sites::Scope, v1};
use loop_raft_store::machine::sites::{Entry, Key, Kind, Sites, Value};

const LOGGED_MAX: usize = 50;
const KEPT_S: u64 = 30 * 86_400;

fn key(site: Scope, webhook: u32, number: u128) -> Key {
    Key::new(site, Kind::Delivery, u128::from(webhook) << 96 | number)
}

/// The oldest first.
pub(crate) fn log_of(
    sites: &Sites,
    site: Scope,
    webhook: u32,
) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
    sites.between(key(site, webhook, 0), key(site, webhook, u128::MAX >> 32))
}

/// The entries for these attempts, and the old ones that make room for them.
pub(super) fn logged(
    sites: &Sites,
    (site, webhook): (Scope, u32),
    attempts: Vec<v1::WebhookDelivery>,
    now: HubTime,
) -> (Vec<Entry>, Vec<Arc<Entry>>) {
    let old =
        log_of(sites, site, webhook).rev().skip(LOGGED_MAX.saturating_sub(attempts.len())).cloned().collect();
    let entry = |(at, attempt): (u128, _)| {
        let id = key(site, webhook, u128::from(now.0) << 32 | at).id;
        Entry::new(site, id, Value::Delivery(attempt)).until(now.seconds() + KEPT_S)
    };
    ((0..).zip(attempts).map(entry).collect(), old)
}
