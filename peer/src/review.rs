//! Asks the hubs, through the running peer, what depends on it, and puts their answer into words. `loop-peer leave` repeats that until the
//! handover is done.

use std::{io::Write, path::Path, thread::sleep, time::Duration};

use anyhow::{bail, ensure};
use loop_peer::{
    backend::embedded::is_in_use,
    contribution::{Contribution, Request},
    identity::Identity,
    io::Io,
    standing::Standing,
};
use loop_proto::{time::millis, v1, words::counted};
use tokio::time::Instant;

/// The peer looks for requests twice a second, and a hub may have to walk over a million files.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const POLL_EVERY: Duration = Duration::from_millis(25);
const ASK_EVERY: Duration = Duration::from_secs(1);
/// A handover is reported as stuck, or the hubs as out of reach, only after so long. A peer or a hub that restarts is back sooner.
const HOPELESS_AFTER: Duration = Duration::from_secs(15);

/// Why the hubs' answer is not known.
#[derive(Debug, thiserror::Error)]
pub enum Unknown {
    #[error("this peer is stopped")]
    Stopped,
    #[error("this peer is not connected to a hub")]
    NoHub,
    #[error("the hubs do not answer")]
    Silent,
    #[error("the running peer cannot be asked through its data folder: {0}")]
    Folder(String),
}

/// An answer to a request that is at most `max_age` old.
pub fn ask(dir: &Path, request: Request, max_age: Duration) -> Result<v1::Review, Unknown> {
    let (clock, until) = (Io::real().net, Instant::now() + ANSWER_WITHIN);
    let (oldest_ms, mut is_posted) = (clock.now_ms().saturating_sub(millis(max_age)), false);
    if !is_in_use(dir).map_err(|error| Unknown::Folder(error.to_string()))? {
        return Err(Unknown::Stopped);
    }
    let unknown = loop {
        let (standing, given) = (Standing::load(dir).unwrap_or_default(), Contribution::load(dir));
        let is_recent = |review: &v1::Review| {
            (oldest_ms.max(standing.since_ms)..=clock.now_ms()).contains(&review.asked_at_ms)
        };
        match (&standing.hub, given.review().filter(is_recent)) {
            (None, _) => break Unknown::NoHub,
            // An answer to somebody else's request does not show that this one has been taken.
            (_, Some(review)) if request == Request::Review || review.handover.is_some() => {
                return Ok(review);
            }
            _ if Instant::now() >= until => break Unknown::Silent,
            _ if is_posted => sleep(POLL_EVERY),
            _ => {
                request.post(dir).map_err(|error| Unknown::Folder(error.to_string()))?;
                is_posted = true;
            }
        }
    };
    // Whoever is told that it has failed must not find later that the peer has left.
    if is_posted {
        request.take(dir);
    }
    Err(unknown)
}

/// Returns why the hubs may still need the data folder `dir`, although they count on nothing in it.
fn forgotten_data(dir: &Path) -> Option<&'static str> {
    let why = "the folder `forgotten` may have the last copy of what the hubs have lost: the hubs' operator has to fetch it, or to run \
               `hubctl archive discard`";
    dir.join("forgotten").exists().then_some(why)
}

/// Whether it is safe to switch the peer of the data folder `dir` off now, and the same in words.
pub fn switch_off(dir: &Path, review: Result<&v1::Review, &Unknown>) -> (Option<bool>, String) {
    match review.map(|review| review.sole) {
        Ok(Some(sole)) if sole == v1::Dependents::default() => match forgotten_data(dir) {
            Some(why) => (Some(false), format!("not now: {why}")),
            None => (Some(true), "safe: nothing depends on this peer alone".to_owned()),
        },
        Ok(Some(sole)) => {
            (Some(false), format!("not now: {} would be out of reach without this peer", listed(sole)))
        }
        Ok(None) => (None, format!("unknown: {}", Unknown::Silent)),
        Err(why) => (None, format!("unknown: {why}")),
    }
}

/// How far a handover is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    UnderWay,
    Stuck,
    Done,
    Unknown,
}

/// How far the handover of the data folder `dir` is, and the same in words; `None`: the peer stays.
pub fn leaving(dir: &Path, review: &v1::Review) -> Option<(Stage, String)> {
    let (handover, nothing) = (review.handover?, v1::Dependents::default());
    let (left, stuck) = (handover.left.unwrap_or_default(), handover.stuck.unwrap_or_default());
    // What is handed over may still depend on this peer, if its new holders have gone since.
    let left = if left == nothing { review.sole? } else { left };
    Some(if let Some(why) = forgotten_data(dir).filter(|_| left == nothing) {
        (Stage::Stuck, why.to_owned())
    } else if left == nothing {
        (Stage::Done, "everything is handed over".to_owned())
    } else if stuck != nothing {
        let remedy = "the hubs' operator has to add or start a peer, to give one more disk space, or to fix what `hubctl status` reports";
        (Stage::Stuck, format!("no other peer can take over {}: {remedy}", listed(stuck)))
    } else if handover.by_hand && left.forums > 0 {
        let remedy = "the hubs' operator has to run `hubctl plan --carry-out`";
        (Stage::Stuck, format!("these hubs move no forums by themselves: {remedy}"))
    } else if handover.copied_forums > 0 {
        let copied = counted(handover.copied_forums, "forum");
        let wait = "which usually takes 20 minutes";
        (
            Stage::UnderWay,
            format!("{} left; the new copies of {copied} are being checked, {wait}", listed(left)),
        )
    } else {
        (Stage::UnderWay, format!("{} left to hand over", listed(left)))
    })
}

