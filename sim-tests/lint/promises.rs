//! Pages that say what two older projects describe, and which tests show that it is so here. Their tables are made of a
//! list of promises, and of what tests say in the line above their attributes.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::read_to_string,
};

use expect_test::expect_file;
use loop_sim_tests::source::{Source, repository};

use crate::tidy::{report, rust_sources, short};

/// What tests call a project, and the folder of its list.
const PROJECTS: [(&str, &str); 2] = [("p2p-academics", "peer/device"), ("fugitive", "hub/assist")];

/// What a test says that it shows begins so.
const MARK: &str = "// Shows ";

/// A promise without a test says why behind ` | `, beginning with one of these. The table shows that in place of tests.
const UNTESTED: [&str; 2] = ["Left out: ", "Document: "];

/// The numbers of promises, each with the tests that show it.
type Shown = BTreeMap<String, BTreeSet<String>>;

/// The test above which these lines begin with a mark. `None`: what stands there is no test.
fn marked<'a>(lines: &[&'a str]) -> Option<&'a str> {
    let mut below = lines.iter().skip_while(|line| line.starts_with(MARK)).peekable();
    let mut is_test = false;
    while let Some(attribute) = below.next_if(|line| line.starts_with("#[")) {
        is_test |= attribute.contains("test");
    }
    let (_, function) = below.next().filter(|_| is_test)?.split_once("fn ")?;
    function.split_once('(').map(|(name, _)| name)
}

/// What tests say that they show of a project.
fn shown(project: &str, sources: &[Source], wrong: &mut Vec<String>) -> Shown {
    let (mark, mut shown) = (format!("{MARK}{project} "), Shown::new());
    for source in sources {
        let lines: Vec<&str> = source.text.lines().map(str::trim).collect();
        for (at, line) in lines.iter().enumerate() {
            let Some(numbers) = line.strip_prefix(&mark) else { continue };
            let Some(test) = marked(&lines[at..]) else {
                wrong.push(format!(
                    "{}:{}: this stands above no test",
                    short(&source.path).display(),
                    at + 1
                ));
                continue;
            };
            for number in numbers.trim_end_matches('.').split(", ") {
                shown.entry(number.to_owned()).or_default().insert(test.to_owned());
            }
        }
    }
    shown
}

/// A page's table, of a list of promises: `NN Text` or `NN Text | Why it has no test`, and `# Text` above each group.
fn table(project: &str, list: &str, mut shown: Shown, wrong: &mut Vec<String>) -> String {
    let mut table = "| no. | described there | shown by |\n|---|---|---|\n".to_owned();
    let mut promises = 0;
    for line in list.lines() {
        if let Some(group) = line.strip_prefix("# ") {
            table += &format!("| | **{group}** | |\n");
            continue;
        }
        promises += 1;
        let (number, text) = line.split_once(' ').unwrap_or((line, ""));
        if number != format!("{promises:02}") {
            wrong.push(format!("{project}: number {promises:02} should stand before: {line}"));
        }
        let tests: Vec<String> =
            shown.remove(number).into_iter().flatten().map(|test| format!("`{test}`")).collect();
        let tests = tests.join(", ");
        let (text, evidence) = match text.split_once(" | ") {
            Some((text, why)) => {
                if !UNTESTED.iter().any(|kind| why.starts_with(*kind)) {
                    wrong
                        .push(format!("{project}: the note of {number} must begin with one of {UNTESTED:?}"));
                }
                if !tests.is_empty() {
                    wrong.push(format!("{project}: {number} is listed as untested, but is named by {tests}"));
                }
                (text, why)
            }
            None => {
                if tests.is_empty() {
                    wrong.push(format!("{project}: no test shows {line}"));
                }
                (text, tests.as_str())
            }
        };
        table += &format!("| {number} | {text} | {evidence} |\n");
    }
    for (number, tests) in shown {
        wrong.push(format!("{project}: there is no {number}, which {tests:?} should show"));
    }
    table
}

#[test]
fn pages_of_promises_are_made_of_what_tests_show() {
    let (sources, mut wrong, mut pages) = (rust_sources(), Vec::new(), Vec::new());
    for (project, folder) in PROJECTS {
        let page_path = repository().join(folder).join("promises.md");
        let [list, page] = [&repository().join(folder).join("promises.txt"), &page_path]
            .map(|path| read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display())));
        let shown = shown(project, &sources, &mut wrong);
        let table = table(project, &list, shown, &mut wrong);
        // What stands around the table is written by hand.
        let is_row = |line: &&str| line.starts_with('|');
        let lines = || page.split_inclusive('\n');
        let before = lines().take_while(|line| !is_row(line));
        let behind = lines().skip_while(|line| !is_row(line)).skip_while(is_row);
        let made: String = before.chain([table.as_str()]).chain(behind).collect();
        pages.push((page_path, made));
    }
    report("promises and the tests that show them", wrong);
    for (path, page) in pages {
        expect_file![path].assert_eq(&page);
    }
}

#[test]
fn what_a_test_shows_is_said_above_it_and_nowhere_else() {
    let text = "// Shows a 01, 02.\n// Shows b 07.\n#[test]\nfn one() {}\n\
                // Shows a 02.\n#[tokio::test(x)]\nasync fn two() {}\n\
                // Shows a 03.\nfn three() {}\n// Shows a 04.\n\n#[test]\nfn four() {}\n";
    let mut wrong = Vec::new();
    let shown = shown("a", &[Source::new("x.rs", text)], &mut wrong);
    let tests = |number: &str| shown[number].iter().map(String::as_str).collect::<Vec<_>>();
    assert_eq!((shown.len(), tests("01"), tests("02")), (2, vec!["one"], vec!["one", "two"]));
    assert_eq!(wrong, ["x.rs:8: this stands above no test", "x.rs:10: this stands above no test"]);
    let wrong = &mut Vec::new();
    let table = table("a", "# Group\n01 Text.\n03 More.", shown, wrong);
    assert!(table.ends_with("| | **Group** | |\n| 01 | Text. | `one` |\n| 03 | More. |  |\n"), "{table}");
    assert_eq!(wrong.len(), 3, "another number, a promise without a test, and a test without a promise");
}

#[test]
fn untested_promises_show_their_reason_and_reject_tests() {
    let (list, mut wrong) = ("01 One. | Left out: unsafe.\n02 Two. | Document: the guide.", Vec::new());
    let made = table("a", list, Shown::new(), &mut wrong);
    assert!(
        made.ends_with("| 01 | One. | Left out: unsafe. |\n| 02 | Two. | Document: the guide. |\n"),
        "{made}"
    );
    assert!(wrong.is_empty(), "{wrong:?}");

    let shown = Shown::from([("01".to_owned(), BTreeSet::from(["one".to_owned()]))]);
    table("a", "01 One. | Left out: unsafe.\n02 Two. | Later.", shown, &mut wrong);
    assert_eq!(wrong.len(), 2, "a test of what is left out, and a note of an unknown kind: {wrong:?}");
}
