//! Computes the points of the dashboard's charts from two readings of the hub's Prometheus metrics.

use std::{collections::BTreeMap, time::Duration};

use serde::Serialize;

/// The metrics that the charts use, each summed over its other labels.
#[derive(Default)]
pub struct Reading {
    writes: f64,
    requests: f64,
    errors: f64,
    list_requests: f64,
    cache_misses: f64,
    bytes_from_hub: f64,
    bytes_from_readers: f64,
    watchers: f64,
    open_tasks: f64,
    log_records: f64,
    realtime_users: f64,
    /// The cumulative histogram of response times, by each bucket's upper bound in microseconds.
    latency: BTreeMap<u64, f64>,
}

/// One point of each chart. A value is absent if nothing happened from which it could be computed.
#[derive(Serialize)]
pub struct Sample {
    at_ms: u64,
    writes_per_s: f64,
    requests_per_s: f64,
    errors_per_s: f64,
    p99_ms: Option<f64>,
    watchers: f64,
    connected_peers: u64,
    open_tasks: f64,
    log_records: f64,
    realtime_users: f64,
    cache_hit_percent: Option<f64>,
    shared_percent: Option<f64>,
}

impl Reading {
    /// Reads Prometheus's text format. The labels that matter here contain neither commas nor quotes.
    pub fn parse(metrics: &str) -> Self {
        let mut reading = Self::default();
        for line in metrics.lines().filter(|line| !line.starts_with('#')) {
            let Some((series, value)) = line.rsplit_once(' ') else { continue };
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            reading.add(name, labels, value.parse().unwrap_or(0.0));
        }
        reading
    }

    fn add(&mut self, name: &str, labels: &str, value: f64) {
        let label = |key: &str| {
            let quoted = labels.split(',').find_map(|pair| pair.strip_prefix(key)?.strip_prefix('='));
            quoted.unwrap_or_default().trim_matches(['"', '}'])
        };
        match name.trim_end_matches("_bucket") {
            "loop_tasks_appended_total" => self.writes += value,
            "loop_windows_loaded_total" => self.cache_misses += value,
            "loop_http_watchers" => self.watchers += value,
            "loop_realtime_users" => self.realtime_users += value,
            "loop_held" if label("what") == "open_tasks" => self.open_tasks += value,
            "loop_held" if label("what") == "records" => self.log_records += value,
            "loop_assist_bytes_total" if label("source") == "hub" => self.bytes_from_hub += value,
            "loop_assist_bytes_total" if label("source") == "readers" => self.bytes_from_readers += value,
            "loop_http_requests_total" => {
                self.requests += value;
                if label("status") == "5xx" {
                    self.errors += value;
                }
                if matches!(label("endpoint"), "search_chat" | "fast_search_chat" | "watch") {
                    self.list_requests += value;
                }
            }
            // A response to `watch` lasts for as long as the chat is open.
            "loop_http_request_seconds" if label("endpoint") != "watch" => {
                let seconds = label("le").parse().unwrap_or(f64::INFINITY);
                *self.latency.entry((seconds * 1e6).round() as u64).or_default() += value;
            }
            _ => {}
        }
    }

    pub fn sample_since(&self, before: &Self, elapsed: Duration, at_ms: u64, connected_peers: u64) -> Sample {
        let increase = |counter: fn(&Self) -> f64| counter(self) - counter(before);
        let rate = |counter| (increase(counter) / elapsed.as_secs_f64() * 100.0).round() / 100.0;
        let lists = increase(|reading| reading.list_requests);
        let shared = increase(|reading| reading.bytes_from_readers);
        Sample {
            at_ms,
            writes_per_s: rate(|reading| reading.writes),
            requests_per_s: rate(|reading| reading.requests),
            errors_per_s: rate(|reading| reading.errors),
            p99_ms: self.p99_ms_since(before),
            watchers: self.watchers,
            connected_peers,
            open_tasks: self.open_tasks,
            log_records: self.log_records,
            realtime_users: self.realtime_users,
            cache_hit_percent: percent(lists - increase(|reading| reading.cache_misses), lists),
            shared_percent: percent(shared, shared + increase(|reading| reading.bytes_from_hub)),
        }
    }

    /// Returns the upper bound of the 99th percentile's bucket. As in Prometheus, the highest finite bound stands for infinity.
    fn p99_ms_since(&self, before: &Self) -> Option<f64> {
        let responses_within = |bound| self.latency[bound] - before.latency.get(bound).unwrap_or(&0.0);
        let mut bounds = self.latency.keys();
        let responses = responses_within(bounds.next_back()?);
        let highest = bounds.next_back()?;
        let bound = bounds.find(|bound| responses_within(*bound) >= 0.99 * responses).unwrap_or(highest);
        (responses > 0.0).then_some(*bound as f64 / 1000.0)
    }
}

fn percent(part: f64, whole: f64) -> Option<f64> {
    (whole > 0.0).then(|| (100.0 * part.max(0.0) / whole).round())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lists(fast: u32, all: u32, misses: u32) -> Reading {
        Reading::parse(&format!(
            r#"# HELP loop_http_request_seconds How long answers took.
loop_http_request_seconds_bucket{{endpoint="search_chat",le="0.01"}} {fast}
loop_http_request_seconds_bucket{{endpoint="search_chat",le="0.5"}} {all}
loop_http_request_seconds_bucket{{endpoint="search_chat",le="+Inf"}} {all}
loop_http_request_seconds_bucket{{endpoint="watch",le="+Inf"}} {all}0
loop_http_requests_total{{endpoint="search_chat",status="2xx"}} {all}
loop_windows_loaded_total {misses}"#
        ))
    }

    fn between(before: &Reading, after: &Reading) -> Sample {
        after.sample_since(before, Duration::from_secs(10), 0, 0)
    }

    #[test]
    fn a_sample_counts_only_the_requests_of_its_interval() {
        let before = lists(100, 100, 0);
        assert_eq!(between(&before, &lists(200, 200, 0)).p99_ms, Some(10.0));
        assert_eq!(between(&before, &lists(190, 200, 0)).p99_ms, Some(500.0));
        assert_eq!(between(&before, &before).p99_ms, None);

        let sample = serde_json::json!(between(&before, &lists(200, 200, 25)));
        assert_eq!(sample["requests_per_s"], 10.0);
        assert_eq!(sample["cache_hit_percent"], 75.0);
    }

    #[test]
    fn the_shared_part_leaves_out_what_browsers_had_cached() {
        let bytes = |hub: u32, readers: u32| {
            Reading::parse(&format!(
                r#"loop_assist_bytes_total{{source="hub"}} {hub}
loop_assist_bytes_total{{source="readers"}} {readers}
loop_assist_bytes_total{{source="kept"}} {hub}0"#
            ))
        };
        assert_eq!(between(&bytes(100, 100), &bytes(200, 400)).shared_percent, Some(75.0));
        assert_eq!(between(&bytes(100, 100), &bytes(100, 100)).shared_percent, None);
    }
}
