//! What hubs and peers log, with the host it comes from: part of the story, and of what must repeat.
//!
//! Also holds them to two house rules: nothing is logged as an error unless a test expects it, and no secret ever.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use parking_lot::Mutex;
use tracing::{
    Event, Level, Metadata, Subscriber,
    field::{Field, Visit},
    level_filters::LevelFilter,
    span::{Attributes, Id, Record},
};

use super::{ledger::Gap, trace::Trace};

/// The name of a world's folder is this, followed by random letters and digits.
pub const FOLDER_PREFIX: &str = "loop-sim-";

/// What was logged that somebody must know.
#[derive(Default)]
pub struct Logged {
    /// Lines at level ERROR, with their host.
    pub errors: Vec<String>,
    /// Lines in which a secret stands, without it.
    pub leaks: Vec<String>,
    /// Words that must never be logged.
    pub secrets: Vec<String>,
    /// Who leads, by the word of the hub that last said so of itself.
    pub leader: Option<u64>,
    /// How often another one took the lead.
    pub elections: u64,
    /// Peers that were below the trim point and started again from what others have, with what each missed.
    pub started_over: Vec<(String, Gap)>,
    /// Peers that are connected, by their own word; those of machines that were cut off are taken out.
    pub connected: BTreeSet<String>,
    /// Peers, by id, that a hub has begun to greet since that was looked at last.
    pub greeted: Vec<u32>,
    /// Forums, by id, of which a hub had a copy made for evenness or to try a new peer, since that was looked at last.
    pub levelled: Vec<u32>,
    /// Peers whose hub fed them from before what they had said they have.
    pub fed_back: Vec<String>,
    /// Peers, by id, that have sent other rows than were written, by the word of a hub that is certain of it.
    pub found_out: BTreeSet<u32>,
    /// These peers, by id, have lost a copy that a hub has found to be bad.
    pub replaced_as_bad: Vec<u32>,
}

/// Listens for as long as the guard lives, on this thread.
pub fn listen(trace: Trace, logged: Arc<Mutex<Logged>>) -> tracing::subscriber::DefaultGuard {
    let listener = Listener { trace, logged, hosts: Mutex::default(), entered: Mutex::default() };
    tracing::subscriber::set_default(listener)
}

/// A subscriber of its own and not a layer over a registry: turmoil opens a span for each host at each of its ticks, and keeping those
/// anew was a sixth of all the time that simulations take.
struct Listener {
    trace: Trace,
    logged: Arc<Mutex<Logged>>,
    hosts: Mutex<Hosts>,
    /// The spans in which we are, the innermost last: somebody may enter the same one again.
    entered: Mutex<Vec<u64>>,
}

/// Hosts by the id of turmoil's span around their turns, which is the same for all turns of a host.
#[derive(Default)]
struct Hosts {
    ids: BTreeMap<String, u64>,
    names: Vec<String>,
}

impl Hosts {
    fn id(&mut self, name: &str) -> u64 {
        if let Some(id) = self.ids.get(name) {
            return *id;
        }
        self.names.push(name.to_owned());
        let id = self.names.len() as u64;
        self.ids.insert(name.to_owned(), id);
        id
    }

    fn name(&self, id: u64) -> Option<&String> {
        self.names.get(usize::try_from(id).ok()?.checked_sub(1)?)
    }
}

/// Reads whose turn a span is.
struct Turn<'a> {
    hosts: &'a mut Hosts,
    id: Option<u64>,
}

impl Visit for Turn<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "name" {
            self.id = Some(self.hosts.id(value));
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}

fn is_ours(meta: &Metadata<'_>) -> bool {
    meta.target().starts_with("loop_")
}

impl Listener {
    fn deepest(&self) -> Level {
        if self.trace.prints() { Level::DEBUG } else { Level::INFO }
    }
}

