//! Captured exchanges with the real AtomJump, replayed in their order against a running system, each through the next
//! hub. Printed for each: the same, improved on purpose and why, or different. None may be different.
//!
//! Exchanges the contract only tells of in words are made from those words and stand among them. After each one the
//! system is brought to where the real one was, by requests, so that an improvement does not show again in every
//! later answer.

#[expect(dead_code, reason = "shared with the replay without a system, which compares more")]
#[path = "../../../proto/atomjump/tests/replay/answers.rs"]
mod answers;
#[expect(dead_code, reason = "shared with the replay without a system, which compares more")]
#[path = "../../../proto/atomjump/tests/replay/capture.rs"]
mod capture;
mod compare;
mod http;
#[path = "../../../proto/atomjump/tests/replay/improved.rs"]
mod improved;
mod names;
mod outcomes;
#[path = "../../../proto/atomjump/tests/replay/page.rs"]
mod page;
mod replay;
mod sample_urls;
mod told;

use std::{
    collections::BTreeSet,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::Result;
use capture::Capture;
use compare::Compared;
use http::Request;
use improved::IMPROVED;
use loop_local::Who;
use loop_raft_store::machine::level;
use loop_sim_tests::{
    client::{Commit, Visitor},
    expect::{ensure, eventually, unique},
    stories::tell,
    system::System,
};
use outcomes::{IMPROVED_HERE, later};
use replay::Replay;

/// The captures, the peer's and those only a whole system can answer.
fn captures() -> Vec<Capture> {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut captures = Capture::read_all(&here.join("../peer/tests/fixtures/atomjump"));
    captures.extend(Capture::read_all(&here.join("e2e/fixtures/atomjump")));
    captures.sort_by(|a, b| a.number.cmp(&b.number));
    captures
}

/// The lines of the table, and how many there are of each kind.
#[derive(Default)]
struct Table {
    lines: String,
    same: usize,
    improved: usize,
    later: usize,
    different: usize,
    /// Those of this test's own list that showed.
    shown: BTreeSet<&'static str>,
}

impl Table {
    fn line(&mut self, number: &str, name: &str, verdict: &str) {
        self.lines.push_str(&format!("{number} {name:45} {verdict}\n"));
    }

    fn capture(&mut self, capture: &Capture, Compared { differences, lasting }: &Compared) {
        let lists = IMPROVED.iter().chain(IMPROVED_HERE);
        let entries: Vec<_> = lists.filter(|(number, ..)| *number == capture.number).collect();
        let allowed = |difference: &String| {
            entries.iter().any(|(_, parts, _)| parts.iter().any(|part| difference.starts_with(part)))
        };
        let verdict = match (differences.is_empty(), differences.iter().all(allowed), entries.first()) {
            (true, ..) => {
                self.same += 1;
                if *lasting { "same but for messages improved before" } else { "same" }.to_owned()
            }
            (false, true, Some((number, _, reason))) => {
                self.improved += 1;
                self.shown.insert(number);
                format!("improved: {reason}")
            }
            _ => {
                self.different += 1;
                format!("DIFFERENT: {}", differences.join("\n      "))
            }
        };
        self.line(&capture.number, &capture.name, &verdict);
    }

    fn told(&mut self, told: &told::Told, differences: &[String]) {
        let verdict = match (differences.is_empty(), told.improved) {
            (true, None) => "same, as told in words".to_owned(),
            (true, Some(reason)) => format!("improved: {reason}"),
            (false, _) => format!("DIFFERENT: {}", differences.join("\n      ")),
        };
        let count = match (differences.is_empty(), told.improved) {
            (true, None) => &mut self.same,
            (true, Some(_)) => &mut self.improved,
            (false, _) => &mut self.different,
        };
        *count += 1;
        self.line(told.number, told.name, &verdict);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn captured_exchanges_are_answered_alike_through_alternating_hubs() -> Result<()> {
    let files = tempfile::tempdir()?;
    std::fs::create_dir(files.path().join("images"))?;
    std::fs::write(files.path().join("images/ear.svg"), "<svg xmlns='http://www.w3.org/2000/svg'/>")?;
    let folder = files.path().to_path_buf();
    let mut system = System::start_with(|config| {
        config.static_dir = Some(folder);
        config.hub_args.extend(["--payment-url", "https://pay.example/"].map(str::to_owned));
    })
    .await?;
    // What a message becomes depends on what all hubs are known to understand.
    let admin = system.admin()?;
    eventually("at the newest feature level", Duration::from_secs(20), || async {
        let current = admin.status().await.map_err(|error| error.to_string())?.level;
        ensure(current == level::KNOWN, || format!("the group uses level {current}"))
    })
    .await;
    tell("what was captured, and what is told in words", with_peers(&system)).await;
    let alone = without_any_peer(&mut system);
    tell("without any peer writes are answered as without a database, and reads from memory", alone).await;
    system.assert_nobody_fell();
    Ok(())
}

async fn with_peers(system: &System) -> Result<()> {
    let mut replay = Replay::new((0..3).map(|at| system.cluster.hub_http(at)).collect());
    let mut table = Table::default();
    let mut told = told::all().into_iter().peekable();
    for capture in captures() {
        while let Some(told) = told.next_if(|told| told.number < capture.number.as_str()) {
            replay.arrange(told.number).await;
            let differences = replay.told(&told).await;
            table.told(&told, &differences);
        }
        replay.arrange(&capture.number).await;
        if let Some(reason) = later(capture.path()) {
            table.later += 1;
            table.line(&capture.number, &capture.name, reason);
        } else if !capture.name.starts_with("database_down") {
            let compared = replay.capture(&capture).await;
            table.capture(&capture, &compared);
        }
        replay.follow(&capture).await;
    }
    assert!(told.next().is_none(), "told after the last capture");
    let Table { lines, same, improved, later, different, shown } = table;
    println!("{lines}\n{same} same, {improved} improved, {later} elsewhere, {different} different");
    assert_eq!(different, 0, "\n{lines}");
    // An improvement that is none any more must leave the list.
    let listed = IMPROVED_HERE.iter().map(|(number, ..)| *number);
    let unused: Vec<_> = listed.filter(|number| !shown.contains(number)).collect();
    assert!(unused.is_empty(), "{unused:?}");
    assert!(same > 100, "\n{lines}");
    Ok(())
}

/// Kills them.
async fn without_any_peer(system: &mut System) -> Result<()> {
    const SAID: &str = "before they went";
    let hubs: Vec<_> = (0..3).map(|at| system.cluster.hub_http(at)).collect();
    // A forum with a message in it, and one that nobody has opened, in the place of the captures' own.
    let (opened, unopened) = (unique("ajps_opened_"), unique("ajps_unopened_"));
    let visitor = Visitor::arrive(&system.hub(0), &opened).await?;
    visitor.commit(&system.hub(0), &Commit::new(1, SAID)).await?;
    for hub in &hubs {
        let status = Request::get(compare::PHP_HOST, "/check-status.php").send(*hub).await;
        assert_eq!((status.status, status.body.as_str()), (200, ""));
    }
    for at in 0..system.cluster.peer_count() {
        system.cluster.kill(Who::Peer(at)).await?;
    }
    let down: Vec<Capture> =
        captures().into_iter().filter(|capture| capture.name.starts_with("database_down")).collect();
    assert_eq!(down.len(), 2);
    for (at, hub) in hubs.iter().enumerate() {
        let asked_in = |forum: &str| {
            let target = |capture: &Capture| format!("{}?{}", capture.path(), capture.query());
            down.iter().map(|capture| target(capture).replace("ajps_test", forum)).collect::<Vec<_>>()
        };
        let mut targets = asked_in(&unopened);
        // One write is enough.
        targets.extend(asked_in(&opened).into_iter().take(if at == 0 { 2 } else { 1 }));
        for target in &targets {
            let asked = Instant::now();
            let answer = Request::get(compare::PHP_HOST, target).send(*hub).await;
            let took = asked.elapsed();
            let script = target.split('?').next().unwrap_or_default();
            println!("{script} through hub {}: {} after {took:?}", at + 1, answer.status);
            let is_opened = target.contains(&opened);
            if script != "/index.php" {
                // Better than without a database: every hub has what was written while it was there.
                assert_eq!(answer.status, 200);
                assert_eq!(answer.body.contains(SAID), is_opened, "{answer:?}");
                continue;
            }
            if is_opened {
                // The hub has the forum's newest messages, and drafts the write.
                assert!(
                    answer.status == 200 && answer.body.contains(SAID) && answer.body.contains("\"sid\":"),
                    "{answer:?}"
                );
                continue;
            }
            assert_eq!(answer.status, 503, "{answer:?}");
            assert_eq!(answer.header("cache-control"), "no-store");
            assert!(!answer.header("retry-after").is_empty(), "{answer:?}");
            // AtomJump's is empty. Its front end reads only the status.
            assert_eq!(answer.body, "no peer that holds this forum is connected\n");
        }
        let status = eventually("without peers", Duration::from_secs(30), || async {
            let status = Request::get(compare::PHP_HOST, "/check-status.php").send(*hub).await;
            // The hub a peer hung on tells the others that it is gone.
            ensure(status.status == 503, || format!("{status:?}")).map(|()| status)
        });
        assert_eq!(status.await.body, "");
    }
    Ok(())
}
