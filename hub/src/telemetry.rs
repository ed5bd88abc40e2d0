//! What every metric of a hub means: the `# HELP` lines of `/metrics`. Whoever measures only names the metric.

use metrics::{counter, describe_counter, describe_gauge, describe_histogram};

/// Up to how many seconds something took that is counted in one bucket of a histogram: from a list out of memory to a picture that is made
/// smaller. Quantiles of several hubs can be told from buckets, and from nothing else.
pub const SECONDS: [f64; 13] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// A metric's kind, as Prometheus knows them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Counter,
    Gauge,
    Histogram,
}

use Kind::{Counter, Gauge, Histogram};

/// Every metric there is.
const METRICS: &[(Kind, &str, &str)] = &[
    (Gauge, "loop_leader", "1 if this hub leads the group and reaches a majority of it, else 0."),
    (
        Gauge,
        "loop_quorum",
        "1 if a leader with a majority of hubs has answered this hub within two election times and eight round trips, else 0.",
    ),
    (Gauge, "loop_ready", "1 if this hub would serve a read and a write now, as /readyz says, else 0."),
    (
        Gauge,
        "loop_problems",
        "Problems that hubctl status reports at this hub, by urgency: urgent, not_urgent.",
    ),
    (Gauge, "loop_problems_by_kind", "The same by kind and urgency. A kind appears when it first occurs."),
    (
        Gauge,
        "loop_requests_failing",
        "1 if some or all requests of this kind would fail now, by request: read, post, new_forum, conversation, image.",
    ),
    (
        Gauge,
        "loop_certificate_expiry_timestamp_seconds",
        "When the certificate that this hub shows to browsers expires, in Unix time; NaN if never.",
    ),
    (Gauge, "loop_archive_behind", "1 if the archive is on, and no peer has a current copy of it."),
    (
        Gauge,
        "loop_backup_age_seconds",
        "Time since the last verified backup was finished; NaN if none is known.",
    ),
    (Gauge, "loop_hubs", "Voting members of the group of hubs."),
    (Gauge, "loop_hubs_reachable", "Voting members this hub reaches, itself included."),
    (Gauge, "loop_committing", "1 if the group commits entries now, and this hub hears of it, else 0."),
    (Gauge, "loop_hubs_replicating", "Voting members whose disks the leader's entries reach now."),
    (Gauge, "loop_hubs_may_fail", "Voting members that can fail without stopping the group."),
    (
        Gauge,
        "loop_hub_rtt_seconds",
        "The shortest recent round trip from this hub to each hub; NaN without a link.",
    ),
    (
        Gauge,
        "loop_hub_lag_entries",
        "Entries of the log that each hub lacks, as the leader reports; NaN if unknown.",
    ),
    (
        Gauge,
        "loop_clock_ahead_seconds",
        "How far this hub's clock is ahead of most hubs' clocks, if it is off by 5 seconds or more, else 0.",
    ),
    (Gauge, "loop_disk_free_bytes", "What is free of the disk that this hub's data is on."),
    (
        Gauge,
        "loop_disk_short",
        "1 if this hub takes no new messages because it, or most hubs, are short of disk space, else 0.",
    ),
    (Gauge, "loop_peers", "Peers that ever joined and were not removed."),
    (Gauge, "loop_peers_connected", "Peers connected to any hub."),
    (
        Gauge,
        "loop_forums",
        "Forums by number of live copies: complete, serving, and on a connected peer. 0: only what is cached is served.",
    ),
    (Gauge, "loop_forums_with_gap", "Forums whose serving copies lack some of what was written."),
    (Gauge, "loop_forums_under_replicated", "Forums with fewer live copies than wanted."),
    (
        Gauge,
        "loop_forums_under_replicated_overdue",
        "Forums that have had fewer live copies than wanted for longer than --peer-grace-s.",
    ),
    (
        Gauge,
        "loop_forums_under_replicated_longest_seconds",
        "For how long the forum has had fewer live copies than wanted that has for longest; 0: none has.",
    ),
    (Gauge, "loop_memory_budget_bytes", "This hub's --memory-mib."),
    (
        Gauge,
        "loop_memory_pressure",
        "0: this hub has enough memory; 1: it shrinks its cache; 2: it slows writers; 3: it nearly stops them.",
    ),
    (Gauge, "loop_memory_state_bytes", "The memory of the replicated state, estimated."),
    (Gauge, "loop_memory_resident_bytes", "The memory of this hub's process."),
    (Gauge, "loop_held", "How much this hub keeps of what others decide the size of."),
    (Gauge, "loop_held_limit", "The most of it this hub may keep."),
    (Gauge, "loop_connections", "Open connections, by port: http, peers, hubs, operators."),
    (Gauge, "loop_http_requests_in_flight", "Requests of clients being answered."),
    (
        Counter,
        "loop_overload_refusals_total",
        "What was refused or dropped for lack of a shared resource, by resource.",
    ),
    (Gauge, "loop_http_watchers", "Browsers and programs that watch a forum."),
    (Counter, "loop_http_requests_total", "Answered requests, by endpoint and class of status."),
    (Histogram, "loop_http_request_seconds", "How long answers took, by endpoint."),
    (
        Counter,
        "loop_connections_turned_away_total",
        "Connections refused or ended because a port, or one address, had all it may have, by port.",
    ),
    (
        Counter,
        "loop_tasks_appended_total",
        "Tasks appended to the log while this hub followed it; what it caught up with is not counted.",
    ),
    (
        Counter,
        "loop_tasks_answered_total",
        "Answers committed to the log while this hub followed it; what it caught up with is not counted.",
    ),
    (
        Counter,
        "loop_writes_drafted_total",
        "Writes that this hub received and executed itself, in one round of Raft.",
    ),
    (
        Counter,
        "loop_writes_not_drafted_total",
        "Writes that this hub received and left to a peer, by reason.",
    ),
    (Counter, "loop_writes_denied_total", "Writes that a site has refused or held, by reason."),
    (
        Counter,
        "loop_windows_loaded_total",
        "Windows of forums begun with rows of a peer, because somebody looked.",
    ),
    (
        Counter,
        "loop_read_rounds_total",
        "Times the leader was asked what is agreed, for all reads that waited then.",
    ),
    (Counter, "loop_rows_asked_total", "Times a peer was asked for rows, for clients of this hub."),
    (Histogram, "loop_rows_seconds", "How long each peer took that was asked for rows."),
    (
        Counter,
        "loop_content_asked_total",
        "Times a peer was asked for a published file, for clients of this hub.",
    ),
    (Counter, "loop_rows_direct_total", "Pages that this hub has read from its own anchor by a direct call."),
    (Counter, "loop_rows_hedged_total", "Times a second peer was asked because the first one was slow."),
    (
        Counter,
        "loop_files_evicted_total",
        "Files that this hub has moved off peers that were short of space.",
    ),
    (Gauge, "loop_volunteer_only_bytes", "Size of the forums and files that no anchor holds."),
    (
        Counter,
        "loop_rows_unanswered_total",
        "Times a peer has not sent the rows it was asked for, or could not.",
    ),
    (
        Counter,
        "loop_rows_not_taken_total",
        "Times a peer has sent rows that break the rules; nobody was shown them.",
    ),
    (
        Counter,
        "loop_rows_compared_total",
        "Times rows of one peer were compared with those of another owner's peer.",
    ),
    (
        Counter,
        "loop_rows_against_log_total",
        "Times no peer had all messages that the hubs know, and clients were told that some are missing.",
    ),
    (
        Counter,
        "loop_peer_breaches_total",
        "Times a peer of this hub has said what cannot be: it is suspended, and hubctl peers names it.",
    ),
    (
        Counter,
        "loop_answers_refused_total",
        "Answers that came too late, twice, or from a peer that is not the forum's primary any more.",
    ),
    (
        Gauge,
        "loop_realtime_connections",
        "Socket.IO sessions, by Engine.IO protocol (3: clients 1.x, 2.x) and transport.",
    ),
    (Gauge, "loop_realtime_users", "Users of Socket.IO clients on all hubs, as this hub knows."),
    (
        Gauge,
        "loop_realtime_users_left_out",
        "Users for whom there was no room in the last list that clients were told.",
    ),
    (
        Counter,
        "loop_realtime_messages_total",
        "Instant messages from and to clients of this hub, and from and to other hubs.",
    ),
    (
        Counter,
        "loop_realtime_dropped_total",
        "Messages from or for Socket.IO clients that were dropped, by reason.",
    ),
    (Counter, "loop_realtime_lists_sent_total", "Lists of users handed to clients."),
    (
        Gauge,
        "loop_assist_connections",
        "Browsers that this hub introduces to others who look at the same forum.",
    ),
    (
        Counter,
        "loop_assist_bytes_total",
        "Bytes of pictures and films that browsers say they had, by source: hub, readers, kept from before.",
    ),
    (
        Counter,
        "loop_assist_refused_bytes_total",
        "Bytes of false files that browsers say they had from other readers and threw away.",
    ),
    (Counter, "loop_assist_stun_total", "STUN requests by outcome: answered, limited, malformed, unsent."),
    (Counter, "loop_assist_introduced_total", "Pairs of browsers that were told how to reach one another."),
    (Gauge, "loop_devices_online", "Academics' devices in this hub's directory."),
    (Counter, "loop_devices_relayed_bytes_total", "Sealed bytes passed on between academics' devices."),
    (Counter, "loop_relayed_bytes_total", "Bytes of copies of forums passed from peer to peer."),
    (Counter, "loop_spans_lost_total", "Spans of traces that the OpenTelemetry collector has not taken."),
    (Counter, "loop_mails_total", "Mails that were due, by kind and by what has become of them."),
    (Counter, "loop_webhook_attempts_total", "Attempts to deliver an event to a site's webhook, by outcome."),
    (Counter, "loop_push_attempts_total", "Attempts to push a notification to a device, by outcome."),
    (Gauge, "loop_projection_state", "1 for what this hub's rows in MySQL are, 0 for what they are not."),
    (Gauge, "loop_projection_lag_records", "Records this hub has applied that are not in its rows in MySQL."),
    (Counter, "loop_projection_batches_total", "Batches of changes written to this hub's rows in MySQL."),
    (Counter, "loop_projection_rows_total", "Rows written to MySQL, those of tables made anew included."),
    (Counter, "loop_projection_rebuilds_total", "Times all of this hub's rows in MySQL were made anew."),
    (
        Counter,
        "loop_projection_lookups_total",
        "Times MySQL was asked what a peer has missed, by outcome; without an answer the log is gone through.",
    ),
];

