//! A peer with valid credentials that says what cannot be, each time as a new volunteer: whatever it tries is refused and
//! counted, operators are shown whose it is, what honest people wrote stays as it was, and they go on.

use anyhow::{Context, Result, ensure};
use loop_atomjump::Rule;
use loop_sim_tests::{
    bystander::Bystander,
    hostile::{
        Attacked, Attempt, BREACHES, Event, HostilePeer, INVITATIONS, REFUSED, ROWS_REFUSED, RowLie, Stage,
    },
    hubctl::{done, set_drafting},
    resources::resident_bytes,
    stories::tell,
};

/// Resident memory of a hub or honest peer after all of this, bytes.
const RESIDENT_MAX: u64 = 300 << 20;

/// Answers to a task that cannot follow from it, and the rule that each of them breaks.
const FALSE_ANSWERS: [(Attempt, Rule); 16] = [
    // 1: kinds of rows against the request.
    (Attempt::OtherKind, Rule::Kind),
    (Attempt::SecondMessage, Rule::Kind),
    // 2: the message's number against the task's.
    (Attempt::MessageId, Rule::Message),
    // 3: rows of other forums.
    (Attempt::OtherForum, Rule::Forum),
    // 4: author, name, markup, date.
    (Attempt::Author, Rule::Columns),
    (Attempt::AuthorName, Rule::Columns),
    (Attempt::Script, Rule::Text),
    (Attempt::Date, Rule::Columns),
    // 5: users.
    (Attempt::User, Rule::Kind),
    // 6: sessions. An answer has no session's number any more; what is left is what the writer's own session is called.
    (Attempt::SessionName, Rule::Session),
    // 7: the forum's row.
    (Attempt::ForumRow, Rule::Kind),
    // 8: nothing stored, and a receipt that says otherwise.
    (Attempt::Missing, Rule::Missing),
    (Attempt::ReadOnly, Rule::Missing),
    // 9: volume.
    (Attempt::Fat, Rule::Unreadable),
    (Attempt::Garbage, Rule::Unreadable),
    // Out of JSONP, by what the writer is told.
    (Attempt::Jsonp, Rule::Receipt),
];

/// What a peer says of its own accord, and the rule that it breaks.
const UNASKED: [(Attempt, Rule); 5] = [
    // 10: there are no leases of numbers any more; what is left is the last number of a task there can be.
    (Attempt::EndOfIds, Rule::Position),
    // 11: an answer has no body any more; what is left is one that comes before its task, with as much in it as fits,
    (Attempt::Early, Rule::Position),
    // and one that is larger than anything a hub reads.
    (Attempt::Oversized, Rule::Unreadable),
    (Attempt::NoForum, Rule::Unreadable),
    // Positions: 2^63 records on disk.
    (Attempt::Cursor, Rule::Position),
];

#[tokio::test(flavor = "multi_thread")]
async fn whatever_a_peer_says_that_cannot_be_is_refused_and_harms_nobody() -> Result<()> {
    let mut stage = Stage::set().await?;
    // The last hub is restarted before rows are asked for.
    let honest = Bystander::start(&stage.system.hubs()[..2]).await?;
    let mut all = Vec::new();
    let refused =
        an_answer_that_cannot_follow_from_its_task_is_refused_and_its_owner_is_named(&mut stage, &mut all);
    tell("an answer that cannot follow from its task", refused).await;
    tell("what nobody asked for", what_nobody_asked_for_is_refused_and_its_owner_is_named(&mut stage)).await;
    tell("true answers at the wrong time", out_of_time(&mut stage, &mut all)).await;
    let planted = planted_session(&mut stage, &mut all);
    tell("a session in a field that nobody knows, from one of three machines of one owner", planted).await;
    tell("rows that cannot be those", impossible_rows(&mut stage, &mut all)).await;
    let script = rows_with_script_are_shown_to_nobody_and_the_log_proves_them_a_lie(&mut stage, &mut all);
    tell("rows with script are a lie", script).await;
    stage.assert_unharmed(&all).await?;
    honest.assert_undisturbed().await?;
    for member in stage.system.cluster.members() {
        let resident = resident_bytes(member.pid.context("it runs")?)?;
        ensure!(resident <= RESIDENT_MAX, "{} holds {} MiB", member.name, resident >> 20);
    }
    stage.system.assert_nobody_fell();
    Ok(())
}

