//! Finds the failures of webhooks and of Web Push that the operator must hear of. Pure.
//!
//! It reads the replicated log of deliveries, so a new leader gives the same answer. A receiver's owner sees its other failures.

use std::time::Duration;

use loop_hub_consensus::duties::Failure;
use loop_proto::{problems::Urgency, sites::Scope};
use loop_raft_store::machine::sites::{Destination, Queue, Sites};
use tokio::time::Instant;
use url::Url;

use super::{deliveries, providers::is_at};
use crate::push;

const KEPT_MS_MAX: usize = 300_000;
const APPLE: &str = "push.apple.com";
/// Anybody can subscribe an address that never answers, so only the browser makers' services count as unreachable.
const SERVICES: [&str; 4] = [APPLE, "fcm.googleapis.com", "push.services.mozilla.com", "notify.windows.com"];

/// A failed test or a stalled webhook is reported for so long after the last attempt.
const FAILURES_SHOWN_S: u64 = 86_400;

/// Finding a problem may take a look at every site, so a result is kept for a millisecond per site.
#[derive(Default)]
pub(super) struct DeliveryHealth {
    failure: Option<Failure>,
    kept_until: Option<Instant>,
}

impl DeliveryHealth {
    /// Judges the deliveries of all sites. `base_url` is the hub's configured address.
    pub fn outcome(
        &mut self,
        sites: &Sites,
        base_url: &str,
        now_s: u64,
        now: Instant,
    ) -> Result<(), Failure> {
        if self.kept_until.is_none_or(|until| now >= until) {
            let of_push =
                push_problem(sites, base_url).map(|sentence| Failure::alarm(Urgency::Urgent, sentence));
            let of_webhooks =
                || webhook_problem(sites, now_s).map(|sentence| Failure::alarm(Urgency::NotUrgent, sentence));
            self.failure = of_push.or_else(of_webhooks);
            self.kept_until = Some(now + Duration::from_millis(sites.all().take(KEPT_MS_MAX).count() as u64));
        }
        self.failure.clone().map_or(Ok(()), Err)
    }
}

/// A webhook that has stalled, or has failed its test, is the server's problem only if no other one has taken anything since.
fn webhook_problem(sites: &Sites, now_s: u64) -> Option<String> {
    let mut delivered_at_s = None;
    let mut failed = None;
    for site in sites.all() {
        for hook in sites.site(site).iter().flat_map(|record| &record.webhooks).filter(|hook| !hook.is_off) {
            let delivered = deliveries::attempts(sites, site, hook.id).rfind(|attempt| attempt.delivered);
            delivered_at_s = delivered_at_s.max(delivered.map(|attempt| attempt.at_s));
            failed = failed.max(failing_since(sites, site, hook.id, now_s));
        }
    }
    let (since_s, why) = failed?;
    // The owner chooses the receiver, whose answer may be a part of this, so it is quoted. A site's id is a secret.
    delivered_at_s.is_none_or(|at_s| at_s < since_s).then(|| {
        format!(
            "no webhook is delivered: the latest one to fail says {why:?}. Its site's owner can correct it and test it again. If it works from \
             other machines, check that the hubs can resolve its name and connect to it"
        )
    })
}

