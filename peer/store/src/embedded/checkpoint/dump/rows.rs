//! Turns a dump's values into rows: finds their columns, decodes their text, and notes what is left out.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use super::{
    super::{
        super::store::Change,
        format::Table,
        lexer::Stop,
        losses::Party,
        values::{self, NOT_UTF8, Value},
    },
    layout::{Columns, arrange_by_position},
    mojibake,
    options::{ImportOptions, TextEncoding},
};

/// Warnings that are kept of one file. They contain names from the file, so their number needs a limit.
const WARNINGS_MAX: usize = 100;

const SESSIONS: &str = "sessions do not move, so people must log in again";
const TWICE: &str = "the same person has subscribed to the same forum already";
const EXPORT_AS_UTF8: &str = ": export the database again as UTF-8, in phpMyAdmin with the file's character set utf-8, or with \
                              mariadb-dump --default-character-set=utf8mb4; or name the file's encoding, such as \
                              --encoding windows-1252";
const DOUBLE_ENCODED: &str = "some text looks like UTF-8 that was encoded twice (Ã¼ for ü), as happens when latin1 columns or \
                              connections hold UTF-8. Import again into a new folder with --repair-text, or make the dump with \
                              --default-character-set=latin1";
const THROUGH_CONSOLE: &str = "some text looks like UTF-8 that PowerShell's `>` has read in the console's code page (├╝ for ü). \
                               Import again into a new folder with --repair-text, or make the dump with --result-file";
const REPAIRED: &str = "text that was encoded twice has been repaired";

/// Where rows go.
pub trait RowSink {
    /// Why reading stops.
    type Error: From<Stop>;

    /// Adds a row. False: there is one with its key already.
    fn add(&mut self, row: &Change) -> Result<bool, Self::Error>;
}

/// A `CREATE TABLE` of a table with one of AtomJump's names.
#[derive(Clone)]
pub struct Definition {
    /// The database that it was for, if the dump says so.
    pub database: Option<String>,
    /// `None`: it is another application's table.
    pub columns: Option<Columns>,
    /// Whether it can hold characters of four bytes.
    pub has_utf8mb4: bool,
}

/// What the files of one dump have in common.
#[derive(Clone, Default)]
pub struct Schema {
    /// The newest definition of each table.
    pub(super) definitions: BTreeMap<Table, Definition>,
    /// The database of the first rows.
    pub(super) database: Option<Option<String>>,
}

/// Rows that were left out for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Omitted {
    /// How many; of a table that is not known, how many statements.
    pub count: u64,
    /// The line of the first.
    pub line: u64,
    /// The users and forums whose rows they are, as far as their ids can be read.
    pub parties: BTreeSet<Party>,
}

/// What there is to say about a file after reading it.
#[derive(Default)]
pub struct FileNotes {
    /// By table, if it is known, and reason. Reasons name columns, never values, so there are few.
    pub left_out: BTreeMap<(Option<Table>, Cow<'static, str>), Omitted>,
    /// What may have been read otherwise than the operator expects.
    pub warnings: BTreeSet<String>,
    /// The tables of which it has rows, without sessions.
    pub tables: BTreeSet<Table>,
    /// Its last line, if its tool marks no end, so that a cut between two statements cannot be seen.
    pub unmarked_end: Option<u64>,
}

impl FileNotes {
    pub(super) fn leave_out(
        &mut self,
        table: Option<Table>,
        reason: impl Into<Cow<'static, str>>,
        line: u64,
    ) {
        self.leave_out_of(None, table, reason.into(), line);
    }

    fn leave_out_of(
        &mut self,
        party: Option<Party>,
        table: Option<Table>,
        reason: Cow<'static, str>,
        line: u64,
    ) {
        let first = Omitted { count: 0, line, parties: BTreeSet::new() };
        let omitted = self.left_out.entry((table, reason)).or_insert(first);
        omitted.count += 1;
        omitted.parties.extend(party);
    }

