//! The terminal: keys in, frames out, and what follows from either. Never knows how anything is found out.

use std::{
    fs,
    io::{self, Write},
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    termios::{OptionalActions, Termios, tcgetattr, tcsetattr},
};

use super::{
    decision::{Action, Decision},
    frame::{self, Asked, Seen},
    join::{self, Join, NotAJoin},
    keyboard::{self, LAYOUTS},
    line::{Line, Typed},
    machine::Machine,
    questions::Questions,
    stage::Stage,
    status::Status,
};

/// How often the machine is looked at while somebody waits for it to join.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// And when it has joined, while something is in its way or somebody is there.
const LOOK_SELDOM: Duration = Duration::from_secs(15);
/// How long after the last key somebody is there.
const ATTENDED_FOR: Duration = Duration::from_secs(10 * 60);
/// And otherwise: a look costs some processes, which is more than the peer itself takes while nobody writes.
const LOOK_RARELY: Duration = Duration::from_secs(60);

/// What is pasted comes in pieces that follow one another faster than this, over a slow serial line too.
const PIECES_WITHIN: Duration = Duration::from_millis(100);
/// Bytes of it that are looked at.
const PASTED_MAX: usize = 4096;
/// The key that leaves a question. Alone it begins no sequence.
const ESC: &[u8] = b"\x1b";

/// A terminal that hands over each key at once, as it was before when this is dropped.
struct Terminal {
    before: Termios,
}

impl Terminal {
    fn take() -> io::Result<Self> {
        let stdin = io::stdin();
        let before = tcgetattr(&stdin)?;
        let mut raw = before.clone();
        raw.make_raw();
        tcsetattr(&stdin, OptionalActions::Flush, &raw)?;
        Ok(Self { before })
    }

    /// What was typed within this time; `None`: the terminal is gone.
    fn keys(&self, within: Duration) -> io::Result<Option<Vec<u8>>> {
        let stdin = io::stdin();
        let (tv_sec, tv_nsec) = (within.as_secs().try_into().unwrap_or(2), within.subsec_nanos().into());
        let within = Timespec { tv_sec, tv_nsec };
        if poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&within))? == 0 {
            return Ok(Some(Vec::new()));
        }
        let mut bytes = [0; 1024];
        let count = rustix::io::read(&stdin, &mut bytes)?;
        Ok((count > 0).then(|| bytes[..count].to_vec()))
    }

    /// These keys and all that were pasted with them.
    fn pasted(&self, first: Vec<u8>) -> io::Result<Vec<u8>> {
        pasted(first, || self.keys(PIECES_WITHIN))
    }

    fn show(&self, lines: &[String]) -> io::Result<()> {
        // No cursor: the line that is typed ends with one of its own. Each line is cleared to its end, then what is below: no
        // flicker, nothing left of before.
        let mut frame = String::from("\x1b[?25l\x1b[H");
        for line in lines {
            frame.push_str(line);
            frame.push_str("\x1b[K\r\n");
        }
        frame.push_str("\x1b[J");
        let mut out = io::stdout().lock();
        out.write_all(frame.as_bytes())?;
        out.flush()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // There is nobody left to tell.
        let _ = tcsetattr(io::stdin(), OptionalActions::Flush, &self.before);
    }
}

/// Runs until the terminal is gone.
pub fn run(machine: &Machine) -> anyhow::Result<()> {
    let terminal = Terminal::take()?;
    let mut screen = Screen::new(machine);
    let (mut stage, mut seen) = screen.look();
    let mut shown = Vec::new();
    let mut since_key = ATTENDED_FOR;
    loop {
        let lines = screen.lines(&stage, &seen);
        if lines != shown {
            terminal.show(&lines)?;
            shown = lines;
        }
        if matches!(screen.page, Page::Examining) {
            screen.page = Page::Examined(machine.examine());
            // What was typed meanwhile does not end it.
            terminal.pasted(Vec::new())?;
            continue;
        }
        let is_well = stage.is_well(!seen.hubs.is_empty());
        let within = look_within(&stage, is_well, since_key);
        match terminal.keys(within)? {
            None => return Ok(()),
            Some(keys) if keys.is_empty() => since_key = since_key.saturating_add(within),
            Some(mut keys) => {
                since_key = Duration::ZERO;
                if !matches!(stage, Stage::Unknown | Stage::Refused { .. }) {
                    keys = terminal.pasted(keys)?;
                }
                if screen.take(&stage, &keys) {
                    // What was pasted behind the join string is no answer to what is asked next.
                    terminal.pasted(Vec::new())?;
                }
                // Somebody who has just come to a serial line sees nothing until all of it is sent again.
                shown.clear();
            }
        }
        // A look costs some processes: not for each letter of an answer.
        if matches!(screen.page, Page::Machine) {
            (stage, seen) = screen.look();
        }
    }
}

