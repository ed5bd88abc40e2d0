//! What was found, and the line that is said of it: how it is, and what to do about it. Pure.

use bytes::Bytes;
use data_encoding::HEXLOWER;
use loop_net::{
    doctor::{Folder, Line, Step, clock, disk, in_use},
    tls::Insecure,
};
use loop_proto::ids::PeerId;
use tonic::Code;

use crate::{
    backend::{BackendError, embedded::Wholeness},
    config::HubAddr,
    session::link::{LinkError, Quoted},
};

/// A peer has some forty files open, and some more for each copy that comes or goes.
const OPEN_FILES_MIN: u64 = 256;

/// One thing that was looked at.
#[derive(Debug)]
pub enum Finding {
    /// The settings, and how many hubs they name.
    Settings(usize),
    /// The data folder.
    Folder(Folder),
    /// Bytes that are free on its disk, and how many are to stay so.
    Disk { free: u64, kept_free: u64 },
    /// What else this machine is short of.
    Shortage(Line),
    /// That it pauses at its monthly limit of traffic, or soon will.
    Traffic { warning: String, is_spent: bool },
    /// Whose the folder is.
    Identity(Whose),
    /// The database in it.
    Database(Result<Wholeness, BackendError>),
    /// Whether a process uses it.
    InUse(Result<bool, BackendError>),
    /// How many files a process may have open; `None`: any number.
    OpenFiles(Option<u64>),
    /// The volunteer's own AtomJump server, if that is to execute.
    OwnServer(Line),
    /// What was found at a hub.
    Hub(HubAddr, AtHub),
}

/// Whose a data folder is.
#[derive(Debug)]
pub enum Whose {
    /// A peer's that has joined, and the key by which it signs, once it has one.
    Peer(PeerId, Option<Bytes>),
    /// Nobody's yet, and there is a token to join with.
    Newcomer,
    /// Nobody's yet, and there is none.
    Nobody,
    /// That cannot be read, and why.
    Unreadable(String),
}

/// What was found at one hub, in the order in which a peer comes to it.
#[derive(Debug)]
pub enum AtHub {
    /// A step on the way to it.
    Way(Step),
    /// Whether it serves a peer that has joined, or takes the token of one that has not.
    Service { has_joined: bool, served: Result<(), LinkError> },
    /// It knows this peer, but the peer was refused for this reason when it last tried to work.
    TurnedAway(String),
    /// Whether it hears what this peer says in a call that goes on.
    LongCalls(bool),
    /// How far this machine's clock is ahead of its clock, milliseconds.
    Clock(i64),
    /// Which version it runs.
    Version(String),
}

impl Finding {
    /// What is said of it.
    pub fn line(&self) -> Line {
        match self {
            Self::Settings(1) => Line::fine("settings", "can be used, with 1 hub"),
            Self::Settings(hubs) => Line::fine("settings", format!("can be used, with {hubs} hubs")),
            Self::Folder(folder) => folder.line("peer"),
            Self::Disk { free, kept_free } => {
                disk(*free, *kept_free, "this peer gets no more forums", "--min-free")
            }
            Self::Traffic { warning, is_spent } => {
                let remedy = "to give more, raise --max-traffic and restart the peer";
                if *is_spent {
                    Line::wrong("traffic", warning, remedy)
                } else {
                    Line::note("traffic", warning, remedy)
                }
            }
            Self::Identity(whose) => identity(whose),
            Self::Database(found) => database(found),
            Self::InUse(found) => {
                in_use(found, "peer", "`fuser -v` with the file `lock` in the data folder says which process")
            }
            Self::OpenFiles(Some(most)) if *most < OPEN_FILES_MIN => Line::wrong(
                "open files",
                format!("a process may have {most} files open here, too few for a peer"),
                "raise that to 1024 or more (`ulimit -n`, or LimitNOFILE= in a unit of systemd)",
            ),
            Self::OpenFiles(Some(most)) => Line::fine("open files", format!("{most} may be open at once")),
            Self::OpenFiles(None) => Line::fine("open files", "any number may be open"),
            Self::Shortage(found) | Self::OwnServer(found) => found.clone(),
            Self::Hub(_, found) => found.line(),
        }
    }

    /// The hub it was found at.
    pub fn hub(&self) -> Option<&HubAddr> {
        match self {
            Self::Hub(hub, _) => Some(hub),
            _ => None,
        }
    }
}