/// Tells whatever collects metrics in this process what they mean.
pub fn describe() {
    for (kind, name, help) in METRICS {
        match kind {
            Counter => describe_counter!(*name, *help),
            Gauge => describe_gauge!(*name, *help),
            Histogram => describe_histogram!(*name, *help),
        }
    }
    // An alert uses it, and Prometheus does not count the first value of a series as an increase.
    counter!("loop_peer_breaches_total").increment(0);
    counter!("loop_writes_denied_total", "reason" => "HELD").increment(0);
    // The share of drafted writes needs both series.
    counter!("loop_writes_drafted_total").increment(0);
    counter!("loop_writes_not_drafted_total", "reason" => "conflict").increment(0);
}

/// Beginnings of samples, each with the beginning that it has in release `e4db57e`.
const ALIASES: [(&str, &str); 6] = [
    ("loop_connections{port=\"http\"}", "loop_http_connections"),
    ("loop_connections_turned_away_total{port=\"http\"}", "loop_http_connections_turned_away_total"),
    ("loop_rows_hedged_total", "loop_reads_hedged_total"),
    ("loop_rows_unanswered_total", "loop_reads_unanswered_total"),
    ("loop_rows_seconds_sum", "loop_read_seconds_sum"),
    ("loop_rows_seconds_count", "loop_read_seconds_count"),
];

