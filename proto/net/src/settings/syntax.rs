//! Repairs the syntax of TOML and JSON that does not parse. Line numbers and the contents of strings stay. Pure.

use crate::typography::{DOUBLE_QUOTES, SINGLE_QUOTES, fold, is_blank, is_quote};

/// Straightens quotes and spaces, quotes bare values, and drops a code fence.
pub(super) fn repair_toml(text: &str) -> String {
    let mut is_in_string = false;
    let repair = |line: String| {
        let delimiters = line.matches("\"\"\"").count() + line.matches("'''").count();
        let is_literal = is_in_string || delimiters > 0;
        is_in_string ^= delimiters % 2 == 1;
        if is_literal { line } else { quote_bare_value(&line).unwrap_or_else(|| straighten(&line, "#")) }
    };
    lines(text).into_iter().map(repair).collect::<Vec<_>>().join("\n")
}

/// Straightens quotes and spaces, and drops a code fence, `//` comments and trailing commas.
pub(super) fn repair_json(text: &str) -> String {
    let text = lines(text).iter().map(|line| straighten(line, "//")).collect::<Vec<_>>().join("\n");
    let (mut repaired, mut rest) = (String::new(), text.as_str());
    while let Some(c) = rest.chars().next() {
        let length = string(rest).map_or(c.len_utf8(), |(_, _, length)| length);
        if c != ',' || !rest[1..].trim_start().starts_with([']', '}']) {
            repaired.push_str(&rest[..length]);
        }
        rest = &rest[length..];
    }
    repaired
}

fn lines(text: &str) -> Vec<String> {
    let text = text.replace("\r\n", "\n");
    let unfenced = |line: &str| if line.starts_with("```") { String::new() } else { line.to_owned() };
    text.split(['\n', '\r']).map(unfenced).collect()
}

/// The line without its comment, and with ASCII outside its strings.
fn straighten(line: &str, comment: &str) -> String {
    let (mut straight, mut rest) = (String::new(), line);
    while let Some(c) = rest.chars().next().filter(|_| !rest.starts_with(comment)) {
        if let Some((quote, content, length)) = string(rest) {
            straight += &format!("{quote}{content}{quote}");
            rest = &rest[length..];
        } else if is_quote(c) {
            // The parser names the string that does not end.
            return straight + rest;
        } else {
            straight += &fold(c.encode_utf8(&mut [0; 4])).replace('\n', " ");
            rest = &rest[c.len_utf8()..];
        }
    }
    straight
}

/// The straight quote, the content and the length of the string with which `text` begins.
fn string(text: &str) -> Option<(char, &str, usize)> {
    let open = text.chars().next()?;
    let (quote, curly) = [('"', DOUBLE_QUOTES), ('\'', SINGLE_QUOTES)]
        .into_iter()
        .find(|(quote, curly)| open == *quote || curly.contains(&open))?;
    let body = &text[open.len_utf8()..];
    let find = |is_end: &dyn Fn(char, &str) -> bool| {
        let mut is_escaped = false;
        body.char_indices().find(|&(at, c)| {
            let was_escaped = is_escaped;
            is_escaped = quote == '"' && c == '\\' && !was_escaped;
            !was_escaped && is_end(c, &body[at + c.len_utf8()..])
        })
    };
    // A curly quote within a word or a sentence is part of the text.
    let ends_value = |c: char, after: &str| {
        (c == quote || curly.contains(&c))
            && after.trim_start_matches(is_blank).chars().next().is_none_or(|next| ",:=]}#/".contains(next))
    };
    let straight_end = if open == quote { find(&|c, _| c == quote) } else { None };
    let (end, close) = straight_end.or_else(|| find(&ends_value))?;
    Some((quote, &body[..end], open.len_utf8() + end + close.len_utf8()))
}

/// `max-disk = 10G` with its value in quotes; `None`: the line is something else.
fn quote_bare_value(line: &str) -> Option<String> {
    let (key, rest) = line.split_once('=')?;
    let (key, value) = (fold(key), super::value::without_comment(rest).trim_matches(is_blank));
    let is_key = key.trim().chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'));
    // A `#` within the value may begin a comment or be part of a secret.
    let is_bare = !value.starts_with(|c| is_quote(c) || matches!(c, '[' | '{'))
        && !value.ends_with(is_quote)
        && !value.contains('#');
    let is_valid = value.parse::<toml::Value>().is_ok();
    (is_key && is_bare && !is_valid).then(|| format!("{key}= {}", toml::Value::from(value)))
}
