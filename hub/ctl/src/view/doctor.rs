//! What stands between an operator and the hubs, and what ails these. Pure.
//!
//! Why a group is unwell its hubs say themselves; here is what only somebody sees who asks all of them.

use std::collections::BTreeSet;

use loop_admin::AdminError;
use loop_net::doctor::{Line, Report};
use loop_proto::v1;
use serde::{Serialize, Serializer};

use super::{
    super::table::{Width, clean},
    View,
    group::{leads, round_trip},
    long, size,
};

/// Clocks that are further apart are for the hubs to speak of, milliseconds.
const CLOCKS_APART_MS: u64 = 5_000;
/// How far later lines are indented: by the verdict.
const INDENT: usize = 7;

/// What a hub has answered, with the address at which it was asked.
pub type Answer = (String, Result<v1::DiagnoseReply, AdminError>);

/// What `hubctl doctor` shows.
#[derive(Debug)]
pub struct DoctorView(Report);

impl DoctorView {
    pub fn new(answers: &[Answer]) -> Self {
        let mut report = Report::default();
        let replies = || answers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
        let all = || replies().filter_map(|reply| reply.status.as_ref());
        // A hub that has answered names its own problems, so the other hubs need not quote them.
        let is_quote = |problem: &&v1::Problem| all().any(|hub| hub.hub_id == problem.reported_by);
        let quotes = replies().flat_map(problems).filter(is_quote);
        let mut told: BTreeSet<String> = quotes.map(|problem| problem.text.clone()).collect();
        let group = all().find_map(v1::StatusReply::group);
        for (at, answer) in answers {
            let lines = match answer {
                Ok(reply) => of_hub(reply, group, &mut told),
                Err(error) => unanswered(error),
            };
            lines.into_iter().for_each(|line| report.add(Some(at.clone()), line));
        }
        // One that is cut off knows least.
        if let Some(status) = all().find(|status| status.leads().is_some()).or_else(|| all().next()) {
            of_group(status).into_iter().for_each(|line| report.add(None, line));
        }
        Self(report)
    }

    /// Whether nothing is wrong.
    pub fn is_fine(&self) -> bool {
        self.0.is_fine()
    }
}

fn unanswered(error: &AdminError) -> Vec<Line> {
    match error {
        AdminError::Unreachable { tried } => {
            tried.iter().map(|tried| Line::wrong("connection", clean(&tried.why), "")).collect()
        }
        AdminError::Refused { code, message, .. } if code == "Unauthenticated" => {
            vec![Line::wrong("admin token", clean(message), "")]
        }
        other => vec![Line::wrong("answer", clean(&other.to_string()), "")],
    }
}

/// That it answers, and what it says is wrong, unless another one has `told` so.
fn of_hub(reply: &v1::DiagnoseReply, group: Option<u64>, told: &mut BTreeSet<String>) -> Vec<Line> {
    let Some(status) = &reply.status else { return Vec::new() };
    let id = status.hub_id;
    let mut lines =
        vec![Line::fine("answer", format!("h{id} answers, so hubctl's settings for it are right"))];
    if status.group().is_some_and(|own| Some(own) != group) {
        lines.push(Line::wrong(
            "group",
            format!("h{id} is of another group than the hubs before it"),
            "name hubs of one group only with --hub: whichever answers is asked",
        ));
    }
    let new = problems(reply).filter(|problem| told.insert(problem.text.clone()));
    lines.extend(new.map(|problem| Line::wrong("health", clean(&problem.text), "")));
    lines
}

fn problems(reply: &v1::DiagnoseReply) -> impl Iterator<Item = &v1::Problem> {
    reply.diagnosis.iter().flat_map(|diagnosis| &diagnosis.problems)
}

/// What is as it should be, and what hubs do not call a problem.
fn of_group(status: &v1::StatusReply) -> Vec<Line> {
    let hubs = &status.hubs;
    let mut lines = vec![versions(hubs)];
    if status.leads().is_some() {
        lines.push(Line::fine("majority", leads(status)));
    }
    // Those without a vote may come and go.
    if hubs.iter().all(|hub| hub.reachable || !hub.voter) {
        let reached = hubs.iter().filter(|hub| hub.reachable).count();
        lines.push(Line::fine("hubs", format!("h{} reaches {reached} of {}", status.hub_id, hubs.len())));
    }
    lines.extend(replication(status));
    lines.extend(clocks(hubs));
    let free = hubs.iter().filter_map(|hub| hub.free_bytes).min();
    if let Some(free) = free.filter(|_| hubs.iter().all(|hub| !hub.disk_short)) {
        lines.push(Line::fine("disks", format!("{} or more are free for each hub", size(free))));
    }
    let health = status.health.as_ref().filter(|health| health.quorum);
    if let Some(health) = health
        .filter(|of| [of.forums_without_live_copy, of.forums_below_wanted, of.forums_with_gap] == [0; 3])
    {
        let (forums, grace) = (health.forums, long(health.grace_ms));
        let said = format!("none of {forums} has had too few live copies for more than {grace}");
        lines.push(Line::fine("forums", said));
    }
    lines
}

