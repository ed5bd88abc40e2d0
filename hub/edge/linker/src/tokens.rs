//! Splits a script into tokens. A *token* is a word, a whole string or regular expression, a piece of a template, or any other character.

/// Returns whether a character can be part of a name, a keyword or a number.
pub fn is_word(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '$')
}

/// Finds one token after another.
#[derive(Default)]
pub struct Tokenizer {
    /// This says for each open brace whether it began a placeholder of a template.
    braces: Vec<bool>,
}

impl Tokenizer {
    /// Returns the token with which `script` begins. `before` is the code in front of it, without white space at its end.
    ///
    /// A slash divides behind a name or a closing bracket, and begins a regular expression anywhere else.
    pub fn first<'a>(&mut self, before: &str, script: &'a str) -> Option<&'a str> {
        let first = script.chars().next()?;
        let rest = &script[first.len_utf8()..];
        let ends_placeholder = first == '}' && self.braces.pop().expect("a brace is open");
        let follows_operand =
            before.ends_with(|c| is_word(c) || matches!(c, ')' | ']')) && !before.ends_with("return");
        let rest_len = match first {
            '/' if !follows_operand => literal_len(rest, &["/"]),
            '\'' | '"' => literal_len(rest, &[&script[..1]]),
            _ if first == '`' || ends_placeholder => literal_len(rest, &["`", "${"]),
            _ if is_word(first) => rest.find(|c| !is_word(c)).unwrap_or(rest.len()),
            _ => 0,
        };
        let token = &script[..first.len_utf8() + rest_len];
        if token.ends_with('{') {
            self.braces.push(rest_len > 0);
        }
        Some(token)
    }
}

/// The length of the rest of a string, template or regular expression, with the first of `ends` that is not escaped.
fn literal_len(rest: &str, ends: &[&str]) -> usize {
    let mut chars = rest.char_indices();
    let mut is_in_class = false;
    while let Some((at, c)) = chars.next() {
        match c {
            '\\' => drop(chars.next()),
            '[' | ']' if ends == ["/"] => is_in_class = c == '[',
            _ if is_in_class => {}
            _ => {
                if let Some(end) = ends.iter().find(|end| rest[at..].starts_with(**end)) {
                    return at + end.len();
                }
            }
        }
    }
    panic!("a literal does not end: {rest:.60}")
}
