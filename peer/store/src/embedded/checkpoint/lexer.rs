//! Words, values and signs of a checkpoint file, one at a time, each bounded. What it reads may be hostile.
//!
//! Never knows a statement. Refusals name the line and what is wrong with it, never what it contains.

use std::{
    borrow::Cow,
    io::{self, Read},
};

use data_encoding::HEXLOWER_PERMISSIVE;

use super::format::{
    COMMENT_BYTES_MAX, DUMP_END, MARK, NUMBER_BYTES_MAX, RESTORED, VALUE_BYTES_MAX, WORD_BYTES_MAX,
};

const BUFFER_BYTES: usize = 64 << 10;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Why a file is not read on.
#[derive(Debug)]
pub enum Stop {
    /// It has what no checkpoint may have.
    Refused {
        /// Where, from 1.
        line: u64,
        /// What is wrong.
        reason: Cow<'static, str>,
    },
    /// It cannot be read.
    Io(io::Error),
}

impl Stop {
    /// The error of a reader at `line`. Decoders report what is wrong with the content as invalid data.
    pub fn of(error: io::Error, line: u64) -> Self {
        match error.kind() {
            io::ErrorKind::InvalidData => Self::Refused { line, reason: error.to_string().into() },
            _ => Self::Io(error),
        }
    }
}

/// One piece of the file.
#[derive(Clone, Debug, PartialEq)]
pub enum Token {
    /// A word or a name without quotes, in lower case.
    Word(String),
    /// A name in backticks.
    Name(String),
    /// A quoted string, unescaped, or a hexadecimal literal.
    Bytes(Vec<u8>),
    /// A number as it stands there.
    Number(String),
    /// Any other character.
    Sign(u8),
    /// A comment that is a mark of ours, without what all begin with.
    Mark(String),
    /// A comment that dumps end with.
    DumpEnd,
    /// In a dump: the beginning of a line comment.
    Comment(Vec<u8>),
    /// In a dump: the beginning of what a server would execute of a `/*! */` comment.
    Executed(Vec<u8>),
    /// The end of the file.
    End,
}

/// Reads tokens.
pub struct Lexer<R> {
    reader: R,
    buffer: Vec<u8>,
    at: usize,
    line: u64,
    consumed: u64,
    /// A backslash in a string is one: the file has said so.
    plain_backslashes: bool,
    /// It is in a statement that is gone over.
    is_skipping: bool,
    /// It reads an operator's dump, whose comments and names may be anything that a server accepts.
    is_dump: bool,
}

impl<R: Read> Lexer<R> {
    /// At the file's start.
    pub fn new(reader: R) -> Self {
        let (buffer, plain_backslashes, is_skipping) = (Vec::new(), false, false);
        Self { reader, buffer, at: 0, line: 1, consumed: 0, plain_backslashes, is_skipping, is_dump: false }
    }

    /// At the start of a dump.
    pub fn for_dump(reader: R) -> Self {
        Self { is_dump: true, ..Self::new(reader) }
    }

    /// Takes note of a value of the file's `sql_mode`: it says how the strings after it are to be read.
    pub fn set_mode(&mut self, mode: &[u8]) {
        self.plain_backslashes =
            mode.to_ascii_uppercase().windows(20).any(|word| word == b"NO_BACKSLASH_ESCAPES");
    }

    /// Bytes it has gone through.
    pub fn offset(&self) -> u64 {
        self.consumed + self.at as u64
    }

    /// The line it is in, from 1.
    pub fn line(&self) -> u64 {
        self.line
    }

    /// A refusal at this place.
    pub fn refuse<T>(&self, reason: impl Into<Cow<'static, str>>) -> Result<T, Stop> {
        Err(Stop::Refused { line: self.line, reason: reason.into() })
    }

