//! What stands on the screen, as lines of text. Owns the words; never knows a terminal.

use std::net::SocketAddr;

use loop_peer::{limits::Size, said::PAUSED};
use loop_proto::words::counted;

use super::{
    stage::{Stage, Trouble},
    status::Status,
};

/// The narrowest screen it is made for, columns.
pub const COLUMNS: usize = 80;
/// Lines of a report that have room beside what stands around them.
const REPORT_LINES_MAX: usize = 17;

/// What is seen of the machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// The peer's version.
    pub version: String,
    /// A way out of the machine is known.
    pub has_network: bool,
    /// The peer's number among the hubs.
    pub peer: Option<u32>,
    /// Forums on its disk.
    pub forums: Option<u64>,
    /// The last record on its disk.
    pub cursor: Option<u64>,
    /// Hubs it is connected to.
    pub hubs: Vec<SocketAddr>,
    /// Somebody has pressed the key for that.
    pub is_paused: bool,
    /// What an AtomJump server on this machine says of itself; `None`: there is none.
    pub own_server: Option<String>,
    /// Bytes of the data disk: used, and in all.
    pub disk: Option<(u64, u64)>,
    /// So little of it is free that the peer takes nothing more.
    pub is_short_of_disk: bool,
    /// Bytes received and sent since the start.
    pub traffic: (u64, u64),
    /// Seconds since the start.
    pub uptime_s: Option<u64>,
}

/// What a person is typing, and what is to be said of it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Asked<'a> {
    /// The line so far.
    pub line: &'a str,
    /// Why the last one was none.
    pub wrong: Option<&'a str>,
}

/// The upper lines of the screen: how far the machine is.
pub fn lines(seen: &Seen, stage: &Stage, asked: Asked<'_>) -> Vec<String> {
    let mut lines = head(&seen.version);
    match stage {
        Stage::Unknown => ask(seen, asked, &mut lines),
        Stage::Refused { why } => ask(seen, Asked { wrong: Some(why), ..asked }, &mut lines),
        Stage::Joining { trouble } => joining(seen, trouble.as_deref(), &mut lines),
        Stage::Member { trouble } => member(seen, trouble.as_ref(), &mut lines),
        Stage::Copied => refused(COPIED, asked.wrong, &mut lines),
        Stage::Forgotten => refused(FORGOTTEN, asked.wrong, &mut lines),
    }
    lines
}

/// What follows those lines once the machine has a join code: the volunteer's part, or where it tries to join, and the keys.
pub(crate) fn details(seen: &Seen, stage: &Stage, status: &Status, addresses: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let keys = match stage {
        Stage::Unknown | Stage::Refused { .. } => return lines,
        Stage::Joining { .. } => {
            row("Address", addresses, &mut lines);
            "n new code or address".to_owned()
        }
        Stage::Copied | Stage::Forgotten => {
            row("Keeps", &status.kept(seen.forums), &mut lines);
            "n new code or address   x become a new volunteer (asks first)".to_owned()
        }
        Stage::Member { .. } => {
            contribution(seen, status, &mut lines);
            let x = if status.leaving_text.is_some() { "" } else { "   x leave" };
            format!("p pause   l limits   d check-up   n new code or address{x}")
        }
    };
    lines.extend([String::new(), format!("  Keys: {keys}")]);
    lines
}

fn contribution(seen: &Seen, status: &Status, lines: &mut Vec<String>) {
    // Zeros would be wrong where the peer has not said anything.
    if seen.forums.is_some() {
        row("Online", &format!("{} in all", duration(status.online_ms / 1000)), lines);
        row("Keeps", &status.kept(seen.forums), lines);
        row("Checks", &format!("{} passed", status.checks_passed), lines);
        row("Served", &Size(status.served_bytes).to_string(), lines);
        row("Traffic", &status.traffic(), lines);
    }
    match &status.leaving_text {
        Some(text) if status.leaving.as_deref() == Some("done") => {
            row("Leaving", &format!("{text}. You can shut this machine down, and delete it"), lines);
        }
        Some(text) => row("Leaving", &format!("{text}. Let this machine run"), lines),
        None => row("Switch off", status.switch_off.as_deref().unwrap_or("unknown"), lines),
    }
}