    pub(super) fn warn(&mut self, warning: &str) {
        if self.warnings.len() < WARNINGS_MAX && !self.warnings.contains(warning) {
            self.warnings.insert(warning.to_owned());
        }
    }
}

/// Receives the values of one file.
pub struct Collector<'a, S> {
    pub(super) options: &'a ImportOptions,
    pub(super) schema: &'a mut Schema,
    pub(super) notes: FileNotes,
    sink: &'a mut S,
    converted_from: Option<&'static Encoding>,
    /// The character set of the last `SET NAMES`, and its encoding if that is not UTF-8.
    charset: (String, Option<&'static Encoding>),
}

impl<'a, S: RowSink> Collector<'a, S> {
    /// For a file that was converted to UTF-8 from an encoding, or not at all.
    pub fn new(
        options: &'a ImportOptions,
        schema: &'a mut Schema,
        sink: &'a mut S,
        converted_from: Option<&'static Encoding>,
    ) -> Self {
        Self {
            options,
            schema,
            notes: FileNotes::default(),
            sink,
            converted_from,
            charset: Default::default(),
        }
    }

    /// Follows a `SET NAMES`.
    pub(super) fn set_charset(&mut self, name: String) -> Result<(), String> {
        // The second byte of a character can be a backslash in these, so strings cannot be delimited first.
        let hides_backslashes = ["big5", "cp932", "gb18030", "gbk", "sjis"].contains(&name.as_str());
        if hides_backslashes && self.converted_from.is_none() {
            return Err(format!("the dump is in the character set {name}: import it with --encoding {name}"));
        }
        let encoding = name.parse().ok().map(|TextEncoding(encoding)| encoding);
        self.charset = (name, encoding.filter(|encoding| *encoding != UTF_8));
        Ok(())
    }

    /// Reads text that is not UTF-8 as latin1, unless the dump has named its character set.
    pub(super) fn assume_latin1(&mut self) {
        if self.charset.0.is_empty() {
            self.charset = ("latin1".to_owned(), Some(WINDOWS_1252));
        }
    }

    /// Notes the columns that are skipped.
    pub(super) fn note_unknown(&mut self, table: Table, columns: &Columns) {
        for name in columns.unknown.iter().filter(|_| table != Table::Session) {
            let (name, table) = (name.escape_debug(), table.name());
            self.notes
                .warn(&format!("column {name} of {table} is not one of AtomJump's own, and was skipped"));
        }
    }

    /// Takes one row. A value is `None` where the dump has an expression.
    pub(super) fn add(
        &mut self,
        table: Table,
        columns: Option<&Columns>,
        row: Vec<Option<Value>>,
        line: u64,
    ) -> Result<(), S::Error> {
        if table == Table::Session {
            self.notes.leave_out(Some(table), SESSIONS, line);
            return Ok(());
        }
        let refused = |reason: String| Stop::Refused { line, reason: reason.into() };
        let mut values = match columns {
            Some(columns) => columns.arrange(table, row).map_err(refused)?,
            None => {
                let (values, warning) = arrange_by_position(table, row).map_err(refused)?;
                warning.iter().for_each(|warning| self.notes.warn(warning));
                values
            }
        };
        self.notes.tables.insert(table);
        for (value, name) in values.iter_mut().zip(table.columns()) {
            match value {
                Value::Bytes(date) if name.starts_with("date_") => normalize_date(date),
                Value::Bytes(text) => self.decode(table, text),
                Value::Null | Value::Number(_) => {}
            }
        }
        let party = party_of(table, &values);
        match values::row(table, &mut values, self.options.zone) {
            Ok(Some(row)) if !self.sink.add(&row)? => {
                if table != Table::Subscription {
                    let table = table.name();
                    let reason =
                        format!("a row of {table} whose key is there twice: import one dump at a time");
                    return Err(refused(reason).into());
                }
                self.notes.leave_out(Some(table), TWICE, line);
            }
            Ok(_) => {}
            Err(mut reason) => {
                if reason.ends_with(NOT_UTF8) {
                    reason.push_str(EXPORT_AS_UTF8);
                }
                self.notes.leave_out_of(party, Some(table), reason.into(), line);
            }
        }
        Ok(())
    }

