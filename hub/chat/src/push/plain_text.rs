//! Removes the marks of formatting from a message, because a notification cannot show formatting. Pure.
//!
//! The marks are those of `hub/web/chat/core/format.js`. A Markdown library would also remove some that the chat shows.

/// This is a formatted text without its marks, and the text that follows it.
type Span<'a> = (&'a str, &'a str);

pub(super) fn plain_text(typed: &str) -> String {
    let mut plain = String::new();
    let mut rest = typed;
    while let Some(next) = rest.chars().next() {
        if let Some((code, after)) = block(rest) {
            plain.extend(["\n", code, "\n"]);
            rest = after;
        } else if let Some((literal, after)) = code(rest).or_else(|| link(rest)) {
            plain.push_str(literal);
            rest = after;
        } else if let Some((inner, after)) = bold(rest).or_else(|| italic(&plain, rest)) {
            plain.push_str(&plain_text(inner));
            rest = after;
        } else {
            plain.push(next);
            rest = &rest[next.len_utf8()..];
        }
    }
    plain
}

/// Returns what stands between a mark at the start of a text and the next such mark.
fn enclosed<'a>(text: &'a str, mark: &str) -> Option<Span<'a>> {
    text.strip_prefix(mark)?.split_once(mark).filter(|(inner, _)| !inner.is_empty())
}

fn block(text: &str) -> Option<Span<'_>> {
    enclosed(text, "```")
}

fn code(text: &str) -> Option<Span<'_>> {
    enclosed(text, "`").filter(|(inner, _)| !inner.contains('\n'))
}

fn link(text: &str) -> Option<Span<'_>> {
    let is_link = text.starts_with("https://") || text.starts_with("http://");
    is_link.then(|| text.split_at(text.find(char::is_whitespace).unwrap_or(text.len())))
}

fn bold(text: &str) -> Option<Span<'_>> {
    enclosed(text, "**").filter(|(inner, _)| can_emphasise(inner) && !inner.starts_with('*'))
}

/// An underscore within a word, as in `file_name`, is no mark.
fn italic<'a>(before: &str, text: &'a str) -> Option<Span<'a>> {
    let is_of_word = |character: char| character.is_alphanumeric() || character == '_';
    if before.ends_with(is_of_word) || before.ends_with('\\') {
        return None;
    }
    enclosed(text, "_").filter(|(inner, after)| can_emphasise(inner) && !after.starts_with(is_of_word))
}

fn can_emphasise(inner: &str) -> bool {
    inner.trim() == inner && !inner.contains('\n')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_marks_that_the_chat_hides_are_removed() {
        for (typed, shown) in [
            ("It is **urgent**: order `A-17`", "It is urgent: order A-17"),
            ("**a _süß_ `c`** _**d**_", "a süß c d"),
            ("`**a**` and```_b_\nc```", "**a** and\n_b_\nc\n"),
            ("**https://a.example/_b_/**", "https://a.example/_b_/"),
            ("***a***", "*a*"),
        ] {
            assert_eq!(plain_text(typed), shown);
        }
        for unchanged in
            ["2 ** 3 ** 4", "my_file_name __init__", r"¯\_(ツ)_/¯", "it`s\nit`s", "****", "*a* # b"]
        {
            assert_eq!(plain_text(unchanged), unchanged);
        }
    }
}
