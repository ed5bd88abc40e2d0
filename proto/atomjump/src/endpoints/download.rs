//! `download.php`: a forum's messages to take away, as JSON, as CSV or as the cells of a spreadsheet; and how they feel on average.
//!
//! Owns which messages a download has and how they are written. Never knows where they come from, nor how a spreadsheet becomes a
//! file: whoever downloads for somebody hands over messages by their ids until there are enough.

use loop_proto::v1::{self, MessageStatus};

use super::{Answer, HTML, search};
use crate::{
    call::Call,
    dates, json,
    message::{Message, name_with_mark},
    request::{Request, message_id},
    session::Session,
    text::feelings,
    view::{ReadView, Viewer},
};

/// What a list of values separated by semicolons is called.
pub const CSV: &str = "text/csv; charset=utf-8";
/// What a spreadsheet's file is called.
pub const XLSX: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet";
/// The names of a message's cells.
pub const COLUMNS: [&str; 7] = ["id", "text", "timestamp", "private", "sentiment", "author", "recipient"];

/// Most messages of one batch. JSON has one batch, and a file has as many as it needs.
const MESSAGES_MAX: usize = 2000;
/// Most text of one batch, bytes: what 2,000 of AtomJump's longest messages may have.
const TEXT_BYTES_MAX: usize = 8 << 20;
/// AtomJump's first line: the columns' names, all of them empty and with other separators than the rest. Whoever reads its files
/// skips it.
pub const CSV_HEADER: &[u8] = b",,,,\n";
/// How far back an average goes if nothing is said, seconds.
const DURATION_S: u64 = 900;
/// The recipient of a private message to a site's team, or to a forum's subscribers.
const TEAM: &str = "the team";
/// A spreadsheet takes a cell for a formula if it begins with one of these.
const FORMULA_SIGNS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// The cells of one message, in the order of [`COLUMNS`].
pub type Cells = [String; COLUMNS.len()];

/// What a download is written as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// JSON without a callback.
    Json,
    /// Values separated by semicolons.
    Csv,
    /// The cells of a spreadsheet, for whoever makes a file of them.
    Spreadsheet,
    /// One number: how the newest messages feel on average.
    Average,
}

impl Format {
    /// What a call asks for; JSON if it does not say. An error: the refusal of what names no forum, or a format that there is not.
    pub fn of(call: &Call) -> Result<Self, Answer> {
        let params = &call.request.params;
        if params.non_empty("uniqueFeedbackId").or_else(|| params.non_empty("passcode")).is_none() {
            return Err(Answer::refused(400, "uniqueFeedbackId must name the forum to download"));
        }
        match params.non_empty("format") {
            None | Some(b"json") => Ok(Self::Json),
            Some(b"csv") => Ok(Self::Csv),
            Some(b"excel") => Ok(Self::Spreadsheet),
            Some(b"avg") => Ok(Self::Average),
            Some(_) => Err(Answer::refused(400, "format must be json, csv, excel or avg")),
        }
    }
}

/// The refusal of whoever may not read the forum; `None`: they may, or there is none yet.
pub fn refusal(session: Session<'_>, forum: Option<&v1::ForumStored>) -> Option<Answer> {
    session.is_shut_out_of(forum).then(|| {
        Answer::refused(
            403,
            "this forum has a password: give it on the forum's page, and name that session in ses",
        )
    })
}

/// One batch of a download: for whom it is, and what it has so far.
pub struct Download<'a> {
    request: &'a Request,
    /// `None`: whoever asks may not read this forum.
    viewer: Option<Viewer<'a>>,
    delay_s: u64,
    /// Everything up to this id was looked at.
    after: u32,
    messages: Vec<Taken>,
    text_bytes: usize,
    /// There are more messages than it has room for.
    is_full: bool,
}

/// What is kept of a message.
struct Taken {
    /// The row, without its markup.
    row: v1::MessageStored,
    author: String,
    /// It is empty unless the message is private.
    recipient: String,
    is_private: bool,
    sentiment: String,
}