    /// Makes UTF-8 of a value, as far as the dump says how.
    fn decode(&mut self, table: Table, bytes: &mut Vec<u8>) {
        if self.is_lossy(table) && bytes.contains(&b'?') {
            let charset = self.charset.0.escape_debug();
            self.notes.warn(&format!(
                "a dump in the character set {charset} has ? for any character that this lacks; to be sure, \
                 make it again with --default-character-set=utf8mb4, and without --compatible"
            ));
        }
        if bytes.is_ascii() {
            return;
        }
        // Valid UTF-8 is UTF-8 whatever the dump says: a dump in latin1 is how it gets out of latin1 columns.
        let decoded = match std::str::from_utf8(bytes) {
            Ok(text) if mojibake::is_candidate(text) => self.repair(text),
            Ok(_) => None,
            Err(_) => self.charset.1.and_then(|encoding| {
                encoding.decode_without_bom_handling_and_without_replacement(bytes).map(Cow::into_owned)
            }),
        };
        if let Some(text) = decoded {
            *bytes = text.into_bytes();
        }
    }

    /// Whether the table may have characters that the dump's character set lacks.
    fn is_lossy(&self, table: Table) -> bool {
        match self.charset.0.as_str() {
            "utf8" | "utf8mb3" => self.schema.definitions.get(&table).is_some_and(|table| table.has_utf8mb4),
            _ => self.charset.1.is_some(),
        }
    }

    /// The repaired text, if it needs a repair and the operator has asked for that.
    fn repair(&mut self, text: &str) -> Option<String> {
        let is_utf16 = self.converted_from.is_some_and(|from| from == UTF_16LE || from == UTF_16BE);
        // Console code pages show most first bytes of UTF-8 as box-drawing characters.
        let may_be_console = is_utf16 || text.contains(['├', '┬']);
        let (mut repaired, warning) = match mojibake::undo_latin1(text) {
            Some(repaired) => (repaired, DOUBLE_ENCODED),
            None if may_be_console => (mojibake::undo_console(text)?, THROUGH_CONSOLE),
            None => return None,
        };
        if !self.options.repair_text {
            self.notes.warn(warning);
            return None;
        }
        self.notes.warn(REPAIRED);
        // Each move between misconfigured servers adds a layer.
        while let Some(again) = mojibake::undo_latin1(&repaired) {
            repaired = again;
        }
        Some(repaired)
    }
}

/// Returns who would lose this row: the user for a user or a subscription, and otherwise the forum.
fn party_of(table: Table, values: &[Value]) -> Option<Party> {
    let id = |column: &str| -> Option<u32> {
        match values.get(table.columns().iter().position(|name| *name == column)?)? {
            Value::Number(digits) => digits.parse().ok(),
            Value::Bytes(digits) => std::str::from_utf8(digits).ok()?.parse().ok(),
            Value::Null => None,
        }
    };
    match table {
        Table::User | Table::Subscription => id("int_user_id").map(Party::User),
        Table::Forum | Table::Message => id("int_layer_id").map(Party::Forum),
        Table::Session => None,
    }
}

/// Some tools write `2019-03-02T09:00:00.000` for a column of whole seconds, and editors a no-break space.
fn normalize_date(date: &mut Vec<u8>) {
    if date.get(10..12) == Some("\u{a0}".as_bytes()) {
        date.splice(10..12, *b" ");
    }
    if let Some(separator @ b'T') = date.get_mut(10) {
        *separator = b' ';
    }
    if date.get(19) == Some(&b'.') && date[20..].iter().all(u8::is_ascii_digit) {
        date.truncate(19);
    }
}