fn identity(whose: &Whose) -> Line {
    match whose {
        Whose::Peer(id, None) => Line::fine("identity", id.to_string()),
        Whose::Peer(id, Some(key)) => Line::fine(
            "identity",
            format!("{id}, which signs what it says by the key {}", HEXLOWER.encode(key)),
        ),
        Whose::Newcomer => Line::fine("identity", "none yet; the join token will be used on the first start"),
        Whose::Nobody => Line::wrong(
            "identity",
            "this peer has not joined yet, and there is no join token",
            "pass --join-token once; the hubs' operator has it. If the peer has joined, name its folder with --data-dir",
        ),
        Whose::Unreadable(why) => Line::wrong("identity", why, ""),
    }
}

fn database(found: &Result<Wholeness, BackendError>) -> Line {
    match found {
        Ok(Wholeness::Absent) => Line::fine("database", "none yet"),
        Ok(Wholeness::Whole) => Line::fine("database", "whole"),
        Ok(Wholeness::PartlySeen) => {
            Line::fine("database", "no damage in what could be looked at within ten seconds")
        }
        Err(BackendError::Damaged(why)) => Line::wrong(
            "database",
            format!("damaged ({})", Quoted(why)),
            "start the peer: it puts this one aside and gets its forums from the others again. If it happens again, \
             replace the disk",
        ),
        Err(error) => Line::wrong("database", error.to_string(), ""),
    }
}

impl AtHub {
    fn line(&self) -> Line {
        match self {
            Self::Way(Step::Encryption(Some(Err(insecure @ Insecure::Stranger)))) => {
                Line::wrong("encryption", LinkError::Stranger(*insecure).to_string(), "")
            }
            Self::Way(step) => step.line(),
            Self::Service { served: Ok(()), has_joined: true } => {
                Line::fine("service", "it serves this peer")
            }
            Self::Service { served: Ok(()), .. } => Line::fine("service", "it takes the join token"),
            Self::Service { served: Err(error), has_joined } => refused(error, *has_joined),
            Self::TurnedAway(why) => Line::wrong(
                "service",
                format!("this peer was refused at its last attempt: {why}"),
                "keep the data folder, and tell the hubs' operator. If the server has moved, start the peer with --hub and the new \
                 address. A running peer tries again by itself",
            ),
            Self::LongCalls(true) => Line::fine("long calls", "they get through"),
            Self::LongCalls(false) => Line::wrong(
                "long calls",
                "something on the way holds them back or cuts them, as proxies and virus scanners do. This peer then learns what \
                 others execute, executes nothing itself, and loses its forums to them",
                "have HTTP/2 to this port passed on at once and unchanged, or let this machine out without a proxy",
            ),
            Self::Clock(ahead_ms) => {
                clock(*ahead_ms, "forums are not harmed, but dates in the peer's log are wrong")
            }
            Self::Version(theirs) => version(theirs),
        }
    }
}

/// Why a hub that can be reached serves nothing.
fn refused(error: &LinkError, has_joined: bool) -> Line {
    const NEW: &str = "ask the hubs' operator for a join code";
    let LinkError::Refused(status) = error else {
        return Line::wrong("service", error.to_string(), "");
    };
    let said = Quoted(status.message()).to_string();
    match status.code() {
        Code::Unauthenticated if has_joined => Line::wrong(
            "service",
            "it does not know the peer whose data folder this is",
            "look whether --hub names the hubs that it has joined. If their data is gone for good, or the folder is an old copy: ask \
             their operator for a new join code, stop the peer, run this command with `reset-identity` in place of `doctor`, and \
             start the peer with the new code",
        ),
        Code::Unauthenticated | Code::PermissionDenied if !has_joined => {
            Line::wrong("service", "it does not take the join token: that is mistyped, or has expired", NEW)
        }
        Code::PermissionDenied => Line::wrong("service", said, "ask the hubs' operator why"),
        // Of a join code that is good no more, with what to do.
        Code::NotFound => Line::wrong("service", said, ""),
        // What hubs say to whoever speaks to them in plain text from another machine.
        Code::FailedPrecondition => Line::wrong(
            "service",
            "it speaks TLS only, and there is no key to know it by, which is part of each join code",
            NEW,
        ),
        Code::Unimplemented => Line::wrong(
            "service",
            "whoever answers there is no hub, or it is a hub's port for others",
            "name the hub's port for peers, which is 9080 unless its operator says otherwise",
        ),
        Code::Unavailable | Code::ResourceExhausted => Line::wrong(
            "service",
            format!("it cannot serve this peer now: {said}"),
            "a peer asks again by itself; if it stays so, the hubs' operator should know",
        ),
        _ => Line::wrong(
            "service",
            format!("the call was cut off: {said}"),
            "look whether the port is right, and whether a proxy in between lets HTTP/2 through",
        ),
    }
}

fn version(theirs: &str) -> Line {
    let own = env!("CARGO_PKG_VERSION");
    if theirs == own {
        return Line::fine("version", format!("{own}, as this peer"));
    }
    Line::note(
        "version",
        format!("{}, and this peer is {own}", Quoted(theirs)),
        "if something does not work, install the version that the hubs run",
    )
}