impl Subscriber for Listener {
    fn enabled(&self, meta: &Metadata<'_>) -> bool {
        meta.is_event() && is_ours(meta) && *meta.level() <= self.deepest()
            || meta.is_span() && meta.name() == "node" && meta.target().starts_with("turmoil")
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.deepest().into())
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        let mut hosts = self.hosts.lock();
        let mut turn = Turn { hosts: &mut hosts, id: None };
        attributes.record(&mut turn);
        let id = turn.id;
        Id::from_u64(id.unwrap_or_else(|| hosts.id("")))
    }

    fn enter(&self, id: &Id) {
        self.entered.lock().push(id.into_u64());
    }

    fn exit(&self, _: &Id) {
        self.entered.lock().pop();
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let level = *event.metadata().level();
        let turn = self.entered.lock().last().copied();
        let node = turn.and_then(|id| self.hosts.lock().name(id).cloned()).unwrap_or_default();
        let line = format!("{level:<5} {}", without_random_folder(&fields.text));
        {
            let mut logged = self.logged.lock();
            if logged.secrets.iter().any(|secret| line.contains(secret.as_str())) {
                logged.leaks.push(format!("{node}: {}", event.metadata().name()));
            }
            if level == Level::ERROR {
                logged.errors.push(format!("{node}: {}", fields.text));
            }
            if fields.text.contains("started over: all users are here") {
                let gap = Gap { first: fields.missing_from, last: fields.cursor };
                logged.started_over.push((node.clone(), gap));
            }
            if node.starts_with("peer-") && fields.message == "connected" {
                logged.connected.insert(node.clone());
            }
            if node.starts_with("peer-") && fields.message.starts_with("disconnected") {
                logged.connected.remove(&node);
            }
            logged.greeted.extend(greeted(&fields));
            logged.levelled.extend(levelled(&fields));
            logged.replaced_as_bad.extend(replaced_as_bad(&fields));
            logged.found_out.extend(found_out(&fields));
            if fields.text.contains("the feed went back") {
                logged.fed_back.push(node.clone());
            }
            if fields.leader.is_some_and(|leader| node == format!("hub-{leader}")) {
                logged.elections += u64::from(logged.leader.is_some() && logged.leader != fields.leader);
                logged.leader = fields.leader;
            }
        }
        if level <= Level::INFO {
            self.trace.tell(&node, &line);
        } else {
            self.trace.remark(&node, &line);
        }
    }
}

/// Removes the random part of paths, because a line must be the same in each run of a seed.
fn without_random_folder(text: &str) -> String {
    let Some((before, after)) = text.split_once(FOLDER_PREFIX) else { return text.to_owned() };
    let rest = without_random_folder(after.trim_start_matches(char::is_alphanumeric));
    format!("{before}{FOLDER_PREFIX}{rest}")
}

/// The peer of which a hub says that it has connected.
fn greeted(fields: &Fields) -> Option<u32> {
    let (_, peer) = fields.text.split_once("peer=p").filter(|_| fields.message == "a peer has connected")?;
    peer.split(' ').next()?.parse().ok()
}

/// Returns the peer whose copy a hub replaces because it is bad.
fn replaced_as_bad(fields: &Fields) -> Option<u32> {
    let is_so =
        fields.message == "replacing a bad copy of a forum" && fields.text.contains("is_possible=true");
    let (_, peer) = fields.text.split_once("peer=p").filter(|_| is_so)?;
    peer.split(' ').next()?.parse().ok()
}

/// The peer of which a hub says that the log, or two others, prove it wrong.
fn found_out(fields: &Fields) -> Option<u32> {
    let by = fields.message.strip_prefix("a peer has sent other rows than ");
    let is_so = matches!(by, Some("the log has" | "two others")) && fields.text.contains("is_proven=true");
    let (_, peer) = fields.text.split_once("peer=p").filter(|_| is_so)?;
    peer.split(' ').next()?.parse().ok()
}

/// The forum of which a hub says that it had a copy begun though nothing was wrong with those it has.
fn levelled(fields: &Fields) -> Option<u32> {
    let reasons = ["peers hold unevenly many replicas", "a new peer is tried with an additional copy"];
    let is_so = fields.message == "balance" && reasons.iter().any(|reason| fields.text.contains(reason));
    let (_, forum) = fields.text.split_once("forum=f").filter(|_| is_so)?;
    forum.split(' ').next()?.parse().ok()
}

#[derive(Default)]
struct Fields {
    text: String,
    message: String,
    leader: Option<u64>,
    cursor: u64,
    missing_from: u64,
}

impl Visit for Fields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match field.name() {
            "leader" => self.leader = Some(value),
            "cursor" => self.cursor = value,
            "missing_from" => self.missing_from = value,
            _ => {}
        }
        self.record_debug(field, &value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        use fmt::Write;
        if field.name() == "message" {
            self.message = format!("{value:?}");
        }
        // Writing to a string cannot fail.
        let _ = match field.name() {
            "message" => write!(self.text, "{value:?} "),
            name => write!(self.text, "{name}={value:?} "),
        };
    }
}
