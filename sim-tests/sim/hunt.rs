//! Proves the net: switches on one bug after another and looks for the first seed at which the simulation notices.
//!
//! Owns which story is most likely to meet a bug, and the list of what was found. Never knows what a bug does.

use std::{fmt::Write, io, path::Path};

use loop_proto::breakage::Bug;

use crate::{
    runs::{self, Order},
    world::report::Outcome,
};

/// Each bug must be noticed within so many seeds of one story.
pub const SEEDS_MAX: u64 = 200;

// The invariants that notice several bugs.
const ANSWERED: &str = "answers are what was asked for";
const ANSWERS: &str = "answers follow from their tasks";
const COPIES: &[&str] = &["copies follow the log"];
const LIAR_FIRST: &str = "a liar's copy is confirmed before an honest one";
const DRAFTS: &[&str] = &["drafts equal executions"];
const FORUMS: &str = "each forum is linearizable";
const ONE_STATE: &[&str] = &["hubs hold one state", "one log"];
const RESTARTED: &str = "a peer to which a copy was on its way had to start again";
const STOPPED: &str = "nobody stops without a reason";
const TAKEN: &[&str] = &["no live copy is taken"];
const USERS: &[&str] = &["one user per session"];

const LEAK: (&str, &[&str]) = ("private", &["nothing private reaches a volunteer"]);
const LIES: (&str, &[&str]) = ("liars", &[ANSWERS]);
const LOSS: (&str, &[&str]) = ("lost-hubs", &["the archive brings the server back"]);
const PROMISE: (&str, &[&str]) = ("promises", &["what status promised is back"]);
const RACE: (&str, &[&str]) = ("one-name", DRAFTS);
const STATUS: (&str, &[&str]) = ("operators-orders", &["status says what visitors can do"]);
const SNAPSHOTS: (&str, &[&str]) = ("from-snapshots", ONE_STATE);