impl<'a> Download<'a> {
    /// Begins one, for whoever `session` and `view` say it is. Messages of the last `delay_s` seconds are left out.
    pub fn begin<V: ReadView>(call: &'a Call, session: Session<'_>, view: &V, delay_s: u64) -> Self {
        let request = &call.request;
        Self {
            request,
            viewer: search::viewer(&request.ip, session, view),
            delay_s,
            after: message_id(request.params.get("from_id")).map_or(0, |id| id.get()),
            messages: Vec::new(),
            text_bytes: 0,
            is_full: false,
        }
    }

    /// Returns the same download, but for the messages above an id.
    #[must_use]
    pub fn above(self, after: u32) -> Self {
        Self { after, ..self }
    }

    /// Returns the id above which the next batch begins, or `None` if this one has all the rest.
    pub fn next_batch(&self) -> Option<u32> {
        self.messages.last().filter(|_| self.is_full).map(|message| message.row.id)
    }

    /// Whether no further message would change it.
    pub fn is_over(&self) -> bool {
        self.is_full || self.viewer.is_none()
    }

    /// Above which id it goes on.
    pub fn after(&self) -> u32 {
        self.after
    }

    /// Takes the next active message, by id, if it is one for this reader. What is being typed is not said yet.
    pub fn take(&mut self, message: v1::MessageStored) {
        let Some(viewer) = self.viewer.clone().filter(|_| !self.is_full) else { return };
        self.after = message.id;
        let is_said = message.status() != MessageStatus::Typing;
        if !is_said || !is_due(&message, self.request.now_s, self.delay_s) || !viewer.sees(&message) {
            return;
        }
        let text_bytes = self.text_bytes.saturating_add(message.text.len());
        if self.messages.len() == MESSAGES_MAX || text_bytes > TEXT_BYTES_MAX {
            self.is_full = true;
            return;
        }
        self.text_bytes = text_bytes;
        self.messages.push(Taken {
            author: Message::from_row(&message).author.shown.to_owned(),
            recipient: String::new(),
            is_private: viewer.is_whisper(&message),
            sentiment: rounded(feeling(&message).unwrap_or(0.0).into(), 10.0),
            row: v1::MessageStored { html: String::new(), ..message },
        });
    }

    /// Returns the rows that it has taken, without their markup.
    pub fn rows(&self) -> impl Iterator<Item = &v1::MessageStored> {
        self.messages.iter().map(|message| &message.row)
    }

    /// Takes the names of authors and recipients from `described`, which are its [`Self::rows`] as the API has them.
    pub fn take_names(&mut self, described: &[v1::ChatMessage]) {
        for (taken, message) in self.messages.iter_mut().zip(described) {
            if let Some(author) = &message.author {
                taken.author = name_with_mark(author);
            }
            taken.recipient = match &message.recipient {
                Some(recipient) => name_with_mark(recipient),
                None if message.to_staff() => TEAM.to_owned(),
                None => String::new(),
            };
        }
    }

    /// The answer as JSON. `more` says that further messages follow the last one.
    pub fn json(self) -> Answer {
        let mut out = Vec::with_capacity(64 + 2 * self.text_bytes + 96 * self.messages.len());
        out.extend_from_slice(b"{\"res\":[");
        for (at, message) in self.messages.iter().enumerate() {
            if at > 0 {
                out.push(b',');
            }
            message.write_json(&mut out);
        }
        out.push(b']');
        let session_at = search::write_session(&mut out);
        out.extend_from_slice(if self.is_full { b",\"more\":true}" } else { b",\"more\":false}" });
        Answer { status: 200, content_type: HTML, body: out, session_at, ..Answer::default() }
    }

    /// The cells of each message, in the order of [`COLUMNS`].
    pub fn cells(&self) -> impl Iterator<Item = Cells> {
        self.messages.iter().map(Taken::cells)
    }
}

