//! House rules that need no compiler: headers, no test or code left for later, and documents whose links, paths,
//! options and commands exist.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use clap::{Args, Parser};
use expect_test::expect_file;
use loop_sim_tests::{
    markdown::{Block, Document},
    reference::page,
    source::{Source, files, find, function_names, repository},
    system::binary,
};

/// Folders with our sources.
pub const PARTS: [&str; 7] = ["proto", "raft-store", "hub", "peer", "vm", "sim-tests", "benches"];

/// Every source of ours.
pub fn rust_sources() -> Vec<Source> {
    let mut sources = Vec::new();
    for part in PARTS {
        let paths = files(&repository().join(part), &[".rs"]).expect(part);
        // The benchmarks are written in JavaScript.
        let is_expected = part != "benches";
        assert_eq!(!paths.is_empty(), is_expected, "is the list of parts still right for {part}?");
        sources.extend(paths.iter().map(|path| Source::read(path).unwrap()));
    }
    sources
}

pub fn short(path: &Path) -> PathBuf {
    path.strip_prefix(repository()).unwrap_or(path).to_path_buf()
}

pub fn report(what: &str, found: Vec<String>) {
    assert!(found.is_empty(), "{what}:\n  {}\n", found.join("\n  "));
}

#[test]
fn sites_proto_imports_nothing() {
    let text = std::fs::read_to_string(repository().join("proto/loop/p2p/v1/sites.proto")).unwrap();
    assert!(!text.contains("\nimport "), "released programs are generated from sites.proto alone");
}

pub fn every_file_says_what_it_owns() {
    let sources = rust_sources();
    let tests: BTreeSet<PathBuf> = sources.iter().flat_map(Source::test_modules).collect();
    let without = sources.iter().filter(|source| !source.has_header() && !tests.contains(&source.path));
    report("files without a //! header", without.map(|s| short(&s.path).display().to_string()).collect());
}

pub fn nothing_is_left_for_later() {
    let mut found = Vec::new();
    for source in rust_sources() {
        let (path, tokens) = (short(&source.path), source.tokens());
        for banned in
            [&["#", "[", "ignore"], &["todo", "!", "("], &["unimplemented", "!", "("], &["dbg", "!", "("]]
        {
            let lines = find(tokens, banned).map(|at| tokens[at].line);
            found.extend(lines.map(|line| format!("{}:{line}: {}", path.display(), banned.concat())));
        }
        // `make test` has no pass of rustdoc over every package to look for them.
        let is_example = |line: &str| {
            let comment = line.trim_start();
            (comment.starts_with("///") || comment.starts_with("//!")) && comment.contains("```")
        };
        let examples = source.text.lines().zip(1..).filter(|(line, _)| is_example(line));
        let told = |(_, at): (&str, usize)| {
            format!("{}:{at}: an example that nothing compiles; make it a test", path.display())
        };
        found.extend(examples.map(told));
    }
    report("left for later", found);
}

pub fn no_file_permits_unsafe_code() {
    let mut unsafe_code = Vec::new();
    for source in rust_sources() {
        let found = source.tokens().iter().filter(|token| token.text == "unsafe");
        unsafe_code.extend(found.map(|token| format!("{}:{}", short(&source.path).display(), token.line)));
    }
    report("unsafe code", unsafe_code);
}

#[test]
fn scripts_are_executable_and_stop_at_the_first_error() {
    use std::os::unix::fs::PermissionsExt;
    let mut scripts = files(&repository().join("scripts"), &[".sh", "lint"]).expect("scripts/");
    scripts.extend(files(&repository().join("sim-tests"), &["release.py"]).expect("sim-tests/"));
    scripts.push(repository().join(".ci/run"));
    let mut wrong = Vec::new();
    for path in scripts {
        let text = std::fs::read_to_string(&path).expect("a readable script");
        let is_python = text.lines().next().is_some_and(|first| first.contains("python"));
        if !is_python && !text.contains("set -euo pipefail") {
            wrong.push(format!("{} goes on after an error", short(&path).display()));
        }
        if std::fs::metadata(&path).unwrap().permissions().mode() & 0o111 == 0 {
            wrong.push(format!("{} is not executable", short(&path).display()));
        }
    }
    report("scripts", wrong);
}

/// Every document of ours.
fn documents() -> BTreeMap<PathBuf, Document> {
    let root = repository().canonicalize().expect("the repository");
    let read = |path: PathBuf| {
        let text = std::fs::read_to_string(&path).expect("a readable document");
        (path, Document::read(&text))
    };
    files(&root, &[".md"]).expect("readable folders").into_iter().map(read).collect()
}

/// Where something stands in a document.
fn place(path: &Path, line: usize) -> String {
    let name = path.strip_prefix(repository().canonicalize().unwrap_or_default()).unwrap_or(path);
    format!("{}:{line}", name.display())
}