/// Each voter's round trip and lag. `None` unless all replicate: the hubs report the contrary themselves.
fn replication(status: &v1::StatusReply) -> Option<Line> {
    let may_fail = status.health.as_ref().filter(|health| health.quorum)?.may_fail?;
    let describe = |hub: &v1::HubInfo| {
        let (id, lag) =
            (hub.node.as_ref()?.node_id, status.lag(hub).filter(|_| hub.replicating == Some(true))?);
        let away = hub.rtt_us.map(|rtt_us| format!("{} from h{}, ", round_trip(rtt_us), status.hub_id));
        Some(format!("h{id} ({}lag {lag})", away.unwrap_or_default()))
    };
    let voters: Vec<String> =
        status.hubs.iter().filter(|hub| hub.voter).map(describe).collect::<Option<_>>()?;
    Some(Line::fine(
        "replication",
        format!("entries reach the disks of {}; {may_fail} may fail", voters.join(", ")),
    ))
}

fn versions(hubs: &[v1::HubInfo]) -> Line {
    const WHAT: &str = "versions";
    let own = env!("CARGO_PKG_VERSION");
    let known = || hubs.iter().filter(|hub| !hub.version.is_empty());
    if known().all(|hub| hub.version == own) {
        return Line::fine(WHAT, format!("hubs and hubctl are of version {own}"));
    }
    let each = known().map(|hub| {
        let id = hub.node.as_ref().map_or(0, |node| node.node_id);
        format!(", h{id} of {}", clean(&hub.version))
    });
    Line::note(
        WHAT,
        format!("hubctl is of version {own}{}", each.collect::<String>()),
        "install the newest everywhere, one hub at a time: what is new in it is used once all hubs have it",
    )
}

/// `None`: they do not agree, or are not known.
fn clocks(hubs: &[v1::HubInfo]) -> Option<Line> {
    let ahead = || hubs.iter().filter_map(|hub| hub.ahead_ms);
    let apart_ms = ahead().max()?.abs_diff(ahead().min()?);
    (apart_ms < CLOCKS_APART_MS).then(|| Line::fine("clocks", "those of the hubs agree"))
}

impl Serialize for DoctorView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.json().serialize(serializer)
    }
}

impl View for DoctorView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        self.0.to_string().lines().map(|line| width.wrap(line, INDENT)).collect()
    }
}

#[cfg(test)]
mod tests {
    use loop_admin::Tried;

    use super::*;

    /// Hub 1 of three, of which all is well.
    fn well() -> v1::StatusReply {
        let hub = |node_id| v1::HubInfo {
            node: Some(v1::HubNode { node_id, group_id: 7, ..Default::default() }),
            voter: true,
            reachable: true,
            version: env!("CARGO_PKG_VERSION").into(),
            ahead_ms: Some(20),
            matched_index: Some(10 - node_id),
            replicating: Some(true),
            rtt_us: (node_id > 1).then_some(80_000),
            free_bytes: Some(node_id << 30),
            ..Default::default()
        };
        let health = v1::HealthReport {
            ready: true,
            quorum: true,
            forums: 13,
            grace_ms: 600_000,
            may_fail: Some(1),
            ..Default::default()
        };
        let hubs = (1..=3).map(hub).collect();
        v1::StatusReply { hub_id: 1, leader: Some(2), hubs, health: Some(health), ..Default::default() }
    }

    fn view(answers: Vec<Result<v1::StatusReply, AdminError>>) -> DoctorView {
        let problem = |text: &String| v1::Problem {
            text: text.clone(),
            reported_by: (1..=3).find(|hub| text.starts_with(&format!("h{hub} reports: "))).unwrap_or(0),
            ..Default::default()
        };
        let diagnosis = |health: &v1::HealthReport| v1::Diagnosis {
            problems: health.problems.iter().map(problem).collect(),
            ..Default::default()
        };
        let diagnosed = |status: v1::StatusReply| v1::DiagnoseReply {
            diagnosis: status.health.as_ref().map(diagnosis),
            status: Some(status),
            ..Default::default()
        };
        let answers: Vec<Answer> =
            (1..).zip(answers).map(|(at, answer)| (format!("hub{at}:9180"), answer.map(diagnosed))).collect();
        DoctorView::new(&answers)
    }

    /// The text, each finding on one line.
    fn told(view: &DoctorView) -> String {
        view.text_within(0, Width::WIDE)
    }

