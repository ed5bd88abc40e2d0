//! Which packages and files may depend on which, and what the pure cores may not touch.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    process::Command,
};

use loop_sim_tests::{
    imports::Imports,
    source::{CFG_TEST, Source, files, find, repository},
};
use serde_json::Value;

use crate::tidy::{report, short};

/// Folders of synchronous functions over values: the same input gives the same output on every machine.
const PURE: [&str; 10] = [
    "hub/chat/src/access",
    "hub/fleet/placement/src",
    "proto/devices/src/core",
    "raft-store/src/machine",
    "peer/src/replica",
    "proto/atomjump/src",
    "hub/realtime/src/core",
    "hub/assist/src/core",
    "hub/devices/src/core",
    "peer/device/src/room",
];

/// Words that have no place in them, with the reason.
const IMPURE: [(&[&str], &str); 6] = [
    (&["async", "await", "tokio", "futures", "spawn"], "waiting"),
    (&["SystemTime", "Instant", "sleep"], "a clock"),
    (&["rand", "random", "thread_rng", "RandomState"], "chance"),
    (&["HashMap", "HashSet"], "an order that differs between machines"),
    (&["tracing", "metrics", "println", "eprintln", "print", "eprint"], "output"),
    (
        &[
            "fs", "net", "env", "process", "thread", "Mutex", "RwLock", "openraft", "sled", "tonic",
            "rusqlite",
        ],
        "the outside world",
    ),
];

fn cargo(arguments: &[&str]) -> String {
    let mut cargo = Command::new(std::env::var("CARGO").unwrap_or_else(|_| "cargo".into()));
    let output = cargo.args(arguments).args(["--offline", "--locked"]).current_dir(repository()).output();
    let output = output.expect("cargo runs");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("loop-"), "{}", String::from_utf8_lossy(&output.stderr));
    text.into_owned()
}