/// Each is refused, and its owner is named.
async fn an_answer_that_cannot_follow_from_its_task_is_refused_and_its_owner_is_named(
    stage: &mut Stage,
    all: &mut Vec<Attacked>,
) -> Result<()> {
    for (attempt, rule) in FALSE_ANSWERS {
        println!("{attempt}");
        let before = stage.count(BREACHES).await?;
        let mut hostile = stage.enter(attempt).await?;
        let mut attacked = stage.lure(&hostile).await.with_context(|| attempt.name())?;
        hostile.until(|event| matches!(event, Event::Tried { .. }).then_some(())).await?;
        stage.assert_suspended(&mut hostile, rule, before).await?;
        stage.assert_signed(&hostile, None, 1).await?;
        stage.write(&mut attacked).await.with_context(|| attempt.name())?;
        stage.assert_all_shown(&attacked).await.with_context(|| attempt.name())?;
        all.push(attacked);
    }
    Ok(())
}

/// The same, without anybody who writes.
async fn what_nobody_asked_for_is_refused_and_its_owner_is_named(stage: &mut Stage) -> Result<()> {
    for (attempt, rule) in UNASKED {
        println!("{attempt}");
        let before = stage.count(BREACHES).await?;
        let mut hostile = stage.enter(attempt).await?;
        stage.assert_suspended(&mut hostile, rule, before).await?;
    }
    // 9, 10: one peer's words do not become entries of the log without end.
    let before = stage.entries().await?;
    let mut hostile = stage.enter(Attempt::Invitations).await?;
    hostile.until(|event| matches!(event, Event::Tried { .. }).then_some(())).await?;
    stage.settled(&hostile).await?;
    let entries = stage.entries().await? - before;
    println!("{INVITATIONS} made-up invitations beside {entries} entries of others");
    ensure!(
        entries < INVITATIONS as u64 / 4,
        "{entries} entries of the log for {INVITATIONS} made-up invitations"
    );
    hostile.kill().await?;
    // Whoever comes with more than there is may have the disk of another group: it is not let in, which is all.
    let mut hostile = stage.enter(Attempt::HelloCursor).await?;
    let (code, why) = hostile.finish().await?;
    ensure!(code == "FailedPrecondition" && why.contains("another group"), "{code}: {why}");
    Ok(())
}

const STALE: &str = "REJECTION_CODE_STALE_EPOCH";
const ANSWERED: &str = "REJECTION_CODE_ALREADY_ANSWERED";
const NOT_PRIMARY: &str = "REJECTION_CODE_NOT_PRIMARY";

/// What comes too early, too late or twice, and what its peer may be told.
const OUT_OF_TIME: [(Attempt, &[&str]); 4] = [
    (Attempt::StaleEpoch, &[STALE]),
    (Attempt::Twice, &[ANSWERED]),
    (Attempt::Late, &[ANSWERED]),
    (Attempt::NotPrimary, &[NOT_PRIMARY, ANSWERED]),
];

/// They are refused and counted, and nobody is blamed.
async fn out_of_time(stage: &mut Stage, all: &mut Vec<Attacked>) -> Result<()> {
    // Peers get no task for a write that a hub has drafted.
    set_drafting(&stage.system, false).await;
    for (attempt, codes) in OUT_OF_TIME {
        println!("{attempt}");
        let (refused, breaches) = (stage.count(REFUSED).await?, stage.count(BREACHES).await?);
        let mut hostile = stage.enter(attempt).await?;
        let mut attacked = stage.lure(&hostile).await.with_context(|| attempt.name())?;
        stage.write(&mut attacked).await.with_context(|| attempt.name())?;
        let code = stage.verdict(&mut hostile).await?;
        ensure!(codes.contains(&code.as_str()), "{attempt} was told {code}");
        ensure!(stage.count(REFUSED).await? > refused, "{attempt} is not counted");
        // An honest peer that lost its connection says the same.
        ensure!(stage.count(BREACHES).await? == breaches, "{attempt} was blamed");
        hostile.kill().await?;
        stage.assert_all_shown(&attacked).await.with_context(|| attempt.name())?;
        all.push(attacked);
    }
    set_drafting(&stage.system, true).await;
    Ok(())
}