    /// Goes past the end of a statement, whatever is in it and however long that is. False: the file ends before.
    pub fn skip_statement(&mut self) -> Result<bool, Stop> {
        self.is_skipping = true;
        let ended = loop {
            match self.next() {
                Ok(Token::Sign(b';')) => break Ok(true),
                Ok(Token::End) => break Ok(false),
                Ok(_) => {}
                Err(stop) => break Err(stop),
            }
        };
        self.is_skipping = false;
        ended
    }

    /// The next piece; comments without a meaning are gone over.
    pub fn next(&mut self) -> Result<Token, Stop> {
        loop {
            match self.next_or_comment()? {
                Token::Comment(_) | Token::Executed(_) => {}
                token => return Ok(token),
            }
        }
    }

    /// Takes the rest of the line and its end, and returns its beginning. `None` at the end of the file.
    pub fn rest_of_line(&mut self) -> Result<Option<Vec<u8>>, Stop> {
        let mut line = Vec::new();
        loop {
            match self.take()? {
                None if line.is_empty() => return Ok(None),
                None | Some(b'\n' | b'\r') => return Ok(Some(line)),
                Some(byte) if line.len() < COMMENT_BYTES_MAX => line.push(byte),
                Some(_) => {}
            }
        }
    }

    /// The next piece, which in a dump may be a comment.
    pub fn next_or_comment(&mut self) -> Result<Token, Stop> {
        loop {
            let Some(byte) = self.peek()? else { return Ok(Token::End) };
            match byte {
                // A checkpoint may come here undecoded, and a dump that was joined from several files has a mark before each.
                0xef if (self.offset() == 0 || self.is_dump) && self.begins_with(BYTE_ORDER_MARK)? => {
                    self.at += BYTE_ORDER_MARK.len();
                }
                b' ' | b'\t' | b'\r' | b'\n' => {
                    self.take()?;
                }
                // The end-of-file mark of DOS.
                0x1a if self.is_dump => self.at += 1,
                b'#' | b'-' if self.is_dump && (byte == b'#' || self.peek_second()? == Some(b'-')) => {
                    return Ok(Token::Comment(self.rest_of_line()?.unwrap_or_default()));
                }
                b'#' => {
                    self.line_comment()?;
                }
                b'-' if self.peek_second()? == Some(b'-') => {
                    let comment = self.line_comment()?;
                    if let Some(mark) = comment.strip_prefix(MARK.as_bytes()) {
                        return match std::str::from_utf8(mark) {
                            Ok(mark) => Ok(Token::Mark(mark.trim_end().to_owned())),
                            Err(_) => self.refuse("a mark that is not UTF-8"),
                        };
                    }
                    if comment.starts_with(DUMP_END.as_bytes()) {
                        return Ok(Token::DumpEnd);
                    }
                }
                b'/' if self.peek_second()? == Some(b'*') => {
                    if let Some(token) = self.block_comment()? {
                        return Ok(token);
                    }
                }
                b'\'' | b'"' => return self.string(byte),
                b'`' => return self.name(),
                // Nothing else can have a semicolon in it that is not the statement's end.
                _ if self.is_skipping => {
                    self.take()?;
                    return Ok(Token::Sign(byte));
                }
                // Also what separates a name from what it is in, as in `@@SESSION.SQL_LOG_BIN`.
                b'.' if !self.peek_second()?.is_some_and(|byte| byte.is_ascii_digit()) => {
                    self.take()?;
                    return Ok(Token::Sign(byte));
                }
                b'0'..=b'9' | b'-' | b'+' | b'.' => return self.number(),
                b'a'..=b'z' | b'A'..=b'Z' | b'_' => return self.word(),
                0x80.. if self.is_dump => return self.word(),
                _ => {
                    self.take()?;
                    return Ok(Token::Sign(byte));
                }
            }
        }
    }

