//! `/readyz`: the hub's health as a status for load balancers; for operators also as text, or as JSON for programs.

use http::{HeaderMap, Method, StatusCode, header::ACCEPT, request::Parts};
use loop_proto::{peer_downloads, v1};
use serde::Serialize;

use super::{
    answer::{self, Answer},
    route::{RequestPath, Route},
};
use crate::gateway::CallError;

/// What visitors are told while the hub awaits a restore. Chat pages keep their message, and send it again.
pub const RESTORING: CallError =
    CallError::NotNow("this server is being restored from a backup: try again soon");

/// Whether a request gets that answer. All do but probes, preflights and the invitation page: a large backup needs volunteers first.
pub fn waits_for_restore(parts: &Parts) -> bool {
    let place = RequestPath::of(parts.uri.path());
    let path = place.decoded.as_deref().unwrap_or_default();
    let is_exempt = match place.route(false) {
        Route::Health | Route::Ready | Route::Join => true,
        Route::File => ["/front/join/", "/front/site.css", peer_downloads::FOLDER]
            .iter()
            .any(|start| path.starts_with(start)),
        _ => false,
    };
    parts.method != Method::OPTIONS && !is_exempt
}

/// The report, with the names `hubctl status --json` has for it.
#[derive(Debug, Serialize)]
pub struct Health<'a> {
    ready: bool,
    quorum: bool,
    forums: u64,
    forums_without_live_copy: u64,
    forums_with_one_live_copy: u64,
    forums_below_wanted: u64,
    forums_with_gap: u64,
    grace_ms: u64,
    problems: &'a [String],
    not_urgent: u64,
    problem_details: &'a [v1::Problem],
    refused: &'a [v1::RefusedRequest],
    duties: &'a [v1::DutyStatus],
}

impl<'a> Health<'a> {
    pub fn new(report: &'a v1::HealthReport, diagnosis: &'a v1::Diagnosis) -> Self {
        Self {
            ready: report.ready,
            quorum: report.quorum,
            forums: report.forums,
            forums_without_live_copy: report.forums_without_live_copy,
            forums_with_one_live_copy: report.forums_with_one_live_copy,
            forums_below_wanted: report.forums_below_wanted,
            forums_with_gap: report.forums_with_gap,
            grace_ms: report.grace_ms,
            problems: &report.problems,
            not_urgent: report.not_urgent,
            problem_details: &diagnosis.problems,
            refused: &diagnosis.refused,
            duties: &diagnosis.duties,
        }
    }
}

/// 200 if a read and a write would be served now, else 503. Why not is no business of whoever reaches the port of browsers.
pub fn status(report: &v1::HealthReport) -> Answer {
    answer::sentence(code(report), verdict(report))
}

/// The same with all that is not well, either way.
pub fn report(report: &v1::HealthReport, diagnosis: &v1::Diagnosis, headers: &HeaderMap) -> Answer {
    match wants_json(headers) {
        true => answer::json(code(report), json(report, diagnosis)),
        false => answer::sentence(code(report), text(report)),
    }
}

const fn code(report: &v1::HealthReport) -> StatusCode {
    if report.ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

const fn verdict(report: &v1::HealthReport) -> &'static str {
    if report.ready { "ready" } else { "not ready" }
}

fn wants_json(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    accepted.flat_map(|value| value.split(',')).any(|media| media.trim().starts_with("application/json"))
}

fn text(report: &v1::HealthReport) -> String {
    let verdict = verdict(report);
    let problems = report.problems.iter().map(|problem| format!("\n- {problem}"));
    let colon = if report.problems.is_empty() { "" } else { ":" };
    let but = if report.ready && !report.problems.is_empty() { ", but not all is well" } else { "" };
    problems.fold(format!("{verdict}{but}{colon}"), |text, problem| text + &problem)
}

fn json(report: &v1::HealthReport, diagnosis: &v1::Diagnosis) -> Vec<u8> {
    let mut json =
        serde_json::to_vec(&Health::new(report, diagnosis)).expect("numbers and strings have a JSON form");
    json.push(b'\n');
    json
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(ready: bool, problems: &[&str]) -> v1::HealthReport {
        let problems = problems.iter().map(|problem| (*problem).to_owned()).collect();
        v1::HealthReport { ready, forums: 13, problems, ..Default::default() }
    }

    #[test]
    fn a_person_reads_what_is_not_well_whether_or_not_the_hub_is_ready() {
        assert_eq!(text(&report(true, &[])), "ready");
        assert_eq!(text(&report(true, &["a", "b"])), "ready, but not all is well:\n- a\n- b");
        assert_eq!(text(&report(false, &["a"])), "not ready:\n- a");
    }

    #[test]
    fn a_program_gets_json_if_it_asks_for_it() {
        let asks = |accept: &'static str| {
            wants_json(&HeaderMap::from_iter([(ACCEPT, http::HeaderValue::from_static(accept))]))
        };
        assert!(asks("application/json") && asks("text/html, application/json;q=0.9"));
        assert!(!asks("*/*") && !asks("text/html") && !wants_json(&HeaderMap::new()));
        let report = report(false, &["a \"b\""]);
        let diagnosis = v1::Diagnosis {
            problems: vec![loop_proto::problems::Kind::NoMajority.problem("a \"b\"")],
            ..Default::default()
        };
        let value: serde_json::Value = serde_json::from_slice(&json(&report, &diagnosis)).unwrap();
        assert_eq!(value["problem_details"][0]["urgency"], "urgent");
        assert_eq!((&value["ready"], &value["forums"]), (&false.into(), &13.into()));
        assert_eq!(value["problems"][0], "a \"b\"");
    }
}