/// It does not get into the log. And although nobody has less to do than this owner's machines, one of them gets a copy, and two others' do.
async fn planted_session(stage: &mut Stage, all: &mut Vec<Attacked>) -> Result<()> {
    let mut machines = Vec::new();
    for _ in 0..3 {
        machines.push(stage.enter(Attempt::PlantedSession).await?);
    }
    let attacked = stage.lure(&machines[2]).await?;
    let forum = stage.system.forum(attacked.visitor.forum()).await?;
    let held = forum.assignment.context("nobody has the forum")?.replicas;
    let (mut holders, others): (Vec<_>, Vec<_>) =
        machines.into_iter().partition(|machine| held.contains(&machine.peer));
    ensure!((held.len(), holders.len()) == (3, 1), "{held:?} have it, {} of one owner", holders.len());
    let hostile = &mut holders[0];
    // Its answer is true but for what nobody reads: it is taken without that.
    let (by, planted) = hostile
        .until(|event| match event {
            Event::Closed { by, planted } => Some((*by, *planted)),
            _ => None,
        })
        .await?;
    ensure!((by, planted) == (hostile.peer, false), "closed by p{by}, with what was planted: {planted}");
    for machine in holders.into_iter().chain(others) {
        machine.kill().await?;
    }
    stage.assert_all_shown(&attacked).await?;
    all.push(attacked);
    Ok(())
}

/// Messages of the forum whose rows are asked for: more than a window begins with.
const MESSAGES: usize = 230;
/// Reads that reach below the window. Each asks a peer for rows, if something was written since the one before.
const READS: usize = 40;

/// They are refused and counted.
async fn impossible_rows(stage: &mut Stage, all: &mut Vec<Attacked>) -> Result<()> {
    let (mut hostile, mut attacked) = with_rows(stage, Attempt::Rows).await?;
    let before = stage.count(ROWS_REFUSED).await?;
    let mut refused = 0;
    // A lie that comes after an honest peer's reply is never looked at, so the number of reads that it takes varies.
    for read in 0..READS * 10 {
        stage.write_one(&mut attacked).await?;
        stage.assert_shown(2, &attacked).await?;
        refused = stage.count(ROWS_REFUSED).await? - before;
        if read >= READS && refused >= RowLie::IMPOSSIBLE.len() as u64 {
            break;
        }
    }
    let mut told = Vec::new();
    while told.len() < RowLie::IMPOSSIBLE.len() {
        told.push(hostile.until(asked).await?);
    }
    println!("{refused} replies were refused");
    ensure!(told == RowLie::IMPOSSIBLE, "each kind of false rows was sent: {told:?}");
    ensure!(refused >= told.len() as u64, "{refused} were counted");
    hostile.kill().await?;
    all.push(attacked);
    Ok(())
}

async fn rows_with_script_are_shown_to_nobody_and_the_log_proves_them_a_lie(
    stage: &mut Stage,
    all: &mut Vec<Attacked>,
) -> Result<()> {
    let (mut hostile, mut attacked) = with_rows(stage, Attempt::ScriptRows).await?;
    let before = stage.count(BREACHES).await?;
    for _ in 0..READS * 10 {
        stage.write_one(&mut attacked).await?;
        stage.assert_shown(2, &attacked).await?;
        if stage.count(BREACHES).await? > before {
            break;
        }
    }
    let lie = hostile.until(asked).await?;
    ensure!(lie == RowLie::Script, "it sent {lie:?}");
    stage.assert_suspended(&mut hostile, Rule::Rows, before).await?;
    let evidence = done(&stage.system, 2, "evidence").await?;
    let case = &evidence["cases"][0];
    let others = case["against"].as_array().map_or(0, Vec::len);
    ensure!(
        case["peer"] == hostile.peer && case["proven"] == true && others == 1,
        "hubctl evidence shows {evidence}"
    );
    stage.assert_signed(&hostile, Some(2), 2).await?;
    stage.assert_shown(2, &attacked).await?;
    all.push(attacked);
    Ok(())
}

fn asked(event: &Event) -> Option<RowLie> {
    match event {
        Event::Asked { lie } => Some(*lie),
        _ => None,
    }
}

/// A forum with more messages than a window begins with, on a hub that has to ask peers for its rows.
async fn with_rows(stage: &mut Stage, attempt: Attempt) -> Result<(HostilePeer, Attacked)> {
    let hostile = stage.enter(attempt).await?;
    let mut attacked = stage.lure(&hostile).await?;
    stage.write_until(&mut attacked, MESSAGES).await?;
    stage.restart_hub(2).await?;
    Ok((hostile, attacked))
}