#[test]
fn links_in_documents_lead_somewhere() {
    let documents = documents();
    let leads_somewhere = |from: &Path, link: &str| {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let folder = from.parent().expect("a document is in a folder");
        let to = if file.is_empty() { Ok(from.to_path_buf()) } else { folder.join(file).canonicalize() };
        to.is_ok_and(|to| {
            anchor.is_empty() || documents.get(&to).is_some_and(|document| document.anchors.contains(anchor))
        })
    };
    let mut wrong = Vec::new();
    for (path, document) in &documents {
        let own = document.links.iter().filter(|(_, link)| !link.contains("://"));
        let lost = own.filter(|(_, link)| !leads_somewhere(path, link));
        wrong.extend(lost.map(|(line, link)| format!("{}: {link}", place(path, *line))));
    }
    report("links that lead nowhere", wrong);
}

#[test]
fn paths_and_options_in_documents_exist() {
    let is_path = |code: &str| {
        let is_ours = |part: &&str| code.strip_prefix(*part).is_some_and(|rest| rest.starts_with('/'));
        code.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c)) && PARTS.iter().any(is_ours)
    };
    let sources = PARTS.iter().flat_map(|part| files(&repository().join(part), &[".rs"]).expect(part));
    let texts = sources.map(|path| std::fs::read_to_string(path).expect("a readable file"));
    let options: String = texts.filter(|text| text.contains("#[arg(")).collect();
    let scripts = files(&repository().join("sim-tests"), &[".py"]).expect("sim-tests/");
    let python: String =
        scripts.iter().map(|path| std::fs::read_to_string(path).expect("a readable file")).collect();
    // An option has the name of its field in Rust, unless `long` gives another, and is spelled out in Python.
    let is_option = |name: &str| {
        name == "help"
            || options.contains(&format!(" {}: ", name.replace('-', "_")))
            || options.contains(&format!("long = \"{name}\""))
            || python.contains(&format!("add_argument(\"--{name}\""))
    };
    let mut wrong = Vec::new();
    for (path, document) in documents() {
        for (line, code) in document.code {
            let lacks = match code.strip_prefix("--") {
                Some(option) => !is_option(option.split([' ', '=']).next().unwrap_or_default()),
                None => is_path(&code) && !repository().join(&code).exists(),
            };
            if lacks {
                wrong.push(format!("{}: {code}", place(&path, line)));
            }
        }
    }
    report("paths and options that there are not", wrong);
}

pub fn tests_that_are_said_to_show_something_exist() {
    let sources = rust_sources();
    let all: BTreeSet<String> = sources.iter().flat_map(|source| function_names(source.tokens())).collect();
    let documents = documents();
    let is_test = |code: &str| code.contains('_') && code.chars().all(|c| c.is_alphanumeric() || c == '_');
    let found = documents.iter().find(|(path, _)| path.ends_with("sim-tests/security-tests.md"));
    let (path, document) = found.expect("a table of what tests show");
    let named: Vec<_> = document.code.iter().filter(|(_, code)| is_test(code)).collect();
    assert!(!named.is_empty(), "no test shows anything");
    let gone = named.into_iter().filter(|(_, test)| !all.contains(test));
    let gone = gone.map(|(line, test)| format!("{}: {test}", place(path, *line))).collect();
    report("tests that there are not", gone);
}

/// Every block in this language that documents have, with its place.
fn blocks(language: &str) -> Vec<(String, Block)> {
    let all = documents().into_iter().flat_map(|(path, document)| {
        document.blocks.into_iter().map(move |block| (place(&path, block.line), block))
    });
    let found: Vec<_> = all.filter(|(_, block)| block.language == language).collect();
    assert!(!found.is_empty(), "no document has a block of {language}");
    found
}

/// What a program that was built last has against these words, if anything. With a question for help behind them it reads them all, and does
/// nothing.
fn misread(program: &str, words: &[String]) -> Option<String> {
    let said = std::process::Command::new(binary(program)).args(words).arg("--help").output();
    let said = said.expect("programs are built: cargo build-tests");
    (!said.status.success()).then(|| String::from_utf8_lossy(&said.stderr).into_owned())
}

#[test]
fn commands_in_documents_are_understood() {
    let makefile = std::fs::read_to_string(repository().join("Makefile")).expect("a Makefile");
    let mut wrong = Vec::new();
    for (place, block) in blocks("sh") {
        for command in block.commands() {
            let as_somebody = match command.as_slice() {
                [sudo, user, _, ..] if sudo == "sudo" && user == "-u" => 3,
                [sudo, ..] if sudo == "sudo" => 1,
                _ => 0,
            };
            let command = &command[as_somebody..];
            let no = match command.first().and_then(|program| program.rsplit('/').next()) {
                Some("hubctl") => loop_hubctl::Args::try_parse_from(command).err().map(|no| no.to_string()),
                Some(
                    program @ ("loop-device" | "loop-hub" | "loop-local" | "loop-migrate" | "loop-peer"
                    | "loop-storm"),
                ) => misread(program, &command[1..]),
                Some("make") => {
                    let mut targets = command[1..].iter().filter(|word| !word.contains('='));
                    let unknown = targets.find(|target| !makefile.contains(&format!("\n{target}:")));
                    unknown.map(|target| format!("there is no target {target}"))
                }
                _ => None,
            };
            wrong.extend(no.map(|no| format!("{place}: {}: {no}", command.join(" "))));
        }
    }
    report("commands that do not work", wrong);
}