/// The story in which a bug shows soonest, and the rules that are there to notice it, as what is printed of a breach begins.
/// If another one notices, that is luck: it shows nothing about the net.
const fn expected(breakage: Bug) -> (&'static str, &'static [&'static str]) {
    match breakage {
        Bug::AckBeforeCommit | Bug::ForgottenSession => ("undrafted", USERS),
        Bug::WindowMissesFacts => ("undrafted", &[FORUMS]),
        Bug::OneOpinion => ("omissions", &[FORUMS]),
        Bug::CursorBeforeData | Bug::FactsWithoutCursor | Bug::FeedSkipsToLive => ("primary-lost", COPIES),
        Bug::EpochNotRaised => ("primary-lost", &["one primary"]),
        Bug::EpochUnchecked => ("liars", &["one primary"]),
        Bug::ConformUnchecked | Bug::KindUnchecked | Bug::ForumUnchecked => LIES,
        Bug::MessageUnchecked | Bug::ColumnsUnchecked | Bug::TextUnchecked => LIES,
        Bug::PlaceUnchecked | Bug::SessionUnchecked | Bug::ReceiptUnchecked => LIES,
        // Whether a message that is gone on with was unfinished still, the log alone does not tell.
        Bug::MissingUnchecked => ("liars", &[ANSWERS, FORUMS]),
        Bug::RepetitionBelieved | Bug::RefusalBelieved => ("liars", &[ANSWERED, FORUMS]),
        Bug::RemovalPassedOver => ("liars", &[FORUMS]),
        Bug::FinishedHidden => ("undrafted", &[FORUMS]),
        Bug::CutOverByWallClock => ("vitess-16563", &["nothing is logged as an error"]),
        Bug::EffectLostAtElection => ("migration", &["not every replica has everything within 120s"]),
        Bug::TrimPastSeeding => ("target-away", &[RESTARTED]),
        Bug::ChangeHalfDone => ("half-done-change", &["not a new hub votes within 60s"]),
        Bug::GapForgotten => ("beyond-retention", COPIES),
        Bug::StagedFactsDropped => ("drain", COPIES),
        Bug::DuplicateOnResend => ("re-sent-commits", &["one answer"]),
        Bug::LostSync => ("failover", &[STOPPED]),
        // openraft's own assertions are there for it.
        Bug::VoteNotDurable => ("power-cuts", &["panicked", "the run's process fell"]),
        Bug::TornWriteTaken => ("nats-7564", &[STOPPED, "hubs hold one state", "one log"]),
        Bug::IdReuseAfterFailover | Bug::SnapshotForgetsRequests => SNAPSHOTS,
        Bug::SnapshotForgetsSessions => SNAPSHOTS,
        Bug::TimeFalls => ("clocks", &["ids are dense and increase"]),
        Bug::UnfencedRead => ("cut-off-leader", &[FORUMS]),
        Bug::UnconfirmedLead => ("outvoted-leader", &[FORUMS]),
        Bug::LastCopyRemoved => ("late-removals", TAKEN),
        Bug::OutdatedLetGo => ("outdated-copies", &["an outdated copy stays"]),
        Bug::GapNotNoted => ("complete-copy-returns", &["copies follow the log", "replicas agree"]),
        Bug::ReplacedLetGoEarly => ("migration", TAKEN),
        Bug::NewcomerCounts => ("guests", TAKEN),
        Bug::AttendanceForgotten => ("leader-changes-while-away", &["an absence outlives its leaders"]),
        Bug::LastCopyWaits => ("last-copy", &["not the last copy is copied within 90s"]),
        Bug::NotReinstated => ("successor-leaves", &["not the replaced one serves again within 60s"]),
        Bug::RackDeadline => ("calm", &["not all well within 10s"]),
        Bug::NoQuorumProbe => ("minority-leader", &["not another hub leads within 9s"]),
        Bug::HealthByPing => ("silent-peer", &["health means progress"]),
        Bug::FirstDigestWins => ("no-confirmed-copy", &[LIAR_FIRST]),
        Bug::BanIgnored | Bug::PurgeNotResumed => ("troll", &[ANSWERED]),
        Bug::TombstonesIgnored => ("erasure", &["nothing erased is shown"]),
        Bug::DraftKeepsEpoch => ("night", DRAFTS),
        Bug::DraftPassesTasks | Bug::DraftIgnoresSession | Bug::DraftIgnoresMessage => RACE,
        Bug::DraftIgnoresForum | Bug::DraftIgnoresNames => RACE,
        Bug::RemovalsUnreplayed => ("events", &["events keep a list true"]),
        Bug::EventsUnfiltered => ("events", &["events keep secrets"]),
        Bug::ConfinementIgnored => ("confined", &["nothing confined reaches a volunteer"]),
        Bug::PrivateRowsPlain | Bug::PrivateTaskOpened | Bug::PlainCopyReleased => LEAK,
        Bug::RotationKeepsKey => ("rotation", &["a stolen key reads nothing new"]),
        Bug::FormerKeyDropped => ("rotation", &["every private message stays readable"]),
        Bug::ConfinedUnarchived => ("lost-hubs", &["the archive has everything"]),
        Bug::ArchiveSkipsEntries | Bug::ArchiveDeletedEarly | Bug::ArchiveReusesStale => LOSS,
        Bug::IdsReusedAfterLoss => LOSS,
        Bug::VolunteerDataUnarchived | Bug::AbsentCopyCounted => PROMISE,
        Bug::ChangedMessageLost => ("promises", &["a changed message survives"]),
        Bug::AbandonedRecoveryWins => ("promises", &["an abandoned recovery never wins"]),
        Bug::SharedFileReleased => ("disk-limits", &["no limit costs an image"]),
        Bug::EvictedTooEarly => ("disk-limits", TAKEN),
        Bug::JumpBelieved => ("wrong-clocks", &["nothing expires early"]),
        Bug::SeedUnchecked => ("rot", &["a bad copy never spreads"]),
        Bug::DamageLeft => ("rot", &["a bad copy is replaced while a good one is reachable"]),
        Bug::StatusIgnoresConfinement | Bug::StatusIgnoresQuotas | Bug::StatusCriesWolf => STATUS,
        Bug::StalledStreamKept => {
            ("hung-follower", &["not the leader has purged the erased text within 90s"])
        }
        Bug::FullForumClosed => ("empty-forums", &["only empty forums are closed"]),
    }
}

/// Whether a run with the bug has shown it: a rule that is there for it was broken.
pub fn is_noticed(breakage: Bug, outcome: &Outcome) -> bool {
    let by = outcome.failure.as_deref().map(noticed_by);
    by.is_some_and(|by| expected(breakage).1.contains(&by.as_str()))
}

/// Where a bug was noticed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The bug.
    pub breakage: Bug,
    /// The story.
    pub scenario: String,
    /// A seed of it that failed.
    pub seed: u64,
    /// What noticed it.
    pub by: String,
}