#[cfg(test)]
mod tests {
    use loop_net::doctor::Verdict;
    use tonic::Status;

    use super::*;

    #[track_caller]
    fn says(finding: &Finding, verdict: Verdict, parts: &[&str]) {
        let line = finding.line();
        let text = format!("{}: {}; {}", line.what, line.said, line.remedy);
        assert_eq!(line.verdict, verdict, "{text}");
        assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} in {text}");
    }

    fn at_hub(found: AtHub) -> Finding {
        Finding::Hub(HubAddr::parse("hub.example:9080").unwrap(), found)
    }

    #[test]
    fn what_is_wrong_with_this_machine_comes_with_what_to_do() {
        use Verdict::{Fine, Note, Wrong};
        says(
            &Finding::Folder(Folder {
                dir: "/data/peer".into(),
                there: "/data".into(),
                obstacle: Some("Read-only file system".into()),
            }),
            Wrong,
            &["/data cannot", "Read-only", "--data-dir"],
        );
        says(
            &Finding::Disk { free: 3 << 20, kept_free: 512 << 20 },
            Wrong,
            &["3 MiB free", "512 MiB", "--min-free"],
        );
        says(&Finding::Disk { free: 1 << 40, kept_free: 512 << 20 }, Fine, &["1048576 MiB free"]);
        says(&Finding::Identity(Whose::Nobody), Wrong, &["--join-token"]);
        let peer = Whose::Peer(PeerId::new(3).unwrap(), Some(vec![0xab; 32].into()));
        says(&Finding::Identity(peer), Fine, &["p3", "abab"]);
        says(
            &Finding::Database(Err(BackendError::Damaged("malformed".into()))),
            Wrong,
            &["malformed", "start the peer"],
        );
        says(&Finding::InUse(Ok(true)), Note, &["fuser"]);
        says(&Finding::OpenFiles(Some(64)), Wrong, &["64 files", "ulimit -n"]);
        says(&Finding::OpenFiles(Some(1024)), Fine, &["1024"]);
    }

    #[test]
    fn whoever_is_refused_is_told_why_and_a_hubs_words_spoil_no_line() {
        let refused = |status, has_joined| {
            at_hub(AtHub::Service { has_joined, served: Err(LinkError::Refused(status)) })
        };
        for (status, has_joined, parts) in [
            (Status::permission_denied("no"), false, ["expired", "for a join code"]),
            (Status::not_found("this join code was used already"), false, ["join code", "used already"]),
            (Status::permission_denied("an operator has removed p3"), true, ["removed p3", "operator why"]),
            (Status::unauthenticated("no"), true, ["does not know the peer", "reset-identity"]),
            (Status::failed_precondition("this hub speaks TLS"), false, ["TLS", "for a join code"]),
            (Status::unimplemented(""), true, ["no hub", "9080"]),
            (Status::unavailable("no\u{1b}[31m leader\n"), true, [r"no\u{1b}[31m leader\n", "by itself"]),
            (Status::internal("h2"), true, ["cut off", "HTTP/2"]),
        ] {
            says(&refused(status, has_joined), Verdict::Wrong, &parts);
        }
    }

    #[test]
    fn whoever_meets_a_strange_hub_is_told_to_look_at_the_address_and_the_code() {
        let strange = Step::Encryption(Some(Err(Insecure::Stranger)));
        let parts = ["no hub of this group", "as in the join code", "ask the hubs' operator"];
        says(&at_hub(AtHub::Way(strange)), Verdict::Wrong, &parts);
        let website = Step::Encryption(Some(Err(Insecure::Website)));
        says(&at_hub(AtHub::Way(website)), Verdict::Wrong, &["a web server", "whether the port is right"]);
    }

    #[test]
    fn a_network_in_which_a_peer_can_only_poll_is_named_with_what_to_do() {
        says(&at_hub(AtHub::LongCalls(true)), Verdict::Fine, &["get through"]);
        says(&at_hub(AtHub::LongCalls(false)), Verdict::Wrong, &["holds them back", "proxies", "HTTP/2"]);
    }

    #[test]
    fn clocks_and_versions_that_differ_are_worth_a_word_and_stop_nobody() {
        says(&at_hub(AtHub::Clock(3 * 3_600_000)), Verdict::Note, &["3 h ahead of", "forums are not harmed"]);
        says(&at_hub(AtHub::Version(env!("CARGO_PKG_VERSION").into())), Verdict::Fine, &["as this peer"]);
        says(&at_hub(AtHub::Version("99.0\n".into())), Verdict::Note, &[r"99.0\n, and this peer"]);
    }
}
