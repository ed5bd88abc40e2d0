//! Reads the statements of an SQL dump. Rows of AtomJump's tables are collected; all else is skipped, never executed.
//!
//! Statements that would change those rows are refused, because skipping them would give other rows than a server.

use std::{collections::BTreeSet, io::Read};

use super::{
    super::{
        super::store::Change,
        format::{MARK, Table},
        lexer::{Lexer, Stop, Token},
    },
    layout::Columns,
    literals::{CUT_OFF, NO_ROW, read_column_list, read_definition, read_row},
    options::ImportOptions,
    rows::{Collector, Definition, FileNotes, RowSink, Schema},
    settings::{Boundary, Settings, boundary_of, database_of, identifier},
    unsupported::DUMP_AGAIN,
};

const OTHER_TABLES: &str = "peers keep no such table";
const OTHER_DATABASES: &str = "they are for another database than --database names";

/// Statements about tables' structure, accounts, replication, locks and transactions.
const SKIPPED_VERBS: [&str; 25] = [
    "alter",
    "analyze",
    "begin",
    "change",
    "commit",
    "deallocate",
    "do",
    "drop",
    "execute",
    "flush",
    "grant",
    "install",
    "lock",
    "optimize",
    "prepare",
    "rename",
    "reset",
    "revoke",
    "savepoint",
    "select",
    "show",
    "start",
    "stop",
    "truncate",
    "unlock",
];
/// Words between a verb and its table.
const MODIFIERS: [&str; 10] =
    ["delayed", "exists", "from", "high_priority", "if", "ignore", "into", "low_priority", "not", "quick"];
/// How the lines begin that a dump tool prints on its terminal, and that `2>&1` or `docker -t` put into the file.
const TOOL_MESSAGES: [&str; 4] = ["mysqldump", "mariadb-dump", "warning:", "enter password:"];

/// Reads one file into `collector`.
pub fn read_sql<S: RowSink>(text: impl Read, collector: Collector<'_, S>) -> Result<FileNotes, S::Error> {
    let mut reader = SqlReader::new(text, collector, true);
    reader.read()?;
    Ok(reader.collector.notes)
}

/// The tables of which a file has rows. Adds its definitions to `schema`. Errors are left to [`read_sql`].
pub fn survey(text: impl Read, options: &ImportOptions, schema: &mut Schema) -> BTreeSet<Table> {
    let mut sink = NoRows;
    let mut reader = SqlReader::new(text, Collector::new(options, schema, &mut sink, None), false);
    let _ = reader.read();
    reader.collector.schema.database = None;
    reader.collector.notes.tables
}

struct NoRows;

impl RowSink for NoRows {
    type Error = Stop;

    fn add(&mut self, _: &Change) -> Result<bool, Stop> {
        Ok(true)
    }
}

/// A table as a statement names it.
struct Target {
    database: Option<String>,
    /// `None`: it has none of AtomJump's names.
    table: Option<Table>,
    /// The token after the name.
    next: Token,
}

struct SqlReader<'a, R, S> {
    lexer: Lexer<R>,
    collector: Collector<'a, S>,
    reads_rows: bool,
    database: Option<String>,
    /// `None`: the tool marks no boundaries.
    boundary: Option<Boundary>,
    /// The line of a `DELETE` that empties a table, as some tools write before its rows.
    emptied_at: Option<u64>,
}

impl<'a, R: Read, S: RowSink> SqlReader<'a, R, S> {
    fn new(text: R, collector: Collector<'a, S>, reads_rows: bool) -> Self {
        let lexer = Lexer::for_dump(text);
        Self { lexer, collector, reads_rows, database: None, boundary: None, emptied_at: None }
    }