/// The line that names the keyboard's layout.
pub(crate) fn keyboard(layout: &str) -> String {
    format!("  Keyboard: {layout}. Press Tab if keys give the wrong characters.")
}

/// What has gone wrong, below a screen that has no place for it.
pub(crate) fn warning(text: &str) -> Vec<String> {
    wrap(&format!("! {text}"), COLUMNS - 4).into_iter().map(|line| format!("  {line}")).collect()
}

/// A question that Esc takes back.
pub(crate) fn dialog(version: &str, paragraphs: &[String], asked: Asked<'_>) -> Vec<String> {
    let mut lines = head(version);
    for text in paragraphs.iter().cloned().chain(asked.wrong.map(|wrong| format!("! {wrong}"))) {
        paragraph(&text, &mut lines);
    }
    lines.push("  Type it and press Enter, or press Esc to change nothing:".to_owned());
    lines.extend([String::new(), prompt(asked.line)]);
    lines
}

/// A question about what the machine may use, with the answer that there is.
pub fn question(version: &str, text: &str, asked: Asked<'_>) -> Vec<String> {
    let mut lines = head(version);
    paragraph(text, &mut lines);
    if let Some(wrong) = asked.wrong {
        paragraph(&format!("! {wrong}"), &mut lines);
    }
    lines.push("  Press Enter to leave it as it is, or Ctrl-U to type something else:".to_owned());
    lines.push(String::new());
    lines.push(prompt(asked.line));
    lines
}

/// What the peer's doctor has found, what is wrong first; `None`: it is looking.
pub fn report(version: &str, found: Option<&str>) -> Vec<String> {
    let mut lines = head(version);
    let Some(found) = found else {
        paragraph("Looking at all that the peer needs. This may take half a minute ...", &mut lines);
        return lines;
    };
    let mut found: Vec<&str> = found.lines().collect();
    found.sort_by_key(|line| (!line.starts_with("WRONG"), !line.starts_with("note")));
    let wrapped = found.into_iter().flat_map(|line| wrap(line, COLUMNS - 4));
    lines.extend(wrapped.take(REPORT_LINES_MAX).map(|line| format!("  {line}")));
    lines.push(String::new());
    lines.push("  Press any key to go back.".to_owned());
    lines
}

fn head(version: &str) -> Vec<String> {
    let title = format!("loop-peer {version}: a volunteer's machine");
    let line = "=".repeat(title.chars().count());
    vec![String::new(), format!("  {title}"), format!("  {line}"), String::new()]
}

fn prompt(line: &str) -> String {
    format!("  > {}_", tail(line, COLUMNS - 6))
}

fn ask(seen: &Seen, asked: Asked<'_>, lines: &mut Vec<String>) {
    paragraph(
        "This machine will keep forums of AtomJump pages for a group of hubs. To begin, it needs the invitation link, join code or \
         join string that the group's operator gave you. It is one line, such as:",
        lines,
    );
    lines.push("      https://chat.example/join#hub.example:9080/7KQ3M-9XW2B-4TRPC-...".to_owned());
    lines.push("      hub.example:9080/7KQ3M-9XW2B-4TRPC-0HJ8E-... (ten groups)".to_owned());
    lines.push(String::new());
    if !seen.has_network {
        paragraph(
            "! There is no network. Is the virtual machine's network card connected? In VirtualBox: Settings, Network, \
             Attached to: NAT. You may go on; it joins as soon as there is one.",
            lines,
        );
    }
    if let Some(wrong) = asked.wrong {
        paragraph(&format!("! {wrong}"), lines);
    } else {
        paragraph(
            "It may then fill its disk, and take a megabyte a second of your line. Once it has joined, press l \
             to change that.",
            lines,
        );
    }
    lines.push("  Type or paste it, then press Enter (Ctrl-U begins anew):".to_owned());
    lines.push(String::new());
    lines.push(prompt(asked.line));
}

