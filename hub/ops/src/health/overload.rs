//! Turns a hub's counts of refusals into sentences for its operator.
//!
//! An *episode* begins when the count of a resource grows, and ends when it has stood still for a minute.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::{
    overload::{Refusals, Resource},
    problems::{Kind, Urgency},
    time::spelt,
    v1,
};
use tokio::time::Instant;

/// Refused clients try again sooner than this, and a monitor that asks once a minute misses no episode.
const ENDS_AFTER: Duration = Duration::from_secs(60);
/// A lasting overload must not fill the disk with its log lines.
const LOG_EVERY: Duration = Duration::from_secs(10);
/// Fewer refusals are a short peak, for which nobody should be woken up.
const URGENT_FROM: u64 = 10;

/// The current episodes of one hub.
#[derive(Default)]
pub(super) struct Overload {
    pub connections_remedy: String,
    totals: [u64; Resource::ALL.len()],
    episodes: BTreeMap<Resource, Episode>,
}

struct Episode {
    refused: u64,
    first_at: Instant,
    last_at: Instant,
    /// When it was last logged, and with how many refusals.
    logged: Option<(Instant, u64)>,
}

impl Overload {
    pub fn problems(&mut self, refusals: &Refusals, now: Instant) -> Vec<v1::Problem> {
        self.update(refusals, now);
        let problem = |(resource, episode): (&Resource, &Episode)| {
            let text = episode.describe(*resource, &self.connections_remedy, now);
            let urgency = if episode.refused >= URGENT_FROM { Urgency::Urgent } else { Urgency::NotUrgent };
            Kind::Overload.problem(text).about(resource.label()).with_urgency(urgency)
        };
        self.episodes.iter().map(problem).collect()
    }

    /// Returns a line for each episode that has begun, or has grown since its last line a while ago.
    pub fn log_lines(&mut self, refusals: &Refusals, now: Instant) -> Vec<String> {
        self.update(refusals, now);
        let mut lines = Vec::new();
        for (resource, episode) in &mut self.episodes {
            if episode.logged.is_none_or(|(at, refused)| refused < episode.refused && now - at >= LOG_EVERY) {
                episode.logged = Some((now, episode.refused));
                lines.push(episode.describe(*resource, &self.connections_remedy, now));
            }
        }
        lines
    }

    fn update(&mut self, refusals: &Refusals, now: Instant) {
        self.episodes.retain(|_, episode| now - episode.last_at < ENDS_AFTER);
        for (&resource, known) in Resource::ALL.iter().zip(&mut self.totals) {
            let total = refusals.total(resource);
            if total > *known {
                let new = Episode { refused: 0, first_at: now, last_at: now, logged: None };
                let episode = self.episodes.entry(resource).or_insert(new);
                episode.refused += total - *known;
                episode.last_at = now;
                *known = total;
            }
        }
    }
}

impl Episode {
    fn describe(&self, resource: Resource, connections_remedy: &str, now: Instant) -> String {
        let (effect, remedy) = explain(resource, connections_remedy);
        let times = if self.refused == 1 { "once".to_owned() } else { format!("{} times", self.refused) };
        // The first refusal came up to a second before it was noticed.
        let period = spelt(Duration::from_secs((now - self.first_at).as_secs() + 1));
        format!("{effect} {times} in the last {period}: {remedy}")
    }
}

/// Returns what happens for lack of a resource, and the cause with its remedy.
const fn explain(resource: Resource, connections_remedy: &str) -> (&str, &str) {
    match resource {
        Resource::Connections => ("visitors were turned away", connections_remedy),
        Resource::RealtimeSessions => ("Socket.IO clients were turned away", connections_remedy),
        Resource::PeerConnections => (
            "peers were turned away",
            "their port has no connections left; add a hub, or raise the limit of open files if it is below 17,000",
        ),
        Resource::InternalConnections => (
            "operators or other hubs were turned away",
            "their port has no connections left; close dashboards and programs that keep some open",
        ),
        Resource::Sockets => (
            "accepting connections has failed",
            "the machine may be out of open files or memory; the hub's log has the system's error",
        ),
        Resource::Requests => (
            "requests were refused",
            "too many are being answered at once; look for slow peers (`hubctl limits`), or add a hub",
        ),
        Resource::Buffers => (
            "requests were refused or cut off",
            "the memory for requests and unread responses is used up; raise --memory-mib, or add a hub",
        ),
        Resource::Memory => (
            "writers were told to wait",
            "a hub is close to its memory budget; give it more memory and a higher --memory-mib",
        ),
        Resource::Writes => (
            "writes were refused",
            "too many wait for the log or for peers; check the hubs' disks (`hubctl hub list`) and `hubctl peers`",
        ),
        Resource::Logins => {
            ("logins were refused", "too many passwords wait to be checked; add a hub if this lasts")
        }
        Resource::Uploads => (
            "uploads were refused",
            "the hub cannot scale so many images at once; give it more processors and --memory-mib, or add a hub",
        ),
        Resource::Files => (
            "requests for files were refused",
            "too many are being fetched from peers; look for slow peers (`hubctl limits`), or raise --memory-mib for a larger cache",
        ),
        Resource::History => {
            ("searches were cut short or downloads refused", "too many run at once; add a hub if this lasts")
        }
        Resource::RealtimeMessages => (
            "Socket.IO messages were refused",
            "too many wait to be delivered; check the links between the servers, or have clients send more slowly",
        ),
        Resource::DeviceConnections => {
            ("devices were turned away", "the hub's directory of devices is full (`hubctl device list`)")
        }
        Resource::DevicePapers => (
            "papers were not listed",
            "the directory of papers is full; make room with `hubctl device delist` or `hubctl device ban`",
        ),
        Resource::DeviceRelay => {
            ("data between devices was not relayed", "the relay's memory is used up; raise --memory-mib")
        }
        Resource::Mail => {
            ("mails were not sent", "too many wait for the mail server or for offline peers; check both")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_overload_is_reported_while_it_lasts_and_logged_only_when_it_grows() {
        let refusals = Refusals::default();
        let mut overload = Overload::default();
        let start = Instant::now();

        for (second, refused, expected, is_logged) in [
            (0, 0, None, false),
            (1, 1, Some(("away once", false)), true),
            (2, 792, Some(("away 793 times", true)), false),
            (11, 0, Some(("away 793 times", true)), true),
            (61, 0, Some(("away 793 times", true)), false),
            (62, 0, None, false),
            (63, 2, Some(("away 2 times", false)), true),
        ] {
            let now = start + Duration::from_secs(second);
            refusals.add(Resource::Connections, refused);
            let problems = overload.problems(&refusals, now);
            assert_eq!(problems.len(), usize::from(expected.is_some()), "{second}");
            if let Some((words, is_urgent)) = expected {
                assert!(problems[0].text.contains(words), "{}", problems[0].text);
                assert_eq!(problems[0].is_urgent(), is_urgent, "{second}");
            }
            assert_eq!(overload.log_lines(&refusals, now).len(), usize::from(is_logged), "{second}");
        }
    }
}