// Shows fugitive 59.
#[test]
fn pages_of_options_are_made_of_what_the_programs_take() {
    let intro = |program, prefix, example| {
        format!(
            "# Options of {program}\n\nSet an option as a flag, as an environment variable, or in the file that `--config` names: \
             `--{example} 1`, `{prefix}=1` or `{example} = 1`. `--print-config` prints the settings in effect. \
             `{program} --help` also lists the flags that a file cannot hold. `make fix` generates this page.\n"
        )
    };
    let hub = loop_hub::config::Options::augment_args(clap::Command::new("loop-hub"));
    let hub = page(&intro("loop-hub", "LOOP_HUB_NODE_ID", "node-id"), &hub);
    let peer = loop_peer::config::Flags::augment_args(clap::Command::new("loop-peer"));
    let peer = page(&intro("loop-peer", "LOOP_PEER_MAX_FORUMS", "max-forums"), &peer);
    expect_file!["../../docs/reference/hub-options.md"].assert_eq(&hub);
    expect_file!["../../docs/reference/peer-options.md"].assert_eq(&peer);
}

// Shows fugitive 59.
#[test]
fn containers_are_made_of_packages_that_exist_and_start_programs_as_these_understand() {
    let [recipe, packages] = ["Containerfile", "Cargo.lock"]
        .map(|name| std::fs::read_to_string(repository().join(name)).expect("a readable file"));
    let words: Vec<&str> = recipe.split_whitespace().collect();
    for pair in words.windows(2).filter(|pair| pair[0] == "--package") {
        assert!(packages.contains(&format!("name = \"{}\"\n", pair[1])), "{}", pair[1]);
    }
    let starts = recipe.lines().filter_map(|line| line.strip_prefix("ENTRYPOINT "));
    let starts: Vec<Vec<String>> = starts.map(|words| serde_json::from_str(words).expect("a list")).collect();
    assert_eq!(starts.len(), 2);
    for words in starts {
        let program = clap::Command::new("any");
        let program = match words[0].as_str() {
            "loop-hub" => loop_hub::config::Options::augment_args(program),
            "loop-peer" => loop_peer::config::Flags::augment_args(program),
            other => panic!("there is no {other}"),
        };
        program.try_get_matches_from(words).expect("what the program understands");
    }
    // Each variable of the Compose file has the name of its flag.
    let listed = std::fs::read_to_string(repository().join("compose.yaml")).expect("a readable file");
    let variables = listed.lines().filter_map(|line| line.trim().strip_prefix("LOOP_HUB_")?.split_once(": "));
    let flags = Vec::from_iter(variables.map(|(name, value)| {
        let value = if value.starts_with('$') { "chat.example.org" } else { value.trim_matches('"') };
        format!("--{}={value}", name.to_lowercase().replace('_', "-"))
    }));
    assert!(!flags.is_empty(), "{listed}");
    let hub = loop_hub::config::Options::augment_args(clap::Command::new("loop-hub").no_binary_name(true));
    hub.try_get_matches_from(flags).expect("what a hub understands");
}

#[test]
fn configuration_files_in_documents_are_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("example.toml");
    // What those of the packages only show must work, too.
    let shown = |line: &str| match line.strip_prefix("# ").filter(|line| line.contains(" = ")) {
        Some(setting) => format!("{setting}\n"),
        None => format!("{line}\n"),
    };
    let packaged = ["deb/loop-hub/loop-hub.toml", "deb/loop-peer/peer.toml"].map(|name| {
        let text = std::fs::read_to_string(repository().join(name)).expect("an example");
        let text = text.lines().map(shown).collect();
        (name.to_owned(), Block { language: "toml".to_owned(), line: 1, text })
    });
    let mut wrong = Vec::new();
    for (place, block) in blocks("toml").into_iter().chain(packaged) {
        std::fs::write(&path, &block.text).expect("a file");
        let read = if block.text.lines().next().is_some_and(|first| first.contains("peer.toml")) {
            let flags = loop_peer::config::Flags { config: Some(path.clone()), ..Default::default() };
            loop_peer::config::Config::read(flags, "attic").map(drop).map_err(|no| no.to_string())
        } else {
            loop_hub::config::Options::from_file(&path).map(drop).map_err(|no| no.to_string())
        };
        wrong.extend(read.err().map(|no| format!("{place}: {no}")));
    }
    report("configuration files that cannot be read", wrong);
}