/// Appends a copy of each renamed sample under its former name.
pub fn with_aliases(metrics: &str) -> String {
    let mut text = metrics.to_owned();
    for (current, former) in ALIASES {
        for rest in metrics.lines().filter_map(|line| line.strip_prefix(current)) {
            text.extend([former, rest, "\n"]);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs, path::Path};

    use super::*;

    /// Every string in our sources that looks like a metric's name, this file's apart.
    fn named(folder: &Path, names: &mut BTreeSet<String>) {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                named(&path, names);
            } else if path.extension().is_some_and(|ext| ext == "rs") && !path.ends_with("telemetry.rs") {
                let code = fs::read_to_string(&path).unwrap();
                let strings = code.split('"').filter(|text| {
                    text.len() > "loop_".len()
                        && text.starts_with("loop_")
                        && text.bytes().all(|b| b.is_ascii_lowercase() || b == b'_')
                });
                names.extend(strings.map(ToOwned::to_owned));
            }
        }
    }

    #[test]
    fn every_metric_that_is_measured_is_explained_and_no_other() {
        let mut measured = BTreeSet::new();
        for folder in
            ". consensus fleet chat projection ops recovery edge realtime assist devices ../proto/net"
                .split(' ')
        {
            named(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder).join("src"), &mut measured);
        }
        let explained: BTreeSet<String> = METRICS.iter().map(|(_, name, _)| (*name).to_owned()).collect();
        assert_eq!(measured, explained);
        assert_eq!(explained.len(), METRICS.len(), "each once");
        // Alerts and the board ask for no other either.
        for queries in [include_str!("../monitoring/alerts.yml"), include_str!("../monitoring/board.json")] {
            let words = queries.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
            let asked: Vec<&str> = words.filter(|word| word.starts_with("loop_")).collect();
            let is_explained = |name: &&str| explained.contains(name.trim_end_matches("_bucket"));
            assert!(asked.len() > 10 && asked.iter().all(is_explained), "{asked:?}");
        }
        for (_, name, help) in METRICS {
            assert!(help.ends_with('.') && help.len() < 120, "{name}: {help}");
        }
    }

    #[test]
    fn aliases_copy_only_renamed_samples() {
        let metrics = "# TYPE loop_connections gauge\n\
                       loop_connections{port=\"http\"} 7\n\
                       loop_connections{port=\"peers\"} 3\n\
                       loop_rows_hedged_total 2\n";
        let added = "loop_http_connections 7\nloop_reads_hedged_total 2\n";
        assert_eq!(with_aliases(metrics), format!("{metrics}{added}"));
    }

    #[test]
    fn each_alert_is_tried() {
        let alerts = include_str!("../monitoring/alerts.yml").lines();
        let alerts: Vec<&str> = alerts.filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
        let tried = include_str!("../tests/alerts.yml");
        let untried = alerts.iter().find(|alert| !tried.contains(&format!("{{alertname=\"{alert}\"}}")));
        assert!(alerts.len() > 10 && untried.is_none(), "{untried:?}");
    }
}