    #[test]
    fn a_group_of_which_all_is_well_is_told_line_by_line() {
        let view = view(vec![Ok(well()), Ok(v1::StatusReply { hub_id: 2, ..well() })]);
        let text = told(&view);
        assert!(view.is_fine() && text.lines().all(|line| line.starts_with("ok ")), "{text}");
        for part in [
            "hub hub2:9180, answer: h2 answers",
            "majority: h2 leads",
            "hubs: h1 reaches 3 of 3",
            "h1 (lag 0), h2 (80 ms from h1, lag 1), h3 (80 ms from h1, lag 2); 1 may fail",
            "clocks: those of the hubs agree",
            "disks: 1.0 GiB or more",
            "forums: none of 13",
        ] {
            assert!(text.contains(part), "{part:?} in {text}");
        }
        assert!(view.text(0).lines().all(|line| line.chars().count() <= 80), "{}", view.text(0));
        assert_eq!(serde_json::to_value(&view).unwrap()["findings"][0]["hub"], "hub1:9180");
    }

    #[test]
    fn what_keeps_an_operator_from_a_hub_is_told_with_what_to_do() {
        let tried = vec![Tried { hub: "hub1:9180".into(), why: "refused: start\nthe hub".into() }];
        let refused = |code: &str| AdminError::Refused {
            hub: "hub2:9180".into(),
            code: code.into(),
            message: "this is not the hubs' admin token".into(),
        };
        let nobody =
            view(vec![Err(AdminError::Unreachable { tried }), Err(refused("Unauthenticated")), Ok(well())]);
        let text = told(&nobody);
        assert!(!nobody.is_fine() && text.contains("majority: h2 leads"), "one hub is enough: {text}");
        assert!(text.contains("WRONG  hub hub1:9180, connection: refused: start?the hub\n"), "{text}");
        assert!(text.contains("WRONG  hub hub2:9180, admin token: this is not"), "{text}");
        let other = told(&view(vec![Err(refused("PermissionDenied"))]));
        assert!(other.contains("answer: hub hub2:9180 said no (PermissionDenied)"), "{other}");
    }

    #[test]
    fn what_hubs_call_a_problem_is_told_once_and_not_called_fine() {
        let mut ill = well();
        ill.hubs[2].reachable = false;
        ill.hubs[1].disk_short = true;
        let health = ill.health.as_mut().unwrap();
        health.forums_below_wanted = 2;
        health.problems = vec!["h3 is missed: start it".into()];
        let view = view(vec![Ok(ill.clone()), Ok(ill)]);
        let text = told(&view);
        assert!(!view.is_fine() && text.matches("h3 is missed: start it").count() == 1, "{text}");
        assert!(["hubs:", "disks:", "forums:"].iter().all(|what| !text.contains(what)), "{text}");
    }

    #[test]
    fn a_quoted_problem_is_left_out_if_its_hub_has_answered() {
        let mut first = well();
        first.health.as_mut().unwrap().problems =
            vec!["h2 reports: no mail".into(), "h3 reports: no room".into()];
        let text = told(&view(vec![Ok(first), Ok(v1::StatusReply { hub_id: 2, ..well() })]));
        assert!(!text.contains("no mail") && text.contains("h3 reports: no room"), "{text}");
    }

    #[test]
    fn a_hub_that_is_cut_off_does_not_speak_for_the_group() {
        let mut alone = well();
        let health = alone.health.as_mut().unwrap();
        (health.quorum, health.problems) = (false, vec!["no leader answers".into()]);
        let text = told(&view(vec![Ok(alone.clone()), Ok(well())]));
        assert!(text.contains("no leader answers") && text.contains("majority: h2 leads"), "{text}");
        let text = told(&view(vec![Ok(alone)]));
        assert!(!text.contains("majority:") && !text.contains("forums:"), "{text}");
    }

    #[test]
    fn hubs_of_two_groups_two_versions_and_two_times_are_told_apart() {
        let mut other = well();
        other.hubs.iter_mut().filter_map(|hub| hub.node.as_mut()).for_each(|node| node.group_id = 8);
        let two = view(vec![Ok(well()), Ok(other)]);
        assert!(!two.is_fine() && told(&two).contains("hub hub2:9180, group: h1 is of another group"));
        let mut mixed = well();
        (mixed.hubs[1].version, mixed.hubs[2].ahead_ms) = ("0.0.1".into(), Some(-7_000));
        let mixed = view(vec![Ok(mixed)]);
        let text = told(&mixed);
        assert!(mixed.is_fine(), "it works: {text}");
        assert!(text.contains(", h2 of 0.0.1,") && !text.contains("clocks:"), "{text}");
    }
}