/// What stands on the screen.
enum Page {
    /// How far the machine is, and how it does.
    Machine,
    /// The peer's doctor is looking.
    Examining,
    /// What that has found.
    Examined(String),
    /// What the volunteer is asked.
    Limits(Questions),
    /// A machine that has a join code asks for another one, or for an address.
    Code,
    /// What is done only after a typed word.
    Decision(Decision),
}

struct Screen<'a> {
    machine: &'a Machine,
    line: Line,
    wrong: Option<String>,
    page: Page,
    status: Status,
    /// Keys come from the machine's own keyboard. Over a serial line they come as characters, whatever the layout is.
    has_keyboard: bool,
}

impl<'a> Screen<'a> {
    fn new(machine: &'a Machine) -> Self {
        let terminal = fs::read_link("/proc/self/fd/0").unwrap_or_default();
        let number = terminal.to_str().and_then(|terminal| terminal.strip_prefix("/dev/tty"));
        let has_keyboard = number.is_some_and(|number| number.parse::<u8>().is_ok());
        let layout = machine.layout();
        let wrong =
            if has_keyboard && *layout != LAYOUTS[0] { machine.set_layout(layout).err() } else { None };
        let (line, status) = (Line::default(), Status::default());
        Self { machine, line, wrong, page: Page::Machine, status, has_keyboard }
    }

    fn look(&mut self) -> (Stage, Seen) {
        let (stage, seen, status) = self.machine.look_with_status();
        self.status = status;
        let Stage::Refused { why } = &stage else { return (stage, seen) };
        if let Err(wrong) = self.machine.start_over(why) {
            self.wrong = Some(wrong);
        }
        (Stage::Unknown, seen)
    }

    fn lines(&self, stage: &Stage, seen: &Seen) -> Vec<String> {
        let asked = self.asked(self.wrong.as_deref());
        let mut lines = match &self.page {
            Page::Machine => self.overview(stage, seen),
            Page::Examining => return frame::report(&seen.version, None),
            Page::Examined(found) => return frame::report(&seen.version, Some(found)),
            Page::Limits(questions) => frame::question(&seen.version, questions.text(), asked),
            Page::Code => {
                let paragraphs = [
                    format!("This machine looks for its hubs at {}.", self.machine.addresses()),
                    "If they have moved, type their new address, such as hub.example:9080. Or type a new invitation link or join \
                     code. Nothing is deleted without another question."
                        .to_owned(),
                ];
                frame::dialog(&seen.version, &paragraphs, asked)
            }
            Page::Decision(decision) => {
                frame::dialog(&seen.version, &decision.question(seen, &self.status), asked)
            }
        };
        if self.has_keyboard {
            lines.extend([String::new(), frame::keyboard(self.machine.layout().name)]);
        }
        lines
    }

    fn overview(&self, stage: &Stage, seen: &Seen) -> Vec<String> {
        let wrong = self.wrong.clone().or_else(|| self.machine.said());
        let mut lines = frame::lines(seen, stage, self.asked(wrong.as_deref()));
        lines.extend(frame::details(seen, stage, &self.status, &self.machine.addresses()));
        if let (Stage::Joining { .. } | Stage::Member { .. }, Some(wrong)) = (stage, &self.wrong) {
            lines.extend(frame::warning(wrong));
        }
        lines
    }

    fn asked<'b>(&'b self, wrong: Option<&'b str>) -> Asked<'b> {
        Asked { line: self.line.text(), wrong }
    }