fn joining(seen: &Seen, trouble: Option<&str>, lines: &mut Vec<String>) {
    paragraph("Joining: asking the hubs ...", lines);
    if !seen.has_network {
        paragraph("! There is no network yet. It goes on by itself as soon as there is one.", lines);
    } else if let Some(trouble) = trouble {
        paragraph(&format!("! So far: {trouble}. It is tried again and again."), lines);
    }
}

const COPIED: &str = "There is another machine that is the same volunteer as this one: one of the two is a copy. The other one is \
                      at work, so this one waits. It takes over by itself if the other one is gone.";
const FORGOTTEN: &str = "The hubs do not know this machine any more. They may have lost their data: tell their operator what it \
                         keeps. If the address is right and they cannot recover, ask for a new join code.";

fn refused(why: &str, wrong: Option<&str>, lines: &mut Vec<String>) {
    paragraph(why, lines);
    if let Some(wrong) = wrong {
        paragraph(&format!("! {wrong}"), lines);
    }
}

fn health(seen: &Seen, trouble: Option<&Trouble>) -> String {
    if seen.is_paused {
        return "paused. After ten minutes its forums are copied elsewhere. Press p to go on".to_owned();
    }
    let said = match (trouble, seen.has_network, seen.hubs.is_empty()) {
        (Some(Trouble::Stopped(said)), ..) => {
            return format!("the peer has stopped and is started again. It said: {said}");
        }
        (Some(Trouble::NoHub(said)), ..) if said.starts_with(PAUSED) => {
            return format!("{said}. Press l to change the limit");
        }
        (_, false, _) => "there is no network; it goes on by itself when there is one",
        (Some(Trouble::NoHub(said)), ..) => return format!("looking for a hub. So far: {said}"),
        (None, true, true) => "looking for a hub",
        (None, true, false) if seen.is_short_of_disk => {
            "it works, but its disk is nearly full: it gets no more forums before that is larger"
        }
        (None, true, false) => "all is well",
    };
    said.to_owned()
}

fn member(seen: &Seen, trouble: Option<&Trouble>, lines: &mut Vec<String>) {
    paragraph("Thank you for lending this machine. It also runs without this window.", lines);
    let hubs = seen.hubs.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let unknown = || "not known now".to_owned();
    row("Health", &health(seen, trouble), lines);
    if let Some(said) = &seen.own_server {
        row("AtomJump", said, lines);
    }
    let at = if hubs.is_empty() { String::new() } else { format!(", at {hubs}") };
    row("Known as", &seen.peer.map_or_else(unknown, |peer| format!("p{peer}{at}")), lines);
    row(
        "Disk",
        &seen.disk.map_or_else(unknown, |(used, all)| format!("{} of {} used", Size(used), Size(all))),
        lines,
    );
    let (received, sent) = (Size(seen.traffic.0), Size(seen.traffic.1));
    let running = |seconds| format!("{}: {received} received and {sent} sent", duration(seconds));
    row("Running for", &seen.uptime_s.map_or_else(unknown, running), lines);
}

fn row(name: &str, value: &str, lines: &mut Vec<String>) {
    let mut wrapped = wrap(value, COLUMNS - 18).into_iter();
    lines.push(format!("    {name:<12}{}", wrapped.next().unwrap_or_default()));
    lines.extend(wrapped.map(|line| format!("{:16}{line}", "")));
}

fn paragraph(text: &str, lines: &mut Vec<String>) {
    lines.extend(wrap(text, COLUMNS - 4).into_iter().map(|line| format!("  {line}")));
    lines.push(String::new());
}

