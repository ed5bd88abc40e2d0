//! Finds the entries of a site's word list in a text. Pure.
//!
//! An entry counts as a whole word, in any case. It also counts in disguise, but only where a word is not in plain Latin letters:
//! otherwise `mail` would find `mall`, because a capital `I` looks like `l`.

use std::ops::RangeInclusive;

use loop_atomjump::look_of_name;
use unicode_normalization::{UnicodeNormalization, char::is_combining_mark};

/// Scripts that put no space around a word: Thai to Myanmar, Hangul, Khmer, and those of China and Japan.
const UNSPACED: [RangeInclusive<char>; 6] = [
    '\u{0e00}'..='\u{11ff}',
    '\u{1780}'..='\u{17ff}',
    '\u{2e80}'..='\u{9fff}',
    '\u{ac00}'..='\u{d7ff}',
    '\u{f900}'..='\u{faff}',
    '\u{20000}'..='\u{3ffff}',
];
/// Georgian lies between Myanmar and Hangul.
const GEORGIAN: RangeInclusive<char> = '\u{10a0}'..='\u{10ff}';
/// Readers see the effect of these, and not the marks.
const FORMATTING: [char; 3] = ['*', '_', '`'];

/// The first of the listed entries that `text` has.
pub(super) fn find<'a>(text: &str, listed: &'a [String]) -> Option<&'a str> {
    if listed.is_empty() {
        return None;
    }
    let (folded, entries): (_, Vec<_>) = (fold(text), listed.iter().map(|entry| fold(entry)).collect());
    let unformatted = text.replace(FORMATTING, "");
    // The rest of a phrase may be plain.
    let is_listed =
        |word: &str| entries.iter().any(|entry| entry.split(' ').any(|part| part.eq_ignore_ascii_case(word)));
    let may_be_disguised = |word: &&str| {
        let word = word.trim_matches(|c: char| c.is_ascii_punctuation());
        !word.bytes().all(|byte| byte.is_ascii_alphabetic()) || is_listed(word)
    };
    let suspects: Vec<&str> = unformatted
        .split_whitespace()
        .map(|word| Some(word).filter(may_be_disguised).unwrap_or("\u{fffd}"))
        .collect();
    let suspects = suspects.join(" ");
    // A Cyrillic `В` looks like `B`, and its small letter does not look like `b`.
    let disguised = [look_of_name(&suspects), look_of_name(&fold(&suspects))];
    let in_capitals = look_of_name(&suspects.to_uppercase());
    let plain = [folded, fold(&unformatted), fold(&unglued(text))];
    let at = entries.iter().position(|entry| {
        let look = look_of_name(entry);
        plain.iter().any(|text| has_word(text, entry))
            || disguised.iter().any(|text| has_word(text, &look))
            || !entry.is_ascii() && has_word(&in_capitals, &look_of_name(&entry.to_uppercase()))
    })?;
    Some(&listed[at])
}

/// With a space for each mark that glues two words together, as in `free.money`. One that has a space behind it ends a clause.
fn unglued(text: &str) -> String {
    let next = text.chars().skip(1).chain([' ']);
    let glues =
        |c: char, next: char| matches!(c, '.' | ',' | '/' | '+' | '|' | ':') && next.is_alphanumeric();
    text.chars().zip(next).map(|(c, next)| if glues(c, next) { ' ' } else { c }).collect()
}

