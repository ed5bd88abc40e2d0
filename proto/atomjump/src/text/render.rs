//! Markup within a budget: text is cut between characters, elements are written whole or not at all.

use super::{rules::Rules, strip::starts_tag};

const OPEN_ITALIC: &str = "<i>";
const CLOSE_ITALIC: &str = "</i>";

/// Markup being written.
pub struct Html {
    out: String,
    /// Characters that still fit, those reserved for closing tags taken off.
    left: usize,
    /// Open `<i>`.
    italics: usize,
    /// Set by the first thing that did not fit: nothing may follow it.
    full: bool,
    rules: Rules,
}

impl Html {
    /// Room for `chars` characters; under [`Rules::Complete`] for so many bytes, because the log limits those.
    pub fn new(chars: usize, rules: Rules) -> Self {
        Self { out: String::with_capacity(256), left: chars, italics: 0, full: false, rules }
    }

    /// Whether all of a text is to be seen, as it was typed.
    pub fn shows_as_typed(&self) -> bool {
        self.rules != Rules::WithoutTags
    }

    /// The rules that it is written by.
    pub fn rules(&self) -> Rules {
        self.rules
    }

    /// The room that markup takes.
    pub fn length_of(&self, markup: &str) -> usize {
        if self.rules.is_complete() { markup.len() } else { markup.chars().count() }
    }

    /// The room that a text takes at most.
    pub fn room_for(&self, text: &str) -> usize {
        let escaping = |escaped: &str, c: char| text.matches(c).count() * (escaped.len() - 1);
        self.length_of(text) + escaping("&lt;", '<') + escaping("&amp;", '&')
    }

    /// Whether there is room for so many more characters.
    pub fn has_room(&self, chars: usize) -> bool {
        !self.full && chars <= self.left
    }

    /// Adds an element of our own, whole.
    pub fn element(&mut self, markup: &str) {
        let length = self.length_of(markup);
        if self.full || length > self.left {
            self.full = true;
            return;
        }
        self.out.push_str(markup);
        self.left -= length;
    }

    /// Adds text. A `<` that a browser could take for a tag is escaped; all else is safe here as it is. What is shown as it was typed has
    /// its `&` escaped, too, where a browser could read another character.
    pub fn text(&mut self, text: &str) {
        for (at, c) in text.char_indices() {
            let after = &text[at + c.len_utf8()..];
            let escaped = match c {
                // What follows this text is not known here, so a `<` at its end is escaped too.
                '<' if after.is_empty() || starts_tag(after) => Some("&lt;"),
                '&' if self.shows_as_typed() && starts_reference(after) => Some("&amp;"),
                _ => None,
            };
            let length = self.length_of(escaped.unwrap_or(&text[at..at + c.len_utf8()]));
            if self.full || length > self.left {
                self.full = true;
                return;
            }
            match escaped {
                Some(escaped) => self.out.push_str(escaped),
                None => self.out.push(c),
            }
            self.left -= length;
        }
    }

    /// Replaces a last white-space character by the space that AtomJump puts before a link.
    pub fn space_before_link(&mut self) {
        if !self.rules.is_complete() && self.out.ends_with(|c: char| c.is_ascii_whitespace()) {
            self.out.pop();
            self.out.push(' ');
        }
    }

    /// Opens an `<i>` and keeps room for its end.
    pub fn open_italic(&mut self) {
        let length = OPEN_ITALIC.len() + CLOSE_ITALIC.len();
        if self.full || length > self.left {
            self.full = true;
            return;
        }
        self.out.push_str(OPEN_ITALIC);
        self.left -= length;
        self.italics += 1;
    }

    /// Closes an `<i>`, if one is open.
    pub fn close_italic(&mut self) {
        if self.full || self.italics == 0 {
            return;
        }
        self.out.push_str(CLOSE_ITALIC);
        self.italics -= 1;
    }

    /// The markup, with everything closed.
    pub fn finish(mut self) -> String {
        for _ in 0..self.italics {
            self.out.push_str(CLOSE_ITALIC);
        }
        self.out
    }
}

/// Whether a browser could read a character reference here, after the `&`.
fn starts_reference(after: &str) -> bool {
    after.starts_with(|c: char| c.is_ascii_alphabetic() || c == '#')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_falls_between_characters_and_never_inside_a_tag() {
        let mut html = Html::new(10, Rules::WithoutTags);
        html.open_italic();
        html.text("abcdef");
        html.element("<b>");
        assert_eq!(html.finish(), "<i>abc</i>");
    }

    #[test]
    fn only_what_a_browser_could_take_for_a_tag_is_escaped() {
        let mut html = Html::new(100, Rules::AsTyped);
        html.text("1 < 2 & 3 > 2 <script &lt; <");
        assert_eq!(html.finish(), "1 < 2 & 3 > 2 &lt;script &amp;lt; &lt;");
    }

    #[test]
    fn a_stray_end_is_dropped_and_a_missing_one_added() {
        let mut html = Html::new(100, Rules::WithoutTags);
        html.close_italic();
        html.open_italic();
        html.text("x");
        assert_eq!(html.finish(), "<i>x</i>");
    }
}