    fn read(&mut self) -> Result<(), S::Error> {
        loop {
            match self.lexer.next_or_comment()? {
                Token::End => return Ok(self.finish()?),
                Token::Sign(b';') => {}
                Token::Comment(comment) => self.comment(&String::from_utf8_lossy(&comment))?,
                Token::Executed(statement) => self.executed_comment(&statement)?,
                Token::Word(verb) if verb == "insert" || verb == "replace" => self.insert()?,
                Token::Word(verb) => self.statement(&verb)?,
                _ => self.tool_message("")?,
            }
        }
    }

    fn finish(&mut self) -> Result<(), Stop> {
        if self.lexer.offset() == 0 {
            return self.lexer.refuse("the file is empty: the tool that wrote it has failed");
        }
        if let Some(line) = self.emptied_at.filter(|_| self.boundary.is_none()) {
            return Err(Stop::Refused { line, reason: changes_rows("delete").into() });
        }
        match self.boundary {
            Some(Boundary::End) => {}
            Some(Boundary::Begin) => {
                return self.lexer.refuse(
                    "the file lacks the last lines that its tool writes: it is cut off. Copy it again, or make a new dump",
                );
            }
            None => self.collector.notes.unmarked_end = Some(self.lexer.line()),
        }
        Ok(())
    }

    fn comment(&mut self, comment: &str) -> Result<(), Stop> {
        if comment.starts_with(MARK) {
            return self.lexer.refuse("a file of `loop-peer export` inside a dump: import it by itself");
        }
        // A time in a comment ends only what a header has begun.
        let boundary =
            boundary_of(comment).filter(|_| self.boundary.is_some() || !comment.starts_with("-- 2"));
        self.boundary = boundary.or(self.boundary);
        if let Some(database) = database_of(comment) {
            self.database = Some(database.to_owned());
        }
        Ok(())
    }

    fn executed_comment(&mut self, statement: &[u8]) -> Result<(), Stop> {
        let mut lexer = Lexer::for_dump(statement);
        if !matches!(lexer.next(), Ok(Token::Word(verb)) if verb == "set") {
            return Ok(());
        }
        let Ok(settings) = Settings::read(&mut lexer) else {
            return self.lexer.refuse("a SET that cannot be read");
        };
        self.boundary = settings.boundary.or(self.boundary);
        // `--compatible` adds its mode to this one. MariaDB's tool then writes latin1, and no SET NAMES.
        if settings.mode.as_ref().is_some_and(|mode| mode.starts_with(b"NO_AUTO_VALUE_ON_ZERO,")) {
            self.collector.assume_latin1();
        }
        self.apply(settings)
    }

    fn apply(&mut self, settings: Settings) -> Result<(), Stop> {
        if let Some(mode) = settings.mode {
            self.lexer.set_mode(&mode);
        }
        let changed = settings.charset.map_or(Ok(()), |charset| self.collector.set_charset(charset));
        // A survey reads no text.
        changed.or_else(|reason| if self.reads_rows { self.lexer.refuse(reason) } else { Ok(()) })
    }

    fn statement(&mut self, verb: &str) -> Result<(), Stop> {
        match verb {
            "set" => match Settings::read(&mut self.lexer)? {
                settings if settings.is_terminated => self.apply(settings),
                _ => self.lexer.refuse(CUT_OFF),
            },
            "use" => {
                self.database = identifier(self.lexer.next()?);
                // The client's own command needs no semicolon.
                Ok(())
            }
            "create" => self.create(),
            "delete" | "update" => self.change(verb),
            "delimiter" => self.skip_stored_programs(),
            "call" | "load" | "rollback" | "source" => self.lexer.refuse(changes_rows(verb)),
            _ if SKIPPED_VERBS.contains(&verb) => self.skip(),
            _ => self.tool_message(verb),
        }
    }

    fn skip(&mut self) -> Result<(), Stop> {
        if self.lexer.skip_statement()? { Ok(()) } else { self.lexer.refuse(CUT_OFF) }
    }

    /// Skips the statement of which `last` was read last.
    fn skip_after(&mut self, last: &Token) -> Result<(), Stop> {
        if *last == Token::Sign(b';') { Ok(()) } else { self.skip() }
    }