    fn fill(&mut self) -> Result<bool, Stop> {
        self.consumed += self.at as u64;
        self.buffer.drain(..self.at);
        self.at = 0;
        let held = self.buffer.len();
        self.buffer.resize(held + BUFFER_BYTES, 0);
        let read = loop {
            match self.reader.read(&mut self.buffer[held..]) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                other => break other,
            }
        };
        self.buffer.truncate(held + *read.as_ref().unwrap_or(&0));
        read.map(|read| read > 0).map_err(|error| Stop::of(error, self.line))
    }

    fn peek(&mut self) -> Result<Option<u8>, Stop> {
        if self.at >= self.buffer.len() && !self.fill()? {
            return Ok(None);
        }
        Ok(self.buffer.get(self.at).copied())
    }

    fn peek_second(&mut self) -> Result<Option<u8>, Stop> {
        if self.at + 1 >= self.buffer.len() {
            self.fill()?;
        }
        Ok(self.buffer.get(self.at + 1).copied())
    }

    fn begins_with(&mut self, wanted: &[u8]) -> Result<bool, Stop> {
        while self.buffer.len() - self.at < wanted.len() {
            if !self.fill()? {
                return Ok(false);
            }
        }
        Ok(self.buffer[self.at..].starts_with(wanted))
    }

    fn take(&mut self) -> Result<Option<u8>, Stop> {
        let byte = self.peek()?;
        if let Some(byte) = byte {
            self.at += 1;
            self.line += u64::from(byte == b'\n');
        }
        Ok(byte)
    }

    /// Takes bytes while they are `wanted`, at most `most` of them. A line's end never is.
    fn take_while(&mut self, most: usize, wanted: impl Fn(u8) -> bool) -> Result<Option<Vec<u8>>, Stop> {
        let mut taken = Vec::new();
        while self.peek()?.is_some_and(&wanted) {
            let ahead = &self.buffer[self.at..];
            let count = ahead.iter().position(|byte| !wanted(*byte)).unwrap_or(ahead.len());
            if taken.len() + count > most {
                return Ok(None);
            }
            taken.extend_from_slice(&ahead[..count]);
            self.at += count;
        }
        Ok(Some(taken))
    }

    fn line_comment(&mut self) -> Result<Vec<u8>, Stop> {
        match self.take_while(COMMENT_BYTES_MAX, |byte| byte != b'\n')? {
            Some(comment) if comment.starts_with(b"#") || is_comment(&comment) => Ok(comment),
            Some(_) => self.refuse("two minus signs that begin no comment"),
            None => self.refuse(format!("a comment of more than {COMMENT_BYTES_MAX} bytes")),
        }
    }

    /// A comment in `/* */`, and its token if it has a meaning. In a checkpoint, what a server would execute of it must be harmless,
    /// though here nothing is executed.
    fn block_comment(&mut self) -> Result<Option<Token>, Stop> {
        self.take()?;
        self.take()?;
        let (mut inside, mut previous) = (Vec::new(), 0);
        loop {
            let Some(byte) = self.take()? else { return self.refuse("the file ends inside a comment") };
            if inside.len() >= COMMENT_BYTES_MAX && !self.is_dump {
                return self.refuse(format!("a comment of more than {COMMENT_BYTES_MAX} bytes"));
            }
            if (std::mem::replace(&mut previous, byte), byte) == (b'*', b'/') {
                break;
            }
            if inside.len() < COMMENT_BYTES_MAX {
                inside.push(byte);
            }
        }
        inside.pop();
        let executed = inside.strip_prefix(b"M!").or_else(|| inside.strip_prefix(b"!"));
        // After the version from which on it is executed.
        let executed = executed.map(|text| {
            let version = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
            text[version..].trim_ascii_start()
        });
        match executed {
            Some(statement) if self.is_dump => Ok(Some(Token::Executed(statement.to_vec()))),
            Some(statement) if !is_harmless(statement) => {
                self.refuse("a comment with a statement that no checkpoint may contain")
            }
            Some(statement) => {
                if !statement.get(..3).is_some_and(|verb| verb.eq_ignore_ascii_case(b"set")) {
                    return Ok(None);
                }
                let restores = statement.windows(RESTORED.len()).any(|part| part == RESTORED);
                let (mut statement, mut setting) = (Lexer::new(statement), ModeSetting::default());
                loop {
                    match statement.next()? {
                        Token::End => return Ok(restores.then_some(Token::DumpEnd)),
                        token => setting.hear(token).iter().for_each(|mode| self.set_mode(mode)),
                    }
                }
            }
            None => Ok(None),
        }
    }

    fn string(&mut self, quote: u8) -> Result<Token, Stop> {
        let begun = self.line;
        self.take()?;
        let mut text = Vec::new();
        loop {
            let plain = self.take_plain(quote, &mut text)?;
            if self.is_skipping {
                text.clear();
            }
            if text.len() > VALUE_BYTES_MAX {
                return self.refuse(format!("a value of more than {VALUE_BYTES_MAX} bytes"));
            }
            if plain {
                continue;
            }
            match self.take()? {
                None => {
                    let reason = Cow::Borrowed("a string that does not end");
                    return Err(Stop::Refused { line: begun, reason });
                }
                Some(b'\\') => match self.take()? {
                    Some(b'0') => text.push(0),
                    Some(b'b') => text.push(8),
                    Some(b'n') => text.push(b'\n'),
                    Some(b'r') => text.push(b'\r'),
                    Some(b't') => text.push(b'\t'),
                    Some(b'Z') => text.push(0x1a),
                    // These two keep their backslash.
                    Some(byte @ (b'%' | b'_')) => text.extend_from_slice(&[b'\\', byte]),
                    Some(byte) => text.push(byte),
                    None => {}
                },
                Some(_) if self.peek()? == Some(quote) => {
                    self.take()?;
                    text.push(quote);
                }
                Some(_) => return Ok(Token::Bytes(text)),
            }
        }
    }

    /// Takes what is in the buffer up to a quote or backslash. False: one of them is next, or the file's end.
    fn take_plain(&mut self, quote: u8, text: &mut Vec<u8>) -> Result<bool, Stop> {
        if self.peek()?.is_none() {
            return Ok(false);
        }
        let ahead = &self.buffer[self.at..];
        let escape = if self.plain_backslashes { quote } else { b'\\' };
        let plain = ahead.iter().position(|byte| *byte == quote || *byte == escape).unwrap_or(ahead.len());
        let lines = ahead[..plain].iter().filter(|byte| **byte == b'\n').count();
        text.extend_from_slice(&ahead[..plain]);
        self.at += plain;
        self.line += lines as u64;
        Ok(plain > 0)
    }

    fn name(&mut self) -> Result<Token, Stop> {
        self.take()?;
        let name = self.take_while(self.word_bytes_max(), |byte| byte != b'`' && byte != b'\n')?;
        match (name.map(String::from_utf8), self.take()?) {
            (Some(Ok(name)), Some(b'`')) => Ok(Token::Name(name)),
            (Some(Err(name)), Some(b'`')) if self.is_dump => {
                Ok(Token::Name(String::from_utf8_lossy(name.as_bytes()).into_owned()))
            }
            _ if self.is_dump => self.refuse("a name that does not end: the file is damaged or cut off"),
            _ => self.refuse("a name that is no name of a checkpoint"),
        }
    }

    /// MySQL's limit counts characters, which may have four bytes.
    fn word_bytes_max(&self) -> usize {
        if self.is_dump { 4 * WORD_BYTES_MAX } else { WORD_BYTES_MAX }
    }

    fn word(&mut self) -> Result<Token, Stop> {
        let (most, is_dump) = (self.word_bytes_max(), self.is_dump);
        let word = self.take_while(most, |byte| {
            byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$') || (is_dump && !byte.is_ascii())
        })?;
        let Some(word) = word else {
            return self.refuse(format!("a word of more than {most} bytes"));
        };
        if matches!(&*word, b"x" | b"X") && self.peek()? == Some(b'\'') {
            let Token::Bytes(digits) = self.string(b'\'')? else {
                return self.refuse("no hexadecimal value");
            };
            return self.hex(&digits);
        }
        let mut word = String::from_utf8_lossy(&word).into_owned();
        word.make_ascii_lowercase();
        Ok(Token::Word(word))
    }

    fn number(&mut self) -> Result<Token, Stop> {
        if self.peek()? == Some(b'0') && matches!(self.peek_second()?, Some(b'x')) {
            self.take()?;
            self.take()?;
            let Some(digits) = self.take_while(2 * VALUE_BYTES_MAX, |byte| byte.is_ascii_alphanumeric())?
            else {
                return self.refuse(format!("a value of more than {VALUE_BYTES_MAX} bytes"));
            };
            return self.hex(&digits);
        }
        let number = self.take_while(NUMBER_BYTES_MAX, |byte| {
            byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'+')
        })?;
        let text = number.and_then(|number| String::from_utf8(number).ok());
        match text {
            Some(text) if text.parse::<f64>().is_ok_and(f64::is_finite) => Ok(Token::Number(text)),
            // An operator, or a name that begins with a digit.
            Some(text) if self.is_dump => Ok(Token::Word(text)),
            _ => self.refuse("a number that is none"),
        }
    }

    fn hex(&self, digits: &[u8]) -> Result<Token, Stop> {
        match HEXLOWER_PERMISSIVE.decode(digits) {
            Ok(bytes) if self.is_dump || !bytes.is_empty() => Ok(Token::Bytes(bytes)),
            _ => self.refuse("a hexadecimal value that is none"),
        }
    }
}