impl Taken {
    fn timestamp(&self) -> String {
        dates::sql(self.row.shouted_at_s).replace(' ', "T") + "Z"
    }

    fn cells(&self) -> Cells {
        let private = if self.is_private { "1" } else { "" };
        [
            self.row.id.to_string(),
            Message::from_row(&self.row).text.to_owned(),
            self.timestamp(),
            private.to_owned(),
            self.sentiment.clone(),
            self.author.clone(),
            self.recipient.clone(),
        ]
    }

    /// Returns the name and the text as one, as AtomJump's JSON has them. An imported row may have no name before its text.
    fn name_and_text(&self) -> String {
        let text = Message::from_row(&self.row).text;
        if text.len() == self.row.text.len() { text.to_owned() } else { format!("{}: {text}", self.author) }
    }

    fn write_json(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"{\"id\":\"");
        json::number(out, self.row.id.into());
        out.extend_from_slice(b"\",\"text\":");
        json::php_string(out, &self.name_and_text());
        out.extend_from_slice(b",\"timestamp\":\"");
        out.extend_from_slice(self.timestamp().as_bytes());
        out.extend_from_slice(if self.is_private { b"\",\"private\":true" } else { b"\",\"private\":false" });
        if !self.recipient.is_empty() {
            out.extend_from_slice(b",\"recipient\":");
            json::php_string(out, &self.recipient);
        }
        out.extend_from_slice(b",\"sentiment\":");
        out.extend_from_slice(self.sentiment.as_bytes());
        out.push(b'}');
    }
}

/// How a message feels, if it does. What AtomJump has found out about an old one stays.
fn feeling(message: &v1::MessageStored) -> Option<f32> {
    message.sentiment.or_else(|| feelings::of(Message::from_row(message).text))
}

/// How the messages of the last `duration` seconds feel on average, of those that do; 0 if none does.
pub fn average<V: ReadView>(
    call: &Call,
    session: Session<'_>,
    view: &V,
    delay_s: u64,
) -> Result<Answer, V::Error> {
    let request = &call.request;
    let duration_s = request.params.text("duration").and_then(|text| text.trim().parse::<u64>().ok());
    let duration_s = duration_s.filter(|duration_s| *duration_s > 0).unwrap_or(DURATION_S);
    let mut average = 0.0;
    if let Some(viewer) = search::viewer(&request.ip, session, view) {
        // Mostly a few messages are as new as that, and all of a large forum would have to be fetched.
        for limit in [100, 500, MESSAGES_MAX] {
            let (mut shown, mut is_past, mut sum, mut felt) = (0, false, 0.0, 0.0);
            view.newest(&viewer, limit, &mut |row| {
                shown += 1;
                is_past |= request.now_s.saturating_sub(row.message.shouted_at_s) >= duration_s;
                let counts = !is_past && is_due(&row.message, request.now_s, delay_s);
                let feeling = counts.then(|| feeling(&row.message)).flatten();
                if let Some(feeling) = feeling.filter(|feeling| feeling.is_finite()) {
                    sum += f64::from(feeling);
                    felt += 1.0;
                }
            })?;
            average = if felt > 0.0 { sum / felt } else { 0.0 };
            if is_past || shown < limit {
                break;
            }
        }
    }
    let body = rounded(average, 10_000.0).into_bytes();
    Ok(Answer { status: 200, content_type: HTML, body, ..Answer::default() })
}

/// Whether a message is old enough for a feed. Without a delay all are, also those that another server's clock has dated ahead.
fn is_due(message: &v1::MessageStored, now_s: u64, delay_s: u64) -> bool {
    delay_s == 0 || now_s.saturating_sub(message.shouted_at_s) > delay_s
}

