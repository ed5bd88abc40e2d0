//! Keeps the manual and the code in step: generates the reference of `hubctl`, and checks that the pages which
//! sources, packages and scripts name exist.

use std::fs::read_to_string;

use clap::{Arg, Command, CommandFactory};
use expect_test::expect_file;
use loop_sim_tests::{
    markdown::Document,
    source::{files, repository},
};

use crate::tidy::{PARTS, report, short};

/// Ends a help text with a full stop, which clap removes from short ones.
fn sentence(help: Option<impl ToString>) -> String {
    let mut text = help.map(|help| help.to_string()).unwrap_or_default();
    if !text.is_empty() && !text.ends_with(['.', ']']) {
        text.push('.');
    }
    text
}

/// Describes an option or a positional argument as an item of a list.
fn list_item(argument: &Arg) -> String {
    let help = argument.get_long_help().or_else(|| argument.get_help());
    let mut sentences = vec![sentence(help).replace("\n\n", " ")];

    if argument.get_action().takes_values() {
        let values = argument.get_possible_values();
        let visible = values.iter().filter(|value| !value.is_hide_set());
        let names: Vec<&str> = visible.map(clap::builder::PossibleValue::get_name).collect();
        if !names.is_empty() {
            sentences.push(format!("Values: `{}`.", names.join("`, `")));
        }
        if let Some(default) = argument.get_default_values().iter().find(|value| !value.is_empty()) {
            sentences.push(format!("Default: `{}`.", default.to_string_lossy()));
        }
    }
    if let Some(variable) = argument.get_env() {
        sentences.push(format!("Environment variable: `{}`.", variable.to_string_lossy()));
    }

    format!("- `{argument}`: {}\n", sentences.join(" ").trim())
}

/// Describes a command and, below it, all its subcommands. `depth` is 0 for the program itself.
fn sections(command: &mut Command, depth: usize) -> String {
    let heading = "#".repeat(depth.max(1) + 1);
    let usage = command.render_usage();
    let name = command.get_bin_name().unwrap_or_else(|| command.get_name());
    let about = sentence(command.get_long_about().or_else(|| command.get_about()));
    let mut text = format!("\n{heading} {name}\n\n{about}\n\n```text\n{usage}\n```\n");

    // Every subcommand inherits the global options, so only the program lists them.
    let items: String = command
        .get_arguments()
        .filter(|argument| depth == 0 || !argument.is_global_set())
        .filter(|argument| !argument.is_hide_set() && argument.get_long() != Some("help"))
        .map(list_item)
        .collect();
    if !items.is_empty() {
        text.push('\n');
        text.push_str(&items);
    }

    for subcommand in command.get_subcommands_mut().filter(|subcommand| !subcommand.is_hide_set()) {
        text.push_str(&sections(subcommand, depth + 1));
    }
    text
}

#[test]
fn pages_of_commands_are_made_of_the_help_of_hubctl() {
    let mut hubctl = loop_hubctl::Args::command().disable_help_subcommand(true).disable_version_flag(true);
    hubctl.build();

    let page = format!(
        "# Commands of hubctl\n\nThe options in the first section work with every command. \
         `make fix` generates this page from `hubctl --help`.\n{}",
        sections(&mut hubctl, 0)
    );
    expect_file!["../../docs/reference/hubctl.md"].assert_eq(&page);
}

/// Finds the pages that a line names, each as its path within the manual and its anchor, which may be empty.
fn named_pages(line: &str) -> Vec<(&str, &str)> {
    let mut pages = Vec::new();
    for word in line.split(|c: char| !c.is_alphanumeric() && !"/._-#".contains(c)) {
        let word = word.trim_end_matches('.').trim_start_matches("../");
        // Each package installs the whole manual in a folder of its own name.
        let link = match word.strip_prefix("/usr/share/doc/") {
            Some(installed) => installed.split_once('/').map(|(_package, link)| link),
            None => word.strip_prefix("docs/"),
        };
        if let Some(link) = link.filter(|link| link.contains(".md")) {
            pages.push(link.split_once('#').unwrap_or((link, "")));
        }
    }
    pages
}

fn page_exists(page: &str, anchor: &str) -> bool {
    let text = read_to_string(repository().join("docs").join(page));
    text.is_ok_and(|text| anchor.is_empty() || Document::read(&text).anchors.contains(anchor))
}

#[test]
fn pages_named_in_sources_packages_and_scripts_exist() {
    let root = repository();
    let mut paths = vec![root.join("Makefile"), root.join("Containerfile")];
    for folder in PARTS.into_iter().chain(["deb", "scripts", ".ci"]) {
        paths.extend(files(&root.join(folder), &[""]).expect(folder));
    }
    // Recordings of earlier releases name the pages of their own time.
    paths.retain(|path| !short(path).starts_with("sim-tests/e2e/releases"));

    let mut missing = Vec::new();
    for path in paths {
        // Skip images and other files that are not text.
        let Ok(text) = read_to_string(&path) else { continue };
        for (index, line) in text.lines().enumerate().filter(|(_, line)| line.contains(".md")) {
            if !named_pages(line).into_iter().all(|(page, anchor)| page_exists(page, anchor)) {
                missing.push(format!("{}:{}: {}", short(&path).display(), index + 1, line.trim()));
            }
        }
    }
    report("references to pages or sections that do not exist", missing);
}

#[test]
fn references_to_pages_are_found_and_checked() {
    assert_eq!(named_pages("See ../../docs/limits.md#clusters."), [("limits.md", "clusters")]);
    assert_eq!(named_pages("file:/usr/share/doc/loop-hub/privacy.md"), [("privacy.md", "")]);
    assert!(named_pages("docs/operators and docs/**/*.md").is_empty());

    assert!(!page_exists("no-such-page.md", ""));
    assert!(!page_exists("limits.md", "no-such-section"));
}
