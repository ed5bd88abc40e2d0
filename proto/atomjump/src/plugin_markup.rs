//! Turns the markup that AtomJump's plugins write into text, as if somebody had typed it.
//!
//! A plugin gets a message and returns HTML. To tell its tags from what the author has typed, the author's `<` and `&` are *masked*
//! before the plugin sees them: they become characters of the private use area.

/// These stand for a `<` that could begin a tag, and for a `&` that could begin an entity.
const MASKS: [(char, char); 2] = [('<', '\u{e03c}'), ('&', '\u{e026}')];

/// The file names of the usual emoticons, each with its emoji.
const EMOTICONS: [(&str, &str); 5] =
    [("smiley", "🙂"), ("smile", "🙂"), ("wink", "😉"), ("sad", "🙁"), ("lol", "😂")];

const ENTITIES: [(&str, char); 6] =
    [("amp", '&'), ("lt", '<'), ("gt", '>'), ("quot", '"'), ("apos", '\''), ("nbsp", ' ')];

/// Returns the text that plugins get, or `None` if it has one of the masks itself.
pub fn masked(typed: &str) -> Option<String> {
    if MASKS.iter().any(|(_, mask)| typed.contains(*mask)) {
        return None;
    }
    let mask = |(at, character): (usize, char)| match character {
        '<' if begins_tag(&typed[at..]) => MASKS[0].1,
        '&' if entity(&typed[at..]).is_some() => MASKS[1].1,
        other => other,
    };
    Some(typed.char_indices().map(mask).collect())
}

/// Returns the text of what plugins have made of a masked message. `address` rewrites the address of each picture and link.
pub fn to_text(markup: &str, address: impl Fn(String) -> String) -> String {
    let mut text = String::new();
    // This has the address of the link that is open, and where its text begins.
    let mut link = None;
    let mut rest = markup;
    while let Some((before, tag, after)) = next_tag(rest) {
        text.push_str(&decoded(before));
        rest = after;
        match name_of(tag).as_str() {
            "br" | "/p" | "/div" => text.push('\n'),
            "img" => text.push_str(&picture(tag, &address)),
            "a" => link = web_address(tag, "href").map(|to| (address(to), text.len())),
            "/a" => {
                if let Some((to, _)) = link.take().filter(|(to, from)| !text[*from..].contains(to.as_str())) {
                    text.push_str(&format!(" {to} "));
                }
            }
            name @ ("script" | "style") => {
                let end = rest.to_ascii_lowercase().find(&format!("</{name}"));
                rest = &rest[end.unwrap_or(rest.len())..];
            }
            _ => {}
        }
    }
    text.push_str(&decoded(rest));
    MASKS.iter().fold(text, |text, (typed, mask)| text.replace(*mask, &typed.to_string()))
}

/// Returns the addresses of the pictures in some markup.
pub(crate) fn pictures_in(mut markup: &str) -> impl Iterator<Item = String> {
    let tags = std::iter::from_fn(move || {
        let (_, tag, after) = next_tag(markup)?;
        markup = after;
        Some(tag)
    });
    tags.filter(|tag| name_of(tag) == "img").filter_map(|tag| web_address(tag, "src"))
}

/// A picture becomes the emoji that its file is named after, or else its `alt` text, or else its address.
fn picture(tag: &str, address: impl Fn(String) -> String) -> String {
    let source = attribute(tag, "src").unwrap_or_default();
    let stem = source.rsplit('/').next().and_then(|file| file.split('.').next());
    if let Some((_, emoji)) = EMOTICONS.iter().find(|(name, _)| Some(*name) == stem) {
        return (*emoji).to_owned();
    }
    let alt = attribute(tag, "alt").filter(|alt| !alt.trim().is_empty());
    alt.unwrap_or_else(|| format!(" {} ", address(source)))
}

