//! What a name looks like to people, so that nobody passes for somebody else by letters that differ only for machines.

use unicode_security::skeleton;

/// Marks that tell people of one name apart, ➁ to ➈; a name that has one of its own looks like the name without it.
const MARKS: std::ops::RangeInclusive<char> = '\u{2780}'..='\u{2793}';

/// The same for all names that look alike: without case, without what is not seen, in the plainest letters. Only for comparing.
pub fn look(name: &str) -> String {
    let mut look = String::with_capacity(name.len());
    let mut add = |c: char| match c {
        _ if c.is_whitespace() => {
            if !look.is_empty() && !look.ends_with(' ') {
                look.push(' ');
            }
        }
        _ if c.is_control() || MARKS.contains(&c) => {}
        // What Unicode's table says of plain letters, and `i`, which looks like `l` as a capital.
        'i' | '1' | '|' => look.push('l'),
        '0' => look.push('o'),
        'm' => look.push_str("rn"),
        c => look.push(c),
    };
    if name.is_ascii() {
        // Nearly all names are ASCII. The state machine depends on their looks, so these must never change.
        name.chars().for_each(|c| add(c.to_ascii_lowercase()));
    } else {
        skeleton(name).flat_map(char::to_lowercase).for_each(add);
    }
    let plain = look.trim_end();
    plain.strip_suffix(" ()").unwrap_or(plain).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_people_cannot_tell_apart_is_one_name() {
        for imitation in [
            "ANN",
            "Ann\u{200b}",
            "Ann ",
            " Ann",
            "Ａｎｎ",
            "Аnn",
            "Ann\u{2060}",
            "𝐀𝐧𝐧",
            "Ann ➁",
            "Ann ()",
            "\u{202a}Ann",
            "Ann\u{2800}",
            "\u{3164}Ann\u{a0}",
        ] {
            assert_eq!(look(imitation), look("Ann"), "{imitation:?}");
        }
        assert_eq!(look("Ian"), look("lan"));
        assert_eq!(look("Tom"), look("ТОМ"), "the second one is Cyrillic");
        assert_eq!(look("Élodie"), look("E\u{301}lodie"));
    }

    #[test]
    fn names_that_look_different_stay_apart() {
        let names =
            ["Ann", "Anne", "Ann E", "Änn", "Bob", "安", "安娜", "Anon 07", "Anon 08", "O'Brien", "👍"];
        for (at, name) in names.iter().enumerate() {
            for other in &names[at + 1..] {
                assert_ne!(look(name), look(other), "{name} {other}");
            }
        }
    }

    #[test]
    fn a_plain_name_looks_the_same_whether_or_not_the_table_was_asked() {
        for c in (' '..='~').filter(|c| !"\"%`".contains(*c)) {
            let table: String = skeleton(&c.to_string()).collect();
            assert_eq!(look(&c.to_string()), look(&table.to_lowercase()), "{c}");
        }
    }
}