/// Runs the bug's own story from seed 1 on, `jobs` at once, and then chaos; `None` if nothing is noticed. A story that
/// ends badly without the bug, too, shows nothing. `tell` gets every outcome.
pub fn hunt(
    program: &Path,
    jobs: usize,
    breakage: Bug,
    mut tell: impl FnMut(&Outcome),
) -> io::Result<Option<Found>> {
    let own = expected(breakage).0;
    let stories = [Some(own), (own != "chaos").then_some("chaos")];
    let orders = stories.into_iter().flatten().flat_map(|scenario| {
        (1..=SEEDS_MAX).map(move |seed| Order { scenario, seed, broken: Some(breakage) })
    });
    let mut found = Ok(None);
    runs::in_order(program, jobs, orders, |outcome| {
        tell(&outcome);
        found = found_in(program, breakage, &outcome);
        matches!(found, Ok(None))
    })?;
    found
}

/// The same, but looks first where the bug was noticed before.
pub fn find(program: &Path, breakage: Bug, before: Option<&Found>) -> io::Result<Option<Found>> {
    if let Some(Found { scenario, seed, .. }) = before {
        let outcome = Order { scenario, seed: *seed, broken: Some(breakage) }.run(program)?;
        if let Some(found) = found_in(program, breakage, &outcome)? {
            return Ok(Some(found));
        }
    }
    hunt(program, 1, breakage, |_| {})
}

fn found_in(program: &Path, breakage: Bug, outcome: &Outcome) -> io::Result<Option<Found>> {
    let Outcome { scenario, seed, failure: Some(failure), .. } = outcome else { return Ok(None) };
    if !is_noticed(breakage, outcome) {
        return Ok(None);
    }
    let whole = Order { scenario, seed: *seed, broken: None }.run(program)?;
    let by = noticed_by(failure);
    Ok(whole.failure.is_none().then(|| Found { breakage, scenario: scenario.clone(), seed: *seed, by }))
}

/// The rule that was broken: what stands before the particulars of the run.
fn noticed_by(failure: &str) -> String {
    let end = failure.find([':', ';']).unwrap_or(failure.len());
    failure[..end].to_owned()
}

const HEAD: &str = "\
# Deliberate bugs that the simulation finds

Each line is a bug that a simulation can switch on in the real code, with a seed for which an invariant notices it. Only an invariant
that is meant for this bug counts. Seeds were tried from 1 on, so a high number means that the bug is hard to find. Without the bug,
the same seeds pass. `make breakages` generates this file; `sim-tests/sim/tests/breakages.rs` checks that every bug is still found.
To watch one: `make sim BREAK=lost-sync SCENARIO=failover SEED=1 TRACE=1`.

| bug | what is wrong | scenario | seed | noticed by |
|---|---|---|---|---|
";

/// The list as it is kept in the repository.
pub fn list(found: &[Found]) -> String {
    let mut text = HEAD.to_owned();
    for Found { breakage, scenario, seed, by } in found {
        let (name, about) = (breakage.name(), breakage.about());
        writeln!(text, "| {name} | {about} | {scenario} | {seed} | {by} |")
            .expect("a string takes everything");
    }
    text
}

/// Reads [`list`].
pub fn read_list(text: &str) -> Vec<Found> {
    let row = |line: &str| {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let [_, name, _, scenario, seed, by, _] = cells[..] else { return None };
        let breakage = Bug::from_name(name)?;
        let seed = seed.parse().ok()?;
        Some(Found { breakage, scenario: scenario.to_owned(), seed, by: by.to_owned() })
    };
    text.lines().filter_map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_says_what_was_found_and_is_read_back() {
        let found = |breakage, seed| Found { breakage, scenario: "calm".into(), seed, by: "one log".into() };
        let all = [found(Bug::LostSync, 3), found(Bug::TimeFalls, 17)];
        assert_eq!(read_list(&list(&all)), all);
    }

    #[test]
    fn a_rule_is_named_without_the_particulars_of_the_run() {
        assert_eq!(noticed_by("one log: hub-1 applied another record 7"), "one log");
        assert_eq!(noticed_by("somebody is not served; open tasks [3]"), "somebody is not served");
        assert_eq!(noticed_by("nothing"), "nothing");
    }

    #[test]
    fn what_is_listed_was_noticed_by_a_rule_that_is_there_for_it() {
        let path = crate::source::repository().join("sim-tests/sim/breakages.md");
        for found in read_list(&std::fs::read_to_string(path).expect("the list")) {
            assert!(expected(found.breakage).1.contains(&found.by.as_str()), "{found:?}");
        }
    }

    #[test]
    fn every_bug_has_a_story_that_there_is() {
        for breakage in Bug::ALL {
            assert!(crate::world::scenario::find(expected(*breakage).0).is_some(), "{}", breakage.name());
        }
    }
}
