//! Reads what a dump's `SET` statements and comments say about the rest of the file.

use std::io::Read;

use super::super::{
    format::DUMP_END,
    lexer::{Lexer, ModeSetting, Stop, Token},
};

/// Where a dump begins or ends, by its tool's own marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Boundary {
    /// The tool will also mark the end.
    Begin,
    /// All rows have been written.
    End,
}

/// The effects of one `SET`.
#[derive(Default)]
pub struct Settings {
    /// The new `sql_mode`.
    pub mode: Option<Vec<u8>>,
    /// The new character set.
    pub charset: Option<String>,
    /// Dump tools save settings in variables `@OLD_…` first, and restore them last.
    pub boundary: Option<Boundary>,
    /// Whether the statement has its semicolon.
    pub is_terminated: bool,
}

impl Settings {
    /// Reads from after `SET` to the end of the statement.
    pub fn read(lexer: &mut Lexer<impl Read>) -> Result<Self, Stop> {
        let (mut settings, mut mode) = (Self::default(), ModeSetting::default());
        let (mut previous, mut is_value) = (Token::End, false);
        loop {
            let token = lexer.next()?;
            match (&previous, &token) {
                (_, Token::End) => return Ok(settings),
                (_, Token::Sign(b';')) => return Ok(Self { is_terminated: true, ..settings }),
                (_, Token::Sign(sign @ (b'=' | b','))) => is_value = *sign == b'=',
                (Token::Sign(b'@'), Token::Word(name)) if name.starts_with("old_") => {
                    settings.boundary = Some(if is_value { Boundary::End } else { Boundary::Begin });
                }
                (Token::Word(word), name) if word == "names" => {
                    settings.charset = identifier(name.clone()).map(|name| name.to_lowercase());
                }
                _ => {}
            }
            settings.mode = mode.hear(token.clone()).or(settings.mode);
            previous = token;
        }
    }
}

/// A name: bare, in backticks, or in the double quotes of `--compatible=ansi`.
pub fn identifier(token: Token) -> Option<String> {
    match token {
        Token::Word(name) | Token::Name(name) => Some(name),
        Token::Bytes(name) if name.len() <= 256 => Some(String::from_utf8_lossy(&name).into_owned()),
        _ => None,
    }
}

/// The boundary that a line comment marks.
pub fn boundary_of(comment: &str) -> Option<Boundary> {
    // Adminer ends with the time, such as `-- 2026-11-21 03:49:23`.
    let digits_as_nines = comment.bytes().map(|byte| if byte.is_ascii_digit() { b'9' } else { byte });
    if comment.starts_with(DUMP_END) || digits_as_nines.take(22).eq(*b"-- 9999-99-99 99:99:99") {
        return Some(Boundary::End);
    }
    let headers = ["-- MySQL dump ", "-- MariaDB dump ", "-- Adminer "];
    headers.iter().any(|header| comment.starts_with(header)).then_some(Boundary::Begin)
}

/// The database that the header of `mariadb-dump` names.
pub fn database_of(comment: &str) -> Option<&str> {
    let (_, name) = comment.strip_prefix("-- Host: ")?.split_once("Database: ")?;
    Some(name.trim()).filter(|name| !name.is_empty())
}