/// Returns the lines of CSV for these messages, without the header.
pub fn csv_lines(messages: impl IntoIterator<Item = Cells>) -> Vec<u8> {
    let mut out = Vec::new();
    for [id, text, timestamp, private, sentiment, author, recipient] in messages {
        out.extend_from_slice(id.as_bytes());
        out.push(b';');
        push_quoted(&mut out, &text);
        for cell in [timestamp, private, sentiment] {
            out.push(b';');
            out.extend_from_slice(cell.as_bytes());
        }
        for name in [author, recipient] {
            out.push(b';');
            push_quoted(&mut out, &name);
        }
        out.push(b'\n');
    }
    out
}

/// Writes what somebody typed as one value, which is quoted as RFC 4180 has it. If it begins like a formula, an apostrophe comes first.
///
/// A spreadsheet that expects commas takes our quotes for text, and makes a cell of each part of the value. So a later part gets an
/// apostrophe too, but only if it begins with `=`, or would call a function or a program. `-5` and `@Ben` stay as they were typed.
fn push_quoted(out: &mut Vec<u8>, text: &str) {
    let is_skipped = |c: char| c == '"' || c.is_whitespace() || c.is_control();
    let mut value = String::with_capacity(text.len() + 1);
    if text.trim_start_matches(is_skipped).starts_with(FORMULA_SIGNS) {
        value.push('\'');
    }
    for (at, part) in text.split_inclusive([',', '\t', '\n', '\r']).enumerate() {
        let cell = part.trim_start_matches(is_skipped);
        if at > 0 && (cell.starts_with(['=', '＝']) || cell.starts_with(FORMULA_SIGNS) && has_call(cell)) {
            value.push('\'');
        }
        value.push_str(part);
    }
    out.push(b'"');
    out.extend_from_slice(value.replace('"', "\"\"").as_bytes());
    out.push(b'"');
}

/// Returns whether a formula calls a function, as in `=SUM(A1)`, or a program, as in `=cmd|'…'!A0`.
fn has_call(formula: &str) -> bool {
    let follows_name = |(at, _): (usize, &str)| formula[..at].ends_with(char::is_alphanumeric);
    formula.contains('|') || formula.match_indices('(').any(follows_name)
}

/// A number as PHP prints it, rounded to `1 / scale`. What is no number is 0.
fn rounded(value: f64, scale: f64) -> String {
    let value = (value * scale).round() / scale;
    // Also for a zero that has a sign.
    if value.is_finite() && value != 0.0 { value.to_string() } else { "0".to_owned() }
}

#[cfg(test)]
mod tests {
    use loop_proto::ids::{ForumId, HubTime};

    use super::*;
    use crate::{
        Given, Whole,
        window::{ForumWindow, Rows},
    };

    const NOW_S: u64 = 1_795_232_963;

    /// An open forum, or one with a password; its messages by id, the newest last.
    struct Forum {
        row: v1::ForumStored,
        messages: Vec<v1::MessageStored>,
    }

    impl Forum {
        fn of(messages: impl IntoIterator<Item = v1::MessageStored>) -> Self {
            let row = v1::ForumStored { id: 7, ..Default::default() };
            Self { row, messages: messages.into_iter().collect() }
        }

        fn window(&self) -> ForumWindow {
            let (forum, messages) = (Some(self.row.clone()), self.messages.clone());
            ForumWindow::new(Rows { forum, messages, is_complete: true, ..Rows::default() }, usize::MAX)
        }

        fn call(query: &str) -> Call {
            let request = v1::ClientRequest {
                endpoint: v1::Endpoint::Download.into(),
                query: query.to_owned().into(),
                session_id: "abc".into(),
                ..Default::default()
            };
            Call::read(&request, ForumId::new(7), Given::default(), HubTime(NOW_S * 1000)).unwrap()
        }

        /// Everything above the id that is asked for, as a hub hands it over.
        fn fill(&self, download: &mut Download<'_>) {
            let above = download.after();
            for message in self.messages.iter().filter(|message| message.id > above) {
                download.take(message.clone());
            }
        }