    /// Skips triggers, routines and events, up to the line that makes the semicolon the delimiter again.
    fn skip_stored_programs(&mut self) -> Result<(), Stop> {
        let line = self.lexer.line();
        let mut is_restored = self.lexer.rest_of_line()?.is_some_and(|rest| rest.trim_ascii() == b";");
        while !is_restored {
            let Some(text) = self.lexer.rest_of_line()? else {
                let reason = "a DELIMITER that is never set back to a semicolon: the file is cut off";
                return Err(Stop::Refused { line, reason: reason.into() });
            };
            let command = text.trim_ascii().split_at_checked("delimiter".len());
            is_restored = command.is_some_and(|(word, rest)| {
                word.eq_ignore_ascii_case(b"delimiter") && rest.trim_ascii() == b";"
            });
        }
        Ok(())
    }

    /// Skips a line that begins with `word` and is no SQL, if it is a harmless message of the dump tool.
    fn tool_message(&mut self, word: &str) -> Result<(), Stop> {
        let line = self.lexer.line();
        let rest = self.lexer.rest_of_line()?.unwrap_or_default();
        let text = format!("{word}{}", String::from_utf8_lossy(&rest)).to_lowercase();
        // The tool may name itself with its path.
        let program = text.split(':').next().unwrap_or_default();
        let text = &text[program.rfind(['/', '\\']).map_or(0, |at| at + 1)..];
        let reason = if !TOOL_MESSAGES.iter().any(|start| text.starts_with(start)) {
            format!("something that begins no statement of a dump: remove it, or {DUMP_AGAIN}")
        } else if text.contains("tablespaces") || !(text.contains("error") || text.contains("couldn't")) {
            return Ok(());
        } else {
            "an error message of the dump tool: remove its cause, and make a new dump".to_owned()
        };
        Err(Stop::Refused { line, reason: reason.into() })
    }

    fn target(&mut self) -> Result<Target, Stop> {
        let mut token = self.lexer.next()?;
        while matches!(&token, Token::Word(word) if MODIFIERS.contains(&word.as_str())) {
            token = self.lexer.next()?;
        }
        let (mut database, mut name) = (self.database.clone(), identifier(token));
        if name.is_none() {
            return self.lexer.refuse("a statement without a table: the file is damaged or cut off");
        }
        let mut next = self.lexer.next()?;
        if next == Token::Sign(b'.') {
            database = std::mem::replace(&mut name, identifier(self.lexer.next()?));
            next = self.lexer.next()?;
        }
        let table = name.and_then(|name| Table::named(&name.to_ascii_lowercase()));
        Ok(Target { database, table, next })
    }

    fn is_selected(&self, database: Option<&str>) -> bool {
        let selected = self.collector.options.database.as_deref();
        selected.zip(database).is_none_or(|(selected, database)| selected.eq_ignore_ascii_case(database))
    }

    fn create(&mut self) -> Result<(), Stop> {
        let mut kind = self.lexer.next()?;
        while matches!(&kind, Token::Word(word) if word == "or" || word == "replace") {
            kind = self.lexer.next()?;
        }
        if !matches!(&kind, Token::Word(word) if word == "table") {
            return self.skip_after(&kind);
        }
        let Target { database, table, next } = self.target()?;
        let table = table.filter(|_| next == Token::Sign(b'(') && self.is_selected(database.as_deref()));
        let Some(table) = table else { return self.skip_after(&next) };
        let (names, has_utf8mb4) = read_definition(&mut self.lexer)?;
        let columns = Columns::of(table, names).or_else(|reason| self.lexer.refuse(reason))?;
        self.collector.schema.definitions.insert(table, Definition { database, columns, has_utf8mb4 });
        Ok(())
    }

