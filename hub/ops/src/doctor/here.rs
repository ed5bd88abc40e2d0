//! What there is to look at on this machine: settings, data folder, ports, the certificate for browsers, and the ways to the mail server
//! and the database.

use std::{
    io::{self, ErrorKind},
    net::SocketAddr,
    os::unix::fs::PermissionsExt,
    path::Path,
};

use loop_hub_consensus::{
    environment::Environment,
    membership::{Identity, check_format, check_marks, whose},
};
use loop_hub_projection::try_out;
use loop_net::{
    doctor::{Folder, Line, disk, in_use, is_locked, reach, shortages},
    io::{Acceptor, Io},
};
use loop_proto::hub_folder::LOG_FOLDER;
use loop_raft_store::log_store::disk::LOCK;
use rustix::process::geteuid;

use super::config::DoctorConfig;

/// Renewal is overdue in the last of this many parts of a certificate's lifetime. ACME clients renew when a third is left,
/// so they have had half of that time to try.
const LIFETIME_PARTS: u64 = 6;
/// Two weeks are enough to renew by hand, so a certificate for years is not reported for months.
const OVERDUE_MAX_S: u64 = 14 * DAY_S;
const HOUR_S: u64 = 3600;
const DAY_S: u64 = 86_400;
/// What is looked at.
const CERTIFICATE: &str = "certificate";

/// What was found, and whose the data folder is, if it is somebody's.
pub async fn look(
    config: &DoctorConfig,
    env: &Environment,
    file: Option<&Path>,
) -> (Vec<Line>, Option<Identity>) {
    let log = config.consensus.data_dir.join(LOG_FOLDER);
    let folder = Folder::look(&config.consensus.data_dir);
    let mut lines = vec![Line::fine("settings", settings(config))];
    lines.extend(as_root());
    lines.extend(file.and_then(open_to_all));
    if let Some(Ok(free)) = env.free_bytes(&folder.there).await {
        lines.push(disk(
            free,
            config.consensus.min_free_bytes,
            "this hub takes no new messages",
            "--min-free-mib",
        ));
    }
    lines.extend(shortages(&folder.there));
    lines.push(folder.line("hub"));
    let (line, whose) = identity(config, &log);
    lines.push(line);
    let runs = is_locked(&log.join(LOCK));
    lines.push(in_use(&runs, "hub", "`hubctl status` says how that hub is"));
    lines.extend(ports(config, &env.io, runs.is_ok_and(|runs| runs)).await);
    lines.extend(certificate(config, env.io.now_ms() / 1000));
    lines.extend(mail_server(config, &env.io).await);
    lines.extend(database(config).await);
    (lines, whose)
}

fn settings(config: &DoctorConfig) -> String {
    let (hub, hubs, browsers) =
        (config.consensus.hub_id, config.consensus.cluster.len(), config.browsers_max);
    format!("can be used, for {hub} of {hubs} in --cluster, with up to {browsers} connections of browsers")
}

/// A word if this would not notice what the hub's own user may not do.
fn as_root() -> Option<Line> {
    let said = "this looks as root, who may read and write everything";
    let remedy =
        "if the hub runs as another user, run this as that one (`sudo -u loop-hub`) to see what it may not";
    geteuid().is_root().then(|| Line::note("user", said, remedy))
}

/// A word if everybody on this machine can read the file.
fn open_to_all(file: &Path) -> Option<Line> {
    let mode = file.metadata().ok()?.permissions().mode();
    let said = format!("everybody on this machine can read {}", file.display());
    (mode & 0o004 != 0).then(|| {
        Line::note(
            "configuration file",
            said,
            "if there are secrets in it, take that right away (`chmod o-r`)",
        )
    })
}

fn identity(config: &DoctorConfig, log: &Path) -> (Line, Option<Identity>) {
    const WHAT: &str = "identity";
    let DoctorConfig { consensus: config, has_hub_code, .. } = config;
    let hub = config.hub_id;
    let found = check_format(&config.data_dir)
        .and_then(|()| check_marks(log, |mark| log.join(mark).exists()))
        .and_then(|()| whose(log, hub.get()));
    let line = match (&found, &config.join) {
        (Err(error), _) => Line::wrong(WHAT, error.to_string(), ""),
        (Ok(Some(_)), _) => Line::fine(WHAT, format!("the data folder is that of {hub}")),
        (Ok(None), Some(member)) => {
            Line::fine(WHAT, format!("no data yet; this hub will ask {member} to be taken into its group"))
        }
        (Ok(None), None) if *has_hub_code => {
            Line::fine(WHAT, "no data yet; this hub will spend its hub code, and join that group")
        }
        (Ok(None), None) if config.bootstrap => Line::fine(
            WHAT,
            "no data yet; this hub will start a new server, with any other hubs of --cluster",
        ),
        (Ok(None), None) => Line::wrong(
            WHAT,
            "no data yet, and nothing that would bring this hub into a group",
            "start it with --bootstrap if the group is new, else with --join and the address of one of its hubs",
        ),
    };
    (line, found.ok().flatten())
}

