//! `status`, as monitors read it: the fields of the original protocol, and beside them what a large test needs.
//!
//! `ops` sums up each operation: `{opId, type, mine, done, expected, answered, missing, rtt: {min, p50, p90, p99, max}, pingDelay: {min,
//! max}}`, in milliseconds. `clients` counts who may be poked. Everything goes into one text: a million answers as JSON values would
//! take gigabytes.

use std::fmt::{self, Display, Write};

use serde_json::json;

use super::{
    clients::ClientId,
    messages::OperationId,
    operation::{Answer, Kind, Lost, Operation},
    order::{OPERATIONS_MAX, Pairs, Refused, TREE_LEAVES_MAX, UNICASTS_MAX},
};

/// Microseconds as milliseconds.
struct Ms(u64);

impl Display for Ms {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0 as f64 / 1_000.0)
    }
}

/// A number, or null.
struct Maybe(Option<f64>);

impl Display for Maybe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(number) => write!(f, "{number}"),
            None => f.write_str("null"),
        }
    }
}

/// Items between two brackets, with commas.
fn list<T>(json: &mut String, items: impl IntoIterator<Item = T>, mut each: impl FnMut(&mut String, T)) {
    json.push('[');
    let mut is_first = true;
    for item in items {
        if !std::mem::take(&mut is_first) {
            json.push(',');
        }
        each(json, item);
    }
    json.push(']');
}

// Writing to a string does not fail, here and below.
fn broadcast(json: &mut String, answers: &[Answer]) {
    list(json, answers, |json, answer| {
        let _ = write!(json, "[{},{}]", Maybe(answer.delay_ms), Ms(answer.round_trip_us.into()));
    });
}

fn tree(json: &mut String, answers: &[Answer]) {
    list(json, answers, |json, answer| {
        let _ = match answer.parent {
            Some(parent) => write!(json, "{{\"parent\":\"{parent}\""),
            None => write!(json, "{{\"parent\":-1"),
        };
        let (client, rtt, delay) = (answer.client, Ms(answer.round_trip_us.into()), Maybe(answer.delay_ms));
        let _ = write!(json, ",\"clientId\":\"{client}\",\"rtt\":{rtt},\"pingDelay\":{delay}}}");
    });
}

fn unicast(json: &mut String, client: ClientId, operation: &Operation) {
    let _ = match operation.answers.first() {
        Some(answer) => {
            let (delay, rtt) = (Maybe(answer.delay_ms), Ms(answer.round_trip_us.into()));
            write!(json, "{{\"clientId\":\"{client}\",\"pingDelay\":{delay},\"rtt\":{rtt}}}")
        }
        None => {
            let error = match operation.lost {
                Some(Lost::Silent) => error("no_answer", "the client has not answered in time"),
                _ => error("client_left", "the client has left before it answered"),
            };
            let id = client.to_string();
            write!(json, "{}", json!({"clientId": id, "pingDelay": null, "rtt": null, "error": error}))
        }
    };
}

fn error(code: &str, message: &str) -> serde_json::Value {
    json!({"code": code, "message": message})
}

/// The field that carries an operation's answers, with a comma behind it; nothing if they are not wanted.
fn field(json: &mut String, operation: &Operation, pairs: Pairs) {
    let count = operation.answers.len();
    if count > operation.listed_max || !pairs.lists(count) {
        return;
    }
    match operation.kind {
        Kind::Unicast(_) => return,
        Kind::Broadcast => {
            json.push_str("\"broadcast\":");
            broadcast(json, &operation.answers);
        }
        Kind::Tree(_) => {
            json.push_str("\"tree\":");
            tree(json, &operation.answers);
        }
    }
    json.push(',');
}

fn summary(json: &mut String, id: OperationId, operation: &Operation, asker: ClientId) {
    let Operation { by, kind, is_done, missing, answers, round_trips, .. } = operation;
    let (id, name, mine) = (id.0, kind.name(), *by == asker);
    let (expected, answered) = (operation.expected(), answers.len());
    let _ = write!(json, "{{\"opId\":{id},\"type\":\"{name}\",\"mine\":{mine},\"done\":{is_done}");
    let _ = write!(json, ",\"expected\":{expected},\"answered\":{answered},\"missing\":{missing}");
    if !round_trips.is_empty() {
        let at = |quantile| Ms(round_trips.value_at_quantile(quantile));
        let (least, greatest) = (Ms(round_trips.min()), Ms(round_trips.max()));
        let _ = write!(json, ",\"rtt\":{{\"min\":{least},\"p50\":{},\"p90\":{}", at(0.5), at(0.9));
        let _ = write!(json, ",\"p99\":{},\"max\":{greatest}}}", at(0.99));
    }
    if let Some((least, greatest)) = operation.delays {
        let _ = write!(json, ",\"pingDelay\":{{\"min\":{least},\"max\":{greatest}}}");
    }
    json.push('}');
}

/// Tells the monitor that has started it that an operation is over: its field alone.
pub fn finished(id: OperationId, operation: &Operation) -> String {
    let mut json = String::from("{");
    if operation.is_stuck() {
        let _ = write!(json, "\"error\":{},", error("no_clients", "no client is left for this tree"));
    }
    if let Kind::Unicast(client) = operation.kind {
        json.push_str("\"unicast\":");
        unicast(&mut json, client, operation);
        json.push(',');
    }
    field(&mut json, operation, operation.pairs);
    json.push_str("\"ops\":[");
    summary(&mut json, id, operation, operation.by);
    json.push_str("]}");
    json
}

/// Answers `statusRequest`: the answers of `latest`, a sum of all operations, and how many clients there are.
pub fn asked<'a>(
    asker: ClientId,
    pairs: Pairs,
    clients: usize,
    latest: impl Iterator<Item = &'a Operation>,
    all: impl Iterator<Item = (OperationId, &'a Operation)>,
) -> String {
    let mut json = String::from("{");
    latest.for_each(|operation| field(&mut json, operation, pairs));
    let _ = write!(json, "\"clients\":{clients},\"ops\":");
    list(&mut json, all, |json, (id, operation)| summary(json, id, operation, asker));
    json.push('}');
    json
}

/// Tells a monitor why nothing was started.
pub fn refused(why: &Refused) -> String {
    let error = match why {
        Refused::BadType => error("bad_type", "type must be unicast, broadcast or tree"),
        Refused::BadTreeLeaves => {
            error("bad_tree_leaves", &format!("treeLeaves must be a power of two, {TREE_LEAVES_MAX} at most"))
        }
        Refused::LargeTree(most) => error(
            "bad_tree_leaves",
            &format!("trees have {most} leaves at most here: `loop-storm serve` takes larger ones"),
        ),
        Refused::NoClients => error("no_clients", "connect a client first; a monitor is none"),
        Refused::Busy => error(
            "busy",
            &format!(
                "the limit is {OPERATIONS_MAX} broadcasts and trees, and {UNICASTS_MAX} unicasts, at once: wait until one has ended"
            ),
        ),
        Refused::UnknownClient(name) => {
            let error = error("unknown_client", "no client is connected under this id; a monitor is none");
            let unicast = json!({"clientId": name, "pingDelay": null, "rtt": null, "error": error});
            return json!({"unicast": unicast}).to_string();
        }
    };
    json!({"error": error}).to_string()
}