    fn change(&mut self, verb: &str) -> Result<(), Stop> {
        let Target { database, table, next } = self.target()?;
        let table = table.filter(|table| *table != Table::Session && self.is_selected(database.as_deref()));
        let Some(table) = table else { return self.skip_after(&next) };
        let tables = &self.collector.notes.tables;
        if verb != "delete" || next != Token::Sign(b';') || tables.contains(&table) {
            return self.lexer.refuse(changes_rows(verb));
        }
        self.emptied_at = tables.is_empty().then(|| self.lexer.line());
        Ok(())
    }

    fn insert(&mut self) -> Result<(), S::Error> {
        // Rows after an end belong to another dump, which must end too.
        self.boundary = self.boundary.map(|_| Boundary::Begin);
        let Target { database, table, mut next } = self.target()?;
        let Some(table) = table else { return Ok(self.leave_out(OTHER_TABLES, &next)?) };
        if !self.is_selected(database.as_deref()) {
            return Ok(self.leave_out(OTHER_DATABASES, &next)?);
        }
        // `Some(None)`: the names show that it is another application's table.
        let named = if next == Token::Sign(b'(') {
            let names = read_column_list(&mut self.lexer)?;
            next = self.lexer.next()?;
            Some(Columns::of(table, names).or_else(|reason| self.lexer.refuse(reason))?)
        } else {
            let definition = self.collector.schema.definitions.get(&table);
            let applies = |of: &Option<String>| of.is_none() || database.is_none() || *of == database;
            definition.filter(|table| applies(&table.database)).map(|table| table.columns.clone())
        };
        if let Some(None) = named {
            return Ok(self.leave_out(OTHER_TABLES, &next)?);
        }
        if table != Table::Session {
            self.check_database(database)?;
            self.collector.notes.tables.insert(table);
            self.emptied_at = None;
        }
        if !self.reads_rows {
            return Ok(self.skip_after(&next)?);
        }
        if !matches!(&next, Token::Word(word) if word == "values" || word == "value") {
            self.lexer
                .refuse::<()>(format!("an INSERT without VALUES: the file is cut off, or {DUMP_AGAIN}"))?;
        }
        self.rows(table, named.flatten().as_ref())
    }

    fn rows(&mut self, table: Table, columns: Option<&Columns>) -> Result<(), S::Error> {
        if let Some(columns) = columns {
            self.collector.note_unknown(table, columns);
        }
        loop {
            let row = read_row(&mut self.lexer)?;
            self.collector.add(table, columns, row, self.lexer.line())?;
            let reason = match self.lexer.next()? {
                Token::Sign(b',') => continue,
                Token::Sign(b';') => return Ok(()),
                // ON DUPLICATE KEY UPDATE has no effect, because a second row with a key is refused.
                Token::Word(word) if word == "on" || word == "as" => return Ok(self.skip()?),
                Token::End => CUT_OFF,
                _ => NO_ROW,
            };
            return Ok(self.lexer.refuse(reason)?);
        }
    }

    fn leave_out(&mut self, reason: &'static str, last: &Token) -> Result<(), Stop> {
        self.collector.notes.leave_out(None, reason, self.lexer.line());
        self.skip_after(last)
    }

    /// Refuses rows of a second server, where the same ids mean other people.
    fn check_database(&mut self, database: Option<String>) -> Result<(), Stop> {
        let first = self.collector.schema.database.get_or_insert_with(|| database.clone());
        if *first == database {
            return Ok(());
        }
        let names: Vec<String> =
            [&*first, &database].into_iter().flatten().map(|name| format!("{name:?}")).collect();
        self.lexer.refuse(format!(
            "a second database with AtomJump's tables ({}): choose one with --database, and move one after the other",
            names.join(", ")
        ))
    }
}

fn changes_rows(verb: &str) -> String {
    format!(
        "{}: of this file only tables and their rows are read, and nothing is executed; load it into a server, then {DUMP_AGAIN}",
        verb.to_ascii_uppercase()
    )
}
