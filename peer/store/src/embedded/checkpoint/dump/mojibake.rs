//! Detects and repairs UTF-8 that was read in a one-byte encoding and then encoded again, such as `JÃ¼rgen`.

use encoding_rs::WINDOWS_1252;
use oem_cp::{
    code_table::{ENCODING_TABLE_CP437, ENCODING_TABLE_CP850},
    encode_string_checked,
};

/// A quick test that most correct text fails: each character of several bytes has become several characters.
pub fn is_candidate(text: &str) -> bool {
    let Some(first) = text.bytes().position(|byte| !byte.is_ascii()) else { return false };
    text[first..].chars().nth(1).is_some_and(|second| !second.is_ascii())
}

/// The text as it was typed, if `text` went through MySQL's `latin1`.
pub fn undo_latin1(text: &str) -> Option<String> {
    let (bytes, _, has_other_characters) = WINDOWS_1252.encode(text);
    if has_other_characters { None } else { as_utf8(&bytes) }
}

/// The text as it was typed, if `text` went through a Windows console.
pub fn undo_console(text: &str) -> Option<String> {
    // PowerShell reads a program's output in one of these code pages.
    let pages = [&ENCODING_TABLE_CP437, &ENCODING_TABLE_CP850];
    pages.into_iter().find_map(|page| as_utf8(&encode_string_checked(text, page)?))
}

fn as_utf8(bytes: &[u8]) -> Option<String> {
    let valid = match std::str::from_utf8(bytes) {
        Ok(text) => text,
        // A full column may have ended in the middle of a character.
        Err(error) if error.error_len().is_none() => {
            std::str::from_utf8(&bytes[..error.valid_up_to()]).ok()?
        }
        Err(_) => return None,
    };
    valid.chars().any(is_evidence).then(|| String::from_utf8_lossy(bytes).into_owned())
}

/// Correct text can be valid UTF-8 by chance: `Spaß…` and `CAFÉ”` are. The result is then in these rare ranges.
fn is_evidence(character: char) -> bool {
    let is_rare = matches!(character, '\u{240}'..='\u{36f}' | '\u{500}'..='\u{5af}' | '\u{700}'..='\u{7ff}');
    !character.is_ascii() && !is_rare
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn double_encoded_text_is_restored() {
        for typed in ["Jürgen", "5 € für Café", "こんにちは Привет", "🏠", "știu"] {
            let (garbled, _) = WINDOWS_1252.decode_without_bom_handling(typed.as_bytes());
            assert_eq!(undo_latin1(&garbled).as_deref(), Some(typed));
        }
        assert_eq!(undo_latin1("GrÃ¼Ã").as_deref(), Some("Grü\u{fffd}"));
        assert_eq!(undo_console("K├╢ln").as_deref(), Some("Köln"));
        assert_eq!(undo_console("K├Âln").as_deref(), Some("Köln"));
    }

    #[test]
    fn correct_text_is_not_taken_for_double_encoded() {
        for text in ["plain", "Jürgen", "Café", "Spaß…", "CAFÉ”", "SÃO PAULO", "Íñigo", "Привет", "Ã¼ ü"]
        {
            assert_eq!((undo_latin1(text), undo_console(text)), (None, None), "{text}");
        }
    }
}