/// Without case and optional marks, and with one space for all that separates the words of a phrase.
fn fold(text: &str) -> String {
    let mut folded = String::with_capacity(text.len());
    for c in text.chars().flat_map(char::to_uppercase).flat_map(char::to_lowercase).nfkd() {
        let is_after = |letters: RangeInclusive<char>| folded.ends_with(|last| letters.contains(&last));
        match c {
            // Hebrew points, Arabic vowels and the stretching stroke; and the dot that the Turkish capital İ leaves.
            '\u{0591}'..='\u{05bd}' | '\u{05c1}' | '\u{05c2}' | '\u{0640}' | '\u{064b}'..='\u{0652}' => {}
            '\u{0307}' if folded.ends_with('i') => {}
            // Greek capitals have no accents, and Russian is written without those of stress and of `ё`.
            '\u{0301}' | '\u{0308}' if is_after('\u{0370}'..='\u{044f}') => {}
            '’' | 'ʼ' => folded.push('\''),
            _ if c.is_whitespace() || matches!(c, '-' | '_' | '\u{2010}'..='\u{2015}') => {
                folded.extend((!folded.is_empty() && !folded.ends_with(' ')).then_some(' '));
            }
            _ => folded.extend(c.to_lowercase()),
        }
    }
    folded.trim_end().nfc().collect()
}

fn has_word(text: &str, word: &str) -> bool {
    let is_unspaced = |c: char| UNSPACED.iter().any(|script| script.contains(&c)) && !GEORGIAN.contains(&c);
    let joins =
        |c: Option<char>| c.is_some_and(|c| (c.is_alphanumeric() || is_combining_mark(c)) && !is_unspaced(c));
    let is_whole = |(at, _): (usize, &str)| {
        !(joins(text[..at].chars().next_back()) && joins(word.chars().next())
            || joins(text[at + word.len()..].chars().next()) && joins(word.chars().next_back()))
    };
    !word.is_empty() && text.match_indices(word).any(is_whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An entry, texts that have it, and texts that do not.
    const CASES: &[(&str, &[&str], &[&str])] = &[
        (
            "casino",
            &["best_casino", "casino|poker", "«Casino»", "ⓒⓐⓢⓘⓝⓞ", "ｃａｓｉｎｏ", "去casino吧", "САSINО"],
            &["casinos"],
        ),
        ("Казино", &["казино", "КАЗИНО!", "kaзинo", "KАЗИНО", "ка3ино"], &["казиношка"]),
        ("дурак", &["ДУРАК", "Дура́к", "дypaк"], &["дураки"]),
        ("Привет", &["привет, мир"], &["Приветствую"]),
        ("ёлка", &["Елка"], &["тёлка"]),
        ("καζίνο", &["ΚΑΖΙΝΟ"], &["καζίνος"]),
        ("λόγος", &["ΛΟΓΟΣ"], &[]),
        ("Straße", &["STRASSE"], &["Straßenbahn"]),
        ("istanbul", &["İSTANBUL"], &[]),
        ("mail", &["MAIL", "ma1l"], &["mall", "email"]),
        ("fail", &["fail."], &["fall", "Fall!"]),
        ("año", &["AÑO", "an\u{303}o"], &["ano"]),
        ("cafe", &["cafe"], &["café"]),
        (
            "free money",
            &["free-money", "Free\n money", "free m0ney", "free.money"],
            &["free of money", "It is free. Money is not."],
        ),
        ("don't", &["DON’T"], &["don"]),
        ("c++", &["I like C++."], &["c", "abc++"]),
        ("f*ck", &["F*CK"], &["flock"]),
        ("كازينو", &["كَازِينُو", "كازيـــنو"], &["كازينوهات"]),
        ("कम", &["बहुत कम है"], &["कमी", "कम्पनी"]),
        ("赌场", &["去赌场吧"], &["赌"]),
        ("카지노", &["카지노에"], &[]),
        ("🖕", &["a🖕b"], &["👍"]),
    ];

    #[test]
    fn an_entry_means_what_its_owner_would_think() {
        let mut wrong = Vec::new();
        for (entry, found, passed) in CASES {
            let is_found = |text: &str| find(text, &[(*entry).to_owned()]).is_some();
            wrong.extend(
                found.iter().filter(|text| !is_found(text)).map(|text| format!("{entry} misses {text}")),
            );
            wrong.extend(
                passed.iter().filter(|text| is_found(text)).map(|text| format!("{entry} finds {text}")),
            );
        }
        assert_eq!(wrong, [""; 0]);
    }
}