/// What a SET makes of `sql_mode`, told token by token.
#[derive(Default)]
pub struct ModeSetting {
    is_mode: bool,
    depth: u32,
}

impl ModeSetting {
    /// The mode, if this token says what it is from here on.
    pub fn hear(&mut self, token: Token) -> Option<Vec<u8>> {
        match token {
            Token::Sign(b'(') => self.depth += 1,
            Token::Sign(b')') => self.depth = self.depth.saturating_sub(1),
            Token::Sign(b',') if self.depth == 0 => self.is_mode = false,
            Token::Bytes(mode) if self.is_mode => return Some(mode),
            // Another variable's value, such as what the mode was before this file began: the server's own.
            Token::Word(_) | Token::Name(_) if self.is_mode => return Some(Vec::new()),
            Token::Word(name) | Token::Name(name) => self.is_mode = name == "sql_mode",
            _ => {}
        }
        None
    }
}

/// Two minus signs begin a comment only before a blank.
fn is_comment(comment: &[u8]) -> bool {
    comment.get(2).is_none_or(|byte| byte.is_ascii_whitespace() || byte.is_ascii_control())
}

/// Whether what stands in an executed comment is one of the settings MariaDB's dump tool writes.
fn is_harmless(statement: &[u8]) -> bool {
    let statement = String::from_utf8_lossy(statement);
    let words: Vec<&str> = statement.split_ascii_whitespace().collect();
    match words.as_slice() {
        // The mark that keeps a client from leaving the server's sandbox.
        [first, ..] if first.starts_with("\\-") => true,
        [first, ..] if first.eq_ignore_ascii_case("set") => true,
        // MySQL's own way to add to a setting, inside of one.
        ["'+'"] => true,
        [alter, table, _, turn, keys] => {
            alter.eq_ignore_ascii_case("alter")
                && table.eq_ignore_ascii_case("table")
                && (turn.eq_ignore_ascii_case("disable") || turn.eq_ignore_ascii_case("enable"))
                && keys.eq_ignore_ascii_case("keys")
        }
        _ => false,
    }
}