    /// Whether a line was finished.
    fn take(&mut self, stage: &Stage, keys: &[u8]) -> bool {
        match (&self.page, stage) {
            (Page::Examining, _) => {}
            (Page::Examined(_), _) => self.open(Page::Machine),
            _ if self.has_keyboard && keys.iter().all(|key| *key == b'\t') => {
                self.wrong = self.machine.set_layout(self.machine.layout().after(keys.len())).err();
            }
            (Page::Limits(_) | Page::Code | Page::Decision(_), _) if keys == ESC => self.open(Page::Machine),
            (Page::Limits(_) | Page::Code | Page::Decision(_), _)
            | (Page::Machine, Stage::Unknown | Stage::Refused { .. }) => {
                let Typed::Done(text) = self.line.push(keys) else { return false };
                match &self.page {
                    Page::Limits(_) => self.answer(&text),
                    Page::Decision(decision) => self.decide(decision.answer(&text)),
                    _ => self.enter(text),
                }
                return true;
            }
            (Page::Machine, _) => self.choose(stage, menu_key(keys)),
        }
        false
    }

    /// A key of the menu. None of them deletes anything.
    fn choose(&mut self, stage: &Stage, key: Option<u8>) {
        self.wrong = None;
        match (stage, key) {
            (_, Some(b'n')) => self.open(Page::Code),
            (Stage::Copied | Stage::Forgotten, Some(b'x')) => self.open(Page::Decision(Decision::Reset)),
            (Stage::Member { .. }, Some(key)) => match key {
                b'p' => self.machine.pause(),
                // Unlike `j`, `a` is elsewhere on a French keyboard.
                b'j' | b'a' => self.machine.fetch_own_server(),
                b'd' => self.open(Page::Examining),
                b'l' => self.ask(Questions::new(|key| self.machine.setting(key))),
                b'x' if self.status.leaving_text.is_none() => self.open(Page::Decision(Decision::Leave)),
                _ => {}
            },
            _ => {}
        }
    }

    fn open(&mut self, page: Page) {
        (self.page, self.wrong) = (page, None);
        self.line.set("");
    }

    fn decide(&mut self, action: Option<Action>) {
        let done = match action {
            Some(Action::Leave) => self.machine.leave(),
            Some(Action::Reset(join)) => self.machine.reset(join.as_ref()),
            Some(Action::Keep(join)) => self.machine.redirect(&join.hubs, Some(&join.token)),
            None => {
                self.wrong = Some("That is not the word. Nothing was changed.".to_owned());
                return;
            }
        };
        self.open(Page::Machine);
        self.wrong = done.err();
    }

    /// Asks the next question, with the answer that there is.
    fn ask(&mut self, questions: Questions) {
        self.line.set(questions.answer());
        self.page = Page::Limits(questions);
    }

    /// After the last answer the peer goes on with all of them; if it cannot, they are asked for once more.
    fn answer(&mut self, answer: &str) {
        let Page::Limits(mut questions) = std::mem::replace(&mut self.page, Page::Machine) else { return };
        self.wrong = match questions.take(answer) {
            Ok(true) => match self.machine.change(&questions.settings()) {
                Ok(()) => {
                    self.wrong = None;
                    return;
                }
                Err(wrong) => Some(wrong),
            },
            Ok(false) => None,
            Err(wrong) => Some(wrong),
        };
        self.ask(questions);
    }

    /// Takes a code or an address. What is wrong stays, to be mended.
    fn enter(&mut self, mut text: String) {
        // It may have joined, or been refused, while this was typed.
        let (stage, _) = self.look();
        let entered = self.adopt_keyboard(&mut text).and_then(|()| self.join(&stage, &text));
        match entered {
            Ok(page) => self.open(page),
            Err(wrong) => {
                self.wrong = Some(wrong);
                self.line.set(&text);
            }
        }
    }

    /// If a code was typed on another keyboard, switches to its layout and corrects the text. Fails if the volunteer must check it.
    fn adopt_keyboard(&self, text: &mut String) -> Result<(), String> {
        let is_open = self.has_keyboard && *self.machine.layout() == LAYOUTS[0];
        let Some(guess) = keyboard::guess(text).filter(|_| is_open) else { return Ok(()) };
        self.machine.set_layout(guess.layout)?;
        *text = guess.text;
        if guess.is_certain {
            return Ok(());
        }
        Err(format!(
            "This fits several keyboards. If {text} is right, press Enter. If not, choose your keyboard with Tab, and type it again."
        ))
    }