fn listed(what: v1::Dependents) -> String {
    let parts = [
        (what.forums > 0).then(|| counted(what.forums, "forum")),
        (what.files > 0).then(|| counted(what.files, "file")),
        what.archive.then(|| "the encrypted archive".to_owned()),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    match parts.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => parts.concat(),
    }
}

/// Has the hubs drain this peer. If it `waits`, it writes each step to `out` until all is handed over. Returns its last words.
pub fn leave(dir: &Path, waits: bool, out: &mut impl Write) -> anyhow::Result<String> {
    ensure!(
        Identity::load(dir)?.is_some(),
        "{} is not a peer's data folder; name it with --data-dir",
        dir.display()
    );
    let (mut request, mut told, mut hopeful_at) = (Request::Leave, String::new(), Instant::now());
    loop {
        let is_hopeless = hopeful_at.elapsed() >= HOPELESS_AFTER;
        let review = match ask(dir, request, Duration::ZERO) {
            Ok(review) => review,
            Err(Unknown::NoHub | Unknown::Silent) if !is_hopeless => {
                sleep(ASK_EVERY);
                continue;
            }
            Err(why) => bail!("{}", cannot_ask(dir, &why)),
        };
        request = Request::Review;

        let Some((stage, text)) = leaving(dir, &review) else {
            bail!("the hubs' operator has cancelled the handover, so this peer stays");
        };
        match stage {
            Stage::Done => {
                return Ok(
                    "Done: everything is handed over. You can stop this peer, and delete its data folder.\n"
                        .into(),
                );
            }
            Stage::Stuck if is_hopeless || !waits => bail!(
                "cannot finish: {text}.\nThe handover then goes on by itself, and this peer takes nothing new meanwhile. If you want to \
                 stay, ask the operator to run `hubctl peer resume`.\nTo switch off all the same is {}",
                switch_off(dir, Ok(&review)).1.replacen("not now", "not safe", 1)
            ),
            Stage::UnderWay if !waits => {
                return Ok(format!(
                    "Leaving: {text}. Keep this peer running; `status` shows how far it is.\n"
                ));
            }
            Stage::UnderWay => hopeful_at = Instant::now(),
            Stage::Stuck | Stage::Unknown => {}
        }
        if told.is_empty() {
            writeln!(out, "Leaving. Keep this peer running. The handover goes on if you end this command.")?;
        }
        if told != text {
            writeln!(out, "{text}")?;
            told = text;
        }
        sleep(ASK_EVERY);
    }
}

fn cannot_ask(dir: &Path, why: &Unknown) -> String {
    match why {
        Unknown::Stopped => {
            "this peer must run to hand over what it keeps: start it, and run `leave` again".to_owned()
        }
        Unknown::NoHub | Unknown::Silent => {
            let trouble = Standing::load(dir).and_then(|standing| standing.trouble);
            let trouble = trouble.map(|trouble| format!(" ({trouble})")).unwrap_or_default();
            format!("{why}{trouble}. `doctor` says what to do; then run `leave` again")
        }
        Unknown::Folder(_) => why.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(forums: u64, files: u64, archive: bool) -> v1::Dependents {
        v1::Dependents { forums, files, archive }
    }

    #[test]
    fn only_an_answer_without_dependents_is_safe() {
        let dir = tempfile::tempdir().unwrap();
        for (sole, is_safe, words) in [
            (Some(of(0, 0, false)), Some(true), "safe: "),
            (Some(of(1, 2, true)), Some(false), "not now: 1 forum, 2 files and the encrypted archive would"),
            (Some(of(0, 0, true)), Some(false), "not now: the encrypted archive would"),
            (None, None, "unknown: "),
        ] {
            let (found, text) = switch_off(dir.path(), Ok(&v1::Review { sole, ..Default::default() }));
            assert!(found == is_safe && text.starts_with(words), "{found:?} {text}");
        }
        assert_eq!(switch_off(dir.path(), Err(&Unknown::Silent)).0, None);

        std::fs::create_dir(dir.path().join("forgotten")).unwrap();
        let unneeded = v1::Review { sole: Some(of(0, 0, false)), ..Default::default() };
        let (is_safe, text) = switch_off(dir.path(), Ok(&unneeded));
        assert!(is_safe == Some(false) && text.contains("`forgotten`"), "{text}");
    }

    #[test]
    fn a_handover_is_done_when_nothing_is_left_and_nothing_depends_on_the_peer() {
        let (none, dir) = (of(0, 0, false), tempfile::tempdir().unwrap());
        for (sole, left, stuck, by_hand, stage) in [
            (none, none, none, true, Stage::Done),
            (of(0, 1, false), none, none, false, Stage::UnderWay),
            (none, of(0, 3, true), none, true, Stage::UnderWay),
            (none, of(2, 0, false), none, true, Stage::Stuck),
            (none, of(2, 0, true), of(0, 0, true), false, Stage::Stuck),
        ] {
            let handover = v1::Handover { left: Some(left), stuck: Some(stuck), copied_forums: 0, by_hand };
            let review = v1::Review { asked_at_ms: 1, sole: Some(sole), handover: Some(handover) };
            assert_eq!(leaving(dir.path(), &review).unwrap().0, stage, "{review:?}");
        }

        std::fs::create_dir(dir.path().join("forgotten")).unwrap();
        let done = v1::Review { asked_at_ms: 1, sole: Some(none), handover: Some(v1::Handover::default()) };
        assert_eq!(leaving(dir.path(), &done).unwrap().0, Stage::Stuck);
    }
}
