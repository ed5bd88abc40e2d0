//! Parses the lists in a dump's statements: the values of a row, and the names of columns.

use std::io::Read;

use super::{
    super::{
        format::ROW_BYTES_MAX,
        lexer::{Lexer, Stop, Token},
        values::Value,
    },
    settings::identifier,
};

/// Columns of a table at most, as in MySQL.
pub const COLUMNS_MAX: usize = 4096;
/// Why a file that ends too early is refused.
pub const CUT_OFF: &str =
    "the file ends inside a statement: it is cut off. Copy it again, or make a new dump";
/// Why anything else than a row is refused among rows.
pub const NO_ROW: &str =
    "text between rows that is no row: the file is damaged or was edited. Remove it, or make a new dump";

/// Words that begin an index or a constraint in `CREATE TABLE`. Dump tools quote columns of such names.
const NO_COLUMNS: [&str; 10] =
    ["check", "constraint", "foreign", "fulltext", "index", "key", "period", "primary", "spatial", "unique"];

/// Reads `(…)`. A value is `None` where the dump has an expression, which is harmless in a column that is skipped.
pub fn read_row(lexer: &mut Lexer<impl Read>) -> Result<Vec<Option<Value>>, Stop> {
    match lexer.next()? {
        Token::Sign(b'(') => {}
        Token::End => return lexer.refuse(CUT_OFF),
        _ => return lexer.refuse(NO_ROW),
    }
    let (mut row, mut bytes) = (Vec::new(), 0);
    loop {
        let (value, is_last) = read_value(lexer)?;
        if let Some(Value::Bytes(value)) = &value {
            bytes += value.len();
        }
        if bytes > ROW_BYTES_MAX || row.len() == COLUMNS_MAX {
            return lexer.refuse(format!("a row of more than {ROW_BYTES_MAX} bytes or {COLUMNS_MAX} values"));
        }
        row.push(value);
        if is_last {
            return Ok(row);
        }
    }
}

/// Reads a value and the sign after it. True: that was the closing parenthesis.
fn read_value(lexer: &mut Lexer<impl Read>) -> Result<(Option<Value>, bool), Stop> {
    let mut token = lexer.next()?;
    // An introducer, such as `_binary` or `N`.
    if matches!(&token, Token::Word(word) if word.starts_with('_') || word == "n") {
        token = lexer.next()?;
    }
    let (mut value, mut token) = match token {
        Token::Number(number) => (Some(Value::Number(number)), lexer.next()?),
        Token::Bytes(bytes) => (Some(Value::Bytes(bytes)), lexer.next()?),
        Token::Word(word) if word == "null" => (Some(Value::Null), lexer.next()?),
        other => (None, other),
    };
    let mut depth = 0_u64;
    loop {
        match token {
            Token::Sign(sign @ (b',' | b')')) if depth == 0 => return Ok((value, sign == b')')),
            Token::Sign(b'(') => depth += 1,
            Token::Sign(b')') => depth -= 1,
            Token::Sign(b';') => return lexer.refuse("a row without its closing parenthesis"),
            Token::End => return lexer.refuse(CUT_OFF),
            _ => {}
        }
        (value, token) = (None, lexer.next()?);
    }
}

/// Reads the names of an `INSERT` from after the opening parenthesis, in lower case.
pub fn read_column_list(lexer: &mut Lexer<impl Read>) -> Result<Vec<String>, Stop> {
    let mut names = Vec::new();
    while names.len() < COLUMNS_MAX {
        let Some(name) = identifier(lexer.next()?) else { break };
        names.push(name.to_lowercase());
        match lexer.next()? {
            Token::Sign(b',') => {}
            Token::Sign(b')') => return Ok(names),
            _ => break,
        }
    }
    lexer.refuse("a list of columns that does not end: the file is damaged or cut off")
}

/// Reads a `CREATE TABLE` from after the opening parenthesis to its end. Returns the names of its columns in lower
/// case, and whether it mentions `utf8mb4`.
pub fn read_definition(lexer: &mut Lexer<impl Read>) -> Result<(Vec<String>, bool), Stop> {
    let (mut names, mut has_utf8mb4) = (Vec::new(), false);
    let (mut depth, mut is_in_list, mut begins_item) = (0_u64, true, true);
    loop {
        let is_first = std::mem::take(&mut begins_item);
        match lexer.next()? {
            Token::Sign(b';') => return Ok((names, has_utf8mb4)),
            Token::End => return lexer.refuse(CUT_OFF),
            Token::Sign(b'(') => depth += 1,
            Token::Sign(b')') if depth == 0 => is_in_list = false,
            Token::Sign(b')') => depth -= 1,
            Token::Sign(b',') => begins_item = is_in_list && depth == 0,
            Token::Word(word) if word == "utf8mb4" => has_utf8mb4 = true,
            Token::Word(word) if NO_COLUMNS.contains(&word.as_str()) => {}
            _ if is_first && names.len() == COLUMNS_MAX => {
                return lexer.refuse(format!("a table of more than {COLUMNS_MAX} columns"));
            }
            token if is_first => names.extend(identifier(token).map(|name| name.to_lowercase())),
            _ => {}
        }
    }
}