    /// Returns the page that follows.
    fn join(&self, stage: &Stage, text: &str) -> Result<Page, String> {
        if let Some(hubs) = join::addresses(text).filter(|_| *stage != Stage::Unknown) {
            return self.machine.redirect(&hubs, None).map(|()| Page::Machine);
        }
        let join: Join = text.parse().map_err(|wrong: NotAJoin| wrong.to_string())?;
        match stage {
            Stage::Unknown | Stage::Refused { .. } => self.machine.join(join)?,
            Stage::Joining { .. } => self.machine.redirect(&join.hubs, Some(&join.token))?,
            Stage::Member { .. }
                if self.status.leaving_text.is_none() && self.machine.is_for_its_hubs(&join) =>
            {
                self.machine.redirect(&join.hubs, Some(&join.token))?;
            }
            Stage::Member { .. } | Stage::Copied | Stage::Forgotten => {
                return Ok(Page::Decision(Decision::Rejoin(join)));
            }
        }
        Ok(Page::Machine)
    }
}

/// When to look again, unless a key is pressed.
fn look_within(stage: &Stage, is_well: bool, since_key: Duration) -> Duration {
    let is_attended = since_key < ATTENDED_FOR;
    match stage {
        Stage::Unknown | Stage::Joining { .. } | Stage::Refused { .. } => LOOK_EVERY,
        Stage::Member { .. } | Stage::Copied | Stage::Forgotten if is_well && !is_attended => LOOK_RARELY,
        Stage::Member { .. } | Stage::Copied | Stage::Forgotten => LOOK_SELDOM,
    }
}

/// The key of the menu that was pressed, also with Caps Lock: a key alone, not a text that has it.
fn menu_key(keys: &[u8]) -> Option<u8> {
    if let [key] = keys { Some(key.to_ascii_lowercase()) } else { None }
}

/// The first piece with those that follow it without a pause. `more`: the next one; empty after a pause, none without a terminal.
fn pasted(first: Vec<u8>, mut more: impl FnMut() -> io::Result<Option<Vec<u8>>>) -> io::Result<Vec<u8>> {
    let mut all = first;
    while let Some(piece) = more()?.filter(|piece| !piece.is_empty()) {
        all.extend(piece);
        all.truncate(PASTED_MAX);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_that_is_well_and_left_alone_is_looked_at_rarely() {
        let member = Stage::Member { trouble: None };
        assert_eq!(look_within(&member, true, ATTENDED_FOR), LOOK_RARELY);
        assert_eq!(look_within(&member, true, Duration::ZERO), LOOK_SELDOM);
        assert_eq!(look_within(&member, false, ATTENDED_FOR), LOOK_SELDOM);
        assert_eq!(look_within(&Stage::Joining { trouble: None }, false, ATTENDED_FOR), LOOK_EVERY);
    }

    #[test]
    fn somebody_is_there_for_ten_minutes_after_a_key_however_often_the_machine_was_looked_at() {
        let (joining, member) = (Stage::Joining { trouble: None }, Stage::Member { trouble: None });
        let mut since_key = Duration::ZERO;
        for _ in 0..90 {
            since_key += look_within(&joining, false, since_key);
        }
        let mut within = look_within(&member, true, since_key);
        while within == LOOK_SELDOM {
            since_key += within;
            within = look_within(&member, true, since_key);
        }
        assert_eq!((within, since_key), (LOOK_RARELY, ATTENDED_FOR));
    }

    #[test]
    fn a_text_that_comes_letter_by_letter_is_no_answer() {
        let read = |text: &str| {
            let mut pieces = text.bytes().map(|byte| vec![byte]).collect::<Vec<_>>().into_iter();
            let first = pieces.next().unwrap();
            pasted(first, || Ok(Some(pieces.next().unwrap_or_default()))).unwrap()
        };
        assert_eq!([menu_key(&read("n")), menu_key(&read("N"))], [Some(b'n'); 2]);
        for text in ["\nanother line\n", "n\n", "nn", "\x1b[1n"] {
            assert_eq!(menu_key(&read(text)), None, "{text:?}");
        }
        assert_eq!(read(&"n".repeat(2 * PASTED_MAX)).len(), PASTED_MAX);
        assert_eq!(pasted(vec![1], || Ok(None)).unwrap(), [1], "the terminal is gone");
    }
}