/// Returns since when and why a webhook fails, if its last attempt was a test or it has stalled.
fn failing_since(sites: &Sites, site: Scope, id: u32, now_s: u64) -> Option<(u64, &str)> {
    let last = deliveries::attempts(sites, site, id).next_back()?;
    if last.delivered || last.at_s + FAILURES_SHOWN_S <= now_s {
        return None;
    }
    let stalled_since_s = deliveries::stalls_at_s(sites, site, id).filter(|at_s| *at_s <= now_s);
    let since_s = stalled_since_s.or((last.r#type == "test").then_some(last.at_s + 1))?;
    Some((since_s, &last.outcome))
}

fn push_problem(sites: &Sites, base_url: &str) -> Option<String> {
    if push::public_https(base_url).is_none() && lacks_contact(sites) {
        return Some(
            "push notifications fail, because their service wants this server's public address, and the hub knows none: \
             set --public-url"
                .to_owned(),
        );
    }
    let (since_s, why) = sites.queues().filter_map(|(queue, _)| unreachable(sites, queue)).max()?;
    let has_answered_since = sites.all().any(|site| {
        let mut attempts =
            sites.subscriptions(site).flat_map(|device| deliveries::attempts(sites, site, device.id));
        attempts.any(|attempt| attempt.at_s >= since_s && has_status(&attempt.outcome))
    });
    (!has_answered_since).then(|| {
        format!("no push notification leaves, because no push service can be reached ({why}): let every hub resolve public names and connect to port 443")
    })
}

/// Returns whether a site's tokens name no sender, although one of its push services needs that.
fn lacks_contact(sites: &Sites) -> bool {
    sites.all().any(|site| {
        let needs_contact = sites.subscriptions(site).any(|device| {
            let mut attempts = deliveries::attempts(sites, site, device.id);
            is_at(&device.endpoint, &[APPLE])
                || attempts.any(|one| matches!(one.outcome.get(..3), Some("401" | "403")))
        });
        needs_contact && push::contact(sites, site, "").is_none()
    })
}

/// Returns since when and why a device's notifications wait, if its service has long been out of reach.
fn unreachable(sites: &Sites, queue: Queue) -> Option<(u64, &str)> {
    let Destination::Push(id) = queue.to else { return None };
    let device = sites.subscription(queue.site, id)?;
    let last = deliveries::attempts(sites, queue.site, id).next_back()?;
    let since_s = deliveries::waiting_since_s(sites, queue, id)?;
    let is_lasting = last.at_s >= since_s + deliveries::STALLED_AFTER_S;
    (is_lasting && !has_status(&last.outcome) && is_known_service(&device.endpoint))
        .then_some((since_s, last.outcome.as_str()))
}

fn is_known_service(endpoint: &str) -> bool {
    is_at(endpoint, &SERVICES)
        && Url::parse(endpoint).is_ok_and(|url| url.port_or_known_default() == Some(443))
}

fn has_status(outcome: &str) -> bool {
    outcome.starts_with(|first: char| first.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::{self, Topic};
    use loop_raft_store::machine::sites::{Entry, Value};

    use super::*;
    use crate::webhooks::deliveries::tests::{Group, SITE};

    #[test]
    #[rustfmt::skip]
    fn the_operator_hears_only_of_what_they_can_mend() {
        for (service, hub, outcome, waited_s, advice) in [
            ("web.push.apple.com", "localhost",   "503",       0,   Some("--public-url")),
            ("push.example",       "localhost",   "403",       0,   Some("--public-url")),
            ("web.push.apple.com", "hub.example", "403",       0,   None),
            ("fcm.googleapis.com", "localhost",   "no answer", 60,  None),
            ("fcm.googleapis.com", "localhost",   "no answer", 900, Some("port 443")),
            ("fcm.googleapis.com", "localhost",   "503",       900, None),
            ("push.apple.com:81",  "hub.example", "no answer", 900, None),
            ("push.example",       "localhost",   "no answer", 900, None),
        ] {
            let mut group = Group::new();
            let mut health = DeliveryHealth::default();
            let mut ask = |group: &Group, at| health.outcome(group.state.sites(), &format!("https://{hub}"), group.now_s, at).err().map(|failure| format!("{failure:?}"));
            let now = Instant::now();
            assert_eq!(ask(&group, now), None);

            let user_id = group.state.owner_of(SITE).unwrap();
            let device = v1::PushSubscription { id: 2, user_id, endpoint: format!("https://{service}/a"), ..Default::default() };
            group.change(&[Entry::of(SITE, Value::Push(Box::new(device)))], &[]);
            let event = group.queue(Destination::Push(2), Topic::Private);
            group.attempt(waited_s, 2, &event, outcome);

            assert_eq!(ask(&group, now), None, "the last result is kept");
            let problem = ask(&group, now + Duration::from_secs(1));
            assert_eq!(problem.is_some(), advice.is_some(), "{service} {outcome}: {problem:?}");
            assert!(problem.unwrap_or_default().contains(advice.unwrap_or_default()), "{service} {outcome}");
        }
    }

    #[test]
    fn a_webhook_that_fails_is_reported_unless_another_one_has_worked_since() {
        let mut group = Group::new();
        let webhooks = [1, 2].map(|id| v1::Webhook { id, ..Default::default() }).into();
        let record = v1::SiteRecord { webhooks, ..group.state.sites().site(SITE).unwrap().clone() };
        group.change(&[Entry::of(SITE, Value::Site(Box::new(record)))], &[]);
        let is_reported = |group: &Group| webhook_problem(group.state.sites(), group.now_s).is_some();

        let event = group.queue(Destination::Webhook(1), Topic::Private);
        group.attempt(60, 1, &event, "no answer");
        assert!(!is_reported(&group), "its receiver may be restarting");
        group.attempt(deliveries::STALLED_AFTER_S, 1, &event, "no answer");
        assert!(is_reported(&group));

        let other = group.queue(Destination::Webhook(2), Topic::Private);
        group.attempt(1, 2, &other, "200");
        assert!(!is_reported(&group));

        let test = group.queue(Destination::Test(2), Topic::Unspecified);
        group.attempt(1, 2, &test, "500");
        assert!(is_reported(&group));
    }
}