/// Whether the ports can be had. `runs`: a hub runs on the data folder, and has them.
async fn ports(config: &DoctorConfig, io: &Io, runs: bool) -> Vec<Line> {
    // Held until all were tried, so that one that is named twice is noticed.
    let mut bound: Vec<(&str, SocketAddr, Box<dyn Acceptor>)> = Vec::new();
    let mut lines = Vec::new();
    for (flag, addr) in config.ports.iter().copied() {
        let at = format!("{flag} {addr}");
        match io.bind(addr).await {
            Ok(acceptor) => {
                bound.push((flag, addr, acceptor));
                lines.push(Line::fine("port", format!("{at} is free")));
            }
            Err(error) => {
                let twice = bound.iter().find(|(_, other, _)| overlap(*other, addr)).map(|(flag, ..)| *flag);
                lines.push(no_port(&at, &error, twice, runs));
            }
        }
    }
    lines
}

fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let anywhere = one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() == other.port() && (anywhere || one.ip() == other.ip())
}

fn no_port(at: &str, error: &io::Error, twice: Option<&str>, runs: bool) -> Line {
    const WHAT: &str = "port";
    match (error.kind(), twice) {
        (ErrorKind::AddrInUse, Some(other)) => Line::wrong(
            WHAT,
            format!("{at} is what {other} names as well"),
            "give each of them a port of its own",
        ),
        (ErrorKind::AddrInUse | ErrorKind::PermissionDenied, _) if runs => {
            Line::fine(WHAT, format!("{at} is left to the hub that runs"))
        }
        (ErrorKind::AddrInUse, None) => Line::wrong(
            WHAT,
            format!("{at} is used by another process"),
            "`ss -ltnp` says by which: end that one, or choose another port",
        ),
        (ErrorKind::PermissionDenied, _) => Line::note(
            WHAT,
            format!("{at} is not for everybody, and this user may not use it"),
            "a hub may if its unit of systemd has `AmbientCapabilities=CAP_NET_BIND_SERVICE`; ports from 1024 on need no right",
        ),
        (ErrorKind::AddrNotAvailable, _) => Line::wrong(
            WHAT,
            format!("{at} is no address of this machine"),
            "listen at one that `ip address` shows, or at 0.0.0.0, which is all of them",
        ),
        _ => Line::wrong(WHAT, format!("{at} cannot be used: {error}"), ""),
    }
}

/// What browsers make of the certificate, if they are shown one.
fn certificate(config: &DoctorConfig, now_s: u64) -> Option<Line> {
    let files = config.certificate.as_ref()?;
    let is_given = config.has_acme;
    if is_given && !files.certificate.exists() {
        return Some(Line::fine(
            CERTIFICATE,
            "there is none yet; once the hub runs, it has an authority give it one",
        ));
    }
    if let Some(why) = files.refusal(&config.certificate_names, now_s).filter(|_| !is_given) {
        let remedy = "replace its files, which a running hub takes by itself";
        return Some(Line::wrong(CERTIFICATE, format!("browsers refuse it: {why}"), remedy));
    }
    if files.is_self_made() != Ok(true) {
        return Some(match (files.good_from(), files.good_until()) {
            (Ok(from_s), Ok(until_s)) => lifetime_left(from_s, until_s, now_s),
            (Err(why), _) | (_, Err(why)) => Line::wrong(CERTIFICATE, why, ""),
        });
    }
    let remedy = match is_given {
        true => "the hub has asked an authority for another one, and its log says why there is none yet",
        false => "have an authority give another one, as `--acme` does",
    };
    Some(Line::note(
        CERTIFICATE,
        "nobody but its owner vouches for that of browsers, which warn people of it",
        remedy,
    ))
}

/// [`lifetime_left`] for a certificate whose beginning is unknown. It counts as long-lived.
pub fn time_left(until_s: Option<u64>, now_s: u64) -> Line {
    lifetime_left(0, until_s, now_s)
}