        fn json(&self, query: &str, delay_s: u64) -> String {
            let call = Self::call(query);
            let mut download = Download::begin(&call, Session::default(), &Whole(&self.window()), delay_s);
            self.fill(&mut download);
            String::from_utf8(download.json().naming("abc").body).unwrap()
        }

        fn average(&self, query: &str) -> String {
            let call = Self::call(query);
            let Ok(answer) = average(&call, Session::default(), &Whole(&self.window()), 0);
            String::from_utf8(answer.body).unwrap()
        }
    }

    fn message(id: u32, text: &str) -> v1::MessageStored {
        v1::MessageStored {
            id,
            active: true,
            text: text.into(),
            shouted_at_s: NOW_S - 10,
            status: MessageStatus::Final.into(),
            ..Default::default()
        }
    }

    #[test]
    fn what_others_whisper_what_is_being_typed_and_what_is_too_new_is_left_out() {
        let typing = v1::MessageStored { status: MessageStatus::Typing.into(), ..message(2, "h") };
        let whisper = v1::MessageStored {
            whisper_to_address: "192.9.9.9".into(),
            whisper_to_id: Some(9),
            author_id: Some(8),
            ..message(3, "psst")
        };
        let forum = Forum::of([message(1, "Ann: a/b"), typing, whisper, message(4, "Ben: c")]);
        let element = |id, text| {
            format!(
                r#"{{"id":"{id}","text":"{text}","timestamp":"2026-11-21T03:49:13Z","private":false,"sentiment":0}}"#
            )
        };
        let (first, last) = (element(1, "Ann: a\\/b"), element(4, "Ben: c"));
        let all = format!(r#"{{"res":[{first},{last}],"ses":"abc","more":false}}"#);
        assert_eq!(forum.json("", 0), all);
        assert_eq!((forum.json("from_id=0", 9), forum.json("from_id=x", 0)), (all.clone(), all));
        assert_eq!(forum.json("from_id=1", 0), format!(r#"{{"res":[{last}],"ses":"abc","more":false}}"#));
        let nothing = r#"{"res":[],"ses":"abc","more":false}"#;
        assert_eq!(forum.json("", 10), nothing, "nothing is older than ten seconds");
        let row = v1::ForumStored { password_hash: Some("x".into()), ..forum.row.clone() };
        assert_eq!(Forum { row, ..forum }.json("", 0), nothing);
    }

    #[test]
    fn whoever_cannot_be_given_what_they_ask_for_is_told_why() {
        let told = |answer: Answer| (answer.status, String::from_utf8(answer.body).unwrap());
        for (query, word) in [
            ("", "uniqueFeedbackId"),
            ("uniqueFeedbackId=&format=csv", "uniqueFeedbackId"),
            ("passcode=f&format=xls", "excel"),
        ] {
            let (status, sentence) = told(Format::of(&Forum::call(query)).unwrap_err());
            assert!(status == 400 && sentence.contains(word), "{query}: {sentence}");
        }
        assert!(matches!(Format::of(&Forum::call("uniqueFeedbackId=f&format=")), Ok(Format::Json)));
        let mut forum = v1::ForumStored { id: 7, ..Default::default() };
        assert!(
            refusal(Session::default(), Some(&forum)).is_none()
                && refusal(Session::default(), None).is_none()
        );
        forum.password_hash = Some("x".into());
        let (status, sentence) = told(refusal(Session::default(), Some(&forum)).unwrap());
        assert!(status == 403 && sentence.contains("password"), "{sentence}");
    }

    #[test]
    fn there_is_more_only_where_another_message_follows() {
        let all = |count| Forum::of((1..=count).map(|id| message(id, "x")));
        for (count, listed, more) in [(2000, 2000, false), (2001, 2000, true)] {
            let json = all(count).json("", 0);
            assert_eq!(json.matches("\"id\"").count(), listed);
            assert!(json.ends_with(&format!("\"more\":{more}}}")), "{count}");
        }
        let long = "x".repeat(TEXT_BYTES_MAX / 2);
        let long = |id| v1::MessageStored { sentiment: Some(0.0), ..message(id, &long) };
        let (forum, call) = (Forum::of((1..=3).map(long)), Forum::call(""));
        let mut download = Download::begin(&call, Session::default(), &Whole(&forum.window()), 0);
        forum.fill(&mut download);
        assert_eq!((download.messages.len(), download.is_over(), download.next_batch()), (2, true, Some(2)));
    }

    #[test]
    fn csv_is_quoted_and_holds_no_formula() {
        let sad = v1::MessageStored { sentiment: Some(-0.25), ..message(1, "Ann: \"a\";\r\nb") };
        let forum = Forum::of([sad, message(2, "=1+2: x"), message(3, "Ben: @x"), message(4, "a=b: z")]);
        let call = Forum::call("passcode=f&format=csv");
        assert!(matches!(Format::of(&call), Ok(Format::Csv)));
        let mut download = Download::begin(&call, Session::default(), &Whole(&forum.window()), 0);
        forum.fill(&mut download);
        let csv = String::from_utf8(csv_lines(download.cells())).unwrap();
        let date = "2026-11-21T03:49:13Z";
        let lines = [
            format!("1;\"\"\"a\"\";\r\nb\";{date};;-0.3;\"Ann\";\"\""),
            format!("2;\"x\";{date};;0;\"'=1+2\";\"\""),
            format!("3;\"'@x\";{date};;0;\"Ben\";\"\""),
            format!("4;\"z\";{date};;0;\"a=b\";\"\""),
        ];
        assert_eq!(csv, format!("{}\n", lines.join("\n")));
    }

    #[test]
    fn a_text_holds_no_formula_either_where_a_spreadsheet_makes_several_cells_of_it() {
        let quoted = |text| {
            let mut out = Vec::new();
            push_quoted(&mut out, text);
            String::from_utf8(out).unwrap()
        };
        for (text, told) in [
            ("hi,=SUM(A1),x", "\"hi,'=SUM(A1),x\""),
            ("a\r\n +cmd|x!A0", "\"a\r\n' +cmd|x!A0\""),
            ("a,\"＝T(1)", "\"a,'\"\"＝T(1)\""),
            ("hi,=1+2", "\"hi,'=1+2\""),
            ("hi,=T (1)", "\"hi,'=T (1)\""),
            (" =1", "\"' =1\""),
            ("at 4, -5; @Ben (hi)\n- tea", "\"at 4, -5; @Ben (hi)\n- tea\""),
            ("a-b, c-d = 1 + 2; e@f.org", "\"a-b, c-d = 1 + 2; e@f.org\""),
        ] {
            assert_eq!(quoted(text), told);
        }
    }

    #[test]
    fn an_average_is_of_what_somebody_felt_lately() {
        let felt = |id, sentiment, age_s| v1::MessageStored {
            sentiment,
            shouted_at_s: NOW_S - age_s,
            ..message(id, "x")
        };
        let forum = Forum::of([
            felt(1, Some(1.0), 900),
            felt(2, Some(0.5), 899),
            felt(3, Some(-0.2), 5),
            felt(4, None, 1),
        ]);
        assert_eq!(forum.average("format=avg"), "0.15");
        assert_eq!(forum.average("format=avg&duration=1000"), "0.4333");
        assert_eq!(forum.average("format=avg&duration=3"), "0");
        assert_eq!(Forum::of((1..=700).map(|id| felt(id, Some(0.5), 1))).average(""), "0.5");
        assert_eq!(Forum::of([felt(1, Some(f32::NAN), 1)]).average(""), "0");
        let said = [message(1, "Joy Great: that is bad"), message(2, "Ben: thanks, good")];
        assert_eq!(Forum::of(said).average(""), "1", "names are not felt");
    }
}
