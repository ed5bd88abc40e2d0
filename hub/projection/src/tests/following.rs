//! Rows that follow the log step by step are those that its state has, whenever one looks.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::v1::{self, command::Body};
use loop_raft_store::machine::{Bounds, HubState, apply_command, deletions::erased_row, level};

use super::{
    super::{
        expected::Expected,
        portion::Portion,
        rows::{Cell, Key, TABLES, Table},
        window::{Net, Window},
    },
    history::{History, tight},
};

type Rows = BTreeMap<(Table, Key), Vec<Cell>>;

fn rows_of(state: &HubState, records_max: u64) -> (Rows, Window) {
    let (expected, window) = Expected::of(state.clone(), records_max);
    let rows =
        |table| expected.rows(table).map(move |(key, cells)| ((table, key), cells)).collect::<Vec<_>>();
    (TABLES.into_iter().flat_map(rows).collect(), window)
}

fn follow(window: &mut Window, portion: Portion, net: &mut Net) {
    portion.steps.into_iter().for_each(|step| window.take(step, net));
    portion.rows.into_iter().for_each(|row| net.put(row));
    window.slide(portion.newest, portion.trimmed_through, net);
}

/// As a database does.
fn write(rows: &mut Rows, net: &Net) {
    for table in TABLES {
        for (key, cells) in net.of(table) {
            match cells {
                Some(cells) => drop(rows.insert((table, key), cells.to_vec())),
                None => drop(rows.remove(&(table, key))),
            }
        }
    }
    let passed = net.passed();
    rows.retain(|(table, [first, second]), _| match table {
        _ if passed.streams.is_empty() => true,
        Table::Request => !passed.requests().any(|range| range.contains(first)),
        Table::Record => *second > passed.through || !passed.streams.contains(first),
        _ => true,
    });
}

/// Requests, by a dumb reading of the log: what must have a row, and its status.
fn requests(state: &HubState, after: u64) -> BTreeMap<u64, &'static str> {
    let records = || state.records_after(after);
    let answered: BTreeSet<_> = records().filter_map(|record| record.facts()?.task).collect();
    let open: BTreeSet<_> = state.open_tasks().map(|record| record.id).collect();
    let logged = records().filter(|record| record.task().is_some()).map(|record| record.id);
    let all: BTreeSet<_> = logged.chain(open.iter().copied()).collect();
    let status = |id| match (open.contains(id), answered.contains(id)) {
        (true, _) => "waiting",
        (false, true) => "responded",
        (false, false) => "timeout",
    };
    all.iter().map(|id| (id.get(), status(id))).collect()
}

#[test]
fn rows_that_follow_the_log_are_those_of_the_state_at_every_step() {
    let mut seen = BTreeSet::new();
    // Windows that are shorter than the log, about as long, and longer.
    let bounds = Bounds { records_max: 350, open_tasks_per_forum_max: 70, ..tight() };
    for (seed, records_max) in [(1, 50), (2, 250), (3, 2_000), (4, 10)] {
        let (mut history, mut state) = (History::from(seed), HubState::new(bounds));
        let (mut rows, mut window) = rows_of(&state, records_max);
        let mut net = Net::default();
        for step in 0..700 {
            let (mut events, batch) = (Vec::new(), 1 + history.below(3));
            for _ in 0..batch {
                let command = history.next(&state);
                events.extend(apply_command(&mut state, command).events);
            }
            follow(&mut window, Portion::of(&state, &events, step), &mut net);
            // Some are written together, by which much comes and goes between two writings.
            if step % 31 % 15 == 0 {
                write(&mut rows, &std::mem::take(&mut net));
            }
            if step % 31 != 0 {
                continue;
            }
            let (whole, fresh) = rows_of(&state, records_max);
            assert_eq!(first_difference(&rows, &whole), None, "seed {seed}, step {step}");
            assert_eq!(window.after(), fresh.after());
            let status = |((table, key), cells): (&(Table, Key), &Vec<Cell>)| match (table, &cells[3]) {
                (Table::Request, Cell::Word(status)) => Some((key[0], *status)),
                _ => None,
            };
            let requests_now: BTreeMap<u64, &str> =
                rows.iter().filter(|row| row.0.0 == Table::Request).filter_map(status).collect();
            assert_eq!(requests_now, requests(&state, window.after()), "seed {seed}, step {step}");
            seen.extend(requests_now.values().copied());
            seen.extend(rows.keys().map(|(table, _)| table.name()));
        }
        state.check_invariants().unwrap();
    }
    assert_eq!(seen.len(), 3 + TABLES.len(), "the histories reach everything: {seen:?}");
}

#[test]
fn no_row_links_an_erased_user_to_a_forum_even_after_a_rebuild() {
    let mut history = History::from(1);
    let mut state = HubState::new(tight());
    apply_command(&mut state, history.command(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN })));
    for _ in 0..200 {
        let command = history.next(&state);
        apply_command(&mut state, command);
    }
    let users = |rows: &Rows| -> BTreeSet<u64> {
        rows.keys().filter(|(table, _)| *table == Table::UserLayer).map(|(_, [user, _])| *user).collect()
    };
    let (mut rows, mut window) = rows_of(&state, 2_000);
    let mut others = users(&rows);
    let erased = others.pop_first().unwrap();
    assert!(!others.is_empty());

    let erasure = v1::StoreRows { rows: vec![erased_row(erased.try_into().unwrap())], ..Default::default() };
    let events = apply_command(&mut state, history.command(Body::StoreRows(erasure))).events;
    let mut net = Net::default();
    follow(&mut window, Portion::of(&state, &events, 1), &mut net);
    write(&mut rows, &net);

    assert_eq!(users(&rows), others);
    assert_eq!(users(&rows_of(&state, 2_000).0), others);
}

/// The first row that differs, if any does.
fn first_difference(rows: &Rows, whole: &Rows) -> Option<(Table, Key)> {
    let is = |(cell, wanted): (&Cell, &Cell)| wanted.is(cell.text().as_deref());
    let differs = |key: &&(Table, Key)| match (rows.get(*key), whole.get(*key)) {
        (Some(row), Some(wanted)) => row.len() != wanted.len() || !row.iter().zip(wanted).all(is),
        _ => true,
    };
    rows.keys().chain(whole.keys()).find(differs).copied()
}
