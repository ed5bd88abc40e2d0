//! Makes texts equal that people mean to be equal: loosely for search, and strictly for addresses and passwords.

use unicode_normalization::UnicodeNormalization;

use crate::{email::email, text::is_unseen};

/// Without case, accents, width and invisible characters. Marks that make other letters, as in Hindi or Japanese, stay.
pub fn for_search(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    for c in text.nfkd() {
        match c {
            c if c.is_ascii() => folded.push(c.to_ascii_lowercase()),
            // Accents of Latin, Greek and Cyrillic; vowel points of Hebrew and Arabic, and the Arabic filler.
            '\u{300}'..='\u{36f}'
            | '\u{591}'..='\u{5bd}'
            | '\u{5c1}'
            | '\u{5c2}'
            | '\u{640}'
            | '\u{64b}'..='\u{655}' => {}
            '‘' | '’' | 'ʼ' => folded.push('\''),
            '“' | '”' | '„' => folded.push('"'),
            '\u{2010}'..='\u{2015}' => folded.push('-'),
            c if !c.is_whitespace() && is_unseen(c) => {}
            // No letters are added to these alphabets any more, so machines with older tables agree. By way of the capital, ß is ss.
            '\0'..='\u{5ff}' | '\u{1e00}'..='\u{1fff}' => {
                let lower = c.to_lowercase().flat_map(char::to_uppercase).flat_map(char::to_lowercase);
                lower.for_each(|letter| push_plain(&mut folded, letter));
            }
            c => folded.push(c),
        }
    }
    if folded.is_ascii() { folded } else { folded.nfc().collect() }
}

/// Unicode does not take these letters apart, but people who lack them type the plain ones.
fn push_plain(folded: &mut String, letter: char) {
    match letter {
        'ł' => folded.push('l'),
        'ø' => folded.push('o'),
        'đ' => folded.push('d'),
        'æ' => folded.push_str("ae"),
        'œ' => folded.push_str("oe"),
        letter => folded.push(letter),
    }
}

/// An e-mail address as accounts know it, with its domain in ASCII; `None`: no account can have it.
pub fn address(typed: &str) -> Option<String> {
    let plain: String = typed.nfkc().filter(|c| c.is_whitespace() || !is_unseen(*c)).collect();
    let (name, host) = plain.trim().split_once('@')?;
    email(&format!("{name}@{}", domain(host)?))
}

/// A domain in ASCII and in lower case, as IDNA has it.
pub fn domain(typed: &str) -> Option<String> {
    if typed.is_ascii() { Some(typed.to_ascii_lowercase()) } else { idna::domain_to_ascii(typed).ok() }
}

/// A password as it is hashed: composed, and with plain spaces (RFC 8265).
pub fn password(typed: &str) -> String {
    typed.nfc().map(|c| if c.is_whitespace() && !c.is_control() { ' ' } else { c }).collect()
}

/// The forms of a password that a hash may be of, the usual one first. Earlier releases hashed it as it came.
pub fn password_forms(typed: &str) -> Vec<String> {
    let mut forms = vec![password(typed)];
    for form in [typed.to_owned(), typed.nfd().collect()] {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
    forms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_ignores_case_accents_and_width() {
        let same = [
            ("İzmir", "izmir"),
            ("DIŞ", "dış"),
            ("café", "cafe"),
            ("cafe\u{301}", "CAFÉ"),
            ("Straße", "STRASSE"),
            ("ΟΔΌΣ", "οδος"),
            ("Łódź", "lodz"),
            ("ｔｅａ ﬁx", "tea fix"),
            ("ｶﾞ", "ガ"),
            ("don’t", "don't"),
            ("hy\u{ad}phen", "hyphen"),
            ("كَتَبَ", "كتب"),
        ];
        for (one, other) in same {
            assert_eq!(for_search(one), for_search(other));
            assert_eq!(for_search(&for_search(one)), for_search(one), "peers fold the hub's words again");
        }
        for (one, other) in [("ガ", "カ"), ("कि", "क")] {
            assert_ne!(for_search(one), for_search(other));
        }
        assert!(!for_search("한").contains(&for_search("하")));
    }

    #[test]
    fn address_is_the_same_however_it_is_encoded() {
        for typed in
            ["ann@müller.example", " Ann@MU\u{308}LLER.example\u{200b}", "ａｎｎ＠xn--mller-kva.example"]
        {
            assert_eq!(address(typed).as_deref(), Some("ann@xn--mller-kva.example"), "{typed}");
        }
        assert_eq!(address("name.@exam--ple.org"), email("name.@exam--ple.org"), "existing accounts stay");
        assert_eq!(address("jürgen@example.org"), None);
    }

    #[test]
    fn password_of_an_earlier_release_is_among_the_forms() {
        let (composed, decomposed) = ("café au lait", "cafe\u{301} au lait");
        assert_eq!(password("cafe\u{301}\u{a0}au lait"), composed);
        assert_eq!(password_forms(decomposed), [composed, decomposed]);
        assert_eq!(password_forms(composed), [composed, decomposed]);
        assert_eq!(password_forms("plain"), ["plain"]);
    }
}