/// Words in lines of at most `width` characters; a longer word is cut. What no screen can show is left out.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split_whitespace() {
        let word: String = word.chars().filter(|c| !c.is_control()).take(width).collect();
        let last = lines.last().map_or(0, |line| line.chars().count());
        if last > 0 && last + 1 + word.chars().count() > width {
            lines.push(String::new());
        }
        if let Some(line) = lines.last_mut() {
            if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(&word);
        }
    }
    lines
}

/// The end of a line that is too long: one sees what one types.
fn tail(text: &str, width: usize) -> String {
    let count = text.chars().count();
    if count <= width { text.to_owned() } else { text.chars().skip(count - width).collect() }
}

fn duration(seconds: u64) -> String {
    let (days, hours, minutes) = (seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60);
    match (days, hours) {
        (0, 0) => format!("{minutes} min"),
        (0, _) => format!("{hours} h {minutes} min"),
        _ => format!("{} {hours} h", counted(days, "day")),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text(seen: &Seen, stage: &Stage, asked: Asked<'_>) -> String {
        [lines(seen, stage, asked), details(seen, stage, &status(), "a:1")].concat().join("\n")
    }

    fn status() -> Status {
        let said = r#"{"online_ms": 1051200000, "files": 340, "archive_bytes": 1, "checks_passed": 57, "served_bytes": 2254857830,
            "switch_off": "safe: nothing depends on this peer alone", "traffic_month_bytes": 3221225472,
            "max_traffic_bytes": 53687091200, "leaving_text": null}"#;
        serde_json::from_str(said).unwrap()
    }

    #[test]
    fn a_peer_that_says_nothing_is_not_called_safe_and_one_that_leaves_says_how_far_it_is() {
        let member = Stage::Member { trouble: None };
        let shown = details(&Seen::default(), &member, &Status::default(), "").join("\n");
        assert!(shown.contains("Switch off  unknown") && !shown.contains("passed"), "{shown}");
        let leaving = Status { leaving_text: Some("2 forums are left".into()), ..status() };
        let shown = details(&a_member(), &member, &leaving, "").join("\n");
        assert!(shown.contains("Leaving     2 forums are left") && !shown.contains("x leave"), "{shown}");
    }

    #[test]
    fn without_a_join_string_it_is_asked_for() {
        let seen = Seen { has_network: true, ..Seen::default() };
        let shown = text(&seen, &Stage::Unknown, Asked { line: "hub.exa", wrong: None });
        assert!(
            shown.contains("join string") && shown.ends_with("> hub.exa_") && !shown.contains('!'),
            "{shown}"
        );
        let wrong = Asked { line: "hub", wrong: Some("The slash is missing.") };
        assert!(text(&seen, &Stage::Unknown, wrong).contains("! The slash is missing."));
        let refused = Stage::Refused { why: "Its token is wrong.".into() };
        assert!(text(&seen, &refused, Asked::default()).contains("! Its token is wrong."));
        assert!(text(&Seen::default(), &Stage::Unknown, Asked::default()).contains("! There is no network."));
    }

    /// A machine that has joined, and is well.
    fn a_member() -> Seen {
        Seen {
            version: "x.y.z".to_owned(),
            has_network: true,
            peer: Some(4),
            forums: Some(12),
            cursor: Some(1204),
            hubs: vec!["10.0.2.100:9080".parse().unwrap()],
            disk: Some((61 << 20, 7_945_689_498)),
            traffic: (1_363_149, 999),
            uptime_s: Some(7_500),
            ..Seen::default()
        }
    }

    #[test]
    fn the_guide_shows_the_screens_as_they_are() {
        let guide = include_str!("../../../docs/volunteers/vm.md");
        for stage in [Stage::Unknown, Stage::Member { trouble: None }] {
            let shown = text(&a_member(), &stage, Asked::default());
            let shown = shown.trim_start_matches('\n');
            assert!(guide.contains(shown), "vm.md lacks this screen:\n{shown}");
        }
    }

    #[test]
    fn a_member_is_told_how_it_is() {
        let seen = a_member();
        let shown = text(&seen, &Stage::Member { trouble: None }, Asked::default());
        for part in [
            "all is well",
            "p4",
            "10.0.2.100:9080",
            "12 forums, 340 files",
            "61.0 MB of 7.4 GB used",
            "1.3 MB received and 999 bytes sent",
            "2 h 5 min",
        ] {
            assert!(shown.contains(part), "{part} is not in\n{shown}");
        }
        let paused = Seen { is_paused: true, ..seen.clone() };
        assert!(text(&paused, &Stage::Member { trouble: None }, Asked::default()).contains("p to go on"));
        assert!(!shown.contains("AtomJump  "), "the small image has none");
        let full = Seen { own_server: Some("its PHP executes".into()), ..seen.clone() };
        assert!(
            text(&full, &Stage::Member { trouble: None }, Asked::default())
                .contains("AtomJump    its PHP executes")
        );
        let stopped = Stage::Member { trouble: Some(Trouble::Stopped("disk full".into())) };
        assert!(text(&seen, &stopped, Asked::default()).contains("It said: disk full"));
        let short = Seen { is_short_of_disk: true, ..seen.clone() };
        assert!(text(&short, &Stage::Member { trouble: None }, Asked::default()).contains("nearly full"));
        assert!(text(&seen, &Stage::Copied, Asked::default()).contains("so this one waits"));
        assert!(text(&seen, &Stage::Forgotten, Asked::default()).contains("ask for a new"));
        let alone = Seen { hubs: Vec::new(), ..seen };
        assert!(
            text(&alone, &Stage::Member { trouble: None }, Asked::default()).contains("looking for a hub")
        );
    }

    #[test]
    fn what_is_asked_stands_with_its_answer_and_what_is_wrong_comes_first() {
        let asked = Asked { line: "10G", wrong: Some("That is no size.") };
        let shown = question("0.1.0", "How much?", asked).join("\n");
        assert!(
            shown.contains("How much?") && shown.contains("! That is no size.") && shown.ends_with("> 10G_")
        );
        assert!(report("0.1.0", None).join("\n").contains("Looking"));
        let found =
            format!("ok     disk: fine\nnote   clock: late\nWRONG  hub a:1: {}\n", "away ".repeat(300));
        let shown = report("0.1.0", Some(&found));
        assert!(shown[4].starts_with("  WRONG hub a:1") && shown.len() <= 24, "{shown:#?}");
        let shown = report("0.1.0", Some("ok     disk: fine\nnote   clock: late\nWRONG  hub: away\n"));
        assert_eq!(shown[4..7], ["  WRONG hub: away", "  note clock: late", "  ok disk: fine"]);
    }

    #[test]
    fn times_are_as_people_say_them() {
        assert_eq!([59, 60, 3_600, 90_061].map(duration), ["0 min", "1 min", "1 h 0 min", "1 day 1 h"]);
    }

    proptest! {
        #[test]
        fn every_screen_fits(line in ".{0,300}", said in ".{0,300}", joined in any::<bool>()) {
            let trouble = Some(said.clone());
            let stage = match joined {
                true => Stage::Member { trouble: trouble.map(Trouble::Stopped) },
                false => Stage::Joining { trouble },
            };
            let asked = Asked { line: &line, wrong: Some(&said) };
            for stage in [&Stage::Unknown, &Stage::Copied, &Stage::Forgotten, &stage] {
                let lines = lines(&Seen::default(), stage, asked);
                prop_assert!(lines.len() <= 25 + 10);
                prop_assert!(lines.iter().all(|line| line.chars().count() <= COLUMNS));
            }
        }
    }
}