fn begins_tag(text: &str) -> bool {
    let second = text.strip_prefix('<').and_then(|rest| rest.chars().next());
    second.is_some_and(|second| second.is_ascii_alphabetic() || matches!(second, '/' | '!'))
}

/// Returns the text before the first tag, the inside of that tag, and the text after it.
fn next_tag(markup: &str) -> Option<(&str, &str, &str)> {
    let (start, _) = markup.match_indices('<').find(|(at, _)| begins_tag(&markup[*at..]))?;
    let inside = &markup[start + 1..];
    let mut quote = None;
    let end = inside.find(|character| {
        match quote {
            None if matches!(character, '"' | '\'') => quote = Some(character),
            Some(open) if open == character => quote = None,
            _ => {}
        }
        quote.is_none() && character == '>'
    })?;
    Some((&markup[..start], &inside[..end], &inside[end + 1..]))
}

fn name_of(tag: &str) -> String {
    tag.split_whitespace().next().unwrap_or_default().trim_end_matches('/').to_ascii_lowercase()
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let start = format!(" {name}=");
    let value = &tag[tag.to_ascii_lowercase().find(&start)? + start.len()..];
    let value = match value.chars().next()? {
        quote @ ('"' | '\'') => value[1..].split(quote).next(),
        _ => value.split_whitespace().next(),
    };
    value.map(decoded)
}

fn web_address(tag: &str, name: &str) -> Option<String> {
    attribute(tag, name).filter(|to| to.starts_with("http://") || to.starts_with("https://"))
}

/// Returns the character of the entity with which a text begins, and the entity's length.
fn entity(text: &str) -> Option<(char, usize)> {
    let rest = text.strip_prefix('&')?;
    let name = &rest[..rest.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'#').count()];
    rest[name.len()..].strip_prefix(';')?;
    let character = match (name.strip_prefix("#x"), name.strip_prefix('#')) {
        (Some(digits), _) => char::from_u32(u32::from_str_radix(digits, 16).ok()?)?,
        (None, Some(digits)) => char::from_u32(digits.parse().ok()?)?,
        (None, None) => ENTITIES.iter().find(|(known, _)| *known == name)?.1,
    };
    Some((character, name.len() + 2))
}

fn decoded(mut markup: &str) -> String {
    let mut text = String::new();
    while let Some(first) = markup.chars().next() {
        let (character, length) = entity(markup).unwrap_or((first, first.len_utf8()));
        text.push(character);
        markup = &markup[length..];
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[rustfmt::skip]
    fn the_markup_of_plugins_becomes_text() {
        for (markup, expected) in [
            (r#"hi <img width="16" src="http://php/img/smiley.png">"#,  "hi 🙂"),
            (r#"<IMG SRC='http://php/cup.png' alt="[tea]"/>"#,          "[tea]"),
            (r#"a<img src="http://php/cup.png?a=1&amp;b=2">b"#,         "a https://hub/cup.png?a=1&b=2 b"),
            (r#"<a title="a>b" href="http://x.org/7">bug 7</a>!"#,      "bug 7 http://x.org/7 !"),
            (r#"<a href="http://x.org">http://x.org</a>"#,              "http://x.org"),
            (r#"<a href="javascript:go()">go</a>"#,                     "go"),
            ("<b>one</b><br/>two<script>alert('<b>')</script>",         "one\ntwo"),
            ("&lt;3 &#x1F375; &#65; &unknown; 1 < 2",                   "<3 🍵 A &unknown; 1 < 2"),
        ] {
            assert_eq!(to_text(markup, |to| to.replace("http://php", "https://hub")), expected);
        }
    }

    proptest::proptest! {
        #[test]
        fn a_text_that_no_plugin_changes_stays_as_it_was_typed(typed in "(<|>|&|;|#|x|3|a|img|lt|amp|script|/|'| |é){0,24}") {
            let masked = masked(&typed).unwrap();
            proptest::prop_assert_eq!(to_text(&masked, |to| to), typed);
        }
    }
}