/// For how long browsers go on taking a certificate that is good from `from_s` until `until_s`; `None`: for ever.
pub fn lifetime_left(from_s: u64, until_s: Option<u64>, now_s: u64) -> Line {
    let until_s = until_s.unwrap_or(u64::MAX);
    let Some(left_s) = until_s.checked_sub(now_s) else {
        return Line::wrong(
            CERTIFICATE,
            format!("it ended {} ago, and browsers refuse it", days_or_hours(now_s - until_s)),
            "renew it; a running hub takes the new files by itself",
        );
    };
    if left_s >= OVERDUE_MAX_S {
        return Line::fine(CERTIFICATE, "browsers will take it for more than two weeks");
    }
    if left_s >= until_s.saturating_sub(from_s) / LIFETIME_PARTS {
        return Line::fine(CERTIFICATE, format!("browsers will take it for {}", days_or_hours(left_s)));
    }
    Line::note(
        CERTIFICATE,
        format!("it ends in {}", days_or_hours(left_s)),
        "look whether it is being renewed; a running hub takes the new files by itself",
    )
}

fn days_or_hours(seconds: u64) -> String {
    match seconds / HOUR_S {
        0 => "less than an hour".to_owned(),
        1 => "an hour".to_owned(),
        hours @ 2..48 => format!("{hours} hours"),
        _ => format!("{} days", seconds / DAY_S),
    }
}

/// Whether somebody is there who could send mail.
async fn mail_server(config: &DoctorConfig, io: &Io) -> Option<Line> {
    const WHAT: &str = "mail server";
    let at = config.mail_server.as_ref().map(|(host, port)| format!("{host}:{port}"))?;
    let (steps, is_there) = reach(io, None, &at).await;
    if is_there {
        return Some(Line::fine(WHAT, format!("somebody listens at {at}")));
    }
    let why = steps.last().map(|step| step.line().said).unwrap_or_default();
    Some(Line::wrong(
        WHAT,
        format!("{at}: {why}, so no mail is sent"),
        "look at --smtp-url, and whether a firewall lets this machine out to that port",
    ))
}

/// Whether rows can be written for those who ask in SQL.
async fn database(config: &DoctorConfig) -> Option<Line> {
    const WHAT: &str = "database";
    let projection = config.projection.as_ref()?;
    Some(match try_out(projection).await {
        Ok(()) => Line::fine(WHAT, format!("{} lets this hub in", projection.place)),
        Err(trouble) => Line::wrong(WHAT, trouble.to_string(), ""),
    })
}

#[cfg(test)]
mod tests {
    use loop_net::doctor::Verdict;

    use super::*;

    #[test]
    fn renewal_is_overdue_in_the_last_sixth_of_the_lifetime_and_for_two_weeks_at_most() {
        let until_s = 20_000 * DAY_S;
        for (lifetime_days, left_s, verdict, said) in [
            (6, 6 * DAY_S, Verdict::Fine, "for 6 days"),
            (6, DAY_S, Verdict::Fine, "for 24 hours"),
            (6, DAY_S - 1, Verdict::Note, "ends in 23 hours"),
            (45, 8 * DAY_S, Verdict::Fine, "for 8 days"),
            (90, 13 * DAY_S, Verdict::Note, "ends in 13 days"),
            (3650, 15 * DAY_S, Verdict::Fine, "two weeks"),
        ] {
            let line = lifetime_left(until_s - lifetime_days * DAY_S, Some(until_s), until_s - left_s);
            assert!(line.verdict == verdict && line.said.contains(said), "{line:?}");
        }
    }

    #[test]
    fn a_port_that_a_running_hub_has_is_no_trouble_and_one_of_another_machine_is() {
        let told = |kind: ErrorKind, runs| no_port("--http-listen 0.0.0.0:443", &kind.into(), None, runs);
        assert_eq!(told(ErrorKind::AddrInUse, true).verdict, Verdict::Fine);
        assert_eq!(told(ErrorKind::PermissionDenied, false).verdict, Verdict::Note);
        assert!(told(ErrorKind::AddrNotAvailable, false).remedy.contains("0.0.0.0"));
        let twice = no_port("--ops-listen a:1", &ErrorKind::AddrInUse.into(), Some("--http-listen"), true);
        assert!(twice.verdict == Verdict::Wrong && twice.said.contains("--http-listen"), "{twice:?}");
        let [all, one, other] = ["0.0.0.0:1", "127.0.0.1:1", "127.0.0.2:1"].map(|addr| addr.parse().unwrap());
        assert!(overlap(all, one) && overlap(one, one) && !overlap(one, other));
    }
}