/// The packages of the workspace, as `cargo metadata` describes them.
fn packages() -> Vec<Value> {
    let metadata = cargo(&["metadata", "--format-version=1", "--no-deps"]);
    list(&serde_json::from_str::<Value>(&metadata).expect("cargo prints JSON")["packages"]).to_vec()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

/// Volunteers' programs and the state machine must build without any part of a hub. Their tests may use one.
#[test]
fn proto_raft_store_and_peer_use_only_proto_and_their_own_folder() {
    let mut wrong = Vec::new();
    for package in packages() {
        let from = short(Path::new(text(&package["manifest_path"])));
        let Some(own) = ["proto", "raft-store", "peer"].into_iter().find(|top| from.starts_with(top)) else {
            continue;
        };
        let shipped = list(&package["dependencies"]).iter().filter(|to| to["kind"] != "dev");
        let ours = shipped.filter_map(|to| Some(short(Path::new(to["path"].as_str()?))));
        let outside = ours.filter(|to| !to.starts_with("proto") && !to.starts_with(own));
        wrong.extend(outside.map(|to| format!("{} uses {}", from.display(), to.display())));
    }
    report("dependencies outside proto/ and the package's own folder", wrong);
}

/// Code that another program needs belongs in a library, such as `hub/backup`.
#[test]
fn only_tests_depend_on_hubctl() {
    let dependents = tree(&["--workspace", "--edges", "no-dev", "--invert", "loop-hubctl"]);
    let names: Vec<&str> = dependents.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(names, ["loop-hubctl"]);
}

/// With `test = false` in its Cargo.toml a program is compiled and linked once less, and a test in it would never run.
pub fn what_is_compiled_without_its_tests_has_none() {
    let packages = packages();
    let without = packages.iter().flat_map(|package| list(&package["targets"])).filter(|target| {
        target["test"] == false && ["lib", "bin"].iter().any(|kind| target["kind"][0] == *kind)
    });
    let mut seen = 0;
    for target in without {
        for file in Imports::read(Path::new(text(&target["src_path"]))).unwrap().files() {
            let source = Source::read(file).unwrap();
            let tokens = source.tokens();
            let tests = find(tokens, &["#", "[", "test", "]"]).chain(find(tokens, &CFG_TEST)).count();
            assert_eq!(tests, 0, "{} has tests, and its Cargo.toml says `test = false`", file.display());
            seen += 1;
        }
    }
    assert!(seen > 0, "cargo names no such target: does it call them otherwise now?");
}

pub fn no_two_files_use_one_another_in_a_circle() {
    let (mut packages, mut wrong, mut seen) = (packages(), Vec::new(), 0);
    packages.retain(|package| !["loop-sim-tests", "loop-test-tools"].contains(&text(&package["name"])));
    let targets = packages.iter().flat_map(|package| list(&package["targets"]));
    for library in targets.filter(|target| target["kind"][0] == "lib") {
        let imports = Imports::read(Path::new(text(&library["src_path"]))).unwrap();
        seen += imports.len();
        wrong.extend(imports.circles().iter().map(|circle| format!("{circle:#?}")));
    }
    assert!(seen > packages.len(), "no modules were found");
    report("circles; move what both need into a file below both, or to where it belongs", wrong);
}

pub fn the_chats_folders_import_in_one_direction() {
    const LOWEST_FIRST: &str = "config links settings inbox_items describe access screening windows watchers calls applied uploads erasure outbox push \
        webhooks sites events accounts mail lib";
    let root = repository().join("hub/chat/src");
    let floor = |file: &Path| {
        let top = Path::new(file.strip_prefix(&root).unwrap().iter().next().unwrap()).file_stem().unwrap();
        LOWEST_FIRST
            .split(' ')
            .position(|name| top == name)
            .unwrap_or_else(|| panic!("give {top:?} its floor"))
    };
    let imports = Imports::read(&root.join("lib.rs")).unwrap();
    let upwards = imports.all().into_iter().filter(|(from, to, _)| floor(from) < floor(to));
    let mut wrong: Vec<_> =
        upwards.map(|(from, _, path)| format!("{} uses {path}", from.display())).collect();
    for file in imports.files() {
        let source = Source::read(file).unwrap();
        let ungranted = ["find_message", "messages_above", "messages_below", "found_below"].into_iter();
        let called = ungranted.filter(|name| find(source.tokens(), &[".", name]).next().is_some());
        wrong.extend(called.map(|name| format!("{} calls {name}", file.display())));
    }
    report("imports from a higher floor, and reads without a grant", wrong);
}

pub fn the_pure_cores_know_no_clock_no_chance_and_no_outside() {
    let mut wrong = Vec::new();
    for folder in PURE {
        let paths = files(&repository().join(folder), &[".rs"]).unwrap_or_default();
        assert!(!paths.is_empty(), "no source under {folder}: where did the pure core go?");
        let sources: Vec<Source> = paths.iter().map(|path| Source::read(path).unwrap()).collect();
        let tests: BTreeSet<PathBuf> = sources.iter().flat_map(Source::test_modules).collect();
        for source in sources.iter().filter(|source| !tests.contains(&source.path)) {
            impurities(source, &mut wrong);
        }
    }
    assert!(wrong.is_empty(), "a pure core touches:\n  {}", wrong.join("\n  "));
}

fn impurities(source: &Source, found: &mut Vec<String>) {
    let tokens = source.split_tests().0;
    for (at, token) in tokens.iter().enumerate() {
        let word = token.text.as_str();
        let Some((_, reason)) = IMPURE.iter().find(|(banned, _)| banned.contains(&word)) else { continue };
        // `core::net` has addresses, and no sockets.
        if word == "net" && tokens[at - 2].text == "core" {
            continue;
        }
        // That is how a file of the build script is compiled in.
        if word == "env" && at >= 6 && tokens[at - 6].text == "include" {
            continue;
        }
        // `process` and the like are also good names for fields: only a path (`std::process`) or a macro (`print!`) counts.
        let is_common =
            ["metrics", "random", "fs", "net", "env", "process", "thread", "print", "spawn"].contains(&word);
        if !is_common || tokens[at - 1].text == "::" || matches!(&*tokens[at + 1].text, "::" | "!") {
            found.push(format!("{}:{}: {word} ({reason})", short(&source.path).display(), token.line));
        }
    }
}

#[test]
fn the_scan_sees_what_it_is_for() {
    let text = "use std::time::Instant;\nlet process = 1; // tokio\nfn f() { print!(\"HashMap\"); x.await; std::fs::read(y) }\n";
    let mut found = Vec::new();
    impurities(&Source::new(Path::new("core.rs"), text), &mut found);
    let lines: Vec<String> = found.iter().map(|f| f.replace("core.rs:", "")).collect();
    assert_eq!(
        lines,
        ["1: Instant (a clock)", "3: print (output)", "3: await (waiting)", "3: fs (the outside world)"]
    );
}

/// What cargo would build, one crate a line.
fn tree(what: &[&str]) -> String {
    cargo(&[&["tree", "--prefix", "none"], what].concat())
}

#[test]
fn packages_built_alone_share_third_party_crates_with_the_whole() {
    let crates = |what: &[&str]| -> BTreeSet<String> {
        let told = tree(&[&["-e", "normal,dev", "--format", "{p} {f}"], what].concat());
        let lines = told.lines().map(|line| line.trim_end_matches(" (*)").to_owned());
        lines.filter(|line| !line.starts_with("loop-")).collect()
    };
    let whole = crates(&["--workspace"]);
    // They know nothing asynchronous, and are built in a moment.
    let quick = ["loop-proto", "loop-atomjump", "loop-cipher", "workspace-hack"];
    for package in
        packages().iter().map(|package| text(&package["name"])).filter(|name| !quick.contains(name))
    {
        let other: Vec<String> = crates(&["-p", package]).difference(&whole).cloned().collect();
        assert!(other.is_empty(), "name these in proto/workspace-hack/Cargo.toml, for {package}: {other:#?}");
    }
}

#[test]
fn programs_and_what_generates_code_share_third_party_crates() {
    let told = tree(&["--workspace", "-e", "normal,dev,build", "--format", "{p}|{f}"]);
    let mut compiled: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (package, features) in told.lines().filter_map(|line| line.trim_end_matches(" (*)").split_once('|')) {
        compiled.entry(package).or_default().insert(features);
    }
    compiled.retain(|package, features| !package.starts_with("loop-") && features.len() > 1);
    assert!(
        compiled.is_empty(),
        "name these under [build-dependencies] in proto/workspace-hack/Cargo.toml: {compiled:#?}"
    );
}

#[test]
fn a_peer_carries_no_part_of_a_hub() {
    // A peer is a volunteer's machine: it must not carry the hubs' consensus, not even through somebody else.
    let text = tree(&["-p", "loop-peer", "-e", "normal"]);
    for banned in ["openraft ", "sled ", "loop-hub ", "loop-raft-store "] {
        let carried: Vec<&str> = text.lines().filter(|line| line.starts_with(banned)).collect();
        assert!(carried.is_empty(), "loop-peer carries {carried:?}");
    }
}

#[test]
fn hubctl_needs_only_the_store_of_a_peer() {
    let text = tree(&["-p", "loop-hubctl", "-e", "normal"]);
    assert!(text.lines().any(|line| line.starts_with("loop-peer-store ")));
    assert!(!text.lines().any(|line| line.starts_with("loop-peer ")));
}

#[test]
fn what_ships_has_no_switch_for_bugs() {
    for package in packages() {
        let name = text(&package["name"]);
        let turned_on = list(&package["dependencies"])
            .iter()
            .any(|to| list(&to["features"]).contains(&"breakages".into()));
        assert_eq!(turned_on, name == "loop-sim-tests", "{name} turns on `breakages`: {turned_on}");
    }
    // Neither does a feature that is on by default, nor anything in between.
    let text = tree(&[
        "--workspace",
        "--exclude",
        "loop-sim-tests",
        "--exclude",
        "loop-test-tools",
        "-e",
        "features,normal",
    ]);
    assert!(text.contains("loop-proto feature \"grpc\""), "{text}");
    assert!(!text.contains("feature \"breakages\""), "{text}");
}
